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
def a_move_keeps_the_folder_that_the_new_group_needs(lab):
    with_folder(lab), with_folder(lab, 'cd'), create('a/eu/x.db', 1), shows('b/eu/x.db', 1)
    lab.must('move', 'a/eu/x.db', '--to', 'c'), shows('d/eu/x.db', 1)
