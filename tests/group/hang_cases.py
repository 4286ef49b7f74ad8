"""A disk hangs or fails for a long time, and the status names it."""
from groups import *
from slow_program_cases import go_on, program
from sync_cases import A, set_up, start
from voter_cases import elect


def waits_for_disk(lab, target, process):
    eventually(lambda: f'process {process.pid} has waited' in lab.problems(target))


@case
def a_hanging_sync_of_a_program_is_a_problem_until_that_is_killed(lab):
    create(A), set_up(lab)
    with lab.failing_disk(SYNCS_HANG='hang'):
        writer = program(lab, 'INSERT INTO t VALUES(1)', 'INSERT INTO t VALUES(2)')
    os.symlink('-wal', 'hang'), go_on(writer), waits_for_disk(lab, A, writer)
    writer.kill(), eventually(lambda: not lab.problems(A))


@case
def a_hanging_sync_of_the_log_is_a_problem_although_commits_go_on(lab):
    with lab.failing_disk(SYNCS_HANG='hang'):
        create(A), lab.cluster()
    os.symlink('/a/*/log/*', 'hang'), insert(lab.connect(A), 1), waits_for_disk(lab, 'a', lab.nodes['a'])
    os.remove('hang'), eventually(lambda: not lab.problems('a'))


@case
def a_primary_whose_disk_hangs_blames_no_replica(lab):
    with lab.failing_disk(SYNCS_HANG='hang'):
        old = elect(lab, 'abc', 'durable:1')[0]
    lab.streams(old, 2), os.symlink(f'/{old}/*', 'hang'), eventually(lambda: lab.leader() != old)
    eventually(lambda: 'disk of this node' in (said := lab.problems(old)) and 'too few' not in said)


@case
def a_witness_whose_disk_fails_says_so(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        elect(lab, 'abw', 'async')
    os.symlink('/w/*/canary', 'fail'), eventually(lambda: 'disk of this node' in lab.problems('w'))
    os.remove('fail'), eventually(lambda: not lab.problems('w'))


@case
def an_unreadable_wal_index_passes_for_no_lock(lab):
    with lab.failing_disk(READS_FAIL='fail'):
        create(A), lab.cluster()
    insert(db := lab.connect(A), 1), os.symlink(A + '-shm', 'fail'), insert(db, 2)
    eventually(lambda: 'Input/output error' in str(lab.databases('a')['problems']))
    os.remove('fail'), shows('b/x.db', 1, 2)


@case
def a_new_database_with_an_unreadable_wal_index_stops_a_switchover(lab):
    with lab.failing_disk(READS_FAIL='fail'):
        create(A), lab.cluster()
    os.symlink('a/y.db-shm', 'fail')
    with lab.hanging_thread('a', 'pack'):
        create('a/y.db'), insert(db := stock('a/y.db').thing, 1)
    eventually(lambda: lab.databases('a')['problems'])
    assert 'y.db' in str(lab.tanist('switchover', 'a').get('error'))


@case
def a_held_back_commit_fails_as_soon_as_a_gap_takes_it_back(lab):
    create(A), set_up(lab), (logged := lambda: b''.join(open(path, 'rb').read() for path in glob.glob(A + '-tanist/log/0*')))
    writer = program(lab, "PRAGMA tanist_ack='durable:1'; PRAGMA tanist_ack_timeout='1h'; INSERT INTO t VALUES(1)", "INSERT INTO t VALUES('held back')")
    lab.kill('b'), go_on(writer), eventually(lambda: b'held back' in logged())
    pathlib.Path(A + '-tanist/changed').touch(), lab.kill('a'), start(lab, 'a')  # an unreadable note causes a gap
    assert beside(writer.stdout.readline).result(PATIENCE) == f'{ROLLED_BACK}\n'
