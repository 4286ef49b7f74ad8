"""A killed program leaves a large WAL. While the primary's daemon writes it back, the other databases commit."""
from crowd_cases import frozen
from groups import *

LONG_COMMIT = 'INSERT INTO ballast VALUES(randomblob(6000000))'


def kill_import(lab, script=LONG_COMMIT, megabytes=8):
    """No sync of big.db returns on the primary until the link `hang` is gone."""
    create('a/big.db', megabytes=megabytes), create('a/x.db')
    with lab.failing_disk(SYNCS_HANG='hang'):
        lab.cluster()
    os.symlink('a/big.db*', 'hang')
    subprocess.run([sys.executable, '-c', f"""if 1:
        import os, sqlite3
        (db := sqlite3.connect('a/big.db')).executescript(
            'PRAGMA synchronous=OFF; PRAGMA wal_autocheckpoint=0; {script}; INSERT INTO t VALUES(1)')
        os._exit(0)"""], check=True)


def write_back_hangs():
    eventually(lambda: os.path.exists('hang.seen'))


def others_commit_until_the_status_names_it(lab):
    db = lab.waiting('a/x.db', timeout=f'{PATIENCE // 4}s')
    eventually(lambda: insert(db, 1) or 'big.db waits for a checkpoint' in str(lab.databases('a'))), os.remove('hang')


def remove_import():
    for path in glob.glob('a/big.db*'):
        os.remove(path)


@case
def other_commits_go_on_if_a_killed_import_resumes_during_its_write_back(lab):
    kill_import(lab), write_back_hangs(), (db := stock('a/big.db').thing).executescript('PRAGMA synchronous=OFF;' + LONG_COMMIT)
    others_commit_until_the_status_names_it(lab), become_equal('a', 'b')


@case
def other_commits_go_on_if_a_killed_import_is_deleted_during_its_write_back(lab):
    kill_import(lab), write_back_hangs(), shows('b/big.db', 1), remove_import()
    others_commit_until_the_status_names_it(lab), eventually(lambda: removed('b') == [[1]])


@case
def other_commits_go_on_if_a_killed_import_starts_anew_during_its_write_back(lab):
    kill_import(lab), write_back_hangs(), remove_import(), create('a/big.db', 2)
    others_commit_until_the_status_names_it(lab), shows('b/big.db', 2)


@case
def other_commits_go_on_if_a_killed_import_is_moved_away_before_its_write_back(lab):
    kill_import(lab), eventually(lambda: 'POSIX' in locks_on('a/big.db', lab.nodes['a'].pid)), shows('b/big.db', 1)
    with frozen(lab, 'a'):  # on a slow machine the write-back has begun, as in the cases above
        os.rename('a/big.db', 'a/big.db.old')
    others_commit_until_the_status_names_it(lab), eventually(lambda: not os.path.exists('a/big.db-wal'))
    assert values('a/big.db.old') == [1]


@case
def other_commits_go_on_if_a_killed_import_has_left_a_small_file_with_a_large_wal(lab):
    kill_import(lab, 'REPLACE INTO ballast(rowid, b) VALUES(1, randomblob(500000));' * 20, megabytes=0), write_back_hangs()
    insert(lab.waiting('a/x.db', timeout=f'{PATIENCE // 4}s'), 1), os.remove('hang')
    eventually(lambda: not os.path.exists('a/big.db-wal')), become_equal('a', 'b')


@case
def a_killed_import_confirms_small_commits_during_its_own_write_back(lab):
    kill_import(lab), write_back_hangs()
    insert(lab.waiting('a/big.db', timeout=f'{PATIENCE // 4}s'), 2), shows('b/big.db', 1, 2), os.remove('hang')
