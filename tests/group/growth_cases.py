"""What piles up in a daemon that runs for months, or whose replica is far away."""
import shutil
import signal

from groups import *
from sync_cases import A, B, set_up, start


@case
def a_restore_in_place_is_recognised_after_lost_events(lab):
    create('a/x.db', 1), create('other', 7), lab.cluster()
    with stock('a/x.db') as db:
        insert(db, 2), shows('b/x.db', 1, 2), lab.nodes['a'].send_signal(signal.SIGSTOP)
        for number in range(int(open('/proc/sys/fs/inotify/max_queued_events').read()) + 1):
            pathlib.Path(f'a/noise{number % 2}').touch()
    lab.nodes['a'].send_signal(signal.SIGCONT), create('a/y.db', 1), shows('b/y.db', 1)
    pathlib.Path('a/x.db').write_bytes(pathlib.Path('other').read_bytes())
    shows('b/x.db', 7)
    assert [1, 2] in removed('b')


@case
def deleted_databases_leave_the_pack_in_few_records(lab):
    paths = [f'a/{number}.db' for number in range(100)]
    [create(path) for path in paths], lab.cluster()
    before = lab.must('status', 'a')['log']['end']
    [os.remove(path) for path in paths]
    with stock('a/.group', 'ro') as pack:
        eventually(lambda: not pack.execute('SELECT id FROM files').fetchall())
    assert lab.must('status', 'a')['log']['end'] - before < len(paths)


@case
def half_a_saved_copy_does_not_outlast_the_next_start(lab):
    create('a/x.db', 1), create('other', 7), os.symlink('-x.db-tanist-new', 'STOPS')
    with lab.failing_disk(SYNCS_STOP='STOPS'):
        lab.cluster()
    os.rename('other', 'a/x.db'), os.waitpid(lab.nodes['b'].pid, os.WUNTRACED)
    lab.kill('b'), lab.start('b'), shows('b/x.db', 7)
    assert not glob.glob('b/.group-tanist/removed/.*') and [1] in removed('b')


@case
def a_full_replica_names_the_deleted_databases_that_it_keeps(lab):
    lab.small_disk('b'), create('a/x.db', 1), lab.cluster()
    os.remove('a/x.db'), eventually(lambda: removed('b'))
    with full_disk('b'):
        assert 'lower keep_removed' in lab.must('status', 'b')['notice']


@case
def a_running_engine_bounds_its_log(lab):
    create('a/x.db'), lab.cluster(), lab.stop('a')
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON=lab.build + '/tanistd'):
        lab.program('a/x.db', 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)
    os.truncate(log := 'a/.group-tanist/engine.log', 5 << 20)
    create('a/y.db', 1), shows('b/y.db', 1)
    assert os.path.getsize(log) < 1 << 20 and 'y.db' in open(log).read()


def lose_two_databases(lab):
    lab.cluster(), lab.kill('b'), create('a/x.db', 1), create('a/y.db', 1)
    eventually(lambda: lab.databases('a')['count'] == 2), lab.stop('a'), lab.start('b'), lab.fail_over()


def tails(node):
    return glob.glob(node + '/.group-tanist/diverged/*/facts')


@case
def the_tail_of_a_pack_goes_only_with_a_drop_for_the_whole_group(lab):
    lose_two_databases(lab), lab.start('a'), lab.streams('b')
    assert all(lab.must('diverged', 'drop', path, '--yes')['dropped'] for path in ('a/x.db', 'a/y.db')) and tails('a')
    lab.must('diverged', 'drop', 'a', '--yes')
    assert os.listdir('a/.group-tanist/diverged') == ['files']


@case
def the_tail_of_a_pack_outlasts_a_drop_before_its_databases_are_saved(lab):
    lose_two_databases(lab), os.symlink('/facts', 'stop')
    with lab.failing_disk(RENAMES_STOP='stop'):
        daemon = lab.spawn([lab.build + '/tanistd', '--db', 'a/', '--listen', lab.endpoint('a')], 'a.log')
    eventually(lambda: tails('a')), os.waitpid(daemon.pid, os.WUNTRACED)
    assert not lab.must('diverged', 'drop', 'a', '--yes')['dropped']
    daemon.send_signal(signal.SIGCONT), lab.streams('b'), lab.must('diverged', 'drop', 'a', '--yes')
    assert not tails('a')


@case
def saved_databases_are_counted_again_only_after_a_change(lab):
    lab.cluster(), os.makedirs(folder := 'b/.group-tanist/diverged/files')
    with open(LIBC.inotify_init1(os.O_NONBLOCK), 'rb', 0) as opens:
        assert LIBC.inotify_add_watch(opens.fileno(), folder.encode(), 0x20) > 0  # IN_OPEN

        def lists_nothing():
            assert lab.must('status', lab.endpoint('b'))['diverged'][0]['sets'] == count
            return not opens.read()
        for count in 1, 2:
            create(f'{folder}/{count}-x.db'), eventually(lists_nothing)


@case
def a_tail_that_no_pack_turns_into_databases_raises_an_alarm(lab):
    create('a/x.db'), lab.cluster('abc'), lab.kill('b'), lab.must('hold', 'c'), insert(lab.waiting('a/x.db'), 1)
    lab.kill('a', 'c'), [os.remove('c/.group' + end) for end in ('', '-wal', '-shm')]
    lab.start('b'), lab.fail_over(), lab.start('c'), lab.must('hold', '--release', 'c')
    eventually(lambda: 'only in the log in diverged/' in lab.must('status', 'c')['alarm'])


@case
def the_tail_of_a_pack_is_in_the_status_until_its_drop(lab):
    lose_two_databases(lab), lab.start('a'), lab.streams('b'), [lab.must('diverged', 'drop', path, '--yes') for path in ('a/x.db', 'a/y.db')]
    assert 'diverged drop' in lab.must('status', 'a')['notice']
    lab.must('diverged', 'drop', 'a', '--yes')
    assert not lab.must('status', 'a')['notice']


@case
def a_killed_drop_is_finished_by_the_next_one(lab):
    lose_two_databases(lab), lab.start('a'), lab.streams('b'), [lab.must('diverged', 'drop', f'a/{name}.db', '--yes') for name in 'xy']
    os.symlink('dropped-tail', 'stop')
    with lab.failing_disk(RENAMES_STOP='stop'):
        drop = lab.spawn([lab.build + '/tanist', 'diverged', 'drop', 'a', '--yes'], 'drop.log')
    eventually(lambda: os.path.exists('stop.seen')), drop.kill(), drop.wait(), lab.must('diverged', 'drop', 'a', '--yes')
    assert not glob.glob('a/.group-tanist/d*/**/log', recursive=True)


def lose_a_row(lab):
    create('a/x.db', 1), lab.cluster(), lab.kill('b'), run('a/x.db', 'INSERT INTO t VALUES(2); CREATE TABLE u(v)'), lab.must('fence', 'a'), lab.stop('a')
    lab.start('b'), lab.fail_over(), lab.start('a'), shows('a/x.db', 1), lab.streams('b')


@case
def the_export_of_a_saved_database_has_the_rows_that_differ(lab):
    lose_a_row(lab), (saved := os.listdir('a/.group-tanist/diverged/files')), lab.must('diverged', 'export', 'a', 'x.db', 'out')
    with stock('out') as out:
        assert out.execute('SELECT tbl, kind, here, doubted FROM tanist_row').fetchall() == [('t', 'only here', 2, 0)]
        assert out.execute('SELECT name, now FROM tanist_schema').fetchall() == [('u', None)]
    assert os.listdir('a/.group-tanist/diverged/files') == saved and not removed('a')


@case
def the_export_of_a_saved_database_has_a_change_at_the_end_of_a_long_row(lab):
    create('a/x.db'), run('a/x.db', "INSERT INTO t VALUES(printf('%20000s', 'a'))"), lab.cluster(), lab.kill('b')
    run('a/x.db', "UPDATE t SET v = printf('%20000s', 'b')"), lab.must('fence', 'a'), lab.stop('a'), lab.start('b'), lab.fail_over()
    lab.start('a'), become_equal('b', 'a'), lab.streams('b'), lab.must('diverged', 'export', 'a', 'x.db', 'out')
    with stock('out') as out:
        assert out.execute('SELECT trim(here), trim(now) FROM tanist_row').fetchall() == [('b', 'a')]


def export_after_vacuum(lab, script):
    """The successor changes the layout of its pages. Only the short row has diverged."""
    create(A, "printf('%9000s', 'a')", 1), set_up(lab), lab.kill('b')
    (db := lab.connect(A)).executescript('UPDATE t SET v = 2 WHERE v = 1; SELECT tanist_position()'), db.close(), lab.kill('a')
    start(lab, 'b'), lab.fail_over(new=B), start(lab, 'a'), become_equal('b', 'a'), lab.kill('b')
    subprocess.check_output(['sqlite3', B, *script]), start(lab, 'b'), become_equal('b', 'a')
    name = lab.must('diverged', 'list', A)['diverged'][0]['name']
    eventually(lambda: 'error' not in lab.tanist('diverged', 'export', A, name, 'out'))
    with stock('out') as out:
        return out.execute('SELECT kind, here, now FROM tanist_row').fetchall(), out.execute('SELECT * FROM tanist_schema').fetchall()


@case
def an_export_has_only_the_diverged_row_after_another_page_size(lab):
    script = 'PRAGMA journal_mode=delete; PRAGMA page_size=1024; VACUUM; PRAGMA journal_mode=wal'
    assert export_after_vacuum(lab, [script]) == ([('changed', 2, 1)], [])


@case
def an_export_has_only_the_diverged_row_after_other_reserved_bytes(lab):
    assert export_after_vacuum(lab, ['.filectrl reserve_bytes 12', 'VACUUM']) == ([('changed', 2, 1)], [])


@case
def no_export_is_written_among_the_files_of_a_replica(lab):
    lose_a_row(lab)
    assert 'sets it aside' in lab.tanist('diverged', 'export', 'a', 'x.db', 'a/lost.db')['error']['message']


@case
def the_export_of_a_database_that_was_saved_twice_needs_a_path(lab):
    lose_a_row(lab), shutil.copy(path := lab.must('diverged', 'list', 'a')['diverged'][0]['path'], 'a/.group-tanist/diverged/files/1-x.db')
    assert 'more than once' in lab.tanist('diverged', 'export', 'a', 'x.db', 'out')['error']['message']
    lab.must('diverged', 'export', 'a', path, 'out')


@case
def the_export_of_a_database_that_the_primary_lacks_names_its_copy(lab):
    lose_two_databases(lab), lab.start('a'), lab.streams('b')
    eventually(lambda: 'all of its copy is missing' in str(lab.tanist('diverged', 'export', 'a', 'x.db', 'out')))
