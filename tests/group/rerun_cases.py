"""A command is repeated, interrupted, or runs beside another one."""
import signal

from groups import *
from member_cases import keyed_cluster
from sync_cases import A, set_up


@case
def a_repeated_init_does_not_empty_the_replicas(lab):
    create(A), set_up(lab), lab.stop('a'), os.remove(A)
    assert 'would empty its replicas' in str(lab.tanist('init', A, '--create')) and not os.path.exists(A)
