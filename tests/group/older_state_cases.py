"""A replica's directory is restored without its data, which has later commits."""
from groups import *
from schema_cases import for_group_and_single
from voter_cases import elect


def shell(command):
    subprocess.run(command, shell=True, check=True)


def commit_after_copy(lab, primary, replica):
    """The later commit changes no page that the copy remembers."""
    insert(db := lab.waiting(primary + '/x.db', 'applied:1'), 2), lab.stop(replica), shell(f'cp -a {replica} old'), lab.start(replica)
    db.execute('INSERT INTO ballast VALUES(7)'), lab.kill(primary), lab.stop(replica)


def restore_state(node):
    """Without the control block, as after a boot."""
    state, = glob.glob('*-tanist', root_dir='old', include_hidden=True)
    shell(f'cp -a old/{state}/. {node}/{state}; rm {node}/{state}/control')


def promote_b(lab, node):
    return lab.tanist('promote', node('b'), '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')


@for_group_and_single
def a_replica_whose_data_is_newer_than_its_state_needs_a_sync(lab, node):
    commit_after_copy(lab, 'a', 'b'), restore_state('b'), lab.start('b')
    assert 'is newer than' in lab.problems(node('b')) and 'error' in promote_b(lab, node)
    lab.start('a'), insert(lab.waiting('a/x.db', 'applied:1'), 3), become_equal('a', 'b')


@for_group_and_single
def a_replica_that_is_restored_in_place_with_its_state_may_lead(lab, node):
    commit_after_copy(lab, 'a', 'b'), shell('cp -rp old/. b'), lab.start('b')
    assert 'error' not in promote_b(lab, node)


@case
def a_voter_whose_data_is_newer_than_its_state_is_suspect(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.must('pause', a), lab.kill(c), insert(db := lab.waiting(a + '/x.db', 'applied:1'), 2), lab.stop(b), shell(f'cp -a {b} old'), lab.start(b)
    eventually(lambda: not failure(db, 'INSERT INTO ballast VALUES(7)')), lab.kill(a), lab.stop(b), restore_state(b), lab.start(b)
    eventually(lambda: lab.must('status', b)['failover']['suspect'])
