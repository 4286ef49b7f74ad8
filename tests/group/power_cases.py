"""A primary loses power at a chosen moment. Most cases have a single database. They need root."""
import datetime
import shutil

from groups import *

DB = 'a/x.db'
TWENTY = ''.join(f'INSERT INTO t VALUES({value});' for value in range(20))
OTHER_TABLE = 'UPDATE u SET v = v + 1;'  # rewrites no page of t, and keeps the file's size
# It rewrites its own frames, so it is logged before SQLite computes their checksums.
WITHOUT_CHECKSUM = 'PRAGMA cache_size=2; BEGIN; INSERT INTO ballast VALUES(randomblob(100000)); UPDATE ballast SET b = randomblob(100000); COMMIT'


def on_failing_disk(lab):
    return lab.failing_disk(SYNCS_STOP='stop', LOG_SYNCS_HANG='hang')


def start(lab, node):
    with on_failing_disk(lab) if node == 'a' else contextlib.nullcontext():
        lab.serve(node, '--db', node + '/x.db', *lab.options)


def make_database(lab):
    lab.own_machine('a'), create(DB), run(DB, 'CREATE TABLE u AS SELECT 0 AS v')


def set_up(lab, replicas='b', ack='durable:1'):
    make_database(lab), lab.must('init', DB)
    pathlib.Path(DB + '-tanist/tanist.toml').write_text(f'ack = "{ack}"\nack_timeout = "{PATIENCE}s"\n')
    for node in replicas:
        os.mkdir(node), start(lab, node), lab.add(DB, node)
    start(lab, 'a')
    eventually(lambda: [one['state'] for one in lab.must('status', DB)['replicas']] == ['streaming'] * len(replicas))
    sync('-f', 'a')


def set_up_voters(lab):
    lab.options = AUTOMATIC
    set_up(lab, 'bc')
    eventually(lambda: all((lab.must('status', node + '/x.db')['failover'] or {}).get('eligible') for node in 'bc'))


def sync(*words):
    subprocess.run(['sync', *words], check=True)


def now():
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def await_rest():
    eventually(lambda: not os.path.exists(DB + '-wal'))


def boot(lab):
    lab.cut_power('a')
    pathlib.Path('hang').unlink(missing_ok=True)


def both_have_twenty_after_a_boot(lab):
    boot(lab), start(lab, 'a')
    shows(DB, *range(20)), become_equal('a', 'b')


def refuses_to_start(lab):
    assert lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log').wait(PATIENCE) != 0
    assert 'cannot be found in its own log' in open('a.log').read()


def kill_in_wal_sync(begin):
    """`begin` returns a process. The disk completes that process's next sync of the WAL."""
    os.symlink('x.db-wal', 'stop')
    process = begin()
    eventually(lambda: os.path.exists('stop.seen'))
    os.remove('stop'), sync(DB + '-wal'), process.kill(), process.wait()


class Program:
    """One connection in a process of the primary's machine. A call runs a script."""

    def __init__(self, lab, script, extension=True, psow=1):
        with on_failing_disk(lab):
            self.process = lab.spawn([sys.executable, '-uc', f"""if 1:
                import sqlite3, sys
                (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
                {extension} and loader.load_extension('{lab.build}/tanist.so')
                db = sqlite3.connect('file:{DB}?psow={psow}', uri=True, timeout={PATIENCE})
                for script in sys.stdin:
                    db.executescript(script), print()
                db.close()"""], 'program.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=lambda: enter_machine('a'))
        self.process.node = 'a'
        self(script)

    def begin(self, script):
        print(script, file=self.process.stdin, flush=True)
        return self.process

    def __call__(self, script):
        assert self.begin(script).stdout.readline(), open('program.log').read()

    def end(self):
        self.process.communicate(), await_rest()


def commit_over_the_frames_of_a_killed_writer(lab, its_settings):
    set_up(lab)
    survivor = Program(lab, 'PRAGMA synchronous=NORMAL;' + OTHER_TABLE)
    killed = Program(lab, 'PRAGMA synchronous=FULL;' + its_settings + OTHER_TABLE)
    kill_in_wal_sync(lambda: killed.begin('INSERT INTO ballast VALUES(randomblob(20000))'))
    survivor(f'BEGIN; {TWENTY} COMMIT')


@case
def power_cut_brings_no_aborted_commit_back_in_the_place_of_a_confirmed_one(lab):
    commit_over_the_frames_of_a_killed_writer(lab, '')
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_that_leaves_an_unknown_commit_in_the_place_of_a_confirmed_one_stops_the_primary(lab):
    commit_over_the_frames_of_a_killed_writer(lab, 'PRAGMA tanist_ack=async;'), boot(lab)
    refuses_to_start(lab)


@case
def power_cut_and_a_program_that_writes_before_the_engine_stop_the_primary(lab):
    set_up(lab), Program(lab, OTHER_TABLE + 'PRAGMA synchronous=NORMAL;' + TWENTY + WITHOUT_CHECKSUM), boot(lab)
    Program(lab, OTHER_TABLE * 200, extension=False), refuses_to_start(lab)


@case
def power_cut_does_not_hide_a_checkpoint_after_a_clean_stop(lab):
    set_up(lab, ack='async'), Program(lab, OTHER_TABLE).end(), become_equal('a', 'b')
    lab.nodes['a'].terminate(), lab.nodes['a'].wait(), sync('-f', 'a')
    Program(lab, 'PRAGMA synchronous=FULL;' + TWENTY + 'PRAGMA wal_checkpoint;' + OTHER_TABLE, extension=False)
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_keeps_confirmed_commits_that_were_written_back_in_synchronous_off(lab):
    set_up(lab)
    Program(lab, 'PRAGMA synchronous=OFF; PRAGMA tanist_commit_mode=pipelined;' + TWENTY)('PRAGMA wal_checkpoint(TRUNCATE);' + OTHER_TABLE)
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_brings_no_part_of_a_wal_back_that_was_restarted_in_synchronous_off(lab):
    make_database(lab), lab.cluster(ack='durable:1'), sync('-f', 'a')
    program = Program(lab, 'PRAGMA synchronous=OFF;' + TWENTY)
    program('PRAGMA wal_checkpoint(RESTART); PRAGMA cache_size=2; BEGIN; INSERT INTO ballast VALUES(randomblob(300000))')
    write_back(DB + '-wal', 65536), boot(lab)
    assert values(DB) == list(range(20))


def restore_twenty_rows_in_place():
    await_rest(), shutil.copy(DB, 'backup.db'), run('backup.db', TWENTY)
    with open(DB, 'r+b') as file:
        file.write(pathlib.Path('backup.db').read_bytes())
    shows('b/x.db', *range(20))


@case
def power_cut_keeps_a_restored_file_that_the_replicas_have(lab):
    set_up(lab), restore_twenty_rows_in_place(), Program(lab, OTHER_TABLE)
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_keeps_a_restored_file_of_a_group_under_a_confirmed_commit(lab):
    make_database(lab), lab.cluster(ack='durable:1'), sync('-f', 'a')
    restore_twenty_rows_in_place(), Program(lab, OTHER_TABLE), boot(lab)
    assert values(DB) == list(range(20))


@case
def power_cut_just_after_a_replay_needs_no_operator(lab):
    set_up(lab), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY), boot(lab)
    with on_failing_disk(lab):
        kill_in_wal_sync(lambda: lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log'))
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_in_the_first_commits_after_a_rest_needs_no_operator(lab):
    set_up(lab), Program(lab, OTHER_TABLE).end(), pathlib.Path('hang').touch()
    Program(lab, 'PRAGMA synchronous=FULL;' + TWENTY, extension=False), shows('b/x.db', *range(20))
    sync(DB + '-tanist'), lab.kill('b'), boot(lab), start(lab, 'a')
    shows(DB, *range(20))


@case
def power_cut_leaves_every_confirmed_commit_in_the_log_of_a_voter(lab):
    set_up_voters(lab)
    for mode in 'before_visible', 'pipelined':
        Program(lab, f'PRAGMA synchronous=FULL; PRAGMA tanist_commit_mode={mode};' + TWENTY)
        assert (log := lab.must('status', DB)['log'])['durable'] == log['end'], mode


@case
def power_cut_leaves_every_confirmed_commit_in_the_log_of_a_voter_of_a_group(lab):
    create(DB), lab.cluster('abc', *AUTOMATIC, ack='durable:1'), lab.leader()
    position = lab.connect(DB).executescript(TWENTY).execute('SELECT tanist_position()').fetchone()[0]
    assert lab.must('status', 'a')['log']['durable'] >= int(position.split(':')[1])


@case
def power_cut_after_an_abort_does_not_let_the_voter_elect_a_lagging_replica(lab):
    set_up_voters(lab)
    survivor, killed = (Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE) for _ in range(2))
    kill_in_wal_sync(lambda: killed.begin(OTHER_TABLE)), survivor(OTHER_TABLE), become_equal('a', 'c')
    lab.kill('c'), survivor('INSERT INTO t VALUES(1)'), lab.kill('b'), boot(lab)
    start(lab, 'a'), start(lab, 'c'), shows('c/x.db', 1)


@case
def a_commit_that_a_failover_discards_while_it_waits_is_not_confirmed(lab):
    set_up_voters(lab)
    program = Program(lab, 'PRAGMA tanist_commit_mode=pipelined; PRAGMA tanist_on_timeout=wait;' + OTHER_TABLE)
    lab.kill('b', 'c'), program.begin('INSERT INTO t VALUES(1)'), shows(DB, 1), lab.kill('a')
    start(lab, 'b'), start(lab, 'c')
    eventually(lambda: any((lab.must('status', node + '/x.db')['failover'] or {}).get('gate') == 'open' for node in 'bc'))
    start(lab, 'a'), shows(DB)
    assert program.process.wait(PATIENCE) != 0 and 'disk I/O error' in open('program.log').read()


@case
def a_backup_before_the_first_engine_of_a_boot_has_a_warning(lab):
    set_up(lab), lab.program(DB, 'PRAGMA synchronous=NORMAL;' + TWENTY), lab.cut_power('a')
    assert 'since the boot' in lab.must('backup', DB, 'out')['warning']


LEAVES_NO_TRACE = 'UPDATE u SET v = 3; UPDATE u SET v = 2;'


def lose_twenty_to_a_reader_after_a_boot(lab, last=''):
    lab.program(DB, LEAVES_NO_TRACE + 'PRAGMA wal_checkpoint(TRUNCATE); PRAGMA synchronous=NORMAL;' + TWENTY + last)
    boot(lab)
    assert values(DB) == []


@case
def a_last_commit_that_restores_its_pages_hides_no_lost_commits(lab):
    set_up(lab), lose_twenty_to_a_reader_after_a_boot(lab, LEAVES_NO_TRACE), refuses_to_start(lab)


@case
def a_primary_that_lost_commits_follows_the_promoted_replica(lab):
    set_up(lab), lose_twenty_to_a_reader_after_a_boot(lab)
    lab.must('promote', 'b/x.db', '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    start(lab, 'a'), shows(DB, *range(20)), become_equal('b', 'a')


@case
def a_voter_that_lost_commits_follows_the_next_primary(lab):
    set_up_voters(lab), lose_twenty_to_a_reader_after_a_boot(lab)
    eventually(lambda: any(lab.must('status', node + '/x.db')['failover']['gate'] == 'open' for node in 'bc'))
    start(lab, 'a'), shows(DB, *range(20)), become_equal('b', 'a')


@case
def an_export_has_the_commits_that_only_the_log_of_a_former_primary_kept(lab):
    set_up(lab, 'bc'), lab.program(DB, "PRAGMA tanist_ack='applied:2';" + OTHER_TABLE), lab.kill('b')
    lose_twenty_to_a_reader_after_a_boot(lab), lab.kill('c'), start(lab, 'b')
    lab.must('promote', 'b/x.db', '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'), start(lab, 'a')
    saved, = eventually(lambda: lab.must('diverged', 'list', DB)['diverged'])
    eventually(lambda: 'out' in lab.tanist('diverged', 'export', DB, saved['name'], 'out'))
    with stock('out') as db:
        assert db.execute("SELECT count(*) FROM tanist_earlier_row WHERE tbl = 't'").fetchone() == (20,)
    assert glob.glob('out*') == ['out']


def lose_power_after_a_gap_beside_a_wal(lab):
    set_up(lab), Program(lab, OTHER_TABLE).end(), lab.kill('a')
    Program(lab, OTHER_TABLE + 'PRAGMA wal_checkpoint(TRUNCATE);' + TWENTY, extension=False)
    start(lab, 'a'), shows('b/x.db', *range(20)), sync('-f', 'a'), boot(lab)


@case
def power_cut_after_a_gap_needs_no_operator_if_a_reader_writes_the_wal_back(lab):
    lose_power_after_a_gap_beside_a_wal(lab), shows(DB, *range(20)), start(lab, 'a'), become_equal('a', 'b')


@case
def power_cut_after_a_gap_stops_the_primary_if_its_wal_is_removed(lab):
    lose_power_after_a_gap_beside_a_wal(lab), os.remove(DB + '-wal'), refuses_to_start(lab)


@case
def power_cut_takes_no_commit_that_a_replica_has_before_a_refused_one(lab):
    lab.options = '--log-bytes-max', '1MiB'
    set_up(lab, 'bc', ack='async'), lab.kill('c'), (program := Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE))
    refused = Program(lab, "PRAGMA tanist_ack='received:2'; PRAGMA tanist_ack_timeout='200ms'")
    sync('-f', 'a'), pathlib.Path('hang').touch(), program('PRAGMA synchronous=NORMAL;' + TWENTY)
    refused.begin('INSERT INTO ballast VALUES(randomblob(200000))').wait()
    eventually(lambda: lab.must('status', 'b/x.db')['durable'] == lab.must('status', DB)['log']['end'])
    both_have_twenty_after_a_boot(lab)


@case
def a_replica_that_lacks_room_keeps_the_records_that_the_primary_has_not_synced(lab):
    lab.small_disk('b'), make_database(lab), lab.must('init', DB), lab.serve('b', '--db', 'b/x.db', '--log-bytes-max', '8MiB')
    pathlib.Path(DB + '-tanist/tanist.toml').write_text('ack = "durable:1"\n'), lab.add(DB, 'b'), start(lab, 'a')
    program = Program(lab, 'PRAGMA synchronous=FULL; PRAGMA wal_autocheckpoint=0;' + OTHER_TABLE)
    await_synced_log(lab), sync('-f', 'a'), pathlib.Path('hang').touch()
    program((large := 'INSERT INTO ballast VALUES(randomblob(200000));') * 13 + TWENTY), shows('b/x.db', *range(20))
    eventually(lambda: not os.path.getsize('b/x.db-wal'))
    with full_disk('b'):
        program(large), eventually(lambda: lab.problems('b/x.db')), time.sleep(2), boot(lab)  # retention runs once a second
    start(lab, 'a'), Program(lab, 'INSERT INTO t VALUES(20)'), become_equal('a', 'b')
    assert 'has them again from a replica' in open('a.log').read()


def keeps_twenty_after(lab, disturb):
    """The writer has restarted a WAL, so it takes the next salts from the wal-index."""
    set_up(lab), (writer := Program(lab, 'PRAGMA synchronous=NORMAL;' + OTHER_TABLE + 'PRAGMA wal_checkpoint(TRUNCATE)'))
    disturb(writer), writer(TWENTY), both_have_twenty_after_a_boot(lab)


@case
def power_cut_takes_no_confirmed_commit_after_a_rollback_in_an_empty_wal(lab):
    keeps_twenty_after(lab, lambda _: Program(lab, 'BEGIN; INSERT INTO ballast VALUES(randomblob(3000000)); ROLLBACK'))


@case
def power_cut_takes_no_confirmed_commit_after_a_truncation_without_the_extension(lab):
    def truncate(writer):
        writer(OTHER_TABLE), Program(lab, 'PRAGMA wal_checkpoint(TRUNCATE)', extension=False), lab.must('verify', DB)
    keeps_twenty_after(lab, truncate)


def commit_with_padding(lab):
    """Without powersafe overwrite, SQLite repeats a commit's last frame up to the sector's end."""
    set_up(lab)
    return Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE, psow=0)


def await_synced_log(lab):
    eventually(lambda: (log := lab.must('status', DB)['log'])['durable'] == log['end'])


@case
def a_killed_engine_finds_no_gap_after_a_commit_with_padding(lab):
    program = commit_with_padding(lab)
    lab.must('verify', DB), lab.kill('a'), start(lab, 'a'), program(TWENTY)
    assert 'warning replicas must compare' not in open('a.log').read()


@case
def power_cut_after_a_commit_with_padding_takes_no_later_commit(lab):
    commit_with_padding(lab), sync(DB + '-wal')
    Program(lab, 'PRAGMA synchronous=NORMAL;' + TWENTY), both_have_twenty_after_a_boot(lab)


@case
def power_cut_that_tears_only_the_padding_needs_no_operator(lab):
    commit_with_padding(lab)(f'PRAGMA tanist_ack=async; BEGIN; {TWENTY} COMMIT'), shows('b/x.db', *range(20))
    await_synced_log(lab), both_have_twenty_after_a_boot(lab)


def lose_twenty_from_the_wal(lab):
    set_up(lab), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY)
    shows('b/x.db', *range(20)), boot(lab)


@case
def power_cut_and_a_program_that_restarts_the_wal_before_the_engine_stop_the_primary(lab):
    lose_twenty_from_the_wal(lab), Program(lab, 'INSERT INTO ballast VALUES(randomblob(5000000));' + OTHER_TABLE, extension=False)
    refuses_to_start(lab)


@case
def power_cut_and_a_program_that_truncates_the_wal_before_the_engine_stop_the_primary(lab):
    lose_twenty_from_the_wal(lab), Program(lab, 'PRAGMA wal_checkpoint(TRUNCATE);' + OTHER_TABLE, extension=False)
    refuses_to_start(lab)


@case
def power_cut_and_a_program_that_restarts_the_wal_without_a_commit_stop_the_primary(lab):
    lose_twenty_from_the_wal(lab)
    Program(lab, 'PRAGMA wal_checkpoint; BEGIN; INSERT INTO ballast VALUES(randomblob(3000000)); ROLLBACK', extension=False), refuses_to_start(lab)


@case
def the_refusal_after_a_power_cut_outlasts_the_program_that_caused_it(lab):
    lose_twenty_from_the_wal(lab), (program := Program(lab, 'PRAGMA wal_checkpoint(TRUNCATE);' + OTHER_TABLE, extension=False))
    refuses_to_start(lab), program.process.kill(), program.process.wait(), refuses_to_start(lab)
    os.remove(DB + '-tanist/waited'), start(lab, 'a'), become_equal('a', 'b')


@case
def a_lost_control_file_makes_no_restart_of_the_engine_pass_for_an_early_program(lab):
    lab.options = '--wal-bytes-max', '1MiB'
    set_up(lab), (program := Program(lab, OTHER_TABLE + 'PRAGMA wal_checkpoint(TRUNCATE); PRAGMA tanist_ack=async; PRAGMA wal_autocheckpoint=0'))
    program('INSERT INTO ballast VALUES(randomblob(100000));' * 14), eventually(lambda: open(DB + '-shm', 'rb').read(20)[16:] == bytes(4))
    await_synced_log(lab), lab.kill('a'), program(TWENTY), os.remove(DB + '-tanist/control'), start(lab, 'a')
    shows('b/x.db', *range(20))


@case
def power_cut_in_a_replay_after_a_checkpoint_takes_no_confirmed_commit(lab):
    lose_twenty_from_the_wal(lab), Program(lab, 'PRAGMA wal_checkpoint')
    with on_failing_disk(lab):
        kill_in_wal_sync(lambda: lab.spawn_on('a', [lab.build + '/tanistd', '--db', DB], 'a.log'))
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_keeps_a_checkpoint_in_synchronous_off_before_the_first_commit_that_waits(lab):
    set_up(lab, ack='async'), (program := Program(lab, 'PRAGMA synchronous=OFF;' + TWENTY + 'PRAGMA wal_checkpoint(TRUNCATE)'))
    program("PRAGMA synchronous=FULL; PRAGMA tanist_ack='durable:1'; PRAGMA tanist_commit_mode=pipelined;" + OTHER_TABLE)
    both_have_twenty_after_a_boot(lab)


@case
def power_cut_after_a_rollback_without_the_extension_needs_no_operator(lab):
    set_up(lab), Program(lab, TWENTY + 'PRAGMA wal_checkpoint(TRUNCATE)')
    Program(lab, 'BEGIN; INSERT INTO ballast VALUES(randomblob(3000000)); ROLLBACK', extension=False), both_have_twenty_after_a_boot(lab)


@case
def power_cut_of_a_replica_leaves_no_change_counter_that_passes_for_a_restore(lab):
    def churn():  # page 1 ends as it was, but for its counter
        lab.waiting(DB, 'applied:1').executescript('INSERT INTO t VALUES(zeroblob(9000)); DELETE FROM t WHERE rowid > 1').close()
    lab.own_machine('b'), create(DB, 1, megabytes=2), lab.cluster(), churn(), lab.stop('b'), sync('-f', 'b'), lab.start('b'), churn(), churn()
    eventually(lambda: not os.path.getsize('b/.group-wal'))
    lab.cut_power('b'), lab.start('b'), lab.streams('a'), eventually(lambda: 'error' not in lab.tanist('switchover', 'a'))
    lab.program('b/x.db', 'INSERT INTO t VALUES(2); INSERT INTO ballast VALUES(zeroblob(9000))'), shows(DB, 1, 2)
    assert 'database replaced' not in open('b.log').read()


@case
def a_checkpoint_that_waits_for_the_daemon_after_a_power_cut_lets_it_replay(lab):
    set_up_voters(lab), Program(lab, 'PRAGMA synchronous=FULL;' + OTHER_TABLE)('PRAGMA synchronous=NORMAL;' + TWENTY)
    lab.kill('b', 'c'), boot(lab)
    checkpointer = Program(lab, 'PRAGMA busy_timeout=600000; SELECT * FROM t').begin('PRAGMA wal_checkpoint(TRUNCATE)')
    eventually(lambda: len(locks_on(DB + '-shm', checkpointer.pid)) > 1)
    start(lab, 'a'), shows(DB, *range(20))


@case
def a_power_cut_just_after_a_program_without_the_extension_began_a_wal_stops_nothing(lab):
    set_up(lab), Program(lab, 'PRAGMA synchronous=NORMAL;' + TWENTY + 'PRAGMA wal_checkpoint(TRUNCATE)')
    pathlib.Path('hang').touch(), Program(lab, 'PRAGMA synchronous=FULL; INSERT INTO t VALUES(20)', extension=False)
    boot(lab), start(lab, 'a'), shows(DB, *range(21)), become_equal('a', 'b')


@case
def a_group_saves_the_commits_that_a_power_cut_takes_after_a_checkpoint(lab):
    lab.own_machine('a'), create(DB, 1), lab.cluster()
    program = Program(lab, 'PRAGMA synchronous=NORMAL;' + 'UPDATE t SET v = -v;' * 20 + 'PRAGMA wal_checkpoint; INSERT INTO t VALUES(2)')
    shows('b/x.db', 1, 2), sync('-f', 'a'), eventually(lambda: time.time() > os.stat(DB).st_mtime + 0.05)
    program('PRAGMA wal_checkpoint; INSERT INTO t VALUES(3)'), eventually(lambda: time.time() > os.stat(DB).st_mtime + 0.1)
    program('INSERT INTO t VALUES(4)'), shows('b/x.db', 1, 2, 3, 4)
    eventually(lambda: (log := lab.must('status', 'a')['log'])['durable'] == log['end']), lab.cut_power('a'), lab.start('a')
    eventually(lambda: lab.saved('a') == [[1, 2, 3, 4]])


def start_with_archive(lab, every):
    lab.serve('a', '--db', DB, '--archive', lab.folder + '/archive', '--archive-every', every)


@case
def power_cut_takes_no_archived_commit_from_the_primary(lab):
    make_database(lab), lab.must('init', DB), start_with_archive(lab, '50ms'), lab.wait_archived(DB), sync('-f', 'a')
    program = Program(lab, 'PRAGMA synchronous=NORMAL')
    for value in range(100):
        program(f'INSERT INTO t VALUES({value})')
    lab.wait_archived(DB), boot(lab), start_with_archive(lab, '50ms'), shows(DB, *range(100))


@case
def a_restore_into_a_gap_is_refused_also_if_a_boot_came_first(lab):
    make_database(lab), lab.must('init', DB), start_with_archive(lab, '50ms'), run(DB, OTHER_TABLE), lab.wait_archived(DB), lab.stop('a')
    sync('-f', 'a'), boot(lab), run(DB, TWENTY), (then := now()), run(DB, 'DELETE FROM t')
    start_with_archive(lab, '50ms'), eventually(lambda: str(lab.must('restore', '--list', 'archive')).count("'ok'") == 2)
    assert 'has a gap' in str(done := lab.tanist('restore', 'archive', 'out.db', '--to-time', then)), done
    lab.must('restore', 'archive', 'out.db', '--to-time', lab.must('restore', '--list', 'archive')['histories'][0]['ranges'][0]['to']['time'])


@case
def a_power_cut_after_a_switchover_reports_no_lost_commits(lab):
    lab.own_machine('b'), create(DB, 1), lab.cluster(), lab.stop('b'), sync('-f', 'b'), lab.start('b')
    insert(db := lab.waiting(DB, 'applied:1'), 2), db.close(), lab.streams('a'), lab.must('switchover', 'a'), lab.streams('b')
    lab.cut_power('b'), lab.start('b'), lab.streams('b')
    assert lab.saved('b') == []


@case
def an_old_wal_beside_a_complete_file_stops_the_primary_after_a_power_cut(lab):
    set_up(lab)
    program, old = Program(lab, 'INSERT INTO t VALUES(0)'), pathlib.Path(DB + '-wal').read_bytes()
    for value in range(1, 6):
        program.end(), (program := Program(lab, f'INSERT INTO t VALUES({value})'))
    sync('-f', 'a'), boot(lab), values(DB), pathlib.Path(DB + '-wal').write_bytes(old), refuses_to_start(lab)
