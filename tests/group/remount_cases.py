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


def visit_other_machines(lab, node, visit, machines=1):
    """The volume is detached by force, and at last returns to its machine, which has not booted."""
    home = open(node + '.boot').read()
    for _ in range(machines):
        lab.cut_power(node), visit()
    lab.cut_power(node), pathlib.Path(node + '.boot').write_text(home)


@case
def a_volume_that_has_visited_other_machines_loses_no_confirmed_commit(lab):
    set_up(lab), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY), shows(B, *range(20))
    visit_other_machines(lab, 'a', lambda: Program(lab, 'SELECT * FROM t'), 3), start(lab, 'a'), shows(DB, *range(20))


@case
def a_replica_that_has_failed_to_start_on_another_machine_repairs_its_files(lab):
    lab.own_machine('b'), create('a/x.db', 1), lab.cluster(), sync('-f', 'b')
    insert(lab.waiting('a/x.db', 'applied:1'), 2), lab.stop('b'), sync('b/.group-tanist/ledger')
    daemon = [lab.build + '/tanistd', '--db', 'b/', '--listen', 'tcp://192.0.2.1:7401']
    visit_other_machines(lab, 'b', lambda: lab.spawn_on('b', daemon, 'b.log').wait(PATIENCE)), lab.start('b'), become_equal('a', 'b')


@case
def a_remount_is_noticed_after_many_boots(lab):
    set_up(lab)
    for _ in range(14):
        lab.cut_power('a'), start(lab, 'a')
    Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY)
    lab.remount('a'), start(lab, 'a'), shows(DB, *range(20))


@case
def a_record_of_mounts_that_cannot_be_trusted_prevents_the_start(lab):
    lose_twenty(lab), os.chmod(DB + '-tanist/mounted', 0o666)
    assert lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log').wait(PATIENCE) and '/mounted' in open('a.log').read()
    os.chmod(DB + '-tanist/mounted', 0o600), start(lab, 'a'), shows(DB, *range(20))


for number in 3, 4:
    def a_failed_open_hides_no_remount(lab, number=number):
        lose_twenty(lab), os.symlink(f'{number} open:*/mounted', 'fails')
        with lab.failing_disk(CALL_FAILS='fails'):
            daemon = lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log')
        daemon.stdout.readline(), daemon.terminate(), daemon.wait(), start(lab, 'a'), shows(DB, *range(20))
    a_failed_open_hides_no_remount.__name__ += f'_{number}'
    case(a_failed_open_hides_no_remount)


@contextlib.contextmanager
def no_room_for_a_replay(lab, first=lambda: None):
    set_up(lab, ack='async'), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL; INSERT INTO ballast VALUES(randomblob(500000));' + TWENTY)
    shows(B, *range(20)), eventually(lambda: (log := lab.must('status', DB)['log'])['durable'] == log['end']), lab.remount('a')
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - 100_000), sync('-f', 'a'), first()
        lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log'), eventually(lambda: 'full' in open('a.log').read())
        yield
    eventually(lambda: open('a.log').read().count('engine runs') == 2)


@case
def a_full_disk_puts_off_the_replay_of_asynchronous_commits(lab):
    with no_room_for_a_replay(lab):
        pass
    shows(DB, *range(20))


@case
def an_asynchronous_write_does_not_overtake_a_replay_that_lacks_room(lab):
    with no_room_for_a_replay(lab):
        Program(lab, 'PRAGMA busy_timeout=1').process.communicate('INSERT INTO t VALUES(20)')
    shows(DB, *range(20)), Program(lab, 'INSERT INTO t VALUES(21)'), shows(B, *range(20), 21)
    assert 'database is locked' in open('program.log').read()


@case
def a_last_close_keeps_the_wal_for_a_replay_that_lacks_room(lab):
    with no_room_for_a_replay(lab):
        Program(lab, 'SELECT * FROM t').process.communicate()
    shows(DB, *range(20))


@case
def a_write_that_starts_the_engine_does_not_overtake_a_replay_that_lacks_room(lab):
    def write():
        with unittest.mock.patch.dict(os.environ, TANIST_SHIP='thread'):
            Program(lab, 'PRAGMA busy_timeout=1').process.communicate('INSERT INTO t VALUES(20)')
    with no_room_for_a_replay(lab, write):
        pass
    shows(DB, *range(20))
