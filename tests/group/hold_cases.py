"""A hold and a delay last across restarts, power cuts and full disks."""
import resource
import shutil

from groups import *


def sync(*words):
    subprocess.run(['sync', *words], check=True)


def cut_power_before_intent(lab):
    """The disk of b has the row 2 in the pack's WAL, and an older intent."""
    lab.own_machine('b'), create('a/x.db', 1), lab.cluster(), eventually(lambda: os.path.getsize('b/.group-wal') == 0), sync('-f', 'b')
    insert(lab.waiting('a/x.db', 'applied:1'), 2), lab.kill('b'), sync('b/.group-wal'), lab.cut_power('b')


def delete_rows(lab):
    """A replica's start replays no last commit, so two more follow."""
    lab.waiting('a/x.db').executescript('DELETE FROM t; INSERT INTO t VALUES(8); INSERT INTO t VALUES(9)')


def rows_after_start(lab, *options):
    lab.start('b', *options), lab.must('hold', 'b'), lab.must('backup', 'b', 'copy')
    return values('copy/x.db')


@case
def a_hold_after_a_power_cut_lasts_across_a_restart(lab):
    cut_power_before_intent(lab), lab.must('hold', 'b'), lab.start('b'), shows('b/x.db', 1, 2), delete_rows(lab), lab.stop('b')
    assert rows_after_start(lab) == [1, 2]


@case
def a_new_delay_after_a_power_cut_lasts_across_a_restart(lab):
    cut_power_before_intent(lab), lab.start('b', '--apply-delay', '1h'), shows('b/x.db', 1, 2), delete_rows(lab), lab.stop('b')
    assert rows_after_start(lab, '--apply-delay', '1h') == [1, 2]


@contextlib.contextmanager
def failing_apply(lab):
    """The log of b has a DELETE, for which its WAL has no room."""
    create('a/x.db'), lab.cluster(), insert(db := lab.waiting('a/x.db', 'applied:1'), 1), lab.must('hold', 'b')
    db.executescript("PRAGMA tanist_ack='durable:1'; BEGIN; DELETE FROM t; INSERT INTO ballast VALUES(randomblob(900000)); COMMIT")
    insert(db, 8), insert(db, 9)
    with full_disk('b'):
        lab.must('hold', '--release', 'b'), eventually(lambda: 'apply is held up' in open('b.log').read())
        yield


@case
def a_hold_after_a_failed_apply_lasts_across_a_restart(lab):
    lab.small_disk('b')
    with failing_apply(lab):
        lab.must('hold', 'b'), lab.kill('b')
    assert rows_after_start(lab) == [1]


@case
def a_hold_after_a_failed_apply_lasts_across_a_power_cut(lab):
    lab.own_machine('b')
    with failing_apply(lab):
        lab.must('hold', 'b')
    lab.cut_power('b')
    assert rows_after_start(lab) == [1]


@case
def a_hold_that_cannot_be_kept_still_stops_the_replica(lab):
    create('a/x.db', 1), lab.cluster(), os.makedirs('b/.group-tanist/hold/in_the_way')
    assert 'a restart ends the hold' in str(lab.tanist('hold', 'b'))
    delete_rows(lab), lab.must('backup', 'b', 'copy')
    assert values('copy/x.db') == [1] and lab.must('status', 'b')['late']['held']


@case
def a_hold_after_a_clean_stop_lasts_across_a_boot(lab):
    lab.own_machine('b')
    with failing_apply(lab):
        lab.stop('b')
    lab.must('hold', 'b'), sync('-f', 'b'), lab.cut_power('b')
    assert rows_after_start(lab) == [1]


@case
def a_hold_after_a_kill_warns_of_the_replay(lab):
    create('a/x.db', 1), lab.cluster(), lab.kill('b')
    assert 'applies the whole log' in lab.must('hold', 'b')['warning']


@contextlib.contextmanager
def failed_commit(lab, node):
    """The held node has begun a commit, and its WAL gave an I/O error. It is held again."""
    limit = lambda size: resource.prlimit(lab.nodes[node].pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit(20000), lab.must('hold', '--release', node), eventually(lambda: 'apply is held up' in open(node + '.log').read())
    yield lab.must('hold', node)
    limit(resource.RLIM_INFINITY)


@case
def a_failover_keeps_the_records_of_a_failed_commit_that_ends_at_the_cut(lab):
    create('a/x.db', 1), lab.cluster('abc'), lab.must('hold', 'c'), (db := lab.waiting('a/x.db', 'durable:2'))
    db.executescript('BEGIN; INSERT INTO t VALUES(2); INSERT INTO ballast VALUES(randomblob(40000)); COMMIT'), shows('b/x.db', 1, 2)
    with failed_commit(lab, 'c'):
        lab.kill('b')
    db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 3), lab.kill('a'), lab.start('b'), lab.fail_over('a', 'b')
    insert(lab.waiting('b/x.db'), 4), lab.must('hold', '--release', 'c'), shows('c/x.db', 1, 2, 4)


@case
def a_hold_after_an_io_error_warns_that_a_restart_completes_the_commit(lab):
    create('a/x.db', 1), lab.cluster(), lab.must('hold', 'b')
    lab.waiting('a/x.db').executescript('BEGIN; DELETE FROM t; INSERT INTO ballast VALUES(randomblob(40000)); COMMIT')
    with failed_commit(lab, 'b') as answer:
        assert values('b/x.db') == [1]
    lab.stop('b')
    assert 'completes a commit' in answer['warning'] and rows_after_start(lab) == []


@case
def a_replica_that_awaits_a_sync_after_a_power_cut_shows_its_files_as_pending(lab):
    lab.own_machine('b'), create('a/x.db', 1), lab.cluster(), create('a/y.db', 7, megabytes=1), become_equal('a', 'b')
    lab.waiting('a/x.db', 'applied:1').execute('INSERT INTO ballast VALUES(?)', (blob := os.urandom(3000),)), lab.kill('b')
    subprocess.run(['sync', 'b/.group-tanist/intent', 'b/.group-wal'], check=True), lab.kill('a'), lab.cut_power('b')
    for path in map(pathlib.Path, glob.glob('b/.group-tanist/log/*.log')):
        path.write_bytes(path.read_bytes().replace(blob[1000:1016], bytes(16)))
    lab.start('b'), eventually(lambda: 'its log has lost' in lab.problems('b'))
    assert lab.databases('b')['pending']


@case
def a_hold_that_is_late_still_says_that_it_is_not_kept(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        create('a/x.db', 1), lab.cluster()
    os.symlink('b/.group-tanist/*', 'fails'), os.makedirs('b/.group-tanist/hold/in_the_way')
    assert 'a restart ends the hold' in str(lab.tanist('hold', 'b'))


@case
def a_hold_that_was_not_kept_is_written_later(lab):
    create('a/x.db', 1), lab.cluster(), os.makedirs('b/.group-tanist/hold/in_the_way')
    assert 'error' in lab.tanist('hold', 'b')
    shutil.rmtree('b/.group-tanist/hold'), delete_rows(lab), lab.stop('b')
    assert rows_after_start(lab) == [1]


@case
def a_failed_release_leaves_the_status_and_the_next_start_in_agreement(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create('a/x.db', 1), lab.cluster(), lab.must('hold', 'b'), delete_rows(lab)
    os.symlink('0 fsync:*/b/.group-tanist', 'fails')
    assert 'error' in lab.tanist('hold', '--release', 'b')
    os.remove('fails'), (late := lab.must('status', 'b')['late']), lab.stop('b')
    assert late['held'] and rows_after_start(lab) == [1]


@case
def a_hold_warns_if_the_stop_could_not_sync_its_bound(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        create('a/x.db', 1), lab.cluster(), eventually(lambda: os.path.getsize('b/.group-wal') == 0)
    os.symlink('b/.group-tanist/intent', 'fails'), lab.stop('b')
    assert 'warning' in lab.must('hold', 'b')


@case
def a_hold_that_is_not_stored_outlasts_a_failover(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create('a/x.db', 1), lab.cluster('abc')
    os.symlink('0 open:*/c/.group-tanist/hold*', 'fails')
    assert 'the replica is held' in str(lab.tanist('hold', 'c'))
    (db := lab.waiting('a/x.db', 'durable:2')).execute('DELETE FROM t'), lab.kill('b')
    db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 3), lab.kill('a'), lab.start('b'), lab.fail_over('a', 'b')
    insert(lab.waiting('b/x.db'), 4)
    assert lab.must('status', 'c')['late']['held'] and values('c/x.db') == [1]


@case
def the_status_says_that_a_hold_is_not_stored_until_it_is(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create('a/x.db', 1), lab.cluster()
    os.symlink('0 open:*/b/.group-tanist/hold*', 'fails'), lab.tanist('hold', 'b')
    assert 'hold is not stored' in lab.must('status', 'b')['notice']
    os.remove('fails'), eventually(lambda: 'hold is not stored' not in lab.must('status', 'b')['notice'])
    assert os.path.exists('b/.group-tanist/hold')


@case
def a_hold_warns_of_both_a_failed_commit_and_pending_files(lab):
    create('a/x.db', 1), create('a/y.db', 1), lab.cluster()
    with lab.write_lock('b/y.db'):
        insert(lab.waiting('a/y.db'), 2), eventually(lambda: lab.databases('b')['pending']), lab.must('hold', 'b')
        lab.waiting('a/x.db').execute('INSERT INTO ballast VALUES(randomblob(40000))')
        with failed_commit(lab, 'b') as answer:
            assert 'completes a commit' in answer['warning'] and 'still get those' in answer['warning'], answer
