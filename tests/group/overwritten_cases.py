"""A database is emptied or overwritten while a connection has it open."""
import shutil
import signal

from groups import *
from sync_cases import A, B, set_up
from window_cases import copy_over

MOVED = sqlite3.SQLITE_READONLY_DBMOVED


def empty(path):
    """As Laravel's migrate:fresh does. This process loses its locks on the file."""
    open(path, 'w').close()


def refuses_and_begins_anew(lab):
    db = lab.connect(A)
    empty(A)
    assert failure(db, 'SELECT * FROM sqlite_master') == failure(db, 'CREATE TABLE u(v)') == MOVED
    db.close(), (db := lab.connect(A)).execute('CREATE TABLE t(v)'), insert(db, 2), db.close()
    shows(B, 2), shows(A, 2)


@case
def a_file_that_is_emptied_before_the_first_statement_needs_a_new_connection(lab):
    create(A, 1), set_up(lab), refuses_and_begins_anew(lab)


@case
def a_file_of_a_group_that_is_emptied_before_the_first_statement_needs_a_new_connection(lab):
    create(A, 1), lab.cluster(), refuses_and_begins_anew(lab)


@case
def an_emptied_file_takes_no_commit_although_the_wal_has_all_pages(lab):
    create(A, 1), set_up(lab), (db := lab.waiting(A)).execute('VACUUM'), empty(A)
    assert failure(db, 'INSERT INTO t VALUES(2)') == MOVED


@case
def a_stock_commit_after_the_file_was_emptied_stays(lab):
    create(A, 1), set_up(lab)
    with stock(A) as db:
        insert(db, 2), db.execute('VACUUM'), shows(B, 1, 2), lab.must('verify', A)
        lab.nodes['a'].send_signal(signal.SIGSTOP), os.waitpid(lab.nodes['a'].pid, os.WUNTRACED), empty(A)
        eventually(lambda: db.execute('PRAGMA user_version=1') and os.path.getmtime(A + '-wal') > os.path.getmtime(A))
        insert(db, 3)
    lab.nodes['a'].send_signal(signal.SIGCONT), eventually(lambda: os.path.getsize(A))
    shows(A, 1, 2, 3), shows(B, 1, 2, 3)


@case
def the_engine_does_not_delete_the_wal_of_an_emptied_file(lab):
    create(A, 1), set_up(lab)
    with stock(A) as db:
        db.execute('VACUUM'), lab.must('verify', A), subprocess.run(['truncate', '-s0', A], check=True)
        eventually(lambda: insert(db, 2) or 'mark may be wrong' in open('a.log').read())  # it has tried an open
        assert os.path.exists(A + '-wal')


@case
def a_file_that_is_copied_in_before_the_first_statement_keeps_its_tables(lab):
    create(A, 1), shutil.copy(A, 'other'), run('other', 'CREATE TABLE u(v)'), lab.cluster()
    db = lab.connect(A)
    copy_over(A), db.execute('INSERT INTO u VALUES(1)'), db.close(), become_equal('a', 'b')
