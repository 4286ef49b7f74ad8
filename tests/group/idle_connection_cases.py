"""A connection with a rollback journal holds no lock, and keeps its cache while its node changes its role."""
import shutil

from groups import *
from sync_cases import A, B, start

GROW = 'INSERT INTO ballast VALUES(randomblob(9000))'


def connect(lab, path):
    """Returns a function that runs statements in that connection. It gives the values of t, or '' after an error."""
    shell = lab.spawn(['sqlite3', '-cmd', '.timeout 60000', path], 'shell.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(sql, shown='SELECT group_concat(v) FROM t'):
        print(f'{sql};\n{shown};\n.print end', file=shell.stdin, flush=True)
        return ''.join(iter(shell.stdout.readline, 'end\n')).strip()
    ask.close = lambda: shell.communicate('')
    return ask


def idle_on_the_primary(lab):
    create(A, 1, journal='delete'), lab.cluster(), (ask := connect(lab, A))
    assert ask('') == '1'
    return ask


def commit_on_the_successor(lab, script):
    lab.fail_over(), lab.start('a'), lab.streams('b'), shows(A, 1)
    with contextlib.closing(lab.waiting(B, 'applied:1')) as db:
        db.executescript(script)
    eventually(lambda: not os.path.exists(A + '-wal'))


def fail_back(lab):
    eventually(lambda: 'error' not in lab.tanist('switchover', 'b', '--dry-run')), lab.must('switchover', 'b'), lab.streams('a')
    eventually(lambda: not os.path.exists(A + '-wal'))


@case
def an_idle_connection_sees_the_commits_after_a_rewind_and_cannot_write(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), run(A, GROW), commit_on_the_successor(lab, 'INSERT INTO t VALUES(3)')
    assert ask('INSERT INTO t VALUES(4)') == '1,3'


@case
def an_idle_connection_loses_no_commit_after_a_failback(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), run(A, GROW), commit_on_the_successor(lab, 'INSERT INTO t VALUES(3)'), fail_back(lab)
    ask('INSERT INTO t VALUES(5)'), shows(B, 1, 3, 5)


@case
def an_idle_connection_brings_no_discarded_commit_back(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), ask(f'BEGIN; {GROW}; INSERT INTO t VALUES(2); COMMIT'), commit_on_the_successor(lab, GROW + '; INSERT INTO t VALUES(3)')
    fail_back(lab), ask('INSERT INTO t VALUES(5)'), shows(B, 1, 3, 5)


@case
def an_idle_connection_cannot_write_after_a_restore_on_another_node(lab):
    ask = idle_on_the_primary(lab)
    backup = subprocess.check_output(['cat', A])
    lab.must('switchover', 'a'), run(B, GROW), become_equal('b', 'a'), eventually(lambda: not os.path.exists(B + '-wal'))
    pathlib.Path('backup').write_bytes(backup), os.rename('backup', B), become_equal('b', 'a')
    eventually(lambda: not os.path.exists(A + '-wal'))
    assert ask('INSERT INTO t VALUES(4)') == '1'


@case
def an_idle_connection_is_named_if_its_schema_goes_back(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), ask('CREATE TABLE scratch(v)'), commit_on_the_successor(lab, 'CREATE TABLE payments(v)')
    assert 'went back' in lab.must('status', 'a')['notice']


def writes_nothing_into_the_next_database(lab, ask):
    eventually(lambda: 'n.db was set aside' in lab.must('status', 'b')['notice'])
    create('a/n.db', 1, 3), shows('b/n.db', 1, 3), eventually(lambda: 'error' not in lab.tanist('switchover', 'a'))
    eventually(lambda: not os.path.exists('b/n.db-wal')), (db := lab.waiting('b/n.db', 'applied:1')).execute(GROW)
    ask('INSERT INTO t VALUES(5)'), db.execute(GROW)
    assert values('a/n.db') == [1, 3]


@case
def a_connection_to_a_file_that_was_set_aside_writes_nothing_into_the_next_one(lab):
    create(A), lab.cluster(), (ask := connect(lab, 'b/n.db'))('BEGIN; CREATE TABLE t(v); CREATE TABLE ballast(b); INSERT INTO t VALUES(2); COMMIT')
    writes_nothing_into_the_next_database(lab, ask)
    assert lab.saved('b') == [[2]]


@case
def an_unused_connection_to_a_deleted_database_writes_nothing_into_the_next_one(lab):
    create(A), create('a/n.db', 2), lab.cluster(), (ask := connect(lab, 'b/n.db'))('', shown='PRAGMA busy_timeout'), os.remove('a/n.db')
    writes_nothing_into_the_next_database(lab, ask)
    assert removed('b') == [[2]]


@case
def an_unused_connection_to_a_deleted_database_cannot_checkpoint_the_next_one(lab):
    create(A), create('a/n.db', 2), lab.cluster(), (ask := connect(lab, 'b/n.db'))('', shown='PRAGMA busy_timeout'), os.remove('a/n.db')
    eventually(lambda: 'n.db was set aside' in lab.must('status', 'b')['notice'])
    create('a/n.db', 1), shows('b/n.db', 1), eventually(lambda: 'error' not in lab.tanist('switchover', 'a'))
    eventually(lambda: not os.path.exists('b/n.db-wal')), insert(db := lab.waiting('b/n.db', 'applied:1'), 3)
    ask('PRAGMA wal_checkpoint'), db.execute('INSERT INTO ballast VALUES(1)')
    assert values('a/n.db') == values('b/n.db') == [1, 3]


@case
def an_unused_reader_holds_up_no_commit_of_its_renamed_database(lab):
    create(A), create('a/n.db', 2), lab.cluster(), (ask := connect(lab, 'file:b/n.db?mode=ro'))('', shown='PRAGMA busy_timeout')
    os.rename('a/n.db', 'a/m.db'), shows('b/m.db', 2), create('a/n.db', 7), shows('b/n.db', 7), ask('')
    insert(lab.waiting('a/m.db', 'applied:1'), 3)
    assert 'restart its readers' in lab.must('status', 'b')['notice']


@case
def a_first_sync_waits_for_an_idle_connection_to_the_file_that_it_overwrites(lab):
    create(A, 1, journal='delete'), os.mkdir('b', 0o700), shutil.copy(A, B), (ask := connect(lab, B))('INSERT INTO t VALUES(2)')
    lab.must('init', A), start(lab, 'b', '--replace'), lab.add(A, 'b'), start(lab, 'a')
    eventually(lambda: 'end that program' in lab.problems(B)), ask.close(), shows(B, 1)


@case
def a_counter_that_a_checksum_covers_stays_as_on_the_primary(lab):
    subprocess.check_output(['sqlite3', 'backup', '.filectrl reserve_bytes 8', 'CREATE TABLE t(v); VACUUM; PRAGMA journal_mode=WAL'])
    create(A, journal='delete'), run(A, 'INSERT INTO t VALUES(1);' * 9), lab.cluster(), os.rename('backup', A), shows(B)
    counter = lambda path: subprocess.check_output(['od', '-j24', '-N4', path])
    eventually(lambda: counter(B) == counter(A))


@case
def a_writer_of_a_file_that_was_set_aside_is_named(lab):
    create(A), lab.cluster(), lab.stop('b'), create('b/n.db'), connect(lab, 'b/n.db')('INSERT INTO t VALUES(2)'), lab.start('b')
    eventually(lambda: 'n.db was set aside' in lab.must('status', 'b')['notice'])


@case
def an_unused_connection_to_a_renamed_database_writes_nothing_into_the_next_one(lab):
    create(A), create('a/n.db', 2), lab.cluster(), (ask := connect(lab, 'b/n.db'))('', shown='PRAGMA busy_timeout'), os.rename('a/n.db', 'a/m.db')
    shows('b/m.db', 2), writes_nothing_into_the_next_database(lab, ask)


@case
def a_tool_that_reads_a_deleted_database_gets_all_of_it(lab):
    create(A), create('a/n.db', 2, megabytes=1), lab.cluster(), (size := os.path.getsize('b/n.db'))
    with open('b/n.db', 'rb') as tool:
        os.remove('a/n.db'), eventually(lambda: 'n.db was set aside' in lab.must('status', 'b')['notice'])
        assert len(tool.read()) == size


@case
def the_saved_copy_of_an_open_file_keeps_its_mode(lab):
    create(A), create('a/n.db', 2), lab.cluster(), os.chmod('b/n.db', 0o640), connect(lab, 'b/n.db')('', shown='PRAGMA busy_timeout'), os.remove('a/n.db')
    eventually(lambda: 'n.db was set aside' in lab.must('status', 'b')['notice'])
    assert [os.stat(path).st_mode & 0o777 for path in glob.glob('b/.group-tanist/removed/*.db')] == [0o640]
