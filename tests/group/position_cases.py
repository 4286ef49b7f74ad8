"""A node changes beneath an open connection, and that connection's role and position stay true."""
import shutil

from groups import *
from outdated_cases import promote_by_force
from sync_cases import A, B, set_up, start


def ask(db, name):
    return db.execute('PRAGMA tanist_' + name).fetchone()[0]


def join_anew(lab):
    shutil.rmtree(A + '-tanist'), start(lab, 'a', '--replace'), lab.must('members', 'remove', B, lab.endpoint('a')), lab.add(B, 'a')
    become_equal('b', 'a')


@case
def a_reader_learns_role_and_position_of_a_node_that_joins_anew(lab):
    create(A), set_up(lab), insert(one := lab.connect(A), 1), insert(other := lab.connect(A), 2)
    lab.kill('a'), promote_by_force(lab, B), join_anew(lab)
    eventually(lambda: ask(one, 'role') == 'replica' and ask(other, 'position') == lab.must('status', B)['position'])


@case
def a_reader_learns_that_its_schema_is_outdated_on_a_node_that_joins_anew(lab):
    create(A), set_up(lab), lab.kill('b'), (db := lab.connect(A)).execute('CREATE TABLE mine(v)')
    lab.kill('a'), start(lab, 'b'), promote_by_force(lab, B), run(B, 'CREATE TABLE other(v)'), join_anew(lab)
    eventually(lambda: failure(db, 'SELECT * FROM mine'))


@case
def a_position_covers_the_last_commit_throughout_a_switchover(lab):
    create(A), set_up(lab), insert(db := lab.connect(A), 1), eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run'))
    lsn = lambda: int(ask(db, 'position').split(':')[1])
    least, switchover = lsn(), beside(lab.must, 'switchover', A)
    while not switchover.done():
        assert lsn() >= least
    switchover.result()


@case
def a_replica_without_its_database_vouches_for_no_position(lab):
    create(A), shutil.copy(A, 'backup'), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1), lab.kill('a'), lab.stop('b')
    [os.remove(path) for path in glob.glob(B + '-[ws]*') + [B]], start(lab, 'b'), shutil.copy('backup', B)
    assert ask(lab.connect(B), 'position').endswith(':0')


@case
def an_outdated_schema_stays_refused_on_a_node_that_joins_anew(lab):
    create(A), set_up(lab), lab.kill('b'), (db := lab.connect(A)).execute('CREATE TABLE mine(v)')
    lab.kill('a'), start(lab, 'b'), promote_by_force(lab, B), run(B, 'CREATE TABLE other(v)')
    start(lab, 'a'), become_equal('b', 'a'), lab.stop('a'), join_anew(lab)
    assert failure(db, 'SELECT * FROM mine') == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_position_of_a_former_primary_covers_its_last_commit_or_is_zero(lab):
    create('a/x.db'), lab.cluster(), lab.must('switchover', 'a'), lab.streams('b'), insert(db := lab.waiting('b/x.db', 'applied:1'), 1)
    ask = lambda name: db.execute('PRAGMA tanist_' + name).fetchone()[0]
    least, switchover = ask('position'), beside(lab.must, 'switchover', 'b')
    while ask('role') != 'replica' and not switchover.done():
        pass
    first = ask('position'); switchover.result()
    assert first.endswith(':0') or int(first.split(':')[1]) >= int(least.split(':')[1]), (least, first)


@case
def a_position_vouches_for_no_commit_in_a_removed_wal(lab):
    create('a/x.db'), lab.cluster(), insert(db := lab.waiting('a/x.db', 'applied:1'), 1), db.execute('PRAGMA tanist_ack=async')
    open('a/x.db').close(), open('a/x.db-shm').close()  # this process loses its locks
    eventually(lambda: subprocess.check_output(['sqlite3', 'a/x.db', 'SELECT 1 FROM t']) and not os.path.exists('a/x.db-wal'))
    assert failure(db, 'INSERT INTO t VALUES(2)') or failure(db, 'SELECT tanist_position()')


@case
def a_new_database_has_a_position(lab):
    create('a/x.db'), lab.cluster(), lab.connect('a/new.db').execute('SELECT tanist_position()')
