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


@case
def directories_in_trouble_keep_no_later_one_from_its_turn(lab):
    tenants(lab, 60), lab.cluster(), lab.stop('a'), os.rename('a/t', 'away'), os.mkdir('a/t')
    with lab.failing_disk(STATS_ARE_SLOW='slow'):
        lab.start('a')
    eventually(lambda: 'cannot list' in lab.problems('a')), os.symlink('a/t/[1-2]?/', 'slow'), eventually(lambda: os.path.exists('slow.seen'))
    shutil.copy('model', 'away/9/new.db'), os.rename('away/9', 'a/t/9'), shows('b/t/9/new.db', 1)


@case
def a_database_in_a_replaced_empty_directory_is_found_before_the_next_scan(lab):
    os.makedirs('a/data/eu'), lab.must('init', 'a', '--pattern', 'data/eu/*.db'), lab.cluster()
    os.rename('a/data', 'a/old'), os.makedirs('a/data/eu'), create('a/data/eu/x.db', 1)
    eventually(lambda: values('b/data/eu/x.db') == [1], seconds=40)  # a scan comes after 60 s


@case
def resting_files_count_as_pending_and_wake_when_they_are_mended(lab):
    create('a/x.db'), create('model', 1), lab.cluster()
    [pathlib.Path(f'a/{number}.db').write_bytes(b'x' * 4096) for number in range(300)]
    eventually(lambda: lab.databases('a')['with_problem'] == lab.databases('a')['pending'] == 300)
    [os.remove(f'a/{number}.db') for number in range(150)], [shutil.copy('model', f'a/{number}.db') for number in range(150, 300)]
    eventually(lambda: lab.databases('a')['with_problem'] == lab.databases('a')['pending'] == 0), become_equal('a', 'b')


@case
def a_replica_lists_no_other_directory_again_for_one_in_trouble(lab):
    tenants(lab, 2), lab.cluster(), lab.stop('b'), os.rename('b/t/0', 'away'), os.symlink(os.path.abspath('away'), 'b/t/0')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.start('b')
    eventually(lambda: 'is a link' in lab.problems('b')), os.symlink('0 open:*/b/t/1/.group-part', 'fails')
    os.remove('b/t/0'), shows('b/t/0/x.db', 1)
    eventually(lambda: not lab.databases('b')['problems'] or os.path.islink('fails.seen'))
    assert not os.path.islink('fails.seen')


@case
def the_list_of_copies_costs_little_more_with_a_directory_for_each(lab):
    def cost():
        before = sum(os.times()[2:4])
        assert {one['name'] for one in lab.must('diverged', 'list', 'a')['diverged']} == {f't/{n}/x.db' for n in range(1500)}
        return sum(os.times()[2:4]) - before
    tenants(lab, 1500), os.makedirs(folder := 'a/.group-tanist/diverged/files')
    [shutil.copy('model', f'{folder}/{10**18 + n}.{len(f"t/{n}/")}-t%{n}%x.db') for n in range(1500)]
    with_directories = min(cost() for _ in range(3))
    pathlib.Path('a/.group-tanist/patterns').write_text('*.db\n')
    assert with_directories < 4 * cost() + 0.05


@case
def the_doctor_names_the_database_of_a_renamed_tenant(lab):
    tenants(lab, 2), lab.cluster(), os.rename('a/t/0', 'a/t/other')
    assert 't/other/x.db' in str(lab.tanist('doctor', 'a'))
    eventually(lambda: 'if it was renamed' in lab.problems('a'))


@case
def a_missing_directory_is_no_problem_of_another_tenant(lab):
    tenants(lab, 2), lab.cluster(), os.rename('a/t/0', 'gone'), eventually(lambda: 'cannot list' in lab.problems('a'))
    assert lab.must('status', 'a/t/1/x.db')['problem'] == '' and 'cannot list' not in str(lab.tanist('doctor', 'a/t/1/x.db'))
    assert 'cannot list' in lab.problems('a/t/0/x.db')


@case
def init_advises_nothing_that_sets_the_file_of_a_new_pattern_aside(lab):
    tenants(lab, 1), lab.cluster()
    more = '--pattern=t/0/*.db', '--pattern=*.db'
    assert 'tanist pause' in str(lab.tanist('init', 'a', *more)) and 'first switch over' in str(lab.tanist('init', 'b', *more))
