"""A daemon checks a condition, and then waits. The condition changes meanwhile."""
import signal

from groups import *
from load_cases import join
from member_cases import move_beside_a_slow_member
from sync_cases import A, B, create_with_backup, set_up, start
from voter_cases import elect
from waiting_cases import C, promote_by_force, three_nodes

D = 'd/x.db'
SWITCHOVER_SECONDS = 10  # then the daemon gives it up


def logs(node, words):
    eventually(lambda: words in pathlib.Path(node + '.log').read_text(), f'{node} logs "{words}"')


@contextlib.contextmanager
def slow_sync(path, cause):
    """Requires: a daemon obeys the link `slow`."""
    os.symlink(path, 'slow'), cause(), eventually(lambda: os.path.exists('slow.seen'))
    yield
    os.remove('slow')


def await_orders(lab, path):
    """The node thread takes commands in the same queue as its other work."""
    lab.tanist('resume', path)


@case
def a_replica_keeps_commits_that_it_confirmed_after_it_found_a_divergence(lab):
    create(A, 0), lab.must('init', A), join(lab, 'bcd'), start(lab, 'a'), become_equal('a', 'b', 'c', 'd')
    eventually(lambda: all('error' not in lab.tanist('switchover', A, '--to', to, '--dry-run') for to in 'bcd'))
    lab.kill('c'), run(A, 'INSERT INTO t VALUES(1)'), become_equal('a', 'b', 'd'), lab.kill('a', 'b', 'd')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'b')
    with slow_sync('audit.log', lambda: beside(await_orders, lab, B)):
        start(lab, 'c'), promote_by_force(lab, C), logs('b', 'commits that the primary does not have'), lab.kill('c')
        start(lab, 'd'), promote_by_force(lab, D), insert(lab.waiting(D), 2), lab.kill('d')
    await_orders(lab, B)
    assert lab.must('diverged', 'list', B)['diverged'] == []
    promote_by_force(lab, B), shows(B, 0, 1, 2)


def interrupt_promotion_of_b(lab):
    three_nodes(lab), lab.kill('a', 'b')
    with lab.failing_disk(RENAMES_STOP='stop'):
        start(lab, 'b')
    os.symlink('-tanist/node', 'stop')
    promote = lab.spawn([lab.build + '/tanist', 'promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes'], 'promote.log')
    eventually(lambda: 'mark_pending' in pathlib.Path(B + '-tanist/node').read_text()), promote.kill(), lab.kill('b')


@case
def an_interrupted_promotion_that_waited_for_the_write_lock_yields_to_a_later_one(lab):
    interrupt_promotion_of_b(lab)
    with lab.write_lock(B):
        lab.nodes['b'] = daemon = lab.spawn_on('b', [lab.build + '/tanistd', '--db', B, '--listen', lab.endpoint('b')], 'b.log')
        eventually(lambda: os.path.abspath(B + '-shm') in lab.open_files('b'))
        daemon.send_signal(signal.SIGSTOP), promote_by_force(lab, C)
    eventually(lambda: 'error' not in lab.tanist('status', lab.endpoint('c'))), daemon.send_signal(signal.SIGCONT)
    assert 'replica' in daemon.stdout.readline()
    run(C, 'INSERT INTO t VALUES(1)'), shows(B, 0, 1)


@case
def an_interrupted_promotion_opens_if_it_is_the_only_one(lab):
    interrupt_promotion_of_b(lab), start(lab, 'b'), run(B, 'INSERT INTO t VALUES(1)'), shows(C, 0, 1)


@case
def a_replica_that_is_held_while_it_saves_its_state_installs_no_sync(lab):
    create_with_backup(0)
    with lab.failing_disk(SYNCS_HANG='slow'):
        set_up(lab)
    with slow_sync('/removed/*', lambda: (lab.stop('a'), run(A, 'DELETE FROM t'), start(lab, 'a'))):
        beside(lab.tanist, 'hold', B), eventually(lambda: (lab.must('status', B).get('late') or {}).get('held'))
    eventually(lambda: 'error' not in lab.tanist('hold', B))
    assert values(B) == [1, 2]
    lab.tanist('hold', '--release', B), shows(B)


@case
def a_moved_primary_writes_the_fence_of_an_operator_when_its_disk_works_again(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'), move_beside_a_slow_member(lab):
        os.symlink('/d/*/node.new-*', 'fail')
        assert 'error' in lab.tanist('fence', 'd')
        os.remove('fail'), eventually(lambda: 'every write is refused' in lab.problems('d'))
        lab.kill('a'), lab.serve('a', '--db', 'd/', *lab.options)
    eventually(lambda: lab.must('status', 'd')['replicas'][0]['state'] == 'streaming'), await_orders(lab, 'd')
    assert lab.must('fence', 'd')['already']


@case
def a_moved_primary_says_why_it_cannot_end_its_fence(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'), move_beside_a_slow_member(lab):
        os.symlink('/d/*/node.new-*', 'fail')
    logs('a', 'the fence stays'), os.remove('fail'), lab.streams('d')


@case
def recover_asks_once_more_if_its_loss_has_changed(lab):
    elect(lab, 'abc', 'durable:1'), lab.streams('a', 2), lab.kill('c'), lab.kill('a'), os.remove('c/.group-tanist/ballot'), lab.start('c')
    keyboard, terminal = os.openpty()
    recover = lab.spawn([lab.build + '/tanist', 'recover', 'c', '--accept-suspect'], 'recover.log', stdin=terminal, stdout=terminal)
    os.close(terminal), (screen := open(keyboard)).readline()
    lab.kill('c'), lab.start('a'), lab.streams(lab.leader()), lab.kill('a', 'b'), lab.start('b'), lab.start('c'), os.write(keyboard, b'yes\n')
    assert any('CHANGED' in line for line in screen)
    eventually(lambda: (lab.must('status', 'c')['failover'] or {}).get('lost_ballot')), os.write(keyboard, b'yes\n')
    assert recover.wait(PATIENCE) == 0


def begin_sync_after(lab, script):
    """When the replica has begun the sync, it reports that nothing is applied."""
    lab.stop('a'), os.remove('a.log'), run(A, script), start(lab, 'a'), logs('a', 'state=syncing')
    eventually(lambda: [(one['state'], one['applied']) for one in lab.must('status', A)['replicas']] == [('syncing', 0)])


@case
def a_sync_takes_no_pages_that_an_earlier_sync_asked_for(lab):
    create(A, 0), set_up(lab), lab.must('verify', A)
    with lab.hanging_thread('b', 'apply'):
        begin_sync_after(lab, 'INSERT INTO t VALUES(1)')
        begin_sync_after(lab, 'INSERT INTO ballast VALUES(randomblob(100000))')
        lab.nodes['a'].send_signal(signal.SIGSTOP)  # as a slow link: both asks leave before an answer comes
    eventually(lambda: pathlib.Path('b.log').read_text().count(' begins') >= 3), lab.must('status', lab.endpoint('b'))
    lab.nodes['a'].send_signal(signal.SIGCONT), shows(B, 0, 1)
    assert digest(B) == digest(A)


def replica_reports(lab, primary, **wanted):
    eventually(lambda: any(wanted.items() <= one.items() for one in lab.must('status', primary)['replicas']))


@case
def a_sync_to_another_history_shows_no_held_back_commit_at_the_former_end(lab):
    three_nodes(lab), lab.kill('c'), run(A, 'INSERT INTO t VALUES(1);' * 2), shows(B, 0, 1, 1), (end := lab.must('status', B)['durable'])
    lab.tanist('resync', A, 'b')  # its log then has no common record, and is not cut
    lab.kill('a'), lab.stop('b'), start(lab, 'c'), promote_by_force(lab, C)
    beside(lab.program, C, f"PRAGMA tanist_ack='durable:2'; PRAGMA tanist_ack_timeout='{PATIENCE}s'; INSERT INTO t VALUES(2)")
    eventually(lambda: lab.must('status', C)['log']['durable'] == end)
    with lab.failing_disk(SYNCS_HANG='slow'), slow_sync('/removed/*', lambda: start(lab, 'b')):
        replica_reports(lab, C, received=end), (store := lab.thread('b', 'store'))
        lab.nodes['b'].terminate(), eventually(lambda: not store.exists())
    lab.nodes['b'].wait()
    assert values(B) == [0]


@case
def a_sync_keeps_a_confirmed_commit_that_its_writer_has_not_shown_yet(lab):
    create(A)
    with lab.failing_disk(RENAMES_STOP='stop'):
        set_up(lab), insert(db := lab.waiting(A), 0), db.executescript('BEGIN; SELECT * FROM t'), lab.must('verify', A)
    os.symlink('a/x.db-wal', 'writer'), os.symlink('/base/moving', 'stop')
    with lab.failing_disk(SYNCS_HANG='writer'):
        commit = beside(lab.program, A, f"""PRAGMA synchronous=FULL; PRAGMA tanist_ack='durable:1'; PRAGMA tanist_ack_timeout='{PATIENCE}s';
            BEGIN; INSERT INTO t VALUES(1); INSERT INTO ballast VALUES(randomblob(60000000)); COMMIT""")
        eventually(lambda: os.path.exists('writer.seen'))
    beside(lab.tanist, 'resync', A, 'b'), eventually(lambda: os.path.exists('stop.seen')), os.remove('writer'), commit.result()
    lab.kill('a', 'b'), start(lab, 'b'), promote_by_force(lab, B)
    assert values(B) == [0, 1]


@case
def a_node_whose_lease_ended_during_its_promotion_runs_no_on_promote(lab):
    elect(lab, 'abw', 'durable:1'), lab.stop('b')
    with lab.failing_disk(SYNCS_HANG='slow'):
        lab.start('b', '--on-promote', f'touch {lab.folder}/promoted')
    failover = lambda: lab.must('status', 'b')['failover']
    lab.streams('a'), lab.kill('a'), eventually(lambda: failover()['lease_seconds'])  # the gate waits for a
    is_open = lambda: failover()['gate'] == 'open'
    with slow_sync('audit.log', lambda: beside(await_orders, lab, 'b')):
        lab.start('a'), eventually(is_open), lab.kill('a', 'w'), eventually(lambda: not is_open())
    logs('b', 'elected: this node'), lab.stop('b')
    assert not os.path.exists('promoted')


def slow_down(path):
    os.symlink(path, 'next'), os.rename('next', 'slow')


def stays_unanswered(command, seconds=1):
    assert concurrent.futures.wait([command], seconds).not_done


@case
def a_promotion_that_has_failed_takes_no_effect_with_the_next_command(lab):
    three_nodes(lab), lab.must('fence', A), become_equal('a', 'b', 'c'), lab.stop('b')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'b')
    lab.must('verify', A), slow_down('-tanist/token*')
    promote = beside(lab.tanist, 'promote', B, '--yes')
    eventually(lambda: os.path.exists('slow.seen')), slow_down('-tanist/[at][uo]*'), logs(B + '-tanist/audit', 'in time')
    plan = beside(lab.tanist, 'promote', B, '--dry-run')
    stays_unanswered(plan), slow_down('audit.log'), stays_unanswered(plan), os.remove('slow'), plan.result(), await_orders(lab, B)
    assert 'error' in promote.result() and lab.must('status', B)['role'] == 'replica'


def begin_slow_switchover(lab):
    three_nodes(lab), lab.stop('b'), lab.stop('a'), start(lab, 'b')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'a')
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run')), slow_down('audit.log')
    switchover = beside(lab.tanist, 'switchover', A, '--to', 'b')
    eventually(lambda: os.path.exists('slow.seen'))
    return switchover


def switch_over_behind_a_late_answer(lab, before_b_applies):
    """The node thread hangs until the first switchover has timed out. Its queue has the second one, and then the answer."""
    stays_unanswered(first := begin_slow_switchover(lab))
    end = lab.must('status', A)['log']['end']
    with lab.hanging_thread('b', 'apply'):
        os.remove('slow'), eventually(lambda: lab.must('status', A)['log']['end'] > end), os.remove('slow.seen')
        slow_down('audit.log'), beside(await_orders, lab, A), eventually(lambda: os.path.exists('slow.seen'))
        stays_unanswered(second := beside(lab.must, 'switchover', A, '--to', 'b'), 0.5), before_b_applies()
    stays_unanswered(second, SWITCHOVER_SECONDS), os.remove('slow'), second.result()
    assert 'error' in first.result()
    eventually(lambda: not is_read_only(B)), run(B, 'INSERT INTO t VALUES(1)'), shows(A, 0, 1)


@case
def the_late_failure_of_a_switchover_does_not_fail_the_next_one(lab):
    switch_over_behind_a_late_answer(lab, lambda: logs('a', 'switchover given up'))


@case
def the_late_release_of_a_switchover_does_not_fail_the_next_one(lab):
    switch_over_behind_a_late_answer(lab, lambda: None)


@case
def a_switchover_that_has_failed_stops_no_writer_with_the_next_command(lab):
    switchover = begin_slow_switchover(lab)
    with lab.hanging_thread('a', 'vote'):
        os.remove('slow'), logs(A + '-tanist/audit', 'in time')
        plan = beside(lab.tanist, 'switchover', A, '--dry-run')
        stays_unanswered(plan)
    switchover.result(), plan.result(), await_orders(lab, A)
    run(A, 'INSERT INTO t VALUES(1)'), shows(B, 0, 1)


@case
def recover_names_the_next_step_if_its_vote_elects_nobody(lab):
    elect(lab, 'abc', 'durable:1'), lab.streams('a', 2), lab.kill('c'), run(A, 'INSERT INTO t VALUES(1)'), shows(B, 1)
    lab.kill('a'), os.remove('c/.group-tanist/ballot'), lab.start('c')
    assert 'force the promotion' in lab.must('recover', 'c', '--accept-suspect', '--yes')['next']
    lab.fail_over(), shows(C, 1)


@case
def no_manual_switchover_begins_to_a_restarted_replica_before_its_greeting(lab):
    create('a/x.db'), lab.cluster()
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--dry-run'))
    with lab.hanging_thread('a', 'ship'):
        lab.stop('b'), lab.start('b')
        eventually(lambda: 'has not heard' in lab.tanist('switchover', 'a', '--dry-run')['error']['message'])
    lab.must('switchover', 'a')
