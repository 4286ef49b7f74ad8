"""A subdirectory of a group is a disk of its own, and that disk is not mounted."""
from groups import *


def mount(lab, node='b'):
    lab.mount(node + '/t', '--bind', 'disk')


def unmounted(lab, node='b'):
    """The node had t/ on the disk. Its daemon is stopped, and the disk is away."""
    os.makedirs(node, 0o700, exist_ok=True), lab.small_disk('disk'), mount(lab, node), os.makedirs('a/t', exist_ok=True)
    create('a/t/x.db', 1), create('a/t/gone.db', 7), create('a/y.db'), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 't/*.db')
    lab.cluster(), become_equal('a/t', 'b/t'), lab.stop(node), subprocess.run(['umount', node + '/t'], check=True)


def misses_disk(lab, node):
    eventually(lambda: 'lacks the disk' in lab.problems(node))


@case
def a_replica_fills_no_mount_point_and_catches_up_when_its_disk_returns(lab):
    unmounted(lab), lab.start('b'), misses_disk(lab, 'b'), insert(lab.waiting('a/t/x.db'), 2), insert(lab.waiting('a/y.db', 'applied:1'), 3)
    assert not glob.glob('b/t/*')
    mount(lab), shows('b/t/x.db', 1, 2), eventually(lambda: not lab.databases('b')['problems'])


@case
def a_disk_that_returns_after_a_promotion_takes_nothing_back(lab):
    unmounted(lab), lab.start('b'), os.remove('a/t/gone.db'), eventually(lambda: lab.databases('a')['removed'])
    insert(lab.waiting('a/t/x.db'), 2), lab.fail_over(), misses_disk(lab, 'b'), mount(lab)
    shows('b/t/x.db', 1, 2), eventually(lambda: not os.path.exists('b/t/gone.db') and not lab.databases('b')['problems'])
    lab.start('a'), insert(lab.waiting('b/t/x.db', 'applied:1'), 3)
    assert (values('a/t/x.db'), values('a/t/gone.db')) == ([1, 2, 3], None)


@case
def no_rename_fills_a_mount_point(lab):
    unmounted(lab), lab.start('b'), misses_disk(lab, 'b'), eventually(lambda: lab.databases('b')['pending'] == 2)
    os.rename('a/y.db', 'a/t/y.db'), eventually(lambda: not os.path.exists('b/y.db'))
    assert not glob.glob('b/t/*')
    mount(lab), shows('b/t/y.db')


@case
def a_container_that_gets_the_bare_mount_point_misses_its_disk(lab):
    unmounted(lab), lab.small_disk('bare'), lab.mount('b/t', '--bind', 'bare'), lab.start('b'), misses_disk(lab, 'b')


@case
def a_former_primary_fills_no_mount_point(lab):
    unmounted(lab, 'a'), lab.fail_over(), lab.start('a')
    insert(lab.waiting('b/t/x.db'), 2), misses_disk(lab, 'a')
    assert not glob.glob('a/t/*')
    mount(lab, 'a'), shows('a/t/x.db', 1, 2)


@case
def a_replica_does_without_its_disk_on_request(lab):
    unmounted(lab), lab.start('b'), misses_disk(lab, 'b'), open('b/t/.group-accept', 'w').close(), shows('b/t/x.db', 1)
    eventually(lambda: not os.path.exists('b/t/.group-accept')), lab.stop('b'), lab.start('b'), insert(lab.waiting('a/t/x.db', 'applied:1'), 2)


@case
def a_primary_misses_no_disk_that_it_has_never_accepted(lab):
    os.makedirs('a/t'), create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), lab.small_disk('a/t')
    eventually(lambda: 'may not be mounted' in lab.problems('a')), subprocess.run(['umount', '--lazy', 'a/t'], check=True)
    eventually(lambda: not lab.problems('a'))


@case
def a_directory_that_was_mounted_on_itself_is_not_missed(lab):
    os.makedirs('b/t', 0o700), os.chmod('b', 0o700), lab.mount('b/t', '--bind', 'b/t'), os.makedirs('a/t'), create('a/t/x.db', 1)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), shows('b/t/x.db', 1), lab.stop('b'), subprocess.run(['umount', 'b/t'], check=True)
    lab.start('b'), insert(lab.waiting('a/t/x.db', 'applied:1'), 2)


def with_twin_disk(lab, node):
    """The node had t/ on one of two disks that were formatted in the same second. Now it has the other one."""
    for disk in '1.img', '2.img':
        subprocess.run(['/sbin/mkfs.ext4', '-q', disk, '64M'], env={'E2FSPROGS_FAKE_TIME': '1700000000'}, stdout=subprocess.DEVNULL)
    os.makedirs(node, 0o700, exist_ok=True), lab.mount(node + '/t', '-o', 'loop', '1.img'), os.makedirs('a/t', exist_ok=True)
    create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), shows('b/t/x.db', 1), lab.stop(node)
    subprocess.run(['umount', node + '/t'], check=True), lab.mount(node + '/t', '-o', 'loop', '2.img'), lab.start(node)


@case
def a_disk_of_the_same_age_deletes_no_database(lab):
    with_twin_disk(lab, 'a'), misses_disk(lab, 'a')
    assert values('b/t/x.db') == [1]


@case
def a_replica_fills_no_disk_of_the_same_age(lab):
    with_twin_disk(lab, 'b'), misses_disk(lab, 'b')
    assert not glob.glob('b/t/*.db')


@case
def a_damaged_list_of_mounts_is_named(lab):
    unmounted(lab), mount(lab), pathlib.Path('b/.group-tanist/mounts').write_bytes(bytes(40)), lab.start('b')
    eventually(lambda: 'mounts is damaged' in lab.problems('b')), os.remove('b/.group-tanist/mounts')
    insert(lab.waiting('a/t/x.db', 'applied:1'), 2)
