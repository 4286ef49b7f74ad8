"""The engine runs on threads of the application (ship = "thread"), and shares its locks, forks and libraries."""
import shutil
import signal
import socket

from groups import *
from sync_cases import A, B, set_up, start

IN_THREAD = f'file:{A}?ship=thread'


def without_daemon(lab):
    create(A, 1), set_up(lab), lab.stop('a')


def application(lab, script, loads=True):
    """Runs the script in a process of its own. Returns what it and its children print."""
    loading = f"""
        import sys; sys.path.insert(0, {os.path.dirname(__file__)!r})
        from ship_thread_cases import *
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True), loader.load_extension('{lab.build}/tanist.so')"""
    done = subprocess.run([sys.executable, '-Bu', '-c', 'if 1:' + loading * loads + script], capture_output=True, text=True,
                          timeout=2 * PATIENCE)
    assert done.returncode == 0 and not done.stderr, (done.returncode, done.stderr)
    return done.stdout.split()


def connect(uri=IN_THREAD):
    return sqlite3.connect(uri, uri=True, isolation_level=None, timeout=PATIENCE)


def commit(value, uri=IN_THREAD):
    insert(db := connect(uri), value), db.close()


def is_child():
    """Forks. A child that hangs ends by itself."""
    return os.fork() == 0 and not signal.alarm(PATIENCE)


@case
def an_engine_thread_that_finds_a_restore_leaves_its_program_the_locks(lab):
    without_daemon(lab), shutil.copy(A, 'backup')
    assert 'POSIX' in application(lab, f"""
        insert(db := connect(), 2), db.executescript('PRAGMA wal_checkpoint'), insert(db, 3), shows(B, 1, 2, 3)
        (reader := connect(IN_THREAD + '&mode=ro')).execute('SELECT * FROM t').fetchall()
        subprocess.run(['cp', 'backup', A]), db.close(), print(*locks_on(A))""")


@case
def a_child_keeps_no_lock_of_its_parents_engine_thread(lab):
    without_daemon(lab)
    assert application(lab, """
        commit(2), eventually(lambda: not os.path.exists(A + '-wal')), (parent := os.getpid())
        if is_child():
            eventually(lambda: os.getppid() != parent), commit(3), shows(B, 1, 2, 3)
            print(eventually(lambda: not os.path.exists(A + '-wal')))""") == ['True']


@case
def a_child_forked_during_the_start_of_an_engine_thread_starts_its_own(lab):
    without_daemon(lab), create('other.db'), lab.must('init', 'other.db')
    fcntl.lockf(os.open('other.db-tanist', os.O_RDONLY), fcntl.LOCK_SH)  # the start waits for this former engine
    assert application(lab, """
        beside(connect, 'file:other.db?ship=thread'), eventually(lambda: 'OFDLCK' in locks_on('other.db-tanist'))
        if is_child():
            commit(2), shows(B, 1, 2), print('shipped')
        os._exit(0)""") == ['shipped']


@case
def an_engine_thread_outlives_a_dlclose_of_sqlite(lab):
    without_daemon(lab)
    application(lab, f"""
        import _ctypes, ctypes, subprocess, time
        sqlite, db = ctypes.CDLL('libsqlite3.so.0'), ctypes.c_void_p()
        sqlite.sqlite3_open(b':memory:', ctypes.byref(db)), sqlite.sqlite3_enable_load_extension(db, 1)
        sqlite.sqlite3_load_extension(db, b'{lab.build}/tanist.so', None, None), sqlite.sqlite3_close(db)
        sqlite.sqlite3_open(b'{IN_THREAD}', ctypes.byref(db))
        other = subprocess.Popen(['sqlite3', '-cmd', '.timeout {PATIENCE}000', '{A}'], stdin=-1, stdout=-1, bufsize=0)
        other.stdin.write(b'INSERT INTO t VALUES(2) RETURNING v;\\n'), other.stdout.readline()
        sqlite.sqlite3_close(db), _ctypes.dlclose(sqlite._handle), other.communicate(b'INSERT INTO t VALUES(3);')
        while subprocess.getoutput('sqlite3 {B} "SELECT max(v) FROM t"; ls {A}-wal 2>&-') != '3': time.sleep(0.01)""", loads=False)


@case
def a_commit_beside_a_stopping_engine_thread_is_shipped(lab):
    without_daemon(lab)
    application(lab, f"""
        insert(db := connect(), 2), shows(B, 1, 2), os.kill({lab.nodes['b'].pid}, signal.SIGSTOP), insert(db, 3)
        open_wals = lambda: subprocess.getoutput(f'ls -l /proc/{{os.getpid()}}/fd').count(A + '-wal')
        (before := open_wals()), os.remove(A + '-tanist/ship.lock'), eventually(lambda: open_wals() < before)
        insert(db, 4), os.kill({lab.nodes['b'].pid}, signal.SIGCONT), shows(B, 1, 2, 3, 4)""")


@case
def an_engine_thread_answers_a_close_beside_a_reader_of_its_program(lab):
    without_daemon(lab)
    opens, = application(lab, """
        (reader := connect(IN_THREAD + '&mode=ro')).execute('SELECT * FROM t').fetchall()
        insert(db := connect(), 2), shows(B, 1, 2), (opens := [])
        count = ctypes.CFUNCTYPE(ctypes.c_int)(lambda: opens.append(1) or 0)
        ctypes.CDLL('libsqlite3.so.0').sqlite3_auto_extension(count), db.close(), print(len(opens)), os._exit(0)""")
    assert int(opens) < 20, opens  # each try to rest opens two connections


@case
def an_automatic_extension_may_attach_a_database_of_an_engine_thread(lab):
    without_daemon(lab)
    application(lab, """
        library, sql = ctypes.CDLL('libsqlite3.so.0'), f"ATTACH '{A}' AS common".encode()
        attach = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p)(lambda db: library.sqlite3_exec(ctypes.c_void_p(db), sql, None, None, None) * 0)
        os.environ['TANIST_SHIP'] = 'thread'
        library.sqlite3_auto_extension(attach), insert(db := connect(':memory:'), 2), shows(B, 1, 2), os._exit(0)""")


@case
def a_program_exits_while_its_engine_thread_begins_tls(lab):
    without_daemon(lab), (server := socket.create_server(('127.0.0.1', 0))).settimeout(PATIENCE)
    account = dict(AWS_ACCESS_KEY_ID='a', AWS_SECRET_ACCESS_KEY='b', AWS_ENDPOINT_URL='https://%s:%d' % server.getsockname())
    for delay in range(20):
        shell = lab.spawn(['sqlite3', '-cmd', f'.load {lab.build}/tanist.so', '-cmd', f'.open {IN_THREAD}&archive=s3://bucket/x'],
                          'shell.log', stdin=subprocess.PIPE, env=os.environ | account)
        with server.accept()[0]:
            time.sleep(delay / 500), shell.communicate()
        assert shell.returncode == 0


@case
def an_engine_thread_sets_the_wal_of_a_replaced_file_aside(lab):
    without_daemon(lab), create('backup', 7)
    assert application(lab, """
        insert(db := connect(), 2), shows(B, 1, 2), os.rename('backup', A), db.close()
        commit(8), print(*values(A)), shows(B, *values(A))""") == ['7', '8']


def kill_promotion_before_its_mark(lab):
    create(A, 1), set_up(lab), lab.kill('a'), lab.stop('b')
    with lab.failing_disk(RENAMES_STOP='stop'):
        start(lab, 'b')
    os.symlink('x.db-tanist/node', 'stop'), beside(lab.tanist, 'promote', B, '--force', '--accept-loss', '--assert-fenced', 'a', '--yes')
    while os.waitpid(lab.nodes['b'].pid, os.WUNTRACED) and 'mark_pending' not in open(B + '-tanist/node').read():
        lab.nodes['b'].send_signal(signal.SIGCONT)
    lab.kill('b')


@case
def an_engine_thread_takes_no_write_before_a_promotion_has_ended(lab):
    kill_promotion_before_its_mark(lab)
    assert application(lab, """
        with contextlib.suppress(sqlite3.Error): commit(2, 'file:b/x.db?ship=thread'), print('passed')""") == []
    start(lab, 'b'), insert(lab.connect(B), 3)


@case
def an_engine_thread_takes_writes_after_forget_voters(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b'), start(lab, 'c'), lab.add(A, 'b'), lab.add(A, 'c'), start(lab, 'a', *AUTOMATIC)
    eventually(lambda: (lab.must('status', A)['failover'] or {}).get('gate') == 'open'), lab.must('pause', A)
    [lab.stop(node) for node in 'bca'], [lab.must('members', 'forget-voters', node + '/x.db') for node in 'abc'], start(lab, 'b')
    application(lab, """
        commit(2), shows(B, 1, 2)""")


@case
def the_next_engine_ships_what_a_short_program_has_left(lab):
    without_daemon(lab), lab.stop('b')
    application(lab, """
        commit(2)""")
    start(lab, 'b'), start(lab, 'a'), shows(B, 1, 2)


@case
def an_engine_thread_reports_that_its_key_file_is_gone(lab):
    create(A, 1), lab.must('init', A), lab.must('log', 'make-key', 'a.key')
    open(A + '-tanist/tanist.toml', 'a').write(f'encrypt_at_rest = true\nencrypt_at_rest_key = "{lab.folder}/a.key"\n')
    application(lab, f"""
        insert(db := connect(), 2), os.remove('a.key'), eventually(lambda: "key's" in subprocess.getoutput('{lab.build}/tanist status {A}'))""")


@case
def a_release_beside_an_engine_thread_ends_the_degrade_of_a_timeout(lab):
    without_daemon(lab), lab.stop('b')
    assert 'degraded' not in application(lab, f"""
        (db := connect()).executescript("PRAGMA tanist_ack='durable:1'; PRAGMA tanist_ack_timeout='100ms'; PRAGMA tanist_on_timeout=degrade")
        insert(db, 2), print(subprocess.getoutput('{lab.build}/tanist degrade {A} --release && {lab.build}/tanist status {A}'))""")


TRIES_TO_WRITE = """
        print(failure(connect(), 'INSERT INTO t VALUES(7)'))"""


@case
def an_engine_thread_keeps_a_fence_that_the_node_file_lacks(lab):
    create(A, 1), set_up(lab), shutil.copy(A + '-tanist/node', 'node'), lab.must('fence', A), lab.stop('a'), shutil.copy('node', A + '-tanist/node')
    assert application(lab, TRIES_TO_WRITE) != ['None'] and 'fenced' in open(A + '-tanist/node').read()


@case
def an_engine_thread_begins_no_database_at_the_close_of_a_moved_one(lab):
    create(A, 1), set_up(lab)
    application(lab, f"""
        insert(db := connect(), 2), shows(B, 1, 2), os.kill({lab.nodes['a'].pid}, 9)
        eventually(lambda: 'does not run' in subprocess.getoutput('{lab.build}/tanist status {A}'))
        [os.rename(A + end, 'moved.db' + end) for end in ('', '-wal', '-shm')], db.close()""")
    assert not os.path.exists(A) and values(B) == [1, 2]


@case
def the_status_says_why_an_engine_thread_did_not_start(lab):
    without_daemon(lab), [(os.remove(path), os.mkdir(path)) for path in glob.glob(A + '-tanist/log/*')], application(lab, TRIES_TO_WRITE)
    assert 'the last one said' in lab.problems(A)


@case
def a_short_program_on_a_superseded_node_leaves_a_complete_fence(lab):
    without_daemon(lab), lab.fail_over(new=B), application(lab, TRIES_TO_WRITE + '; os._exit(0)')
    assert is_read_only(A) and 'may still write' not in lab.problems(A)
