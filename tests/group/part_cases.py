"""A large file of the archive has several parts."""
from groups import *
from sync_cases import A, start


def archiving(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--archive', lab.folder + '/archive', '--archive-every', '3ms'), lab.wait_archived(A)


def commit_large(lab):
    lab.connect(A).executescript('BEGIN; INSERT INTO ballast VALUES(randomblob(40000000)); INSERT INTO t VALUES(2); COMMIT')


@case
def a_lost_part_of_the_last_log_file_is_written_again(lab):
    archiving(lab), commit_large(lab), lab.wait_archived(A), os.remove(min(glob.glob('archive/*/part/*')))
    eventually(lambda: 'error' not in lab.tanist('restore', 'archive', 'out.db'))
    assert values('out.db') == [1, 2]


@case
def doctor_names_a_lost_part_of_the_last_log_file(lab):
    archiving(lab), commit_large(lab), lab.wait_archived(A), lab.stop('a'), os.truncate(min(glob.glob('archive/*/part/*')), 0)
    assert 'has lost a part' in str(lab.tanist('doctor', A))
