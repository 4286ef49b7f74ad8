"""One database of a replica hangs during or after a delta sync, and the other databases go on."""
import http.client

from groups import *
from overdue_cases import hang_in_closed_file, set_up


def sync(lab):
    count = lambda: open('b.log').read().count('the sync is installed')
    before = count()
    beside(lab.tanist, 'resync', 'a', 'b'), eventually(lambda: count() > before)


def others_go_on(lab, *earlier):
    insert(lab.waiting('a/x.db', 'durable:1'), 8), insert(lab.waiting('a/x.db', 'applied:1'), 9)
    assert values('b/x.db') == [*earlier, 8, 9] and os.path.exists('hang.seen')


def is_not_applied(lab, value):
    assert failure(lab.waiting('a/y.db', 'applied:1', '200ms'), f'INSERT INTO t VALUES({value})') == UNCONFIRMED


@case
def a_sync_does_not_wait_for_a_hanging_write(lab):
    hang_in_closed_file(lab), sync(lab), others_go_on(lab, 1), is_not_applied(lab, 2)
    os.remove('hang'), shows('b/y.db', 1, 2), lab.streams('a')


@case
def a_sync_does_not_wait_for_long_work(lab):
    db = set_up(lab, 'WRITES_HANG')
    os.symlink('b/y.db-wal', 'hang'), db.execute('INSERT INTO ballast VALUES(randomblob(6000000))')
    eventually(lambda: os.path.exists('hang.seen')), sync(lab), others_go_on(lab), is_not_applied(lab, 2)
    os.remove('hang'), become_equal('a', 'b')


def begin_first_sync(lab, *options):
    """The huge file is the first by name, and its extraction hangs."""
    create('a/huge.db', megabytes=6), create('a/x.db'), lab.must('init', 'a'), os.symlink('b/.huge.db-tanist-new', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        lab.start('b', *options)
    lab.add('a', 'b'), lab.start('a'), eventually(lambda: os.path.exists('hang.seen'))


@case
def a_first_sync_does_not_wait_for_a_huge_file(lab):
    begin_first_sync(lab), others_go_on(lab)
    assert lab.must('status', 'b')['applied'] == 0
    os.remove('hang'), become_equal('a', 'b')


@case
def a_promotion_makes_the_files_that_a_first_sync_has_left(lab):
    begin_first_sync(lab), insert(lab.waiting('a/huge.db'), 1), lab.kill('a', 'b'), lab.start('b'), lab.fail_over()
    insert(lab.connect('b/huge.db'), 2)
    assert values('b/huge.db') == [1, 2]


@case
def a_file_that_hangs_during_a_sync_to_another_pack_shows_no_lsn_and_then_follows(lab):
    hang_in_closed_file(lab).close(), lab.stop('a'), os.rename('a/.group', 'old')
    run('a/y.db', 'UPDATE t SET v = 5'), run('a/x.db', 'UPDATE t SET v = 6'), lab.must('init', 'a'), lab.start('a'), shows('b/x.db', 6)
    assert lab.must('status', 'b')['applied'] == 0
    os.remove('hang'), lab.streams('a')
    assert values('b/y.db') == [5]


@case
def no_reads_are_routed_to_a_new_replica_before_its_files_are_there_or_named(lab):
    begin_first_sync(lab, '--http', '127.0.0.1:*'), others_go_on(lab)
    probe = http.client.HTTPConnection(lab.nodes['b'].stdout.readline().split()[-1])
    answer = lambda: probe.close() or probe.request('GET', '/replica') or probe.getresponse().status
    assert answer() == 503 or lab.databases('b')['with_problem']
    eventually(lambda: answer() == 200)


@case
def the_sync_of_a_delayed_replica_does_not_wait_for_a_hanging_write(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), lab.stop('b'), os.symlink('b/y.db*', 'hang')
    with lab.failing_disk(WRITES_HANG='hang', OWN_WRITES_HANG='hang'):
        lab.start('b', '--apply-delay', '1s')
    insert(lab.waiting('a/y.db'), 1), eventually(lambda: os.path.exists('hang.seen')), sync(lab)
    insert(lab.waiting('a/x.db'), 2), shows('b/x.db', 2)
    assert removed('b') == [[], [1]] and 'the copies lack the file y.db' in open('b.log').read()
    os.remove('hang'), insert(lab.waiting('a/y.db'), 2), shows('b/y.db', 1, 2)


@case
def a_former_primary_follows_beside_a_file_whose_comparison_hangs(lab):
    create('a/w.db', 1), os.utime('a/w.db', (1, 1)), [create(f'a/x{n}.db') for n in range(200)]  # a switchover marks the 200 newest
    with lab.failing_disk(OWN_READS_HANG='hang'):
        lab.cluster()
    os.symlink('a/w.db', 'hang'), lab.must('switchover', 'a'), eventually(lambda: os.path.exists('hang.seen'))
    insert(lab.waiting('b/w.db'), 2), insert(lab.waiting('b/x0.db', 'applied:1'), 1), os.remove('hang'), lab.streams('b')
    assert values('a/w.db') == [1, 2] and not lab.saved('a')
