"""On the primary, a read of one database hangs while it is packed. The other databases go on."""
import shutil
import signal

from bad_block_cases import spoil
from fairness_cases import problem_of
from groups import *
from overdue_cases import others_go_on, set_up


def prepare_hang(lab):
    create('a/x.db'), create('a/y.db')
    with lab.failing_disk(OWN_READS_HANG='hang', BAD_BLOCK='bad'):
        lab.cluster()
    os.symlink('a/y.db', 'hang')


def hang_in_closed_file(lab):
    prepare_hang(lab), run('a/y.db', 'INSERT INTO t VALUES(1)'), others_go_on(lab)


@case
def a_hanging_read_of_a_primary_is_named_and_its_commit_is_not_confirmed(lab):
    hang_in_closed_file(lab), eventually(lambda: 'y.db hangs' in problem_of(lab, 'y.db') and 'y.db hangs' in lab.problems('a'))
    assert failure(lab.waiting('a/y.db', 'durable:1', '200ms'), 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    assert lab.databases('a')['pending'] == 1 and values('b/y.db') == []
    os.remove('hang'), shows('b/y.db', 1, 2), eventually(lambda: not lab.databases('a')['problems'])


@case
def a_hanging_read_of_a_wal_on_a_primary_holds_up_no_other(lab):
    insert(db := set_up(lab, 'OWN_READS_HANG'), 1), shows('b/y.db', 1), os.symlink('a/y.db-wal', 'hang')
    run('a/y.db', 'INSERT INTO t VALUES(2)'), others_go_on(lab), os.remove('hang'), insert(db, 3), shows('b/y.db', 1, 2, 3)


@case
def a_read_of_a_primary_that_hangs_and_fails_shows_its_error(lab):
    hang_in_closed_file(lab), spoil('a/y.db'), os.remove('hang')
    eventually(lambda: 'Input/output error' in problem_of(lab, 'y.db')), os.remove('bad'), shows('b/y.db', 1)


@case
def a_file_may_be_renamed_while_its_read_hangs(lab):
    hang_in_closed_file(lab), os.link('a/y.db', 'y'), os.rename('a/y.db', 'a/z.db'), os.remove('y'), create('a/y.db', 7)
    shows('b/z.db', 1), insert(lab.waiting('a/x.db'), 2), os.remove('hang'), shows('b/y.db', 7), become_equal('a', 'b')


@case
def a_file_may_be_deleted_while_its_read_hangs(lab):
    hang_in_closed_file(lab), os.remove('a/y.db'), insert(lab.waiting('a/x.db'), 2), os.remove('hang')
    eventually(lambda: not os.path.exists('b/y.db') and not lab.databases('a')['problems'])


@case
def a_hanging_read_of_a_primary_refuses_a_switchover(lab):
    hang_in_closed_file(lab), eventually(lambda: problem_of(lab, 'y.db'))
    assert 'y.db hangs' in lab.tanist('switchover', 'a', '--to', 'b')['error']['message']
    os.remove('hang'), eventually(lambda: not problem_of(lab, 'y.db')), lab.must('switchover', 'a', '--to', 'b')
    assert values('b/y.db') == [1]


@case
def a_read_that_begins_to_hang_in_a_switchover_ends_it_and_writers_go_on(lab):
    prepare_hang(lab)
    assert 'y.db' in lab.tanist('switchover', 'a', '--to', 'b')['error']['message']
    others_go_on(lab), os.remove('hang'), insert(lab.waiting('a/y.db'), 1), become_equal('a', 'b')


@contextlib.contextmanager
def stopped(process):
    process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


def disk_behind_fuse(lab, path):
    """Returns a process. While that stands still, the ext4 at `path` has only what is cached."""
    if not MAY_MOUNT or not shutil.which('bindfs'):
        raise Skipped('it must mount a file system with bindfs')
    os.mkdir('images'), os.mkdir('fuse'), lab.disks.add('fuse')
    subprocess.run(['/sbin/mkfs.ext4', '-q', '-b', '4096', 'images/disk', '64M'], stdout=subprocess.DEVNULL)
    server = lab.spawn(['bindfs', '-f', '-o', 'direct_io', 'images', 'fuse'], 'bindfs.log')
    eventually(lambda: os.path.exists('fuse/disk')), lab.mount(path, '-o', 'loop,noatime', 'fuse/disk')
    return server


def evict(path, offset):
    with open(path, 'rb') as file:
        os.fsync(file), os.posix_fadvise(file.fileno(), offset, 0, os.POSIX_FADV_DONTNEED)


@case
def a_real_disk_that_stands_still_in_a_large_file_holds_up_no_other(lab):
    server = disk_behind_fuse(lab, 'a/eu')
    create('a/x.db'), create('a/eu/y.new', 1, megabytes=20), evict('a/eu/y.new', 8 << 20)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    with stopped(server):
        os.rename('a/eu/y.new', 'a/eu/y.db'), eventually(lambda: 'y.db hangs' in problem_of(lab, 'eu/y.db'))
        insert(lab.waiting('a/x.db', 'applied:1'), 1)
    become_equal('a', 'b')
