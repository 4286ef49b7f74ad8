"""The former primary of a single database returns to a disk with little room."""
from groups import *
from sync_cases import A, B, set_up, start


def logged(words):
    return open('a.log').read().count(words)


def give_back(count):
    os.truncate('a/filler', os.path.getsize('a/filler') - count)


@case
def a_former_primary_that_waits_for_room_makes_no_gap(lab):
    lab.own_machine('a'), create(A), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(1)'), shows(B, 1), lab.cut_power('a')
    lab.fail_over(new=B), insert(lab.connect(B), 2), (runs := logged('engine runs'))
    with full_disk('a'):
        give_back(100 << 10), lab.spawn_on('a', [lab.build + '/tanistd', '--listen', lab.endpoint('a'), '--db', A], 'a.log')
        eventually(lambda: logged('engine runs') >= runs + 3)
    shows(A, 1, 2)
    assert not lab.must('diverged', 'list', A)['diverged']


@case
def a_former_primary_cuts_its_log_without_room_for_a_second_segment(lab):
    lab.small_disk('a'), create(A), set_up(lab), lab.kill('b'), lab.connect(A).execute('INSERT INTO ballast VALUES(randomblob(500000))')
    lab.stop('a'), start(lab, 'b'), lab.fail_over(new=B), insert(lab.connect(B), 2)
    with full_disk('a'):
        give_back(12 << 20), start(lab, 'a'), shows(A, 2)
