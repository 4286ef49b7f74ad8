"""A backup has a -wal, and is restored beside a running daemon."""
import re
import shutil

from groups import *
from hidden_restore_cases import paused
from schema_cases import for_group_and_single
from sync_cases import A, B, set_up


def make_backup():
    """The -wal changes the value 7 to 8, in the file's last page."""
    create('live.db', megabytes=4)
    with stock('live.db') as db:
        db.executescript('ALTER TABLE t RENAME TO u; CREATE TABLE t(v); INSERT INTO t VALUES(7);'
                         'PRAGMA wal_checkpoint(TRUNCATE); UPDATE t SET v = 8')
        subprocess.run('cp live.db backup; cp live.db-wal backup-wal', shell=True, check=True)


@for_group_and_single
def a_preallocated_file_is_complete_before_its_wal_is_recovered(lab, node):
    make_backup(), eventually(lambda: not os.path.exists(A + '-wal')), (image := open('backup', 'rb').read()), os.remove(A)
    with open(A, 'wb') as file:
        os.posix_fallocate(file.fileno(), 0, len(image)), file.write(image[:1 << 20]), shutil.copy('backup-wal', A + '-wal')
    eventually(lambda: re.search('being copied|by a copy', str(lab.must('status', node('a')))) or not os.path.exists(A + '-wal'))
    with open(A, 'r+b') as file:
        file.seek(1 << 20), file.write(image[1 << 20:])
    shows(A, 8), shows(B, 8)


@case
def a_wal_that_is_copied_in_during_the_sync_of_its_file_counts(lab):
    create(A), set_up(lab), make_backup(), eventually(lambda: not os.path.exists(A + '-wal'))
    with lab.hanging_thread('b', 'apply'):
        shutil.copy('backup', A), eventually(lambda: lab.must('status', A)['replicas'][0]['state'] == 'syncing')
        shutil.copyfile('backup-wal', A + '-wal')
    shows(B, 8)


@case
def a_sparse_database_is_not_taken_for_half_a_copy(lab):
    create(A, journal='delete'), run(A, 'PRAGMA secure_delete=OFF; BEGIN; INSERT INTO ballast VALUES(randomblob(300000));'
                                        'CREATE TABLE u AS SELECT randomblob(9000); DELETE FROM ballast; COMMIT; PRAGMA journal_mode=wal')
    lab.cluster()
    with paused(lab):
        lab.program(A, 'INSERT INTO t VALUES(1); PRAGMA wal_checkpoint; INSERT INTO t VALUES(2)'), lab.processes[-1].kill(), lab.processes[-1].wait()
    lab.stop('a'), shows(B, 1, 2)
