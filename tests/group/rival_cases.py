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
