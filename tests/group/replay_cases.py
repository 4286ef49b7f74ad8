"""The file of a replica may be beyond its applied point. These cases need root."""
from groups import *
from power_cases import sync
from replica_power_cases import A, B, start, flag, idle_pair, cut_with_the_wal_on_the_disk


@case
def a_held_replica_forgets_no_failed_commit_whose_frames_are_written(lab):
    """The WAL has room for the last commit, but the -shm cannot grow beyond 4062 frames."""
    db = idle_pair(lab)
    lab.must('hold', B), insert(db, 3), db.executescript('BEGIN; UPDATE u SET v = 6; INSERT INTO ballast VALUES(randomblob(17000000)); COMMIT')
    insert(db, 4), subprocess.run(['fallocate', '-n', '-l', '20M', B + '-wal'], check=True)
    with full_disk('b'):
        lab.must('hold', '--release', B), eventually(lambda: 'apply is held up' in open('b.log').read()), lab.must('hold', B)
        lab.stop('b'), lab.kill('a'), lab.cut_power('b')
    start(lab, 'b')
    assert (flag(B), lab.must('status', B)['position']) in [(5, '1:3'), (6, '1:4')]
