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
