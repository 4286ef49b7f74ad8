"""Each change of the voters needs an election. A change after which that election must fail is not made."""
import shlex
import shutil

from groups import *
from member_cases import keyed_cluster, switch_over, way_on
from voter_cases import commit_in, elect, voters


def notices(lab, node, words):
    eventually(lambda: words in (lab.must('status', node).get('notice') or ''))


def found_other_cluster(lab, nodes, *options):
    own = lab.options
    os.mkdir(nodes[0]), create(nodes[0] + '/x.db'), lab.cluster(nodes, *options)
    lab.options = own


def adds_without_a_vote(lab, start, reason):
    a, _, c = elect(lab, 'abc', 'durable:1')
    start(), lab.kill(c), lab.add(a, 'd'), notices(lab, a, reason)
    assert voters(lab, a) == 3 and not commit_in(lab, a, '60s')
    return a


@case
def a_replica_of_another_cluster_gets_a_vote_only_with_a_new_directory(lab):
    a = adds_without_a_vote(lab, lambda: (found_other_cluster(lab, 'ed'), lab.kill('e')), 'another cluster')
    lab.kill('d'), shutil.rmtree('d'), lab.start('d'), eventually(lambda: voters(lab, a) == 4)


@case
def the_daemon_of_a_single_database_gets_no_vote_in_a_group(lab):
    adds_without_a_vote(lab, lambda: (os.mkdir('d'), lab.serve('d', '--db', 'd/x.db')), 'does not follow: ')


@case
def another_primary_gets_no_vote(lab):
    adds_without_a_vote(lab, lambda: (os.mkdir('d'), lab.must('init', 'd'), lab.start('d')), 'not changed yet')


@case
def the_witness_of_another_cluster_gets_no_vote(lab):
    a = elect(lab, 'abc', 'durable:1')[0]
    found_other_cluster(lab, 'dew', *AUTOMATIC), eventually(lambda: voters(lab, 'w') == 3)
    lab.add(a, 'w'), notices(lab, a, 'another cluster')
    assert voters(lab, a) == 3


@case
def a_member_that_has_forgotten_its_voters_votes_in_the_election_that_needs_it(lab):
    a, _, c, d = elect(lab, 'abcd', 'durable:1')
    lab.must('members', 'remove', a, lab.endpoint(d)), eventually(lambda: voters(lab, a) == 3), lab.leader()
    lab.stop(d), lab.must('members', 'forget-voters', d), lab.start(d), lab.kill(c), lab.add(a, d)
    eventually(lambda: voters(lab, a) == 4), eventually(lambda: not commit_in(lab, a, '2s'))


@case
def a_move_of_a_dead_member_waits_until_an_election_can_follow(lab):
    a, b, c = elect(lab, 'abc', 'async', max_lag_on_failover='off')
    lab.kill(c), [lab.must('members', 'move', node, lab.endpoint(c), lab.endpoint('z')) for node in (a, b)]
    notices(lab, a, 'a new address needs an election')
    assert not commit_in(lab, a, '60s')
    lab.serve('z', '--db', c + '/'), eventually(lambda: not commit_in(lab, a, '2s') and len(values(c + '/x.db')) > 1)


@case
def a_leader_moves_no_running_member_to_a_wrong_address(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    for node in a, b:
        assert 'start it there first' in str(lab.tanist('members', 'move', a, lab.endpoint(node), lab.endpoint('z')).get('error'))
    lab.stop(b), lab.must('members', 'move', a, lab.endpoint(b), lab.endpoint('z'))


@case
def a_stranger_at_a_new_address_is_not_taken_for_the_moved_voter(lab):
    a, _, c = elect(lab, 'abc', 'async', max_lag_on_failover='off')
    found_other_cluster(lab, 'dew', *AUTOMATIC), eventually(lambda: voters(lab, 'w') == 3), lab.kill(c)
    lab.must('members', 'move', a, lab.endpoint(c), lab.endpoint('w')), notices(lab, a, 'not changed yet')
    assert not commit_in(lab, a, '60s')


def returns_without(lab, remove):
    a, _, c, d = elect(lab, 'abcd', 'durable:1')
    lab.must('members', 'remove', a, lab.endpoint(d)), eventually(lambda: voters(lab, a) == 3), lab.leader()
    lab.stop(d), remove(d + '/.group-tanist'), lab.start(d), lab.kill(c), lab.add(a, d), notices(lab, a, 'has lost its ballot or records')
    assert voters(lab, a) == 3 and not commit_in(lab, a, '60s')
    lab.start(c), eventually(lambda: voters(lab, a) == 4), lab.leader()


@case
def a_former_voter_without_its_ballot_gets_no_vote_that_the_election_needs(lab):
    returns_without(lab, lambda state: os.remove(state + '/ballot'))


@case
def a_former_voter_without_its_log_gets_no_vote_that_the_election_needs(lab):
    returns_without(lab, lambda state: shutil.rmtree(state + '/log'))


def adds_witness_beside_dead_voter(lab, spoil, reason):
    a, _, c = elect(lab, 'abc', 'durable:1')
    lab.start('w'), lab.stop('w'), spoil(), lab.start('w'), lab.kill(c), lab.add(a, 'w'), notices(lab, a, reason)
    assert voters(lab, a) == 3 and not commit_in(lab, a, '60s')
    return a, c


@case
def a_witness_that_has_forgotten_its_voters_gets_no_vote_that_the_election_needs(lab):
    a, c = adds_witness_beside_dead_voter(lab, lambda: lab.must('members', 'forget-voters', 'w'), 'has run forget-voters')
    lab.start(c), eventually(lambda: voters(lab, a) == voters(lab, 'w') == 4), lab.leader()


@case
def a_node_that_cannot_store_a_promise_gets_no_vote_that_the_election_needs(lab):
    a, _ = adds_witness_beside_dead_voter(lab, lambda: os.mkdir('w/.group-tanist/promise'), 'could not store its vote')
    os.rmdir('w/.group-tanist/promise'), eventually(lambda: voters(lab, a) == voters(lab, 'w') == 4), lab.leader()


@case
def a_former_voter_without_its_ballot_gets_a_vote_if_the_others_can_elect(lab):
    a, _, _, d = elect(lab, 'abcdw', 'durable:1').replace('w', '')
    lab.must('members', 'remove', a, lab.endpoint(d)), eventually(lambda: voters(lab, a) == 4), lab.leader()
    lab.stop(d), os.remove(d + '/.group-tanist/ballot'), lab.start(d), lab.kill('w'), lab.add(a, d)
    eventually(lambda: voters(lab, a) == 5), eventually(lambda: not commit_in(lab, a, '2s'))


@case
def no_voters_are_founded_while_a_member_cannot_store_a_promise(lab):
    create('a/x.db'), lab.cluster(ack='durable:1'), os.mkdir('b/.group-tanist/promise'), lab.kill('a'), lab.start('a', *AUTOMATIC)
    eventually(lambda: 'could not store its vote' in str(lab.must('status', 'a')))
    assert not commit_in(lab, 'a', '60s')
    os.rmdir('b/.group-tanist/promise'), eventually(lambda: voters(lab, 'a') == 2), lab.leader()


@case
def a_voter_that_returns_with_an_old_pause_stops_no_writes(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.must('pause', a), eventually(lambda: all(lab.must('status', n)['failover']['policy']['paused'] for n in (b, c))), lab.kill(a, c)
    lab.must('promote', b, '--force', '--accept-loss', '--assert-fenced', lab.endpoint(a), '--degrade', '--yes')
    eventually(lambda: 'error' not in lab.tanist('resume', b)), lab.start(c), eventually(lambda: voters(lab, b) == 2)
    eventually(lambda: not commit_in(lab, b, '2s') and values(c + '/x.db'))
    assert not lab.must('status', b)['failover']['policy']['paused']


@case
def the_removal_of_one_of_two_voters_names_its_cause(lab):
    a, b = elect(lab, 'ab', 'async')
    assert 'the last voter has no majority' in str(lab.tanist('members', 'remove', a, lab.endpoint(b)))


@case
def a_paused_group_elects_the_last_leader_beside_a_voter_that_has_missed_it(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.must('pause', a), eventually(lambda: lab.must('status', c)['failover']['policy']['paused']), lab.stop(c)
    switch_over(lab, a, b), lab.kill(a, b), lab.start(b), lab.start(c)
    assert lab.leader() == b and lab.must('status', b)['failover']['policy']['paused']


@case
def one_of_two_voters_is_removed_right_after_its_successor_was_added(lab):
    a, b = elect(lab, 'ab', 'async')
    lab.start('c'), lab.add(a, 'c'), lab.must('members', 'remove', a, lab.endpoint(b))


@case
def a_witness_that_has_missed_a_move_is_told_to_repeat_it(lab):
    a, b, w = elect(lab, 'abw', 'async')
    lab.stop(w), lab.stop(b), lab.serve('z', '--db', b + '/')
    [lab.must('members', 'move', node, lab.endpoint(b), lab.endpoint('z')) for node in (b, a)]
    eventually(lambda: not commit_in(lab, a, '2s')), lab.streams(a), lab.kill(a), lab.start(w), way_on(lab, w, 'members move')
    lab.must(*shlex.split(way_on(lab, b, 'looks for this node at')['command'])[1:]), eventually(lambda: not commit_in(lab, b, '2s'))


@case
def a_voter_that_lacks_the_key_of_a_new_one_is_not_told_to_force(lab):
    keyed_cluster(lab, 'abcw', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, n) == 4 for n in 'abcw'))
    lab.stop('c'), lab.start('d'), lab.add('a', 'd'), eventually(lambda: voters(lab, 'w') == 5 and not commit_in(lab, 'a', '2s'))
    lab.must('members', 'remove', 'a', 'b'), eventually(lambda: voters(lab, 'w') == 4 and not commit_in(lab, 'a', '2s'))
    lab.kill('a', 'b'), lab.start('c'), way_on(lab, 'c', 'cp members'), lab.stop('c')
    shutil.copy('w/.group-tanist/members', 'c/.group-tanist/members'), lab.start('c')
    assert values(lab.leader() + '/x.db') == values('a/x.db')
