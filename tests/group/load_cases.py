"""The primary or the voters change while commits wait."""
import concurrent.futures
import resource

from groups import *
from member_cases import key, keyed_cluster
from sync_cases import A, set_up, start
from voter_cases import elect, voters


def join(lab, nodes):
    for node in nodes:
        start(lab, node, *role_of(node)), lab.add(A, node)


def start_writer(lab, rule, mode, on_timeout='wait'):
    """The process prints the error of its commit, or null."""
    return lab.spawn(['env', f'LD_PRELOAD={lab.build}/tanist.so', 'TANIST_ACK=' + rule, 'TANIST_COMMIT_MODE=' + mode,
                      'TANIST_ON_TIMEOUT=' + on_timeout, f'TANIST_ACK_TIMEOUT={PATIENCE}s', sys.executable, '-c', f"""if 1:
        import sqlite3
        try: sqlite3.connect('{A}', {PATIENCE}).executescript('INSERT INTO t VALUES(1)'), print('null')
        except sqlite3.Error as error: print(error.sqlite_errorcode)"""], 'program.log', stdout=subprocess.PIPE)


def begin_commit(lab, rule, mode='before_visible'):
    """Returns when the log has the commit. The returned function waits for its error, or None."""
    log = lambda: lab.must('status', A)['log']
    before = log()['end']
    writer = start_writer(lab, rule, mode)
    eventually(lambda: log()['durable'] > before or writer.poll() is not None)  # `end` omits a held-back commit
    assert writer.poll() is None, writer.communicate()
    return lambda: json.loads(writer.communicate(timeout=PATIENCE)[0])


@case
def a_commit_waits_no_longer_than_its_node_is_the_primary(lab):
    create(A), lab.must('init', A), join(lab, 'bc'), start(lab, 'a'), shows('b/x.db'), shows('c/x.db'), lab.kill('c')
    outcome = begin_commit(lab, 'durable:2', 'pipelined')
    lab.must('switchover', A, '--to', 'b')
    assert outcome() == UNCONFIRMED


@case
def a_commit_that_waits_for_a_dead_replica_does_not_block_its_successor(lab):
    create(A), lab.must('init', A), open(A + '-tanist/tanist.toml', 'a').write('ack = "durable:1"')
    join(lab, 'bw'), start(lab, 'a', *AUTOMATIC)
    eventually(lambda: all(voters(lab, node + '/x.db') == 3 for node in 'abw'))  # without w, the lease would end with b
    eventually(lambda: not failure(lab.waiting(A), 'INSERT INTO t VALUES(0)'))
    lab.kill('b'), (outcome := begin_commit(lab, 'durable:1')), join(lab, 'c'), outcome()
    eventually(lambda: not failure(lab.waiting(A), 'INSERT INTO t VALUES(2)'))


def outcome_behind_a_refused_commit(lab, on_timeout, command):
    """The engine cannot write its log, so the next commit waits for the ABORT of the refused one."""
    create(A), set_up(lab), insert(db := lab.waiting(A), 0), db.execute("PRAGMA tanist_ack_timeout='50ms'")
    resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (1000, -1)), lab.kill('b')
    wal = pathlib.Path(A + '-wal').read_bytes
    assert failure(db, 'INSERT INTO t VALUES(2)') == ROLLED_BACK
    before, writer = wal(), start_writer(lab, 'durable:1', 'before_visible', on_timeout)
    eventually(lambda: wal() != before), beside(lab.tanist, command, A)
    return json.loads(writer.communicate(timeout=2 * PATIENCE)[0]), values(A)


@case
def a_fence_ends_a_wait_behind_a_refused_commit(lab):
    assert outcome_behind_a_refused_commit(lab, 'wait', 'fence') == (ROLLED_BACK, [0])


@case
def a_fence_lets_no_commit_degrade_behind_a_refused_commit(lab):
    assert outcome_behind_a_refused_commit(lab, 'degrade', 'fence') == (ROLLED_BACK, [0])


@case
def a_fence_lets_no_visible_commit_degrade(lab):
    create(A), set_up(lab), lab.kill('b'), (writer := start_writer(lab, 'durable:1', 'pipelined'))
    shows(A, 1), lab.tanist('fence', A), lab.must('degrade', A)
    assert json.loads(writer.communicate(timeout=PATIENCE)[0]) == UNCONFIRMED


@case
def an_order_to_degrade_ends_a_wait_behind_a_refused_commit(lab):
    assert outcome_behind_a_refused_commit(lab, 'wait', 'degrade') == (None, [0, 1])


@case
def a_change_of_the_voters_fails_no_commit_of_a_group(lab):
    elect(lab, 'abc', 'durable:1'), lab.start('d'), (db := lab.waiting(A, 'applied:1'))
    with concurrent.futures.ThreadPoolExecutor() as operator:
        added = operator.submit(lambda: (lab.add('a', 'd'), eventually(lambda: voters(lab, 'a') == 4)))
        while not added.done():
            insert(db, 1)
        added.result()


@case
def a_primary_keeps_its_role_when_it_rotates_its_key(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(voters(lab, node) == 3 for node in 'abc'))
    lab.leader(), (old := key(lab, 'a')), lab.must('keys', 'rotate', 'a'), eventually(lambda: key(lab, 'a') != old)
    assert lab.leader() == 'a' and 'gives its primacy up' not in open('a.log').read()
