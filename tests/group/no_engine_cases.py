"""No engine runs, or it only starts or ends. Its words in the control block are out of date."""
import shutil

from groups import *
from limit_cases import single_pair

DB = 'a/x.db'
WRITE = 'INSERT INTO t VALUES(2)'


def outliving_its_engine(lab):
    single_pair(lab), lab.serve('a', '--db', DB), insert(db := lab.connect(DB), 1), shows('b/x.db', 1)
    lab.must('pause', DB), lab.stop('a')
    return db


def takes_no_write_after(lab, change):
    db = outliving_its_engine(lab)
    change()
    assert failure(db, WRITE) == sqlite3.SQLITE_READONLY_DBMOVED


@case
def a_deleted_database_takes_no_write_while_no_engine_runs(lab):
    takes_no_write_after(lab, lambda: [os.remove(DB + end) for end in ('', '-wal', '-shm')])


@case
def a_deleted_directory_takes_no_write_while_no_engine_runs(lab):
    takes_no_write_after(lab, lambda: shutil.rmtree('a'))


@case
def a_replaced_database_takes_no_write_while_no_engine_runs(lab):
    create('backup'), takes_no_write_after(lab, lambda: os.rename('backup', DB))


def writes_in_a_chroot(lab, db):
    if os.geteuid() != 0:
        raise Skipped('it must change its root')
    root = os.open('/', os.O_RDONLY)
    os.chroot('b')
    code = failure(db, WRITE)
    os.fchdir(root), os.chroot('.'), os.chdir(lab.folder), os.close(root)
    assert code is None


@case
def a_program_in_a_chroot_writes_on_while_no_engine_runs(lab):
    writes_in_a_chroot(lab, outliving_its_engine(lab))


@case
def a_program_in_a_chroot_writes_to_a_group_while_no_engine_runs(lab):
    create(DB), lab.cluster(), insert(db := lab.connect(DB), 1), lab.kill('a'), writes_in_a_chroot(lab, db)


@case
def a_last_close_during_the_stop_of_the_engine_leaves_a_complete_file(lab):
    single_pair(lab), lab.serve('a', '--db', DB), insert(db := lab.connect(DB), 1), shows('b/x.db', 1)
    lab.must('pause', DB), lab.kill('b'), insert(db, 2), lab.nodes['a'].terminate()
    eventually(lambda: 'tanist-capture' not in subprocess.getoutput(f'cat /proc/{lab.nodes["a"].pid}/task/*/comm'))
    insert(db, 3), db.close(), shutil.copy(DB, 'copy')
    assert values('copy') == [1, 2, 3]
