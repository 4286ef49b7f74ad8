"""WALs that look like the successor of a known one, and are not. WALs without checksums."""
import signal

from groups import *
from lock_cases import need_close_that_ignores_the_index
from limit_cases import single_pair

DB = 'a/x.db'
TRUNCATE = 'PRAGMA wal_checkpoint(TRUNCATE);'
OTHER_TABLE = 'INSERT INTO ballast VALUES(1);'


@contextlib.contextmanager
def unseen(lab):
    become_equal('a', 'b'), lab.streams('a'), lab.nodes['a'].send_signal(signal.SIGSTOP)
    yield
    lab.nodes['a'].send_signal(signal.SIGCONT)


def connect(parameters=''):
    return sqlite3.connect(f'file:{DB}?vfs={stock_vfs()}{parameters}', uri=True, isolation_level=None, timeout=PATIENCE)


@case
def a_commit_is_found_before_an_empty_wal_that_was_truncated(lab):
    create(DB), lab.cluster()
    with unseen(lab):
        run(DB, 'INSERT INTO t VALUES(1)'), (db := connect()).executescript('SELECT * FROM t;' + TRUNCATE)
    shows('b/x.db', 1), db.close()


@case
def a_commit_is_found_if_a_recovery_makes_the_count_of_commits_fit(lab):
    create(DB), lab.cluster(), lab.program(DB, OTHER_TABLE)
    with unseen(lab):
        lab.processes[-1].kill(), lab.processes[-1].wait()
        (db := connect()).executescript('INSERT INTO t VALUES(1);' + TRUNCATE)
    shows('b/x.db', 1), db.close()


@case
def a_commit_is_found_if_padding_frames_make_the_count_of_commits_fit(lab):
    create(DB), lab.cluster(), (db := connect('&psow=0')).executescript('PRAGMA synchronous=FULL;' + OTHER_TABLE * 50)
    with unseen(lab):
        db.executescript('INSERT INTO t VALUES(1);' + TRUNCATE + OTHER_TABLE)
    shows('b/x.db', 1)


@case
def a_recovery_finds_each_commit_after_a_spilled_savepoint_was_rolled_back(lab):
    create(DB), lab.cluster(), (db := lab.connect(DB)).execute('PRAGMA cache_size=5')
    blobs = lambda count: 'INSERT INTO ballast VALUES(randomblob(90000));' * count
    for value, (first, before, after) in enumerate(itertools.product(['', TRUNCATE], range(3), range(4))):
        db.executescript(f"""DELETE FROM ballast; {first} BEGIN; {blobs(before)} SAVEPOINT s; {blobs(2)}
            UPDATE ballast SET b = randomblob(90000) WHERE rowid > {before}; ROLLBACK TO s; {blobs(after)}
            INSERT INTO t VALUES({value}); COMMIT""")
        subprocess.run(['cp', DB + '-wal', DB, '.'], check=True)
        assert values('x.db') == list(range(value + 1))


@case
def a_long_wal_file_is_cut_although_its_last_frames_are_not_written_back(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), lab.serve('a', '--db', 'a/x.db')
    db, reader = lab.connect('a/x.db'), lab.connect('a/x.db')
    reader.executescript('BEGIN; SELECT * FROM t'), db.execute('PRAGMA wal_autocheckpoint=0')
    for _ in range(50):  # slowly, so that the engine leaves the WAL to this program
        insert(db, bytes(100_000)), lab.must('status', 'a/x.db')
    reader.executescript('BEGIN; SELECT * FROM t'), insert(db, 1), db.execute('PRAGMA wal_checkpoint').fetchall()
    reader.execute('COMMIT'), os.truncate('a/x.db-wal', 100 << 20)
    eventually(lambda: os.path.getsize('a/x.db-wal') < 64 << 20)


@case
def no_commit_of_a_new_wal_index_takes_the_confirmation_of_the_old_one(lab):
    single_pair(lab), insert(db := lab.connect('a/x.db'), 0)
    (reader := lab.connect('a/x.db')).executescript('BEGIN; SELECT * FROM t')  # so iChange gets no mark
    lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 0), db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 1)
    lab.kill('a', 'b'), reader.close(), db.close()
    (db := lab.waiting('a/x.db', timeout='200ms')).execute("PRAGMA tanist_commit_mode='pipelined'")
    assert failure(db, 'INSERT INTO t VALUES(2)') == UNCONFIRMED


@case
def no_commit_is_confirmed_in_a_wal_that_another_program_has_deleted(lab):
    create('a/x.db'), lab.cluster(), insert(db := lab.waiting('a/x.db'), 1)
    open('a/x.db').close()  # this process loses its locks on the file
    subprocess.check_output(['sqlite3', 'a/x.db', 'SELECT * FROM t'])
    assert failure(db, 'INSERT INTO t VALUES(2)') in (UNCONFIRMED, sqlite3.SQLITE_READONLY_DBMOVED)
    assert failure(db, 'INSERT INTO t VALUES(3)') == sqlite3.SQLITE_READONLY_DBMOVED
    assert '-shm was removed' in lab.must('status', 'a')['application']['said']


@case
def a_new_connection_knows_that_its_process_maps_a_deleted_index(lab):
    need_close_that_ignores_the_index()
    create('a/x.db'), lab.cluster(), insert(pooled := lab.waiting('a/x.db'), 1), open('a/x.db').close()
    subprocess.check_output(['sqlite3', 'a/x.db', 'SELECT * FROM t']), lab.program('a/x.db', 'SELECT * FROM t')
    assert failure(lab.waiting('a/x.db'), 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_forked_child_knows_that_it_maps_a_deleted_index(lab):
    need_close_that_ignores_the_index()
    create('a/x.db'), lab.cluster(), insert(kept := lab.waiting('a/x.db'), 1), open('a/x.db').close()
    subprocess.check_output(['sqlite3', 'a/x.db', 'SELECT * FROM t']), lab.program('a/x.db', 'SELECT * FROM t')
    if (child := os.fork()) == 0:
        os._exit(failure(lab.waiting('a/x.db'), 'INSERT INTO t VALUES(2)') != sqlite3.SQLITE_READONLY_DBMOVED)
    assert os.waitpid(child, 0)[1] == 0


@case
def no_commit_is_confirmed_in_a_wal_beside_that_of_the_engine(lab):
    single_pair(lab), lab.serve('a', '--db', 'a/x.db')
    lab.program('a/x.db', "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(1); PRAGMA wal_checkpoint(TRUNCATE)")
    program = lab.processes[-1]
    os.remove('a/x.db-wal'), os.remove('a/x.db-shm')
    (db := lab.waiting('a/x.db', timeout='2s')).execute("PRAGMA tanist_commit_mode='pipelined'")
    assert failure(db, 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    eventually(lambda: '-shm was removed' in lab.problems('a/x.db'))
    program.kill(), program.wait(), db.close(), shows('b/x.db', 1, 2), eventually(lambda: not lab.problems('a/x.db'))


@case
def a_connection_without_a_wal_index_gets_the_position_of_the_last_commit(lab):
    single_pair(lab), lab.serve('a', '--db', 'a/x.db'), (writer := lab.connect('a/x.db')).execute('PRAGMA synchronous=OFF')
    reader = sqlite3.connect('file:a/x.db?mode=ro', uri=True)
    for value in range(50):
        insert(writer, value)
        assert len({db.execute('SELECT tanist_position()').fetchone() for db in (reader, writer)}) == 1


@case
def no_commit_to_a_new_file_in_exclusive_mode_passes_unwritten(lab):
    lab.cluster(), (db := lab.connect(':memory:')).executescript("PRAGMA locking_mode=EXCLUSIVE; ATTACH 'a/x.db' AS x; CREATE TABLE x.t(v)")
    passed = [value for value in range(4) if not failure(db, f'INSERT INTO t VALUES({value})')]
    db.close(), shows('a/x.db', *passed), shows('b/x.db', *passed)


@case
def a_checkpoint_behind_a_steady_writers_lock_makes_the_file_whole(lab):
    create(DB), lab.cluster()
    (db := lab.connect(DB)).executescript('INSERT INTO t VALUES(1);' * 20 + 'BEGIN IMMEDIATE')
    with stock(DB) as other:
        eventually(lambda: (done := other.execute('PRAGMA wal_checkpoint').fetchone())[1] == done[2] > 0)
    subprocess.check_call(['cp', DB, 'copy.db']), shows('copy.db', *[1] * 20), db.close()


@case
def a_program_that_asks_for_a_persistent_wal_leaves_a_group_nothing_to_recover(lab):
    create('a/x.db'), lab.cluster(), lab.stop('a'), lab.connect(':memory:')
    sqlite, db, persist_wal = ctypes.CDLL('libsqlite3.so.0'), ctypes.c_void_p(), 10
    sqlite.sqlite3_open(b'a/x.db', ctypes.byref(db))
    sqlite.sqlite3_file_control(db, b'main', persist_wal, ctypes.byref(ctypes.c_int(1)))
    sqlite.sqlite3_exec(db, b'INSERT INTO t VALUES(1)', None, None, None), sqlite.sqlite3_close(db)
    assert not os.path.exists('a/x.db-wal')
    lab.start('a'), shows('b/x.db', 1)


@case
def a_scan_finds_a_commit_that_only_the_wal_has(lab):
    create('a/x.db'), lab.cluster(), lab.stop('a')
    with stock('a/x.db') as db:
        insert(db, 1), lab.start('a'), shows('b/x.db', 1)
