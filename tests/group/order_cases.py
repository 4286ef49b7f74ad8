"""An operator's order is not forgotten, and can be given in the emergency that it is for."""
from groups import *
from member_cases import keyed_cluster
from voter_cases import elect


def is_paused(lab, node):
    return lab.must('status', node)['failover']['policy']['paused']


@case
def a_pause_is_not_called_done_while_a_resume_waits(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        elect(lab, 'abw', 'durable:1')
    lab.must('pause', 'a'), lab.kill('b'), os.symlink('/w/*/ballot', 'hangs')
    assert 'error' in lab.tanist('resume', 'a') and 'opposite command' in str(lab.tanist('pause', 'a'))
    os.remove('hangs'), eventually(lambda: not is_paused(lab, 'a')), lab.must('pause', 'a')
