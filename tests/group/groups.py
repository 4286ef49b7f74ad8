"""What the tests of groups share. A node is a directory with a short name: a, b, c; witnesses are u, v, w."""
import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import glob
import hashlib
import itertools
import json
import os
import pathlib
import sqlite3
import subprocess
import sys
import time
import unittest.mock
import uuid

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)) + '/../archive')
from lab import Lab, eventually as wait_until

PATIENCE = int(os.environ.get('TANIST_TEST_PATIENCE', 60))
AUTOMATIC = ('--failover', 'automatic')
ROLLED_BACK, UNCONFIRMED = 21514, 21770
CLONE_NEWNS, MS_BIND, MS_REC, MS_SLAVE, MS_SHARED = 0x20000, 0x1000, 0x4000, 0x80000, 0x100000
CLONE_NEWNET, MNT_DETACH = 0x40000000, 2
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, (2).to_bytes(4, sys.byteorder)
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
FILE_SYSTEMS = {'ext4': ('/sbin/mkfs.ext4 -b 4096', 'loop,commit=600,noauto_da_alloc'),
                'xfs': ('/sbin/mkfs.xfs', 'loop'), 'btrfs': ('/sbin/mkfs.btrfs', 'loop,commit=300')}
LIBC = ctypes.CDLL(None)
CASES = []
case = CASES.append
beside = concurrent.futures.ThreadPoolExecutor(8).submit


def own_mounts():
    """This process goes on seeing new mounts, and nobody sees its own. False: it may not mount."""
    return LIBC.unshare(CLONE_NEWNS) == 0 and LIBC.mount(None, b'/', None, MS_REC | MS_SLAVE, None) == 0


MAY_MOUNT = own_mounts() and LIBC.mount(None, b'/', None, MS_REC | MS_SHARED, None) == 0


class Skipped(Exception):
    pass


def enter_machine(node):
    """From now on this process reads the boot id of the node's machine, and is on its network."""
    if os.path.exists(node + '.net'):
        assert LIBC.setns(os.open(node + '.net', os.O_RDONLY), CLONE_NEWNET) == 0
    if os.path.exists(node + '.boot'):
        assert own_mounts()
        assert LIBC.mount(f'{node}.boot'.encode(), b'/proc/sys/kernel/random/boot_id', None, MS_BIND, None) == 0


@contextlib.contextmanager
def full_disk(node):
    with open(node + '/filler', 'wb', 0) as filler:
        for step in 1 << 24, 1 << 18, 1 << 12:
            try:
                while True:
                    os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), step)
            except OSError as error:
                assert error.errno == errno.ENOSPC
    yield
    pathlib.Path(node + '/filler').unlink(missing_ok=True)  # a power cut may have taken it
    os.fsync(directory := os.open(node, os.O_RDONLY))  # or a power cut brings it back
    os.close(directory)


def write_back(path, first, count=0):
    """As the kernel may at any time: these bytes reach the disk before the others. 0: to the end."""
    with contextlib.suppress(FileNotFoundError), open(path, 'rb') as file:
        assert LIBC.sync_file_range(file.fileno(), ctypes.c_long(first), ctypes.c_long(count), 7) == 0


def insert(db, value):
    db.execute('INSERT INTO t VALUES(?)', (value,))


def write_until_refused(opened):
    """Returns the values that were committed, and the error."""
    with opened() as db:
        for value in itertools.count():
            if code := failure(db, f'INSERT INTO t VALUES({value})'):
                return list(range(value)), code
            time.sleep(0.001)  # a lock that is never free starves every other process


def eventually(holds, what='', seconds=PATIENCE):
    return wait_until(holds, what, seconds)


def stock_vfs():
    """SQLite's own VFS, also if this process has loaded the extension."""
    with contextlib.suppress(sqlite3.OperationalError):
        sqlite3.connect('file::memory:?vfs=unix-without-tanist', uri=True).close()
        return 'unix-without-tanist'
    return 'unix'


def stock(path, mode='rwc'):
    """A connection without the extension."""
    db = sqlite3.connect(f'file:{path}?vfs={stock_vfs()}&mode={mode}', uri=True, isolation_level=None,
                         timeout=PATIENCE)
    return contextlib.closing(db)


def run(path, script):
    with stock(path) as db:
        db.executescript(script)


def create(path, *values, page=4096, megabytes=0, journal='wal'):
    run(path, f'''PRAGMA page_size={page}; PRAGMA synchronous=OFF; PRAGMA journal_mode={journal};
        BEGIN; CREATE TABLE t(v); CREATE TABLE ballast(b);''' +
        'INSERT INTO ballast VALUES(randomblob(1000000));' * megabytes +
        ''.join(f'INSERT INTO t VALUES({value});' for value in values) + 'COMMIT')


def add_tables(path, count):
    """Each has twelve columns and two indexes, as in a web application."""
    columns = ''.join(f", column_{n} VARCHAR(80) NOT NULL DEFAULT ''" for n in range(10))
    run(path, 'BEGIN;' + ''.join(f"""CREATE TABLE t{n}(id INTEGER PRIMARY KEY, parent REFERENCES t0{columns});
        CREATE INDEX i{n} ON t{n}(parent); CREATE INDEX j{n} ON t{n}(column_0);""" for n in range(count)) + 'COMMIT')


def values(path):
    """None: there is no such database."""
    with contextlib.suppress(sqlite3.Error), stock(path, 'rw') as db:
        return [value for value, in db.execute('SELECT v FROM t')]


def removed(node):
    return [values(path) for path in sorted(glob.glob(node + '/.group-tanist/removed/*.db'))]


def shows(path, *wanted):
    eventually(lambda: values(path) == list(wanted), f'{path} shows {wanted}')


def digest(path):
    with contextlib.suppress(sqlite3.Error), stock(path, 'rw') as db:
        image = db.serialize()
        return hashlib.sha1(image[:18] + image[20:24] + image[28:92] + image[96:]).hexdigest()


def digests(node):
    return {name: digest(f'{node}/{name}')
            for name in glob.glob('**/*.db', root_dir=node, recursive=True) if '-tanist/' not in name}


def become_equal(first, *others):
    wanted = digests(first)
    assert None not in wanted.values()
    for node in others:
        eventually(lambda: digests(node) == wanted, f'{node} equals {first}')


def failure(db, sql):
    """The extended code, or None."""
    try:
        db.execute(sql)
    except sqlite3.Error as error:
        return error.sqlite_errorcode


def why_not_opened(lab, path):
    try:
        lab.connect(path).execute('INSERT INTO t VALUES(1)')
    except sqlite3.Error as error:
        return str(error)


def is_read_only(path):
    with stock(path, 'rw') as db:
        return failure(db, 'BEGIN IMMEDIATE') == sqlite3.SQLITE_READONLY or \
            failure(db, 'DELETE FROM t') == sqlite3.SQLITE_READONLY


def locks_on(path, process='self'):
    """POSIX: SQLite's. OFDLCK: the engine's. /proc/locks would skip lines while other locks change."""
    lines = []
    for info in glob.glob(f'/proc/{process}/fdinfo/*'):
        with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
            lines += pathlib.Path(info).read_text().splitlines()
    return [line.split()[2] for line in lines if line.startswith('lock:') and f':{os.stat(path).st_ino} ' in line]


def role_of(node):
    return ['--witness'] * (node in ('u', 'v', 'w'))


class Groups(Lab):
    def __enter__(self):
        super().__enter__()
        os.mkdir('a')
        self.nodes, self.options, self.disks = {}, (), set()
        return self

    def __exit__(self, failure, *_):
        for node in self.disks:
            subprocess.run(['umount', '--lazy', node])
        super().__exit__(failure is not Skipped and failure)

    def mount(self, node, *words):
        os.makedirs(node, exist_ok=True)
        if not MAY_MOUNT or subprocess.run(['mount', *words, node]).returncode != 0:
            assert node not in self.disks
            raise Skipped('it must mount a file system')
        self.disks.add(node)

    def small_disk(self, node):
        self.mount(node, '-t', 'tmpfs', '-o', 'size=96m,mode=700', 'tmpfs')

    def own_machine(self, node):
        """The node gets a file system and a boot id of its own. Only syncs commit its journal."""
        make, options = FILE_SYSTEMS[os.environ.get('TANIST_TEST_FILE_SYSTEM', 'ext4')]
        if node not in self.disks:
            with open(node + '.disk', 'w') as disk:
                disk.truncate(1 << 30)
            subprocess.run([*make.split(), '-q', node + '.disk'], stdout=subprocess.DEVNULL)
        self.mount(node, '-o', options, node + '.disk')
        pathlib.Path(node + '.boot').write_text(str(uuid.uuid4()))

    def own_networks(self, nodes):
        """Each node gets the address 10.0.0.<its letter's code> on a bridge."""
        for node in 'bridge', *nodes:
            holder = self.spawn(['sleep', 'infinity'], 'holder.log', preexec_fn=lambda: LIBC.unshare(CLONE_NEWNET) and os.abort())
            os.symlink(f'/proc/{holder.pid}/ns/net', node + '.net')
            if node == 'bridge':
                self.ip(node, 'link add all0 up type bridge')
            else:
                self.ip('bridge', f'link add to_{node} up master all0 type veth peer eth0 netns {holder.pid}')
                self.ip(node, f'address add 10.0.0.{ord(node)}/24 dev eth0', 'link set eth0 up', 'link set lo up')

    def ip(self, node, *commands):
        subprocess.run(['nsenter', f'--net={node}.net', 'ip', '-batch', '-'], input='\n'.join(commands), text=True, check=True)

    @contextlib.contextmanager
    def cut_link(self, node, other):
        """The node's packets to the other one vanish without an error."""
        self.ip(node, f'neighbour replace 10.0.0.{ord(other)} dev eth0 lladdr 02:00:00:00:00:01')
        yield
        self.ip(node, f'neighbour flush 10.0.0.{ord(other)} dev eth0 nud all')

    def own_thin_machine(self, node):
        """The same, on a thin volume: see failing_writes()."""
        self.mount('pool', '-t', 'tmpfs', '-o', 'size=400m', 'tmpfs')
        subprocess.run(['/sbin/mkfs.ext4', '-q', '-b', '4096', '-E', 'lazy_itable_init=0,lazy_journal_init=0', 'pool/disk', '256M'],
                       stdout=subprocess.DEVNULL)
        subprocess.run(['fallocate', '-l', '256M', 'pool/disk'], check=True)
        os.symlink('pool/disk', node + '.disk')
        self.mount(node, '-o', 'loop,commit=600,noauto_da_alloc', node + '.disk')
        subprocess.run(['/sbin/fstrim', node], check=True)
        pathlib.Path(node + '.boot').write_text(str(uuid.uuid4()))

    @contextlib.contextmanager
    def failing_writes(self, node, after_bytes=0):
        """The thin volume's pool is full. The file system has room, but cannot write its new blocks back."""
        subprocess.run(['sync', '-f', node], check=True)
        with full_disk('pool'):
            os.truncate('pool/filler', os.path.getsize('pool/filler') - after_bytes)
            yield

    def cut_power(self, *nodes):
        """Ends the machines' processes, and boots them. The kernel drops what their disks lack."""
        processes = [one for one in self.processes if getattr(one, 'node', None) in nodes]
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()
        for node in nodes:
            self.nodes.pop(node, None)
            fcntl.ioctl(root := os.open(node, os.O_RDONLY), EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
            os.close(root)
            subprocess.run(['umount', node], check=True)
            self.own_machine(node)

    def remount(self, *nodes):
        """As cut_power(), but without a boot: the disk was detached, or its file system has crashed."""
        boots = {path: path.read_text() for node in nodes for path in [pathlib.Path(node + '.boot')]}
        self.cut_power(*nodes)
        for path, boot in boots.items():
            path.write_text(boot)

    def spawn_on(self, node, words, log, stdout=subprocess.PIPE):
        process = self.spawn(words, log, stdout=stdout, preexec_fn=lambda: enter_machine(node))
        process.node = node
        return process

    def program(self, path, script):
        """Runs the script with the extension, in a process that keeps the database open."""
        process = self.spawn_on(path.split('/')[0], [sys.executable, '-c', f"""if 1:
            import signal, sqlite3
            (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
            loader.load_extension('{self.build}/tanist.so')
            (db := sqlite3.connect('{path}', timeout={PATIENCE})).executescript({script!r})
            print(flush=True), signal.pause()"""], 'program.log')
        assert process.stdout.readline(), open('program.log').read()

    def tanist(self, *words):
        node = next((word.split('/')[0] for word in words if word.split('/')[0] in self.disks), None)
        if node is None:
            return super().tanist(*words)
        return json.loads(subprocess.run([self.build + '/tanist', *words, '--json'], capture_output=True,
                                         preexec_fn=lambda: enter_machine(node)).stdout)

    def failing_disk(self, **links):
        """New processes obey these links: see tests/process/failing_disk.cc."""
        layer = self.build + '/tests/process/failing_disk.so'
        if not os.path.exists(layer):
            raise Skipped('it needs ' + layer)
        return unittest.mock.patch.dict(os.environ, LD_PRELOAD=layer,
                                        **{'TANIST_' + kind: f'{self.folder}/{link}' for kind, link in links.items()})

    def wrong_clock(self, seconds):
        """The wall clock of new processes is ahead by this much. Another call steps it. See tests/failover/clock_layer.cc."""
        layer = self.build + '/tests/failover/clock_layer.so'
        if not os.path.exists(layer):
            raise Skipped('it needs ' + layer)
        with open(os.open('clock', os.O_WRONLY | os.O_CREAT), 'wb') as mapped:
            mapped.write((seconds * 10**9).to_bytes(8, sys.byteorder, signed=True))
        return unittest.mock.patch.dict(os.environ, LD_PRELOAD=layer, TANIST_TEST_CLOCK=self.folder + '/clock')

    def endpoint(self, node):
        return f'ipc://{self.folder}/{node}.sock'

    def serve(self, node, *words):
        process = self.spawn_on(node, [self.build + '/tanistd', '--listen', self.endpoint(node), *words],
                                node + '.log')
        assert ' ready' in process.stdout.readline(), open(node + '.log').read()[-2000:]
        self.nodes[node] = process

    def start(self, node, *options):
        self.serve(node, '--db', node + '/', *role_of(node), *self.options, *options)

    def refusal(self, *words):
        done = subprocess.run([self.build + '/tanistd', *words], capture_output=True, text=True,
                              timeout=PATIENCE)
        assert done.returncode != 0
        return done.stderr

    def kill(self, *nodes):
        for node in nodes:
            self.nodes[node].kill()
        for node in nodes:
            self.nodes.pop(node).wait()

    def stop(self, node):
        self.nodes[node].terminate(), self.nodes.pop(node).wait()

    def set(self, node, **settings):
        with open(node + '/.group-tanist/tanist.toml', 'a') as file:
            file.writelines(f'{name} = "{value}"\n' for name, value in settings.items())

    def add(self, primary, node):
        self.must('members', 'add', primary, self.endpoint(node), '--name', node, *role_of(node))

    def cluster(self, nodes='ab', *options, **settings):
        """The first node is the primary, and has the settings."""
        self.options = options
        os.makedirs(nodes[0], exist_ok=True)
        self.must('init', nodes[0])
        self.set(nodes[0], **settings)
        for node in nodes[1:]:
            self.start(node)
            self.add(nodes[0], node)
        self.start(nodes[0])
        self.streams(nodes[0], sum(not role_of(node) for node in nodes[1:]))

    def streams(self, primary, count=1):
        def all_have_all():
            status = self.must('status', primary)
            return status['role'] == 'primary' and status.get('databases') and \
                status['databases']['pending'] <= status['databases']['with_problem'] and \
                count == sum(one['state'] == 'streaming' and one['applied'] == status['log']['end']
                             for one in status.get('replicas', []))
        eventually(all_have_all, 'the replicas stream', 3 * PATIENCE)

    def leader(self):
        def is_open(node):
            return (self.must('status', node)['failover'] or {}).get('gate') == 'open'
        return eventually(lambda: next(filter(is_open, self.nodes), None), 'a node leads')

    def fail_over(self, old='a', new='b'):
        if old in self.nodes:
            self.kill(old)
        self.must('promote', new, '--force', '--accept-loss', '--assert-fenced', self.endpoint(old), '--yes')

    @contextlib.contextmanager
    def write_lock(self, *paths, byte=120):
        """Another process holds WRITE, so readers go on and the daemon cannot write. `byte` names another lock."""
        holder = self.spawn([sys.executable, '-c', f"""if 1:
            import fcntl, os, signal, sqlite3
            held = [sqlite3.connect(path).execute('PRAGMA schema_version') for path in {paths}]
            for path, cursor in zip({paths}, held):
                cursor.fetchall()
                fcntl.lockf(os.open(path + '-shm', os.O_RDWR), fcntl.LOCK_EX, 1, {byte})
            print(flush=True), signal.pause()"""], 'holder.log', stdout=subprocess.PIPE)
        assert holder.stdout.readline()
        yield
        holder.kill()

    def thread(self, node, name):
        def has_name(task):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended meanwhile
                return (task / 'comm').read_text() == f'tanist-{name}\n'
        tasks = filter(has_name, pathlib.Path(f'/proc/{self.nodes[node].pid}/task').iterdir())
        return min(tasks, key=lambda task: int(task.name))  # its background threads inherit the name

    @contextlib.contextmanager
    def hanging_thread(self, node, name):
        """One thread of the daemon stands still, as in a system call that does not return. No name: the main one."""
        thread = int(self.thread(node, name).name) if name else self.nodes[node].pid
        if LIBC.ptrace(PTRACE_SEIZE, thread, None, None) != 0:
            raise Skipped('it must trace a thread')
        LIBC.ptrace(PTRACE_INTERRUPT, thread, None, None), os.waitpid(thread, 0)
        try:
            yield
        finally:
            LIBC.ptrace(PTRACE_DETACH, thread, None, None)

    def problems(self, target):
        return ' '.join(self.must('status', target)['problems'].values())

    def databases(self, node):
        return self.must('status', node)['databases']

    def saved(self, target):
        return [values(one['path']) for one in self.must('diverged', 'list', target)['diverged']]

    def waiting(self, path, rule='durable:1', timeout=f'{PATIENCE}s'):
        db = self.connect(path)
        db.executescript(f"PRAGMA tanist_ack='{rule}'; PRAGMA tanist_ack_timeout='{timeout}'")
        return db

    def bytes_read(self, node):
        return int(open(f'/proc/{self.nodes[node].pid}/io').readline().split()[1])

    def open_files(self, node):
        paths = []
        for fd in glob.glob(f'/proc/{self.nodes[node].pid}/fd/*'):
            with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
                paths.append(os.readlink(fd))
        return paths
