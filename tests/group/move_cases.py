"""`tanist move` beside programs that do the unexpected. role_cases.py has the plain moves."""
import signal

from groups import *
from witness_cases import takes_writes


def two_groups(lab):
    create('a/x.db', 1)
    lab.cluster('ab'), lab.cluster('cd')


@contextlib.contextmanager
def waiting_move(lab):
    """The new file exists, and its replica does not answer. The move has ended after the block."""
    lab.nodes['d'].send_signal(signal.SIGSTOP)
    mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
    eventually(lambda: os.path.exists('c/x.db'))
    yield mover
    lab.nodes['d'].send_signal(signal.SIGCONT)
    mover.wait(PATIENCE)


def replace(path, value):
    create('other', value)
    for name in glob.glob(path + '*'):
        os.remove(name)
    os.rename('other', path)


@case
def a_program_that_opened_the_file_of_a_failed_move_cannot_write_to_the_next_one(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        early = sqlite3.connect(f'file:c/x.db?vfs={stock_vfs()}', uri=True, isolation_level=None)
        mover.terminate(), mover.wait()
    run('a/x.db', 'INSERT INTO t VALUES(2)')
    lab.must('move', 'a/x.db', '--to', 'c')
    assert failure(early, 'INSERT INTO t VALUES(3)')
    early.close(), shows('d/x.db', 1, 2)


@case
def a_program_that_opened_the_file_of_a_failed_move_cannot_checkpoint_the_next_one(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        early = lab.spawn(['sqlite3', 'c/x.db'], 'early.log', stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        print('SELECT 1;', file=early.stdin, flush=True), early.stdout.readline(), mover.terminate(), mover.wait()
    lab.must('move', 'a/x.db', '--to', 'c'), eventually(lambda: not os.path.exists('c/x.db-wal'))
    insert(db := lab.waiting('c/x.db', 'applied:1'), 2), early.communicate('PRAGMA wal_checkpoint;')
    db.execute('INSERT INTO ballast VALUES(1)')
    assert values('c/x.db') == values('d/x.db') == [1, 2]


@case
def a_move_whose_new_file_is_replaced_leaves_both_databases(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        replace('c/x.db', 7)
    assert mover.returncode != 0 and 'c/x.db was removed or replaced' in open('move.log').read()
    shows('b/x.db', 1), shows('d/x.db', 7)


@case
def a_move_whose_old_file_is_replaced_leaves_both_databases(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        replace('a/x.db', 7)
    assert mover.returncode != 0 and 'c/x.db stays' in open('move.log').read()
    shows('b/x.db', 7), shows('d/x.db', 1)


@case
def a_move_holds_up_no_checkpoint_that_stops_writers(lab):
    two_groups(lab)
    with stock('a/x.db') as db:
        insert(db, 2), db.execute('PRAGMA busy_timeout=2000')
        with waiting_move(lab) as mover:
            for value, mode in enumerate(('TRUNCATE', 'RESTART', 'FULL'), 3):
                insert(db, value)
                assert db.execute(f'PRAGMA wal_checkpoint({mode})').fetchone()[0] == 0
    assert mover.returncode == 0
    shows('d/x.db', 1, 2, 3, 4, 5)


@case
def a_moved_database_is_neither_moved_again_nor_backed_up(lab):
    two_groups(lab)
    lab.must('move', 'a/x.db', '--to', 'c')
    assert 'moved already' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))
    assert 'moved to another group' in str(lab.tanist('backup', 'a/x.db', 'copy.db'))
    assert values('c/x.db') == [1] and not os.path.exists('copy.db')


@case
def a_move_names_the_file_that_is_in_its_way(lab):
    two_groups(lab)
    pathlib.Path('c/x.db-wal').touch()
    assert 'c/x.db-wal exists already' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


def kill_move_at_its_last_commit(lab):
    """That commit is in the old file's WAL and not in its wal-index. Returns a program that has the file open."""
    two_groups(lab)
    lab.program('a/x.db', 'INSERT INTO t VALUES(2)')
    program = lab.processes[-1]
    os.symlink('/a/x.db-wal', 'STOPS')
    with lab.failing_disk(SYNCS_STOP='STOPS'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
    os.waitpid(mover.pid, os.WUNTRACED)
    assert not reporting(lab)
    mover.kill(), mover.wait()
    assert reporting(lab) == ['a', 'c']
    return program


def reporting(lab):
    return [group for group in 'ac' if 'a move was interrupted' in lab.must('status', group)['notice']]


@case
def an_interrupted_move_that_did_not_happen_never_happens(lab):
    program = kill_move_at_its_last_commit(lab)
    assert 'a/x.db is the database' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))
    program.kill(), program.wait()
    assert not reporting(lab)
    assert values('a/x.db') == [1, 2]
    [os.remove(path) for path in glob.glob('c/x.db*')]
    lab.must('move', 'a/x.db', '--to', 'c'), shows('d/x.db', 1, 2)


@case
def an_interrupted_move_that_a_recovery_has_decided_is_finished(lab):
    program = kill_move_at_its_last_commit(lab)
    program.kill(), program.wait()
    lab.must('move', 'a/x.db', '--to', 'c')
    assert values('c/x.db') == [1, 2] and not reporting(lab)


@case
def a_new_database_under_the_name_of_an_interrupted_move_costs_no_copy(lab):
    program = kill_move_at_its_last_commit(lab)
    program.kill(), program.wait(), replace('a/x.db', 7)
    assert 'c/x.db stays' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))
    assert values('c/x.db') == [1, 2] and not reporting(lab)


@case
def an_interrupted_move_whose_copy_is_gone_begins_anew(lab):
    kill_move_at_its_last_commit(lab)
    [os.remove(path) for path in glob.glob('c/x.db*')]
    lab.must('move', 'a/x.db', '--to', 'c'), shows('d/x.db', 1, 2)
    assert not reporting(lab)


@case
def a_group_that_elects_takes_a_database_only_with_a_majority(lab):
    create('a/x.db', 1)
    lab.cluster('ab'), lab.cluster('cdef', *AUTOMATIC)
    eventually(lambda: (lab.must('status', 'c')['failover'] or {}).get('gate') == 'open')
    lab.kill('e', 'f')
    assert 'error' in lab.tanist('move', 'a/x.db', '--to', 'c') and values('a/x.db') == [1]


@case
def a_move_waits_for_a_replica_that_two_witnesses_could_elect(lab):
    create('a/x.db', 1)
    lab.cluster('ab'), lab.cluster('cdeuv', *AUTOMATIC)
    eventually(lambda: (lab.must('status', 'c')['failover'] or {}).get('gate') == 'open'), lab.kill('e')
    assert 'too few replicas' in (said := str(lab.tanist('move', 'a/x.db', '--to', 'c'))), said
    lab.start('e'), lab.streams('c', 2), lab.must('move', 'a/x.db', '--to', 'c')


@case
def a_moved_database_is_restored_only_from_before_its_move(lab):
    create('a/x.db', 1)
    lab.cluster('a', archive=lab.folder + '/archive', archive_every='1s'), lab.cluster('c')
    lab.wait_archived('a')
    before = lab.must('status', 'a')['position']
    assert 'has no archive' in lab.must('move', 'a/x.db', '--to', 'c')['warning']
    lab.wait_archived('a')
    assert 'moved to another group' in str(lab.tanist('restore', 'archive', 'one', '--database', 'x.db'))
    lab.must('restore', 'archive', 'one', '--database', 'x.db', '--to-position', before)
    assert values('one') == [1]


@case
def a_file_takes_no_other_move_before_the_interrupted_one_is_decided(lab):
    kill_move_at_its_last_commit(lab)
    assert 'a move was interrupted' in str(lab.tanist('move', 'a/x.db', '--to', 'c/y.db'))


@case
def an_interrupted_move_takes_no_other_database_for_its_copy(lab):
    program = kill_move_at_its_last_commit(lab)
    program.kill(), program.wait(), replace('c/x.db', 7)
    assert 'c/x.db was renamed, removed or replaced' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def the_notice_of_an_interrupted_move_hides_no_other(lab):
    kill_move_at_its_last_commit(lab), lab.kill('a')
    pathlib.Path('a.toml').write_text('[[directory]]\npath = "a"\n')
    lab.serve('a', '--config', 'a.toml')
    assert 'a' in reporting(lab) and 'keeps the pattern' in lab.must('status', 'a')['notice']


@case
def an_interrupted_move_does_not_take_the_mark_of_another_for_its_own(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        mover.kill()
    assert 'a move was interrupted' in lab.must('switchover', 'a', '--to', 'b')['warning']
    lab.streams('b'), run('b/x.db', 'INSERT INTO t VALUES(2)')
    lab.must('move', 'b/x.db', '--to', 'c/y.db')
    lab.must('switchover', 'b', '--to', lab.endpoint('a')), lab.streams('a')
    assert 'c/x.db may lack commits' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def the_copy_of_an_interrupted_move_is_not_moved_on(lab):
    kill_move_at_its_last_commit(lab)
    assert 'a move was interrupted' in str(lab.tanist('move', 'c/x.db', '--to', 'c/y.db'))


@case
def a_move_that_is_killed_while_it_copies_is_reported(lab):
    two_groups(lab), os.symlink('.x.db-tanist-new', 'STOPS')
    with lab.failing_disk(SYNCS_STOP='STOPS'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
    os.waitpid(mover.pid, os.WUNTRACED), mover.kill(), mover.wait()
    assert reporting(lab) == ['a', 'c']
    lab.must('move', 'a/x.db', '--to', 'c')
    assert not glob.glob('c/.x.db*') and not reporting(lab)


@case
def a_move_does_not_fill_the_disk_of_the_new_group(lab):
    lab.small_disk('c'), create('a/big.db', megabytes=25, page=2048), two_groups(lab)
    assert 'the move needs' in str(lab.tanist('move', 'a/big.db', '--to', 'c'))
    assert not glob.glob('c/*big*', include_hidden=True) and not lab.problems('c')


@case
def a_move_gives_up_on_a_replica_that_stores_nothing(lab):
    create('a/big.db', 1, megabytes=3), two_groups(lab)
    with lab.hanging_thread('d', 'store'):
        assert 'nothing was moved' in str(lab.tanist('move', 'a/big.db', '--to', 'c'))
    assert values('a/big.db') == [1]


@case
def a_moved_database_is_in_the_new_archive_before_it_leaves_the_old_one(lab):
    create('a/x.db', 1)
    lab.cluster('a', archive=lab.folder + '/old'), lab.cluster('cd', archive=lab.folder + '/new', archive_every='1h')
    with waiting_move(lab):
        run('a/x.db', 'INSERT INTO t VALUES(2)')
    lab.kill('c'), lab.must('restore', 'new', 'one', '--database', 'x.db')
    assert values('one') == [1, 2]


@case
def an_archived_database_does_not_move_to_a_group_whose_archive_fails(lab):
    create('a/x.db', 1), pathlib.Path('file').touch()
    lab.cluster('a', archive=lab.folder + '/old'), lab.cluster('c', archive=lab.folder + '/file/new')
    assert 'nothing was moved' in str(lab.tanist('move', 'a/x.db', '--to', 'c')) and values('a/x.db') == [1]


@case
def a_move_goes_on_beside_a_database_that_a_promotion_has_left_behind(lab):
    create('a/late.db'), two_groups(lab)
    with lab.write_lock('b/late.db'):
        insert(lab.waiting('a/late.db'), 1), lab.fail_over(), lab.start('a')
        eventually(lambda: not failure(lab.connect('b/x.db'), 'INSERT INTO t VALUES(2)')), shows('a/x.db', 1, 2)
        lab.must('move', 'b/x.db', '--to', 'c'), shows('d/x.db', 1, 2)
        assert 'late.db takes no writes yet' in str(lab.tanist('move', 'b/late.db', '--to', 'c')['error'])


@case
def a_move_needs_a_replica_that_was_added_meanwhile(lab):
    create('a/x.db', 1), lab.cluster('a'), lab.cluster('cd')
    with waiting_move(lab) as mover:
        mover.send_signal(signal.SIGSTOP), lab.add('a', 'b'), eventually(lambda: lab.must('status', 'a')['replicas'])
        mover.send_signal(signal.SIGCONT)
    assert f'too few replicas follow {lab.folder}/a' in open('move.log').read() and values('a/x.db') == [1]


def move_beside_frozen_replica(lab):
    """The old file is emptied, and its replica does not know."""
    two_groups(lab), lab.nodes['b'].send_signal(signal.SIGSTOP)
    assert 'may have happened' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def the_status_of_a_file_calls_no_open_move_done(lab):
    move_beside_frozen_replica(lab)
    assert 'remove this empty file' not in str(lab.tanist('status', 'a/x.db'))
    lab.nodes['b'].send_signal(signal.SIGCONT), lab.streams('a'), lab.must('move', 'a/x.db', '--to', 'c')
    assert 'remove this empty file' in str(lab.tanist('status', 'a/x.db'))


@case
def a_move_stays_open_while_a_replica_has_the_removed_old_file(lab):
    move_beside_frozen_replica(lab), os.remove('a/x.db'), lab.tanist('move', 'a/x.db', '--to', 'c')
    assert 'a move was interrupted' in lab.must('status', 'c')['notice']
    lab.nodes['b'].send_signal(signal.SIGCONT), lab.streams('a')
    assert 'no longer the file' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def a_move_into_a_missing_directory_says_what_to_do(lab):
    os.mkdir('a/eu'), os.mkdir('c'), create('a/eu/x.db', 1)
    for nodes in 'ab', 'cd':
        lab.must('init', nodes[0], '--pattern', 'eu/*.db'), lab.cluster(nodes)
    assert 'make that directory' in str(lab.tanist('move', 'a/eu/x.db', '--to', 'c'))


@case
def a_move_under_nohup_outlasts_its_terminal(lab):
    two_groups(lab), lab.nodes['d'].send_signal(signal.SIGSTOP)
    mover = lab.spawn(['nohup', lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
    eventually(lambda: os.path.exists('c/x.db')), mover.send_signal(signal.SIGHUP), lab.nodes['d'].send_signal(signal.SIGCONT)
    assert mover.wait(PATIENCE) == 0


@case
def the_advice_of_an_open_move_quotes_its_names(lab):
    two_groups(lab), create('a/x y.db', 1), shows('b/x y.db', 1), lab.nodes['b'].send_signal(signal.SIGSTOP)
    lab.tanist('move', 'a/x y.db', '--to', 'c'), (notice := lab.must('status', 'c')['notice'])
    assert f"'{lab.folder}/a/x y.db' --to '{lab.folder}/c/x y.db'" in notice


@case
def a_statement_for_a_moved_database_does_not_reach_an_attached_one(lab):
    create('a/y.db', 7), two_groups(lab)
    with stock('a/x.db') as db:
        db.execute("ATTACH 'a/y.db' AS y"), lab.must('move', 'a/x.db', '--to', 'c')
        assert failure(db, 'DELETE FROM t') and 'open the new path' in complaint(db, 'SELECT * FROM t')
    shows('b/y.db', 7)


def complaint(db, sql):
    try:
        db.execute(sql)
    except sqlite3.Error as error:
        return str(error)


@case
def the_file_that_a_move_leaves_is_sound_for_every_schema(lab):
    two_groups(lab)
    for n, (page, encoding, tables) in enumerate([(512, 'UTF-8', 300), (65536, 'UTF-16be', 1), (1024, 'UTF-16le', 9), (4096, 'UTF-8', 0)]):
        run(path := f'a/{n}.db', f"PRAGMA page_size={page}; PRAGMA encoding='{encoding}'; PRAGMA auto_vacuum=FULL; PRAGMA journal_mode=WAL")
        add_tables(path, tables), run(path, f'CREATE TABLE "it""s {"ü" * 900}"(v INTEGER PRIMARY KEY AUTOINCREMENT)' * bool(tables))
        lab.must('move', path, '--to', 'c'), lab.streams('a')
        with stock(f'b/{n}.db') as db:
            assert db.execute('PRAGMA integrity_check').fetchall() == [('ok',)]
            assert db.execute('SELECT count(*) FROM sqlite_master').fetchone() == (tables + bool(tables),)


@case
def an_interrupted_move_ends_after_its_directory_was_renamed(lab):
    create('a/x.db', 1), lab.cluster('a'), lab.cluster('cd')
    with waiting_move(lab) as mover:
        mover.kill()
    lab.stop('a'), os.rename('a', 'g'), lab.start('g')
    eventually(lambda: 'did not happen' in str(lab.tanist('move', 'g/x.db', '--to', 'c')))
    assert 'interrupted' not in lab.must('status', 'g')['notice'] + lab.must('status', 'c')['notice']


@case
def the_old_archive_lacks_a_database_when_its_move_ends(lab):
    create('a/x.db', 1), lab.cluster('a', archive=os.path.abspath('old'), archive_every='1h'), lab.cluster('c', archive=os.path.abspath('new'))
    lab.must('move', 'a/x.db', '--to', 'c'), lab.kill('a', 'c'), lab.must('restore', 'old', 'restored')
    assert values('restored/x.db') is None


@case
def a_move_does_not_count_on_a_replica_without_a_vote(lab):
    create('a/x.db', 1), lab.cluster('cd'), lab.cluster('abw', *AUTOMATIC), takes_writes(lab, 'a')
    lab.kill('b'), lab.start('f'), lab.add('a', 'f'), lab.streams('a')
    assert 'too few replicas' in str(lab.tanist('move', 'a/x.db', '--to', 'c')) and values('a/x.db')


@case
def the_doctor_warns_if_two_groups_share_an_archive(lab):
    for node in 'ac':
        os.makedirs(node, exist_ok=True), create(node + '/x.db'), lab.cluster(node, archive=os.path.abspath('shared')), lab.wait_archived(node)
    assert 'another database uses this archive' in str(lab.tanist('doctor', 'a'))


@case
def the_file_that_a_move_leaves_is_sound_if_its_views_just_fill_a_page(lab):
    lab.cluster('a'), lab.cluster('c')
    for tables in range(1, 12):
        run(path := f'a/{tables}.db', 'PRAGMA page_size=512; PRAGMA journal_mode=WAL;' + ''.join(f'CREATE TABLE t{n}(v);' for n in range(tables)))
        lab.must('move', path, '--to', 'c')
        with stock(path) as db:
            assert db.execute('PRAGMA integrity_check').fetchall() == [('ok',)]


@case
def a_move_from_an_encrypted_group_to_a_plain_archive_needs_force(lab):
    create('a/x.db', 1), lab.cluster('ab', encrypt_at_rest='true'), lab.cluster('cd', archive=lab.folder + '/archive')
    assert 'without it' in str(lab.tanist('move', 'a/x.db', '--to', 'c')) and not os.path.exists('c/x.db')
    lab.must('move', 'a/x.db', '--to', 'c', '--force'), shows('d/x.db', 1)


@case
def a_move_from_an_encrypted_group_to_a_plain_archive_command_needs_force(lab):
    create('a/x.db', 1), lab.cluster('ab', encrypt_at_rest='true'), lab.cluster('cd', '--archive-command', 'cat %p >/dev/null')
    assert 'without it' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


@case
def no_diverged_copy_is_compared_with_the_rest_of_a_moved_database(lab):
    two_groups(lab), lab.kill('b'), insert(db := lab.connect('a/x.db'), 2), db.close(), lab.must('backup', 'a', 'packed'), lab.kill('a')
    lab.start('b'), lab.fail_over(), lab.start('a'), lab.streams('b'), lab.must('move', 'b/x.db', '--to', 'c'), lab.streams('b')
    eventually(lambda: 'moved to another group' in str(lab.tanist('diverged', 'export', 'a', 'x.db', 'out.db')))


@case
def a_file_beside_the_wal_of_the_former_one_is_not_moved(lab):
    two_groups(lab), lab.program('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2), create('other', 7), os.rename('other', 'a/x.db')
    before = pathlib.Path('a/x.db').read_bytes()
    assert 'nothing was moved' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))
    assert pathlib.Path('a/x.db').read_bytes() == before and not os.path.exists('c/x.db')


@case
def a_backup_warns_of_each_interrupted_move(lab):
    create('a/y.db'), two_groups(lab), lab.nodes['d'].send_signal(signal.SIGSTOP)
    for name in 'x.db', 'y.db':
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/' + name, '--to', 'c'], 'move.log')
        eventually(lambda: os.path.exists('c/' + name)), mover.kill(), mover.wait()
    assert all(f'a/{name} --to' in lab.must('backup', 'c/' + name, name)['warning'] for name in ('x.db', 'y.db'))


@case
def a_backup_warns_of_an_interrupted_move(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        mover.kill()
    assert 'a move was interrupted' in lab.must('backup', 'c/x.db', 'copy.db')['warning']
    create('a/y.db'), lab.streams('a')
    assert not lab.must('backup', 'a/y.db', 'other.db').get('warning')


@case
def a_repeated_move_that_cannot_decide_says_that_it_may_have_happened(lab):
    kill_move_at_its_last_commit(lab), lab.kill('b'), eventually(lambda: lab.must('status', 'a')['replicas'][0]['state'] != 'streaming')
    assert 'may have happened' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))


def ends_after_a_removed_wal(lab, *words):
    two_groups(lab), lab.program('a/x.db', "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
    lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove('a/x.db-wal'), os.remove('a/x.db-shm')
    lab.spawn([lab.build + '/tanist', *words], 'command.log').wait(PATIENCE)
    eventually(lambda: [1, 2] in (values('a/x.db'), values('c/x.db')))


@case
def a_move_does_not_put_off_the_repair_of_a_removed_wal(lab):
    ends_after_a_removed_wal(lab, 'move', 'a/x.db', '--to', 'c')


@case
def a_backup_does_not_put_off_the_repair_of_a_removed_wal(lab):
    ends_after_a_removed_wal(lab, 'backup', 'a', 'copy')


@case
def an_interrupted_move_into_a_lost_group_names_the_way_on(lab):
    two_groups(lab), lab.cluster('ef')
    with waiting_move(lab) as mover:
        mover.kill()
    lab.kill('c', 'd'), subprocess.run(['rm', '-r', 'c'])
    assert 'a/.group-tanist/moves' in lab.must('status', 'a')['notice']
    os.remove('a/.group-tanist/moves'), lab.must('move', 'a/x.db', '--to', 'e'), shows('e/x.db', 1)


@case
def the_advice_of_an_interrupted_move_moves_no_later_database(lab):
    two_groups(lab)
    with waiting_move(lab) as mover:
        mover.kill()
    [os.remove(path) for path in glob.glob('c/x.db*')], replace('a/x.db', 9), shows('b/x.db', 9)
    assert 'nothing was moved' in lab.tanist('move', 'a/x.db', '--to', 'c')['error']['message']
    assert values('a/x.db') == [9] and 'interrupted' not in lab.must('status', 'a')['notice']


@case
def a_move_out_of_an_archive_command_warns(lab):
    create('a/x.db', 1), lab.cluster('a', '--archive-command', 'true %p'), lab.cluster('c')
    assert 'archive_command' in lab.must('move', 'a/x.db', '--to', 'c')['warning']


@case
def a_restore_of_the_old_group_names_the_emptied_file(lab):
    create('a/x.db', 1), lab.cluster('a', archive=lab.folder + '/old', archive_every='1s'), lab.cluster('c')
    lab.must('move', 'a/x.db', '--to', 'c'), lab.wait_archived('a')
    assert 'x.db' in str(lab.must('restore', 'old', 'whole')['remarks'])


@case
def a_move_onto_itself_does_not_advise_to_move_the_database_away(lab):
    create('a/x.db', 1), lab.cluster('a')
    assert 'in that group already' in lab.tanist('move', 'a/x.db', '--to', 'a')['error']['message']


def move_as_nobody(lab, prepare):
    if os.geteuid() != 0:
        raise Skipped('it must change its user')
    create('a/x.db', 1), subprocess.run(f'mkdir c; chown -R nobody: .; {prepare}', shell=True, check=True)
    lab.cluster('a'), lab.cluster('c')
    return lab.tanist('move', 'a/x.db', '--to', 'c')


@case
def a_move_leaves_a_write_protected_database_alone(lab):
    assert 'write-protected' in move_as_nobody(lab, 'chmod 444 a/x.db')['error']['message']
    assert glob.glob('a/x.db*') == ['a/x.db']


@case
def a_move_warns_if_the_new_file_has_another_mode(lab):
    assert 'another mode' in move_as_nobody(lab, 'chgrp 50 a/x.db; chmod 664 a/x.db')['warning']


@case
def a_move_is_no_commit_without_the_extension(lab):
    create('a/x.db', 1), lab.cluster('ab', ack='durable:1'), lab.cluster('cd'), lab.must('move', 'a/x.db', '--to', 'c')
    assert lab.must('status', 'a')['bypassed_seconds_ago'] is None


@case
def a_backup_names_a_database_that_a_move_has_emptied(lab):
    two_groups(lab), lab.must('move', 'a/x.db', '--to', 'c')
    assert 'empty after a move: x.db' in lab.must('backup', 'a', 'copy')['warning']


@case
def a_move_waits_for_as_many_replicas_as_voters_without_an_ack_need(lab):
    create('a/x.db', 1), lab.cluster('cd'), lab.cluster('abeuv', *AUTOMATIC), takes_writes(lab, 'a')
    lab.kill('a', 'b', 'e'), [lab.set(node, ack='durable:1') for node in 'abe'], lab.start('a'), lab.start('b')
    takes_writes(lab, old := lab.leader()), lab.streams(old)
    assert 'too few replicas' in str(lab.tanist('move', old + '/x.db', '--to', 'c'))  # e, u and v could elect e
    lab.start('e'), lab.streams(old, 2), lab.must('move', old + '/x.db', '--to', 'c')


@case
def a_large_commit_just_before_the_pause_of_a_move_is_copied_outside_it(lab):
    two_groups(lab)
    with stock('a/x.db') as db:
        db.executescript('BEGIN; INSERT INTO ballast VALUES(randomblob(5000000))')
        with lab.failing_disk(SYNCS_HANG='hang'):
            mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
        shows('d/x.db', 1), time.sleep(0.5)  # nothing shows that the move asks for WRITE; an earlier commit only weakens the case
        os.symlink('c/x.db-wal', 'hang'), db.execute('COMMIT'), eventually(lambda: os.path.exists('hang.seen'))
        db.execute('PRAGMA busy_timeout=0'), insert(db, 2), os.remove('hang')
    assert mover.wait() == 0
    shows('d/x.db', 1, 2)


@case
def the_new_file_of_a_move_takes_writes_while_its_wal_is_written_back(lab):
    two_groups(lab), os.symlink('c/x.db', 'hang')
    with lab.failing_disk(WRITES_HANG='hang'), waiting_move(lab):
        run('a/x.db', 'INSERT INTO t VALUES(2)'), lab.nodes['d'].send_signal(signal.SIGCONT), eventually(lambda: os.path.exists('hang.seen'))
        with stock('c/x.db') as db:
            db.execute('PRAGMA busy_timeout=5000'), insert(db, 3), os.remove('hang')
    shows('d/x.db', 1, 2, 3)


@case
def a_refused_move_keeps_the_journal_mode(lab):
    create('a/x.db', 1, journal='delete'), lab.cluster('ab'), lab.cluster('cd'), create('c/x.db', 7)
    with stock('a/x.db') as db:
        for value in range(5):  # a file that was just written is not steady
            insert(db, value)
            assert 'exists already' in str(lab.tanist('move', 'a/x.db', '--to', 'c'))
    with stock('a/x.db') as db:
        assert (mode := db.execute('PRAGMA journal_mode').fetchone()[0]) == 'delete', mode


@case
def a_switchover_of_the_new_group_waits_for_a_move_and_stops_no_writer(lab):
    two_groups(lab)
    with lab.write_lock('a/x.db'):
        mover = lab.spawn([lab.build + '/tanist', 'move', 'a/x.db', '--to', 'c'], 'move.log')
        shows('d/x.db', 1), mover.send_signal(signal.SIGSTOP)
        assert 'a move into this group must end first' in str(lab.tanist('switchover', 'c', '--to', 'd', '--dry-run'))
    mover.send_signal(signal.SIGCONT)
    assert mover.wait() == 0
    lab.must('switchover', 'c', '--to', 'd')


@case
def a_move_leaves_the_new_file_without_a_wal_or_its_index(lab):
    two_groups(lab), lab.must('move', 'a/x.db', '--to', 'c'), eventually(lambda: glob.glob('c/x.db*') == ['c/x.db'])
