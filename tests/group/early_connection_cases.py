"""A connection was opened with the extension before the set-up, and opens its WAL afterwards."""
from groups import *
from sync_cases import A, B, set_up


def early_and_late(lab):
    create(A, 1, journal='delete'), (early := lab.connect(A)).execute('SELECT * FROM t').fetchall(), set_up(lab)
    (late := lab.waiting(A)), early.execute('SELECT * FROM t').fetchall()
    return early, late


@case
def the_close_of_an_early_connection_harms_no_later_one(lab):
    early, late = early_and_late(lab)
    early.close(), insert(late, 2), late.execute('PRAGMA tanist_commit_mode=pipelined'), insert(late, 3), shows(B, 1, 2, 3)


@case
def an_early_connection_writes_beside_a_later_one_and_after_its_close(lab):
    early, late = early_and_late(lab)
    insert(early, 2), late.close(), insert(early, 3), shows(B, 1, 2, 3)


@case
def an_early_connection_of_a_group_goes_on_when_its_file_turns_to_wal(lab):
    create(A, 1, journal='delete'), (early := lab.connect(A)), lab.cluster(), insert(early, 2)
    lab.connect(A).close(), insert(early, 3), shows(B, 1, 2, 3)


@case
def an_unused_early_connection_of_a_group_can_read(lab):
    create(A, 1), (early := lab.connect(A)), lab.cluster()
    assert early.execute('SELECT * FROM t').fetchall() == [(1,)]


@case
def an_early_connection_of_a_group_obeys_a_fence(lab):
    create(A, 1), (early := lab.connect(A)), lab.cluster(), insert(early, 2), lab.must('fence', 'a')
    assert failure(early, 'INSERT INTO t VALUES(3)') == sqlite3.SQLITE_READONLY
