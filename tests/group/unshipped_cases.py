"""A primary ends its epoch while its files have asynchronous commits that its log lacks."""
from groups import *
from release_cases import epoch
from voter_cases import elect, restart_with


def logs(node, words):
    eventually(lambda: words in open(node + '.log').read(), words)


def stop_with_backlog(lab):
    """The commit in y.db can be packed only after the stop has refused the writer of x.db."""
    create('a/y.db'), shows('b/y.db'), (writer := lab.connect('a/x.db')).execute('PRAGMA busy_timeout=1000')
    with stock('a/y.db') as db:
        db.execute('PRAGMA locking_mode=EXCLUSIVE'), insert(db, 1), (daemon := lab.nodes.pop('a')).terminate()
        committed, code = write_until_refused(lambda: contextlib.closing(writer))
    assert daemon.wait() == 0 and code & 0xff == sqlite3.SQLITE_BUSY
    return committed


@case
def unshipped_commits_delay_the_handover_of_a_stop(lab):
    elect(lab, 'abc', 'async'), lab.streams('a', 2)
    committed = stop_with_backlog(lab)
    shows('b/y.db', 1), shows('b/x.db', *committed), logs('a', 'handed over')


@case
def unshipped_commits_survive_a_stop_without_a_successor(lab):
    elect(lab, 'abw', 'async'), restart_with(lab, 'b', apply_delay='1s'), lab.streams('a'), lab.leader()
    committed = stop_with_backlog(lab)
    shows('b/y.db', 1), shows('b/x.db', *committed)


@case
def unshipped_commits_that_a_stop_leaves_are_reported_and_saved(lab):
    elect(lab, 'abc', 'async'), lab.streams('a', 2)
    with stock('a/x.db') as db:
        db.execute('PRAGMA locking_mode=EXCLUSIVE'), insert(db, 1), lab.stop('a')
    logs('a', 'saves them as diverged'), lab.leader(), lab.start('a'), eventually(lambda: [1] in lab.saved('a'))


@case
def unshipped_commits_outlast_the_full_disk_of_a_paused_primary(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'async'), lab.streams('a', 2), lab.must('pause', 'a')
    before = epoch(lab, 'a')
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        with full_disk('a'):
            logs('a', 'gives its primacy up')
        eventually(lambda: epoch(lab, 'b') > before)
    shows('b/x.db', 1), shows('a/x.db', 1)
