"""A file system loses its cache without a boot: it has crashed, or its volume was detached. They need root."""
import power_cases
from groups import *
from power_cases import DB, OTHER_TABLE, TWENTY, Program, set_up, start, sync
from replica_power_cases import B, flag, idle_pair, start as start_replica


def lose_twenty(lab):
    set_up(lab), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY)
    shows(B, *range(20)), sync(DB + '-tanist/control'), lab.remount('a')


@case
def a_remount_takes_no_confirmed_commit(lab):
    lose_twenty(lab), start(lab, 'a')
    shows(DB, *range(20)), become_equal('a', 'b')


@case
def a_program_that_comes_first_after_a_remount_waits_for_the_replay(lab):
    lose_twenty(lab), Program(lab, 'SELECT * FROM t').begin("PRAGMA tanist_ack='async'; INSERT INTO t VALUES(20)")
    start(lab, 'a'), shows(B, *range(21))


@case
def each_remount_of_one_boot_is_noticed(lab):
    lose_twenty(lab), start(lab, 'a')
    Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL; INSERT INTO t VALUES(20)')
    lab.remount('a'), start(lab, 'a'), shows(DB, *range(21))


@case
def a_restart_after_a_remount_begins_no_further_epoch(lab):
    lose_twenty(lab), start(lab, 'a')
    epoch = lab.must('status', DB)['epoch']
    lab.kill('a'), start(lab, 'a')
    assert lab.must('status', DB)['epoch'] == epoch == 2


@case
def a_replica_applies_again_what_a_remount_has_taken(lab):
    db = idle_pair(lab, '--apply-delay', '10ms')
    db.execute('UPDATE u SET v = 6'), insert(db, 3), shows(B, 1, 2, 3), sync(B + '-wal')
    db.execute('UPDATE u SET v = 7'), insert(db, 4), shows(B, 1, 2, 3, 4), lab.remount('b')
    db.executescript("PRAGMA tanist_ack='async'; INSERT INTO ballast VALUES(randomblob(1500000))")
    start_replica(lab, 'b', '--apply-delay', '10ms'), insert(db, 5), shows(B, 1, 2, 3, 4, 5)
    assert flag(B) == 7


@case
def a_groups_replica_repairs_its_files_after_a_remount(lab):
    lab.own_machine('b'), create('a/x.db', 1), lab.cluster(), sync('-f', 'b')
    insert(lab.waiting('a/x.db', 'applied:1'), 2), lab.stop('b'), sync('b/.group-tanist/ledger'), lab.remount('b')
    lab.start('b'), become_equal('a', 'b')


@case
def a_program_that_cannot_see_a_remount_hides_it_from_no_daemon(lab):
    def enter_without_sys(node):
        enter_machine(node), LIBC.mount(b'tmpfs', b'/sys/fs', b'tmpfs', 0, None)
    lose_twenty(lab)
    with unittest.mock.patch.object(power_cases, 'enter_machine', enter_without_sys):
        Program(lab, 'SELECT * FROM t')
    start(lab, 'a'), shows(DB, *range(20))


@case
def a_copy_from_a_crashed_file_system_gets_its_commits_back(lab):
    lose_twenty(lab), subprocess.run('mkdir kept && cp -a a/x.db* kept && mv a/x.db-tanist a/former && cp -a kept/x.db-tanist a', shell=True, check=True)
    start(lab, 'a'), shows(DB, *range(20))


@case
def a_remount_of_the_databases_disk_alone_takes_no_confirmed_commit(lab):
    lab.own_machine('a'), create(DB), lab.own_machine('n'), os.mkdir('n/node', 0o700), os.symlink(lab.folder + '/n/node', DB + '-tanist')
    lab.must('init', DB), start_replica(lab, 'b'), lab.add(DB, 'b'), start(lab, 'a'), shows(B)
    program = Program(lab, "PRAGMA tanist_ack='durable:1'; INSERT INTO ballast VALUES(1)")
    sync('-f', 'a'), program('PRAGMA synchronous=NORMAL;' + TWENTY), lab.remount('a'), start(lab, 'a'), shows(DB, *range(20))
