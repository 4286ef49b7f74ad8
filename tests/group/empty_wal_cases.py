"""The WAL file is empty, so it cannot tell where the database stands after a kill."""
import shutil

from groups import *
from hidden_restore_cases import kill_program
from sync_cases import A, B, set_up, start

NOTE = pathlib.Path(A + '-tanist/clean-stop')
RUNS_EACH_LINE = f"import sqlite3, sys; db = sqlite3.connect('{A}', {PATIENCE})\nfor line in sys.stdin: db.executescript(line), print()"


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
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), (idle := lab.processes[-1]), shows(B, 1, 2)
    lab.stop('a'), start(lab, 'a'), eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run'))
    with lab.hanging_thread('b', 'apply'):
        assert 'error' in lab.tanist('switchover', A, '--to', 'b')
    lab.kill('a'), idle.kill(), idle.wait(), has_no_gap(lab)


@case
def a_restore_beside_the_wal_that_followed_a_note_is_found_after_a_boot(lab):
    lab.own_machine('a'), create(A, 1), shutil.copy(A, 'backup'), set_up(lab)
    writer = lab.spawn([sys.executable, '-uc', RUNS_EACH_LINE], 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    execute = lambda sql: (print(sql, file=writer.stdin, flush=True), writer.stdout.readline())
    execute('INSERT INTO t VALUES(2)'), shows(B, 1, 2), execute('PRAGMA wal_checkpoint(TRUNCATE)'), await_note(), lab.stop('a')
    execute('INSERT INTO ballast VALUES(3)'), writer.kill(), writer.wait()  # only this connection keeps the salts
    lab.cut_power('a'), shutil.copy('backup', 'a/new'), os.rename('a/new', A), start(lab, 'a'), shows(B, 1)
