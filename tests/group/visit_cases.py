"""A command that only looks leaves a database and its WAL as it has found them."""
import filecmp
import shutil

from crash_cases import TWO_WALS, crash_after
from damaged_note_cases import kill_after_seen_restore
from groups import *
from sync_cases import A, B, set_up, start
from voter_cases import elect


@case
def a_backup_leaves_a_killed_replica_promotable(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), lab.kill('b')
    lab.must('backup', B, 'out'), start(lab, 'b'), lab.fail_over(new=B)


@case
def a_look_at_a_killed_voter_of_a_group_prevents_no_election(lab):
    old = elect(lab, 'abw', 'durable:1')[0]
    new = 'b' if old == 'a' else 'a'
    insert(lab.waiting(old + '/x.db', 'applied:1'), 2), lab.kill('a', 'b')
    lab.must('status', new + '/x.db'), lab.tanist('verify', new), lab.tanist('backup', new, 'out'), lab.start(new)
    eventually(lambda: lab.must('status', new)['role'] == 'primary')


@case
def an_export_leaves_a_killed_replica_whole(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), lab.program(A, 'INSERT INTO t VALUES(9)'), lab.processes[-1].kill()
    lab.fail_over(new=B), start(lab, 'a'), shows(A, 1, 2)
    lab.program(B, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(3)"), lab.kill('a', 'b'), (before := os.stat(A).st_mtime_ns)
    lab.must('diverged', 'export', A, lab.must('diverged', 'list', A)['diverged'][0]['name'], 'out')
    assert os.stat(A).st_mtime_ns == before


@case
def no_command_joins_a_restored_file_with_the_former_wal(lab):
    kill_after_seen_restore(lab), shutil.copy(A, 'restored')
    for words in ('backup', A, 'out'), ('init', A), ('doctor', A), ('status', A):
        lab.tanist(*words)
        assert filecmp.cmp(A, 'restored', shallow=False), words
    start(lab, 'a'), shows(B, 1)


def back_up_moved_in_file(lab, replicate, is_noticed):
    create(A, 1), shutil.copy(A, 'backup'), shutil.copy(A, 'new'), replicate(lab)
    (db := lab.waiting(A, 'applied:1')).executescript(TWO_WALS), os.rename('new', A), eventually(is_noticed)
    said = lab.tanist('backup', A, 'out')
    assert filecmp.cmp(A, 'backup', shallow=False) and ('error' in said or said['warning'])


@case
def a_backup_joins_no_moved_in_file_with_the_wal_of_a_running_program(lab):
    back_up_moved_in_file(lab, set_up, lambda: 'replaced' in open('a.log').read())


@case
def a_backup_joins_no_moved_in_file_of_a_group_with_the_wal_of_a_running_program(lab):
    back_up_moved_in_file(lab, Groups.cluster, lambda: lab.databases('a')['problems'])


@case
def a_backup_of_a_file_that_does_not_fit_its_wal_warns(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', A)
    assert 'not checked yet' in lab.must('backup', A, 'out', '--no-check')['warning']


@case
def a_backup_after_a_crash_warns_only_if_the_wal_was_removed(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)')
    assert not lab.must('backup', A, 'whole')['warning']
    os.remove(A + '-wal')
    assert 'not checked yet' in lab.must('backup', A, 'out')['warning']


@case
def a_backup_after_a_last_close_without_a_daemon_does_not_warn(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), run(A, 'INSERT INTO t VALUES(3)')
    assert not lab.must('backup', A, 'out')['warning']


@case
def a_backup_begins_no_second_wal_in_a_group(lab):
    create(A, 1), lab.cluster(), insert(db := lab.waiting(A, 'applied:1'), 2)
    os.remove(A + '-wal'), os.remove(A + '-shm')
    assert 'let them close it' in str(lab.tanist('backup', A, 'out').get('error')) and values(B) == [1, 2]


@case
def doctor_deletes_no_wal_of_an_emptied_file(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), os.truncate(A, 0)
    assert 'its -wal is not' in str(lab.tanist('doctor', A)) and os.path.getsize(A + '-wal')


@case
def doctor_and_init_leave_no_wal_beside_a_closed_database(lab):
    create(A, 1)
    for command in 'doctor', 'init':
        lab.tanist(command, A)
        assert not os.path.exists(A + '-wal'), command


@case
def init_deletes_no_wal_of_an_emptied_file(lab):
    create(A, 1), lab.program(A, 'INSERT INTO t VALUES(2)'), lab.processes[-1].kill(), lab.processes[-1].wait(), os.truncate(A, 0)
    assert 'its -wal is not' in str(lab.tanist('init', A)) and os.path.getsize(A + '-wal')
    lab.must('init', A, '--create')


@case
def a_deep_verification_joins_no_restored_file_of_a_group_with_the_former_wal(lab):
    create(A, 1), shutil.copy(A, 'backup'), shutil.copy(A, 'new'), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(2)')
    shows(B, 1, 2), lab.processes[-1].kill(), lab.kill('a'), os.rename('new', A), lab.tanist('verify', 'a', '--deep')
    assert filecmp.cmp(A, 'backup', shallow=False)


@case
def a_deep_verification_calls_no_database_damaged_that_is_deleted_meanwhile(lab):
    create('a/job.db'), create('a/x.db'), lab.cluster(), os.symlink('a/x.db', 'hang')
    with lab.failing_disk(OWN_READS_HANG='hang'):
        report = beside(lab.tanist, 'verify', 'a', '--deep')
        eventually(lambda: os.path.exists('hang.seen'))  # job.db is compared by now
    os.remove('a/job.db'), os.remove('hang')
    assert report.result()['files']['damaged'] == report.result()['files']['unchecked'] == {}


@case
def no_program_is_told_that_the_engine_recovers_a_short_wal(lab):
    create(A, 1), set_up(lab)
    for _ in range(60):  # each round has met that recovery with a chance of about 5 %
        eventually(lambda: not os.path.exists(A + '-wal'))
        for _ in range(8):
            with contextlib.closing(sqlite3.connect(A, timeout=0)) as db:
                assert failure(db, 'SELECT count(*) FROM t') != sqlite3.SQLITE_BUSY_RECOVERY
                db.executescript('PRAGMA busy_timeout=9000; PRAGMA synchronous=OFF; INSERT INTO t VALUES(1)')


@case
def a_fence_right_after_the_start_passes_for_no_copied_wal(lab):
    create(A, 1), set_up(lab), lab.stop('a'), os.symlink(A + '-wal', 'slow')
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        start(lab, 'a'), lab.must('fence', A)
    assert 'was moved' not in open('a.log').read()
