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


@case
def a_fenced_group_names_the_restore_of_a_damaged_file(lab):
    create(A, 1), create('good', 7), lab.cluster(), pathlib.Path(A).write_bytes(b'x' * 8192)
    eventually(lambda: lab.databases('a')['problems']), lab.must('fence', 'a'), os.rename('good', A)
    eventually(lambda: 'behind the fence: x.db;' in lab.problems('a'))


@case
def a_fenced_group_names_no_file_for_its_mode_or_its_readers(lab):
    create(A, 1), create('a/y.db', 1), pathlib.Path('a/junk.db').write_bytes(b'x' * 8192), lab.cluster()
    insert(db := lab.connect(A), 2), lab.must('fence', 'a'), lab.stop('a'), lab.start('a')
    os.chmod(A, 0o640), os.link(A, 'snapshot'), db.close(), values(A), stock('a/typo.db').thing.close(), os.remove('a/typo.db')
    os.rename(A, 'a/away'), os.rename('a/away', A), os.remove('a/y.db')
    eventually(lambda: 'behind the fence: y.db;' in lab.problems('a'))


@case
def a_wal_that_is_lost_behind_a_fence_is_saved(lab):
    create(A, 1), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(2)'), (program := lab.processes[-1]), shows(B, 1, 2)
    lab.must('fence', 'a'), lab.stop('a'), program.kill(), program.wait(), os.remove(A + '-wal'), os.remove(A + '-shm')
    lab.start('a'), eventually(lambda: is_read_only(A)), lab.must('unfence', 'a'), shows(B, 1)
    assert lab.saved('a') == removed('b') == [[1, 2]]


@case
def the_doctor_of_a_replica_forgets_what_was_behind_in_its_term(lab):
    create(A, 1), create('a/y.db', 1), lab.cluster()
    with lab.write_lock(B):
        run(A, 'INSERT INTO t VALUES(2)'), eventually(lambda: lab.databases('b')['problems']), lab.fail_over()
        eventually(lambda: os.path.exists('b/.group-tanist/behind'))
        lab.start('a'), lab.streams('b'), lab.must('switchover', 'b', '--to', lab.endpoint('a'))
    shows(B, 1, 2), lab.streams('a'), lab.stop('b')
    assert 'may lack commits' not in str(lab.tanist('doctor', 'b'))


@case
def a_wal_that_is_lost_behind_an_unfinished_fence_is_saved(lab):
    create('model', 1), [shutil.copy('model', f'a/{name}.db') for name in [*range(300), 'x', 'y']], lab.cluster()
    lab.program(A, 'INSERT INTO t VALUES(2)'), (program := lab.processes[-1]), shows(B, 1, 2)
    with lab.write_lock('a/y.db'):
        lab.tanist('fence', 'a'), lab.kill('a')
    program.kill(), program.wait(), os.remove(A + '-wal'), os.remove(A + '-shm')
    lab.start('a'), eventually(lambda: open(A, 'rb').read(20)[18] > 2), lab.must('unfence', 'a'), shows(B, 1)
    assert lab.saved('a') == removed('b') == [[1, 2]]


@case
def a_restored_primary_is_not_told_that_its_files_changed_behind_a_fence(lab):
    create(A, 1), create('a/y.db', 1), lab.cluster(), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'snapshot']), lab.start('a')
    run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.stop('a'), shutil.rmtree('a'), os.rename('snapshot', 'a'), lab.start('a')
    eventually(lambda: 'as after a restore' in lab.problems('a') and is_read_only(A))
    create('a/new.db'), eventually(lambda: is_read_only('a/new.db')), lab.stop('a')  # a later round has passed
    assert 'behind the fence' not in open('a.log').read()


@case
def a_repeated_fence_hides_no_lost_wal(lab):
    create(A, 1), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(2)'), (program := lab.processes[-1]), shows(B, 1, 2)
    lab.must('fence', 'a'), create('a/y.db'), eventually(lambda: is_read_only('a/y.db'))  # the next round is 0.2 s away
    program.kill(), program.wait(), os.remove(A + '-wal'), os.remove(A + '-shm'), lab.must('fence', 'a')
    eventually(lambda: open(A, 'rb').read(20)[18] > 2), lab.must('unfence', 'a'), shows(B, 1)
    assert lab.saved('a') == removed('b') == [[1, 2]]
