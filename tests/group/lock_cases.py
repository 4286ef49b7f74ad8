"""A program keeps a lock, because its transaction is open or it stands still. The cluster goes on meanwhile."""
from groups import *
from load_cases import join
from sync_cases import A, B, set_up, start
from voter_cases import voters


@case
def a_transaction_of_a_group_does_not_outlast_a_time_as_a_replica(lab):
    create(A), lab.cluster('abc'), (db := lab.waiting(A)).execute('BEGIN'), insert(db, 1)
    lab.kill('a'), lab.must('promote', 'b', '--yes'), lab.start('a')
    create('b/y.db'), shows('a/y.db'), shows('c/y.db')
    lab.kill('b'), lab.must('promote', 'a', '--yes')
    assert failure(db, 'COMMIT') == ROLLED_BACK
    eventually(lambda: not failure(db, 'INSERT INTO t VALUES(2)')), shows('c/x.db', 2)


@case
def a_replica_starts_beside_a_write_lock_and_names_its_holder(lab):
    create(A), set_up(lab)
    with lab.write_lock(B):
        is_named = lambda holder=lab.processes[-1].pid: f'process {holder} keeps the write lock' in lab.problems(B)
        insert(db := lab.waiting(A), 1), eventually(is_named), lab.kill('b'), start(lab, 'b'), insert(db, 2)
    shows(B, 1, 2)


def elect_single(lab, others):
    create(A), lab.must('init', A), open(A + '-tanist/tanist.toml', 'a').write('ack = "durable:1"')
    join(lab, others), start(lab, 'a', *AUTOMATIC), eventually(lambda: all(voters(lab, node + '/x.db') == 3 for node in 'a' + others))
    eventually(lambda: not failure(lab.waiting(A), 'INSERT INTO t VALUES(0)')), shows(B, 0)


@case
def no_switchover_begins_to_a_replica_that_cannot_apply(lab):
    elect_single(lab, 'bc')
    with lab.write_lock(B):
        insert(db := lab.waiting(A), 1), eventually(lambda: lab.must('status', B)['apply_stalled_seconds'] > 1)
        assert 'applies nothing' in lab.tanist('switchover', A, '--to', 'b')['error']['message']
        insert(db, 2)


@case
def an_elected_primary_names_the_transaction_that_keeps_it_closed(lab):
    elect_single(lab, 'bw'), (db := lab.waiting(A)).execute('BEGIN'), insert(db, 1), lab.kill('a')
    eventually(lambda: lab.must('status', B)['role'] == 'primary'), start(lab, 'a', *AUTOMATIC)
    eventually(lambda: f'process {os.getpid()} keeps the write lock' in str(lab.must('status', B).get('way_on')))


@case
def an_open_needs_no_lock_of_the_directory(lab):
    create(A), set_up(lab), fcntl.flock(os.open(A + '-tanist', os.O_RDONLY), fcntl.LOCK_EX)
    insert(lab.connect(A), 1), shows(B, 1)


@case
def a_stopped_status_is_not_taken_for_a_daemon(lab):
    create(A), set_up(lab), lab.stop('a'), fcntl.flock(os.open(A + '-tanist/ship.lock', os.O_RDONLY), fcntl.LOCK_SH)
    assert 'may be stopped' in lab.refusal('--db', A)


@case
def a_yes_counts_only_for_the_plan_that_was_shown(lab):
    create(A), lab.cluster('abc'), lab.kill('a', 'c')
    keyboard, terminal = os.openpty()
    promote = lab.spawn([lab.build + '/tanist', 'promote', 'b', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a')],
                        'promote.log', stdin=terminal, stdout=terminal)
    os.read(keyboard, 1), lab.start('c'), os.write(keyboard, b'yes\n')
    assert promote.wait() == 3 and 'other members answer now' in open('promote.log').read()


@case
def verify_does_not_call_a_locked_file_different(lab):
    create(A), lab.cluster()
    with stock(A) as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE')
        done = subprocess.run([lab.build + '/tanist', 'verify', A], capture_output=True, text=True)
    assert done.returncode == 4 and 'not compared' in done.stdout, done


@case
def another_node_leads_if_the_elected_one_cannot_apply(lab):
    elect_single(lab, 'bc'), lab.kill('c')
    with lab.write_lock(B):
        insert(lab.waiting(A), 1), lab.kill('a'), start(lab, 'c')
        eventually(lambda: 'could not begin' in (lab.must('status', B)['failover'] or {}).get('why_not', '')), start(lab, 'a', *AUTOMATIC)
        eventually(lambda: any(not failure(lab.waiting(node + '/x.db'), 'INSERT INTO t VALUES(2)') for node in 'ac'))


@case
def a_switchover_avoids_an_idle_replica_whose_write_lock_is_held(lab):
    elect_single(lab, 'bc'), eventually(lambda: all('error' not in lab.tanist('switchover', A, '--to', to, '--dry-run') for to in 'bc'))
    with lab.write_lock(B):
        assert f'process {lab.processes[-1].pid} keeps' in str(lab.tanist('switchover', A, '--to', 'b', '--dry-run'))
        assert lab.must('switchover', A)['to'] == 'c'


@case
def a_checkpoint_that_waits_without_the_write_lock_gets_its_mark(lab):
    create(A), set_up(lab), lab.stop('a'), (reader := stock(A).thing).executescript('BEGIN; SELECT * FROM t'), start(lab, 'a')
    index, write, checkpoint, read_4 = os.open(A + '-shm', os.O_RDWR), 120, 121, 127
    is_marked = lambda: int.from_bytes(os.pread(index, 4, 8), sys.byteorder) >> 31
    for byte in checkpoint, write, read_4:  # the last waits until the engine has released its pin
        fcntl.lockf(index, fcntl.LOCK_EX, 1, byte)
    assert not is_marked()
    fcntl.lockf(index, fcntl.LOCK_UN, 1, write), fcntl.lockf(index, fcntl.LOCK_UN, 1, read_4), reader.execute('COMMIT')
    eventually(is_marked)


EXCLUSIVE = 'SELECT * FROM t; PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1);'


def hang_in_second_commit(lab, first):
    """Returns the stock shell, after the packer has looked at its unfinished commit."""
    create(A), create('a/y.db'), lab.cluster()
    with lab.failing_disk(SYNCS_HANG='hang'):
        shell = lab.spawn(['sqlite3', A], 'shell.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    print(first, file=shell.stdin, flush=True), shows(B, 1), os.symlink('x.db-wal', 'hang')
    print('INSERT INTO t VALUES(2); SELECT 1;', file=shell.stdin, flush=True), eventually(lambda: os.path.exists('hang.seen'))
    insert(lab.waiting('a/y.db'), 1)
    return shell


@case
def a_stop_ships_a_slow_commit_that_has_just_ended(lab):
    shell = hang_in_second_commit(lab, 'INSERT INTO t VALUES(1);')
    eventually(lambda: not os.path.exists(B + '-wal'))  # the packer looks less often by now
    os.remove('hang'), shell.stdout.readline(), lab.stop('a'), shows(B, 1, 2)


@case
def a_slow_commit_under_an_exclusive_lock_needs_no_later_write(lab):
    hang_in_second_commit(lab, EXCLUSIVE), os.remove('hang')
    eventually(lambda: values(B) == [1, 2], 'the commit arrives before the next scan', 30)


@case
def doctor_and_a_switchover_name_an_exclusive_lock_in_a_group(lab):
    create(A), lab.cluster()
    with stock(A) as db:
        db.executescript(EXCLUSIVE)
        assert 'exclusive lock on x.db' in str(lab.tanist('doctor', 'a'))
        assert 'x.db has an exclusive lock' in str(lab.tanist('switchover', 'a', '--to', 'b'))
    assert 'exclusive lock' not in str(lab.tanist('doctor', 'a'))


@case
def the_status_names_a_writer_without_locks_until_it_closes(lab):
    create(A), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal'))
    db = sqlite3.connect(f'file:{A}?vfs=unix-none', uri=True)
    db.executescript('PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=DELETE; INSERT INTO t VALUES(1)')
    eventually(lambda: 'is written without a WAL' in lab.problems(A))
    db.close(), shows(B, 1), eventually(lambda: 'without a WAL' not in lab.problems(A))


def program(lab, path, extension=False):
    """Returns a function that runs a script in another process, and returns the values of t. 'lose' makes that process lose its lock on the file."""
    process = lab.spawn([sys.executable, '-uc', f"""if 1:
        import sqlite3, sys
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
        {extension} and loader.load_extension('{lab.build}/tanist.so')
        db = sqlite3.connect('{path}', timeout={PATIENCE}, isolation_level=None)
        for script in sys.stdin:
            [open('{path}').close() if sql == 'lose' else db.execute(sql).fetchall() for sql in script.strip().split('; ')]
            print([value for value, in db.execute('SELECT v FROM t')])"""], 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    def execute(script):
        print(script, file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())
    return execute


def need_close_that_ignores_the_index():
    if sqlite3.sqlite_version_info >= (3, 51):
        raise Skipped('this SQLite keeps a WAL while another process uses its wal-index')


def single_pair(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), os.mkdir('b')
    lab.serve('b', '--db', 'b/x.db'), lab.add('a/x.db', 'b'), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1)
    eventually(lambda: not os.path.exists('a/x.db-wal'))


def keeps_the_wal(execute):
    until = time.monotonic() + 2  # the engine would rest after 0.3 s
    eventually(lambda: time.monotonic() > until or not os.path.exists('a/x.db-wal'))
    execute('INSERT INTO t VALUES(3)'), shows('b/x.db', *execute('SELECT 1'))


@case
def the_engine_keeps_the_wal_of_a_program_that_has_lost_its_lock(lab):
    single_pair(lab), (execute := program(lab, 'a/x.db'))('INSERT INTO t VALUES(2); lose'), keeps_the_wal(execute)


@case
def a_stop_keeps_the_wal_of_a_program_that_has_lost_its_lock(lab):
    single_pair(lab), program(lab, 'a/x.db')('INSERT INTO t VALUES(2); lose'), shows('b/x.db', 1, 2), lab.stop('a')
    assert os.path.exists('a/x.db-wal')


@case
def an_engine_at_rest_wakes_for_a_program_that_has_lost_its_lock(lab):
    single_pair(lab)
    with lab.hanging_thread('a', 'capture'):
        program(lab, 'a/x.db')('INSERT INTO t VALUES(2); PRAGMA wal_checkpoint; lose')
    shows('b/x.db', 1, 2)


@case
def an_engine_thread_keeps_the_wal_of_its_program_that_has_lost_its_lock(lab):
    single_pair(lab), lab.stop('a')
    with unittest.mock.patch.dict(os.environ, TANIST_SHIP='thread'):
        execute = program(lab, 'a/x.db', extension=True)
    execute('INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2), execute('lose'), values('a/x.db')
    assert execute('INSERT INTO t VALUES(3)') == values('a/x.db')


@case
def a_replicas_stop_keeps_the_snapshot_of_a_reader_that_has_lost_its_lock(lab):
    single_pair(lab), (read := program(lab, 'b/x.db'))('BEGIN; SELECT * FROM t; lose')
    run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2), lab.stop('b')
    assert read('PRAGMA shrink_memory') == [1]


@case
def a_program_of_the_former_file_is_not_taken_for_one_that_has_lost_its_lock(lab):
    need_close_that_ignores_the_index()
    single_pair(lab), program(lab, 'a/x.db')('SELECT 1'), create('new.db', 7), os.rename('new.db', 'a/x.db'), shows('b/x.db', 7)
    eventually(lambda: not os.path.exists('a/x.db-wal'))


@case
def a_file_that_is_replaced_while_the_engine_opens_it_shares_no_wal_with_the_former_one(lab):
    need_close_that_ignores_the_index()
    with lab.failing_disk(CALL_FAILS='call'):
        single_pair(lab)
    for nth in range(1, 5):
        create('new.db', 7 + nth), os.symlink(f'{nth} wait:*/x.db-shm', 'call'), program(lab, 'a/x.db')('SELECT 1')
        eventually(lambda: os.path.islink('call.seen')), os.rename('new.db', 'a/x.db'), os.remove('call'), os.remove('call.seen')
        shows('b/x.db', 7 + nth), eventually(lambda: not os.path.exists('a/x.db-wal'))


@case
def a_new_daemon_does_not_share_the_wal_with_a_program_of_the_former_file(lab):
    need_close_that_ignores_the_index()
    single_pair(lab), program(lab, 'a/x.db')('SELECT 1'), lab.stop('a'), create('new.db', 7), os.rename('new.db', 'a/x.db')
    lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 7), eventually(lambda: not os.path.exists('a/x.db-wal'))


@case
def a_restore_does_not_end_the_care_for_a_program_that_loses_its_lock(lab):
    single_pair(lab), create('new.db', 7), os.rename('new.db', 'a/x.db')
    (execute := program(lab, 'a/x.db'))('SELECT 1'), shows('b/x.db', 7), execute('INSERT INTO t VALUES(2); lose'), keeps_the_wal(execute)


@case
def a_restore_without_a_daemon_does_not_end_that_care_either(lab):
    single_pair(lab), lab.stop('a'), create('new.db', 7), os.rename('new.db', 'a/x.db'), (execute := program(lab, 'a/x.db'))('SELECT 1')
    lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 7), execute('INSERT INTO t VALUES(2); lose'), keeps_the_wal(execute)
