"""What a node says while its daemon is stopped, or after a boot."""
from after_boot_cases import boot
from groups import *
from sync_cases import A, B, set_up, start


def status_text(lab, target):
    return subprocess.run([lab.build + '/tanist', 'status', target], capture_output=True, text=True,
                          preexec_fn=lambda: enter_machine(target.split('/')[0])).stdout


@case
def the_replica_with_more_commits_does_not_look_empty_after_a_boot(lab):
    lab.own_machine('c'), create(A, 1), lab.cluster('abc'), lab.kill('b'), insert(lab.waiting(A, 'applied:1'), 2)
    lab.kill('a', 'c'), boot(lab, 'c')
    assert 'position 0:0' not in (text := status_text(lab, 'c')) and 'its end is 0' not in text, text


@case
def a_hold_is_reported_after_a_boot(lab):
    lab.own_machine('b'), create(A, 1), set_up(lab), lab.must('hold', B), lab.kill('b')
    assert 'held' in str(lab.tanist('doctor', B))
    boot(lab, 'b')
    assert 'held' in (text := status_text(lab, B)) and 'held' in str(lab.tanist('doctor', B)), text


@case
def a_stopped_group_still_names_the_database_that_did_not_replicate(lab):
    create(A, 1), lab.cluster(), create('elsewhere.db', 1), os.symlink('../elsewhere.db', 'a/y.db')
    eventually(lambda: 'y.db' in status_text(lab, 'a')), lab.kill('a')
    assert 'y.db' in (text := status_text(lab, 'a')), text


@case
def a_stopped_primary_still_says_that_its_file_was_written_past_sqlite(lab):
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.must('verify', A), os.utime(A)
    eventually(lambda: 'may differ' in status_text(lab, A)), lab.kill('a')
    assert os.path.exists(A + '-tanist/changed') and 'may differ' in (text := status_text(lab, A)), text


@case
def a_stopped_primary_counts_a_later_member_as_not_compared(lab):
    create(A, 1), set_up(lab), lab.must('verify', A), start(lab, 'c'), lab.add(A, 'c'), become_equal('a', 'c')
    eventually(lambda: 'not compared: 1' in status_text(lab, A)), lab.kill('a')
    assert 'not compared: 1' in (text := status_text(lab, A)), text


@case
def a_stopped_primary_still_says_that_its_archive_command_failed(lab):
    create(A), lab.must('init', A), start(lab, 'a', '--log-segment-bytes', '1MiB', '--archive-command', 'false %p')
    lab.program(A, 'INSERT INTO ballast VALUES(randomblob(600000));' * 5)
    eventually(lambda: 'archiving fails' in lab.problems(A)), lab.kill('a')
    assert 'archiv' in lab.must('status', A)['notice'], status_text(lab, A)
