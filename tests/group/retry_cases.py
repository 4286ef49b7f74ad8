"""Commits that change no page, as the retry of an unconfirmed commit does."""
from groups import *
from sync_cases import A, B, set_up, start

PAY = 'UPDATE t SET v = 3'


def pipelined(lab, rule='durable:1', timeout=f'{PATIENCE}s'):
    return lab.waiting(A, rule, timeout).execute('PRAGMA tanist_commit_mode=pipelined').connection


def last_commit(db):
    return db.execute('PRAGMA tanist_last_commit').fetchone()[0]


def retry_until_the_replica_is_back(lab, start_replica):
    lab.kill('b'), (db := pipelined(lab, timeout='100ms'))
    assert [failure(db, PAY), failure(db, PAY), last_commit(db)] == [UNCONFIRMED, UNCONFIRMED, 'unconfirmed']
    db.close()
    for sql in PAY, 'DELETE FROM t WHERE 0':
        assert failure(pipelined(lab, timeout='100ms'), sql) == UNCONFIRMED
    start_replica(), (db := pipelined(lab, 'applied:1')).execute(PAY)
    assert last_commit(db) == 'confirmed' and values(B) == [3]


@case
def a_retry_that_changes_nothing_waits_for_the_first_try(lab):
    create(A, 2), set_up(lab), retry_until_the_replica_is_back(lab, lambda: start(lab, 'b'))


@case
def a_retry_that_changes_nothing_waits_for_the_first_try_in_a_group(lab):
    create(A, 2), lab.cluster(), retry_until_the_replica_is_back(lab, lambda: lab.start('b'))


@case
def a_retry_waits_until_a_commit_that_was_held_back_is_applied(lab):
    create(A, 2), set_up(lab), lab.must('hold', B), (db := lab.waiting(A)).execute(PAY)
    db.executescript("PRAGMA tanist_ack='applied:1'; PRAGMA tanist_ack_timeout='100ms'")
    assert failure(db, PAY) == UNCONFIRMED


@case
def a_retry_with_a_stronger_rule_waits_again(lab):
    create(A, 2), lab.cluster('abc'), lab.kill('c'), (db := pipelined(lab)).execute(PAY)
    db.executescript("PRAGMA tanist_ack='durable:2'; PRAGMA tanist_ack_timeout='100ms'")
    assert failure(db, PAY) == UNCONFIRMED


@case
def a_retry_of_a_confirmed_commit_needs_no_replica(lab):
    create(A, 2), create('a/y.db'), lab.cluster(), (db := pipelined(lab)).execute(PAY), lab.kill('b')
    insert(lab.connect('a/y.db'), 1), db.execute(PAY)
    assert last_commit(db) == 'confirmed'


@case
def a_rollback_and_a_read_wait_for_no_earlier_commit(lab):
    create(A, 2), lab.cluster(), lab.kill('b'), insert(lab.connect(A), 3)
    (db := pipelined(lab)).executescript('BEGIN IMMEDIATE; ROLLBACK; BEGIN; SELECT * FROM t; COMMIT')
    assert last_commit(db) == 'rolled_back'


@case
def an_unchanged_database_fails_no_commit_to_an_attached_file(lab):
    create(A), create('local.db', journal='delete'), lab.cluster(), lab.kill('b'), insert(lab.connect(A), 3)
    pipelined(lab, timeout='100ms').executescript("ATTACH 'local.db' AS l; BEGIN IMMEDIATE; INSERT INTO l.t VALUES(1); COMMIT")
    assert values('local.db') == [1]


def write_beside_readers(lab):
    lab.kill('b'), (db := pipelined(lab, timeout='100ms'))
    for opened in lambda: db.execute('SELECT * FROM sqlite_master'), lambda: db.blobopen('ballast', 'b', 1, readonly=True):
        with contextlib.closing(opened()):
            codes = [failure(db, f'INSERT INTO t VALUES({value})') for value in (1, 2, 3)]
        assert codes == [UNCONFIRMED] + 2 * [sqlite3.SQLITE_INTERRUPT] and last_commit(db) == 'unconfirmed', codes
    assert values(A) == [1, 1]


@case
def only_a_write_that_happened_is_called_unconfirmed(lab):
    create(A, megabytes=1), set_up(lab), write_beside_readers(lab)


@case
def only_a_write_that_happened_is_called_unconfirmed_in_a_group(lab):
    create(A, megabytes=1), lab.cluster(), write_beside_readers(lab)
