"""A script runs one command after another, and never sleeps."""
import signal

from groups import *
from member_cases import keyed_cluster
from sync_cases import A, set_up, start
from voter_cases import elect, voters
from witness_cases import takes_writes


def keyed_voters(lab):
    keyed_cluster(lab, 'abc', *AUTOMATIC), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3), takes_writes(lab, 'a')


def anna_comes_and_leaves(lab):
    lab.must('members', 'add', 'a', lab.must('keys', 'make', 'anna')['key'], '--operator', '--name', 'anna')
    eventually(lambda: lab.must('members', 'list', 'b')['operators'])
    lab.must('members', 'remove', f'tanist://{lab.must("status", "a")["key"]}@{lab.endpoint("a")[6:]}', 'anna', '--as', 'anna')


@case
def a_script_removes_an_operator_and_switches_over(lab):
    keyed_voters(lab), anna_comes_and_leaves(lab), lab.must('switchover', 'a', '--to', 'b')
    assert not lab.must('members', 'list', 'b')['operators']


@case
def a_script_removes_an_operator_from_afar_and_kills_the_primary(lab):
    keyed_cluster(lab), anna_comes_and_leaves(lab), lab.kill('a')
    assert not lab.must('members', 'list', 'b')['operators']


@case
def a_script_pauses_restarts_and_resumes(lab):
    elect(lab, 'abc', 'async'), lab.must('pause', 'a'), lab.stop('a'), lab.start('a'), lab.must('resume', 'a')


@case
def a_script_adds_a_member_lets_it_lead_and_switches_over(lab):
    keyed_voters(lab), lab.start('d'), lab.add('a', 'd', '--no-lead'), eventually(lambda: voters(lab, 'd') == 4)
    lab.must('members', 'allow-lead', 'a', 'd'), lab.must('switchover', 'a', '--to', 'd')


@case
def a_script_rotates_all_keys_and_switches_over(lab):
    keyed_cluster(lab), [lab.must('keys', 'rotate', node) for node in 'bca'], lab.must('switchover', 'a', '--to', 'b')
    assert not lab.must('keys', 'show', 'a')['next_key']


@case
def a_script_removes_a_member_and_kills_the_primary(lab):
    create(A), lab.cluster('abc'), lab.must('members', 'remove', 'a', 'c'), lab.kill('a')
    assert len(lab.must('members', 'list', 'b')['members']) == 2


@case
def a_script_learns_from_fence_whether_the_replica_has_everything(lab):
    create(A), set_up(lab), lab.stop('b')
    with lab.failing_disk(LOG_SYNCS_HANG='hang'):
        start(lab, 'b'), insert(lab.waiting(A), 2), pathlib.Path('hang').touch()
    assert 'still behind' in lab.must('fence', A)['unpacked']
    os.remove('hang'), eventually(lambda: 'unpacked' not in lab.must('fence', A))


@case
def a_script_learns_that_an_engine_in_a_thread_takes_no_commands(lab):
    create(A), lab.must('init', A)
    with unittest.mock.patch.dict(os.environ, TANIST_SHIP='thread'):
        lab.program(A, 'INSERT INTO t VALUES(1); SELECT tanist_position()')
    assert 'takes no commands' in str(lab.tanist('fence', A))


@case
def unfence_refuses_while_a_promoted_member_is_silent(lab):
    create(A), lab.cluster(), lab.must('fence', 'a'), lab.fail_over(), lab.kill('b'), lab.start('a')
    assert 'b.sock does not answer' in str(lab.tanist('unfence', 'a')) and is_read_only(A)
    lab.must('unfence', 'a', '--force'), eventually(lambda: not is_read_only(A))


@case
def a_first_start_logs_no_warning(lab):
    create('a/x.db'), lab.cluster(), insert(lab.waiting('a/x.db'), 1)
    assert ' warning ' not in open('a.log').read() + open('b.log').read()


@case
def a_remote_command_ends_if_its_daemon_restarts_between_two_polls(lab):
    keyed_cluster(lab, 'ab'), lab.must('members', 'add', 'a', lab.must('keys', 'make', 'anna')['key'], '--operator', '--name', 'anna')
    eventually(lambda: lab.must('members', 'list', 'b')['operators']), (db := lab.connect(A)).execute('BEGIN IMMEDIATE')
    address = f'tanist://{lab.must("status", "a")["key"]}@{lab.endpoint("a")[6:]}'
    fence = lab.spawn([lab.build + '/tanist', 'fence', address, '--as', 'anna', '--json'], 'fence.log', stdout=subprocess.PIPE)
    eventually(lambda: lab.must('status', 'a')['role'] == 'fenced'), fence.send_signal(signal.SIGSTOP)
    lab.kill('a'), db.close(), lab.start('a'), fence.send_signal(signal.SIGCONT)
    assert 'has ended before it answered' in fence.stdout.read()
