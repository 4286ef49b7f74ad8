"""Open connections meet another schema under the same cookie: in a group, and with a single database."""
from groups import *

MOVED = sqlite3.SQLITE_READONLY_DBMOVED


def for_group_and_single(test):
    """The test gets node(), which gives the path that commands take for a node."""
    for kind, suffix in ('in_a_group', '/'), ('with_a_single_database', '/x.db'):
        def one(lab, suffix=suffix):
            node = lambda name: name + suffix
            lab.start = lambda name: lab.serve(name, '--db', node(name))
            create('a/x.db', 1, megabytes=3), os.mkdir('b', 0o700), lab.must('init', node('a'))
            lab.start('b'), lab.add(node('a'), 'b'), lab.start('a'), shows('b/x.db', 1)
            test(lab, node)
        one.__name__ = f'{test.__name__}_{kind}'
        case(one)


def replace_with(lab, script):
    lab.nodes['a'].terminate(), lab.nodes['a'].wait(), run('a/x.db', 'SELECT * FROM t')
    run('new', script), os.rename('new', 'a/x.db'), lab.start('a')


@for_group_and_single
def a_reader_takes_no_table_for_another_after_a_rebuild(lab, node):
    assert not failure(pool := lab.connect('b/x.db'), 'SELECT * FROM t')
    replace_with(lab, 'CREATE TABLE ballast(b); CREATE TABLE t(v); INSERT INTO t VALUES(2)'), shows('b/x.db', 2)
    eventually(lambda: 'restart its programs' in str(lab.must('status', node('b'))['notice']))
    assert failure(pool, 'SELECT * FROM t') == MOVED
    assert lab.connect('b/x.db').execute('SELECT v FROM t').fetchall() == [(2,)]


@for_group_and_single
def an_attached_and_a_read_only_database_take_no_table_for_another(lab, node):
    (attached := lab.connect(':memory:')).execute("ATTACH 'b/x.db' AS x")
    readers = attached, sqlite3.connect('file:b/x.db?mode=ro', uri=True)
    assert [db.execute('SELECT * FROM t').fetchall() for db in readers] == [[(1,)]] * 2
    replace_with(lab, 'CREATE TABLE ballast(b); CREATE TABLE t(v); INSERT INTO t VALUES(2)'), shows('b/x.db', 2)
    assert [failure(db, 'SELECT * FROM t') for db in readers] == [MOVED] * 2


@for_group_and_single
def a_stock_connection_that_has_not_read_yet_finds_the_rebuilt_database(lab, node):
    with stock('b/x.db') as unused:
        replace_with(lab, 'CREATE TABLE ballast(b); CREATE TABLE t(v); INSERT INTO t VALUES(2)'), shows('b/x.db', 2)
        assert unused.execute('SELECT v FROM t').fetchall() == [(2,)]


@for_group_and_single
def a_reader_is_told_of_a_new_file_with_another_page_size(lab, node):
    assert not failure(pool := lab.connect('b/x.db'), 'SELECT * FROM t')
    replace_with(lab, 'PRAGMA page_size=1024; CREATE TABLE t(v)'), eventually(lambda: failure(pool, 'SELECT * FROM t') == MOVED)


@for_group_and_single
def a_reader_goes_on_after_a_restore_with_the_same_schema(lab, node):
    assert not failure(pool := lab.connect('b/x.db'), 'SELECT * FROM t')
    replace_with(lab, 'CREATE TABLE t(v); CREATE TABLE ballast(b); INSERT INTO t VALUES(2); PRAGMA schema_version=2')
    eventually(lambda: pool.execute('SELECT v FROM t').fetchall() == [(2,)])


@for_group_and_single
def a_reader_is_stopped_if_only_the_number_of_its_schema_goes_back(lab, node):
    assert not failure(pool := lab.connect('b/x.db'), 'SELECT * FROM t')
    replace_with(lab, 'CREATE TABLE t(v); CREATE TABLE ballast(b); INSERT INTO t VALUES(2); PRAGMA schema_version=1')
    shows('b/x.db', 2)
    assert failure(pool, 'SELECT * FROM t') == MOVED


@for_group_and_single
def a_discarded_migration_lets_no_connection_write_another_table(lab, node):
    lab.kill('b'), (pool := lab.connect('a/x.db')).execute('CREATE TABLE scratch(v)')
    lab.kill('a'), lab.start('b'), lab.fail_over('a', node('b')), lab.start('a')
    insert(new := lab.waiting('b/x.db', 'applied:1'), 2)
    new.executescript('CREATE TABLE payments(v); INSERT INTO payments VALUES(1)')
    lab.must('switchover', node('b'), '--to', lab.endpoint('a'))
    assert failure(pool, 'DELETE FROM scratch') == MOVED
    pool.close(), become_equal('a', 'b')


@case
def a_restore_that_no_event_reports_outdates_the_schema_of_a_reader(lab):
    for path, first, second in ('a/x.db', 't', 'u'), ('other', 'u', 't'):
        run(path, f'PRAGMA journal_mode=wal; CREATE TABLE {first}(v); CREATE TABLE {second}(v); INSERT INTO t VALUES(1)')
    lab.cluster(), (reader := lab.connect('b/x.db')).executescript('BEGIN; SELECT * FROM t')  # so the replica keeps its connection
    run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2), lab.stop('a')
    pathlib.Path('a/x.db').write_bytes(pathlib.Path('other').read_bytes()), lab.start('a'), shows('b/x.db', 1)
    assert failure(reader.execute('COMMIT'), 'SELECT * FROM t') == MOVED
