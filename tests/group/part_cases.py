"""A large file of the archive has several parts."""
from groups import *
from sync_cases import A, start


def archiving(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--archive', lab.folder + '/archive', '--archive-every', '3ms'), lab.wait_archived(A)


def commit_large(lab):
    lab.connect(A).executescript('BEGIN; INSERT INTO ballast VALUES(randomblob(40000000)); INSERT INTO t VALUES(2); COMMIT; SELECT tanist_position()')


@case
def a_lost_part_of_the_last_log_file_is_written_again(lab):
    archiving(lab), commit_large(lab), lab.wait_archived(A), os.remove(min(glob.glob('archive/*/part/*')))
    eventually(lambda: 'error' not in lab.tanist('restore', 'archive', 'out.db'))
    assert values('out.db') == [1, 2]


@case
def doctor_names_a_lost_part_of_the_last_log_file(lab):
    archiving(lab), commit_large(lab), lab.wait_archived(A), lab.stop('a'), os.truncate(min(glob.glob('archive/*/part/*')), 0)
    assert 'has lost a part' in str(lab.tanist('doctor', A))


@case
def retention_spares_an_upload_if_the_stores_clock_is_behind(lab):
    with lab.failing_disk(SYNCS_HANG='hang'):
        archiving(lab), os.symlink('/log/*.zst.new-*', 'hang'), commit_large(lab), eventually(lambda: os.path.exists('hang.seen'))
    [os.utime(path, (time.time() - 7200,) * 2) for path in glob.glob('archive/**', recursive=True)]
    (parts := glob.glob('archive/*/part/*')), (abandoned := pathlib.Path(parts[0] + '.new-1')).touch(), os.utime(abandoned, (0, 0))
    eventually(lambda: not abandoned.exists())
    assert all(map(os.path.exists, parts))
