"""An operator does exactly what an answer or a remedy says."""
import http.client
import shlex
import signal

from groups import *
from handover_cases import fail_last_write_of_b, two_nodes
from outdated_cases import slow_sync
from sync_cases import A, B, set_up, start
from voter_cases import elect
from waiting_cases import C, three_nodes


@case
def a_primary_stays_if_its_idle_successor_cannot_sync(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), lab.must('switchover', A, '--dry-run'), os.symlink('/b/*', 'fails')
    assert 'error' in lab.tanist('switchover', A) and not why_not_opened(lab, A)


def way_on(lab, path):
    return eventually(lambda: lab.must('status', path)['way_on'])


@case
def the_way_on_avoids_a_successor_that_cannot_write_its_node_file(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1)
    os.symlink('/b/*/node.new-*', 'fails'), lab.tanist('switchover', A, '--to', 'b')
    command, = {way_on(lab, path)['command'] for path in (A, B, C)}
    lab.must(*(words := shlex.split(command))[1:], '--yes'), insert(lab.waiting(words[2]), 2), shows(C, 0, 1, 2)
