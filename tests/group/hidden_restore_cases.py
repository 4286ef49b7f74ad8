"""A primary's file is restored beside its WAL, and SQLite goes on before the daemon looks."""
import shutil
import signal

from bad_block_cases import spoil
from groups import *
from sync_cases import A, B, set_up, start
from window_cases import copy_over, end_equal


def create_with_other():
    """The file `other` has a row in a page that no commit writes."""
    create(A, 1), shutil.copy(A, 'other'), run('other', 'INSERT INTO ballast VALUES(7)')


@contextlib.contextmanager
def paused(lab):
    lab.nodes['a'].send_signal(signal.SIGSTOP), os.waitpid(lab.nodes['a'].pid, os.WUNTRACED)
    yield
    lab.nodes['a'].send_signal(signal.SIGCONT)


def write_over(path):
    """Unlike cp, this does not truncate."""
    subprocess.run(['dd', 'if=other', 'of=' + path, 'conv=notrunc', 'bs=1M', 'status=none'], check=True)


def kill_program(lab):
    lab.processes[-1].kill(), lab.processes[-1].wait()


def await_look(lab):
    """The packer has seen the file and its wal-index as they are now."""
    lab.must('verify', 'a')


@case
def a_recovery_hides_no_restore_from_a_groups_primary(lab):
    create_with_other(), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    with paused(lab):
        kill_program(lab), copy_over(A), lab.program(A, 'INSERT INTO t VALUES(3)')
    end_equal()
    assert removed('b') == [[1, 2]] and 'beside its former -wal' in lab.must('status', 'a')['notice']


@case
def an_earlier_recovery_hides_no_restore_from_a_groups_primary(lab):
    create_with_other(), lab.cluster()
    with paused(lab):
        lab.program(A, 'INSERT INTO t VALUES(2)'), kill_program(lab), lab.program(A, 'SELECT * FROM t')
    shows(B, 1, 2), copy_over(A), end_equal()


@case
def a_restart_of_the_wal_hides_no_restore_from_a_groups_primary(lab):
    create_with_other(), lab.cluster(), (db := lab.connect(A)).executescript('INSERT INTO t VALUES(2);' * 5)
    db.executescript('PRAGMA wal_checkpoint;' + 'INSERT INTO t VALUES(3);' * 3 + 'PRAGMA wal_checkpoint'), await_look(lab)
    with paused(lab):
        copy_over(A), insert(db, 4)
    end_equal()


@case
def a_group_follows_a_restored_file_that_lacks_what_was_written_back(lab):
    create(A, 1), shutil.copy(A, 'other'), lab.cluster()
    lab.program(A, 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint'), await_look(lab)
    copy_over(A), shows(A, 1), shows(B, 1), await_look(lab)
    assert removed('b') == [[1, 2]]
    with paused(lab):  # a recovery brings the frames back
        kill_program(lab), lab.program(A, 'SELECT * FROM t')
    shows(A, 1, 2), shows(B, 1, 2)


@contextlib.contextmanager
def removed_under_the_engine(lab, *suffixes):
    """The application has ended, and the engine of a single database has not written its WAL back yet."""
    create_with_other(), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    with paused(lab):
        kill_program(lab), [os.remove(A + suffix) for suffix in suffixes]
        yield


@case
def the_engine_writes_no_removed_wal_into_a_restored_file(lab):
    with removed_under_the_engine(lab, '-wal', '-shm'):
        copy_over(A), (db := stock(A).thing).execute('INSERT INTO ballast VALUES(8)')
    eventually(lambda: 'was removed' in lab.problems(A)), db.close(), shows(B, 1), end_equal()


@case
def the_engine_leaves_a_removed_shm_when_the_later_programs_end(lab):
    with removed_under_the_engine(lab, '-shm'):
        (db := stock(A).thing).executescript('CREATE TABLE u(v); PRAGMA wal_checkpoint; INSERT INTO t VALUES(3)')
    eventually(lambda: '-shm was removed' in lab.problems(A)), db.close()
    shows(B, 1, 2, 3), end_equal(), eventually(lambda: not lab.problems(A))


@case
def the_status_names_a_wal_that_was_removed_under_the_engine(lab):
    with removed_under_the_engine(lab, '-wal'):
        (db := stock(A).thing).execute('INSERT INTO ballast VALUES(8)')
    eventually(lambda: '-wal was removed' in lab.problems(A))


@case
def no_switchover_leaves_the_commits_of_a_later_wal_behind(lab):
    with removed_under_the_engine(lab, '-wal', '-shm'):
        copy_over(A), insert(db := stock(A).thing, 3)
    assert 'error' in lab.tanist('switchover', A)
    db.close(), shows(B, 1, 3)


@case
def no_switchover_undoes_a_restore_that_began_with_the_wal(lab):
    with removed_under_the_engine(lab, '-wal'):
        copy_over(A), failure(db := stock(A).thing, 'SELECT * FROM t')
    assert '-wal was removed' in str(lab.tanist('switchover', A))
    db.close(), shows(B, 1), end_equal()


@case
def a_checkpoint_and_a_chmod_between_two_engines_cost_no_sync(lab):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2), lab.kill('a'), db.execute('PRAGMA wal_checkpoint')
    eventually(lambda: os.chmod(A, 0o600) or os.stat(A).st_ctime_ns > os.stat(A).st_mtime_ns), start(lab, 'a'), insert(db, 3)
    assert open('b.log').read().count('sync is installed') == 1


@case
def an_older_file_with_a_page_of_the_wal_passes_for_no_checkpoint(lab):
    create_with_other(), run('other', 'INSERT INTO t VALUES(2)'), os.utime('other', (1, 1)), set_up(lab)
    lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.kill('a'), kill_program(lab)
    shutil.copy2('other', A), start(lab, 'a'), end_equal()


@case
def a_kill_of_all_in_the_engines_own_checkpoint_costs_no_sync(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        create(A, 1), set_up(lab)
    lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), os.symlink(A, 'hangs'), kill_program(lab)
    eventually(lambda: os.path.exists('hangs.seen')), lab.kill('a'), start(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 3)
    assert open('b.log').read().count('sync is installed') == 1


@case
def a_replica_follows_a_restored_file_that_lacks_what_was_written_back(lab):
    create(A, 1), shutil.copy(A, 'other'), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    with paused(lab):
        db.execute('PRAGMA wal_checkpoint'), copy_over(A), db.execute('INSERT INTO ballast VALUES(8)')
    eventually(lambda: open('b.log').read().count('sync is installed') > 1)
    eventually(lambda: db.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchone()[0] == 0), shows(B, 1), end_equal()


@case
def a_touch_between_two_engines_rolls_no_commit_back(lab):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2), db.execute('PRAGMA wal_checkpoint')
    lab.kill('a'), os.utime(A, (1, 1)), start(lab, 'a'), insert(db, 3), shows(B, 1, 2, 3)
    assert open('a.log').read().count('past SQLite') == 1


def follows_when_the_wal_ends(lab, db):
    syncs = lambda: open('b.log').read().count('sync is installed')
    before = eventually(syncs)
    start(lab, 'a'), eventually(lambda: syncs() > before)
    eventually(lambda: db.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchone()[0] == 0), shows(B, 1), end_equal()


@case
def a_restart_forgets_no_restore_that_lacks_what_was_written_back(lab):
    create(A, 1), shutil.copy(A, 'other'), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    with paused(lab):
        db.execute('PRAGMA wal_checkpoint'), copy_over(A), db.execute('INSERT INTO ballast VALUES(8)')
    eventually(lambda: open('b.log').read().count('sync is installed') > 1), lab.kill('a'), follows_when_the_wal_ends(lab, db)


@case
def a_checkpoint_between_two_engines_hides_no_later_restore(lab):
    create(A, 1), shutil.copy(A, 'other'), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    lab.kill('a'), db.execute('PRAGMA wal_checkpoint'), copy_over(A), follows_when_the_wal_ends(lab, db)


@case
def a_wal_that_was_filled_and_restarted_unseen_is_no_write_past_sqlite(lab):
    create(A, 1), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2), lab.stop('a')
    insert(db, 3), db.executescript('PRAGMA wal_checkpoint(TRUNCATE)'), insert(db, 4), start(lab, 'a'), shows(B, 1, 2, 3, 4)
    assert 'while nothing captured it' in (said := open('a.log').read()) and 'past SQLite' not in said


@case
def a_file_that_cannot_be_read_does_not_pass_for_unchanged(lab):
    create(A, 1), shutil.copy(A, 'other'), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    page, = db.execute("SELECT rootpage FROM sqlite_master WHERE name = 't'").fetchone()
    lab.kill('a'), db.execute('PRAGMA wal_checkpoint'), copy_over(A), spoil(A, (page - 1) * 4096)
    with lab.failing_disk(BAD_BLOCK='bad'):
        start(lab, 'a'), os.remove('bad')
    assert 'the check for a restore has failed' in open('a.log').read()
    eventually(lambda: db.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchone()[0] == 0), shows(B, 1), end_equal()


def recover_wal(lab):
    """The engine starts beside a recovered WAL, which has row 2."""
    set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.kill('a'), kill_program(lab)
    (db := stock(A).thing).execute('SELECT * FROM t').fetchall(), start(lab, 'a')
    return db


def create_with_other_rows():
    """The file `other` has the same header, and differs in two pages that no commit writes."""
    create(A, 1), run(A, 'CREATE TABLE u(v)'), shutil.copy(A, 'other')
    run('other', 'INSERT INTO ballast VALUES(7)'), run('other', 'INSERT INTO u VALUES(7)')


@case
def a_recovery_hides_no_write_in_place_from_the_engine(lab):
    create_with_other_rows(), (db := recover_wal(lab)), write_over(A), end_equal(), db.close(), shows(A, 1, 2)


@case
def a_recovery_hides_no_restore_from_the_next_engine(lab):
    create_with_other_rows(), (db := recover_wal(lab)), lab.kill('a'), copy_over(A), start(lab, 'a')
    end_equal(), db.close(), shows(A, 1, 2)


@case
def a_checkpoint_explains_no_page_that_its_wal_lacks(lab):
    create_with_other_rows(), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    with paused(lab):
        write_over(A), db.execute('PRAGMA wal_checkpoint')
    end_equal(), shows(B, 1, 2)


@case
def a_checkpoint_between_two_engines_explains_no_other_header(lab):
    create(A, 1), shutil.copy(A, 'other'), run('other', 'CREATE VIEW w AS SELECT 1'), set_up(lab)
    insert(db := stock(A).thing, 2), shows(B, 1, 2), lab.kill('a'), copy_over(A), db.execute('PRAGMA wal_checkpoint')
    start(lab, 'a'), eventually(lambda: not failure(stock(B).thing, 'SELECT * FROM w')), shows(B, 1, 2)


@case
def touch_chmod_checkpoints_and_kills_after_a_recovery_cost_no_gap(lab):
    create(A, 1, megabytes=1), (db := recover_wal(lab))
    for sql in '', 'DELETE FROM ballast; VACUUM; PRAGMA wal_checkpoint':
        os.utime(A), os.chmod(A, 0o600), lab.must('verify', A), lab.kill('a'), db.executescript(sql), os.utime(A), start(lab, 'a')
    insert(db, 3), shows(B, 1, 2, 3)
    assert open('a.log').read().count('compare the database anew') == 1


@case
def the_status_names_a_restore_that_replicas_follow_only_when_the_wal_ends(lab):
    create(A, 1), shutil.copy(A, 'other'), set_up(lab), insert(db := stock(A).thing, 2), shows(B, 1, 2)
    lab.kill('a'), db.executescript('PRAGMA wal_checkpoint'), copy_over(A), start(lab, 'a')
    assert 'end its programs' in str(lab.tanist('status', A)['notice'])


@case
def the_status_names_a_write_in_place_that_proves_no_restore(lab):
    create(A, 1), shutil.copy(A, 'other'), run(A, 'UPDATE t SET v = 2'), set_up(lab)
    lab.program(A, 'INSERT INTO ballast VALUES(1)'), lab.must('verify', A), write_over(A)
    eventually(lambda: 'the replicas may differ' in lab.must('status', A)['notice'])
    kill_program(lab), shows(B, 1), eventually(lambda: lab.must('status', A)['notice'] == '')


def restore_all_but_the_state(lab):
    """The copy of a running group has the pack, and each -wal."""
    create(A, 1), lab.cluster(), insert(db := lab.waiting(A, 'applied:1'), 2)
    subprocess.run('tar -C a --exclude=.group-tanist --exclude=*-shm -cf copy .', shell=True)
    insert(db, 3), db.close(), lab.stop('b'), lab.stop('a'), subprocess.run('tar -C a -xf copy', shell=True, check=True)


@case
def a_replica_keeps_the_databases_that_a_restored_pack_takes_back(lab):
    restore_all_but_the_state(lab), lab.start('a'), lab.start('b'), shows(B, 1, 2)
    assert removed('b') == [[1, 2, 3]]


@case
def a_replica_keeps_them_although_the_restored_pack_has_gone_on(lab):
    restore_all_but_the_state(lab), lab.start('a'), [lab.connect(A).execute(f'INSERT INTO t VALUES({value})').execute('SELECT tanist_position()') for value in (7, 8)]
    lab.start('b'), shows(B, 1, 2, 7, 8)
    assert removed('b') == [[1, 2, 3]]


def restore_from_replica(lab, others):
    """No event reports the copy, and its counter of changes is not lower."""
    create(A, 1), [shutil.copy(A, f'a/{number}.db') for number in range(others)], lab.cluster(), shows(B, 1)
    lab.stop('b'), shutil.copy(B, 'other'), lab.start('b'), run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.must('pause', 'a'), lab.stop('a'), shutil.copyfile('other', A), lab.start('a'), shows(B, 1)
    assert removed('b') == [[1, 2]]
    eventually(lambda: not is_read_only(A))


@case
def a_copy_of_a_replicas_file_over_a_stopped_primarys_is_no_commit(lab):
    restore_from_replica(lab, others=0)


@case
def a_copy_of_a_replicas_file_is_no_commit_in_a_large_group_either(lab):
    restore_from_replica(lab, others=201)
