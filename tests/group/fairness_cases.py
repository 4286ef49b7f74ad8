"""One database of a group is slow, damaged or huge, and the others go on."""
import shutil

from groups import *
from long_cases import logged, narrow_group


@case
def a_missing_directory_holds_no_other_deletion_back(lab):
    os.mkdir('a/eu'), create('a/y.db'), [create(f'a/eu/{number}.db') for number in range(20)]
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.start('b'), lab.add('a', 'b'), lab.start('a'), lab.streams('a')
    os.rename('a/eu', 'away'), eventually(lambda: lab.databases('a')['with_problem']), os.remove('a/y.db')
    eventually(lambda: not os.path.exists('b/y.db'))
    assert len(glob.glob('b/eu/*.db')) == 20


@case
def a_waiting_commit_of_several_steps_passes_many_large_files(lab):
    narrow_group(lab, rate=8e6), os.mkdir('new'), [create(f'new/{number}.db', megabytes=8) for number in range(40)]
    [os.rename(f'new/{number}.db', f'a/{number}.db') for number in range(40)], eventually(lambda: logged(lab, 'a') > 2)
    lab.waiting('a/s.db').execute('INSERT INTO ballast VALUES(randomblob(3000000))')
    assert logged(lab, 'a') < 30
