"""No engine runs, or it only starts or ends. Its words in the control block are out of date."""
import shutil
import signal

from groups import *
from limit_cases import single_pair

DB = 'a/x.db'
WRITE = 'INSERT INTO t VALUES(2)'


def outliving_its_engine(lab):
    single_pair(lab), lab.serve('a', '--db', DB), insert(db := lab.connect(DB), 1), shows('b/x.db', 1)
    lab.must('pause', DB), lab.stop('a')
    return db


def takes_no_write_after(lab, change):
    db = outliving_its_engine(lab)
    change()
    assert failure(db, WRITE) == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_deleted_database_takes_no_write_while_no_engine_runs(lab):
    takes_no_write_after(lab, lambda: [os.remove(DB + end) for end in ('', '-wal', '-shm')])


@case
def a_deleted_directory_takes_no_write_while_no_engine_runs(lab):
    takes_no_write_after(lab, lambda: shutil.rmtree('a'))


@case
def a_replaced_database_takes_no_write_while_no_engine_runs(lab):
    create('backup'), takes_no_write_after(lab, lambda: os.rename('backup', DB))


@case
def a_program_in_a_chroot_writes_on_while_no_engine_runs(lab):
    if os.geteuid() != 0:
        raise Skipped('it must change its root')
    db, root = outliving_its_engine(lab), os.open('/', os.O_RDONLY)
    os.chroot('b')
    code = failure(db, WRITE)
    os.fchdir(root), os.chroot('.'), os.chdir(lab.folder), os.close(root)
    assert code is None


@case
def a_last_close_during_the_stop_of_the_engine_leaves_a_complete_file(lab):
    single_pair(lab), lab.serve('a', '--db', DB), insert(db := lab.connect(DB), 1), shows('b/x.db', 1)
    lab.must('pause', DB), lab.nodes['b'].send_signal(signal.SIGSTOP), insert(db, 2), lab.nodes['a'].terminate()
    eventually(lambda: '-shm' not in open(f'/proc/{lab.nodes["a"].pid}/maps').read())
    insert(db, 3), db.close(), shutil.copy(DB, 'copy')
    assert values('copy') == [1, 2, 3]


@case
def a_last_close_with_an_empty_wal_does_not_wait_for_the_stop_of_the_engine(lab):
    single_pair(lab), lab.serve('a', '--db', DB), insert(db := lab.connect(DB), 1), shows('b/x.db', 1), lab.must('pause', DB)
    with lab.write_lock('b/x.db'):  # the stop waits for this replica
        insert(db, 2), lab.nodes['a'].terminate(), eventually(lambda: os.path.getsize(DB + '-wal') == 0), db.close()
        assert 'stopped' not in open('a.log').read()


@case
def a_last_close_beside_a_service_that_waits_for_space_leaves_a_complete_file(lab):
    single_pair(lab), lab.small_disk(log := DB + '-tanist/log')
    with full_disk(log):
        lab.spawn([lab.build + '/tanistd', '--db', DB], 'a.log'), eventually(lambda: 'cannot begin yet' in lab.problems(DB))
        insert(db := lab.connect(DB), 1), db.close(), shutil.copy(DB, 'copy')
    assert values('copy') == [1]
    shows('b/x.db', 1)


def is_braked(lab, max_lag, meanwhile=lambda: None):
    with open(DB + '-tanist/tanist.toml', 'a') as settings:
        settings.write(f'max_lag = "{max_lag}"\n')
    (db := lab.connect(DB)).execute('PRAGMA busy_timeout=0')
    eventually(lambda: (meanwhile(), failure(db, WRITE))[1] == sqlite3.SQLITE_BUSY)


@case
def max_lag_holds_before_any_engine_has_run(lab):
    single_pair(lab), is_braked(lab, '5 commits')
    assert len(values(DB)) == 5


def commits_of_requests(lab, path, max_lag, settings):
    """A program opens the database for each commit of three pages or more, until it is braked."""
    with open(settings + '-tanist/tanist.toml', 'a') as file:
        file.write(f'max_lag = "{max_lag}"\n')
    return commits_until_braked(lab, path)


def commits_until_braked(lab, path):
    def is_refused():
        with contextlib.closing(lab.connect(path)) as db:
            db.execute('PRAGMA busy_timeout=0')
            return failure(db, 'INSERT INTO t VALUES(zeroblob(10000))') == sqlite3.SQLITE_BUSY
    eventually(is_refused)
    return len(values(path))


@case
def max_lag_counts_the_commits_of_earlier_connections(lab):
    single_pair(lab)
    assert commits_of_requests(lab, DB, '5 commits', DB) == 5


@case
def max_lag_counts_the_bytes_of_earlier_connections(lab):
    single_pair(lab)
    assert 5 <= commits_of_requests(lab, DB, '100KiB', DB) <= 9


@case
def max_lag_counts_the_time_since_an_earlier_connection(lab):
    single_pair(lab), commits_of_requests(lab, DB, '1s', DB)


@case
def max_lag_counts_the_commits_of_earlier_connections_in_a_group(lab):
    create(DB), lab.must('init', 'a'), lab.start('b'), lab.add('a', 'b')
    assert commits_of_requests(lab, DB, '5 commits', 'a/.group') == 5


@case
def writers_go_on_when_an_engine_has_shipped_the_commits_of_earlier_connections(lab):
    single_pair(lab), commits_of_requests(lab, DB, '5 commits', DB), lab.serve('a', '--db', DB)
    insert(lab.connect(DB), 1), eventually(lambda: len(values('b/x.db') or []) == 6)


@case
def max_lag_of_the_file_overrides_that_of_an_ended_engine(lab):
    outliving_its_engine(lab).close(), is_braked(lab, '5 commits')


@case
def max_lag_as_a_time_holds_while_each_engine_fails_to_start(lab):
    outliving_its_engine(lab).close(), os.rename(DB + '-tanist/log', 'log'), pathlib.Path(DB + '-tanist/log').touch()
    is_braked(lab, '1s', lambda: lab.refusal('--db', DB))


@case
def a_failed_start_of_the_engine_promises_no_commits(lab):
    single_pair(lab)
    assert failure(lab.waiting(DB, timeout='100ms').execute('PRAGMA busy_timeout=0'), WRITE)
    eventually(lambda: 'no commit is shipped or confirmed' in open(DB + '-tanist/engine.log').read())


def writes_after_idle_outage(lab, target):
    create(DB), lab.must('init', target), lab.serve('b', '--db', 'b' + target[1:]), lab.add(target, 'b')
    with unittest.mock.patch.dict(os.environ, TANIST_MAX_LAG='3s'):
        lab.serve('a', '--db', target), become_equal('a', 'b')
        eventually(lambda: not lab.must('status', target)['data_at_risk']['transactions']), lab.stop('a')
    time.sleep(3.1)  # the last beat must be older than the bound
    insert((db := lab.connect(DB)).execute('PRAGMA busy_timeout=0'), 1), insert(db, 2)


@case
def max_lag_as_a_time_begins_with_the_first_commit_of_an_outage(lab):
    os.mkdir('b'), writes_after_idle_outage(lab, DB)


@case
def max_lag_as_a_time_begins_with_the_first_commit_of_an_outage_in_a_group(lab):
    writes_after_idle_outage(lab, 'a/')


@case
def max_lag_counts_the_commits_beside_a_frozen_daemon_of_a_group(lab):
    create(DB), lab.cluster(max_lag='5 commits'), lab.nodes['a'].send_signal(signal.SIGSTOP), eventually(lambda: lab.problems('a'))
    assert 5 <= commits_until_braked(lab, DB) < 50


@case
def max_lag_counts_the_commits_of_a_gap_until_a_replica_has_it(lab):
    single_pair(lab), lab.stop('b'), commits_of_requests(lab, DB, '5 commits', DB), lab.serve('a', '--db', DB)
    assert commits_until_braked(lab, DB) == 5 and lab.must('status', DB)['data_at_risk']['bytes'] > 50000
    lab.serve('b', '--db', 'b/x.db'), insert(lab.connect(DB), 1), eventually(lambda: lab.must('status', DB)['data_at_risk']['bytes'] == 0)


@case
def max_lag_counts_no_commit_that_a_frozen_daemon_has_packed(lab):
    create(DB), lab.cluster(max_lag='9 commits'), (db := lab.waiting(DB)), [insert(db, value) for value in range(20)]
    lab.nodes['a'].send_signal(signal.SIGSTOP), eventually(lambda: lab.problems('a'))
    assert 25 <= commits_until_braked(lab, DB) <= 29


@case
def max_lag_counts_the_first_commits_beside_a_frozen_daemon(lab):
    create(DB), lab.cluster(max_lag='9 commits'), (db := lab.connect(DB)), insert(db, 0), lab.streams('a')
    lab.nodes['a'].send_signal(signal.SIGSTOP), [insert(db, value) for value in range(6)], eventually(lambda: lab.problems('a'))
    assert commits_until_braked(lab, DB) <= 11


@case
def max_lag_counts_no_recovery_of_a_wal(lab):
    single_pair(lab), lab.serve('a', '--db', DB), lab.program(DB, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(1)")
    shows('b/x.db', 1), lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait()
    assert commits_of_requests(lab, DB, '1 commits', DB) == 2


@case
def a_service_waits_for_a_last_close_that_has_no_engine(lab):
    create('a/x.db'), lab.must('init', 'a/x.db')
    with lab.failing_disk(WRITES_HANG='hang'):
        os.symlink('x.db', 'hang'), lab.spawn([sys.executable, '-c', f"""import sqlite3
(loader := sqlite3.connect(':memory:')).enable_load_extension(True), loader.load_extension('{lab.build}/tanist.so')
sqlite3.connect('a/x.db').executescript('INSERT INTO t VALUES(1)').connection.close()"""], 'program.log')
    eventually(lambda: os.path.exists('hang.seen')), (started := beside(lab.serve, 'a', '--db', 'a/x.db'))
    assert not concurrent.futures.wait([started], 1).done  # a search for foreign writers takes 0.1 s
    os.remove('hang'), started.result(), shows('a/x.db', 1)
