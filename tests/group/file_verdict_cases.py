"""What `tanist verify` finds of a file counts for the daemon, and only for that file."""
import mmap

from groups import *


def keep_updating(lab, path):
    lab.spawn([sys.executable, '-c', f"""if 1:
        import sqlite3, time
        db = sqlite3.connect('{path}', isolation_level=None)
        while db.execute('UPDATE t SET v = v + 1 WHERE rowid = 1'):
            time.sleep(0.3)"""], 'writer.log')


@case
def a_stuck_file_whose_pages_keep_changing_is_not_called_equal(lab):
    create('a/x.db', 0), lab.cluster()
    with lab.write_lock('b/x.db'):
        keep_updating(lab, 'a/x.db'), eventually(lambda: lab.databases('b')['problems'])
        assert 'its update waits' in lab.tanist('verify', 'b/x.db')['files']['differing']['x.db']
    eventually(lambda: not lab.databases('b')['problems'])
    assert lab.tanist('verify', 'b/x.db')['files']['differing'] == {}


@case
def an_export_waits_for_a_stuck_file_whose_pages_keep_changing(lab):
    create('a/x.db', 0), lab.cluster(), lab.kill('b'), run('a/x.db', "INSERT INTO t VALUES('lost')"), lab.must('backup', 'a', 'packed')
    lab.kill('a'), lab.start('b'), lab.fail_over(), insert(lab.connect('b/x.db'), 1), keep_updating(lab, 'b/x.db')
    with lab.write_lock('a/x.db'):
        lab.start('a'), eventually(lambda: lab.saved('a') and lab.databases('a')['problems'])
        assert 'would miss rows' in str(lab.tanist('diverged', 'export', 'a', 'x.db', 'out.db'))
