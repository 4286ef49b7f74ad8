"""Name servers that are silent, and links that are slow, long or cut."""
import asyncio
import queue
import random
import signal
import socket
import threading

import power_cases
import sync_cases
from groups import *
from limit_cases import single_pair
from member_cases import key, keyed_cluster, knows_rotation, use_invitations
from voter_cases import elect, voters
from witness_cases import take_no_new_connections, takes_writes


def in_background(work):
    threading.Thread(target=work, daemon=True).start()


@contextlib.contextmanager
def name_server(delay=0):
    """Yields the address of each node's name. A missing node gets no answer, and '' an empty one."""
    addresses = {node: f'127.0.0.{ord(node)}' for node in 'abc'}
    pathlib.Path('resolv.conf').write_text(f'nameserver {(own := "127.53.%d.%d" % (*random.randbytes(2),))}\n')
    if not MAY_MOUNT or LIBC.mount(b'resolv.conf', b'/etc/resolv.conf', None, MS_BIND, None) != 0:
        raise Skipped('it must mount a file')
    (server := socket.socket(type=socket.SOCK_DGRAM)).bind((own, 53))

    def serve():
        for query, asker in iter(lambda: server.recvfrom(512), None):
            if (address := addresses.get(chr(query[13]))) is not None:
                question, (kind, family) = query[12:query.index(0, 12) + 5], (28, socket.AF_INET6) if ':' in address else (1, socket.AF_INET)
                data = socket.inet_pton(family, address) if address and question[-3] == kind else b''
                record = data and b'\xc0\x0c' + question[-4:] + bytes(5) + bytes([len(data)]) + data
                head = query[:2] + b'\x81\x80\0\1\0' + bytes([bool(record)]) + bytes(4)
                threading.Timer(delay, server.sendto, (head + question + record, asker)).start()
    in_background(serve)
    try:
        yield addresses
    finally:
        LIBC.umount2(b'/etc/resolv.conf', MNT_DETACH)


def named_cluster(lab, nodes, *options, listen=None, **settings):
    """`listen` replaces the host on which each node listens."""
    def start(node):
        port = (endpoint := lab.endpoint)(node).split(':')[2]
        with unittest.mock.patch.dict(os.environ, TANIST_ADVERTISE=f'tcp://{node}.test:{port}'), \
                unittest.mock.patch.object(lab, 'endpoint', lambda _: f'tcp://{listen}:{port}' if listen else endpoint(node)):
            Groups.start(lab, node)
    lab.start = start
    keyed_cluster(lab, nodes, *options, **settings)


@case
def a_silent_lookup_of_a_dead_primary_stops_no_election_on_the_network(lab):
    with name_server() as addresses:
        named_cluster(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3)
        takes_writes(lab, 'a'), addresses.clear(), lab.kill('a')
        eventually(lambda: any(not failure(lab.connect(node + '/x.db'), 'INSERT INTO t VALUES(1)') for node in 'bc'))


@case
def a_name_without_an_address_is_reported_and_a_new_one_is_followed_on_the_network(lab):
    with name_server() as addresses:
        named_cluster(lab, 'ab'), lab.kill('a'), (right := addresses['b']), addresses.update(b=''), lab.start('a')
        says = lambda words: eventually(lambda: words in str(lab.must('status', 'a')['replicas']))
        says('no address was found for b.test'), addresses.update(b='127.0.0.2')
        says('does not answer'), addresses.update(b=right), lab.streams('a')


def take_ipv6_addresses(addresses):
    if not os.path.exists('/proc/net/if_inet6') or '0' * 31 + '1' not in open('/proc/net/if_inet6').read():
        raise Skipped('it needs IPv6')
    addresses.update(dict.fromkeys(addresses, '::1'))


@case
def names_with_only_ipv6_addresses_replicate_and_elect_on_the_network(lab):
    with name_server() as addresses:
        take_ipv6_addresses(addresses), named_cluster(lab, 'abc', *AUTOMATIC, listen='[::1]', ack='durable:1')
        eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3), takes_writes(lab, 'a'), lab.kill('a')
        eventually(lambda: any(not failure(lab.connect(node + '/x.db'), 'INSERT INTO t VALUES(1)') for node in 'bc'))


@case
def a_node_with_an_ipv6_name_is_told_where_to_listen_on_the_network(lab):
    with name_server() as addresses, unittest.TestCase().assertRaisesRegex(AssertionError, r'must listen on \[::]'):
        take_ipv6_addresses(addresses), named_cluster(lab, 'ab')


@case
def a_primary_at_a_new_address_is_not_taken_for_dead_on_a_slow_network(lab):
    with name_server(delay=0.7) as addresses:
        named_cluster(lab, 'ab'), (right := addresses['a']), addresses.update(a='127.0.0.2')
        sees_primary = lambda: 'a living primary' in str(lab.tanist('promote', 'b', '--dry-run'))
        eventually(lambda: not sees_primary()), addresses.update(a=right)
        time.sleep(2)  # the daemon's last lookup gets old
        assert sees_primary()


def relay(lab, node, delay=0, bytes_a_second=1e9, breaks_after=1e18, burst=0, flips_at=-1):
    """The node is reached through a relay from now on. `delay` is that of one way. A connection breaks after so many bytes.
    The first `burst` bytes pass at once. One bit of the byte `flips_at` changes. Returns a list that gets the length of each read."""
    carried = []

    async def carry(reader, writer):
        left = breaks_after
        while (data := await reader.read(4096)) and (left := left - len(data)) > 0:
            if flips_at >= 0 and 0 <= (at := flips_at - sum(carried)) < len(data):
                data = data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]
            asyncio.get_running_loop().call_later(delay, writer.write, data)
            carried.append(len(data))
            await asyncio.sleep(0 if burst and sum(carried) < burst else len(data) / bytes_a_second)
        asyncio.get_running_loop().call_later(delay, writer.close)

    async def connect(reader, writer):
        with contextlib.suppress(OSError), contextlib.closing(writer):
            answers, questions = await asyncio.open_unix_connection(real)
            await asyncio.gather(carry(reader, questions), carry(answers, writer))

    async def serve():
        await (await asyncio.start_unix_server(connect, sock=listener)).serve_forever()
    (listener := socket.socket(socket.AF_UNIX)).bind('relay.sock'), listener.listen()
    os.link(node + '.sock', real := f'{lab.folder}/{node}.real'), os.replace('relay.sock', node + '.sock')
    in_background(lambda: asyncio.run(serve()))
    return carried


@case
def rows_that_a_split_moves_cross_the_network_once(lab):
    single_pair(lab), (carried := relay(lab, 'b')), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db')
    run('a/x.db', 'PRAGMA synchronous=OFF;' + 'INSERT INTO ballast(rowid, b) VALUES(random(), randomblob(300));' * 1000)
    become_equal('a', 'b')
    assert sum(carried) < 1.5e6, sum(carried)


@case
def a_long_commit_crosses_a_slow_network(lab):
    create('a/x.db'), lab.cluster(), lab.kill('a'), relay(lab, 'b', bytes_a_second=32000), lab.start('a')
    lab.waiting('a/x.db').execute('INSERT INTO ballast VALUES(randomblob(300000))')


def slow_pair(lab, **link):
    create('a/x.db'), sync_cases.set_up(lab), lab.kill('a'), relay(lab, 'b', **link), sync_cases.start(lab, 'a')
    insert(lab.waiting('a/x.db', 'applied:1'), 1)
    return lambda size: run('a/x.db', f'INSERT INTO ballast VALUES(randomblob({size}))')


@case
def a_primary_whose_records_fill_the_link_is_not_taken_for_dead(lab):
    slow_pair(lab, bytes_a_second=32000, burst=1e6)(3e6), take_no_new_connections('a')
    eventually(lambda: lab.must('status', 'b/x.db')['primary_heard_seconds_ago'] > 4)
    assert 'the primary lives' in str(lab.tanist('promote', 'b/x.db', '--dry-run'))


@case
def the_doctor_advises_no_removal_of_a_replica_that_has_a_session(lab):
    slow_pair(lab), take_no_new_connections('b')
    assert 'has a session' in (said := str(lab.tanist('doctor', 'a/x.db'))) and 'members remove' not in said


@case
def a_commit_that_outlasts_each_connection_of_a_slow_link_arrives_by_a_sync(lab):
    slow_pair(lab, bytes_a_second=64000, breaks_after=450e3)(5e5), run('a/x.db', 'INSERT INTO t VALUES(2)')
    eventually(lambda: values('b/x.db') == [1, 2], seconds=2 * PATIENCE)


@case
def a_first_sync_crosses_a_slow_network(lab):
    create('a/x.db', 1), run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(300000))'), lab.must('init', 'a/x.db')
    sync_cases.start(lab, 'b'), lab.add('a/x.db', 'b'), relay(lab, 'b', bytes_a_second=24000), sync_cases.start(lab, 'a'), shows('b/x.db', 1)


@case
def a_witness_elects_across_a_long_network(lab):
    elect(lab, 'abw', 'async'), takes_writes(lab, 'a'), lab.streams('a'), lab.kill('a', 'b')
    relay(lab, 'w', delay=0.25), lab.start('b'), takes_writes(lab, 'b')


@case
def no_force_is_advised_if_only_the_network_to_the_primary_is_cut(lab):
    elect(lab, 'abw', 'async'), takes_writes(lab, 'a'), lab.kill('b'), take_no_new_connections('a')
    lab.nodes['a'].send_signal(signal.SIGSTOP), lab.start('b'), take_no_new_connections('b'), lab.nodes['a'].send_signal(signal.SIGCONT)
    eventually(lambda: 'w still hears a primary' in str(lab.must('status', 'b')['way_on']))


def supersede_from_afar(lab):
    create('a/x.db'), sync_cases.set_up(lab), insert(db := lab.waiting('a/x.db', 'applied:1'), 1), db.close()
    lab.fail_over(new='b/x.db'), lab.must('members', 'move', 'b/x.db', lab.endpoint('a'), lab.endpoint('z'))
    return relay(lab, 'b', delay=0.33)


@case
def a_former_primary_starts_as_a_replica_across_a_long_network(lab):
    supersede_from_afar(lab), sync_cases.start(lab, 'a')
    assert is_read_only('a/x.db')


@case
def the_first_write_awaits_an_answer_across_a_long_network(lab):
    carried = supersede_from_afar(lab)
    [os.remove('a/x.db-tanist/' + name) for name in ('control', 'waited')]  # nothing else makes the program wait
    (started := beside(sync_cases.start, lab, 'a')), eventually(lambda: carried)
    assert failure(lab.connect('a/x.db'), 'INSERT INTO t VALUES(2)')
    started.result()


@case
def a_primary_takes_its_lost_records_back_across_a_long_network(lab):
    power_cases.set_up(lab, ack='async'), (program := power_cases.Program(lab, 'PRAGMA synchronous=NORMAL; INSERT INTO t VALUES(1)'))
    shows('b/x.db', 1), power_cases.sync('-f', 'a'), pathlib.Path('hang').touch(), program('INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2)
    power_cases.boot(lab), relay(lab, 'b', delay=0.25), power_cases.start(lab, 'a')
    assert values('a/x.db') == [1, 2] and 'has them again' in open('a.log').read()


@case
def the_doctor_advises_no_removal_of_a_replica_across_a_long_network(lab):
    create('a/x.db'), sync_cases.set_up(lab), relay(lab, 'b', delay=0.25)
    assert 'b.sock answers' in str(lab.tanist('doctor', 'a/x.db'))


@contextlib.contextmanager
def own_network():
    """Yields the device that gets all packets for 10.0.0.0/16. This machine is 10.0.0.1."""
    CLONE_NEWNET, TUNSETIFF, PLAIN_TUN = 0x40000000, 0x400454CA, (0x1001).to_bytes(2, sys.byteorder)
    with open('/proc/self/ns/net') as usual:
        if not os.access('/dev/net/tun', os.W_OK) or LIBC.unshare(CLONE_NEWNET) != 0:
            raise Skipped('it must make a network')
        try:
            fcntl.ioctl(device := os.open('/dev/net/tun', os.O_RDWR), TUNSETIFF, b'far'.ljust(16, b'\0') + PLAIN_TUN + bytes(22))
            subprocess.run('ip link set lo up && ip addr add 10.0.0.1/16 dev far && ip link set far up', shell=True, check=True)
            pathlib.Path('/proc/sys/net/ipv4/tcp_congestion_control').write_text('reno')  # fills a queue, as CUBIC does
            yield device
        finally:
            LIBC.setns(usual.fileno(), CLONE_NEWNET)


@contextlib.contextmanager
def distant_cluster(lab, nodes, round_trip, *options, profile='wan', bytes_a_second=1e9):
    """A keyed cluster. After its set-up each packet is delayed. A relay cannot delay TCP's handshake.
    All packets share one queue without a bound. Yields a list that gets the seconds of each wait in it."""
    packets, delay, waits = queue.Queue(), 0, []

    def take():
        free_at = 0
        while packet := os.read(device, 2000):
            if packet[0] >> 4 == 4:  # it returns with source and destination exchanged
                free_at = max(free_at, now := time.monotonic()) + len(packet) / bytes_a_second
                waits.append(free_at - now), packets.put((free_at + delay, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))

    def deliver():
        for due, packet in iter(packets.get, None):
            time.sleep(max(0, due - time.monotonic())), os.write(device, packet)

    def start(node):
        with unittest.mock.patch.dict(os.environ, TANIST_ADVERTISE=lab.endpoint(node).replace('.1:', '.2:'), TANIST_FAILOVER_PROFILE=profile):
            Groups.start(lab, node)
    with own_network() as device:
        in_background(take), in_background(deliver), use_invitations(lab)
        lab.start, lab.endpoint = start, lambda node: f'tcp://10.0.0.1:{7000 + ord(node)}'
        create('a/x.db'), lab.cluster(nodes, '--curve', 'true', *options)
        if options:
            lab.leader(), lab.streams('a', len(nodes.replace('w', '')) - 1)
        delay = round_trip / 2
        yield waits


@case
def a_distant_primary_is_not_taken_for_dead(lab):
    with distant_cluster(lab, 'ab', 0.53):
        assert 'a living primary' in str(lab.tanist('promote', 'b', '--dry-run'))


@case
def a_replica_connects_by_satellite(lab):
    with distant_cluster(lab, 'ab', 0.8):
        lab.start('c'), lab.add('a', 'c'), insert(lab.waiting('a/x.db', 'applied:2'), 1)
        assert values('c/x.db') == [1]


@case
def a_distant_witness_gets_its_new_key(lab):
    with distant_cluster(lab, 'abw', 0.3):
        (old := key(lab, 'w')), lab.must('keys', 'rotate', 'w'), eventually(lambda: key(lab, 'w') != old and not knows_rotation('a'))


@case
def distant_voters_elect_while_their_rotations_wait(lab):
    with distant_cluster(lab, 'abc', 0.3, *AUTOMATIC):
        lab.must('pause', 'a'), lab.must('keys', 'rotate', 'b'), lab.must('keys', 'rotate', 'c')
        eventually(lambda: all(open(node + '/.group-tanist/members').read().count('old_key') == 2 for node in 'bc'))
        lab.kill(*'abc'), lab.start('b'), lab.start('c'), eventually(lambda: 'error' not in lab.tanist('promote', 'b', '--yes'))


@case
def a_distant_member_tells_its_status_and_hears_of_its_removal(lab):
    with distant_cluster(lab, 'ab', 0.53):
        lab.must('status', f'tanist://{key(lab, "b")}@10.0.0.2:7098', '--as', 'a')
        assert 'does not' not in str(lab.must('members', 'remove', 'a', 'b'))


@case
def a_stop_hands_over_to_a_distant_replica(lab):
    with distant_cluster(lab, 'ab', 0.48):
        lab.stop('a'), eventually(lambda: lab.must('status', 'b')['role'] == 'primary')


def narrow_voters(lab, nodes):
    return distant_cluster(lab, nodes, 0.02, *AUTOMATIC, profile='default', bytes_a_second=500e3)


@case
def a_long_commit_leaves_room_for_the_lease_on_a_narrow_network(lab):
    with narrow_voters(lab, 'abc') as waits:
        takes_writes(lab, 'a'), run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(2e6))'), become_equal('a', 'b', 'c')
        assert max(waits) < 1, max(waits)


@case
def a_first_sync_leaves_room_for_the_lease_on_a_narrow_network(lab):
    with narrow_voters(lab, 'abw') as waits:
        takes_writes(lab, 'a'), run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(2e6))'), become_equal('a', 'b')
        waits.clear(), lab.start('c'), lab.add('a', 'c'), become_equal('a', 'c')
        assert max(waits) < 1, max(waits)


def rotate(lab, node):
    (old := key(lab, node)), lab.must('keys', 'rotate', node)
    eventually(lambda: key(lab, node) != old and not any(map(knows_rotation, lab.nodes)))


@case
def the_new_key_of_a_distant_primary_raises_no_alarm(lab):
    with distant_cluster(lab, 'abw', 0.3, *AUTOMATIC):
        eventually(lambda: voters(lab, 'w') == 3), rotate(lab, 'a')
        assert not lab.must('keys', 'show', 'w')['alarm']


@case
def distant_voters_keep_their_connections_when_a_voter_is_added(lab):
    def callers_of_primary():
        return {row[2] for row in map(str.split, open('/proc/thread-self/net/tcp')) if row[1].endswith(':%X' % 7097) and row[3] == '01'}
    with distant_cluster(lab, 'abc', 0, *AUTOMATIC):
        before = eventually(lambda: len(callers := callers_of_primary()) == 2 and callers)
        lab.start('w'), lab.add('a', 'w'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 4), takes_writes(lab, 'a')
        assert before & callers_of_primary()


def cluster_on_networks(lab, nodes, *options, **settings):
    """The tool runs on the network of a."""
    lab.own_networks(nodes), use_invitations(lab), create('a/x.db')
    lab.tanist = lambda *words: json.loads(lab.spawn_on('a', [lab.build + '/tanist', *words, '--json'], 'tool.log').communicate()[0])
    lab.endpoint = lambda node: f'tcp://10.0.0.{ord(node)}:7400'
    lab.cluster(nodes, *options, **settings)


def reach_b_by_name(lab, hosts):
    """b listens on fd00::b only, and /etc/hosts has these lines. No name server can be reached."""
    take_ipv6_addresses({}), lab.own_networks('ab'), [lab.ip(node, f'address add fd00::{node}/64 dev eth0 nodad') for node in 'ab']
    pathlib.Path('hosts').write_text(hosts), use_invitations(lab), create('a/x.db', 1)
    lab.tanist = lambda *words: json.loads(lab.spawn_on('a', [lab.build + '/tanist', *words, '--json'], 'tool.log').communicate()[0])
    lab.endpoint = lambda node: f'tcp://[fd00::{node}]:7400'
    assert LIBC.mount(b'hosts', b'/etc/hosts', None, MS_BIND, None) == 0
    try:
        lab.cluster(), lab.must('members', 'move', 'a', 'b', 'tcp://b.test:7400'), lab.kill('a'), lab.start('a'), lab.streams('a')
    finally:
        LIBC.umount2(b'/etc/hosts', MNT_DETACH)


@case
def an_ipv6_name_in_the_hosts_file_needs_no_name_server_on_the_network(lab):
    reach_b_by_name(lab, 'fd00::b b.test\n')


@case
def a_name_whose_ipv4_address_has_no_route_stands_for_its_ipv6_address_on_the_network(lab):
    reach_b_by_name(lab, '192.0.2.1 b.test\nfd00::b b.test\n')


def close_port_of_primary(lab, verb='add'):
    [lab.ip(node, f'rule {verb} to 10.0.0.{ord("a")} ipproto tcp dport 7400 blackhole') for node in 'bc']


@case
def a_primary_whose_port_is_closed_is_replaced(lab):
    cluster_on_networks(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3)
    takes_writes(lab, 'a'), close_port_of_primary(lab)
    eventually(lambda: any(not failure(lab.connect(node + '/x.db'), 'INSERT INTO t VALUES(1)') for node in 'bc'))


@case
def a_paused_primary_names_its_closed_port(lab):
    cluster_on_networks(lab, 'abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3)
    takes_writes(lab, 'a'), lab.must('pause', 'a'), close_port_of_primary(lab)
    eventually(lambda: 'can connect to tcp://10.0.0.97:7400' in lab.problems('a'))
    close_port_of_primary(lab, 'delete'), takes_writes(lab, 'a')


@case
def a_primary_names_the_link_that_drops_large_packets(lab):
    cluster_on_networks(lab, 'ab'), lab.ip('a', 'link set eth0 gso_max_segs 1'), lab.ip('bridge', 'link set to_b mtu 1000')
    run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(10000))'), eventually(lambda: 'MTU' in str(lab.must('status', 'a')['replicas']))
    lab.ip('bridge', 'link set to_b mtu 1500'), eventually(lambda: lab.must('status', 'a')['replicas'][0]['reason'] == '')


@case
def a_sync_that_loses_one_message_gets_every_page(lab):
    os.mkdir('b'), create('a/x.db', 1, megabytes=3), lab.must('init', 'a/x.db'), lab.serve('b', '--db', 'b/x.db')
    lab.add('a/x.db', 'b'), relay(lab, 'b', flips_at=1_000_000), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1)
    assert 'wrong body hash' in open('b.log').read() and digest('a/x.db') == digest('b/x.db')
