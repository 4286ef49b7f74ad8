"""A planned change of the primary meets a fault. It leaves a primary, or its answer says otherwise."""
from groups import *
from outdated_cases import slow_sync
from stop_cases import hang_in_log_file
from sync_cases import A, B, set_up, start
from waiting_cases import three_nodes


def two_nodes(lab, **links):
    with lab.failing_disk(**links):
        create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1)


@case
def a_successor_that_restarts_before_the_release_takes_over(lab):
    two_nodes(lab, SYNCS_HANG='slow')
    with slow_sync('/a/*/node.new-*', lambda: beside(lab.tanist, 'switchover', A)):
        lab.kill('b')
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), start(lab, 'b')
    eventually(lambda: not why_not_opened(lab, B)), shows(A, 1, 1)


@case
def a_switchover_prefers_a_ready_replica_to_one_that_has_just_restarted(lab):
    three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1), (first := lab.must('switchover', A, '--dry-run')['to'])
    with lab.hanging_thread('a', 'ship'):
        lab.stop(first), start(lab, first), eventually(lambda: lab.must('status', first + '/x.db').get('data') == 'whole')
        assert lab.must('switchover', A, '--dry-run')['to'] != first


@case
def a_switchover_waits_for_the_archive_only_when_its_successor_is_ready(lab):
    hang_in_log_file(lab), lab.must('hold', B)
    assert 'is held' in str(lab.tanist('switchover', A, '--to', 'b')) and 'the archive lacks' not in open('a.log').read()
