"""The packer learns of changes late, or out of order. No database may leave the pack for that, or differ unnoticed."""
import mmap
import shutil
import signal
import struct

from groups import *

SYS_USERFAULTFD = {'x86_64': 323, 'aarch64': 282}.get(os.uname().machine, -1)
UFFDIO_API, UFFDIO_REGISTER, UFFDIO_COPY = 0xC018AA3F, 0xC020AA00, 0xC028AA03


def events(node='a'):
    return [line.split('database ')[1].split()[0].strip('";') for line in open(node + '.log')
            if any('database ' + word in line for word in ('found', 'replaced', 'renamed', 'removed'))]


def pass_grace_time(lab):
    """The status names a broken file after a second, and a deletion's grace time is shorter."""
    pathlib.Path('a/junk.db').write_text('no database'), eventually(lambda: 'junk.db' in str(lab.databases('a')))
    os.remove('a/junk.db'), eventually(lambda: 'junk.db' not in str(lab.databases('a')))


@contextlib.contextmanager
def narrow_link(lab):
    lab.nodes['b'].send_signal(signal.SIGSTOP)
    yield
    lab.nodes['b'].send_signal(signal.SIGCONT)


@contextlib.contextmanager
def slow_write(path, data):
    """One write() in place begins before the block, and copies its bytes after it."""
    if (faults := LIBC.syscall(SYS_USERFAULTFD, os.O_CLOEXEC)) < 0:
        raise Skipped('it needs userfaultfd')
    pages, source = mmap.mmap(-1, len(data), flags=mmap.MAP_PRIVATE), ctypes.create_string_buffer(data)
    at = ctypes.addressof(ctypes.c_char.from_buffer(pages))
    fcntl.ioctl(faults, UFFDIO_API, struct.pack('3Q', 0xAA, 0, 0)), fcntl.ioctl(faults, UFFDIO_REGISTER, struct.pack('4Q', at, len(data), 1, 0))
    with open(path, 'r+b', 0) as file:
        write = beside(file.write, pages)
        os.read(faults, 32)
        yield
        fcntl.ioctl(faults, UFFDIO_COPY, struct.pack('5Q', at, ctypes.addressof(source), len(data), 0, 0)), write.result()


@case
def a_restore_by_one_slow_write_reaches_the_replica(lab):
    create('a/x.db', 1, megabytes=1), shutil.copy('a/x.db', 'backup'), run('a/x.db', 'UPDATE t SET v = 2'), lab.cluster()
    before = lab.bytes_read('a')
    with slow_write('a/x.db', pathlib.Path('backup').read_bytes()):
        eventually(lambda: lab.bytes_read('a') - before > 1e6 and not lab.databases('a')['pending'])
    shows('b/x.db', 1)


for journal in 'wal', 'delete':
    def test(lab, journal=journal):
        create('a/x.db', 1, megabytes=20, journal=journal), create('a/y.db', journal=journal), lab.cluster(ack='durable:1')
        with narrow_link(lab):
            shutil.copy('a/x.db', 'a/y.db'), os.remove('a/x.db'), pass_grace_time(lab)
            with stock('a/.group', 'ro') as pack:
                assert pack.execute('SELECT count(*) FROM files WHERE name NOT NULL AND pages > 1000').fetchone() == (1,)
        become_equal('a', 'b')
    test.__name__ = 'a_deletion_waits_for_its_copy_over_another_database_in_journal_mode_' + journal
    case(test)


@case
def a_deletion_waits_for_a_copy_that_waits_for_the_jobs_of_other_databases(lab):
    [create(f'a/{number}.db') for number in range(38)], create('a/x.db', 1, megabytes=2), lab.cluster(ack='durable:1')
    with narrow_link(lab):
        [run(f'a/{number}.db', 'PRAGMA synchronous=OFF; INSERT INTO ballast VALUES(zeroblob(2300000))') for number in range(38)]
        eventually(lambda: lab.databases('a')['pending'] > 32), shutil.copy('a/x.db', 'a/y.db'), os.remove('a/x.db'), pass_grace_time(lab)
    eventually(lambda: 'removed' in events())
    assert events()[-2:] == ['found', 'removed']


@case
def a_move_into_a_new_directory_is_a_rename(lab):
    create('a/0.db', 1), lab.must('init', 'a', *(f'--pattern={name}*.db' for name in ('', 'd/', 'e/', 'f/'))), lab.start('b'), lab.add('a', 'b'), lab.start('a')
    for old, new in ('', 'd/'), ('d/', 'e/'), ('e/', 'f/'):
        shows(f'b/{old}0.db', 1), os.mkdir('a/' + new, 0o700), os.rename(f'a/{old}0.db', f'a/{new}0.db')
    shows('b/f/0.db', 1)
    assert events() == ['renamed'] * 3


@case
def a_rotation_during_a_round_is_a_rename_and_a_new_database(lab):
    create('a/x.db', 1), create('a/w.db'), create('new', 2)
    with lab.failing_disk(STATS_ARE_SLOW='slow'):
        lab.cluster()
    with lab.hanging_thread('a', 'pack'):
        os.symlink('a/w.db', 'slow'), os.utime('a/w.db'), os.utime('a/x.db')
    eventually(lambda: os.path.exists('slow.seen')), os.rename('a/x.db', 'a/old.db'), os.rename('new', 'a/x.db'), os.remove('slow')
    shows('b/old.db', 1), shows('b/x.db', 2)
    assert events() == ['renamed', 'found']


@case
def a_commit_without_a_journal_file_is_no_restore_after_a_start(lab):
    create('a/x.db', journal='delete'), lab.cluster()
    for value in 1, 2:
        run('a/x.db', f'PRAGMA journal_mode=MEMORY; INSERT INTO t VALUES({value})'), become_equal('a', 'b')
        lab.stop('a'), lab.start('a'), lab.streams('a')
    assert removed('b') == []


@case
def a_replica_that_catches_up_renames_no_deleted_database_of_the_same_name(lab):
    create('a/x.db', 1), lab.cluster(), lab.must('hold', 'b'), os.remove('a/x.db'), eventually(lambda: events() == ['removed'])
    create('a/x.db', 2), eventually(lambda: 'found' in events()), os.rename('a/x.db', 'a/y.db'), eventually(lambda: 'renamed' in events())
    insert(lab.waiting('a/y.db'), 3), lab.must('hold', '--release', 'b'), shows('b/y.db', 2, 3)
    assert [path[-5:] for path in eventually(lambda: glob.glob('b/.group-tanist/removed/*.db'))] == ['-x.db']


@case
def a_replica_that_catches_up_follows_a_chain_of_renames_and_a_swap(lab):
    create('a/x.db', 1), create('a/y.db', 2), create('a/w.db'), lab.cluster(), lab.must('hold', 'b')
    inodes = os.stat('b/x.db').st_ino, os.stat('b/y.db').st_ino
    for count, (old, new) in enumerate(('xz', 'yx', 'zy'), 1):
        os.rename(f'a/{old}.db', f'a/{new}.db'), eventually(lambda: lab.databases('a')['renamed'] == count)
    insert(lab.waiting('a/w.db'), 1), lab.must('hold', '--release', 'b'), become_equal('a', 'b')
    assert (os.stat('b/y.db').st_ino, os.stat('b/x.db').st_ino) == inodes and removed('b') == []
