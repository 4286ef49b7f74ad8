"""One database of a group is slow, damaged or huge, and the others go on."""
import shutil

from groups import *
from long_cases import logged, narrow_group


@case
def a_missing_directory_holds_no_other_deletion_back(lab):
    os.mkdir('a/eu'), create('a/y.db'), [create(f'a/eu/{number}.db') for number in range(20)]
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    os.rename('a/eu', 'away'), eventually(lambda: lab.databases('a')['with_problem']), os.remove('a/y.db')
    eventually(lambda: not os.path.exists('b/y.db'))
    assert len(glob.glob('b/eu/*.db')) == 20


def problem_of(lab, name, node='a'):
    return ''.join(one['problem'] for one in lab.databases(node)['problems'] if one['name'] == name)


@contextlib.contextmanager
def locked_in_its_transfer(lab, path):
    before = logged(lab, 'a')
    create('large', megabytes=30, journal='delete'), os.rename('large', path), eventually(lambda: logged(lab, 'a') > before)
    with stock(path) as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1); BEGIN; INSERT INTO t VALUES(2)')
        yield


@case
def a_deletion_that_waits_for_a_locked_new_file_says_so(lab):
    narrow_group(lab)
    with locked_in_its_transfer(lab, 'a/x.db'):
        os.remove('a/s.db'), eventually(lambda: 'x.db may be its copy' in problem_of(lab, 's.db'))
    os.remove('a/x.db'), become_equal('a', 'b'), eventually(lambda: not lab.databases('a')['with_problem'])


@case
def a_deletion_does_not_wait_for_files_that_come_later(lab):
    narrow_group(lab)
    with locked_in_its_transfer(lab, 'a/x.db'):
        os.remove('a/s.db'), eventually(lambda: problem_of(lab, 's.db')), create('later', megabytes=100), os.rename('later', 'a/later.db')
        eventually(lambda: lab.databases('a')['pending'] == 3)
    os.remove('a/x.db'), eventually(lambda: not os.path.exists('b/s.db'))
    assert not os.path.exists('b/later.db')


@case
def a_deletion_waits_for_its_copy_although_that_is_renamed(lab):
    narrow_group(lab), create('large', megabytes=10), os.rename('large', 'a/t.db'), eventually(lambda: logged(lab, 'a')), os.remove('a/s.db')
    eventually(lambda: logged(lab, 'a') > 4), os.rename('a/t.db', 'a/u.db'), eventually(lambda: not os.path.exists('b/s.db'))
    assert 'found name=u.db' in open('a.log').read().split('removed name=s.db')[0]


@case
def a_waiting_commit_of_several_steps_passes_many_large_files(lab):
    narrow_group(lab, rate=8e6), os.mkdir('new'), [create(f'new/{number}.db', megabytes=8) for number in range(40)]
    [os.rename(f'new/{number}.db', f'a/{number}.db') for number in range(40)], eventually(lambda: logged(lab, 'a') > 2)
    lab.waiting('a/s.db').execute('INSERT INTO ballast VALUES(randomblob(3000000))')
    assert logged(lab, 'a') < 30


@case
def an_asynchronous_commit_of_several_steps_passes_many_large_files(lab):
    narrow_group(lab, rate=1e9), os.mkdir('new'), [create(f'new/{number}.db', megabytes=8) for number in range(40)]
    [os.rename(f'new/{number}.db', f'a/{number}.db') for number in range(40)], eventually(lambda: logged(lab, 'a') > 2)
    run('a/s.db', 'BEGIN; INSERT INTO ballast VALUES(randomblob(1200000)); INSERT INTO t VALUES(1); COMMIT'), shows('b/s.db', 1)
    assert glob.glob('b/*.db') == ['b/s.db']


@case
def a_file_that_does_not_fit_twice_leaves_the_disk_to_the_others(lab):
    lab.small_disk('a'), create('a/s.db'), lab.cluster(), create('a/large', 7, megabytes=45), os.rename('a/large', 'a/x.db')
    eventually(lambda: 'replicating x.db needs' in problem_of(lab, 'x.db')), insert(lab.waiting('a/s.db'), 1)
    assert shutil.disk_usage('a').free > 20e6
    resize('a', '300m'), shows('b/x.db', 7)


def resize(node, size):
    subprocess.run(['mount', '-o', f'remount,size={size}', node], check=True)


def leave_free(node, megabytes):
    resize(node, shutil.disk_usage(node).used + (megabytes << 20))


@case
def a_rewritten_file_that_does_not_fit_leaves_the_disk_to_the_others(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/s.db'), create('a/x.db', megabytes=40), lab.cluster(), create('a/new', 7, megabytes=40)
    leave_free('a', 5), os.rename('a/new', 'a/x.db'), eventually(lambda: 'replicating x.db needs' in problem_of(lab, 'x.db'))
    insert(lab.waiting('a/s.db'), 1)
    assert logged(lab, 'a') == 0 and 'replicating x.db needs' in str(lab.tanist('switchover', 'a', '--to', 'b'))
    resize('a', '400m'), shows('b/x.db', 7)


@case
def the_pack_erases_a_deleted_database_only_when_it_has_room(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/s.db'), create('a/x.db', megabytes=40), lab.cluster(), lab.kill('b')
    os.rename('a/x.db', 'a/away'), leave_free('a', 25), eventually(lambda: lab.databases('a')['removed'])
    for value in range(50):
        run('a/s.db', f'INSERT INTO t VALUES({value})'), lab.must('backup', 'a', f'copy-{value}')
    assert shutil.disk_usage('a').free > 5e6
    with stock('a/.group', 'ro') as pack:
        resize('a', '400m'), eventually(lambda: pack.execute('SELECT count(*) FROM pages').fetchall() < [(10,)])


@case
def a_pack_with_little_room_reuses_the_pages_of_deleted_databases(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/s.db'), lab.cluster(), insert(lab.waiting('a/s.db'), 1)
    for number in range(12):
        leave_free('a', 30), run(path := f'a/{number}.db', 'CREATE TABLE t(v); INSERT INTO t VALUES(randomblob(900000))')
        eventually(lambda: values(f'b/{number}.db')), os.remove(path), eventually(lambda: not os.path.exists(f'b/{number}.db'))
    with stock('a/.group', 'ro') as pack:
        assert pack.execute('SELECT page_count * page_size FROM pragma_page_count, pragma_page_size').fetchone() < (6e6,)


@case
def a_file_without_room_is_logged_once_although_its_figure_changes(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/s.db'), lab.cluster(), create('a/new', megabytes=40), leave_free('a', 30)
    os.rename('a/new', 'a/x.db'), (said := eventually(lambda: problem_of(lab, 'x.db')))
    run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(1000000))'), eventually(lambda: problem_of(lab, 'x.db') != said)
    assert open('a.log').read().count('replicating x.db needs') == 1


@case
def a_short_commit_to_a_large_file_needs_little_room(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/x.db', megabytes=40), lab.cluster(), lab.stop('a'), leave_free('a', 35)
    run('a/x.db', 'UPDATE ballast SET b = randomblob(1000000) WHERE rowid < 4; INSERT INTO t VALUES(7)'), lab.start('a'), shows('b/x.db', 7)


@case
def a_file_without_room_goes_on_when_its_change_has_become_small(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/x.db', megabytes=40), shutil.copy('a/x.db', 'a/good'), lab.cluster()
    run('a/good', 'UPDATE ballast SET b = randomblob(1000000) WHERE rowid < 4; INSERT INTO t VALUES(7)'), create('a/new', megabytes=40)
    leave_free('a', 5), os.rename('a/new', 'a/x.db'), eventually(lambda: 'needs' in problem_of(lab, 'x.db'))
    os.rename('a/good', 'a/x.db'), leave_free('a', 60), shows('b/x.db', 7)


@case
def a_file_that_has_got_its_room_holds_a_deletion_back_again(lab):
    lab.small_disk('a'), resize('a', '300m'), narrow_group(lab, rate=8e6), create('a/large', megabytes=40), leave_free('a', 30)
    os.rename('a/large', 'a/x.db'), eventually(lambda: 'needs' in problem_of(lab, 'x.db')), resize('a', '400m')
    eventually(lambda: logged(lab, 'a') > 3), os.remove('a/s.db'), eventually(lambda: not os.path.exists('b/s.db'))
    assert 'found name=x.db' in open('a.log').read().split('removed name=s.db')[0]


@case
def a_file_without_room_holds_no_deletion_back(lab):
    lab.small_disk('a'), resize('a', '300m'), narrow_group(lab, rate=8e6), create('a/large', megabytes=40), os.rename('a/large', 'a/x.db')
    eventually(lambda: logged(lab, 'a') > 10), leave_free('a', 30), eventually(lambda: 'needs' in problem_of(lab, 'x.db'))
    os.remove('a/s.db'), eventually(lambda: not os.path.exists('b/s.db'))


@case
def a_file_that_lacks_the_room_to_catch_up_is_not_saved_at_each_try(lab):
    lab.small_disk('a'), resize('a', '400m'), create('a/x.db', megabytes=5), lab.cluster(ack='durable:1')
    lab.program('a/x.db', 'PRAGMA wal_autocheckpoint=0; INSERT INTO t VALUES(1); INSERT INTO ballast VALUES(randomblob(30e6))')
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove('a/x.db-wal'), os.remove('a/x.db-shm')
    leave_free('a', 62), lab.start('a'), eventually(lambda: 'make room' in problem_of(lab, 'x.db'))
    assert not lab.saved('a')
    resize('a', '400m'), shows('a/x.db', 1)


@case
def an_init_without_room_names_the_file_and_leaves_nothing(lab):
    lab.small_disk('a'), create('a/x.db', megabytes=50)
    assert 'replicating x.db needs' in str(lab.tanist('init', 'a')) and not glob.glob('a/.group-new*')


@case
def a_disk_that_reports_no_size_takes_a_large_file(lab):
    lab.mount('a', '-t', 'tmpfs', '-o', 'size=0,mode=700', 'tmpfs'), create('a/x.db', 1, megabytes=3), lab.cluster(), shows('b/x.db', 1)


@case
def a_commit_that_does_not_fit_into_a_replicas_file_leaves_the_disk_to_the_others(lab):
    lab.small_disk('b'), resize('b', '400m'), create('a/s.db'), create('a/x.db'), lab.cluster()
    with lab.write_lock('b/x.db'):
        lab.waiting('a/x.db').executescript('BEGIN; INSERT INTO ballast VALUES(randomblob(30e6)); INSERT INTO t VALUES(7); COMMIT')
        insert(lab.waiting('a/s.db', 'applied:1'), 1), leave_free('b', 20)
    eventually(lambda: 'x.db needs' in problem_of(lab, 'x.db', 'b'))
    assert os.path.getsize('b/x.db-wal') < 1e6
    resize('b', '400m'), shows('b/x.db', 7)


def waits_for_room_on_replica(lab, script):
    with lab.write_lock('b/x.db'):
        lab.waiting('a/x.db').executescript(script), insert(lab.waiting('a/s.db', 'applied:1'), 1), leave_free('b', 15)
    eventually(lambda: 'x.db needs' in problem_of(lab, 'x.db', 'b'))


@case
def a_commit_that_shrinks_a_replicas_file_needs_room_for_its_frames(lab):
    lab.small_disk('b'), resize('b', '600m'), create('a/s.db'), create('a/x.db', megabytes=70), lab.cluster(), become_equal('a', 'b')
    waits_for_room_on_replica(lab, 'PRAGMA secure_delete=OFF; DELETE FROM ballast WHERE rowid <= 40; VACUUM')


@case
def a_commit_behind_a_readers_frames_needs_room_for_its_own(lab):
    lab.small_disk('b'), resize('b', '600m'), create('a/s.db'), create('a/x.db', megabytes=30), lab.cluster(), become_equal('a', 'b')
    with stock('b/x.db') as reader:
        reader.executescript('BEGIN; SELECT * FROM t')
        lab.waiting('a/x.db', 'applied:1').execute(rewrite := 'UPDATE ballast SET b = randomblob(1000000)')
        waits_for_room_on_replica(lab, rewrite)


def change_page_size(path):
    run(path, 'PRAGMA journal_mode=DELETE; PRAGMA page_size=8192; VACUUM; PRAGMA journal_mode=WAL; INSERT INTO t VALUES(2)')


@case
def a_replica_keeps_its_file_until_the_one_with_another_page_size_is_complete(lab):
    lab.small_disk('b'), resize('b', '400m'), create('a/s.db'), create('a/x.db', 1, megabytes=20), lab.cluster(), shows('b/x.db', 1)
    with stock('b/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), change_page_size('a/x.db')
        insert(lab.waiting('a/x.db'), 3), insert(lab.waiting('a/s.db', 'applied:1'), 1), leave_free('b', 10)
    eventually(lambda: 'x.db needs' in problem_of(lab, 'x.db', 'b'))
    assert values('b/x.db') == [1]
    resize('b', '400m'), shows('b/x.db', 1, 2, 3)


@case
def a_replica_names_a_file_with_another_page_size_whose_readers_keep_the_former_one(lab):
    create('a/x.db', 1), lab.cluster(), shows('b/x.db', 1)
    with stock('b/x.db') as reader:
        reader.execute('SELECT v FROM t').fetchall(), change_page_size('a/x.db')
        eventually(lambda: 'x.db is a new file' in (lab.must('status', 'b')['notice'] or ''))


@case
def a_file_in_the_place_of_a_directory_stops_no_verify_of_another_database(lab):
    os.mkdir('a/eu'), create('a/s.db'), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.cluster()
    shutil.rmtree('a/eu'), pathlib.Path('a/eu').touch(), lab.must('verify', 'a/s.db')


@case
def a_file_that_runs_out_of_room_halfway_goes_on_from_there(lab):
    lab.small_disk('a'), resize('a', '300m'), narrow_group(lab, rate=8e6), create('a/large', 7, megabytes=40), os.rename('a/large', 'a/x.db')
    eventually(lambda: logged(lab, 'a') > 20), leave_free('a', 20)
    eventually(lambda: 'replicating x.db needs' in problem_of(lab, 'x.db')), resize('a', '300m'), shows('b/x.db', 7)
    assert os.path.getsize('a/.group') < 50e6 and logged(lab, 'a') < 50


@case
def a_backup_leaves_the_unused_end_of_a_preallocated_file_out(lab):
    create('a/x.db', 1), os.truncate('a/x.db', 100 << 20), lab.cluster()
    insert(lab.waiting('a/x.db'), 2), lab.must('backup', 'a/x.db', 'copy')
    assert values('copy') == [1, 2] and os.path.getsize('copy') < 1e5


@case
def an_open_encrypted_file_spoils_no_backup_of_the_others(lab):
    create('a/s.db', 1), create('a/x.db'), lab.program('a/x.db', 'INSERT INTO t VALUES(1)')
    with open('a/x.db', 'r+b') as file:
        file.write(os.urandom(16))  # SQLCipher has its salt there
    lab.cluster(), eventually(lambda: 'encrypted' in problem_of(lab, 'x.db')), lab.must('backup', 'b', 'copy')
    assert values('copy/s.db') == [1]


@contextlib.contextmanager
def immutable(path):
    if subprocess.run(['chattr', '+i', path]).returncode != 0:
        raise Skipped('it must make a file immutable')
    try:
        yield
    finally:
        subprocess.run(['chattr', '-i', path], check=True)


@case
def a_file_that_a_replica_cannot_overwrite_is_saved_once_at_most(lab):
    create('a/x.db', 1), lab.cluster(), os.chmod('b/x.db', 0o640)
    with immutable('b/x.db'):
        create('new', 2), os.rename('new', 'a/x.db'), eventually(lambda: problem_of(lab, 'x.db', 'b'))
    shows('b/x.db', 2)
    assert removed('b') == [[1]] and os.stat('b/x.db').st_mode & 0o777 == 0o600


@case
def a_fence_passes_over_an_immutable_file_and_a_name_without_room_for_a_wal(lab):
    create('a/s.db'), create('a/x.db'), lab.cluster(), create('new', journal='delete'), os.rename('new', 'a/' + 'n' * 252 + '.db')
    with immutable('a/x.db'):
        lab.must('fence', 'a')
        assert is_read_only('a/s.db') and 'may still write' not in lab.problems('a')


@case
def a_fence_does_not_pass_over_an_immutable_file_that_is_open(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        insert(db, 1), shows('b/x.db', 1)
        with immutable('a/x.db'):
            lab.tanist('fence', 'a')
            assert 'may still write' in lab.problems('a') or failure(db, 'INSERT INTO t VALUES(2)')


def pauses_in_sync_of(lab, name):
    """New daemons hang in each sync of that file while the link `hang` exists."""
    os.symlink(name, 'hang')
    return lab.failing_disk(SYNCS_HANG='hang')


def hang_in_save(lab):
    """y.db is renamed while it is open, so z.db lacks the last commit."""
    create('a/x.db'), create('a/y.db', 1, megabytes=6)
    with pauses_in_sync_of(lab, 'z.db-tanist-new'):
        lab.cluster()
    insert(db := lab.waiting('a/y.db'), 3), os.rename('a/y.db', 'a/z.db'), db.close(), eventually(lambda: os.path.exists('hang.seen'))


@case
def commits_go_on_while_a_large_damaged_database_is_saved(lab):
    hang_in_save(lab), insert(lab.waiting('a/x.db'), 2), shows('b/z.db', 1, 3)
    os.remove('hang'), shows('b/z.db', 1)
    assert lab.saved('a') == [[1, 3]]


@case
def a_damaged_database_that_cannot_be_saved_does_not_fill_the_disk(lab):
    lab.small_disk('a'), create('a/x.db'), create('a/y.db', 1, megabytes=16), lab.cluster('ab', '--log-bytes-max', '4MiB')
    insert(db := lab.waiting('a/y.db'), 3), pathlib.Path('a/filler').write_bytes(bytes(shutil.disk_usage('a').free - (12 << 20)))
    os.rename('a/y.db', 'a/z.db'), db.close(), eventually(lambda: 'saving them needs' in problem_of(lab, 'z.db'))
    insert(lab.waiting('a/x.db'), 2), run('a/z.db', 'INSERT INTO t VALUES(4)')  # its close hides the loss
    os.remove('a/filler'), shows('b/z.db', 1, 4)
    assert lab.saved('a') == [[1, 3]]


@case
def the_commit_after_lost_commits_is_no_second_loss(lab):
    hang_in_save(lab), os.remove('hang'), shows('b/z.db', 1), insert(lab.waiting('a/z.db'), 4)
    assert lab.saved('a') == [[1, 3]]


@case
def the_lost_commits_of_a_deleted_database_wait_for_no_save(lab):
    hang_in_save(lab), insert(lab.waiting('a/x.db'), 2), lab.kill('a'), os.remove('hang'), os.remove('a/z.db')
    lab.start('a'), eventually(lambda: removed('b') == [[1, 3]]), lab.kill('a'), lab.start('a')
    eventually(lambda: not os.path.exists('a/.group-tanist/unsaved'))


@case
def lost_commits_are_saved_after_a_restart(lab):
    hang_in_save(lab), insert(lab.waiting('a/x.db'), 2), lab.kill('a'), os.remove('hang')
    run('a/z.db', 'INSERT INTO t VALUES(4)')  # its close hides the loss
    lab.start('a'), shows('b/z.db', 1, 4)
    assert lab.saved('a') == [[1, 3]]


@case
def lost_commits_are_saved_although_their_file_waits_behind_many_large_ones(lab):
    create('a/y.db', 1, megabytes=3), narrow_group(lab, rate=8e6), insert(db := lab.waiting('a/y.db'), 3)
    os.mkdir('new'), [create(f'new/{number}.db', megabytes=3) for number in range(40)]
    [os.rename(f'new/{number}.db', f'a/{number}.db') for number in range(40)], eventually(lambda: logged(lab, 'a') > 8)
    os.rename('a/y.db', 'a/z.db'), db.close(), eventually(lambda: logged(lab, 'a') > 16)
    run('a/z.db', 'INSERT INTO t VALUES(4)')  # its close hides the loss
    eventually(lambda: values('b/z.db') == [1, 4], '120 MB have crossed the narrow link', 3 * PATIENCE)
    assert lab.saved('a') == [[1, 3]]


@case
def commits_go_on_if_a_damaged_database_is_renamed_during_its_save(lab):
    hang_in_save(lab), os.rename('a/z.db', 'a/w.db'), eventually(lambda: lab.databases('a')['renamed'] == 2)
    insert(lab.waiting('a/x.db'), 2), os.remove('hang'), shows('b/w.db', 1)
    assert [1, 3] in lab.saved('a')


@case
def a_large_file_that_is_no_database_gives_a_replica_no_endless_work(lab):
    create('a/x.db'), lab.cluster(), lab.stop('b'), pathlib.Path('b/junk.db').write_bytes(os.urandom(6 << 20)), lab.start('b')
    insert(lab.waiting('a/x.db', 'applied:1'), 1), eventually(lambda: lab.databases('b')['pending'] == 0)


def hang_on_large_file(lab):
    """The replica's thread for long work hangs in the sync of the deleted y.db."""
    create('a/x.db'), create('a/y.db', megabytes=6)
    with pauses_in_sync_of(lab, 'b/y.db'):
        lab.cluster()
    os.remove('a/y.db'), eventually(lambda: os.path.exists('hang.seen'))


@case
def a_replica_applies_commits_while_it_sets_a_large_database_aside(lab):
    hang_on_large_file(lab), insert(lab.waiting('a/x.db', 'applied:1'), 1)
    os.remove('hang'), become_equal('a', 'b')


@case
def a_replica_applies_a_large_commit_beside_long_work_on_another_file(lab):
    hang_on_large_file(lab), lab.waiting('a/x.db', 'applied:1').execute('INSERT INTO ballast VALUES(randomblob(6000000))')
    os.remove('hang'), become_equal('a', 'b')


def services_keep_removed(lab, time):
    create('a/x.db'), lab.must('init', 'a'), lab.add('a', 'b')
    for node in 'ba':
        pathlib.Path(node + '.toml').write_text(f'[group]\npath = "{lab.folder}/{node}"\nkeep_removed = "{time}"')
        lab.serve(node, '--config', node + '.toml')
    lab.streams('a')


def expired_copy(node, name):
    os.makedirs(folder := node + '/.group-tanist/removed', exist_ok=True)
    return pathlib.Path(f'{folder}/{1:019}-{name}')


@case
def commits_go_on_while_both_nodes_delete_an_expired_copy(lab):
    os.symlink('*1-y.db', 'hang')
    with lab.failing_disk(REMOVALS_HANG='hang'):
        services_keep_removed(lab, '1s')
    for node in 'ab':
        (copy := expired_copy(node, 'y.db')).touch(), eventually(lambda: os.path.exists('hang.seen'))
        insert(lab.waiting('a/x.db', 'applied:1'), 1)
        os.remove('hang'), eventually(lambda: not copy.exists()), os.remove('hang.seen'), os.symlink('*1-y.db', 'hang')


@case
def an_expired_copy_that_cannot_be_deleted_is_named_and_keeps_no_other(lab):
    services_keep_removed(lab, '1s'), os.makedirs('obstacle/full')
    os.rename('obstacle', obstacle := expired_copy('b', 'y.db')), (other := expired_copy('b', 'z.db')).touch()
    eventually(lambda: not other.exists() and '1-y.db' in (lab.must('status', 'b')['notice'] or ''))
    os.rename(obstacle, 'away'), eventually(lambda: not lab.must('status', 'b')['notice'])


@case
def an_engine_without_the_settings_of_its_service_deletes_no_copy(lab):
    services_keep_removed(lab, '36500d'), lab.kill('a'), (copy := expired_copy('a', 'y.db')).touch()
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'):
        lab.program('a/x.db', 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)
    eventually(lambda: not os.path.exists('b/x.db-wal')), lab.serve('a', '--config', 'a.toml')
    assert copy.exists()


@case
def a_service_without_keep_removed_keeps_copies_as_long_as_the_last_one(lab):
    services_keep_removed(lab, '36500d'), lab.kill('b'), (copy := expired_copy('b', 'y.db')).touch()
    lab.start('b')
    assert '36500d' in open('b/.group-tanist/service').read()
    lab.kill('b'), lab.set('b', keep_removed='1h'), lab.start('b'), eventually(lambda: not copy.exists())


@case
def only_saved_copies_expire(lab):
    services_keep_removed(lab, '1s'), (copy := expired_copy('b', 'z.db'))
    [(copy.parent / name).touch() for name in ('2027-01-05-x.db', 'notes', 'x.db')], copy.touch(), eventually(lambda: not copy.exists())
    assert len(os.listdir(copy.parent)) == 3


def hang_in_write_back(lab, then):
    """A reader of b/y.db ends, and leaves a long WAL. `then` gets the writer of a/y.db."""
    create('a/x.db'), create('a/y.db')
    with lab.failing_disk(WRITES_HANG='hang'):
        lab.cluster()
    with stock('b/y.db', 'ro') as reader:
        reader.executescript('BEGIN; SELECT * FROM t')
        (db := lab.waiting('a/y.db', 'applied:1')).executescript('INSERT INTO ballast VALUES(randomblob(1000000));' * 6)
        os.symlink('b/y.db', 'hang')
    then(db), eventually(lambda: os.path.exists('hang.seen')), insert(lab.waiting('a/x.db', 'applied:1'), 1)
    os.remove('hang'), eventually(lambda: not os.path.exists('b/y.db-wal')), become_equal('a', 'b')


@case
def a_replica_applies_commits_while_it_writes_the_long_wal_of_an_idle_file_back(lab):
    hang_in_write_back(lab, lambda db: None)


@case
def a_replica_applies_commits_while_it_writes_the_long_wal_of_a_busy_file_back(lab):
    hang_in_write_back(lab, lambda db: insert(lab.waiting('a/y.db'), 1))


@case
def a_replica_applies_commits_while_it_writes_the_long_wal_of_a_renamed_file_back(lab):
    hang_in_write_back(lab, lambda db: (db.close(), os.rename('a/y.db', 'a/z.db')))


@case
def a_replica_applies_commits_while_it_writes_the_long_wal_of_a_deleted_file_back(lab):
    hang_in_write_back(lab, lambda db: (db.close(), os.remove('a/y.db')))


def hang_in_catch_up(lab):
    """A reader's lock leaves the large b/y.db behind at the promotion."""
    create('a/x.db'), create('a/y.db', megabytes=6)
    with lab.failing_disk(WRITES_HANG='hang'):
        lab.cluster()
    with stock('b/y.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), insert(lab.waiting('a/y.db'), 1)
        lab.fail_over(), insert(lab.connect('b/x.db'), 1), lab.start('a'), shows('a/x.db', 1), os.symlink('b/y.db', 'hang')
    eventually(lambda: os.path.exists('hang.seen'))


@case
def commits_go_on_while_a_large_file_catches_up_after_a_promotion(lab):
    hang_in_catch_up(lab), insert(lab.waiting('b/x.db'), 2)
    assert failure(lab.connect('b/y.db').execute('PRAGMA busy_timeout=0'), 'DELETE FROM t')
    os.remove('hang'), insert(lab.waiting('b/y.db'), 2), shows('a/y.db', 1, 2)


@case
def a_file_that_is_renamed_while_it_catches_up_loses_no_commit(lab):
    hang_in_catch_up(lab), os.rename('b/y.db', 'b/z.db'), shows('a/z.db', 1)
    insert(lab.waiting('b/z.db'), 2), shows('a/z.db', 1, 2), become_equal('b', 'a')
    assert not os.path.exists('b/y.db')


@case
def a_fence_does_not_wait_for_a_file_that_a_promotion_has_left_behind(lab):
    hang_in_catch_up(lab), lab.must('fence', 'b')
    assert is_read_only('b/x.db') and 'takes no writes yet' in lab.databases('b/y.db')['asked']['problem']


@case
def a_backup_of_a_file_that_a_promotion_has_left_behind_says_so(lab):
    create('a/x.db'), lab.cluster()
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 1), lab.fail_over()
        assert 'may be old' in lab.must('backup', 'b/x.db', 'copy')['warning'] and values('copy') == []


@case
def an_encrypted_file_with_a_plain_header_spoils_no_backup_of_the_others(lab):
    create('a/y.db', 1), create('x.db', 1), (plain := pathlib.Path('x.db').read_bytes())
    pathlib.Path('a/x.db').write_bytes(plain[:32] + bytes(byte ^ 0x5a for byte in plain[32:]))
    lab.cluster(), eventually(lambda: 'encrypted' in problem_of(lab, 'x.db')), lab.must('backup', 'b', 'copy')
