"""A node loses its log, or forgets its voters. It must not count for what it no longer knows."""
import shutil
import signal
from unittest.mock import patch

from groups import *
from member_cases import keyed_cluster, use_invitations
from set_back_cases import set_back_in_place
from sync_cases import A, B, start
from voter_cases import elect, voters
from witness_cases import failover, takes_writes


def damage_log(node):
    with open(min(glob.glob(node + '/.group-tanist/log/*.log')), 'r+b') as file:
        file.seek(16), file.write(b'\xff' * 8)


@contextlib.contextmanager
def silent(lab, *nodes):
    [lab.nodes[node].send_signal(signal.SIGSTOP) for node in nodes]
    yield
    [lab.nodes[node].send_signal(signal.SIGCONT) for node in nodes]


@case
def a_log_that_is_set_aside_at_a_demotion_makes_its_voter_suspect(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    eventually(lambda: 'error' not in lab.tanist('switchover', a, '--to', lab.endpoint(b), '--dry-run'))
    lab.stop(c), insert(lab.waiting(a + '/x.db'), 7), damage_log(a)
    with lab.hanging_thread(b, 'vote'):
        beside(lab.tanist, 'switchover', a, '--to', lab.endpoint(b)), eventually(lambda: 'gives its primacy up' in open(a + '.log').read())
    lab.kill(b), eventually(lambda: failover(lab, a).get('suspect'))
    lab.start(c), lab.start(b), shows(c + '/x.db', 7)


@case
def a_repaired_log_makes_no_primary_suspect_later(lab):
    a, b, c = elect(lab, 'abc', 'async')
    takes_writes(lab, a), lab.streams(a, 2), damage_log(a), lab.must('switchover', a, '--to', lab.endpoint(b)), lab.streams(b, 2)
    eventually(lambda: 'error' not in lab.tanist('switchover', b, '--to', lab.endpoint(a))), takes_writes(lab, a)
    before = open(a + '.log').read().count('lost records')
    lab.start('w'), lab.add(a, 'w'), eventually(lambda: voters(lab, a) == 4)
    assert open(a + '.log').read().count('lost records') == before


@case
def a_primary_that_once_lost_its_log_founds_voters_without_suspicion(lab):
    create('a/x.db'), lab.cluster('ab'), insert(lab.waiting('a/x.db'), 1), lab.stop('b'), shutil.rmtree('b/.group-tanist/log')
    lab.set('b', ack='durable:1'), lab.start('b', *AUTOMATIC), eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', lab.endpoint('b')))
    eventually(lambda: voters(lab, 'b') == 2), takes_writes(lab, 'b')
    assert 'it decides nothing' not in open('b.log').read()


@case
def no_manual_promotion_counts_a_groups_replica_that_has_lost_its_log(lab):
    create('a/x.db'), lab.cluster('abc', ack='durable:1'), insert(lab.waiting('a/x.db', 'applied:2'), 1), lab.stop('c')
    insert(lab.waiting('a/x.db'), 2), lab.kill('a', 'b'), shutil.rmtree('b/.group-tanist/log'), lab.start('b'), lab.start('c')
    assert 'error' in lab.tanist('promote', 'c', '--yes', '--degrade')


def forget_voters_after_a_failover(lab, boots=True):
    """Returns the successor of a, and the third node. Both run."""
    lab.own_machine('a')
    if elect(lab, 'abc', 'durable:1')[0] != 'a':
        raise Skipped('the founder has lost its lead')
    lab.streams('a', 2), subprocess.run(['sync', '-f', 'a']), (lab.cut_power if boots else lab.kill)('a')
    c = 'bc'.replace(b := lab.leader(), '')
    lab.stop(c), lab.stop(b), [lab.must('members', 'forget-voters', node) for node in 'abc']
    lab.options = ()
    lab.start(b), lab.start(c), lab.streams(b, 1)
    return b + c


def start_alone(lab, others):
    with silent(lab, *others):
        return lab.spawn_on('a', [lab.build + '/tanistd', '--db', 'a/', '--listen', lab.endpoint('a')], 'a.log').stdout.readline()


@case
def a_former_leader_does_not_boot_into_the_epoch_of_its_successor(lab):
    b, c = forget_voters_after_a_failover(lab)
    assert not start_alone(lab, b + c) and 'may have been elected meanwhile' in open('a.log').read()
    lab.start('a'), insert(lab.connect(b + '/x.db'), 7), shows('a/x.db', 7)


@case
def a_repeated_forget_voters_lets_a_former_leader_start_alone(lab):
    others = forget_voters_after_a_failover(lab)
    lab.must('members', 'forget-voters', 'a')
    assert ' ready' in start_alone(lab, others)


@case
def a_lost_log_is_still_known_after_a_restart_and_to_its_own_node(lab):
    create('a/x.db'), lab.cluster('abc', ack='durable:1'), insert(lab.waiting('a/x.db', 'applied:2'), 1), lab.stop('c')
    lab.stop('b'), lab.start('b', '--apply-delay', '1h'), lab.streams('a', 1), shutil.copytree('b/.group-tanist/log', 'old')
    insert(lab.waiting('a/x.db'), 2), lab.kill('a', 'b'), shutil.rmtree('b/.group-tanist/log'), os.rename('old', 'b/.group-tanist/log')
    lab.start('b', '--apply-delay', '1h'), lab.stop('b'), lab.start('b', '--apply-delay', '1h'), lab.start('c')
    assert all('error' in lab.tanist('promote', node, '--yes', '--degrade') for node in 'cb')
    assert '--accept-loss' in eventually(lambda: lab.must('status', 'b')['way_on'])['command']


def set_back_and_fail_a_promotion(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'old']), lab.start('a')
    insert(db := lab.waiting('a/x.db', 'applied:1'), 2), db.close(), lab.stop('a'), lab.stop('b')
    subprocess.run('find a ! -type d -delete && cp -a old/. a', shell=True, check=True), lab.start('a')
    (db := lab.connect('a/x.db')).executescript('INSERT INTO t VALUES(7); SELECT tanist_position();' * 3), db.close()
    with lab.failing_disk(SYNCS_FAIL='fails'):
        lab.start('b')
    eventually(lambda: lab.must('status', 'a').get('set_back')), os.symlink('/b/*/token*', 'fails')
    assert 'cannot store its vote' in str(lab.tanist('promote', 'b', '--yes'))
    os.remove('fails'), eventually(lambda: lab.must('status', 'a')['role'] == 'replica')


@case
def a_restored_primary_stays_set_back_after_its_vote(lab):
    set_back_and_fail_a_promotion(lab)
    assert 'has lost commits' in lab.tanist('promote', 'a', '--yes')['error']['message']
    lab.stop('a'), lab.start('a'), lab.must('promote', 'b', '--yes'), shows('a/x.db', 1, 2)
    eventually(lambda: 'error' not in lab.tanist('switchover', 'b')), insert(lab.waiting('a/x.db'), 3), shows('b/x.db', 1, 2, 3)


@case
def a_damaged_mark_leaves_its_node_set_back_until_it_has_followed(lab):
    set_back_and_fail_a_promotion(lab), lab.stop('a'), os.truncate('a/.group-tanist/suspect', 5), lab.start('a')
    assert 'has lost commits' in str(lab.tanist('promote', 'a', '--yes'))
    lab.must('promote', 'b', '--yes'), shows('a/x.db', 1, 2), eventually(lambda: 'error' not in lab.tanist('switchover', 'b'))


@case
def a_replica_that_was_set_back_can_be_forced(lab):
    set_back_and_fail_a_promotion(lab), lab.kill('b')
    lab.must('promote', 'a', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('b'), '--yes'), insert(lab.connect('a/x.db'), 8)


@case
def the_way_on_releases_a_hold_before_it_copies_the_last_replica(lab):
    keyed_cluster(lab, 'a', ack='durable:1'), lab.start('b'), lab.add('a', 'b', '--no-lead'), lab.streams('a'), lab.must('hold', 'b')
    insert(lab.waiting('a/x.db'), 2), lab.kill('a')
    assert 'hold --release' in eventually(lambda: lab.must('status', 'b')['way_on'])['command']


@case
def a_failed_forced_promotion_leaves_its_node_set_back(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        set_back_and_fail_a_promotion(lab)
    os.symlink('/a/*/token*', 'fails')
    assert 'error' in lab.tanist('promote', 'a', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('b'), '--yes')
    os.remove('fails'), eventually(lambda: 'error' not in lab.tanist('promote', 'b', '--yes')), shows('a/x.db', 1, 2)


@case
def a_node_that_was_set_back_counts_with_the_first_commit_of_its_successor(lab):
    set_back_and_fail_a_promotion(lab), (mark := open('a/.group-tanist/suspect', 'rb').read())
    lab.must('promote', 'b', '--yes'), insert(lab.waiting('b/x.db'), 3), lab.kill('a', 'b')
    open('a/.group-tanist/suspect', 'wb').write(mark), lab.start('a')  # as if the kill had come before its removal
    assert 'as after a restore' not in str(lab.tanist('promote', 'a', '--dry-run'))


def three_single_nodes(lab, *options_of_c):
    create(A), lab.must('init', A), open(A + '-tanist/tanist.toml', 'a').write('ack = "durable:1"\n')
    with lab.failing_disk(SYNCS_FAIL='fails'):
        start(lab, 'b'), lab.add(A, 'b'), start(lab, 'c'), lab.add(A, 'c', *options_of_c)
    start(lab, 'a'), shows(B), shows('c/x.db')


def fail_a_promotion(lab):
    os.symlink('/b/*/token*', 'fails')
    assert 'error' in lab.tanist('promote', B, '--yes')
    os.remove('fails')


def restore_primary(lab, further_commits=0, options_of_c=()):
    """Its replicas have the row 1, and its directory does not. No daemon runs there."""
    three_single_nodes(lab, *options_of_c), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'old']), start(lab, 'a')
    lab.program(A, "PRAGMA tanist_ack='applied:2'; INSERT INTO t VALUES(1);" + 'INSERT INTO ballast VALUES(1);' * further_commits)
    (program := lab.processes[-1]).kill(), program.wait()
    eventually(lambda: lab.must('status', B)['primary_synced'] == lab.must('status', A)['position']), lab.kill('a')
    subprocess.run('find a ! -type d -delete && cp -a old/. a', shell=True, check=True)


def returns_after_a_failed_promotion(lab):
    fail_a_promotion(lab), start(lab, 'a')
    assert 'error' in lab.tanist('promote', A, '--yes')
    eventually(lambda: 'error' not in lab.tanist('promote', B, '--yes')), shows(A, 1)


@case
def a_primary_that_has_lost_its_wal_does_not_outrank_a_failed_candidate(lab):
    three_single_nodes(lab), lab.program(A, "PRAGMA tanist_ack='applied:2'; INSERT INTO t VALUES(1)"), (program := lab.processes[-1])
    lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal'), returns_after_a_failed_promotion(lab)


@case
def a_restored_primary_does_not_outrank_a_failed_candidate(lab):
    restore_primary(lab), run(A, 'INSERT INTO t VALUES(7)'), returns_after_a_failed_promotion(lab)


def write_alone(lab):
    """The primary's log outgrows those of its replicas, which are stopped."""
    lab.stop('b'), lab.stop('c'), start(lab, 'a'), lab.program(A, "PRAGMA tanist_ack='async';" + 'INSERT INTO t VALUES(7); SELECT tanist_position();' * 9)
    (program := lab.processes[-1]).kill(), program.wait()


@case
def a_restored_primary_with_a_longer_log_does_not_outrank_a_failed_candidate(lab):
    restore_primary(lab), fail_a_promotion(lab), write_alone(lab), lab.stop('a'), [start(lab, node) for node in 'bca']
    lab.must('promote', B, '--yes'), shows(A, 1)


@case
def a_restored_primary_that_was_demoted_while_it_ran_gives_way_at_its_promotion(lab):
    restore_primary(lab), fail_a_promotion(lab), write_alone(lab), start(lab, 'b')
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), start(lab, 'c')
    assert 'as after a restore' in str(lab.tanist('promote', A, '--yes'))
    lab.must('promote', B, '--yes'), shows(A, 1)


@case
def a_member_that_may_not_lead_cannot_make_a_former_primary_count_as_empty(lab):
    with patch.dict(os.environ, TANIST_CURVE='true'):
        use_invitations(lab), restore_primary(lab, options_of_c=['--no-lead']), fail_a_promotion(lab), write_alone(lab), start(lab, 'b')
        eventually(lambda: lab.must('status', A)['role'] == 'replica'), lab.stop('b'), start(lab, 'c')
    assert 'as after a restore' in (refusal := str(lab.tanist('promote', A, '--yes'))) and 'promote that one' not in refusal
    assert 'set_back_in' not in lab.must('status', A)


@case
def the_other_history_of_a_former_primary_blocks_no_longer_candidate(lab):
    restore_primary(lab, 20), fail_a_promotion(lab), write_alone(lab), start(lab, 'b')
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), start(lab, 'c'), lab.must('promote', B, '--yes'), shows(A, 1)


@case
def a_replica_that_has_followed_a_restored_primary_needs_force(lab):
    three_single_nodes(lab), lab.stop('c')
    set_back_in_place(lab, 'a', lambda: (start(lab, 'a'), insert(db := lab.waiting(A), 1), db.close(), lab.stop('a'), lab.stop('b')))
    start(lab, 'c'), start(lab, 'a'), eventually(lambda: lab.must('status', 'c/x.db')['position'] == lab.must('status', A)['position'])
    [insert(lab.waiting(A), 7) for _ in range(9)], lab.kill('a'), start(lab, 'b')
    assert 'has commits that this node lacks' in str(lab.tanist('promote', 'c/x.db', '--yes'))


@case
def a_restored_primary_that_has_booted_does_not_outrank_a_failed_candidate(lab):
    lab.own_machine('a'), restore_primary(lab), subprocess.run(['sync', '-f', 'a']), lab.cut_power('a')
    fail_a_promotion(lab), write_alone(lab), lab.stop('a'), [start(lab, node) for node in 'bca']
    lab.must('promote', B, '--yes'), shows(A, 1)


def start_without_its_log(lab):
    os.symlink('1 open:*/log/*.log', 'call')
    with lab.failing_disk(CALL_FAILS='call'):
        daemon = lab.spawn_on('a', [lab.build + '/tanistd', '--db', A, '--listen', lab.endpoint('a')], 'a.log')
    daemon.stdout.readline(), daemon.terminate(), daemon.wait()


@case
def a_failed_open_of_its_log_does_not_clear_a_restored_primary(lab):
    restore_primary(lab), fail_a_promotion(lab), start_without_its_log(lab), start(lab, 'a')
    assert 'set_back_in' in lab.must('status', A)


@case
def a_superseded_primary_that_could_not_open_its_log_is_fenced_after_a_boot(lab):
    lab.own_machine('a'), restore_primary(lab), fail_a_promotion(lab), start_without_its_log(lab)
    lab.stop('b'), lab.stop('c'), subprocess.run(['sync', '-f', 'a']), lab.cut_power('a'), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced'


@case
def a_start_that_hears_nobody_does_not_clear_a_former_leader(lab):
    others = forget_voters_after_a_failover(lab, boots=False)
    [lab.stop(node) for node in others]
    assert ' ready' in start_alone(lab, '')
    subprocess.run(['sync', '-f', 'a']), lab.cut_power('a')
    assert not start_alone(lab, '')


@case
def a_power_cut_does_not_make_a_primary_set_back(lab):
    lab.own_machine('a')
    three_single_nodes(lab), lab.stop('a')
    with lab.failing_disk(LOG_SYNCS_HANG='hang'):
        start(lab, 'a')
    lab.program(A, 'INSERT INTO t VALUES(0)'), subprocess.run(['sync', '-f', 'a']), open('hang', 'w').close()
    lab.program(A, "PRAGMA tanist_ack='received:2'; INSERT INTO t VALUES(1)"), shows(B, 0, 1), lab.cut_power('a'), os.remove('hang')
    os.symlink('/b/*/token*', 'fails'), lab.tanist('promote', B, '--yes'), os.remove('fails'), start(lab, 'a')
    assert (status := lab.must('status', A))['role'] == 'replica' and 'set_back_in' not in status


def both_say(lab, node, words):
    return all(words in ' '.join(subprocess.run([lab.build + '/tanist', command, node], capture_output=True, text=True).stdout.split())
               for command in ('status', 'doctor'))


@case
def status_and_doctor_say_that_a_replica_is_set_back(lab):
    set_back_and_fail_a_promotion(lab)
    assert both_say(lab, 'a', 'set back: ') and both_say(lab, 'a', 'promote another replica')
    lab.must('promote', 'b', '--yes'), eventually(lambda: 'set back' not in lab.must('status', 'a')['notice'])


@case
def status_and_doctor_say_that_a_replica_is_suspect(lab):
    create('a/x.db', 1), lab.cluster(), lab.kill('a', 'b'), shutil.rmtree('b/.group-tanist/log'), lab.start('b')
    assert both_say(lab, 'b', 'suspect: ')
    lab.start('a'), eventually(lambda: 'suspect' not in lab.must('status', 'b')['notice'])
