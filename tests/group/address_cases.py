"""A member is not at the address that the list has. Failover is manual."""
import shlex
import socket

from groups import *
from member_cases import keyed_cluster, switch_over, way_on


def lead_at_wrong_address(lab):
    keyed_cluster(lab), lab.kill('a'), lab.set('a', advertise=lab.endpoint('d')), lab.start('a')
    lab.streams('a', 2), eventually(lambda: lab.endpoint('d') in open('c/.group-tanist/members').read())


@case
def a_primary_that_is_heard_and_cannot_be_asked_prevents_a_plain_promotion(lab):
    lead_at_wrong_address(lab)
    assert 'the primary lives' in str(lab.tanist('promote', 'c', '--yes').get('error'))


@case
def force_needs_the_operators_word_while_a_primary_is_heard(lab):
    lead_at_wrong_address(lab)
    assert 'needs your word' in str(lab.tanist('promote', 'c', '--force', '--accept-loss', '--yes').get('error'))


@case
def a_replica_at_a_wrong_advertised_address_is_told_so(lab):
    lead_at_wrong_address(lab), lab.tanist('switchover', 'a', '--to', 'c')
    assert way_on(lab, 'a', 'correct `advertise`')['on'] == 'c'


@case
def the_way_on_of_a_moved_replica_works_as_it_is_printed(lab):
    keyed_cluster(lab), switch_over(lab, 'a', 'b'), lab.streams('b', 2), lab.stop('c')
    lab.serve('d', '--db', 'c/', '--curve', 'true')
    lab.must(*shlex.split(way_on(lab, 'c', 'members move')['command'])[1:]), lab.streams('b', 2)


def swap_addresses(lab, one, other):
    lab.stop(one), lab.stop(other)
    lab.serve(one, '--db', other + '/', *lab.options), lab.serve(other, '--db', one + '/', *lab.options)


@case
def two_replicas_that_have_swapped_addresses_follow_after_one_move(lab):
    keyed_cluster(lab), swap_addresses(lab, 'b', 'c'), lab.must('members', 'move', 'a', 'b', lab.endpoint('c'))
    insert(lab.waiting('a/x.db', 'applied:2', '30s'), 1), lab.must('members', 'move', 'a', 'c', lab.endpoint('b'))


@case
def a_move_takes_no_address_from_a_member_that_runs_there(lab):
    keyed_cluster(lab), lab.stop('b')
    assert 'is there already' in str(lab.tanist('members', 'move', 'a', 'b', lab.endpoint('c')))


@case
def a_new_primary_keeps_the_address_at_which_it_was_reached(lab):
    keyed_cluster(lab), lab.stop('b'), lab.set('b', advertise=lab.endpoint('d')), lab.start('b')
    switch_over(lab, 'a', 'b'), lab.streams('b', 2), switch_over(lab, 'b', 'c'), lab.streams('c', 2)


@case
def a_new_primary_drops_an_address_at_which_it_no_longer_listens(lab):
    create('a/x.db'), lab.must('init', 'a'), lab.start('b', '--listen', lab.endpoint('z'))
    lab.must('members', 'add', 'a', lab.endpoint('z'), '--name', 'b'), lab.start('a'), switch_over(lab, 'a', 'z')
    lab.kill('b'), lab.start('b'), eventually(lambda: 'z.sock' not in open('b/.group-tanist/members').read())


@case
def a_primary_that_advertises_the_address_of_a_replica_says_so(lab):
    create('a/x.db'), lab.cluster(), lab.kill('a'), lab.set('a', advertise=lab.endpoint('b')), lab.start('a')
    eventually(lambda: 'is the address of the member b' in lab.must('status', 'a')['notice'])
    insert(lab.waiting('a/x.db', 'applied:1'), 1)


@case
def a_replica_at_the_address_of_the_primary_does_not_answer_for_it(lab):
    create('a/x.db'), lab.cluster('abc'), lab.kill('a', 'c'), lab.start('c', '--listen', lab.endpoint('z'))
    lab.set('a', advertise=lab.endpoint('z')), lab.start('a'), lab.streams('a', 2)
    eventually(lambda: 'z.sock' in open('c/.group-tanist/members').read())
    assert 'the primary lives' in str(lab.tanist('promote', 'c', '--yes').get('error'))


def share_port(lab):
    with socket.create_server(('127.0.0.97', 0)) as probe:
        port = probe.getsockname()[1]
    lab.endpoint = lambda node: f'tcp://127.0.0.{ord(node)}:{port}'


@case
def nodes_without_keys_share_a_port_at_different_addresses(lab):
    share_port(lab), create('a/x.db'), lab.cluster('abc'), switch_over(lab, 'a', 'b'), lab.streams('b', 2)


@case
def a_node_without_keys_listens_at_one_port_of_two_addresses(lab):
    share_port(lab), create('a/x.db'), lab.must('init', 'a'), lab.start('b', '--listen', lab.endpoint('z'))
    lab.add('a', 'z'), lab.start('a'), lab.streams('a')


@case
def no_role_is_handed_to_a_replica_that_does_not_reach_its_primary(lab):
    create('a/x.db'), lab.cluster(ack='durable:1'), lab.kill('a')
    with unittest.mock.patch.dict(os.environ, TANIST_ADVERTISE=lab.endpoint('z')):
        lab.start('a'), lab.streams('a')
    eventually(lambda: 'does not reach' in str(lab.tanist('doctor', 'a')))
    lab.stop('a'), lab.start('a'), eventually(lambda: not failure(lab.connect('a/x.db'), 'INSERT INTO t VALUES(1)'))
    lab.must('switchover', 'a', '--to', lab.endpoint('b'))


@case
def the_doctor_names_an_advertised_address_that_the_voters_do_not_use(lab):
    create('a/x.db'), lab.cluster('abw', *AUTOMATIC), eventually(lambda: lab.must('status', 'b')['failover'])
    lab.kill('b'), lab.set('b', advertise=lab.endpoint('z')), lab.start('b')
    eventually(lambda: 'the voters dial ' + lab.endpoint('b') in str(lab.tanist('doctor', 'b')))


@case
def a_manual_primary_moves_no_member_away_from_where_it_runs(lab):
    create('a/x.db'), lab.cluster()
    assert 'start it there first' in str(lab.tanist('members', 'move', 'a', 'b', lab.endpoint('typo')))
    insert(lab.waiting('a/x.db'), 1)


@case
def no_member_is_moved_to_what_is_no_address(lab):
    keyed_cluster(lab, 'ab')
    for endpoint, words in ('tcp://[::]:7400', 'others can connect'), ('tcp://fd00::2:7400', 'in brackets'):
        assert words in str(lab.tanist('members', 'move', 'a', 'a', endpoint))


@case
def the_keys_show_an_address_that_others_can_reach(lab):
    create('a/x.db'), lab.must('init', 'a'), open('a/.group-tanist/tanist.toml', 'a').write('listen = ["tcp://0.0.0.0:7400"]\n')
    assert lab.must('keys', 'show', 'a')['addresses'][0].endswith(f'@{os.uname().nodename}:7400')
    lab.set('a', advertise='tcp://far:7401')
    assert lab.must('keys', 'show', 'a')['addresses'][0].endswith('@far:7401')
