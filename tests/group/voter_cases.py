"""The rule or the members change between a commit and an election."""
import signal

from groups import *


def voters(lab, node):
    return len((lab.must('status', node)['failover'] or {}).get('voters', ()))


def elect(lab, nodes, ack, **settings):
    """Returns the nodes, the leader first. If the founder has lost the lead, as under load, it is the last."""
    create('a/x.db'), lab.cluster(nodes, *AUTOMATIC, ack=ack, **settings)
    eventually(lambda: all(voters(lab, node) == len(nodes) for node in nodes))
    return (leader := lab.leader()) + (nodes[1:] + nodes[0]).replace(leader, '')


def restart_with(lab, node, **settings):
    lab.stop(node), lab.set(node, **settings), lab.start(node)
    eventually(lambda: lab.must('status', node).get('link') == 'connected')


def commit_in(lab, node, timeout):
    """By the node's rule. Returns the error."""
    (db := lab.connect(node + '/x.db')).execute(f"PRAGMA tanist_ack_timeout='{timeout}'")
    return failure(db, 'INSERT INTO t VALUES(1)')


def remove(lab, primary, nodes):
    for node in nodes:
        lab.must('members', 'remove', primary, lab.endpoint(node))


@case
def a_founder_with_a_slow_disk_leads_first(lab):
    os.symlink('a/.group-tanist/token*', 'slow')
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        assert elect(lab, 'abc', 'durable:1') == 'abc' and os.path.exists('slow.seen')


@case
def voters_get_their_k_from_a_primary_with_weaker_settings(lab):
    a, b, c = elect(lab, 'abc', 'durable:2')
    restart_with(lab, b, ack='durable:1'), lab.streams(a, 2)
    lab.must('switchover', a, '--to', lab.endpoint(b)), lab.leader(), lab.streams(b, 2), lab.kill(c)
    assert commit_in(lab, b, '1s') == UNCONFIRMED


@case
def voters_get_their_k_until_they_know_that_the_majority_has_shrunk(lab):
    elect(lab, 'abcd', 'durable:majority'), lab.must('pause', 'a'), remove(lab, 'a', 'd'), lab.streams('a', 2), lab.kill('c')
    assert commit_in(lab, 'a', '1s') == UNCONFIRMED
    lab.start('c'), lab.must('resume', 'a')
    eventually(lambda: (lab.must('status', 'a')['failover'] or {}).get('policy', {}).get('k') == 1)


@case
def voters_that_were_founded_without_ack_say_so_to_a_durable_primary(lab):
    a, b, c = elect(lab, 'abc', 'async')
    restart_with(lab, b, ack='durable:1'), lab.streams(a, 2)
    lab.must('switchover', a, '--to', lab.endpoint(b))
    eventually(lambda: 'founded without' in str(lab.must('status', b)['problem']))


@case
def voters_without_ack_say_that_a_majority_may_lack_a_connections_durable_commit(lab):
    a, *_ = elect(lab, 'abcvw', 'async')
    insert(lab.waiting(a + '/x.db'), 1)
    eventually(lambda: 'founded without' in lab.problems(a))


@case
def voters_say_that_an_election_may_lose_the_commits_of_a_connection_with_a_weaker_rule(lab):
    a, *_ = elect(lab, 'abcde', 'durable:2')
    insert(lab.waiting(a + '/x.db', 'durable:1'), 1)
    eventually(lambda: 'waits only for durable:1' in lab.problems(a))


def two_of_five_leave(lab, ack, are_dead):
    a, b, c, d, e = elect(lab, 'abcde', ack)
    lab.kill(*(d + e) * are_dead), remove(lab, a, d + e)
    eventually(lambda: voters(lab, leader := lab.leader()) == 3 and not commit_in(lab, leader, '5s'))


@case
def voters_drop_two_dead_members(lab):
    two_of_five_leave(lab, 'durable:1', True)


@case
def voters_drop_two_dead_members_without_ack(lab):
    two_of_five_leave(lab, 'async', True)


@case
def voters_drop_two_members_that_run(lab):
    two_of_five_leave(lab, 'durable:majority', False)


@case
def voters_stay_as_they_are_if_no_election_could_follow(lab):
    a, b, c, d, e = elect(lab, 'abcde', 'durable:1')
    lab.kill(d, e)
    eventually(lambda: sum((one['heard_seconds_ago'] or 0) > 4 for one in lab.must('status', a)['failover']['voters'] if not one['self']) == 2)
    lab.start('f'), lab.add(a, 'f')
    eventually(lambda: 'too few voters' in str(lab.must('status', a)))
    assert not commit_in(lab, a, '5s')


@case
def removed_members_promote_nobody_without_force(lab):
    create('a/x.db'), lab.cluster('abcde', ack='durable:majority'), lab.kill(*'cde'), remove(lab, 'a', 'de')
    assert not commit_in(lab, 'a', '1min')
    lab.kill('a', 'b'), lab.set('c', ack='durable:majority'), [lab.start(node) for node in 'cde']
    assert 'too few' in lab.tanist('promote', 'c', '--yes')['error']['message']


@case
def voters_shrink_a_majority_step_by_step_and_raise_it_again(lab):
    elect(lab, 'abcd', 'durable:majority'), remove(lab, 'a', 'd')
    eventually(lambda: 'error' not in lab.tanist('members', 'remove', 'a', 'c'))
    eventually(lambda: voters(lab, 'a') == 2 and not commit_in(lab, 'a', '5s'))
    lab.start('e'), lab.add('a', 'e'), lab.start('f'), lab.add('a', 'f')
    eventually(lambda: (lab.must('status', 'a')['failover'] or {}).get('policy', {}).get('k') == 2)


@case
def voters_replace_a_needed_replica_under_a_later_leader(lab):
    a, b, c = elect(lab, 'abc', 'durable:2')
    lab.must('switchover', a, '--to', lab.endpoint(b)), lab.leader(), lab.streams(b, 2)
    lab.kill(a), remove(lab, b, a), lab.start('d'), lab.add(b, 'd')
    eventually(lambda: not commit_in(lab, b, '1s'))


@case
def voters_that_missed_the_end_of_a_pause_learn_it(lab):
    is_paused = lambda: (lab.must('status', c)['failover'] or {}).get('policy', {}).get('paused')
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.must('pause', a), eventually(is_paused), lab.stop(c), lab.must('resume', a)
    lab.stop(a), lab.start(a), lab.leader(), lab.start(c), eventually(lambda: is_paused() is False)
    lab.kill(lab.leader()), lab.leader()


@case
def voters_get_no_further_list_from_a_leader_without_a_lease(lab):
    failover = lambda: lab.must('status', 'a')['failover'] or {}
    elect(lab, 'abcde', 'durable:4'), lab.start('f'), lab.start('g'), lab.kill('d', 'e'), lab.add('a', 'f')
    eventually(lambda: failover().get('phase') == 'starting'), lab.kill('c')
    silence = lambda: max([one['heard_seconds_ago'] or 0 for one in failover().get('voters', ()) if one['name'] == 'c'], default=0)
    eventually(lambda: silence() > 4), lab.add('a', 'g'), eventually(lambda: voters(lab, 'a') == 7 or silence() > 8)
    assert voters(lab, 'a') == 6


@case
def a_restarted_primary_votes_for_nobody_who_lacks_its_unpacked_commits(lab):
    elect(lab, 'abc', 'async', max_lag_on_failover='off', priority=1), lab.streams('a', 2), lab.kill('a')
    run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(2000000)); INSERT INTO t VALUES(1)')
    eventually(lambda: all('no primary is known' in lab.problems(node) for node in 'bc'))
    lab.start('a'), lab.leader(), shows('b/x.db', 1)


@case
def forgetting_the_voters_names_the_settings_that_only_their_founder_has(lab):
    elect(lab, 'abc', 'durable:1', on_timeout='degrade'), lab.kill('b')
    assert 'failover=automatic, ack=durable:1, on_timeout=degrade' in lab.must('members', 'forget-voters', 'b')['warning']
    assert 'warning' not in lab.must('members', 'forget-voters', 'b')


@case
def forgetting_the_voters_warns_of_a_node_that_was_restored_and_has_not_started(lab):
    _, restored, without_log = elect(lab, 'abc', 'durable:1')
    lab.kill(*'abc'), subprocess.run(f'cp -a {restored} saved && rm -r {restored} {without_log}/.group-tanist/log && mv saved {restored}', shell=True, check=True)
    for node in restored, without_log:
        assert 'may lack confirmed commits' in lab.must('members', 'forget-voters', node)['warning']


@case
def a_sound_voter_gets_no_plan_of_a_recovery(lab):
    _, replica, _ = elect(lab, 'abc', 'durable:1')
    assert b'Plan' not in subprocess.check_output([lab.build + '/tanist', 'recover', replica, '--dry-run'])


@case
def a_forced_plan_warns_if_only_the_founder_has_the_ack(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('a', 'c')
    assert 'ack=durable:1' in lab.must('promote', 'b', '--dry-run')['plan']['warning']
    lab.kill('b'), lab.set('b', ack='durable:1'), lab.start('b')
    assert 'warning' not in lab.must('promote', 'b', '--dry-run')['plan']


@case
def a_leader_lists_its_own_voters_again_after_the_term_of_another(lab):
    first, second, _ = elect(lab, 'abc', 'durable:1')
    lab.must('switchover', first, '--to', lab.endpoint(second)), lab.streams(second, 2)
    lab.must('switchover', second, '--to', lab.endpoint(first)), lab.start('d'), lab.add(first, 'd')
    eventually(lambda: voters(lab, first) == 4)
    assert '.2, 3 voters' in open(first + '.log').read()


def die_with_a_list_without_d(lab):
    """No other node has that list. b was away, so it knows of no removal."""
    with lab.failing_disk(RENAMES_STOP='stop'):
        a, b, c, d = elect(lab, 'abcdw', 'durable:1').replace('w', '')
    lab.streams(a, 3), lab.kill(b), lab.must('pause', a), remove(lab, a, d)
    eventually(lambda: 'not changed yet' in str(lab.must('status', a)))
    os.symlink(a + '/.group-tanist/members', 'stop'), beside(lab.tanist, 'resume', a)
    is_paused = lambda node: lab.must('status', node)['failover']['policy']['paused']
    eventually(lambda: os.path.exists('stop.seen') and not is_paused(c) and not is_paused(d))
    lab.kill(a, c, d), os.remove('stop')
    return a, b, c, d


@case
def an_interrupted_removal_elects_nobody_who_lacks_a_later_commit(lab):
    a, b, c, d = die_with_a_list_without_d(lab)
    lab.start(b), lab.start(c, '--nofailover=true'), lab.start(d, '--nofailover=true'), lab.leader(), lab.kill(c)
    assert not commit_in(lab, b, '1min')
    lab.kill(b, d), lab.start(a), lab.start(c)
    eventually(lambda: voters(lab, a) == 5 or 'primary of epoch' in open(c + '.log').read())
    lab.start(b), lab.start(d), shows(lab.leader() + '/x.db', 1)


@case
def an_interrupted_removal_costs_the_operator_no_second_promotion(lab):
    _, b, c, d = die_with_a_list_without_d(lab)
    [lab.start(node, '--nofailover=true') for node in (b, c, d)]
    eventually(lambda: 'no primary is known' in lab.problems(d)), lab.must('promote', b, '--yes')
    assert not commit_in(lab, b, '1min') and '.2, 5 voters' in open(b + '.log').read()


def restore_and_hold(lab, node):
    """The node is suspect until its hold ends."""
    lab.must('hold', node), lab.stop(node), commit_in(lab, lab.leader(), '1min')
    subprocess.run(f'cp -a {node} saved && rm -r {node} && mv saved {node}', shell=True, check=True), lab.start(node)
    eventually(lambda: (lab.must('status', node)['failover'] or {}).get('suspect'))


@case
def a_change_of_voters_waits_for_a_restored_voter_that_its_election_needs(lab):
    a, _, c, d = elect(lab, 'abcd', 'durable:1')
    lab.streams(a, 3), restore_and_hold(lab, d), lab.kill(c), lab.start('e'), lab.add(a, 'e')
    eventually(lambda: 'has lost records' in str(lab.must('status', a)))
    assert not commit_in(lab, a, '1min')
    lab.must('hold', d, '--release'), eventually(lambda: voters(lab, lab.leader()) == 5)


@case
def a_stopped_primary_counts_on_no_restored_voter_when_it_removes_another(lab):
    a, b, c, d = elect(lab, 'abcd', 'durable:1')
    lab.streams(a, 3), restore_and_hold(lab, d), lab.must('pause', a), lab.stop(a)
    assert 'too few voters' in str(lab.tanist('members', 'remove', a, lab.endpoint(c)))
    lab.kill(b)
    assert 'too few voters' in str(lab.tanist('members', 'remove', a, lab.endpoint(c)))


@case
def a_change_that_a_writer_has_prevented_costs_the_next_leader_no_second_election(lab):
    state = lambda node: lab.must('status', node + '/x.db')['failover'] or {}
    serve = lambda node: (os.makedirs(node, exist_ok=True), lab.serve(node, '--db', node + '/x.db', *role_of(node), *AUTOMATIC))
    create('a/x.db'), lab.must('init', 'a/x.db'), [(serve(node), lab.add('a/x.db', node)) for node in 'bw'], serve('a')
    a = eventually(lambda: next((node for node in 'ab' if state(node).get('gate') == 'open'), None))
    b, path = 'ab'.replace(a, ''), a + '/x.db'
    (db := lab.connect(path)).execute('BEGIN IMMEDIATE'), serve('v'), lab.add(path, 'v')
    eventually(lambda: 'write lock' in str(lab.must('status', path)))
    remove(lab, path, 'v'), eventually(lambda: 'not changed yet' not in str(lab.must('status', path))), db.execute('ROLLBACK')
    lab.must('switchover', path, '--to', lab.endpoint(b))
    assert '.2, 3 voters' not in open(b + '.log').read()


@case
def voters_with_slow_disks_elect_within_a_few_epochs(lab):
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        a, b, c = elect(lab, 'abc', 'durable:1')
    (before := lab.must('status', a)['epoch']), os.symlink('/ballot', 'slow'), lab.kill(a)
    assert lab.must('status', lab.leader())['epoch'] <= before + 6


@case
def the_winner_of_an_election_is_not_overtaken_while_it_stores_its_token(lab):
    with lab.failing_disk(SYNCS_HANG='hangs', SYNCS_ARE_SLOW='slow'):
        a = elect(lab, 'abcde', 'durable:2')[0]
    lab.streams(a, 4), os.symlink('/token*', 'hangs'), os.symlink('/token*', 'slow'), lab.kill(a)
    winner = eventually(lambda: glob.glob('?/.group-tanist/token.new*'))[0][0]
    os.remove('hangs'), (won := lab.must('status', winner)['failover']['promised'])
    assert lab.leader() == winner and lab.must('status', winner)['epoch'] == won


@case
def a_degrade_names_the_witness_whose_disk_hangs(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        a, b = elect(lab, 'abw', 'durable:1', on_timeout='degrade').replace('w', '')
    eventually(lambda: not commit_in(lab, a, '5s') and not lab.problems(a)), os.symlink('/w/*/ballot', 'hangs'), lab.kill(b)
    eventually(lambda: commit_in(lab, a, '1s') and lab.problems(a).endswith((f'disks of {b}, w', f'disks of w, {b}')))
    os.remove('hangs'), eventually(lambda: not commit_in(lab, a, '5s'))


@case
def a_witness_with_a_full_disk_supports_the_next_primary(lab):
    lab.small_disk('w'), (nodes := elect(lab, 'abw', 'durable:1', on_timeout='degrade').replace('w', ''))
    eventually(lambda: not commit_in(lab, nodes[0], '5s') and not lab.problems(nodes[0]) and os.path.exists('w/.group-tanist/token'))
    with full_disk('w'):
        lab.kill(nodes[0]), eventually(lambda: (lab.must('status', nodes[1])['failover'] or {}).get('gate') == 'open')


@case
def a_voter_that_needs_a_sync_is_not_forced(lab):
    create('a/x.db', 1), lab.cluster('abw', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == 3), lab.streams(lab.leader())
    lab.kill('b', 'a'), os.remove('b/.group'), lab.start('b')
    assert 'needs a sync from a primary' in str(lab.tanist('promote', 'b', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes'))
    lab.start('a'), eventually(lambda: not commit_in(lab, 'a', '5s'))


@case
def the_status_says_that_a_member_without_a_vote_meets_no_rule(lab):
    a, b, c = elect(lab, 'abc', 'durable:majority')
    lab.must('pause', a), lab.stop(c), lab.start('d'), lab.add(a, 'd'), shows('d/x.db')
    eventually(lambda: 'd confirms nothing until it has its vote' in str(lab.must('status', a)['way_on']))
    assert 'is not automatic' not in str(lab.must('status', 'd')) and 'stop its' not in str(lab.must('status', a)['way_on'])


@case
def a_primary_that_misses_all_replicas_names_its_own_stop(lab):
    a, *others = elect(lab, 'abcvw', 'durable:1')
    lab.kill(*(node for node in others if node in 'abc'))
    eventually(lambda: 'stop its tanistd' in str(lab.must('status', a)['way_on']))


@case
def a_delayed_replica_does_not_count_for_applied_after_a_failover(lab):
    a, *_ = elect(lab, 'abc', 'applied:2')
    lab.start('d', '--apply-delay', '1h'), lab.add(a, 'd'), eventually(lambda: voters(lab, a) == 4 and not commit_in(lab, a, '5s'))
    eventually(lambda: 'too few replicas would be left' in lab.problems(a))
    lab.stop('d'), lab.start('d'), eventually(lambda: not lab.problems(a))


@case
def voters_take_no_member_beyond_their_limit(lab):
    a, *_ = elect(lab, 'abc', 'durable:1')
    said = [lab.tanist('members', 'add', a, lab.endpoint(f'w{index}'), '--witness') for index in range(30)]
    assert 'error' not in said[-2] and 'at most 32 members' in str(said[-1])


@case
def a_switchover_waits_for_a_replica_that_is_suspect_for_a_moment(lab):
    a, b, _ = elect(lab, 'abw', 'durable:1')
    lab.kill(b), os.remove(b + '/.group-tanist/ballot'), lab.start(b), lab.streams(a), lab.must('switchover', a)
    assert lab.leader() == b


@case
def a_primary_without_a_lease_removes_no_voter_that_its_election_needs(lab):
    listed = lambda node: (lab.must('status', node)['failover'] or {}).get('voters', [])
    create('a/x.db', 1), lab.cluster('abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: all(len(listed(node)) == 3 for node in 'abc'))
    needed, dead = 'abc'.replace(leader := lab.leader(), '')
    lab.kill(dead), lab.nodes[leader].send_signal(signal.SIGSTOP)
    eventually(lambda: all(one['self'] or (one['heard_seconds_ago'] or 9) > 2.1 for one in listed(leader)))
    assert 'too few voters answer' in str(lab.tanist('members', 'remove', leader, lab.endpoint(needed)).get('error'))
