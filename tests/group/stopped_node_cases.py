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


@case
def a_clean_stop_keeps_the_notice_of_a_failing_archive_command(lab):
    options = '--log-segment-bytes', '1MiB', '--archive-command', f'test -e {lab.folder}/works -a -e %p'
    create(A), lab.must('init', A), start(lab, 'a', *options)
    lab.program(A, 'INSERT INTO ballast VALUES(randomblob(600000));' * 5)
    eventually(lambda: 'archiving fails' in lab.problems(A)), lab.stop('a')
    assert 'archive_command failed' in lab.must('status', A)['notice']
    open('works', 'w').close(), start(lab, 'a', *options), eventually(lambda: lab.must('status', A)['archive']['segments']), lab.stop('a')
    assert 'archive_command' not in lab.must('status', A)['notice']


def c_confirms_and_b_takes_over(lab):
    """Of the replicas, only c has the confirmed commit 2. It has not met the new primary."""
    lab.own_machine('c'), create(A, 1), lab.cluster('abc'), lab.kill('b'), insert(lab.waiting(A), 2)
    lab.kill('a', 'c'), lab.start('b'), lab.fail_over()


@case
def a_boot_gives_a_replica_with_discarded_commits_no_all_clear(lab):
    c_confirms_and_b_takes_over(lab)
    assert not lab.must('diverged', 'list', 'c')['complete']
    boot(lab, 'c'), (after_boot := lab.must('diverged', 'list', 'c')), lab.start('c')
    eventually(lambda: lab.saved('c') == [[1, 2]])
    assert not after_boot['complete'], after_boot


@case
def an_export_still_waits_for_the_sync_after_a_boot(lab):
    lab.own_machine('a'), create(A, 1), lab.cluster(), lab.kill('b'), run(A, "INSERT INTO t VALUES('lost')"), lab.must('backup', 'a', 'packed')
    lab.kill('a'), lab.start('b'), lab.fail_over(), os.symlink('pages', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop'):
        lab.start('a')
    eventually(lambda: os.path.exists('stop.seen')), lab.kill('a')
    assert 'would miss rows' in str(lab.tanist('diverged', 'export', 'a', 'x.db', 'out.db'))
    boot(lab, 'a')
    assert 'would miss rows' in str(answer := lab.tanist('diverged', 'export', 'a', 'x.db', 'out.db')), answer


@case
def a_stopped_former_primary_gives_no_all_clear(lab):
    create(A, 1), lab.cluster(), lab.kill('b'), insert(lab.connect(A), 2), lab.must('backup', 'a', 'packed')
    lab.kill('a'), lab.start('b'), lab.fail_over(), (stopped := lab.must('diverged', 'list', 'a')), lab.start('a')
    eventually(lambda: lab.saved('a') == [[1, 2]])
    assert not stopped['complete'], stopped


@case
def a_hold_after_a_boot_warns_although_a_reader_has_made_a_control_block(lab):
    lab.own_machine('b'), create(A, 1), lab.cluster(), shows(B, 1)
    with lab.write_lock(B):
        insert(lab.waiting(A), 2), eventually(lambda: lab.databases('b')['pending']), lab.stop('b')
    boot(lab, 'b'), lab.program(B, 'SELECT * FROM t')
    assert values(B) == [1] and 'get those at the start' in lab.must('hold', 'b').get('warning', '')


@case
def the_doctor_passes_no_replica_that_has_no_database(lab):
    create(A, 1), set_up(lab), lab.stop('a'), lab.stop('b')
    for path in glob.glob(B) + glob.glob(B + '-[ws]*'):
        os.remove(path)
    start(lab, 'b'), eventually(lambda: lab.must('status', B)['data'] == 'empty')
    assert any(one['check'] == 'replicas' and one['level'] == 'fail' for one in lab.tanist('doctor', A)['findings'])
