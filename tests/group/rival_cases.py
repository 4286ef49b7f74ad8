"""A leader dies with a list of voters that no other node has: docs/decisions/0024."""
from groups import *
from member_cases import OWN, key, keyed_cluster, knows_rotation, way_on
from repeat_cases import stopped_after_rename
from voter_cases import commit_in, die_with_a_list_without_d, elect, remove, voters


def state(lab, node):
    return lab.must('status', node)['failover'] or {}


def die_after_rename(lab, node, file, *command):
    os.symlink(node + OWN + file, 'stop'), beside(lab.tanist, *command, node)
    eventually(lambda: os.path.exists('stop.seen')), lab.kill(node), os.remove('stop'), os.remove('stop.seen')


@case
def a_rival_list_elects_although_it_has_removed_a_later_leader(lab):
    with lab.failing_disk(RENAMES_STOP='stop', SYNCS_HANG='hang'):
        a, b = elect(lab, 'abw', 'async').replace('w', '')
        lab.streams(a), lab.kill(b), lab.must('pause', a), remove(lab, a, b)
        eventually(lambda: 'not changed yet' in str(lab.must('status', a))), die_after_rename(lab, a, 'members', 'resume')
        with stopped_after_rename(lab, b, b + OWN + 'token', lambda: lab.start(b)):
            os.symlink(b + OWN + 'ballot', 'hang')  # so b makes no list
    eventually(lambda: 'gives its primacy up' in open(b + '.log').read()), lab.kill(b), lab.start(a)
    assert lab.leader() == a


def die_with_a_key_of_a_rival_list(lab, nodes, **settings):
    """Returns the dead node, its successor, and the third one."""
    with lab.failing_disk(RENAMES_STOP='stop'):
        keyed_cluster(lab, nodes, *AUTOMATIC, **settings)
    eventually(lambda: all(voters(lab, node) == 3 for node in nodes)), lab.streams(a := lab.leader(), len(nodes.strip('w')) - 1)
    die_after_rename(lab, a, 'identity', 'keys', 'rotate')
    assert not commit_in(lab, b := lab.leader(), '1min')
    return a, b, nodes.strip(a + b)


def return_with_a_key_of_a_rival_list(lab, nodes, **settings):
    a, *_ = die_with_a_key_of_a_rival_list(lab, nodes, **settings)
    lab.start(a), shows(a + '/x.db', 1)
    eventually(lambda: {one['key'] for one in state(lab, lab.leader()).get('voters', ())} == {key(lab, node) for node in nodes})


@case
def a_rival_lists_new_key_gets_its_vote(lab):
    return_with_a_key_of_a_rival_list(lab, 'abc', ack='durable:1')


@case
def a_rival_lists_new_key_gets_its_vote_from_a_degraded_primary(lab):
    return_with_a_key_of_a_rival_list(lab, 'abw', ack='durable:1', on_timeout='degrade', ack_timeout='1s')


def return_without_a_vote(lab):
    a, b, c = die_with_a_key_of_a_rival_list(lab, 'abc', ack='durable:1')
    with lab.failing_disk(SYNCS_HANG='hang'):
        lab.kill(b), lab.start(a), eventually(lambda: state(lab, a).get('why_not') == 'it is no voter')
    return a, b, c


def forced_way_on(lab, node):
    return *way_on(lab, node, '--force')['command'].split()[1:], '--yes'


@case
def a_rival_lists_new_key_gets_its_vote_by_the_way_on(lab):
    a, b, c = return_without_a_vote(lab)
    assert forced_way_on(lab, a) == forced_way_on(lab, c)
    lab.must(*forced_way_on(lab, a))
    assert not commit_in(lab, lab.leader(), '1min') and state(lab, c)['policy']['configured_k'] == 1
    shows(a + '/x.db', 1, 1), lab.start(b), eventually(lambda: voters(lab, b) == 3 and not any(map(knows_rotation, 'abc')))


@case
def a_rival_lists_new_key_leads_by_the_way_on(lab):
    a, _, c = return_without_a_vote(lab)
    lab.kill(c), lab.must(*forced_way_on(lab, a))
    assert not commit_in(lab, a, '1min')
    lab.start(c), eventually(lambda: voters(lab, c) == 2)


@case
def a_rival_lists_new_key_leads_after_a_crash_in_its_forced_promotion(lab):
    a, _, c = return_without_a_vote(lab)
    lab.kill(c), os.symlink(f'/{a}/*/members.new-*', 'hang'), beside(lab.tanist, *forced_way_on(lab, a))
    eventually(lambda: os.path.exists('hang.seen')), lab.kill(a), lab.start(a), lab.leader()


def need_a_forced_promotion(lab):
    """Without a and c, only an order that accepts a loss elects b. Returns that command, too."""
    a, b, c, d = die_with_a_list_without_d(lab)
    with lab.failing_disk(REMOVALS_HANG='hang'):
        lab.start(b), lab.start(d, '--nofailover=true')
    eventually(lambda: all('no primary is known' in lab.problems(node) for node in (b, d, 'w')))
    return b, c, ('promote', b, '--yes', '--force', '--accept-loss', '--assert-fenced', lab.endpoint(a))


def outlast_the_lease(lab, node, command):
    """The node stalls while it lists the voters again. Returns the command's answer."""
    os.symlink(node + OWN + 'forgot-voters', 'hang')  # a node removes that file after each new list
    answer = beside(lab.tanist, *command)
    eventually(lambda: os.path.exists('hang.seen') and not state(lab, 'w')['promise_seconds']), os.remove('hang')
    return answer.result()


@case
def a_rival_list_lets_an_order_accept_a_loss_again_within_the_lease(lab):
    b, _, promote = need_a_forced_promotion(lab)
    lab.must(*promote)
    assert lab.leader() == b and '.2, 5 voters' in open(b + '.log').read()


@case
def a_rival_list_lets_no_order_accept_a_loss_after_the_lease(lab):
    b, _, promote = need_a_forced_promotion(lab)
    assert 'error' in outlast_the_lease(lab, b, promote) and state(lab, b)['gate'] == 'closed'
    lab.must(*promote)


@case
def a_rival_list_and_its_second_election_are_in_the_status(lab):
    says = lambda words: words in subprocess.run([lab.build + '/tanist', 'status', 'w'], capture_output=True, text=True).stdout
    b, c, promote = need_a_forced_promotion(lab)
    assert says('a change of the voters is announced')
    outlast_the_lease(lab, b, promote), eventually(lambda: says('has elected nobody yet'))
    lab.start(c), eventually(lambda: state(lab, 'w').get('change') == 'none')
