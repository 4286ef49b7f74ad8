"""A setting that only counts after a change of role is in force then, or is reported before."""
from groups import *
from sync_cases import A, B


def restart(lab, node, **settings):
    lab.stop(node), lab.set(node, **settings), lab.start(node)


@case
def a_replica_says_that_its_automatic_failover_is_not_in_force(lab):
    create(A), lab.cluster('abc'), restart(lab, 'b', failover='automatic')
    eventually(lambda: 'not automatic' in lab.must('status', 'b')['notice'])
    restart(lab, 'a', failover='automatic'), lab.leader(), eventually(lambda: not lab.must('status', 'b')['notice'])


@case
def the_advice_for_a_stopped_replica_keeps_its_ack(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1'):
        create(A), lab.cluster(), lab.stop('b')
    assert 'TANIST_ACK=durable:1' in lab.problems('b')
