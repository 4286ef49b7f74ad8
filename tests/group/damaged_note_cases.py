"""A small file in which a node notes what happened is empty, cut, zeroed, or unreadable for a moment."""
import filecmp
import shutil

import crash_cases
import fairness_cases
import move_cases
import unlisted_cases
from groups import *
from sync_cases import A, B, set_up, start

TWO_WALS = 'INSERT INTO ballast VALUES(randomblob(30000)); INSERT INTO t VALUES(5); PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO ballast VALUES(7);'
CHANGED = pathlib.Path(A + '-tanist/changed')


def kill_after_seen_restore(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1';" + TWO_WALS)
    program = lab.processes[-1]
    eventually(lambda: time.time() > os.path.getmtime(A + '-wal') + 0.1)  # the file times must tell the order
    shutil.copy('backup', A), eventually(lambda: CHANGED.exists() and any(CHANGED.read_bytes()))
    eventually(lambda: 'was replaced' in lab.must('status', A)['notice']), lab.kill('a'), program.kill(), program.wait()


@case
def a_failed_start_joins_no_backup_with_a_stale_wal(lab):
    kill_after_seen_restore(lab), os.symlink('0 read:*-tanist/changed', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.refusal('--db', A)
    assert filecmp.cmp(A, 'backup', shallow=False)
    start(lab, 'a'), shows(B, 1), become_equal('a', 'b')


@case
def an_emptied_note_of_a_restore_joins_no_backup_with_a_stale_wal(lab):
    kill_after_seen_restore(lab), os.truncate(CHANGED, 0)
    assert 'does not fit its -wal' in lab.refusal('--db', A)


@case
def an_emptied_note_of_a_misfit_still_refuses(lab):
    crash_cases.crash_after(lab, TWO_WALS), shutil.copy('backup', A), lab.refusal('--db', A), run(A, 'SELECT * FROM t')
    os.truncate(A + '-tanist/misfit', 0)
    assert 'misfit' in lab.refusal('--db', A)
