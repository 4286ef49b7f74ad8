"""If a check cannot read what it needs, the step that it guards does not happen."""
import shutil
import signal

from failed_call_cases import each_failure, start_failing
from former_file_cases import during_first_sync, seen_by_another_program
from groups import *
from protection_cases import SEALED, archive_options, copy_without_attributes, restore_encrypted_primary
from remembered_cases import shell
from sync_cases import A, B, set_up, start
from verify_cases import damage_primary, ends_with, restart_a_day_later
from voter_cases import elect
from waiting_cases import three_nodes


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
    start(lab, 'a'), os.waitpid(lab.nodes['b'].pid, os.WUNTRACED), (reader := stock(B).thing), os.symlink('0 open:*/b/x.db', 'fails')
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


RULE, ARCHIVE_RULE = pathlib.Path(A + '-tanist/rule'), pathlib.Path(A + '-tanist/archive-rule')


def remember_archive(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', *archive_options(lab), '--keep', '365d', *SEALED), lab.wait_archived(A), lab.stop('a')
    return ARCHIVE_RULE.read_text()


@case
def a_failed_read_of_a_rule_drops_no_remembered_setting(lab):
    remembered = remember_archive(lab)
    for _ in each_failure('open:*rule'):
        start_failing(lab, 'a'), lab.stop('a')
        assert ARCHIVE_RULE.read_text() == remembered


@case
def a_damaged_rule_of_commits_drops_no_archive(lab):
    (remembered := remember_archive(lab)), RULE.write_bytes(bytes(40)), start(lab, 'a'), lab.wait_archived(A)
    assert ARCHIVE_RULE.read_text() == remembered


@case
def an_emptied_rule_is_not_taken_for_none(lab):
    remember_archive(lab), ARCHIVE_RULE.write_text('')
    assert 'give its settings again' in lab.refusal('--db', A)
    ARCHIVE_RULE.unlink(), RULE.write_text('')
    assert 'give its settings again' in shell(lab, 'INSERT INTO t VALUES(2)') and values(A) == [1]


@case
def a_copied_replica_with_an_unreadable_delay_is_not_set_aside(lab):
    create(A), set_up(lab), lab.stop('b'), start(lab, 'b', '--apply-delay', '1h'), lab.stop('b'), subprocess.run(['cp', '-a', 'b', 'c'])
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('0 open:*/service', 'fails')
        assert 'would lack its settings' in lab.refusal('--db', 'c/x.db', '--listen', lab.endpoint('c'))


@case
def a_failed_stat_begins_no_database_in_an_emptied_file(lab):
    create(A, 1), set_up(lab), lab.stop('a'), os.truncate(A, 0), [os.remove(path) for path in glob.glob(A + '-[ws]*')]
    for command in lambda: lab.refusal('--db', A), lambda: lab.tanist('init', A):
        for _ in each_failure('stat:*/a/x.db'):
            with lab.failing_disk(CALL_FAILS='fails'):
                command()
            assert os.path.getsize(A) == 0


@case
def a_former_primary_with_a_cut_member_list_takes_no_write(lab):
    create(A), set_up(lab), lab.fail_over(new=B)
    for length in 57, 30, 10, 0:
        os.truncate(A + '-tanist/members', length)
        assert 'copy that file' in lab.refusal('--db', A) and 'copy that file' in shell(lab, 'INSERT INTO t VALUES(1)')


@case
def a_running_primary_writes_its_emptied_member_list_again(lab):
    create(A), set_up(lab), os.truncate(A + '-tanist/members', 0), eventually(lambda: os.path.getsize(A + '-tanist/members'))


@case
def an_unreadable_pack_begins_no_history_over_a_former_replica(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), shutil.rmtree('b/.group-tanist'), os.remove(B), create(B, 99), shutil.copytree('b', 'kept')
    for _ in each_failure('*/b/.group'):
        with lab.failing_disk(CALL_FAILS='fails'):
            shutil.rmtree('b'), shutil.copytree('kept', 'b')
            assert 'error' in lab.tanist('init', 'b'), os.readlink('fails.seen')


@case
def no_failed_call_opens_a_directory_that_is_apart_from_its_group(lab):
    os.mkdir('a/s'), create('a/s/x.db'), lab.must('init', 'a', '--pattern', 's/*.db'), os.mkdir('m'), os.rename('a/s', 'm/s')
    for _ in each_failure('*'):
        with lab.failing_disk(CALL_FAILS='fails'):
            shell(lab, 'INSERT INTO t VALUES(1)', 'm/s/x.db')
        assert values('m/s/x.db') == [], os.readlink('fails.seen')


@case
def an_unreadable_control_block_lets_no_needed_voter_go(lab):
    first, second, _ = elect(lab, 'abc', 'durable:1')
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('0 open:*/control', 'fails')
        assert 'error' in lab.tanist('members', 'remove', first, second)


@case
def a_member_that_cannot_read_its_state_lets_no_promotion_pass(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1)
    for file in 'a/*/node', 'c/*/control':
        os.symlink('0 open:*/' + file, 'fails'), (plan := lab.must('promote', B, '--dry-run')['plan']), os.remove('fails')
        assert 'cannot read its state' in str(plan['unsafe'])


@case
def a_failed_stat_spreads_no_damage_of_the_primary(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        damage_primary(lab), (sound := digest(B))
    for _ in each_failure('stat:*/a/x.db'):
        lab.tanist('verify', A), eventually(lambda: not os.path.exists(A + '-wal'))  # the next one attaches again
    assert 'written past SQLite' not in open('a.log').read() and digest(B) == sound


@case
def a_failed_call_gives_no_old_backup_without_a_warning(lab):
    create(A, 1), set_up(lab), lab.must('hold', B), insert(lab.waiting(A), 2)
    for nth in each_failure('open:*/node'):
        with lab.failing_disk(CALL_FAILS='fails'):
            assert 'error' in (said := lab.tanist('backup', B, f'{nth}.db')) or said['warning']


def lose_commit(lab):
    create(A, 1), set_up(lab), lab.kill('b'), (db := lab.connect(A)).executescript('INSERT INTO t VALUES(77); SELECT tanist_position()')
    db.close(), lab.kill('a'), start(lab, 'b'), lab.fail_over(new=B), start(lab, 'a'), become_equal('b', 'a')
    return eventually(lambda: lab.must('diverged', 'list', A)['diverged'])[0]['name']


@case
def a_failed_read_drops_no_row_of_an_export(lab):
    name = lose_commit(lab)
    for nth in each_failure('read:*/diverged/*/log/0*'):
        with lab.failing_disk(CALL_FAILS='fails'):
            said = lab.tanist('diverged', 'export', A, name, f'{nth}.db')
        with stock(f'{nth}.db') as out:
            assert 'error' in said or (77,) in out.execute('SELECT here FROM tanist_row').fetchall()


def doctor_stays_unclean(lab, target, pattern):
    for _ in each_failure(pattern):
        with lab.failing_disk(CALL_FAILS='fails'):
            assert 'error' in (said := lab.tanist('doctor', target)) or said['fail']


@case
def a_failed_call_hides_no_problem_of_a_group(lab):
    create(A), lab.cluster(), pathlib.Path('a/bad.db').write_bytes(b'junk' * 2000), eventually(lambda: lab.databases('a')['problems'])
    doctor_stays_unclean(lab, 'a', 'open:*/problems')


@case
def a_failed_call_hides_no_difference_from_the_doctor(lab):
    damage_primary(lab), lab.tanist('verify', A), doctor_stays_unclean(lab, A, 'open:*/control')


@case
def a_member_that_cannot_read_its_state_lets_no_recovery_pass(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        a, b, c = elect(lab, 'abc', 'durable:1')
        lab.kill(c, b, a), os.remove(c + '/.group-tanist/ballot'), lab.start(b)
    lab.start(c), eventually(lambda: (lab.must('status', c)['failover'] or {}).get('lost_ballot'))
    for file in 'control', 'node':
        os.symlink(f'0 open:*/{b}/*/{file}', 'fails'), (answer := lab.tanist('recover', c, '--accept-suspect', '--yes')), os.remove('fails')
        assert 'cannot read its state' in str(answer.get('error')), answer


@case
def the_way_on_passes_no_member_that_cannot_read_its_state(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        three_nodes(lab), lab.kill('b'), insert(lab.waiting(A), 1), lab.kill('a'), start(lab, 'b')
    way, ways = lambda: lab.must('status', B)['way_on'] or {}, []
    eventually(lambda: 'c/x.db' in way().get('command', ''))
    for file in 'control', 'node':
        os.symlink('0 open:*/c/*/' + file, 'fails'), ways.append(way()), os.remove('fails')
    assert all('cannot read its state' in one['why'] and 'doctor' in one['command'] for one in ways), ways
