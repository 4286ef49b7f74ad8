"""A program keeps a lock, because its transaction is open or it stands still. The cluster goes on meanwhile."""
from groups import *
from load_cases import join
from sync_cases import A, B, set_up, start
from voter_cases import voters

ROLLED_BACK = 21514


@case
def a_transaction_of_a_group_does_not_outlast_a_time_as_a_replica(lab):
    create(A), lab.cluster('abc'), (db := lab.waiting(A)).execute('BEGIN'), insert(db, 1)
    lab.kill('a'), lab.must('promote', 'b', '--yes'), lab.start('a')
    create('b/y.db'), shows('a/y.db'), shows('c/y.db')
    lab.kill('b'), lab.must('promote', 'a', '--yes')
    assert failure(db, 'COMMIT') == ROLLED_BACK
    eventually(lambda: not failure(db, 'INSERT INTO t VALUES(2)')), shows('c/x.db', 2)
