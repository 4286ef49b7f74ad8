"""A program without the extension uses a database ten times a second."""
import shutil

from crowd_cases import frozen
from groups import *
from sync_cases import A, B, set_up


def repeat(lab, sql, reopens):
    program = lab.spawn([sys.executable, '-c', f"""if 1:
        import contextlib, sqlite3, time
        db = None
        while not time.sleep(0.1):
            with contextlib.suppress(sqlite3.Error):
                (db := db or sqlite3.connect('file:{A}?mode=rw', uri=True, isolation_level=None)).execute({sql!r}).fetchall()
            db = db.close() if db and {reopens} else db
            print(flush=True)"""], 'repeat.log', stdout=subprocess.PIPE)
    program.stdout.readline()


def commit_beside_health_check(lab):
    create(A, 1), set_up(lab), repeat(lab, 'SELECT * FROM t', reopens=True)
    run(A, 'INSERT INTO t VALUES(2); INSERT INTO ballast VALUES(randomblob(9000))'), shows(B, 1, 2)
    eventually(lambda: subprocess.run(['test', '-s', A + '-wal']).returncode != 0, 'the WAL is empty')


@case
def a_health_check_keeps_no_commit_out_of_the_file(lab):
    commit_beside_health_check(lab), shutil.copy(A, 'copy.db')
    assert values('copy.db') == [1, 2]


@case
def a_health_check_joins_no_wal_to_a_restored_file(lab):
    create('backup.db', 7), add_tables('backup.db', 5), commit_beside_health_check(lab)
    os.rename(A, 'old.db'), eventually(lambda: 'moved, replaced or deleted' in open('a.log').read())
    os.rename('backup.db', A), shows(B, 7), become_equal('a', 'b')
    assert values('old.db') == [1, 2]


@case
def a_program_that_writes_a_renamed_file_holds_up_no_deletion_and_no_backup(lab):
    create(A), create('a/y.db'), lab.cluster(), repeat(lab, 'INSERT INTO t VALUES(1)', reopens=False)
    os.rename(A, A + '.old'), eventually(lambda: not os.path.exists(B)), lab.must('backup', 'a', 'copy')


def copy_in_place(pause):
    """As dd conv=notrunc or rsync --inplace."""
    with open('backup.db', 'rb') as backup, open(A, 'r+b', 0) as file:
        while part := backup.read(1 << 18):
            file.write(part), time.sleep(pause)


def create_with_backup():
    create(A), run(A, 'INSERT INTO ballast VALUES(randomblob(3000000))'), create('backup.db', 7, megabytes=2)


def restores_beside_health_check(lab, pause):
    create_with_backup(), set_up(lab), repeat(lab, 'SELECT * FROM t', reopens=True), copy_in_place(pause), become_equal('a', 'b')
    eventually(lambda: 'may differ' not in str(lab.must('status', A)))


@case
def a_copy_in_place_beside_a_health_check_reaches_the_replica(lab):
    restores_beside_health_check(lab, 0.05)


@case
def a_copy_in_place_with_long_pauses_reaches_the_replica_beside_a_health_check(lab):
    restores_beside_health_check(lab, 0.7)


@case
def a_switchover_warns_of_a_write_past_sqlite(lab):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A), 2), os.utime(A), eventually(lambda: 'may differ' in str(lab.must('status', A)))
    assert 'undoes that' in str(lab.must('switchover', A, '--dry-run'))


@case
def a_group_replicates_few_stages_of_a_copy_in_place(lab):
    create_with_backup(), lab.cluster(), copy_in_place(0.03), become_equal('a', 'b')
    assert len(removed('b')) <= 3


@case
def a_chmod_at_each_open_holds_no_commit_of_a_group_back(lab):
    def commit():
        os.chmod(A, 0o644), run(A, 'INSERT INTO t VALUES(1)'), time.sleep(0.05)
    create(A), lab.cluster()
    assert any(commit() or values(B) for _ in range(40))


@case
def a_writer_without_a_journal_does_not_pass_for_a_copy(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal')), create('new.db', 7, journal='delete')
    with frozen(lab, 'a'):
        os.rename('new.db', A), (db := stock(A).thing).executescript('PRAGMA journal_mode=MEMORY; PRAGMA locking_mode=EXCLUSIVE')
        insert(db, 8)
    eventually(lambda: insert(db, 8) or 'locked by another process' in lab.problems(A))
