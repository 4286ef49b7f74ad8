"""An application or a daemon runs in a container, which sees the node in its own way."""
import signal

from groups import *
from member_cases import key, keyed_cluster, knows_rotation
from witness_cases import takes_writes

A = 'a/x.db'
AS_PROCESS_1 = ['unshare', '-pf', '--kill-child', '--mount-proc']
WITHOUT_MACHINE_ID = ['unshare', '-m', 'sh', '-c', '[ ! -e /etc/machine-id ] || mount --bind /dev/null /etc/machine-id; exec "$@"', '-']


def need_containers():
    if not MAY_MOUNT:
        raise Skipped('it must make a container')


def in_container(lab, container, script):
    need_containers()
    return subprocess.check_output([*container, sys.executable, '-c', 'import glob, sqlite3\n' + script], text=True,
                                   env=dict(os.environ, LD_PRELOAD=lab.build + '/tanist.so'))


def start_in(lab, container, *options):
    need_containers()
    outer = lab.spawn([*container, lab.build + '/tanistd', '--db', 'a/', '--listen', lab.endpoint('a'), *options], 'a.log', stdout=subprocess.PIPE)
    assert ' ready' in outer.stdout.readline()
    return outer


def zombies_below(process):
    children = ' '.join(path.read_text() for path in pathlib.Path(f'/proc/{process}/task').glob('*/children')).split()
    return [child for child in children if ') Z' in pathlib.Path(f'/proc/{child}/stat').read_text()]


def node_file():
    return pathlib.Path('a/.group-tanist/node').read_text()


@case
def an_application_at_another_path_does_not_move_its_node(lab):
    create(A), lab.cluster(), os.mkdir('data'), (before := node_file())
    in_container(lab, ['unshare', '-m', 'sh', '-c', 'mount --bind a data; exec "$@"', '-'], "sqlite3.connect('data/x.db').executescript('INSERT INTO t VALUES(1)')")
    shows('b/x.db', 1)
    assert node_file() == before


@case
def a_daemon_without_a_machine_id_does_not_move_its_node(lab):
    create(A), lab.cluster(), lab.stop('a'), (before := node_file())
    start_in(lab, WITHOUT_MACHINE_ID), lab.streams('a')
    assert node_file() == before


@case
def process_1_gets_no_zombies_while_its_voter_is_down(lab):
    create(A), lab.cluster('abw', *AUTOMATIC), takes_writes(lab, 'a'), lab.kill('a')
    assert in_container(lab, AS_PROCESS_1, """for _ in range(20): (db := sqlite3.connect('a/x.db')).execute('SELECT * FROM t').fetchall(), db.close()
print(len(glob.glob('/proc/[0-9]*')))""") == '1\n'


@case
def a_daemon_that_is_process_1_leaves_no_zombie_of_a_late_hook(lab):
    create(A), lab.cluster(), lab.stop('a'), (outer := start_in(lab, AS_PROCESS_1, '--on-fence', 'sleep 99 | sleep 99', '--hook-timeout', '50ms'))
    lab.must('fence', 'a'), eventually(lambda: 'hook ended' in open('a.log').read())
    eventually(lambda: not zombies_below(pathlib.Path(f'/proc/{outer.pid}/task/{outer.pid}/children').read_text().strip()))


@case
def a_service_beside_a_paused_engine_ends_so_that_systemd_tries_again(lab):
    create(A), lab.cluster(), lab.nodes['a'].send_signal(signal.SIGSTOP)
    assert subprocess.run([lab.build + '/tanistd', '--db', 'a/'], capture_output=True).returncode not in (0, 2, 3)


@case
def neither_init_nor_an_engine_at_another_path_moves_the_node_of_a_service(lab):
    create(A), lab.cluster(), lab.stop('a'), os.mkdir('data'), (before := node_file()), lab.mount('data', '--bind', 'a'), lab.must('init', 'data')
    engine = lab.spawn([lab.build + '/tanistd', '--engine', '--db', 'data/'], 'a.log')
    run(A, 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1), engine.terminate(), engine.wait()
    assert node_file() == before


@case
def a_link_to_a_missing_directory_turns_no_replication_off(lab):
    create(A), os.symlink('/not-mounted/x.db-tanist', A + '-tanist')
    assert why_not_opened(lab, A) and values(A) == []


@case
def a_link_to_a_missing_directory_takes_no_database_out_of_its_group(lab):
    create(A), os.symlink('/not-mounted/group', 'a/.group-tanist')
    assert why_not_opened(lab, A) and values(A) == []


@case
def an_engine_fences_a_snapshot_from_before_a_rotation_at_another_path(lab):
    keyed_cluster(lab, 'ab'), lab.stop('a'), subprocess.run('cp -a a old', shell=True), lab.start('a'), lab.streams('a'), (old := key(lab, 'a'))
    lab.must('keys', 'rotate', 'a'), eventually(lambda: key(lab, 'a') != old and not any(map(knows_rotation, 'ab'))), lab.fail_over()
    subprocess.run('find a ! -type d -delete && cp -a old/. a/ && mv a d', shell=True, check=True)  # the directories stay the same
    lab.spawn([lab.build + '/tanistd', '--engine', '--db', 'd/'], 'a.log'), eventually(lambda: is_read_only('d/x.db'))


@case
def a_relative_archive_begins_no_second_one_at_another_path(lab):
    create(A), lab.must('init', A), lab.serve('a', '--db', A, '--archive', 'kept'), lab.wait_archived(A), lab.stop('a')
    lab.mount('box/a', '--bind', 'a'), lab.serve('a', '--db', 'box/' + A, '--archive', 'box/kept')
    eventually(lambda: 'mount the disk' in str(lab.must('status', 'box/' + A)['problem']))
    assert not glob.glob('box/kept/*')


@case
def the_status_names_a_subdirectory_that_only_the_application_sees(lab):
    os.mkdir('a/tenants'), create('a/tenants/x.db'), os.mkdir('volume'), lab.must('init', 'a', '--pattern', 'tenants/*.db'), lab.cluster()
    in_container(lab, ['unshare', '-m', 'sh', '-c', 'mount --bind volume a/tenants; exec "$@"', '-'], "sqlite3.connect('a/tenants/y.db').execute('CREATE TABLE t(v)')")
    assert 'give both the same mounts' in str(lab.must('status', 'a'))
