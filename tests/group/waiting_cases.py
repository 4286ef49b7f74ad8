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
