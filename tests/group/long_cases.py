"""Something ordinary happens during an operation that takes long."""
from groups import *
from move_cases import two_groups, waiting_move
from network_cases import relay
from sync_cases import A, B, set_up, start


@contextlib.contextmanager
def comparison_that_waits(lab):
    """Yields the future of its report. The primary has read the first range, and the replica does not answer."""
    with lab.hanging_thread('b', 'apply'):
        before, report = lab.bytes_read('a'), beside(lab.tanist, 'verify', A)
        eventually(lambda: lab.bytes_read('a') > before + (2 << 20))
        yield report


@case
def a_long_comparison_outlives_its_connection(lab):
    create(A, megabytes=5), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 1)
    with comparison_that_waits(lab) as report, lab.hanging_thread('b', 'net'):
        eventually(lambda: lab.must('status', A)['replicas'][0]['state'] == 'connecting')
    assert report.result()['replicas'][0]['compared']


@case
def a_long_comparison_holds_up_no_last_close(lab):
    """The comparison gives up after 30 s, and each of these closes used to take 1 s."""
    create(A, megabytes=5), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 0), db.close()
    with comparison_that_waits(lab) as report:
        for value in range(1, 40):
            insert(db := lab.connect(A), value), db.close()
        subprocess.run(['cp', A, 'copy'])
    assert report.result()['replicas'][0]['compared'] and values('copy') == list(range(40))


def narrow_group(lab, ack='durable:1', rate=2e6, **settings):
    create('a/s.db'), lab.cluster(ack=ack, **settings), lab.kill('a'), relay(lab, 'b', bytes_a_second=rate), lab.start('a'), lab.streams('a')


def logged(lab, node):
    return lab.must('status', node)['log']['bytes'] >> 20


@case
def a_long_transfer_leaves_no_queue_on_a_narrow_link(lab):
    narrow_group(lab), create('large', megabytes=30), os.rename('large', A), eventually(lambda: logged(lab, 'b') > 5)
    assert logged(lab, 'a') - logged(lab, 'b') < 5


def write_until_replicated(lab):
    """A program opens, writes and closes whenever two more MiB are packed."""
    packed = logged(lab, 'a')
    while not os.path.exists(B):
        eventually(lambda: logged(lab, 'a') >= packed + 2 or os.path.exists(B))
        run(A, 'INSERT INTO t VALUES(1)')
        assert (packed := logged(lab, 'a')) < 30
    become_equal('a', 'b')


@case
def a_long_transfer_of_a_file_without_a_wal_goes_on_after_each_write(lab):
    narrow_group(lab), create('large', megabytes=8, journal='delete'), os.rename('large', A), write_until_replicated(lab)


@case
def a_long_transfer_holds_a_deletion_back_although_it_is_interrupted(lab):
    narrow_group(lab), create('large', megabytes=30, journal='delete'), os.rename('large', A), eventually(lambda: logged(lab, 'a'))
    with stock(A) as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1); BEGIN; INSERT INTO t VALUES(2)'), os.remove('a/s.db')
        eventually(lambda: lab.databases('a')['with_problem'])
        assert lab.databases('a')['removed'] == 0
    os.remove(A), become_equal('a', 'b')


@case
def a_long_transfer_ends_well_if_a_smaller_file_takes_its_place(lab):
    narrow_group(lab), create('large', megabytes=30), os.rename('large', A), eventually(lambda: logged(lab, 'b') > 2)
    create('small', 1), os.rename('small', A), shows(B, 1)
    run(A, 'INSERT INTO ballast VALUES(zeroblob(1500000))'), become_equal('a', 'b')


@case
def a_long_move_outlives_the_connection_to_a_replica(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        eventually(lambda: lab.must('status', 'c')['replicas'][0]['state'] == 'connecting')
    assert mover.returncode == 0
    shows('d/x.db', 1)


@case
def a_long_commit_crosses_a_link_that_keeps_breaking(lab):
    create(A), set_up(lab), lab.kill('a'), relay(lab, 'b', breaks_after=6e6), start(lab, 'a')
    insert(lab.waiting(A, 'applied:1'), 1), (db := lab.connect(A)).execute('INSERT INTO ballast VALUES(randomblob(9000000))')
    insert(db, 2), shows(B, 1, 2)


@case
def a_long_transfer_waits_for_the_link_after_an_asynchronous_commit_of_another_database(lab):
    narrow_group(lab, 'async', rate=1e6), insert(kept_open := stock('a/s.db').thing, 1), shows('b/s.db', 1)
    create('large', megabytes=30), os.rename('large', A), eventually(lambda: logged(lab, 'b') > 3)
    assert logged(lab, 'a') - logged(lab, 'b') < 5


@case
def a_long_transfer_reaches_the_archive_beside_asynchronous_commits_on_a_narrow_link(lab):
    narrow_group(lab, 'async', rate=1e5, archive=lab.folder + '/archive'), create('large', megabytes=20), os.rename('large', A)
    db = stock('a/s.db').thing
    eventually(lambda: insert(db, 1) or lab.databases('a')['count'] == 2)
    assert logged(lab, 'b') < 8


@case
def a_long_transfer_does_not_wait_for_the_link_unless_commits_do(lab):
    narrow_group(lab, 'async', rate=3e5), create('large', megabytes=12), os.rename('large', A)
    eventually(lambda: lab.databases('a')['count'] == 2)
    assert logged(lab, 'b') < 8


@case
def verify_of_one_database_waits_for_its_long_commit(lab):
    narrow_group(lab), lab.waiting('a/s.db', 'async').execute('INSERT INTO ballast VALUES(randomblob(14000000))')
    assert lab.tanist('verify', 'a/s.db')['files']['differing'] == {}


def replica_hears_primary_during(lab, kind, path, megabytes):
    """The primary's work for a waiting commit stands still at a write to `path`."""
    create(A)
    with lab.failing_disk(**{kind: 'hang'}):
        set_up(lab)
    os.symlink(path, 'hang')
    commit = beside(lambda: lab.waiting(A).executescript(
        f'PRAGMA wal_autocheckpoint=0; INSERT INTO ballast VALUES(zeroblob({megabytes} << 20))'))
    eventually(lambda: os.path.exists('hang.seen'))
    since = time.monotonic() + 1  # earlier messages may still be on their way
    eventually(lambda: time.monotonic() - lab.must('status', B)['primary_heard_seconds_ago'] > since, 'a heartbeat')
    os.remove('hang'), commit.result()


@case
def a_long_capture_of_a_waiting_commit_stops_no_heartbeat(lab):
    replica_hears_primary_during(lab, 'OWN_WRITES_HANG', A + '-tanist/log/*', 20)


@case
def a_long_write_back_of_a_waiting_commit_stops_no_heartbeat(lab):
    replica_hears_primary_during(lab, 'WRITES_HANG', A, 70)


@case
def a_long_wal_is_named_if_the_engine_is_silent(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A), 1)
    with lab.hanging_thread('a', 'capture'):
        os.truncate(A + '-wal', 300 << 20), eventually(lambda: 'may be copying a WAL of 300 MiB' in lab.problems(A))


@case
def a_long_save_of_diverged_commits_is_named(lab):
    create(A), set_up(lab), lab.kill('b'), insert(db := lab.connect(A), 1), db.close(), lab.stop('a')
    start(lab, 'b'), lab.fail_over(new=B), os.symlink('/diverged/*', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        start(lab, 'a')
    eventually(lambda: 'may be saving diverged commits' in lab.problems(A)), os.remove('hang'), shows(A)


def dirty_bytes(path):
    cachestat, whole, counts = 451, (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
    with open(path) as file:
        if LIBC.syscall(cachestat, file.fileno(), whole, counts, 0) != 0:
            raise Skipped('it needs cachestat')
    return counts[1] * os.sysconf('SC_PAGE_SIZE')


@case
def a_long_record_is_written_back_before_its_sync(lab):
    with lab.failing_disk(LOG_SYNCS_HANG='hang'):
        lab.own_machine('a'), create(A), lab.must('init', A), start(lab, 'a')
    pathlib.Path('hang').touch(), lab.program(A, 'INSERT INTO ballast VALUES(zeroblob(50 << 20))')
    eventually(lambda: lab.must('status', A)['log']['end'] > 1)
    assert sum(map(dirty_bytes, glob.glob(A + '-tanist/log/*'))) < 25 << 20


def uses_up_no_max_lag(lab, change):
    narrow_group(lab, 'async', rate=1e6, max_lag='8MB'), change(), eventually(lambda: logged(lab, 'b') > 3)
    assert logged(lab, 'a') - logged(lab, 'b') < 5
    assert failure(lab.connect('a/s.db').execute('PRAGMA busy_timeout=0'), 'INSERT INTO t VALUES(1)') is None


@case
def a_long_transfer_uses_up_no_max_lag_of_other_databases(lab):
    uses_up_no_max_lag(lab, lambda: (create('large', megabytes=30), os.rename('large', A)))


@case
def a_large_commit_uses_up_no_max_lag_of_other_databases(lab):
    create(A, 1), (kept := [])
    uses_up_no_max_lag(lab, lambda: kept.append(lab.connect(A).execute('CREATE TABLE z AS SELECT randomblob(30000000)')))


@case
def many_new_files_use_up_no_max_lag_of_other_databases(lab):
    for number in range(60):
        create(f'{number}.new'), run(f'{number}.new', 'INSERT INTO ballast VALUES(randomblob(500000))')
    uses_up_no_max_lag(lab, lambda: [os.rename(f'{number}.new', f'a/{number}.db') for number in range(60)])


@case
def a_new_database_that_is_closed_twice_uses_up_no_max_lag_of_others(lab):
    def load():
        for sql in 'CREATE TABLE z AS SELECT randomblob(30000000)', 'CREATE TABLE y(v)':
            (db := lab.connect(A)).execute(sql), db.close()
    uses_up_no_max_lag(lab, load)
