"""Witnesses, degrades and new keys meet a change of the voters, or a forced promotion."""
import shutil

from groups import *
from member_cases import key, keyed_cluster
from voter_cases import commit_in, elect, remove, voters

DEGRADES = dict(ack='durable:1', ack_timeout='1s', on_timeout='degrade')


def failover(lab, node):
    return lab.must('status', node)['failover'] or {}


def takes_writes(lab, node):
    eventually(lambda: failover(lab, node).get('gate') == 'open' and not commit_in(lab, node, '5s'))


def follow_advice(lab, node):
    command = lambda: (lab.must('status', node)['way_on'] or {}).get('command', '')
    eventually(lambda: '--force' in command())
    lab.must(*command().split()[1:], '--yes'), takes_writes(lab, node)


def notices(lab, node, words):
    eventually(lambda: words in lab.must('status', node)['notice'])


def misses(lab, node, lost, seconds=3):
    eventually(lambda: any(one['name'] == lost and (one['heard_seconds_ago'] or 0) > seconds for one in failover(lab, node)['voters']))


def take_no_new_connections(*nodes):
    """A daemon would make a missing socket again."""
    for node in nodes:
        pathlib.Path('other').touch(), os.replace('other', node + '.sock')


def fall_behind_the_witness(lab, **settings):
    elect(lab, 'abw', **settings), lab.streams('a'), lab.kill('b'), takes_writes(lab, 'a'), lab.streams('a', 0)
    eventually(lambda: failover(lab, 'w')['watermark'] == lab.must('status', 'a')['position'])


def promote_behind_the_witness(lab, **settings):
    fall_behind_the_witness(lab, **settings), lab.kill('a'), lab.start('b')
    assert 'has heard of commits' in str(lab.tanist('promote', 'b', '--yes'))
    follow_advice(lab, 'b')


@case
def a_witness_lets_only_force_drop_degraded_commits(lab):
    promote_behind_the_witness(lab, **DEGRADES)


@case
def a_witness_lets_only_force_drop_asynchronous_commits(lab):
    promote_behind_the_witness(lab, ack='async')


@case
def a_witness_remembers_what_a_replica_lacks_after_a_kill(lab):
    fall_behind_the_witness(lab, ack='async'), misses(lab, 'a', 'b', 4), lab.kill('a', 'w'), lab.start('w'), lab.start('b')
    eventually(lambda: any('goes further' in one['reason'] for one in failover(lab, 'b').get('refusals', ())))


@case
def a_witness_with_a_later_list_blocks_no_forced_promotion(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC, **DEGRADES), eventually(lambda: voters(lab, 'b') == 3), takes_writes(lab, 'a')
    lab.kill('b'), lab.start('c'), lab.add('a', 'c'), eventually(lambda: voters(lab, 'w') == 4)
    lab.kill('a', 'c'), lab.start('b'), eventually(lambda: 'cp members' in str(lab.must('status', 'b')['way_on']))
    lab.must('promote', 'b', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--degrade', '--yes'), takes_writes(lab, 'b')


@case
def a_voter_with_the_list_of_a_witness_is_told_to_force_if_the_new_voter_is_gone(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC, **DEGRADES), eventually(lambda: voters(lab, 'b') == 3), takes_writes(lab, 'a')
    lab.kill('b'), lab.start('c'), lab.add('a', 'c'), eventually(lambda: voters(lab, 'w') == 4), lab.kill('a', 'c')
    subprocess.run('cp w/.group-tanist/members b/.group-tanist'.split(), check=True), lab.start('b'), follow_advice(lab, 'b')


@case
def a_member_without_a_vote_makes_no_majority_in_place_of_a_witness(lab):
    elect(lab, 'abw', **DEGRADES), lab.kill('b', 'w'), misses(lab, 'a', 'w')
    remove(lab, 'a', 'b'), lab.start('c'), lab.add('a', 'c'), follow_advice(lab, 'a')


@case
def a_second_new_witness_waits_until_the_first_knows_of_the_degrade(lab):
    elect(lab, 'abw', **dict(DEGRADES, ack_timeout='6s')), lab.kill('b'), takes_writes(lab, 'a')
    for node in 'uv':
        lab.start(node), lab.add('a', node)
    eventually(lambda: voters(lab, 'u') == voters(lab, 'v') == 5), lab.kill('a')
    assert any(failover(lab, node)['watermark'] != '0:0' for node in 'uv')


@case
def a_new_witness_stops_no_primary_that_an_operator_has_degraded(lab):
    elect(lab, 'abw', 'durable:1'), lab.kill('b'), misses(lab, 'a', 'b'), lab.must('degrade', 'a')
    lab.start('v'), lab.add('a', 'v'), notices(lab, 'a', 'too few replicas'), takes_writes(lab, 'a')
    lab.start('c'), lab.add('a', 'c'), eventually(lambda: voters(lab, 'a') == 5), takes_writes(lab, 'a')


@case
def a_degraded_primary_with_a_witness_takes_its_new_key_when_it_has_a_replica(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC, **DEGRADES), takes_writes(lab, 'a'), lab.kill('b'), takes_writes(lab, 'a')
    old = key(lab, 'a')
    lab.must('keys', 'rotate', 'a'), remove(lab, 'a', 'b'), misses(lab, 'a', 'b', 10), takes_writes(lab, 'a')
    lab.start('c'), lab.add('a', 'c')
    eventually(lambda: key(lab, 'a') != old and voters(lab, 'a') == 3), takes_writes(lab, lab.leader())


@case
def a_member_gets_its_vote_while_its_rotation_waits_for_a_witness(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC, ack='durable:1'), takes_writes(lab, 'a'), lab.kill('w'), lab.must('pause', 'a')
    lab.start('c'), lab.add('a', 'c'), lab.streams('a', 2), (old := key(lab, 'c')), lab.must('keys', 'rotate', 'c')
    eventually(lambda: old not in str(lab.must('status', 'a')['members'])), lab.must('resume', 'a')
    eventually(lambda: voters(lab, 'c') == 4), takes_writes(lab, 'a')
    lab.start('w'), eventually(lambda: key(lab, 'c') != old), takes_writes(lab, lab.leader())


@case
def a_witness_that_the_lease_needs_is_not_removed(lab):
    elect(lab, 'abvw', **DEGRADES), lab.kill('b'), misses(lab, 'a', 'b')
    assert 'writes would stop' in str(lab.tanist('members', 'remove', 'a', 'w'))
    takes_writes(lab, 'a')


@case
def no_force_takes_a_witness_from_a_primary_that_it_hears(lab):
    elect(lab, 'abcdw', 'durable:1'), takes_writes(lab, 'a'), eventually(lambda: failover(lab, 'w')['watermark'] != '0:0')
    take_no_new_connections(*'acd')
    force = 'promote', 'b', '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'
    assert 'still hears a primary' in str(lab.tanist(*force))
    lab.kill(*'acd'), lab.must(*force)


@case
def no_force_promotes_a_replica_that_hears_its_primary(lab):
    elect(lab, 'abc', 'durable:1'), takes_writes(lab, 'a')
    take_no_new_connections(*'ac')
    assert 'this node still hears' in str(lab.tanist('promote', 'b', '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'))


@case
def a_replica_and_a_witness_that_return_empty_count_for_no_majority(lab):
    elect(lab, 'abw', **DEGRADES), takes_writes(lab, 'a'), lab.kill('b', 'w')
    for node in 'bw':
        shutil.rmtree(node), lab.start(node)
    follow_advice(lab, 'a'), eventually(lambda: voters(lab, 'b') == 3)


@case
def voters_with_a_witness_are_founded_anew_during_a_rotation(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, node) == 3 for node in 'abw'))
    takes_writes(lab, 'a'), lab.kill('w'), (old := key(lab, 'b'))
    lab.must('keys', 'rotate', 'b'), eventually(lambda: old not in str(lab.must('status', 'b')['members'])), lab.kill('a', 'b')
    for node in 'wba':
        lab.must('members', 'forget-voters', node), lab.start(node)
    eventually(lambda: key(lab, 'b') != old and voters(lab, 'b') == 3), takes_writes(lab, 'a')
