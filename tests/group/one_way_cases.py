"""A firewall lets one node dial another, but not the other way round."""
from groups import *
from member_cases import way_on
from network_cases import cluster_on_networks
from voter_cases import voters
from witness_cases import notices, takes_writes


def elect_on_networks(lab, nodes, later=''):
    lab.own_networks = lambda first, own=lab.own_networks: own(first + later)
    cluster_on_networks(lab, nodes, *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, node) == len(nodes) for node in nodes))
    takes_writes(lab, 'a')


def block(lab, node, other, verb='add'):
    lab.ip(node, f'rule {verb} to 10.0.0.{ord(other)} ipproto tcp dport 7400 blackhole')


def replaces_dead_voter(lab, nodes, new):
    elect_on_networks(lab, nodes, new), lab.kill(nodes[-1]), block(lab, new, 'a'), lab.start(new), lab.add('a', new)
    notices(lab, 'a', new + ' has not reached this node'), takes_writes(lab, 'a')
    block(lab, new, 'a', 'del'), eventually(lambda: voters(lab, 'b') == 4), takes_writes(lab, lab.leader())


@case
def a_new_witness_gets_no_needed_vote_until_it_reaches_the_primary(lab):
    replaces_dead_voter(lab, 'abw', 'v')


@case
def a_new_replica_gets_no_needed_vote_until_it_reaches_the_primary(lab):
    replaces_dead_voter(lab, 'abc', 'd')


@case
def a_witness_that_cannot_dial_the_replica_is_named_before_and_after_the_failover(lab):
    elect_on_networks(lab, 'abw'), block(lab, 'w', 'b'), lab.kill('w'), lab.start('w')
    eventually(lambda: 'w does not reach b' in str(lab.tanist('doctor', 'a')))
    lab.kill('a'), way_on(lab, 'b', 'w does not reach b')


@case
def members_without_keys_found_no_voters_at_a_host_name(lab):
    create('a/x.db'), lab.cluster('abw'), lab.stop('a')
    lab.set('a', advertise='tcp://a.test:7400'), lab.start('a', *AUTOMATIC)
    eventually(lambda: 'needs keys' in str(lab.must('status', 'a'))), insert(lab.waiting('a/x.db'), 1)


@case
def a_replica_that_lacks_the_token_and_cannot_dial_the_primary_follows(lab):
    elect_on_networks(lab, 'abw'), block(lab, 'b', 'a'), lab.kill('b'), os.remove('b/.group-tanist/token'), lab.start('b')
    takes_writes(lab, 'a')


@case
def an_elected_replica_that_cannot_dial_the_former_primary_gives_way(lab):
    elect_on_networks(lab, 'abw'), block(lab, 'b', 'a'), lab.kill('a')
    eventually(lambda: 'elected, and opens when' in str(lab.must('status', 'b'))), lab.start('a')
    takes_writes(lab, 'a'), become_equal('a', 'b')
