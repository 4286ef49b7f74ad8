"""A database of a group is empty until its first commit, and has no WAL whose gate would check it."""
from groups import *

A, NEW = 'a/x.db', 'a/new.db'


def begin_first_transaction(lab):
    return lab.connect(NEW).executescript('BEGIN; CREATE TABLE t(v); INSERT INTO t VALUES(1)').connection


@case
def a_switchover_loses_no_first_commit(lab):
    create(A), lab.cluster(), (db := begin_first_transaction(lab)), (other := lab.connect(A)).execute('PRAGMA busy_timeout=0')
    with lab.write_lock('b/x.db'):  # the successor lags, so writers wait
        insert(other, 1), (switchover := beside(lab.tanist, 'switchover', 'a', '--to', 'b'))
        eventually(lambda: failure(other, 'BEGIN IMMEDIATE') or other.execute('COMMIT') and None)
        assert (failure(db, 'COMMIT') or 0) & 0xff == sqlite3.SQLITE_READONLY
    assert switchover.result()['done'] and not glob.glob('?/new.db-journal') and not values(NEW) and not lab.saved('a')


def replace_new_database():
    create('a/new.tmp', 1), os.rename('a/new.tmp', NEW)


@case
def a_connection_to_a_replaced_empty_file_deletes_no_wal(lab):
    create(A), lab.cluster(), (early := lab.connect(NEW)), replace_new_database(), lab.program(NEW, 'INSERT INTO t VALUES(2)'), shows('b/new.db', 1, 2)
    assert failure(early, 'SELECT * FROM t') == sqlite3.SQLITE_READONLY_DBMOVED and os.path.exists(NEW + '-wal')


@case
def a_replaced_empty_file_begins_no_first_transaction(lab):
    create(A), lab.cluster(), (early := lab.connect(NEW)).executescript('BEGIN; SELECT * FROM sqlite_master')
    with lab.hanging_thread('a', 'pack'):  # it counts the renames
        replace_new_database()
        assert failure(early, 'CREATE TABLE u(v)') == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_deleted_empty_file_takes_no_first_commit(lab):
    create(A), lab.cluster(), (db := begin_first_transaction(lab)), os.remove(NEW), create('a/later.db'), shows('b/later.db')
    assert failure(db, 'COMMIT') == sqlite3.SQLITE_READONLY_DBMOVED and not os.path.exists(NEW + '-journal')


@case
def max_lag_holds_for_a_first_commit(lab):
    create(A), lab.cluster(max_lag='3 commits'), lab.kill('b'), (db := lab.connect(A)).execute('PRAGMA busy_timeout=0')
    eventually(lambda: failure(db, 'INSERT INTO t VALUES(1)') == sqlite3.SQLITE_BUSY)
    (new := lab.connect(NEW)).execute('PRAGMA busy_timeout=0'), eventually(lambda: not lab.databases('a')['pending'])
    assert failure(new, 'CREATE TABLE t(v)') == sqlite3.SQLITE_BUSY


@case
def max_lag_counts_no_pending_database_against_a_first_commit(lab):
    create(A), lab.cluster(max_lag='3 commits'), lab.connect(A), (locked := [lab.connect(f'file:a/{name}.db?vfs={stock_vfs()}') for name in 'ghij'])
    for db in locked:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; CREATE TABLE t(v)')
    eventually(lambda: lab.databases('a')['pending'] == 4), lab.connect(NEW).executescript('PRAGMA busy_timeout=0; CREATE TABLE t(v)')


@case
def a_confirmed_first_commit_confirms_no_later_state(lab):
    create(A), lab.cluster(), (first := lab.waiting(NEW)).execute('CREATE TABLE t(v UNIQUE)'), lab.kill('b')
    with contextlib.closing(lab.waiting(NEW, timeout='100ms')) as other:
        assert failure(other, 'INSERT OR IGNORE INTO t VALUES(1)') == UNCONFIRMED
    assert failure(first.execute("PRAGMA tanist_ack_timeout='100ms'"), 'INSERT OR IGNORE INTO t VALUES(1)') == UNCONFIRMED


def switch_over(lab, old, new):
    lab.streams(old), lab.must('switchover', old, '--to', lab.endpoint(new)), lab.streams(new)


def lose_first_commit(lab):
    """Both nodes make the file, with other tables and one schema_version. Returns the maker of the discarded one."""
    create(A), lab.cluster(), lab.kill('a'), (db := lab.connect(NEW))
    db.executescript('BEGIN; CREATE TABLE log(v); CREATE TABLE t(v); INSERT INTO t VALUES(0); COMMIT'), lab.fail_over()
    lab.connect('b/new.db').executescript('BEGIN; CREATE TABLE t(v); CREATE INDEX i ON t(v); INSERT INTO t VALUES(1); COMMIT')
    lab.start('a'), shows(NEW, 1), switch_over(lab, 'b', 'a')
    return db


@case
def the_maker_of_a_database_learns_that_its_schema_went_back(lab):
    (db := lose_first_commit(lab)), lab.program(NEW, 'INSERT INTO t VALUES(2)')
    assert failure(db, 'DELETE FROM log') == sqlite3.SQLITE_READONLY_DBMOVED


@case
def the_maker_of_a_database_shows_no_discarded_commit(lab):
    assert failure(lose_first_commit(lab), 'SELECT v FROM t') == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_replica_renames_no_database_to_the_name_of_a_hot_journal(lab):
    create(A, 1), lab.cluster(), lab.program(NEW, 'PRAGMA synchronous=OFF; BEGIN; CREATE TABLE t(v)')
    lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove(NEW), switch_over(lab, 'a', 'b')
    os.rename('b/x.db', 'b/new.db'), eventually(lambda: os.path.exists(NEW)), switch_over(lab, 'b', 'a')
    assert not os.path.exists(NEW + '-journal') and values(NEW) == [1]


def kill_in_first_commit(lab):
    """A backup of a WAL database into a new file. The program dies at its third page."""
    create('source', 1), subprocess.run([sys.executable, '-c', f"""if 1:
        import resource, signal, sqlite3
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True), loader.load_extension('{lab.build}/tanist.so')
        (source := sqlite3.connect('source')).execute('SELECT * FROM t').fetchall(), (new := sqlite3.connect('{NEW}'))
        signal.signal(signal.SIGXFSZ, signal.SIG_DFL), resource.setrlimit(resource.RLIMIT_FSIZE, (8192, 8192)), source.backup(new)"""])
    assert os.path.exists(NEW + '-journal') and os.path.getsize(NEW)


@case
def a_hot_journal_opens_no_gate_in_exclusive_mode(lab):
    create(A), lab.cluster(), lab.kill('a'), kill_in_first_commit(lab), (db := lab.connect(':memory:')).execute('PRAGMA locking_mode=EXCLUSIVE')
    assert failure(db, f"ATTACH '{NEW}' AS new") or failure(db, 'CREATE TABLE new.t(v)')


@case
def a_hot_journal_of_a_first_commit_is_played_back(lab):
    create(A), lab.cluster(), lab.kill('a'), kill_in_first_commit(lab), lab.connect(NEW).execute('CREATE TABLE t AS SELECT 2 AS v')
    lab.start('a'), shows('b/new.db', 2)


def create_beside_cursor(lab):
    """The cursor keeps the lock, so the file cannot be switched to WAL mode."""
    create(A, 1, 2), lab.cluster(), (db := lab.waiting(NEW, 'applied:1')).execute(f"ATTACH '{A}' AS old")
    cursor = db.execute('SELECT v FROM old.t')
    db.execute('CREATE TABLE main.t(v)'), insert(db, 1)
    return db, cursor


@case
def a_new_database_takes_commits_beside_an_open_statement(lab):
    db, cursor = create_beside_cursor(lab)
    assert values('b/new.db') == [1]
    cursor.close(), insert(db, 2)
    assert values('b/new.db') == [1, 2] and os.path.exists(NEW + '-wal')


@case
def a_fence_undoes_a_later_commit_of_a_new_database_without_a_hot_journal(lab):
    db, cursor = create_beside_cursor(lab)
    db.execute('BEGIN'), insert(db, 2), lab.spawn([lab.build + '/tanist', 'fence', 'a'], 'fence.log')
    eventually(lambda: lab.must('status', 'a')['role'] == 'fenced')
    assert failure(db, 'COMMIT') & 0xff == sqlite3.SQLITE_READONLY and not os.path.exists(NEW + '-journal')
    assert values(NEW) == [1]


@case
def a_switch_to_wal_mode_that_must_wait_leaves_no_complaint_in_the_status(lab):
    create(A, journal='delete'), lab.cluster()
    with stock(A) as reader:
        reader.executescript('BEGIN; SELECT * FROM t'), (db := lab.connect(A)).execute('PRAGMA busy_timeout=0')
        assert failure(db, 'INSERT INTO t VALUES(1)') == sqlite3.SQLITE_BUSY
    insert(db, 1)
    assert not lab.must('status', 'a')['application']


@case
def a_new_database_that_is_attached_in_exclusive_mode_says_why_it_fails(lab):
    create(A), lab.cluster(), lab.connect(A)
    db = sqlite3.connect(':memory:', isolation_level=None).executescript(f"PRAGMA locking_mode=EXCLUSIVE; ATTACH '{NEW}' AS new; CREATE TABLE new.t(v)")
    assert failure(db, 'INSERT INTO t VALUES(1)') and 'locking_mode=NORMAL' in str(lab.must('status', 'a')['application'])


@case
def a_waiting_first_commit_to_two_new_databases_says_why_it_fails(lab):
    create(A), lab.cluster(ack='durable:1'), (db := lab.connect(NEW)).executescript("ATTACH 'a/other.db' AS other; BEGIN IMMEDIATE")
    assert failure(db, 'COMMIT') and 'journal_mode=WAL for each new file' in str(lab.must('status', 'a')['application'])


@case
def an_empty_file_beside_the_wal_of_a_dropped_database_is_no_damage(lab):
    create(A), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)
    with lab.hanging_thread('a', 'pack'):
        lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove(A), pathlib.Path(A).touch()
    eventually(lambda: 'is empty' in str(lab.databases('a'))), create(A, 2), shows('b/x.db', 2)
    assert 'may be damaged' not in lab.must('status', 'a')['notice']


@case
def an_empty_commit_waits_for_the_earlier_ones_of_a_new_database_without_a_wal(lab):
    create('a/x.db', 1, 2, 3), lab.cluster(), (db := lab.waiting('a/new.db', 'async')).execute("ATTACH 'a/x.db' AS old")
    cursor = db.execute('SELECT v FROM old.t')  # it keeps the new database from turning to WAL mode
    db.execute('CREATE TABLE main.t AS SELECT 1 AS v'), db.execute("PRAGMA tanist_ack='applied:1'"), db.execute('DELETE FROM main.t WHERE 0')
    assert values('b/new.db') == [1]
    lab.kill('b'), db.execute("PRAGMA tanist_ack='async'"), insert(db, 2)
    db.execute("PRAGMA tanist_ack='durable:1'"), db.execute("PRAGMA tanist_ack_timeout='100ms'")
    assert failure(db, 'DELETE FROM main.t WHERE 0') == UNCONFIRMED


@case
def a_switchover_confirms_a_first_commit_that_is_under_way(lab):
    create('a/y.db'), lab.cluster(ack='durable:1'), os.symlink('new.db', 'hang')
    with lab.failing_disk(SYNCS_HANG='hang'):
        program = lab.spawn(['sqlite3', '-cmd', f'.load {lab.build}/tanist.so', '-cmd', '.open a/new.db', ':memory:', 'CREATE TABLE t(v)'], 'program.log')
    eventually(lambda: os.path.exists('hang.seen')), (other := lab.connect('a/y.db')).execute('PRAGMA busy_timeout=0')
    switchover = beside(lab.must, 'switchover', 'a', '--to', 'b')
    eventually(lambda: failure(other, 'BEGIN IMMEDIATE') or other.execute('ROLLBACK') and None), os.remove('hang')
    assert program.wait() == 0, open('program.log').read()
    switchover.result(), shows('b/new.db')
