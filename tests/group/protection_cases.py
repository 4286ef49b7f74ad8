"""A hold, a delay and a key outlast a move, a lost directory and a restore."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start

SEALED = '--encrypt-at-rest', 'true'


def move_replica(lab):
    """Returns why its daemon refuses to start at the new place."""
    subprocess.run('cp -a b c && rm -r b', shell=True, check=True)
    return lab.refusal('--db', 'c/x.db', '--listen', lab.endpoint('b'))


def is_held(lab, path):
    return bool((lab.must('status', path)['late'] or {}).get('held'))


@case
def a_moved_replica_keeps_its_hold(lab):
    create(A, 1), set_up(lab), lab.must('hold', B), lab.waiting(A).execute('DELETE FROM t'), lab.stop('b')
    assert 'would lack its hold' in move_replica(lab)
    lab.must('init', '--keep', 'c/x.db'), lab.serve('b', '--db', 'c/x.db')
    assert is_held(lab, 'c/x.db') and values('c/x.db') == [1]


@case
def a_moved_replica_keeps_its_settings(lab):
    create(A, 1), set_up(lab), lab.stop('b'), pathlib.Path(B + '-tanist/tanist.toml').write_text('apply_delay = "1h"')
    assert 'would lack its settings' in move_replica(lab)
    shutil.rmtree('c/x.db-tanist'), lab.serve('b', '--db', 'c/x.db')


@case
def a_moved_replica_keeps_the_encryption_that_it_remembers(lab):
    create(A, 1), set_up(lab), lab.stop('b'), start(lab, 'b', *SEALED), lab.stop('b')
    assert 'would lack its settings' in move_replica(lab)


def hold_before_first_sync(lab, primary, replica, state, start_replica):
    lab.stop('b'), lab.must('members', 'remove', primary, 'b'), shutil.rmtree(state), lab.connect(A).execute('DELETE FROM t')
    start_replica(), lab.must('hold', replica), lab.add(primary, 'b'), eventually(lambda: 'holds this replica' in lab.problems(replica))
    assert values(B) == [1]
    lab.must('hold', replica, '--release'), shows(B)


@case
def a_hold_stops_the_first_sync_over_an_existing_file(lab):
    create(A, 1), set_up(lab), hold_before_first_sync(lab, A, B, B + '-tanist', lambda: start(lab, 'b'))


@case
def a_hold_stops_the_first_sync_over_the_existing_files_of_a_group(lab):
    create(A, 1), lab.cluster(), hold_before_first_sync(lab, 'a', 'b', 'b/.group-tanist', lambda: lab.start('b'))


@case
def the_status_of_a_stopped_replica_shows_the_hold_of_its_next_start(lab):
    create(A, 1), set_up(lab), lab.stop('b'), lab.must('hold', B)
    assert is_held(lab, B)
    start(lab, 'b'), lab.stop('b'), lab.must('hold', B, '--release')
    assert not is_held(lab, B)


def archive_options(lab):
    return '--archive', lab.folder + '/archive', '--archive-every', '20ms'


def restore_encrypted_primary(lab):
    """safe.key is the operator's copy of the lost node's key."""
    create(A, 1), lab.must('init', A), start(lab, 'a', *archive_options(lab), *SEALED), lab.wait_archived(A)
    shutil.copy(A + '-tanist/log.key', 'safe.key'), lab.stop('a'), shutil.rmtree('a'), os.mkdir('a')
    lab.must('restore', 'archive', A, '--key-file', 'safe.key')


def start_anew(lab, node, *options):
    lab.must('init', node + '/x.db'), start(lab, node, *archive_options(lab), *options)


def copy_without_attributes(path):
    os.makedirs(os.path.dirname(path), exist_ok=True), shutil.copyfile(A, 'copy'), os.rename('copy', path)


@case
def a_restored_primary_archives_with_a_new_key_only_if_that_is_named(lab):
    restore_encrypted_primary(lab), start_anew(lab, 'a', *SEALED), eventually(lambda: 'another key than' in lab.problems(A))
    lab.stop('a'), start(lab, 'a', *archive_options(lab), *SEALED, '--encrypt-at-rest-key', f'{lab.folder}/{A}-tanist/log.key')
    lab.wait_archived(A)


@case
def a_restored_primary_returns_to_the_saved_key(lab):
    restore_encrypted_primary(lab), start_anew(lab, 'a', *SEALED), eventually(lambda: 'another key than' in lab.problems(A)), lab.stop('a')
    os.rename(A + '-tanist/log', 'away'), shutil.copy('safe.key', A + '-tanist/log.key'), start(lab, 'a'), insert(lab.connect(A), 2)
    lab.wait_archived(A), lab.must('restore', 'archive', 'out.db', '--key-file', 'safe.key')
    assert values('out.db') == [1, 2]


@case
def a_history_of_another_user_keeps_no_database_from_its_archive(lab):
    if os.getuid() != 0:
        raise Skipped('it must act as another user')
    create(A), os.makedirs('archive/' + 'ab' * 16, 0o700), subprocess.run('chmod 755 . && chown nobody archive && chown -R nobody a', shell=True)
    lab.must('init', A), lab.daemon(A, *archive_options(lab)), eventually(lambda: glob.glob('archive/*/base/*'))


@case
def a_copy_at_the_path_of_a_lost_primary_makes_no_new_key_for_its_archive(lab):
    restore_encrypted_primary(lab), copy_without_attributes(A), start_anew(lab, 'a', *SEALED)
    eventually(lambda: 'another key than' in lab.problems(A))


@case
def a_restored_primary_goes_on_with_the_saved_key(lab):
    restore_encrypted_primary(lab), lab.must('init', A), shutil.copy('safe.key', A + '-tanist/log.key'), start_anew(lab, 'a', *SEALED)
    insert(lab.connect(A), 2), lab.wait_archived(A)


@case
def another_database_may_bring_its_own_key_to_an_archive(lab):
    restore_encrypted_primary(lab), os.mkdir('c'), create('c/x.db'), start_anew(lab, 'c', *SEALED), lab.wait_archived('c/x.db')


@case
def a_copy_of_a_restored_file_adds_no_plain_text_to_an_encrypted_archive(lab):
    restore_encrypted_primary(lab), copy_without_attributes('c/x.db'), start_anew(lab, 'c')
    eventually(lambda: 'would write plain text' in lab.problems('c/x.db'))
    assert len(glob.glob('archive/*/')) == 1


@case
def a_start_without_the_default_key_makes_no_other(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', *SEALED), lab.stop('a'), os.rename(A + '-tanist/log.key', 'safe.key')
    assert 'no key is here' in lab.refusal('--db', A) and not os.path.exists(A + '-tanist/log.key')
