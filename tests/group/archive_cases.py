"""Several nodes, copies or lives of one single database write to one archive."""
import shutil

from groups import *


def start(lab, node, *options, every='20ms'):
    os.makedirs(node, exist_ok=True)
    lab.serve(node, '--db', node + '/x.db', '--archive', lab.folder + '/archive', '--archive-every', every, *options)


def set_up(lab, replicas='', **more):
    create('a/x.db'), lab.must('init', 'a/x.db')
    for node in replicas:
        start(lab, node), lab.add('a/x.db', node)
    start(lab, 'a', **more), lab.wait_archived('a/x.db'), become_equal('a', *replicas)


def commit(lab, node, *new):
    """Each value gets a log file. Returns the last position."""
    for value in new:
        with contextlib.closing(lab.connect(node + '/x.db')) as db:
            insert(db, value)
            position, = db.execute('SELECT tanist_position()').fetchone()
        lab.wait_archived(node + '/x.db')
    return position


def restored(lab, *words):
    lab.must('restore', 'archive', out := f'{uuid.uuid4()}.db', *words)
    return values(out)


def has_problem(lab, node, words):
    eventually(lambda: words in str(lab.must('status', node + '/x.db')['problem']), words)


def fail_over(lab):
    lab.kill('a'), start(lab, 'b'), lab.fail_over(new='b/x.db')


@case
def archive_has_a_large_commit_whose_abort_the_new_primary_missed(lab):
    set_up(lab, 'bc'), lab.kill('c')
    end = lambda: lab.must('status', 'b/x.db')['log']['durable']
    before = lab.must('status', 'a/x.db')['log']['end']
    beside(lab.program, 'a/x.db', """PRAGMA tanist_ack='durable:2'; PRAGMA tanist_ack_timeout='1h';
        BEGIN; INSERT INTO ballast VALUES(zeroblob(70000000)); INSERT INTO t VALUES(1); COMMIT""")
    eventually(lambda: end() > before), lab.kill('b'), lab.processes[-1].kill()
    commit(lab, 'a', 2), fail_over(lab), lab.wait_archived('b/x.db')
    assert restored(lab) == values('b/x.db') == [1]


@case
def archive_comes_back_from_a_clone_of_the_primary_and_the_status_tells(lab):
    set_up(lab), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'c']), lab.must('init', '--keep', 'c/x.db')
    start(lab, 'a'), commit(lab, 'a', 1), os.remove('a.sock')  # the clone cannot reach the original
    start(lab, 'c'), commit(lab, 'c', 7, 8, 9), lab.stop('c')
    has_problem(lab, 'a', 'a copy of this node writes'), eventually(lambda: restored(lab) == [1])
    lab.stop('a'), start(lab, 'a'), commit(lab, 'a', 2)
    assert 'copy' not in str(lab.must('status', 'a/x.db')['problem'])


@case
def archive_tells_of_commits_that_arrived_after_the_restore_of_a_successor(lab):
    set_up(lab, every='1h'), insert(lab.connect('a/x.db'), 1), os.mkdir('b')
    lab.daemon('b/x.db', '--archive', lab.folder + '/archive', '--archive-every', '20ms', '--restore-if-missing', 'true')
    lab.stop('a'), has_problem(lab, 'b', 'archived after its restore')


@case
def archive_takes_a_discarded_tail_that_begins_with_a_gap_for_a_branch(lab):
    set_up(lab, 'b'), commit(lab, 'a', 1), become_equal('a', 'b'), lab.stop('b'), lab.stop('a')
    run('a/x.db', 'INSERT INTO t VALUES(2)'), start(lab, 'a'), (position := commit(lab, 'a', 3))
    then = lab.must('restore', 'archive', '--dry-run')['time']
    commit(lab, 'a', 4), fail_over(lab), commit(lab, 'b', 5)
    assert restored(lab, '--to-time', then) == [1]  # retention keeps what this plan needs
    assert lab.must('restore', 'archive', '--dry-run', '--to-time', then)['remarks'][0].endswith(position)


@case
def archive_is_not_taken_over_by_an_idle_clone(lab):
    set_up(lab), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'c']), lab.must('init', '--keep', 'c/x.db')
    start(lab, 'c'), lab.wait_archived('c/x.db'), os.remove('c.sock'), start(lab, 'a'), commit(lab, 'a', 1, 2), lab.stop('a')
    eventually(lambda: lab.must('status', 'c/x.db')['archive']['failures'] > 2)
    assert restored(lab) == [1, 2]


@case
def an_edit_of_the_archive_setting_outlasts_a_promotion(lab):
    create('a/x.db'), lab.cluster(), lab.set('b', archive=lab.folder + '/new'), lab.fail_over()
    eventually(lambda: 'restart' in lab.must('status', 'b')['problems'].get('archive', ''))


def doctor_at_rest(lab):
    lab.stop('a')
    return subprocess.run([lab.build + '/tanist', 'doctor', 'a/x.db'], capture_output=True, text=True).stdout


@case
def doctor_finds_a_second_cluster_in_the_archive_while_no_engine_runs(lab):
    set_up(lab), os.mkdir('c'), lab.must('restore', 'archive', 'c/x.db'), lab.must('init', 'c/x.db'), start(lab, 'c')
    commit(lab, 'c', 1), commit(lab, 'a', 2), commit(lab, 'c', 3)
    assert 'a restore cannot choose' in doctor_at_rest(lab)


@case
def doctor_finds_an_overdue_base_while_no_engine_runs(lab):
    set_up(lab), commit(lab, 'a', 1), (began := time.time())
    eventually(lambda: commit(lab, 'a', 1) and time.time() - began > 3)
    open('a/x.db-tanist/tanist.toml', 'a').write('base_every = "1s"\n')
    assert 'finish no base' in doctor_at_rest(lab)


@case
def doctor_finds_missing_records_in_the_archive_while_no_engine_runs(lab):
    set_up(lab), lab.stop('a'), run('a/x.db', 'INSERT INTO t VALUES(1)'), start(lab, 'a'), commit(lab, 'a', 2, 3, 4)
    assert 'lacks records' not in doctor_at_rest(lab)  # a GAP is a record
    os.remove(sorted(glob.glob('archive/*/log/*'))[-2]), start(lab, 'a'), commit(lab, 'a', 5)
    assert 'lacks records' in doctor_at_rest(lab)


@case
def a_failing_archive_names_the_correction_that_is_not_in_force(lab):
    create('a/x.db'), lab.must('init', 'a/x.db')
    (settings := pathlib.Path('a/x.db-tanist/tanist.toml')).write_text(f'archive = "{lab.folder}/no/archive"\n')
    lab.serve('a', '--db', 'a/x.db'), has_problem(lab, 'a', 'archiving fails')
    settings.write_text(f'archive = "{lab.folder}/archive"\n'), has_problem(lab, 'a', 'restart process')


def bases(archive='archive'):
    return glob.glob(archive + '/*/base/*.zst')


@case
def a_shorter_keep_frees_a_full_store(lab):
    lab.small_disk('s'), create('a/x.db', megabytes=1), os.symlink('s', 'archive'), lab.must('init', 'a/x.db')
    start(lab, 'a', '--base-every', '200ms'), eventually(lambda: commit(lab, 'a', 1) and len(bases()) >= 4), lab.stop('a')
    with full_disk('s'):
        run('a/x.db', 'INSERT INTO t VALUES(2)'), start(lab, 'a', '--keep', '1s'), eventually(lambda: len(bases()) < 4)
        lab.wait_archived('a/x.db')
    assert restored(lab)[-1] == 2


@case
def files_expire_although_an_offer_cannot_be_accepted(lab):
    set_up(lab), (first := bases()[0]), lab.stop('a'), start(lab, 'a', '--base-every', '200ms')
    eventually(lambda: commit(lab, 'a', 1) and len(bases()) >= 3), lab.stop('a')
    start(lab, 'a', every='1h'), lab.wait_archived('a/x.db'), insert(lab.connect('a/x.db'), 2), lab.stop('a')
    start(lab, 'a', every='1h'), lab.wait_archived('a/x.db'), (before := len(bases()))  # its next survey is far off
    start(lab, 'b', '--base-every', '200ms'), lab.add('a/x.db', 'b'), eventually(lambda: len(bases()) > before), lab.kill('a', 'b')
    lab.mount(hashes := glob.glob('archive/*/hashes')[0], '-o', 'bind,ro', hashes)
    start(lab, 'a', '--keep', '1s'), has_problem(lab, 'a', 'Read-only'), eventually(lambda: first not in bases())


@case
def a_store_that_is_emptied_under_load_gets_its_origin_back(lab):
    set_up(lab), (db := lab.connect('a/x.db')), eventually(lambda: insert(db, 1) or len(glob.glob('archive/*/log/*')) > 3)
    os.remove(*glob.glob('archive/*/origin')), eventually(lambda: insert(db, 1) or glob.glob('archive/*/origin'))


@case
def a_base_begins_again_at_a_gap(lab):
    create('a/x.db', megabytes=40), create('other', 7, megabytes=40), lab.must('init', 'a/x.db'), os.symlink('/part/*', 'hang')
    with lab.failing_disk(SYNCS_HANG='hang'):
        start(lab, 'a')
    eventually(lambda: os.path.exists('hang.seen') and not os.path.exists('a/x.db-wal')), os.rename('other', 'a/x.db')
    eventually(lambda: lab.must('status', 'a/x.db')['rebases'] > 1), os.remove('hang'), lab.wait_archived('a/x.db')
    assert restored(lab) == [7] and len(bases()) == 1 and 'archiving fails' not in open('a.log').read()


@case
def a_store_that_loses_files_during_a_base_is_noticed_before_its_end(lab):
    create('a/x.db', megabytes=100), lab.must('init', 'a/x.db'), start(lab, 'a', '--base-every', '400ms')
    with stock('a/x.db') as db:
        os.remove(*eventually(lambda: insert(db, 1) or glob.glob('archive/*/part/*') and glob.glob('archive/*/origin')))
        eventually(lambda: insert(db, 1) or 'has lost files' in open('a.log').read())
    assert 'a base is archived' not in open('a.log').read().split('has lost files')[0]
    lab.wait_archived('a/x.db')


@case
def an_unreadable_other_history_is_reported_during_a_base(lab):
    create('a/x.db', megabytes=100), lab.must('init', 'a/x.db'), start(lab, 'a', '--base-every', '400ms')
    lab.wait_archived('a/x.db'), (parts := set(glob.glob('archive/*/part/*')))
    with stock('a/x.db') as db:
        eventually(lambda: insert(db, 1) or set(glob.glob('archive/*/part/*')) - parts)
        os.mkdir(other := 'archive/' + 32 * 'e'), os.symlink('base', other + '/base')
        eventually(lambda: insert(db, 1) or other in lab.problems('a/x.db'))
    assert open('a.log').read().split(other)[0].count('a base is archived') == 1
    os.remove(other + '/base'), lab.wait_archived('a/x.db'), eventually(lambda: not lab.problems('a/x.db'))


def archive_on_disk(lab, archive):
    lab.small_disk('disk'), lab.mount('backup', '--bind', 'disk'), create('a/x.db'), lab.must('init', 'a/x.db')
    lab.serve('a', '--db', 'a/x.db', '--archive', archive, '--archive-every', '20ms'), lab.wait_archived('a/x.db')


@case
def no_archive_begins_below_the_mount_point_of_its_disk(lab):
    archive_on_disk(lab, 'backup/app'), lab.stop('a'), subprocess.run(['umount', 'backup'], check=True)
    lab.serve('a', '--db', 'a/x.db'), insert(lab.connect('a/x.db'), 1), has_problem(lab, 'a', 'mount the disk')
    assert not os.listdir('backup')
    lab.mount('backup', '--bind', 'disk'), lab.wait_archived('a/x.db')
    lab.must('restore', 'disk/app', 'out.db'), shows('out.db', 1)


@case
def an_archive_begins_on_another_disk_only_if_the_operator_says_so(lab):
    archive_on_disk(lab, 'backup'), subprocess.run(['umount', '-l', 'backup'], check=True), lab.small_disk('backup')
    insert(lab.connect('a/x.db'), 1), has_problem(lab, 'a', 'mount the disk'), os.remove('a/x.db-tanist/archive-disk')
    eventually(lambda: 'error' not in lab.tanist('restore', 'backup', 'out.db')), shows('out.db', 1)


@case
def a_database_that_is_only_replaced_expires_and_keeps_the_state_before_the_gap(lab):
    set_up(lab)
    for day in 1, 2, 3:
        lab.stop('a'), create('new', day), os.rename('new', 'a/x.db')
        with lab.wrong_clock(3600) if day == 3 else contextlib.nullcontext():  # the horizon stays before the last state
            start(lab, 'a'), lab.wait_archived('a/x.db')
    lab.stop('a'), start(lab, 'a', '--keep', '400ms'), eventually(lambda: len(bases()) == 2)
    assert restored(lab, '--to-position', '1:3') == [2] and restored(lab) == [3]


@case
def a_last_log_file_that_has_no_bytes_is_written_again(lab):
    set_up(lab), commit(lab, 'a', 1), os.truncate(max(glob.glob('archive/*/log/*')), 0)
    eventually(lambda: 'archiving works again' in open('a.log').read()), eventually(lambda: restored(lab) == [1])


@case
def a_base_follows_a_file_of_the_archive_that_has_no_bytes(lab):
    create('a/x.db', megabytes=10), lab.must('init', 'a/x.db'), start(lab, 'a'), lab.wait_archived('a/x.db')
    for folder, index in ('part', 0), ('log', -2):
        commit(lab, 'a', 1, 2), lab.stop('a'), os.truncate(sorted(glob.glob(f'archive/*/{folder}/*'))[index], 0)
        assert 'error' in lab.tanist('restore', 'archive', '--dry-run')
        start(lab, 'a'), lab.wait_archived('a/x.db')
        assert restored(lab) == values('a/x.db')


@case
def an_unreadable_base_is_a_problem_and_stops_no_archiving(lab):
    set_up(lab), lab.stop('a'), os.rename(base := bases()[0], 'aside'), os.makedirs(base + '/x')  # root may read any file
    start(lab, 'a'), has_problem(lab, 'a', 'cannot read the newest base'), commit(lab, 'a', 1)
    assert base in doctor_at_rest(lab) and bases() == [base]
    start(lab, 'a', '--base-every', '400ms'), eventually(lambda: len(bases()) > 1 and not lab.problems('a/x.db'))
    assert restored(lab) == [1]


@case
def a_failed_record_of_the_archives_disk_is_a_notice_and_is_logged_once(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), pathlib.Path(record := 'a/x.db-tanist/archive-disk').touch(0o600)
    pathlib.Path(record).write_text('/former/archive\nits disk\n'), lab.mount('a', '--bind', 'a'), subprocess.run(['mount', '--bind', record, record], check=True)
    start(lab, 'a'), commit(lab, 'a', 1, 2)
    assert open('a.log').read().count('disk is not recorded') == 1
    eventually(lambda: 'archive-disk' in lab.must('status', 'a/x.db')['notice']), subprocess.run(['umount', record], check=True)
    commit(lab, 'a', 3), eventually(lambda: not lab.must('status', 'a/x.db')['notice'])


@case
def archive_has_no_gap_after_a_switchover_to_a_replica_that_has_just_synced(lab):
    set_up(lab, every='1h'), insert(db := lab.connect('a/x.db'), 1), (position := db.execute('SELECT tanist_position()').fetchone()[0])
    insert(db, 2), start(lab, 'b'), lab.add('a/x.db', 'b'), shows('b/x.db', 1, 2)
    eventually(lambda: lab.tanist('switchover', 'a/x.db', '--to', 'b') and lab.must('status', 'b/x.db')['role'] == 'primary')
    assert 'the archive lacks the last' in open('a.log').read() or restored(lab, '--to-position', position) == [1]  # the wait is bounded


@case
def archive_that_fails_does_not_prevent_a_switchover(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'):
        set_up(lab, 'b')
    os.symlink('/archive/*', 'fail'), insert(lab.waiting('a/x.db'), 1), eventually(lambda: os.path.exists('fail.seen'))
    eventually(lambda: lab.tanist('switchover', 'a/x.db', '--to', 'b') and lab.must('status', 'b/x.db')['role'] == 'primary')
    os.remove('fail'), lab.wait_archived('b/x.db')
    assert restored(lab) == [1]


@case
def archive_goes_on_after_a_failover_to_a_node_with_an_unreadable_mark_of_a_restore(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        set_up(lab, 'b')
    pathlib.Path('b/x.db-tanist/restored').write_text('x'), os.symlink('0 read:*-tanist/restored', 'fails')
    lab.fail_over(new='b/x.db'), commit(lab, 'b', 1)
    assert restored(lab) == [1]


@case
def an_emptied_note_of_its_disk_lets_no_archive_begin_below_the_mount_point(lab):
    archive_on_disk(lab, 'backup/app'), lab.stop('a'), subprocess.run(['umount', 'backup'], check=True)
    os.truncate('a/x.db-tanist/archive-disk', 0), lab.serve('a', '--db', 'a/x.db'), insert(lab.connect('a/x.db'), 1)
    has_problem(lab, 'a', 'mount the disk')


@case
def an_emptied_archive_begins_anew_with_an_earlier_versions_note_of_its_disk(lab):
    archive_on_disk(lab, 'backup/app'), lab.stop('a'), [shutil.rmtree(path) for path in glob.glob('backup/app/*')]
    (note := pathlib.Path('a/x.db-tanist/archive-disk')).write_text(''.join(note.read_text().splitlines(True)[:2]))
    lab.serve('a', '--db', 'a/x.db'), insert(lab.connect('a/x.db'), 1), eventually(lambda: glob.glob('backup/app/*/base/*'))


@case
def a_damaged_position_of_the_archive_command_is_reported(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), open('a/x.db-tanist/archived', 'w').close()
    lab.serve('a', '--db', 'a/x.db', '--archive-command', 'true %p'), eventually(lambda: 'may have a gap' in lab.must('status', 'a/x.db')['notice'])


@case
def a_switchover_warns_while_the_archive_command_fails(lab):
    options = '--log-segment-bytes', '1MiB', '--archive-command', 'false %p'
    create('a/x.db'), lab.must('init', 'a/x.db'), os.mkdir('b'), lab.serve('b', '--db', 'b/x.db', *options), lab.add('a/x.db', 'b')
    lab.serve('a', '--db', 'a/x.db', *options), lab.connect('a/x.db').executescript('INSERT INTO ballast VALUES(randomblob(600000));' * 5)
    has_problem(lab, 'a', 'archiving fails'), become_equal('a', 'b')
    assert 'may get a gap' in lab.must('switchover', 'a/x.db', '--to', 'b')['warning']


def half_copy(lab):
    """The archive has lost the log files between the commit of 1 and its second base, which has 1, 2 and 3."""
    set_up(lab), commit(lab, 'a', 1), (kept := set(glob.glob('archive/*/log/*'))), commit(lab, 'a', 2, 3), lab.stop('a')
    start(lab, 'a', '--base-every', '1s'), eventually(lambda: len(glob.glob('archive/*/base/*.zst')) > 1), lab.stop('a')
    [os.remove(path) for path in set(glob.glob('archive/*/log/*')) - kept]


@case
def half_a_copy_of_an_archive_gives_no_old_state_as_the_newest(lab):
    half_copy(lab)
    for words in (), ('--to-time', '0s ago'):
        assert 'has lost its log files' in (said := lab.tanist('restore', 'archive', 'out.db', *words)['error']['message'])
    assert restored(lab, '--to-position', said.split('--to-position ')[1].split(';')[0]) == [1, 2, 3]


@case
def half_a_copy_of_an_archive_fills_no_empty_machine(lab):
    half_copy(lab), shutil.rmtree('a'), os.mkdir('a')
    assert 'has lost its log files' in lab.refusal('--db', 'a/x.db', '--archive', lab.folder + '/archive', '--restore-if-missing', 'true')
    assert not os.path.exists('a/x.db')


@case
def a_base_of_a_quiet_database_blames_no_clock(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), (moment := lab.must('restore', 'archive', '--dry-run')['time'])
    start(lab, 'a', '--base-every', '1s'), eventually(lambda: len(glob.glob('archive/*/base/*.zst')) > 1)
    assert 'clock' not in str(lab.must('restore', 'archive', 'out.db', '--to-time', moment)['remarks'])


def after_two_months(lab, node, *options):
    """The node commits until it has made a base, and so has looked for expired files."""
    lab.stop(node)
    for days in 40, 60:
        with lab.wrong_clock(days * 86400):
            made = set(bases())
            start(lab, node, *options), commit(lab, node, days), eventually(lambda: set(bases()) - made)
            eventually(lambda: lab.must('status', node + '/x.db')['archive']['base'] and commit(lab, node, days)), lab.stop(node)


def with_two_bases(lab, replicas=''):
    set_up(lab, replicas), (first := bases()[0]), lab.stop('a'), start(lab, 'a', '--keep', '365d', '--base-every', '200ms')
    eventually(lambda: commit(lab, 'a', 1) and len(bases()) >= 2)
    return first


@case
def a_successor_without_keep_deletes_nothing_that_its_predecessor_kept(lab):
    first = with_two_bases(lab, 'b')
    lab.stop('a'), lab.fail_over(new='b/x.db'), after_two_months(lab, 'b')
    assert first in bases() and 'keeps its files as long as before' in open('b.log').read()
    with lab.wrong_clock(62 * 86400):
        start(lab, 'b', '--keep', '30d', '--base-every', '200ms'), eventually(lambda: commit(lab, 'b', 1) and first not in bases())


@case
def a_restored_database_without_keep_deletes_no_history_that_its_predecessor_kept(lab):
    first = with_two_bases(lab)
    lab.stop('a'), shutil.rmtree('a'), os.mkdir('a'), lab.must('restore', 'archive', 'a/x.db'), lab.must('init', 'a/x.db')
    start(lab, 'a'), lab.wait_archived('a/x.db'), after_two_months(lab, 'a')
    assert first in bases()


@case
def a_switchover_warns_of_a_successor_with_a_shorter_keep(lab):
    with_two_bases(lab, 'b'), lab.stop('b'), start(lab, 'b', '--keep', '7d')
    eventually(lambda: 'has keep = 7d' in str(lab.tanist('switchover', 'a/x.db', '--dry-run').get('warning')))


@case
def the_doctor_passes_no_restore_that_gives_the_data_of_a_booted_clone(lab):
    if not MAY_MOUNT:
        raise Skipped('it must change the boot id')
    set_up(lab), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'c']), lab.must('init', '--keep', 'c/x.db'), os.remove('c/x.db-tanist/control')
    pathlib.Path('c.boot').write_text(str(uuid.uuid4())), start(lab, 'c'), eventually(lambda: glob.glob('archive/*/log/*0002-*'))
    lab.stop('c'), start(lab, 'a')
    assert 'a clone that has booted' in str(lab.tanist('doctor', 'a/x.db'))


@case
def the_doctor_warns_of_a_keep_below_the_one_that_was_taken_over(lab):
    with_two_bases(lab, 'bc'), lab.stop('c'), start(lab, 'c', '--keep', '60d'), lab.must('switchover', 'a/x.db', '--to', lab.endpoint('b'))
    eventually(lambda: commit(lab, 'b', 2) and 'has keep = 60d' in str(lab.tanist('doctor', 'b/x.db')))


@case
def no_archive_begins_on_a_disk_of_the_same_age(lab):
    for disk in '1.img', '2.img':
        subprocess.run(['/sbin/mkfs.ext4', '-q', disk, '64M'], env={'E2FSPROGS_FAKE_TIME': '1700000000'}, stdout=subprocess.DEVNULL)
    lab.mount('backup', '-o', 'loop', '1.img'), create('a/x.db'), lab.must('init', 'a/x.db')
    lab.serve('a', '--db', 'a/x.db', '--archive', 'backup/app'), lab.wait_archived('a/x.db'), lab.stop('a')
    subprocess.run(['umount', 'backup'], check=True), lab.mount('backup', '-o', 'loop', '2.img')
    lab.serve('a', '--db', 'a/x.db'), has_problem(lab, 'a', 'mount the disk')
