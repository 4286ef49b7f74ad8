"""Connections with attached databases."""
from build_cases import streaming_pair
from groups import *
from move_cases import complaint


def time_out_beside_select(lab, main, attached, waits, *written):
    """Returns the connection, and its open SELECT."""
    lab.kill('b')
    (db := lab.connect(main)).executescript(f"""ATTACH '{attached}' AS other;
        PRAGMA {waits}.tanist_ack='durable:1'; PRAGMA {waits}.tanist_ack_timeout='50ms'; BEGIN""")
    select = db.execute('SELECT name FROM sqlite_master')
    [db.execute(f'INSERT INTO {name}.ballast VALUES(randomblob(20000))') for name in written or ('main', 'other')]
    assert failure(db, 'COMMIT')
    return db, select


def stays_intact(db, select, schema):
    assert failure(db, f'INSERT INTO {schema}.t VALUES(1)') == sqlite3.SQLITE_INTERRUPT
    select.close(), db.execute(f'INSERT INTO {schema}.t VALUES(2)')
    assert db.execute('PRAGMA integrity_check').fetchall() == [('ok',)]


@case
def a_timeout_damages_no_file_that_has_committed_before(lab):
    streaming_pair(lab), create('plain.db')
    stays_intact(*time_out_beside_select(lab, 'plain.db', 'a/x.db', 'other'), 'main')


@case
def a_timeout_damages_no_other_database_of_the_group(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster()
    db, select = time_out_beside_select(lab, 'a/x.db', 'file:a/y.db?ack=async', 'main')
    stays_intact(db, select, 'other')
    lab.start('b'), shows('b/y.db', 2)


@case
def a_timeout_in_one_file_interrupts_no_select(lab):
    streaming_pair(lab), create('plain.db')
    db, select = time_out_beside_select(lab, 'a/x.db', 'plain.db', 'main', 'main')
    assert select.fetchall() == [('t',), ('ballast',)]


@case
def journal_mode_wal_reaches_the_attached_files_of_a_single_database(lab):
    streaming_pair(lab), create('plain.db', journal='delete')
    db = lab.connect('a/x.db').executescript("ATTACH 'plain.db' AS other; PRAGMA journal_mode=WAL")
    assert db.execute('PRAGMA other.journal_mode').fetchall() == [('wal',)]


@case
def a_timeout_damages_no_file_that_another_connection_reads_through_its_cache(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), lab.kill('b'), (shared := 'file:a/y.db?cache=shared&ack=async')
    select = lab.connect(shared).execute('SELECT name FROM sqlite_master')
    (db := lab.waiting('a/x.db')).executescript(f"""ATTACH '{shared}' AS y; PRAGMA tanist_ack_timeout='50ms';
        BEGIN; INSERT INTO t VALUES(1); INSERT INTO y.ballast VALUES(randomblob(20000))""")
    assert failure(db, 'COMMIT') and failure(db, 'INSERT INTO y.t VALUES(1)') == sqlite3.SQLITE_BUSY_SNAPSHOT
    select.close(), db.execute('INSERT INTO y.t VALUES(2)'), lab.start('b'), shows('b/y.db', 2)


@case
def a_timeout_loses_no_row_that_moves_to_a_file_with_a_journal(lab):
    streaming_pair(lab), create('plain.db', journal='delete'), (db := lab.waiting('a/x.db'))
    db.executescript("PRAGMA tanist_commit_mode=pipelined; ATTACH 'plain.db' AS other")
    move = 'BEGIN; INSERT INTO other.t SELECT * FROM main.t; DELETE FROM main.t'
    insert(db, 1), db.executescript(move + '; COMMIT'), insert(db, 2), lab.kill('b')
    assert failure(db.executescript("PRAGMA tanist_ack_timeout='50ms';" + move), 'COMMIT')
    assert (values('plain.db'), values('a/x.db')) == ([1], [2])


@case
def the_last_commit_is_that_of_the_attached_file_that_has_failed(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), lab.kill('b')
    (db := lab.connect('a/x.db')).executescript("""ATTACH 'a/y.db' AS y; PRAGMA y.tanist_ack='durable:1';
        PRAGMA y.tanist_ack_timeout='50ms'; BEGIN IMMEDIATE; INSERT INTO y.t VALUES(1)""")
    assert failure(db, 'COMMIT') and db.execute('SELECT tanist_last_commit()').fetchall() == [('unconfirmed',)]
    db.executescript('BEGIN; INSERT INTO main.t VALUES(1); ROLLBACK')
    assert db.execute('SELECT tanist_last_commit()').fetchall() == [('rolled_back',)]


@case
def a_timeout_loses_no_row_that_comes_from_an_earlier_wal_file(lab):
    streaming_pair(lab), create('first.db', 1), create('plain.db', journal='delete'), lab.kill('b')
    (db := lab.connect('first.db')).executescript("""ATTACH 'a/x.db' AS x; ATTACH 'plain.db' AS other;
        PRAGMA x.tanist_ack='durable:1'; PRAGMA x.tanist_commit_mode=pipelined; PRAGMA x.tanist_ack_timeout='50ms';
        BEGIN; INSERT INTO x.t SELECT * FROM main.t; DELETE FROM main.t; INSERT INTO other.t VALUES(2)""")
    assert failure(db, 'COMMIT') and values('a/x.db') == [1]


def attach_beside_dead_replica(lab, main='a/x.db', **settings):
    create('a/x.db'), create('a/y.db'), lab.cluster(ack_timeout='50ms', **settings), lab.kill('b')
    return lab.connect(main).executescript("ATTACH 'a/y.db' AS y")


@case
def the_ack_of_a_connection_holds_for_the_attached_databases_of_its_group(lab):
    (db := attach_beside_dead_replica(lab)).execute('INSERT INTO y.t VALUES(1)')
    db.execute("SELECT tanist_ack('durable:1')")
    assert failure(db, 'INSERT INTO y.t VALUES(2)') == UNCONFIRMED
    assert db.execute('SELECT tanist_last_commit()').fetchall() == [('unconfirmed',)]
    assert db.execute('PRAGMA y.tanist_ack').fetchall() == [('durable:1',)]
    db.execute("SELECT tanist_ack('async')"), db.execute('INSERT INTO y.t VALUES(3)')


@case
def the_ack_of_a_uri_holds_for_later_attached_databases_and_for_no_other_connection(lab):
    db = attach_beside_dead_replica(lab, 'file:a/x.db?ack=durable:1')
    lab.connect('a/x.db').executescript("ATTACH 'a/y.db' AS y; INSERT INTO y.t VALUES(1)")
    assert failure(db, 'INSERT INTO y.t VALUES(2)') == UNCONFIRMED
    assert failure(db, "VACUUM INTO 'a/z.db'") == UNCONFIRMED


@case
def an_attached_database_keeps_its_own_choice(lab):
    db = attach_beside_dead_replica(lab).executescript("PRAGMA y.tanist_ack=async; PRAGMA tanist_ack='durable:1'")
    db.execute('INSERT INTO y.t VALUES(1)')
    assert failure(db, 'INSERT INTO main.t VALUES(1)') == UNCONFIRMED


@case
def an_attached_database_takes_no_weaker_choice(lab):
    db = attach_beside_dead_replica(lab, ack='durable:1').executescript('PRAGMA tanist_ack=async; PRAGMA tanist_on_timeout=degrade')
    db.execute('INSERT INTO main.t VALUES(1)')
    assert failure(db, 'INSERT INTO y.t VALUES(1)') == UNCONFIRMED


@case
def a_commit_to_several_databases_degrades_after_one_timeout(lab):
    attach_beside_dead_replica(lab, ack='durable:1', on_timeout='degrade').close()
    beside(lambda: lab.connect('a/x.db').executescript("""ATTACH 'a/y.db' AS y; PRAGMA y.tanist_ack_timeout='1h';
        BEGIN; INSERT INTO main.t VALUES(1); INSERT INTO y.t VALUES(1); COMMIT""").close()).result(PATIENCE)


def ask(db, call):
    return db.execute('SELECT tanist_' + call).fetchone()[0]


def with_y(lab, node):
    return lab.connect(node + '/x.db').executescript(f"ATTACH '{node}/y.db' AS y")


@case
def an_attached_database_gives_up_no_copy_for_a_higher_level(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster('abc', ack='durable:2', ack_timeout='1s'), lab.kill('c')
    assert failure(db := with_y(lab, 'a'), 'INSERT INTO y.t VALUES(1)') == UNCONFIRMED
    ask(db, "ack('applied:1')")
    assert failure(db, 'INSERT INTO y.t VALUES(2)') == UNCONFIRMED


@case
def an_attached_database_gives_up_no_sync_for_more_receipts(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster('abc', ack='durable:1')
    ask(db := with_y(lab, 'a'), "ack('received:2')"), db.execute('INSERT INTO y.t VALUES(1)')
    assert db.execute('PRAGMA y.tanist_ack').fetchone()[0] == 'durable:1'


@case
def a_wait_covers_the_attached_databases_of_its_group(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), ask(reader := with_y(lab, 'b'), "ack_timeout('1s')")
    with lab.write_lock('b/y.db'):
        (db := with_y(lab, 'a')).executescript("PRAGMA y.tanist_ack='durable:1'; INSERT INTO y.t VALUES(1)")
        assert failure(reader, f"SELECT tanist_wait('{ask(db, 'position()')}')")


@case
def a_position_covers_the_attached_databases_of_its_group(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster()
    (db := with_y(lab, 'a')).execute('INSERT INTO y.ballast VALUES(randomblob(20000000))')
    lsn = lambda position: int(position.split(':')[1])
    assert lsn(ask(db, 'position()')) >= lsn(db.execute('PRAGMA y.tanist_position').fetchone()[0])


@case
def a_wait_fails_beside_an_old_snapshot_of_an_attached_database(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster()
    (reader := with_y(lab, 'b')).executescript('BEGIN; SELECT * FROM y.t')
    insert(db := lab.waiting('a/y.db', 'applied:1'), 1)
    assert failure(reader, f"SELECT tanist_wait('{ask(db, 'position()')}')")


@case
def a_wait_for_an_attached_database_takes_the_timeout_of_its_connection(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), ask(db := with_y(lab, 'b'), "ack_timeout('50ms')")
    assert 'within 50ms' in complaint(db, "PRAGMA y.tanist_wait='1:999'")


@case
def a_connection_that_degrades_goes_on_writing_an_attached_database_without_a_rule(lab):
    db = attach_beside_dead_replica(lab, 'file:a/x.db?ack=durable:1&on_timeout=degrade')
    db.execute('INSERT INTO main.t VALUES(1)')
    assert (code := failure(db, 'INSERT INTO y.t VALUES(1)')) is None, code


@case
def an_attached_database_takes_a_longer_timeout_before_it_degrades(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(ack='durable:1', on_timeout='degrade', ack_timeout='200ms')
    ask(db := with_y(lab, 'a'), "ack_timeout('1h')")
    assert db.execute('PRAGMA y.tanist_ack_timeout').fetchone()[0] == ask(db, 'ack_timeout()')


@case
def an_attached_database_commits_if_both_rules_are_met(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster('abc', ack='durable:2', ack_timeout='1s'), lab.must('hold', 'c')
    ask(db := with_y(lab, 'a'), "ack('applied:1')"), db.execute('INSERT INTO main.t VALUES(1)')
    assert (code := failure(db, 'INSERT INTO y.t VALUES(1)')) is None, code


@case
def a_deleted_attached_database_takes_no_position_from_the_main_one(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), (db := with_y(lab, 'a'))
    [os.remove(path) for path in glob.glob('a/y.db*')], insert(db, 1), shows('b/x.db', 1)
    ask(db, 'position()')


@case
def a_deleted_attached_database_ends_no_wait_on_a_replica(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), (reader := with_y(lab, 'b'))
    os.remove('a/y.db'), eventually(lambda: not os.path.exists('b/y.db')), insert(db := lab.connect('a/x.db'), 1)
    shows('b/x.db', 1), reader.execute('SELECT * FROM main.t').fetchall(), ask(reader, f"wait('{ask(db, 'position()')}')")


@case
def an_attached_database_keeps_its_majority_when_a_member_joins(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster('abc', ack='durable:majority', ack_timeout='1s')
    ask(db := with_y(lab, 'a'), "ack('durable:1')"), db.executescript('BEGIN; INSERT INTO y.t VALUES(1)')
    lab.start('d'), lab.add('a', 'd'), eventually(lambda: len(lab.must('status', 'a')['replicas']) == 3), lab.kill('c', 'd')
    assert failure(db, 'COMMIT') == UNCONFIRMED


@case
def a_deleted_attached_database_takes_no_position_after_begin_immediate(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), (db := with_y(lab, 'a')).executescript('BEGIN IMMEDIATE; INSERT INTO main.t VALUES(1); COMMIT')
    [os.remove(path) for path in glob.glob('a/y.db*')], eventually(lambda: not os.path.exists('b/y.db')), insert(db, 2), shows('b/x.db', 1, 2)
    ask(db, 'position()')


@case
def a_wait_fails_beside_an_old_snapshot_of_a_replaced_attached_database(lab):
    create('a/x.db'), create('a/y.db', 1), lab.cluster(), (reader := with_y(lab, 'b')).executescript('BEGIN; SELECT * FROM y.t')
    [os.remove(path) for path in glob.glob('a/y.db*')], eventually(lambda: not os.path.exists('b/y.db'))
    create('a/y.db', 2), shows('b/y.db', 2), (at := ask(lab.connect('a/y.db'), 'position()'))
    assert failure(reader, f"SELECT tanist_wait('{at}')")


@case
def the_table_of_replicas_fails_if_the_main_database_is_not_replicated(lab):
    create('a/x.db'), create('plain.db'), lab.cluster(), (db := lab.connect('plain.db'))
    assert 'is not replicated' in str(complaint(db, 'SELECT * FROM tanist_replicas'))
    db.execute("ATTACH 'a/x.db' AS other")
    assert 'for an attached one' in str(complaint(db, 'SELECT * FROM tanist_replicas'))
    assert 'b.sock' in db.execute('PRAGMA other.tanist_status').fetchone()[0]
    assert len(lab.connect('a/x.db').execute('SELECT * FROM tanist_replicas').fetchall()) == 1
