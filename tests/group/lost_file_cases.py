"""Somebody removes or edits one of Tanist's files while its daemon runs."""
import shutil
import signal

from groups import *

OWN = 'a/.group-tanist/'


def start_with_own_pattern(lab):
    create('a/x.data'), lab.must('init', 'a', '--pattern', '*.data'), lab.cluster(ack='durable:1')


@case
def a_lost_node_file_stops_new_writers_and_founds_no_cluster(lab):
    create('a/x.db'), lab.cluster(ack='durable:1'), os.rename(OWN + 'node', 'node')
    assert 'role is unknown' in why_not_opened(lab, 'a/x.db')
    assert 'role is unknown' in str(lab.tanist('init', 'a', '--keep'))
    assert lab.tanist('doctor', 'a')['fail']
    os.rename('node', OWN + 'node'), insert(lab.connect('a/x.db'), 2), shows('b/x.db', 2)


@case
def a_daemon_ends_if_its_node_file_and_its_log_are_lost(lab):
    create('a/x.db'), lab.cluster(), os.remove(OWN + 'node'), shutil.rmtree(OWN + 'log')
    assert lab.nodes['a'].wait(PATIENCE) != 0


@case
def lost_patterns_free_no_connection_from_its_rule(lab):
    start_with_own_pattern(lab), lab.kill('a'), os.remove(OWN + 'patterns')
    assert lab.connect('a/x.data').execute('PRAGMA tanist_ack').fetchall() == [('durable:1',)]


@case
def lost_patterns_are_written_again(lab):
    start_with_own_pattern(lab)
    for path in pathlib.Path().glob('?/.group-tanist/patterns'):
        path.unlink(), eventually(path.exists)
        assert path.read_text() == '*.data\n'


@case
def commits_are_confirmed_after_their_fifo_was_lost(lab):
    create('a/x.db'), lab.cluster(), insert(older := lab.waiting('a/x.db'), 1), os.remove(OWN + 'requests')
    insert(lab.waiting('a/x.db'), 2), insert(older, 3)


@case
def a_lost_rule_is_written_again(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1'):
        lab.cluster()
    os.remove(OWN + 'rule'), eventually(lambda: os.path.exists(OWN + 'rule'))
    assert 'durable:1' in open(OWN + 'rule').read()


@case
def a_lost_lock_admits_no_second_daemon(lab):
    create('a/x.db'), lab.cluster(), lab.nodes['a'].send_signal(signal.SIGSTOP), os.remove(OWN + 'ship.lock')
    assert 'still serves' in lab.refusal('--db', 'a')
    lab.nodes['a'].send_signal(signal.SIGCONT), lab.nodes['a'].wait(PATIENCE), lab.start('a')
    insert(lab.waiting('a/x.db'), 1)


@case
def doctor_fails_if_a_replica_refuses_a_primary_that_has_lost_its_identity(lab):
    lab.cluster(), lab.kill('a'), os.remove(OWN + 'identity'), lab.start('a')
    eventually(lambda: 'refuses this primary' in str(lab.tanist('doctor', 'a')))


@case
def a_replica_says_that_its_edited_rule_is_not_in_force(lab):
    lab.cluster(), lab.set('b', ack='durable:1')
    assert 'not in force' in lab.must('status', 'b')['problem']
    lab.kill('b'), lab.start('b')
    assert 'settings' not in lab.must('status', 'b')['problems']


@case
def a_replica_begins_no_second_wal_beside_its_readers(lab):
    create('a/x.db', 1), lab.cluster(), (reader := lab.connect('b/x.db')).execute('SELECT * FROM t').fetchall()
    os.remove('b/x.db-wal'), insert(lab.waiting('a/x.db'), 2)
    eventually(lambda: '-wal is gone' in str(lab.databases('b'))), reader.close(), shows('b/x.db', 1, 2)


@case
def a_replica_applies_no_commit_to_a_removed_wal(lab):
    create('a/x.db'), lab.cluster(), (db := lab.waiting('a/x.db', 'applied:1'))
    for value, ends in enumerate((['-wal', '-shm'], ['-wal'], ['-shm'])):
        insert(db, -1), [pathlib.Path('b/x.db' + end).unlink(True) for end in ends], insert(db, value)
        assert values('b/x.db') == values('a/x.db')


@case
def a_group_without_its_state_files_is_not_taken_for_a_part_of_itself(lab):
    create('a/x.db', 1), lab.cluster(), lab.kill('a')
    [os.remove('a/.group-tanist/' + name) for name in 'node patterns identity members tanist.toml ledger'.split()]
    assert 'in the patterns of a group' not in str(lab.tanist('status', 'a')) + str(lab.tanist('init', 'a'))
