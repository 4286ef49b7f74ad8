"""A group beside other users of its machine."""
import shutil

from groups import *


@case
def root_serves_the_group_of_another_user(lab):
    if os.getuid() != 0:
        return
    create('a/x.db')
    shutil.copy(lab.build + '/tanist.so', '.')
    subprocess.run(['chown', '-R', 'nobody:', '.'], check=True)
    os.chmod('.', 0o755)
    lab.cluster(ack='applied:1')
    write = lambda user, path: subprocess.run(
        ['sqlite3', '-bail', '-cmd', '.load ./tanist', '-cmd', '.open ' + path, '-cmd', '.timeout 9000', ':memory:',
         'CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(1)'], user=user, capture_output=True).returncode == 0
    assert write('nobody', 'a/x.db') and write('root', 'a/y.db') and values('b/y.db') == [1]
    os.chmod('a/x.db', 0o666)
    write('daemon', 'a/x.db')
    lab.must('switchover', 'a', '--to', 'b')
    lab.streams('b')
    lab.must('backup', 'b', 'copy')
    assert write('nobody', 'b/y.db') and values('b/x.db') == [1]
    assert not subprocess.check_output('find a b copy ! -user nobody'.split())


def shell_writes(lab, path, user=None):
    shutil.copy(lab.build + '/tanist.so', '.')
    said = subprocess.run(['sqlite3', '-cmd', '.load ./tanist', '-cmd', '.open ' + path, ':memory:', 'INSERT INTO t VALUES(7)'],
                          user=user, capture_output=True)
    return said.returncode == 0


@case
def a_directory_that_others_can_write_is_refused(lab):
    os.makedirs('a/eu')
    for directory in 'a', 'a/eu':
        os.chmod(directory, 0o1777)
        said = subprocess.run([lab.build + '/tanist', 'init', 'a', '--pattern', 'eu/*.db'], capture_output=True, text=True)
        assert said.returncode == 3 and os.path.abspath(directory) in said.stderr, said
        os.chmod(directory, 0o755)


@case
def the_group_of_a_stranger_takes_no_database(lab):
    if os.getuid() != 0:
        return
    create('a/x.db')
    subprocess.run('chmod 1777 a; mkdir -p a/.group-tanist a/.group/.group-tanist; chown -R nobody a/.group*', shell=True, check=True)
    assert shell_writes(lab, 'a/x.db')


@case
def unreadable_patterns_open_no_gate(lab):
    if os.getuid() != 0:
        return
    os.makedirs('a/eu')
    create('a/eu/x.db')
    lab.must('init', 'a', '--pattern', 'eu/*.db')
    subprocess.run('chmod 755 . a; chmod -R a+rwX a/eu', shell=True, check=True)
    assert not shell_writes(lab, 'a/eu/x.db', 'nobody')


@case
def a_file_that_a_reader_made_too_early_becomes_private(lab):
    create('a/x.db')
    lab.cluster(ack='applied:1')
    os.close(os.open('b/y.db', os.O_CREAT, 0o644))
    lab.connect('a/y.db').execute('CREATE TABLE t(v)')
    assert os.stat('b/y.db').st_mode & 0o777 == 0o600
