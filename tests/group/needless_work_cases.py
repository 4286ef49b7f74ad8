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


@case
def a_new_primary_does_not_save_a_foreign_file_on_a_full_disk_at_each_try(lab):
    os.makedirs('a/t', 0o700), os.mkdir('b', 0o700), lab.mount('b/t', '-t', 'tmpfs', '-o', 'size=16m,mode=700', 'tmpfs')
    create('a/t/x.db', 1, megabytes=2), create('b/t/x.db', 7, megabytes=1), lab.must('init', 'a', '--pattern', 't/*.db')
    with full_disk('b/t'):
        os.truncate('b/t/filler', os.path.getsize('b/t/filler') - 300000), lab.start('b'), lab.add('a', 'b'), lab.start('a')
        eventually(lambda: 'x.db' in str(lab.databases('b'))), lab.fail_over(), eventually(lambda: 'lacks commits' in str(lab.databases('b')))
    insert(lab.connect('b/t/x.db'), 2)
    assert 1 <= (removed('b') + lab.saved('b')).count([7]) <= 3  # by replica, promotion and primary


@case
def a_former_primary_whose_tail_does_not_fit_saves_its_databases_once(lab):
    lab.small_disk('a'), create('a/x.db', 1, megabytes=6), create('a/y.db'), lab.cluster('ab', '--log-bytes-max', '1MiB'), lab.kill('b')
    run('a/y.db', 'INSERT INTO t VALUES(2)'), eventually(lambda: lab.must('status', 'a')['log']['end'] > 1), lab.kill('a'), lab.start('b'), lab.fail_over()
    db = lab.connect('b/y.db')
    eventually(lambda: db.execute('REPLACE INTO ballast(rowid, b) VALUES(1, randomblob(400000))') and lab.must('status', 'b')['log']['first'] > 4)
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - (11 << 20)), lab.start('a'), eventually(lambda: 'are not saved' in open('a.log').read())
    become_equal('b', 'a')
    assert lab.saved('a').count([1]) == 1


@case
def a_deleted_database_of_another_disk_is_not_copied_unless_it_fits(lab):
    lab.small_disk('b'), lab.small_disk('b/t'), os.mkdir('a/t'), create('a/t/x.db', 1, megabytes=20)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster('ab', '--log-bytes-max', '8MiB')
    with full_disk('b'):
        os.truncate('b/filler', os.path.getsize('b/filler') - 19_000_000), os.remove('a/t/x.db')
        eventually(lambda: 'x.db needs' in str(lab.databases('b')))
    eventually(lambda: removed('b') == [[1]])


@case
def init_beside_a_program_that_interrupts_its_reads_stores_the_file_once(lab):
    create('a/x.db', megabytes=30)
    init = beside(lab.must, 'init', 'a')
    while not concurrent.futures.wait([init], 0.04).done:
        run('a/x.db', 'INSERT INTO t VALUES(1)')
    assert init.result() and os.path.getsize('a/.group') < 40e6


def discard_commit(lab, value, *names, old='a', new='b'):
    """Only c has the commit, and c is stopped when the other replica takes over."""
    lab.kill(new), [(run(f'{old}/{name}', f'INSERT INTO t VALUES({value})'), shows('c/' + name, 1, value)) for name in names]
    lab.kill(old), lab.stop('c'), lab.start(new), lab.fail_over(old, new)


@case
def a_repeated_save_of_diverged_databases_keeps_a_huge_one_too(lab):
    create('a/x.db', 1, megabytes=68), create('a/y.db', 1), lab.cluster('abc'), discard_commit(lab, 2, 'x.db', 'y.db')
    (audit := pathlib.Path('c/.group-tanist/audit.log')).unlink(missing_ok=True), audit.mkdir(), lab.start('c')
    eventually(lambda: 'are not saved' in open('c.log').read() and not os.path.exists('c/.group-tanist/doubted'))
    audit.rmdir(), shows('c/x.db', 1), shows('c/y.db', 1)
    assert lab.saved('c') == [[1, 2]] * 2


@case
def a_node_that_loses_its_log_twice_saves_its_diverged_databases_twice(lab):
    create('a/x.db', 1), lab.cluster('abc')
    for old, new, value in ('a', 'b', 2), ('b', 'a', 3):
        discard_commit(lab, value, 'x.db', old=old, new=new), shutil.rmtree('c/.group-tanist/log'), lab.start('c'), shows('c/x.db', 1)
        lab.start(old), lab.streams(new, 2)
    assert [values(path) for path in sorted(glob.glob('c/.group-tanist/diverged/files/*.db'))] == [[1, 2], [1, 3]]


@case
def a_new_primary_does_not_fill_its_disk_at_each_try_with_a_file_that_does_not_fit(lab):
    os.mkdir('a/t'), os.mkdir('b', 0o700), lab.mount('b/t', '-t', 'tmpfs', '-o', 'size=4m,mode=700', 'tmpfs'), create('a/t/x.db', 1, megabytes=6)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a')
    eventually(lambda: 'x.db needs' in str(lab.databases('b'))), lab.fail_over()
    eventually(lambda: 'takes no writes yet' in (said := str(lab.databases('b'))) and 'x.db needs' in said)
    subprocess.run(['mount', '-o', 'remount,size=16m', 'b/t'], check=True), insert(lab.connect('b/t/x.db'), 2)


@case
def a_directory_that_comes_later_holds_up_no_fence_and_gets_its_marks(lab):
    create('a/x.db', 1), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'later/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a')
    shows('b/x.db', 1), lab.must('fence', 'a')
    assert is_read_only('a/x.db') and 'may still write' not in lab.problems('a')
    os.mkdir('a/later', 0o700), create('new'), os.rename('new', 'a/later/y.db'), eventually(lambda: is_read_only('a/later/y.db'))
