"""Answers that programs act on: lag, role, waits and hooks."""
import resource
import signal
import threading

from groups import *
from sync_cases import A, B, set_up
from voter_cases import elect


@case
def a_replica_has_a_lag_while_its_primary_cannot_capture(lab):
    create(A), set_up(lab), insert(db := lab.connect(A), 1), shows(B, 1)
    resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (1000, -1))
    eventually(lambda: insert(db, 2) or (lab.must('status', B)['lag'] or {}).get('seconds', 0) > 1)


@case
def a_wait_fails_inside_a_snapshot_that_lacks_its_position(lab):
    create(A), set_up(lab), (reader := lab.connect(B)).executescript('BEGIN; SELECT * FROM t'), insert(db := lab.connect(A), 1)
    wait = "PRAGMA tanist_wait='%s'" % db.execute('PRAGMA tanist_position').fetchone()
    shows(B, 1)
    assert failure(reader, wait) and reader.execute('COMMIT') and not failure(reader, wait)


@case
def role_and_hooks_follow_the_lease_and_the_fence(lab):
    note = f'echo $TANIST_EVENT >> {lab.folder}/hooks'
    hooks = lambda *wanted: eventually(lambda: os.path.exists('hooks') and open('hooks').read().split() == list(wanted))
    create(A), lab.cluster('ab', *AUTOMATIC, '--on-promote', note, '--on-fence', note), hooks('promote')
    lab.must('fence', 'a'), lab.must('unfence', 'a'), hooks('promote', 'fence', 'promote'), os.remove('hooks')
    lab.kill('b'), hooks('fence')
    assert lab.connect(A).execute('PRAGMA tanist_role').fetchone() == ('fenced',)
    lab.kill('a'), os.remove('hooks'), lab.start('a'), hooks('fence')
    lab.start('b'), hooks('fence', 'promote')


@case
def commits_that_lack_their_replica_are_a_problem(lab):
    create(A), lab.cluster(ack='durable:1'), lab.kill('b')
    eventually(lambda: 'commits' in lab.must('status', 'a')['problems'])
    lab.start('b'), eventually(lambda: not lab.must('status', 'a')['problem'])


@case
def a_hanging_ship_thread_is_a_problem_and_counts_for_max_lag(lab):
    create(A), lab.cluster(max_lag='2s'), (db := lab.connect(A)).execute('PRAGMA busy_timeout=100')
    with lab.hanging_thread('a', 'ship'):
        insert(db, 1), eventually(lambda: 'shipped nothing' in lab.problems('a'))
        assert failure(db, 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_BUSY
    shows(B, 1), eventually(lambda: not lab.problems('a'))


@case
def hanging_threads_of_replicas_are_a_problem_and_a_hold_is_none(lab):
    create(A), lab.cluster('abcd'), lab.must('hold', 'd')
    lab.stop('b'), lab.set('b', apply_delay='1s'), lab.start('b'), eventually(lambda: lab.must('status', 'b')['lag'])
    with lab.hanging_thread('b', 'apply'), lab.hanging_thread('c', 'store'):
        run(A, 'INSERT INTO ballast VALUES(randomblob(200000))')
        eventually(lambda: 'applied nothing' in lab.problems('b') and 'stored nothing' in lab.problems('c'))
    eventually(lambda: not any(map(lab.problems, 'bcd')))


@case
def a_backup_warns_if_its_replica_does_not_follow(lab):
    create(A), set_up(lab), eventually(lambda: lab.must('status', B)['data'] == 'whole')
    assert not lab.must('backup', A, '1')['warning'] and not lab.must('backup', B, '2')['warning']
    lab.kill('a'), eventually(lambda: lab.must('status', B)['link'] == 'waiting')
    assert 'may be old' in lab.must('backup', B, '3')['warning']


@case
def a_backup_of_one_database_warns_of_its_file_and_of_its_group(lab):
    create(A), lab.cluster()
    assert not lab.must('backup', B, '1')['warning']
    with lab.write_lock(B):
        run(A, 'INSERT INTO t VALUES(1)'), eventually(lambda: lab.databases('b')['problems'])
        assert 'may be old' in lab.must('backup', B, '2')['warning']
    lab.must('hold', 'b')
    assert 'is held' in lab.must('backup', B, '3')['warning']


@case
def a_backup_of_a_replaced_primary_warns(lab):
    create(A), lab.cluster('abc', *AUTOMATIC), eventually(lambda: all(lab.must('status', node)['failover'] for node in 'bc'))
    lab.kill(old := lab.leader()), lab.leader()
    assert 'has no lease' in lab.must('backup', old + '/x.db', '1')['warning']


@case
def a_primary_without_its_database_has_a_problem(lab):
    create(A, 1), set_up(lab), os.remove(A)
    assert 'is missing' in lab.problems(A)


@case
def a_replica_has_a_lag_while_a_thread_of_its_primary_hangs(lab):
    create(A), lab.cluster()
    lag = lambda: (lab.must('status', 'b')['lag'] or {}).get('seconds', 0)
    for thread in 'capture', 'pack':
        with lab.hanging_thread('a', thread):
            eventually(lambda: lag() >= 5)
        eventually(lambda: lag() == 0)


@case
def the_successor_takes_writes_when_a_switchover_returns(lab):
    elect(lab, 'abc', 'async')
    for old, new in ['ab', 'ba'] * 4:
        lab.streams(old, 2), lab.must('switchover', old, '--to', lab.endpoint(new))
        assert not failure(lab.connect(new + '/x.db'), 'INSERT INTO t VALUES(1)')


@case
def a_stop_does_not_wait_for_the_apply_of_a_held_back_commit(lab):
    create(A), set_up(lab), os.mkdir('c'), lab.serve('c', '--db', 'c/x.db'), lab.add(A, 'c'), shows('c/x.db'), lab.stop('c')
    end = lambda: lab.must('status', B)['log']['end']
    before = end()
    lab.spawn(['env', f'LD_PRELOAD={lab.build}/tanist.so', 'TANIST_ACK=durable:2', 'TANIST_ON_TIMEOUT=wait', sys.executable, '-c',
               f'import sqlite3; sqlite3.connect("{A}").executescript("INSERT INTO t VALUES(1)")'], 'program.log')
    eventually(lambda: end() != before), lab.stop('a')
    assert 'in vain' not in open('a.log').read() and values(B) == []


@case
def a_pending_command_ends_when_its_daemon_starts_again_within_its_process(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('b', 'c'), (pause := beside(lab.tanist, 'pause', 'a'))
    eventually(lambda: 'pause' in open('a/.group-tanist/audit.log').read()), os.remove('a/.group-tanist/control')
    assert 'did not answer in time' not in pause.result()['error']['message']


@case
def a_pause_that_takes_effect_later_is_not_called_refused_or_ended(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('b', 'c')
    pause, resume = lab.tanist('pause', 'a'), lab.tanist('resume', 'a')
    lab.start('b'), eventually(lambda: lab.must('status', 'a')['failover']['policy']['paused'])
    assert pause['error']['code'] == 'outcome unknown' and 'error' in resume, (pause, resume)


@case
def a_failed_manual_switchover_is_a_problem_until_a_node_leads(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        create(A), set_up(lab)
    insert(lab.waiting(A, 'applied:1'), 1), os.symlink(B, 'fail'), lab.tanist('switchover', A), os.remove('fail')
    assert 'has not heard b take over' in lab.problems(A)
    eventually(lambda: 'it was elected, but' in lab.problems(B) and lab.must('status', B)['data'] == 'whole')
    assert 'promote' in lab.must('status', A)['way_on']['command']
    lab.must('promote', B, '--yes'), eventually(lambda: not lab.problems(A) + lab.problems(B))


@case
def a_primary_that_gives_up_on_a_full_disk_runs_a_hook(lab):
    hook = f'touch {lab.folder}/fenced'  # the node seldom finds room to follow, and runs only on_demote then
    lab.small_disk('a'), create(A), lab.cluster('abc', *AUTOMATIC, '--on-fence', hook, '--on-demote', hook, ack='durable:1')
    lab.leader(), insert(lab.connect(A), 1), pathlib.Path('fenced').unlink(missing_ok=True)
    with full_disk('a'):
        eventually(lambda: os.path.exists('fenced'))


@case
def a_fenced_group_tells_its_position(lab):
    create(A), lab.cluster(), insert(db := lab.connect(A), 1), lab.must('fence', 'a')
    is_at_end = lambda: db.execute('SELECT tanist_position()').fetchone()[0] == lab.must('status', 'a')['position']
    assert is_at_end()
    lab.stop('a'), lab.start('a')
    assert is_at_end()


@case
def unfence_waits_for_a_member_that_is_slow(lab):
    create(A), set_up(lab), lab.must('fence', A), lab.nodes['b'].send_signal(signal.SIGSTOP)
    threading.Timer(2, lab.nodes['b'].send_signal, [signal.SIGCONT]).start()
    lab.must('unfence', A), insert(lab.connect(A), 1), shows(B, 1)


@case
def a_failure_in_the_daemon_keeps_its_code(lab):
    lab.cluster()
    assert lab.tanist('switchover', 'a', '--to', 'nobody')['error']['code'] == 'not found'


@case
def a_switchover_to_the_primary_says_that_it_leads_already(lab):
    lab.cluster()
    assert 'is the primary already' in lab.tanist('switchover', 'a', '--to', lab.endpoint('a'))['error']['message']
