"""A database is emptied or overwritten while a connection has it open."""
import shutil
import signal

from groups import *
from hidden_restore_cases import paused
from sync_cases import A, B, set_up
from window_cases import copy_over

MOVED = sqlite3.SQLITE_READONLY_DBMOVED


def empty(path):
    """As Laravel's migrate:fresh does. This process loses its locks on the file."""
    open(path, 'w').close()


@case
def a_file_that_is_emptied_before_the_first_statement_needs_a_new_connection(lab):
    create(A, 1), set_up(lab), (db := lab.connect(A)), empty(A)
    assert failure(db, 'SELECT * FROM sqlite_master') == failure(db, 'CREATE TABLE u(v)') == MOVED
    db.close(), (db := lab.connect(A)).execute('CREATE TABLE t(v)'), insert(db, 2), db.close()
    shows(B, 2), shows(A, 2)


@case
def a_file_of_a_group_that_is_emptied_before_the_first_statement_begins_anew_as_in_plain_sqlite(lab):
    create(A, 1), lab.cluster(), (db := lab.connect(A)), empty(A)
    db.execute('CREATE TABLE t(v)'), insert(db, 2), shows(B, 2)
    assert removed('b') == [[1]]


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


FORMER_WAL = 'x.db was replaced beside its former -wal'


def open_in_a_group(lab):
    create(A, 1), create('other', 7), run('other', 'INSERT INTO ballast VALUES(7)'), lab.cluster()
    insert(db := lab.waiting(A, 'applied:1'), 2)
    return db


def notice(lab):
    return lab.must('status', 'a')['notice']


@case
def a_group_joins_no_former_wal_to_a_file_that_was_moved_in(lab):
    db = open_in_a_group(lab)
    os.rename('other', A), db.close(), eventually(lambda: 'is of the former file' in str(lab.databases('a')))
    os.remove(A + '-wal'), shows(B, 7), shows(A, 7)


@case
def a_former_wal_that_cannot_be_read_is_not_joined(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        db = open_in_a_group(lab)
    with contextlib.closing(db):
        os.rename('other', A), os.symlink('0 read:*/a/x.db-wal', 'fails')
    eventually(lambda: 'Input/output error' in str(lab.databases('a'))), os.remove('fails')
    eventually(lambda: 'is of the former file' in str(lab.databases('a')))


@case
def a_groups_notice_of_a_former_wal_outlasts_that_wal(lab):
    db = open_in_a_group(lab)
    os.rename('other', A), eventually(lambda: FORMER_WAL in notice(lab)), db.close(), os.remove(A + '-wal'), shows(B, 7)
    assert FORMER_WAL in notice(lab)


@case
def a_group_reports_the_former_wal_of_a_file_that_was_copied_in(lab):
    with contextlib.closing(open_in_a_group(lab)):
        copy_over(A), eventually(lambda: FORMER_WAL in notice(lab))


@case
def a_groups_new_daemon_reports_a_former_wal(lab):
    db = open_in_a_group(lab)
    lab.kill('a'), os.rename('other', A), db.close(), lab.start('a'), eventually(lambda: FORMER_WAL in notice(lab))


@case
def a_wal_that_is_copied_with_its_database_is_no_former_wal(lab):
    db = open_in_a_group(lab)
    lab.nodes['a'].send_signal(signal.SIGSTOP), db.execute("PRAGMA tanist_ack='async'"), insert(db, 3)
    for path in A, A + '-wal':
        shutil.copy(path, 'copy'), os.rename('copy', path)
    db.close(), lab.nodes['a'].send_signal(signal.SIGCONT), shows(B, 1, 2, 3)
    assert not notice(lab)


def gets_the_zeroed_pages_behind_a_shorter_backup(lab, start):
    create('old.db', 0), create(A, 1, megabytes=2), run(A, 'PRAGMA secure_delete=ON; DELETE FROM ballast'), start(lab)
    db = lab.waiting(A, 'applied:1')
    with stock(B) as reader:  # the WAL stays, and states the former size
        insert(db, 2), reader.executescript('BEGIN; SELECT * FROM t'), insert(db, 3)
        subprocess.run(['cp', 'old.db', B], check=True), eventually(lambda: digest(B) == digest(A))
    insert(db, 4), run(B, 'PRAGMA wal_checkpoint(FULL)')
    eventually(lambda: os.path.getsize(B) == os.path.getsize(A))


@case
def a_replica_gets_the_zeroed_pages_behind_a_shorter_backup(lab):
    gets_the_zeroed_pages_behind_a_shorter_backup(lab, set_up)


@case
def a_replica_of_a_group_gets_the_zeroed_pages_behind_a_shorter_backup(lab):
    gets_the_zeroed_pages_behind_a_shorter_backup(lab, Groups.cluster)


def is_repaired_although_its_wal_was_written_back(lab, start):
    create(A, 1), shutil.copy(A, 'other'), start(lab)
    db = lab.waiting(A, 'applied:1')
    with stock(B) as reader:  # the WAL stays
        reader.execute('SELECT * FROM t').fetchall(), insert(db, 2), reader.executescript('BEGIN; SELECT * FROM t')
        run(B, 'PRAGMA wal_checkpoint'), copy_over(B)
        eventually(lambda: 'is repaired' in (log := open('b.log').read()) or log.count('sync is installed') > 1)
    db.execute('INSERT INTO ballast VALUES(1)'), run(B, 'PRAGMA wal_checkpoint(TRUNCATE)'), shows(B, 1, 2)


@case
def a_replica_is_repaired_although_its_wal_was_written_back(lab):
    is_repaired_although_its_wal_was_written_back(lab, set_up)


@case
def a_replica_of_a_group_is_repaired_although_its_wal_was_written_back(lab):
    is_repaired_although_its_wal_was_written_back(lab, Groups.cluster)


@case
def a_shorter_backup_over_the_open_file_of_a_replica_does_not_reach_its_group(lab):
    create('other', 0), create(A, 1, megabytes=2), lab.cluster()
    db = lab.waiting(A, 'applied:1')
    eventually(lambda: insert(db, 2) or os.path.exists(B + '-wal'))
    wanted = digest(A)
    copy_over(B), lab.must('switchover', 'a'), lab.streams('b')
    assert digest(B) == wanted


@case
def verify_finds_an_overwritten_page_whose_frame_was_written_back(lab):
    create(A, 1), lab.cluster()
    with stock(B) as reader:  # the WAL stays
        subprocess.run(['cp', B, 'other']), reader.execute('SELECT * FROM t').fetchall()
        insert(lab.waiting(A, 'applied:1'), 2), lab.stop('b'), copy_over(B)
        assert values(B) == [1] and list(lab.must('verify', 'b')['files']['differing']) == ['x.db']


def is_repaired_after_a_copy_during_a_write_to(lab, path):
    create(A, 1), shutil.copy(A, 'other'), run(A, 'INSERT INTO t VALUES(2)')
    with lab.failing_disk(WRITES_HANG='hangs'):
        lab.cluster()
    os.symlink(path, 'hangs'), lab.connect(A).execute('INSERT INTO ballast VALUES(randomblob(400000))')
    eventually(lambda: os.path.exists('hangs.seen')), copy_over(B), os.remove('hangs'), become_equal('a', 'b')


@case
def a_replica_of_a_group_notices_a_copy_while_it_connects(lab):
    is_repaired_after_a_copy_during_a_write_to(lab, B + '-shm')


@case
def a_replica_of_a_group_notices_a_copy_during_its_checkpoint(lab):
    is_repaired_after_a_copy_during_a_write_to(lab, B)


@case
def a_checkpoint_on_a_full_disk_is_not_taken_for_a_copy(lab):
    os.mkdir('a/s'), os.mkdir('b', 0o700), lab.small_disk('b/s'), create('a/s/x.db', 1, megabytes=20)
    lab.must('init', 'a', '--pattern', 's/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    db, grow = lab.waiting('a/s/x.db', 'applied:1'), 'INSERT INTO ballast VALUES(randomblob(?))'
    with stock('b/s/x.db') as reader:  # the WAL keeps its room
        reader.execute('SELECT * FROM t').fetchall(), db.execute(grow, [900000])
        with full_disk('b/s'):
            before = lab.bytes_read('b')
            for _ in range(5):
                db.execute(grow, [70000])
            assert lab.bytes_read('b') - before < 20e6
    become_equal('a', 'b')


@case
def only_the_first_checkpoint_of_a_reader_costs_a_whole_comparison(lab):
    create(A, 1, megabytes=10), lab.cluster()
    db, before = lab.waiting(A, 'applied:1'), lab.bytes_read('b')
    with stock(B) as reader:
        for mode in ['PASSIVE', 'TRUNCATE'] * 5:
            insert(db, 2), reader.executescript(f'SELECT * FROM t; PRAGMA wal_checkpoint({mode})')
    assert lab.bytes_read('b') - before < 70e6  # file and pack have 20 MB


@case
def a_chmod_on_a_replica_causes_no_checkpoint_for_each_commit(lab):
    create(A, 1), lab.cluster(), (db := lab.waiting(A, 'applied:1'))
    with stock(B) as reader:  # the daemon needs a connection
        reader.execute('SELECT * FROM t').fetchall(), insert(db, 2), os.chmod(B, 0o644), insert(db, 3)
        eventually(lambda: insert(db, 4) or values(B + '?immutable=1&ignored=') != values(B), 'only the WAL has a commit')


@case
def verify_finds_a_written_back_frame_that_a_recovery_would_bring_back(lab):
    create(A, 1), shutil.copy(A, 'other'), lab.cluster()
    lab.program(A, 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint'), lab.must('verify', 'a'), copy_over(A), shows(B, 1)
    assert list(lab.must('verify', 'a')['files']['differing']) == ['x.db']


@case
def a_torn_read_of_the_wal_index_packs_no_half_of_a_commit(lab):
    with lab.failing_disk(READS_TEAR='tears'):
        create(A, 1), lab.cluster()
    db, reader, daemon = stock(A).thing, stock(A).thing, lab.nodes['a']
    count_changes = lambda: stock('b/.group').thing.execute('SELECT count(*) FROM changes').fetchone()[0]
    insert(db, 2), shows(B, 1, 2), lab.must('verify', 'a'), (before := count_changes())
    with paused(lab):
        db.executescript('BEGIN; INSERT INTO t VALUES(3); INSERT INTO ballast VALUES(3); COMMIT'), os.symlink(A + '-shm', 'tears')
    os.waitpid(daemon.pid, os.WUNTRACED), os.remove('tears'), reader.executescript('BEGIN; SELECT * FROM t')
    insert(db, 4), db.execute('PRAGMA wal_checkpoint'), daemon.send_signal(signal.SIGCONT)  # that skips the page of t
    shows(B, 1, 2, 3, 4)
    assert count_changes() == before + 1


@case
def the_status_names_a_file_that_a_reader_has_checkpointed(lab):
    create(A, 1), lab.cluster(), (db := lab.waiting(A, 'applied:1'))
    eventually(lambda: insert(db, 2) or run(B, 'PRAGMA wal_checkpoint') or 'written x.db' in lab.must('status', 'b')['notice'])
    lab.stop('b'), lab.start('b'), insert(db, 3)
    assert 'x.db' not in lab.must('status', 'b')['notice']


@case
def no_program_joins_a_former_wal_that_a_groups_daemon_has_seen(lab):
    db = open_in_a_group(lab)
    os.rename('other', A), db.close(), eventually(lambda: 'stays locked' in str(lab.databases('a')))
    assert failure(sqlite3.connect(A, timeout=0), 'SELECT * FROM t') == sqlite3.SQLITE_BUSY
    os.remove(A + '-wal'), shows(B, 7), insert(lab.waiting(A, 'applied:1'), 8), shows(B, 7, 8)


@case
def a_former_wal_is_joined_if_its_file_comes_back(lab):
    db = open_in_a_group(lab)
    os.link(A, 'former'), os.rename('other', A), db.close(), eventually(lambda: 'stays locked' in str(lab.databases('a')))
    os.rename('former', A), eventually(lambda: not lab.problems('a')), insert(lab.waiting(A, 'applied:1'), 3), shows(B, 1, 2, 3)


@case
def a_switchover_joins_no_former_wal(lab):
    db = open_in_a_group(lab)
    os.rename('other', A), db.close(), eventually(lambda: 'stays locked' in str(lab.databases('a')))
    lab.must('switchover', 'a'), become_equal('b', 'a')
    assert values(B) == [1, 2] and lab.saved('a') and not stock(B).thing.execute('SELECT * FROM ballast').fetchall()


@case
def a_restart_joins_the_former_wal_to_an_exact_copy(lab):
    db = open_in_a_group(lab)
    shutil.copy(A, 'copy'), os.rename('copy', A), db.close(), eventually(lambda: 'restart tanistd' in str(lab.databases('a')))
    lab.stop('a'), lab.start('a'), insert(lab.waiting(A, 'applied:1'), 3), shows(B, 1, 2, 3)


@case
def a_restore_that_was_seen_keeps_the_former_state_after_a_restart(lab):
    lab.small_disk('a'), create('old', 1, megabytes=8), create('a/x.db', 1, 2), lab.cluster()
    pathlib.Path('a/fill').write_bytes(bytes(shutil.disk_usage('a').free - (12 << 20)))
    shutil.copyfile('old', 'a/x.db'), eventually(lambda: lab.databases('a')['problems'])
    lab.stop('a'), os.remove('a/fill'), lab.start('a'), shows('b/x.db', 1)
    assert removed('b') == [[1, 2]]


@case
def a_file_that_is_restored_behind_a_fence_gets_its_mark_after_a_long_transaction(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.must('fence', A), eventually(lambda: not os.path.exists(A + '-wal'))
    with lab.hanging_thread('a', 'capture'):
        os.rename('backup', A), (db := stock(A).thing).execute('BEGIN IMMEDIATE')
    eventually(lambda: lab.must('status', A).get('fence_lacks_mark')), db.close()
    eventually(lambda: not lab.must('status', A).get('fence_lacks_mark'))
    assert is_read_only(A)
