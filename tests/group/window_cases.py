"""A file changes, and a stop or a change of role follows before the next check."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start


def open_beside_other_file(lab):
    """The file `other` has a row in a page that no commit writes."""
    create(A, 1), shutil.copy(A, 'other'), run('other', 'INSERT INTO ballast VALUES(7)'), set_up(lab)
    insert(db := lab.waiting(A, 'applied:1'), 2)
    return db


def copy_over(path):
    subprocess.run(['cp', 'other', path], check=True)


def end_equal():
    eventually(lambda: digest(A) == digest(B) is not None)


@case
def a_file_that_is_moved_in_just_before_a_stop_is_replicated(lab):
    db = open_beside_other_file(lab)
    os.rename('other', A), lab.stop('a'), db.close(), start(lab, 'a'), end_equal()


@case
def a_file_that_is_copied_in_between_two_engines_is_replicated(lab):
    db = open_beside_other_file(lab)
    lab.stop('a'), copy_over(A), start(lab, 'a'), db.close(), shows(B, 1), end_equal()


@case
def a_folder_that_is_copied_back_after_a_crash_keeps_its_wal(lab):
    create(A), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(1)'), shows(B, 1), lab.kill('a')
    lab.processes[-1].kill(), lab.processes[-1].wait()
    subprocess.run('cp -a a moved && rm -r a && mv moved a', shell=True, check=True), lab.must('init', '--keep', A), start(lab, 'a')
    insert(lab.waiting(A, 'applied:1'), 2), shows(B, 1, 2)


@case
def a_file_that_is_replaced_by_its_own_copy_after_a_crash_keeps_its_wal(lab):
    create(A), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(1)'), shows(B, 1), lab.kill('a')
    lab.processes[-1].kill(), lab.processes[-1].wait(), shutil.copy(A, 'same'), os.rename('same', A), start(lab, 'a')
    insert(lab.waiting(A, 'applied:1'), 2), shows(B, 1, 2)


@case
def a_commit_hides_no_copy_between_two_engines(lab):
    (db := open_beside_other_file(lab)).execute("PRAGMA tanist_ack='async'")
    lab.stop('a'), copy_over(A), insert(db, 3), start(lab, 'a'), db.close(), end_equal()


@case
def a_file_that_is_copied_in_after_a_kill_is_replicated(lab):
    db = open_beside_other_file(lab)
    lab.kill('a'), copy_over(A), start(lab, 'a'), db.close(), end_equal()


@case
def a_primary_whose_file_was_overwritten_syncs_as_a_replica(lab):
    db = open_beside_other_file(lab)
    copy_over(A), lab.must('switchover', A), db.close(), end_equal(), shows(B, 1, 2)


@case
def a_replica_whose_wal_was_emptied_does_not_lead_without_its_commits(lab):
    db = open_beside_other_file(lab)
    os.truncate(B + '-wal', 0), lab.tanist('switchover', A), shows(B, 1, 2), end_equal()


@case
def a_switchover_to_a_file_that_was_just_replaced_leaves_a_primary(lab):
    db = open_beside_other_file(lab)
    os.rename('other', B), lab.tanist('switchover', A), shows(B, 1, 2)
    assert 'primary' in [lab.must('status', path)['role'] for path in (A, B)]


@case
def a_primary_archives_its_commits_before_it_hands_over_at_a_stop(lab):
    create(A), set_up(lab), lab.stop('a'), open(A + '-tanist/tanist.toml', 'a').write('hand_over_on_stop = true')
    start(lab, 'a', '--archive', 'kept', '--archive-every', '1h'), lab.wait_archived(A)
    insert(lab.waiting(A, 'applied:1'), 1), lab.stop('a'), lab.must('restore', 'kept', 'out.db')
    assert (lab.must('status', B)['role'], values('out.db')) == ('primary', [1])


@case
def a_replica_keeps_a_database_that_was_overwritten_behind_a_fence(lab):
    create(A, 1), lab.cluster(), lab.must('backup', A, 'other'), run(A, 'INSERT INTO t VALUES(2)'), lab.must('fence', 'a')
    copy_over(A), eventually(lambda: open(A, 'rb').read(19)[18] == 3), lab.must('unfence', 'a'), shows(B, 1)
    assert removed('b') == [[1, 2]]


@case
def a_delayed_replica_keeps_its_waiting_commits_through_a_sync(lab):
    db = open_beside_other_file(lab)
    lab.stop('b'), start(lab, 'b', '--apply-delay', '1h'), db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 3), db.close()
    os.rename('other', A), shows(B, 1)
    assert [values(path) for path in sorted(glob.glob(B + '-tanist/removed/*.db'))] == [[1, 2], [1, 2, 3]]


@case
def neither_a_switchover_nor_a_restart_joins_the_former_wal_to_a_new_file(lab):
    db = open_beside_other_file(lab)
    run('other', 'CREATE VIEW u AS SELECT 1'), os.rename('other', A), eventually(lambda: 'was replaced' in lab.problems(A))
    assert 'error' in lab.tanist('switchover', A)
    lab.stop('a'), db.close(), start(lab, 'a'), shows(B, 1), end_equal()


@case
def a_refused_start_writes_no_former_wal_into_a_larger_file(lab):
    db = open_beside_other_file(lab)
    run('other', 'CREATE TABLE u(v)'), os.rename('other', A), eventually(lambda: 'was replaced' in lab.problems(A)), lab.stop('a'), db.close()
    assert 'malformed' in lab.refusal('--db', A)
    os.rename(A + '-wal', 'former-wal'), start(lab, 'a'), shows(B, 1), end_equal()
