"""More commits than log_bytes_max are in a log, and not yet durable in its database."""
from groups import *
from sync_cases import A, B, start

SMALL_LOG = ('--log-bytes-max', '1MiB')
NORMAL = "PRAGMA synchronous=NORMAL; PRAGMA tanist_ack='durable:1';"


def set_up(lab, *options):
    create(A, megabytes=1), lab.must('init', A), start(lab, 'b', *options), lab.add(A, 'b'), start(lab, 'a')
    insert(lab.waiting(A, 'applied:1'), 0)


def rewrite(db, megabytes):
    for _ in range(megabytes):
        db.execute('UPDATE ballast SET b = randomblob(1000000)')


def outlast_retention(lab, db):
    """Each pass of the replica's retention publishes the size of its log."""
    rewrite(db, 4)
    for _ in range(2):
        before = lab.must('status', B)['log']['bytes']
        eventually(lambda: db.execute('INSERT INTO ballast VALUES(0)') and lab.must('status', B)['log']['bytes'] != before)


@case
def a_backlog_behind_a_lock_keeps_its_confirmed_commits(lab):
    set_up(lab, *SMALL_LOG), (db := lab.waiting(A))
    with lab.write_lock(B):
        insert(db, 1), outlast_retention(lab, db), insert(db, 2), insert(db, 3), db.close(), lab.kill('a')
    eventually(lambda: values(B)[:3] == [0, 1, 2]), eventually(lambda: lab.must('status', B)['log']['bytes'] < 2 << 20)


@case
def a_backlog_stays_when_its_hold_ends(lab):
    set_up(lab, *SMALL_LOG), (db := lab.waiting(A)), lab.must('hold', B), insert(db, 1), rewrite(db, 4), insert(db, 2)
    with lab.write_lock(B):
        lab.must('hold', B, '--release'), outlast_retention(lab, db), db.close(), lab.kill('a')
    shows(B, 0, 1, 2)


@case
def a_backlog_leaves_room_to_be_applied(lab):
    lab.small_disk('b'), set_up(lab, '--log-bytes-max', '8MiB'), (db := lab.connect(A))
    with lab.write_lock(B):
        db.executescript('CREATE TABLE more(b);' + 'INSERT INTO more VALUES(randomblob(1000000));' * 16), rewrite(db, 90)
        eventually(lambda: 'unapplied commits' in str(lab.must('status', A)['replicas']))
    become_equal('a', 'b'), eventually(lambda: not lab.problems(B))


@case
def a_backlog_of_a_sync_does_not_make_it_begin_again(lab):
    set_up(lab, *SMALL_LOG), (db := lab.connect(A))
    with lab.write_lock(B):
        repair = beside(lab.must, 'resync', A, 'b')
        eventually(lambda: os.path.exists(B + '-tanist/base/install')), outlast_retention(lab, db)
    repair.result(), become_equal('a', 'b')
    assert open('b.log').read().count('the sync is installed') == 2


def commit_on_small_log(lab, script):
    lab.own_machine('a'), create(A), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b')
    start(lab, 'a', *SMALL_LOG), become_equal('a', 'b'), subprocess.run(['sync', '-f', 'a'])
    lab.program(A, NORMAL + script), lab.kill('b')


def refuse_commits(lab, count=3, size=2000000):
    for _ in range(count):
        with contextlib.suppress(AssertionError):
            lab.program(A, NORMAL + f"PRAGMA tanist_ack_timeout='200ms'; INSERT INTO t VALUES(randomblob({size}))")


def survives_power_cut(lab, *wanted, gaps=1):
    """The log has dropped its first records by then."""
    eventually(lambda: lab.must('status', A)['log']['first'] > 1), lab.cut_power('a'), start(lab, 'a', *SMALL_LOG)
    assert values(A) == list(wanted) and open('a.log').read().count('compare the database anew') <= gaps


@case
def a_backlog_of_the_primary_survives_a_power_cut(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1);' * 400), survives_power_cut(lab, *[1] * 400)


@case
def a_backlog_of_refused_commits_takes_no_confirmed_one_from_the_primary(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1); INSERT INTO t VALUES(2)')
    refuse_commits(lab), survives_power_cut(lab, 1, 2, gaps=2)  # a refused commit may begin a WAL that no record names


@case
def a_backlog_of_refused_commits_lets_a_later_commit_be_replayed(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1)'), refuse_commits(lab)
    eventually(lambda: lab.must('status', A)['log']['bytes'] < 1 << 20 or refuse_commits(lab, 1, 10000))
    start(lab, 'b'), lab.program(A, NORMAL + "PRAGMA tanist_ack_timeout='60s'; INSERT INTO t VALUES(2)"), lab.kill('b')
    survives_power_cut(lab, 1, 2)


@case
def a_primary_starts_after_a_power_cut_a_truncated_wal_and_another_one(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1)'), lab.cut_power('a'), start(lab, 'a')
    lab.program(A, 'SELECT * FROM t; PRAGMA wal_checkpoint(TRUNCATE)'), subprocess.run(['sync', '-f', 'a'])
    lab.cut_power('a'), start(lab, 'a'), shows(A, 1)


def kill_all_and_remove_wal(lab):
    for process in lab.processes[::-1]:
        if process.node == 'a':
            process.kill(), process.wait()
    os.remove(A + '-wal')


@case
def a_backlog_of_refused_commits_leaves_no_confirmed_one_in_the_wal_alone(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1)'), (confirmed := lab.must('status', A)['log']['end']), refuse_commits(lab)
    eventually(lambda: lab.must('status', A)['log']['first'] > confirmed), kill_all_and_remove_wal(lab)
    assert values(A) == [1]


@case
def a_removed_wal_is_noticed_after_a_replay(lab):
    commit_on_small_log(lab, 'INSERT INTO t VALUES(1)'), lab.cut_power('a'), lab.program(A, 'SELECT * FROM t'), start(lab, 'a')
    shows(A, 1), kill_all_and_remove_wal(lab)
    assert lab.spawn_on('a', [lab.build + '/tanistd', '--db', A], 'a.log').wait(10) != 0
    assert 'has lost commits with its -wal' in open('a.log').read()


@case
def a_backlog_stays_in_the_log_after_a_failed_sync_of_the_wal(lab):
    lab.own_thin_machine('a'), create(A), lab.must('init', A), start(lab, 'a', *SMALL_LOG)
    (reader := lab.connect(A)).executescript("PRAGMA tanist_ack=async; INSERT INTO t VALUES(0); BEGIN; SELECT * FROM t")
    with lab.failing_writes('a'):
        lab.program(A, 'PRAGMA synchronous=NORMAL;' + 'INSERT INTO ballast VALUES(zeroblob(100000));' * 30)
        eventually(lambda: 'a sync of the WAL has failed' in str(lab.tanist('status', A)))
    lab.kill('a'), start(lab, 'a', *SMALL_LOG), eventually(lambda: 'a sync of the WAL has failed' in str(lab.must('status', A)))
    reader.commit(), eventually(lambda: not failure(reader, 'INSERT INTO t VALUES(1)') and lab.must('status', A)['log']['bytes'] < 2 << 20)


def commit_more_than_the_limit(lab, db):
    """Returns after several passes of the primary's retention. The first may only sync the WAL."""
    db.execute('INSERT INTO ballast VALUES(randomblob(3000000))')
    for value in range(5):
        before = lab.must('status', A)['log']['bytes']
        insert(db, value), eventually(lambda: (log := lab.must('status', A)['log'])['bytes'] != before and log['durable'] == log['end'])


@case
def a_commit_above_the_limit_stays_until_a_connected_replica_has_it(lab):
    create(A), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b'), start(lab, 'a', *SMALL_LOG), insert(lab.waiting(A, 'applied:1'), 0)
    with lab.hanging_thread('b', 'store'):
        commit_more_than_the_limit(lab, db := lab.waiting(A, 'async'))
        assert lab.must('status', A)['log']['bytes'] > 3000000
    become_equal('a', 'b'), eventually(lambda: lab.must('status', A)['log']['bytes'] < 1 << 20)


@case
def a_commit_above_the_limit_stays_until_the_archive_has_it(lab):
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        create(A), lab.must('init', A), start(lab, 'a', *SMALL_LOG, '--archive', lab.folder + '/store'), lab.wait_archived(A)
    os.symlink('/store/*', 'hang'), commit_more_than_the_limit(lab, db := lab.waiting(A, 'async')), os.remove('hang'), lab.wait_archived(A)
    assert lab.must('status', A)['archive']['lost'] == 0
    eventually(lambda: lab.must('status', A)['log']['bytes'] < 1 << 20)


def grow_and_rewrite(db, megabytes):
    db.executescript('CREATE TABLE more(b);' + 'INSERT INTO more VALUES(randomblob(1000000));' * 16), rewrite(db, megabytes)


@case
def a_replica_with_a_slow_disk_confirms_records_while_more_arrive(lab):
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        set_up(lab)
    with lab.hanging_thread('b', 'store'):
        os.symlink('.log', 'slow'), grow_and_rewrite(lab.connect(A), 90)
    seen = set()
    eventually(lambda: seen.add(lab.must('status', B)['log']['durable']) or max(seen) > 100)
    assert len(seen) > 10, seen  # a sync for each window of 8 MiB


@case
def a_checkpoint_that_lacks_room_gets_that_of_the_applied_records(lab):
    lab.small_disk('b'), set_up(lab, '--log-bytes-max', '8MiB'), lab.must('hold', B), grow_and_rewrite(lab.connect(A), 47)
    eventually(lambda: lab.must('status', B)['log']['durable'] > 65), lab.must('hold', B, '--release')
    become_equal('a', 'b'), eventually(lambda: not lab.problems(B))


@case
def records_of_an_earlier_epoch_leave_the_log_of_a_replica_that_catches_up(lab):
    lab.small_disk('b'), set_up(lab), start(lab, 'c', '--log-segment-bytes', '64MiB'), lab.add(A, 'c'), become_equal('a', 'c'), lab.stop('b')
    with contextlib.closing(lab.waiting(A, 'applied:1')) as db:
        grow_and_rewrite(db, 90)
    lab.kill('a'), lab.must('promote', 'c/x.db', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    start(lab, 'b', '--log-bytes-max', '8MiB'), become_equal('c', 'b')
    assert open('b.log').read().count('the sync is installed') == 1
