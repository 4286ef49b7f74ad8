"""A command checks a condition, and then waits. The condition changes meanwhile."""
import shutil
import signal

from groups import *
from load_cases import join
from sync_cases import A, B, create_with_backup, start

C = 'c/x.db'


def three_nodes(lab):
    create(A, 0), lab.must('init', A), join(lab, 'bc'), start(lab, 'a')
    eventually(lambda: all('error' not in lab.tanist('switchover', A, '--to', to, '--dry-run') for to in 'bc'))


def commit_without_b(lab):
    lab.kill('b'), start(lab, 'a'), insert(db := lab.waiting(A), 1), db.close(), lab.kill('a'), start(lab, 'b')


@case
def a_forced_promotion_asks_once_more_if_its_loss_has_grown(lab):
    three_nodes(lab), lab.kill('a')
    keyboard, terminal = os.openpty()
    promote = lab.spawn([lab.build + '/tanist', 'promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a')],
                        'promote.log', stdin=terminal, stdout=terminal)
    os.close(terminal), (screen := open(keyboard)).readline(), commit_without_b(lab), os.write(keyboard, b'yes\n')
    assert any('has more of the history' in line for line in screen) and lab.must('status', B)['role'] == 'replica'
    commit_without_b(lab), os.write(keyboard, b'yes\n')
    assert promote.wait(PATIENCE) == 0


def has_begun(path, command):
    entries = pathlib.Path(path + '-tanist/audit.log').read_text().splitlines()
    return any(f'"{command}"' in entry and 'begun' in entry for entry in entries)


@case
def an_unfence_that_waited_for_the_write_lock_yields_to_a_promotion(lab):
    three_nodes(lab), lab.must('fence', A), become_equal('a', 'b', 'c')
    with lab.write_lock(A):
        unfence = beside(lab.tanist, 'unfence', A)
        eventually(lambda: has_begun(A, 'unfence')), promote_by_force(lab, B)
    assert 'error' in unfence.result()
    run(B, 'INSERT INTO t VALUES(1)'), shows(A, 0, 1)


def promote_by_force(lab, path):
    eventually(lambda: 'error' not in lab.tanist('promote', path, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes'))


def promote_locked_b(lab, meanwhile):
    three_nodes(lab), lab.kill('a')
    with lab.write_lock(B):
        promote = beside(lab.tanist, 'promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
        eventually(lambda: promote.done() or not any(one['reached'] for one in lab.must('promote', C, '--dry-run')['plan']['members']))
        meanwhile()
    return promote.result()


@case
def a_promotion_that_waited_for_the_write_lock_yields_to_a_later_one(lab):
    assert 'error' in promote_locked_b(lab, lambda: promote_by_force(lab, C))
    run(C, 'INSERT INTO t VALUES(1)'), shows(B, 0, 1)


@case
def a_promotion_that_waited_for_the_write_lock_opens_if_it_is_the_only_one(lab):
    assert 'error' not in promote_locked_b(lab, lambda: None)
    run(B, 'INSERT INTO t VALUES(1)'), shows(C, 0, 1)


def switch_over_after_a_wait(lab, meanwhile):
    with lab.write_lock(A):
        switchover = beside(lab.tanist, 'switchover', A, '--to', 'b')
        eventually(lambda: has_begun(A, 'switchover')), meanwhile()
        time.sleep(0.5)  # the check must be older than kSuccessorCheckLasts
    return switchover.result()


@case
def a_successor_that_is_still_ready_after_a_long_drain_takes_over(lab):
    three_nodes(lab), eventually(lambda: 'nothing was changed' not in str(switch_over_after_a_wait(lab, lambda: None)))
    eventually(lambda: lab.must('status', B)['role'] == 'primary'), run(B, 'INSERT INTO t VALUES(1)'), shows(A, 0, 1)


@case
def a_primary_stays_if_its_successor_is_held_during_the_drain(lab):
    three_nodes(lab)
    assert 'nothing was changed' in str(switch_over_after_a_wait(lab, lambda: lab.must('hold', B)))
    run(A, 'INSERT INTO t VALUES(1)'), shows(C, 0, 1)


@case
def a_primary_stays_if_its_successor_dies_during_the_drain(lab):
    three_nodes(lab)
    assert 'nothing was changed' in str(switch_over_after_a_wait(lab, lambda: lab.kill('b')))
    run(A, 'INSERT INTO t VALUES(1)'), shows(C, 0, 1)


def disturb_backup(lab, disturb):
    """Returns the error of a backup that had read its first pages."""
    create_with_backup(2), lab.must('init', A), os.symlink('out.part-*', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        backup = lab.spawn([lab.build + '/tanist', 'backup', A, 'out'], 'backup.log')
    eventually(lambda: os.path.exists('hang.seen')), disturb(), os.remove('hang')
    assert backup.wait(PATIENCE) == 3 and not os.path.exists('out')
    return open('backup.log').read()


@case
def no_backup_is_made_of_a_file_that_is_overwritten_meanwhile(lab):
    assert 'was overwritten' in disturb_backup(lab, lambda: shutil.copy('backup', A))


@case
def no_backup_is_made_of_a_file_that_is_overwritten_in_place(lab):
    create('other', 7, megabytes=3)
    assert 'was overwritten' in disturb_backup(lab, lambda: subprocess.run(['dd', 'if=other', 'of=' + A, 'conv=notrunc', 'status=none']))


@case
def no_backup_is_made_beside_a_wal_that_appears_meanwhile(lab):
    assert 'out-wal exists already' in disturb_backup(lab, pathlib.Path('out-wal').touch)


@case
def a_move_obeys_a_rule_that_its_target_gets_meanwhile(lab):
    create(A, 1), lab.cluster('ab'), lab.cluster('cde'), lab.kill('e'), os.symlink('x.db*', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop'):
        mover = lab.spawn([lab.build + '/tanist', 'move', A, '--to', 'c'], 'move.log')
    os.waitpid(mover.pid, os.WUNTRACED), lab.kill('c'), lab.set('c', ack='durable:2'), lab.start('c'), lab.streams('c')
    os.remove('stop'), mover.send_signal(signal.SIGCONT)
    assert mover.wait(PATIENCE) != 0 and 'too few replicas' in open('move.log').read() and values(A) == [1]
