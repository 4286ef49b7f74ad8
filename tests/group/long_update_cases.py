"""While a replica writes one large database, its pack and its other databases go on."""
import struct

from groups import *

SYS_CACHESTAT = 451


def set_up(lab, megabytes=0):
    """The links `slow`, `holds` and `hangs` name a file. The first two count for a new file, and `hangs` for a WAL."""
    create('a/x.db'), create('a/y.db', 1, megabytes=megabytes)
    with lab.failing_disk(OWN_WRITES_ARE_SLOW='slow', OWN_WRITES_HANG='holds', WRITES_HANG='hangs'):
        lab.cluster()


def begin_new_file(megabytes):
    """Returns the digest of z.db, which the replica then writes at 5 MB a second."""
    create('new', 1, megabytes=megabytes)
    first = digest('new')
    os.symlink('b/.z.db-tanist-new', 'slow'), os.rename('new', 'a/z.db'), eventually(lambda: os.path.exists('slow.seen'))
    return first


def hold():
    """The update of z.db stands still, so it cannot end while the primary is slow."""
    os.symlink('b/.z.db-tanist-new', 'holds')


def read_on(lab):
    """The replica's pack gets all commits, and the held update then reads another MiB."""
    eventually(lambda: not lab.databases('a')['pending']), insert(lab.waiting('a/x.db', 'applied:1'), 0), os.remove('holds')
    for _ in range(2):
        os.remove('slow.seen'), eventually(lambda: os.path.exists('slow.seen'))


def frames_to_write_back(path):
    index = pathlib.Path(path + '-shm').read_bytes()
    return struct.unpack_from('I', index, 16)[0] - struct.unpack_from('I', index, 96)[0]


def dirty_megabytes(path):
    counts = (ctypes.c_uint64 * 5)()
    with open(path, 'rb') as file:
        if LIBC.syscall(SYS_CACHESTAT, file.fileno(), (ctypes.c_uint64 * 2)(), counts, 0) != 0:
            raise Skipped('it needs Linux 6.5')
    return counts[1] * os.sysconf('SC_PAGESIZE') >> 20


def others_commit(lab, count):
    """These rows stand for the commits of other databases. The next real one drops the oldest."""
    with stock('a/.group') as pack:
        last, transaction = pack.execute('BEGIN IMMEDIATE').execute('SELECT number, txn FROM changes ORDER BY number DESC').fetchone()
        pack.executemany("INSERT INTO changes VALUES(?, ?, CAST('x.db' AS BLOB), NULL, 0, 1, NULL)",
                         ((number, transaction + 1) for number in range(last + 1, (last + count) | 255)))
        pack.execute('COMMIT')
    for _ in range(2):
        insert(lab.waiting('a/x.db', 'applied:1'), 0)


@case
def the_pack_is_written_back_while_a_replica_writes_a_huge_file(lab):
    set_up(lab), begin_new_file(100)
    lab.waiting('a/y.db', 'applied:1').execute('INSERT INTO ballast VALUES(randomblob(3000000))')
    eventually(lambda: frames_to_write_back('b/.group') < 300)
    assert not os.path.exists('b/z.db')


@case
def the_pack_is_written_back_while_a_replica_saves_a_replaced_file(lab):
    set_up(lab, 5), create('new', 2, megabytes=5), os.symlink('removed/*', 'slow'), os.rename('new', 'a/y.db')
    eventually(lambda: os.path.exists('slow.seen'))
    lab.waiting('a/x.db', 'applied:1').execute('INSERT INTO ballast VALUES(randomblob(3000000))')
    eventually(lambda: frames_to_write_back('b/.group') < 300)
    assert values('b/y.db') == [1]


for name, change in {
    'are_rewritten': 'UPDATE ballast SET b = randomblob(1000000) WHERE rowid > 50',
    'are_rewritten_twice': 'UPDATE ballast SET b = zeroblob(1000000) WHERE rowid > 55; UPDATE ballast SET b = 1 WHERE rowid > 50',
    'are_cut_off': 'DELETE FROM ballast WHERE rowid > 50; VACUUM',
    'are_too_many_to_keep': 'UPDATE ballast SET b = randomblob(1000000)',
}.items():
    def test(lab, change=change):
        set_up(lab), os.symlink('b/z.db-wal', 'hangs')
        first = begin_new_file(60)
        for statement in change.split(';'):
            hold(), lab.waiting('a/z.db').execute(statement), read_on(lab)
        os.remove('slow'), eventually(lambda: os.path.exists('hangs.seen'))
        assert digest('b/z.db') == first
        os.remove('hangs'), become_equal('a', 'b')
    test.__name__ = 'a_long_update_writes_one_state_although_its_last_pages_' + name
    case(test)


@case
def a_long_update_ends_although_its_database_is_deleted_and_erased(lab):
    set_up(lab), begin_new_file(40), hold(), os.remove('a/z.db'), eventually(lambda: lab.databases('a')['removed'])
    read_on(lab), os.remove('slow'), eventually(lambda: removed('b') == [[1]])
    with stock(glob.glob('b/.group-tanist/removed/*.db')[0]) as copy:
        assert copy.execute('PRAGMA integrity_check').fetchall() == [('ok',)]


@case
def a_long_update_that_outlasts_the_list_of_changes_needs_no_comparison_afterwards(lab):
    set_up(lab, 20), os.symlink('b/y.db-wal', 'hangs')
    (db := lab.waiting('a/y.db')).execute('INSERT INTO ballast VALUES(zeroblob(5000000))'), eventually(lambda: os.path.exists('hangs.seen'))
    insert(db, 2), others_commit(lab, 40000), others_commit(lab, 40000), insert(db, 3)
    before = lab.bytes_read('b')
    os.remove('hangs'), shows('b/y.db', 1, 2, 3)
    assert lab.bytes_read('b') - before < 25e6
    become_equal('a', 'b')


@case
def a_replica_leaves_little_of_a_huge_new_file_for_a_later_sync(lab):
    os.mkdir('b'), lab.own_machine('b'), set_up(lab), create('new', 1, megabytes=40), os.rename('new', 'a/z.db'), shows('b/z.db', 1)
    assert dirty_megabytes('b/z.db') <= 8


@case
def a_replica_leaves_little_of_a_huge_commit_and_its_checkpoint_for_a_later_sync(lab):
    os.mkdir('b'), lab.own_machine('b'), set_up(lab), os.symlink('b/y.db', 'hangs')
    lab.waiting('a/y.db').execute('INSERT INTO ballast VALUES(zeroblob(40000000))'), eventually(lambda: os.path.exists('hangs.seen'))
    assert dirty_megabytes('b/y.db-wal') <= 8
    os.remove('hangs'), eventually(lambda: not os.path.exists('b/y.db-wal'))
    assert dirty_megabytes('b/y.db') <= 8


@case
def a_promotion_keeps_the_wal_index_and_so_recovers_nothing(lab):
    set_up(lab), os.pwrite(index := os.open('b/.group-shm', os.O_RDWR), b'unused', 120)  # a recovery clears these bytes
    lab.fail_over(), insert(lab.connect('b/x.db'), 1)
    assert os.pread(index, 6, 120) == b'unused'


@case
def a_file_that_leaves_and_returns_during_a_long_update_gets_no_page_of_the_other_one(lab):
    def rename(count, *pairs):
        [os.rename(*pair) for pair in pairs], eventually(lambda: lab.databases('a')['renamed'] == count and not lab.databases('a')['pending'])
        insert(lab.waiting('a/x.db', 'applied:1'), 0)
    set_up(lab, 1), create('new', 2, megabytes=1)
    with stock('b/y.db') as reader, contextlib.closing(lab.waiting('a/y.db', 'applied:1')) as db:
        reader.execute('SELECT * FROM t').fetchall(), insert(db, 11), os.symlink('b/y.db', 'hangs')
        db.execute("PRAGMA tanist_ack='durable:1'").execute('INSERT INTO ballast VALUES(randomblob(5000000))'), eventually(lambda: os.path.exists('hangs.seen'))
    rename(1, ('a/y.db', 'a/t.db'), ('new', 'a/y.db'))
    os.symlink('b/y.db-wal', 'next'), os.rename('next', 'hangs'), os.remove('hangs.seen'), eventually(lambda: os.path.exists('hangs.seen'))
    rename(2, ('a/t.db', 'a/y.db')), os.remove('hangs'), become_equal('a', 'b')


@case
def commits_do_not_wait_for_the_write_back_of_what_a_long_reader_has_kept_in_the_pack(lab):
    set_up(lab)
    with stock('a/.group') as backup:
        backup.execute('BEGIN').execute('SELECT * FROM files').fetchall()
        lab.waiting('a/y.db').execute('INSERT INTO ballast VALUES(zeroblob(80000000))'), os.symlink('a/.group', 'hangs')
    insert(db := lab.waiting('a/x.db'), 1), eventually(lambda: os.path.exists('hangs.seen')), insert(db, 2), os.remove('hangs')
    eventually(lambda: os.path.getsize('a/.group-wal') < 70e6)


def read_pack_beside_a_huge_commit(lab, megabytes):
    """The replica's pack keeps that commit in its WAL. Afterwards each sync of that file takes 300 ms."""
    create('a/x.db'), create('a/y.db', 1)
    with lab.failing_disk(SYNCS_ARE_SLOW='slow', SYNCS_FAIL='fails'):
        lab.cluster()
    with stock('b/.group') as backup:
        backup.execute('BEGIN').execute('SELECT * FROM files').fetchall()
        lab.waiting('a/y.db', 'applied:1').execute(f'INSERT INTO ballast VALUES(zeroblob({megabytes}000000))')
        kept = frames_to_write_back('b/.group')
        os.symlink('b/.group', 'slow')
    insert(lab.waiting('a/x.db'), 1), eventually(lambda: frames_to_write_back('b/.group') < kept)


@case
def a_replica_applies_commits_while_it_writes_back_what_a_long_reader_has_kept_in_the_pack(lab):
    read_pack_beside_a_huge_commit(lab, 200), insert(lab.waiting('a/x.db', 'applied:1'), 2)
    assert frames_to_write_back('b/.group') > 8000
    os.remove('slow'), eventually(lambda: os.path.getsize('b/.group-wal') == 0), lab.must('verify', 'a')


for name, interrupt in {
    'a_kill': lambda lab: (lab.kill('b'), lab.start('b')),
    'a_stop': lambda lab: (lab.stop('b'), lab.start('b')),
    'a_failed_sync': lambda lab: (os.symlink('b/.group', 'fails'), eventually(lambda: os.path.exists('fails.seen')), os.remove('fails')),
    'a_promotion': lambda lab: (lab.fail_over(), lab.start('a')),
}.items():
    def test(lab, interrupt=interrupt):
        read_pack_beside_a_huge_commit(lab, 100), interrupt(lab), os.remove('slow')
        primary = 'a' if lab.must('status', 'b')['role'] == 'replica' else 'b'
        lab.streams(primary), insert(lab.waiting(primary + '/x.db', 'applied:1'), 2)
        become_equal('a', 'b'), lab.must('verify', primary)
        assert values('b/x.db') == [1, 2] and lab.saved('a') == []
    test.__name__ = f'the_pack_stays_whole_if_{name}_interrupts_the_steps_of_its_write_back'
    case(test)


@case
def the_pack_stays_whole_if_a_power_cut_interrupts_the_steps_of_its_write_back(lab):
    os.mkdir('b'), lab.own_machine('b'), read_pack_beside_a_huge_commit(lab, 100), lab.cut_power('b'), lab.start('b'), lab.streams('a')
    become_equal('a', 'b'), lab.must('verify', 'a')
    assert 'anew' not in open('b.log').read()
