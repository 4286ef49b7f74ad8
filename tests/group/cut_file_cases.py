"""An interrupted copy has left one file of a node empty, cut, older or missing."""
import shutil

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
        insert(lab.connect(A), 2), lab.fail_over(), eventually(lambda: os.path.exists('b/.group-tanist/behind')), lab.kill('b')
    os.truncate('b/.group-tanist/behind', 0)
    assert 'behind is damaged' in lab.refusal('--db', 'b')


@case
def a_mount_point_overwrites_no_replica_if_the_list_of_directories_is_lost(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), shutil.copytree('a/t', 'point'), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster()
    insert(db := lab.waiting('a/t/x.db'), 2), db.close(), lab.stop('a'), os.rename('a/t', 'disk'), os.rename('point', 'a/t')
    os.remove('a/.group-tanist/directories'), lab.start('a'), eventually(lambda: 'may not be mounted' in lab.problems('a'))
    shows('b/t/x.db', 1, 2)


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
