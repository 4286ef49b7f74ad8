"""A database of a group is empty until its first commit, and has no WAL whose gate would check it."""
from groups import *

A, NEW = 'a/x.db', 'a/new.db'


def begin_first_transaction(lab):
    return lab.connect(NEW).executescript('BEGIN; CREATE TABLE t(v); INSERT INTO t VALUES(1)').connection


@case
def a_switchover_loses_no_first_commit(lab):
    create(A), lab.cluster(), (db := begin_first_transaction(lab)), (other := lab.connect(A)).execute('PRAGMA busy_timeout=0')
    with lab.write_lock('b/x.db'):  # the successor lags, so writers wait
        insert(other, 1), (switchover := beside(lab.tanist, 'switchover', 'a', '--to', 'b'))
        eventually(lambda: failure(other, 'BEGIN IMMEDIATE') or other.execute('COMMIT') and None)
        assert (failure(db, 'COMMIT') or 0) & 0xff == sqlite3.SQLITE_READONLY
    assert switchover.result()['done'] and not values(NEW) and not lab.saved('a')


@case
def a_deleted_empty_file_takes_no_first_commit(lab):
    create(A), lab.cluster(), (db := begin_first_transaction(lab)), os.remove(NEW), create('a/later.db'), shows('b/later.db')
    assert failure(db, 'COMMIT') == sqlite3.SQLITE_READONLY_DBMOVED
