"""The primary or the voters change while commits wait."""
from groups import *
from sync_cases import A, start
from voter_cases import elect, voters


def begin_commit(lab, rule):
    """Returns when the log has the commit. The returned function waits for its error, or None."""
    end = lambda: lab.must('status', 'a' if os.path.exists('a/.group') else A)['log']['end']
    before = end()
    writer = lab.spawn(['env', f'LD_PRELOAD={lab.build}/tanist.so', 'TANIST_ACK=' + rule, 'TANIST_ON_TIMEOUT=wait', sys.executable, '-c', f"""if 1:
        import sqlite3
        try: sqlite3.connect('{A}').executescript('INSERT INTO t VALUES(1)'), print('null')
        except sqlite3.Error as error: print(error.sqlite_errorcode)"""], 'program.log', stdout=subprocess.PIPE)
    eventually(lambda: end() != before)
    return lambda: json.loads(writer.communicate(timeout=PATIENCE)[0])


@case
def a_commit_waits_no_longer_than_its_node_is_the_primary(lab):
    create(A), lab.cluster('abc'), lab.kill('c'), (outcome := begin_commit(lab, 'durable:2'))
    lab.must('switchover', 'a', '--to', 'b')
    assert outcome() == UNCONFIRMED


@case
def a_commit_that_waits_for_a_dead_replica_does_not_block_its_successor(lab):
    def join(node):
        start(lab, node, *role_of(node)), lab.add(A, node)
    create(A), lab.must('init', A), open(A + '-tanist/tanist.toml', 'a').write('ack = "durable:1"')
    join('b'), join('w'), start(lab, 'a', *AUTOMATIC)
    eventually(lambda: voters(lab, A) == 3), eventually(lambda: not failure(lab.waiting(A), 'INSERT INTO t VALUES(0)'))
    lab.kill('b'), (outcome := begin_commit(lab, 'durable:1')), join('c'), outcome()
    eventually(lambda: not failure(lab.waiting(A), 'INSERT INTO t VALUES(2)'))
