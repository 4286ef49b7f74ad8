"""A boot clears the control block. What a node has recorded in files still counts."""
from groups import *
from hidden_restore_cases import kill_program
from sync_cases import A, B, set_up, start
from verify_cases import damage_primary, ends_with, restart_a_day_later


def boot(lab, node):
    subprocess.run(['sync', '-f', node]), lab.cut_power(node)


def warning(lab):
    return lab.must('backup', A, f'{uuid.uuid4()}.db')['warning']


def only_hears_of_commits(lab, full, stopped):
    """The replica `full` hears of commits and stores none. Then the primary dies."""
    lab.own_machine(full), create(A, 1), set_up(lab), start(lab, 'c'), lab.add(A, 'c'), become_equal('a', 'c'), lab.stop(stopped)
    with full_disk(full):
        run(A, 'INSERT INTO ballast VALUES(randomblob(1000000));' * 30)
        eventually(lambda: int(lab.must('status', full + '/x.db')['primary_synced'].split(':')[1]) > 25), lab.kill('a', full)


@case
def a_promotion_knows_of_lost_commits_after_a_boot(lab):
    only_hears_of_commits(lab, 'b', 'c'), boot(lab, 'b'), start(lab, 'b'), start(lab, 'c')
    assert 'more commits' in str(lab.tanist('promote', B, '--yes').get('error'))


@case
def a_promotion_knows_of_commits_that_only_another_replica_has_heard_of(lab):
    only_hears_of_commits(lab, 'c', 'b'), start(lab, 'b'), start(lab, 'c')
    assert 'more commits' in str(lab.tanist('promote', B, '--yes').get('error'))


@case
def a_backup_warns_of_a_lost_wal_after_a_boot(lab):
    lab.own_machine('a'), create(A, 1), set_up(lab), lab.program(A, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
    lab.kill('a'), kill_program(lab), os.remove(A + '-wal'), boot(lab, 'a')
    assert 'may lack' in warning(lab)


@case
def a_backup_after_a_clean_stop_and_a_boot_has_no_warning(lab):
    lab.own_machine('a'), create(A, 1), set_up(lab), lab.program(A, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
    kill_program(lab), eventually(lambda: not os.path.exists(A + '-wal')), lab.must('pause', A), lab.stop('a'), boot(lab, 'a')
    assert warning(lab) == ''


@case
def a_difference_is_reported_behind_a_fence_and_without_a_control_block(lab):
    damage_primary(lab), restart_a_day_later(lab), ends_with(lab, differing_pages=1), lab.must('fence', A)
    assert 'differs' in lab.problems(A)
    lab.kill('a'), os.remove(A + '-tanist/control')
    assert 'differs' in lab.problems(A)
    lab.connect(A).execute('SELECT * FROM t').fetchall()  # makes an empty block
    assert 'differs' in lab.problems(A)


@case
def the_doctor_finds_a_fence_without_its_mark_after_a_boot(lab):
    lab.own_machine('a'), create(A, 1), set_up(lab), lab.program(A, 'BEGIN IMMEDIATE'), beside(lab.tanist, 'fence', A)
    eventually(lambda: 'fenced' in open(A + '-tanist/node').read()), lab.kill('a'), boot(lab, 'a')
    assert 'may still write' in str(lab.tanist('doctor', A))
