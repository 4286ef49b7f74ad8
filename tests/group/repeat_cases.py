"""A step fails for a moment. The daemon repeats it, and needs no further event for that."""
import resource
import shutil
import signal

from groups import *
from handover_cases import two_nodes
from key_cases import sealed_pair
from member_cases import OWN, key, keyed_cluster, knows_rotation
from sync_cases import A, B, set_up, start
from voter_cases import elect, voters


def recover():
    eventually(lambda: os.path.lexists('fails.seen')), os.remove('fails'), os.remove('fails.seen')


@contextlib.contextmanager
def stopped_after_rename(lab, node, path, cause):
    os.symlink(path, 'stop'), cause(), eventually(lambda: os.path.exists('stop.seen'))
    os.waitpid(lab.nodes[node].pid, os.WUNTRACED), os.remove('stop'), os.remove('stop.seen')
    yield
    lab.nodes[node].send_signal(signal.SIGCONT)


@contextlib.contextmanager
def rotation(lab, node, *options):
    """Yields the command. Afterwards the rotation must end, and leave no problem."""
    nodes = 'abc' if options else 'ab'
    with lab.failing_disk(CALL_FAILS='fails', RENAMES_STOP='stop'):
        keyed_cluster(lab, nodes, *options)
    eventually(lambda: not options or all(voters(lab, one) == 3 for one in nodes)), (old := key(lab, node))
    yield lambda: lab.must('keys', 'rotate', node)
    eventually(lambda: key(lab, node) != old and not any(map(knows_rotation, nodes)), 'the rotation ends')
    lab.streams(lab.leader() if options else 'a', len(nodes) - 1), eventually(lambda: not any(map(lab.problems, nodes)))


def fail_after_new_key(lab, node, call, *options):
    with rotation(lab, node, *options) as rotate:
        with stopped_after_rename(lab, node, '/identity', rotate):
            os.symlink(call, 'fails')
        recover()


@case
def a_replica_repeats_the_load_of_its_new_key(lab):
    fail_after_new_key(lab, 'b', '0 open:*/b/*/identity')


@case
def a_primary_repeats_the_sync_of_its_new_key(lab):
    fail_after_new_key(lab, 'a', '0 fsync:*/a/.group-tanist')


@case
def a_voter_repeats_the_load_of_its_new_key(lab):
    fail_after_new_key(lab, 'b', '0 open:*/b/*/identity', *AUTOMATIC)


@case
def a_replica_repeats_the_sync_of_a_member_list(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.cluster('abc')
    os.symlink('0 fsync:*/b/.group-tanist', 'fails'), lab.must('members', 'remove', 'a', 'c')
    eventually(lambda: 'member list is not stored' in lab.problems('b')), recover()
    eventually(lambda: not lab.problems('b'))


@case
def a_leader_repeats_the_sync_of_its_new_key(lab):
    fail_after_new_key(lab, 'a', '1 fsync:*/a/.group-tanist', *AUTOMATIC)


@case
def a_voter_repeats_the_change_to_its_new_key(lab):
    with rotation(lab, 'b', *AUTOMATIC) as rotate:
        lab.must('pause', lab.leader()), rotate(), eventually(lambda: all(map(knows_rotation, 'abc')))
        os.symlink('0 open:*/b/*/identity.next', 'fails'), lab.must('resume', lab.leader())
        eventually(lambda: 'does not vote' in lab.problems('b')), recover()


@contextlib.contextmanager
def traced(lab, node, *options):
    """For calls that the failing disk lacks. strace counts the calls of each thread apart."""
    if not shutil.which('strace') or os.getuid() != 0:
        raise Skipped('it must run strace as root')
    tracer = lab.spawn(['strace', '-f', '-p', str(lab.nodes[node].pid), *options], 'strace.log')
    eventually(lambda: 'attached' in open('strace.log').read())
    yield
    eventually(lambda: 'INJECTED' in open('strace.log').read()), tracer.terminate(), tracer.wait()


@case
def a_replica_repeats_the_renewal_of_its_socket(lab):
    with rotation(lab, 'b') as rotate, traced(lab, 'b', '-e', 'trace=eventfd2', '-e', 'inject=eventfd2:error=EMFILE'):
        rotate(), eventually(lambda: 'has a new key' in open('b.log').read())


@case
def a_primary_repeats_the_write_of_an_announced_key(lab):
    with rotation(lab, 'b') as rotate:
        os.symlink('0 open:*/a/*/members.new-*', 'fails'), rotate(), recover()


@case
def a_primary_repeats_the_removal_of_an_old_key(lab):
    with rotation(lab, 'b') as rotate:
        with stopped_after_rename(lab, 'b', '/identity', rotate):
            os.symlink('0 open:*/a/*/members.new-*', 'fails')
        recover()


@case
def a_leader_without_an_audit_log_repeats_no_change_of_the_voters(lab):
    elect(lab, 'abc', 'durable:1'), lab.streams('a', 2), lab.must('switchover', 'a', '--to', 'b'), lab.streams('b', 2)
    os.remove('b' + OWN + 'audit.log'), os.mkdir('b' + OWN + 'audit.log'), lab.start('d'), lab.add('b', 'd')
    eventually(lambda: voters(lab, 'd') == 4)


@case
def a_daemon_repeats_the_bind_of_its_admin_socket(lab):
    create(A), lab.must('init', A), os.mkdir(A + '-tanist/admin.sock'), start(lab, 'a')
    os.rmdir(A + '-tanist/admin.sock')
    eventually(lambda: os.path.exists(A + '-tanist/admin.sock') and not lab.problems(A)), lab.must('fence', A)


@case
def a_replica_repeats_the_write_of_its_settings(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('0 open:*/b/*/archive-rule.new-*', 'fails'), sealed_pair(lab), insert(lab.waiting(A), 2), recover()
    eventually(lambda: 'error' not in lab.tanist('log', 'verify', B))


def primary_of(lab, path):
    return lab.connect(path).execute('SELECT tanist_primary()').fetchone()[0]


@case
def each_node_repeats_the_write_of_its_primarys_endpoint(lab):
    two_nodes(lab, CALL_FAILS='fails'), os.symlink('0 open:*/primary.new-*', 'fails'), lab.must('switchover', A)
    eventually(lambda: lab.must('status', A)['member_list']['epoch'] == 2), insert(lab.waiting(B), 2), recover()
    eventually(lambda: primary_of(lab, A) == primary_of(lab, B) == lab.endpoint('b'))


@contextlib.contextmanager
def no_descriptors(lab, node):
    before = resource.prlimit(pid := lab.nodes[node].pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (10, before[1]))
    yield
    resource.prlimit(pid, resource.RLIMIT_NOFILE, before)


@case
def a_daemon_repeats_the_start_of_a_hook(lab):
    create(A), lab.must('init', A), os.mkfifo('slow')
    start(lab, 'a', '--on-fence', f'cat {lab.folder}/slow', '--on-promote', f'touch {lab.folder}/told', '--hook-timeout', '10min')
    lab.must('fence', A), (slow := open('slow', 'w')), lab.must('unfence', A)
    with no_descriptors(lab, 'a'):
        slow.close(), eventually(lambda: 'hook not run' in open('a.log').read())
    eventually(lambda: os.path.exists('told'))


@case
def a_notice_names_the_readers_of_a_file_that_was_removed_right_after_its_install(lab):
    with lab.failing_disk(RENAMES_STOP='stop'):
        create(A), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b')
    with stopped_after_rename(lab, 'b', B, lambda: start(lab, 'a')):
        (reader := stock(B).thing).execute('SELECT * FROM t').fetchall(), os.remove(B)
    shows(B), eventually(lambda: 'restart its readers' in str(lab.must('status', B)['notice']))
    reader.close(), eventually(lambda: not lab.must('status', B)['notice'])


@case
def a_leader_that_cannot_take_its_new_key_becomes_a_replica(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        keyed_cluster(lab, 'abc', *AUTOMATIC)
    eventually(lambda: all(voters(lab, one) == 3 for one in 'abc')), (leader := lab.leader())
    os.symlink(f'0 open:*/{leader}/*/identity.next', 'fails'), lab.must('keys', 'rotate', leader)
    eventually(lambda: lab.must('status', leader)['role'] == 'replica')
    os.remove('fails'), lab.stop(leader), lab.start(leader)
    eventually(lambda: not any(map(knows_rotation, 'abc')), 'the rotation ends'), lab.streams(lab.leader(), 2)


@case
def a_start_that_cannot_read_former_settings_is_refused_and_may_be_repeated(lab):
    start(lab, 'b', '--archive', lab.folder + '/one'), lab.stop('b')
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('1 open:*b/*/archive-rule', 'fails')
        assert 'archive-rule' in lab.refusal('--db', B, '--archive', lab.folder + '/two')
    start(lab, 'b', '--archive', lab.folder + '/two')
    assert os.path.lexists('fails.seen') and '/two' in open(B + '-tanist/archive-rule').read()
