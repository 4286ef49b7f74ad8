"""Processes that lack something: threads, descriptors, standard streams, or a part of /proc."""
import concurrent.futures
import resource
import shutil
import socket
import struct
import uuid

from groups import *
from member_cases import keyed_cluster


def single_pair(lab):
    """A single database whose replica runs. Its engine does not."""
    create('a/x.db')
    lab.must('init', 'a/x.db')
    os.mkdir('b')
    lab.serve('b', '--db', 'b/x.db')
    lab.add('a/x.db', 'b')


def engine_words(lab):
    return [lab.build + '/tanistd', '--db', 'a/x.db', '--listen', lab.endpoint('a')]


def application(lab, code, prepare=None, ship='daemon'):
    """Runs the code in a process with the extension. `commit(v)` prints "ok" or the error."""
    done = subprocess.run([sys.executable, '-c', f"""if 1:
        import resource, sqlite3, time
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
        loader.load_extension('{lab.build}/tanist.so')
        def commit(value):
            global db
            try:
                (db := sqlite3.connect('a/x.db', isolation_level=None)).execute('INSERT INTO t VALUES(?)', (value,))
                print('ok')
            except sqlite3.Error as error:
                print(error)
        {code}"""], capture_output=True, text=True, preexec_fn=prepare, timeout=PATIENCE,
                          env=dict(os.environ, TANIST_SHIP=ship, MALLOC_ARENA_MAX='1'))
    assert done.returncode == 0, done
    return done.stdout


def with_threads(count):
    """A limit of tasks does not bind root. This one does: only so many stacks fit the address space."""
    if resource.getrlimit(resource.RLIMIT_STACK)[1] != resource.RLIM_INFINITY:
        raise Skipped('it must raise the limit of the stack')

    def prepare():
        resource.setrlimit(resource.RLIMIT_STACK, (1 << 30, resource.RLIM_INFINITY))
        resource.setrlimit(resource.RLIMIT_AS, ((count << 30) + (900 << 20),) * 2)
    return prepare


def without_boot_id():
    if not MAY_MOUNT:
        raise Skipped('it must mount a file system')
    return lambda: own_mounts() and LIBC.mount(b'none', b'/proc/sys', b'tmpfs', 0, None)


@case
def a_daemon_without_the_boot_id_does_not_start(lab):
    single_pair(lab)
    done = subprocess.run(engine_words(lab), capture_output=True, text=True, preexec_fn=without_boot_id(), timeout=PATIENCE)
    assert done.returncode != 0 and 'ProcSubset' in done.stderr


@case
def an_application_without_the_boot_id_gets_no_confirmation_and_stops_no_other(lab):
    single_pair(lab)
    pathlib.Path('a/x.db-tanist/tanist.toml').write_text('ack = "durable:1"')
    lab.serve('a', '--db', 'a/x.db')
    insert(db := lab.connect('a/x.db'), 1)
    said = application(lab, 'commit(2); print(db.execute("SELECT tanist_status()").fetchall())', without_boot_id())
    assert 'readonly' in said and 'ProcSubset' in said, said
    insert(db, 3), shows('b/x.db', 1, 3)


@case
def a_daemon_without_threads_names_the_limit(lab):
    single_pair(lab)
    done = subprocess.run(engine_words(lab), capture_output=True, text=True, preexec_fn=with_threads(1), timeout=PATIENCE)
    assert done.returncode == 1 and 'TasksMax' in done.stderr, done


@case
def a_daemon_without_descriptors_ends_with_a_sentence_or_starts(lab):
    single_pair(lab)
    for limit, endpoint in itertools.product(range(8, 40), ('tcp://127.0.0.1:*', lab.endpoint('a'))):
        engine = lab.spawn([*engine_words(lab)[:-1], endpoint], 'a.log', stdout=subprocess.PIPE,
                           preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit)))
        assert engine.stdout.readline() or engine.wait() > 0, (limit, open('a.log').read()[-300:])
        engine.kill(), engine.wait()


@case
def an_application_outlives_an_engine_without_threads(lab):
    single_pair(lab)
    for count in range(10):
        application(lab, 'commit(1); time.sleep(0.1)', with_threads(count), ship='thread')


@case
def the_status_says_why_an_engine_did_not_start_in_the_application(lab):
    single_pair(lab)
    application(lab, 'commit(1)', with_threads(1), ship='thread')
    assert 'TasksMax' in str(status := lab.must('status', 'a/x.db')), status


@case
def an_application_outlives_an_engine_without_descriptors(lab):
    single_pair(lab)
    for limit in range(5, 48):
        application(lab, f'resource.setrlimit(resource.RLIMIT_NOFILE, ({limit}, {limit})); commit(1); time.sleep(0.1)', ship='thread')


@case
def a_daemon_gives_the_number_of_a_closed_stream_to_no_file(lab):
    single_pair(lab)
    engine = lab.spawn(engine_words(lab), 'a.log', preexec_fn=lambda: os.closerange(0, 3))
    run('a/x.db', 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)
    assert [os.readlink(f'/proc/{engine.pid}/fd/{stream}') for stream in range(3)] == ['/dev/null'] * 3


@case
def an_output_that_nobody_reads_does_not_keep_the_daemon_from_stopping(lab):
    single_pair(lab), (pipe := os.pipe()[1]), os.write(pipe, bytes(fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ)))
    lab.processes.append(engine := subprocess.Popen(engine_words(lab), stdout=pipe, stderr=pipe))
    run('a/x.db', 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1), engine.terminate(), eventually(lambda: engine.poll() == 0)


@case
def an_engine_names_its_limit_of_file_sizes(lab):
    create('a/x.db'), lab.cluster(), resource.prlimit(pid := lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (1000, -1))
    run('a/x.db', 'INSERT INTO t VALUES(1)'), eventually(lambda: f'process {pid} has a ulimit -f' in lab.problems('a'))


@case
def a_switchover_is_refused_if_the_successor_has_no_inodes(lab):
    lab.mount('b', '-t', 'tmpfs', '-o', 'nr_inodes=100,mode=700', 'tmpfs'), create('a/x.db'), lab.cluster(), shows('b/x.db')
    subprocess.run('touch $(seq 100)', shell=True, cwd='b', capture_output=True)
    assert 'has no free inodes' in str(lab.tanist('switchover', 'a', '--to', 'b'))
    insert(lab.connect('a/x.db'), 1)


@case
def the_tool_names_a_read_only_file_system(lab):
    lab.small_disk('a'), create('a/x.db'), subprocess.run(['mount', '-o', 'remount,ro', 'a'], check=True)
    for said in str(lab.tanist('doctor', 'a/x.db')), str(lab.tanist('init', 'a/x.db')):
        assert 'mount it read-write' in said and 'permission' not in said, said


@case
def the_tool_can_enter_its_directories_with_any_umask(lab):
    create('a/x.db'), subprocess.run([lab.build + '/tanist', 'init', 'a/x.db'], umask=0o177, capture_output=True)
    assert os.stat('a/x.db-tanist').st_mode & 0o777 == 0o700


@case
def a_log_that_nobody_reads_stops_no_replication(lab):
    single_pair(lab)
    unread, log = os.pipe()
    os.write(log, bytes(fcntl.fcntl(log, fcntl.F_GETPIPE_SZ)))
    lab.processes.append(subprocess.Popen(engine_words(lab), stdout=subprocess.DEVNULL, stderr=log))
    run('a/x.db', 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)
    os.read(unread, 1 << 20), lab.kill('b')
    assert b'lines_dropped=' in os.read(unread, 1 << 20)


def without_memory(lab, parameters, *sql):
    """The different outcomes of tests/process/failing_malloc_main.cc."""
    if not os.path.exists(program := lab.build + '/tests/process/failing_malloc'):
        raise Skipped('it needs ' + program)
    said = subprocess.check_output([program, lab.build + '/tanist.so', 'file:a/x.db?' + parameters, *sql], timeout=PATIENCE)
    return {tuple(map(int, line.split())) for line in said.splitlines()}


@case
def a_lack_of_memory_confirms_no_commit_and_weakens_no_rule(lab):
    create('a/x.db'), lab.cluster(), lab.kill('b')
    seen = without_memory(lab, 'ack=applied:1&ack_timeout=5ms')
    assert seen == {(code, rows, UNCONFIRMED, UNCONFIRMED) for code, rows in ((sqlite3.SQLITE_NOMEM, 0), (UNCONFIRMED, 1))}, seen


@case
def a_lack_of_memory_at_a_restart_of_the_wal_leaves_no_lock(lab):
    single_pair(lab), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db')
    seen = without_memory(lab, 'ack=durable:1', 'INSERT INTO t VALUES(1); PRAGMA tanist_position; PRAGMA wal_checkpoint')
    assert seen == {(sqlite3.SQLITE_NOMEM, 0, 0, 0), (0, 1, 0, 0)}, seen


@case
def a_moment_without_descriptors_fails_no_later_commit(lab):
    create('a/x.db'), lab.cluster(), (db := lab.waiting('a/x.db', timeout='1s')).execute('BEGIN'), insert(db, 1)
    limits = resource.prlimit(0, resource.RLIMIT_NOFILE, (0, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    code = failure(db, 'COMMIT')
    resource.setrlimit(resource.RLIMIT_NOFILE, limits), insert(lab.waiting('a/x.db'), 2)
    assert code == UNCONFIRMED


@case
def output_to_a_closed_stream_does_not_reach_the_log(lab):
    single_pair(lab), application(lab, """import ctypes, os
        commit(1), db.execute("PRAGMA tanist_ack='applied:1'"), db.execute('DELETE FROM t'), os.close(2)
        for _ in range(40):
            db.execute('INSERT INTO ballast VALUES(zeroblob(1000000))'), ctypes.CDLL(None).write(2, b'words', 5)""", ship='thread')
    lab.must('log', 'verify', 'a/x.db')


@case
def connections_that_share_a_cache_are_warned_of_their_one_rule(lab):
    create('a/x.db'), lab.cluster('a'), application(lab, "pool = [sqlite3.connect('file:a/x.db?cache=shared', uri=True) for _ in 'xy']")
    assert 'share one ack rule' in open('a/.group-tanist/engine.log').read()


@case
def an_application_with_another_boot_id_is_told_so_and_stops_no_other(lab):
    without_boot_id(), single_pair(lab), pathlib.Path('box.boot').write_text(f'{uuid.uuid4()}\n')
    pathlib.Path('a/x.db-tanist/tanist.toml').write_text('ack = "durable:1"'), lab.serve('a', '--db', 'a/x.db')
    said = application(lab, 'commit(1); print(db.execute("SELECT tanist_status()").fetchall())', lambda: enter_machine('box'))
    assert 'readonly' in said and 'another boot id' in said, said
    insert(lab.connect('a/x.db'), 2), shows('b/x.db', 2)


def refusing(calls, first_argument):
    """A filter fails one system call, whose number `calls` gives for each processor."""
    if (call := calls.get(os.uname().machine)) is None:
        raise Skipped('it must know the number of a system call')
    load, if_equal, answer, eperm, allow = 0x20, 0x15, 6, 0x50001, 0x7fff0000
    steps = [(load, 0, 0, 0), (if_equal, 0, 3, call), (load, 0, 0, 16), (if_equal, 0, first_argument is not None, first_argument or 0),
             (answer, 0, 0, eperm), (answer, 0, 0, allow)]
    code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
    no_new_privs, set_seccomp = 38, 22
    return lambda: (LIBC.prctl(no_new_privs, 1, None, None, None), LIBC.prctl(set_seccomp, 2, struct.pack('HP', len(steps), ctypes.addressof(code))))


@case
def a_daemon_names_the_system_calls_that_it_lacks(lab):
    single_pair(lab)
    for remedy, prepare in {'@resources': refusing({'x86_64': 144, 'aarch64': 119}, None),
                            'AF_NETLINK': refusing({'x86_64': 41, 'aarch64': 198}, socket.AF_NETLINK)}.items():
        done = subprocess.run([*engine_words(lab)[:-1], 'tcp://127.0.0.1:*'], capture_output=True, text=True, preexec_fn=prepare, timeout=PATIENCE)
        assert done.returncode == 1 and remedy in done.stderr, done


@case
def systemd_hears_of_the_start_when_the_database_is_served(lab):
    single_pair(lab), (systemd := socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)).bind('notify'), systemd.settimeout(PATIENCE)
    lab.spawn(['env', f'NOTIFY_SOCKET={lab.folder}/notify', *engine_words(lab)], 'a.log', stdout=subprocess.PIPE)
    assert systemd.recv(99) == b'READY=1' and lab.must('status', 'a/x.db')['engine']['alive']


def write_without_control_block_after(lab, change):
    """The connection was opened before the change. Returns what the application has printed."""
    code = """commit(1); open('began', 'w'); open('go').read()
        try: db.execute('INSERT INTO t VALUES(2)')
        except sqlite3.Error as error: print(error)"""
    single_pair(lab), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db'), os.mkfifo('go')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        said = pool.submit(application, lab, code, without_boot_id())
        eventually(lambda: os.path.exists('began')), change(), open('go', 'w').close()
    return said.result()


@case
def an_application_without_a_control_block_writes_on_no_former_primary(lab):
    assert 'readonly' in write_without_control_block_after(lab, lambda: lab.must('switchover', 'a/x.db'))


@case
def an_application_without_a_control_block_ignores_no_later_ack(lab):
    settings = pathlib.Path('a/x.db-tanist/tanist.toml')
    restart = lambda: (lab.stop('a'), settings.write_text('ack = "durable:1"'), lab.serve('a', '--db', 'a/x.db'))
    assert 'readonly' in write_without_control_block_after(lab, restart)


@case
def an_application_without_a_control_block_must_open_again_after_a_time_as_a_replica(lab):
    def there_and_back():
        lab.must('switchover', 'a/x.db'), run('b/x.db', 'DELETE FROM t; INSERT INTO t VALUES(7)'), shows('a/x.db', 7)
        lab.must('switchover', 'b/x.db')
    assert 'readonly' in write_without_control_block_after(lab, there_and_back)


def stop_packing_of_subdirectory(lab, max_lag):
    os.mkdir('a/s'), create('a/s/x.db'), create('a/y.db'), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 's/*.db')
    lab.cluster(max_lag=max_lag), shows('b/s/x.db'), subprocess.run(['cp', '-a', 'a/s', 'new'], check=True)
    os.rename('a/s', 'old'), os.rename('new', 'a/s')
    eventually(lambda: 'not the directory' in lab.problems('a'))


def is_braked(db):
    return failure(db.execute('PRAGMA busy_timeout=0'), 'INSERT INTO t VALUES(1)') == sqlite3.SQLITE_BUSY


@case
def max_lag_counts_the_unpacked_commits_of_a_database_against_its_own_writers(lab):
    stop_packing_of_subdirectory(lab, '20 commits'), (db := lab.connect('a/s/x.db'))
    eventually(lambda: is_braked(db)), (other := lab.connect('a/y.db'))
    assert 'is not packed yet' in str(db.execute('PRAGMA tanist_status').fetchall())
    [insert(other, value) for value in range(100)], shows('b/y.db', *range(100))
    pathlib.Path('a/s/.group-accept').touch(), eventually(lambda: not is_braked(db))


@case
def max_lag_as_a_time_counts_the_unpacked_commits_of_earlier_connections(lab):
    stop_packing_of_subdirectory(lab, '300ms'), eventually(lambda: is_braked(lab.connect('a/s/x.db')))
    insert(lab.connect('a/y.db'), 1), lab.connect('a/new.db').execute('CREATE TABLE t(v)')


@case
def max_lag_holds_after_a_cleaner_has_removed_the_list_of_unpacked_databases(lab):
    stop_packing_of_subdirectory(lab, '300ms'), eventually(lambda: is_braked(lab.connect('a/s/x.db')))
    os.remove('a/.group-tanist/unpacked'), eventually(lambda: is_braked(lab.connect('a/s/x.db')))


@case
def a_list_of_unpacked_databases_that_cannot_be_written_is_a_problem(lab):
    stop_packing_of_subdirectory(lab, '300ms'), insert(lab.connect('a/s/x.db'), 1), lab.stop('a')
    pathlib.Path(path := 'a/.group-tanist/unpacked').unlink(missing_ok=True), os.mkdir(path), lab.start('a')
    eventually(lambda: (is_braked(lab.connect('a/s/x.db')), 'max_lag cannot' in str(lab.must('status', 'a')))[1])
    os.rmdir(path), eventually(lambda: 'max_lag cannot' not in str(lab.must('status', 'a')) and is_braked(lab.connect('a/s/x.db')))


@case
def the_status_counts_the_bytes_that_are_not_packed(lab):
    stop_packing_of_subdirectory(lab, '1GB'), run('a/s/x.db', 'INSERT INTO ballast VALUES(zeroblob(2e6))')
    eventually(lambda: (lab.must('status', 'a')['data_at_risk'] or {}).get('bytes', 0) >= 2e6)


@case
def max_lag_bounds_what_a_bulk_load_of_a_group_can_lose(lab):
    create('a/x.db'), lab.cluster(max_lag='4MB'), (db := lab.connect('a/x.db')).execute('PRAGMA synchronous=OFF')
    [db.execute('INSERT INTO ballast VALUES(randomblob(1000000))') for _ in range(40)], lab.fail_over()
    assert lab.connect('b/x.db').execute('SELECT count(*) FROM ballast').fetchone()[0] >= 34


@case
def a_connection_takes_the_wal_bound_of_the_service(lab):
    create('a/x.db'), lab.must('init', 'a'), lab.start('a', '--wal-bytes-max', '2MiB')
    assert lab.connect('a/x.db').execute('PRAGMA journal_size_limit').fetchall() == [(2 << 20,)]


@case
def a_group_takes_new_databases_after_its_highest_file_id(lab):
    lab.cluster(), lab.stop('a'), run('a/.group', f'INSERT INTO files(id, page_bytes) VALUES({2**31 - 2}, 4096)')
    create('a/x.db', 1), create('a/y.db', 2), create('a/z.db', 3), lab.start('a'), shows('b/z.db', 3)
    lab.stop('a'), lab.start('a'), become_equal('a', 'b'), lab.must('verify', 'a')


def open_many(lab, count, limit):
    create('model', 1), [shutil.copy('model', f'a/{number}.db') for number in range(count)], lab.cluster()
    resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_NOFILE, (limit, limit))
    dbs = [lab.connect(f'a/{number}.db') for number in range(count)]
    [insert(db, 2) for db in dbs], shows(f'b/{count - 1}.db', 1, 2)
    return dbs


@case
def a_switchover_leaves_descriptors_for_the_log(lab):
    dbs = open_many(lab, 280, limit=1024)
    for words in ['--dry-run'], []:
        assert 'LimitNOFILE' in str(lab.tanist('switchover', 'a', '--to', 'b', *words))
    assert 'Too many open files' not in open('a.log').read()
    [db.close() for db in dbs[50:]], lab.must('switchover', 'a', '--to', 'b')


@case
def a_switchover_within_its_descriptors_loses_no_commit(lab):
    dbs = open_many(lab, 150, limit=1024)
    writer = concurrent.futures.ThreadPoolExecutor().submit(write_until_refused, lambda: stock('a/99.db'))
    eventually(lambda: len(values('a/99.db')) > 9), lab.must('switchover', 'a', '--to', 'b')
    shows('b/99.db', 1, 2, *writer.result()[0])
    assert 'Too many open files' not in open('a.log').read() and dbs


@case
def left_over_wals_of_large_files_leave_descriptors_for_the_log(lab):
    create('model', 1), os.truncate('model', 5 << 20), (paths := [f'a/{number}.db' for number in range(150)])
    [subprocess.run(['cp', '--sparse=always', 'model', path]) for path in paths], lab.must('init', 'a')
    script = f'import os, sqlite3; dbs = [sqlite3.connect(one).executescript("INSERT INTO t VALUES(2)") for one in {paths}]; os._exit(0)'
    subprocess.run([sys.executable, '-c', script], check=True)
    lab.spawn(['prlimit', '--nofile=400', lab.build + '/tanistd', '--db', 'a'], 'a.log'), eventually(lambda: not glob.glob('a/*.db-wal'))
    assert 'Too many open files' not in open('a.log').read()


@case
def a_busy_replica_keeps_its_port_open(lab):
    create('model', 1), [shutil.copy('model', f'a/{number}.db') for number in range(250)]
    if (hard := (limits := resource.getrlimit(resource.RLIMIT_NOFILE))[1]) < 8192:
        raise Skipped('it needs 8,192 descriptors')
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, hard)), keyed_cluster(lab, 'ab'), resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    dbs = [lab.connect(f'a/{number}.db').executescript('PRAGMA synchronous=OFF') for number in range(250)]
    eventually(lambda: [(insert(db, 2), time.sleep(0.002)) for db in dbs] and len(lab.open_files('b')) > 700)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), hard))
    assert 'too many connections' not in open('b.log').read()


@case
def a_program_without_descriptors_degrades_no_group(lab):
    create('a/x.db'), lab.cluster(ack='durable:1', ack_timeout='2s', on_timeout='degrade')
    insert(lab.connect('a/x.db'), 0), (db := lab.connect('a/x.db')).execute('SELECT * FROM t').fetchall()
    limits = resource.prlimit(0, resource.RLIMIT_NOFILE, (0, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    code = failure(db, 'INSERT INTO t VALUES(1)')
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    assert code and values('a/x.db') == [0]
    insert(db, 2), shows('b/x.db', 0, 2)
