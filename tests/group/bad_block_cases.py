"""A disk never returns one block of a file."""
import functools

from groups import *
from sync_cases import A, B, set_up, start
from voter_cases import elect
from witness_cases import takes_writes


def with_bad_blocks(test):
    @functools.wraps(test)
    def run_test(lab):
        with lab.failing_disk(BAD_BLOCK='bad', STATS_FAIL='no-stat'):
            test(lab)
    return run_test


def spoil(path, offset=0):
    """The open descriptor keeps a new file from getting this inode."""
    os.symlink(f'{os.fstat(os.open(path, os.O_PATH)).st_ino} {offset}', 'bad')


@case
@with_bad_blocks
def a_sync_replaces_a_replica_with_a_bad_block(lab):
    create(A, 1, megabytes=1), set_up(lab), lab.stop('a'), run(A, 'INSERT INTO t VALUES(2)'), spoil(B, 409600)
    start(lab, 'a'), shows(B, 1, 2), insert(lab.waiting(A, 'applied:1'), 3), eventually(lambda: not lab.problems(B))


@case
@with_bad_blocks
def a_replica_with_a_bad_block_in_its_wal_leads_only_after_a_sync(lab):
    create(A, 1), set_up(lab), insert(lab.waiting(A, 'applied:1'), 0)
    eventually(lambda: os.path.getsize(B + '-wal') == 0), spoil(B + '-wal', 50000)
    lab.waiting(A).execute('INSERT INTO ballast VALUES(randomblob(100000))')
    eventually(lambda: lab.must('status', B)['data'] == 'damaged')
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--to', 'b')), insert(lab.waiting(B), 2), become_equal('b', 'a')


@case
@with_bad_blocks
def verify_finds_a_bad_block_and_resync_ends_it(lab):
    create(A, 1, megabytes=1), set_up(lab), spoil(B, 409600), lab.tanist('verify', A)
    assert 'in 1 page;' in lab.problems(A)
    lab.tanist('resync', A, 'b'), eventually(lambda: lab.tanist('verify', A) and not lab.problems(A) and not lab.problems(B))


@case
@with_bad_blocks
def a_new_primary_ships_despite_a_bad_block_in_its_member_list(lab):
    elect(lab, 'abc', 'durable:1'), takes_writes(lab, 'a'), lab.streams('a', 2), lab.kill('c'), insert(lab.waiting(A), 7)
    spoil('b/.group-tanist/members'), lab.kill('a'), lab.start('c'), takes_writes(lab, 'b')
