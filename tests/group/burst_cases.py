"""Many databases change at once, so a replica writes most of them without a connection."""
import resource
import signal

from groups import *

GROW = 'BEGIN; INSERT INTO t VALUES(1); INSERT INTO ballast VALUES(randomblob(20000)); COMMIT'


def at_once(lab, names, script):
    """The packer finds all changes together. Returns the connections, which are still open."""
    lab.nodes['a'].send_signal(signal.SIGSTOP)
    dbs = [stock('a/' + name).thing for name in names]
    for db in dbs:
        db.executescript(script)
    lab.nodes['a'].send_signal(signal.SIGCONT)
    return dbs


@case
def databases_that_grow_or_shrink_at_once_arrive_without_a_connection_each(lab):
    names = [f'{number}.db' for number in range(40)]
    for number, name in enumerate(names):
        create('a/' + name, page=512 << number % 7)
    lab.cluster()
    for script in GROW, 'UPDATE t SET v = 2', 'DELETE FROM ballast; VACUUM':
        eventually(lambda: not glob.glob('b/*-wal'))
        dbs = at_once(lab, names, script)
        eventually(lambda: lab.must('verify', 'a')['files']['differing'] == {})
        lab.streams('a')
        assert len(glob.glob('b/*-shm')) < len(names)
        become_equal('a', 'b')
    assert all(is_read_only('b/' + name) for name in names) and not removed('b') and not lab.saved('b')


@case
def a_replica_that_fails_while_it_writes_a_closed_file_leaves_a_whole_state(lab):
    create('a/first.db')
    create('a/large.db', megabytes=20)
    lab.cluster()
    resource.prlimit(lab.nodes['b'].pid, resource.RLIMIT_FSIZE, (20000000, 20000000))
    first_page = lambda: open('b/large.db', 'rb').read(4096)
    before = first_page()
    dbs = at_once(lab, ['first.db', 'large.db'], GROW)
    eventually(lambda: first_page() != before)
    lab.kill('b')
    assert os.path.getsize('b/large.db') < len(dbs[1].serialize())  # the file alone is torn
    assert digest('b/large.db') == digest('a/large.db')
    lab.start('b')
    insert(lab.waiting('a/large.db', 'applied:1'), 2)
    become_equal('a', 'b')
    assert not removed('b') and not lab.saved('b')


@case
def the_wal_of_the_pack_restarts_under_a_writer_that_never_pauses(lab):
    for node in 'ab':  # a slow disk puts the restart off: see decision 19
        lab.mount(node, '-t', 'tmpfs', '-o', 'mode=700', 'tmpfs')
    create('a/x.db')
    lab.cluster()
    db = lab.waiting('a/x.db')
    for _ in range(600):
        db.execute('REPLACE INTO ballast(rowid, b) VALUES(1, randomblob(100000))')
    assert max(os.path.getsize(node + '/.group-wal') for node in 'ab') < 32 << 20
    become_equal('a', 'b')


@case
def the_large_wals_of_a_killed_writer_are_recovered(lab):
    names = [f'a/{number}.db' for number in range(5)]
    for name in names:
        create(name)
    lab.cluster()
    lab.nodes['a'].send_signal(signal.SIGSTOP)
    subprocess.run([sys.executable, '-c', f"""if 1:
        import os, sqlite3
        dbs = [sqlite3.connect(name) for name in {names}]
        for db in dbs:
            db.executescript('PRAGMA wal_autocheckpoint=0; INSERT INTO t VALUES(randomblob(6000000))')
        os._exit(0)"""], check=True)
    lab.nodes['a'].send_signal(signal.SIGCONT)
    eventually(lambda: all(values('b' + name[1:]) for name in names) and not glob.glob('a/*-wal'))
    become_equal('a', 'b')
    assert not removed('b') and not lab.saved('a')


@case
def a_new_wal_after_a_large_commit_has_no_file_read_whole(lab):
    create('a/x.db', megabytes=100), lab.cluster()
    (db := lab.waiting('a/x.db')).executescript('INSERT INTO ballast VALUES(zeroblob(3500000)); PRAGMA wal_checkpoint(RESTART)')
    insert(db, 1), db.executescript("PRAGMA tanist_ack='async'; PRAGMA wal_autocheckpoint=0")
    before = lab.bytes_read('a')
    with lab.write_lock('a/x.db', byte=123):  # as a checkpoint does
        db.execute('INSERT INTO ballast VALUES(randomblob(3000000))')
        eventually(lambda: lab.databases('a')['with_problem']), lab.nodes['a'].send_signal(signal.SIGSTOP)
        os.waitpid(lab.nodes['a'].pid, os.WUNTRACED)  # until then, the packer could still take that lock
    eventually(lambda: db.execute('PRAGMA wal_checkpoint(RESTART)').fetchall()[0][0] == 0)
    db.execute('INSERT INTO ballast VALUES(randomblob(50000))')  # overwrites the first frames
    insert(db, 2), lab.nodes['a'].send_signal(signal.SIGCONT), shows('b/x.db', 1, 2)
    assert lab.bytes_read('a') - before < 100e6
    become_equal('a', 'b')


@case
def a_cut_wal_is_not_believed_for_the_count_that_a_recovery_has_reset(lab):
    create('a/x.db', megabytes=1), lab.cluster()
    lab.program('a/x.db', 'BEGIN; CREATE TABLE u AS SELECT zeroblob(50000); INSERT INTO t VALUES(1); COMMIT')
    shows('b/x.db', 1), lab.nodes['a'].send_signal(signal.SIGSTOP), lab.processes[-1].kill(), lab.processes[-1].wait()
    time.sleep(1.1)  # the stall under test: see kCountProvesFor
    with stock('a/x.db') as db:
        db.executescript("""PRAGMA journal_size_limit=200000; UPDATE ballast SET b = randomblob(1000000);
                            PRAGMA wal_checkpoint; INSERT INTO t VALUES(2)""")
        lab.nodes['a'].send_signal(signal.SIGCONT), shows('b/x.db', 1, 2)
        assert digest('b/x.db') == digest('a/x.db')


@case
def a_checkpoint_right_after_a_commit_seldom_has_a_file_read_whole(lab):
    def is_read_whole(mode):
        before = lab.bytes_read('a')
        db.executescript(f'INSERT INTO t VALUES(1); PRAGMA wal_checkpoint({mode});' * 3), insert(waiting, 2)
        return lab.bytes_read('a') - before > 20 << 20
    create('a/x.db', megabytes=20), lab.cluster(), (waiting := lab.waiting('a/x.db', 'received:1'))
    (db := lab.connect('a/x.db')).execute('PRAGMA synchronous=OFF')
    for mode in 'RESTART', 'TRUNCATE':  # on a busy machine, the packer may miss the program's short wait
        eventually(lambda: not any(is_read_whole(mode) for _ in range(20)))
    become_equal('a', 'b')


@case
def the_sync_of_a_deleted_or_replaced_database_holds_up_no_other(lab):
    create('a/x.db'), create('a/deleted.db'), create('a/replaced.db'), create('next', 7)
    with lab.failing_disk(SYNCS_HANG='hang'):
        lab.cluster()
    become_equal('a', 'b'), (db := lab.waiting('a/x.db', 'applied:1'))
    for synced, change in ('b/deleted.db', 'rm a/deleted.db'), ('removed/*', 'mv next a/replaced.db'):
        os.symlink(synced, 'hang'), subprocess.run(change.split(), check=True), eventually(lambda: os.path.exists('hang.seen'))
        insert(db, 1), os.remove('hang'), become_equal('a', 'b'), os.remove('hang.seen')


@case
def a_database_that_seldom_changes_gets_no_connection(lab):
    create('a/x.db'), lab.cluster()
    eventually(lambda: time.time() - os.path.getctime('b/x.db') > 1.1, 'the copy has rested')
    lab.waiting('a/x.db', 'applied:1').executescript(GROW)
    assert glob.glob('b/x.db*') == ['b/x.db']
    become_equal('a', 'b')


@case
def a_close_after_each_commit_has_no_file_of_a_few_megabytes_read_whole(lab):
    create('a/x.db', megabytes=3), lab.cluster()
    before = lab.bytes_read('a')
    for value in range(20):
        insert(db := lab.waiting('a/x.db'), value), db.close()
    assert lab.bytes_read('a') - before < 10 * 3e6
    shows('b/x.db', *range(20))


def checkpoints_spare_the_file(lab, end):
    create('a/x.db', megabytes=20), lab.cluster()
    def spares_the_file(mode):  # a busy machine may keep the packer from one try
        before = lab.bytes_read('a')
        for _ in range(3):
            end(lab.connect('a/x.db').executescript(f'INSERT INTO t VALUES(1); PRAGMA wal_checkpoint({mode})').connection)
        become_equal('a', 'b'), lab.streams('a')
        return lab.bytes_read('a') - before < 20e6
    for mode in 'PASSIVE', 'TRUNCATE':
        assert sum(spares_the_file(mode) for _ in range(6)) >= 3, mode


@case
def a_checkpoint_before_each_close_has_no_file_read_whole(lab):
    checkpoints_spare_the_file(lab, sqlite3.Connection.close)


@case
def a_checkpoint_by_each_new_connection_of_a_pool_has_no_file_read_whole(lab):
    checkpoints_spare_the_file(lab, [].append)


@case
def a_commit_between_two_truncations_arrives(lab):
    create('a/x.db', 0), run('a/x.db', 'CREATE TABLE old AS SELECT 1 AS v; INSERT INTO ballast VALUES(randomblob(500000))')
    lab.cluster(), insert(first := lab.waiting('a/x.db'), 1), insert(first, 2)
    with lab.hanging_thread('a', 'pack'):
        run('a/x.db', 'PRAGMA wal_checkpoint(TRUNCATE); UPDATE old SET v = 2; PRAGMA wal_checkpoint(TRUNCATE)')
        run('a/x.db', 'INSERT INTO t VALUES(3)')
    become_equal('a', 'b')


def asks_packer(lab, action):
    with lab.hanging_thread('a', 'pack'), open('a/.group-tanist/requests', 'r+b', 0) as requests:
        os.set_blocking(requests.fileno(), False), requests.read(), action()
        return bool(requests.read())


@case
def only_the_checkpoint_of_a_new_wal_asks_the_packer(lab):
    create('a/x.db', megabytes=5), lab.cluster(), insert(writer := lab.connect('a/x.db'), 1)
    first, second = (lab.connect('a/x.db') for _ in range(2))
    assert asks_packer(lab, lambda: first.execute('PRAGMA wal_checkpoint').fetchall())
    writer.executescript('INSERT INTO t VALUES(2);' * 40), insert(lab.waiting('a/x.db'), 3)
    assert not asks_packer(lab, lambda: second.execute('PRAGMA wal_checkpoint').fetchall())


@case
def a_last_close_after_a_spilled_rollback_asks_the_packer_nothing(lab):
    create('a/x.db', megabytes=5), lab.cluster()
    db = lab.connect('a/x.db')
    db.executescript('PRAGMA cache_size=10; BEGIN; INSERT INTO t VALUES(randomblob(500000)); ROLLBACK')
    assert os.path.getsize('a/x.db-wal') and not asks_packer(lab, db.close)


@case
def a_close_that_leaves_a_wal_asks_the_packer_as_two_programs_may_close_at_once(lab):
    create('a/x.db', megabytes=5), lab.cluster(), insert(writer := lab.waiting('a/x.db'), 1)
    assert asks_packer(lab, lab.connect('a/x.db').close)
