"""Ordinary life goes on while the primary compares its replicas."""
import fcntl
import mmap
import shutil

from bad_block_cases import spoil, with_bad_blocks
from groups import *
from hidden_restore_cases import kill_program, paused
from network_cases import relay
from sync_cases import A, B, create_with_backup, set_up, start


def restore_during_comparison(lab, restore):
    wal_descriptors = lambda: sum(path.endswith('x.db-wal') for path in lab.open_files('a'))
    create_with_backup(0), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 3)
    eventually(lambda: wal_descriptors() == 3, 'only capture has the database open')
    with lab.hanging_thread('b', 'apply'):
        report = beside(lab.tanist, 'verify', A)
        eventually(lambda: wal_descriptors() == 4), db.close(), restore('backup', A)
        assert 'replaced while it was read' in str(report.result(PATIENCE)), report.result()
    shows(B, 1)


@case
def a_comparison_ends_as_soon_as_a_backup_is_moved_over_the_database(lab):
    restore_during_comparison(lab, os.rename)


@case
def a_comparison_ends_as_soon_as_a_backup_is_copied_over_the_database(lab):
    restore_during_comparison(lab, shutil.copy)


@case
def checkpoints_go_on_after_a_restore_of_another_page_size_beside_a_comparison(lab):
    create('backup', 1, page=8192, megabytes=1), create(A, megabytes=1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal'))
    with lab.hanging_thread('b', 'apply'):
        beside(lab.tanist, 'verify', A), eventually(lambda: os.path.exists(A + '-wal')), insert(db := lab.connect(A), 0), db.close()
        with paused(lab):
            shutil.copy('backup', A), insert(db := stock(A).thing, 2)
    shows(B, 1, 2), db.close(), eventually(lambda: not os.path.exists(A + '-wal') and not lab.problems(A))


def set_up_three(lab):
    set_up(lab), start(lab, 'c'), lab.add(A, 'c'), become_equal('a', 'c')


def restart_a_day_later(lab, *options):
    lab.stop('a'), os.utime(A + '-tanist/identity', (time.time() - 25 * 3600,) * 2), start(lab, 'a', *options)


def next_pages(lab):
    return [replica['next_page'] for replica in lab.must('status', A)['verifying']]


def ends_with(lab, **counts):
    eventually(lambda: counts.items() <= (lab.must('status', A)['verified'] or {}).items())


@case
@with_bad_blocks
def a_daily_pass_finds_a_difference_without_any_setting_and_tells_the_replica(lab):
    create(A, megabytes=5), set_up_three(lab), spoil(B, 4096000), restart_a_day_later(lab)
    eventually(lambda: 'in 1 page;' in lab.problems(A) and 'differs from its primary' in lab.problems(B))


@case
def a_daily_pass_blames_no_replica_if_the_primary_may_be_damaged(lab):
    with map_for_unseen_writes(lab, 409700) as mapped:
        set_up_three(lab), lab.stop('a'), start(lab, 'a', '--verify-every', '1s')
        mapped[409700] ^= 1
        eventually(lambda: open('a.log').read().count('database differs') >= 4), lab.kill('a')
    assert not glob.glob('*/x.db-tanist/differs')


def damage_primary(lab):
    with map_for_unseen_writes(lab, 409700) as mapped:
        set_up(lab)
        mapped[409700] ^= 1


@case
def a_daily_pass_that_finds_the_only_replica_different_prevents_a_switchover(lab):
    damage_primary(lab), restart_a_day_later(lab), ends_with(lab, differing_pages=1)
    refusal = str(lab.tanist('switchover', A, '--to', 'b'))
    assert refusal.index('find the damaged side') < refusal.index('resync')
    os.remove(A + '-tanist/verified'), eventually(lambda: 'error' not in lab.tanist('switchover', A, '--to', 'b'))


@case
def the_sync_after_a_gap_ends_no_doubt_of_the_primary(lab):
    damage_primary(lab), lab.tanist('verify', A), lab.stop('a')
    run(A, 'INSERT INTO t VALUES(5)'), start(lab, 'a'), eventually(lambda: 5 in values(B))
    assert 'may be damaged' in lab.problems(A) and 'before any resync' in str(lab.tanist('resync', A, 'b'))
    eventually(lambda: lab.tanist('verify', A).get('differing_pages') == 0 and 'b may have the pages' in str(lab.tanist('switchover', A, '--to', 'b')))
    os.remove(A + '-tanist/differs'), lab.must('verify', A), eventually(lambda: not lab.problems(A))


@case
def the_sync_of_a_replica_that_fell_behind_the_log_ends_no_doubt_of_the_primary(lab):
    damage_primary(lab), lab.tanist('verify', A), lab.stop('b'), lab.stop('a'), open(A + '-tanist/tanist.toml', 'a').write('log_bytes_max = "8MiB"')
    start(lab, 'a'), (db := lab.connect(A)), (end := lab.must('status', A)['log']['end'])
    eventually(lambda: db.execute('INSERT INTO ballast VALUES(randomblob(500000))') and lab.must('status', A)['log']['first'] > end + 1)
    start(lab, 'b'), eventually(lambda: 'may be damaged' in lab.problems(A))


@case
def a_doubted_primary_hands_over_to_the_replica_that_its_operator_has_chosen(lab):
    damage_primary(lab), pathlib.Path(A + '-tanist/differs').touch(), lab.tanist('verify', A), os.remove(A + '-tanist/verified')
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--to', 'b'))
    assert os.path.exists(A + '-tanist/differs')


@case
def the_sync_around_a_damaged_record_ends_no_doubt_of_the_primary(lab):
    damage_primary(lab), lab.tanist('verify', A), lab.stop('b'), insert(db := lab.connect(A), 'a rare text')
    db.executescript('PRAGMA tanist_position; INSERT INTO t VALUES(7);' * 40)  # the log keeps its last 32 writes in memory
    with open(eventually(lambda: next((path for path in glob.glob(A + '-tanist/log/*') if b'a rare text' in open(path, 'rb').read()), None)), 'r+b') as log:
        log.seek(log.read().index(b'a rare text')), log.write(b'A')
    start(lab, 'b'), eventually(lambda: 'may be damaged' in lab.problems(A))


@case
def a_primary_that_has_differed_blames_no_replica(lab):
    damage_primary(lab), pathlib.Path(A + '-tanist/differs').touch(), lab.tanist('verify', A), insert(lab.waiting(A, 'applied:1'), 1)
    assert 'may be damaged' in lab.problems(A) and not lab.problems(B)


@case
def a_replica_that_begins_anew_casts_no_doubt_on_its_primary(lab):
    damage_primary(lab), restart_a_day_later(lab), ends_with(lab, differing_pages=1), lab.stop('b'), shutil.rmtree('b')
    lab.must('members', 'remove', A, 'b'), start(lab, 'b'), lab.add(A, 'b'), become_equal('a', 'b'), lab.must('verify', A)
    assert not lab.problems(A)


@case
def a_primary_that_may_be_damaged_keeps_the_good_base(lab):
    archives = '--archive', lab.folder + '/archive', '--archive-every', '20ms'
    with map_for_unseen_writes(lab, 409700) as mapped:
        set_up(lab), lab.stop('a'), start(lab, 'a', *archives), lab.wait_archived(A)
        mapped[409700] ^= 1
    lab.tanist('verify', A), lab.stop('a'), start(lab, 'a', *archives, '--base-every', '100ms', '--keep', '200ms'), insert(db := lab.waiting(A, 'applied:1'), 1)
    eventually(lambda: 'no file expires' in lab.problems(A)), lab.stop('a'), lab.must('restore', 'archive', 'out.db')
    assert digest('out.db') == digest(B) != digest(A)


@case
def the_backup_of_a_replica_without_its_primary_warns_of_its_difference(lab):
    damage_primary(lab), lab.tanist('verify', A), eventually(lambda: 'differs' in lab.problems(B)), lab.kill('a')
    eventually(lambda: all(word in lab.must('backup', B, f'{uuid.uuid4()}.db')['warning'] for word in ('differs from its primary; run', 'also, the copy may be old')))


@case
def a_difference_outlasts_a_new_address_of_its_replica(lab):
    damage_primary(lab), restart_a_day_later(lab), ends_with(lab, differing_pages=1), lab.stop('b')
    start(lab, 'b', '--listen', lab.endpoint('new')), lab.must('members', 'move', A, 'b', lab.endpoint('new'))
    eventually(lambda: 'new.sock differs' in lab.problems(A))
    assert 'find the damaged side' in str(lab.tanist('switchover', A, '--to', 'b'))


def find_unkept_difference(lab):
    damage_primary(lab), os.symlink('/verified.new-*', 'fail')
    with lab.failing_disk(SYNCS_FAIL='fail'):
        restart_a_day_later(lab)
    eventually(lambda: 'is not kept' in open('a.log').read())


@case
def a_difference_that_cannot_be_written_is_a_problem_and_prevents_a_switchover(lab):
    find_unkept_difference(lab)
    assert 'mend any disk problem' in str(lab.tanist('switchover', A, '--to', 'b'))
    assert 'may be damaged' in str(lab.tanist('switchover', A)) and 'b.sock differs' in lab.problems(A)
    os.remove('fail'), eventually(lambda: os.path.exists(A + '-tanist/verified'))
    eventually(lambda: 'not kept' not in lab.problems(A) and next_pages(lab) == [])


@case
def a_difference_that_cannot_be_written_is_in_the_status(lab):
    find_unkept_difference(lab), ends_with(lab, differing_pages=1, uncompared=0)
    assert not os.path.exists(A + '-tanist/verified')


@case
def a_difference_that_cannot_be_written_prevents_a_switchover_after_a_restart(lab):
    find_unkept_difference(lab), lab.kill('a')
    with lab.failing_disk(SYNCS_FAIL='fail'):
        start(lab, 'a', '--verify-every', 'off')
    assert 'find the damaged side' in str(lab.tanist('switchover', A, '--to', 'b'))
    os.remove('fail'), eventually(lambda: os.path.exists(A + '-tanist/verified'))


@case
def a_difference_that_cannot_be_written_yields_to_a_later_result_of_an_earlier_version(lab):
    find_unkept_difference(lab), lab.kill('a')
    pathlib.Path(A + '-tanist/verified').write_text('{"unix_ns": 1, "position": "7:7", "replicas": []}')
    start(lab, 'a', '--verify-every', 'off'), ends_with(lab, position='7:7'), os.remove(A + '-tanist/verified')
    assert not lab.must('status', A)['verified']


@case
def a_difference_that_cannot_be_written_ends_with_its_member(lab):
    find_unkept_difference(lab), eventually(lambda: 'not kept' in lab.problems(A))
    lab.must('members', 'remove', A, 'b'), eventually(lambda: 'not kept' not in lab.problems(A))


@case
def a_difference_that_cannot_be_written_is_found_again_after_a_boot(lab):
    find_unkept_difference(lab), lab.stop('a'), os.remove(A + '-tanist/control')
    start(lab, 'a'), ends_with(lab, differing_pages=1)


@case
def a_daily_pass_ends_a_difference_that_a_former_primary_has_found(lab):
    create(A), set_up(lab), pathlib.Path(B + '-tanist/differs').touch(), restart_a_day_later(lab)
    eventually(lambda: not os.path.exists(B + '-tanist/differs'))


@case
def a_comparison_refuses_a_backup_that_was_copied_under_an_open_program(lab):
    create_with_backup(0), set_up(lab), (db := lab.waiting(A, 'applied:1')).execute('CREATE TABLE u(v)')
    subprocess.check_call(['cp', 'backup', A])
    assert 'error' in lab.tanist('verify', A) and not lab.must('status', A)['verified']


@case
def a_daily_pass_waits_for_an_absent_replica_and_delays_no_other(lab):
    create(A), set_up_three(lab), lab.stop('c')
    restart_a_day_later(lab), ends_with(lab, uncompared=1)
    start(lab, 'c'), ends_with(lab, uncompared=0), eventually(lambda: next_pages(lab) == [])


@case
@with_bad_blocks
def a_daily_pass_continues_after_a_restart_and_reads_no_page_again(lab):
    create(A, megabytes=5), set_up(lab), relay(lab, 'b', delay=0.15), restart_a_day_later(lab)
    eventually(lambda: next_pages(lab) > [1]), lab.stop('a'), spoil(A, 409600)
    start(lab, 'a'), ends_with(lab, uncompared=0, differing_pages=0)


@case
@with_bad_blocks
def a_daily_pass_that_fails_says_why_until_a_comparison_succeeds(lab):
    create(A, megabytes=1), set_up(lab), spoil(A, 409600), restart_a_day_later(lab)
    eventually(lambda: 'the regular comparison with' in str(lab.tanist('doctor', A)))
    os.remove('bad'), lab.must('verify', A)
    assert next_pages(lab) == []


@case
def a_daily_pass_keeps_no_wal_while_it_waits_for_a_replica(lab):
    create(A), set_up(lab)
    with lab.hanging_thread('b', 'apply'):
        restart_a_day_later(lab), eventually(lambda: next_pages(lab) == [1])
        insert(db := lab.connect(A), 1), db.close(), eventually(lambda: not os.path.exists(A + '-wal'))
        assert lab.must('status', A)['verifying'][0]['failure'] == ''
    ends_with(lab, uncompared=0, differing_pages=0)


@case
def frequent_passes_keep_no_idle_engine_alive(lab):
    create(A), set_up(lab), lab.stop('a')
    pathlib.Path(A + '-tanist/tanist.toml').write_text('verify_every = "1s"\nengine_idle_exit = "3s"\n')
    os.environ['TANIST_DAEMON'] = lab.build + '/tanistd'
    relay(lab, 'b', delay=0.4), lab.program(A, 'INSERT INTO t VALUES(1)'), ends_with(lab, differing_pages=0), kill_program(lab)
    eventually(lambda: not lab.must('status', A)['engine']['alive'])


@case
def frequent_passes_put_off_no_checkpoint_of_a_replica(lab):
    create(A, megabytes=5), lab.cluster(verify_every='1s'), eventually(lambda: lab.must('status', 'a')['verified'])
    insert(lab.waiting(A, 'applied:1'), 1), eventually(lambda: os.path.getsize('b/.group-wal') == 0)


@case
def a_daily_pass_leaves_the_status_when_it_is_turned_off(lab):
    create(A), set_up(lab), lab.stop('b'), restart_a_day_later(lab), eventually(lambda: next_pages(lab) == [1])
    restart_a_day_later(lab, '--verify-every', 'off'), eventually(lambda: next_pages(lab) == [])


def map_for_unseen_writes(lab, at):
    """A second write to a mapped page changes no time of the file, and causes no event."""
    lab.small_disk('a'), create(A, "'good'", megabytes=1)
    with open(A, 'r+b') as file:
        mapped = mmap.mmap(file.fileno(), 0)
    mapped[at] = mapped[at]
    return mapped


def change_unseen(lab, at):
    mapped = map_for_unseen_writes(lab, at)
    create('a/y.db'), lab.cluster(verify_every='1s')
    mapped[at:at + 4] = b'evil'
    return mapped


@case
def verify_every_reports_a_changed_file_of_the_primary_and_does_not_replicate_it(lab):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
        assert values(B) == ['good']
        os.utime(A), shows(B, 'evil')
        eventually(lambda: pathlib.Path('a/.group-tanist/differing').unlink(True) or not lab.problems('a'))


@case
def a_file_that_differed_from_the_pack_is_not_moved(lab):
    lab.cluster('cd')
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
    assert 'may be damaged' in str(lab.tanist('move', A, '--to', 'c')) and values(B) == ['good']


@case
def the_rename_of_a_file_that_differed_leaves_the_replicas_a_good_copy(lab):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
    os.rename(A, 'a/z.db'), shows('b/z.db', 'evil')
    assert removed('b') == [['good']] and lab.problems('a').startswith('z.db differed')


@case
def a_commit_to_a_file_that_differed_leaves_the_replicas_one_good_copy(lab):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
    lab.stop('a'), run(A, 'INSERT INTO ballast VALUES(1)'), lab.start('a'), shows(B, 'evil')
    run(A, 'INSERT INTO t VALUES(2)'), eventually(lambda: 2 in values(B))
    assert removed('b') == [['good']]


@case
def a_rename_hides_no_difference_of_a_replica(lab):
    lab.small_disk('b'), create(A, "'good'", megabytes=1), lab.cluster(), lab.stop('b')
    with open(B, 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
        mapped[8188] = mapped[8188]
        lab.start('b'), lab.streams('a'), eventually(lambda: not any(path.endswith('x.db-wal') for path in lab.open_files('b')))
        mapped[8188:8192] = b'evil'
    eventually(lambda: lab.tanist('verify', 'a') and 'x.db differs' in lab.problems('b')), os.rename(A, 'a/z.db')
    shows('b/z.db', 'evil'), eventually(lambda: lab.problems('b').startswith('z.db differs from'))
    os.utime('b/z.db'), shows('b/z.db', 'good')


@case
def verify_every_reports_a_damaged_header_on_the_primary(lab):
    with change_unseen(lab, 0):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))


@case
@with_bad_blocks
def a_reader_in_the_middle_of_its_open_makes_no_file_of_a_replica_differ(lab):
    create(A), create('a/y.db', megabytes=1), lab.cluster(), become_equal('a', 'b'), spoil('b/y.db', 409600)
    eventually(lambda: not any(path.endswith('x.db') for path in lab.open_files('b')))
    with open(B, 'rb') as file:
        fcntl.lockf(file, fcntl.LOCK_SH, 510, 0x40000002)  # SQLite's SHARED lock, before the wal-index
        lab.must('verify', 'a'), eventually(lambda: 'differs from the pack name=y.db' in open('b.log').read())
    assert 'differs from the pack name=x.db' not in open('b.log').read()


def begin_pass_of_group(lab):
    lab.stop('a'), os.utime('a/.group-tanist/identity', (time.time() - 25 * 3600,) * 2), lab.start('a')


def is_compared_after_its_lock(lab, node, begin_comparison, meanwhile=lambda: None):
    """The file has a bad block, so its comparison shows."""
    notice = lambda: lab.must('status', node)['notice']
    create(A, megabytes=1), lab.cluster(), become_equal('a', 'b')
    eventually(lambda: not any(path.endswith('x.db') for path in lab.open_files(node)))
    with open(node + '/x.db', 'rb') as file:
        fcntl.lockf(file, fcntl.LOCK_SH, 510, 0x40000002), begin_comparison()
        eventually(lambda: 'x.db is not compared' in notice())
        meanwhile(), spoil(node + '/x.db', 409600)
    eventually(lambda: 'x.db differ' in lab.problems(node) and not notice())


@case
@with_bad_blocks
def a_locked_file_of_a_replica_is_named_and_compared_later(lab):
    is_compared_after_its_lock(lab, 'b', lambda: lab.must('verify', 'a'))


@case
@with_bad_blocks
def a_locked_file_of_a_primary_is_named_and_compared_later(lab):
    is_compared_after_its_lock(lab, 'a', lambda: begin_pass_of_group(lab))


@case
@with_bad_blocks
def a_replica_compares_its_remaining_files_after_a_restart(lab):
    is_compared_after_its_lock(lab, 'b', lambda: lab.must('verify', 'a'), lambda: (lab.stop('b'), lab.start('b')))
    eventually(lambda: not os.path.exists('b/.group-tanist/comparing'))


@case
def a_notice_says_while_the_progress_of_a_comparison_is_not_kept(lab):
    notice = lambda: lab.must('status', 'b')['notice'] or ''
    create(A), lab.cluster(), os.makedirs('b/.group-tanist/comparing/in_the_way'), lab.must('verify', 'a')
    eventually(lambda: 'comparison is not kept' in notice())
    os.rename('b/.group-tanist/comparing', 'away'), eventually(lambda: not notice())


@case
@with_bad_blocks
def a_primary_compares_its_remaining_files_after_a_kill(lab):
    is_compared_after_its_lock(lab, 'a', lambda: begin_pass_of_group(lab), lambda: (lab.kill('a'), lab.start('a')))
    eventually(lambda: not os.path.exists('a/.group-tanist/comparing'))


@case
def a_wal_that_a_read_only_reader_has_left_holds_up_no_comparison(lab):
    create(A, 1), create('a/y.db'), lab.cluster(), become_equal('a', 'b')
    with stock('b/x.db', 'ro') as reader:
        reader.execute('SELECT * FROM t').fetchall(), insert(lab.waiting(A, 'applied:1'), 2)
        eventually(lambda: not any(path.endswith('x.db') for path in lab.open_files('b')))
        for row in 1, 2, 3:  # the replica checks the file once more after its own close
            insert(lab.waiting('a/y.db', 'applied:1'), row)
    lab.must('verify', 'a'), eventually(lambda: not os.path.exists('b/x.db-wal'))
    assert 'was not compared' not in open('b.log').read()


@case
def a_fenced_group_does_not_say_that_it_keeps_comparing(lab):
    notice = lambda: lab.must('status', 'a')['notice']
    create(A, 1), lab.cluster(verify_every='1s'), become_equal('a', 'b')
    with open(A, 'rb') as file:
        fcntl.lockf(file, fcntl.LOCK_SH, 510, 0x40000002), eventually(lambda: 'not compared' in notice())
        fcntl.lockf(file, fcntl.LOCK_UN, 510, 0x40000002), lab.must('fence', 'a')
    eventually(lambda: 'not compared' not in notice())


@case
def damage_that_the_pack_shares_is_no_difference(lab):
    create('a/x.db', 1), run('a/x.db', """ALTER TABLE t ADD w; CREATE INDEX i ON t(v); PRAGMA writable_schema=ON;
        UPDATE sqlite_master SET sql = 'CREATE INDEX i ON t(w)' WHERE name = 'i'"""), lab.cluster()
    done = subprocess.run([lab.build + '/tanist', 'verify', '--deep', 'a'], capture_output=True, text=True)
    assert done.returncode == 1 and 'x.db  integrity_check' in done.stdout and 'DIFFERS' not in done.stdout


@case
def a_switchover_does_not_forget_a_file_that_differed_on_the_primary(lab):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
    os.chmod('a/x.db', 0o640), shows('b/x.db', 'evil')
    assert 'may have a damaged file' in lab.tanist('switchover', 'a', '--to', 'b')['error']['message']
    os.remove('a/.group-tanist/differing'), lab.must('switchover', 'a', '--to', 'b')
