"""A command meets the state that another command has left."""
from advice_cases import supersede_a_without_its_node_file
from groups import *
from handover_cases import two_nodes
from sync_cases import A, B
from voter_cases import elect
from waiting_cases import three_nodes
from witness_cases import takes_writes


def refusal(lab, *words):
    assert (answer := lab.tanist(*words)).get('error', {}).get('code') == 'refused', answer
    return answer['error']['message']


@case
def a_fenced_primary_names_its_fence_when_it_refuses(lab):
    two_nodes(lab), lab.must('fence', A)
    assert 'while it is fenced' in refusal(lab, 'members', 'remove', A, 'b')
    assert 'is fenced; run `tanist promote`' in refusal(lab, 'switchover', A)
    lab.must('promote', B, '--yes'), insert(lab.waiting(B), 2), shows(A, 1, 2)


@case
def no_switchover_begins_whose_election_too_few_replicas_would_confirm(lab):
    elect(lab, 'abc', 'durable:2'), lab.streams('a', 2), lab.kill('c'), eventually(lambda: 'error' not in lab.tanist('degrade', 'a'))
    assert 'too few replicas' in refusal(lab, 'switchover', 'a', '--to', 'b') and not why_not_opened(lab, A)
    lab.start('c'), eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'b')), shows(B, 1)


@case
def a_switchover_warns_that_it_ends_a_degrade(lab):
    three_nodes(lab), insert(lab.waiting(A, 'durable:2'), 1), lab.kill('c'), eventually(lambda: 'error' not in lab.tanist('degrade', A))
    assert 'tanist degrade' in lab.must('switchover', A).get('warning', '')
    lab.must('degrade', B), insert(lab.waiting(B, 'durable:2'), 2)


@case
def a_switchover_names_the_hold_of_its_only_successor(lab):
    two_nodes(lab), lab.must('hold', B)
    assert 'b is held' in refusal(lab, 'switchover', A)


@case
def a_switchover_names_the_pause_that_keeps_its_successor_from_voting(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a'), lab.start('d'), lab.add('a', 'd'), lab.streams('a', 3)
    assert 'tanist resume' in refusal(lab, 'switchover', 'a', '--to', 'd', '--dry-run')
    lab.must('resume', 'a'), eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--to', 'd'))


@case
def a_promotion_needs_no_force_if_the_fenced_primary_has_lost_its_file(lab):
    two_nodes(lab), [pathlib.Path(A + end).unlink(True) for end in ('', '-wal', '-shm')]
    assert lab.must('fence', A)['stock_processes']
    lab.must('promote', B, '--yes'), shows(B, 1)


@case
def the_promotion_of_a_replica_that_cannot_apply_leaves_the_fenced_primary(lab):
    two_nodes(lab)
    with lab.write_lock(B):
        lab.must('fence', A), eventually(lambda: lab.must('status', B)['apply_stalled_seconds'])
        assert 'keeps the write lock' in refusal(lab, 'promote', B, '--yes') and lab.must('status', A)['role'] == 'fenced'
        assert 'write lock' not in str(lab.must('promote', B, '--dry-run', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a')))
    lab.must('promote', B, '--yes')


@case
def the_promotion_of_an_idle_replica_with_a_write_lock_leaves_the_fenced_primary(lab):
    two_nodes(lab), lab.must('fence', A)
    eventually(lambda: lab.must('status', A)['replicas'][0]['applied'] == lab.must('status', A)['log']['end'])
    with lab.write_lock(B):
        assert 'keeps the write lock' in refusal(lab, 'promote', B, '--yes') and lab.must('status', A)['role'] == 'fenced'
    lab.must('promote', B, '--yes')


@case
def the_promotion_of_a_locked_replica_without_its_wal_index_leaves_the_fenced_primary(lab):
    two_nodes(lab)
    with lab.write_lock(B):
        lab.must('fence', A), eventually(lambda: lab.must('status', B)['apply_stalled_seconds']), os.remove(B + '-shm')
        refusal(lab, 'promote', B, '--yes'), lab.must('unfence', A)


@case
def a_promotion_right_after_a_touch_of_the_file_leaves_a_primary(lab):
    two_nodes(lab), lab.must('fence', A), lab.must('verify', A), os.utime(B)
    if 'error' in lab.tanist('promote', B, '--yes'):  # the sync was slow
        lab.must('unfence', A)
    shows(B, 1)


@case
def a_promotion_right_after_the_removal_of_the_file_leaves_a_primary(lab):
    two_nodes(lab), lab.must('fence', A), lab.must('verify', A), os.remove(B)
    if 'error' in lab.tanist('promote', B, '--yes'):  # the sync was slow
        lab.must('unfence', A)
    shows(B, 1)


@case
def a_stopped_superseded_primary_is_offered_no_unfence(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), supersede_a_without_its_node_file(lab), lab.kill('a')
    assert 'unfence' not in str([lab.tanist(command, A) for command in ('status', 'doctor')]) and '--listen' in lab.problems(A)


@case
def unfence_on_a_former_primary_does_not_advise_to_fence_its_successor(lab):
    two_nodes(lab), lab.must('switchover', A)
    assert 'fence its primary' not in refusal(lab, 'unfence', A)


@case
def the_promotion_of_a_fenced_voter_says_that_the_fence_stays(lab):
    elect(lab, 'abc', 'async'), lab.must('fence', 'a'), lab.kill('b', 'c'), eventually(lambda: not lab.must('status', 'a')['lease'])
    assert lab.must('promote', 'a', '--force', '--accept-loss', '--assert-fenced', 'b', '--yes').get('still_fenced')
    lab.must('unfence', 'a'), takes_writes(lab, 'a')


@case
def a_stopped_primary_removes_no_voter_that_its_election_needs(lab):
    leader, needed, dead = elect(lab, 'abc', 'durable:1')
    lab.kill(leader, dead)
    assert 'too few voters answer to elect it' in refusal(lab, 'members', 'remove', leader, lab.endpoint(needed))
    lab.must('members', 'remove', leader, lab.endpoint(dead)), lab.start(leader), lab.leader()


@case
def a_promotion_warns_of_an_incomplete_fence(lab):
    two_nodes(lab), (db := stock(A).thing).execute('BEGIN'), insert(db, 2), lab.must('fence', A)
    assert 'is incomplete' in lab.must('promote', B, '--yes')['warning']
    db.execute('COMMIT'), db.close(), eventually(lambda: lab.must('diverged', 'list', A)['diverged']), shows(A, 1)


@case
def a_fence_is_incomplete_while_it_waits_for_a_writer(lab):
    two_nodes(lab), (db := stock(A).thing).execute('BEGIN'), insert(db, 2), (fence := beside(lab.must, 'fence', A))
    assert 'may still write' in eventually(lambda: lab.must('status', A)['problems'].get('fenced'))
    assert 'is incomplete' in lab.must('promote', B, '--dry-run')['plan']['warning']
    db.execute('COMMIT'), fence.result(), lab.must('fence', A)
    assert 'warning' not in lab.must('promote', B, '--yes') and values(B) == [1, 2]


@case
def a_promotion_says_that_a_fenced_voter_stays_elected(lab):
    old, new, _ = elect(lab, 'abc', 'durable:1')
    lab.must('fence', old)
    assert 'is fenced, but stays' in refusal(lab, 'promote', new, '--yes')
    lab.must('switchover', old, '--to', new), insert(lab.connect(new + '/x.db'), 1), shows(old + '/x.db', 1)
