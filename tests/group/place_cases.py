"""What is checked of a single database's place is checked of a group's databases, too."""
import multiprocessing
import shutil

from groups import *
from long_cases import relay


def fuse(lab, folder, point):
    if not MAY_MOUNT or not shutil.which('bindfs'):
        raise Skipped('it must mount a file system with bindfs')
    os.makedirs(folder, 0o700, exist_ok=True), os.makedirs(point, 0o700), lab.disks.add(point)
    lab.spawn(['bindfs', '-f', folder, point], 'bindfs.log')
    eventually(lambda: os.path.ismount(point))


def failed(lab, target):
    return str([one for one in lab.must('doctor', target)['findings'] if one['level'] == 'fail'])


def init_below(lab):
    create('a/eu/x.db', 1)
    return str(lab.must('init', 'a', '--pattern', 'eu/*.db')['warnings'])


@case
def init_and_the_primary_name_a_subdirectory_on_fuse(lab):
    fuse(lab, 'store', 'a/eu')
    assert 'FUSE' in init_below(lab)
    lab.start('a'), eventually(lambda: 'FUSE' in lab.problems('a'))


@case
def the_doctor_of_a_replica_names_a_subdirectory_on_fuse(lab):
    os.mkdir('a/eu'), init_below(lab), fuse(lab, 'store', 'b/eu'), lab.cluster()
    assert 'FUSE' in failed(lab, 'b')


@case
def init_names_an_encrypted_database_and_one_with_the_index_of_turso(lab):
    os.mkdir('a/eu'), pathlib.Path('a/eu/secret.db').write_bytes(os.urandom(8192)), pathlib.Path('a/eu/x.db-tshm').touch()
    assert 'secret.db' in (warnings := init_below(lab)) and 'Turso' in warnings


@case
def the_doctor_names_a_full_or_read_only_disk_below_the_group(lab):
    lab.small_disk('a/eu'), init_below(lab)
    with full_disk('a/eu'):
        assert 'free in' in failed(lab, 'a')
    subprocess.run(['mount', '-o', 'remount,ro', 'a/eu'], check=True)
    assert 'read-only' in failed(lab, 'a')


@case
def the_doctor_names_a_literal_uri_in_a_group(lab):
    create('a/x.db', 1), lab.must('init', 'a'), shutil.copy('a/x.db', 'a/file:x.db?vfs=tanist')
    assert 'let that program open x.db' in failed(lab, 'a')


@case
def a_seed_of_a_groups_replica_becomes_private_and_no_other_file_does(lab):
    os.mkdir('a/eu'), init_below(lab), os.makedirs('b/eu'), (files := ('b/eu/x.db', 'b/other.db'))
    [(shutil.copyfile('a/eu/x.db', path), os.chmod(path, 0o644)) for path in files]
    lab.start('b', '--replace'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    assert [os.stat(path).st_mode & 0o777 for path in files] == [0o600, 0o644]


@case
def init_names_an_empty_subdirectory_on_fuse(lab):
    fuse(lab, 'store', 'a/eu')
    assert 'FUSE' in str(lab.must('init', 'a', '--pattern', 'eu/*.db')['warnings'])


@case
def a_move_by_root_names_the_owners_of_a_file_and_its_group(lab):
    if os.geteuid() != 0:
        raise Skipped('it must change its user')
    create('a/x.db', 1), lab.cluster('a'), lab.cluster('c'), os.chmod('.', 0o755), shutil.chown('a/x.db', 'nobody')
    assert 'a move needs one owner' in lab.tanist('move', 'a/x.db', '--to', 'c')['error']['message']


@case
def the_doctor_names_a_damaged_list_of_files_that_are_behind(lab):
    create('a/x.db', 1), lab.cluster('a'), lab.stop('a'), pathlib.Path('a/.group-tanist/behind').write_text('x.d')
    assert 'behind is damaged' in failed(lab, 'a')


def init_two_directories(lab):
    os.mkdir('a/us'), create('a/eu/x.db'), create('a/us/y.db'), lab.must('init', 'a', '--pattern', 'eu/*.db', '--pattern', 'us/*.db')


@case
def the_doctor_of_one_database_names_only_its_full_disk(lab):
    lab.small_disk('a/eu'), init_two_directories(lab)
    with full_disk('a/eu'):
        assert ['free in' in failed(lab, path) for path in ('a/eu/x.db', 'a/us/y.db')] == [True, False]


@case
def the_doctor_of_one_database_names_only_its_file_system(lab):
    fuse(lab, 'store', 'a/eu'), init_two_directories(lab)
    assert ['FUSE' in failed(lab, path) for path in ('a/eu/x.db', 'a/us/y.db')] == [True, False]


def takes_no_database_for_deleted(lab, take_away):
    """The packer polls locked files, and has waited for their deletion's grace time already."""
    create('model', 1), (paths := [shutil.copy('model', f'a/{n}.db') for n in range(200)]), lab.cluster()
    locked = [stock(path).thing.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(2)') for path in paths]
    eventually(lambda: lab.databases('a')['with_problem'] == len(locked))
    take_away(), eventually(lambda: 'stopped' in (log := open('a.log').read()) or log.count('engine runs') > 1)
    assert 'database removed' not in open('a.log').read() and len(glob.glob('b/*.db')) == 200


@case
def the_move_of_a_running_group_deletes_no_database(lab):
    takes_no_database_for_deleted(lab, lambda: os.rename('a', 'moved'))


@case
def the_lazy_unmount_of_a_running_group_deletes_no_database(lab):
    lab.small_disk('a'), takes_no_database_for_deleted(lab, lambda: LIBC.umount2(b'a', MNT_DETACH))


def pair_that_needs_a_sync(lab, megabytes):
    """The primary is stopped, and all pages of its database have changed."""
    os.mkdir('b'), create('a/x.db', 1, megabytes=megabytes), lab.must('init', 'a/x.db'), lab.serve('b', '--db', 'b/x.db')
    lab.add('a/x.db', 'b'), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1), lab.stop('a')
    run('a/x.db', 'UPDATE ballast SET b = randomblob(1000000); INSERT INTO t VALUES(2)')


@case
def a_replica_that_is_away_for_a_moment_of_its_sync_gets_every_page(lab):
    pair_that_needs_a_sync(lab, megabytes=12)
    written = lambda: int(open(f'/proc/{lab.nodes["b"].pid}/io').readlines()[1].split()[1])
    relay(lab, 'b', bytes_a_second=6e6), (before := written()), lab.serve('a', '--db', 'a/x.db')
    eventually(lambda: written() > before + 4_500_000), os.remove('b.sock')  # so that b can listen again
    os.rename('b', 'away'), time.sleep(0.1), os.rename('away', 'b')  # the length of the event; nothing is awaited
    eventually(lambda: values('b/x.db') == [1, 2] or lab.nodes['b'].poll() is not None)
    lab.kill('b'), lab.serve('b', '--db', 'b/x.db'), shows('b/x.db', 1, 2)
    assert digest('a/x.db') == digest('b/x.db')


@case
def a_stop_packs_the_last_commit_without_its_control_file(lab):
    create('a/x.db', 1), lab.cluster(), insert(db := stock('a/x.db').thing, 2), shows('b/x.db', 1, 2)
    os.remove('a/.group-tanist/control'), insert(db, 3), lab.stop('a'), shows('b/x.db', 1, 2, 3)


@case
def a_mount_during_a_promotion_deletes_no_database(lab):
    os.makedirs('a/t'), create('a/t/x.db', 1), create('a/y.db', 1)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 't/*.db'), lab.cluster('abc')
    with lab.write_lock('b/y.db'):  # so the promotion waits after it has checked x.db
        insert(lab.waiting('a/y.db', 'durable:2'), 2), (promoted := beside(lab.fail_over))
        eventually(lambda: 'engine runs' in open('b.log').read()), time.sleep(0.15)  # an earlier mount passes, too
        lab.small_disk('b/t'), promoted.result()
    eventually(lambda: values('b/t/x.db') == [1] or 'may not be mounted' in lab.problems('b') or removed('c'))
    assert values('c/t/x.db') == [1] and not removed('c')


@case
def the_move_of_a_running_groups_content_deletes_no_database(lab):
    def move():
        os.mkdir('new'), [os.rename('a/' + name, 'new/' + name) for name in sorted(os.listdir('a'))]
    with lab.failing_disk(CALL_FAILS='waits'):  # the daemon's own check stands still meanwhile
        takes_no_database_for_deleted(lab, lambda: (os.symlink('0 wait:*/ship.lock', 'waits'), move(), time.sleep(1), os.remove('waits')))


@case
def a_replica_that_is_away_at_the_end_of_its_sync_starts_again(lab):
    with lab.failing_disk(REMOVALS_HANG='hangs'):
        pair_that_needs_a_sync(lab, megabytes=1)
    os.symlink('base/moving', 'hangs'), lab.serve('a', '--db', 'a/x.db'), eventually(lambda: os.path.exists('hangs.seen'))
    with lab.hanging_thread('b', None):
        os.rename('b', 'away'), time.sleep(1.3), os.rename('away', 'b')  # longer than the apply thread's idle wait
    os.remove('hangs'), eventually(lambda: 'starts again' in open('b.log').read())
    run('a/x.db', 'INSERT INTO t VALUES(3)'), shows('b/x.db', 1, 2, 3)


def comes_and_goes(folder):
    for _ in range(300):
        os.rename(folder, 'away'), time.sleep(0.002), os.rename('away', folder), time.sleep(0.002)


@case
def an_open_as_its_directory_arrives_erases_no_fence(lab):
    create('a/x.db', 1), lab.cluster(), lab.must('fence', 'a'), lab.connect(':memory:'), lab.stop('a')
    (mover := multiprocessing.Process(target=comes_and_goes, args=('a',))).start()
    while mover.is_alive():
        with contextlib.suppress(sqlite3.Error):
            sqlite3.connect(f'file:{lab.folder}/a/x.db?mode=rw', uri=True).close()
    assert is_read_only('a/x.db')


@case
def a_daemon_does_not_run_without_the_settings_that_come_during_its_start(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('b'), lab.set('b', apply_delay='1h')
    os.rename('b/.group-tanist/tanist.toml', 'late'), os.symlink('0 wait:*/identity', 'waits')
    with lab.failing_disk(CALL_FAILS='waits'):
        started = beside(lab.refusal, '--db', 'b/', '--listen', lab.endpoint('b'))
        eventually(lambda: os.path.islink('waits.seen'))
    os.rename('late', 'b/.group-tanist/tanist.toml'), os.remove('waits')
    assert 'has come during this start' in started.result()


@case
def a_replica_without_its_control_file_remembers_an_outside_write(lab):
    os.mkdir('b'), create('a/x.db', 1, 2, megabytes=3), lab.must('init', 'a/x.db'), lab.serve('b', '--db', 'b/x.db')
    lab.add('a/x.db', 'b'), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1, 2)
    time.sleep(1.5)  # the replica settles; without that, the case passes for another reason
    run('a/x.db', 'INSERT INTO t VALUES(3)'), shows('b/x.db', 1, 2, 3), time.sleep(0.1)
    with open('b/x.db', 'r+b') as file:
        file.seek(4096 * 400 + 100), file.write(b'X' * 100)
    os.remove('b/x.db-tanist/control'), eventually(lambda: 'connected' in open('b.log').read().partition('starts again')[2])
    run('a/x.db', 'INSERT INTO t VALUES(4)'), shows('b/x.db', 1, 2, 3, 4)
    assert digest('a/x.db') == digest('b/x.db')


@case
def a_start_that_waits_for_room_survives_an_edit_of_its_settings(lab):
    lab.small_disk('b'), create('a/x.db', 1), lab.cluster(), lab.stop('b'), os.remove('b/.group-tanist/control')
    with full_disk('b'):
        lab.nodes['b'] = lab.spawn_on('b', [lab.build + '/tanistd', '--db', 'b/', '--listen', lab.endpoint('b')], 'b.log')
        eventually(lambda: 'cannot begin yet' in open('b.log').read()), lab.set('b', log_bytes_max='64MiB')
    run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2)


@case
def the_second_look_of_an_open_keeps_its_reason(lab):
    if os.geteuid() != 0:
        raise Skipped('it must give files away')
    os.chmod('.', 0o755), os.makedirs('u/e.db-tanist'), os.chown('u', 1234, 1234), os.chown('u/e.db-tanist', 1234, 1234)
    assert 'belongs to root' in why_not_opened(lab, 'u/e.db')


@case
def a_delayed_replica_that_is_away_during_its_start_takes_no_log_for_removed(lab):
    os.mkdir('b'), create('a/x.db', 1), lab.must('init', 'a/x.db'), lab.serve('b', '--db', 'b/x.db'), lab.add('a/x.db', 'b')
    lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1), insert(lab.connect('a/x.db'), 2), shows('b/x.db', 1, 2), lab.stop('a'), lab.stop('b')
    with lab.failing_disk(CALL_FAILS='waits'):
        os.symlink('1 wait:*/b/x.db-shm', 'waits')
        said = beside(lab.refusal, '--db', 'b/x.db', '--listen', lab.endpoint('b'), '--apply-delay', '1h')
        eventually(lambda: os.path.lexists('waits.seen')), os.rename('b', 'away'), os.remove('waits')
    assert 'is away' in said.result() and 'was removed' not in said.result(), said.result()
