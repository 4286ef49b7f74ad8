"""A member follows, and has no vote yet. Or a removed member still has its vote."""
from groups import *
from member_cases import keyed_cluster, way_on
from network_cases import cluster_on_networks
from voter_cases import commit_in, elect, voters
from witness_cases import follow_advice, takes_writes


def add_in_pause(lab, nodes, new):
    """Returns the voters, the leader first."""
    nodes = elect(lab, nodes, 'durable:1')
    lab.must('pause', nodes[0]), lab.start(new), lab.add(nodes[0], new), lab.streams(nodes[0], sum(not role_of(node) for node in nodes))
    return nodes


def follow_advice_of(lab, node):
    lab.must(*way_on(lab, node, 'tanist promote')['command'].split()[1:], '--yes')


def leave_a_commit_on_the_new_member(lab):
    a, b, c = add_in_pause(lab, 'abc', 'd')
    lab.kill(b)
    assert not commit_in(lab, a, '1min')
    shows('d/x.db', 1), lab.kill(a, c), lab.start(b)
    return b


@case
def force_counts_on_no_replica_without_a_vote(lab):
    a, *_ = add_in_pause(lab, 'abw', 'c')
    lab.kill(a), follow_advice(lab, 'ab'.replace(a, ''))


@case
def the_way_on_keeps_a_commit_that_only_a_member_without_a_vote_has(lab):
    way_on(lab, 'd', 'tanist status ' + lab.folder + '/' + (b := leave_a_commit_on_the_new_member(lab)))
    assert way_on(lab, b, 'forget-voters')['on'] == 'd'
    lab.options = ()
    lab.stop('d'), lab.must('members', 'forget-voters', 'd'), lab.start('d')
    lab.must(*way_on(lab, 'd', '--force')['command'].split()[1:], '--yes'), insert(lab.connect('d/x.db'), 2)
    assert way_on(lab, b, 'leads without voters')['on'] == b and values('d/x.db') == [1, 2]


@case
def force_may_pass_over_a_member_without_a_vote(lab):
    way_on(lab, b := leave_a_commit_on_the_new_member(lab), 'forget-voters')
    assert 'no vote yet' in str(lab.must('promote', b, '--dry-run')['plan']['unsafe'])
    lab.must('promote', b, '--force', '--accept-loss', '--assert-fenced', 'none', '--degrade', '--yes'), takes_writes(lab, b)


@case
def a_member_without_a_vote_names_a_way_on_if_all_voters_are_lost(lab):
    lab.kill(*add_in_pause(lab, 'abw', 'c'))
    assert way_on(lab, 'c', 'forget-voters')['on'] == 'c'


@case
def a_member_without_a_vote_is_no_trusted_log(lab):
    a, b, c, _ = (node for node in add_in_pause(lab, 'abcew', 'd') if not role_of(node))
    lab.kill(a, c), way_on(lab, b, '--force')
    assert 'only 2 of 4 data members' in str(lab.must('promote', b, '--dry-run')['plan']['unsafe'])


@case
def the_primary_names_the_dead_voter_that_keeps_its_replacement_from_a_vote(lab):
    a, b = elect(lab, 'abw', 'async').replace('w', '')
    lab.kill(b), lab.start('c'), lab.add(a, 'c'), lab.streams(a), (db := lab.waiting(a + '/x.db', timeout='1s'))
    assert failure(db, 'INSERT INTO t VALUES(1)')
    lab.must(*way_on(lab, a, 'members remove')['command'].split()[1:]), eventually(lambda: not failure(db, 'INSERT INTO t VALUES(2)'))


@case
def members_without_a_vote_agree_on_the_one_with_most_history(lab):
    nodes = add_in_pause(lab, 'abw', 'c')
    lab.start('d'), lab.add(nodes[0], 'd'), lab.streams(nodes[0], 3), lab.kill('c'), commit_in(lab, nodes[0], '1min')
    shows('d/x.db', 1), lab.kill(*nodes), lab.start('c')
    assert way_on(lab, 'c', 'forget-voters')['on'] == 'd'


@case
def the_way_on_counts_a_removed_member_that_still_votes(lab):
    a, b, c = elect(lab, 'abcw', 'durable:1').replace('w', '')
    lab.must('pause', a), lab.must('members', 'remove', a, lab.endpoint('w')), lab.kill(a), follow_advice_of(lab, b)


@case
def the_way_on_forces_a_removed_voter_that_has_the_only_copy(lab):
    a, b, c = (node for node in elect(lab, 'abcvw', 'durable:1') if not role_of(node))
    lab.must('pause', a), lab.kill(b), commit_in(lab, a, '1min'), lab.must('members', 'remove', a, lab.endpoint(c))
    lab.kill(a), lab.start(b), follow_advice_of(lab, b), shows(b + '/x.db', 1)


def cut_b_from_c(lab):
    """Only the founder has ack=durable:2. The node d has a network, too."""
    lab.own_networks = lambda nodes, own=lab.own_networks: own(nodes + 'd')
    cluster_on_networks(lab, 'abc', *AUTOMATIC, ack='durable:2'), eventually(lambda: voters(lab, 'b') == 3), takes_writes(lab, 'a')
    lab.must('pause', 'a'), lab.ip('b', 'route add unreachable 10.0.0.99'), lab.kill('b'), lab.start('b'), lab.streams('a', 2)


def refuses_switchover(lab):
    eventually(lambda: 'does not reach c' in str(lab.tanist('switchover', 'a', '--to', 'b', '--dry-run').get('error')))


@case
def no_switchover_goes_to_a_voter_that_reaches_fewer_replicas_than_the_voters_need(lab):
    cut_b_from_c(lab), refuses_switchover(lab)


@case
def a_switchover_counts_on_no_member_without_a_vote(lab):
    cut_b_from_c(lab), lab.start('d'), lab.add('a', 'd'), lab.streams('a', 3), refuses_switchover(lab)


@case
def a_member_without_a_vote_that_was_removed_does_not_take_the_voters_for_lost(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC), eventually(lambda: all(voters(lab, node) == 3 for node in 'abc'))
    lab.must('pause', a := lab.leader()), lab.start('d'), lab.add(a, 'd'), lab.streams(a, 3), lab.kill('d')
    lab.must('members', 'remove', a, 'd'), lab.start('d'), way_on(lab, 'd', 'whether this node was removed')


@case
def a_removed_voter_is_told_to_run_until_it_has_lost_its_vote(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC), eventually(lambda: all(voters(lab, node) == 3 for node in 'abc'))
    gone = 'b' if (leader := lab.leader()) == 'c' else 'c'
    lab.must('members', 'remove', leader, gone), eventually(lambda: 'among its voters, stop it' in lab.problems(gone))
