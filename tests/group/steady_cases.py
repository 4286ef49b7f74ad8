"""Programs never pause, and nothing waits for a quiet moment in vain. `soak` has longer loads."""
import signal

from network_cases import relay
from steady import *
from sync_cases import A, B


def replicate(lab, in_group, settings='', delay=0.005):
    """The replica is so far away that the commits of several writers always overlap."""
    a, b = ('a/', 'b/') if in_group else (A, B)
    create_rows(A), lab.must('init', a), os.mkdir('b'), lab.serve('b', '--db', b), lab.add(a, 'b'), relay(lab, 'b', delay=delay)
    if settings:
        pathlib.Path(A + '-tanist/tanist.toml').write_text(settings)
    lab.serve('a', '--db', a), become_equal('a', 'b')


def restarts(path, programs, times, meanwhile=lambda: None):
    """Salt-1 in the WAL's header changes at each restart."""
    salts = set()
    def has_restarted():
        programs.transactions(), meanwhile()
        with contextlib.suppress(FileNotFoundError), open(path + '-wal', 'rb') as wal:
            salts.add(wal.read(20)[16:])
        assert wal_mebibytes(path) < 128, 'the WAL does not restart'
        return len(salts - {b''}) > times
    eventually(has_restarted, 'the WAL restarts', 3 * PATIENCE)


def overlap_commits(lab, more='', times=6):
    (writers := Programs(lab, A, 8, PIPELINED + more, rows=16)).wait_until_all_work()
    restarts(A, writers, times), writers.kill(), become_equal('a', 'b')


@case
def overlapping_commits_let_the_wal_restart(lab):
    replicate(lab, False), overlap_commits(lab)


@case
def overlapping_commits_let_the_wal_restart_in_a_group(lab):
    replicate(lab, True), overlap_commits(lab)


@case
def overlapping_commits_without_checkpoints_let_the_engine_restart_the_wal(lab):
    replicate(lab, False, 'wal_bytes_max = "16MiB"', delay=0.02), overlap_commits(lab, 'PRAGMA wal_autocheckpoint=0', times=3)


@case
def overlapping_commits_that_nobody_confirms_let_the_wal_restart(lab):
    replicate(lab, False, 'wal_bytes_max = "4MiB"'), lab.kill('b')
    writers = Programs(lab, A, 8, PIPELINED + "PRAGMA tanist_ack_timeout='20ms'", rows=64, ignores=UNCONFIRMED)
    restarts(A, writers, 5)
    assert wal_mebibytes(A) < 24


@case
def overlapping_commits_restart_the_wal_after_a_long_reader(lab):
    replicate(lab, False), (reader := lab.connect(A)).executescript('BEGIN; SELECT count(*) FROM t')
    writers = Programs(lab, A, 8, PIPELINED, rows=16)
    eventually(lambda: wal_mebibytes(A) > 20), reader.execute('COMMIT')
    restarts(A, writers, 3)


def loses_power(lab, in_group):
    """The replica is gone, so the primary's own disk must have each confirmed commit."""
    lab.own_machine('a'), replicate(lab, in_group, delay=0), os.sync()
    writers = Programs(lab, A, 8, PIPELINED, sql='INSERT INTO ballast VALUES(? || randomblob(20000))')
    restarts(A, writers, 4), lab.cut_power('a'), lab.kill('b'), lab.serve('a', '--db', 'a/' if in_group else A)
    with stock(A) as db:
        assert db.execute('SELECT count(*) FROM ballast').fetchone()[0] >= sum(writers.counters)
        assert db.execute('PRAGMA integrity_check').fetchone() == ('ok',)


@case
def overlapping_commits_survive_a_power_cut_after_a_restart(lab):
    loses_power(lab, False)


@case
def overlapping_commits_survive_a_power_cut_after_a_restart_in_a_group(lab):
    loses_power(lab, True)


@case
def a_checkpoint_that_follows_overlapping_commits_is_not_skipped(lab):
    replicate(lab, True), (reader := lab.connect(A))
    one, other = (lab.connect(A).executescript(PIPELINED) for _ in range(2))
    insert(one, 1), reader.executescript('BEGIN; SELECT count(*) FROM t'), other.execute('PRAGMA wal_checkpoint')
    insert(other, 2), insert(one, 3), reader.commit()
    assert one.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchone() == (0, 0, 0)


def has_read(reader):
    """Stock SQLite may give one error: see findings/read-only-select-fails-as-a-write.sh."""
    code = failure(reader, 'SELECT count(*) FROM t')
    assert code in (None, sqlite3.SQLITE_READONLY_RECOVERY), code
    return code is None


def overlap_reads(lab, parameters=''):
    """Each read begins before the last one ends."""
    writers = Programs(lab, A, 1, PIPELINED, rows=200)
    eventually(lambda: wal_mebibytes(B))
    readers = [sqlite3.connect(f'file:{B}?vfs={stock_vfs()}{parameters}', uri=True, timeout=PATIENCE) for _ in range(2)]
    def take_turns():
        readers[0].execute('BEGIN'), eventually(lambda: has_read(readers[0])), readers[1].commit(), readers.reverse()
    take_turns(), restarts(B, writers, 3, take_turns)
    writers.kill(), [one.close() for one in readers], become_equal('a', 'b')


@case
def overlapping_reads_let_the_wal_of_a_replica_restart(lab):
    replicate(lab, False), overlap_reads(lab)


@case
def overlapping_reads_let_the_wal_of_a_replica_restart_in_a_group(lab):
    replicate(lab, True), overlap_reads(lab)


@case
def overlapping_reads_without_write_access_let_the_wal_restart(lab):
    replicate(lab, False), overlap_reads(lab, '&readonly_shm=1')


@case
def a_replica_says_that_a_reader_keeps_its_wal_long(lab):
    replicate(lab, False, delay=0), insert(db := lab.waiting(A, 'applied:1'), 1)
    with stock(B) as reader:
        reader.executescript('BEGIN; SELECT count(*) FROM t'), insert(db, 2), os.truncate(B + '-wal', 300 << 20)
        assert 'end the long reads' in lab.must('status', B)['notice']
    insert(db, 3), eventually(lambda: not lab.must('status', B)['notice'])


@case
def a_long_wal_file_is_cut_if_its_writer_rests_before_a_checkpoint(lab):
    replicate(lab, False, 'wal_bytes_max = "16MiB"'), (db := lab.connect(A)).execute('PRAGMA wal_autocheckpoint=0')
    db.execute('UPDATE t SET v = randomblob(1000)'), os.truncate(A + '-wal', 32 << 20)  # as a large transaction leaves it
    eventually(lambda: wal_mebibytes(A) <= 16), become_equal('a', 'b')


@case
def a_degrade_ends_under_load_although_the_replica_is_far(lab):
    replicate(lab, False, delay=0.14), (db := lab.waiting(A, timeout='2s')).execute("PRAGMA tanist_on_timeout='degrade'")
    outcome = lambda: insert(db, 1) or db.execute('PRAGMA tanist_last_commit').fetchone()[0]
    lab.nodes['b'].send_signal(signal.SIGSTOP)
    eventually(lambda: outcome() == 'unconfirmed' and db.total_changes > 30)
    lab.nodes['b'].send_signal(signal.SIGCONT), eventually(lambda: outcome() == 'confirmed')
