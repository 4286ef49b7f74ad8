"""If a check cannot read what it needs, the step that it guards does not happen."""
import signal

from failed_call_cases import start_failing
from former_file_cases import during_first_sync, seen_by_another_program
from groups import *
from protection_cases import SEALED, archive_options, copy_without_attributes, restore_encrypted_primary
from sync_cases import A, B, set_up, start
from verify_cases import damage_primary, ends_with, restart_a_day_later


@case
def an_unreadable_origin_lets_no_new_key_archive(lab):
    restore_encrypted_primary(lab), copy_without_attributes(A), lab.must('init', A), (former := glob.glob('archive/*/origin*')[0])
    os.symlink('0 open:*/' + former, 'fails'), start_failing(lab, 'a', *archive_options(lab), *SEALED)
    eventually(lambda: former in lab.problems(A)), os.remove('fails'), eventually(lambda: 'another key than' in lab.problems(A))


@case
def a_lost_origin_lets_no_new_key_archive(lab):
    restore_encrypted_primary(lab), copy_without_attributes(A), lab.must('init', A), os.remove(glob.glob('archive/*/origin*')[0])
    start(lab, 'a', *archive_options(lab), *SEALED), eventually(lambda: 'another key than' in lab.problems(A))


@case
def an_unreadable_log_gets_no_new_key(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', *SEALED), lab.stop('a'), os.rename(A + '-tanist/log.key', 'safe.key')
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('0 open:*/log/0*', 'fails'), lab.refusal('--db', A)
    assert not os.path.exists(A + '-tanist/log.key')


@case
def a_first_sync_that_cannot_look_for_readers_replaces_no_file(lab):
    create(A, 1), lab.must('init', A), os.symlink('pages', 'stop')
    with lab.failing_disk(SYNCS_STOP='stop', CALL_FAILS='fails'):
        start(lab, 'b'), lab.add(A, 'b')
    start(lab, 'a'), eventually(lambda: os.path.exists('stop.seen')), (reader := stock(B).thing), os.symlink('0 open:*/b/x.db', 'fails')
    os.remove('stop'), lab.nodes['b'].send_signal(signal.SIGCONT), eventually(lambda: os.path.lexists('fails.seen')), os.remove('fails')
    insert(lab.waiting(A, 'applied:1'), 2)
    assert reader.execute('SELECT v FROM t').fetchall() == [(1,), (2,)] and seen_by_another_program(B) == '1,2'


@case
def a_first_sync_that_ends_after_a_crash_replaces_no_open_file(lab):
    with during_first_sync(lab):
        os.remove('stop'), os.remove('stop.seen'), os.symlink('intent', 'stop'), lab.nodes['b'].send_signal(signal.SIGCONT)
        eventually(lambda: os.path.exists('stop.seen')), lab.kill('b'), (reader := stock(B).thing), start(lab, 'b')
    insert(lab.waiting(A, 'applied:1'), 2)
    assert reader.execute('SELECT v FROM t').fetchall() == [(1,), (2,)] and seen_by_another_program(B) == '1,2'


@case
def an_unreadable_mark_lets_no_commit_pass_a_fence(lab):
    if os.getuid() != 0:
        raise Skipped('it must act as another user')
    os.mkdir('a/t'), create('a/t/x.db'), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), lab.must('fence', 'a')
    subprocess.run(f'cp {lab.build}/tanist.so . && chmod 755 . a && chown -R nobody a/t && chmod 0 a/t/.group-part', shell=True, check=True)
    assert 'is replicated' in subprocess.run(['sqlite3', ':memory:', '.load ./tanist', '.open a/t/x.db', 'INSERT INTO t VALUES(1)'],
                                             user='nobody', capture_output=True, text=True).stderr


@case
def an_unreadable_comparison_hides_no_difference(lab):
    damage_primary(lab), restart_a_day_later(lab), ends_with(lab, differing_pages=1), lab.stop('a')
    start_failing(lab, 'a'), eventually(lambda: 'streaming' in str(lab.must('status', A))), os.symlink('0 read:*/verified*', 'fails')
    assert 'Input/output error' in str(lab.tanist('switchover', A, '--to', 'b'))
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'a replica may differ' in lab.problems(A)
