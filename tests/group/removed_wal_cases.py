"""Somebody removes the -wal of a group's database, or every -wal."""
import shutil
import signal

from groups import *
from voter_cases import elect


def crash_and_remove_wals(lab):
    lab.program('a/x.db', "PRAGMA tanist_ack='durable:1';" + 'INSERT INTO t VALUES(1);' * 2), lab.kill('a')
    lab.processes[-1].kill(), lab.processes[-1].wait()
    if 'a' in lab.disks:
        subprocess.run(['sync', '-f', 'a']), lab.cut_power('a')
    os.remove('a/x.db-wal'), os.remove('a/.group-wal')


def does_not_start(lab):
    daemon = lab.spawn_on('a', [lab.build + '/tanistd', '--db', 'a/', '--listen', lab.endpoint('a'), *lab.options], 'a.log')
    assert ' ready' not in daemon.stdout.readline() and daemon.wait(PATIENCE)
    assert 'the databases may have lost them' in open('a.log').read()


@case
def a_group_without_its_wals_follows_the_promoted_replica(lab):
    create('a/x.db'), lab.cluster(), crash_and_remove_wals(lab), does_not_start(lab), does_not_start(lab)
    lab.fail_over(), lab.start('a'), shows('a/x.db', 1, 1), become_equal('b', 'a')


@case
def a_group_without_its_wals_goes_on_after_an_init(lab):
    create('a/x.db'), lab.cluster(), crash_and_remove_wals(lab), does_not_start(lab), shows('b/x.db', 1, 1)
    os.rename('a/.group', 'old'), lab.must('init', 'a'), lab.start('a'), shows('b/x.db')
    assert removed('b') == [[1, 1]]


@case
def a_group_that_was_copied_without_its_wals_does_not_start(lab):
    create('a/x.db'), lab.cluster(), eventually(lambda: time.time() - os.path.getmtime('a/.group') > 0.1), crash_and_remove_wals(lab)
    subprocess.run('mv a old && cp -a old a', shell=True, check=True), does_not_start(lab)


@case
def a_group_without_its_wals_is_not_elected_after_a_boot(lab):
    lab.own_machine('a'), elect(lab, 'abc', 'durable:1'), lab.kill('c'), crash_and_remove_wals(lab), does_not_start(lab)
    lab.start('c'), lab.leader(), lab.start('a'), shows('a/x.db', 1, 1), become_equal('b', 'a')


@case
def a_new_pack_starts_although_the_clock_has_gone_back(lab):
    with lab.wrong_clock(3600):
        create('a/x.db'), lab.cluster(), insert(lab.waiting('a/x.db'), 1), lab.kill('a')
    os.rename('a/.group', 'old'), lab.must('init', 'a'), lab.start('a')
    insert(lab.waiting('a/x.db'), 2), shows('b/x.db', 1, 2)


@case
def a_fence_says_why_its_daemon_does_not_start(lab):
    create('a/x.db'), lab.cluster(), crash_and_remove_wals(lab), (said := lab.tanist('fence', 'a')['error'])
    assert said['code'] == 'unreachable' and 'the databases may have lost them' in said['message'], said


def commit_and_crash(lab, *daemons, path='a/x.db'):
    lab.program(path, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(1); INSERT INTO t VALUES(2)")
    lab.kill(*daemons), lab.processes[-1].kill(), lab.processes[-1].wait()


@contextlib.contextmanager
def crash_beside_daemon(lab):
    """The daemon stands still meanwhile, or it would soon recover the WAL."""
    lab.program('a/x.db', 'SELECT * FROM t'), (last := lab.processes[-1]), commit_and_crash(lab)
    lab.nodes['a'].send_signal(signal.SIGSTOP), os.waitpid(lab.nodes['a'].pid, os.WUNTRACED), last.kill(), last.wait()
    yield
    lab.nodes['a'].send_signal(signal.SIGCONT)


def goes_on_with_all_commits(lab, primary='a', replica='b'):
    shows(primary + '/x.db', 1, 2), insert(lab.waiting(primary + '/x.db'), 3), shows(replica + '/x.db', 1, 2, 3)
    assert not removed(replica)


@case
def a_removed_wal_costs_a_voter_no_commit(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('b'), commit_and_crash(lab, 'a', 'c'), os.remove('a/x.db-wal')
    lab.start('a'), lab.start('b'), lab.leader(), goes_on_with_all_commits(lab)


@case
def a_removed_wal_costs_no_commit_after_a_boot(lab):
    lab.own_machine('a'), create('a/x.db', megabytes=6), lab.cluster(), subprocess.run(['sync', '-f', 'a'])
    commit_and_crash(lab, 'a'), lab.cut_power('a'), os.remove('a/x.db-wal'), (mode := os.stat('a/x.db').st_mode)
    lab.start('a'), lab.streams('a')
    assert values('a/x.db') == values('b/x.db') == [1, 2] and os.stat('a/x.db').st_mode == mode


@case
def a_removed_wal_costs_no_commit_beside_a_running_daemon(lab):
    create('a/x.db'), lab.cluster()
    with crash_beside_daemon(lab):
        os.remove('a/x.db-wal')
    eventually(lambda: lab.saved('a')), goes_on_with_all_commits(lab)


@case
def a_removed_wal_costs_no_commit_if_it_had_the_end_of_the_mark(lab):
    create('a/x.db'), lab.cluster(), lab.program('b/x.db', 'SELECT * FROM t'), (reader := lab.processes[-1])
    lab.must('switchover', 'a'), commit_and_crash(lab, 'b', path='b/x.db'), reader.kill(), reader.wait()
    os.remove('b/x.db-wal'), lab.start('b'), goes_on_with_all_commits(lab, 'b', 'a')


@case
def a_removed_wal_costs_no_commit_behind_a_fence(lab):
    create('a/x.db'), lab.cluster(), lab.program('a/x.db', 'SELECT * FROM t'), (reader := lab.processes[-1])
    commit_and_crash(lab), lab.must('fence', 'a'), lab.kill('a'), reader.kill(), reader.wait(), os.remove('a/x.db-wal')
    lab.start('a'), eventually(lambda: 'x.db has lost commits' in lab.problems('a'))
    lab.must('unfence', 'a'), goes_on_with_all_commits(lab), eventually(lambda: not lab.problems('a'))


@case
def a_removed_wal_is_made_up_for_only_once_beside_a_reader(lab):
    create('a/x.db'), lab.cluster(), commit_and_crash(lab, 'a'), os.remove('a/x.db-wal')
    lab.program('a/x.db', 'BEGIN; SELECT * FROM t'), lab.start('a'), goes_on_with_all_commits(lab)
    assert lab.saved('a') == [[]]


@case
def a_commit_after_a_removed_wal_is_not_taken_back(lab):
    create('a/x.db'), lab.cluster(), commit_and_crash(lab, 'a'), os.remove('a/x.db-wal')
    lab.program('a/x.db', 'INSERT INTO t VALUES(9)'), lab.start('a'), shows('b/x.db', 9)
    assert lab.saved('a') == [[1, 2]]


@case
def a_commit_into_a_removed_wal_is_not_taken_back(lab):
    create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        insert(db, 0), commit_and_crash(lab, 'a'), os.remove('a/x.db-wal'), insert(db, 3)
        lab.start('a'), eventually(lambda: lab.databases('a')['with_problem'])
    shows('b/x.db', 0, 1, 2, 3)


@case
def a_removed_wal_that_is_still_open_closes_no_gate_beside_an_empty_one(lab):
    create('a/x.db'), lab.cluster(), lab.program('a/x.db', 'SELECT * FROM t'), commit_and_crash(lab, 'a')
    os.remove('a/x.db-wal'), os.remove('a/x.db-shm'), values('a/x.db'), lab.start('a'), lab.streams('a')
    assert 'gets them back' not in open('a.log').read()


@case
def a_removed_wal_on_a_full_disk_stops_only_its_own_writers(lab):
    lab.small_disk('a'), create('a/x.db', megabytes=16), create('a/y.db'), lab.cluster('ab', '--log-bytes-max', '4MiB')
    with crash_beside_daemon(lab):
        os.remove('a/x.db-wal'), pathlib.Path('a/filler').write_bytes(bytes(shutil.disk_usage('a').free - (12 << 20)))
    eventually(lambda: 'make room' in str(lab.databases('a'))), insert(lab.waiting('a/y.db'), 1)
    assert failure(lab.connect('a/x.db').execute('PRAGMA busy_timeout=0'), 'DELETE FROM t') == sqlite3.SQLITE_BUSY
    os.remove('a/filler'), goes_on_with_all_commits(lab)


@case
def a_restore_with_the_former_times_is_no_removed_wal(lab):
    create('a/x.db'), shutil.copy2('a/x.db', 'backup'), lab.cluster(), commit_and_crash(lab, 'a')
    os.remove('a/x.db-wal'), shutil.copy2('backup', 'a/x.db'), lab.start('a'), shows('b/x.db')


@case
def the_notice_of_a_removed_wal_outlasts_the_election(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('b'), commit_and_crash(lab, 'a', 'c'), os.remove('a/x.db-wal')
    lab.start('a'), eventually(lambda: lab.saved('a')), lab.streams('a', 0), lab.start('b'), lab.leader()
    assert 'x.db has lost commits' in lab.must('status', 'a')['notice']


def promote_beside_reader(lab, *ends, then=lambda: None):
    create('a/x.db'), lab.cluster()
    reader = lab.spawn(['sqlite3', 'b/x.db'], 'reader.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    print('SELECT count(*) FROM t;', file=reader.stdin, flush=True), reader.stdout.readline()
    [insert(lab.waiting('a/x.db', 'applied:1'), value) for value in (1, 2)]
    eventually(lambda: lab.folder + '/b/x.db' not in lab.open_files('b')), run('b/x.db', 'PRAGMA wal_checkpoint(TRUNCATE)')
    [os.remove('b/x.db' + end) for end in ends], then(), lab.fail_over(), lab.start('a')
    (db := lab.waiting('b/x.db')).execute('PRAGMA busy_timeout=0')
    assert failure(db, 'INSERT INTO t VALUES(9)') == sqlite3.SQLITE_BUSY
    values('b/x.db'), eventually(lambda: f'process {reader.pid} ' in str(lab.databases('b')))
    reader.communicate(), goes_on_with_all_commits(lab, 'b', 'a')


@case
def a_promoted_file_waits_for_the_reader_of_a_removed_wal(lab):
    promote_beside_reader(lab, '-wal')


@case
def a_promoted_file_waits_for_the_reader_of_a_removed_wal_and_index(lab):
    promote_beside_reader(lab, '-wal', '-shm')


@case
def a_promoted_file_waits_for_the_reader_of_a_removed_wal_beside_a_new_one(lab):
    promote_beside_reader(lab, '-wal', then=lambda: values('b/x.db'))
