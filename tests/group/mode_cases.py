"""The daemons and tools are not root, and the files have modes of their owner's choice."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start

NOBODY, SECOND_GROUP, PR_SET_DUMPABLE = 65534, 4242, 4


def case_of_nobody(test):
    """The case runs in a child that has given up root."""
    def in_child(lab):
        if os.geteuid() != 0:
            raise Skipped('it must change its user')
        subprocess.run(f'mkdir build; cp {lab.build}/tanist* build; chown -R {NOBODY}:{NOBODY} .', shell=True, check=True)
        if (child := os.fork()) == 0:
            os.setgroups([SECOND_GROUP]), os.setgid(NOBODY), os.setuid(NOBODY), LIBC.prctl(PR_SET_DUMPABLE, 1, 0, 0, 0)
            lab.build, code = lab.folder + '/build', 1
            try:
                code = test(lab) or 0
            except Exception:
                sys.excepthook(*sys.exc_info())
            finally:
                [process.kill() for process in lab.processes], os._exit(code)
        assert os.waitpid(child, 0)[1] == 0
    in_child.__name__ = test.__name__
    return case(in_child)


def mode(path):
    return os.stat(path).st_mode & 0o7777


def archive_tenant(lab):
    create(A, 1), create('a/y.db'), lab.cluster(), os.chmod(A, 0o444), lab.streams('a')


def takes_writes_again():
    os.chmod(A, 0o644), run(A, 'INSERT INTO t VALUES(9)')


@case_of_nobody
def a_fence_stops_an_open_writer_of_a_write_protected_file(lab):
    create(A, 1), lab.cluster(), insert(db := stock(A).thing, 2), shows(B, 1, 2), os.chmod(A, 0o444)
    lab.must('fence', 'a')
    assert failure(db, 'INSERT INTO t VALUES(3)')
    lab.must('unfence', 'a'), db.close(), takes_writes_again(), shows(B, 1, 2, 9)


@case_of_nobody
def a_reader_of_a_write_protected_file_stops_no_switchover(lab):
    archive_tenant(lab), values(A), lab.must('switchover', 'a')
    run(B, 'INSERT INTO t VALUES(2)'), shows(A, 1, 2), lab.must('switchover', 'b')


@case_of_nobody
def a_daemon_leaves_no_read_only_index(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-shm')), os.chmod(A, 0o444)
    eventually(lambda: 'held up' in open('a.log').read()), takes_writes_again(), shows(B, 1, 9)


@case_of_nobody
def an_engine_writes_the_wal_back_when_its_file_is_writable_again(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-shm')), os.chmod(A, 0o444)
    with stock(A) as reader:
        reader.execute('SELECT * FROM t').fetchall(), eventually(lambda: lab.folder + '/' + A + '-wal' in lab.open_files('a'))
        takes_writes_again(), shows(B, 1, 9), lab.must('fence', A), lab.must('unfence', A)
    eventually(lambda: not os.path.exists(A + '-wal'))


@case_of_nobody
def an_incomplete_fence_of_a_write_protected_file_names_the_remedy(lab):
    create(A, 1), lab.cluster(), (db := stock(A).thing), os.chmod(A, 0o444)
    assert 'chmod u+w' in str(lab.tanist('fence', 'a'))


@case_of_nobody
def a_backup_leaves_no_read_only_index(lab):
    archive_tenant(lab), lab.must('backup', A, 'copy.db'), takes_writes_again()


@case_of_nobody
def doctor_and_init_leave_no_read_only_index(lab):
    create(A, 1), os.chmod(A, 0o444), lab.tanist('init', A), lab.tanist('doctor', A), takes_writes_again()


@case_of_nobody
def a_replica_keeps_its_unix_group_if_a_sync_replaces_its_file(lab):
    create(A, 1), set_up(lab), os.chown(B, -1, SECOND_GROUP), os.chmod(B, 0o640), lab.must('pause', A), lab.stop('a')
    run(A, 'PRAGMA journal_mode=delete; PRAGMA page_size=8192; VACUUM; PRAGMA journal_mode=wal; INSERT INTO t VALUES(2)')
    start(lab, 'a'), shows(B, 1, 2)
    assert (os.stat(B).st_gid, mode(B)) == (SECOND_GROUP, 0o640)


@case_of_nobody
def the_umask_of_a_program_spoils_no_directory(lab):
    create(A, 1), os.umask(0o177)
    subprocess.run(['sqlite3', '-bail', ':memory:', '.load build/tanist.so', f'.open file:{A}?vfs=tanist&replicas={lab.endpoint("b")}',
                    'INSERT INTO t VALUES(2)'], check=True)


def share(directory):
    os.makedirs(directory + '/static'), pathlib.Path(directory + '/static/logo').touch()
    os.chmod(directory + '/static/logo', 0o664), os.chmod(directory, 0o2775)


@case
def no_command_takes_a_shared_directory_from_its_group(lab):
    share('a'), create(A, 1), os.environ.pop('KUBERNETES_SERVICE_HOST', None)
    assert 'chmod' in str(lab.tanist('restore', '--list', 'a')) and 'chmod' in str(lab.tanist('init', 'a'))
    assert (mode('a'), mode('a/static/logo')) == (0o2775, 0o664)


@case
def a_pod_takes_its_volume_back_from_its_group(lab):
    share('a'), create(A, 1)
    with unittest.mock.patch.dict(os.environ, KUBERNETES_SERVICE_HOST='api'):
        lab.cluster(), shows(B, 1)
    assert mode('a') == 0o700


@case
def a_pod_is_known_without_its_environment(lab):
    share('a'), create(A, 1), pathlib.Path('hosts').write_text('# Kubernetes-managed hosts file.\n')
    if not MAY_MOUNT:
        raise Skipped('it must mount a file')
    subprocess.run(['unshare', '-m', 'env', '-i', '/bin/sh', '-c', f'mount --bind hosts /etc/hosts && {lab.build}/tanist init a'],
                   check=True, stdout=subprocess.DEVNULL)


def diverge_held_replica(lab):
    """Only the log of c has the row 2. No daemon runs."""
    create(A, 1), lab.cluster('abc'), lab.must('hold', 'c'), lab.kill('b')
    insert(db := lab.waiting(A), 2), db.close(), lab.kill('a'), lab.stop('c')
    lab.start('b'), lab.fail_over(), lab.stop('b')


@case_of_nobody
def a_replica_that_cannot_open_its_pack_keeps_its_diverged_commits(lab):
    diverge_held_replica(lab), lab.start('c')
    eventually(lambda: os.path.realpath('c/.group') in lab.open_files('c')), os.chmod('c/.group', 0), lab.start('b')
    eventually(lambda: 'diverged commits' in open('c.log').read())
    assert 'diverged commits are not saved' in open('c.log').read()


@case_of_nobody
def a_deletion_that_keeps_failing_leaves_one_copy_in_the_end(lab):
    os.mkdir('a/s', 0o700), create('a/s/x.db', 1), lab.must('init', 'a', '--pattern', 's/*.db'), lab.cluster()
    shows('b/s/x.db', 1), os.chmod('b/s', 0o500), os.remove('a/s/x.db')
    eventually(lambda: 'x.db' in str(lab.databases('b')['problems'])), os.chmod('b/s', 0o700)
    eventually(lambda: not os.path.exists('b/s/x.db'))
    assert removed('b') == [[1]]


@case
def a_held_replica_whose_pack_is_in_doubt_saves_its_diverged_rows_and_says_so(lab):
    diverge_held_replica(lab), os.utime('c/.group'), lab.start('c'), lab.start('b')
    eventually(lambda: 'diverged commits were saved' in open('c.log').read())
    eventually(lambda: lab.saved('c') == [[1, 2]] and 'only in the log' in str(lab.must('status', 'c')))


@case
def a_copy_from_a_pack_in_doubt_does_not_stand_for_the_real_file(lab):
    create(A, 1, megabytes=1), create('a/y.db', 1, megabytes=1), lab.cluster('abc'), (update := 'UPDATE ballast SET b = randomblob(1000000)')
    (db := lab.waiting(A, 'applied:2')).executescript(f'{update}; {update}; {update}'), db.close()
    lab.stop('c'), shutil.copy('c/.group', 'old'), lab.start('c'), lab.streams('a', 2), lab.kill('b')
    lab.waiting(A, 'applied:1').executescript(f'BEGIN; INSERT INTO t VALUES(2); {update}; COMMIT')
    lab.must('hold', 'c'), insert(lab.waiting('a/y.db'), 3), lab.kill('a'), lab.stop('c'), (real := digest('c/x.db'))
    shutil.copy('old', 'c/.group'), lab.start('b'), lab.fail_over(), lab.start('c'), lab.must('hold', '--release', 'c'), shows('c/x.db', 1)
    assert real in map(digest, glob.glob('c/.group-tanist/**/*x.db', recursive=True))
