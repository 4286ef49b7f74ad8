"""A member is away while keys, members or the kind of failover change."""
import re
import shutil
import socket

from groups import *

OWN = '/.group-tanist/'


def use_invitations(lab):
    ports = {}
    for node in 'abcdew':  # each has an address of its own, so no outgoing connection takes its port
        with socket.create_server((f'127.0.0.{ord(node)}', 0)) as probe:
            ports[node] = 'tcp://%s:%d' % probe.getsockname()

    def add(primary, node, *options):
        address = next(filter(None, (re.search(r'tanist://\S+invite=[\w-]+', line) for line in lab.nodes[node].stdout)))
        lab.must('members', 'add', primary, address[0], '--name', node, *role_of(node), *options)
    lab.endpoint, lab.add = ports.get, add


def keyed_cluster(lab, nodes='abc', *options, **settings):
    use_invitations(lab), create('a/x.db'), lab.cluster(nodes, '--curve', 'true', *options, **settings)


def key(lab, node):
    return lab.must('status', node)['key']


def knows_rotation(node):
    return 'old_key' in open(node + OWN + 'members').read()


def switch_over(lab, old, new):
    eventually(lambda: 'error' not in lab.tanist('switchover', old, '--to', lab.endpoint(new), '--dry-run'))
    lab.must('switchover', old, '--to', lab.endpoint(new))


def way_on(lab, node, words):
    return eventually(lambda: words in str(way := lab.must('status', node)['way_on']) and way, 'the way on has ' + words)


@case
def a_voter_that_was_away_brings_no_forgotten_voters_back(lab):
    lab.cluster('abc', *AUTOMATIC), eventually(lambda: all(os.path.exists(node + OWN + 'token') for node in 'abc'))
    lab.kill(*'abc'), lab.must('members', 'forget-voters', 'a'), lab.must('members', 'forget-voters', 'b')
    lab.options = ()
    lab.start('a'), lab.start('b'), lab.start('c'), way_on(lab, 'c', 'forget-voters')
    assert not lab.must('status', 'a')['failover'] and not lab.must('status', 'b')['failover']
    lab.kill('c'), lab.must('members', 'forget-voters', 'c'), lab.start('c'), lab.streams('a', 2)


@case
def a_voter_that_forgot_alone_gets_the_voters_back_from_its_leader(lab):
    lab.cluster('abc', *AUTOMATIC), eventually(lambda: all(os.path.exists(node + OWN + 'token') for node in 'abc'))
    eventually(lambda: lab.must('status', 'c')['member_list']['epoch'] > 1)  # the list changes no more
    lab.kill('c'), lab.must('members', 'forget-voters', 'c'), lab.start('c')
    eventually(lambda: lab.must('status', 'c')['failover'])


@case
def a_superseded_primary_takes_no_key_that_nobody_knows(lab):
    keyed_cluster(lab), lab.kill('b', 'c'), lab.must('keys', 'rotate', 'a'), lab.kill('a')
    lab.start('b'), lab.start('c'), lab.must('promote', 'b', '--yes'), lab.start('a'), lab.streams('b', 2)


@case
def a_replica_keeps_its_key_until_an_absent_member_knows_the_next(lab):
    keyed_cluster(lab), lab.kill('c'), (old := key(lab, 'b')), lab.must('keys', 'rotate', 'b')
    eventually(lambda: knows_rotation('b')), switch_over(lab, 'a', 'b'), switch_over(lab, 'b', 'a'), switch_over(lab, 'a', 'b')
    assert key(lab, 'b') == old
    lab.start('c'), eventually(lambda: key(lab, 'b') != old), insert(lab.waiting('b/x.db', 'durable:2'), 1)


@case
def a_former_primary_keeps_its_key_until_an_absent_member_knows_the_next(lab):
    keyed_cluster(lab), lab.kill('c'), switch_over(lab, 'a', 'b'), (old := key(lab, 'b')), lab.must('keys', 'rotate', 'b')
    eventually(lambda: knows_rotation('a')), switch_over(lab, 'b', 'a'), lab.streams('a')
    assert key(lab, 'b') == old


@case
def a_promoted_replica_finishes_the_change_of_its_key(lab):
    keyed_cluster(lab), lab.kill('a'), (old := key(lab, 'b')), lab.must('keys', 'rotate', 'b')
    lab.must('promote', 'b', '--yes'), lab.start('a'), eventually(lambda: key(lab, 'b') != old)


@case
def a_plain_voter_does_not_give_up_its_key(lab):
    lab.cluster('abc', *AUTOMATIC), lab.leader(), lab.kill('a')
    assert 'would lose its vote' in str(lab.tanist('keys', 'rotate', 'a')['error'])


def returns_to_unknown_primary(lab):
    lab.kill('c'), lab.start('d'), lab.add('a', 'd'), lab.streams('a', 2), switch_over(lab, 'a', 'd')
    eventually(lambda: all(f'signer = "{key(lab, "d")}"' in open(node + OWN + 'members').read() for node in 'ab'))
    for node in 'ab':  # for a moment they still hand on the former list, which c would trust
        lab.kill(node), lab.start(node)
    lab.start('c')
    way = way_on(lab, 'c', 'whose key this node lacks')
    lab.kill('c'), shutil.copy('b' + OWN + 'members', '.'), subprocess.run(way['command'], shell=True, check=True)
    lab.start('c'), lab.streams('d', 3)


@case
def a_replica_that_lacks_the_key_of_its_primary_says_how_to_get_it(lab):
    keyed_cluster(lab), returns_to_unknown_primary(lab)


@case
def a_voter_that_lacks_the_key_of_its_primary_says_how_to_get_it(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1'):
        keyed_cluster(lab, 'abc', *AUTOMATIC), eventually(lambda: os.path.exists('c' + OWN + 'token'))
        returns_to_unknown_primary(lab)


@case
def a_removed_member_is_warned_before_a_forced_promotion(lab):
    keyed_cluster(lab), lab.stop('c'), lab.must('members', 'remove', 'a', 'c'), lab.start('c')
    way_on(lab, 'c', 'whether this node was removed')


@case
def a_switchover_to_a_held_voter_is_refused_beforehand(lab):
    lab.cluster('abc', *AUTOMATIC), lab.leader(), lab.must('hold', 'b')
    eventually(lambda: 'is held' in str(lab.tanist('switchover', 'a', '--to', 'b', '--dry-run')))


@case
def a_switchover_succeeds_after_one_that_came_too_early(lab):
    keyed_cluster(lab, 'ab'), lab.start('c'), lab.add('a', 'c'), switch_over(lab, 'a', 'c')


@case
def an_endpoint_that_the_control_block_would_cut_is_refused(lab):
    create('a/x.db'), lab.must('init', 'a')
    assert 'at most 127' in lab.tanist('members', 'add', 'a', 'tcp://127.0.0.1:' + '1'.zfill(112), '--name', 'b')['error']['message']


@case
def the_removal_of_a_second_endpoint_names_the_member_that_stays(lab):
    create('a/x.db'), lab.cluster(), os.symlink('b.sock', 'c.sock'), lab.add('a', 'c')
    answer = lab.must('members', 'remove', 'a', 'b')
    assert answer.get('same_key_as') == 'c' and 'not_told' not in answer, answer
    insert(lab.waiting('a/x.db'), 1)


def restore_after_rotation(lab, rotates):
    keyed_cluster(lab, 'ab'), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'backup'], check=True), lab.start('a'), lab.streams('a')
    (old := key(lab, rotates)), lab.must('keys', 'rotate', rotates)
    eventually(lambda: key(lab, rotates) != old and not knows_rotation('a') and not knows_rotation('b'))
    lab.fail_over(), shutil.rmtree('a'), os.rename('backup', 'a'), lab.must('init', 'a', '--keep'), lab.start('a')
    assert 'fenced' in lab.problems('a') and 'unfence --force' in str(lab.tanist('unfence', 'a'))
    eventually(lambda: is_read_only('a/x.db') and 'moved or restored' in lab.problems('a'))


@case
def a_primary_from_before_its_rotation_is_fenced_and_joins_anew(lab):
    restore_after_rotation(lab, 'a'), lab.kill('a'), shutil.rmtree('a'), lab.must('members', 'remove', 'b', lab.endpoint('a'))
    lab.start('a'), lab.add('b', 'a'), lab.streams('b')


@case
def a_primary_from_before_the_rotation_of_a_member_leads_only_by_force(lab):
    restore_after_rotation(lab, 'b'), lab.kill('b'), shutil.rmtree('b'), lab.must('unfence', 'a', '--force')
    lab.must('members', 'remove', 'a', 'b'), lab.start('b'), lab.add('a', 'b'), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)


@case
def a_renamed_primary_is_not_fenced_while_one_member_knows_it(lab):
    keyed_cluster(lab, 'abc'), lab.stop('a'), lab.kill('b'), shutil.rmtree('b'), lab.start('b')
    os.rename('a', 'd'), lab.serve('a', '--db', 'd/'), insert(lab.connect('d/x.db'), 1)


@contextlib.contextmanager
def move_beside_a_slow_member(lab, *lost):
    """The replica listens and answers nothing, as while it opens its log. The primary lacks the `lost` values."""
    keyed_cluster(lab, 'ab'), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'd'], check=True), lab.must('init', 'd', '--keep')
    for value in lost:
        lab.start('a'), run('a/x.db', f'INSERT INTO t VALUES({value})'), shows('b/x.db', value), lab.stop('a')
    with lab.hanging_thread('b', 'net'):
        lab.serve('a', '--db', 'd/', *lab.options)
        assert 'fenced' in lab.problems('d')
        yield


@case
def a_moved_primary_ends_its_fence_when_a_slow_member_follows(lab):
    with move_beside_a_slow_member(lab):
        lab.kill('a'), lab.serve('a', '--db', 'd/', *lab.options)
    lab.streams('d'), eventually(lambda: not why_not_opened(lab, 'd/x.db')), shows('b/x.db', 1)


@case
def a_moved_primary_keeps_the_fence_of_an_operator(lab):
    with move_beside_a_slow_member(lab):
        lab.tanist('fence', 'd')
        assert 'every write is refused' in lab.problems('d')
    eventually(lambda: lab.must('status', 'd')['replicas'][0]['state'] == 'streaming')
    lab.must('resume', 'd')  # the daemon checks its fence after each command
    assert lab.must('fence', 'd')['already']


@case
def a_moved_primary_stays_fenced_if_a_slow_member_has_more(lab):
    with move_beside_a_slow_member(lab, 1):
        eventually(lambda: is_read_only('d/x.db'))
    eventually(lambda: lab.must('status', 'd').get('set_back'))
    assert is_read_only('d/x.db') and values('b/x.db') == [1]


@case
def a_moved_primary_stays_fenced_if_only_a_removed_member_follows(lab):
    keyed_cluster(lab, 'abc'), lab.kill('c', 'a'), lab.fail_over(), os.rename('a', 'd')
    for name in {one['name'] for one in lab.must('members', 'list', 'b')['members']} - {'b'}:
        lab.must('members', 'remove', 'b', name)
    lab.kill('b'), lab.start('b'), lab.serve('a', '--db', 'd/', *lab.options), lab.start('c')
    eventually(lambda: 'streaming' in [one['state'] for one in lab.must('status', 'd')['replicas']])
    lab.must('resume', 'd')  # the daemon checks its fence after each command
    assert 'may be the primary' in str(lab.tanist('unfence', 'd')) and is_read_only('d/x.db')


@case
def a_switchover_advises_no_right_for_a_member_without_a_key(lab):
    lab.start('d'), (plain := lab.endpoint('d')), use_invitations(lab), create('a/x.db'), lab.must('init', 'a')
    lab.start('b', '--curve', 'true'), lab.add('a', 'b'), lab.must('members', 'add', 'a', plain, '--name', 'd')
    lab.start('a'), lab.streams('a', 2)
    assert 'without a key' in lab.tanist('switchover', 'a', '--to', 'd')['error']['message']


@case
def a_removed_voter_that_runs_is_noted_once_for_each_reason(lab):
    denials = lambda: re.findall('message denied (who=".*") type=.* (reason=.*)', open('b.log').read())
    keyed_cluster(lab, 'abcd', *AUTOMATIC, priority=1), eventually(lambda: all(lab.must('status', one)['failover'] for one in 'bcd'))
    lab.must('members', 'remove', lab.leader(), 'd'), eventually(lambda: len(denials()) >= 2)
    eventually(lambda: lab.tanist('status', lab.endpoint('b').replace('tcp://', f'tanist://{key(lab, "b")}@')) and len(denials()) >= 3)
    assert len(set(denials())) == len(denials())


@case
def a_witness_gets_no_right(lab):
    keyed_cluster(lab, 'abw')
    assert 'is a witness' in str(lab.tanist('members', 'allow-lead', 'a', 'w')['error'])


@case
def promote_advises_no_member_that_may_not_lead(lab):
    keyed_cluster(lab, 'ab'), lab.start('c'), lab.add('a', 'c', '--no-lead'), lab.streams('a', 2), lab.stop('b')
    insert(lab.waiting('a/x.db'), 1), lab.kill('a'), lab.start('b')
    assert 'and may not lead' in str(lab.tanist('promote', 'b', '--yes')['error'])


@case
def the_steps_after_a_leak_of_the_primarys_identity_work_for_voters(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC), lab.leader(), lab.must('pause', 'a'), [lab.stop(node) for node in 'abc']
    lab.must('members', 'forget-voters', 'a'), os.remove('a/.group-tanist/members'), os.remove('a/.group-tanist/identity')
    [shutil.rmtree(node + '/.group-tanist') for node in 'bc'], [lab.start(node) for node in 'abc'], lab.add('a', 'b'), lab.add('a', 'c')
    eventually(lambda: not why_not_opened(lab, 'a/x.db')), become_equal(*'abc')


@case
def a_repeated_removal_tells_the_node_that_was_away(lab):
    keyed_cluster(lab), lab.stop('c')
    assert lab.must('members', 'remove', 'a', 'c')['not_told'] and 'error' in lab.tanist('members', 'remove', 'a', lab.endpoint('a'))
    lab.start('c'), lab.must('members', 'remove', 'a', 'c'), eventually(lambda: 'was removed' in lab.problems('c'))
    assert 'no member is named' in str(lab.tanist('members', 'remove', 'a', 'c'))


def invitation_of(lab, node):
    return next(filter(None, (re.search(r'tanist://\S+invite=[\w-]+', line) for line in lab.nodes[node].stdout)))[0]


@case
def an_add_whose_list_was_not_stored_can_be_repeated_under_another_name(lab):
    keyed_cluster(lab, 'ab'), lab.stop('a'), lab.start('c'), (address := invitation_of(lab, 'c')), shutil.copy('a' + OWN + 'members', 'earlier')
    lab.must('members', 'add', 'a', address, '--name', 'x'), shutil.copy('earlier', 'a' + OWN + 'members')
    lab.must('members', 'add', 'a', address, '--name', 'c'), lab.start('a'), lab.streams('a', 2)


@case
def a_removed_node_takes_the_new_key_of_its_primary_for_no_thief(lab):
    keyed_cluster(lab, 'ab'), lab.start('c'), lab.must('members', 'add', 'a', address := invitation_of(lab, 'c'), '--name', 'c')
    lab.streams('a', 2), lab.must('members', 'remove', 'a', 'c'), (old := key(lab, 'a')), lab.must('keys', 'rotate', 'a')
    eventually(lambda: key(lab, 'a') != old)
    assert 'was removed' in str(lab.tanist('members', 'add', 'a', address)) and not os.path.exists('a' + OWN + 'alarm')


@case
def the_former_address_of_a_member_repeats_no_removal(lab):
    keyed_cluster(lab), lab.stop('c'), lab.must('members', 'remove', 'a', 'c'), lab.stop('b'), lab.must('members', 'move', 'a', 'b', lab.endpoint('d'))
    assert 'no member is named' in str(lab.tanist('members', 'remove', 'a', lab.endpoint('b')))


def await_voters(lab, nodes):
    eventually(lambda: all(len((lab.must('status', node)['failover'] or {}).get('voters', ())) == 3 for node in nodes))


def plain_cluster(lab, nodes, *options):
    use_invitations(lab), create('a/x.db', 1)
    add_with_key, lab.add = lab.add, lambda *words: Groups.add(lab, *words)
    lab.cluster(nodes, *options), (lab.__dict__.update(add=add_with_key))


@case
def voters_without_keys_refuse_a_member_with_one(lab):
    plain_cluster(lab, 'abw', *AUTOMATIC), await_voters(lab, 'a')
    lab.start('d', '--curve', 'true')
    assert 'have no keys' in str(lab.tanist('members', 'add', 'a', invitation_of(lab, 'd'))) and lab.leader() == 'a'


@case
def voters_without_keys_get_keys_as_the_docs_say(lab):
    plain_cluster(lab, 'abc', *AUTOMATIC), await_voters(lab, 'a')
    eventually(lambda: 'error' not in lab.tanist('pause', 'a')), [lab.stop(node) for node in 'abc']
    [lab.must('members', 'forget-voters', node) for node in 'abc']
    lab.options = (); lab.start('b'), lab.start('c'), lab.start('a', '--curve', 'true')
    for node in 'bc':
        assert ('has no key' in str(lab.tanist('doctor', 'a'))) == (node == 'c')
        lab.must('members', 'remove', 'a', node), lab.stop(node), shutil.rmtree(node + OWN)
        lab.start(node, '--curve', 'true', '--replace'), lab.add('a', node)
    [(lab.stop(node), lab.start(node, '--curve', 'true', *AUTOMATIC)) for node in 'bca']
    await_voters(lab, 'abc')
    lab.streams(lab.leader(), 2), lab.kill(lab.leader()), insert(lab.connect(lab.leader() + '/x.db'), 2)


@case
def no_voters_are_founded_while_some_members_lack_keys(lab):
    plain_cluster(lab, 'abc'), lab.start('d', '--curve', 'true'), lab.add('a', 'd'), lab.must('pause', 'a'), lab.stop('a')
    lab.start('a', '--curve', 'true', *AUTOMATIC), lab.tanist('resume', 'a')
    eventually(lambda: 'b has no key' in str(lab.must('status', 'a')))
    insert(lab.waiting('a/x.db'), 2)


@case
def a_member_without_a_key_gets_no_vote_beside_members_with_keys(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC, ack='durable:1'), await_voters(lab, 'abc'), (leader := lab.leader())
    lab.options = AUTOMATIC; lab.start('d'), Groups.add(lab, leader, 'd')
    eventually(lambda: 'd has no key' in str(lab.must('status', leader))), lab.kill(leader), lab.leader()


@case
def a_fence_right_after_a_removal_waits_for_the_other_replica(lab):
    keyed_cluster(lab), lab.must('members', 'remove', 'a', 'c'), subprocess.run([lab.build + '/tanist', 'fence', 'a'], check=True, capture_output=True)


def with_operator(lab):
    """Returns the words that command the primary from another machine."""
    keyed_cluster(lab, 'ab'), lab.must('members', 'add', 'a', lab.must('keys', 'make', 'anna')['key'], '--operator', '--name', 'anna')
    words = f'tanist://{key(lab, "a")}@{lab.endpoint("a")[6:]}', '--as', 'anna'
    return eventually(lambda: 'error' not in lab.tanist('switchover', *words, '--dry-run') and words)


@case
def a_remote_switchover_that_waits_leaves_its_key_the_fence(lab):
    there = with_operator(lab)
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 1), eventually(lambda: lab.databases('b')['problems'])
        assert 'is behind' in str(lab.tanist('switchover', *there, '--to', 'b'))
    lab.must('fence', *there)


@case
def a_remote_verify_of_a_group_says_what_it_has_not_compared(lab):
    done = subprocess.run([lab.build + '/tanist', 'verify', *with_operator(lab)], capture_output=True, text=True)
    assert done.returncode == 4 and 'not compared' in done.stderr and 'equal' in done.stdout


@case
def a_replica_that_was_added_as_a_witness_is_reported(lab):
    keyed_cluster(lab, 'ab'), lab.start('c'), lab.add('a', 'c', '--witness')
    eventually(lambda: 'without --witness' in str(lab.must('status', 'a')['notice']))
    assert 'added as a witness' in str(lab.tanist('doctor', 'a'))


@case
def a_replica_that_has_outlived_all_members_that_it_knows_is_told_to_fetch_the_list(lab):
    keyed_cluster(lab), lab.stop('c'), lab.start('d'), lab.add('a', 'd'), switch_over(lab, 'a', 'd')
    for node in 'ab':
        lab.streams('d', 2), lab.must('members', 'remove', 'd', lab.endpoint(node)), lab.stop(node), shutil.rmtree(node), lab.start(node), lab.add('d', node)
    lab.start('c'), way_on(lab, 'c', 'either node was away'), eventually(lambda: 'give it a copy of' in str(lab.tanist('doctor', 'd')))
    lab.stop('c'), shutil.copy('d' + OWN + 'members', 'c' + OWN), lab.start('c'), lab.streams('d', 3)


@case
def a_new_identity_drops_the_next_key_of_the_leaked_one(lab):
    keyed_cluster(lab, 'ab'), lab.stop('b'), lab.must('keys', 'rotate', 'a'), lab.stop('a')
    os.remove('a/.group-tanist/members'), os.remove('a/.group-tanist/identity'), lab.start('a')
    assert not lab.must('keys', 'show', 'a')['next_key']


@case
def a_switchover_advises_no_right_for_a_witness(lab):
    keyed_cluster(lab, 'abw', *AUTOMATIC)
    assert 'is a witness' in lab.tanist('switchover', lab.leader(), '--to', 'w')['error']['message']
