"""One database of a group lacks commits that its node has, and the commands say so."""
from disk_cases import diverged_without_room
from groups import *


@case
def a_switchover_is_refused_while_a_database_of_the_successor_waits_to_be_saved(lab):
    with diverged_without_room(lab):
        eventually(lambda: 'saving' in str(lab.databases('a')['problems'])), insert(lab.waiting('b/small.db'), 2)
        assert 'tall.db' in str(lab.tanist('switchover', 'b', '--dry-run').get('error'))
        assert 'tall.db' in lab.must('promote', 'a', '--dry-run')['plan']['warning']
    shows('a/tall.db'), lab.must('switchover', 'b')


@case
def a_hold_warns_of_a_database_that_still_gets_a_commit(lab):
    create('a/x.db', 1), create('a/y.db'), lab.cluster()
    with lab.write_lock('b/x.db'):
        lab.waiting('a/x.db').execute('DELETE FROM t'), insert(lab.waiting('a/y.db', 'applied:1'), 1)
        assert 'still get' in lab.must('hold', 'b')['warning']
    shows('b/x.db'), eventually(lambda: 'warning' not in lab.must('hold', 'b'))


@case
def a_backup_of_a_group_is_complete_beside_a_file_that_a_promotion_has_left_behind(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster()
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 1), lab.fail_over()
        eventually(lambda: not failure(lab.connect('b/y.db'), 'INSERT INTO t VALUES(9)'))
        lab.must('backup', 'b', 'out')
        assert (values('out/x.db'), values('out/y.db')) == ([1], [9])


@case
def verify_says_why_a_database_that_differs_gets_no_update(lab):
    create('a/x.db'), lab.cluster()
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 1), eventually(lambda: lab.databases('b')['problems'])
        assert 'its update waits' in str(lab.tanist('verify', 'b'))
