"""A machine boots with a wrong wall clock, or NTP steps it."""
import shutil

import archive_cases
from archive_cases import commit
from groups import *
from sync_cases import A, B, set_up, start

DAY = 86400
TO_1970 = 100 - int(time.time())


@case
def a_removed_wal_is_noticed_after_the_clock_went_back(lab):
    with lab.wrong_clock(-600):
        create(A), set_up(lab)
    lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(1)"), (program := lab.processes[-1])
    lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal')
    assert 'has lost commits with its -wal' in lab.refusal('--db', A)
