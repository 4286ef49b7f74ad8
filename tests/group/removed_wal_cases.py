"""After a crash of a group's primary, somebody removes every -wal, that of the pack included."""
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
