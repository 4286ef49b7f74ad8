"""Groups that are set up inside others, or a second time."""
import re
import shutil

from groups import *


@case
def no_group_is_set_up_within_the_patterns_of_another(lab):
    os.makedirs('a/s/t'), os.makedirs('a/free')
    lab.must('init', 'a', '--pattern', 's/t/*.db')
    for inner in 'a/s', 'a/s/t':
        assert 'in the patterns of a group' in str(lab.tanist('init', inner))
        assert 'in the patterns of a group' in lab.refusal('--db', inner + '/', '--listen', lab.endpoint('b'))
    lab.must('init', 'a/free')
    assert 'is another group' in str(lab.tanist('init', 'a', '--pattern', 's/t/*.db', '--pattern', 'free/*.db'))


@case
def a_group_that_is_moved_into_the_patterns_of_another_is_reported(lab):
    os.mkdir('inner')
    create('inner/x.db')
    lab.must('init', 'inner')
    os.mkdir('a/s')
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    shutil.rmtree('a/s'), os.rename('inner', 'a/s')
    eventually(lambda: 'is another group' in lab.must('status', 'a')['problem'])
    assert not os.path.exists('b/s/x.db')


@case
def an_inner_directory_without_a_node_takes_no_commit_from_its_group(lab):
    os.makedirs('a/s/.group-tanist', 0o700)
    create('a/s/x.db')
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster(ack='durable:1', ack_timeout='100ms')
    lab.kill('b')
    assert failure(lab.connect('a/s/x.db'), 'INSERT INTO t VALUES(1)') == UNCONFIRMED


@case
def a_pattern_may_name_a_directory_that_comes_later(lab):
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    os.mkdir('a/s')
    create('a/s/x.db', 1)
    shows('b/s/x.db', 1)


@case
def a_second_init_prints_the_patterns_that_apply(lab):
    create('a/y.db', 1)
    lab.must('init', 'a', '--pattern', 'x.db')
    shutil.rmtree('a/.group-tanist')
    assert 'files      x.db' in subprocess.check_output([lab.build + '/tanist', 'init', 'a'], text=True)
    shutil.rmtree('a/.group-tanist')
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', '*.sqlite', '--pattern', '*.sqlite3')
    lab.cluster()
    shows('b/y.db', 1)


def restore_as_new_cluster(lab):
    create('a/x.db', 1)
    lab.cluster()
    lab.kill('a')
    lab.start('a', '--archive', 'archive')
    eventually(lambda: 'error' not in lab.tanist('restore', 'archive', 'restored'))
    lab.kill('a')
    shutil.rmtree('a'), os.rename('restored', 'a')
    lab.must('init', 'a')
    run('a/x.db', 'INSERT INTO t VALUES(2)')


@case
def a_restored_group_continues_its_archive(lab):
    restore_as_new_cluster(lab)
    lab.start('a', '--archive', 'archive')
    outs = (f'{number}.db' for number in itertools.count())
    eventually(lambda: lab.tanist('restore', 'archive', out := next(outs), '--database', 'x.db') and
               values(out) == [1, 2])


@case
def a_replica_of_the_former_cluster_says_how_it_joins_the_new_one(lab):
    restore_as_new_cluster(lab)
    lab.add('a', 'b')
    lab.start('a')
    eventually(lambda: f'remove {lab.folder}/b/.group-tanist' in str(lab.must('status', 'a')))
    lab.kill('b')
    shutil.rmtree('b/.group-tanist')
    lab.start('b')
    shows('b/x.db', 1, 2)


@case
def a_directory_that_is_mounted_without_its_group_takes_no_commit(lab):
    os.makedirs('a/s/t')
    create('a/s/t/x.db'), create('a/s/t/x.cache')
    lab.must('init', 'a', '--pattern', 's/t/*.db')
    lab.mount('inner', '--bind', 'a/s/t'), lab.mount('outer', '--bind', 'a/s'), lab.mount('whole', '--bind', 'a')
    for path in 'inner/x.db', 'inner/new.db', 'outer/t/x.db':
        assert 'apart from its group' in why_not_opened(lab, path)
    for target in 'inner/x.db', 'inner':
        assert 'apart from its group' in str(lab.tanist('init', target))
    assert why_not_opened(lab, 'inner/x.cache') is None and why_not_opened(lab, 'whole/s/t/x.db') is None


@case
def a_directory_that_came_later_is_known_without_its_group_on_every_node(lab):
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    os.mkdir('a/s')
    create('a/s/x.db', 1)
    shows('b/s/x.db', 1)
    for node in 'ab':
        lab.mount('of_' + node, '--bind', node + '/s')
        assert 'apart from its group' in why_not_opened(lab, f'of_{node}/x.db')


@case
def a_directory_that_is_mounted_into_a_group_takes_no_commit_by_its_own_name(lab):
    os.mkdir('disk'), create('disk/x.db')
    lab.mount('a/s', '--bind', 'disk')
    lab.must('init', 'a', '--pattern', 's/*.db')
    assert 'apart from its group' in why_not_opened(lab, 'disk/x.db')
    assert why_not_opened(lab, 'a/s/x.db') is None


@case
def a_directory_that_is_a_copy_or_has_no_group_any_more_takes_commits(lab):
    for name in 'kept', 'dropped':
        os.makedirs('a/' + name), create(f'a/{name}/x.db')
    lab.must('init', 'a', '--pattern', 'kept/*.db', '--pattern', 'dropped/*.db')
    lab.must('init', 'a', '--drop', '--pattern', 'kept/*.db')
    shutil.copytree('a/kept', 'copied'), os.rename('a/dropped', 'dropped'), shutil.rmtree('a/.group-tanist')
    assert [why_not_opened(lab, one + '/x.db') for one in ('copied', 'dropped', 'a/kept')] == [None] * 3


@case
def a_directory_that_is_not_accepted_yet_is_known_without_its_group(lab):
    os.mkdir('a/s'), create('a/s/x.db')
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    os.rename('a/s', 'former'), shutil.copytree('former', 'copy'), os.rename('copy', 'a/s')
    lab.mount('inner', '--bind', 'a/s')
    eventually(lambda: 'apart from its group' in (why_not_opened(lab, 'inner/x.db') or ''))


@case
def a_backup_names_a_database_whose_directory_is_not_mounted(lab):
    os.mkdir('a/s'), create('a/s/x.db', 1)
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster(), lab.kill('a')
    run('a/s/x.db', 'INSERT INTO t VALUES(2)')
    os.rename('a/s', 'unmounted'), os.mkdir('a/s'), lab.start('a')
    done = subprocess.run([lab.build + '/tanist', 'backup', 'a', 'copy'], capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 3 and 's/x.db' in done.stderr, done


@case
def a_daemon_takes_no_empty_option_for_an_absent_one(lab):
    lab.must('init', 'a')
    for option in '--archive', '--failover', '--on-promote', '--config':
        assert 'the value is empty' in lab.refusal('--db', 'a/', option, '')


@case
def an_older_configuration_takes_no_pattern_from_the_group(lab):
    os.mkdir('a/eu'), os.mkdir('a/us'), create('a/eu/x.db', 1)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db', '--pattern', 'us/*.db')
    lab.cluster(), lab.must('switchover', 'a', '--to', 'b'), lab.streams('b'), lab.kill('b')
    pathlib.Path('b.toml').write_text('[[directory]]\npath = "b"\n')
    lab.serve('b', '--config', 'b.toml')
    os.makedirs('b/us', exist_ok=True), create('b/us/y.db', 2)
    shows('a/us/y.db', 2), shows('a/eu/x.db', 1)
    assert 'keeps the pattern eu/*.db' in lab.must('status', 'b')['notice']


@case
def a_name_in_the_patterns_takes_no_commit_for_a_file_elsewhere(lab):
    os.mkdir('big'), create('big/x.db', 1), create('a/y.db', 1)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db')
    os.symlink('../big/x.db', 'a/x.db'), os.symlink('../big', 'a/eu'), os.symlink('a', 'alias')
    os.symlink('../big/absent.db', 'a/new.db'), os.symlink('a/x.db', 'outer.db')
    for name in 'a/x.db', './a/eu/x.db', 'alias/x.db', lab.folder + '/a/x.db', 'a/new.db', 'outer.db':
        assert 'leads by a link' in why_not_opened(lab, name)
    os.symlink('y.db', 'a/inner.db')
    assert [why_not_opened(lab, name) for name in ('big/x.db', 'a/inner.db', 'alias/y.db')] == [None] * 3


@case
def init_and_doctor_name_only_the_databases_that_nothing_replicates(lab):
    os.mkdir('a/eu'), os.mkdir('a/inner', 0o700), os.mkfifo('a/fifo'), os.symlink('x.db', 'a/link'), pathlib.Path('a/text').write_text('x' * 4096)
    for name in 'x.db', 'app.sqlite3', 'eu/y.db', 'own.data', 'inner/z.db':
        create('a/' + name)
    lab.must('init', 'a/own.data'), lab.must('init', 'a/inner')
    for said in lab.must('init', 'a', '--pattern', '*.db'), lab.tanist('doctor', 'a'):
        assert re.findall(r'are not replicated: ([\w./, ]+)', str(said)) == ['app.sqlite3, eu/y.db'], said


@case
def doctor_names_a_pattern_that_matches_no_file(lab):
    create('a/users.db', 1), create('a/main.db', 1)
    lab.must('init', 'a', '--pattern', 'main.db', '--pattern', 'user.db', '--pattern', '*.sqlite')
    assert re.findall(r'pattern (\S+) matches no file', str(lab.tanist('doctor', 'a'))) == ['user.db']


@case
def a_stop_archives_the_commits_that_came_just_before_it(lab):
    create('a/x.db', 1)
    lab.cluster('a', archive=lab.folder + '/archive')
    lab.wait_archived('a')
    create('a/y.db', 2, megabytes=30)
    lab.nodes['a'].terminate(), lab.nodes['a'].wait()
    lab.must('restore', 'archive', 'all')
    assert digests('all') == digests('a')


@case
def an_interrupted_restore_of_a_missing_group_goes_on(lab):
    [create(f'a/{name}.db', 1) for name in 'xyz']
    lab.cluster('a', archive=lab.folder + '/archive')
    lab.wait_archived('a'), lab.kill('a'), os.symlink('/b/y.db', 'STOPS')
    options = '--archive', 'archive', '--restore-if-missing', 'true'
    with lab.failing_disk(RENAMES_STOP='STOPS'):
        first = lab.spawn([lab.build + '/tanistd', '--db', 'b/', *options], 'first.log')
    os.waitpid(first.pid, os.WUNTRACED), first.kill(), first.wait()
    assert 'was interrupted' in str(lab.tanist('init', 'b'))
    lab.daemon('b', *options), become_equal('a', 'b')
    eventually(lambda: not is_read_only('b/z.db'))
    assert not lab.saved('b')


@case
def a_first_start_with_an_empty_archive_takes_only_the_configured_patterns(lab):
    os.mkdir('archive')
    pathlib.Path('a.toml').write_text(f'[group]\narchive = "{lab.folder}/archive"\nrestore_if_missing = true\n'
                                      '[[database]]\npath = "a/main.db"\n')
    daemon = lab.spawn([lab.build + '/tanistd', '--config', 'a.toml'], 'a.log', stdout=subprocess.PIPE)
    assert 'ready' in daemon.stdout.readline()
    assert open('a/.group-tanist/patterns').read() == 'main.db\n'


@case
def doctor_misses_no_database_on_a_witness(lab):
    lab.start('w'), lab.serve('v', '--db', 'v.db', '--witness')
    assert lab.must('doctor', 'w')['fail'] == lab.must('doctor', 'v.db')['fail'] == 0


@case
def each_new_machine_restores_the_last_one_whatever_their_clocks_say(lab):
    os.mkdir('archive')
    for machine, seconds in enumerate([0, -7200, 365 * 86400, 0, 0]):
        shutil.rmtree('a'), os.mkdir('a')
        with lab.wrong_clock(seconds):
            daemon = lab.daemon('a/', '--archive', lab.folder + '/archive', '--archive-every', '20ms',
                                '--restore-if-missing', 'true')
        run('a/x.db', f'CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES({machine})')
        lab.wait_archived('a'), daemon.terminate(), daemon.wait()
    assert values('a/x.db') == [0, 1, 2, 3, 4]


def cluster_with_two_directories(lab):
    os.mkdir('a/eu'), create('a/x.db', 1), create('a/eu/y.db', 1)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.cluster(), shows('b/eu/y.db', 1)


def configure(*directories):
    pathlib.Path('a.toml').write_text('[group]\npath = "a"\n' + ''.join(f'[[directory]]\npath = "{one}"\n' for one in directories))
    return '--config', 'a.toml'


@case
def a_group_that_has_lost_its_pack_keeps_its_patterns(lab):
    cluster_with_two_directories(lab), lab.stop('a'), os.remove('a/.group'), lab.refusal(*configure('a'))
    assert '--drop' in str(lab.tanist('init', 'a', '--pattern', '*.db'))
    lab.must('init', 'a'), lab.start('a'), run('a/eu/y.db', 'INSERT INTO t VALUES(2)'), shows('b/eu/y.db', 1, 2)


def keeps_files_of_late_init(lab, take_over, *cluster):
    os.mkdir('a/eu'), create('a/x.db'), create('a/eu/y.db', 1), lab.cluster(*cluster), create(take_over() + '/new.db', 2)
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('a')
    eventually(lambda: 'the group lacks eu/*.db' in lab.must('status', 'a')['notice']), shows('a/new.db', 2)
    assert values('a/eu/y.db') == [1] and not is_read_only('a/eu/y.db')


@case
def a_superseded_primary_keeps_the_files_of_a_pattern_from_init(lab):
    keeps_files_of_late_init(lab, lambda: lab.fail_over() or 'b')


@case
def a_former_leader_keeps_the_files_of_a_pattern_from_init(lab):
    def elect_another():
        eventually(lambda: all((lab.must('status', node)['failover'] or {}).get('eligible') for node in 'bc')), lab.kill('a')
        return lab.leader()
    keeps_files_of_late_init(lab, elect_another, 'abc', *AUTOMATIC)


@case
def a_replica_names_a_configured_pattern_until_the_primary_has_it(lab):
    create('a/x.db'), lab.cluster(), lab.stop('b'), os.mkdir('a/eu')
    for node in 'ab':
        pathlib.Path(node + '.toml').write_text(f'[group]\npath="{node}"\n[[directory]]\npath="{node}/eu"\n')
    lab.serve('b', '--config', 'b.toml'), eventually(lambda: 'the group lacks eu/*.db' in lab.must('status', 'b')['notice'])
    lab.kill('a'), lab.serve('a', '--config', 'a.toml'), eventually(lambda: not lab.must('status', 'b')['notice'])


@case
def a_superseded_primary_keeps_the_files_of_a_pattern_that_came_too_late(lab):
    os.mkdir('a/eu'), create('a/x.db'), create('a/eu/y.db', 1), lab.cluster(), lab.stop('a'), lab.fail_over()
    lab.serve('a', *configure('a', 'a/eu')), insert(lab.waiting('b/x.db', 'applied:1'), 1)
    assert values('a/eu/y.db') == [1] and not is_read_only('a/eu/y.db')


@case
def a_database_that_leaves_a_fenced_group_takes_writes(lab):
    cluster_with_two_directories(lab), lab.must('fence', 'a'), lab.stop('a')
    lab.must('init', 'a', '--drop', '--pattern', '*.db'), lab.start('a'), lab.must('unfence', 'a')
    eventually(lambda: not is_read_only('a/eu/y.db'))


def copy_replica(lab):
    lab.stop('b'), subprocess.run('cp -a b copy'.split(), check=True)


@case
def init_makes_the_databases_of_a_copied_replica_writable(lab):
    cluster_with_two_directories(lab), copy_replica(lab), lab.must('init', 'copy')
    assert not is_read_only('copy/x.db') and not is_read_only('copy/eu/y.db')


@case
def init_drops_no_commit_that_only_the_pack_of_a_copied_replica_has(lab):
    create('a/x.db', 1), lab.cluster()
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 2), eventually(lambda: lab.databases('b')['pending']), copy_replica(lab)
    assert 'tanist backup' in str(lab.tanist('init', 'copy'))
    shutil.rmtree('copy/.group-tanist')
    assert 'tanist backup' in str(lab.tanist('init', 'copy'))
    lab.must('backup', 'copy', 'new'), os.remove('copy/.group'), lab.must('init', 'copy')
    assert (values('new/x.db'), values('copy/x.db')) == ([1, 2], [1])


@case
def a_copy_without_its_pack_keeps_its_patterns(lab):
    cluster_with_two_directories(lab), copy_replica(lab), os.remove('copy/.group'), lab.must('init', 'copy')
    assert not is_read_only('copy/eu/y.db')


def archive_and_stop(lab):
    create('a/x.db', 1), lab.cluster('a', archive=lab.folder + '/archive'), lab.wait_archived('a'), lab.stop('a')
    return '--archive', 'archive', '--restore-if-missing', 'true'


@case
def a_restored_replica_begins_a_new_cluster_with_its_databases(lab):
    lab.start('b', *archive_and_stop(lab)), lab.stop('b'), shutil.rmtree('b/.group-tanist'), lab.cluster('bc')
    shows('c/x.db', 1)


@case
def a_restore_of_a_missing_group_deletes_no_wal(lab):
    os.mkdir('b'), pathlib.Path('b/x.db-wal').write_text('commits')
    assert 'x.db-wal may have later' in lab.refusal('--db', 'b/', *archive_and_stop(lab))


@case
def a_restore_of_a_missing_group_is_durable_on_each_disk(lab):
    os.mkdir('a/s'), create('a/s/y.db', 2), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 's/*.db')
    os.mkdir('b', 0o700), lab.own_machine('b/s')
    lab.daemon('b/', *archive_and_stop(lab)).node = 'b/s'
    lab.cut_power('b/s')
    assert values('b/s/y.db') == [2]


@case
def a_configured_directory_may_pass_no_link_below_its_group(lab):
    os.makedirs('a/v1'), create('a/v1/x.db', 1), os.symlink('v1', 'a/current'), lab.must('init', 'a', '--pattern', 'v1/*.db')
    assert 'a/current passes a link' in lab.refusal(*configure('a/current'))
    os.symlink('a', 'site'), os.symlink('a/v1', 'data'), lab.serve('a', *configure('site/v1', 'data', 'a/./v1/'))


def problems_after_promotion(lab, pattern, configured):
    create('a/x.db', 1), lab.must('init', 'a', '--pattern', pattern), lab.cluster(), lab.stop('b')
    pathlib.Path('b.toml').write_text(f'[[directory]]\npath = "b"\npattern = "{configured}"\n')
    lab.serve('b', '--config', 'b.toml'), lab.streams('a'), lab.fail_over(), lab.start('a'), lab.streams('b')
    return lambda: lab.problems('b')


@case
def a_narrower_pattern_does_not_pass_for_the_configured_one(lab):
    problems = problems_after_promotion(lab, '[!_]*.db', '*.db')
    eventually(lambda: 'lacks the configured pattern *.db' in problems())


@case
def a_wider_pattern_passes_for_the_configured_one(lab):
    assert not problems_after_promotion(lab, '*.db', '[a-z]*.db')()


@case
def a_configuration_that_has_grown_beyond_its_group_names_that_group(lab):
    os.mkdir('a/eu'), create('a/eu/x.db', 1), lab.must('init', 'a/eu'), create('a/main.db', 1)
    for more in (), ('--replace',):
        assert 'a/eu is another group' in lab.refusal(*configure('a', 'a/eu'), '--listen', lab.endpoint('a'), *more)


@case
def a_file_in_a_missing_directory_gets_the_error_of_plain_sqlite(lab):
    assert why_not_opened(lab, 'missing/x.db') == 'unable to open database file'


@case
def a_configured_database_of_a_group_is_one_file(lab):
    for path in 'a', 'absent/', 'a/*.db', 'a/t[0-9].db':
        pathlib.Path('a.toml').write_text(f'[group]\nack = "async"\n[[database]]\npath = "{path}"\n')
        assert 'a.toml:4: in a group, [[database]] names one file' in lab.refusal('--config', 'a.toml', '--listen', lab.endpoint('a'))


@case
def a_replica_says_why_it_prints_no_invitation(lab):
    lab.start('b', '--curve', 'true')
    assert 'an invitation needs a tcp:// endpoint' in open('b.log').read()


@case
def doctor_warns_of_a_file_system_without_extended_attributes(lab):
    lab.mount('b', '-t', 'ramfs', 'ramfs'), [(create(node + '/x.db'), lab.must('init', node + '/x.db')) for node in 'ab']
    assert ['no extended attributes' in str(lab.tanist('doctor', node + '/x.db')) for node in 'ab'] == [False, True]
