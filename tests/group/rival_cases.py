"""A leader dies with a list of voters that no other node has: docs/decisions/0024."""
from groups import *
from member_cases import OWN, key, keyed_cluster
from repeat_cases import stopped_after_rename
from voter_cases import commit_in, die_with_a_list_without_d, elect, remove, voters


def state(lab, node):
    return lab.must('status', node)['failover'] or {}


def die_after_rename(lab, node, file, *command):
    os.symlink(node + OWN + file, 'stop'), beside(lab.tanist, *command, node)
    eventually(lambda: os.path.exists('stop.seen')), lab.kill(node), os.remove('stop'), os.remove('stop.seen')


@case
def a_rival_list_elects_although_it_has_removed_a_later_leader(lab):
    with lab.failing_disk(RENAMES_STOP='stop', SYNCS_HANG='hang'):
        a, b = elect(lab, 'abw', 'async').replace('w', '')
        lab.streams(a), lab.kill(b), lab.must('pause', a), remove(lab, a, b)
        eventually(lambda: 'not changed yet' in str(lab.must('status', a))), die_after_rename(lab, a, 'members', 'resume')
        with stopped_after_rename(lab, b, b + OWN + 'token', lambda: lab.start(b)):
            os.symlink(b + OWN + 'ballot', 'hang')  # so b makes no list
    eventually(lambda: 'gives its primacy up' in open(b + '.log').read()), lab.kill(b), lab.start(a)
    assert lab.leader() == a


def return_with_a_key_of_a_rival_list(lab, nodes, **settings):
    with lab.failing_disk(RENAMES_STOP='stop'):
        keyed_cluster(lab, nodes, *AUTOMATIC, **settings)
    eventually(lambda: all(voters(lab, node) == 3 for node in nodes)), lab.streams(a := lab.leader(), len(nodes.strip('w')) - 1)
    die_after_rename(lab, a, 'identity', 'keys', 'rotate')
    assert not commit_in(lab, lab.leader(), '1min')
    lab.start(a), shows(a + '/x.db', 1)
    eventually(lambda: {one['key'] for one in state(lab, lab.leader()).get('voters', ())} == {key(lab, node) for node in nodes})


@case
def a_rival_lists_new_key_gets_its_vote(lab):
    return_with_a_key_of_a_rival_list(lab, 'abc', ack='durable:1')


@case
def a_rival_lists_new_key_gets_its_vote_from_a_degraded_primary(lab):
    return_with_a_key_of_a_rival_list(lab, 'abw', ack='durable:1', on_timeout='degrade', ack_timeout='1s')
