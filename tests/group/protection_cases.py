"""A hold, a delay and a key outlast a move, a lost directory and a restore."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start

SEALED = '--encrypt-at-rest', 'true'


def move_replica(lab):
    """Returns why its daemon refuses to start at the new place."""
    subprocess.run('cp -a b c && rm -r b', shell=True, check=True)
    return lab.refusal('--db', 'c/x.db', '--listen', lab.endpoint('b'))


def is_held(lab, path):
    return bool((lab.must('status', path)['late'] or {}).get('held'))


@case
def a_moved_replica_keeps_its_hold(lab):
    create(A, 1), set_up(lab), lab.must('hold', B), lab.waiting(A).execute('DELETE FROM t'), lab.stop('b')
    assert 'would lack its hold' in move_replica(lab)
    lab.must('init', '--keep', 'c/x.db'), lab.serve('b', '--db', 'c/x.db')
    assert is_held(lab, 'c/x.db') and values('c/x.db') == [1]


@case
def a_moved_replica_keeps_its_settings(lab):
    create(A, 1), set_up(lab), lab.stop('b'), pathlib.Path(B + '-tanist/tanist.toml').write_text('apply_delay = "1h"')
    assert 'would lack its settings' in move_replica(lab)
    shutil.rmtree('c/x.db-tanist'), lab.serve('b', '--db', 'c/x.db')


def hold_before_first_sync(lab, primary, replica, state, start_replica):
    lab.stop('b'), lab.must('members', 'remove', primary, 'b'), shutil.rmtree(state), lab.connect(A).execute('DELETE FROM t')
    start_replica(), lab.must('hold', replica), lab.add(primary, 'b'), eventually(lambda: 'holds this replica' in lab.problems(replica))
    assert values(B) == [1]
    lab.must('hold', replica, '--release'), shows(B)


@case
def a_hold_stops_the_first_sync_over_an_existing_file(lab):
    create(A, 1), set_up(lab), hold_before_first_sync(lab, A, B, B + '-tanist', lambda: start(lab, 'b'))


@case
def a_hold_stops_the_first_sync_over_the_existing_files_of_a_group(lab):
    create(A, 1), lab.cluster(), hold_before_first_sync(lab, 'a', 'b', 'b/.group-tanist', lambda: lab.start('b'))


@case
def the_status_of_a_stopped_replica_shows_the_hold_of_its_next_start(lab):
    create(A, 1), set_up(lab), lab.stop('b'), lab.must('hold', B)
    assert is_held(lab, B)
    start(lab, 'b'), lab.stop('b'), lab.must('hold', B, '--release')
    assert not is_held(lab, B)
