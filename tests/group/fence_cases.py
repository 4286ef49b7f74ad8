"""A fence packs what the files have, and then nothing more. Files may still come and go behind it."""
import shutil

from groups import *
from sync_cases import A, B


@case
def a_fence_waits_for_a_new_database_that_lacks_room(lab):
    lab.small_disk('a'), create(A, 1), lab.cluster()
    create('a/new.tmp', 7, megabytes=45), os.rename('a/new.tmp', 'a/new.db')
    eventually(lambda: 'new.db' in str(lab.databases('a')))
    assert subprocess.run([lab.build + '/tanist', 'fence', 'a'], capture_output=True).returncode == 1
    assert 'not packed yet' in str(lab.tanist('promote', 'b', '--yes'))


@case
def a_restore_behind_a_fence_keeps_the_former_state_after_a_restart(lab):
    create(A, 1), shutil.copy(A, 'old'), lab.cluster(), run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.must('fence', 'a'), shutil.copyfile('old', A), eventually(lambda: is_read_only(A))
    lab.stop('a'), lab.start('a'), lab.must('unfence', 'a'), shows(B, 1)
    assert removed('b') == [[1, 2]]


@case
def a_fenced_group_names_the_files_that_a_promotion_would_undo(lab):
    [create(f'a/{name}.db', 1) for name in ('same', 'gone', 'moved', 'copied')], create('new', 2), lab.cluster()
    lab.must('fence', 'a'), lab.stop('a'), lab.start('a')
    assert 'behind the fence' not in lab.problems('a')
    os.remove('a/gone.db'), shutil.copyfile('new', 'a/copied.db'), shutil.copy('new', 'a/new.db'), os.rename('new', 'a/moved.db')
    eventually(lambda: 'behind the fence: copied.db, gone.db, moved.db, new.db;' in lab.problems('a'))
    lab.must('unfence', 'a'), become_equal('a', 'b'), eventually(lambda: 'behind the fence' not in lab.problems('a'))


@case
def a_switchover_warns_of_a_deletion_behind_the_fence(lab):
    create(A, 1), create('a/y.db', 2), lab.cluster('abc', *AUTOMATIC), lab.leader(), lab.must('fence', 'a'), os.remove(A)
    eventually(lambda: 'behind the fence' in lab.problems('a'))
    assert 'behind the fence: x.db' in lab.must('switchover', 'a', '--to', 'b')['warning']


@case
def a_fenced_group_takes_no_new_pattern(lab):
    create(A, 1), create('a/y.data', 2), lab.cluster(), lab.must('fence', 'a'), lab.stop('a')
    assert 'unfence' in str(lab.tanist('init', 'a', '--pattern=*.db', '--pattern=*.data'))
    assert not is_read_only('a/y.data')
