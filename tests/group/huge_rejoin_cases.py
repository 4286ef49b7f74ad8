"""A former primary compares its huge files, and follows with x.db meanwhile."""
from groups import *


def diverged(node):
    return [values(path) for path in sorted(glob.glob(node + '/.group-tanist/diverged/files/*.db'))]


def set_up(lab):
    create('a/x.db'), create('a/y.db', 1, megabytes=70), create('a/z.db', 1, megabytes=70), lab.cluster()


def fail_over(lab):
    """Only the file a/y.db has its last commit. z.db equals the pack, but a boot has taken that knowledge."""
    set_up(lab), lab.must('fence', 'a'), lab.fail_over(), create('own', 1, 9, megabytes=70), os.rename('own', 'a/y.db')
    os.remove('a/.group-tanist/ledger')


def rejoin_slowly(lab):
    os.symlink('diverged/files/*', 'slow')
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow'):
        lab.start('a')
    eventually(lambda: os.path.exists('slow.seen')), [insert(lab.waiting(f'b/{name}.db'), 2) for name in 'yz']
    insert(lab.waiting('b/x.db', 'applied:1'), 2)


@case
def a_former_primary_follows_while_it_saves_a_huge_file_and_saves_no_other(lab):
    fail_over(lab), rejoin_slowly(lab)
    assert values('a/x.db') == [2] and failure(lab.waiting('b/z.db', 'applied:1', '200ms'), 'INSERT INTO t VALUES(3)') == UNCONFIRMED
    os.remove('slow'), become_equal('b', 'a')
    assert diverged('a') == [[1, 9]]


@case
def a_kill_of_a_former_primary_loses_no_own_commit_of_a_huge_file(lab):
    fail_over(lab), rejoin_slowly(lab), lab.kill('a'), lab.start('a'), become_equal('b', 'a')
    assert [1, 9] in diverged('a')


@case
def a_second_promotion_loses_no_own_commit_of_a_huge_file(lab):
    fail_over(lab), rejoin_slowly(lab), lab.fail_over('b', 'a'), insert(lab.connect('a/x.db'), 3), os.remove('slow')
    [insert(lab.connect(f'a/{name}.db'), 3) for name in 'yz']
    assert [1, 9] in diverged('a') and values('a/y.db') == values('a/z.db') == [1, 2, 3]


@case
def a_former_primary_follows_while_it_saves_a_huge_file_that_its_diverged_log_has_changed(lab):
    set_up(lab), lab.stop('b'), insert(lab.waiting('a/y.db', 'async'), 9), lab.must('fence', 'a'), lab.kill('a'), lab.start('b'), lab.fail_over()
    rejoin_slowly(lab), os.remove('slow'), become_equal('b', 'a')
    assert diverged('a') == [[1, 9]]


@case
def a_huge_file_that_a_former_primary_has_found_equal_is_not_saved_after_a_sync(lab):
    set_up(lab), [insert(lab.waiting('a/x.db'), value) for value in (1, 2)]  # so the diverged commits name only x.db
    lab.stop('b'), insert(lab.waiting('a/x.db', 'async'), 9), lab.must('fence', 'a'), lab.kill('a'), lab.start('b'), lab.fail_over()
    os.remove('a/.group-tanist/ledger'), insert(lab.waiting('b/z.db', 'async'), 2)
    with stock('a/z.db') as reader:
        reader.execute('SELECT * FROM t').fetchall(), lab.start('a'), shows('a/z.db', 1, 2), shows('a/x.db', 1, 2)
    assert diverged('a') == [[1, 2, 9]]
