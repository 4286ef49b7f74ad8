"""A read or write of one database hangs, and the other databases go on."""
from bad_block_cases import spoil
from fairness_cases import problem_of
from groups import *
from voter_cases import elect

FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
LEAVES_ITS_WAL = "import os, sqlite3; (db := sqlite3.connect('a/y.db')).executescript('INSERT INTO t VALUES(1)'), os._exit(0)"


def set_up(lab, hanging):
    """Returns a writer of y.db. That kind of call hangs while the link `hang` names a file."""
    create('a/x.db'), create('a/y.db')
    with lab.failing_disk(**{hanging: 'hang'}):
        lab.cluster()
    return lab.waiting('a/y.db')


def keep_open(db):
    eventually(lambda: insert(db, 0) or db.execute('DELETE FROM t') and os.path.exists('b/y.db-shm'))


def others_go_on(lab):
    eventually(lambda: os.path.exists('hang.seen')), insert(lab.waiting('a/x.db', 'applied:1'), 1)
    assert values('b/x.db') == [1]


def hang_in_closed_file(lab):
    db = set_up(lab, 'OWN_WRITES_HANG')
    eventually(lambda: time.time() - os.path.getctime('b/y.db') > 1.1)  # it counts as idle
    os.symlink('b/y.db', 'hang'), insert(db, 1), others_go_on(lab)
    return db


@case
def a_hanging_write_of_a_closed_file_holds_up_no_other(lab):
    insert(hang_in_closed_file(lab), 2), os.remove('hang'), shows('b/y.db', 1, 2)


@case
def a_hanging_write_of_a_wal_holds_up_no_other(lab):
    keep_open(db := set_up(lab, 'WRITES_HANG')), os.symlink('b/y.db-wal', 'hang'), insert(db, 1), others_go_on(lab)
    insert(db, 2), os.remove('hang'), shows('b/y.db', 1, 2)


@case
def a_hanging_close_holds_up_no_other(lab):
    keep_open(db := set_up(lab, 'WRITES_HANG')), os.symlink('b/y.db', 'hang'), insert(db, 1), others_go_on(lab)
    insert(db, 2), os.remove('hang'), shows('b/y.db', 1, 2)


@case
def a_hanging_rename_holds_up_no_other(lab):
    keep_open(db := set_up(lab, 'WRITES_HANG')), os.symlink('b/y.db', 'hang'), insert(db, 1), db.close()
    os.rename('a/y.db', 'a/z.db'), others_go_on(lab), insert(lab.waiting('a/z.db'), 2), create('a/y.db', 7)
    os.remove('hang'), shows('b/z.db', 1, 2), shows('b/y.db', 7)


@case
def a_hanging_comparison_holds_up_no_other_and_its_result_counts(lab):
    with lab.failing_disk(BAD_BLOCK='bad'):
        set_up(lab, 'OWN_READS_HANG')
    os.symlink('b/y.db', 'hang'), lab.must('verify', 'a'), others_go_on(lab), spoil('b/y.db', 8192)
    os.remove('hang'), eventually(lambda: 'differs from the pack name=y.db' in open('b.log').read())


@case
def a_hanging_write_is_named_and_its_commit_is_not_applied(lab):
    hang_in_closed_file(lab), eventually(lambda: 'y.db hangs' in problem_of(lab, 'y.db', 'b'))
    assert failure(lab.waiting('a/y.db', 'applied:1', '200ms'), 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    os.remove('hang'), shows('b/y.db', 1, 2), eventually(lambda: not lab.databases('b')['problems'])


@case
def a_promotion_after_a_hanging_write_has_the_later_commits_of_that_file(lab):
    insert(hang_in_closed_file(lab), 2), (promoted := beside(lab.fail_over))
    eventually(lambda: 'a' not in lab.nodes), os.remove('hang'), promoted.result(), insert(lab.connect('b/y.db'), 3)
    assert values('b/y.db') == [1, 2, 3]


def is_no_successor(lab):
    eventually(lambda: lab.must('status', 'b')['apply_stalled_seconds'] > 1)
    assert 'applies nothing' in lab.tanist('switchover', 'a', '--to', 'b', '--dry-run')['error']['message']
    insert(lab.waiting('a/x.db'), 2), os.remove('hang'), eventually(lambda: not lab.problems('b') and not lab.databases('b')['problems'])
    lab.must('switchover', 'a', '--to', 'b')


@case
def a_replica_with_a_hanging_write_has_a_problem_and_is_no_successor(lab):
    hang_in_closed_file(lab), eventually(lambda: 'y.db hangs' in lab.problems('b')), is_no_successor(lab)


@case
def a_replica_in_long_work_names_its_file_and_is_no_successor(lab):
    db = set_up(lab, 'WRITES_HANG')
    os.symlink('b/y.db-wal', 'hang'), db.execute('INSERT INTO ballast VALUES(randomblob(6000000))'), others_go_on(lab)
    eventually(lambda: 'y.db takes long' in problem_of(lab, 'y.db', 'b'))
    assert not lab.problems('b')
    is_no_successor(lab)


@case
def a_replica_comes_to_rest_although_each_task_is_overdue(lab):
    db = set_up(lab, 'STATS_ARE_SLOW')
    os.symlink('b/y.db', 'hang'), insert(db, 1), shows('b/y.db', 1), eventually(lambda: not os.path.getsize('b/.group-wal'))
    assert os.path.exists('hang.seen') and not lab.databases('b')['pending']


def hang_in_daily_pass(lab):
    create('a/x.db'), create('a/y.db', megabytes=5), lab.cluster(), lab.stop('a')
    os.utime('a/.group-tanist/identity', (time.time() - 25 * 3600,) * 2), os.symlink('a/y.db', 'hang')
    with lab.failing_disk(OWN_READS_HANG='hang', BAD_BLOCK='bad'):
        lab.start('a')
    others_go_on(lab)


@case
def a_hanging_comparison_of_a_primary_holds_up_no_commit_and_its_result_counts(lab):
    hang_in_daily_pass(lab), eventually(lambda: 'y.db hangs' in lab.problems('a')), spoil('a/y.db', 409600)
    os.remove('hang'), eventually(lambda: 'y.db differ' in (said := lab.problems('a')) and 'hangs' not in said)


@case
def a_hanging_comparison_of_a_primary_refuses_a_switchover_and_stops_no_writer(lab):
    hang_in_daily_pass(lab), eventually(lambda: 'y.db hangs' in lab.problems('a'))
    assert 'y.db hangs' in lab.tanist('switchover', 'a', '--to', 'b')['error']['message']
    insert(lab.waiting('a/x.db'), 2), os.remove('hang'), eventually(lambda: not lab.problems('a')), lab.must('switchover', 'a', '--to', 'b')


def is_connected(lab, path):
    return f'{path}-shm' in open(f"/proc/{lab.nodes['a'].pid}/maps").read()


def has_posix_lock(lab, path):
    return 'POSIX' in locks_on(path, lab.nodes['a'].pid)


@case
def an_overdue_comparison_drops_no_lock_of_a_later_connection(lab):
    hang_in_daily_pass(lab)
    with lab.hanging_thread('a', 'files'):
        os.remove('hang'), subprocess.run([sys.executable, '-c', LEAVES_ITS_WAL], check=True), shows('b/y.db', 1)
    with stock('a/y.db') as db:  # the daemon's connection lasts while commits come
        for value in range(300):
            insert(db, value)
            assert has_posix_lock(lab, 'a/y.db') or not is_connected(lab, 'a/y.db')


@contextlib.contextmanager
def frozen_disk(path):
    fcntl.ioctl(root := os.open(path, os.O_RDONLY), FIFREEZE)
    try:
        yield
    finally:
        fcntl.ioctl(root, FITHAW), os.close(root)


@case
def a_frozen_disk_takes_few_threads_and_holds_up_no_other_directory(lab):
    os.mkdir('a/eu'), os.mkdir('b'), create('a/x.db'), [create(f'a/eu/{number}.db') for number in range(30)]
    subprocess.run(['/sbin/mkfs.ext4', '-q', 'eu.disk', '64M'], stdout=subprocess.DEVNULL), lab.mount('b/eu', '-o', 'loop', 'eu.disk')
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    eventually(lambda: all(time.time() - os.path.getctime(path) > 1.1 for path in glob.glob('b/eu/*.db')))
    with frozen_disk('b/eu'):
        [insert(lab.waiting(f'a/eu/{number}.db'), 1) for number in range(30)], insert(lab.waiting('a/x.db', 'applied:1'), 1)
        eventually(lambda: len(lab.databases('b')['problems']) == 4), insert(lab.waiting('a/x.db', 'applied:1'), 2)
        assert len(lab.databases('b')['problems']) == 4 and values('b/x.db') == [1, 2]
    become_equal('a', 'b')


@case
def a_replica_with_a_hanging_write_lets_another_one_win(lab):
    create('a/y.db')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        old, *rest = elect(lab, 'abc', 'durable:1')
    key = lambda node: next(one['key'] for one in lab.must('status', node)['failover']['voters'] if one['self'])
    sick, well = sorted(rest, key=key)  # the lower key campaigns first
    eventually(lambda: time.time() - os.path.getctime(sick + '/y.db') > 1.1)
    os.symlink(sick + '/y.db', 'hang'), insert(lab.waiting(old + '/y.db', 'durable:2'), 1)
    eventually(lambda: lab.must('status', sick)['apply_stalled_seconds'] > 1), lab.kill(old)
    assert lab.leader() == well
    insert(lab.waiting(well + '/x.db'), 1), os.remove('hang')
