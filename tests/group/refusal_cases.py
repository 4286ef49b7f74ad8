"""A start or a command that fails or is refused changes nothing."""
import shutil
import signal
import socket

from groups import *
from member_cases import way_on
from sync_cases import A, B, set_up, start
from voter_cases import elect

NOWHERE = '--listen', 'tcp://192.0.2.1:7400'
OPEN_HTTP = '--http', '0.0.0.0:9187'


def restart(lab, *options):
    create(A, 1), set_up(lab), lab.stop('a'), start(lab, 'a', *options)


@case
def a_refused_start_keeps_the_rule_of_commits(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1', TANIST_ACK_TIMEOUT='1s'):
        restart(lab)
    lab.kill('a', 'b'), lab.refusal('--db', A, *OPEN_HTTP)
    assert failure(lab.connect(A), 'INSERT INTO t VALUES(2)')


@case
def a_start_at_a_taken_http_port_keeps_the_archive(lab):
    restart(lab, '--archive', 'archive'), lab.wait_archived(A), lab.stop('a')
    with socket.create_server(('127.0.0.1', 0)) as taken:
        lab.refusal('--db', A, '--archive', 'off', '--http', f'127.0.0.1:{taken.getsockname()[1]}')
    start(lab, 'a')
    assert lab.must('status', A).get('archive')


@case
def a_failed_first_start_makes_no_replica(lab):
    create(A, 1), os.chmod(A, 0o664)
    for options in NOWHERE, ('--listen', lab.endpoint('a'), *OPEN_HTTP):
        lab.refusal('--db', A, '--replace', *options), lab.refusal('--db', 'a/', '--replace', *options)
    assert os.listdir('a') == ['x.db'] and os.stat(A).st_mode & 0o777 == 0o664


@case
def a_refused_second_daemon_gives_no_consent_to_replace(lab):
    os.mkdir('b'), start(lab, 'b'), create(B, 7), lab.refusal('--db', B, '--replace', '--listen', lab.endpoint('c'))
    assert not os.path.exists(B + '-tanist/replace')


@case
def init_names_the_way_back_for_a_replica_without_a_primary(lab):
    start(lab, 'a'), lab.stop('a')
    assert f'move {lab.folder}/a/x.db-tanist away' in lab.tanist('init', A, '--create')['error']['message']


@case
def verify_ships_no_mistake_of_a_stopped_service(lab):
    create(A, 1), set_up(lab), lab.stop('a'), create('other.db', 7), shutil.copy('other.db', A)
    assert 'start one' in lab.tanist('verify', A)['error']['message'] and values(B) == [1]


@case
def a_refused_init_leaves_a_moved_group_its_directory(lab):
    create(A, 1), lab.cluster(), lab.stop('a'), subprocess.run('cp -a a c && rm -r a', shell=True)
    assert 'error' in lab.tanist('init', 'c', '--pattern', '/srv/*.db') and failure(lab.connect('c/x.db'), 'DELETE FROM t')
    lab.must('init', '--keep', 'c')


@case
def a_refused_init_changes_no_journal_mode(lab):
    create(A, 1, journal='delete'), os.mkdir(A + '-tanist', 0o700), pathlib.Path(A + '-tanist/tanist.toml').write_text('ack = "durable:1"')
    assert 'error' in lab.tanist('init', A) and pathlib.Path(A).read_bytes()[18] == 1


@case
def a_refused_init_makes_no_database_beside_a_witness(lab):
    lab.serve('w', '--db', A, '--witness')
    assert 'error' in lab.tanist('init', A, '--create') and not os.path.exists(A)


@contextlib.contextmanager
def exclusive_program(lab):
    """The engine's start fails late beside it."""
    with stock(A) as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE')
        yield


@case
def a_start_that_fails_late_keeps_the_rule_of_commits(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1', TANIST_ACK_TIMEOUT='1s'):
        restart(lab)
    lab.stop('a'), lab.stop('b')
    with exclusive_program(lab):
        lab.refusal('--db', A)
    assert failure(lab.connect(A), 'INSERT INTO t VALUES(2)')


@case
def a_start_that_fails_late_keeps_the_archive(lab):
    restart(lab, '--archive', 'archive'), lab.wait_archived(A), lab.stop('a')
    with exclusive_program(lab):
        lab.refusal('--db', A, '--archive', 'off')
    start(lab, 'a')
    assert lab.must('status', A).get('archive')


@case
def a_first_start_without_its_key_makes_no_replica(lab):
    create(A, 1), lab.refusal('--db', A, '--replace', '--listen', lab.endpoint('a'), '--encrypt-at-rest', 'true', '--encrypt-at-rest-key', '/absent')
    assert os.listdir('a') == ['x.db']


@case
def a_start_with_unfit_options_restores_nothing(lab):
    restart(lab, '--archive', 'archive'), lab.wait_archived(A), lab.stop('a'), shutil.rmtree('a'), os.mkdir('a')
    lab.refusal('--db', A, '--archive', 'archive', '--restore-if-missing', 'true', '--replace')
    assert os.listdir('a') == []


@case
def a_failed_open_makes_no_database_that_the_replicas_would_follow(lab):
    create(A, 1), set_up(lab), lab.stop('a'), os.remove(A), shutil.copy(members := A + '-tanist/members', 'members'), os.truncate(members, 20)
    assert why_not_opened(lab, A)
    shutil.copy('members', members)
    assert 'missing or empty' in lab.refusal('--db', A)


@case
def an_open_with_a_wrong_endpoint_sets_nothing_up(lab):
    create(A, 1, journal='delete')
    assert why_not_opened(lab, f'file:{A}?replicas=tcp://127.0.0.1:*') and os.listdir('a') == ['x.db']


@case
def patterns_that_are_refused_late_leave_a_moved_group_its_directory(lab):
    create(A, 1), lab.cluster(), lab.stop('a'), subprocess.run('cp -a a c && rm -r a', shell=True)
    assert 'error' in lab.tanist('init', 'c', '--pattern', '*.sqlite') and failure(lab.connect('c/x.db'), 'DELETE FROM t')
    assert 'no copy now' in lab.tanist('init', '--keep', 'c', '--pattern', '*.sqlite')['error']['message']
    assert len(lab.must('members', 'list', 'c')['members']) == 2


@case
def a_forced_promotion_that_has_dropped_the_voters_may_have_happened(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.kill(a, c), way_on(lab, b, '--force')
    with lab.write_lock(b + '/.group'):
        error = lab.tanist('promote', b, '--force', '--accept-loss', '--assert-fenced', a, '--yes')['error']
    assert error['code'] == 'outcome unknown' and lab.leader() == b
    assert 'outcome unknown' in open(b + '/.group-tanist/audit.log').read()


@case
def a_removal_by_name_is_refused_if_the_setting_brings_the_member_back(lab):
    restart(lab, '--replicas', lab.endpoint('b')), insert(lab.waiting(A), 2)
    assert 'stays a member' in lab.tanist('members', 'remove', A, 'b')['error']['message']


@case
def a_socket_in_a_public_directory_makes_no_replica(lab):
    create(A, 1), os.mkdir('public'), os.chmod('public', 0o1777), lab.refusal('--db', A, '--replace', '--listen', f'ipc://{lab.folder}/public/s')
    assert os.listdir('a') == ['x.db']


@case
def a_first_start_may_listen_in_its_own_directory(lab):
    lab.daemon(A, '--listen', f'ipc://{lab.folder}/{A}-tanist/r.sock')


def restore_beside(lab, meanwhile):
    """The machine was lost. A program comes while the daemon restores. Returns the daemon's first line."""
    create(A, 1, megabytes=30), lab.must('init', A), start(lab, 'a', '--archive', 'archive'), lab.wait_archived(A), lab.stop('a')
    shutil.rmtree('a'), os.mkdir('a')
    daemon = lab.spawn_on('a', [lab.build + '/tanistd', '--db', A, '--archive', 'archive', '--restore-if-missing', 'true'], 'a.log')
    while not glob.glob(A + '.*'):
        assert daemon.poll() is None
    daemon.send_signal(signal.SIGSTOP)
    if os.path.exists(A):
        raise Skipped('the restore was too fast')
    meanwhile(), daemon.send_signal(signal.SIGCONT)
    return daemon.stdout.readline()


@case
def an_open_that_makes_an_empty_file_stops_no_restore(lab):
    assert 'ready' in restore_beside(lab, lambda: run(A, 'SELECT 1')) and values(A) == [1]


@case
def a_restore_replaces_no_empty_file_that_a_program_has_open(lab):
    pool = []
    assert not restore_beside(lab, lambda: pool.append(stock(A).thing)) and 'exists already' in open('a.log').read()


@case
def a_database_that_comes_during_a_restore_is_no_successor_in_the_archive(lab):
    assert not restore_beside(lab, lambda: create(A, 9))
    start(lab, 'a', '--archive', 'archive'), lab.wait_archived(A)
    assert 'unrelated' in str(lab.tanist('restore', 'archive', 'out.db'))


def lose_machine(lab, node):
    """Only the archive is left, and a program has opened the missing database. Returns the daemon's options."""
    create(A, 1), lab.must('init', node), (start if node == A else type(lab).start)(lab, 'a', '--archive', 'archive')
    lab.wait_archived(node), lab.stop('a'), shutil.rmtree('a'), os.mkdir('a'), run(A, 'SELECT 1')
    return '--db', node, '--archive', 'archive', '--restore-if-missing', 'true'


def restores_after_the_close(lab, node):
    options = lose_machine(lab, node)
    with contextlib.closing(sqlite3.connect(A)):
        assert 'a program has it open' in lab.refusal(*options)
    daemon = lab.spawn_on('a', [lab.build + '/tanistd', *options], 'a.log')
    assert 'ready' in daemon.stdout.readline() and values(A) == [1]


@case
def a_restore_waits_for_the_close_of_an_older_empty_file(lab):
    restores_after_the_close(lab, A)


@case
def a_groups_restore_waits_for_the_close_of_an_older_empty_file(lab):
    restores_after_the_close(lab, 'a')


@case
def a_start_with_wrong_options_leaves_a_moved_replicas_directory_in_place(lab):
    create(A, 1), set_up(lab), lab.stop('b'), shutil.copytree('b', 'c', ignore=shutil.ignore_patterns('*.sock', 'chime')), shutil.rmtree('b')
    for options in (), NOWHERE, *(('--listen', 'tcp://127.0.0.1:*', option, 'tcp://x') for option in ('--keep', '--replicas', '--http')):
        assert lab.refusal('--db', 'c/x.db', *options) and glob.glob('c/x.db-tanist*') == ['c/x.db-tanist']
    lab.must('init', '--keep', 'c/x.db')


@case
def a_moved_replica_of_a_group_starts_as_a_new_one(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), shutil.copytree('b', 'c', ignore=shutil.ignore_patterns('*.sock', 'chime'))
    lab.start('c'), lab.add('a', 'c'), insert(lab.waiting(A, 'applied:1'), 2), shows('c/x.db', 1, 2)
