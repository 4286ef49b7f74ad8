"""What the tool says about one database of a group, and about its folders."""
from groups import *


def said(lab, *words):
    done = subprocess.run([lab.build + '/tanist', *words], capture_output=True, text=True, timeout=PATIENCE)
    return done.stdout + done.stderr


def with_folder(lab, nodes='ab'):
    os.makedirs(nodes[0] + '/eu'), lab.must('init', nodes[0], '--pattern', 'eu/*.db'), lab.cluster(nodes)


def lose_folder(lab):
    with_folder(lab), create('a/eu/x.db', 1), create('a/eu/y.db', 1), shows('b/eu/x.db', 1), shows('b/eu/y.db', 1), os.rename('a/eu', 'a/gone')
    eventually(lambda: sum('group-accept' in one['problem'] for one in lab.databases('a')['problems']) > 1)


@case
def a_switchover_says_that_it_brings_a_removed_folder_back(lab):
    lose_folder(lab)
    assert 'eu/' in lab.must('switchover', 'a', '--to', 'b')['warning']


@case
def the_databases_of_a_missing_folder_share_one_line(lab):
    lose_folder(lab)
    assert said(lab, 'status', 'a').count('group-accept') == 1


@case
def a_database_that_no_replica_has_is_not_called_replicated(lab):
    lab.cluster(), lab.kill('b'), create('a/x.db', 1), eventually(lambda: 'x.db: in the pack' in said(lab, 'status', 'a/x.db'))


@case
def the_status_of_a_moved_database_says_so_on_each_node(lab):
    create('a/x.db', 1), lab.cluster(), lab.cluster('cd'), lab.must('move', 'a/x.db', '--to', 'c')
    eventually(lambda: all('was moved' in lab.databases(node + '/x.db')['asked']['problem'] for node in 'ab'))


@case
def a_file_outside_the_patterns_is_not_sent_to_a_cluster_of_its_own(lab):
    lab.cluster(), os.mkdir('a/archive'), create('a/archive/x.db', 1)
    assert all('--pattern' in said(lab, command, 'a/archive/x.db') for command in ('status', 'verify', 'doctor'))


@case
def diverged_list_of_a_mistyped_path_is_no_all_clear(lab):
    lab.cluster()
    assert 'error' in lab.tanist('diverged', 'list', 'a/typo/x.db')


@case
def a_move_keeps_the_folder_that_the_new_group_needs(lab):
    with_folder(lab), with_folder(lab, 'cd'), create('a/eu/x.db', 1), shows('b/eu/x.db', 1)
    lab.must('move', 'a/eu/x.db', '--to', 'c'), shows('d/eu/x.db', 1)


@case
def a_database_that_is_renamed_with_its_directory_leaves_no_problem_behind(lab):
    os.mkdir('a/eu'), create('a/eu/x.db', 1), lab.must('init', 'a', '--pattern', 'eu/*.db', '--pattern', 'us/*.db'), lab.cluster()
    os.rename('a/eu', 'a/us'), shows('b/us/x.db', 1)
    eventually(lambda: 'eu/x.db' not in str(lab.databases('a')) and not lab.databases('a')['pending'])


@case
def no_backup_is_written_among_the_files_of_a_replica(lab):
    create('a/x.db', 1), lab.cluster()
    assert 'sets it aside' in lab.tanist('backup', 'a/x.db', 'b/y.db')['error']['message']
    lab.must('backup', 'b/x.db', 'a/y.db'), shows('b/y.db', 1)


@case
def doctor_of_one_database_names_only_its_problems(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), pathlib.Path('a/y.db').write_text('no database' * 100)
    failures = lambda path: [one['sentence'] for one in lab.tanist('doctor', path)['findings'] if one['level'] == 'fail']
    eventually(lambda: 'y.db' in str(failures('a/y.db')))
    assert not failures('a/x.db') and 'typo.db' in str(failures('a/typo.db'))


@case
def a_database_whose_directory_is_missing_has_a_status(lab):
    os.mkdir('a/t'), create('a/t/x.db'), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), os.rename('a/t', 'apart')
    eventually(lambda: 'not the directory' in lab.must('status', 'a/t/x.db')['databases']['asked']['problem'])
