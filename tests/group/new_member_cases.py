"""A member follows, and has no vote yet."""
from groups import *
from member_cases import way_on
from voter_cases import commit_in, elect
from witness_cases import follow_advice, takes_writes


def add_in_pause(lab, nodes, new):
    """Returns the voters, the leader first."""
    nodes = elect(lab, nodes, 'durable:1')
    lab.must('pause', nodes[0]), lab.start(new), lab.add(nodes[0], new), lab.streams(nodes[0], sum(not role_of(node) for node in nodes))
    return nodes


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
