"""One system call of a command fails. The answer must be true, and the command must be repeatable."""
import re

from failed_call_cases import each_failure
from groups import *
from member_cases import key, keyed_cluster
from sync_cases import A


@case
def a_join_that_met_a_full_disk_is_repeated(lab):
    keyed_cluster(lab, 'ab'), lab.small_disk('c'), lab.start('c')
    address = next(filter(None, (re.search(r'tanist://\S+invite=[\w-]+', line) for line in lab.nodes['c'].stdout)))[0]
    with full_disk('c'):
        assert 'error' in lab.tanist('members', 'add', 'a', address)
    lab.must('members', 'add', 'a', address), shows('c/x.db')


def fail_sync_of_directory(lab, step, *words):
    os.symlink(f'{step} fail', 'step')
    with lab.failing_disk(STEP_ENDS='step'):
        assert 'a power cut may undo that' in str(lab.tanist(*words))


@case
def a_failed_sync_does_not_delete_an_announced_key(lab):
    keyed_cluster(lab, 'ab'), (old := key(lab, 'a')), fail_sync_of_directory(lab, 4, 'keys', 'rotate', 'a')
    eventually(lambda: key(lab, 'a') != old)


@case
def a_removal_whose_sync_has_failed_tells_the_node(lab):
    create(A), lab.cluster('abc'), fail_sync_of_directory(lab, 4, 'members', 'remove', 'a', 'c')
    assert os.path.exists('c/.group-tanist/removal')


@case
def a_failed_call_does_not_hide_that_a_removed_node_was_not_told(lab):
    create(A), lab.cluster('abc')
    for _ in each_failure('open:*/members'):
        with lab.failing_disk(CALL_FAILS='fails'):
            said = lab.tanist('members', 'remove', 'a', 'c')
        assert 'error' in said or said.get('not_told') or os.path.exists('c/.group-tanist/removal')
        lab.tanist('members', 'add', 'a', lab.endpoint('c'), '--name', 'c'), lab.streams('a', 2)


@case
def a_failed_call_lets_no_verify_skip_the_files_of_a_group(lab):
    create(A, 1), lab.cluster()
    for _ in each_failure('stat:*/a/'):
        with lab.failing_disk(CALL_FAILS='fails'):
            assert 'error' in (said := lab.tanist('verify', 'a')) or 'files' in said


@case
def a_failed_call_does_not_pass_for_a_stopped_primary_of_a_move(lab):
    create(A, 1), lab.cluster('ab'), lab.cluster('cd'), os.symlink('0 open:*/c/*/control', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'Too many open' in str(lab.tanist('move', A, '--to', 'c'))
