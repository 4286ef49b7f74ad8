"""A move fails, and cannot take its copy back."""
import signal

from groups import *
from move_cases import two_groups, waiting_move


@case
def a_move_that_fails_on_a_full_disk_leaves_no_writable_deleted_copy(lab):
    lab.small_disk('c'), two_groups(lab)
    with waiting_move(lab) as mover, stock('c/x.db') as early:
        early.execute('SELECT * FROM t').fetchall()
        with full_disk('c'):
            run('a/x.db', 'INSERT INTO t VALUES(2)'), lab.nodes['d'].send_signal(signal.SIGCONT), mover.wait(PATIENCE)
    assert 'c/x.db stays' in open('move.log').read() and 'tanist move' in lab.must('status', 'c')['notice']
    assert 'did not happen' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def a_failed_call_does_not_pass_for_a_removed_old_file(lab):
    two_groups(lab)
    with lab.failing_disk(CALL_FAILS='fails'), waiting_move(lab):
        os.symlink('0 statx:*/a/x.db', 'fails')
    assert 'is gone' not in open('move.log').read() and 'tanist move' in lab.must('status', 'c')['notice']
