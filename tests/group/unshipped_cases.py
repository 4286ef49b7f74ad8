"""A primary ends its epoch while its files have asynchronous commits that its log lacks."""
from groups import *
from release_cases import application, epoch
from voter_cases import elect, restart_with, voters


def logs(node, words):
    eventually(lambda: words in open(node + '.log').read(), words)


def stop_with_backlog(lab):
    """The commit in y.db can be packed only after the stop has refused the writer of x.db."""
    create('a/y.db'), shows('b/y.db'), (writer := lab.connect('a/x.db')).execute('PRAGMA busy_timeout=1000')
    with stock('a/y.db') as db:
        db.execute('PRAGMA locking_mode=EXCLUSIVE'), insert(db, 1), (daemon := lab.nodes.pop('a')).terminate()
        committed, code = write_until_refused(lambda: contextlib.closing(writer))
    assert daemon.wait() == 0 and code & 0xff == sqlite3.SQLITE_BUSY
    return committed


@case
def unshipped_commits_delay_the_handover_of_a_stop(lab):
    elect(lab, 'abc', 'async'), lab.streams('a', 2)
    committed = stop_with_backlog(lab)
    shows('b/y.db', 1), shows('b/x.db', *committed), logs('a', 'handed over')


@case
def unshipped_commits_survive_a_stop_without_a_successor(lab):
    elect(lab, 'abw', 'async'), restart_with(lab, 'b', apply_delay='1s'), lab.streams('a'), lab.leader()
    committed = stop_with_backlog(lab)
    shows('b/y.db', 1), shows('b/x.db', *committed)


@case
def a_primary_that_stops_leaves_a_change_of_the_voters_to_its_successor(lab):
    elect(lab, 'abcw', 'async'), lab.streams('a', 2)
    with stock('a/x.db') as db:
        db.execute('PRAGMA locking_mode=EXCLUSIVE'), insert(db, 1), (daemon := lab.nodes.pop('a')).terminate()
        logs('a', 'the handover waits'), lab.tanist('members', 'remove', 'a', 'w'), daemon.wait()
    assert '3 voters' not in open('a.log').read()
    eventually(lambda: voters(lab, lab.leader()) == 3)


@case
def unshipped_commits_survive_a_stop_during_the_first_election(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        create('a/x.db'), lab.cluster('abc')
    lab.stop('a'), os.symlink('-tanist/ballot*', 'hangs'), lab.start('a', *AUTOMATIC), logs('a', 'this node votes')
    run('a/x.db', 'INSERT INTO t VALUES(1)'), lab.nodes.pop('a').terminate()
    logs('a', 'an election is under way'), os.remove('hangs'), logs('a', 'handed over'), shows('b/x.db', 1)


@case
def unshipped_commits_of_a_stop_wait_for_a_replica_that_is_still_connecting(lab):
    create('a/x.db'), lab.cluster(hand_over_on_stop='true'), lab.stop('b'), lab.streams('a', 0)
    with lab.hanging_thread('a', 'ship'):
        run('a/x.db', 'INSERT INTO t VALUES(1)'), lab.start('b'), lab.nodes.pop('a').terminate()
        logs('a', 'the handover waits')
    eventually(lambda: lab.must('status', 'b')['role'] == 'primary'), shows('b/x.db', 1)


@case
def unshipped_commits_that_a_stop_leaves_are_reported_and_saved(lab):
    elect(lab, 'abc', 'async'), lab.streams('a', 2)
    with stock('a/x.db') as db:
        db.execute('PRAGMA locking_mode=EXCLUSIVE'), insert(db, 1), lab.stop('a')
    logs('a', 'saves them as diverged'), lab.leader(), lab.start('a'), eventually(lambda: [1] in lab.saved('a'))


@case
def unshipped_commits_outlast_the_full_disk_of_a_paused_primary(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'async'), lab.streams('a', 2), lab.must('pause', 'a')
    before = epoch(lab, 'a')
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        with full_disk('a'):
            logs('a', 'gives its primacy up')
        eventually(lambda: epoch(lab, 'b') > before)
    shows('b/x.db', 1), shows('a/x.db', 1)


def elect_without_loss(lab, **settings):
    elect(lab, 'abc', 'async', max_lag_on_failover='off', **settings), lab.streams('a', 2)


def elects_nobody(lab, replica):
    """The replica says this only after a whole lease without a promise."""
    eventually(lambda: 'no primary is known' in lab.problems(replica), 'nobody is elected')


@case
def unshipped_commits_on_a_full_disk_prevent_a_failover_without_loss(lab):
    lab.small_disk('a'), elect_without_loss(lab)
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        with full_disk('a'):
            elects_nobody(lab, 'b'), eventually(lambda: 'make room or repair' in lab.problems('a'))
    shows('b/x.db', 1), eventually(lambda: 'lets no replica' not in lab.problems('a'))


def elect_single(lab, *options):
    lab.small_disk('a'), create('a/x.db'), lab.must('init', 'a/x.db')
    for node in 'bc':
        os.mkdir(node), lab.serve(node, '--db', node + '/x.db'), lab.add('a/x.db', node)
    lab.serve('a', '--db', 'a/x.db', *AUTOMATIC, *options)
    eventually(lambda: (lab.must('status', 'a/x.db')['failover'] or {}).get('gate') == 'open'), shows('b/x.db'), shows('c/x.db')


@contextlib.contextmanager
def unlogged_commit_on_a_full_disk():
    with stock('a/x.db') as db:
        db.executescript('BEGIN; INSERT INTO ballast VALUES(zeroblob(30000000)); ROLLBACK')  # room in the WAL
        db.executescript('BEGIN; INSERT INTO ballast VALUES(randomblob(20000000)); INSERT INTO t VALUES(1)')
        with full_disk('a'):
            db.execute('COMMIT')
            yield
        shows('b/x.db', 1)


@case
def unshipped_commits_in_the_wal_of_a_full_disk_prevent_a_failover_without_loss(lab):
    elect_single(lab, '--max-lag-on-failover', 'off')
    with unlogged_commit_on_a_full_disk():
        elects_nobody(lab, 'b/x.db')
        eventually(lambda: 'make room on the disk of' in str(lab.must('status', 'b/x.db')['way_on']))
        assert 'cannot log' in str(lab.tanist('promote', 'b/x.db', '--yes'))


@case
def a_promotion_needs_force_while_a_paused_primary_has_unlogged_commits(lab):
    elect_single(lab), lab.must('pause', 'a/x.db')
    with unlogged_commit_on_a_full_disk():
        elects_nobody(lab, 'b/x.db')
        assert 'cannot log' in str(lab.tanist('promote', 'b/x.db', '--yes').get('error'))


@case
def unshipped_commits_outlast_a_disk_that_hangs(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        elect_without_loss(lab)
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)'), os.symlink('a/.group-tanist/canary', 'hangs')
        elects_nobody(lab, 'b'), eventually(lambda: 'or repair it' in str(lab.must('status', 'b')['way_on'])), os.remove('hangs')
        assert lab.leader() == 'a'
    shows('b/x.db', 1)


@case
def a_full_disk_without_unshipped_commits_fails_over_without_loss(lab):
    lab.small_disk('a'), elect_without_loss(lab)
    with full_disk('a'):
        eventually(lambda: lab.leader() != 'a')


@case
def unshipped_commits_of_a_locked_file_count_in_the_vote_after_a_restart(lab):
    lab.small_disk('a'), elect_without_loss(lab), lab.kill('a', 'c')
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        lab.start('a'), eventually(lambda: lab.databases('a')['with_problem'])
        with full_disk('a'):
            eventually(lambda: not lab.must('status', 'a')['failover']['eligible']), lab.start('c')
            elects_nobody(lab, 'c'), eventually(lambda: 'make room or repair' in lab.problems('a'))
    shows('b/x.db', 1)


@case
def unshipped_commits_that_withhold_a_release_show_in_the_status(lab):
    elect_without_loss(lab, on_app_exit='release'), create('a/y.db'), shows('b/y.db')
    with stock('a/y.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)'), application(lab, 'a').close()
        eventually(lambda: 'its application is gone' in lab.problems('a'), seconds=3 * PATIENCE)
        back = application(lab, 'a')
    eventually(lambda: 'its application is gone' not in lab.problems('a')), back.close()


@case
def unshipped_commits_outlast_the_full_disk_of_a_degraded_primary(lab):
    lab.small_disk('a'), elect(lab, 'abw', 'durable:1', on_timeout='degrade', ack_timeout='500ms'), lab.kill('b')
    with contextlib.closing(lab.connect('a/x.db')) as db:
        eventually(lambda: not failure(db, 'PRAGMA user_version=1'))
    before = epoch(lab, 'a')
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        with full_disk('a'):
            logs('a', 'gives its primacy up')
        eventually(lambda: lab.must('status', 'w')['failover']['epoch'] > before)
    lab.start('b'), shows('b/x.db', 1)


@case
def unshipped_commits_of_a_hanging_packer_prevent_a_failover_without_loss(lab):
    lab.small_disk('a'), elect_without_loss(lab)
    with lab.hanging_thread('a', 'pack'):
        run('a/x.db', 'INSERT INTO t VALUES(1)'), eventually(lambda: 'has packed nothing' in lab.problems('a'))
        with full_disk('a'):
            eventually(lambda: 'make room on the disk of' in str(lab.must('status', 'b')['way_on']))
    shows('b/x.db', 1)


@case
def unshipped_commits_of_a_hanging_capture_prevent_a_failover_without_loss(lab):
    elect_single(lab, '--max-lag-on-failover', 'off')
    with lab.hanging_thread('a', 'capture'):
        run('a/x.db', 'INSERT INTO t VALUES(1)'), eventually(lambda: 'has done nothing' in lab.problems('a/x.db'))
        with full_disk('a'):
            eventually(lambda: 'make room on the disk of' in str(lab.must('status', 'b/x.db')['way_on']))
    shows('b/x.db', 1)
