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
    assert (flag(B) == 5) == (lab.must('status', B)['position'] == '1:3')


@case
def a_replay_from_a_log_without_its_end_mixes_no_states(lab):
    db = idle_pair(lab)
    db.executescript("UPDATE u SET v = 6; INSERT INTO ballast VALUES(1); BEGIN; UPDATE u SET v = 7; INSERT INTO t VALUES('last commit'); COMMIT")
    eventually(lambda: flag(B) == 7), lab.kill('b'), sync(B + '-tanist/intent', B + '-wal'), lab.kill('a'), lab.cut_power('b')
    for path in map(pathlib.Path, glob.glob(B + '-tanist/log/*.log')):
        path.write_bytes(path.read_bytes().replace(b'last commit', b'lost commit'))
    start(lab, 'b')
    assert (flag(B), values(B)) == (7, [1, 2, 'last commit']) and 'its log has lost' in lab.problems(B)
    start(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 3), become_equal('a', 'b')


@case
def a_replay_that_lacks_room_leaves_the_database_readable_and_waits(lab):
    db = idle_pair(lab)
    with lab.write_lock(B):
        db.executescript('INSERT INTO ballast VALUES(randomblob(1000000));' * 12), insert(db, 3), insert(db, 4), lab.kill('b')
    with full_disk('b'):
        os.truncate('b/filler', os.path.getsize('b/filler') - (4 << 20)), sync('-f', 'b'), lab.cut_power('b')
        lab.spawn_on('b', [lab.build + '/tanistd', '--listen', lab.endpoint('b'), '--db', B], 'b.log')
        eventually(lambda: 'replay after a crash' in open('b.log').read()), shows(B, 1, 2)
    shows(B, 1, 2, 3, 4)


@case
def a_readers_checkpoint_while_the_replay_waits_is_no_restore(lab):
    db = idle_pair(lab)
    db.execute('VACUUM'), insert(db, 3), shows(B, 1, 2, 3), cut_with_the_wal_on_the_disk(lab), start(lab, 'b')
    run(B, 'PRAGMA wal_checkpoint(TRUNCATE)'), time.sleep(2.5)  # the daemon looks each second, and a good look leaves no trace
    lab.fail_over('a', B), shows(B, 1, 2, 3)
