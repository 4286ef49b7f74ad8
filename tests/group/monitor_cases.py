"""What monitors see of a node, also if many ask at once."""
import re
import socket
import struct
import urllib.request

from crowd_cases import frozen
from disk_cases import verify_after_damage
from groups import *
from member_cases import keyed_cluster, switch_over
from voter_cases import elect

ZMQ, XXHASH = ctypes.CDLL('libzmq.so.5'), ctypes.CDLL('libxxhash.so.0')
ZMQ.zmq_ctx_new.restype = ZMQ.zmq_socket.restype = ctypes.c_void_p
XXHASH.XXH3_64bits.restype = ctypes.c_uint64
DEALER, DONT_WAIT, STATUS_ASK = 5, 1, 12


@contextlib.contextmanager
def monitor(endpoint):
    context = ctypes.c_void_p(ZMQ.zmq_ctx_new())
    ZMQ.zmq_connect(socket := ctypes.c_void_p(ZMQ.zmq_socket(context, DEALER)), endpoint.encode())
    yield socket
    ZMQ.zmq_close(socket), ZMQ.zmq_ctx_term(context)


def ask(socket, session):
    envelope = struct.pack('<4s3H6xQ32x', b'TNWP', 1, 64, STATUS_ASK, session)
    ZMQ.zmq_send(socket, envelope + struct.pack('<Q', XXHASH.XXH3_64bits(envelope, 56)), 64, 0)


def answered_session(socket):
    envelope = ctypes.create_string_buffer(64)
    eventually(lambda: ZMQ.zmq_recv(socket, envelope, 64, DONT_WAIT) == 64), ZMQ.zmq_recv(socket, None, 0, 0)
    return struct.unpack_from('<Q', envelope, 16)[0]


@case
def monitors_that_ask_at_once_share_one_status(lab):
    lab.cluster(), (size := os.path.getsize('a/.group-tanist/tanist.toml'))  # each status reads this file
    with monitor(lab.endpoint('a')) as socket:
        with lab.hanging_thread('a', 'ship'):
            [ask(socket, session) for session in range(50)], (before := lab.bytes_read('a'))
        assert [answered_session(socket) for _ in range(50)] == list(range(50))
    assert lab.bytes_read('a') - before < 50 * size


@case
def dry_runs_on_the_successor_do_not_end_a_manual_switchover(lab):
    create('a/x.db'), lab.cluster()
    for old, new in ['ab', 'ba'] * 5:
        switchover = beside(lab.must, 'switchover', old)
        def repeat(command):
            while not switchover.done():
                lab.tanist(command, new, '--dry-run')
        for loop in [beside(repeat, command) for command in ['promote', 'switchover'] * 2]:
            loop.result()
        switchover.result(), lab.streams(new)


@case
def dry_runs_that_wait_for_a_silent_member_share_one_plan(lab):
    lab.cluster()
    with lab.hanging_thread('a', 'ship'), concurrent.futures.ThreadPoolExecutor(24) as pool:
        plans = list(pool.map(lambda _: lab.must('promote', 'b', '--dry-run')['plan'], range(24)))
    assert len({plan['next_epoch'] for plan in plans}) <= 16  # each plan draws a random one


@case
def dry_runs_of_a_remote_operator_share_one_plan_despite_their_tickets(lab):
    keyed_cluster(lab, 'ab'), lab.must('members', 'add', 'a', lab.must('keys', 'make', 'anna')['key'], '--operator', '--name', 'anna')
    words = 'promote', f'tanist://{lab.must("status", "b")["key"]}@{lab.endpoint("b")[6:]}', '--as', 'anna', '--dry-run'
    eventually(lambda: 'plan' in lab.tanist(*words))
    with lab.hanging_thread('a', 'ship'):
        eventually(lambda: len({one.result()['plan']['next_epoch'] for one in [beside(lab.must, *words) for _ in range(6)]}) <= 3)


def free_address(node):
    with socket.create_server((f'127.0.0.{ord(node)}', 0)) as probe:
        return '%s:%d' % probe.getsockname()


def answers(address, path, code):
    def ask():
        try:
            return urllib.request.urlopen(f'http://{address}{path}').status
        except urllib.error.HTTPError as error:
            return error.code
    eventually(lambda: ask() == code, f'{path} answers {code}')


def serves_metrics(lab, node, *options):
    address = free_address(node)
    lab.stop(node), lab.start(node, '--http', address, *options)
    return lambda line: eventually(lambda: line in urllib.request.urlopen(f'http://{address}/metrics').read().decode(), line)


@case
def a_failed_hook_is_a_metric(lab):
    lab.cluster(), (has := serves_metrics(lab, 'b', '--on-promote', 'exit 7')), has('tanist_hook_failed 0')
    lab.streams('a'), lab.fail_over(), has('tanist_hook_failed 1')


@case
def the_rule_of_a_manual_successor_is_a_metric(lab):
    lab.cluster(ack='durable:1'), (has := serves_metrics(lab, 'b')), lab.streams('a'), lab.fail_over(), has('tanist_commits_wait 0')


@case
def the_rule_of_the_voters_is_a_metric(lab):
    a, b, _ = elect(lab, 'abc', 'durable:1')
    has = serves_metrics(lab, b)
    switch_over(lab, a, b), has('tanist_commits_wait 1')


@case
def a_balancer_leaves_out_a_node_whose_link_leads_to_another_release(lab):
    create('a/x.db'), lab.cluster(), lab.must('pause', 'a'), os.mkdir('next')
    for node, path in ('b', '/replica'), ('a', '/primary'):
        lab.stop(node), os.symlink(node, link := node + '.link'), lab.serve(node, '--db', link + '/', '--http', address := free_address(node))
        answers(address, path, 200), os.remove(link), os.symlink('next', link), answers(address, path, 503)


@case
def the_time_of_a_fence_counts_as_a_replicas_lag(lab):
    create('a/x.db'), lab.cluster(), lab.stop('b'), lab.start('b', '--http', address := free_address('b'))
    answers(address, '/replica?lag=1s', 200), lab.must('fence', 'a'), answers(address, '/replica?lag=1s', 503)
    assert 'primary that is fenced' in lab.must('backup', 'b', 'copy')['warning']
    assert 'perhaps' in subprocess.check_output([lab.build + '/tanist', 'status', 'b'], text=True)
    answers(address, '/replica', 200), lab.must('unfence', 'a'), answers(address, '/replica?lag=1s', 200)


def doctor_says(lab, target):
    return subprocess.run([lab.build + '/tanist', 'doctor', target], capture_output=True, text=True).stdout


@case
def the_doctor_fails_if_no_engine_has_ever_shipped(lab):
    create('a/x.db', 1), lab.must('init', 'a'), lab.start('b'), lab.add('a', 'b')
    assert re.search('fail replicas: .* may lack all data', doctor_says(lab, 'a'))


@case
def the_doctor_fails_for_a_replica_that_is_far_behind_and_warns_of_a_hold(lab):
    create('a/x.db'), lab.cluster('abc'), lab.must('hold', 'c')
    with lab.hanging_thread('b', 'apply'):
        run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(200000))')
        eventually(lambda: re.search(r'fail replicas: \S*b.sock is \d+ s behind', doctor_says(lab, 'a')))
    eventually(lambda: 'fail replicas' not in doctor_says(lab, 'a'))
    assert 'warn daemon: held' in doctor_says(lab, 'c')


def watched_line(lab, target):
    return subprocess.run(f'{lab.build}/tanist status {target} --watch | head -1', shell=True, capture_output=True, text=True).stdout


@case
def a_watched_line_shows_holds_problems_and_an_unknown_lag(lab):
    create('a/x.db'), lab.cluster(), lab.must('hold', 'b'), pathlib.Path('a/bad.db').write_bytes(b'x' * 5000)
    eventually(lambda: ' held' in watched_line(lab, 'b') and 'with a problem: 1' in watched_line(lab, 'a'))
    with frozen(lab, 'b'):
        eventually(lambda: re.search(r'silent behind unknown .*\| .*done nothing', watched_line(lab, 'b')))


def probes_of(lab, node):
    """Returns a function from a path to the status of its answer."""
    def answer(path):
        try:
            return urllib.request.urlopen(f'http://{address}{path}').status
        except urllib.error.HTTPError as error:
            return error.code
    address = lab.nodes[node].stdout.readline().split()[-1]
    return answer


@case
def a_probe_for_one_database_fails_while_that_database_is_absent_or_stuck(lab):
    create('a/good.db'), os.makedirs('b/stuck.db'), os.chmod('b', 0o700), lab.cluster('ab', '--http', '127.0.0.1:*'), create('a/stuck.db')
    answer = probes_of(lab, 'b')
    eventually(lambda: 'stuck.db' in str(lab.databases('b')['problems']) and answer('/replica?database=good.db') == 200)
    assert answer('/replica?database=stuck.db') == answer('/replica?database=absent.db') == 503


@case
def a_probe_for_a_new_database_fails_until_the_replica_has_its_file(lab):
    create('a/good.db'), create('new', 1, megabytes=6)
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        lab.cluster('ab', '--http', '127.0.0.1:*')
    answer = probes_of(lab, 'b')
    os.symlink('b/*new.db*', 'hang'), os.rename('new', 'a/new.db'), eventually(lambda: os.path.exists('hang.seen'))
    eventually(lambda: answer('/replica?database=good.db') == 200)
    assert answer('/replica?database=new.db') == 503
    os.remove('hang'), eventually(lambda: answer('/replica?database=new.db') == 200)


@case
def a_probe_for_one_database_fails_if_its_file_differs_from_the_pack(lab):
    create('a/good.db'), verify_after_damage(lab, 2 << 20, b'damage', '--http', '127.0.0.1:*')
    answer = probes_of(lab, 'b')
    eventually(lambda: answer('/replica?database=good.db') == 200)
    assert answer('/replica?database=x.db') == 503 and 'differs' in lab.databases('b/x.db')['asked']['problem']
