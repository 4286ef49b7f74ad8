"""Links that only a change of the primary would try."""
from groups import *
from network_cases import close_port_of_primary, cluster_on_networks
from voter_cases import voters
from witness_cases import takes_writes


def link_findings(lab):
    return [one for one in lab.tanist('doctor', 'a')['findings'] if one['check'] == 'links']


def restart(lab, node):
    """Its probes begin anew."""
    lab.kill(node), lab.start(node)


@case
def the_doctor_fails_if_the_replica_does_not_reach_the_witness(lab):
    cluster_on_networks(lab, 'abw', *AUTOMATIC), eventually(lambda: voters(lab, 'b') == 3)
    with lab.cut_link('b', 'w'):
        restart(lab, 'b')
        assert [one['level'] for one in eventually(lambda: link_findings(lab))] == ['fail']
    eventually(lambda: not link_findings(lab))


@case
def a_switchover_warns_of_a_replica_that_the_successor_does_not_reach(lab):
    cluster_on_networks(lab, 'abc', ack='durable:1'), lab.ip('b', f'route add unreachable 10.0.0.{ord("c")}'), restart(lab, 'b')
    eventually(lambda: 'does not reach c' in lab.tanist('switchover', 'a', '--to', 'b', '--dry-run').get('warning', ''))


@case
def a_primary_behind_a_closed_port_hands_over_to_replicas_that_suffice(lab):
    cluster_on_networks(lab, 'abc', ack='durable:1'), close_port_of_primary(lab), restart(lab, 'b'), restart(lab, 'c')
    eventually(lambda: len(link_findings(lab)) == 2), lab.stop('a')
    assert 'primary' in [lab.must('status', node)['role'] for node in 'bc']
    lab.start('a'), eventually(lambda: 'does not reach this node' in str(lab.must('status', 'a')['way_on']))


@case
def a_primary_behind_a_closed_port_founds_no_voters(lab):
    own_networks = lab.own_networks
    lab.own_networks = lambda nodes: (own_networks(nodes), close_port_of_primary(lab))
    cluster_on_networks(lab, 'abc', *AUTOMATIC)
    eventually(lambda: 'does not reach this node' in str(lab.must('status', 'a')))
    close_port_of_primary(lab, 'del'), takes_writes(lab, 'a')


@case
def a_restart_hands_no_role_to_a_replica_that_would_reach_no_other(lab):
    cluster_on_networks(lab, 'abc'), close_port_of_primary(lab), lab.kill('c'), restart(lab, 'b'), lab.streams('a'), lab.stop('a')
    assert lab.must('status', 'b')['role'] == 'replica'


@case
def a_switchover_prefers_the_replica_that_reaches_the_witnesses(lab):
    cluster_on_networks(lab, 'abcvw', *AUTOMATIC), eventually(lambda: voters(lab, 'b') == 5)
    lab.ip('b', *(f'route add unreachable 10.0.0.{ord(node)}' for node in 'vw')), restart(lab, 'b'), eventually(lambda: link_findings(lab))
    assert lab.must('switchover', 'a', '--dry-run')['to'] == 'c'


@case
def one_replica_of_four_that_dials_nobody_prevents_no_founding(lab):
    own_networks = lab.own_networks
    lab.own_networks = lambda nodes: (own_networks(nodes), lab.ip('c', 'rule add ipproto tcp dport 7400 blackhole'))
    cluster_on_networks(lab, 'abcde', *AUTOMATIC), takes_writes(lab, 'a')
    assert {one['level'] for one in eventually(lambda: link_findings(lab))} == {'warn'}


@case
def witnesses_make_up_for_a_replica_that_dials_nobody_and_may_not_lead(lab):
    own_networks, start = lab.own_networks, lab.start
    lab.own_networks = lambda nodes: (own_networks(nodes), lab.ip('c', 'rule add ipproto tcp dport 7400 blackhole'))
    lab.start = lambda node: start(node, *['--nofailover', 'true'] * (node == 'c'))
    cluster_on_networks(lab, 'abcvw', *AUTOMATIC), takes_writes(lab, 'a')
