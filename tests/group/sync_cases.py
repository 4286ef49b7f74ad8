"""The file of a single database's replica changes in the middle of a sync, or of a comparison."""
import shutil
import signal

from groups import *

A, B = 'a/x.db', 'b/x.db'


def start(lab, node, *options):
    os.makedirs(node, exist_ok=True), lab.serve(node, '--db', node + '/x.db', *options)


def set_up(lab):
    lab.must('init', A), start(lab, 'b'), lab.add(A, 'b'), start(lab, 'a'), become_equal('a', 'b')


def create_with_backup(megabytes):
    create(A, 1, megabytes=megabytes), shutil.copy(A, 'backup'), run(A, 'INSERT INTO t VALUES(2)')


def disturb_first_sync(lab, disturb):
    create_with_backup(1), os.mkdir('b'), shutil.copy(A, B), lab.must('init', A), os.symlink('pages', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop'):
        start(lab, 'b', '--replace')
    lab.add(A, 'b'), start(lab, 'a'), os.waitpid(lab.nodes['b'].pid, os.WUNTRACED)
    disturb(), os.remove('stop'), lab.nodes['b'].send_signal(signal.SIGCONT)
    shows(B, 1, 2)


@case
def a_sync_begins_again_if_a_program_commits_to_its_seed(lab):
    disturb_first_sync(lab, lambda: run(B, 'DELETE FROM t'))


@case
def a_sync_begins_again_if_a_backup_is_copied_over_its_seed(lab):
    disturb_first_sync(lab, lambda: shutil.copy('backup', B))


def stop_at_installed_file(lab):
    create_with_backup(0), lab.must('init', A), os.symlink(B, 'stop')
    with lab.failing_disk(RENAMES_STOP='stop'):
        start(lab, 'b')
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: ') T' in open(f'/proc/{lab.nodes["b"].pid}/stat').read())


def disturb_installed_file(lab, disturb):
    stop_at_installed_file(lab), disturb('backup', B), os.remove('stop'), lab.nodes['b'].send_signal(signal.SIGCONT)
    shows(B, 1, 2)


@case
def a_sync_begins_again_if_a_backup_is_moved_over_its_new_file(lab):
    disturb_installed_file(lab, os.rename)


@case
def a_sync_begins_again_if_a_backup_is_copied_over_its_new_file(lab):
    disturb_installed_file(lab, shutil.copy)


def with_mark_of_replica(path):
    with open(path, 'r+b') as file:
        file.seek(18), file.write(b'\3')
    return path


@case
def a_sync_begins_again_if_an_old_replica_is_moved_over_its_new_file(lab):
    disturb_installed_file(lab, lambda backup, path: os.rename(with_mark_of_replica(backup), path))


@case
def a_sync_begins_again_if_an_old_replica_is_copied_over_its_new_file(lab):
    disturb_installed_file(lab, lambda backup, path: shutil.copy(with_mark_of_replica(backup), path))


def disturb_install(lab, command, after='install', is_first=False):
    """Runs `command` in the replica's directory, when the sync has made the file `after`."""
    with lab.failing_disk(RENAMES_STOP='stop'):
        create_with_backup(0), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b')
    if not is_first:
        start(lab, 'a'), eventually(lambda: 'done at' in open('b.log').read()), lab.stop('a')
    run(A, 'INSERT INTO t VALUES(3)'), os.symlink('base/' + after, 'stop'), start(lab, 'a')
    os.waitpid(lab.nodes['b'].pid, os.WUNTRACED), subprocess.run(command, shell=True, cwd=B + '-tanist', check=True)
    os.remove('stop'), lab.nodes['b'].send_signal(signal.SIGCONT)


def follows_again(lab):
    shows(B, 1, 2, 3), run(A, 'INSERT INTO t VALUES(4)'), shows(B, 1, 2, 3, 4)
    eventually(lambda: not lab.problems(B) and any(path.is_file() for path in pathlib.Path(B + '-tanist/log').glob('*')))


@case
def an_install_ends_although_the_log_was_removed(lab):
    disturb_install(lab, 'rm -r log'), follows_again(lab)


@case
def an_install_ends_although_its_folder_was_removed(lab):
    disturb_install(lab, 'rm -r base', after='moving'), follows_again(lab)


@case
def an_install_that_has_failed_hides_no_removed_log(lab):
    disturb_install(lab, 'rm -r log base/pages', is_first=True), follows_again(lab)


@case
def an_install_without_its_plan_mixes_no_logs(lab):
    disturb_install(lab, 'rm base/install'), follows_again(lab), lab.stop('b'), start(lab, 'b')
    assert 'set aside' not in open('b.log').read()


@case
def an_install_takes_no_other_file_for_its_staged_pages(lab):
    disturb_install(lab, '(head -c 4096 base/pages; tail -c +4097 ../../backup) >old; mv old base/pages', is_first=True)
    follows_again(lab)


@case
def an_install_makes_no_database_of_truncated_pages(lab):
    disturb_install(lab, 'truncate -s 4096 base/pages', is_first=True), follows_again(lab)


@case
def an_install_updates_no_database_with_truncated_pages(lab):
    disturb_install(lab, 'truncate -s 4096 base/pages'), follows_again(lab)


def kill_at_old_replica(lab, put):
    """The old replica differs in one row, and not in page 1."""
    stop_at_installed_file(lab), lab.kill('b')
    pathlib.Path('old').write_bytes(pathlib.Path(B).read_bytes()[:4096] + pathlib.Path('backup').read_bytes()[4096:])
    put('old', B), start(lab, 'b'), shows(B, 1, 2)


@case
def a_killed_sync_is_not_finished_on_an_old_replica_that_was_moved_there(lab):
    kill_at_old_replica(lab, os.rename)


@case
def a_killed_sync_is_not_finished_on_an_old_replica_that_was_copied_there(lab):
    kill_at_old_replica(lab, shutil.copy2)


@case
def a_sync_is_finished_without_its_primary_after_a_power_cut_at_its_new_file(lab):
    lab.own_machine('b'), stop_at_installed_file(lab), lab.kill('a'), subprocess.run(['sync', 'b']), lab.cut_power('b')
    start(lab, 'b'), lab.fail_over(new=B), shows(B, 1, 2)


def fill_disk_with_install(lab):
    lab.small_disk('b'), create_with_backup(34), set_up(lab), lab.stop('a')
    run(A, 'UPDATE ballast SET b = randomblob(1000000)'), start(lab, 'a')
    eventually(lambda: os.path.exists(B + '-tanist/base/install') and lab.must('status', B)['problem'])


@case
def an_install_that_does_not_end_is_a_problem_of_the_primary(lab):
    fill_disk_with_install(lab), eventually(lambda: 'b.sock has not installed' in lab.problems(A))
    subprocess.run('mount -o remount,size=300m b'.split(), check=True)
    become_equal('a', 'b'), eventually(lambda: not lab.problems(A))


def remove_file_of_half_install(lab):
    fill_disk_with_install(lab)
    lab.stop('b'), subprocess.run(f'mount -o remount,size=300m b && rm -f {B} {B}-wal {B}-shm', shell=True, check=True)


@case
def a_sync_is_not_finished_on_a_backup(lab):
    remove_file_of_half_install(lab), shutil.copy('backup', B), start(lab, 'b'), become_equal('a', 'b')


@case
def a_sync_is_not_finished_on_a_removed_file(lab):
    remove_file_of_half_install(lab), start(lab, 'b'), become_equal('a', 'b')


@case
def a_replica_can_be_promoted_after_a_power_cut_and_a_second_start(lab):
    lab.own_machine('b'), create(A, 1), set_up(lab), insert(db := lab.waiting(A), 2), shows(B, 1, 2)
    eventually(lambda: os.path.getsize(B + '-wal') == 0), subprocess.run(['sync', '-f', 'b'])
    insert(db, 3), insert(db, 4), shows(B, 1, 2, 3, 4), subprocess.run(['sync', B + '-wal']), lab.kill('a')
    lab.cut_power('b'), start(lab, 'b'), lab.stop('b'), start(lab, 'b')
    lab.fail_over(new=B), shows(B, 1, 2, 3, 4)


@case
def a_held_replica_is_equal_although_the_primary_has_shrunk(lab):
    create(A, megabytes=1), run(A, 'PRAGMA auto_vacuum=full; VACUUM'), set_up(lab)
    insert(lab.waiting(A, 'applied:1'), 1), lab.must('hold', B), lab.waiting(A).execute('DROP TABLE ballast')
    assert lab.must('verify', A)['differing_pages'] == 0


@case
def a_replica_whose_file_was_replaced_a_moment_ago_is_not_promoted(lab):
    create_with_backup(0), set_up(lab), lab.kill('a'), os.rename('backup', B)
    assert 'error' in lab.tanist('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')


@case
def no_replica_gets_a_mixture_of_a_restored_file_and_the_former_wal(lab):
    create_with_backup(0), set_up(lab), insert(db := lab.waiting(A), 3), subprocess.run(['cp', 'backup', A])
    start(lab, 'c'), lab.add(A, 'c'), eventually(lambda: 'was replaced while' in open('a.log').read())
    assert values('c/x.db') is None and 'was replaced while' in lab.must('backup', A, 'out')['warning']
    db.close(), shows('c/x.db', 1)


@case
def a_file_that_was_moved_aside_and_then_deleted_takes_no_space(lab):
    create_with_backup(0), set_up(lab), insert(db := lab.waiting(A), 3), db.close()
    os.rename(A, 'a/old'), os.rename('backup', A), shows(B, 1), insert(db := lab.waiting(A), 4)
    os.rename(B, 'b/old'), shows(B, 1, 4), insert(db, 5), shows(B, 1, 4, 5), os.remove('a/old'), os.remove('b/old')
    eventually(lambda: '/old' not in str(lab.open_files('a') + lab.open_files('b')))


def reset(path):
    """Commits an empty database, in spite of the read-only mark."""
    subprocess.check_output(['sqlite3', path, f'.timeout {PATIENCE}000', '.tables', '.dbconfig reset_database on', 'VACUUM'])


@case
def a_replica_that_a_program_has_reset_syncs(lab):
    create(A, 1), set_up(lab), lab.stop('b'), start(lab, 'b')
    with stock(B) as reader:  # it allows no checkpoint, so only the WAL changes
        reader.executescript('BEGIN; SELECT * FROM t'), reset(B), shows(B, 1)


@case
def a_replica_that_a_program_has_reset_is_not_promoted(lab):
    create(A, 1), set_up(lab), lab.stop('b'), lab.kill('a'), start(lab, 'b')
    (reader := stock(B).thing).executescript('BEGIN; SELECT * FROM t'), reset(B)
    assert 'error' in lab.tanist('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    assert lab.must('status', B)['role'] == 'replica'


def truncate_after_killed_install(lab, is_first, name='pages', size=500_000):
    """The replica is killed when its intent says that the install has begun."""
    with lab.failing_disk(RENAMES_STOP='stop', SYNCS_STOP='next'):
        create(A, 1, 2, megabytes=1), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b')
    if not is_first:
        start(lab, 'a'), eventually(lambda: 'done at' in open('b.log').read()), lab.stop('a')
    run(A, 'INSERT INTO t VALUES(3); UPDATE ballast SET b = randomblob(1000000)'), os.symlink('base/install', 'stop'), start(lab, 'a')
    os.waitpid(pid := lab.nodes['b'].pid, os.WUNTRACED), os.symlink('intent', 'next'), os.kill(pid, signal.SIGCONT)
    os.waitpid(pid, os.WUNTRACED), lab.kill('b'), os.truncate(f'{B}-tanist/base/{name}', size), start(lab, 'b')
    follows_again(lab)
    assert digest(A) == digest(B)
    assert 'was truncated' in open('b.log').read()


@case
def a_killed_install_makes_no_database_of_truncated_pages(lab):
    truncate_after_killed_install(lab, is_first=True)


@case
def a_killed_install_updates_no_database_with_truncated_pages(lab):
    truncate_after_killed_install(lab, is_first=False)


@case
def a_killed_install_believes_no_truncated_list_of_its_pages(lab):
    truncate_after_killed_install(lab, is_first=False, name='have', size=16)


def force_promotion(lab):
    lab.must('promote', B, '--force', '--accept-loss', '--yes', '--assert-fenced', lab.endpoint('a'))


@case
def a_promoted_database_does_not_start_without_the_wal_of_confirmed_commits(lab):
    create(A, 1), set_up(lab), start(lab, 'c'), lab.add(A, 'c'), shows('c/x.db', 1)
    lab.program(B, 'BEGIN; SELECT * FROM t'), (reader := lab.processes[-1])
    insert(lab.waiting(A, 'durable:2'), 2), lab.kill('a'), force_promotion(lab), shows('c/x.db', 1, 2)
    lab.kill('b'), reader.kill(), reader.wait(), os.remove(B + '-wal'), os.remove(B + '-shm')
    assert 'lost commits' in lab.refusal('--db', B, '--listen', lab.endpoint('b'))


@case
def a_promotion_ends_an_interrupted_sync(lab):
    create(A, 1, megabytes=2), set_up(lab), lab.stop('b'), lab.stop('a')
    run(A, 'UPDATE ballast SET b = randomblob(1000000)'), os.symlink('pages', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop'):
        start(lab, 'b')
    start(lab, 'a'), eventually(lambda: os.path.exists('stop.seen')), lab.kill('a', 'b'), os.remove('stop'), start(lab, 'b')
    assert not lab.must('status', B).get('sync')
    force_promotion(lab)
    assert not os.path.exists(B + '-tanist/base/pages')


@case
def a_promoted_database_does_not_start_without_its_wal_after_a_power_cut(lab):
    lab.own_machine('b'), os.chmod('b', 0o700), create(A, 1), set_up(lab), start(lab, 'c'), lab.add(A, 'c'), shows('c/x.db', 1)
    lab.program(B, 'BEGIN; SELECT * FROM t'), insert(lab.waiting(A, 'durable:2'), 2), lab.kill('a'), force_promotion(lab)
    shows('c/x.db', 1, 2), eventually(lambda: len({lab.must('status', one)['position'] for one in (B, 'c/x.db')}) == 1)
    subprocess.run(['sync', '-f', 'b'], check=True), lab.cut_power('b')
    os.remove(B + '-wal'), os.remove(B + '-shm')
    with contextlib.suppress(AssertionError):
        start(lab, 'b')
    assert 'confirmed' in open('b.log').read() and values('c/x.db') == [1, 2]
