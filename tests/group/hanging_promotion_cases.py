"""A call hangs in one database of a replica that is promoted, and the other databases take writes."""
from fairness_cases import problem_of
from groups import *
from overdue_cases import frozen_disk, hang_in_closed_file, keep_open, set_up
from voter_cases import elect


def is_left_behind(lab, name='y.db'):
    insert(lab.connect('b/x.db'), 8), (db := lab.connect('b/' + name)).execute('PRAGMA busy_timeout=0')
    assert failure(db, 'INSERT INTO t VALUES(0)') == sqlite3.SQLITE_BUSY and os.path.exists('hang.seen')
    db.close()


def gets_its_commits(lab, *wanted, name='y.db'):
    os.remove('hang'), insert(lab.connect('b/' + name), 9)
    assert values('b/' + name) == [*wanted, 9]
    eventually(lambda: not lab.problems('b').count('hangs') and not lab.databases('b')['problems'])
    lab.start('a'), shows('a/' + name, *wanted, 9), become_equal('b', 'a')
    assert not lab.saved('b') and not removed('b')


@case
def a_promotion_leaves_a_hanging_write_behind(lab):
    insert(hang_in_closed_file(lab), 2), lab.fail_over(), is_left_behind(lab)
    eventually(lambda: 'y.db hangs' in problem_of(lab, 'y.db', 'b') and 'y.db hangs' in lab.problems('b'))
    gets_its_commits(lab, 1, 2)


@case
def a_promotion_leaves_a_hanging_write_of_a_wal_behind(lab):
    keep_open(db := set_up(lab, 'WRITES_HANG')), os.symlink('b/y.db-wal', 'hang'), insert(db, 1)
    eventually(lambda: os.path.exists('hang.seen')), insert(db, 2), db.close(), lab.fail_over(), is_left_behind(lab), gets_its_commits(lab, 1, 2)


@case
def a_promotion_leaves_a_hanging_close_behind(lab):
    keep_open(db := set_up(lab, 'WRITES_HANG')), os.symlink('b/y.db', 'hang'), insert(db, 1), db.close()
    lab.fail_over(), is_left_behind(lab), gets_its_commits(lab, 1)


@case
def a_promotion_leaves_a_hanging_long_update_behind(lab):
    db = set_up(lab, 'WRITES_HANG')
    os.symlink('b/y.db-wal', 'hang'), db.execute('INSERT INTO ballast VALUES(randomblob(6000000))'), insert(db, 1), db.close()
    eventually(lambda: os.path.exists('hang.seen')), lab.fail_over(), is_left_behind(lab), gets_its_commits(lab, 1)


@case
def a_promotion_leaves_a_write_behind_that_begins_to_hang_in_it(lab):
    db = set_up(lab, 'WRITES_HANG')
    with lab.write_lock('b/y.db'):
        insert(db, 1), db.close(), lab.kill('a'), os.symlink('b/y.db-wal', 'hang'), (promoted := beside(lab.fail_over))
        eventually(lambda: lab.must('status', 'b')['role'] == 'primary')
    promoted.result(), eventually(lambda: os.path.exists('hang.seen')), is_left_behind(lab), gets_its_commits(lab, 1)


@case
def a_hanging_write_keeps_its_file_behind_under_a_new_name(lab):
    insert(hang_in_closed_file(lab), 2), lab.fail_over(), is_left_behind(lab)
    os.symlink('b/[yz].db', 'both'), os.rename('both', 'hang'), os.rename('b/y.db', 'b/z.db')
    eventually(lambda: 'z.db hangs' in problem_of(lab, 'z.db', 'b')), is_left_behind(lab, 'z.db'), gets_its_commits(lab, 1, 2, name='z.db')


@case
def a_kill_of_a_new_primary_with_a_hanging_write_loses_no_commit(lab):
    insert(hang_in_closed_file(lab), 2), lab.fail_over(), is_left_behind(lab), lab.kill('b'), lab.start('b'), gets_its_commits(lab, 1, 2)


@case
def a_new_primary_with_a_hanging_write_refuses_a_switchover(lab):
    hang_in_closed_file(lab).close(), lab.fail_over(), lab.start('a'), lab.streams('b')
    assert 'y.db hangs' in lab.tanist('switchover', 'b')['error']['message']
    os.remove('hang'), insert(lab.waiting('b/y.db'), 2), lab.must('switchover', 'b'), shows('a/y.db', 1, 2)


@case
def the_only_successor_wins_an_election_beside_a_hanging_write(lab):
    create('a/y.db')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        old, new = elect(lab, 'abw', 'async')[:2]
    eventually(lambda: time.time() - os.path.getctime(new + '/y.db') > 1.1)
    os.symlink(new + '/y.db', 'hang'), insert(lab.waiting(old + '/y.db'), 1), eventually(lambda: os.path.exists('hang.seen')), lab.kill(old)
    assert lab.leader() == new
    lab.start(old), insert(lab.waiting(new + '/x.db'), 7), os.remove('hang'), insert(lab.waiting(new + '/y.db'), 2), shows(old + '/y.db', 1, 2)


@case
def a_promotion_leaves_a_frozen_disk_behind(lab):
    os.mkdir('a/eu'), os.mkdir('b'), create('a/x.db'), [create(f'a/eu/{number}.db') for number in range(30)]
    subprocess.run(['/sbin/mkfs.ext4', '-q', 'eu.disk', '64M'], stdout=subprocess.DEVNULL), lab.mount('b/eu', '-o', 'loop', 'eu.disk')
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    with frozen_disk('b/eu'):
        [insert(lab.waiting(f'a/eu/{number}.db'), 1) for number in range(10)], lab.fail_over(), insert(lab.connect('b/x.db'), 1)
        lab.start('a'), insert(lab.waiting('b/x.db', 'applied:1'), 2)
    [insert(lab.connect(f'b/eu/{number}.db'), 2) for number in range(30)], become_equal('b', 'a')
    assert [values(f'b/eu/{number}.db') for number in range(30)] == [[1, 2]] * 10 + [[2]] * 20


@case
def an_election_that_ships_a_barrier_first_leaves_a_hanging_write_behind(lab):
    create('a/y.db')
    with lab.failing_disk(OWN_WRITES_HANG='hang', WRITES_HANG='slow'):
        old, new = elect(lab, 'abw', 'durable:1')[:2]
    eventually(lambda: time.time() - os.path.getctime(new + '/y.db') > 1.1)
    os.symlink(new + '/y.db', 'hang'), insert(lab.waiting(old + '/y.db'), 1), eventually(lambda: os.path.exists('hang.seen'))
    os.symlink(new + '/.group-wal', 'slow'), insert(lab.waiting(old + '/x.db'), 1), lab.kill(old)
    eventually(lambda: lab.must('status', new)['failover']['phase'] == 'starting'), os.remove('slow'), lab.start(old)
    assert lab.leader() == new
    insert(lab.waiting(new + '/x.db'), 2), os.remove('hang'), insert(lab.waiting(new + '/y.db'), 2), shows(old + '/y.db', 1, 2)


@case
def slow_files_put_no_others_behind_at_a_promotion(lab):
    [create(f'a/s{n}.db') for n in range(4)], [create(f'a/x{n}.db') for n in range(50)], lab.cluster(), lab.stop('b')
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow', WRITES_ARE_SLOW='slow'):
        lab.start('b', '--apply-delay', '1h')
    [lab.waiting(f'a/s{n}.db').execute('INSERT INTO ballast VALUES(randomblob(20000))') for n in range(4)]
    os.symlink('b/s?.db*', 'slow'), lab.fail_over(), eventually(lambda: not os.path.exists('b/.group-tanist/follows'))
    assert not os.path.exists(behind := 'b/.group-tanist/behind') or 'x' not in open(behind).read()


@case
def a_promotion_does_not_wait_for_each_of_many_slow_files(lab):
    [create(f'a/s{n}.db') for n in range(60)], lab.cluster(), lab.stop('b')
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow', WRITES_ARE_SLOW='slow'):
        lab.start('b', '--apply-delay', '1h')
    [lab.waiting(f'a/s{n}.db').execute('INSERT INTO ballast VALUES(randomblob(20000))') for n in range(60)]
    os.symlink('b/s*.db*', 'slow'), lab.fail_over(), eventually(lambda: not os.path.exists('b/.group-tanist/follows'))
    assert len(open('b/.group-tanist/behind').readlines()) > 20


@case
def a_stop_beside_a_hanging_write_causes_no_gap(lab):
    insert(hang_in_closed_file(lab), 2), lab.fail_over(), insert(lab.connect('b/x.db'), 8), lab.nodes['b'].terminate()
    eventually(lambda: 'kill -CONT' in lab.problems('b') or 'packed nothing' in lab.problems('b'))
    os.remove('hang'), lab.nodes.pop('b').wait(), lab.start('b'), insert(lab.connect('b/y.db'), 9)
    assert 'compare the database anew' not in open('b.log').read()
