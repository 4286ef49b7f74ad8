"""What one failover or replacement leaves behind meets the next."""
import shutil
import signal

from groups import *
from member_cases import keyed_cluster, switch_over
from voter_cases import commit_in, restart_with, voters
from witness_cases import failover, follow_advice, notices, takes_writes


def open_gates(lab, nodes):
    return [node for node in nodes if failover(lab, node).get('gate') == 'open']


def three_voters(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3), takes_writes(lab, 'a')


@case
def a_primary_of_the_removed_voters_steps_down_when_the_forced_one_returns(lab):
    three_voters(lab), restart_with(lab, 'c', ack='durable:1'), lab.kill('a', 'b'), follow_advice(lab, 'c')
    for node in 'de':
        lab.start(node), lab.add('c', node)
    eventually(lambda: voters(lab, 'e') == 3 and failover(lab, 'c').get('automatic_possible'))
    takes_writes(lab, 'c'), lab.streams('c', 2), lab.kill('c'), lab.leader()
    lab.start('a'), lab.start('b'), eventually(lambda: open_gates(lab, 'ab'))
    lab.start('c'), eventually(lambda: not open_gates(lab, 'ab'))


@case
def a_new_machine_at_a_removed_voters_address_confirms_nothing_without_a_vote(lab):
    three_voters(lab), lab.must('pause', 'a'), lab.kill('c'), lab.must('members', 'remove', 'a', 'c'), shutil.rmtree('c')
    lab.start('c'), lab.add('a', 'c'), lab.streams('a', 2), lab.kill('b')
    assert commit_in(lab, 'a', '1s')


@case
def returning_voters_depose_no_forced_primary_that_has_forgotten_them(lab):
    three_voters(lab), lab.kill(*'abc'), lab.must('members', 'forget-voters', 'c'), lab.start('c')
    lab.must('promote', 'c', '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'), eventually(lambda: not commit_in(lab, 'c', '1s'))
    lab.nodes['c'].send_signal(signal.SIGSTOP), lab.start('a'), lab.start('b'), (old := eventually(lambda: open_gates(lab, 'ab'))[0]), lab.nodes['c'].send_signal(signal.SIGCONT)
    eventually(lambda: 'forget-voters' in str(lab.must('status', old)['way_on']))
    assert lab.must('status', 'c')['role'] == 'primary' and not failover(lab, 'c') and not open_gates(lab, 'ab')


@case
def a_primary_names_a_member_that_does_not_know_its_key(lab):
    keyed_cluster(lab, 'abc'), lab.kill('c'), lab.start('d'), lab.add('a', 'd'), lab.streams('a', 2), switch_over(lab, 'a', 'd')
    lab.kill('a', 'b'), lab.start('c'), notices(lab, 'd', 'two primaries may take writes')


def force_without_voters(lab, followers):
    """All five voters die. c and its followers forget them, and c is forced."""
    keyed_cluster(lab, 'abcde', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, node) == 5 for node in 'abcde')), takes_writes(lab, 'a')
    lab.kill(*'abcde'), [(lab.must('members', 'forget-voters', node), lab.start(node)) for node in 'c' + followers]
    lab.must('promote', 'c', '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'), eventually(lambda: not commit_in(lab, 'c', '1s'))


@case
def returning_voters_count_past_no_epoch_that_a_replica_without_voters_names(lab):
    force_without_voters(lab, 'd'), insert(lab.waiting('c/x.db'), 4711), lab.kill('c'), [lab.start(node) for node in 'abe']
    for _ in 'abe':
        way = eventually(lambda: 'forget-voters' in str(way := lab.must('status', 'd')['way_on']) and way)
        lab.stop(old := way['command'][-1]), lab.must('members', 'forget-voters', old), lab.start(old)
    lab.must('promote', 'd', '--yes'), eventually(lambda: 4711 in values('a/x.db'))


@case
def a_member_that_is_added_again_brings_no_forgotten_voters_back(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC), takes_writes(lab, 'a'), lab.start('d'), lab.add('a', 'd'), eventually(lambda: voters(lab, 'c') == 4)
    takes_writes(lab, 'a'), lab.streams('a', 3), (old := failover(lab, 'c')['config']), lab.kill(*'abcd')
    [lab.must('members', 'forget-voters', node) for node in 'abd'], [lab.start(node) for node in 'abd'], lab.must('members', 'remove', 'a', 'c')
    eventually(lambda: voters(lab, 'b') == 3)
    assert [*map(int, failover(lab, 'b')['config'].split('.'))] > [*map(int, old.split('.'))]
