"""The role changes while a program uses another -shm or -wal than the engine."""
import resource

from groups import *
from hidden_restore_cases import kill_program, paused, removed_under_the_engine, write_over
from limit_cases import application
from sync_cases import A, B, set_up, start


def demotion_saves_commit(lab, *suffixes, removal=removed_under_the_engine):
    with removal(lab, *suffixes):
        insert(db := stock(A).thing, 3), lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    eventually(lambda: 'cannot become a replica yet' in open('a.log').read() and 'end all programs' in lab.problems(A))
    insert(db, 4), db.close(), (saved := eventually(lambda: lab.must('diverged', 'list', A)['diverged'])), shows(A, 1, 2)
    eventually(lambda: 'error' not in lab.tanist('diverged', 'export', A, saved[0]['name'], 'out.db'))
    with stock('out.db') as out:
        assert {(3,), (4,)} <= set(out.execute('SELECT here FROM tanist_row'))


@case
def a_demotion_saves_the_commits_beside_a_later_shm(lab):
    demotion_saves_commit(lab, '-shm')


@case
def a_demotion_saves_the_commits_beside_a_later_shm_and_wal(lab):
    demotion_saves_commit(lab, '-shm', '-wal')


@contextlib.contextmanager
def removed_under_a_comparison(lab, *suffixes):
    wal_descriptors = lambda: sum(path.endswith('x.db-wal') for path in lab.open_files('a'))
    create(A, 1, megabytes=3), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    eventually(lambda: wal_descriptors() == 3, 'only capture has the database open')
    with contextlib.ExitStack() as later:
        with lab.hanging_thread('b', 'apply'):
            beside(lab.tanist, 'verify', A), eventually(lambda: wal_descriptors() == 4), later.enter_context(paused(lab))
        kill_program(lab), [os.remove(A + suffix) for suffix in suffixes]
        yield


@case
def a_demotion_saves_the_commits_of_a_later_wal_while_a_comparison_reads_the_former(lab):
    demotion_saves_commit(lab, '-shm', '-wal', removal=removed_under_a_comparison)


@case
def a_comparison_beside_a_removed_wal_says_so_and_creates_no_other(lab):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2), os.remove(A + '-wal')
    assert '-wal was removed' in str(lab.tanist('verify', A)) and not os.path.exists(A + '-wal')


@case
def a_fence_overwrites_no_commit_beside_a_later_shm(lab):
    with removed_under_the_engine(lab, '-shm'):
        insert(db := stock(A).thing, 3)
    said = str(lab.tanist('fence', A))
    db.close(), shows(B, 1, 2, 3), eventually(lambda: is_read_only(A))
    assert '-shm was removed' in said


@case
def a_fence_destroys_no_commit_of_a_removed_wal(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal'))  # the first sync has ended
    insert(db := stock(A).thing, 2), shows(B, 1, 2), os.remove(A + '-wal')
    assert '-wal was removed' in lab.must('fence', A)['stock_processes']
    db.close(), eventually(lambda: 'every write is refused' in lab.problems(A)), shows(A, 1, 2), shows(B, 1, 2)


@case
def a_sync_costs_no_commit_of_a_removed_wal(lab):
    create(A, 1, megabytes=60), lab.must('init', A), insert(db := stock(A).thing, 2), os.symlink('/pages', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        start(lab, 'b')
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: os.path.exists('hang.seen'))
    assert sum(path.endswith('x.db-wal') for path in lab.open_files('a')) > 3  # capture has three
    os.remove(A + '-wal'), db.close(), eventually(lambda: 'moved, replaced or deleted' in open('a.log').read())
    os.remove('hang'), shows(B, 1, 2), lab.stop('a'), shows(A, 1, 2)


def commit_in_wal(lab, **links):
    with lab.failing_disk(**links):
        create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal'))
    insert(db := stock(A).thing, 2), shows(B, 1, 2)
    return db


def is_written_back():
    with stock(A, 'ro&immutable=1') as file:
        return file.execute('SELECT * FROM t WHERE v = 2').fetchall()


def all_go_on(lab):
    eventually(lambda: not any('-wal (deleted)' in path for path in lab.open_files('a')))
    run(A, 'INSERT INTO t VALUES(3)'), shows(A, 1, 2, 3), shows(B, 1, 2, 3), eventually(lambda: not lab.problems(A))


@case
def a_refused_switchover_costs_no_commit_of_a_removed_wal(lab):
    db = commit_in_wal(lab)
    os.remove(A + '-wal'), (answer := beside(lab.tanist, 'switchover', A))
    eventually(lambda: 'did not rest' in open('a.log').read()), db.close()  # its hold lasts for the whole drain
    assert 'error' in answer.result()
    all_go_on(lab)


@case
def a_demotion_under_way_costs_no_commit_of_a_removed_wal(lab):
    db = commit_in_wal(lab, SYNCS_HANG='hang')
    os.symlink('/a/*/audit*', 'hang')
    with paused(lab):
        lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    eventually(lambda: os.path.exists('hang.seen')), os.remove(A + '-wal'), db.close(), eventually(is_written_back)
    os.remove('hang'), eventually(lambda: lab.must('status', A)['role'] == 'replica')
    run(B, 'INSERT INTO t VALUES(3)'), shows(A, 1, 2, 3)


@case
def a_full_disk_costs_no_commit_of_a_removed_wal(lab):
    lab.small_disk('a'), (db := commit_in_wal(lab)).execute('INSERT INTO ballast VALUES(randomblob(100000))')
    with full_disk('a'):
        os.remove(A + '-wal'), db.close(), eventually(lambda: 'loses its commits' in lab.problems(A))
    all_go_on(lab), become_equal('a', 'b')


@case
def an_engine_in_a_thread_keeps_a_removed_wal_until_the_last_close(lab):
    create(A, 1), set_up(lab), lab.must('pause', A), lab.stop('a')
    application(lab, """import os; commit(2)
        db.executescript("PRAGMA tanist_ack='durable:1'; INSERT INTO ballast VALUES(1)"); os.remove('a/x.db-wal')
        for _ in range(50): db.execute('INSERT INTO ballast VALUES(1)'), time.sleep(0.01)  # the engine looks every 100 ms
        db.close()""", ship='thread')
    start(lab, 'a'), shows(A, 1, 2), become_equal('a', 'b')


@contextlib.contextmanager
def between_failed_write_backs(lab):
    """The file cannot grow, so each try writes only its first pages."""
    (db := commit_in_wal(lab)).execute('INSERT INTO ballast VALUES(randomblob(100000))'), insert(db, 2), shows(B, 1, 2, 2)
    subprocess.run(['cp', A, 'other']), resource.prlimit(pid := lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (50000, -1))
    os.remove(A + '-wal'), db.close(), eventually(lambda: 'loses its commits' in lab.problems(A))
    yield
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (-1, -1))


@case
def a_repeated_write_back_spares_a_restore_in_place(lab):
    def restore_between_tries():
        with paused(lab):
            return 0.1 < time.time() - os.path.getmtime(A) < 0.2 and not write_over(A)
    with between_failed_write_backs(lab):
        eventually(restore_between_tries)
    shows(B, 1), shows(A, 1), eventually(lambda: not lab.problems(A))


@case
def a_repeated_write_back_takes_a_touch_for_no_restore(lab):
    with between_failed_write_backs(lab):
        os.utime(A)
    eventually(lambda: 'moved, replaced' in open('a.log').read()), shows(A, 1, 2, 2), become_equal('a', 'b')


@case
def a_repeated_write_back_has_a_last_try_at_a_stop(lab):
    with between_failed_write_backs(lab):
        pass
    lab.stop('a'), shows(A, 1, 2, 2)


@case
def a_repeated_write_back_that_is_given_up_leaves_a_notice(lab):
    with between_failed_write_backs(lab):
        pathlib.Path(A + '-wal').write_bytes(bytes(32))  # as a later program's
        eventually(lambda: 'integrity_check' in str(lab.must('status', A)['notice']))
