"""A member is removed while it runs."""
import shutil

from groups import *
from member_cases import keyed_cluster, switch_over, use_invitations
from unlisted_cases import A, B, C, add_third, end, set_up
from voter_cases import elect, voters


def is_removed(lab, target):
    return 'removed' in lab.must('status', target)['problems']


def is_not_promoted(lab, *options):
    assert 'not_told' not in lab.must('members', 'remove', A, 'b')
    lab.kill('b'), lab.serve('b', '--db', B, *options)
    assert 'was removed' in lab.tanist('promote', B, '--yes')['error']['message'] and not lab.must('status', B).get('way_on')


@case
def a_removed_replica_is_not_promoted_beside_its_primary(lab):
    set_up(lab), is_not_promoted(lab)


@case
def a_replica_with_a_key_hears_of_its_removal_while_no_engine_runs(lab):
    use_invitations(lab), end(set_up(lab, '--curve', 'true')), is_not_promoted(lab, '--curve', 'true')


@case
def a_removed_replica_that_is_added_again_can_be_promoted(lab):
    set_up(lab), lab.must('members', 'remove', A, 'b'), lab.add(A, 'b'), eventually(lambda: not is_removed(lab, B))
    lab.must('fence', A), lab.must('promote', B, '--yes')


@case
def a_forced_promotion_ends_a_removal(lab):
    end(set_up(lab)), lab.must('members', 'remove', A, 'b')
    lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'), eventually(lambda: not is_removed(lab, B))


@case
def a_removal_says_that_a_stopped_node_was_not_told(lab):
    set_up(lab), lab.stop('b')
    assert lab.must('members', 'remove', A, 'b')['not_told']


@case
def removed_voters_know_it_until_they_are_added_again(lab):
    create('a/x.db'), lab.cluster('abcw', *AUTOMATIC)
    eventually(lambda: len((lab.must('status', 'w')['failover'] or {}).get('voters', [])) == 4)
    for node in 'cw':
        lab.must('members', 'remove', lab.leader(), node)
        assert is_removed(lab, node)
        lab.add(lab.leader(), node), eventually(lambda: not is_removed(lab, node))


@case
def a_replica_of_a_busy_primary_hears_of_each_removal(lab):
    set_up(lab), beside(write_until_refused, lambda: stock(A))
    for _ in range(8):
        assert 'not_told' not in lab.must('members', 'remove', A, 'b') and is_removed(lab, B)
        lab.add(A, 'b'), eventually(lambda: not is_removed(lab, B))
    lab.must('fence', A)


@case
def a_primary_with_a_restored_member_list_ends_a_removal(lab):
    end(set_up(lab)), shutil.copy(A + '-tanist/members', 'members'), lab.must('members', 'remove', A, 'b')
    shutil.copy('members', A + '-tanist/members'), lab.spawn([lab.build + '/tanistd', '--db', A], 'a.log')
    eventually(lambda: not is_removed(lab, B))


def needs_force(lab, target):
    assert 'may have been removed' in lab.tanist('promote', target, '--yes')['error']['message']
    assert '--force' in eventually(lambda: lab.must('status', target).get('way_on'))['command']


@case
def a_replica_that_was_down_at_its_removal_is_not_promoted(lab):
    set_up(lab), lab.stop('b'), lab.must('members', 'remove', A, 'b'), lab.serve('b', '--db', B), needs_force(lab, B)


@case
def a_replica_that_was_down_at_its_removal_is_not_promoted_by_a_removed_one(lab):
    set_up(lab), add_third(lab), lab.stop('b'), lab.must('members', 'remove', A, 'c'), lab.must('members', 'remove', A, 'b')
    lab.serve('b', '--db', B), needs_force(lab, B)


@case
def replicas_that_were_down_at_their_removal_do_not_outvote_a_primary_that_shuts_them_out(lab):
    use_invitations(lab), create('a/x.db'), lab.cluster('abc', '--curve', 'true')
    eventually(lambda: all(len(lab.must('status', node)['members']) == 3 for node in 'bc')), lab.kill('b', 'c')
    for node in 'bc':
        lab.must('members', 'remove', 'a', node)
    lab.start('b'), lab.start('c'), needs_force(lab, 'b')


@case
def a_restarted_replica_is_promoted_if_another_has_heard_the_primary(lab):
    engine = set_up(lab)
    add_third(lab), eventually(lambda: len(lab.must('status', B)['members']) == 3), end(engine)
    lab.stop('b'), lab.serve('b', '--db', B), lab.must('promote', B, '--yes')


def elections(lab, node):
    return lab.must('status', node)['failover'] or {}


@case
def a_removed_voter_helps_to_elect_a_member_with_a_lower_priority(lab):
    elect(lab, 'abc', 'durable:2', on_timeout='degrade'), lab.stop('c'), lab.start('c', '--priority', '200')
    eventually(lambda: any(one['priority'] == 200 for one in elections(lab, 'b').get('voters', ())))
    lab.streams(lab.leader(), 2), lab.must('members', 'remove', 'a', 'c'), lab.kill('a')
    assert lab.leader() == 'b' and is_removed(lab, 'c') and not lab.must('status', 'b')['alarm']


@case
def a_removed_voter_does_not_replace_a_member_that_may_not_lead(lab):
    elect(lab, 'abc', 'durable:2'), lab.stop('b'), lab.start('b', '--nofailover', 'true')
    eventually(lambda: any(one['nofailover'] for one in elections(lab, 'c').get('voters', ())))
    lab.streams(lab.leader(), 2), lab.must('members', 'remove', 'a', 'c'), lab.kill('a')
    eventually(lambda: 'a removed voter gets no vote' in open('b.log').read())
    assert not elections(lab, 'c')['holder']['self']


def is_elected_with_alarms(lab, removed_node, other):
    assert lab.leader() == removed_node and values(removed_node + '/x.db') == [1]
    eventually(lambda: all('undoes its removal' in str(lab.must('status', node).get('alarm')) for node in (removed_node, other)))


@case
def a_removed_voter_is_elected_if_only_a_witness_is_left(lab):
    elect(lab, 'abw', 'durable:1', on_timeout='degrade'), insert(lab.connect('a/x.db'), 1), lab.must('members', 'remove', 'a', 'b')
    lab.kill('a'), is_elected_with_alarms(lab, 'b', 'w')


@case
def a_removed_voter_is_elected_if_it_alone_has_a_confirmed_commit(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('b'), insert(lab.connect('a/x.db'), 1), lab.must('members', 'remove', 'a', 'c', '--force')
    lab.kill('a', 'c'), lab.start('b'), os.rename('a/.group-tanist/members', 'b/.group-tanist/members')  # as if b only lagged
    eventually(lambda: elections(lab, 'b').get('leaderless')), lab.start('c'), is_elected_with_alarms(lab, 'c', 'b'), shows('b/x.db', 1)


@case
def a_removal_names_a_voting_witness_that_has_not_heard_of_it(lab):
    elect(lab, 'abcvw', 'durable:1'), lab.kill('w')
    assert lab.must('members', 'remove', 'a', 'c')['not_taken_by'] == lab.endpoint('w')


@case
def a_voter_with_a_key_is_not_cut_off_while_the_election_needs_it(lab):
    keyed_cluster(lab, 'abcde', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, node) == 5 for node in 'abcde'))
    a, b, c, *_ = 'bcde'.replace(old := lab.leader(), '')
    switch_over(lab, old, a), lab.kill(c)
    assert 'too few voters answer' in lab.tanist('members', 'remove', a, b)['error']['message']
    lab.must('members', 'remove', a, c), eventually(lambda: voters(lab, a) == 4)


@case
def a_voter_with_a_key_is_removed_if_elections_need_all_and_all_answer(lab):
    keyed_cluster(lab, 'abcd', *AUTOMATIC, max_lag_on_failover='off'), eventually(lambda: all(voters(lab, node) == 4 for node in 'abcd'))
    lab.streams(a := lab.leader(), 3), lab.must('members', 'remove', a, 'c' if a == 'd' else 'd')
