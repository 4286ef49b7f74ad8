"""A fence packs what the files have, and then nothing more. Files may still come and go behind it."""
import shutil

from groups import *
from sync_cases import A, B


@case
def a_fence_waits_for_a_new_database_that_lacks_room(lab):
    lab.small_disk('a'), create(A, 1), lab.cluster()
    create('a/new.tmp', 7, megabytes=45), os.rename('a/new.tmp', 'a/new.db')
    eventually(lambda: 'new.db' in str(lab.databases('a')))
    assert subprocess.run([lab.build + '/tanist', 'fence', 'a'], capture_output=True).returncode == 1
    assert 'not packed yet' in str(lab.tanist('promote', 'b', '--yes'))


@case
def a_restore_behind_a_fence_keeps_the_former_state_after_a_restart(lab):
    create(A, 1), shutil.copy(A, 'old'), lab.cluster(), run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.must('fence', 'a'), shutil.copyfile('old', A), eventually(lambda: is_read_only(A))
    lab.stop('a'), lab.start('a'), lab.must('unfence', 'a'), shows(B, 1)
    assert removed('b') == [[1, 2]]
