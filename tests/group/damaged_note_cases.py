"""A small file in which a node notes what happened is empty, cut, zeroed, or unreadable for a moment."""
import filecmp
import shutil

import crash_cases
import fairness_cases
import move_cases
import unlisted_cases
from groups import *
from sync_cases import A, B, set_up, start

TWO_WALS = 'INSERT INTO ballast VALUES(randomblob(30000)); INSERT INTO t VALUES(5); PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO ballast VALUES(7);'
CHANGED = pathlib.Path(A + '-tanist/changed')


def zero(path):
    pathlib.Path(path).write_bytes(bytes(os.path.getsize(path)))


def cut(path):
    os.truncate(path, os.path.getsize(path) - 3)


def kill_after_seen_restore(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1';" + TWO_WALS)
    program = lab.processes[-1]
    eventually(lambda: time.time() > os.path.getmtime(A + '-wal') + 0.1)  # the file times must tell the order
    shutil.copy('backup', A), eventually(lambda: CHANGED.exists() and any(CHANGED.read_bytes()))
    eventually(lambda: 'was replaced' in lab.must('status', A)['notice']), lab.kill('a'), program.kill(), program.wait()


@case
def a_failed_start_joins_no_backup_with_a_stale_wal(lab):
    kill_after_seen_restore(lab), os.symlink('0 read:*-tanist/changed', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.refusal('--db', A)
    assert filecmp.cmp(A, 'backup', shallow=False)
    start(lab, 'a'), shows(B, 1), become_equal('a', 'b')


@case
def an_emptied_note_of_a_restore_joins_no_backup_with_a_stale_wal(lab):
    kill_after_seen_restore(lab), os.truncate(CHANGED, 0)
    assert 'does not fit its -wal' in lab.refusal('--db', A)


@case
def an_emptied_note_of_a_misfit_still_refuses(lab):
    crash_cases.crash_after(lab, TWO_WALS), shutil.copy('backup', A), lab.refusal('--db', A), run(A, 'SELECT * FROM t')
    os.truncate(A + '-tanist/misfit', 0)
    assert 'misfit' in lab.refusal('--db', A)


@case
def a_damaged_list_of_unsaved_states_takes_no_commit_from_a_replica(lab):
    fairness_cases.hang_in_save(lab), lab.kill('a'), os.remove('hang'), run('a/z.db', 'INSERT INTO t VALUES(4)')
    for damage in cut, zero:
        damage('a/.group-tanist/unsaved')
        assert 'unsaved is damaged' in lab.refusal('--db', 'a')


@case
def a_damaged_list_of_moves_advises_no_other_move(lab):
    move_cases.kill_move_at_its_last_commit(lab)
    for damage in cut, zero:
        damage('a/.group-tanist/moves')
        assert 'moves is damaged' in lab.must('status', 'a')['notice'] and 'moves is damaged' in str(lab.tanist('move', A, '--to', 'c'))


@case
def a_damaged_list_of_doubts_doubts_every_database(lab):
    create(A, "'common'"), lab.cluster(), shows(B, 'common'), lab.stop('b')
    (file := pathlib.Path(B)).write_bytes(file.read_bytes().replace(b'common', b'unique'))
    open('b/.group-tanist/doubted', 'w').close(), lab.start('b'), shows(B, 'common')
    assert lab.saved('b') == [['unique']]


@case
def a_damaged_note_of_its_last_epoch_gives_a_former_primary_no_all_clear(lab):
    old, new = unlisted_cases.A, unlisted_cases.B
    (engine := unlisted_cases.set_up(lab)).kill(), engine.wait(), run(old, 'INSERT INTO t VALUES(2)')
    lab.must('promote', new, '--yes'), lab.serve('a', '--db', old)
    for size in 5, 0:
        os.truncate(old + '-tanist/led', size)
        assert not lab.must('diverged', 'list', old)['complete']


@case
def a_damaged_note_of_a_service_gives_no_advice_that_ends_its_delay(lab):
    create(A, 1), set_up(lab), lab.stop('b'), start(lab, 'b', '--apply-delay', '1h'), lab.stop('b'), cut(B + '-tanist/service')
    assert 'OF THE LAST SERVICE' in lab.problems(B)
