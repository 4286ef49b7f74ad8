"""A daemon, a role or a command ends in order while other work goes on."""
import signal

from archive_cases import commit, restored, set_up, start
from groups import *


def hang(path):
    os.symlink(path, 'hangs')
    return lambda: os.path.exists('hangs.seen')


def hang_in_log_file(lab):
    with lab.failing_disk(SYNCS_HANG='hangs'):
        set_up(lab)
    start(lab, 'b'), lab.add('a/x.db', 'b'), shows('b/x.db')
    hangs = hang('/archive/*')
    insert(lab.waiting('a/x.db'), 1), eventually(hangs)


@case
def a_hanging_archive_does_not_prevent_a_stop(lab):
    hang_in_log_file(lab), lab.nodes['a'].terminate()
    assert lab.nodes['a'].wait(PATIENCE) == 0 and 'the archive lacks the last commits' in open('a.log').read()
    start(lab, 'a'), lab.wait_archived('a/x.db')
    assert restored(lab) == [1]


@case
def a_hanging_archive_does_not_prevent_a_demotion_and_its_late_file_does_no_harm(lab):
    hang_in_log_file(lab)
    eventually(lambda: lab.tanist('switchover', 'a/x.db', '--to', 'b') and lab.must('status', 'b/x.db')['role'] == 'primary')
    commit(lab, 'b', 2), shows('a/x.db', 1, 2)
    os.remove('hangs'), eventually(lambda: not glob.glob('archive/**/*.new-*', recursive=True))
    assert restored(lab) == [1, 2]


@case
def a_hanging_archive_does_not_prevent_a_promotion(lab):
    hangs = hang('/archive/*')
    with lab.failing_disk(SYNCS_HANG='hangs'):
        start(lab, 'b', '--base-every', '1s')
    set_up(lab), lab.add('a/x.db', 'b'), shows('b/x.db'), eventually(lambda: commit(lab, 'a', 1) and hangs())
    lab.fail_over(new='b/x.db'), insert(lab.connect('b/x.db'), 2)


def write_until(db, holds):
    db.execute('PRAGMA synchronous=OFF'), db.execute('PRAGMA wal_autocheckpoint=0')
    eventually(lambda: insert(db, 1) or holds())


def serve_slowly(lab):
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow'):
        lab.serve('a', '--db', 'a/x.db')


@case
def a_writer_that_commits_during_each_write_of_the_log_does_not_prevent_a_stop(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), os.mkdir('b'), lab.serve('b', '--db', 'b/x.db'), lab.add('a/x.db', 'b')
    serve_slowly(lab), shows('b/x.db'), os.symlink('/log/*', 'slow')
    with stock('a/x.db') as db:
        write_until(db, lambda: values('b/x.db')), (before := values('a/x.db')), lab.nodes['a'].terminate()
        write_until(db, lambda: lab.nodes['a'].poll() == 0)
    eventually(lambda: len(values('b/x.db')) >= len(before))


@case
def a_writer_that_commits_during_each_write_of_the_log_does_not_prevent_a_start(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), os.symlink('/log/*', 'slow'), lab.failing_disk()
    with stock('a/x.db') as db:
        write_until(db, (started := beside(serve_slowly, lab)).done), started.result()


@case
def a_signal_ends_a_restore_that_is_process_1(lab):
    if not MAY_MOUNT:
        raise Skipped('it must make a namespace')
    set_up(lab), (hangs := hang('.part-*'))
    with lab.failing_disk(OWN_WRITES_HANG='hangs'):
        outer = lab.spawn(['unshare', '--pid', '--kill-child', lab.build + '/tanist', 'restore', 'archive', 'out.db'], 'restore.log')
    eventually(hangs), os.kill(int(open(f'/proc/{outer.pid}/task/{outer.pid}/children').read()), signal.SIGTERM)
    assert outer.wait(PATIENCE) == 128 + signal.SIGTERM and not glob.glob('out.db*')


@case
def a_signal_ends_a_daemon_that_is_process_1_during_its_set_up(lab):
    if not MAY_MOUNT:
        raise Skipped('it must make a namespace')
    hangs = hang('/node.new-*')
    with lab.failing_disk(SYNCS_HANG='hangs'):
        outer = lab.spawn(['unshare', '--pid', '--kill-child', lab.build + '/tanistd', '--db', 'a/x.db', '--listen', lab.endpoint('a')], 'a.log')
    eventually(hangs), os.kill(int(open(f'/proc/{outer.pid}/task/{outer.pid}/children').read()), signal.SIGTERM)
    assert outer.wait(PATIENCE) == 128 + signal.SIGTERM


@case
def a_start_removes_the_unfinished_files_of_an_earlier_boot(lab):
    unfinished = lambda: glob.glob('a/.group-tanist/node.new-*')
    with lab.failing_disk(SYNCS_HANG='hang'):
        lab.must('init', 'a'), lab.start('a')
    os.symlink('/node.new-*', 'hang'), beside(lab.tanist, 'fence', 'a'), eventually(lambda: os.path.exists('hang.seen'))
    lab.kill('a'), (left := unfinished()[0]), lab.start('a'), lab.stop('a')
    os.utime(left, (1, 1)), lab.start('a')
    assert not os.path.exists(left)


@case
def the_status_names_a_fence_without_its_mark_after_the_daemon_has_ended(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), lab.serve('a', '--db', 'a/x.db'), (db := lab.connect('a/x.db')).execute('BEGIN IMMEDIATE')
    beside(lab.tanist, 'fence', 'a/x.db'), eventually(lambda: 'fenced' in open('a/x.db-tanist/node').read()), lab.kill('a')
    assert 'may still write' in lab.problems('a/x.db')
