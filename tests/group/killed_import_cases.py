"""A program is killed with a large WAL or journal. While the primary's daemon cleans up, the other databases commit."""
import shutil

from crowd_cases import frozen
from groups import *

LONG_COMMIT = 'INSERT INTO ballast VALUES(randomblob(6000000)); INSERT INTO t VALUES(1)'


def start_group(lab, megabytes=8, journal='wal', **hooks):
    """Without other hooks, no sync of big.db returns on the primary until the link `hang` is gone."""
    create('a/big.db', megabytes=megabytes, journal=journal), create('a/x.db')
    with lab.failing_disk(**hooks or {'SYNCS_HANG': 'hang'}):
        lab.cluster()
    os.symlink('a/big.db*', 'hang')


def killed(script=LONG_COMMIT, path='a/big.db'):
    subprocess.run([sys.executable, '-c', f"""if 1:
        import os, sqlite3
        (db := sqlite3.connect('{path}')).executescript('PRAGMA synchronous=OFF; PRAGMA wal_autocheckpoint=0; {script}')
        os._exit(0)"""], check=True)


def hangs(link='hang'):
    eventually(lambda: os.path.exists(link + '.seen'))


def write_back_hangs(lab):
    start_group(lab), killed(), hangs()


def recovery_hangs(lab):
    """Until the link `slow` is gone."""
    start_group(lab, SYNCS_HANG='hang', WRITES_HANG='slow'), os.symlink('a/big.db-shm*', 'slow')
    with frozen(lab, 'a'):
        killed()
    hangs('slow')


def others_commit(lab):
    """The second commit is in a later round than any change of big.db so far. Then the disk works again."""
    hangs(), (db := lab.waiting('a/x.db', timeout=f'{PATIENCE // 4}s')), insert(db, 1), insert(db, 2), os.remove('hang')


def remove_import():
    for path in glob.glob('a/big.db*'):
        os.remove(path)


def is_closed(lab):
    eventually(lambda: not any('big.db' in path for path in lab.open_files('a')))


@case
def other_commits_go_on_if_a_killed_import_resumes_during_its_write_back(lab):
    write_back_hangs(lab), (db := stock('a/big.db').thing).executescript('PRAGMA synchronous=OFF;' + LONG_COMMIT)
    eventually(lambda: 'big.db waits for a checkpoint' in str(lab.databases('a'))), others_commit(lab)
    become_equal('a', 'b'), eventually(lambda: not lab.databases('a')['problems'])


@case
def other_commits_go_on_if_a_killed_import_is_deleted_during_its_write_back(lab):
    write_back_hangs(lab), shows('b/big.db', 1), remove_import(), others_commit(lab)
    eventually(lambda: removed('b') == [[1]]), is_closed(lab)


@case
def other_commits_go_on_if_a_killed_import_starts_anew_during_its_write_back(lab):
    write_back_hangs(lab), remove_import(), create('a/big.db', 2), others_commit(lab), shows('b/big.db', 2)


@case
def other_commits_go_on_if_a_killed_import_is_moved_away_during_its_recovery(lab):
    recovery_hangs(lab), os.rename('a/big.db', 'a/big.db.old'), os.remove('slow'), others_commit(lab), is_closed(lab)
    assert values('a/big.db.old') == [1] and not os.path.exists('a/big.db-wal')


@case
def other_commits_go_on_if_a_killed_import_has_left_a_small_file_with_a_large_wal(lab):
    start_group(lab, megabytes=0), killed('REPLACE INTO ballast(rowid, b) VALUES(1, randomblob(500000));' * 20)
    others_commit(lab), is_closed(lab), become_equal('a', 'b')


@case
def other_commits_go_on_if_a_killed_import_has_left_a_small_journal(lab):
    start_group(lab, megabytes=0, journal='delete'), killed('PRAGMA cache_size=10; BEGIN;' + LONG_COMMIT)
    others_commit(lab), eventually(lambda: not os.path.exists('a/big.db-journal')), become_equal('a', 'b')


@case
def other_commits_go_on_if_a_killed_import_does_not_fit_into_the_pack(lab):
    lab.small_disk('a'), start_group(lab, megabytes=0), killed('INSERT INTO ballast VALUES(randomblob(35000000))')
    others_commit(lab)


@case
def other_commits_go_on_while_the_pages_of_a_killed_import_are_freed(lab):
    start_group(lab, megabytes=0, OWN_READS_HANG='slow', CLOSES_HANG='hang'), os.remove('hang')
    os.symlink('a/big.db (deleted)', 'hang'), os.symlink('a/big.db', 'slow'), create('new', megabytes=8)
    os.rename('new', 'a/big.db'), hangs('slow'), os.remove('a/big.db'), os.remove('slow'), others_commit(lab), is_closed(lab)


@case
def a_killed_import_confirms_small_commits_during_its_own_write_back(lab):
    write_back_hangs(lab), insert(lab.waiting('a/big.db', timeout=f'{PATIENCE // 4}s'), 2), shows('b/big.db', 1, 2), os.remove('hang')


@case
def the_recovery_of_a_killed_import_removes_no_wal_of_the_next_database(lab):
    recovery_hangs(lab), remove_import(), create('a/big.db'), killed('INSERT INTO t VALUES(2)')
    os.remove('slow'), os.remove('hang'), shows('b/big.db', 2)


@case
def a_killed_import_that_was_moved_away_gets_no_commit_of_the_next_database(lab):
    recovery_hangs(lab), os.remove('hang'), os.remove('slow'), shows('b/big.db', 1)
    with frozen(lab, 'a'):  # on a slow machine the daemon has closed the file by now
        os.rename('a/big.db', 'a/big.db.old'), shutil.copy('a/big.db.old', 'a/big.db')
        (db := stock('a/big.db').thing).executescript('PRAGMA wal_autocheckpoint=0; INSERT INTO t VALUES(2)')
    eventually(lambda: not any('big.db.old' in path for path in lab.open_files('a')))
    assert 2 not in values('a/big.db.old')


@case
def a_backup_over_a_killed_import_raises_no_alarm_during_the_write_back(lab):
    write_back_hangs(lab), create('backup', 2), os.rename('backup', 'a/big.db')
    eventually(lambda: 'big.db' in str(lab.databases('a')['problems'])), os.remove('hang'), shows('b/big.db', 2)
    assert 'damaged' not in lab.must('status', 'a')['notice']


@case
def a_killed_import_that_is_rotated_keeps_the_commits_of_its_deleted_wal(lab):
    write_back_hangs(lab), insert(db := lab.waiting('a/big.db'), 2), db.close()
    os.rename('a/big.db', 'a/old.db'), create('a/big.db', 3, journal='delete'), os.remove('hang')
    shows('b/big.db', 3), shows('a/old.db', 1, 2), shows('b/old.db', 1, 2)


@case
def a_file_that_waits_for_the_threads_of_two_killed_imports_has_a_problem(lab):
    create('a/big2.db', megabytes=8), start_group(lab, SYNCS_HANG='hang', OWN_READS_HANG='slow')
    os.remove('hang'), os.symlink('a/big*', 'hang'), killed(), hangs(), killed(path='a/big2.db'), shows('b/big2.db', 1)
    os.symlink('a/y.db', 'slow'), create('new', megabytes=8), os.rename('new', 'a/y.db'), hangs('slow')
    eventually(lambda: 'y.db' in str(lab.databases('a')['problems']))  # by now both write-backs hang
    create('new', 2), os.rename('new', 'a/y.db'), os.remove('slow')
    eventually(lambda: 'y.db waits for a checkpoint' in str(lab.databases('a'))), os.remove('hang'), shows('b/y.db', 2)


@case
def a_killed_import_that_is_rotated_to_a_new_wal_database_damages_neither(lab):
    write_back_hangs(lab), shows('b/big.db', 1)
    is_written_back = lambda index: index[16:20] == index[96:100]  # mxFrame and nBackfill
    with lab.hanging_thread('a', 'pack'):
        os.remove('hang'), eventually(lambda: is_written_back(pathlib.Path('a/big.db-shm').read_bytes()))
        os.rename('a/big.db', 'a/old.db')
        (db := stock('a/big.db').thing).executescript('PRAGMA journal_mode=WAL; CREATE TABLE t(v); INSERT INTO t VALUES(3)')
    shows('b/big.db', 3), shows('a/old.db', 1), shows('b/old.db', 1)


@case
def a_second_name_of_a_killed_import_holds_up_no_other_commit(lab):
    write_back_hangs(lab), shows('b/big.db', 1), os.link('a/big.db', 'a/link.db')
    eventually(lambda: 'second name' in str(lab.databases('a')['problems']))
    open('a/job.db', 'w').close(), os.remove('a/job.db'), others_commit(lab)


def rename_import(lab, *names):
    """The import gets each of the names in turn, while its write-back hangs."""
    write_back_hangs(lab), shows('b/big.db', 1), os.remove('hang.seen'), os.symlink('a/big*', 'next'), os.rename('next', 'hang')
    for count, (old, new) in enumerate(zip(('big', *names), names), 1):
        os.rename(f'a/{old}.db', f'a/{new}.db'), eventually(lambda: lab.databases('a')['renamed'] == count)
    insert(lab.waiting('a/x.db', timeout=f'{PATIENCE // 4}s'), 1)


def keeps_import(lab, name):
    os.remove('hang'), is_closed(lab), lab.streams('a')
    assert values('a/' + name) == values('b/' + name) == [1]
    assert 'database replaced' not in open('a.log').read() and not lab.must('status', 'a')['notice']


@case
def other_commits_go_on_if_a_killed_import_is_renamed_during_its_write_back(lab):
    rename_import(lab, 'big2'), keeps_import(lab, 'big2.db')


@case
def other_commits_go_on_if_a_killed_import_is_renamed_twice_during_its_write_back(lab):
    rename_import(lab, 'big2', 'big3'), keeps_import(lab, 'big3.db')


@case
def other_commits_go_on_if_a_killed_import_gets_its_name_back_during_its_write_back(lab):
    rename_import(lab, 'big2', 'big'), keeps_import(lab, 'big.db')


@case
def a_killed_import_that_is_renamed_during_its_recovery_keeps_its_commits(lab):
    recovery_hangs(lab), os.rename('a/big.db', 'a/big2.db'), eventually(lambda: lab.databases('a')['renamed'])
    insert(lab.waiting('a/x.db', timeout=f'{PATIENCE // 4}s'), 1), os.remove('slow'), keeps_import(lab, 'big2.db')


@case
def a_killed_import_keeps_its_commits_if_its_new_name_is_fenced_during_the_write_back(lab):
    rename_import(lab, 'big2'), (fenced := beside(lab.must, 'fence', 'a')), os.remove('hang'), fenced.result()
    assert values('a/big2.db') == [1] and is_read_only('a/big2.db')
    shows('b/big2.db', 1)


@case
def a_killed_import_keeps_its_commits_if_the_daemon_stops_after_its_rename(lab):
    rename_import(lab, 'big2'), lab.nodes['a'].terminate(), os.remove('hang'), lab.nodes.pop('a').wait()
    assert values('a/big2.db') == [1] and not os.path.exists('a/big.db-wal')


@case
def a_deletion_waits_for_a_killed_import_that_is_renamed_before_its_first_copy(lab):
    create('a/old.db', 1), create('a/x.db'), create('big.db', megabytes=8), killed(path='big.db'), os.symlink('a/big*', 'hang')
    with lab.failing_disk(SYNCS_HANG='hang', WRITES_HANG='slow'):
        lab.cluster()
    os.symlink('a/big.db-shm*', 'slow'), os.rename('big.db-wal', 'a/big.db-wal'), os.rename('big.db', 'a/big.db'), hangs('slow')
    os.rename('a/big.db', 'a/big2.db'), os.remove('a/old.db'), os.remove('slow')
    eventually(lambda: 'big2.db waits for a checkpoint' in str(lab.databases('a')))
    assert lab.databases('a')['removed'] == 0 and 'remove that file' not in str(lab.databases('a'))
    os.remove('hang'), is_closed(lab), become_equal('a', 'b')
