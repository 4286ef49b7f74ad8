"""A program stands still in a statement while its node loses the role. Its answer must be true afterwards."""
import signal

from groups import *
from load_cases import join
from outdated_cases import promote_by_force, slow_sync
from sync_cases import A, B, set_up, start


def program(lab, first, then):
    """Runs `first`. After a line on its input it runs `then`, and prints the rows or the error's code."""
    process = lab.spawn([sys.executable, '-u', '-c', f"""if 1:
        import sqlite3
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True), loader.load_extension('{lab.build}/tanist.so')
        (db := sqlite3.connect('{A}', isolation_level=None, timeout={PATIENCE})).executescript({first!r}), print(), input()
        try:
            print(db.execute({then!r}).fetchall())
        except sqlite3.Error as error:
            print(error.sqlite_errorcode)"""], 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert process.stdout.readline(), open('program.log').read()
    return process


def go_on(process):
    print(file=process.stdin, flush=True)


@case
def the_end_of_a_cut_log_confirms_no_slow_commit(lab):
    create(A), lab.must('init', A), join(lab, 'b')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'a'), eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run'))
    with lab.failing_disk(SYNCS_HANG='hang'):
        writer = program(lab, "PRAGMA tanist_commit_mode=pipelined; PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(1)", 'INSERT INTO t VALUES(2)')
    lab.kill('b'), os.symlink('x.db-wal', 'hang'), go_on(writer), shows(A, 1, 2)
    with contextlib.closing(lab.connect(A)) as db:  # the control block forgets the LSN of the slow commit
        db.executescript('PRAGMA synchronous=OFF;' + 'INSERT INTO ballast VALUES(1);' * 600 + 'PRAGMA tanist_position')
    lab.nodes['a'].send_signal(signal.SIGSTOP), start(lab, 'b'), promote_by_force(lab, B)
    with slow_sync('/removed/*', lambda: lab.nodes['a'].send_signal(signal.SIGCONT)):
        os.remove('hang')
        assert writer.stdout.readline() == f'{UNCONFIRMED}\n'


@case
def an_lsn_of_an_earlier_epoch_ends_no_slow_wait(lab):
    create(A), lab.cluster(), lab.kill('b'), lab.program(A, 'INSERT INTO ballast VALUES(1); PRAGMA tanist_position;' * 30)
    lab.kill('a'), lab.start('b'), promote_by_force(lab, 'b'), insert(db := lab.connect(B), 1)
    (position,), = db.execute('PRAGMA tanist_position').fetchall()
    with lab.failing_disk(SYNCS_HANG='slow'):
        lab.kill('b'), lab.start('a'), (reader := program(lab, 'SELECT * FROM t', f"PRAGMA tanist_wait='{position}'"))
    with lab.hanging_thread('a', 'pack'):
        go_on(reader), eventually(lambda: 'futex' in open(f'/proc/{reader.pid}/wchan').read()), reader.send_signal(signal.SIGSTOP)
    lab.program(A, 'PRAGMA tanist_position')  # the packer has answered both
    with slow_sync('pages', lambda: lab.start('b')):
        reader.send_signal(signal.SIGCONT)
        assert reader.stdout.readline() == f'{sqlite3.SQLITE_ERROR}\n'


@case
def a_backup_names_no_position_that_lacks_its_last_commit(lab):
    create(A), set_up(lab), (position := lab.must('backup', A, 'first')['position']), lab.stop('a'), run(A, 'INSERT INTO t VALUES(1)')
    assert position and not lab.must('backup', A, 'second')['position']
