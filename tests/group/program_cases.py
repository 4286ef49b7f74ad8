"""Programs without the extension, and those that reach a file by another way."""
import mmap

from groups import *


def stays(lab, *words):
    """The program has printed a line, and waits."""
    program = lab.spawn(words, 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert program.stdout.readline()
    return program


def shell(lab, path):
    return stays(lab, 'sqlite3', path, 'INSERT INTO t VALUES(1)', '.shell echo; read line')


def complaints(lab):
    return [one['sentence'] for one in lab.tanist('doctor', 'a')['findings']
            if one['check'] == 'processes' and one['level'] != 'ok']


@case
def the_wal_of_a_stock_program_is_as_long_as_in_plain_sqlite(lab):
    create('a/x.db')
    create('x.db')
    lab.cluster(wal_bytes_max='4MiB')
    with stock('a/x.db') as ours, stock('x.db') as plain:
        def wal_bytes_after(value, sql):
            for db in ours, plain:
                db.executescript(f'BEGIN; {sql}; DELETE FROM t; INSERT INTO t VALUES({value}); COMMIT')
            shows('b/x.db', value)
            lab.streams('a')  # while the packer reads, it stops a checkpoint as any reader does
            for db in ours, plain:
                db.execute('PRAGMA wal_checkpoint')
            assert os.path.getsize('a/x.db-wal') == os.path.getsize('x.db-wal')
            return os.path.getsize('x.db-wal')
        assert wal_bytes_after(1, 'INSERT INTO ballast VALUES(zeroblob(20000000))') > 20e6
        assert wal_bytes_after(2, '') > 20e6
        assert wal_bytes_after(3, 'PRAGMA journal_size_limit=1000000') == 1e6


@case
def a_commit_through_a_hard_link_arrives_before_the_next_scan(lab):
    create('a/x.db')
    lab.cluster()
    os.link('a/x.db', 'link.db')
    for value in 1, 2:  # scans are a minute apart
        run('link.db', f'DELETE FROM t; INSERT INTO t VALUES({value})')
        eventually(lambda: values('b/x.db') == [value], 'the commit arrives', 25)


@case
def a_commit_through_a_mount_of_the_file_arrives_before_the_next_scan(lab):
    create('a/x.db')
    lab.cluster()
    lab.small_disk('container')
    pathlib.Path('container/y.db').touch()
    subprocess.run('mount --bind a/x.db container/y.db'.split(), check=True)
    for value in 1, 2:
        run('container/y.db', f'DELETE FROM t; INSERT INTO t VALUES({value})')
        eventually(lambda: values('b/x.db') == [value], 'the commit arrives', 25)


@case
def doctor_names_programs_that_write_without_the_wal_index(lab):
    for name in 'xyz':
        create(f'a/{name}.db')
    lab.cluster()
    os.link('a/y.db', 'link.db')
    shell(lab, 'a/z.db')
    assert complaints(lab) == []
    fuse = stays(lab, 'sh', '-c', 'exec 3<>a/x.db-wal; echo; read line')  # as a FUSE server has it
    linked = shell(lab, 'link.db')
    assert [one.split(' without ')[0] for one in complaints(lab)] == [
        f'process {fuse.pid} (sh) writes {lab.folder}/a/x.db',
        f'process {linked.pid} (sqlite3) writes {lab.folder}/a/y.db']


@case
def init_names_a_program_that_writes_by_another_name(lab):
    create('a/x.db')
    os.link('a/x.db', 'link.db')
    linked = shell(lab, 'link.db')
    said = subprocess.run([lab.build + '/tanist', 'init', 'a'], capture_output=True, text=True)
    assert said.returncode == 3 and f'process {linked.pid} ' in said.stderr, said


@case
def doctor_names_a_program_that_obeys_no_ack(lab):
    create('a/x.db')
    create('a/y.db')
    lab.cluster(ack='durable:1')
    lab.program('a/x.db', 'INSERT INTO t VALUES(1)')
    program = shell(lab, 'a/y.db')
    complaint, = complaints(lab)
    assert f'process {program.pid}, has' in complaint and 'do not obey ack' in complaint


@case
def a_backup_has_every_commit_before_it(lab):
    lab.cluster()
    create('a/x.db', 1, megabytes=30), pathlib.Path('a/empty.db').touch()
    lab.must('backup', 'a', 'copy')
    assert values('copy/x.db') == [1]


@case
def a_backup_names_the_databases_whose_commits_it_lacks(lab):
    create('a/x.db', 1), create('a/y.db', 1)
    lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(2)')
        assert 'behind x.db: ' in str(lab.tanist('backup', 'a', 'locked'))
    shows('b/x.db', 1, 2), lab.kill('a'), run('a/y.db', 'INSERT INTO t VALUES(2)')
    assert 'behind y.db: ' in str(lab.tanist('backup', 'a', 'stopped'))
    assert values('locked/y.db') == values('stopped/y.db') == [1]


@case
def doctor_reads_no_code_of_a_program_with_the_extension(lab):
    def bytes_read():  # with those of children that have ended
        return int(open('/proc/self/io').readline().split()[1])
    create('a/x.db'), lab.cluster(), insert(db := lab.connect('a/x.db'), 1)
    with open('code', 'w+b') as file, \
            mmap.mmap(file.fileno(), file.truncate(1 << 28), mmap.MAP_PRIVATE, mmap.PROT_READ | mmap.PROT_EXEC) as code:
        before = bytes_read()
        lab.must('doctor', 'a')
        assert bytes_read() - before < len(code)


WRAPS_MUTEXES = """if 1:
    from ctypes import *
    sqlite, methods, wrapped, Allocate = CDLL('libsqlite3.so.0'), (c_void_p * 9)(), set(), CFUNCTYPE(c_void_p, c_int)
    sqlite.sqlite3_config(GET_MUTEX := 11, methods), (inner := Allocate(methods[2]))
    def allocate(kind):
        kind in wrapped and __import__('os')._exit(7), wrapped.add(kind)  # it is not reentrant
        return (inner(kind), wrapped.remove(kind))[0]
    methods[2] = cast(outer := Allocate(allocate), c_void_p)
    assert sqlite.sqlite3_config(SET_MUTEX := 10, methods) == 0
    print(__import__('sqlite3').connect('a/x.db').execute('SELECT v FROM t').fetchall(), flush=True), __import__('os')._exit(0)"""


@case
def a_preloaded_program_may_wrap_the_mutexes_of_sqlite(lab):
    create('a/x.db', 7), lab.cluster()
    assert '7' in subprocess.check_output([sys.executable, '-c', WRAPS_MUTEXES], text=True, env=dict(os.environ, LD_PRELOAD=lab.build + '/tanist.so'))


def copy_of_sqlite(name):
    """`name` has 15 letters, and replaces the SONAME."""
    system = next(line.split()[-1] for line in open('/proc/self/maps') if 'libsqlite3.so' in line)
    pathlib.Path(name).write_bytes(pathlib.Path(system).read_bytes().replace(b'libsqlite3.so.0', name.encode()))
    return os.path.abspath(name)


@case
def the_preload_loads_no_second_sqlite_beside_an_exported_one(lab):
    for name in 'libsqlite3.so.9', 'libsqlcipher.so':
        preload = f'{copy_of_sqlite(name)} {lab.build}/tanist.so'
        assert b'libsqlite3.so.0' not in subprocess.check_output(['cat', '/proc/self/maps'], env=dict(os.environ, LD_PRELOAD=preload))


@case
def the_preload_serves_a_sqlite_with_another_soname(lab):
    create('a/x.db'), lab.cluster(), (preload := f"{copy_of_sqlite('libsqlite3.so.9')} {lab.build}/tanist.so")
    assert b'primary' in subprocess.check_output(['sqlite3', 'a/x.db', 'PRAGMA tanist_status'], env=dict(os.environ, LD_PRELOAD=preload))


@case
def a_plain_database_may_have_the_longest_name(lab):
    lab.connect('x' * 255).executescript('PRAGMA journal_mode=OFF; CREATE TABLE t(v)')


def as_root_with_few_rights(lab, path):
    """Returns whether a write has kept the program's capabilities and its signal for the death of its parent."""
    if os.geteuid() != 0:
        raise Skipped('it must run as root')
    return subprocess.check_output([sys.executable, '-c', f"""if 1:
        from ctypes import *
        libc, header, sets, signal = CDLL(None), (c_uint32 * 2)(0x20080522), (c_uint32 * 6)(), c_int()
        rights = lambda: (libc.capget(header, sets), libc.prctl(GET_DEATH_SIGNAL := 2, byref(signal)), sets[0], signal.value)
        rights(), sets.__setitem__(0, sets[0] & ~(MKNOD := 1 << 27)), libc.capset(header, sets), libc.prctl(SET_DEATH_SIGNAL := 1, 15)
        before = rights()
        __import__('sqlite3').connect('{path}').executescript('INSERT INTO t VALUES(1)'), print(rights() == before)"""],
        env=dict(os.environ, LD_PRELOAD=lab.build + '/tanist.so')) == b'True\n'


@case
def root_writes_a_plain_database_that_its_owner_cannot_reach(lab):
    create('x.db'), os.geteuid() or os.chown('x.db', 65534, 65534)
    assert as_root_with_few_rights(lab, 'x.db')


@case
def root_keeps_its_own_rights_beside_the_replicated_database_of_a_user(lab):
    create('a/x.db'), os.chmod('.', 0o755), os.geteuid() or subprocess.run(['chown', '-R', '65534:65534', 'a']), lab.must('init', 'a/x.db')
    assert as_root_with_few_rights(lab, 'a/x.db')
