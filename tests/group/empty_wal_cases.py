"""The WAL file is empty, so it cannot tell where the database stands after a kill."""
import shutil

from groups import *
from hidden_restore_cases import kill_program
from sync_cases import A, B, set_up, start

NOTE = pathlib.Path(A + '-tanist/clean-stop')


def await_note():
    def is_newer():
        with contextlib.suppress(FileNotFoundError):
            return NOTE.stat().st_mtime >= os.path.getmtime(A + '-wal') and not os.path.getsize(A + '-wal')
    eventually(is_newer)


def has_no_gap(lab):
    start(lab, 'a'), insert(lab.waiting(A), 9)
    assert open('a.log').read().count('compare the database anew') == 1


@case
def a_wal_that_the_engine_has_cut_causes_no_gap_after_a_kill(lab):
    create(A, 1), set_up(lab), lab.stop('a'), start(lab, 'a', '--wal-bytes-max', '2MiB')
    lab.program(A, 'INSERT INTO ballast VALUES(zeroblob(3000000))')
    await_note(), lab.kill('a'), kill_program(lab), has_no_gap(lab)


@case
def a_wal_that_a_program_has_truncated_causes_no_gap_after_a_kill(lab):
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint(TRUNCATE)')
    await_note(), lab.kill('a'), kill_program(lab), has_no_gap(lab)


@case
def a_restore_after_the_note_of_an_empty_wal_is_found(lab):
    create(A, 1), shutil.copy(A, 'backup'), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint(TRUNCATE)')
    await_note(), shows(B, 1, 2), lab.kill('a'), kill_program(lab), shutil.copy('backup', A), start(lab, 'a'), shows(B, 1)


@case
def a_commit_after_the_note_of_an_empty_wal_is_found(lab):
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint(TRUNCATE)')
    await_note(), lab.kill('a'), kill_program(lab), run(A, 'INSERT INTO t VALUES(3)'), start(lab, 'a'), shows(B, 1, 2, 3)


@case
def a_failed_switchover_of_an_idle_primary_causes_no_gap_after_a_kill(lab):
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), (program := lab.processes[-1]), shows(B, 1, 2)
    lab.stop('a'), start(lab, 'a'), eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run'))
    with lab.hanging_thread('b', 'apply'):
        assert 'error' in lab.tanist('switchover', A, '--to', 'b')
    lab.kill('a'), program.kill(), program.wait(), has_no_gap(lab)
