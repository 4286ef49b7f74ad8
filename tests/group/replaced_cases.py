"""Somebody removes or replaces one of a single database's files, and a program or a command comes next."""
import shutil
import signal

from groups import *
from crash_cases import crash_after
from sync_cases import A, B, set_up, start
from window_cases import copy_over, open_beside_other_file

LOST = 'has lost commits with its -wal'
NODE = A + '-tanist/node'


@case
def a_removed_wal_is_noticed_if_its_commit_came_right_after_a_checkpoint(lab):
    db = open_beside_other_file(lab)
    lab.nodes['a'].send_signal(signal.SIGSTOP), db.executescript("PRAGMA tanist_ack='async'; PRAGMA wal_checkpoint"), insert(db, 3)
    lab.nodes['a'].send_signal(signal.SIGCONT), shows(B, 1, 2, 3), lab.must('verify', A)
    lab.kill('a'), os.remove(A + '-wal'), db.close(), os.chmod(A, 0o600)  # so the file's times prove nothing
    assert LOST in lab.refusal('--db', A)


@case
def a_removed_wal_is_noticed_if_a_checkpoint_has_written_a_part_of_it(lab):
    create(A), set_up(lab), (db := lab.waiting(A, 'applied:1')).execute('INSERT INTO ballast VALUES(1)')
    (reader := lab.connect(A)).executescript('BEGIN; SELECT * FROM t')
    insert(db, 2), db.executescript('PRAGMA wal_checkpoint'), lab.must('verify', A)
    lab.kill('a'), os.remove(A + '-wal'), reader.close(), db.close()
    assert LOST in lab.refusal('--db', A)


@case
def a_removed_wal_is_noticed_if_the_engine_died_right_after_its_first_commit(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A), 1), db.executescript('PRAGMA wal_checkpoint(RESTART)')
    insert(db, 2), lab.kill('a'), os.remove(A + '-wal'), db.close()
    assert LOST in lab.refusal('--db', A)


@case
def a_removed_wal_is_noticed_if_the_application_has_begun_another(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), os.remove(A + '-wal'), insert(db := lab.connect(A), 3)
    assert LOST in lab.refusal('--db', A)


@case
def an_application_cannot_end_the_refusal_of_a_removed_wal(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), os.remove(A + '-wal'), lab.refusal('--db', A)
    (db := lab.connect(A)).execute('PRAGMA busy_timeout=1')
    assert failure(db, 'INSERT INTO t VALUES(3)') == sqlite3.SQLITE_BUSY
    db.close(), run(A, 'INSERT INTO t VALUES(4)')
    assert 'let a replica take over' in lab.refusal('--db', A)
    os.remove(A + '-tanist/waited'), start(lab, 'a'), insert(lab.waiting(A), 5), shows(B, 1, 4, 5)


@case
def a_former_primary_syncs_after_its_application_has_begun_another_wal(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), os.remove(A + '-wal'), insert(db := lab.connect(A), 3)
    lab.refusal('--db', A), db.close(), lab.fail_over('a', B), start(lab, 'a'), shows(A, 1, 2)
    assert lab.must('diverged', 'list', A)['diverged']


@case
def a_removed_wal_may_be_put_back_after_the_refusal(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), os.rename(A + '-wal', 'aside'), lab.refusal('--db', A)
    os.rename('aside', A + '-wal'), start(lab, 'a'), insert(lab.waiting(A), 3), shows(B, 1, 2, 3)


def stays_whole_behind_a_fence(lab, restore):
    db = open_beside_other_file(lab)
    restore(), (answer := lab.tanist('fence', A)), db.close(), shows(B, 1), shows(A, 1)
    assert 'was replaced' in str(answer) or 'still reads the former files' in answer['stock_processes']
    eventually(lambda: lab.tanist('fence', A).keys().isdisjoint({'stock_processes', 'error'}))
    assert is_read_only(A)


@case
def a_fence_joins_no_former_wal_to_a_file_that_was_copied_in(lab):
    stays_whole_behind_a_fence(lab, lambda: copy_over(A))


@case
def a_fence_joins_no_former_wal_to_a_file_that_was_moved_in(lab):
    stays_whole_behind_a_fence(lab, lambda: os.rename('other', A))


@case
def unfence_joins_no_former_wal_to_a_restored_file(lab):
    db = open_beside_other_file(lab)
    lab.must('fence', A), copy_over(A), (answer := lab.tanist('unfence', A)), db.close(), shows(B, 1)
    assert 'was replaced' in str(answer)
    lab.must('unfence', A), insert(lab.waiting(A), 3), shows(B, 1, 3)


@case
def an_open_makes_no_database_behind_a_fence(lab):
    create(A, 1), set_up(lab), lab.must('fence', A), eventually(lambda: not os.path.exists(A + '-wal')), os.remove(A)
    assert 'a fenced node makes no new database' in why_not_opened(lab, A) and not os.path.exists(A)
    open(A, 'w').close()
    assert 'a fenced node makes no new database' in why_not_opened(lab, A) and os.path.getsize(A) == 0
    assert 'is missing or empty' in str(lab.tanist('unfence', A))
    lab.must('promote', B, '--yes'), shows(B, 1)


@case
def a_file_that_another_program_makes_behind_a_fence_reaches_the_replica(lab):
    create(A, 1), set_up(lab), lab.must('fence', A), eventually(lambda: not os.path.exists(A + '-wal')), os.remove(A)
    run(A, 'PRAGMA journal_mode=WAL'), become_equal('a', 'b'), lab.must('unfence', A)
    lab.waiting(A).executescript('CREATE TABLE t(v); INSERT INTO t VALUES(2)'), shows(B, 2)


def open_on_a_voter(lab):
    create(A, 1), shutil.copy(A, 'other'), run('other', 'INSERT INTO ballast VALUES(7)'), lab.must('init', A)
    start(lab, 'b', *AUTOMATIC, '--nofailover', 'true'), lab.add(A, 'b'), start(lab, 'a', *AUTOMATIC), shows(B, 1)
    eventually(lambda: lab.must('status', A)['lease']), insert(db := lab.waiting(A, 'applied:1'), 2)
    return db


def add_witness(lab):
    start(lab, 'w', '--witness'), lab.add(A, 'w')


def stays_whole_after_an_election(lab, restore_and_elect):
    db = open_on_a_voter(lab)
    restore_and_elect(), eventually(lambda: 'cannot begin reason="the database file was replaced' in open('a.log').read() and
                                    'was replaced' in lab.problems(A))
    db.close(), shows(B, 1), eventually(lambda: lab.must('status', A)['lease']), insert(lab.waiting(A), 3), shows(B, 1, 3)


@case
def an_election_joins_no_former_wal_to_a_file_that_was_copied_in(lab):
    stays_whole_after_an_election(lab, lambda: (copy_over(A), add_witness(lab)))


@case
def an_election_joins_no_former_wal_to_a_file_that_was_moved_in(lab):
    stays_whole_after_an_election(lab, lambda: (os.rename('other', A), add_witness(lab)))


@case
def an_election_joins_no_former_wal_to_a_restored_file_after_a_restart(lab):
    stays_whole_after_an_election(lab, lambda: (copy_over(A), lab.stop('a'), start(lab, 'a')))


@case
def the_notice_of_a_restore_under_a_program_outlives_a_restart(lab):
    db = open_beside_other_file(lab)
    copy_over(A), lab.stop('a'), start(lab, 'a')
    assert 'was replaced' in lab.must('status', A)['notice']
    db.close(), shows(B, 1), eventually(lambda: not lab.must('status', A)['notice'])


@case
def an_older_node_file_does_not_end_the_fence_of_a_running_daemon(lab):
    create(A), set_up(lab), shutil.copy(NODE, 'older'), lab.must('fence', A), shutil.copy('older', NODE)
    lab.stop('a'), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced'


def switch_over_with_older_node_file(lab):
    open_beside_other_file(lab).close(), shutil.copy(NODE, 'older'), lab.must('switchover', A)
    insert(lab.waiting(B, 'applied:1'), 3)


@case
def a_running_replica_overwrites_the_node_file_of_its_time_as_primary(lab):
    switch_over_with_older_node_file(lab), (latest := open(NODE).read()), shutil.copy('older', NODE)
    eventually(lambda: open(NODE).read() == latest)


@case
def a_start_with_an_older_node_file_makes_no_replica_writable(lab):
    switch_over_with_older_node_file(lab), lab.kill('a', 'b'), shutil.copy('older', NODE), os.remove(A + '-tanist/waited')
    said = lab.refusal('--db', A)
    assert why_not_opened(lab, A) and 'is older than the log' in said


@case
def advice_can_be_pasted_if_the_path_has_a_space(lab):
    create(db := 'a/my x.db'), lab.must('init', db), os.chmod(db + '-tanist/identity', 0o644)
    subprocess.run(lab.refusal('--db', db).split('run: ')[-1], shell=True, check=True), lab.serve('a', '--db', db)


@case
def the_status_says_that_a_fence_lacks_its_mark(lab):
    db = open_beside_other_file(lab)
    os.rename('other', A), lab.tanist('fence', A)
    assert 'may still write' in lab.problems(A)
    db.close(), eventually(lambda: 'every write is refused' in lab.problems(A))


@case
def an_older_node_file_does_not_end_the_fence_of_a_stopped_daemon(lab):
    create(A), set_up(lab), shutil.copy(NODE, 'older'), lab.must('fence', A), lab.stop('a'), shutil.copy('older', NODE), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced' and why_not_opened(lab, A)
    lab.must('unfence', A), lab.kill('a'), start(lab, 'a'), insert(lab.waiting(A), 1)


@case
def a_read_only_mark_that_a_commit_brings_to_a_primary_is_removed(lab):
    """sqlite3_rsync commits one through sqlite_dbpage, which few builds have. So this edits the frame."""
    db = open_beside_other_file(lab)
    lab.nodes['a'].send_signal(signal.SIGSTOP), os.waitpid(lab.nodes['a'].pid, os.WUNTRACED)
    db.executescript("PRAGMA tanist_ack='async'; PRAGMA user_version=1")
    with open(A + '-wal', 'r+b') as wal:
        wal.seek(wal.read().rindex(b'SQLite format 3') + 18), wal.write(b'\3')
    assert is_read_only(A)
    lab.nodes['a'].send_signal(signal.SIGCONT), eventually(lambda: not is_read_only(A))


@case
def the_log_names_a_chmod_as_the_cause_of_its_sync(lab):
    create(A), set_up(lab), lab.must('pause', A), lab.stop('a'), (before := os.stat(A).st_ctime_ns)
    eventually(lambda: os.chmod(A, 0o600) or os.stat(A).st_ctime_ns != before), start(lab, 'a')
    assert 'as after chmod, chown or ln' in open('a.log').read()


@case
def a_replica_notices_that_a_parent_directory_was_put_back(lab):
    os.makedirs('a/p/q'), create('a/p/q/x.db', 1), lab.must('init', 'a', '--pattern', 'p/q/*.db'), lab.cluster(), shows('b/p/q/x.db', 1)
    subprocess.run('cp -a b/p snapshot', shell=True), insert(lab.waiting('a/p/q/x.db', 'applied:1'), 2)
    eventually(lambda: not os.path.exists('b/p/q/x.db-wal')), time.sleep(3)  # a file that was just written is checked again anyway
    os.rename('b/p', 'former'), os.rename('snapshot', 'b/p')
    is_repaired = lambda: shutil.copy('b/p/q/x.db', 'seen.db') and values('seen.db') == [1, 2]  # a reader's close would be an event
    eventually(is_repaired, 'the file is repaired before the next scan', 30)
