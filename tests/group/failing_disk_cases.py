"""A replica's disk fails for a while. After a failed fsync the kernel has pages that the disk lacks, and a second one succeeds.

A pack and a single database have the same code, so these cases use a single one.
"""
import shutil
import signal

from groups import *


def start_replica(lab):
    lab.serve('b', '--db', 'b/x.db')


def start_pair(lab, megabytes=0):
    os.makedirs('b', exist_ok=True)
    create('a/x.db', megabytes=megabytes)
    lab.must('init', 'a/x.db')
    lab.serve('a', '--db', 'a/x.db')
    start_replica(lab)


def add_replica(lab):
    lab.must('members', 'add', 'a/x.db', lab.endpoint('b'), '--name', 'b')


def promote(lab):
    lab.must('promote', 'b/x.db', '--force', '--accept-loss', '--degrade', '--assert-fenced', lab.endpoint('a'), '--yes')


def problem(lab):
    return lab.must('status', 'b/x.db')['problem']


def drop_cache(path):
    """As the kernel may at any time. Another process does it, because a close would drop this one's locks."""
    subprocess.run(['sync', path], stderr=subprocess.DEVNULL)
    subprocess.run(['dd', 'if=' + path, 'iflag=nocache', 'count=0', 'status=none'], check=True)


def survives_the_primary_and_a_power_cut(lab):
    wanted = digest('a/x.db')
    eventually(lambda: digest('b/x.db') == wanted and not problem(lab), 'the replica is equal')
    lab.kill('a')
    lab.cut_power('b')
    start_replica(lab)
    promote(lab)
    assert digest('b/x.db') == wanted


def durable_lsn():
    """Of the replica's database; see "Intent" in docs/log-format.md."""
    intent = pathlib.Path('b/x.db-tanist/intent').read_bytes()
    return max(int.from_bytes(intent[at + 88:at + 96], 'little') for at in (8192, 12288))


def commit_until(db, holds):
    """Each commit changes pages that no later one has."""
    eventually(lambda: db.execute('INSERT INTO ballast VALUES(randomblob(9000))') and holds())


def writer_with_thin_replica(lab):
    lab.own_thin_machine('b')
    os.mkdir('state', 0o700), os.symlink(lab.folder + '/state', 'b/x.db-tanist')  # the log goes on
    start_pair(lab)
    add_replica(lab)
    shows('b/x.db')
    insert(db := lab.waiting('a/x.db', 'applied:1'), 1)
    eventually(lambda: os.path.getsize('b/x.db-wal') == 0)
    return db


@contextlib.contextmanager
def failed_sync_of_wal(lab):
    db = writer_with_thin_replica(lab)
    with lab.failing_writes('b', after_bytes=8192):  # the WAL's header gets through
        commit_until(db, lambda: 'x.db' in problem(lab))
        yield db


@case
def a_first_sync_installs_no_page_that_a_failed_fsync_has_left_in_memory(lab):
    lab.own_thin_machine('b')
    start_pair(lab, megabytes=12)
    with lab.failing_writes('b', after_bytes=4 << 20):
        add_replica(lab)
        eventually(lambda: 'No space' in problem(lab))
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_writes_again_what_a_failed_fsync_of_its_wal_has_lost(lab):
    with failed_sync_of_wal(lab) as db:
        before = durable_lsn()
    commit_until(db, lambda: durable_lsn() > before)
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_applies_nothing_until_the_header_of_its_wal_is_synced(lab):
    db = writer_with_thin_replica(lab)
    with lab.failing_writes('b'):
        db.executescript("PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
        eventually(lambda: 'x.db-wal' in problem(lab))
        assert values('b/x.db') == [1]
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_needs_no_moment_without_readers_to_write_again(lab):
    with contextlib.ExitStack() as readers:
        with failed_sync_of_wal(lab):
            readers.enter_context(stock('b/x.db')).executescript('BEGIN; SELECT * FROM t')
            eventually(lambda: 'cannot lead' in str(lab.tanist('switchover', 'a/x.db', '--to', 'b', '--dry-run')))
        eventually(lambda: 'error' not in lab.tanist('switchover', 'a/x.db'))


@case
def a_replica_is_made_anew_if_the_kernel_has_dropped_its_frames(lab):
    with failed_sync_of_wal(lab):
        lab.nodes['b'].send_signal(signal.SIGSTOP)
        drop_cache('b/x.db-wal')
    lab.nodes['b'].send_signal(signal.SIGCONT)
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_is_made_anew_if_the_kernel_has_dropped_the_frames_of_a_killed_daemon(lab):
    with failed_sync_of_wal(lab):
        lab.kill('b')
        drop_cache('b/x.db-wal')
    start_replica(lab)
    survives_the_primary_and_a_power_cut(lab)


@case
def a_held_replica_whose_frames_are_dropped_waits_for_a_boot(lab):
    with failed_sync_of_wal(lab) as db:
        lab.must('hold', 'b/x.db')
        db.executescript("PRAGMA tanist_ack='durable:1'; DELETE FROM t")
        lab.nodes['b'].send_signal(signal.SIGSTOP)
        drop_cache('b/x.db-wal')
    lab.nodes['b'].send_signal(signal.SIGCONT)
    eventually(lambda: 'reboot to repair it' in problem(lab))
    lab.cut_power('b')
    start_replica(lab)
    shows('b/x.db', 1)


@case
def a_sync_believes_no_page_of_a_backup_that_the_disk_did_not_take(lab):
    db = writer_with_thin_replica(lab)
    lab.kill('b')
    db.executescript("PRAGMA tanist_ack='async'; INSERT INTO ballast VALUES(randomblob(8000000))")
    lab.must('backup', 'a/x.db', 'backup.db')
    with lab.failing_writes('b', after_bytes=1 << 20):
        shutil.copyfile('backup.db', 'b/x.db')
        start_replica(lab)
        eventually(lambda: 'x.db: ' in problem(lab) or 'No space' in problem(lab))
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_copies_again_what_a_partial_checkpoint_has_lost(lab):
    db = writer_with_thin_replica(lab)
    with stock('b/x.db') as first, stock('b/x.db') as second:
        for reader in first, second:
            reader.executescript('BEGIN; SELECT * FROM t')
            db.execute('INSERT INTO ballast VALUES(randomblob(1000000))')
        eventually(lambda: durable_lsn() == lab.must('status', 'a/x.db')['log']['end'])
        with lab.failing_writes('b', after_bytes=1 << 18):  # enough for the WAL
            first.execute('COMMIT'), insert(db, 2)
            eventually(lambda: 'x.db: sync' in problem(lab))
            lab.kill('b')  # the next process is told of no error
        start_replica(lab)
    survives_the_primary_and_a_power_cut(lab)


@case
def a_replica_remembers_a_failed_fsync_after_a_kill(lab):
    with failed_sync_of_wal(lab), stock('b/x.db') as reader:
        reader.execute('SELECT * FROM t').fetchall()  # so the wal-index outlasts the daemon
        lab.kill('b')
        start_replica(lab)
        eventually(lambda: 'may have lost pages' in problem(lab))
    survives_the_primary_and_a_power_cut(lab)


@contextlib.contextmanager
def replica_without_primary(lab):
    """Its daemon is stopped, and obeys the links READS and STATS: see failing_disk.cc. At the end it is promoted."""
    start_pair(lab)
    add_replica(lab)
    insert(lab.waiting('a/x.db', 'applied:1'), 1)
    lab.kill('a', 'b')
    with lab.failing_disk(READS_FAIL='READS', STATS_FAIL='STATS'):
        yield
    if 'b' not in lab.nodes:
        start_replica(lab)
    promote(lab)
    assert values('b/x.db') == [1]


@case
def a_file_that_cannot_be_read_does_not_count_as_lost(lab):
    with replica_without_primary(lab):
        for kind, end in ('READS', '/intent'), ('STATS', '/hold'), ('STATS', 'x.db-shm'):
            os.symlink(end, kind)
            assert end + ': Input/output error' in lab.refusal('--db', 'b/x.db', '--listen', lab.endpoint('b'))
            os.remove(kind)


@case
def a_wal_that_cannot_be_found_for_a_moment_does_not_count_as_lost(lab):
    with replica_without_primary(lab):
        start_replica(lab)
        os.symlink('x.db-wal', 'STATS')
        eventually(lambda: os.path.exists('STATS.seen'))
        os.remove('STATS')


def survives_promotion_after_lost_write(lab, others):
    lab.own_thin_machine('thin'), os.mkdir('b', 0o700), lab.mount('b/s', '--bind', 'thin'), os.mkdir('a/s')
    for number in range(others):
        create(f'a/s/{number}.db')
    lab.must('init', 'a', '--pattern', 's/*.db'), promote_after_lost_write(lab)


def promote_after_lost_write(lab):
    lab.cluster()
    become_equal('a', 'b')
    with lab.failing_writes('thin'):
        create('x.db', 1, megabytes=1), os.rename('x.db', 'a/s/x.db')
        shows('b/s/x.db', 1)
        os.sync()  # as the kernel's own write-back, this leaves the error for the next fsync
    lab.fail_over()
    eventually(lambda: failure(lab.connect('b/s/x.db'), 'INSERT INTO t VALUES(2)') is None)
    drop_cache('b/s/x.db'), run('a/s/x.db', 'INSERT INTO t VALUES(2)')
    assert digest('b/s/x.db') == digest('a/s/x.db')


@case
def a_promotion_writes_again_what_the_disk_has_not_taken_of_a_group(lab):
    survives_promotion_after_lost_write(lab, others=0)


@case
def a_promotion_writes_again_what_the_disk_has_not_taken_of_a_large_group(lab):
    survives_promotion_after_lost_write(lab, others=201)


@case
def diverged_commits_are_not_exported_while_the_database_still_has_them(lab):
    lab.small_disk('a'), start_pair(lab), add_replica(lab), shows('b/x.db'), lab.kill('b')
    run('a/x.db', 'INSERT INTO t VALUES(1)'), eventually(lambda: not os.path.exists('a/x.db-wal')), lab.kill('a')
    start_replica(lab), promote(lab), run('b/x.db', 'INSERT INTO ballast VALUES(randomblob(90000000))')
    lab.serve('a', '--db', 'a/x.db')
    name = eventually(lambda: lab.must('diverged', 'list', 'a/x.db')['diverged'])[0]['name']
    assert 'after the sync' in str(lab.tanist('diverged', 'export', 'a/x.db', name, 'out.db'))


@case
def a_restored_file_is_read_only_before_it_is_a_replica(lab):
    os.mkdir('b'), create('a/x.db', 1), lab.must('init', 'a/x.db')
    lab.daemon('a/x.db', '--archive', 'archive'), lab.wait_archived('a/x.db')
    lab.must('restore', 'archive', 'b/x.db'), os.symlink('/b/x.db-tanist/node', 'STOPS')
    options = '--listen', lab.endpoint('b')
    with lab.failing_disk(RENAMES_STOP='STOPS'):
        first = lab.spawn([lab.build + '/tanistd', '--db', 'b/x.db', *options], 'first.log')
    os.waitpid(first.pid, os.WUNTRACED), first.kill(), first.wait()
    lab.daemon('b/x.db', *options)
    assert is_read_only('b/x.db')


@case
def a_promotion_writes_again_what_the_disk_has_not_taken_of_a_second_directory(lab):
    lab.own_thin_machine('thin'), os.mkdir('b', 0o700)
    for name in 'rs':
        os.mkdir('a/' + name), os.mkdir('thin/' + name, 0o700), lab.mount('b/' + name, '--bind', 'thin/' + name)
    [create(f'a/r/{number}.db') for number in range(201)], lab.must('init', 'a', '--pattern', 'r/*.db', '--pattern', 's/*.db')
    promote_after_lost_write(lab)


@case
def a_restarted_daemon_knows_that_the_sync_of_its_pack_has_failed(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        create('a/x.db'), lab.cluster(), insert(lab.waiting('a/x.db'), 0), (db := lab.waiting('a/x.db', timeout='1s'))
    (reader := stock('a/.group').thing).executescript('BEGIN; SELECT * FROM files')  # so the WAL cannot restart
    os.symlink('.group-wal', 'fail')
    assert failure(db, 'INSERT INTO t VALUES(1)') == UNCONFIRMED
    lab.kill('a'), lab.start('a'), eventually(lambda: 'cannot be synced' in lab.problems('a'))
    reader.close(), eventually(lambda: not failure(db, 'INSERT INTO t VALUES(1)') and not lab.problems('a'))


@case
def after_a_failed_sync_of_the_wal_a_held_back_commit_waits_for_the_local_log(lab):
    with lab.failing_disk(LOG_SYNCS_HANG='hang'):
        create('a/x.db'), lab.must('init', 'a/x.db'), lab.serve('a', '--db', 'a/x.db')
    os.mkdir('b'), start_replica(lab), add_replica(lab), shows('b/x.db'), insert(db := lab.waiting('a/x.db'), 1)
    (reader := lab.connect('a/x.db')).executescript('BEGIN; SELECT * FROM t')  # so the WAL cannot restart
    with lab.failing_disk(SYNCS_FAIL='fail'), contextlib.suppress(AssertionError):
        os.symlink('x.db-wal', 'fail'), lab.program('a/x.db', "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
    insert(db, 3), pathlib.Path('hang').touch(), db.execute("PRAGMA tanist_ack_timeout='2s'")
    assert os.path.exists('fail.seen') and failure(db, 'INSERT INTO t VALUES(4)')
    os.remove('hang'), db.execute(f"PRAGMA tanist_ack_timeout='{PATIENCE}s'"), insert(db, 5), shows('b/x.db', 1, 3, 5)


@case
def a_failed_sync_in_a_checkpoint_of_the_pack_is_remembered(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        create('a/x.db'), lab.cluster(), insert(lab.waiting('a/x.db'), 0)
    (reader := stock('a/.group').thing).executescript('BEGIN; SELECT * FROM files')  # so the WAL cannot restart
    os.symlink('.group-wal', 'fail'), run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(6000000))')
    eventually(lambda: run('a/x.db', 'INSERT INTO t VALUES(1)') or 'cannot be synced' in lab.problems('a')), os.remove('fail')
    assert failure(lab.waiting('a/x.db', timeout='1s'), 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    reader.close(), eventually(lambda: not failure(lab.waiting('a/x.db', timeout='1s'), 'INSERT INTO t VALUES(3)'))


@case
def a_promotion_that_cannot_save_its_distrust_takes_no_writes(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        create('a/x.db', 1), lab.cluster()
    os.remove(ledger := 'b/.group-tanist/ledger'), os.mkdir(ledger), os.symlink('b/x.db', 'fail'), lab.fail_over()
    eventually(lambda: 'ledger cannot be written' in str(lab.must('status', 'b')))
    assert is_read_only('b/x.db')
    os.remove('fail'), os.rmdir(ledger), eventually(lambda: not failure(lab.connect('b/x.db'), 'INSERT INTO t VALUES(2)'))
