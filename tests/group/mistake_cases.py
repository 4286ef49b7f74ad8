"""Somebody deletes or overwrites a database, and wants it back."""
import http.client
import shutil

from groups import *
from sync_cases import A, B, set_up, start


@case
def a_daemon_makes_no_empty_database_in_the_place_of_a_deleted_one(lab):
    create(A, 1), set_up(lab), lab.stop('a'), (rows := values(B))
    for lose in lambda: os.truncate(A, 1), lambda: os.truncate(A, 0), lambda: os.remove(A):
        lose()
        assert 'missing or empty' in lab.refusal('--db', A) and 'error' in lab.tanist('init', A)
    lab.fail_over('a', B), start(lab, 'a'), shows(A, *rows)


@case
def a_reader_of_a_truncated_database_empties_no_replica(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal')), os.truncate(A, 0)
    with stock(A, 'ro') as db:
        db.executescript('BEGIN; SELECT * FROM sqlite_master'), lab.tanist('verify', A)
    [lab.tanist('doctor', A) for _ in range(10)]
    assert 'is missing' in lab.problems(A) and values(B)


@case
def the_copy_of_a_deleted_database_survives_a_power_cut(lab):
    create(A), lab.own_machine('b'), lab.cluster(), create('a/y.db', 7), shows('b/y.db', 7), os.remove('a/y.db')
    eventually(lambda: glob.glob('b/.group-tanist/removed/*')), os.fsync(folder := os.open('b/.group-tanist/removed', os.O_RDONLY))
    os.close(folder), lab.cut_power('b')
    assert removed('b') == [[7]]


@case
def a_file_with_a_journal_that_is_copied_over_a_database_leaves_a_copy(lab):
    create(A, 1), create('other', journal='delete'), run('other', 'INSERT INTO t VALUES(7);' * 5), lab.cluster()
    shutil.copyfile('other', A), shows(B, *[7] * 5)
    assert removed('b') == [[1]]


@case
def a_delayed_replica_keeps_its_state_when_the_primary_begins_anew(lab):
    create(A, 1, megabytes=2), set_up(lab), lab.stop('b'), start(lab, 'b', '--apply-delay', '1h')
    lab.stop('a'), os.remove(A), create(A, 2), start(lab, 'a'), shows(B, 2)
    copy, = glob.glob(B + '-tanist/removed/*')
    assert values(copy) == [1] and not is_read_only(copy) and copy in lab.must('status', B)['notice']
    lab.stop('b'), open(B + '-tanist/tanist.toml', 'a').write('keep_removed = "1ms"'), start(lab, 'b')
    eventually(lambda: not os.path.exists(copy))


@case
def commits_without_a_journal_leave_no_copies(lab):
    create(A, journal='delete'), lab.cluster()
    for value in range(4):
        run(A, f'PRAGMA journal_mode=MEMORY; INSERT INTO t VALUES({value})'), shows(B, *range(value + 1))
    assert len(removed('b')) <= 1


@case
def a_database_that_is_cut_beside_its_wal_leaves_a_copy(lab):
    create(A, megabytes=2), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(1)'), shows(B, 1), (whole := digest(B))
    os.truncate(A, 1 << 20)
    assert digest(*eventually(lambda: glob.glob('b/.group-tanist/removed/*.db'))) == whole


@case
def a_replica_keeps_its_state_before_it_follows_a_damaged_file(lab):
    create(A, 1, megabytes=2), set_up(lab), lab.stop('a'), (whole := digest(B)), (size := os.path.getsize(A))
    os.truncate(A, size // 2), os.truncate(A, size), start(lab, 'a')
    assert digest(*eventually(lambda: glob.glob(B + '-tanist/removed/*'))) == whole


@case
def a_removed_wal_takes_no_confirmed_commit_from_the_replica(lab):
    create(A), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(1)"), (program := lab.processes[-1])
    lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal')
    assert all('has lost commits with its -wal' in lab.refusal('--db', A) for _ in range(2))
    lab.fail_over('a', B), start(lab, 'a'), shows(A, 1)


@case
def an_older_file_after_a_clean_stop_is_no_removed_wal(lab):
    create(A, 1), os.mkdir('older', 0o700), create('older/x.db', 3), set_up(lab)
    insert(db := lab.waiting(A), 2), db.close()
    eventually(lambda: not os.path.exists(A + '-wal')), lab.stop('a')
    os.rename(A + '-tanist', 'older/x.db-tanist'), os.rename('a', 'newer'), os.rename('older', 'a')
    start(lab, 'a'), shows(B, 3)


@case
def a_sync_that_changes_nothing_leaves_no_copy(lab):
    create(A, 1), set_up(lab), lab.stop('a'), os.utime(A), start(lab, 'a')
    eventually(lambda: open('b.log').read().count('done at') == 2)
    assert not glob.glob(B + '-tanist/removed/*')


@case
def chmod_of_a_busy_database_is_no_replacement(lab):
    create(A, megabytes=2), lab.cluster(), (db := lab.waiting(A, 'applied:1'))
    for value in range(10):
        insert(db, value), lab.must('verify', 'a'), os.chmod(A, 0o600)
    assert not removed('b')


@case
def no_client_is_sent_to_a_primary_that_has_lost_its_file(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--http', '127.0.0.1:*')
    address = lab.nodes['a'].stdout.readline().split()[-1]
    def probe():
        (server := http.client.HTTPConnection(address)).request('GET', '/primary')
        return server.getresponse().status
    eventually(lambda: probe() == 200), os.rename(A, 'aside')
    assert probe() == 503
    os.rename('aside', A), eventually(lambda: probe() == 200)


@case
def doctor_names_a_daemon_that_an_upgrade_has_left_running(lab):
    lab.must('init', 'a'), subprocess.run(['cp', lab.build + '/tanistd', '.'], check=True)
    (daemon := lab.spawn(['./tanistd', '--db', 'a'], 'a.log', stdout=subprocess.PIPE)).stdout.readline()
    assert 'still runs' not in str(lab.tanist('doctor', 'a'))
    os.remove('tanistd')
    assert f'process {daemon.pid}, still runs a former' in str(lab.tanist('doctor', 'a'))


@case
def a_removed_wal_is_noticed_after_a_refused_commit_and_a_chown(lab):
    create(A), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(1)"), (program := lab.processes[-1])
    lab.kill('b'), failure(db := lab.waiting(A, timeout='200ms'), 'INSERT INTO t VALUES(2)'), db.close()
    lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal'), os.chown(A, os.getuid(), os.getgid())
    assert 'has lost commits with its -wal' in lab.refusal('--db', A)


@case
def doctor_says_that_a_directory_is_not_set_up(lab):
    assert 'is not set up' in lab.tanist('doctor', 'a')['error']['message']
    assert 'does not exist' in lab.tanist('doctor', 'missing/')['error']['message']
