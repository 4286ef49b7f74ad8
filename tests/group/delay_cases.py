"""A replica lags on purpose, and its log has a commit that the next primary lacks."""
from groups import *
from schema_cases import for_group_and_single


def add_replica(lab, node):
    os.mkdir('c', 0o700), lab.start('c'), lab.add(node('a'), 'c'), shows('c/x.db', 1)


def fail_over_behind_it(lab, node, *options):
    """Both replicas get row 2. Only c gets row 3. Then b leads, and c confirms row 4."""
    insert(db := lab.waiting('a/x.db', 'durable:2'), 2), shows('b/x.db', 1, 2), lab.kill('b')
    db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 3), lab.kill('a', 'c'), lab.start('b')
    lab.fail_over('a', node('b')), lab.serve('c', '--db', node('c'), *options)
    eventually(lambda: lab.must('diverged', 'list', node('c'))['diverged']), insert(lab.waiting('b/x.db'), 4)


@for_group_and_single
def a_failover_keeps_the_lag_of_a_delayed_replica(lab, node):
    add_replica(lab, node), lab.stop('c'), lab.serve('c', '--db', node('c'), '--apply-delay', '1h')
    fail_over_behind_it(lab, node, '--apply-delay', '1h')
    assert values('c/x.db') == [1]
    lab.stop('c'), lab.start('c'), shows('c/x.db', 1, 2, 4)


@for_group_and_single
def a_failover_keeps_the_lag_of_a_held_replica(lab, node):
    add_replica(lab, node), lab.must('hold', node('c')), fail_over_behind_it(lab, node)
    assert values('c/x.db') == [1]
    lab.must('hold', node('c'), '--release'), shows('c/x.db', 1, 2, 4)
