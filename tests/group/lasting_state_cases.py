"""State in a daemon's memory outlives a role or a member, or ends too early."""
import shutil
import signal

from after_boot_cases import only_hears_of_commits
from groups import *
from outdated_cases import slow_sync
from sync_cases import A, B, set_up, start
from voter_cases import elect, voters
from witness_cases import failover, takes_writes


def force(lab):
    lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')


@case
def a_failed_on_demote_is_still_shown_after_diverged_commits_are_saved(lab):
    create(A, 1), set_up(lab), lab.kill('b'), insert(lab.connect(A), 2), lab.kill('a'), start(lab, 'b'), force(lab)
    lab.stop('b'), start(lab, 'b'), start(lab, 'a', '--on-demote', 'false'), shows(A, 1)
    eventually(lambda: lab.must('status', A).get('hook_failed'))


@case
def a_connection_from_before_the_voters_closes_without_a_gap(lab):
    create(A, 1), set_up(lab), start(lab, 'c'), lab.add(A, 'c'), (db := lab.connect(A)).execute('SELECT * FROM t').fetchall()
    lab.stop('a'), start(lab, 'a', *AUTOMATIC), eventually(lambda: failover(lab, A).get('gate') == 'open' and voters(lab, B) == 3)
    gaps = lab.must('status', A)['rebases']
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'):
        insert(db, 2), lab.must('pause', A), shows(B, 1, 2), lab.kill('a'), db.close()
    start(lab, 'a', *AUTOMATIC), eventually(lambda: failover(lab, A).get('gate') == 'open'), insert(lab.waiting(A), 3)
    assert lab.must('status', A)['rebases'] == gaps


@case
def a_witness_at_the_address_of_a_removed_replica_is_not_called_a_replica(lab):
    a, _, _, d = elect(lab, 'abcd', 'durable:1')
    lab.must('pause', a), lab.must('members', 'remove', a, d), lab.stop(d), shutil.rmtree(d)
    lab.start(d, '--witness'), lab.must('members', 'add', a, lab.endpoint(d), '--name', d, '--witness')
    until = time.monotonic() + 4  # no event shows that the primary has looked at the old answer
    eventually(lambda: 'is a replica' in lab.must('status', a)['notice'] or time.monotonic() > until)
    assert 'is a replica' not in lab.must('status', a)['notice']


@case
def a_loss_that_a_promotion_has_accepted_is_not_reported_again(lab):
    only_hears_of_commits(lab, 'b', 'c')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'b'), force(lab)
    lab.must('members', 'remove', B, lab.endpoint('a')), start(lab, 'c'), run(B, 'INSERT INTO t VALUES(2)'), shows('c/x.db', 1, 2), (answers := [])
    eventually(lambda: 'error' not in lab.tanist('switchover', B, '--dry-run'))
    with slow_sync('/b/*/node.new-*', lambda: answers.append(beside(lab.tanist, 'switchover', B))):
        lab.kill('c')
    eventually(lambda: lab.must('status', B)['role'] == 'replica'), answers[0].result(), start(lab, 'c'), lab.must('promote', B, '--yes')


@case
def on_promote_runs_when_the_lease_of_a_first_time_primary_returns(lab):
    with lab.failing_disk(SYNCS_HANG='slow'):
        create(A), lab.cluster('abc', *AUTOMATIC, '--on-promote', 'touch $TANIST_DATABASE/promoted')
    eventually(lambda: all(voters(lab, node) == 3 for node in 'abc') and 'error' not in lab.tanist('switchover', 'a', '--to', 'b', '--dry-run'))
    os.symlink('/b/*/primary.new-*', 'slow'), beside(lab.tanist, 'switchover', 'a', '--to', 'b'), eventually(lambda: failover(lab, 'b').get('gate') == 'open')
    [lab.nodes[node].send_signal(signal.SIGSTOP) for node in 'ac'], eventually(lambda: not failover(lab, 'b')['lease_seconds'])
    os.remove('slow'), eventually(lambda: 'elected: this node' in open('b.log').read())
    [lab.nodes[node].send_signal(signal.SIGCONT) for node in 'ac'], takes_writes(lab, 'b'), eventually(lambda: os.path.exists('b/promoted'))


@case
def a_demotion_ends_the_notice_of_a_failed_on_promote(lab):
    create(A), lab.cluster('ab', '--on-promote', 'false'), eventually(lambda: 'error' not in lab.tanist('switchover', 'a'))
    eventually(lambda: lab.must('status', 'b').get('hook_failed')), eventually(lambda: 'error' not in lab.tanist('switchover', 'b'))
    eventually(lambda: not lab.must('status', 'b').get('hook_failed'))
