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


def damage(lab, node):
    """A second write to a mapped page changes no time of the file, and causes no event."""
    lab.small_disk(node), create('a/x.db', "'good'"), create('a/y.db'), lab.cluster(), lab.must('pause', 'a'), lab.stop(node)
    with open(node + '/x.db', 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
        mapped[8188] = mapped[8188]
        lab.start(node), lab.streams('a'), eventually(lambda: not any(path.endswith('x.db-wal') for path in lab.open_files(node)))
        time.sleep(1)  # the daemon looks again at a file whose time is very recent
        mapped[8188:8192] = b'evil'
    lab.must('resume', 'a')


@case
def a_file_that_verify_finds_different_on_a_replica_prevents_a_switchover_until_it_is_equal(lab):
    damage(lab, 'b')
    assert list(lab.tanist('verify', 'b')['files']['differing']) == ['x.db']
    eventually(lambda: 'x.db differs' in lab.problems('b'))
    assert 'may be damaged' in str(lab.tanist('switchover', 'a'))
    os.utime('b/x.db'), shows('b/x.db', 'good'), lab.must('verify', 'b'), eventually(lambda: not lab.problems('b')), lab.must('switchover', 'a')


@case
def a_file_that_verify_finds_different_on_the_primary_is_a_problem(lab):
    damage(lab, 'a'), lab.tanist('verify', 'a'), eventually(lambda: 'x.db differed' in lab.problems('a'))


@case
def a_difference_is_shown_under_the_name_of_its_file_and_no_other(lab):
    damage(lab, 'b'), lab.must('verify', 'a'), eventually(lambda: 'x.db differs' in lab.problems('b'))
    assert lab.databases('b')['differing'] == ['x.db']
    assert [lab.tanist('doctor', f'b/{name}.db')['fail'] for name in 'xy'] == [1, 0]
    assert ['differs' in lab.must('backup', f'b/{name}.db', name)['warning'] for name in 'xy'] == [True, False]


@case
def doctor_of_one_database_leaves_out_the_unpacked_commits_of_another(lab):
    create('a/x.db'), create('a/y.db'), lab.cluster(), lab.must('pause', 'a'), lab.stop('a'), run('a/x.db', 'INSERT INTO t VALUES(1)')
    assert [lab.tanist('doctor', f'a/{name}.db')['fail'] for name in 'xy'] == [1, 0]


@case
def doctor_does_not_fail_for_a_file_that_was_removed_while_no_daemon_runs(lab):
    create('a/x.db'), lab.cluster(), pathlib.Path('a/junk.db').write_text('x' * 5000), eventually(lambda: lab.databases('a')['problems'])
    lab.must('pause', 'a'), lab.stop('a')
    assert lab.tanist('doctor', 'a')['fail']
    os.remove('a/junk.db')
    assert not lab.tanist('doctor', 'a')['fail']


@case
def doctor_fails_for_a_link_that_the_group_does_not_replicate(lab):
    create('a/x.db'), create('far.db'), os.symlink('../far.db', 'a/link.db'), lab.cluster()
    assert (said := lab.tanist('doctor', 'a/link.db'))['fail'] and 'leads by a link' in str(said)


@case
def verify_warns_if_the_daemon_does_not_take_its_result(lab):
    damage(lab, 'b')
    with lab.hanging_thread('b', 'apply'):
        done = subprocess.run([lab.build + '/tanist', 'verify', 'b'], capture_output=True, text=True, preexec_fn=lambda: enter_machine('b') if 'b' in lab.disks else None)
    assert 'the status may not show this result' in done.stderr, done
