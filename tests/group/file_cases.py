"""Files, commits and commands of a group whose primary stays."""
import ctypes
import mmap
import pathlib
import shutil
import signal
import urllib.request

from groups import *
from no_engine_cases import commits_until_braked

PTRACE_ATTACH, PTRACE_DETACH = 16, 17


@case
def commits_of_every_page_size_arrive_through_a_kill_of_everything(lab):
    pages = [512 << shift for shift in range(8)]
    for page in pages:
        create(f'a/{page}.db', page=page)
    lab.cluster()
    dbs = [lab.connect(f'a/{page}.db') for page in pages]
    for step in (lambda: lab.kill('a', 'b'), lambda: lab.start('a'), lambda: lab.start('b')):
        for db in dbs:
            insert(db, os.urandom(70000))
        step()
    become_equal('a', 'b')


@case
def files_are_found_renamed_replaced_and_removed(lab):
    lab.cluster()
    create('a/x.db', 1, journal='delete')
    shows('b/x.db', 1)
    os.rename('a/x.db', 'a/y.db')
    shows('b/y.db', 1)
    for value, page, put in (2, 4096, shutil.copy), (3, 512, shutil.copy), (4, 512, os.rename):
        create(f'{value}', value, page=page)
        put(f'{value}', 'a/y.db')
        shows('b/y.db', value)
    os.remove('a/y.db')
    become_equal('a', 'b')
    assert [lab.databases('a')[key] for key in ('found', 'renamed', 'removed')] == [1, 1, 1]
    assert removed('b')[-1] == [4]


@case
def a_removed_database_leaves_the_replica_after_keep_removed(lab):
    create('a/x.db')
    lab.cluster()
    os.remove('a/x.db')
    eventually(lambda: glob.glob('b/.group-tanist/removed/*'))
    lab.kill('b')
    lab.set('b', keep_removed='1s')
    lab.start('b')
    eventually(lambda: not glob.glob('b/.group-tanist/removed/*'))


@case
def wals_return_to_their_bound_after_a_large_commit(lab):
    create('a/x.db')
    lab.cluster(wal_bytes_max='4MiB')
    shows('b/x.db')
    with contextlib.closing(lab.connect('a/x.db')) as db, stock('b/x.db') as reader:
        reader.execute('SELECT count(*) FROM t').fetchall()
        db.execute('INSERT INTO ballast VALUES(randomblob(20000000))')
        eventually(lambda: reader.execute('SELECT count(*) FROM ballast').fetchall() == [(1,)])
        eventually(lambda: insert(db, 1) or
                   all(os.path.getsize(node + '/x.db-wal') <= 4 << 20 for node in 'ab'))


@case
def a_file_is_complete_when_its_last_connection_has_closed(lab):
    create('a/small.db')
    create('a/large.db', megabytes=5)
    lab.cluster()
    for value, name in itertools.product(range(20), ['small', 'large']):
        with contextlib.closing(lab.waiting(f'a/{name}.db', ['async', 'durable:1'][value % 2])) as db:
            insert(db, value)
        assert not os.path.exists(f'a/{name}.db-wal'), (name, value)


@case
def a_large_file_can_be_renamed_right_after_a_close_without_the_extension(lab):
    create('a/x.db', megabytes=5)
    lab.cluster()
    with stock('a/x.db') as db:
        insert(db, 1)
        shows('b/x.db', 1)
        insert(db, 2)
    os.rename('a/x.db', 'a/y.db')
    shows('b/y.db', 1, 2)
    assert not glob.glob('a/x.db*')


@case
def an_idle_database_has_no_descriptor(lab):
    create('a/x.db', megabytes=5)
    lab.cluster()
    db = lab.waiting('a/x.db', 'applied:1')
    insert(db, 1)
    eventually(lambda: 'x.db' not in str(lab.open_files('a') + lab.open_files('b')))


@case
def a_large_database_is_not_read_whole_for_a_commit(lab):
    create('a/x.db', megabytes=40)
    lab.cluster()
    before = lab.bytes_read('a') + lab.bytes_read('b')
    for _ in range(4):
        with contextlib.closing(lab.waiting('a/x.db', 'applied:1')) as db:
            db.execute('PRAGMA wal_autocheckpoint=7')
            for value in range(30):
                insert(db, value)
    assert lab.bytes_read('a') + lab.bytes_read('b') - before < 40e6


@case
def a_commit_that_waits_is_on_the_replica_or_says_that_it_is_not(lab):
    lab.cluster()
    db = lab.waiting('a/new.db', 'applied:1')
    db.execute('CREATE TABLE t(v)')
    for value in range(50):
        insert(db, value)
        assert values('b/new.db')[-1] == value
    lab.kill('b')
    os.mkdir('a/new.db-tanist')  # does not take it out of the group
    assert failure(lab.waiting('a/new.db', timeout='200ms'), 'DELETE FROM t') == UNCONFIRMED


@case
def writers_of_different_databases_wait_side_by_side(lab):
    paths = [f'a/{number}.db' for number in range(6)]
    for path in paths:
        create(path)
    lab.cluster()
    lab.kill('b')
    commits = [beside(lambda path=path: insert(lab.waiting(path), 1)) for path in paths]
    eventually(lambda: all(values(path) == [1] for path in paths))
    lab.kill('a')
    lab.start('a')
    assert not any(commit.done() for commit in commits)
    lab.start('b')
    assert not any(commit.exception() for commit in commits)


@case
def a_position_can_be_awaited_for_an_attached_pair(lab):
    create('a/x.db')
    create('a/y.db')
    lab.cluster()
    db = lab.connect('a/x.db')
    db.executescript("""ATTACH 'a/y.db' AS y;
        BEGIN; INSERT INTO t VALUES(1); INSERT INTO y.t VALUES(2); COMMIT""")
    for schema in 'main', 'y':
        position, = db.execute(f'PRAGMA {schema}.tanist_position').fetchone()
    lab.connect('b/y.db').execute(f"PRAGMA tanist_wait='{position}'")
    assert (values('b/x.db'), values('b/y.db')) == ([1], [2])


@case
def a_huge_a_damaged_and_a_locked_database_hold_up_no_other(lab):
    for name in 'small', 'damaged', 'locked':
        create(f'a/{name}.db', 0)
    create('huge', 0, megabytes=150)
    lab.cluster()
    pathlib.Path('a/damaged.db').write_bytes(b'x' * 8192)
    with stock('a/locked.db') as locked:
        locked.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        db = lab.waiting('a/small.db')
        os.rename('huge', 'a/huge.db')
        for value in range(5):
            insert(db, value)
        assert 'not yet' in lab.databases('a/huge.db')['asked']['problem']
        eventually(lambda: lab.databases('a')['with_problem'] == 2)
    for name, wanted in ('huge', [0]), ('damaged', [0]), ('locked', [0, 1]):
        shows(f'b/{name}.db', *wanted)


@case
def a_large_commit_arrives_whole_or_not_at_all(lab):
    create('a/x.db', megabytes=30)
    lab.cluster()
    before, end = digest('a/x.db'), lab.must('status', 'a')['log']['end']
    lab.nodes['b'].send_signal(signal.SIGSTOP)  # slows the steps down
    run('a/x.db', 'UPDATE ballast SET b = randomblob(1000000)')
    eventually(lambda: lab.must('status', 'a')['log']['end'] > end + 1)
    lab.kill('a')
    lab.tanist('backup', 'a', 'half')  # exits with 3 if the pack is behind
    assert digest('half/x.db') in (before, digest('a/x.db'))
    lab.nodes['b'].send_signal(signal.SIGCONT)
    run('a/x.db', 'DELETE FROM ballast WHERE rowid > 8; VACUUM')
    lab.start('a')
    become_equal('a', 'b')


@case
def a_replica_refuses_writes_and_repairs_its_files(lab):
    create('a/x.db', 1)
    create('other', 2)
    lab.cluster()
    assert is_read_only('b/x.db') and failure(lab.connect('b/x.db'), 'DELETE FROM t')
    assert failure(lab.connect('b/new.db'), 'CREATE TABLE t(v)')
    for spoil in os.remove, lambda path: os.truncate(path, 5000), lambda path: os.rename('other', path):
        spoil('b/x.db')
        shows('b/x.db', 1)
    assert lab.saved('b/x.db') == [[2]]


@case
def a_replica_repairs_what_a_power_cut_left_of_its_files(lab):
    for offset in 0, 100, 4096, 8192:
        create(f'a/{offset}.db', 1)
    lab.cluster()
    lab.kill('b')
    for offset in 0, 100, 4096, 8192:
        with open(f'b/{offset}.db', 'r+b') as file:
            file.seek(offset)
            file.write(bytes(3000))
    lab.start('b')
    become_equal('a', 'b')


@case
def a_replica_beyond_the_log_catches_up(lab):
    for name in 'xyz':
        create(f'a/{name}.db')
    lab.cluster(log_segment_bytes='1MiB', log_bytes_max='4MiB')
    lab.kill('b')
    os.remove('a/x.db')
    os.rename('a/y.db', 'a/renamed.db')
    create('a/new.db', megabytes=20)
    eventually(lambda: lab.must('status', 'a')['log']['first'] > 5)
    lab.start('b')
    become_equal('a', 'b')


@case
def a_locked_file_holds_up_no_commit_and_no_reader_of_another(lab):
    create('a/locked.db')
    create('a/free.db')
    lab.cluster()
    with lab.write_lock('b/locked.db'):
        assert failure(lab.waiting('a/locked.db', 'applied:1', '500ms'), 'INSERT INTO t VALUES(1)')
        insert(free := lab.waiting('a/free.db', 'applied:1'), 2)
        assert values('b/free.db') == [2]
        wait = "PRAGMA tanist_wait='%s'" % free.execute('PRAGMA tanist_position').fetchone()
        assert not failure(lab.waiting('b/free.db', 'async'), wait)
        assert failure(lab.waiting('b/locked.db', 'async', '100ms'), wait)
    shows('b/locked.db', 1)


@case
def many_locked_files_hold_up_no_other(lab):
    names = [f'{number}.db' for number in range(100)]
    for name in *names, 'free.db':
        create('a/' + name)
    lab.cluster()
    with lab.write_lock(*('b/' + name for name in names)):
        for name in names:
            insert(lab.waiting('a/' + name), 1)
        insert(free := lab.waiting('a/free.db', 'applied:1'), 2)
        wait = "PRAGMA tanist_wait='%s'" % free.execute('PRAGMA tanist_position').fetchone()
        assert not failure(lab.waiting('b/free.db', 'async'), wait)
        assert failure(lab.waiting('a/99.db', 'applied:1', '200ms'), 'UPDATE t SET v = 3') == UNCONFIRMED
    become_equal('a', 'b')


@case
def a_file_that_is_behind_is_never_called_applied(lab):
    create('a/x.db')
    lab.cluster()
    reader = lab.waiting('b/x.db', 'async', '100ms')
    with lab.write_lock('b/x.db'):
        insert(db := lab.waiting('a/x.db'), 1)
        position, = db.execute('PRAGMA tanist_position').fetchone()
        lab.kill('b')
        os.remove('b/.group')  # a sync follows
        lab.start('b')
        insert(db, 2)
        assert lab.must('status', 'a')['replicas'][0]['applied'] < int(position.split(':')[1])
        lab.nodes['b'].terminate()
        lab.nodes['b'].wait()
        assert failure(reader, f"PRAGMA tanist_wait='{position}'")


@case
def a_reader_that_came_before_its_database_sees_it(lab):
    lab.cluster()
    with stock('b/x.db') as reader:
        assert failure(reader, 'SELECT * FROM t')
        lab.waiting('a/x.db', 'applied:1').executescript('CREATE TABLE t(v); INSERT INTO t VALUES(1)')
        assert reader.execute('SELECT * FROM t').fetchall() == [(1,)]


@case
def a_large_file_can_be_replaced_right_after_its_last_close(lab):
    lab.cluster()
    for name, put in ('moved.db', os.rename), ('copied.db', shutil.copy):
        create('a/' + name, megabytes=6)
        create('new', 7)
        with stock('a/' + name) as last, contextlib.closing(lab.waiting('a/' + name)) as first:
            insert(last, 1)
            insert(first, 2)
            insert(first, 3)
            last.execute('PRAGMA user_version=1')
        put('new', 'a/' + name)
        assert values('a/' + name) == [7]
        shows('b/' + name, 7)


@case
def commits_that_a_primary_loses_with_its_wal_are_saved(lab):
    create('a/x.db', 1)
    create('a/y.db', 1)
    lab.cluster()
    insert(db := lab.waiting('a/y.db'), 3)
    os.rename('a/y.db', 'a/z.db')
    db.close()
    shows('b/z.db', 1)
    insert(db := lab.waiting('a/x.db'), 2)
    lab.kill('a')
    for path in 'a/x.db-wal', 'a/x.db-shm', 'a/.group-tanist/ledger':
        os.remove(path)
    os.rename('a/x.db', 'away')  # so that the close writes nothing back
    db.close()
    os.rename('away', 'a/x.db')
    lab.start('a')
    eventually(lambda: 'x.db has lost commits' in lab.must('status', 'a')['notice'])
    assert sorted(lab.saved('a')) == [[1, 2], [1, 3]]


@case
def a_replica_keeps_a_database_that_the_primary_replaces(lab):
    for value, name in enumerate('wxyz'):
        create(f'a/{name}.db', value)
    shutil.copy('a/w.db', 'old')
    run('a/w.db', 'INSERT INTO t VALUES(9)')
    create('new', 7)
    lab.cluster()
    shutil.copy('old', 'a/w.db')
    os.rename('new', 'a/x.db')
    os.rename('a/z.db', 'a/y.db')
    become_equal('a', 'b')
    assert all(former in removed('b') for former in ([0, 9], [1], [2]))


@case
def a_rotation_while_no_daemon_runs_is_a_rename(lab):
    for value, name in enumerate('xypq'):
        create(f'a/{name}.db', value)
    lab.cluster()
    lab.kill('a')
    os.remove('a/.group-tanist/ledger')
    for old, new in 'yz', 'xy', 'pr', 'qp', 'rq':
        os.rename(f'a/{old}.db', f'a/{new}.db')
    create('a/x.db', 9)
    lab.start('a')
    become_equal('a', 'b')
    assert [lab.databases('a')[key] for key in ('found', 'renamed')] == [1, 4]


@case
def a_file_of_the_replica_s_own_never_expires(lab):
    lab.cluster()
    pathlib.Path('b/x.db').write_text('precious' * 999)
    create('a/x.db', 1)
    shows('b/x.db', 1)
    eventually(lambda: not os.path.exists('b/x.db-wal'))  # else the copy lacks the row
    shutil.copy('b/x.db', 'b/mine.db')
    eventually(lambda: lab.saved('b') == [None, [1]])


@case
def a_fifo_beside_a_database_holds_up_no_other(lab):
    create('a/x.db')
    create('a/y.db')
    lab.cluster()
    os.mkfifo('a/x.db-journal')
    pathlib.Path('a/x.db-wal').write_text('left over')
    eventually(lambda: lab.databases('a')['with_problem'])
    insert(lab.waiting('a/y.db'), 1)
    assert lab.must('status', 'a')['data_at_risk']['seconds'] >= 1


@case
def a_packer_that_hangs_is_reported_and_counts_for_max_lag(lab):
    create('a/x.db')
    lab.cluster(max_lag='1s')
    calls = lambda: {path: int(open(path).readlines()[2].split()[1])
                     for path in glob.glob(f'/proc/{lab.nodes["a"].pid}/task/*/io')}
    create('a/y.db', page=512, megabytes=20)  # the thread that reads this page by page is the packer
    shows('b/y.db')
    lab.streams('a')
    packer = int(max(calls(), key=calls().get).split('/')[4])
    ptrace = lambda request: ctypes.CDLL(None).ptrace(request, packer, None, None)
    assert ptrace(PTRACE_ATTACH) == 0
    try:
        # A packer that is stopped while it captures stops the whole engine.
        tells = lambda said: 'has packed nothing' in said or 'has done nothing' in said
        eventually(lambda: tells(lab.must('status', 'a')['problem']))
        assert tells(str(lab.tanist('doctor', 'a')))
        commits_until_braked(lab, 'a/x.db')
    finally:
        ptrace(PTRACE_DETACH)


@case
def new_patterns_delete_nothing_unless_told(lab):
    create('a/x.db')
    lab.must('init', 'a')
    assert 'leave out' in str(lab.tanist('init', 'a', '--pattern', '*.data'))


@case
def a_wal_that_is_being_copied_in_is_left_alone(lab):
    create('x.db')
    lab.cluster()
    with stock('x.db') as db, open('a/x.db-wal', 'wb', 0) as copy, open('x.db-wal', 'ab+') as wal:
        insert(db, 1)
        subprocess.run(['cp', 'x.db', 'a'])
        copy.write(wal.read())
        eventually(lambda: 'being copied' in str(lab.databases('a')))
        insert(db, 2)
        copy.write(wal.read())
    shows('b/x.db', 1, 2)


@case
def a_primary_saves_a_database_that_has_changed_without_a_write(lab):
    create('a/x.db', 1)
    with open('a/x.db', 'r+b') as file, mmap.mmap(file.fileno(), 0) as disk:
        disk[4096] = disk[4096]  # later stores to this page change no stamp
        lab.must('init', 'a')
        disk[4096] = 0xEE
    ledger = bytearray((path := pathlib.Path('a/.group-tanist/ledger')).read_bytes()[:-8])
    ledger[4] ^= 1  # another boot
    (xxh3 := ctypes.CDLL('libxxhash.so.0').XXH3_64bits).restype = ctypes.c_uint64
    path.write_bytes(ledger + xxh3(bytes(ledger), len(ledger)).to_bytes(8, 'little'))
    lab.cluster('a')
    assert lab.saved('a') == [[1]] and 'fails for: x.db' in str(lab.tanist('backup', 'a', 'copy'))
    assert os.path.exists('copy/x.db')


@case
def small_changes_are_patches_until_a_scan(lab):
    create('a/x.db', "'secret'")
    lab.cluster()
    lab.waiting('a/x.db', 'applied:1').executescript('PRAGMA secure_delete=ON; UPDATE t SET v = 1')
    with stock('b/.group') as pack:
        has_secret = lambda: b'secret' in b''.join(image for image, in pack.execute('SELECT image FROM pages'))
        assert has_secret() and values('b/x.db') == [1]
        eventually(lambda: not has_secret(), seconds=60 + PATIENCE)  # the packer scans once a minute
    assert lab.must('verify', 'b')['files']['differing'] == {}


@case
def a_file_that_is_closed_faster_than_it_can_be_read_arrives(lab):
    create('a/x.db', megabytes=60)
    lab.cluster()
    eventually(lambda: run('a/x.db', 'INSERT INTO t VALUES(1)') or len(values('b/x.db')) > 60)
    eventually(lambda: not os.path.exists('a/x.db-wal'))
    become_equal('a', 'b')


@case
def many_programs_create_one_database_at_once(lab):
    lab.cluster()
    for number in range(20):
        script = 'CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(1)'
        write = lambda: lab.waiting(f'a/{number}.db', 'applied:1').executescript(script).connection.close()
        for writer in [beside(write) for _ in range(4)]:
            writer.result()
        assert values(f'b/{number}.db') == [1] * 4
    assert not removed('b')


@case
def a_backup_keeps_the_patterns(lab):
    create('a/x.data', 1)
    lab.must('init', 'a', '--pattern', '*.data')
    lab.must('backup', 'a', 'c')
    lab.cluster('cd')
    assert values('d/x.data') == [1]


@case
def a_new_pack_leaves_out_no_database(lab):
    create('a/x.db')
    lab.must('init', 'a')
    os.truncate('a/x.db', 0)
    os.remove('a/.group')
    assert 'would delete each database' in str(lab.tanist('init', 'a'))


@case
def a_mount_point_with_old_copies_is_not_believed(lab):
    os.mkdir('a/t')
    create('a/t/x.db', 1)
    lab.must('init', 'a', '--pattern', 't/*.db')
    lab.cluster('a')
    lab.kill('a')
    os.rename('a/t', 'disk')
    shutil.copytree('disk', 'a/t')
    lab.start('a')
    eventually(lambda: 'may not be mounted' in lab.must('status', 'a')['problem'])


@case
def an_empty_mount_point_deletes_nothing(lab):
    os.mkdir('a/t')
    lab.must('init', 'a', '--pattern', 't/*.db')
    lab.cluster()
    os.rename('a/t', 'point')
    os.mkdir('a/t')
    create('a/t/x.db', 1)
    shows('b/t/x.db', 1)
    os.rename('a/t', 'disk')
    os.rename('point', 'a/t')
    eventually(lambda: 'may not be mounted' in lab.databases('a/t/x.db')['asked']['problem'])
    assert values('b/t/x.db') == [1]
    pathlib.Path('a/t/.group-accept').touch()
    eventually(lambda: removed('b') == [[1]])


@case
def a_copy_of_a_replica_becomes_writable_on_the_primary(lab):
    create('a/x.db', 1)
    lab.cluster()
    shutil.copy('b/x.db', 'a/y.db')
    eventually(lambda: not is_read_only('a/y.db'))


@case
def a_lost_pack_is_made_anew_from_the_files_or_from_the_primary(lab):
    create('a/x.db', 1)
    lab.cluster()
    os.remove('a/.group')
    assert lab.nodes['a'].wait(PATIENCE) != 0 and 'tanist init' in open('a.log').read()
    run('a/x.db', 'INSERT INTO t VALUES(2)')
    lab.must('init', 'a')
    lab.start('a')
    shows('b/x.db', 1, 2)
    os.remove('b/.group')
    eventually(lambda: os.path.exists('b/.group'))
    run('a/x.db', 'INSERT INTO t VALUES(3)')
    shows('b/x.db', 1, 2, 3)


@case
def the_archive_restores_the_group_or_one_database(lab):
    create('a/x.db', 1)
    create('a/y.db', 2)
    lab.cluster('a', archive=lab.folder + '/archive', archive_every='1s')
    lab.wait_archived('a')
    before = lab.must('status', 'a')['position']
    lab.connect('a/x.db').executescript('DELETE FROM t; PRAGMA tanist_position')
    lab.wait_archived('a')
    lab.must('restore', 'archive', 'all', '--check')
    lab.must('restore', 'archive', 'one', '--database', 'x.db', '--to-position', before)
    os.mkdir('a2')
    lab.daemon('a2', '--archive', 'archive', '--restore-if-missing', 'true')
    assert sorted(os.listdir('all')) == ['.group-patterns', 'x.db', 'y.db'] and values('one') == [1]
    assert digests('a') == digests('all') == digests('a2') and not is_read_only('one')


@case
def verify_finds_a_file_that_differs_from_its_pack(lab):
    create('a/x.db', 1)
    create('a/y.db', 2)
    lab.cluster()
    assert lab.must('verify', 'a', '--deep')['files'] == {'compared': 2, 'differing': {}, 'damaged': {}, 'uncompared': {}, 'unchecked': {}}
    lab.kill('b')
    shutil.copy('b/y.db', 'b/x.db')
    assert list(lab.must('verify', 'b')['files']['differing']) == ['x.db']
    assert lab.must('verify', 'b/y.db')['files'] == {'compared': 1, 'differing': {}, 'damaged': {}, 'uncompared': {}, 'unchecked': {}}


@case
def only_a_database_with_a_problem_or_that_is_asked_for_has_a_label(lab):
    create('a/good.db')
    os.symlink('/etc/passwd', 'a/bad.db')
    lab.cluster('a', '--http', '127.0.0.1:*')
    address = lab.nodes['a'].stdout.readline().split()[-1]
    get = lambda path: urllib.request.urlopen(f'http://{address}{path}').read().decode()
    eventually(lambda: 'tanist_database_problem{name="bad.db"} 1' in get('/metrics'))
    assert 'good.db' not in get('/metrics') and get('/health')
    assert 'tanist_database_problem{name="good.db"} 0' in get('/metrics?database=good.db')
    assert 'bad.db is a link' in str(lab.tanist('doctor', 'a'))


@case
def a_configuration_names_files_and_directories(lab):
    os.mkdir('a/tenants')
    for name in 'main.data', 'left-out.db', 'tenants/x.db':
        create('a/' + name)
    pathlib.Path('a.toml').write_text('[group]\nack = "applied:1"\n[[database]]\npath = "a/main.data"\n'
                                      '[[directory]]\npath = "a/tenants"\npattern = "*.db"\n')
    lab.cluster()
    lab.kill('a')
    lab.must('init', 'a', '--drop', '--pattern', 'main.data')
    lab.serve('a', '--config', 'a.toml')
    for name in 'main.data', 'tenants/x.db':
        insert(lab.connect('a/' + name), 1)
        assert values('b/' + name) == [1]
    eventually(lambda: not os.path.exists('b/left-out.db'))
    lab.kill('a')
    os.remove('a/.group-tanist/patterns')
    lab.start('a')
    insert(lab.waiting('a/main.data', 'applied:1'), 2)
    assert values('b/main.data') == [1, 2]


@case
def what_a_group_cannot_do_is_refused(lab):
    create('a/x.db')
    assert 'holds x.db' in lab.refusal('--db', 'a', '--listen', lab.endpoint('a'))
    lab.cluster()
    assert 'belongs to a group' in str(lab.tanist('init', 'a/x.db'))
    assert failure(lab.connect('a/x.db'), "PRAGMA tanist_commit_mode='before_visible'")
    lab.serve('single', '--db', 'single.db')
    lab.add('a', 'single')
    eventually(lambda: 'give its tanistd a directory' in str(lab.must('status', 'a')))


@case
def a_pack_cannot_name_a_file_outside_its_directory(lab):
    create('a/x.db')
    lab.cluster()
    for name in '../out.db', '/tmp/out.db', '.group-tanist/node', 'x.db-wal', 'x.db-tanist/node':
        run('a/.group', f"""BEGIN IMMEDIATE; UPDATE files SET name = CAST('{name}' AS BLOB); DELETE FROM changes;
            INSERT INTO changes(number, txn, name) VALUES(9, 9, '{name}'); COMMIT""")
        eventually(lambda: f'"{name}" cannot name' in lab.must('status', 'b')['problem'])
        assert 'cannot name' in str(lab.tanist('backup', 'b', 'copy'))
    assert not glob.glob('out.db') + glob.glob('copy*')
