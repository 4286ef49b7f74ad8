"""A deploy brings a file with an old time, or turns a link."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start


def build(value):
    """As a reproducible build does, this gives each version the same time."""
    create(f'{value}.built', value), os.utime(f'{value}.built', (10**9, 10**9))
    return f'{value}.built'


@case
def a_copy_with_the_same_size_and_time_replicates(lab):
    create(A, 1), set_up(lab)
    for value in 2, 3, 4:
        eventually(lambda: not os.path.exists(A + '-wal')), shutil.copy2(build(value), A), shows(B, value)


def verdict(lab):
    return [one['level'] for one in lab.tanist('doctor', A)['findings'] if 'its copies may' in str(one)]


@case
def doctor_sees_an_older_file_while_no_engine_runs(lab):
    create(A, 1), set_up(lab), lab.must('pause', A), lab.stop('a')
    assert verdict(lab) == []
    os.chmod(A, 0o600)
    assert verdict(lab) == ['warn']
    os.rename(build(2), A)
    assert verdict(lab) == ['fail']


def turn_link(lab, served, to):
    os.mkdir(to), os.remove('current'), os.symlink(to, 'current')
    eventually(lambda: f'/{to}' in lab.problems(served) and 'replicates only' in lab.problems(served))
    os.remove('current'), os.symlink('a', 'current'), eventually(lambda: not lab.problems(served))


@case
def a_service_says_that_its_link_leads_to_another_release(lab):
    create(A, 1), lab.must('init', A), os.symlink('a', 'current'), lab.serve('a', '--db', 'current/x.db'), turn_link(lab, A, 'next')


@case
def a_service_of_a_group_says_that_its_link_leads_to_another_release(lab):
    create(A, 1), lab.must('init', 'a'), os.symlink('a', 'current'), lab.serve('a', '--db', 'current/'), turn_link(lab, 'a', 'next')


@case
def a_configured_group_says_that_its_link_leads_to_another_release(lab):
    create(A, 1), lab.must('init', 'a'), os.symlink('a', 'current'), pathlib.Path('a.toml').write_text('[[directory]]\npath = "current"\n')
    lab.serve('a', '--config', 'a.toml'), turn_link(lab, 'a', 'next')


@case
def a_path_that_leads_nowhere_is_no_problem(lab):
    create(A, 1), lab.must('init', A), os.mkdir('next'), os.mkdir('old'), os.symlink('../a', 'old/storage'), os.symlink('old', 'current')
    lab.serve('a', '--db', 'current/storage/x.db'), os.mkdir('next/storage'), os.remove('current'), os.symlink('next', 'current')
    eventually(lambda: lab.problems(A)), os.rmdir('next/storage'), eventually(lambda: not lab.problems(A))


@case
def a_database_moves_on_to_another_release_with_its_directory(lab):
    create(A, 1), set_up(lab), lab.must('pause', A), lab.stop('a'), os.mkdir('next'), shutil.copy(A, 'next')
    os.rename(A + '-tanist', 'next/x.db-tanist'), lab.must('init', '--keep', 'next/x.db'), lab.serve('a', '--db', 'next/x.db')
    insert(lab.waiting('next/x.db'), 2), shows(B, 1, 2)


@case
def doctor_proposes_a_directory_as_the_replica_of_a_group(lab):
    create(A, 1), lab.must('init', 'a')
    assert '--db replica/ ' in str(lab.tanist('doctor', 'a'))


@case
def a_stop_keeps_the_role_if_the_link_leads_to_another_release(lab):
    create(A, 1), os.symlink('a', 'current'), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b')
    pathlib.Path(A + '-tanist/tanist.toml').write_text('hand_over_on_stop = true\n')
    lab.serve('a', '--db', 'current/x.db'), shows(B, 1), os.mkdir('next', 0o700), create('next/x.db', 1, 2)
    os.remove('current'), os.symlink('next', 'current')
    lab.stop('a'), os.rename(A + '-tanist', 'next/x.db-tanist'), lab.must('init', '--keep', 'next/x.db')
    lab.serve('a', '--db', 'current/x.db'), shows(B, 1, 2)


@case
def a_replica_whose_link_leads_to_another_release_is_no_successor(lab):
    create(A, 1), os.mkdir('b'), os.symlink('b', 'current'), lab.must('init', A), lab.serve('b', '--db', 'current/x.db')
    lab.add(A, 'b'), start(lab, 'a'), shows(B, 1), os.mkdir('next'), create('next/x.db', 1)
    os.remove('current'), os.symlink('next', 'current'), eventually(lambda: 'replicates only' in lab.problems(B))
    assert 'leads to' in str(lab.tanist('switchover', A, '--to', 'b'))
