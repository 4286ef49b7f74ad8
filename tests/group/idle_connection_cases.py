"""A connection with a rollback journal holds no lock, and keeps its cache while its node changes its role."""
from groups import *
from sync_cases import A, B

GROW = 'INSERT INTO ballast VALUES(randomblob(9000))'


def idle_on_the_primary(lab):
    """Returns a function that runs a statement in that connection, and gives its rows."""
    create(A, 1, journal='delete'), lab.cluster()
    shell = lab.spawn(['sqlite3', '-cmd', '.timeout 60000', A], 'shell.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    ask = lambda sql: print(f"{sql};\nSELECT group_concat(v) FROM t;", file=shell.stdin, flush=True) or shell.stdout.readline().strip()
    assert ask('') == '1'
    return ask


def commit_on_the_successor(lab, script):
    lab.fail_over(), lab.start('a'), lab.streams('b'), shows(A, 1)
    with contextlib.closing(lab.waiting(B, 'applied:1')) as db:
        db.executescript(script)
    eventually(lambda: not os.path.exists(A + '-wal'))


def fail_back(lab):
    eventually(lambda: 'error' not in lab.tanist('switchover', 'b', '--dry-run')), lab.must('switchover', 'b'), lab.streams('a')
    eventually(lambda: not os.path.exists(A + '-wal'))


@case
def an_idle_connection_sees_the_commits_after_a_rewind_and_cannot_write(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), run(A, GROW), commit_on_the_successor(lab, 'INSERT INTO t VALUES(3)')
    assert ask('INSERT INTO t VALUES(4)') == '1,3'


@case
def an_idle_connection_loses_no_commit_after_a_failback(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), run(A, GROW), commit_on_the_successor(lab, 'INSERT INTO t VALUES(3)'), fail_back(lab)
    ask('INSERT INTO t VALUES(5)'), shows(B, 1, 3, 5)


@case
def an_idle_connection_brings_no_discarded_commit_back(lab):
    ask = idle_on_the_primary(lab)
    lab.kill('a'), ask(f'BEGIN; {GROW}; INSERT INTO t VALUES(2); COMMIT'), commit_on_the_successor(lab, GROW + '; INSERT INTO t VALUES(3)')
    fail_back(lab), ask('INSERT INTO t VALUES(5)'), shows(B, 1, 3, 5)


@case
def an_idle_connection_cannot_write_after_a_restore_on_another_node(lab):
    ask = idle_on_the_primary(lab)
    backup = subprocess.check_output(['cat', A])
    lab.must('switchover', 'a'), run(B, GROW), become_equal('b', 'a'), eventually(lambda: not os.path.exists(B + '-wal'))
    pathlib.Path('backup').write_bytes(backup), os.rename('backup', B), become_equal('b', 'a')
    eventually(lambda: not os.path.exists(A + '-wal'))
    assert ask('INSERT INTO t VALUES(4)') == '1'
