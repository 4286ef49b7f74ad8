"""A planned change of the primary meets a fault. It leaves a primary, or its answer says otherwise."""
import signal

from groups import *
from outdated_cases import interrupt_promotion_of_b, slow_sync
from stop_cases import hang_in_log_file
from sync_cases import A, B, set_up, start
from waiting_cases import three_nodes


def two_nodes(lab, **links):
    with lab.failing_disk(**links):
        create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1)


@case
def a_successor_that_restarts_before_the_release_needs_a_promotion(lab):
    two_nodes(lab, SYNCS_HANG='slow'), (answers := [])
    with slow_sync('/a/*/node.new-*', lambda: answers.append(beside(lab.tanist, 'switchover', A))):
        lab.kill('b')
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), start(lab, 'b')
    assert answers[0].result()['error']['code'] == 'outcome unknown' and why_not_opened(lab, B)
    lab.must('promote', B, '--yes'), insert(lab.connect(B), 2), shows(A, 1, 2)


@case
def a_switchover_prefers_a_ready_replica_to_one_that_has_just_restarted(lab):
    three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1), (first := lab.must('switchover', A, '--dry-run')['to'])
    with lab.hanging_thread('a', 'ship'):
        lab.stop(first), start(lab, first), eventually(lambda: lab.must('status', first + '/x.db').get('data') == 'whole')
        # If the other replica has probed `first` while it was down, neither is ready until the next probe.
        assert eventually(lambda: lab.tanist('switchover', A, '--dry-run').get('to')) != first


@case
def a_switchover_waits_for_the_archive_only_when_its_successor_is_ready(lab):
    hang_in_log_file(lab), lab.must('hold', B)
    assert 'is held' in str(lab.tanist('switchover', A, '--to', 'b')) and 'the archive lacks' not in open('a.log').read()


def fail_last_write_of_b(lab, *command):
    """The engine of b starts between the two writes of its node file."""
    os.symlink('/b/*/node.new-*', 'slow'), (answer := beside(lab.tanist, *command)), eventually(lambda: os.path.exists('slow.seen'))
    os.symlink('0 open:*/b/*/node.new-*', 'fails'), os.remove('slow')
    return answer.result()


@case
def a_new_primary_repeats_its_last_write_and_then_runs_its_hook(lab):
    two_nodes(lab), lab.stop('b')
    with lab.failing_disk(SYNCS_HANG='slow', CALL_FAILS='fails'):
        start(lab, 'b', '--on-promote', f'touch {lab.folder}/promoted')
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run')), lab.must('fence', A)
    assert fail_last_write_of_b(lab, 'promote', B, '--yes')['code'] == 'unknown'
    assert 'Too many open' in lab.problems(B) and why_not_opened(lab, B) and not os.path.exists('promoted')
    os.remove('fails'), eventually(lambda: os.path.exists('promoted')), insert(lab.connect(B), 2), shows(A, 1, 2)
    assert 'Too many open' not in lab.problems(B)


@case
def a_fence_that_cannot_be_written_keeps_a_new_primary_from_opening(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), beside(fail_last_write_of_b, lab, 'switchover', A)
    eventually(lambda: 'Too many open' in lab.problems(B)), lab.tanist('fence', B), os.remove('fails')
    lab.must('resume', B), lab.must('resume', B)  # a whole round of the node thread
    assert why_not_opened(lab, B)
    lab.must('unfence', B), insert(lab.connect(B), 2), shows(A, 1, 2)
    assert 'mark_pending' not in open(B + '-tanist/node').read()


@case
def a_switchover_reports_no_success_while_its_successor_refuses_writes(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails')
    assert fail_last_write_of_b(lab, 'switchover', A)['error']['code'] == 'outcome unknown'
    assert 'living primary' in str(lab.tanist('promote', A, '--yes'))
    os.remove('fails'), eventually(lambda: not why_not_opened(lab, B)), eventually(lambda: not lab.problems(A))


@case
def a_promotion_that_the_next_start_completes_is_not_called_failed(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), lab.must('fence', A), (answers := [])
    with slow_sync('/b/*/node.new-*', lambda: answers.append(beside(lab.tanist, 'promote', B, '--yes'))):
        os.symlink('1 fsync:*/b/x.db-tanist', 'fails')
    lab.nodes['b'].wait(PATIENCE), start(lab, 'b'), insert(lab.connect(B), 2)
    assert answers[0].result()['error']['code'] == 'outcome unknown'


@case
def a_start_that_completes_a_promotion_runs_its_hook(lab):
    interrupt_promotion_of_b(lab), start(lab, 'b', '--on-promote', f'touch {lab.folder}/promoted')
    eventually(lambda: os.path.exists('promoted'))


@case
def a_primary_stays_if_the_disk_of_its_idle_successor_is_full(lab):
    lab.small_disk('b'), two_nodes(lab), lab.stop('a'), open(A + '-tanist/tanist.toml', 'a').write('hand_over_on_stop = true')
    start(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 2)
    with full_disk('b'):
        (plan := lab.tanist('switchover', A, '--dry-run')), lab.stop('a')
        assert (roles := [lab.must('status', path)['role'] for path in (A, B)]) == ['primary', 'replica'], roles
    assert 'is full' in str(plan)


@case
def a_successor_that_gets_its_release_after_another_promotion_follows(lab):
    with lab.failing_disk(SYNCS_HANG='slow'):
        three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1)
    with slow_sync('/a/*/node.new-*', lambda: beside(lab.tanist, 'switchover', A, '--to', 'b')):
        lab.nodes['b'].send_signal(signal.SIGSTOP)
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), lab.must('promote', 'c/x.db', '--yes')
    lab.nodes['b'].send_signal(signal.SIGCONT), insert(lab.waiting('c/x.db', 'applied:2'), 2)
    assert values(B) == [0, 1, 2] and why_not_opened(lab, B)


@case
def a_frozen_member_fails_no_first_write_without_a_busy_timeout(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A), 1), db.close(), lab.stop('a')
    os.remove(A + '-tanist/control'), lab.nodes['b'].send_signal(signal.SIGSTOP)
    (db := lab.connect(A)).execute('PRAGMA busy_timeout=0'), (started := beside(start, lab, 'a'))
    insert(db, 2), started.result()


@case
def a_switchover_reports_no_success_if_its_successor_dies_before_it_takes_writes(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), (answer := beside(fail_last_write_of_b, lab, 'switchover', A))
    eventually(lambda: 'Too many open' in lab.problems(B) and lab.must('status', A)['epoch'] > 1), lab.kill('b')
    assert answer.result()['error']['code'] == 'outcome unknown'


@case
def a_stop_chooses_no_replica_whose_nofailover_is_not_listed_yet(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        create('a/x.db'), lab.cluster(hand_over_on_stop='true')
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--dry-run')), os.symlink('/a/*/members*', 'fails')
    lab.stop('b'), lab.streams('a', 0), lab.start('b', '--nofailover', 'true'), lab.streams('a'), lab.stop('a')
    assert lab.must('status', 'a')['role'] == 'primary' and 'no replica that may lead' in open('a.log').read()
