"""Each tenant has a directory of its own."""
import shutil

from groups import *


def tenants(lab, count):
    create('model', 1)
    for number in range(count):
        os.makedirs(f'a/t/{number}'), shutil.copy('model', f'a/t/{number}/x.db')
    lab.must('init', 'a', *(word for number in range(count) for word in ('--pattern', f't/{number}/*.db')))


@case
def a_missing_directory_makes_the_packer_list_no_other_one_again(lab):
    tenants(lab, 2), lab.cluster(), lab.stop('a'), os.rename('a/t/0', 'away')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.start('a')
    eventually(lambda: 'cannot list' in lab.problems('a')), os.symlink('0 open:*/a/t/1/.group-part', 'fails')
    os.rename('away', 'a/t/0'), eventually(lambda: not lab.databases('a')['problems'] or os.path.islink('fails.seen'))
    assert not os.path.islink('fails.seen')


@case
def a_scan_over_several_rounds_reaches_each_directory(lab):
    tenants(lab, 300), lab.cluster(), lab.stop('a'), os.rename('a/t', 'away'), lab.start('a')
    eventually(lambda: 'cannot list' in lab.problems('a'))
    [shutil.copy('model', f'away/{number}/new.db') for number in range(300)], os.rename('away', 'a/t')
    eventually(lambda: len(glob.glob('b/t/*/new.db')) == 300), eventually(lambda: not lab.databases('a')['problems'])
    run('a/t/299/x.db', 'INSERT INTO t VALUES(2)'), shows('b/t/299/x.db', 1, 2)
