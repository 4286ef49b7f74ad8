"""A connection outlives the node of its file, or its program has rights that access(2) does not see."""
from groups import *
from voter_cases import elect, voters


def is_refused_soon(db):
    """The extension looks for another node ten times a second."""
    return eventually(lambda: failure(db, 'BEGIN IMMEDIATE') or failure(db, 'ROLLBACK')) == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_connection_of_a_former_single_node_writes_no_replica_of_a_group(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), lab.serve('o', '--db', 'a/x.db')
    insert(db := lab.connect('a/x.db'), 2), lab.stop('o'), os.rename('a/x.db-tanist', 'kept')
    lab.cluster(), lab.must('switchover', 'a')
    assert is_refused_soon(db) and db.execute('SELECT count(*) FROM t').fetchall() == [(2,)]


@case
def a_connection_of_a_former_inner_group_obeys_the_fence_of_the_outer_one(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), lab.must('init', 'a/t'), lab.serve('o', '--db', 'a/t/')
    insert(db := lab.connect('a/t/x.db'), 2), lab.stop('o'), os.system('rm -rf a/t/.group*')
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.start('a'), lab.streams('a', 0), lab.must('fence', 'a')
    assert is_refused_soon(db)


@case
def a_connection_of_a_dropped_database_obeys_the_fence_of_its_own_node(lab):
    create('a/x.db', 1), create('a/y.sqlite', 1), lab.cluster('a'), insert(db := lab.connect('a/x.db'), 2), lab.stop('a')
    lab.must('init', 'a', '--drop', '--pattern', '*.sqlite'), lab.start('a'), lab.streams('a', 0), insert(db, 3)
    lab.must('init', 'a/x.db'), lab.must('fence', 'a/x.db')
    assert is_refused_soon(db)


@case
def an_attached_file_founds_no_group_that_was_removed(lab):
    create('a/x.db', 1), lab.cluster('a'), (db := lab.connect(':memory:')).execute("ATTACH 'a/x.db' AS x")
    lab.stop('a'), os.system('rm -rf a/.group*')
    assert failure(db, 'INSERT INTO x.t VALUES(2)') == sqlite3.SQLITE_READONLY_DBMOVED and not os.path.exists('a/.group-tanist')


@case
def an_attached_file_founds_no_single_node_inside_its_new_group(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), (db := lab.connect(':memory:')).execute("ATTACH 'a/x.db' AS x")
    os.rename('a/x.db-tanist', 'kept'), lab.cluster(ack='durable:1')
    assert failure(db, 'INSERT INTO x.t VALUES(2)') == sqlite3.SQLITE_READONLY_DBMOVED and not os.path.exists('a/x.db-tanist')


def commits(lab, path, *prefix):
    """Whether another process with the extension has its INSERT of 7 acknowledged."""
    return subprocess.run([*prefix, sys.executable, '-c', f"""if 1:
        import sqlite3
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
        loader.load_extension('{lab.build}/tanist.so')
        sqlite3.connect('{path}', isolation_level=None, timeout=2).execute('INSERT INTO t VALUES(7)')"""],
                          stderr=subprocess.DEVNULL).returncode == 0


def give_away(lab):
    if os.geteuid() != 0 or os.system('chown -R 1000:1000 a && chmod 755 . a') != 0:
        raise Skipped('it needs other users')


@case
def a_program_with_a_capability_obeys_a_fence(lab):
    create('a/x.db', 1), lab.cluster('a'), lab.must('fence', 'a'), lab.stop('a'), give_away(lab)
    assert not commits(lab, 'a/x.db', 'setpriv', '--reuid=nobody', '--inh-caps=+dac_override', '--ambient-caps=+dac_override')
    assert is_read_only('a/x.db')


@case
def a_set_user_id_program_writes_no_database_whose_open_is_refused(lab):
    create('a/x.db', 1), lab.cluster(ack='durable:1'), lab.kill('b'), lab.stop('a'), give_away(lab)
    assert not commits(lab, 'file:a/x.db?ack_timeout=soon', 'setpriv', '--ruid=nobody', '--euid=1000')


@case
def a_connection_obeys_the_fence_of_its_own_node_after_its_group_was_set_up_again(lab):
    create('a/x.db', 1), create('a/y.sqlite', 1), lab.cluster('a'), (db := lab.connect('a/x.db')), time.sleep(0.2)  # the first look is due then
    insert(db, 2), lab.stop('a'), os.system('rm -rf a/.group*'), lab.must('init', 'a', '--pattern', '*.sqlite'), lab.start('a'), lab.streams('a', 0)
    time.sleep(0.1)  # the next one is due, too, and finds the new control block at once
    lab.must('init', 'a/x.db'), lab.must('fence', 'a/x.db')
    assert is_refused_soon(db)


@case
def an_idle_connection_obeys_the_ack_of_a_group_that_was_set_up_again(lab):
    create('a/x.db'), lab.cluster('a'), insert(db := lab.connect('a/x.db'), 1), lab.stop('a'), os.system('rm -rf a/.group*')
    lab.must('init', 'a'), lab.add('a', 'nobody'), lab.set('a', ack='durable:1', ack_timeout='200ms')
    eventually(lambda: failure(db, 'INSERT INTO t VALUES(2)'))


@case
def an_idle_connection_needs_a_lease_if_its_group_was_set_up_again_with_voters(lab):
    create('a/x.db'), lab.cluster('a'), insert(db := lab.connect('a/x.db'), 1), lab.stop('a'), os.system('rm -rf a/.group*')
    lab.cluster('abc', *AUTOMATIC), eventually(lambda: all(voters(lab, node) == 3 for node in 'abc')), lab.kill('a')
    os.remove('a/.group-tanist/control'), db.execute('PRAGMA busy_timeout=200')
    assert failure(db, 'INSERT INTO t VALUES(2)')


@case
def an_attached_file_brings_no_dropped_replica_back(lab):
    create('a/x.db', 1), lab.must('init', 'a'), lab.start('b')
    (file := pathlib.Path('a/.group-tanist/tanist.toml')).write_text(f'replicas = ["{lab.endpoint("b")}"]\n')
    lab.start('a'), shows('b/x.db', 1), (db := lab.connect(':memory:')).execute("ATTACH 'a/x.db' AS x")
    lab.stop('a'), file.write_text(''), lab.start('a'), eventually(lambda: not lab.must('status', 'a')['replicas'])
    db.execute('INSERT INTO x.t VALUES(2)')
    assert lab.endpoint('b') not in str(lab.must('members', 'list', 'a'))


def writes_soon(db):
    db.execute('PRAGMA busy_timeout=0'), eventually(lambda: not failure(db, 'INSERT INTO t VALUES(2)'), 'it writes')


@case
def a_connection_of_a_voter_writes_after_a_set_up_without_voters(lab):
    a = elect(lab, 'abw', 'async')[0]
    insert(db := lab.connect(a + '/x.db'), 1), lab.kill(*'abw'), os.system(f'rm -rf {a}/.group*'), lab.must('init', a)
    writes_soon(db)


@case
def an_idle_connection_writes_after_a_daemon_without_voters_has_come_and_gone(lab):
    a = elect(lab, 'abw', 'async')[0]
    insert(db := lab.connect(a + '/x.db'), 1), lab.kill(*'abw'), lab.must('members', 'forget-voters', a)
    lab.serve(a, '--db', a), lab.streams(a, 0), lab.stop(a), writes_soon(db)
