"""In a group, a checkpoint or the daemon's own write explains the time of a file that was also overwritten."""
from groups import *
from hidden_restore_cases import await_look, paused, write_over
from sync_cases import A, B
from window_cases import end_equal


def commit_after_backup(lab):
    """The file `other` lacks one row, and has the same header."""
    create(A, 1, megabytes=1), run(A, 'CREATE TABLE hot AS SELECT 0 AS n')
    with lab.failing_disk(WRITES_HANG='hangs', OWN_WRITES_HANG='hangs'):
        lab.cluster()
    lab.must('backup', A, 'other'), insert(db := lab.waiting(A, 'applied:1'), 2)
    return db


def count_and_checkpoint(db):
    db.executescript('UPDATE hot SET n = n + 1; PRAGMA wal_checkpoint')


def copy_during_next_write(db, sql):
    os.symlink(B, 'hangs'), db.executescript("PRAGMA tanist_ack='async';" + sql)
    eventually(lambda: os.path.exists('hangs.seen')), write_over(B), os.remove('hangs')
    eventually(lambda: 'is repaired' in open('b.log').read()), end_equal()


@case
def a_replicas_own_checkpoint_hides_no_copy_in_place(lab):
    db = commit_after_backup(lab)
    lab.stop('b')
    with lab.failing_disk(WRITES_HANG='hangs'):
        lab.start('b')
    copy_during_next_write(db, 'UPDATE ballast SET b = randomblob(1000000)')


@case
def a_replicas_write_to_a_closed_file_hides_no_copy_in_place(lab):
    db = commit_after_backup(lab)
    eventually(lambda: not os.path.exists(B + '-wal') and time.time() - os.path.getctime(B) > 1.1)  # it counts as idle
    copy_during_next_write(db, 'UPDATE hot SET n = 1')


@case
def an_earlier_checkpoint_hides_no_copy_from_a_groups_primary(lab):
    db = commit_after_backup(lab)
    with paused(lab):
        db.execute('PRAGMA wal_checkpoint'), write_over(A)
    shows(B, 1), end_equal()
    assert removed('b') == [[1, 2]]


def copy_before_checkpoint(lab, db):
    db.executescript("UPDATE hot SET n = n + 1; PRAGMA tanist_ack='async'"), await_look(lab)
    with paused(lab):
        write_over(A), count_and_checkpoint(db)
    shows(B, 1), end_equal()


@case
def a_later_checkpoint_hides_no_copy_from_a_groups_primary(lab):
    db = commit_after_backup(lab)
    for _ in range(4):  # these pages must not displace the one that proves the copy
        db.execute('UPDATE ballast SET b = randomblob(1000000)'), count_and_checkpoint(db)
    db.execute('UPDATE ballast SET b = randomblob(1000000)'), copy_before_checkpoint(lab, db)


@case
def a_new_daemon_of_a_group_knows_the_pages_that_prove_a_copy(lab):
    count_and_checkpoint(db := commit_after_backup(lab)), lab.kill('a'), lab.start('a')
    copy_before_checkpoint(lab, db)


@case
def partial_checkpoints_and_a_shrinking_file_pass_for_no_copy(lab):
    create(A, 1, megabytes=20), run(A, 'PRAGMA auto_vacuum=FULL; CREATE TABLE hot AS SELECT 0 AS n; VACUUM'), lab.cluster()
    insert(db := lab.waiting(A, 'applied:1'), 2), (before := lab.bytes_read('b'))
    with stock(A) as on_a, stock(B) as on_b:
        for step in ['BEGIN; SELECT * FROM t', '', 'COMMIT', ''] * 3:
            for sql in filter(None, step.split(';')):
                on_a.execute(sql).fetchall(), on_b.execute(sql).fetchall()
            db.execute('INSERT INTO t VALUES(randomblob(50000))'), count_and_checkpoint(db)
            db.execute('DELETE FROM t WHERE rowid > 1'), count_and_checkpoint(db)
    assert lab.bytes_read('b') - before < 30e6 and 'replaced' not in open('a.log').read()  # file and pack have 40 MB
