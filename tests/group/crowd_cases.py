"""Something happens to a crowd of small databases at once, and the commits of another one pass them."""
import concurrent.futures
import multiprocessing
import resource
import shutil
import signal
import statistics
import struct
import threading

from groups import *
from long_cases import logged, narrow_group, relay

CROWD = 3000


def crowd(folder, count=CROWD, ballast=0):
    os.makedirs(folder, exist_ok=True), create('model'), run('model', f'INSERT INTO ballast VALUES(randomblob({ballast}))')
    return [shutil.copy('model', f'{folder}/{number}.db') for number in range(count)]


def arrive(paths):
    for path in paths:
        os.rename(path, 'a/' + os.path.basename(path))


@contextlib.contextmanager
def frozen(lab, node):
    lab.nodes[node].send_signal(signal.SIGSTOP)
    yield
    lab.nodes[node].send_signal(signal.SIGCONT)


def keep_busy(lab, paths):
    writer = lab.spawn([sys.executable, '-c', f"""if 1:
        import sqlite3
        dbs = [sqlite3.connect(path).executescript('PRAGMA synchronous=OFF; INSERT INTO t VALUES(0)') for path in {paths}]
        print(flush=True)
        while True:
            [db.executescript('UPDATE t SET v = v + 1') for db in dbs]"""], 'writer.log', stdout=subprocess.PIPE)
    assert writer.stdout.readline()


def changes_after(name):
    """How many changes the pack got after the last one of this database."""
    with stock('b/.group', 'ro') as pack:
        return pack.execute('SELECT count(*) FROM changes, files WHERE CAST(files.name AS TEXT) = ? AND number > change', (name,)).fetchone()[0]


def round_of(name):
    """The number of the pack's transaction that has changed this database last."""
    with stock('b/.group', 'ro') as pack:
        return pack.execute('SELECT txn FROM files WHERE CAST(name AS TEXT) = ?', (name,)).fetchone()[0]


@case
def a_commit_is_packed_before_a_crowd_of_new_files(lab):
    create('a/x.db'), lab.cluster()
    with frozen(lab, 'a'):
        arrive(crowd('new')), insert(kept_open := stock('a/x.db').thing, 1)
    become_equal('a', 'b')
    assert changes_after('x.db') > CROWD / 2


@case
def a_waiting_commit_is_packed_before_the_commits_of_a_crowd(lab):
    paths = crowd('a', 500)  # inotify has room for their events
    create('a/x.db'), lab.cluster(), insert(db := lab.waiting('a/x.db', timeout='60s'), 1), db.execute("PRAGMA tanist_ack_timeout='100ms'")
    with frozen(lab, 'a'):
        [run(path, 'PRAGMA synchronous=OFF; INSERT INTO t VALUES(1)') for path in paths]
        assert failure(db, 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    become_equal('a', 'b')
    assert changes_after('x.db') > 250


def change_each(paths, sql='INSERT INTO ballast VALUES(randomblob(100000))'):
    [run(path, 'PRAGMA synchronous=OFF;' + sql) for path in paths]


@case
def a_small_commit_is_packed_before_the_large_commits_of_a_crowd(lab):
    paths = crowd('a', 100)  # inotify has room for their events
    create('a/x.db'), lab.cluster()
    with frozen(lab, 'a'):
        change_each(paths), insert(kept_open := stock('a/x.db').thing, 1)
    become_equal('a', 'b')
    assert changes_after('x.db') > 50


@case
def the_large_commits_of_a_crowd_leave_no_queue_on_a_narrow_link(lab):
    paths = crowd('a', 200)
    narrow_group(lab, 'async'), insert(kept_open := stock('a/s.db').thing, 1), shows('b/s.db', 1)
    change_each(paths), insert(kept_open, 2), shows('b/s.db', 1, 2)
    assert logged(lab, 'b') < 10


@case
def a_new_file_passes_a_crowd_of_large_commits_on_a_narrow_link(lab):
    paths = crowd('a', 60)
    narrow_group(lab), change_each(paths, 'INSERT INTO ballast VALUES(randomblob(600000))'), create('a/new.db', 1), shows('b/new.db', 1)
    assert logged(lab, 'b') < 20


def hold_commits(lab, paths, *sql):
    """The held replica stores the commits of the crowd, and then one to x.db."""
    create('a/x.db'), lab.cluster(), lab.must('hold', 'b'), change_each(paths, *sql), lab.streams('a', 0), insert(lab.waiting('a/x.db'), 1)


def is_applied_before_crowd(lab, paths):
    lab.must('hold', 'b', '--release'), shows('b/x.db', 1)
    with frozen(lab, 'b'):
        written = [path for path in paths if os.path.exists(f'b{path[1:]}-wal') or os.path.getsize('b' + path[1:]) == os.path.getsize(path)]
    assert len(written) < len(paths) * 3 / 4
    lab.streams('a')
    assert all(digest(path) == digest('b' + path[1:]) for path in paths[::20])


@case
def a_replica_applies_a_small_commit_before_the_large_commits_of_a_crowd(lab):
    hold_commits(lab, paths := crowd('a', 1000)), is_applied_before_crowd(lab, paths)


@case
def a_replica_applies_a_commit_before_it_compares_a_crowd_that_has_commits(lab):
    hold_commits(lab, paths := crowd('a', 300, 900000), 'INSERT INTO t VALUES(randomblob(5000))')
    with frozen(lab, 'b'):
        [os.utime('b' + path[1:]) for path in paths]
    is_applied_before_crowd(lab, paths)


@case
def a_commit_is_packed_before_the_wals_of_a_killed_crowd_are_recovered(lab):
    paths = crowd('a', 100)
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        create('a/x.db'), lab.cluster(), keep_busy(lab, paths), (db := stock('a/x.db').thing), os.symlink('a/*[0-9].db', 'slow')
    lab.processes[-1].kill(), eventually(lambda: len(glob.glob('a/*-wal')) < 98), insert(db, 1), shows('b/x.db', 1)
    assert len(glob.glob('a/*-wal')) > 50
    os.remove('slow'), eventually(lambda: glob.glob('a/*-wal') == ['a/x.db-wal']), become_equal('a', 'b')


@case
def the_scan_after_a_boot_keeps_its_pace_beside_busy_databases(lab):
    paths = crowd('a', 1500)
    create('a/z.db'), lab.cluster(), lab.stop('a'), os.remove('a/.group-tanist/ledger'), run('a/z.db', 'INSERT INTO t VALUES(1)')
    before = round_of('z.db')
    keep_busy(lab, paths[:300]), lab.start('a'), shows('b/z.db', 1)
    assert round_of('z.db') - before < 500


@case
def a_crowd_of_new_files_leaves_no_queue_on_a_narrow_link(lab):
    narrow_group(lab), arrive(crowd('new', 150, 200000)), eventually(lambda: logged(lab, 'b') > 5)
    assert logged(lab, 'a') - logged(lab, 'b') < 5


@case
def a_deletion_waits_for_its_copy_behind_a_crowd(lab):
    narrow_group(lab)
    with frozen(lab, 'a'):
        run('a/s.db', 'INSERT INTO t VALUES(1)'), arrive(crowd('new', 30, 200000)), shutil.copy('a/s.db', 'a/copy.db'), os.remove('a/s.db')
    become_equal('a', 'b')
    assert 'found name=copy.db' in open('a.log').read().split('removed name=s.db')[0]


@case
def a_deletion_that_a_scan_finds_waits_for_its_copy_behind_a_crowd(lab):
    names = [f'{number}x.db' for number in range(1000, 1400, 10)]  # the scan meets them at different times
    [create('a/' + name) for name in names], narrow_group(lab), lab.stop('a'), arrive(crowd('new', 2000, 8000))
    [(shutil.copy('a/' + name, 'a/z' + name), os.remove('a/' + name)) for name in names]
    lab.start('a'), eventually(lambda: lab.databases('a')['removed'])
    assert open('a.log').read().split('database removed')[0].count('found name=z') == len(names)


def hang_at(names):
    """The replica hangs when it makes such files, and no longer at earlier ones. Four of them stop their directory."""
    os.symlink(f'/.{names}-tanist-new', 'next'), os.rename('next', 'hang')


def is_applied_before(lab, names):
    """The hanging replica stores two commits, and may then go on up to those files."""
    eventually(lambda: sum(one['name'].endswith('.db') for one in lab.databases('b')['problems']) == 4)
    applied = beside(lambda: insert(lab.waiting('a/x.db', 'applied:1'), 1))
    shows('a/x.db', 1), insert(lab.waiting('a/x.db'), 2), hang_at(names), applied.result()
    assert 1 in values('b/x.db')
    os.remove('hang'), become_equal('a', 'b')


@case
def a_replica_applies_commits_before_a_crowd_of_new_files(lab):
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        create('a/x.db'), lab.cluster()
    hang_at('100?.db'), arrive(crowd('new', ballast=20000)), eventually(lambda: lab.databases('a')['found'] >= CROWD)
    is_applied_before(lab, '150?.db')


@case
def a_replica_applies_commits_while_it_compares_a_crowd(lab):
    crowd('a'), create('a/x.db'), lab.cluster(), lab.stop('b'), hang_at('199?.db')
    [os.remove(path) for path in ('b/.group-tanist/ledger', *glob.glob('b/199?.db'), *glob.glob('b/99?.db'))]
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        lab.start('b')
    is_applied_before(lab, '99?.db')


@case
def a_replica_applies_commits_beside_ten_thousand_late_files(lab):
    paths = crowd('a', 10000)
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), lab.cluster()
    os.symlink('b/*.db', 'hang'), [os.remove(path) for path in paths], eventually(lambda: lab.databases('b')['pending'] == 10000)
    insert(lab.waiting('a/x.db', 'applied:1'), 1), create('a/9999.db')
    assert values('b/x.db') == [1] and failure(lab.waiting('a/9999.db', 'applied:1', '3s'), 'INSERT INTO t VALUES(1)') == UNCONFIRMED


@case
def acknowledgements_do_not_each_name_a_late_crowd(lab):
    paths = crowd('a')
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), lab.cluster(), lab.kill('a'), (carried := relay(lab, 'b')), lab.start('a'), lab.streams('a')
    os.symlink('b/*.db', 'hang'), [os.remove(path) for path in paths], eventually(lambda: lab.databases('b')['pending'] == CROWD)
    insert(lab.waiting('a/x.db', 'applied:1'), 0), carried.clear(), lab.waiting('a/x.db').executescript('INSERT INTO t VALUES(1);' * 500)
    assert sum(carried) < 500 * CROWD * 4


@case
def applied_commits_do_not_each_wait_for_the_list_of_a_late_crowd(lab):
    paths = crowd('a')
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), lab.cluster(), lab.kill('a'), (carried := relay(lab, 'b')), lab.start('a'), lab.streams('a')
    os.symlink('b/*.db', 'hang'), [os.remove(path) for path in paths], eventually(lambda: lab.databases('b')['pending'] == CROWD)
    insert(db := lab.waiting('a/x.db', 'applied:1'), 0), carried.clear(), db.executescript('INSERT INTO t VALUES(1);' * 100)
    assert len(values('b/x.db')) == 101
    assert sum(carried) < 100 * CROWD * 4, sum(carried)


@case
def a_file_that_joins_a_late_crowd_is_not_confirmed_as_applied(lab):
    paths = crowd('a')
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), create('a/y.db'), lab.cluster()
    os.symlink('b/*.db', 'hang'), [os.remove(path) for path in paths], eventually(lambda: lab.databases('b')['pending'] == CROWD)
    with lab.write_lock('b/y.db'):
        insert(lab.waiting('a/x.db', 'applied:1'), 1)
        assert failure(lab.waiting('a/y.db', 'applied:1', '2s'), 'INSERT INTO t VALUES(1)') == UNCONFIRMED


@case
def a_replica_applies_a_large_commit_before_it_deletes_a_crowd(lab):
    paths = crowd('a')
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), lab.cluster()
    os.symlink('b/*.db', 'hang'), [os.remove(path) for path in paths], eventually(lambda: lab.databases('b')['pending'] == CROWD)
    lab.waiting('a/x.db').executescript('INSERT INTO ballast VALUES(randomblob(6000000)); INSERT INTO t VALUES(1)')
    eventually(lambda: lab.databases('b')['pending'] > CROWD), os.remove('hang'), shows('b/x.db', 1)
    assert len(glob.glob('b/*.db')) > CROWD / 2


def sleeps_beside_frozen(lab, node, writers=400):
    """Each writer waits in vain for 10 s. Returns how often the median one has slept."""
    def write(path):
        insert(db := lab.waiting(path, timeout='60s'), 1), db.execute("PRAGMA tanist_ack_timeout='10s'"), ready.wait(), os.read(start, 1)
        before = resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw
        assert failure(db, 'INSERT INTO t VALUES(2)') == UNCONFIRMED
        sleeps.put(resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw - before)
    paths, ready, sleeps, (start, starter) = crowd('a', writers), multiprocessing.Barrier(writers + 1), multiprocessing.Queue(), os.pipe()
    lab.cluster(), [multiprocessing.Process(target=write, args=(path,), daemon=True).start() for path in paths], ready.wait(120)
    with frozen(lab, node):
        os.write(starter, bytes(writers))
        return statistics.median(sleeps.get(timeout=120) for _ in paths)


@case
def a_crowd_of_writers_polls_less_while_it_waits_for_the_packer(lab):
    assert sleeps_beside_frozen(lab, 'a') < 80


@case
def a_crowd_of_writers_polls_less_while_it_waits_for_a_replica(lab):
    assert sleeps_beside_frozen(lab, 'b') < 80


def sleeps_of_threads(lab, node, sql, obstacle, threads=100):
    """Each thread repeats the statement until that fails. Returns how often the median one has slept in that last try."""
    def repeat(number):
        (db := lab.waiting(f'{node}/{number}.db', 'async', '5s')).executescript('PRAGMA synchronous=OFF; SELECT * FROM t'), ready.wait(), ready.wait()
        while True:
            before = resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw
            if failure(db, sql):
                return resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw - before
    ready = threading.Barrier(threads + 1, timeout=120)
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        sleeps = pool.map(repeat, range(threads))
        ready.wait(), obstacle(), ready.wait()
        return statistics.median(sleeps)


@case
def a_crowd_of_readers_polls_less_while_it_waits_for_a_position(lab):
    crowd('a', 100), lab.cluster()
    assert sleeps_of_threads(lab, 'b', "PRAGMA tanist_wait='1:999'", lambda: None) < 180


@case
def a_crowd_of_writers_polls_less_while_it_waits_for_the_lease(lab):
    crowd('a', 100), lab.cluster('abw', '--failover', 'automatic'), lab.leader()
    assert sleeps_of_threads(lab, 'a', 'INSERT INTO t VALUES(1)', lambda: lab.kill('b', 'w')) < 100


@case
def a_slow_deletion_does_not_keep_the_name_of_the_one_before(lab):
    paths = crowd('a', 2)
    with lab.failing_disk(SYNCS_HANG='hang'):
        create('a/x.db'), lab.cluster(), lab.stop('b'), [os.remove(path) for path in paths]
        eventually(lambda: lab.databases('a')['removed'] == 2), os.symlink('b/0.db', 'hang'), lab.start('b')
    eventually(lambda: os.path.exists('hang.seen')), create('a/0.db', 7, megabytes=2), insert(lab.waiting('a/0.db'), 8)
    os.symlink('b/1.db', 'next'), os.rename('next', 'hang')
    shows('b/0.db', 7, 8)


@case
def a_file_beside_its_former_wal_is_locked_before_a_killed_crowd_is_recovered(lab):
    paths = crowd('a', 100)
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        create('a/x.db'), lab.cluster(), keep_busy(lab, paths), (many := lab.processes[-1]), os.symlink('a/*[0-9].db', 'slow')
    lab.program('a/x.db', "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(1)"), many.kill(), eventually(lambda: len(glob.glob('a/*-wal')) < 98)
    with frozen(lab, 'a'):
        lab.processes[-1].kill(), lab.processes[-1].wait(), create('new', 2), os.rename('new', 'a/x.db')
    eventually(lambda: locks_on('a/x.db', lab.nodes['a'].pid))
    assert len(glob.glob('a/*-wal')) > 50


@case
def the_deletions_of_a_crowd_share_a_connection_to_the_pack_in_any_order(lab):
    lab.mount('b', '-t', 'tmpfs', '-o', 'mode=700', 'tmpfs'), (paths := crowd('a', 200))
    create('a/x.db'), lab.cluster(), lab.must('hold', 'b'), [os.remove(path) for path in sorted(paths, reverse=True)]
    eventually(lambda: lab.databases('a')['removed'] == 200), insert(lab.waiting('a/x.db'), 1)
    with open(LIBC.inotify_init1(os.O_NONBLOCK), 'rb', 0) as events:
        opened, closed = 0x20, 0x18  # the closes keep the opens from merging
        assert LIBC.inotify_add_watch(events.fileno(), b'b/.group-wal', opened | closed) > 0
        lab.must('hold', 'b', '--release'), eventually(lambda: glob.glob('b/*.db') == ['b/x.db'])
        assert sum(mask == opened for _, mask, _, _ in struct.iter_unpack('iIII', events.read())) < 150


def cost_of_a_turn(lab):
    """The packer's least processor time for each sleep, in five samples."""
    def used():
        sleeps = (thread / 'status').read_text().split('\nvoluntary_ctxt_switches:')[1].split()[0]
        return int((thread / 'schedstat').read_text().split()[0]), int(sleeps)
    thread, costs = lab.thread('a', 'pack'), []
    for _ in range(5):
        before = used()
        after = eventually(lambda: (now := used())[1] > before[1] + 100 and now)
        costs.append((after[0] - before[0]) / (after[1] - before[1]))
    return min(costs)


@case
def files_that_wait_for_the_link_are_counted_and_cost_the_packer_nothing(lab):
    create('a/x.db'), lab.cluster(), (paths := crowd('new', 8000)), insert(lab.waiting('a/x.db'), 1)
    with frozen(lab, 'b'):
        arrive(paths[:300]), (few := cost_of_a_turn(lab)), arrive(paths[300:])
        eventually(lambda: lab.databases('a')['pending'] > 6000)
        assert cost_of_a_turn(lab) < 3 * few


def lose_wals(lab, count):
    """A stopped primary's databases lose a commit that its replica has. x.db is healthy."""
    lab.small_disk('a'), (paths := crowd('a', count)), create('a/x.db'), lab.cluster()
    writer = lab.spawn([sys.executable, '-c', f'''if 1:
        import signal, sqlite3
        dbs = [sqlite3.connect(path).executescript('INSERT INTO t VALUES(1)') for path in {paths}]
        signal.pause()'''], 'writer.log')
    [shows('b' + path[1:], 1) for path in paths], lab.stop('a'), writer.kill(), writer.wait()
    [os.remove(path + end) for path in paths for end in ('-wal', '-shm')]


@case
def the_saves_of_a_crowd_leave_room_for_the_other_databases(lab):
    lose_wals(lab, 300), (disk := os.statvfs('a'))
    pathlib.Path('a/filler').write_bytes(bytes(disk.f_bavail * disk.f_frsize - 2_500_000)), lab.start('a')
    eventually(lambda: lab.databases('a')['with_problem'] > 100), run('a/x.db', 'INSERT INTO t VALUES(7)'), shows('b/x.db', 7)
    os.remove('a/filler'), eventually(lambda: lab.saved('a') == [[1]] * 300)


@case
def a_crowd_that_has_lost_its_wals_is_saved_and_keeps_no_job_open(lab):
    lose_wals(lab, 500), lab.start('a')
    saved = lambda: len(glob.glob('a/.group-tanist/diverged/files/*.db'))
    eventually(lambda: saved() > 20), (descriptors := len(lab.open_files('a')))
    run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(2000000)); INSERT INTO t VALUES(7)'), shows('b/x.db', 7)
    eventually(lambda: saved() == 500), lab.streams('a')
    assert descriptors < 100 and lab.saved('a') == [[1]] * 500
