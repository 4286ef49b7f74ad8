"""An interrupted copy has left one file of a node empty, cut, older or missing."""
import shutil

from failed_check_cases import lose_commit
from groups import *
from sync_cases import A, B

PATTERNS = pathlib.Path('a/.group-tanist/patterns')
DAMAGES = '', '*.sqlite\n*.d', '\0' * 20


def two_kinds(lab):
    create(A, 1), create('a/y.sqlite'), lab.must('init', 'a', '--pattern', '*.sqlite', '--pattern', '*.db'), lab.cluster()
    return PATTERNS.read_text()


@case
def damaged_patterns_open_no_gate(lab):
    two_kinds(lab), lab.set('a', ack='durable:1', ack_timeout='100ms'), lab.kill('a', 'b')
    for damage in DAMAGES:
        pathlib.Path('b/.group-tanist/patterns').write_text(damage)
        assert why_not_opened(lab, B) and values(B) == [1]


@case
def a_running_daemon_mends_its_patterns(lab):
    whole = two_kinds(lab)
    for node, damage in itertools.product('ab', [*DAMAGES, '*.sqlite\n']):
        (file := pathlib.Path(node + '/.group-tanist/patterns')).write_text(damage), eventually(lambda: file.read_text() == whole)


@case
def cut_patterns_delete_no_database_from_a_replica(lab):
    two_kinds(lab)
    for damage in *DAMAGES, '*.sqlite\n':
        lab.stop('a'), PATTERNS.write_text(damage), lab.start('a'), lab.streams('a')
        assert values(B) == [1] and not removed('b')


@case
def a_dropped_pattern_stays_dropped(lab):
    two_kinds(lab), lab.stop('a'), lab.must('init', 'a', '--drop', '--pattern', '*.sqlite'), lab.must('init', 'a'), lab.start('a')
    eventually(lambda: not os.path.exists(B)), lab.stop('a'), lab.must('init', 'a', '--pattern', '*.db', '--pattern', '*.sqlite')
    lab.start('a'), shows(B, 1)


@case
def an_emptied_list_of_late_files_takes_no_confirmed_commit(lab):
    create(A, 1), lab.cluster(ack='durable:1')
    with lab.write_lock(B):
        insert(lab.connect(A), 2), lab.fail_over(), eventually(lambda: not os.path.exists('b/.group-tanist/follows')), lab.kill('b')
    os.truncate('b/.group-tanist/behind', 0)
    assert 'behind is damaged' in lab.refusal('--db', 'b')


@case
def a_running_replica_makes_its_lost_follows_anew(lab):
    create(A, 1), lab.cluster(), os.remove('b/.group-tanist/follows'), eventually(lambda: os.path.exists('b/.group-tanist/follows'))
    lab.fail_over()


@case
def a_rule_that_is_cut_in_its_comment_admits_no_commit(lab):
    create(A, 1), lab.must('init', A), pathlib.Path(A + '-tanist/rule').write_text('# Written by Tanist')
    assert why_not_opened(lab, A)


@case
def the_status_names_an_empty_settings_file(lab):
    create(A), lab.must('init', A), os.truncate(A + '-tanist/tanist.toml', 0)
    assert 'tanist.toml is empty' in lab.must('status', A)['notice']


@case
def a_pattern_that_has_come_back_is_no_longer_dropped(lab):
    two_kinds(lab), lab.kill('a'), lab.must('init', 'a', '--drop', '--pattern', '*.sqlite'), lab.fail_over(), lab.start('a'), lab.streams('b')
    lab.fail_over('b', 'a'), lab.start('b'), lab.streams('a'), lab.stop('a'), PATTERNS.write_text('*.sqlite\n'), lab.start('a'), lab.streams('a')
    assert values(B) == [1] and '*.db' in PATTERNS.read_text()


@case
def an_emptied_list_that_is_not_needed_stops_no_node(lab):
    create(A, 1), lab.cluster(), lab.stop('a'), lab.stop('b'), open('b/.group-tanist/differing', 'w'), open('a/.group-tanist/directories', 'w')
    lab.start('b'), lab.start('a'), insert(lab.connect(A), 2), shows(B, 1, 2)


def remedy_makes_new_pack(lab, cause):
    assert cause in (said := lab.refusal('--db', 'a')) and 'run tanist init' in said
    [os.remove(path) for path in glob.glob('a/.group-[ws]*')], os.rename('a/.group', 'away'), lab.must('init', 'a'), lab.start('a')
    insert(lab.waiting(A, 'applied:1'), 3), become_equal('a', 'b')


def restore_pack(lab, end):
    create(A, 1), lab.cluster(ack='durable:1'), lab.stop('a'), shutil.copy('a/.group', 'old'), lab.start('a'), create('a/y.db', megabytes=1)
    lab.streams('a'), lab.stop('a'), lab.start('a'), insert(lab.connect(A), 2), end('a'), shutil.copyfile('old', 'a/.group')


@case
def an_older_pack_takes_no_commit_from_a_replica(lab):
    restore_pack(lab, lab.stop), remedy_makes_new_pack(lab, 'older than its log')


@case
def an_older_pack_is_not_joined_with_the_wal_of_a_killed_daemon(lab):
    restore_pack(lab, lab.kill), remedy_makes_new_pack(lab, 'older than its log')


@case
def an_emptied_pack_names_its_remedy(lab):
    create(A, 1), lab.cluster(), lab.stop('a'), os.truncate('a/.group', 0), remedy_makes_new_pack(lab, 'is empty')


@case
def a_touched_pack_goes_on(lab):
    create(A, 1), lab.cluster(), insert(lab.waiting(A), 2), lab.stop('a'), os.utime('a/.group'), lab.start('a'), insert(lab.connect(A), 3)
    shows(B, 1, 2, 3)


@case
def a_zeroed_block_of_the_pack_is_reported_and_has_a_remedy(lab):
    create(A, 1, megabytes=1), lab.cluster(), lab.stop('a'), (pack := open('a/.group', 'r+b', 0))
    with stock(A) as db:
        at = pack.read().index(db.execute('SELECT * FROM ballast').fetchone()[0][100000:100032])
    pack.seek(at), pack.write(bytes(32)), lab.start('a'), eventually(lambda: 'differed from the pack' in lab.problems('a'))
    os.utime(A), lab.start('c'), lab.add('a', 'c'), become_equal('a', 'b', 'c')


@case
def a_held_replica_that_lost_its_oldest_records_keeps_its_state(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), lab.set('b', log_segment_bytes='64KiB'), lab.start('b'), lab.must('hold', 'b'), (db := lab.waiting(A))
    [db.execute('INSERT INTO ballast VALUES(randomblob(40000))') for _ in range(6)], lab.stop('b')
    [os.remove(path) for path in sorted(glob.glob('b/.group-tanist/log/0*'))[:2]]
    assert 'lost its oldest records' in lab.refusal('--db', 'b', '--listen', lab.endpoint('b'))
    os.rename('b/.group-tanist/log', 'away'), lab.start('b'), lab.must('hold', 'b', '--release'), become_equal('a', 'b')


@case
def an_emptied_mark_keeps_its_directory_closed(lab):
    os.mkdir('a/t'), create('a/t/x.db'), lab.must('init', 'a', '--pattern', 't/*.db'), os.rename('a/t', 'apart'), os.truncate('apart/.group-part', 0)
    assert 'group-part is damaged' in why_not_opened(lab, 'apart/x.db')


@case
def emptied_facts_do_not_say_that_nothing_diverged(lab):
    os.truncate(f'{A}-tanist/diverged/{lose_commit(lab)}/facts', 0)
    assert 'may have commits' in str(lab.tanist('diverged', 'list', A))


def promote_with_late_files(lab, nodes='ab'):
    create(A, 1), create('a/y.db', 1), lab.cluster(nodes, ack=f'durable:{len(nodes) - 1}'), shows(B, 1), shows('b/y.db', 1)
    with lab.write_lock(B, 'b/y.db'):
        insert(lab.connect(A), 2), insert(lab.connect('a/y.db'), 2), lab.fail_over()
        eventually(lambda: not os.path.exists('b/.group-tanist/follows')), lab.kill('b')
    return pathlib.Path('b/.group-tanist/behind')


@case
def a_removed_list_of_late_files_takes_no_confirmed_commit(lab):
    promote_with_late_files(lab).unlink(), lab.start('b'), shows(B, 1, 2), shows('b/y.db', 1, 2)


@case
def a_shortened_list_of_late_files_takes_no_confirmed_commit(lab):
    promote_with_late_files(lab).write_text('x.db\n'), lab.start('b'), shows(B, 1, 2), shows('b/y.db', 1, 2)


@case
def a_late_file_that_has_caught_up_keeps_its_own_commits_after_a_kill(lab):
    behind = promote_with_late_files(lab)
    lab.start('b'), eventually(lambda: not behind.exists()), lab.streams('b', 0), lab.kill('b')
    run(B, 'INSERT INTO t VALUES(3)'), lab.start('b'), lab.streams('b', 0)
    assert values(B) == [1, 2, 3] and not lab.saved('b') and 'replaced' not in open('b.log').read()


def with_older_mount_point(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), shutil.copytree('a/t', 'point'), run('a/t/x.db', 'INSERT INTO t VALUES(2)')
    lab.must('init', 'a', '--pattern', 't/*.db')


def unmount_and_start(lab):
    os.rename('a/t', 'disk'), os.rename('point', 'a/t'), lab.start('a'), eventually(lambda: 'may not be mounted' in lab.problems('a'))


@case
def a_lost_list_of_directories_ships_no_older_database(lab):
    with_older_mount_point(lab), lab.cluster(), lab.stop('a'), os.remove('a/.group-tanist/directories'), unmount_and_start(lab)
    assert values('b/t/x.db') == [1, 2]


@case
def the_first_daemon_notices_a_disk_that_was_unmounted_since_init(lab):
    with_older_mount_point(lab), unmount_and_start(lab)


@case
def a_database_may_be_replaced_between_init_and_the_first_daemon(lab):
    with_older_mount_point(lab), os.rename('point/x.db', 'a/t/x.db'), lab.cluster(), shows('b/t/x.db', 1)


@case
def a_rule_that_lacks_whole_lines_is_not_believed(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='durable:1', TANIST_ACK_TIMEOUT='9s'):
        create(A), lab.must('init', A), lab.serve('a', '--db', A, '--archive', 'archive', '--keep', '365d'), lab.stop('a')
    for rule in pathlib.Path(A + '-tanist/rule'), pathlib.Path(A + '-tanist/archive-rule'):
        lines = rule.read_text().splitlines(True)
        for count in range(2, len(lines)):
            rule.write_text(''.join(lines[:count]))
            assert 'rule is damaged' in why_not_opened(lab, A)
        rule.write_text(''.join(lines))


@case
def a_kill_within_a_catch_up_takes_no_later_commit(lab):
    behind, _ = promote_with_late_files(lab), os.symlink('-tanist/behind', 'stop')
    with lab.failing_disk(RENAMES_STOP='stop'):  # one file has caught up, and has left the list
        daemon = lab.spawn([lab.build + '/tanistd', '--listen', lab.endpoint('b'), '--db', 'b/'], 'b.log')
    eventually(lambda: os.path.exists('stop.seen')), daemon.kill(), daemon.wait()
    first, late = ('b/y.db', B) if 'x.db' in behind.read_text() else (B, 'b/y.db')
    lab.program(first, "PRAGMA tanist_ack='async'; INSERT INTO t VALUES(3)"), lab.start('b'), shows(late, 1, 2), lab.streams('b', 0)
    assert values(first) == [1, 2, 3]


@case
def the_commits_of_a_late_file_that_was_written_without_its_list_are_saved(lab):
    promote_with_late_files(lab, 'abc').unlink(), lab.program(B, "PRAGMA tanist_ack='async'; INSERT INTO t VALUES(3)")
    lab.start('b'), shows('c/x.db', 1, 3)
    assert [values(path) for path in glob.glob('c/.group-tanist/removed/*x.db*')] == [[1, 2]] and len(lab.saved('b')) == 1


@case
def a_chmod_of_a_late_file_without_its_list_takes_no_confirmed_commit(lab):
    promote_with_late_files(lab).unlink(), os.chmod(B, 0o600), lab.start('b'), shows(B, 1, 2)
