"""Ordinary life goes on while the primary compares its replicas."""
import mmap
import shutil

from groups import *
from sync_cases import A, B, create_with_backup, set_up, start


def restore_during_comparison(lab, restore):
    wal_descriptors = lambda: sum(path.endswith('x.db-wal') for path in lab.open_files('a'))
    create_with_backup(0), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 3)
    eventually(lambda: wal_descriptors() == 3, 'only capture has the database open')
    with lab.hanging_thread('b', 'apply'):
        report = beside(lab.tanist, 'verify', A)
        eventually(lambda: wal_descriptors() == 4), db.close(), restore('backup', A)
        assert 'replaced while it was read' in str(report.result(PATIENCE)), report.result()
    shows(B, 1)


@case
def a_comparison_ends_as_soon_as_a_backup_is_moved_over_the_database(lab):
    restore_during_comparison(lab, os.rename)


@case
def a_comparison_ends_as_soon_as_a_backup_is_copied_over_the_database(lab):
    restore_during_comparison(lab, shutil.copy)


@case
def a_comparison_that_reaches_no_replica_does_not_count_for_a_day(lab):
    create(A), set_up(lab), lab.stop('b'), lab.tanist('verify', A), lab.stop('a'), start(lab, 'b')
    os.utime(A + '-tanist/verified', (time.time() - 7200,) * 2), start(lab, 'a', '--verify-every', '24h')
    eventually(lambda: lab.must('status', A)['verified']['uncompared'] == 0)


def change_unseen(lab, at):
    """A second write to a mapped page changes no time of the file, and causes no event."""
    lab.small_disk('a'), create(A, "'good'", megabytes=1), create('a/y.db')
    with open(A, 'r+b') as file:
        mapped = mmap.mmap(file.fileno(), 0)
    mapped[at] = mapped[at]
    lab.cluster(verify_every='1s')
    mapped[at:at + 4] = b'evil'
    return mapped


@case
def verify_every_reports_a_changed_file_of_the_primary_and_does_not_replicate_it(lab):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
        assert values(B) == ['good']
        os.utime(A), shows(B, 'evil')
        eventually(lambda: pathlib.Path('a/.group-tanist/differing').unlink(True) or not lab.problems('a'))


@case
def verify_every_reports_a_damaged_header_on_the_primary(lab):
    with change_unseen(lab, 0):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
