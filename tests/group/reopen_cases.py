"""A connection without the extension stays read-only once it has seen the mark, so its process is named."""
from bypass_cases import notice
from groups import *
from sync_cases import A, B, set_up
from voter_cases import elect


def connect(lab, path, mode='rw', sql='SELECT * FROM t'):
    """A program that closes its connection at the end of its input, and goes on running."""
    process = lab.spawn([sys.executable, '-Sc', f"""if 1:
        import signal, sqlite3, sys
        (db := sqlite3.connect('file:{path}?mode={mode}', uri=True, timeout={PATIENCE})).executescript('{sql}')
        print(flush=True), sys.stdin.read(), db.close(), signal.pause()"""], 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert process.stdout.readline()
    return process


def names_only(process, said):
    return f'read-only in process {process.pid} (python3);' in str(said)


@case
def a_switchover_names_who_must_reopen_until_it_closes(lab):
    create(A), set_up(lab), (reader := connect(lab, B))
    eventually(lambda: names_only(reader, lab.tanist('switchover', A, '--dry-run')))
    assert notice(lab, B) == '' and names_only(reader, lab.must('switchover', A))
    eventually(lambda: names_only(reader, notice(lab, B)))
    assert names_only(reader, lab.tanist('doctor', B)) and 'read-only' not in lab.problems(B)
    connect(lab, B), reader.stdin.close(), eventually(lambda: notice(lab, B) == '')


@case
def a_promotion_names_only_who_must_reopen(lab):
    create(A), create('x.db'), lab.cluster(), shows(B), lab.kill('a'), lab.program(B, 'SELECT * FROM t')
    connect(lab, B, mode='ro'), connect(lab, B, sql=''), connect(lab, 'x.db'), (reader := connect(lab, B))
    eventually(lambda: names_only(reader, lab.tanist('promote', 'b', '--dry-run')))
    lab.fail_over(), connect(lab, B), eventually(lambda: names_only(reader, notice(lab, 'b')))


@case
def an_election_logs_who_must_reopen(lab):
    old, new = elect(lab, 'abw', 'async').replace('w', '')
    shows(new + '/x.db'), (reader := connect(lab, new + '/x.db')), lab.kill(old)
    eventually(lambda: names_only(reader, open(new + '.log').read()) and names_only(reader, notice(lab, new)))


@case
def the_end_of_a_fence_names_who_must_reopen(lab):
    create(A), set_up(lab), lab.must('fence', A), (reader := connect(lab, A)), lab.must('unfence', A)
    eventually(lambda: names_only(reader, notice(lab)))
