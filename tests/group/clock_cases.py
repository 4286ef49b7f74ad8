"""A machine boots with a wrong wall clock, or NTP steps it."""
import shutil

import archive_cases
from archive_cases import commit
from groups import *
from member_cases import use_invitations
from power_cases import now
from sync_cases import A, B, set_up, start

DAY = 86400
TO_1970 = 100 - int(time.time())


@case
def a_removed_wal_is_noticed_after_the_clock_went_back(lab):
    with lab.wrong_clock(-600):
        create(A), set_up(lab)
    lab.program(A, "PRAGMA tanist_ack='applied:1'; INSERT INTO t VALUES(1)"), (program := lab.processes[-1])
    lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal')
    assert 'has lost commits with its -wal' in lab.refusal('--db', A)


@case
def a_history_keeps_its_times_if_it_ends_in_1970(lab):
    with lab.wrong_clock(-20 * DAY):
        archive_cases.set_up(lab)
    for value, offset in (1, -10 * DAY), (2, -5 * DAY), (3, TO_1970):
        lab.wrong_clock(offset), commit(lab, 'a', value)
    lab.stop('a'), shutil.rmtree('a'), os.mkdir('a')
    with lab.wrong_clock(TO_1970):
        lab.daemon(A, '--archive', lab.folder + '/archive', '--restore-if-missing', 'true'), lab.wait_archived(A)
    week_ago = time.strftime('%FT%TZ', time.gmtime(time.time() - 7 * DAY))
    assert 'clock was wrong' in str(lab.must('restore', 'archive', 'out.db', '--to-time', week_ago)['remarks'])
    assert values('out.db') == [1]


@case
def the_copy_from_before_a_sync_outlasts_the_correction_of_the_clock(lab):
    create(A, 1), set_up(lab), lab.stop('a'), lab.stop('b'), create('other', 9), os.rename('other', A)
    with lab.wrong_clock(TO_1970):
        start(lab, 'b')
    start(lab, 'a'), shows(B, 9), lab.wrong_clock(0)
    (expired := pathlib.Path(f'{B}-tanist/removed/{DAY * 10**9:019}-z.db')).touch(), eventually(lambda: not expired.exists())
    assert [values(path) for path in glob.glob(B + '-tanist/removed/*.db')] == [[1]]


@case
def a_short_lived_engine_compares_the_replicas_if_no_recent_time_is_known(lab):
    create(A), set_up(lab)
    for offset in -400 * DAY, 400 * DAY:
        lab.stop('a'), os.utime(A + '-tanist/identity', (time.time() + offset,) * 2)
        for path in glob.glob(A + '-tanist/verif*'):
            os.remove(path)
        start(lab, 'a'), eventually(lambda: lab.must('status', A)['verified'])


@case
def a_removed_wal_is_noticed_beside_a_file_of_the_first_second_of_1970(lab):
    create(A), os.utime(A, (0, 0)), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(1)'), (program := lab.processes[-1])
    shows(B, 1), lab.kill('a'), program.kill(), program.wait(), os.remove(A + '-wal'), lab.start('a'), shows(B)
    assert lab.saved('a') == [[1]]


@case
def a_removed_database_outlasts_a_step_of_the_clock_after_a_restart(lab):
    create(A, 1), lab.cluster(), os.remove(A), eventually(lambda: removed('b')), lab.stop('b')
    expire = lambda: (path := pathlib.Path(f'b/.group-tanist/removed/{1:019}-z.db')).touch() or eventually(lambda: not path.exists())
    with lab.wrong_clock(0):
        lab.start('b'), lab.streams('a'), lab.wrong_clock(DAY), expire()
    assert removed('b') == [[1]]


@case
def an_invitation_outlasts_the_correction_of_the_clock(lab):
    use_invitations(lab), create(A, 1), lab.must('init', 'a')
    with lab.wrong_clock(-DAY):
        lab.start('b', '--curve', 'true'), lab.wrong_clock(0)
    lab.add('a', 'b'), lab.start('a', '--curve', 'true'), shows(B, 1)


@case
def a_restore_to_a_time_before_the_archive_names_the_wrong_clock(lab):
    with lab.wrong_clock(0):
        archive_cases.set_up(lab)
    for value, offset in (1, 0), (2, TO_1970), (3, 0):
        lab.wrong_clock(offset), commit(lab, 'a', value)
    assert 'clock was wrong' in str(lab.must('restore', 'archive', 'out.db', '--to-time', '1h ago')['remarks'])


@case
def a_program_that_enters_another_time_namespace_keeps_the_lease(lab):
    """As after a restore by CRIU."""
    if subprocess.run(['unshare', '--time', 'true']).returncode:
        raise Skipped('it needs time namespaces')
    create('a/x.db'), lab.cluster('abw', *AUTOMATIC), eventually(lambda: lab.must('status', 'b')['failover'])
    ahead = lab.spawn(['unshare', '--time', '--boottime', '600', '--fork', 'sh', '-c', 'echo; exec sleep 99'], 'ahead.log', stdout=subprocess.PIPE)
    ahead.stdout.readline(), subprocess.run([sys.executable, '-c', f"""if 1:
        import ctypes, os, sqlite3
        (loader := sqlite3.connect(':memory:')).enable_load_extension(True), loader.load_extension('{lab.build}/tanist.so')
        (db := sqlite3.connect('{lab.leader()}/x.db', isolation_level=None)).execute('INSERT INTO t VALUES(1)')
        assert ctypes.CDLL(None).setns(os.open('/proc/{ahead.pid}/ns/time_for_children', os.O_RDONLY), 0) == 0
        db.execute('INSERT INTO t VALUES(2)')"""], check=True)


@case
def a_time_in_a_gap_gives_no_later_state_of_a_clock_that_was_behind(lab):
    archive_cases.set_up(lab), commit(lab, 'a', 1), lab.stop('a'), (then := now()), run(A, 'DELETE FROM t')
    with lab.wrong_clock(-1800):
        archive_cases.start(lab, 'a'), lab.wait_archived(A)
    lab.wrong_clock(0), commit(lab, 'a', 2)
    assert 'has a gap' in lab.tanist('restore', 'archive', 'out.db', '--to-time', then)['error']['message']


@case
def a_removed_database_from_a_clock_that_was_ahead_expires(lab):
    create(A, 1), lab.cluster(), lab.stop('b')
    with lab.wrong_clock(3650 * DAY):
        lab.start('b'), os.remove(A), eventually(lambda: removed('b')), lab.stop('b')
    lab.set('b', keep_removed='1s'), lab.start('b'), eventually(lambda: not os.listdir('b/.group-tanist/removed'))


@case
def a_removed_database_outlasts_a_second_step_of_the_clock(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), os.makedirs('b/.group-tanist/removed', 0o700, exist_ok=True)
    expire = lambda: (path := pathlib.Path(f'b/.group-tanist/removed/{1:019}-z.db')).touch() or eventually(lambda: not path.exists())
    with lab.wrong_clock(-DAY):
        lab.start('b'), lab.wrong_clock(0), os.remove(A), eventually(lambda: removed('b')), expire()
        lab.wrong_clock(DAY), expire()
    assert removed('b') == [[1]]
