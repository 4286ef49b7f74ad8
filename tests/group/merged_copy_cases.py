"""An old copy is merged into a node's folder, so files come back that were gone."""
import shutil

from crash_cases import TWO_WALS, crash_after
from groups import *
from limit_cases import single_pair
from schema_cases import for_group_and_single
from ship_thread_cases import application, without_daemon
from sync_cases import A, B, set_up, start
from voter_cases import elect


def shell(command):
    subprocess.run(command, shell=True, check=True)


def refuses_old_wal(lab, merge, closes_between, meanwhile=lambda: None):
    single_pair(lab), lab.serve('a', '--db', 'a/x.db'), insert(db := lab.waiting('a/x.db', 'applied:1'), 2), shell('cp -a a old')
    if closes_between:
        db.close(), eventually(lambda: not os.path.exists('a/x.db-wal')), (db := lab.waiting('a/x.db', 'applied:1'))
    insert(db, 3), db.close(), lab.stop('a'), shell(merge), meanwhile()
    assert all('move that -wal away' in lab.refusal('--db', 'a/x.db') for _ in range(2))
    (db := lab.connect('a/x.db')).execute('PRAGMA busy_timeout=0')
    assert failure(db, 'INSERT INTO t VALUES(9)')
    db.close(), os.remove('a/x.db-wal'), lab.serve('a', '--db', 'a/x.db'), insert(lab.waiting('a/x.db', 'applied:1'), 4)
    assert values('b/x.db')[-3:] == [2, 3, 4]


@case
def an_earlier_wal_that_comes_back_undoes_no_commit(lab):
    refuses_old_wal(lab, 'cp old/x.db-wal a', True)


@case
def the_start_of_the_last_wal_that_comes_back_undoes_no_commit(lab):
    refuses_old_wal(lab, 'cp old/x.db-wal a', False)


@case
def an_old_wal_that_a_program_has_lengthened_undoes_no_commit(lab):
    writes = "import os, sqlite3; (db := sqlite3.connect('a/x.db')).executescript('INSERT INTO t VALUES(8);' * 5); os._exit(0)"
    refuses_old_wal(lab, 'cp old/x.db-wal a', False, lambda: subprocess.run([sys.executable, '-c', writes]))


def refuse_old_wal_of_an_asynchronous_database(lab):
    single_pair(lab), lab.serve('a', '--db', 'a/x.db'), insert(db := lab.connect('a/x.db'), 2), shell('cp a/x.db-wal old')
    insert(db, 3), db.close(), lab.stop('a'), shell('cp old a/x.db-wal'), lab.refusal('--db', 'a/x.db')


@case
def a_refused_wal_takes_no_asynchronous_commit_and_no_last_close(lab):
    refuse_old_wal_of_an_asynchronous_database(lab), (db := lab.connect('a/x.db')).execute('PRAGMA busy_timeout=0')
    assert failure(db, 'INSERT INTO t VALUES(9)')
    db.close(), os.remove('a/x.db-wal')
    assert values('a/x.db')[-2:] == [2, 3]


@case
def a_refusal_lasts_if_a_stock_reader_has_written_the_old_wal_back(lab):
    refuse_old_wal_of_an_asynchronous_database(lab), values('a/x.db')
    assert 'may be damaged' in lab.refusal('--db', 'a/x.db')


@case
def another_failed_start_leaves_the_warning_of_a_backup(lab):
    refuse_old_wal_of_an_asynchronous_database(lab), lab.refusal('--db', A, '--listen', 'tcp://192.0.2.1:7400')
    assert 'may lack commits' in lab.must('backup', A, 'copy.db')['warning']


@case
def a_refused_wal_is_named_after_a_boot(lab):
    refuse_old_wal_of_an_asynchronous_database(lab), os.remove('a/x.db-tanist/control')
    assert 'did not fit its -wal' in lab.problems('a/x.db') and 'did not fit its -wal' in str(lab.tanist('doctor', 'a/x.db'))


@case
def a_wal_that_a_power_cut_brings_back_after_a_change_of_role_is_not_refused(lab):
    lab.own_machine('a'), create(A, 1), set_up(lab), lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(2)")
    lab.must('switchover', A), insert(db := lab.waiting(B, 'applied:1'), 3), db.close(), lab.must('switchover', B)
    lab.stop('a'), lab.cut_power('a'), start(lab, 'a'), lab.program(A, 'INSERT INTO t VALUES(4)'), shows(B, 1, 2, 3, 4)


@case
def a_new_database_with_the_inode_of_a_refused_one_is_not_refused(lab):
    refuse_old_wal_of_an_asynchronous_database(lab), (inode := os.stat('a/x.db').st_ino), shell('rm a/x.db a/x.db-wal; cd a; touch $(seq 200)')
    same = [path for path in glob.glob('a/[0-9]*') if os.stat(path).st_ino == inode]
    if not same:
        raise Skipped('it needs a file system that reuses inodes')
    os.rename(*same, 'a/x.db'), create('a/x.db', 7), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 7)


@case
def a_power_cut_may_bring_the_last_wal_back_whose_commit_was_logged_without_a_checksum(lab):
    lab.own_machine('a'), os.chmod('a', 0o700), single_pair(lab), lab.serve('a', '--db', 'a/x.db')
    lab.program('a/x.db', """PRAGMA tanist_ack='durable:1'; PRAGMA cache_size=5; BEGIN; INSERT INTO ballast VALUES(randomblob(300000));
        UPDATE ballast SET b = randomblob(300000); UPDATE ballast SET b = randomblob(300000); COMMIT""")
    lab.processes[-1].kill(), lab.processes[-1].wait(), lab.stop('a'), lab.cut_power('a'), lab.serve('a', '--db', 'a/x.db')


@case
def the_wal_of_another_database_that_comes_with_its_time_undoes_no_commit(lab):
    create('other.db'), insert(other := sqlite3.connect('other.db', isolation_level=None), 9), shell('cp -a other.db-wal kept'), other.close()
    if subprocess.check_output(['stat', '-c', '%W', 'kept']).strip() == b'0':
        raise Skipped('it needs birth times')
    refuses_old_wal(lab, 'cp -a kept a/x.db-wal', False)


@for_group_and_single
def a_primary_whose_ballot_is_later_than_its_node_file_takes_no_write(lab, node):
    lab.stop('a'), shell('cp -a a old'), lab.start('a'), insert(db := lab.waiting('a/x.db', 'applied:1'), 2), db.close()
    lab.must('switchover', node('a'), '--to', lab.endpoint('b')), lab.stop('b'), lab.stop('a'), shell('cp -a old/. a'), lab.start('a')
    assert failure(lab.waiting('a/x.db', 'async'), 'INSERT INTO t VALUES(9)')


@case
def a_ballot_that_comes_back_after_forget_voters_names_that_command(lab):
    _, node, _ = elect(lab, 'abc', 'durable:1')
    lab.kill(*'abc'), shell(f'cp -a {node} old'), lab.must('members', 'forget-voters', node), shell(f'cp -an old/. {node} || true')
    lab.options = ()
    lab.start(node), eventually(lambda: 'forget-voters' in lab.problems(node))


@case
def the_doctor_names_a_log_that_was_set_aside(lab):
    create('a/x.db'), lab.cluster(), lab.stop('b')
    for segment in glob.glob('b/.group-tanist/log/*'):
        open(segment, 'r+b').write(b'garbage')
    lab.start('b'), lab.streams('a')
    assert 'log-damaged' in str(lab.tanist('doctor', 'b'))


@case
def a_restored_primary_takes_no_write_before_its_fence(lab):
    without_daemon(lab), shell('cp -a a old'), lab.serve('a', '--db', 'a/x.db'), insert(db := lab.waiting('a/x.db'), 2), db.close(), lab.stop('a')
    shell('rm old/x.db-tanist/control && cp -a old/. a')
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'):
        assert application(lab, """
        print(failure(connect('file:a/x.db?ship=daemon'), 'INSERT INTO t VALUES(7)'))""") != ['None']


@case
def a_file_that_does_not_fit_its_wal_takes_no_commit_until_that_wal_is_moved(lab):
    crash_after(lab, TWO_WALS), shutil.copy('backup', 'a/x.db'), lab.refusal('--db', 'a/x.db'), (db := lab.connect('a/x.db')).execute('PRAGMA busy_timeout=0')
    assert failure(db, 'INSERT INTO t VALUES(9)')
    db.close(), os.rename('a/x.db-wal', 'away'), lab.serve('a', '--db', 'a/x.db'), insert(lab.connect('a/x.db'), 8), become_equal('a', 'b')
