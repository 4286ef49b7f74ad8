"""A primary gives its epoch up by itself, beside an operator's orders."""
import signal

from groups import *
from voter_cases import elect


def epoch(lab, node):
    return lab.must('status', node)['epoch']


def stall(lab):
    """The primary stands still for more than a lease. It releases, unless its disk answers first."""
    silence = lambda: max(one['heard_seconds_ago'] or 0 for one in lab.must('status', 'b')['failover']['voters'] if not one['self'])
    lab.nodes['a'].send_signal(signal.SIGSTOP), eventually(lambda: silence() > 3)
    lab.nodes['a'].send_signal(signal.SIGCONT), eventually(lambda: silence() < 3)


@case
def a_fence_outlasts_a_release_and_the_next_election(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a'), lab.must('fence', 'a')
    before = epoch(lab, 'a')
    eventually(lambda: stall(lab) or 'gives its primacy up' in open('a.log').read())
    eventually(lambda: epoch(lab, 'a') > before), lab.leader()
    assert lab.must('status', 'a')['role'] == 'fenced' and is_read_only('a/x.db')
    lab.must('unfence', 'a'), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)


@case
def a_fence_ends_when_another_node_leads(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('fence', 'a')
    (fenced := lab.nodes.pop('a')).send_signal(signal.SIGSTOP)
    other = lab.leader()
    fenced.send_signal(signal.SIGCONT), lab.streams(other, 2)
    lab.must('switchover', other, '--to', lab.endpoint('a')), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)


def looks_again(lab, node):
    """Time passes, in which the daemon looks for its application."""
    for _ in range(2):
        written = lambda: os.stat(node + '/.group-tanist/canary').st_mtime_ns
        before = written()
        eventually(lambda: written() != before)


def application(lab, node):
    (db := lab.connect(node + '/x.db')).execute('SELECT * FROM t').fetchall(), looks_again(lab, node)
    return db


@case
def an_applications_last_commits_are_shipped_before_the_release(lab):
    elect(lab, 'abc', 'async', on_app_exit='release')
    before = epoch(lab, 'a')
    lab.program('a/x.db', 'INSERT INTO ballast VALUES(randomblob(30000000)); INSERT INTO t VALUES(1)')
    lab.processes[-1].kill(), eventually(lambda: epoch(lab, 'b') > before)
    shows(lab.leader() + '/x.db', 1)


@case
def an_applications_exit_releases_only_after_the_pause(lab):
    elect(lab, 'abc', 'durable:1', on_app_exit='release'), lab.must('pause', 'a')
    before = epoch(lab, 'a')
    application(lab, 'a').close(), looks_again(lab, 'a')
    assert epoch(lab, lab.leader()) == before
    lab.must('resume', 'a'), eventually(lambda: epoch(lab, 'b') > before)


@case
def an_applications_exit_on_a_replica_ends_no_later_epoch(lab):
    elect(lab, 'abc', 'durable:1', on_app_exit='release')
    db = application(lab, 'a')
    lab.must('switchover', 'a', '--to', 'b'), db.close(), lab.streams('b', 2)
    lab.must('switchover', 'b', '--to', lab.endpoint('a')), looks_again(lab, 'a')
    assert 'application is gone' not in open('a.log').read()


@case
def an_applications_connection_from_before_the_promotion_counts(lab):
    elect(lab, 'abc', 'durable:1', on_app_exit='release'), shows('b/x.db')
    db = application(lab, 'b')
    lab.must('switchover', 'a', '--to', 'b')
    before = epoch(lab, 'b')
    application(lab, 'b').close(), looks_again(lab, 'b')
    assert epoch(lab, lab.leader()) == before
    db.close(), eventually(lambda: epoch(lab, 'c') > before)


@case
def a_degrade_is_refused_if_the_voters_allow_no_writes(lab):
    elect(lab, 'abw', 'durable:1'), lab.kill('a', 'b'), lab.start('a')
    assert 'cannot help' in str(lab.tanist('degrade', 'a'))


@case
def no_voters_are_founded_by_a_primary_with_nofailover(lab):
    create('a/x.db'), lab.cluster('abc'), lab.stop('a'), lab.start('a', *AUTOMATIC, '--nofailover', 'true')
    eventually(lambda: 'has nofailover' in lab.problems('a')), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)


@case
def no_voters_are_founded_during_a_pause(lab):
    create('a/x.db'), lab.cluster('abc'), lab.stop('a'), lab.stop('c'), lab.start('a', *AUTOMATIC)
    lab.must('pause', 'a'), lab.start('c'), eventually(lambda: 'are paused' in lab.problems('a'))
    lab.must('resume', 'a'), lab.leader()


@case
def a_fenced_group_hands_over(lab):
    elect(lab, 'abc', 'async'), run('a/x.db', 'INSERT INTO t VALUES(1)'), lab.must('fence', 'a')
    lab.must('switchover', 'a', '--to', 'b'), insert(lab.connect('b/x.db'), 2), shows('a/x.db', 1, 2)


@case
def a_fenced_voter_that_returns_has_no_diverged_commit(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('fence', 'a')
    end = lab.must('status', 'a')['log']['end']
    eventually(lambda: all(lab.must('status', node)['log']['durable'] >= end for node in 'bc')), lab.kill('a')
    other = lab.leader()
    lab.start('a'), lab.streams(other, 2)
    assert 'diverged' not in open('a.log').read()


@case
def a_fence_during_a_retried_demotion_outlasts_the_next_election(lab):
    with lab.failing_disk(SYNCS_HANG='hang'):
        elect(lab, 'abc', 'durable:1'), (before := epoch(lab, 'a')), lab.kill('b', 'c')
    with lab.write_lock('a/.group'):
        os.symlink('canary', 'hang'), eventually(lambda: 'gives its primacy up' in open('a.log').read()), os.remove('hang')
        eventually(lambda: 'cannot become a replica yet' in open('a.log').read())
        fence = beside(lab.tanist, 'fence', 'a')
        eventually(lambda: 'fenced' in open('a/.group-tanist/node').read())
    fence.result(), lab.start('b', '--nofailover', 'true'), eventually(lambda: epoch(lab, 'a') > before), lab.leader()
    assert lab.must('status', 'a')['role'] == 'fenced' and is_read_only('a/x.db')
