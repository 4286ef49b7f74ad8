"""An operator's order is not forgotten, and can be given in the emergency that it is for."""
from groups import *
from member_cases import keyed_cluster
from voter_cases import elect


def is_paused(lab, node):
    return lab.must('status', node)['failover']['policy']['paused']


@case
def a_pause_is_not_called_done_while_a_resume_waits(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        elect(lab, 'abw', 'durable:1')
    lab.must('pause', 'a'), lab.kill('b'), os.symlink('/w/*/ballot', 'hangs')
    assert 'error' in lab.tanist('resume', 'a') and 'opposite command' in str(lab.tanist('pause', 'a'))
    os.remove('hangs'), eventually(lambda: not is_paused(lab, 'a')), lab.must('pause', 'a')


def end_audit_at_a_block(node):
    with open(node + '/.group-tanist/audit.log', 'a') as log:
        log.write(' ' * (4085 - log.tell() % 4096) + '\n')


@case
def a_fence_on_a_full_disk_stops_writers(lab):
    lab.small_disk('a'), create('a/x.db', 1), lab.cluster(), insert(db := lab.connect('a/x.db'), 2), end_audit_at_a_block('a')
    with full_disk('a'):
        said = lab.tanist('fence', 'a')
    assert failure(db, 'INSERT INTO t VALUES(3)') & 0xff == sqlite3.SQLITE_READONLY, said


@case
def a_voter_writes_its_fence_when_there_is_room_and_keeps_it_across_a_kill(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a')
    with full_disk('a'):
        assert 'keeps trying' in str(lab.tanist('fence', 'a'))
    eventually(lambda: is_read_only('a/x.db')), lab.kill('a'), lab.start('a')
    assert lab.must('status', 'a')['role'] == 'fenced' and why_not_opened(lab, 'a/x.db')


@case
def a_manual_pause_outlasts_a_failed_sync(lab):
    with lab.failing_disk(SYNC_FAILS='fails'):
        create('a/x.db', 1), lab.must('init', 'a'), open('a/.group-tanist/tanist.toml', 'a').write('hand_over_on_stop = true\n'), lab.start('a')
    lab.start('b'), lab.add('a', 'b'), lab.streams('a'), lab.must('pause', 'a'), open('fails', 'w').close()
    failure(lab.waiting('a/x.db', timeout='2s'), 'INSERT INTO t VALUES(2)')
    eventually(lambda: 'starts again' in open('a.log').read()), insert(lab.waiting('a/x.db'), 3), lab.streams('a'), lab.stop('a')
    assert lab.must('status', 'b')['role'] == 'replica'


@case
def a_leaked_key_is_revoked_with_one_free_block(lab):
    lab.small_disk('a'), keyed_cluster(lab), lab.must('members', 'add', 'a', lab.must('keys', 'make', 'anna')['key'], '--operator', '--name', 'anna')
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - 4096), lab.must('members', 'remove', 'a', 'anna', '--force')


@case
def a_deposed_voter_with_an_unwritten_fence_follows_when_there_is_room(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'durable:1')
    with full_disk('a'):
        lab.tanist('fence', 'a'), eventually(lambda: lab.leader() != 'a'), eventually(lambda: 'error node file' in open('a.log').read())
    insert(lab.waiting(lab.leader() + '/x.db'), 7), eventually(lambda: 7 in values('a/x.db'))


@case
def a_voter_that_steps_down_on_a_full_disk_keeps_its_unwritten_fence(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'durable:1', on_app_exit='release'), insert(lab.connect('a/x.db'), 1), lab.kill('b', 'c')
    with full_disk('a'):
        lab.tanist('fence', 'a'), eventually(lambda: not lab.must('status', 'a')['lease']), time.sleep(3)  # a demotion would be due
    eventually(lambda: is_read_only('a/x.db')), lab.start('b'), eventually(lambda: lab.must('status', 'a')['lease'] or lab.must('status', 'b')['lease'])
    assert why_not_opened(lab, 'a/x.db')


@case
def a_resume_on_a_full_disk_says_that_it_has_worked(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a'), end_audit_at_a_block('a')
    with full_disk('a'):
        if 'error' in (answer := lab.tanist('resume', 'a')) and 'unknown' not in str(answer):
            raise Skipped('the primary gave its role up before the command')
        assert 'error' not in answer and eventually(lambda: lab.leader() != 'a')
        assert not lab.must('status', lab.leader())['failover']['policy']['paused']


@case
def a_primary_with_a_full_disk_refuses_a_pause(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'async', max_lag_on_failover='off')  # so the full disk causes no release
    with full_disk('a'):
        assert lab.tanist('pause', 'a')['error']['message'].endswith('is full')
    assert not any(is_paused(lab, node) for node in 'abc')


def fail_pause(lab):
    """The leader's ballot fails until the link is removed. Returns the nodes, that leader first."""
    with lab.failing_disk(SYNCS_FAIL='fails'):
        nodes = elect(lab, 'abc', 'durable:1')
    lab.streams(nodes[0], 2), os.symlink(f'/{nodes[0]}/*/ballot', 'fails')
    assert lab.tanist('pause', nodes[0])['error']['code'] == 'outcome unknown'
    return nodes


@case
def a_primary_that_cannot_store_a_pause_gets_a_successor(lab):
    a, b, c = fail_pause(lab)
    assert lab.leader() != a and not is_paused(lab, b) and not is_paused(lab, c)


@case
def a_pause_that_only_the_former_primary_has_prevents_no_later_election(lab):
    a, _, _ = fail_pause(lab)
    (second := lab.leader()), os.remove('fails'), lab.streams(second, 2), eventually(lambda: not is_paused(lab, a))
    lab.kill(second), insert(lab.waiting(lab.leader() + '/x.db'), 1)


@case
def a_pause_waits_for_the_policy_that_a_new_leader_stores(lab):
    with lab.failing_disk(SYNCS_ARE_SLOW='slow'):
        a, b, c = elect(lab, 'abc', 'durable:1', on_timeout='degrade', ack_timeout='5s', failover_profile='wan')
    lab.streams(a, 2), os.symlink('/ballot', 'slow')
    lab.must('switchover', a, '--to', lab.endpoint(b)), lab.must('pause', b)


@case
def a_confirmed_pause_outranks_a_resume_that_no_majority_has_stored(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.streams(a, 2), lab.must('pause', a), eventually(lambda: is_paused(lab, b) and is_paused(lab, c))
    lab.kill(b, c), lab.tanist('resume', a), lab.kill(a), lab.start(b), lab.start(c)
    eventually(lambda: 'error' not in lab.tanist('promote', b, '--yes'))
    lab.start(a), lab.streams(b, 2), lab.must('pause', b), eventually(lambda: is_paused(lab, a))


@case
def a_pause_is_confirmed_only_when_this_epoch_has_stored_it(lab):
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow'):
        a, b, c = elect(lab, 'abc', 'durable:1')
    lab.streams(a, 2), lab.must('pause', a), eventually(lambda: is_paused(lab, b) and is_paused(lab, c)), lab.kill(a)
    os.symlink('/ballot', 'slow'), eventually(lambda: 'error' not in lab.tanist('promote', b, '--yes'))
    lab.must('pause', b)
    assert lab.must('status', b)['failover']['policy']['step'] > 0
