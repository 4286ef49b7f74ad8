"""A node's disk is away at a start, and returns."""
from groups import *


def plug(lab, point):
    os.makedirs('disk', 0o700, exist_ok=True), lab.mount(point, '--bind', 'disk')


def unplug(point):
    subprocess.run(['umount', point], check=True)


def contents(pattern):
    return {path: path.read_bytes() for path in pathlib.Path('disk').glob(pattern) if path.is_file()}


@case
def a_replica_in_the_mount_point_leaves_log_and_databases_of_the_returned_disk_alone(lab):
    plug(lab, 'a'), create('a/x.db', 1), lab.cluster(), lab.kill('a'), unplug('a'), lab.fail_over(), lab.start('a')
    insert(lab.waiting('b/x.db', 'applied:1'), 2), (before := contents('x.db') | contents('.group-tanist/log/*')), plug(lab, 'a')
    eventually(lambda: run('b/x.db', 'INSERT INTO t VALUES(3)') or lab.nodes['a'].poll() is not None)
    assert before == contents('x.db') | contents('.group-tanist/log/*')


@case
def a_sync_that_begins_before_the_replica_has_noticed_the_returned_disk_leaves_it_alone(lab):
    plug(lab, 'b'), create('a/x.db', 1), lab.cluster(), lab.stop('b'), lab.stop('a'), unplug('b'), run('a/x.db', 'INSERT INTO t VALUES(2)')
    with lab.failing_disk(CALL_FAILS='call'):
        lab.start('b')
    os.symlink('0 wait:*/ship.lock', 'call'), eventually(lambda: os.path.islink('call.seen'))  # holds the node's own check
    kept = lambda: contents('x.db') | contents('.group') | contents('.group-tanist/log/**/*')
    (before := kept()), plug(lab, 'b'), lab.start('a')
    eventually(lambda: 'was removed' in open('b.log').read() or kept() != before)
    assert kept() == before


@case
def saved_commits_on_an_absent_disk_are_not_denied(lab):
    create('a/x.db'), lab.cluster(), os.symlink('/not-mounted', 'b/.group-tanist/diverged')
    assert 'mount it' in str(lab.tanist('diverged', 'list', 'b'))


@case
def an_empty_directory_beside_a_database_gets_no_advice_to_replace_it(lab):
    create('a/x.db', 1), os.mkdir('a/x.db-tanist', 0o700)
    assert 'mount its disk' in lab.refusal('--db', 'a/x.db', '--listen', lab.endpoint('a'))
