"""A replica's faults that only its promotion would meet."""
from groups import *
from voter_cases import elect, restart_with
from witness_cases import failover


def warnings(lab, node):
    return ' '.join(one['sentence'] for one in lab.tanist('doctor', node)['findings'] if one['level'] != 'ok')


def mistype_settings(lab, node):
    lab.set(node, ack_timeuot='1s')


@case
def a_switchover_passes_over_a_replica_with_invalid_settings(lab):
    create('a/x.db'), lab.cluster('abc'), restart_with(lab, 'b', priority=200), mistype_settings(lab, 'b')
    assert 'b has a problem: the next start' in warnings(lab, 'a')
    assert eventually(lambda: lab.tanist('switchover', 'a', '--dry-run').get('to')) == 'c'


@case
def an_election_passes_over_a_replica_with_invalid_settings(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    restart_with(lab, b, priority=200), eventually(lambda: 200 in [one['priority'] for one in failover(lab, c).get('voters', ())])
    lab.leader(), lab.streams(a, 2), mistype_settings(lab, b), lab.kill(a)
    eventually(lambda: failover(lab, c).get('gate') == 'open')


@case
def a_replica_names_its_read_only_file(lab):
    create('a/x.db'), lab.cluster(), os.chmod('b/.group', 0o400), os.getuid() or os.chown('b/.group', 1, 1)
    assert 'chmod u+w' in lab.problems('b')


@case
def a_switchover_warns_of_a_successor_without_hook_and_encryption(lab):
    create('a/x.db'), lab.cluster(encrypt_at_rest='true'), lab.kill('a'), lab.start('a', '--on-promote', 'true'), lab.streams('a')
    assert 'no on_promote' in (found := lab.must('switchover', 'a', '--dry-run')['warning']) and 'no encrypt_at_rest' in found


@case
def a_replica_says_that_it_cannot_write_its_archive(lab):
    create('a/x.db'), lab.cluster(archive=os.path.abspath('kept')), lab.wait_archived('a')
    os.mkdir('seen'), lab.mount('seen', '-o', 'bind,ro', 'kept'), restart_with(lab, 'b', archive=os.path.abspath('seen'))
    eventually(lambda: 'Read-only' in lab.problems('b'))


@case
def the_doctor_of_a_replica_misses_an_archive_that_is_not_mounted(lab):
    create('a/x.db'), lab.cluster(archive=os.path.abspath('kept')), lab.wait_archived('a')
    restart_with(lab, 'b', archive=os.path.abspath('empty'))
    assert "does not find the cluster's history" in warnings(lab, 'b')


@case
def a_stop_hands_over_to_the_only_candidate_despite_its_settings(lab):
    a, b = elect(lab, 'abw', 'durable:1', on_timeout='degrade').replace('w', '')
    lab.streams(a), mistype_settings(lab, b), lab.stop(a)
    assert failover(lab, b)['role'] == 'primary'
