"""A setting that only counts after a change of role is in force then, or is reported before."""
from groups import *
from sync_cases import A, B


def restart(lab, node, **settings):
    lab.stop(node), lab.set(node, **settings), lab.start(node)


@case
def a_replica_says_that_its_automatic_failover_is_not_in_force(lab):
    create(A), lab.cluster('abc'), restart(lab, 'b', failover='automatic')
    eventually(lambda: 'not automatic' in lab.must('status', 'b')['notice'])
    restart(lab, 'a', failover='automatic'), lab.leader(), eventually(lambda: not lab.must('status', 'b')['notice'])


@case
def no_lead_is_refused_for_a_member_without_a_key(lab):
    create(A), lab.must('init', 'a'), lab.start('b')
    assert 'nofailover' in str(lab.tanist('members', 'add', 'a', lab.endpoint('b'), '--no-lead')['error'])


@case
def a_successor_says_that_its_own_rule_would_stop_its_writes(lab):
    create(A), lab.cluster('abw', *AUTOMATIC, ack='durable:1', on_timeout='degrade'), lab.leader()
    restart(lab, 'b', ack='durable:1'), eventually(lambda: "this node's own ack" in lab.problems('b'))
    restart(lab, 'b', on_timeout='degrade'), lab.streams('a'), eventually(lambda: not lab.problems('b'))


@case
def the_last_electable_replica_says_that_its_new_delay_prevents_a_failover(lab):
    create(A), lab.cluster('abcuv', *AUTOMATIC), lab.leader(), lab.kill('c'), restart(lab, 'b', apply_delay='1h')
    eventually(lambda: 'no automatic failover: it needs c' in lab.problems('b'))


@case
def the_time_without_a_lease_counts_as_the_lag_of_a_replica(lab):
    create(A), lab.cluster('abuvw', *AUTOMATIC), (replica := 'ab'.replace(lab.leader(), '')), lab.kill(*'uvw')
    lag = lambda: (lab.must('status', replica)['lag'] or {}).get('seconds', -1)
    eventually(lambda: lag() > 1), lab.start('u'), eventually(lambda: lag() == 0)


@case
def a_primary_that_has_forgotten_its_voters_runs_on_promote_after_its_on_fence(lab):
    hooks = [word for event in ('promote', 'fence') for word in (f'--on-{event}', f'echo {event} >> {lab.folder}/hooks')]
    create(A), lab.cluster('abc', *AUTOMATIC, *hooks), (first := lab.leader()), eventually(lambda: os.path.exists('hooks'))
    for node in 'abc'.replace(first, '') + first:
        lab.stop(node), lab.must('members', 'forget-voters', node)
    lab.options = hooks
    [lab.start(node) for node in 'abc'], eventually(lambda: open('hooks').read().split()[-2:] == ['fence', 'promote'])


@case
def the_advice_for_a_stopped_replica_keeps_its_ack(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1'):
        create(A), lab.cluster(), lab.stop('b')
    assert 'TANIST_ACK=durable:1' in lab.problems('b')
