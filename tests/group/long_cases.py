"""Something ordinary happens during an operation that takes long."""
import shutil

from groups import *
from move_cases import two_groups, waiting_move
from network_cases import relay
from sync_cases import A, B, set_up, start


@contextlib.contextmanager
def comparison_that_waits(lab):
    """Yields the future of its report. The primary has read the first range, and the replica does not answer."""
    with lab.hanging_thread('b', 'apply'):
        before, report = lab.bytes_read('a'), beside(lab.tanist, 'verify', A)
        eventually(lambda: lab.bytes_read('a') > before + (2 << 20))
        yield report


@case
def a_long_comparison_outlives_its_connection(lab):
    create(A, megabytes=5), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 1)
    with comparison_that_waits(lab) as report, lab.hanging_thread('b', 'net'):
        eventually(lambda: lab.must('status', A)['replicas'][0]['state'] == 'connecting')
    assert report.result()['replicas'][0]['compared']


@case
def a_long_comparison_holds_up_no_last_close(lab):
    """The comparison gives up after 30 s, and each of these closes used to take 1 s."""
    create(A, megabytes=5), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 0), db.close()
    with comparison_that_waits(lab) as report:
        for value in range(1, 40):
            insert(db := lab.connect(A), value), db.close()
        subprocess.run(['cp', A, 'copy'])
    assert report.result()['replicas'][0]['compared'] and values('copy') == list(range(40))


def narrow_group(lab):
    create('a/s.db'), lab.cluster(), lab.kill('a'), relay(lab, 'b', bytes_a_second=2e6), lab.start('a'), lab.streams('a')


def logged(lab, node):
    return lab.must('status', node)['log']['bytes'] >> 20


@case
def a_long_transfer_leaves_no_queue_on_a_narrow_link(lab):
    narrow_group(lab), create('large', megabytes=30), os.rename('large', A), eventually(lambda: logged(lab, 'b') > 5)
    assert logged(lab, 'a') - logged(lab, 'b') < 5
