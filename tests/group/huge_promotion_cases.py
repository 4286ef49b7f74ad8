"""A replica is promoted in the middle of huge work on y.db, and x.db takes writes before that work ends."""
from fairness_cases import problem_of
from groups import *

GROW = 'WITH n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n WHERE i < 70) INSERT INTO ballast SELECT zeroblob(1000000) FROM n;'


def set_up(lab, megabytes=0):
    """Each write takes 200 ms while the link `slow` names its file."""
    create('a/x.db'), create('a/y.db', 1, megabytes=megabytes)
    with lab.failing_disk(WRITES_ARE_SLOW='slow', OWN_WRITES_ARE_SLOW='slow'):
        lab.cluster()


def slow_down(path, happen):
    os.symlink(path, 'slow'), happen(), eventually(lambda: os.path.exists('slow.seen'))


def commit_hugely(lab):
    lab.waiting('a/y.db', timeout='60s').executescript(f'BEGIN; {GROW} INSERT INTO t VALUES(2); COMMIT').close()


def arrive(name):
    create('huge', 1, 2, megabytes=70), os.rename('huge', name)


def others_take_writes(lab, huge='y.db'):
    lab.fail_over(), insert(lab.connect('b/x.db'), 1)
    assert huge in pathlib.Path('b/.group-tanist/behind').read_text()


def catches_up(lab, huge='y.db'):
    os.remove('slow'), insert(lab.connect('b/' + huge), 3)
    assert values('b/' + huge) == [1, 2, 3]
    lab.start('a'), become_equal('b', 'a')
    assert 'database replaced' not in open('b.log').read()


@case
def a_promotion_does_not_wait_for_a_huge_new_file(lab):
    set_up(lab), slow_down('b/.z.db-tanist-new', lambda: arrive('a/z.db'))
    others_take_writes(lab, 'z.db'), catches_up(lab, 'z.db')


@case
def a_promotion_does_not_wait_for_a_huge_commit(lab):
    set_up(lab), slow_down('b/y.db-wal', lambda: commit_hugely(lab)), others_take_writes(lab), catches_up(lab)


@case
def a_promotion_does_not_wait_for_a_huge_checkpoint(lab):
    set_up(lab), slow_down('b/y.db', lambda: commit_hugely(lab)), others_take_writes(lab), catches_up(lab)


@case
def a_promotion_does_not_wait_for_the_recovery_of_a_huge_wal(lab):
    set_up(lab), slow_down('b/y.db', lambda: commit_hugely(lab)), lab.kill('a', 'b')
    with lab.failing_disk(WRITES_ARE_SLOW='slow'):
        lab.start('b')
    others_take_writes(lab), catches_up(lab)


@case
def a_promotion_does_not_wait_for_the_save_of_a_huge_file_and_keeps_that_copy(lab):
    set_up(lab, 70), create('new', 1, 2), slow_down('removed/*', lambda: os.rename('new', 'a/y.db'))
    others_take_writes(lab), catches_up(lab)
    assert removed('b') == [[1]]


@case
def a_promotion_writes_back_no_huge_wal_that_a_reader_has_kept(lab):
    set_up(lab), insert(db := lab.waiting('a/y.db', 'applied:1'), 0), db.execute('DELETE FROM t WHERE v = 0')
    with stock('b/y.db') as reader:
        reader.execute('BEGIN').execute('SELECT * FROM t').fetchall(), commit_hugely(lab), shows('b/y.db', 1, 2)
        os.symlink('b/y.db', 'slow'), reader.execute('COMMIT'), lab.fail_over(), insert(lab.connect('b/x.db'), 1)
        catches_up(lab)


@case
def a_promotion_completes_a_large_commit_that_is_not_huge(lab):
    set_up(lab), lab.stop('b'), lab.start('b', '--apply-delay', '1h'), lab.waiting('a/y.db').execute('INSERT INTO ballast VALUES(zeroblob(5000000))')
    lab.fail_over(), insert(lab.connect('b/x.db'), 1)
    assert digest('b/y.db') == digest('a/y.db')


@case
def a_new_connection_reads_no_old_rows_of_a_file_that_a_promotion_has_left_behind(lab):
    set_up(lab), slow_down('b/y.db-wal', lambda: commit_hugely(lab)), others_take_writes(lab)
    assert failure(db := lab.connect('b/y.db').execute('PRAGMA busy_timeout=0'), 'SELECT * FROM t') == sqlite3.SQLITE_BUSY
    eventually(lambda: 'takes no writes yet' in problem_of(lab, 'y.db', 'b')), os.remove('slow')
    assert db.execute('PRAGMA busy_timeout=60000').execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_new_connection_finds_no_empty_database_in_the_place_of_a_huge_new_file(lab):
    set_up(lab), slow_down('b/.z.db-tanist-new', lambda: arrive('a/z.db')), others_take_writes(lab, 'z.db')
    assert failure(db := lab.connect('b/z.db').execute('PRAGMA busy_timeout=0'), 'SELECT * FROM t') == sqlite3.SQLITE_BUSY
    os.remove('slow')
    assert db.execute('PRAGMA busy_timeout=60000').execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_kill_after_a_promotion_loses_no_commit_of_a_huge_file(lab):
    set_up(lab), slow_down('b/y.db', lambda: commit_hugely(lab)), others_take_writes(lab), lab.kill('b'), lab.start('b'), catches_up(lab)


@case
def a_reader_that_comes_while_a_new_file_is_written_reads_that_file(lab):
    set_up(lab), slow_down('b/.z.db-tanist-new', lambda: (create('large', 1, megabytes=10), os.rename('large', 'a/z.db')))
    with stock('b/z.db') as early:
        os.remove('slow'), shows('b/z.db', 1), insert(lab.waiting('a/z.db', 'applied:1'), 2)
        assert early.execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_file_whose_checkpoint_lacks_room_catches_up_and_can_be_read(lab):
    lab.mount('b/t', '-t', 'tmpfs', '-o', 'size=2m,mode=700', 'tmpfs'), os.mkdir('a/t'), create('a/t/x.db', 1)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster()
    with lab.write_lock('b/t/x.db'):
        lab.waiting('a/t/x.db').executescript('BEGIN; INSERT INTO t VALUES(2); INSERT INTO ballast VALUES(zeroblob(1300000)); COMMIT')
        lab.fail_over(), eventually(lambda: problem_of(lab, 't/x.db', 'b'))
    eventually(lambda: not any(os.path.exists('b/.group-tanist/' + name) for name in ('follows', 'behind')))
    assert lab.connect('b/t/x.db').execute('SELECT v FROM t').fetchall() == [(1,), (2,)]


@case
def a_file_that_is_behind_is_not_called_primary(lab):
    set_up(lab), slow_down('b/y.db*', lambda: commit_hugely(lab)), (db := lab.connect('b/y.db')).execute('SELECT * FROM t').fetchall()
    others_take_writes(lab)
    assert db.execute('SELECT tanist_role()').fetchone() == ('fenced',)


@case
def a_connection_whose_attached_file_is_behind_is_not_called_primary(lab):
    set_up(lab), slow_down('b/y.db*', lambda: commit_hugely(lab))
    (db := lab.connect('b/x.db')).executescript("ATTACH 'b/y.db' AS y; SELECT * FROM y.t"), others_take_writes(lab)
    assert db.execute('SELECT tanist_role()').fetchone() == ('fenced',)
