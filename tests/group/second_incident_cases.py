"""What one failover or replacement leaves behind meets the next."""
import shutil

from groups import *
from member_cases import keyed_cluster
from voter_cases import commit_in, restart_with, voters
from witness_cases import failover, follow_advice, takes_writes


def three_voters(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3), takes_writes(lab, 'a')


@case
def a_primary_of_the_removed_voters_steps_down_when_the_forced_one_returns(lab):
    three_voters(lab), restart_with(lab, 'c', ack='durable:1'), lab.kill('a', 'b'), follow_advice(lab, 'c')
    for node in 'de':
        lab.start(node), lab.add('c', node)
    eventually(lambda: voters(lab, 'e') == 3 and failover(lab, 'c').get('automatic_possible'))
    takes_writes(lab, 'c'), lab.streams('c', 2), lab.kill('c'), lab.leader()
    is_open = lambda: [node for node in 'ab' if failover(lab, node).get('gate') == 'open']
    lab.start('a'), lab.start('b'), eventually(is_open), lab.start('c'), eventually(lambda: not is_open())


@case
def a_new_machine_at_a_removed_voters_address_confirms_nothing_without_a_vote(lab):
    three_voters(lab), lab.must('pause', 'a'), lab.kill('c'), lab.must('members', 'remove', 'a', 'c'), shutil.rmtree('c')
    lab.start('c'), lab.add('a', 'c'), lab.streams('a', 2), lab.kill('b')
    assert commit_in(lab, 'a', '1s')
