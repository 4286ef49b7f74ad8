"""A disk never returns one block of a file."""
import functools

from groups import *
from sync_cases import A, B, set_up, start


def with_bad_blocks(test):
    @functools.wraps(test)
    def run_test(lab):
        with lab.failing_disk(BAD_BLOCK='bad', STATS_FAIL='no-stat'):
            test(lab)
    return run_test


def spoil(path, offset=0):
    """The open descriptor keeps a new file from getting this inode."""
    os.symlink(f'{os.fstat(os.open(path, os.O_PATH)).st_ino} {offset}', 'bad')
