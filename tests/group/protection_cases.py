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
