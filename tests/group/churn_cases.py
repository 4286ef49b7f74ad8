"""Databases are opened, closed and renamed while a command looks at them."""
from groups import *


def cycle_tenants(lab):
    """A program keeps 20 of 100 databases open, and replaces one of them ten times a second."""
    [create(f'a/{number}.db') for number in range(100)]
    lab.spawn([sys.executable, '-c', """if 1:
        import itertools, random, sqlite3, time
        pool = []
        for n in itertools.count():
            (db := sqlite3.connect(f'a/{n % 100}.db')).execute('SELECT * FROM t').fetchall()
            if n >= 20:
                pool.pop(random.randrange(20)).close()
            pool.append(db)
            time.sleep(0.1 * (n >= 20))"""], 'program.log')
    eventually(lambda: len(glob.glob('a/*-wal')) >= 20)


@case
def init_and_doctor_blame_no_program_that_opens_and_closes_tenants(lab):
    cycle_tenants(lab), os.symlink('/fd/*', 'slow')
    with lab.failing_disk(STATS_ARE_SLOW='slow'):
        lab.must('init', 'a')
        assert 'shared memory' not in str(lab.tanist('doctor', 'a'))


@case
def a_backup_waits_for_a_database_that_is_rotated_meanwhile(lab):
    create('a/x.db', 1, megabytes=3)
    with lab.failing_disk(OWN_READS_HANG='hang'):
        lab.cluster()
    os.symlink('a/*.db', 'hang'), run('a/x.db', 'INSERT INTO t VALUES(2)'), eventually(lambda: os.path.exists('hang.seen'))
    backup = lab.spawn([lab.build + '/tanist', 'backup', 'a', 'copy'], 'backup.log')
    eventually(lambda: any(os.path.realpath(fd).endswith('/requests') for fd in glob.glob(f'/proc/{backup.pid}/fd/*')))
    os.rename('a/x.db', 'a/old.db')
    assert backup.wait(PATIENCE) == 3 and 'old.db' in open('backup.log').read()  # the read still hangs


@case
def doctor_of_one_database_ignores_the_lock_of_another(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster()
    with stock('a/y.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(1)')
        fails = lambda target: str([one for one in lab.tanist('doctor', target)['findings'] if one['level'] == 'fail'])
        assert 'y.db' in fails('a') and 'y.db' in fails('a/y.db') and 'y.db' not in fails('a/x.db')
