"""Application and daemon crash, and somebody restores the primary's file beside the WAL that they left."""
import shutil
import unittest.mock

from groups import *
from sync_cases import A, B, set_up, start

TWO_WALS = 'INSERT INTO ballast VALUES(7); PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO t VALUES(2);'


def crash_after(lab, script):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1';" + script)
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait()


def is_restored_without_wal(lab):
    assert pathlib.Path(A).read_bytes() == pathlib.Path('backup').read_bytes()
    os.rename(A + '-wal', 'former-wal'), start(lab, 'a'), shows(B, 1), become_equal('a', 'b')


@case
def a_backup_beside_a_later_wal_is_refused_and_stays_whole(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', A)
    assert 'does not fit' in lab.refusal('--db', A) and 'does not fit' in lab.refusal('--db', A)
    is_restored_without_wal(lab)


@case
def a_backup_beside_a_later_wal_is_refused_after_a_boot(lab):
    lab.own_machine('a'), crash_after(lab, 'PRAGMA synchronous=FULL;' + TWO_WALS), lab.cut_power('a'), shutil.copy('backup', A)
    assert lab.spawn_on('a', [lab.build + '/tanistd', '--db', A], 'a.log').wait(PATIENCE) != 0
    assert 'does not fit' in open('a.log').read()


@case
def a_reader_leaves_a_backup_beside_a_later_wal_whole(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', A)
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'):
        reader = lab.waiting(A, 'async')
    reader.execute('SELECT * FROM t').fetchall()
    eventually(lambda: 'does not fit' in str(lab.tanist('status', A))), reader.close()
    is_restored_without_wal(lab)


@case
def a_former_primary_whose_file_does_not_fit_its_wal_syncs(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', A)
    lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    start(lab, 'a'), become_equal('b', 'a')


@case
def a_copy_that_differs_in_pages_without_a_record_is_replicated(lab):
    crash_after(lab, 'INSERT INTO t VALUES(2)'), run('backup', 'INSERT INTO ballast VALUES(7)'), shutil.copy('backup', A)
    start(lab, 'a'), become_equal('a', 'b')


@case
def a_checkpoint_between_two_engines_is_no_restore(lab):
    crash_after(lab, 'INSERT INTO ballast VALUES(randomblob(99999));' + TWO_WALS)
    script = 'DELETE FROM ballast; VACUUM; INSERT INTO t VALUES(3); PRAGMA wal_checkpoint'
    subprocess.run(['sqlite3', A, '.dbconfig no_ckpt_on_close on', script], check=True, capture_output=True)
    start(lab, 'a'), shows(B, 1, 2, 3)
    assert open('a.log').read().count('compare the database anew') == 1


def set_up_machines(lab):
    lab.own_machine('a'), lab.own_machine('b'), create(A, 1), run(A, "INSERT INTO ballast VALUES('GOOD')"), set_up(lab), os.sync()


def edit_in_place(path):
    with open(path, 'r+b', 0) as file:
        file.seek(file.read().index(b'GOOD')), file.write(b'EVIL'), os.fdatasync(file.fileno())


@case
def a_power_cut_keeps_the_note_of_a_changed_file(lab):
    set_up_machines(lab), lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(2)"), edit_in_place(A)
    eventually(lambda: os.path.exists(A + '-tanist/changed')), lab.program(A, 'PRAGMA synchronous=NORMAL; INSERT INTO t VALUES(3)'), shows(B, 1, 2, 3)
    lab.cut_power('a'), start(lab, 'a'), become_equal('a', 'b')


@case
def a_replica_knows_the_pages_of_a_sync_after_a_power_cut(lab):
    set_up_machines(lab), shutil.copy(B, 'backup'), lab.stop('a'), run(A, 'INSERT INTO ballast VALUES(7)'), start(lab, 'a'), become_equal('a', 'b')
    lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(2)"), eventually(lambda: os.path.getsize(B + '-wal') == 0)
    lab.cut_power('b'), shutil.copy('backup', B), start(lab, 'b'), become_equal('a', 'b')


@case
def a_refused_backup_stays_refused_after_a_reader_has_joined_it_with_the_wal(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', A), lab.refusal('--db', A), run(A, 'SELECT * FROM t')
    assert 'was written after' in lab.refusal('--db', A)
    shutil.copy('backup', A), os.remove(A + '-tanist/misfit'), start(lab, 'a'), shows(B, 1)
