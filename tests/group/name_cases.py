"""Names that come to mean something else: hard links, directories, and renames at a bad moment."""
import shutil

from groups import *


def reports(lab, node, words):
    eventually(lambda: words in str(lab.databases(node)['problems']), f'{node} reports "{words}"', min(PATIENCE, 30))


def link_over(source, target):
    os.link(source, target + '.new'), os.rename(target + '.new', target)


@case
def a_replica_mixes_no_databases_that_were_made_one_file(lab):
    create('a/x.db', 0), shutil.copy('a/x.db', 'a/y.db'), lab.cluster(), link_over('b/x.db', 'b/y.db')
    run('a/x.db', 'INSERT INTO t VALUES(1)'), run('a/y.db', 'INSERT INTO t VALUES(2)')
    shows('b/x.db', 0, 1), shows('b/y.db', 0, 2)
    assert not lab.problems('b') and not lab.saved('b')


@case
def a_replica_neither_writes_nor_removes_a_link_that_never_was_its_database(lab):
    create('a/x.db'), create('own', 7), lab.cluster()
    with lab.hanging_thread('b', 'apply'):  # a look before y.db has arrived would set the link aside
        os.link('own', 'b/y.db'), create('a/y.db'), insert(lab.waiting('a/y.db'), 1)
    reports(lab, 'b', 'second name'), os.remove('b/y.db'), shows('b/y.db', 1)
    assert values('own') == [7]


@case
def a_directory_in_the_place_of_a_database_stays_there(lab):
    create('a/x.db', 0), lab.cluster(), lab.nodes['b'].terminate(), lab.nodes['b'].wait()
    os.remove('b/x.db'), os.mkdir('b/x.db'), lab.start('b')
    reports(lab, 'b', 'is a directory'), os.rmdir('b/x.db'), shows('b/x.db', 0)


def block_first_sync(lab):
    create('a/x.db', 0), lab.must('init', 'a'), lab.start('b'), os.mkdir('b/x.db'), lab.add('a', 'b'), lab.start('a')
    eventually(lambda: 'is behind on' in lab.must('status', 'a')['notice'])


@case
def a_database_that_the_first_sync_cannot_make_stops_no_comparison_of_the_packs(lab):
    block_first_sync(lab)
    assert lab.must('verify', 'a')['replicas'][0]['compared']


@case
def a_database_that_the_first_sync_cannot_make_is_a_lag_on_the_primary(lab):
    block_first_sync(lab)
    assert lab.must('status', 'a')['replicas'][0]['lag']['transactions'] == 1
    os.rmdir('b/x.db'), lab.streams('a')


@case
def a_database_that_a_replica_cannot_make_again_shows_on_the_primary(lab):
    remark = lambda: lab.must('status', 'a')['replicas'][0]['reason']
    create('a/x.db', 0), lab.cluster()
    with lab.hanging_thread('b', 'apply'):
        os.remove('b/x.db'), os.mkdir('b/x.db')
    eventually(lambda: 'missing there' in remark()), os.rmdir('b/x.db'), eventually(lambda: remark() == '')


@case
def a_second_name_on_the_primary_is_reported_and_stops_no_switchover(lab):
    create('a/x.db', 0), lab.cluster(), os.link('a/x.db', 'a/y.db'), reports(lab, 'a', 'second name of x.db')
    lab.must('switchover', 'a', '--to', 'b'), insert(lab.waiting('b/x.db', 'applied:1'), 1), shows('a/x.db', 0, 1)


@case
def a_second_name_that_becomes_the_only_one_is_a_rename(lab):
    create('a/x.db', 0), lab.cluster(), os.link('a/x.db', 'a/y.db'), reports(lab, 'a', 'second name')
    os.remove('a/x.db'), shows('b/y.db', 0)
    assert lab.databases('a')['renamed'] == 1


def with_directory(lab, path):
    os.makedirs('a/' + path), create(f'a/{path}/x.db', 0), lab.must('init', 'a', '--pattern', path + '/*.db')
    lab.cluster()


@case
def a_needless_acceptance_does_not_stay_for_a_later_copy(lab):
    with_directory(lab, 'eu'), open('a/eu/.group-accept', 'w').close(), lab.kill('a'), lab.start('a')
    eventually(lambda: not os.path.exists('a/eu/.group-accept'))


@case
def a_renamed_parent_is_reported_before_the_next_scan(lab):
    with_directory(lab, 'data/eu'), lab.kill('a'), lab.start('a'), lab.streams('a')
    os.rename('a/data', 'a/old'), os.makedirs('a/data/eu'), reports(lab, 'a', 'is not the directory')


@case
def a_file_that_lacks_commits_gets_them_under_its_new_name(lab):
    create('a/x.db', 0), lab.cluster()
    with stock('b/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), insert(lab.waiting('a/x.db'), 1)
        lab.fail_over(), reports(lab, 'b', 'lacks commits'), lab.kill('b')
    os.rename('b/x.db', 'b/z.db'), lab.start('b'), shows('b/z.db', 0, 1)
    assert not os.path.exists('b/x.db')


@case
def a_discarded_deletion_is_reported_and_a_rename_is_none(lab):
    create('a/x.db', 0), create('a/y.db', 0), lab.cluster(), lab.kill('b'), run('a/y.db', 'INSERT INTO t VALUES(1)')
    os.remove('a/x.db'), eventually(lambda: lab.databases('a')['removed']), os.rename('a/y.db', 'a/z.db')
    lab.must('backup', 'a', 'packed'), lab.kill('a'), lab.start('b'), lab.fail_over(), lab.start('a'), shows('a/x.db', 0)
    assert [one['name'] for one in lab.must('diverged', 'list', 'a')['diverged'] if one['deleted']] == ['x.db']


@case
def a_pattern_matches_no_subdirectory(lab):
    os.mkdir('a/eu'), create('a/eu/y.db', 1), lab.must('init', 'a', '--pattern', '*', '--pattern', 'eu/*.db'), lab.cluster()
    os.mkdir('a/later'), create('a/x.db', 2), shows('b/x.db', 2), lab.must('backup', 'a', 'copy')
    eventually(lambda: lab.databases('a')['pending'] == 0), lab.must('switchover', 'a'), become_equal('b', 'a')
    assert not lab.problems('a') + lab.problems('b') and os.path.isdir('a/later')


def serve_with_second_name(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), lab.serve('a', '--db', 'a/x.db'), os.link('a/x.db', 'link.db')
    eventually(lambda: why_not_opened(lab, 'link.db') if 'OFDLCK' in locks_on('link.db', lab.nodes['a'].pid) else None)


@case
def a_second_name_is_refused_while_other_programs_change_their_locks(lab):
    serve_with_second_name(lab)
    for core in os.sched_getaffinity(0):  # the kernel lists the locks core by core
        lab.spawn([sys.executable, '-c', f"""if 1:
            import fcntl, os, time
            os.sched_setaffinity(0, [{core}]), (file := open('other{core}', 'w'))
            while True:
                [fcntl.lockf(file, fcntl.LOCK_EX, 1, 2 * byte) for byte in range(150)]
                time.sleep(0.001), fcntl.lockf(file, fcntl.LOCK_UN)"""], 'other.log')
    assert all('under another name' in str(why_not_opened(lab, 'link.db')) for _ in range(500))


@case
def a_uri_sets_up_no_second_name(lab):
    serve_with_second_name(lab)
    assert 'under another name' in why_not_opened(lab, 'file:link.db?replicas=' + lab.endpoint('b'))
    assert not os.path.exists('link.db-tanist')


@case
def a_lock_of_the_whole_file_is_not_taken_for_an_engine(lab):
    create('x.db'), os.link('x.db', 'link.db')
    holder = lab.spawn([sys.executable, '-c', "import fcntl, signal; fcntl.lockf(f := open('x.db'), fcntl.LOCK_SH), print(flush=True), signal.pause()"],
                       'holder.log', stdout=subprocess.PIPE)
    assert holder.stdout.readline() and why_not_opened(lab, 'link.db') is None


@case
def a_replica_goes_on_after_its_file_was_linked_to_a_backup(lab):
    create('a/x.db', 1), lab.cluster(), shows('b/x.db', 1), lab.stop('b'), shutil.copy('b/x.db', 'backup')
    link_over('backup', 'b/x.db'), lab.start('b'), run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2)
    assert values('backup') == [1]


@case
def a_replica_keeps_a_link_whose_wal_has_commits_of_a_program(lab):
    create('a/x.db', 1), create('own', 7), lab.cluster(), shows('b/x.db', 1), lab.stop('b'), link_over('own', 'b/x.db')
    subprocess.run([sys.executable, '-c', "import os, sqlite3; (db := sqlite3.connect('b/x.db')).executescript('INSERT INTO t VALUES(8)'); os._exit(0)"])
    lab.start('b'), reports(lab, 'b', 'second name'), lab.stop('b')
    assert values('b/x.db') == [7, 8]


@case
def a_replica_keeps_a_link_until_its_copy_fits(lab):
    lab.small_disk('b'), create('a/x.db', 1, megabytes=8), shutil.copy('a/x.db', 'a/y.db'), lab.cluster(), shows('b/x.db', 1), shows('b/y.db', 1)
    lab.stop('b'), link_over('b/x.db', 'b/y.db'), subprocess.run(['fallocate', '-l', str(shutil.disk_usage('b').free - (4 << 20)), 'b/filler'])
    lab.start('b'), reports(lab, 'b', 'make room')
    assert values('b/y.db') == [1]
    os.remove('b/filler'), eventually(lambda: os.stat('b/y.db').st_nlink == 1)


@case
def a_restore_and_a_rename_at_once_leave_the_replicas_a_copy(lab):
    create('a/x.db', 1), shutil.copy('a/x.db', 'backup'), lab.cluster(), insert(db := lab.waiting('a/x.db', 'applied:1'), 2), db.close()
    eventually(lambda: not any(path.endswith('/x.db') for path in lab.open_files('a'))), lab.streams('a')
    subprocess.run('cp backup a/x.db && mv a/x.db a/z.db', shell=True), shows('b/z.db', 1)
    assert [1, 2] in removed('b')


@case
def a_replica_goes_on_when_its_own_inner_group_has_left_the_patterns(lab):
    create('a/x.db'), lab.cluster(), os.mkdir('b/sub', 0o700), create('b/sub/t.db', 7), lab.must('init', 'b/sub'), lab.stop('a')
    os.mkdir('a/sub', 0o700), create('a/sub/t.db', 1), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'sub/*.db'), lab.start('a')
    eventually(lambda: 'is another group' in lab.problems('b')), lab.stop('a'), lab.must('init', 'a', '--drop', '--pattern', '*.db')
    lab.start('a'), eventually(lambda: not lab.problems('b')), lab.streams('a')
    assert values('b/sub/t.db') == [7]


@case
def a_database_whose_name_ends_like_a_journal_is_named(lab):
    create('a/x'), create('a/daily-journal'), lab.must('init', 'a', '--pattern', '*'), lab.start('a')
    assert 'not replicated: daily-journal' in str(lab.tanist('doctor', 'a'))
    assert '--pattern' not in str(lab.tanist('status', 'a/daily-journal'))


@case
def a_switchover_names_an_emptied_database_that_it_brings_back(lab):
    create('a/x.db', 1), create('a/y.db'), lab.cluster(), os.truncate('a/x.db', 0), eventually(lambda: lab.databases('a')['problems'])
    assert 'x.db' in lab.must('switchover', 'a')['warning']


@case
def a_rename_after_a_discarded_rename_leaves_the_other_database_alone(lab):
    create('a/x.db', 1), create('a/next.db', 2), lab.cluster(), lab.kill('b')
    os.rename('a/next.db', 'a/x.db'), lab.must('backup', 'a', 'packed'), lab.kill('a')
    lab.start('b'), lab.fail_over(), lab.start('a'), shows('a/x.db', 1), shows('a/next.db', 2), lab.streams('b')
    lab.must('switchover', 'b', '--to', lab.endpoint('a')), lab.streams('a')
    os.rename('a/x.db', 'a/old.db'), shows('b/old.db', 1)
    assert 'name=old.db from=x.db' in open('a.log').read()
