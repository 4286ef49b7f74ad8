"""A protective step fails for a moment. No event repeats it, so the daemon must."""
import shutil

import archive_cases
from damaged_note_cases import CHANGED, TWO_WALS
from groups import *
from sync_cases import A, B, set_up, start


@case
def a_copied_primary_is_noted_when_the_replica_has_room_again(lab):
    lab.small_disk('b'), create(A, 1), set_up(lab), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'c'])
    lab.must('init', '--keep', 'c/x.db'), os.remove('c/x.db-tanist/control'), start(lab, 'a')
    eventually(lambda: open('b.log').read().count('connected to the primary') == 2)
    os.remove('a.sock'), os.mkdir('a.sock'), pathlib.Path('c.boot').write_text(str(uuid.uuid4()))
    with full_disk('b'):
        start(lab, 'c'), eventually(lambda: 'two programs' in lab.must('status', B)['notice'])
    eventually(lambda: 'two programs' in lab.must('status', B)['alarm'] and os.path.exists(B + '-tanist/copies'))


@case
def a_keep_that_met_a_full_archive_is_written_later(lab):
    lab.small_disk('archive'), archive_cases.set_up(lab), lab.stop('a')
    before = (origin := pathlib.Path(*glob.glob('archive/*/origin'))).read_bytes()
    with full_disk('archive'):
        archive_cases.start(lab, 'a', '--keep', '365d'), eventually(lambda: 'may not learn' in lab.must('status', A)['notice'])
    eventually(lambda: not lab.must('status', A)['notice'])
    assert origin.read_bytes() != before


@case
def the_note_of_a_restore_is_written_when_there_is_room(lab):
    lab.small_disk('a'), create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1';" + TWO_WALS)
    with full_disk('a'), open(A, 'r+b', 0) as file:
        file.write(open('backup', 'rb').read()), eventually(lambda: 'is not recorded' in open('a.log').read())
    eventually(lambda: any(CHANGED.read_bytes()))


@case
def a_dropped_database_that_keeps_its_mark_is_named_with_a_remedy(lab):
    create(A, 1), create('a/y.sqlite', 1), lab.cluster(), lab.must('fence', 'a'), lab.stop('a'), lab.must('init', 'a', '--drop', '--pattern', '*.sqlite')
    with lab.write_lock(A):
        lab.start('a'), lab.must('unfence', 'a'), eventually(lambda: 'x.db has left the group' in lab.must('status', 'a')['notice'])
    eventually(lambda: lab.connect(A).close() or not is_read_only(A))
