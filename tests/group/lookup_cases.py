"""A `stat`, a listing or a whole second disk hangs. The databases that do not need it go on."""
import ctypes
import signal

from fairness_cases import problem_of
from groups import *
from overdue_cases import frozen_disk, others_go_on
from overdue_read_cases import disk_behind_fuse, evict, stopped

SCAN = 60 + PATIENCE  # both daemons list their directories once a minute


def start_with(lab, *patterns):
    create('a/x.db'), lab.must('init', 'a', '--pattern', '*.db', *(f'--pattern={one}' for one in patterns))
    lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')


def commits_until(lab, condition, seconds=PATIENCE):
    """Fails if one of the commits to x.db is not applied."""
    db = lab.waiting('a/x.db', 'applied:1')
    eventually(lambda: insert(db, 0) or condition(), seconds=seconds), insert(db, 0)


def hang_in_stat(lab, *names):
    [create(f'a/{name}.db') for name in ('x', *names)]
    with lab.failing_disk(STATS_HANG='hang'):
        lab.must('init', 'a'), lab.start('a')
    lab.start('b'), lab.add('a', 'b'), lab.streams('a'), os.symlink('y.db', 'hang')


def second_disk(lab, path):
    subprocess.run(['/sbin/mkfs.ext4', '-q', 'eu.disk', '64M'], stdout=subprocess.DEVNULL), lab.mount(path, '-o', 'loop', 'eu.disk')


def threads(lab, node):
    return len(os.listdir(f'/proc/{lab.nodes[node].pid}/task'))


@case
def a_hanging_stat_of_an_idle_database_is_named_and_holds_up_no_other(lab):
    hang_in_stat(lab, 'y'), others_go_on(lab), commits_until(lab, lambda: 'y.db hangs' in lab.problems('a'))
    assert 'y.db hangs' in lab.tanist('switchover', 'a', '--to', 'b')['error']['message']
    os.remove('hang'), eventually(lambda: not lab.problems('a')), lab.must('switchover', 'a', '--to', 'b')


@case
def a_commit_to_a_database_whose_stat_hangs_waits_and_arrives_later(lab):
    hang_in_stat(lab, 'y'), eventually(lambda: 'y.db hangs' in lab.problems('a'))
    assert failure(lab.waiting('a/y.db', 'durable:1', '200ms'), 'INSERT INTO t VALUES(1)') == UNCONFIRMED
    commits_until(lab, lambda: 'y.db hangs' in problem_of(lab, 'y.db'))
    os.remove('hang'), shows('b/y.db', 1), eventually(lambda: not lab.databases('a')['problems'])


@case
def a_hanging_stat_of_a_new_database_holds_up_no_other(lab):
    hang_in_stat(lab), create('a/y.db', 1), others_go_on(lab), os.remove('hang'), shows('b/y.db', 1)


@case
def a_stat_that_is_always_slow_keeps_no_database_from_the_replica(lab):
    with lab.failing_disk(STATS_ARE_SLOW='slow'):
        lab.cluster()
    os.symlink('a/y.db*', 'slow'), create('a/y.db', 1), shows('b/y.db', 1)


@case
def many_hanging_stats_of_a_second_disk_take_few_threads(lab):
    lab.small_disk('a/eu'), [create(f'a/eu/{number}.db') for number in range(100)]
    with lab.failing_disk(STATS_HANG='hang'):
        start_with(lab, 'eu/*.db')
    before = threads(lab, 'a')
    os.symlink('eu/*.db', 'hang'), commits_until(lab, lambda: threads(lab, 'a') >= before + 7, SCAN)
    [run(f'a/eu/{number}.db', 'INSERT INTO t VALUES(1)') for number in range(100)], create('a/new.db', 1), shows('b/new.db', 1)
    commits_until(lab, lambda: lab.databases('a')['with_problem'] >= 100)
    assert threads(lab, 'a') <= before + 12
    os.remove('hang'), become_equal('a', 'b'), eventually(lambda: not lab.databases('a')['problems'])


@case
def many_hanging_reads_of_a_second_disk_take_few_threads(lab):
    lab.small_disk('a/eu'), [create(f'a/eu/{number}.db') for number in range(30)]
    with lab.failing_disk(OWN_READS_HANG='hang'):
        start_with(lab, 'eu/*.db')
    before = threads(lab, 'a')
    os.symlink('a/eu/*.db', 'hang'), [run(f'a/eu/{number}.db', 'INSERT INTO t VALUES(1)') for number in range(30)]
    commits_until(lab, lambda: lab.databases('a')['with_problem'] >= 30)
    assert threads(lab, 'a') <= before + 12
    os.remove('hang'), become_equal('a', 'b'), eventually(lambda: not lab.databases('a')['problems'])


@case
def a_frozen_disk_of_a_primary_holds_up_no_other(lab):
    second_disk(lab, 'a/eu'), create('a/eu/y.db'), start_with(lab, 'eu/*.db')
    with contextlib.ExitStack() as freeze:
        with stopped(lab.nodes['a']):
            insert(db := stock('a/eu/y.db').thing, 1), freeze.enter_context(frozen_disk('a/eu'))
        commits_until(lab, lambda: 'y.db hangs' in problem_of(lab, 'eu/y.db'))
    shows('b/eu/y.db', 1), db.close()


@case
def a_wal_index_on_a_disk_that_stands_still_holds_up_no_other(lab):
    server = disk_behind_fuse(lab, 'a/eu')
    create('a/eu/y.db'), start_with(lab, 'eu/*.db')
    with lab.hanging_thread('a', 'pack'):
        lab.program('a/eu/y.db', 'INSERT INTO t VALUES(1)'), page_out(lab.processes[-1], 'a/eu/y.db-shm'), server.send_signal(signal.SIGSTOP)
    with stopped(server):
        commits_until(lab, lambda: 'y.db hangs' in problem_of(lab, 'eu/y.db'))
    shows('b/eu/y.db', 1)


@case
def the_recovery_on_a_disk_that_stands_still_holds_up_no_other(lab):
    server = disk_behind_fuse(lab, 'a/eu')
    create('a/eu/y.db'), start_with(lab, 'eu/*.db'), lab.program('a/eu/y.db', 'INSERT INTO t VALUES(1)'), shows('b/eu/y.db', 1)
    with stopped(server):
        lab.processes[-1].kill(), commits_until(lab, lambda: problem_of(lab, 'eu/y.db'))
    eventually(lambda: not lab.databases('a')['problems'] and not os.path.exists('a/eu/y.db-wal'))


@case
def the_recovery_on_a_frozen_disk_holds_up_no_other(lab):
    second_disk(lab, 'a/eu'), create('a/eu/y.db'), start_with(lab, 'eu/*.db')
    lab.program('a/eu/y.db', 'INSERT INTO t VALUES(1)'), shows('b/eu/y.db', 1)
    with frozen_disk('a/eu'):
        lab.processes[-1].kill(), commits_until(lab, lambda: problem_of(lab, 'eu/y.db'))
    eventually(lambda: not lab.databases('a')['problems'] and not os.path.exists('a/eu/y.db-wal'))


@case
def the_close_on_a_frozen_disk_holds_up_no_other_on_a_replica(lab):
    second_disk(lab, 'b/eu'), os.mkdir('a/eu'), create('a/eu/y.db'), start_with(lab, 'eu/*.db')
    lab.waiting('a/eu/y.db', 'applied:1').execute('INSERT INTO ballast VALUES(randomblob(500000))')
    with frozen_disk('b/eu'):
        if not os.path.exists('b/eu/y.db-shm'):
            raise Skipped('the replica has closed the file before the freeze')
        commits_until(lab, lambda: problem_of(lab, 'eu/y.db', 'b'))
    become_equal('a', 'b')


def page_out(process, path):
    """The kernel keeps a mapped page in its cache."""
    PROCESS_MADVISE, MADV_PAGEOUT = 440, 21
    line = next(line for line in open(f'/proc/{process.pid}/maps') if line.endswith(path + '\n'))
    begin, end = (int(address, 16) for address in line.split()[0].split('-'))
    evict(path, 0)
    if LIBC.syscall(PROCESS_MADVISE, os.pidfd_open(process.pid), (ctypes.c_size_t * 2)(begin, end - begin), 1, MADV_PAGEOUT, 0) < 0:
        raise Skipped('it must page a mapping out')
    evict(path, 0)


@case
def a_hanging_scan_of_a_second_disk_holds_up_no_other_on_either_node(lab):
    """A real disk that stands still for a minute would stop each sync of this machine."""
    os.mkdir('b'), lab.small_disk('a/eu'), lab.small_disk('b/eu'), create('a/eu/y.db')
    with lab.failing_disk(OWN_READS_HANG='hang'):
        start_with(lab, 'eu/*.db')
    os.symlink('eu/.group-part', 'hang')
    commits_until(lab, lambda: 'eu/ hangs' in lab.problems('a') and 'eu/ hangs' in lab.problems('b'), SCAN + 20)
    insert(db := lab.connect('a/x.db'), 7), lab.must('backup', 'a', 'copy')
    assert values('copy/x.db')[-1] == 7 and values('copy/eu/y.db') == []
    os.remove('hang'), run('a/eu/y.db', 'INSERT INTO t VALUES(1)'), shows('b/eu/y.db', 1)
    eventually(lambda: not lab.problems('a') + lab.problems('b'))


@case
def a_frozen_disk_with_many_directories_holds_up_no_other_on_a_replica(lab):
    os.mkdir('b'), [(os.makedirs(f'a/eu/{number}'), create(f'a/eu/{number}/y.db')) for number in range(30)]
    second_disk(lab, 'b/eu'), start_with(lab, *(f'eu/{number}/*.db' for number in range(30)))
    eventually(lambda: all(time.time() - os.path.getctime(path) > 1.1 for path in glob.glob('b/eu/*/y.db')))
    with frozen_disk('b/eu'):
        [insert(lab.waiting(f'a/eu/{number}/y.db'), 1) for number in range(30)], commits_until(lab, lambda: lab.databases('b')['problems'])
    become_equal('a', 'b')
