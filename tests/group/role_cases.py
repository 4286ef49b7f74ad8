"""The gate, changes of role, and moves."""
import pathlib
import shutil
import signal
import types

from groups import *


@case
def a_switchover_loses_no_commit_of_any_writer(lab):
    kinds = {'stock': stock, 'async': lab.connect, 'waiting': lab.waiting, 'journal': stock,
             'brief': lambda path: contextlib.nullcontext(types.SimpleNamespace(execute=lambda sql: run(path, sql)))}
    for name in kinds:
        create(f'a/{name}.db', journal='delete' if name == 'journal' else 'wal')
    lab.cluster()
    writers = {name: beside(write_until_refused, lambda name=name: kinds[name](f'a/{name}.db'))
               for name in kinds}
    eventually(lambda: all(values(f'a/{name}.db') for name in kinds))
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'b'))
    for name, writer in writers.items():
        committed, code = writer.result()
        assert values(f'b/{name}.db') == committed and code & 255 == sqlite3.SQLITE_READONLY, (name, code)
        lab.streams('b')
        run(f'b/{name}.db', 'DELETE FROM t')
    become_equal('b', 'a')
    assert lab.saved('a') == []


@case
def an_open_transaction_stops_a_switchover_and_writers_go_on(lab):
    create('a/x.db')
    create('a/y.db')
    lab.cluster()
    slow, other = lab.connect('a/x.db'), lab.waiting('a/y.db')
    slow.execute('BEGIN IMMEDIATE')
    assert 'error' in lab.tanist('switchover', 'a', '--to', 'b')
    insert(other, 1)


@case
def a_failover_saves_the_databases_whose_commits_it_discards(lab):
    for name in 'packed', 'unseen', 'same':
        create(f'a/{name}.db', 0)
    lab.cluster()
    lab.kill('b')
    lab.connect('a/packed.db').executescript('INSERT INTO t VALUES(1); PRAGMA tanist_position')
    lab.kill('a')
    run('a/unseen.db', 'INSERT INTO t VALUES(2)')
    create('a/new.db', 3)
    lab.start('b')
    lab.fail_over()
    lab.start('a')
    become_equal('b', 'a')
    assert [lab.saved(f'a/{name}.db') for name in ('packed', 'unseen', 'new')] == [[[0, 1]], [[0, 2]], [[3]]]


@case
def a_file_that_is_behind_on_a_new_primary_stops_only_its_own_writers(lab):
    create('a/x.db')
    create('a/y.db')
    lab.cluster()
    with stock('b/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t')
        insert(lab.waiting('a/x.db'), 1)
        eventually(lambda: 'is behind on' in lab.must('status', 'a')['notice'])
        lab.fail_over()
        insert(lab.connect('b/y.db'), 1)
        eventually(lambda: 'takes no writes yet' in lab.databases('b/x.db')['asked']['problem'])
        lab.kill('b')
    assert is_read_only('b/x.db') and failure(lab.connect('b/x.db').execute('PRAGMA busy_timeout=0'), 'DELETE FROM t')
    lab.start('b')
    insert(lab.connect('b/x.db'), 2)
    assert values('b/x.db') == [1, 2]


@case
def a_reader_of_a_deleted_database_is_told(lab):
    create('a/x.db', 1)
    lab.cluster()
    assert not failure(reader := lab.connect('b/x.db'), 'SELECT * FROM t')
    os.remove('a/x.db')
    eventually(lambda: removed('b'))
    create('a/x.db', 2)
    shows('b/x.db', 2)
    assert failure(reader, "PRAGMA tanist_wait='1:1'") and failure(reader, 'SELECT * FROM t')
    lab.fail_over()
    assert failure(reader, 'SELECT * FROM t')


@case
def a_fenced_file_that_cannot_be_saved_is_not_overwritten_after_a_restart(lab):
    create('a/x.db', 1)
    lab.cluster()
    lab.must('fence', 'a')
    create('new', 2)
    os.rename('new', 'a/x.db')
    eventually(lambda: pathlib.Path('a/x.db').read_bytes()[18] == 3)
    os.makedirs('a/.group-tanist/diverged', exist_ok=True)
    (obstacle := pathlib.Path('a/.group-tanist/diverged/files')).touch()
    lab.fail_over()
    lab.start('a')
    eventually(lambda: os.path.exists('a/.group-tanist/follows'))
    lab.kill('a')
    obstacle.unlink()
    lab.start('a')
    shows('a/x.db', 1)
    assert [2] in lab.saved('a')


def diverge_without(lab, *lost):
    create('a/x.db', 1)
    create('a/y.db', 7)
    lab.cluster('abc')
    lab.kill('b')
    run('a/x.db', 'INSERT INTO t VALUES(2)')
    shows('c/x.db', 1, 2)
    lab.kill('a', 'c')
    lab.start('b')
    lab.must('promote', 'b', '--yes', '--force', '--accept-loss', '--degrade', '--assert-fenced', 'a')
    for path in lost:
        os.rename(path, 'lost-' + os.path.basename(path))
    lab.start('c')
    shows('c/x.db', 1)
    assert lab.saved('c') == [[1, 2]]
    return lab.must('status', 'c')['alarm']


@case
def a_replica_without_pack_saves_the_diverged_commits_of_its_files(lab):
    assert 'may be only in the log' in diverge_without(lab, 'c/.group')


@case
def a_replica_without_pack_and_log_saves_them_too(lab):
    assert not diverge_without(lab, 'c/.group', 'c/.group-tanist/log')


@case
def the_primary_asks_about_saved_databases_until_they_are_dropped(lab):
    create('a/x.db', 1)
    lab.cluster()
    lab.kill('a')
    with stock('a/x.db') as db:
        insert(db, 2)
    lab.must('promote', 'b', '--yes', '--force', '--accept-loss', '--assert-fenced', 'a')
    lab.start('a')
    eventually(lambda: lab.must('status', 'b')['question'])
    assert lab.must('diverged', 'drop', 'a/other.db', '--yes')['dropped'] == []
    assert lab.must('diverged', 'drop', 'a', '--yes')['dropped'] and not lab.saved('a')
    eventually(lambda: not lab.must('status', 'b')['question'])


@case
def a_fence_stops_a_connection_without_a_wal_and_new_files(lab):
    create('a/x.db', journal='delete')
    lab.cluster()
    with stock('a/x.db') as db:
        insert(db, 1)
        lab.must('fence', 'a')
        assert failure(db, 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_READONLY
    create('new')
    os.rename('new', 'a/new.db')
    eventually(lambda: is_read_only('a/new.db'))


@case
def a_lasting_lock_behind_a_fence_names_the_mark_and_a_remedy(lab):
    create('a/x.db', 0), lab.cluster(), lab.must('fence', 'a')
    with stock('a/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t')
        eventually(lambda: 'is locked' in lab.problems('a'))
        problems = lab.problems('a')
    assert 'read-only mark' in problems and 'end the program' in problems
    eventually(lambda: 'is locked' not in lab.problems('a'))


def begin_fence(lab):
    """Returns the future answer when the fence's drain is over: a new file gets its mark only then."""
    answer = beside(lab.tanist, 'fence', 'a')
    eventually(lambda: 'fenced' in open('a/.group-tanist/node').read())
    create('new'), os.rename('new', 'a/new.db')
    eventually(lambda: is_read_only('a/new.db'))
    return answer


@case
def a_commit_that_ends_during_a_fence_reaches_the_replica(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('BEGIN IMMEDIATE; INSERT INTO t VALUES(1)')
        answer = begin_fence(lab)
        db.execute('COMMIT')
    assert not {'error', 'unpacked', 'stock_processes'} & set(answer.result())
    shows('b/x.db', 1)


@case
def a_fence_that_was_killed_goes_on_and_ships_the_earlier_commits(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('BEGIN IMMEDIATE; INSERT INTO t VALUES(1)')
        begin_fence(lab), lab.kill('a'), db.execute('COMMIT')
    lab.start('a'), shows('b/x.db', 1)
    assert is_read_only('a/x.db')


@case
def a_fence_packs_a_file_whose_exclusive_lock_ends_meanwhile(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO ballast VALUES(randomblob(8000000))'), insert(db, 1)
        eventually(lambda: lab.databases('a')['with_problem'] == 1)
        answer = begin_fence(lab)
    assert 'error' not in answer.result()
    shows('b/x.db', 1)


@case
def a_locked_file_keeps_no_other_commit_behind_a_fence(lab):
    create('a/locked.db'), create('a/x.db'), lab.cluster()
    with lab.write_lock('a/locked.db'), stock('a/x.db') as db:
        db.executescript('BEGIN IMMEDIATE; INSERT INTO ballast VALUES(randomblob(40000000)); INSERT INTO t VALUES(1)')
        begin_fence(lab), db.execute('COMMIT'), shows('b/x.db', 1)


@case
def a_fence_names_a_database_that_it_cannot_pack(lab):
    create('a/x.db'), lab.cluster()
    os.rename('a/x.db', 'x.db'), os.symlink('../x.db', 'a/x.db'), run('x.db', 'INSERT INTO t VALUES(1)')
    eventually(lambda: lab.databases('a')['with_problem'] == 1)
    assert 'x.db may have commits' in lab.must('fence', 'a').get('unpacked', '')
    create('new'), os.rename('new', 'a/new.db'), eventually(lambda: is_read_only('a/new.db'))
    os.rename('x.db', 'a/x.db'), shows('b/x.db', 1)
    assert 'unpacked' not in lab.must('fence', 'a') and is_read_only('a/x.db')


@case
def a_moved_database_does_not_return_by_a_failover_or_an_open(lab):
    create('a/x.db', 1, page=65536)
    lab.cluster('ab', ack='applied:1')
    lab.cluster('cd')
    assert lab.must('move', 'a/x.db', '--to', 'c')['ack_before'] == 'applied:1'
    assert failure(lab.connect('a/x.db'), 'CREATE TABLE u(v)') == sqlite3.SQLITE_READONLY
    lab.fail_over()
    lab.streams('b', 0)
    assert failure(lab.connect('b/x.db'), 'CREATE TABLE u(v)') and values('b/x.db') is None
    assert not lab.tanist('backup', 'b', 'copy').get('error') and values('c/x.db') == [1]


@case
def exclusive_mode_does_not_pass_the_gate(lab):
    create('a/x.db')
    lab.cluster()
    db = lab.connect(':memory:')
    db.executescript("ATTACH 'a/x.db' AS x; INSERT INTO t VALUES(1); PRAGMA locking_mode=EXCLUSIVE")
    assert failure(db, 'INSERT INTO t VALUES(2)')


@case
def leaving_wal_mode_does_not_pass_the_gate(lab):
    lab.cluster()
    for mode, is_new, same in itertools.product(['delete', 'memory', 'off', 'wal'], [0, 1], [0, 1]):
        path = f'a/{mode}{is_new}{same}.db'
        is_new or create(path)
        with contextlib.closing(lab.connect(':memory:')) as db:
            db.executescript(f"ATTACH '{path}' AS x; PRAGMA locking_mode=EXCLUSIVE; PRAGMA busy_timeout=0")
            failure(db, 'PRAGMA journal_mode=' + mode)
            failure(db, 'CREATE TABLE x.t(v)')  # a first transaction passes the gate
            assert failure(db, 'CREATE TABLE x.u(v)'), path
            # A WAL finds its database by the thread's last lock.
            failure(other := sqlite3.connect(path if same else 'a/other.db', timeout=0), 'PRAGMA schema_version')
            assert failure(db, 'CREATE TABLE x.u(v)'), path


@case
def a_database_is_created_in_all_usual_ways_and_its_first_commit_waits(lab):
    create('a/x.db', 1, page=8192)
    lab.cluster(ack='applied:1', ack_timeout=f'{PATIENCE}s')
    (model := lab.connect('a/x.db')).execute("VACUUM INTO 'a/v.db'")
    model.backup(copy := lab.connect('a/k.db'))
    assert values('b/v.db') == values('b/k.db') == [1] and not failure(copy, 'DELETE FROM t')
    for name, first in ('m', 'PRAGMA auto_vacuum=2'), ('n', 'BEGIN; CREATE TABLE u(v); ROLLBACK'):
        db = lab.connect(f'a/{name}.db').executescript('PRAGMA page_size=16384;' + first)
        assert db.execute('PRAGMA journal_mode=WAL').fetchall() == [('wal',)]
        db.executescript('CREATE TABLE t(v); INSERT INTO t SELECT * FROM pragma_page_size')
        assert values(f'b/{name}.db') == [16384]
    lab.kill('b')
    assert failure(lab.waiting('a/late.db', timeout='200ms'), 'CREATE TABLE t(v)') == UNCONFIRMED
    db = lab.connect('a/p.db').executescript("ATTACH 'a/q.db' AS q; BEGIN; CREATE TABLE t(v); CREATE TABLE q.t(v)")
    assert failure(db, 'COMMIT')
    db = lab.connect('a/fenced.db').executescript('BEGIN; CREATE TABLE t(v)')
    lab.must('fence', 'a')
    assert failure(db, 'COMMIT') and values('a/fenced.db') is None


@case
def permissions_of_one_file_or_directory_stop_no_change_of_role(lab):
    os.mkdir('a/t')
    for name, mode in ('t/x', 0o600), ('y', 0o600), ('lookup', 0o444), ('secret', 0):
        create(f'a/{name}.db', journal='delete')
        os.chmod(f'a/{name}.db', mode)
    subprocess.run(['chown', '-fR', 'nobody:', '.'])  # root has every permission
    lab.must('init', 'a', '--pattern', 't/*.db', '--pattern', '*.db')
    lab.cluster()
    lab.must('switchover', 'a', '--to', 'b')
    lab.streams('b')
    insert(lab.waiting('b/y.db', 'applied:1'), 1)
    os.chmod('a/t', 0)
    lab.fail_over('b', 'a')
    insert(lab.connect('a/y.db'), 2)
    os.chmod('a/t', 0o700)
    insert(lab.connect('a/t/x.db'), 3)


@case
def an_interrupted_move_leaves_one_database(lab):
    create('a/x.db', 1)
    lab.cluster('ab')
    lab.cluster('cd')
    with lab.write_lock('a/x.db'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
        eventually(lambda: os.path.exists('c/x.db'))
        mover.terminate()
    assert mover.wait() != 0 and values('a/x.db') == [1] and not glob.glob('c/*')


@case
def a_new_file_takes_no_commit_before_its_move_has_ended(lab):
    create('a/x.db', 1)
    lab.cluster('ab'), lab.cluster('cd')
    os.symlink('/c/x.db', 'STOPS')
    with lab.failing_disk(RENAMES_STOP='STOPS'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
    os.waitpid(mover.pid, os.WUNTRACED)
    with stock('c/x.db', 'rw') as db:
        db.execute('PRAGMA busy_timeout=0')
        assert failure(db, 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_BUSY


@case
def an_interrupted_move_leaves_a_waiting_writer_no_deleted_file_to_commit_to(lab):
    create('a/x.db', 1)
    lab.cluster('ab'), lab.cluster('cd')
    with lab.write_lock('a/x.db'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
        shows('d/x.db', 1)
        with stock('c/x.db', 'rw') as db:
            db.execute('SELECT * FROM t').fetchall()
            mover.terminate(), mover.wait()
            assert failure(db, 'INSERT INTO t VALUES(2)')


@case
def a_move_says_why_the_new_group_does_not_take_the_file(lab):
    create('a/x.db', 1), os.makedirs('c/s'), create('c/s/y.db')
    lab.must('init', 'c', '--pattern', 's/*.db')
    lab.cluster('ab'), lab.cluster('cd')
    os.rename('c/s', 'former'), os.mkdir('c/s')
    assert '.group-accept' in str(lab.tanist('move', 'a/x.db', '--to', 'c/s'))
    assert values('a/x.db') == [1] and not glob.glob('c/s/*')


@case
def a_fence_stops_all_writers_until_it_ends(lab):
    create('a/x.db')
    lab.cluster()
    lab.must('fence', 'a')
    assert is_read_only('a/x.db') and failure(lab.connect('a/x.db'), 'DELETE FROM t')
    lab.must('unfence', 'a')
    run('a/x.db', 'INSERT INTO t VALUES(1)')
    shows('b/x.db', 1)


@case
def a_move_loses_no_commit_and_ends_writes_to_the_old_file(lab):
    lab.cluster('ab')
    lab.cluster('cd')
    for name, opened in ('stock', stock), ('extension', lab.waiting):
        create(f'a/{name}.db', megabytes=6)
        writer = beside(write_until_refused, lambda: opened(f'a/{name}.db'))
        eventually(lambda: values(f'b/{name}.db'))
        lab.must('move', f'a/{name}.db', '--to', 'c')
        shows(f'd/{name}.db', *writer.result()[0])
    eventually(lambda: not any(map(values, glob.glob('[ab]/*.db'))))


@case
def the_extension_starts_the_engine_of_a_group(lab):
    lab.cluster(engine_idle_exit='1s')
    lab.kill('a')
    subprocess.run(['sqlite3', '-cmd', f'.load {lab.build}/tanist', '-cmd', '.open a/x.db', ':memory:',
                    'CREATE TABLE t(v); INSERT INTO t VALUES(1)'], check=True,
                   env=dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'))
    shows('b/x.db', 1)
    with contextlib.suppress(ProcessLookupError):
        os.kill(lab.must('status', 'a')['engine']['pid'], signal.SIGKILL)


def with_sub_directory(lab):
    os.mkdir('a/s')
    create('a/s/x.db', 1)
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()


@case
def a_switchover_discards_no_commit_in_a_directory_that_is_not_packed(lab):
    with_sub_directory(lab)
    shutil.copytree('a/s', 'copy')
    os.rename('a/s', 'disk'), os.rename('copy', 'a/s')
    run('a/s/x.db', 'INSERT INTO t VALUES(2)')
    for words in ['--dry-run'], []:
        assert 'may have commits that no replica has' in str(lab.tanist('switchover', 'a', '--to', 'b', *words))
    pathlib.Path('a/s/.group-accept').touch()
    lab.must('switchover', 'a', '--to', 'b', '--dry-run')
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'b'))
    assert values('b/s/x.db') == [1, 2]


@case
def a_switchover_leaves_no_replicated_database_behind(lab):
    create('a/x.db', 1)
    create('elsewhere.db', 1, 2)
    lab.cluster()
    os.symlink(lab.folder + '/elsewhere.db', 'link'), os.rename('link', 'a/x.db')
    eventually(lambda: lab.databases('a')['with_problem'])
    assert 'x.db may have commits' in str(lab.tanist('switchover', 'a', '--to', 'b'))
    os.rename('elsewhere.db', 'a/x.db')
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'b'))
    assert values('b/x.db') == [1, 2]


@case
def a_lost_directory_stops_no_switchover(lab):
    with_sub_directory(lab)
    shutil.rmtree('a/s')
    eventually(lambda: 'mkdir -p' in str(lab.databases('a')))
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'b'))
    shows('a/s/x.db', 1)


@case
def a_promoted_node_names_a_configured_pattern_that_is_not_in_force(lab):
    lab.cluster()
    lab.kill('b')
    os.mkdir('b/u')
    pathlib.Path('b.toml').write_text('[[database]]\npath = "b/covered.db"\n[[directory]]\npath = "b/u"\n')
    lab.serve('b', '--config', 'b.toml')
    lab.fail_over()
    eventually(lambda: 'configured pattern u/*.db' in lab.must('status', 'b')['problem'])
    lab.kill('b')
    lab.serve('b', '--config', 'b.toml')
    eventually(lambda: 'pattern' not in lab.must('status', 'b')['problem'])


@case
def a_saved_database_is_listed_whatever_its_name(lab):
    os.mkdir('a/s'), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 's/*.db')
    lab.cluster(), lab.kill('a'), lab.fail_over()
    for name in (names := ['50%.db', 'a%40b.db', 's%x.db', 's/%41.db', 's/x.db']):
        create('x.db', 1), os.rename('x.db', 'a/' + name)
    lab.start('a')
    eventually(lambda: sorted(one['name'] for one in lab.must('diverged', 'list', 'a')['diverged']) == names)
    assert lab.saved('a/s%x.db') == lab.saved('a/s/x.db') == [[1]]


@case
def a_held_replica_saves_the_discarded_commits_that_it_has_not_applied(lab):
    create('a/x.db', 1), create('a/y.db', 1)
    lab.cluster('abc'), lab.must('hold', 'b'), lab.kill('c')
    insert(lab.waiting('a/x.db'), 2)
    lab.waiting('a/new.db').executescript('CREATE TABLE t(v); INSERT INTO t VALUES(7)')
    lab.kill('a', 'b'), lab.start('c'), lab.fail_over('a', 'c'), lab.start('b')
    eventually(lambda: sorted(lab.saved('b')) == [[1, 2], [7]])
    assert values('b/x.db') == [1]


@case
def a_deleted_database_leaves_a_replica_that_is_promoted(lab):
    create('a/x.db', 1), lab.cluster()
    os.remove('a/x.db'), eventually(lambda: removed('b') == [[1]])
    lab.must('switchover', 'a', '--to', 'b'), lab.kill('a', 'b')
    lab.set('b', keep_removed='100ms'), lab.start('b')
    eventually(lambda: removed('b') == [])


@case
def a_promotion_needs_force_while_the_fenced_primary_has_unpacked_commits(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)'), lab.tanist('fence', 'a')
        assert 'not packed yet' in str(lab.tanist('promote', 'b', '--yes'))
    lab.must('fence', 'a'), lab.must('promote', 'b', '--yes'), shows('b/x.db', 1)
