"""A command is repeated, interrupted, or runs beside another one."""
import signal

from groups import *
from member_cases import keyed_cluster
from sync_cases import A, set_up


@case
def a_repeated_init_does_not_empty_the_replicas(lab):
    create(A), set_up(lab), lab.stop('a'), os.remove(A)
    assert 'would empty its replicas' in str(lab.tanist('init', A, '--create')) and not os.path.exists(A)


@case
def an_init_beside_a_fence_leaves_its_mark(lab):
    create(A), set_up(lab)
    for _ in range(20):
        init = beside(lab.tanist, 'init', A)
        lab.must('fence', A), init.result()
        assert is_read_only(A)
        lab.must('unfence', A)


@case
def an_add_that_a_switchover_overtakes_is_refused(lab):
    keyed_cluster(lab, 'ab'), lab.start('d'), lab.nodes['d'].stdout.readline()
    address = lab.nodes['d'].stdout.readline().split("'")[1]
    lab.nodes['d'].send_signal(signal.SIGSTOP), (add := beside(lab.tanist, 'members', 'add', 'a', address))
    lab.must('switchover', 'a'), lab.nodes['d'].send_signal(signal.SIGCONT)
    assert 'error' in add.result() and len(lab.must('members', 'list', 'a')['members']) == 2


@case
def a_fenced_primary_keeps_its_key(lab):
    create(A), lab.cluster(), lab.must('fence', 'a'), lab.stop('a')
    assert 'unfence it first' in str(lab.tanist('keys', 'rotate', 'a'))


@case
def of_two_new_keys_only_one_is_made(lab):
    for number, words in enumerate([('log', 'make-key'), ('keys', 'make')] * 10):
        both = [beside(lab.tanist, *words, f'{lab.folder}/{number}') for _ in range(2)]
        assert sum('error' in one.result() for one in both) == 1


@case
def a_backup_of_a_group_removes_what_an_interrupted_one_left(lab):
    create(A), lab.cluster('a'), os.makedirs('out.unfinished-17/more'), lab.must('backup', 'a', 'out')
    assert glob.glob('out*') == ['out']


@case
def an_interrupted_backup_of_a_group_leaves_nothing(lab):
    create(A, megabytes=2), lab.cluster('a'), os.symlink('unfinished-*/*x.db*', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        backup = lab.spawn([lab.build + '/tanist', 'backup', 'a', 'out'], 'backup.log')
    eventually(lambda: os.path.exists('hang.seen')), backup.terminate()
    assert backup.wait() == -signal.SIGTERM and not glob.glob('out.*')


@case
def only_the_backup_of_a_group_may_be_named_with_a_slash(lab):
    create(A, 1), lab.cluster('a'), lab.must('backup', 'a', 'out/'), shows('out/x.db', 1)
    assert 'name the new file' in str(lab.tanist('backup', A, 'other/'))
