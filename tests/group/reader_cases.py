"""A reader lacks the right to write the wal-index, or to read the files of Tanist."""
from groups import *

A, B = 'a/x.db', 'b/x.db'


def read_without_writing_the_index(lab, path):
    """The first reader leaves -wal and -shm behind. The second one keeps the database open."""
    eventually(lambda: not os.path.exists(path + '-wal'))
    subprocess.run(['sqlite3', '-readonly', '-cmd', '.timeout 60000', path, 'SELECT * FROM t'], check=True, capture_output=True)
    reader = lab.spawn(['sqlite3', '-cmd', '.timeout 60000', f'file:{path}?mode=ro&readonly_shm=1'], 'reader.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    ask = lambda: print('SELECT max(v) FROM t;', file=reader.stdin, flush=True) or reader.stdout.readline()
    assert ask() == '1\n' and not locks_on(path + '-shm', reader.pid)
    return ask


@case
def a_reader_that_cannot_write_the_wal_index_holds_no_replica_up(lab):
    create(A, 1), lab.cluster(), (ask := read_without_writing_the_index(lab, B)), insert(lab.waiting(A, 'applied:1'), 2)
    assert ask() == '2\n'


@case
def a_reader_that_cannot_write_the_wal_index_holds_no_promotion_up(lab):
    create(A, 1), lab.cluster(), (ask := read_without_writing_the_index(lab, B)), insert(lab.waiting(A), 2), lab.must('switchover', 'a')
    insert(lab.waiting(B), 3), shows(A, 1, 2, 3)
    assert ask() == '3\n'


@case
def a_reader_that_cannot_write_the_wal_index_hides_no_commit_of_the_primary(lab):
    create(A, 1), lab.cluster(), read_without_writing_the_index(lab, A)
    with lab.hanging_thread('a', 'pack'):
        run(A, 'INSERT INTO t VALUES(2)')
    shows(B, 1, 2), lab.streams('a')


@case
def another_user_learns_why_the_functions_do_not_answer(lab):
    if os.geteuid() != 0:
        raise Skipped('it must run as root')
    create(A, 1), lab.cluster(), lab.program(A, 'SELECT * FROM t'), subprocess.run(['cp', lab.build + '/tanist.so', '.'], check=True)
    subprocess.run('chmod a+rx . a tanist.so; chmod a+r a/x.db*', shell=True, check=True)
    said = subprocess.run(['sqlite3', '-cmd', '.load ./tanist', '-cmd', '.open --readonly ' + A, ':memory:', 'SELECT tanist_role()'],
                          user=65534, group=65534, capture_output=True, text=True).stderr
    assert 'only the owner of the database' in said


@case
def an_open_descriptor_of_the_wal_index_hides_no_writer_by_another_name(lab):
    create(A, 1), lab.cluster(), subprocess.run(['sqlite3', '-readonly', A, 'PRAGMA user_version'], stdout=subprocess.DEVNULL)
    with lab.hanging_thread('a', 'pack'):
        lab.spawn(['sleep', 'infinity'], 'sleep.log', stdin=open(A + '-shm')), os.link(A, 'link'), (db := stock('link').thing), insert(db, 2)
    eventually(lambda: 'open by another name' in str(lab.databases('a')))


@case
def a_kill_while_the_empty_file_of_an_early_reader_is_filled_leaves_nothing_diverged(lab):
    create('a/y.db'), os.symlink('b/x.db', 'slow')
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow'):
        lab.cluster()
    run('b/x.db', 'SELECT * FROM sqlite_schema'), create('new', 1, megabytes=20), os.rename('new', 'a/x.db')
    eventually(lambda: os.path.getsize('b/x.db')), lab.kill('b'), lab.start('b'), shows('b/x.db', 1)
    assert lab.saved('b') == []
