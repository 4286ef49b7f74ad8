"""With automatic failover, the voters degrade."""
import signal
import timeit

from groups import *
from network_cases import relay
from sync_cases import A, start
from voter_cases import elect, restart_with, voters
from witness_cases import DEGRADES, failover, takes_writes


def k(lab, node):
    return failover(lab, node)['policy']['k']


def commit(lab, node):
    return failure(lab.connect(node + '/x.db'), 'INSERT INTO t VALUES(1)')


@case
def a_replica_that_is_slow_and_steady_causes_a_degrade(lab):
    a, b = elect(lab, 'abw', **DEGRADES).replace('w', '')
    lab.must('pause', a), lab.kill(a), relay(lab, b, bytes_a_second=100_000), lab.start(a), takes_writes(lab, a), lab.streams(a)
    for _ in range(60):
        run(a + '/x.db', 'INSERT INTO ballast VALUES(randomblob(30000))'), time.sleep(0.02)
    assert not (why := commit(lab, a)), why
    assert lab.must('status', a)['commits_confirmed']['degradations'] > 0


@case
def a_degraded_commit_does_not_wait_for_the_link_behind_a_long_one(lab):
    a, b = elect(lab, 'abw', **DEGRADES).replace('w', '')
    lab.must('pause', a), lab.kill(a), relay(lab, b, bytes_a_second=100_000), lab.start(a), takes_writes(lab, a), lab.streams(a)
    lab.waiting(a + '/x.db', 'async').execute('INSERT INTO ballast VALUES(randomblob(5000000))'), eventually(lambda: k(lab, a) == 0)
    assert not commit(lab, a)


@case
def a_strict_commit_passes_a_long_one_although_the_voters_have_degraded(lab):
    a, b = elect(lab, 'abw', **DEGRADES).replace('w', '')
    create(a + '/y.db'), lab.must('pause', a), lab.kill(a), relay(lab, b, bytes_a_second=1e6), lab.start(a), takes_writes(lab, a), lab.streams(a)
    (strict := lab.waiting(a + '/y.db')).execute("PRAGMA tanist_on_timeout='fail'"), insert(strict, 1)
    lab.waiting(a + '/x.db', 'async').execute('INSERT INTO ballast VALUES(randomblob(25000000))'), eventually(lambda: k(lab, a) == 0)
    [insert(strict, 2) for _ in range(3)]
    assert lab.must('status', b)['log']['bytes'] < 20e6


@case
def a_degrade_comes_after_the_primarys_own_timeout(lab):
    a, b = elect(lab, 'abw', **DEGRADES | dict(ack_timeout='1h')).replace('w', '')
    lab.must('pause', a), lab.kill(a)
    with unittest.mock.patch.dict(os.environ, TANIST_ACK_TIMEOUT='1s'):
        lab.start(a), takes_writes(lab, a), lab.kill(b)
        assert not commit(lab, a)


@case
def a_degrade_ends_in_part_when_some_replicas_return(lab):
    a, b, c = elect(lab, 'abcvw', **DEGRADES | dict(ack='durable:2')).replace('v', '').replace('w', '')
    takes_writes(lab, a), lab.kill(b, c), eventually(lambda: not commit(lab, a) and k(lab, a) == 0)
    lab.start(b), eventually(lambda: k(lab, 'w') == 1)
    lab.start(c), eventually(lambda: k(lab, 'w') == 2)


@case
def the_plan_of_a_promotion_names_a_degrade(lab):
    a, b = elect(lab, 'abw', **DEGRADES).replace('w', '')
    takes_writes(lab, a), lab.kill(b), eventually(lambda: not commit(lab, a)), lab.kill(a), lab.start(b)
    eventually(lambda: 'has degraded' in str(lab.tanist('promote', b, '--dry-run')))


def commit_state(db):
    insert(db, 1)
    return db.execute('SELECT tanist_last_commit()').fetchone()[0]


def successor_with_a_higher_rule(lab, timeout):
    a, b, c = elect(lab, 'abc', 'durable:1')
    restart_with(lab, b, ack='durable:2', on_timeout='degrade', ack_timeout=timeout)
    eventually(lambda: 'error' not in lab.tanist('switchover', a, '--to', lab.endpoint(b))), lab.streams(b, 2), takes_writes(lab, b)
    return lab.connect(b + '/x.db'), b, c


@case
def a_rule_above_that_of_the_voters_waits_for_all_its_replicas(lab):
    db, _, _ = successor_with_a_higher_rule(lab, f'{PATIENCE}s')
    assert {commit_state(db) for _ in range(100)} == {'confirmed'}


@case
def a_rule_above_that_of_the_voters_degrades_once_and_comes_back(lab):
    db, b, c = successor_with_a_higher_rule(lab, '1s')
    lab.kill(c)
    assert commit_state(db) == 'unconfirmed' and lab.must('status', b)['commits_confirmed']['degraded'] == 'durable:2'
    db.execute("PRAGMA tanist_ack_timeout='1h'"), commit_state(db), lab.start(c), eventually(lambda: commit_state(db) == 'confirmed')


@case
def the_voters_end_a_degrade_under_load_although_the_replica_is_far(lab):
    a, b, c = elect(lab, 'abcvw', **DEGRADES).replace('v', '').replace('w', '')
    lab.must('pause', a), lab.kill(a), relay(lab, b, delay=0.02), lab.start(a), takes_writes(lab, a), lab.streams(a, 2), lab.kill(c)
    lab.nodes[b].send_signal(signal.SIGSTOP)
    assert commit_state(db := lab.connect(a + '/x.db')) == 'unconfirmed'
    lab.nodes[b].send_signal(signal.SIGCONT)
    assert any(commit_state(db) == 'confirmed' for _ in range(5000))


@case
def a_commit_of_a_degraded_single_database_is_not_slower_than_a_confirmed_one(lab):
    create(A), lab.must('init', A), pathlib.Path(A + '-tanist/tanist.toml').write_text(''.join(f'{name} = "{value}"\n' for name, value in DEGRADES.items()))
    start(lab, 'b'), lab.add(A, 'b'), start(lab, 'w', '--witness'), lab.add(A, 'w'), start(lab, 'a', *AUTOMATIC)
    eventually(lambda: all(voters(lab, node + '/x.db') == 3 for node in 'abw') and failover(lab, A)['gate'] == 'open'), (db := lab.connect(A))
    median = lambda: sorted(timeit.repeat(lambda: insert(db, 1), number=1, repeat=31))[15]
    confirmed = median()
    lab.kill('b'), insert(db, 1)
    assert median() < 10 * confirmed  # it slept for the poll of 100 ms


@case
def the_status_shows_an_order_that_waives_a_rule_with_degrade(lab):
    create(A), lab.cluster('abc', **DEGRADES | dict(ack='durable:2')), lab.kill('c'), eventually(lambda: 'error' not in lab.tanist('degrade', 'a'))
    assert lab.must('status', 'a')['commits_confirmed']['degraded'] == 'durable:2'


@case
def the_status_says_that_commits_fail_if_the_voters_never_degrade(lab):
    a, b = elect(lab, 'abw', 'durable:majority').replace('w', '')
    restart_with(lab, b, ack='durable:majority', on_timeout='degrade', ack_timeout='1s')
    eventually(lambda: 'error' not in lab.tanist('switchover', a, '--to', lab.endpoint(b))), takes_writes(lab, b), lab.kill(a)
    eventually(lambda: 'commits' in lab.must('status', b)['problems'])


@case
def a_witness_makes_no_rule_possible(lab):
    assert failure(lab.connect(elect(lab, 'abw', 'durable:1')[0] + '/x.db'), "PRAGMA tanist_ack='durable:2'")
