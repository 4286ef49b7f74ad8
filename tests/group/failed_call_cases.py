"""A system call fails for a moment. Its error must not count as "absent", "empty" or "the end"."""
import resource
import shutil

import archive_cases
import power_cases
import removed_wal_cases
import unlisted_cases
from bad_block_cases import says, spoil
from groups import *
from sync_cases import A, B, set_up, start
from verify_cases import change_unseen
from voter_cases import elect
from waiting_cases import three_nodes

SEGMENTS = '*/log/0*'
MANY_SEGMENTS = 'INSERT INTO ballast VALUES(randomblob(600000));' * 5 + 'SELECT tanist_position()'


def each_failure(pattern):
    """In the first round the first matching call fails, then the second, and so on."""
    for nth in itertools.count(1):
        os.symlink(f'{nth} {pattern}', 'fails')
        yield nth
        os.remove('fails')
        if not os.path.lexists('fails.seen'):
            assert nth > 1
            return
        os.remove('fails.seen')


def start_failing(lab, node, *options):
    """If the daemon gives up, it is started again, as by a service manager."""
    with lab.failing_disk(CALL_FAILS='fails'), contextlib.suppress(AssertionError):
        return start(lab, node, *options)
    lab.processes[-1].wait(), start(lab, node, *options)


def needs_no_sync(lab):
    return eventually(lambda: lab.must('status', B).get('data')) == 'whole'


def fail_at_first_segment():
    os.symlink('0 open:*' + min(glob.glob(A + '-tanist/log/0*')), 'fails')


@case
def a_failed_call_shows_no_refused_commit_on_a_replica(lab):
    three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1), lab.kill('c'), (end := lab.must('status', B)['log']['durable'])
    beside(lab.program, A, "PRAGMA tanist_ack='durable:2'; PRAGMA tanist_ack_timeout='1h'; INSERT INTO t VALUES(2)")
    eventually(lambda: lab.must('status', B)['log']['durable'] > end), lab.stop('b'), lab.processes[-1].kill(), lab.kill('a')
    for _ in each_failure(SEGMENTS):
        start_failing(lab, 'b'), lab.stop('b')
        assert values(B) == [0, 1]


@case
def a_failed_call_leaves_a_replica_whole_after_a_boot(lab):
    lab.own_machine('b'), create(A), set_up(lab)
    for nth in each_failure(SEGMENTS):
        insert(db := lab.waiting(A, 'applied:1'), nth), insert(db, nth), lab.kill('b', 'a'), run(B, 'PRAGMA wal_checkpoint')
        subprocess.run(['sync', '-f', 'b']), lab.cut_power('b'), start_failing(lab, 'b')
        assert needs_no_sync(lab) and values(B) == values(A)
        lab.stop('b'), start(lab, 'b'), start(lab, 'a')


@case
def a_failed_call_does_not_end_the_lag_of_a_replica(lab):
    create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1), lab.stop('b'), start(lab, 'b', '--apply-delay', '1h')
    insert(lab.waiting(A), 2), lab.kill('a')
    for _ in each_failure(SEGMENTS):
        lab.stop('b'), start_failing(lab, 'b', '--apply-delay', '1h')
        assert needs_no_sync(lab)


def finishes_killed_sync(lab, link, path, call):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2), db.close(), lab.stop('a'), lab.stop('b')
    with lab.failing_disk(**{link: 'stop'}):
        start(lab, 'b'), os.symlink(path, 'stop')
    run(A, 'INSERT INTO t VALUES(3)'), start(lab, 'a'), eventually(lambda: os.path.exists('stop.seen')), lab.kill('a', 'b')
    os.symlink(call, 'fails'), start_failing(lab, 'b'), lab.fail_over(new=B), shows(B, 1, 2, 3)
    assert os.path.lexists('fails.seen')


@case
def a_failed_call_does_not_delete_the_log_of_an_installed_sync(lab):
    finishes_killed_sync(lab, 'RENAMES_STOP', SEGMENTS, '0 stat:*/base/install')


@case
def a_failed_call_does_not_give_up_a_half_installed_sync(lab):
    finishes_killed_sync(lab, 'WRITES_HANG', B + '-wal', '2 open:*/base/meta')


@case
def a_failed_call_does_not_delete_the_pages_of_a_half_installed_sync(lab):
    finishes_killed_sync(lab, 'WRITES_HANG', B + '-wal', '3 open:*/base/meta')


@case
def a_failed_call_hides_no_damage_of_a_log(lab):
    create(A), set_up(lab), insert(lab.waiting(A), 'confirmed'), lab.stop('b')
    (segment := pathlib.Path(max(glob.glob(B + '-tanist/log/0*')))).write_bytes(segment.read_bytes().replace(b'confirmed', b'different'))
    for _ in each_failure(SEGMENTS):
        with lab.failing_disk(CALL_FAILS='fails'):
            assert 'error' in lab.tanist('log', 'verify', B)


@case
def a_failed_call_leaves_no_gap_in_the_archive(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create(A), lab.must('init', A), archive_cases.start(lab, 'a', '--log-segment-bytes', '1MiB'), lab.wait_archived(A)
    os.chmod('archive', 0o777), insert(db := lab.connect(A), 1), (position := db.execute('SELECT tanist_position()').fetchone()[0])
    db.executescript(MANY_SEGMENTS)
    says(lab, A, 'chmod go-w'), fail_at_first_segment(), os.chmod('archive', 0o700)
    eventually(lambda: 'Too many open' in lab.problems(A) or lab.must('status', A)['archive']['lost'])
    os.remove('fails'), lab.wait_archived(A)
    assert archive_cases.restored(lab, '--to-position', position) == [1]


def restore_primary_behind_its_replica(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A), 1), db.close(), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'old'])
    start(lab, 'a'), insert(db := lab.waiting(A, 'applied:1'), 2), db.close(), lab.stop('a'), lab.stop('b')
    subprocess.run(f'rm -rf {A}-tanist/* {A}-wal {A}-shm && cp -a old/. a', shell=True, check=True)
    with lab.failing_disk(CALL_FAILS='fails'):
        start(lab, 'a', '--log-segment-bytes', '1MiB')
    lab.program(A, 'INSERT INTO t VALUES(7);' * 3 + MANY_SEGMENTS)


@case
def a_failed_call_lets_no_restored_primary_overwrite_its_replica(lab):
    restore_primary_behind_its_replica(lab), fail_at_first_segment(), start(lab, 'b')
    eventually(lambda: 'Too many open' in str(lab.must('status', A)['replicas']) or values(B) != [1, 2]), os.remove('fails')
    assert values(B) == [1, 2]
    eventually(lambda: lab.must('status', A)['role'] == 'fenced')


@case
def a_failed_call_lets_no_init_empty_the_replicas(lab):
    create(A, 1), set_up(lab), lab.stop('a'), os.truncate(A, 0), os.symlink('0 open:*/members', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'error' in lab.tanist('init', A) and os.path.getsize(A) == 0


def remembers_difference(lab, call):
    with lab.failing_disk(CALL_FAILS='fails', BAD_BLOCK='bad'):
        create(A, 1, megabytes=1), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 2)
    spoil(B, 409600), os.symlink(f'0 {call}:*/b/*/differs*', 'fails'), lab.tanist('verify', A)
    insert(db, 3), os.remove('fails'), says(lab, B, 'differs from its primary')


@case
def a_failed_call_of_stat_does_not_hide_that_a_replica_differs(lab):
    remembers_difference(lab, 'stat')


@case
def a_failed_call_of_open_does_not_hide_that_a_replica_differs(lab):
    remembers_difference(lab, 'open')


def never_starts(lab, target, *patterns):
    for _ in itertools.chain(*map(each_failure, patterns)):
        with lab.failing_disk(CALL_FAILS='fails'):
            daemon = lab.spawn_on('a', [lab.build + '/tanistd', '--db', target, '--listen', lab.endpoint('z')], 'z.log')
        assert ' ready' not in daemon.stdout.readline() and daemon.wait(PATIENCE), os.readlink('fails.seen')


@case
def a_failed_call_hides_no_removed_wal(lab):
    create(A), set_up(lab), removed_wal_cases.commit_and_crash(lab, 'a'), os.remove(A + '-wal')
    never_starts(lab, A, 'open:' + SEGMENTS)


@case
def a_failed_call_hides_no_removed_wal_of_a_pack(lab):
    create(A), lab.cluster(), removed_wal_cases.crash_and_remove_wals(lab)
    never_starts(lab, 'a/', 'open:' + SEGMENTS, '*/.group')


@case
def a_failed_call_joins_no_backup_with_a_later_wal(lab):
    create(A), shutil.copy(A, 'old'), set_up(lab), insert(db := lab.waiting(A), 1), db.close()
    eventually(lambda: not os.path.exists(A + '-wal'))
    lab.program(A, "PRAGMA tanist_ack='durable:1'; INSERT INTO ballast VALUES(1)"), lab.kill('a')
    lab.processes[-1].kill(), lab.processes[-1].wait(), shutil.copy('old', A)
    never_starts(lab, A, '*/x.db-wal', '*/x.db', 'open:' + SEGMENTS)


@case
def a_failed_call_starts_no_copy_beside_its_original(lab):
    create(A), set_up(lab), subprocess.run(['cp', '-a', 'a', 'c']), lab.must('init', '--keep', 'c/x.db')
    never_starts(lab, 'c/x.db', 'open:*/members', 'open:*/identity')


@case
def a_failed_call_hides_no_primary_that_another_replica_hears(lab):
    unlisted_cases.set_up(lab), unlisted_cases.add_third(lab)
    eventually(lambda: 'c.sock' in str(lab.must('members', 'list', unlisted_cases.C)))
    lab.stop('c')
    lab.endpoint = lambda node: f'ipc://{lab.folder}/elsewhere'
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.serve('c', '--db', unlisted_cases.C), lab.must('members', 'move', unlisted_cases.C, 'c', lab.endpoint('c'))
    for _ in each_failure('open:*/identity'):
        said = lab.tanist('promote', unlisted_cases.C, '--dry-run')
        assert 'error' in said or said['plan']['unsafe'] or said['plan']['impossible']


@case
def a_lack_of_descriptors_hides_no_living_primary(lab):
    create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1), lab.must('promote', B, '--dry-run')
    for limit in range(len(lab.open_files('b')) + 30, 0, -1):
        resource.prlimit(lab.nodes['b'].pid, resource.RLIMIT_NOFILE, (limit, limit))
        if 'a living primary' not in (why := lab.must('promote', B, '--dry-run')['plan']['impossible']):
            break
    assert 'cannot ask' in why


@case
def a_failed_call_lets_no_forced_promotion_pass_a_living_primary(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1)
    for _ in each_failure('read:*/b/*/identity'):
        assert 'error' in lab.tanist('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')


@case
def a_failed_call_lets_no_recovery_pass_a_member(lab):
    elect(lab, 'abc', 'durable:1'), lab.kill('c', 'b', 'a'), os.remove('c/.group-tanist/ballot'), lab.start('b')
    lab.start('c'), eventually(lambda: (lab.must('status', 'c')['failover'] or {}).get('lost_ballot'))
    os.rename('c/.group-tanist/identity', 'away')
    assert 'cannot ask' in str(lab.tanist('recover', 'c', '--accept-suspect', '--yes').get('error'))


def fails_beside_replica(lab, *command):
    create(A), set_up(lab), os.symlink('0 open:*/ship.lock', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'Too many open' in str(lab.tanist(*command).get('error'))


@case
def a_failed_call_confirms_no_hold_that_the_daemon_lacks(lab):
    fails_beside_replica(lab, 'hold', B)


@case
def a_failed_call_replaces_no_key_of_a_running_daemon(lab):
    fails_beside_replica(lab, 'keys', 'rotate', B)


def rename_primary(lab):
    """Only the birth of its directory then shows that it is no copy, as on a machine without an id."""
    create(A), lab.must('init', A), os.rename('a', 'c')


@case
def a_failed_call_lets_no_init_take_a_primary_for_a_copy(lab):
    rename_primary(lab), os.symlink('1 statx:*-tanist', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'error' in lab.tanist('init', 'c/x.db') and not glob.glob('c/*-copied')


@case
def a_failed_call_sets_no_replica_aside_as_a_copy(lab):
    create(A), set_up(lab), lab.stop('b'), os.rename('b', 'c'), os.symlink('0 statx:*-tanist', 'fails'), start_failing(lab, 'c')
    assert not glob.glob('c/*-copied')


@case
def a_failed_call_makes_no_replica_of_a_restored_file_with_new_commits(lab):
    archive_cases.set_up(lab), lab.wait_archived(A), os.mkdir('b'), lab.must('restore', 'archive', B)
    with stock(B) as db:
        insert(db, 1), os.symlink('0 stat:*/x.db-wal', 'fails')
        with lab.failing_disk(CALL_FAILS='fails'), contextlib.suppress(AssertionError):
            start(lab, 'b')
    assert not is_read_only(B)


@case
def a_failed_call_does_not_pass_for_no_diverged_commits(lab):
    create(A), set_up(lab), os.symlink('diverged', B + '-tanist/diverged')
    assert 'cannot list' in lab.must('status', B)['notice'] and 'error' in lab.tanist('diverged', 'drop', B, '--yes')


def saves_only_its_lost_commit(lab, failing):
    """The former primary is a replica before the new one reaches it, at z.sock."""
    small = '--log-segment-bytes', '1MiB'
    with lab.failing_disk(CALL_FAILS='fails'):
        create(A), lab.must('init', A), start(lab, 'b', *small), lab.add(A, 'b'), start(lab, 'a', *small)
        (db := lab.waiting(A, 'applied:1')).executescript('INSERT INTO t VALUES(1);' * 20 + MANY_SEGMENTS), db.close(), lab.kill('b')
        (db := lab.connect(A)).executescript('INSERT INTO t VALUES(2); SELECT tanist_position()'), db.close(), lab.kill('a')
        start(lab, 'b', *small), lab.fail_over(new=B), lab.must('members', 'move', B, lab.endpoint('a'), lab.endpoint('z'))
        eventually(lambda: 'a.sock' not in str(lab.must('status', B)['replicas'])), start(lab, 'a', *small)
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), (saved := lambda: lab.must('diverged', 'list', A)['diverged'])
    os.symlink('0 open:*' + min(glob.glob(failing + '-tanist/log/0*')), 'fails'), os.symlink('a.sock', 'z.sock')
    eventually(lambda: saved() or 'Too many open' in lab.problems(A) + str(lab.must('status', B)['replicas']))
    os.remove('fails'), become_equal('b', 'a'), eventually(lambda: not lab.problems(A))
    assert [tail['commits'] for tail in saved()] == [1]


@case
def a_failed_call_of_the_new_primary_adds_no_diverged_commits(lab):
    saves_only_its_lost_commit(lab, B)


@case
def a_failed_call_of_the_former_primary_adds_no_diverged_commits(lab):
    saves_only_its_lost_commit(lab, A)


@case
def a_failed_call_admits_no_primary_of_another_user(lab):
    if os.getuid() != 0:
        raise Skipped('it needs two users')
    os.chmod('.', 0o755), create(A, 1), subprocess.run(['chown', '-R', 'nobody:', 'a']), lab.must('init', A)
    os.mkdir('b'), create(B, 7)
    with lab.failing_disk(CALL_FAILS='fails'):
        replica = lab.spawn_on('b', [lab.build + '/tanistd', '--db', B, '--replace', '--listen', 'tcp://127.0.0.1:*'], 'b.log')
    endpoint = replica.stdout.readline().split()[-1]
    os.symlink('0 stat:*/x.db', 'fails'), lab.spawn_on('a', [lab.build + '/tanistd', '--db', A, '--replicas', endpoint], 'a.log')
    eventually(lambda: 'needs keys' in open('a.log').read() or 'connected to' in open('b.log').read())
    assert 'connected to' not in open('b.log').read()


@case
def a_failed_call_lets_no_restart_complete_a_failed_unfence(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create(A), set_up(lab), lab.must('fence', A)
    for _ in each_failure('fsync:*/a/x.db-tanist'):
        if 'error' in lab.tanist('unfence', A):
            assert 'role = "fenced"' in open(A + '-tanist/node').read()


@case
def a_failed_call_does_not_leave_the_primary_of_a_failed_switchover_superseded(lab):
    with lab.failing_disk(CALL_FAILS='fails', SYNCS_HANG='hang'):
        create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1), os.symlink('/a/*/node.new-*', 'hang')
    answer = beside(lab.tanist, 'switchover', A, '--to', 'b')
    eventually(lambda: os.path.lexists('hang.seen')), os.symlink('0 fsync:*/a/x.db-tanist', 'fails'), os.remove('hang')
    assert 'error' in answer.result() and 'superseded_by' not in lab.must('status', A)
    os.remove('fails'), insert(lab.waiting(A), 2), lab.kill('a'), start(lab, 'a'), insert(lab.waiting(A), 3), shows(B, 1, 2, 3)


@case
def a_failed_call_of_the_elected_node_leads_to_another_election(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        elect(lab, 'abc', 'durable:1'), lab.streams(old := lab.leader(), 2), insert(lab.waiting(old + '/x.db', 'applied:2'), 1)
    lab.kill(old), os.symlink('1 open:*/.group-wal', 'fails'), eventually(lambda: os.path.lexists('fails.seen')), os.remove('fails')
    insert(lab.waiting((new := lab.leader()) + '/x.db'), 2), eventually(lambda: 'Too many open' not in lab.problems(new))
    assert values(new + '/x.db') == [1, 2]


@case
def a_failed_call_leaves_no_new_primary_read_only(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create(A), set_up(lab), insert(lab.waiting(A, 'applied:1'), 1)
    os.symlink('2 open:*/b/*/node.new-*', 'fails'), lab.must('switchover', A, '--to', 'b')
    eventually(lambda: not why_not_opened(lab, B)), shows(A, 1, 1)
    assert os.path.lexists('fails.seen')


@case
def a_failed_call_does_not_pass_for_a_move_of_the_directory(lab):
    create(A), set_up(lab), lab.stop('a'), (before := open(A + '-tanist/node').read())
    for call in '0 statx:*-tanist', '0 open:*/machine-id':
        with lab.failing_disk(CALL_FAILS='fails'):
            os.symlink(call, 'fails'), lab.tanist('init', '--keep', A), os.remove('fails')
        assert open(A + '-tanist/node').read() == before


@case
def a_failed_call_sets_no_restored_replica_aside_as_a_copy(lab):
    if not glob.glob('/etc/machine-id') or os.path.getsize('/etc/machine-id') < 32:
        raise Skipped('it needs a machine with an id')
    create(A), set_up(lab), lab.stop('b'), os.rename('b', 'old'), subprocess.run(['cp', '-a', 'old', 'b'])
    os.symlink('0 open:*/tanist-*.key', 'fails'), start_failing(lab, 'b')
    assert not glob.glob('b/*-copied')


@case
def a_failed_call_takes_no_directory_out_of_its_group(lab):
    os.mkdir('a/s'), create('a/s/x.db'), lab.must('init', 'a', '--pattern', 's/*.db'), os.rename('a/s', 'apart')
    with lab.failing_disk(CALL_FAILS='fails'):
        os.symlink('0 statx:*/apart', 'fails')
        assert 'apart from its group' in str(lab.tanist('init', 'apart/x.db'))


@case
def a_failed_call_leads_to_no_advice_of_force(lab):
    three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1), lab.kill('a')
    eventually(lambda: 'promote' in (way := str(lab.must('status', B)['way_on'])) and '--force' not in way)
    for _ in each_failure('open:*/identity'):
        with lab.failing_disk(CALL_FAILS='fails'):
            assert '--force' not in str(lab.tanist('status', B).get('way_on'))


@case
def a_failed_call_does_not_choose_the_database_of_a_command(lab):
    create('x.db'), create('y.db'), lab.must('init', 'x.db'), lab.must('init', 'y.db'), os.symlink('0 open:*x.db-tanist/node', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'which database' in str(lab.tanist('members', 'add', lab.endpoint('b')))


@case
def a_failed_call_lets_no_program_with_a_removed_control_pass_a_fence(lab):
    create(A), set_up(lab)
    with lab.failing_disk(CALL_FAILS='fails'):
        program = power_cases.Program(lab, 'INSERT INTO t VALUES(1)')
    lab.stop('a'), os.remove(A + '-tanist/control'), start(lab, 'a'), lab.must('fence', A), os.symlink('0 open:*/node', 'fails')
    eventually(lambda: program('SELECT * FROM t') or os.path.lexists('fails.seen'))
    assert not program.begin('INSERT INTO t VALUES(2)').stdout.readline() and values(A) == [1]


@case
def a_failed_call_spoils_no_mark_of_a_directory(lab):
    os.mkdir('a/s'), create('a/s/x.db'), lab.must('init', 'a', '--pattern', 's/*.db'), os.symlink('0 statx:*/a/s/', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.start('a'), eventually(lambda: 'a/s' in lab.problems('a')), lab.kill('a'), os.rename('a/s', 'apart')
    assert 'apart from its group' in str(lab.tanist('init', 'apart/x.db'))


@case
def a_failed_call_begins_no_archive_below_a_mount_point(lab):
    archive_cases.archive_on_disk(lab, 'backup/app'), lab.stop('a'), subprocess.run(['umount', 'backup'], check=True)
    os.symlink('0 statx:*/backup/.', 'fails'), start_failing(lab, 'a'), insert(lab.connect(A), 1)
    eventually(lambda: os.listdir('backup') or 'mount the disk' in lab.problems(A))
    assert not os.listdir('backup')


@case
def a_failed_call_joins_no_former_wal_to_a_restored_file(lab):
    create(A, 1), shutil.copy(A, 'other'), run('other', 'CREATE VIEW u AS SELECT 1'), set_up(lab)
    lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.must('verify', A), lab.kill('a')
    lab.processes[-1].kill(), lab.processes[-1].wait(), shutil.copy('other', A), os.symlink('0 statx:*/x.db-wal', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert 'statx fails' in lab.refusal('--db', A)
    start(lab, 'a'), shows(B, 1)


@case
def a_wal_whose_birth_was_never_known_is_captured(lab):
    create(A), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b'), os.symlink('0 statx:*-wal', 'fails')
    with stock(A) as db, lab.failing_disk(CALL_FAILS='fails'):
        insert(db, 1), start(lab, 'a'), insert(db, 2), shows(B, 1, 2)


@case
def one_failed_read_leaves_no_gap_in_the_files_of_archive_command(lab):
    create(A), lab.must('init', A), os.mkdir('kept')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.serve('a', '--db', A, '--log-segment-bytes', '1MiB', '--archive-command', f'test -e {lab.folder}/up && cp %p {lab.folder}/kept/')
    lab.connect(A).executescript('INSERT INTO ballast VALUES(randomblob(1100000));' * 4 + 'SELECT tanist_position()')
    closed = sorted(glob.glob(A + '-tanist/log/0*'))[:-1]
    os.symlink('1 read:*' + closed[1], 'fails'), open('up', 'w').close()
    eventually(lambda: os.path.exists('kept/' + os.path.basename(closed[-1])))
    assert os.path.exists('kept/' + os.path.basename(closed[1]))


@case
def a_command_fails_if_its_output_is_not_written(lab):
    create(A), lab.must('init', A)
    done = subprocess.run([lab.build + '/tanist', 'keys', 'show', A], stdout=open('/dev/full', 'w'), stderr=subprocess.PIPE, text=True)
    assert done.returncode == 1 and 'output was not written' in done.stderr, done


def start_after_a_difference(lab, spoil_start):
    with change_unseen(lab, 8188):
        eventually(lambda: 'x.db differed from the pack' in lab.problems('a'))
    lab.stop('a'), run(A, 'INSERT INTO ballast VALUES(1)'), spoil_start()
    try:
        with lab.failing_disk(CALL_FAILS='fails'):
            lab.start('a')
    except AssertionError:  # the start may fail, and the service manager repeats it
        lab.start('a')
    shows(B, 'evil')
    assert removed('b') == [['good']]


@case
def replicas_keep_a_differing_file_although_a_start_fails_to_open_the_ledger(lab):
    start_after_a_difference(lab, lambda: os.symlink('1 open:*/ledger', 'fails'))


@case
def replicas_keep_a_differing_file_although_a_start_fails_to_open_its_list(lab):
    start_after_a_difference(lab, lambda: os.symlink('1 open:*/differing', 'fails'))


@case
def replicas_keep_a_differing_file_although_the_ledger_is_lost(lab):
    start_after_a_difference(lab, lambda: os.remove('a/.group-tanist/ledger'))
