"""Trouble with one database or disk must cost no copies or comparisons without end, and none for the others."""
import shutil

from groups import *


def copies():
    return glob.glob('a/.group-tanist/diverged/files/*.db')


def on_small_disk(lab, **settings):
    os.chmod('a', 0o700), lab.mount('a/t', '-t', 'tmpfs', '-o', 'size=16m,mode=700', 'tmpfs'), create('a/t/x.db', 1, megabytes=1)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(**settings)


def keeps_failing(lab):
    eventually(lambda: 'x.db' in str(problems := lab.databases('a')['problems']) and 'being updated' not in str(problems))


@case
def a_former_primary_does_not_save_a_database_on_a_full_disk_at_each_try(lab):
    on_small_disk(lab), lab.kill('a'), lab.program('a/t/x.db', 'INSERT INTO t VALUES(9)'), lab.fail_over()
    with full_disk('a/t'):
        lab.start('a'), keeps_failing(lab)
    become_equal('b', 'a')
    assert lab.saved('a') == [[1, 9]] * 2  # the first is of its log


@case
def a_database_on_a_full_disk_is_saved_again_if_its_copy_was_removed(lab):
    on_small_disk(lab), lab.kill('a'), lab.program('a/t/x.db', 'INSERT INTO t VALUES(9)'), lab.fail_over()
    with full_disk('a/t'):
        lab.start('a'), keeps_failing(lab), [os.remove(path) for path in copies()]
    become_equal('b', 'a')
    assert lab.saved('a') == [[1, 9]]


@case
def a_primary_saves_a_database_without_its_wal_once_although_its_disk_is_full(lab):
    on_small_disk(lab, ack='durable:1'), lab.program('a/t/x.db', 'PRAGMA wal_autocheckpoint=0; INSERT INTO ballast VALUES(randomblob(2e6))')
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove('a/t/x.db-wal'), os.remove('a/t/x.db-shm')
    with full_disk('a/t'):
        os.truncate('a/t/filler', os.path.getsize('a/t/filler') - 500000), lab.start('a'), keeps_failing(lab)
    insert(lab.connect('a/t/x.db'), 2), become_equal('a', 'b')
    assert len(copies()) == 1


@case
def a_promotion_without_one_disk_compares_no_database_of_the_other_disks(lab):
    os.makedirs('b', 0o700), lab.small_disk('disk'), lab.mount('b/t', '--bind', 'disk'), os.makedirs('a/t/eu')
    create('a/t/eu/x.db'), create('model'), [shutil.copy('model', f'a/{number}.db') for number in range(210)], create('a/y.db', megabytes=20)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 't/eu/*.db'), lab.cluster()
    lab.stop('b'), subprocess.run(['umount', 'b/t'], check=True), lab.start('b'), insert(lab.waiting('a/0.db', 'applied:1'), 1)
    before = lab.bytes_read('b')
    lab.fail_over(), insert(lab.connect('b/y.db'), 1)
    assert lab.bytes_read('b') - before < 40e6


@case
def a_reader_that_cannot_write_and_closes_last_costs_no_comparison(lab):
    create('a/x.db', megabytes=20), lab.cluster()
    db, is_closed = lab.waiting('a/x.db', 'applied:1'), lambda: os.path.abspath('b/x.db') not in lab.open_files('b')
    with stock('b/x.db', 'ro') as reader:
        reader.execute('SELECT * FROM t').fetchall(), insert(db, 1), eventually(is_closed)
    before = lab.bytes_read('b')
    pathlib.Path('b/x.db-journal').touch(), os.remove('b/x.db-journal')  # causes a look, as each scan does
    eventually(lambda: not os.path.exists('b/x.db-wal')), insert(db, 2)
    assert lab.bytes_read('b') - before < 10e6 and values('b/x.db') == [1, 2]
