"""Which of the histories in one archive a restore takes."""
import datetime
import re
import shutil

from archive_cases import commit, doctor_at_rest, fail_over, has_problem, restored, set_up, start
from groups import *


def filling(lab):
    return '--archive', lab.folder + '/archive', '--restore-if-missing', 'true'


def lose(lab, node):
    lab.stop(node), shutil.rmtree(node), os.mkdir(node)


def fill(lab, path):
    daemon = lab.daemon(path, *filling(lab))
    lab.wait_archived(path), daemon.terminate(), daemon.wait()


def open_in_environment(lab, path):
    """Returns the error."""
    return subprocess.run(['sqlite3', ':memory:', f'.load {lab.build}/tanist', '.open ' + path], capture_output=True, text=True,
                          env=dict(os.environ, TANIST_ARCHIVE=lab.folder + '/archive', TANIST_RESTORE_IF_MISSING='true',
                                   TANIST_DAEMON=lab.build + '/tanistd', TANIST_SHIP='thread')).stderr


def remarks(lab):
    return lab.must('restore', 'archive', '--dry-run')['remarks']


def archive_an_earlier_copy(lab):
    """Returns the folder of the original, whose daemon has stopped."""
    set_up(lab), (before := commit(lab, 'a', 1)), commit(lab, 'a', 2), lab.stop('a'), (folders := glob.glob('archive/*'))
    os.mkdir('c'), lab.must('restore', 'archive', 'c/x.db', '--to-position', before), lab.must('init', 'c/x.db')
    start(lab, 'c'), lab.wait_archived('c/x.db'), lab.stop('c')
    return folders[0]


@case
def lineage_fills_no_database_from_its_copy_at_another_path(lab):
    original = archive_an_earlier_copy(lab)
    shutil.rmtree('a'), os.mkdir('a')
    assert original in open_in_environment(lab, 'a/x.db') and original in lab.refusal('--db', 'a/x.db', *filling(lab))
    lab.must('restore', original, 'a/x.db'), fill(lab, 'a/x.db'), shutil.rmtree('a'), os.mkdir('a'), fill(lab, 'a/x.db')
    assert values('a/x.db') == [1, 2]


@case
def lineage_of_a_copy_is_named_by_restore_and_by_the_idle_original(lab):
    assert archive_an_earlier_copy(lab) in str(remarks(lab))
    start(lab, 'a', every='1h'), has_problem(lab, 'a', 'of another path')


@case
def lineage_without_an_origin_fills_no_other_file_of_a_program(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), (origins := glob.glob('archive/*/origin')), fill(lab, 'a/x.db')
    os.remove(*origins), shutil.rmtree('a'), os.mkdir('a')
    assert 'TANIST_ARCHIVE holds' in open_in_environment(lab, 'a/cache.db')
    assert open_in_environment(lab, 'a/x.db') == '' and values('a/x.db') == [1]


@case
def lineage_without_an_origin_gives_no_pack_for_a_database(lab):
    create('a/x.db', 1), lab.must('init', 'a'), fill(lab, 'a'), os.remove(*glob.glob('archive/*/origin'))
    assert 'of a group' in str(lab.tanist('restore', 'archive', 'out')) and not glob.glob('*out*')
    lab.must('restore', 'archive', 'out/')
    assert values('out/x.db') == [1]


@case
def lineage_has_no_history_as_its_own_parent(lab):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), subprocess.run('rm -f a/x.db a/x.db-wal a/x.db-shm', shell=True)
    fill(lab, 'a/x.db'), shutil.rmtree('archive'), start(lab, 'a'), commit(lab, 'a', 2)
    assert 'after its restore' not in doctor_at_rest(lab) and restored(lab) == [1, 2]


@case
def lineage_names_later_records_of_an_earlier_epoch(lab):
    set_up(lab, 'b'), lab.stop('b'), commit(lab, 'a', 1), fail_over(lab), commit(lab, 'b', 7), lose(lab, 'b')
    assert not remarks(lab)
    start(lab, 'a'), insert(lab.connect('a/x.db'), 2)
    eventually(lambda: any(restored(lab, *remark.split()[-2:]) == [1, 2] for remark in remarks(lab)))


@case
def lineage_fills_its_first_path_after_a_switchover_to_another(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), fill(lab, 'a/x.db')
    start(lab, 'b'), lab.add('a/x.db', 'b'), start(lab, 'a'), shows('b/x.db', 1), lab.must('switchover', 'a/x.db', '--to', 'b')
    commit(lab, 'b', 2), lose(lab, 'a'), lose(lab, 'b')
    assert not remarks(lab)
    fill(lab, 'a/x.db'), shows('a/x.db', 1, 2)


@case
def a_dry_run_fails_as_its_restore_does_if_the_last_log_file_is_empty(lab):
    set_up(lab), commit(lab, 'a', 1, 2), lab.stop('a'), os.truncate(max(glob.glob('archive/*/log/*')), 0)
    assert 'error' in lab.tanist('restore', 'archive', 'out') and 'error' in lab.tanist('restore', 'archive', '--dry-run')


@case
def lineage_takes_no_copy_for_an_original_without_an_origin(lab):
    os.remove((original := archive_an_earlier_copy(lab)) + '/origin'), shutil.rmtree('a'), os.mkdir('a')
    assert original in lab.refusal('--db', 'a/x.db', *filling(lab))


@case
def a_pack_without_its_origin_fills_no_single_database(lab):
    create('a/x.db', 1), lab.must('init', 'a'), lab.start('a', '--archive', lab.folder + '/archive'), lab.wait_archived('a')
    lose(lab, 'a'), os.remove(*glob.glob('archive/*/origin'))
    assert 'is of a group' in str(lab.tanist('restore', 'archive', 'a/x.db'))
    assert 'archive of a group' in lab.refusal('--db', 'a/x.db', *filling(lab)) and not os.path.exists('a/x.db')


@case
def a_database_without_its_origin_is_no_pack_for_a_similar_table(lab):
    create('a/x.db', 1), run('a/x.db', 'CREATE TABLE tanist_group_10(v /* CREATE TABLE tanist_group_1(patterns) */)')
    lab.must('init', 'a/x.db'), start(lab, 'a'), lab.wait_archived('a/x.db'), lose(lab, 'a'), os.remove(*glob.glob('archive/*/origin'))
    assert restored(lab) == [1]


def live_briefly(lab, *days):
    """On each of these days from now, a new machine restores the database and is lost. Returns their histories."""
    made = []
    for day in days:
        before = set(glob.glob('archive/*'))
        with lab.wrong_clock(day * 86400):
            fill(lab, 'a/x.db'), shutil.rmtree('a'), os.mkdir('a')
        made += set(glob.glob('archive/*')) - before
    return made


@case
def lineage_expires_after_a_restore_from_an_earlier_history(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), (old := live_briefly(lab, -43, -42, -41))
    lab.must('restore', old[0], 'a/x.db'), lab.must('init', 'a/x.db')
    with lab.wrong_clock(-40 * 86400):
        start(lab, 'a'), lab.wait_archived('a/x.db'), lab.stop('a')
    start(lab, 'a', '--keep', '1s'), eventually(lambda: not any(map(os.path.exists, old)))
    assert restored(lab) == [1]


@case
def lineage_expires_although_no_machine_lives_for_a_day(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), (made := live_briefly(lab, -50, -40, -20, -2))
    with lab.wrong_clock(365 * 86400):  # this clock must not count
        daemon = lab.daemon('a/x.db', *filling(lab))
    eventually(lambda: not os.path.exists(made[0])), daemon.terminate(), daemon.wait()
    assert all(map(os.path.exists, made[1:])) and restored(lab) == [1]


@case
def lineage_expires_by_no_clock_that_a_later_machine_contradicts(lab):
    create('a/x.db', 1), lab.must('init', 'a/x.db'), (made := live_briefly(lab, -6, -5, -4, 362, -2, -1))
    with lab.wrong_clock(365 * 86400):
        fill(lab, 'a/x.db'), (daemon := lab.daemon('a/x.db', *filling(lab)))
    run('a/x.db', 'INSERT INTO t VALUES(2)'), lab.wait_archived('a/x.db'), daemon.terminate(), daemon.wait()
    assert all(map(os.path.exists, made))


def refill(lab, node):
    lab.nodes[node] = lab.daemon(node + '/x.db', *filling(lab), '--archive-every', '20ms')


def lose_before_first_base(lab, *new):
    """A filled machine is lost, and so is its base. Returns the folder of its history."""
    (earlier := glob.glob('archive/*')), refill(lab, 'a'), lab.wait_archived('a/x.db'), new and commit(lab, 'a', *new), lose(lab, 'a')
    lost, = set(glob.glob('archive/*')) - set(earlier)
    shutil.rmtree(lost + '/base')
    return lost


@case
def a_fill_names_a_history_without_a_base_if_that_has_commits(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), lose_before_first_base(lab), (lost := lose_before_first_base(lab, 2))
    refill(lab, 'a'), has_problem(lab, 'a', lost), shutil.rmtree(lost), eventually(lambda: not lab.problems('a/x.db'))


@case
def a_former_primary_leaves_the_path_of_its_successor_in_the_origin(lab):
    set_up(lab, 'b'), lab.kill('a'), lab.fail_over(new='b/x.db'), commit(lab, 'b', 1), lab.stop('b'), (before := glob.glob('archive/*/log/**', recursive=True))
    start(lab, 'a'), insert(lab.connect('a/x.db'), 2), eventually(lambda: glob.glob('archive/*/log/**', recursive=True) != before)
    assert lab.must('restore', '--list', 'archive')['histories'][0]['database'].endswith('b/x.db')


@case
def a_copy_of_a_once_restored_database_names_the_newest_history_of_its_original(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), refill(lab, 'a'), commit(lab, 'a', 2), lab.stop('a')
    os.mkdir('c'), subprocess.run(['cp', '-a', 'a/x.db', 'c']), lab.must('init', 'c/x.db'), start(lab, 'c'), commit(lab, 'c', 99), lab.stop('c')
    lab.must('restore', remarks(lab)[0].split()[-1], 'out.db')
    assert values('out.db') == [1, 2]


@case
def the_second_life_of_a_copy_names_the_original(lab):
    original = archive_an_earlier_copy(lab)
    shutil.rmtree('c'), os.mkdir('c'), refill(lab, 'c'), commit(lab, 'c', 99), lab.stop('c')
    assert remarks(lab)[0].endswith(original)


@case
def the_advice_to_restore_a_group_by_hand_works(lab):
    create('a/x.db', 1), lab.cluster('ab', *filling(lab)[:2]), lab.wait_archived('a'), lab.stop('a'), lab.stop('b')
    [os.remove(path) for path in glob.glob('a/x.db*') + glob.glob('a/.group') + glob.glob('a/.group-[ws][ah][lm]')]
    commands = lab.refusal('--db', 'a/', *filling(lab)).split('move the directory away, and run: ')[1].splitlines()[0]
    os.rename('a', 'away'), subprocess.run(commands, shell=True, check=True, stdout=subprocess.DEVNULL, env={'PATH': lab.build})
    lab.start('a'), shows('a/x.db', 1)


@case
def a_restore_to_a_time_says_that_a_successor_which_had_just_synced_has_discarded_it(lab):
    set_up(lab, every='1h'), insert(db := lab.connect('a/x.db'), 1), start(lab, 'b'), lab.add('a/x.db', 'b'), become_equal('a', 'b')
    insert(db, 2), become_equal('a', 'b'), lab.stop('b'), insert(db, 3), insert(db, 4), db.close(), lab.stop('a')
    then = lab.must('restore', 'archive', '--dry-run')['time']
    start(lab, 'b'), lab.fail_over(new='b/x.db'), commit(lab, 'b', 5)
    assert 'discarded' in str(lab.must('restore', 'archive', '--dry-run', '--to-time', then)['remarks'])


def serve_filled(lab, *options):
    lab.nodes['a'] = lab.daemon('a/x.db', *filling(lab), '--archive-every', '20ms', *options)


def move_to_new_machine(lab, *options):
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), start(lab, 'a', *options), lab.wait_archived('a/x.db'), lab.stop('a')
    os.rename('a', 'old'), os.mkdir('a'), serve_filled(lab, *options), commit(lab, 'a', 2)


def remove_database():
    subprocess.run('rm -f a/x.db a/x.db-wal a/x.db-shm', shell=True)


def return_to_old_machine(lab):
    lab.stop('a'), os.rename('a', 'new'), os.rename('old', 'a')


@case
def an_old_machine_that_boots_after_its_history_expired_does_not_become_the_backup(lab):
    move_to_new_machine(lab, '--keep', '1s'), eventually(lambda: commit(lab, 'a', 3) and len(glob.glob('archive/*/base')) == 1)
    (successor,), _ = glob.glob('archive/*/base'), return_to_old_machine(lab)
    serve_filled(lab, '--keep', '1s'), has_problem(lab, 'a', 'former cluster')
    assert 'former cluster' in str(lab.tanist('restore', 'archive', 'out.db')) and os.listdir(successor)


@case
def an_old_machine_is_filled_only_as_a_new_node(lab):
    move_to_new_machine(lab), return_to_old_machine(lab), remove_database()
    assert 'x.db-tanist away' in lab.refusal('--db', 'a/x.db', *filling(lab))
    os.rename('a/x.db-tanist', 'away'), serve_filled(lab), commit(lab, 'a', 3)
    assert restored(lab) == [1, 2, 3]


@case
def a_node_that_loses_its_file_before_its_first_base_is_no_former_node(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), (earlier := set(glob.glob('archive/*')))
    serve_filled(lab), lab.wait_archived('a/x.db'), lab.stop('a'), remove_database()
    subprocess.run(['rm', '-r', (set(glob.glob('archive/*')) - earlier).pop() + '/base'])
    serve_filled(lab), shows('a/x.db', 1)


@case
def an_old_machine_whose_history_expired_can_be_filled_from_its_successor(lab):
    move_to_new_machine(lab, '--keep', '1s'), eventually(lambda: commit(lab, 'a', 3) and len(glob.glob('archive/*/base/*')) == 1)
    return_to_old_machine(lab), remove_database(), serve_filled(lab), commit(lab, 'a', 4)
    assert restored(lab)[-2:] == [3, 4] and not lab.problems('a/x.db')


@case
def an_ancestor_whose_base_has_expired_is_no_lost_start(lab):
    set_up(lab), commit(lab, 'a', 1), lose(lab, 'a'), (bases := glob.glob('archive/*/base'))
    serve_filled(lab), lab.wait_archived('a/x.db'), lab.stop('a'), shutil.rmtree(*bases), serve_filled(lab), commit(lab, 'a', 2)
    assert not lab.problems('a/x.db')


@case
def a_base_without_log_files_is_restored_by_its_position(lab):
    set_up(lab), lab.stop('a'), [shutil.rmtree(path) for path in glob.glob('archive/*/log')]
    advice = re.search(r'(--to-position) (\d+:\d+)', lab.tanist('restore', 'archive', 'out')['error']['message'])
    lab.must('restore', 'archive', 'out', *advice.groups())


@case
def a_restored_replica_that_begins_a_cluster_names_the_commits_after_its_restore(lab):
    set_up(lab), commit(lab, 'a', 1), os.mkdir('b'), lab.serve('b', '--db', 'b/x.db', *filling(lab)), commit(lab, 'a', 2)
    assert 'tanist init' in lab.tanist('promote', 'b/x.db', '--yes')['error']['message']
    lose(lab, 'a'), lab.stop('b'), shutil.rmtree('b/x.db-tanist'), os.rename('b', 'a'), lab.must('init', 'a/x.db')
    start(lab, 'a'), has_problem(lab, 'a', 'archived after its restore')


def lose_archived_group(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db')
    lab.serve('a', '--db', 'a/', *filling(lab)), lab.wait_archived('a'), lab.stop('a')
    subprocess.run('rm -r a/t a/.group a/.group-wal a/.group-shm', shell=True, capture_output=True)


@case
def a_filled_group_trusts_the_directories_that_it_has_made(lab):
    lose_archived_group(lab), lab.serve('a', '--db', 'a/', *filling(lab)), insert(db := lab.connect('a/t/x.db'), 2)
    db.execute('SELECT tanist_position()'), lab.wait_archived('a')
    assert restored(lab, '--database', 't/x.db') == [1, 2]


@case
def an_empty_file_does_not_keep_a_restored_replica_from_beginning_a_group(lab):
    lose_archived_group(lab), shutil.rmtree('a'), os.mkdir('a'), lab.serve('a', '--db', 'a/', *filling(lab)), lab.stop('a')
    os.makedirs('a/t', exist_ok=True), pathlib.Path('a/t/x.db').touch(), shutil.rmtree('a/.group-tanist'), lab.must('init', 'a')
    assert values('a/t/x.db') == [1]


@case
def a_position_that_is_not_archived_yet_gives_no_state_of_an_earlier_history(lab):
    set_up(lab), commit(lab, 'a', *range(8)), lose(lab, 'a'), lab.daemon('a/x.db', *filling(lab)), lab.wait_archived('a/x.db')
    insert(db := lab.connect('a/x.db'), 8), insert(db, 9)
    position, = db.execute('SELECT tanist_position()').fetchone()
    assert 'right one' in lab.tanist('restore', 'archive', 'out.db', '--to-position', position)['error']['message']


def begin_before_a_mistake(lab):
    set_up(lab), (good := commit(lab, 'a', 1)), commit(lab, 'a', 666), lose(lab, 'a')
    lab.must('restore', 'archive', 'a/x.db', '--to-position', good), lab.must('init', 'a/x.db')


def time_of_a_commit(lab, value, path='a/x.db'):
    insert(db := lab.connect(path), value), db.execute('SELECT tanist_position()')
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(milliseconds=1)).isoformat()


@case
def a_time_before_a_history_reached_the_store_gives_that_history(lab):
    begin_before_a_mistake(lab), os.rename('archive', 'away'), open('archive', 'w').close(), start(lab, 'a')
    then = time_of_a_commit(lab, 2)
    os.remove('archive'), os.rename('away', 'archive'), lab.wait_archived('a/x.db')
    assert restored(lab, '--to-time', then) == [1, 2]


@case
def a_time_between_two_histories_names_the_later_one(lab):
    begin_before_a_mistake(lab), lab.serve('a', '--db', 'a/x.db'), (then := time_of_a_commit(lab, 2))
    lab.stop('a'), run('a/x.db', 'INSERT INTO t VALUES(3)'), start(lab, 'a'), lab.wait_archived('a/x.db')
    assert 'That history has ended' in str(lab.must('restore', 'archive', '--dry-run', '--to-time', then)['remarks'])


@case
def a_base_of_a_replica_blames_no_clock(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), start(lab, 'b', '--base-every', '1s'), lab.add('a/x.db', 'b')
    start(lab, 'a', '--base-every', '1s'), lab.wait_archived('a/x.db'), (times := [])
    while len(lab.must('restore', '--list', 'archive')['histories'][0]['bases']) < 2:
        times.append(time_of_a_commit(lab, 1)), lab.wait_archived('a/x.db')
    assert not any('clock' in str(lab.must('restore', 'archive', '--dry-run', '--to-time', then)['remarks']) for then in times[::4])


def let_an_expired_history_return(lab, unarchived=''):
    """Its machine runs once more, without a boot. Returns a time at which the successor had 1 and 2."""
    set_up(lab), commit(lab, 'a', 1), lab.stop('a'), (first := glob.glob('archive/*')[0])
    if unarchived:
        os.rename('archive', 'away'), open('archive', 'w').close(), start(lab, 'a'), time_of_a_commit(lab, unarchived), lab.stop('a')
        os.remove('archive'), os.rename('away', 'archive')
    os.rename('a', 'old'), os.mkdir('a'), serve_filled(lab), (then := time_of_a_commit(lab, 2)), lab.stop('a')
    shutil.rmtree(first), os.rename('a', 'new'), os.rename('old', 'a')
    start(lab, 'a'), eventually(lambda: glob.glob(first + '/base/*')), lab.stop('a')
    return then


@case
def an_expired_history_that_is_written_again_hides_no_time_of_its_successor(lab):
    assert restored(lab, '--to-time', let_an_expired_history_return(lab)) == [1, 2]


@case
def an_expired_history_that_grows_is_no_successor_of_its_child(lab):
    assert restored(lab, '--to-time', let_an_expired_history_return(lab, 99)) == [1, 2]


@case
def the_refusal_of_a_position_names_no_two_of_three_histories(lab):
    set_up(lab), commit(lab, 'a', 1, 2), lose(lab, 'a'), serve_filled(lab), (position := commit(lab, 'a', 3))
    lose(lab, 'a'), serve_filled(lab), commit(lab, 'a', 4, 5)
    assert '3 clusters' in lab.tanist('restore', 'archive', 'out.db', '--to-position', position)['error']['message']


@case
def the_refusal_of_a_returned_machine_names_its_ancestors(lab):
    set_up(lab), lose(lab, 'a'), serve_filled(lab), commit(lab, 'a', 1), lab.stop('a'), os.rename('a', 'old'), os.mkdir('a')
    serve_filled(lab), commit(lab, 'a', 2), lose(lab, 'a'), os.rename('old', 'a'), start(lab, 'a'), commit(lab, 'a', 3)
    assert 'all older ones' in lab.tanist('restore', 'archive', 'out.db')['error']['message']


@case
def a_time_before_a_drill_reached_the_archive_gives_the_original(lab):
    set_up(lab), (first := commit(lab, 'a', 1)), commit(lab, 'a', 2), os.mkdir('c')
    lab.must('restore', 'archive', 'c/x.db', '--to-position', first), lab.must('init', 'c/x.db'), lab.serve('c', '--db', 'c/x.db')
    (then := time_of_a_commit(lab, 77, 'c/x.db')), lab.stop('c'), start(lab, 'c'), lab.wait_archived('c/x.db')
    assert restored(lab, '--to-time', then) == [1, 2]
