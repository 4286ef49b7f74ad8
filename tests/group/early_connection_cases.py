"""Each WAL finds its own connection, also if that was opened before the set-up."""
import threading

from groups import *
from move_cases import complaint
from sync_cases import A, B, set_up, start


def early_and_late(lab):
    create(A, 1, journal='delete'), (early := lab.connect(A)).execute('SELECT * FROM t').fetchall(), set_up(lab)
    (late := lab.waiting(A)), early.execute('SELECT * FROM t').fetchall()
    return early, late


@case
def the_close_of_an_early_connection_harms_no_later_one(lab):
    early, late = early_and_late(lab)
    early.close(), insert(late, 2), late.execute('PRAGMA tanist_commit_mode=pipelined'), insert(late, 3), shows(B, 1, 2, 3)


@case
def an_early_connection_writes_beside_a_later_one_and_after_its_close(lab):
    early, late = early_and_late(lab)
    insert(early, 2), late.close(), insert(early, 3), shows(B, 1, 2, 3)


@case
def an_early_connection_of_a_group_goes_on_when_its_file_turns_to_wal(lab):
    create(A, 1, journal='delete'), (early := lab.connect(A)), lab.cluster(), insert(early, 2)
    lab.connect(A).close(), insert(early, 3), shows(B, 1, 2, 3)


@case
def an_unused_early_connection_of_a_group_can_read(lab):
    create(A, 1), (early := lab.connect(A)), lab.cluster()
    assert early.execute('SELECT * FROM t').fetchall() == [(1,)]


@case
def an_early_connection_of_a_group_obeys_a_fence(lab):
    create(A, 1), (early := lab.connect(A)), lab.cluster(), insert(early, 2), lab.must('fence', 'a')
    assert failure(early, 'INSERT INTO t VALUES(3)') == sqlite3.SQLITE_READONLY


def keeps_lock_without_wal(lab):
    """SQLite keeps SHARED after a failed open of the WAL, and later opens that WAL without a lock."""
    create('other.db'), create('a/y.db'), lab.cluster(ack='durable:1', ack_timeout='1s')
    (db := lab.connect(':memory:')).executescript("PRAGMA busy_timeout=0; ATTACH 'a/x.db' AS x; PRAGMA locking_mode=EXCLUSIVE")
    lab.program(A, 'PRAGMA tanist_ack=async; CREATE TABLE t(v); INSERT INTO t VALUES(1)'), shows(B, 1)
    failure(db, 'SELECT * FROM x.t'), db.execute('PRAGMA locking_mode=NORMAL'), lab.kill('b')
    return db


@case
def a_wal_that_is_opened_long_after_its_lock_obeys_the_ack(lab):
    db = keeps_lock_without_wal(lab)
    lab.connect('other.db').execute('SELECT * FROM t').fetchall()
    assert failure(db, 'INSERT INTO x.t VALUES(2)') == UNCONFIRMED


@case
def a_wal_that_is_opened_after_the_lock_of_another_file_takes_no_commit(lab):
    db = keeps_lock_without_wal(lab)
    lab.connect('a/y.db').execute('SELECT * FROM t').fetchall()
    assert failure(db, 'INSERT INTO x.t VALUES(2)') and values(A) == [1]


def beside_two_journals(lab):
    create(A), lab.cluster(ack='durable:1'), create('1.db', journal='delete'), create('2.db', journal='delete')
    (db := lab.connect('file:1.db?vfs=unix-excl')).executescript(f"ATTACH '2.db' AS j; ATTACH 'file:{A}?vfs=tanist' AS r")
    return db


@case
def a_super_journal_of_another_vfs_hides_no_unmet_rule(lab):
    (db := beside_two_journals(lab)).executescript('BEGIN IMMEDIATE; INSERT INTO r.t VALUES(1)')
    assert failure(db, 'COMMIT') == 22024 and values(A) == []


@case
def another_vfs_without_a_super_journal_commits_several_files(lab):
    (db := beside_two_journals(lab)).executescript('PRAGMA j.synchronous=OFF; BEGIN')
    [db.execute(f'INSERT INTO {schema}.t VALUES(1)') for schema in ('main', 'j', 'r')], db.execute('COMMIT'), shows(B, 1)


@contextlib.contextmanager
def before_open_of_wal(read):
    """Another thread calls `read`, and waits between its lock and the open of its WAL."""
    class Vfs(ctypes.Structure):
        _fields_ = [('numbers', ctypes.c_int * 4), ('others', ctypes.c_void_p * 16),
                    ('set_call', ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p))]
    (find := ctypes.CDLL('libsqlite3.so.0').sqlite3_vfs_find).restype = ctypes.POINTER(Vfs)
    has_stopped, may_go_on = threading.Event(), threading.Event()

    @ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, ctypes.c_void_p, use_errno=True)
    def stat(path, out):
        if path.endswith(b'-journal') and not has_stopped.is_set():
            has_stopped.set(), may_go_on.wait()
        return ctypes.CDLL(None, use_errno=True).stat(path, ctypes.c_void_p(out))
    (vfs := find(b'unix-excl')).contents.set_call(vfs, b'stat', stat), (done := beside(read))
    assert has_stopped.wait(PATIENCE)
    yield
    may_go_on.set(), done.result(), vfs.contents.set_call(vfs, b'stat', None)


@case
def a_thread_takes_no_wal_for_a_connection_that_has_moved_to_another_thread(lab):
    create(A, 1, journal='delete'), (early := lab.connect(A)), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b'), run(A, 'PRAGMA journal_mode=DELETE')
    with stock(A) as reader:  # it delays the switch to WAL
        reader.executescript('BEGIN; SELECT * FROM t')
        (late := sqlite3.connect(f'file:{A}?ack=durable:1&ack_timeout=1s', uri=True, check_same_thread=False, isolation_level=None)).execute('SELECT * FROM t').fetchall()
    start(lab, 'a'), shows(B, 1), lab.kill('b')
    with before_open_of_wal(lambda: late.execute('SELECT * FROM t').fetchall()):
        early.execute('SELECT * FROM t').fetchall()
    assert failure(late, 'INSERT INTO t VALUES(2)') == ROLLED_BACK


@case
def a_function_names_the_pragma_for_an_attached_database(lab):
    create(A, 1), set_up(lab), (db := lab.connect('local.db')).execute(f"ATTACH '{B}' AS r")
    assert 'PRAGMA r.tanist_wait' in complaint(db, "SELECT tanist_wait('1:1')")


@case
def a_function_tells_an_early_connection_to_open_its_database_again(lab):
    assert 'older than the set-up' in complaint(early_and_late(lab)[0], 'SELECT tanist_role()')


@case
def the_empty_file_of_an_early_reader_stops_no_new_replica(lab):
    create(A, 1), os.mkdir('b', 0o700), sqlite3.connect(B).close(), lab.cluster(), shows(B, 1)
