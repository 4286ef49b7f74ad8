"""The primary has no address, as in docs/tasks/make-a-replica.md. Then its replica is promoted."""
import shlex
import unittest.mock

from groups import *
from member_cases import use_invitations

A, B, C = (node + '/my x.db' for node in 'abc')


def set_up(lab, *options):
    """Returns the primary's engine."""
    create(A, 1), lab.must('init', A), os.mkdir('b'), lab.serve('b', '--db', B, *options), lab.add(A, 'b')
    engine = lab.spawn([lab.build + '/tanistd', '--db', A], 'a.log')
    shows(B, 1)
    return engine


def says(lab, *words):
    return subprocess.run([lab.build + '/tanist', *words], capture_output=True, text=True).stdout


def rejoins_by_its_status(lab, *options):
    engine = set_up(lab, *options)
    engine.kill(), engine.wait(), run(A, 'INSERT INTO t VALUES(2)'), lab.must('promote', B, '--yes'), lab.serve('a', '--db', A, *options)
    assert 'Not known yet' in says(lab, 'diverged', 'list', A) and not lab.must('diverged', 'list', A)['complete']
    eventually(lambda: lab.must('status', A)['endpoint'])
    lab.must(*shlex.split(lab.must('status', A)['way_on']['command'])[1:])
    run(B, 'INSERT INTO t VALUES(3)'), shows(A, 1, 3), eventually(lambda: lab.must('status', B)['replicas'][0]['state'] == 'streaming')
    assert lab.must('diverged', 'list', A)['diverged'] and lab.must('switchover', B)


@case
def a_former_primary_without_an_address_rejoins_by_its_status(lab):
    rejoins_by_its_status(lab)


@case
def a_former_primary_with_a_key_and_no_address_rejoins_by_its_status(lab):
    use_invitations(lab), rejoins_by_its_status(lab, '--curve', 'true')


@case
def a_primary_without_an_address_is_replaced_only_after_its_fence(lab):
    set_up(lab), insert(lab.waiting(A, 'applied:1'), 2)
    assert 'the primary lives' in lab.tanist('promote', B, '--yes')['error']['message']
    lab.must('fence', A), lab.must('promote', B, '--yes')


@case
def a_printed_command_quotes_its_path(lab):
    create(A)
    assert f"members add '{A}'" in says(lab, 'init', A)
    assert f"--db '{lab.folder}/{A}'" in says(lab, 'doctor', A)


def add_third(lab, *options):
    os.mkdir('c'), lab.serve('c', '--db', C, *options), lab.add(A, 'c'), shows(C, 1)


@case
def a_replica_is_not_promoted_while_another_hears_the_primary(lab):
    set_up(lab), add_third(lab), lab.stop('c')
    lab.endpoint = lambda node: 'ipc://' + lab.folder + '/elsewhere'
    lab.serve('c', '--db', C), lab.must('members', 'move', C, 'c', lab.endpoint('c'))
    assert 'the primary lives' in lab.tanist('promote', C, '--yes')['error']['message']


def end(engine):
    engine.terminate(), engine.wait()


@case
def a_removal_reaches_the_members_of_a_primary_at_rest(lab):
    engine = set_up(lab)
    add_third(lab), end(engine), open(A + '-tanist/tanist.toml', 'a').write('engine_idle_exit = "1s"'), lab.must('unfence', A)
    eventually(lambda: not lab.must('status', A)['engine']['alive'])
    assert 'not_taken_by' not in lab.must('members', 'remove', A, 'c')
    assert 'c' not in [member['name'] for member in lab.must('status', B)['members']]


@case
def a_removal_names_the_member_that_has_not_heard_of_it(lab):
    set_up(lab), add_third(lab), lab.stop('b')
    assert lab.must('members', 'remove', A, 'c')['not_taken_by'] == lab.endpoint('b')


@case
def a_fence_that_starts_the_engine_waits_for_the_replica(lab):
    end(set_up(lab)), run(A, 'INSERT INTO ballast VALUES(randomblob(9999999)); INSERT INTO t VALUES(2)')
    lab.must('fence', A), lab.must('promote', B, '--yes')
    assert values(B) == [1, 2]


@case
def a_fence_says_that_no_replica_streams(lab):
    end(set_up(lab)), lab.stop('b'), run(A, 'INSERT INTO t VALUES(2)')
    assert 'may lack earlier commits' in says(lab, 'fence', A)


def first_write_is_refused(lab, **environment):
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd', LD_PRELOAD=lab.build + '/tanist.so', **environment):
        return 'readonly' in subprocess.run(['sqlite3', A, 'INSERT INTO t VALUES(2)'], capture_output=True, text=True).stderr


@case
def a_primary_that_was_replaced_at_rest_takes_no_write(lab):
    end(set_up(lab)), lab.must('promote', B, '--yes')
    assert first_write_is_refused(lab)


@case
def a_short_program_with_an_engine_in_a_thread_completes_the_fence(lab):
    end(set_up(lab)), lab.must('promote', B, '--yes')
    assert first_write_is_refused(lab, TANIST_SHIP='thread') and 'to make it a replica' in lab.tanist('status', A)['problem']
    assert subprocess.run(['sqlite3', A, 'INSERT INTO t VALUES(3)'], capture_output=True).returncode != 0


@case
def doctor_reaches_a_replica_in_the_middle_of_its_rotation(lab):
    use_invitations(lab), set_up(lab, '--curve', 'true'), add_third(lab, '--curve', 'true'), lab.stop('c'), lab.must('keys', 'rotate', B)
    eventually(lambda: lab.must('status', B)['key'] not in str(lab.must('status', A)['members']))
    assert lab.endpoint('b') + ' answers' in says(lab, 'doctor', A)


@case
def a_removal_starts_no_service_that_was_stopped(lab):
    engine = set_up(lab)
    add_third(lab), end(engine)
    assert lab.must('members', 'remove', A, 'c')['not_taken_by'] and not lab.must('status', A)['engine']['alive']


@case
def an_open_connection_asks_again_when_its_engine_is_long_gone(lab):
    engine = set_up(lab)
    insert(db := lab.waiting(A, 'async'), 2), shows(B, 1, 2), engine.kill(), lab.must('promote', B, '--yes')
    eventually(lambda: lab.must('status', A)['engine']['last_seen_seconds'] > 6)
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'), contextlib.suppress(sqlite3.OperationalError):
        insert(db, 3)
    assert values(A) == [1, 2]


@case
def doctor_fails_at_rest_only_after_an_unshipped_write(lab):
    end(set_up(lab))
    assert 'lack' not in says(lab, 'doctor', A)
    eventually(lambda: (run(A, 'INSERT INTO t VALUES(2)'), 'may lack commits' in says(lab, 'doctor', A))[1])


@case
def doctor_names_the_replica_that_a_resting_primary_has_left_behind(lab):
    engine = set_up(lab)
    lab.stop('b'), run(A, 'INSERT INTO t VALUES(2)'), end(engine), lab.serve('b', '--db', B)
    assert 'b.sock lacks the commits' in says(lab, 'doctor', A)
