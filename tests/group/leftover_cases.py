"""The control block outlives daemons, rules and kinds of failover."""
from groups import *
from lock_cases import need_close_that_ignores_the_index
from sync_cases import A, B, set_up, start
from voter_cases import elect


def commit_and_close(lab, value):
    insert(db := lab.waiting(A, 'applied:1'), value), db.close()


def restore_without(lab, left_out):
    """Sets the folder back by one confirmed commit."""
    create(A), set_up(lab), commit_and_close(lab, 1), lab.stop('a')
    subprocess.run(f'tar cf backup --exclude={left_out} --exclude=*.sock -C a .'.split(), check=True)
    start(lab, 'a'), commit_and_close(lab, 2), lab.stop('a')
    subprocess.run(f'rm -r {A}-tanist/log; tar xf backup -C a', shell=True, check=True), lab.must('init', '--keep', A)


@case
def a_folder_that_is_restored_beside_a_newer_control_block_is_fenced(lab):
    restore_without(lab, 'control'), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced' and values(B) == [1, 2]


@case
def a_newer_control_block_proves_a_restore_while_no_replica_answers(lab):
    restore_without(lab, 'control'), lab.stop('b'), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced'


@case
def a_folder_that_is_restored_without_its_log_is_fenced(lab):
    restore_without(lab, 'log'), start(lab, 'a')
    assert lab.must('status', A)['role'] == 'fenced' and values(B) == [1, 2]


@case
def a_late_replica_fences_a_folder_that_was_restored_without_its_log(lab):
    restore_without(lab, 'log'), lab.stop('b'), start(lab, 'a'), start(lab, 'b')
    eventually(lambda: lab.must('status', A)['role'] == 'fenced')


@case
def a_degrade_does_not_outlive_its_rule(lab):
    create(A), lab.cluster('abc', on_timeout='degrade'), lab.kill('c'), insert(lab.waiting(A, 'durable:2', '300ms'), 1)
    insert(db := lab.waiting(A, 'durable:1'), 2)
    assert db.execute('SELECT tanist_last_commit()').fetchone() == ('confirmed',)
    lab.kill('b'), insert(lab.waiting(A, 'durable:1', '300ms'), 3)
    assert lab.must('status', 'a')['commits_confirmed']['degraded'] == 'durable:1'
    lab.stop('a'), lab.set('a', ack='durable:1'), lab.start('a')
    assert lab.must('status', 'a')['commits_confirmed']['degraded'] is None


@case
def an_open_connection_writes_again_when_the_voters_are_forgotten(lab):
    elect(lab, 'abw', 'async'), insert(db := lab.connect(A), 1), lab.kill(*'abw')
    lab.options = ()
    for node in 'ba':
        lab.must('members', 'forget-voters', node), lab.start(node)
    insert(db, 2), shows(B, 1, 2)


@case
def a_node_whose_daemon_died_before_its_election_is_no_primary(lab):
    elect(lab, 'abw', 'async'), insert(db := lab.connect(A), 1), lab.kill(*'abw'), lab.start('a'), lab.kill('a')
    eventually(lambda: db.execute('SELECT tanist_role()').fetchone() == ('fenced',))


@case
def no_commit_goes_into_a_wal_that_was_deleted_between_two_engines(lab):
    need_close_that_ignores_the_index()
    create(A), set_up(lab), insert(db := lab.connect(A), 1), open(A).close()  # this process loses its locks
    lab.stop('a'), subprocess.check_output(['sqlite3', A, 'SELECT * FROM t']), start(lab, 'a')
    assert failure(db, 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_READONLY_DBMOVED
    db.close(), commit_and_close(lab, 3), shows(B, 1, 3)


@case
def a_removed_wal_takes_commits_only_while_its_engine_runs(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 1), os.remove(A + '-wal'), insert(db, 2)
    db.executescript("PRAGMA tanist_ack='async'; BEGIN; INSERT INTO t VALUES(3)"), lab.stop('a')
    assert failure(db, 'COMMIT')
    assert failure(db, 'INSERT INTO t VALUES(3)') == sqlite3.SQLITE_READONLY_DBMOVED
    db.close(), start(lab, 'a'), commit_and_close(lab, 4), shows(B, 1, 2, 4)


@case
def a_degrade_of_applied_leaves_durable_in_force(lab):
    create(A), lab.cluster(on_timeout='degrade'), lab.must('hold', 'b'), insert(lab.waiting(A, 'applied:1', '300ms'), 1)
    insert(db := lab.waiting(A, 'durable:1'), 2)
    assert db.execute('SELECT tanist_last_commit()').fetchone() == ('confirmed',)


@case
def a_fence_of_a_stopped_voter_is_known_not_to_have_happened(lab):
    elect(lab, 'abw', 'async'), lab.kill(*'abw')
    assert '--listen' in lab.tanist('fence', 'a')['error']['message']


@case
def the_problem_of_a_file_ends_if_it_is_removed_behind_a_fence(lab):
    create('a/x.db'), lab.cluster(), pathlib.Path('a/junk.db').write_text('no database' * 100), eventually(lambda: lab.databases('a')['with_problem'])
    lab.must('fence', 'a'), os.remove('a/junk.db'), lab.must('unfence', 'a'), eventually(lambda: not lab.databases('a')['with_problem'])


@case
def a_directory_that_was_moved_aside_is_no_longer_watched(lab):
    def watches():
        return sum(open(path).read().count(f' ino:{os.stat("a/old").st_ino:x} ') for path in glob.glob(f'/proc/{lab.nodes["a"].pid}/fdinfo/*')
                   if 'inotify' in os.path.realpath(path.replace('fdinfo', 'fd')))
    os.mkdir('a/eu'), create('a/eu/x.db', 1), lab.must('init', 'a', '--pattern', 'eu/*.db'), lab.cluster()
    os.rename('a/eu', 'a/old'), os.mkdir('a/eu'), create('a/eu/x.db', 2), pathlib.Path('a/eu/.group-accept').touch()
    shows('b/eu/x.db', 2), eventually(lambda: watches() == 0)
