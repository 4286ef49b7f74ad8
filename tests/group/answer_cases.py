"""Answers that programs act on: lag, role, waits and hooks of a single database."""
import resource

from groups import *
from sync_cases import A, B, set_up, start


@case
def a_replica_has_a_lag_while_its_primary_cannot_capture(lab):
    create(A), set_up(lab), insert(db := lab.connect(A), 1), shows(B, 1)
    resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (1000, -1))
    eventually(lambda: insert(db, 2) or (lab.must('status', B)['lag'] or {}).get('seconds', 0) > 1)


@case
def a_wait_fails_inside_a_snapshot_that_lacks_its_position(lab):
    create(A), set_up(lab), (reader := lab.connect(B)).executescript('BEGIN; SELECT * FROM t'), insert(db := lab.connect(A), 1)
    wait = "PRAGMA tanist_wait='%s'" % db.execute('PRAGMA tanist_position').fetchone()
    shows(B, 1)
    assert failure(reader, wait) and reader.execute('COMMIT') and not failure(reader, wait)
