"""A reader keeps a file of a single database's replica that has lost its name."""
import shutil
import signal

from groups import *
from sync_cases import A, B, set_up, start


def seen_by_another_program(path):
    return subprocess.run(['sqlite3', path, '.timeout 5000', 'SELECT group_concat(v) FROM t'], capture_output=True, text=True).stdout.strip()


def checkpoint_former_file(lab, move):
    """The reader has no extension."""
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2)
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), move(), eventually(lambda: 'former one' in lab.must('status', B)['notice'])
        eventually(lambda: seen_by_another_program(B) == '1,2'), insert(db, 3), failure(reader, 'PRAGMA wal_checkpoint')
    assert seen_by_another_program(B) == '1,2,3'


@case
def a_checkpoint_of_a_former_file_takes_no_commit_from_a_replica(lab):
    checkpoint_former_file(lab, lambda: os.rename('backup', B))


@case
def a_file_that_comes_after_a_removal_shares_no_wal_index(lab):
    def restore():
        lab.stop('a'), os.remove(B), eventually(lambda: 'was removed' in lab.problems(B)), shutil.copy('backup', B), start(lab, 'a')
    checkpoint_former_file(lab, restore)


@case
def a_replaced_file_stays_if_its_readers_have_restarted_before_the_sync(lab):
    create(A, 1), shutil.copy(A, 'backup'), run(A, 'INSERT INTO t VALUES(2)'), set_up(lab), lab.stop('a')
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), os.rename('backup', B), eventually(lambda: 'former one' in lab.must('status', B)['notice'])
    (inode := os.stat(B).st_ino), start(lab, 'a'), shows(B, 1, 2)
    assert os.stat(B).st_ino == inode


@case
def a_reader_that_has_dropped_its_lock_keeps_its_file_in_a_sync(lab):
    create(A, 1), set_up(lab)
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), open(B).close(), lab.must('resync', A, 'b'), insert(lab.waiting(A, 'applied:1'), 2)
        assert reader.execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_file_that_was_replaced_under_a_reader_without_a_daemon_shares_no_wal_index(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2)
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), lab.stop('b'), os.rename('backup', B), start(lab, 'b'), insert(db, 3), insert(db, 4)
        failure(reader, 'PRAGMA wal_checkpoint')
    assert seen_by_another_program(B) == '1,2,3,4'


@case
def a_connection_to_a_former_file_makes_no_checkpoint(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), (reader := lab.connect(B)).execute('SELECT * FROM t').fetchall(), os.rename('backup', B)
    eventually(lambda: failure(reader, 'SELECT * FROM t'))
    assert failure(reader, 'PRAGMA wal_checkpoint') == sqlite3.SQLITE_READONLY_DBMOVED


@contextlib.contextmanager
def during_first_sync(lab, megabytes=0):
    create(A, 1, megabytes=megabytes), lab.must('init', A), os.symlink('pages', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop'):
        start(lab, 'b')
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: os.path.exists('stop.seen'))
    yield
    os.remove('stop'), lab.nodes['b'].send_signal(signal.SIGCONT)


@case
def a_reader_that_opens_during_the_first_sync_gets_the_database(lab):
    with during_first_sync(lab):
        reader = sqlite3.connect(f'file:{B}?vfs={stock_vfs()}', uri=True)
    insert(lab.waiting(A, 'applied:1'), 2)
    assert reader.execute('SELECT v FROM t').fetchall() == [(1,), (2,)] and seen_by_another_program(B) == '1,2'


@case
def a_first_sync_without_room_to_write_into_an_open_file_waits_for_its_close(lab):
    lab.small_disk('b')
    with during_first_sync(lab, megabytes=55):
        reader = open(B, 'w')
    eventually(lambda: 'end that program' in lab.problems(B)), reader.close(), insert(lab.waiting(A, 'applied:1'), 2), shows(B, 1, 2)


@case
def a_connection_to_a_replaced_empty_replica_deletes_no_wal(lab):
    start(lab, 'b'), (early := lab.connect(f'file:{B}')), create('b/new', 1), os.rename('b/new', B), pathlib.Path(B + '-wal').write_text('x')
    assert failure(early, 'SELECT * FROM t') == sqlite3.SQLITE_READONLY_DBMOVED and os.path.exists(B + '-wal')


@case
def a_read_only_connection_learns_that_its_replica_was_made_anew(lab):
    create(A, 1), set_up(lab), (reader := lab.connect(f'file:{B}?mode=ro')).execute('SELECT * FROM t').fetchall()
    lab.stop('b'), shutil.rmtree('b'), start(lab, 'b'), lab.must('members', 'remove', A, 'b'), lab.add(A, 'b'), shows(B, 1)
    eventually(lambda: failure(reader, 'SELECT * FROM t') == sqlite3.SQLITE_READONLY_DBMOVED)


@case
def a_new_reader_does_not_hide_the_reader_of_a_former_file(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2)
    with stock(B) as former:
        former.execute('SELECT * FROM t').fetchall(), lab.stop('b'), os.rename('backup', B), lab.program(B, 'SELECT * FROM t')
        lab.stop('a'), start(lab, 'b'), lab.stop('b'), start(lab, 'b'), start(lab, 'a'), insert(db, 3), insert(db, 4)
        failure(former, 'PRAGMA wal_checkpoint')
    assert seen_by_another_program(B) == '1,2,3,4'


@case
def a_reader_that_has_restarted_before_the_sync_keeps_its_file(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.stop('a')
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), os.rename('backup', B), eventually(lambda: 'former one' in lab.must('status', B)['notice'])
    eventually(lambda: not lab.must('status', B)['notice'])
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), lab.stop('b')
        start(lab, 'b'), start(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 2)
        assert reader.execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_replaced_file_without_room_for_a_copy_waits_for_its_readers(lab):
    lab.small_disk('b'), create(A, 1, megabytes=55), set_up(lab), lab.stop('b'), shutil.move(B, 'copy'), open('b/filler', 'w'), shutil.move('copy', B)
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), start(lab, 'b'), eventually(lambda: 'close its readers' in lab.problems(B))
    insert(lab.waiting(A, 'applied:1'), 2)


@case
def a_former_reader_that_has_dropped_its_lock_keeps_no_live_wal(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2), lab.stop('a')
    with stock(B) as reader:
        reader.execute('SELECT * FROM t').fetchall(), open(B).close(), lab.program(B, 'SELECT * FROM t'), os.rename('backup', B)
        eventually(lambda: 'former one' in lab.must('status', B)['notice']), lab.processes[-1].kill()
        eventually(lambda: not lab.must('status', B)['notice']), start(lab, 'a'), insert(db, 3), insert(db, 4), failure(reader, 'PRAGMA wal_checkpoint')
    assert seen_by_another_program(B) == '1,2,3,4'
