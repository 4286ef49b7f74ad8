"""An archive lacks files, and `restore` says what is left."""
import shutil

from archive_cases import bases, commit, fail_over, restored, set_up, start
from crowd_cases import frozen
from groups import *
from hidden_restore_cases import paused
from power_cases import now


@case
def a_dry_run_fails_as_its_restore_does_if_the_last_log_file_lacks_a_part(lab):
    set_up(lab), commit(lab, 'a', 1), lab.connect('a/x.db').execute('INSERT INTO ballast VALUES(randomblob(20000000))')
    eventually(lambda: glob.glob('archive/*/part/*')), lab.wait_archived('a/x.db'), lab.stop('a'), os.remove(*glob.glob('archive/*/part/*'))
    assert 'error' in lab.tanist('restore', 'archive', 'out') and 'error' in lab.tanist('restore', 'archive', '--dry-run')


def cut_copy(lab):
    """An interrupted copy: it lacks the last log files, and a part of the last base."""
    create('a/x.db', megabytes=18), lab.must('init', 'a/x.db'), start(lab, 'a', '--base-every', '3s'), lab.wait_archived('a/x.db')
    parts = glob.glob('archive/*/part/*')
    commit(lab, 'a', 1), (logs := glob.glob('archive/*/log/*')), commit(lab, 'a', 2, 3)
    eventually(lambda: len(bases()) > 1), lab.stop('a')
    for path in set(glob.glob('archive/*/log/*') + glob.glob('archive/*/part/*')) - set(parts + logs):
        os.remove(path)
    return lab.tanist('restore', 'archive', 'out')['error']['message']


@case
def a_dry_run_fails_as_its_restore_does_for_half_a_copy(lab):
    assert 'has lost its log files' in cut_copy(lab)
    assert 'error' in (answer := lab.tanist('restore', 'archive', '--dry-run')), answer


@case
def the_position_that_is_left_in_half_a_copy_can_be_restored(lab):
    assert restored(lab, '--to-position', cut_copy(lab).split('--to-position ')[1].split(';')[0]) == [1]


@case
def a_restore_to_a_time_needs_no_file_from_after_a_later_gap(lab):
    set_up(lab), commit(lab, 'a', 1), (then := lab.must('restore', 'archive', '--dry-run')['time'])
    commit(lab, 'a', 2), lab.stop('a'), run('a/x.db', 'INSERT INTO t VALUES(3)'), (count := len(glob.glob('archive/*/log/*')))
    start(lab, 'a'), commit(lab, 'a', 4), lab.stop('a'), os.truncate(sorted(glob.glob('archive/*/log/*'))[count], 70)
    assert restored(lab, '--to-time', then) == [1]


@case
def a_restore_remarks_on_a_newer_history_without_a_base(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), os.mkdir('b'), (old := bases())
    lab.must('restore', 'archive', 'b/x.db'), lab.must('init', 'b/x.db'), start(lab, 'b'), commit(lab, 'b', 2, 3), lab.stop('b')
    os.remove(*set(bases()) - set(old))
    assert lab.must('restore', 'archive', 'out')['remarks']


@case
def a_restore_remarks_on_a_damaged_base(lab):
    create('a/x.db', megabytes=1), lab.must('init', 'a/x.db'), start(lab, 'a', '--base-every', '1s'), lab.wait_archived('a/x.db')
    commit(lab, 'a', 1), eventually(lambda: len(bases()) > 1), lab.stop('a')
    with open(max(bases(), key=os.path.getmtime), 'r+b') as base:
        base.seek(500000), base.write(b'xxxx')
    assert lab.must('restore', 'archive', 'out')['remarks']


@case
def a_dry_run_fails_as_its_restore_does_if_the_history_is_no_group(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a')
    for words in ['out/'], ['out', '--database', 'x.db']:
        assert all('single database' in str(lab.tanist('restore', 'archive', *words, *dry)) for dry in ([], ['--dry-run']))


@case
def a_restore_to_a_time_passes_over_no_damage_in_the_timeline_of_that_time(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a')
    with lab.wrong_clock(3600):
        start(lab, 'a'), lab.program('a/x.db', 'INSERT INTO t VALUES(2)'), lab.wait_archived('a/x.db'), lab.processes[-1].kill(), lab.stop('a')
    run('a/x.db', 'INSERT INTO t VALUES(3)'), start(lab, 'a'), commit(lab, 'a', 4, 5)
    then, earlier = lab.must('restore', 'archive', '--dry-run')['time'], set(glob.glob('archive/*/log/*'))
    commit(lab, 'a', 6), lab.stop('a'), [os.truncate(path, 70) for path in set(glob.glob('archive/*/log/*')) - earlier]
    assert 'error' in lab.tanist('restore', 'archive', 'out', '--to-time', then)


def copy_into(target, source):
    shutil.copytree(source, target, dirs_exist_ok=True)


@case
def old_files_that_are_copied_into_a_new_archive_hide_no_later_commits(lab):
    set_up(lab, 'b'), lab.stop('b'), commit(lab, 'a', *range(5)), fail_over(lab), commit(lab, 'b', 50)  # more files than records
    lab.stop('b'), os.rename('archive', 'old'), start(lab, 'b'), commit(lab, 'b', 100), copy_into('archive', 'old')
    assert restored(lab) == [50, 100]


@case
def a_new_archive_hides_no_record_of_the_old_files_that_are_copied_into_it(lab):
    set_up(lab), lab.stop('a'), start(lab, 'a', every='1h'), lab.wait_archived('a/x.db'), (db := lab.connect('a/x.db'))
    first, *_ = [insert(db, value) or db.execute('SELECT tanist_position()').fetchone()[0] for value in (1, 2, 3)]
    db.close(), lab.stop('a'), os.rename('archive', 'old'), start(lab, 'a'), lab.wait_archived('a/x.db'), commit(lab, 'a', 4), copy_into('archive', 'old')
    assert (restored(lab), restored(lab, '--to-position', first)) == ([1, 2, 3, 4], [1])


@case
def the_doctor_fails_an_archive_that_was_put_back_beside_a_running_engine(lab):
    set_up(lab), lab.stop('a'), start(lab, 'a', every='1h'), lab.wait_archived('a/x.db'), copy_into('old', 'archive')  # its next survey is far off
    lab.connect('a/x.db').execute('INSERT INTO ballast VALUES(randomblob(20000000))'), lab.wait_archived('a/x.db')
    shutil.rmtree('archive'), os.rename('old', 'archive')
    assert 'has lost the commits' in str(lab.tanist('doctor', 'a/x.db'))


def accept_base_beside_a_mirror(lab):
    """Returns the base of a replica. The primary has accepted it, and the mirror still has its hashes."""
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), start(lab, 'a', every='1h'), lab.wait_archived('a/x.db'), (before := bases())
    start(lab, 'b', '--base-every', '200ms'), lab.add('a/x.db', 'b'), (offer := eventually(lambda: set(bases()) - set(before)).pop())
    lab.kill('a', 'b'), copy_into('mirror', 'archive'), start(lab, 'a'), eventually(lambda: not glob.glob('archive/*/hashes/*')), lab.stop('a')
    return offer


@case
def hashes_that_come_back_from_a_mirror_delete_no_base_before_a_gap_of_an_archive(lab):
    offer = accept_base_beside_a_mirror(lab)
    run('a/x.db', 'INSERT INTO t VALUES(2)'), copy_into('archive', 'mirror'), (before := bases()), start(lab, 'a')
    assert eventually(lambda: set(bases()) - set(before)) and offer in bases()


@case
def a_base_whose_hashes_come_back_into_an_archive_counts_again(lab):
    offer = accept_base_beside_a_mirror(lab)
    start(lab, 'a', '--base-every', '200ms'), commit(lab, 'a', 2), eventually(lambda: len(bases()) > 2), lab.stop('a')
    copy_into('archive', 'mirror'), start(lab, 'a'), eventually(lambda: not glob.glob('archive/*/hashes/*'))
    assert offer in bases()


@case
def a_repeated_restore_without_room_serves_no_group_that_lacks_a_database(lab):
    words = '--archive', lab.folder + '/archive', '--restore-if-missing', 'true'
    create('a/x.db', 7, megabytes=60), lab.must('init', 'a/'), lab.start('a', *words[:2]), lab.wait_archived('a/'), lab.stop('a')
    lab.small_disk('b')
    assert all('space' in lab.refusal('--db', 'b/', *words) for _ in range(2))


@case
def a_former_primary_that_returns_after_its_files_have_expired_hides_no_time(lab):
    set_up(lab, 'b'), commit(lab, 'a', 1), become_equal('a', 'b'), lab.kill('a'), lab.fail_over(new='b/x.db'), lab.stop('b')
    start(lab, 'b', '--keep', '2s', '--base-every', '500ms')
    eventually(lambda: commit(lab, 'b', 2) and int(os.path.basename(min(glob.glob('archive/*/log/*')))[:20]) > 1)
    lab.stop('b'), start(lab, 'b', '--keep', '30d', '--base-every', '1d'), commit(lab, 'b', 3), os.rename('b.sock', 'b.away')
    with frozen(lab, 'b'):  # or b tells a of its epoch
        start(lab, 'a'), os.remove('a.sock')
    insert(db := lab.connect('a/x.db'), 7), db.execute('SELECT tanist_position()'), (then := now())
    insert(db, 8), db.close(), lab.stop('a'), commit(lab, 'b', 4)
    assert restored(lab, '--to-time', then)[-1] == 3


@case
def a_discarded_tail_hides_no_later_time_of_a_successor_that_had_just_synced(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), start(lab, 'b'), lab.add('a/x.db', 'b'), start(lab, 'a', every='1h')
    insert(db := lab.connect('a/x.db'), 2), shows('b/x.db', 1, 2), lab.stop('b'), shutil.rmtree('b/x.db-tanist/log')
    insert(db, 3), db.execute('SELECT tanist_position()'), start(lab, 'b'), shows('b/x.db', 1, 2, 3)
    with paused(lab):
        os.remove('a.sock'), lab.stop('b'), start(lab, 'b'), lab.must('promote', 'b/x.db', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
        lab.wait_archived('b/x.db'), lab.stop('b')
    insert(db, 7), db.close(), lab.stop('a'), start(lab, 'b'), (then := now()), commit(lab, 'b', 4)
    assert restored(lab, '--to-time', then) == [1, 2, 3]


@case
def retention_removes_no_part_of_an_archive_that_is_away_for_a_moment(lab):
    set_up(lab), lab.connect('a/x.db').execute('INSERT INTO ballast VALUES(randomblob(20000000))')
    eventually(lambda: glob.glob('archive/*/part/*')), lab.wait_archived('a/x.db'), lab.stop('a')
    parts, large = glob.glob('archive/*/part/*'), max(glob.glob('archive/*/log/*'), key=os.path.getsize)
    start(lab, 'a', '--base-every', '200ms')
    for _ in range(3):
        (count := len(bases())), commit(lab, 'a', 1), eventually(lambda: len(bases()) > count)
    lab.stop('a')
    with lab.failing_disk(CALL_FAILS='waits', STATS_HANG='hangs'):
        start(lab, 'a', '--base-every', '1h', every='3ms'), commit(lab, 'a', 2), [os.utime(part, (1, 1)) for part in parts]
    os.symlink('0 wait:*/' + large, 'waits'), (leftover := pathlib.Path(large).with_name('x.zst.new-1')).touch()
    eventually(lambda: os.path.lexists('waits.seen'))  # only the listing of retention has that file
    os.symlink(lab.folder + '/.', 'hangs'), os.rename('archive', 'away'), os.remove('waits'), eventually(lambda: os.path.exists('hangs.seen'))
    os.rename('away', 'archive'), os.remove('hangs'), os.utime(leftover, (1, 1)), eventually(lambda: not leftover.exists())
    assert all(map(os.path.exists, parts))


@case
def a_restore_takes_no_archive_for_incomplete_that_goes_away(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), os.symlink('0 wait:*/archive/*/base/*', 'waits')
    with lab.failing_disk(CALL_FAILS='waits'):
        answer = beside(lab.tanist, 'restore', 'archive', 'out')
        eventually(lambda: os.path.lexists('waits.seen')), os.rename('archive', 'away'), os.remove('waits')
    assert 'was moved' in str(answer.result()), answer.result()
