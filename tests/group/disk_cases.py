"""Full disks and power cuts. These cases mount file systems, so they need root."""
import sync_cases
from groups import *

WAITS = f"PRAGMA tanist_ack='durable:1'; PRAGMA tanist_ack_timeout='{PATIENCE}s'; PRAGMA synchronous=OFF;"


def reports_full_disk(lab, node):
    eventually(lambda: any(words in lab.must('status', node)['problem'] for words in ('full', 'No space')),
               node + ' reports its disk')


@case
def a_primary_with_a_full_disk_says_so_confirms_nothing_and_catches_up(lab):
    lab.small_disk('a')
    create('a/x.db', 1)
    lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('BEGIN; PRAGMA cache_size=1; INSERT INTO t VALUES(zeroblob(2000000)); ROLLBACK')
        db = lab.waiting('a/x.db', timeout='200ms')
        insert(db, 2)
    with full_disk('a'):  # the file's WAL has room, and the pack's has none
        assert failure(db, 'INSERT INTO ballast VALUES(randomblob(900000))') == UNCONFIRMED
        reports_full_disk(lab, 'a')
        assert lab.must('status', 'a')['data_at_risk']['transactions'] > 0
    become_equal('a', 'b')
    eventually(lambda: not lab.must('status', 'a')['problem'])


@case
def a_log_on_a_full_disk_drops_the_records_that_no_replica_needs(lab):
    lab.small_disk('a'), create('a/x.db', megabytes=1), sync_cases.set_up(lab), (db := lab.waiting('a/x.db', 'applied:1'))
    rewrite = lambda times: [db.execute('UPDATE ballast SET b = randomblob(1000000)') for _ in range(times)]
    rewrite(20), db.execute('PRAGMA wal_checkpoint(RESTART)').fetchall()
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - (10 << 20)), rewrite(40)


@case
def spare_segments_give_way_to_a_long_record(lab):
    lab.mount('a', '-t', 'tmpfs', '-o', 'size=300m,mode=700', 'tmpfs'), create('a/x.db', megabytes=30), sync_cases.set_up(lab)
    (db := lab.waiting('a/x.db', 'applied:1')).execute(rewrite := 'UPDATE ballast SET b = randomblob(1000000)')
    [db.execute(rewrite + ' WHERE rowid = 1') for _ in range(75)], db.execute('PRAGMA wal_checkpoint(RESTART)').fetchall()
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - (3 << 20) - max(0, (31 << 20) - os.path.getsize('a/x.db-wal')))
        db.execute(rewrite)


@case
def a_replica_keeps_a_database_that_is_replaced_while_the_pack_takes_no_write(lab):
    lab.small_disk('a')
    for value, name in enumerate('wxyz'):
        create(f'a/{name}.db', value, megabytes=1)
    run('a/z.db', 'UPDATE ballast SET b = randomblob(1000000)')
    create('a/.new', 7, megabytes=1)
    create('other', 8, megabytes=1)
    lab.cluster()
    with full_disk('a'):
        os.rename('a/.new', 'a/x.db')
        os.rename('a/z.db', 'a/y.db')
        with open('a/w.db', 'r+b') as file:
            file.write(pathlib.Path('other').read_bytes())
        eventually(lambda: lab.databases('a')['with_problem'])
    become_equal('a', 'b')
    assert all(former in removed('b') for former in ([0], [1], [2])), removed('b')


@case
def a_replica_with_a_full_disk_says_so_shows_whole_states_and_catches_up(lab):
    lab.small_disk('b')
    create('a/x.db', 1, megabytes=1)
    lab.cluster()
    with stock('b/x.db') as reader:
        assert not failure(reader, 'SELECT * FROM t')
        with full_disk('b'):
            run('a/x.db', 'BEGIN; UPDATE t SET v = 2; UPDATE ballast SET b = randomblob(900000); COMMIT')
            create('a/y.db', 3, megabytes=2)
            reports_full_disk(lab, 'b')
            assert reader.execute('SELECT v, length(b) FROM t, ballast').fetchall() == [(1, 1000000)]
            assert values('b/y.db') is None
    become_equal('a', 'b')
    eventually(lambda: not lab.must('status', 'b')['problem'])
    assert lab.saved('b') == []


@case
def a_replica_with_room_for_its_pack_only_names_the_database_and_is_promoted_with_it(lab):
    lab.small_disk('b/t')
    os.mkdir('a/t')
    create('a/t/x.db', 1)
    lab.must('init', 'a', '--pattern', 't/*.db')
    lab.cluster()
    with full_disk('b/t'):
        lab.waiting('a/t/x.db').executescript('BEGIN; INSERT INTO t VALUES(2); CREATE TABLE grows(v); COMMIT')
        eventually(lambda: lab.databases('b/t/x.db')['asked']['problem'])
        lab.fail_over()
        eventually(lambda: 'takes no writes yet' in lab.databases('b/t/x.db')['asked']['problem'])
    insert(lab.connect('b/t/x.db'), 3)
    assert values('b/t/x.db') == [1, 2, 3]


@case
def a_replica_does_not_repeat_a_file_that_its_disk_cannot_hold(lab):
    lab.mount('b/t', '-t', 'tmpfs', '-o', 'size=2m,mode=700', 'tmpfs'), os.makedirs('a/t', exist_ok=True)
    lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), create('big.db', 1, megabytes=3), os.rename('big.db', 'a/t/x.db')
    eventually(lambda: 'x.db needs 3' in str(lab.databases('b')))
    subprocess.run(['mount', '-o', 'remount,size=9m', 'b/t'], check=True), shows('b/t/x.db', 1)


@case
def daemons_that_start_on_full_disks_lose_nothing(lab):
    for node in 'ab':
        lab.small_disk(node)
    create('a/x.db', 1)
    lab.cluster()
    lab.kill('a', 'b')
    run('a/x.db', 'INSERT INTO t VALUES(2)')
    with full_disk('a'), full_disk('b'):
        for node in 'ab':
            lab.nodes[node] = lab.spawn_on(node, [lab.build + '/tanistd', '--db', node + '/', '--listen',
                                                  lab.endpoint(node)], node + '.log')
            lab.nodes[node].stdout.readline()  # it is ready, or has ended
        lab.kill('a', 'b')
    lab.start('a')
    lab.start('b')
    shows('b/x.db', 1, 2)
    assert lab.saved('a') == lab.saved('b') == removed('b') == []


@case
def a_power_cut_of_all_nodes_loses_no_confirmed_commit(lab):
    for node in 'ab':
        lab.own_machine(node)
    create('a/old.db', 1)
    subprocess.run('sync -f a'.split())
    lab.cluster()
    lab.program('a/old.db', WAITS + 'INSERT INTO t VALUES(2); PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO t VALUES(3)')
    lab.program('a/new.db', WAITS + 'BEGIN; CREATE TABLE t(v); INSERT INTO t VALUES(4); COMMIT')
    lab.cut_power('a', 'b')
    lab.start('a')
    lab.start('b')
    lab.streams('a')
    for node in 'ab':
        assert (values(node + '/old.db'), values(node + '/new.db')) == ([1, 2, 3], [4])


@case
def a_new_file_that_a_power_cut_has_zeroed_is_no_diverged_commit(lab):
    create('a/x.db', 1), lab.cluster(), lab.kill('b')
    pathlib.Path('b/x.db').write_bytes(bytes(os.path.getsize('b/x.db'))), lab.start('b'), shows('b/x.db', 1)
    assert lab.saved('b') == []


@case
def a_replica_is_promoted_after_a_power_cut_and_survives_the_next(lab):
    lab.own_machine('b')
    for value, name in enumerate('xyz'):
        create(f'a/{name}.db', value)
    lab.cluster()
    insert(lab.waiting('a/x.db', 'applied:1'), 3)
    insert(lab.waiting('a/y.db'), 4)
    lab.cut_power('b')
    assert values('b/x.db') != [0, 3]  # the cut has had an effect
    lab.kill('a')
    lab.start('b')
    lab.fail_over()
    lab.streams('b', 0)
    lab.cut_power('b')
    lab.start('b')
    lab.streams('b', 0)
    assert [values(f'b/{name}.db') for name in 'xyz'] == [[0, 3], [1, 4], [2]]
    assert lab.saved('b') == []


@case
def a_power_cut_does_not_bring_back_the_wal_that_a_new_primary_had_as_a_replica(lab):
    lab.own_machine('b')
    create('a/x.db')
    lab.cluster()
    lab.program('b/x.db', 'SELECT * FROM t')
    for value in range(8):
        insert(lab.waiting('a/x.db', 'applied:1'), value)
    lab.fail_over()
    lab.program('b/x.db', 'PRAGMA synchronous=NORMAL;' + 'INSERT INTO ballast VALUES(1);' * 8)
    write_back('b/x.db-wal', 4 * 4096)
    lab.cut_power('b')
    assert values('b/x.db') == list(range(8))


@case
def a_commit_that_a_power_cut_takes_from_its_file_is_saved(lab):
    lab.own_machine('a')
    create('a/x.db', 1)
    create('a/y.db')
    subprocess.run('sync -f a'.split())
    lab.cluster()
    lab.program('a/x.db', 'PRAGMA synchronous=NORMAL; INSERT INTO t VALUES(2); PRAGMA tanist_position')
    shows('b/x.db', 1, 2)
    lab.cut_power('a')
    lab.start('a')
    shows('b/x.db', 1)
    assert [1, 2] in lab.saved('a') + lab.saved('b')


@case
def a_log_that_cannot_grow_leaves_the_free_space_to_the_databases(lab):
    lab.own_machine('a')
    create('a/x.db')
    lab.cluster()
    with open('a/filler', 'wb') as filler:
        os.posix_fallocate(filler.fileno(), 0, os.statvfs('a').f_bfree * 4096 - (26 << 20))  # ext4 keeps 16
    run('a/x.db', 'INSERT INTO ballast VALUES(randomblob(400000))')
    reports_full_disk(lab, 'a')
    [segment] = glob.glob('a/.group-tanist/log/0*.log')
    eventually(lambda: os.stat(segment).st_blocks * 512 < 1 << 20)
    os.remove('a/filler')
    become_equal('a', 'b')


@contextlib.contextmanager
def diverged_without_room(lab, meanwhile=lambda: None):
    """The former primary a returns, and has no room for a copy of tall.db."""
    lab.small_disk('a'), create('a/small.db'), create('a/tall.db', megabytes=20)
    lab.cluster(), lab.kill('b')
    for name in 'small', 'tall':
        run(f'a/{name}.db', 'INSERT INTO t VALUES(1)')
    lab.must('backup', 'a', 'packed'), lab.kill('a'), lab.start('b'), lab.fail_over(), meanwhile()
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - (19 << 20)), lab.start('a')
        yield


@case
def a_former_primary_follows_while_one_diverged_database_waits_for_room(lab):
    with diverged_without_room(lab):
        eventually(lambda: 'saving' in str(lab.databases('a')['problems']))
        lab.kill('a'), lab.start('a'), insert(lab.waiting('b/small.db', 'applied:1'), 2)
        assert (values('a/small.db'), values('a/tall.db'), lab.saved('a')) == ([2], [1], [[1]])
        assert not lab.must('diverged', 'list', 'a')['complete']
    shows('a/tall.db'), eventually(lambda: lab.must('diverged', 'list', 'a')['complete'])
    assert lab.saved('a') == [[1], [1]] and not removed('a')


@case
def a_diverged_database_that_waits_for_room_is_saved_after_a_failed_install(lab):
    with lab.failing_disk(SYNCS_FAIL='fail'), diverged_without_room(lab, lambda: os.symlink('base/pages', 'fail')):
        eventually(lambda: 'delta sync failed' in lab.must('status', 'a')['problem']), os.remove('fail')
    shows('a/tall.db'), shows('a/small.db')
    assert lab.saved('a') == [[1], [1]] and not removed('a')


@case
def a_diverged_database_that_waits_for_room_is_saved_after_a_promotion(lab):
    with diverged_without_room(lab):
        eventually(lambda: 'saving' in str(lab.databases('a')['problems'])), lab.fail_over('b', 'a')
        assert values('a/tall.db') == [1]
    shows('a/tall.db')
    assert lab.saved('a') == [[1], [1]]


@case
def a_replica_keeps_its_pack_while_no_file_has_a_diverged_commit(lab):
    lab.small_disk('c'), create('a/small.db'), create('a/tall.db', megabytes=20), lab.cluster('abc'), lab.kill('b')
    with lab.write_lock('c/tall.db'), full_disk('c'):
        os.truncate('c/filler', os.path.getsize('c/filler') - (19 << 20))
        insert(lab.waiting('a/tall.db'), 1), insert(lab.waiting('a/small.db', 'applied:1'), 1), lab.kill('a', 'c'), lab.start('b')
        lab.must('promote', 'b', '--yes', '--force', '--accept-loss', '--degrade', '--assert-fenced', 'a'), lab.start('c')
        eventually(lambda: open('c.log').read().count('saving the changed databases needs') >= 2)
    shows('c/small.db')
    assert lab.saved('c') == [[1], [1]]


def verify_after_damage(lab, offset, content, *options):
    """The replica's disk changes x.db beneath the file system, so the file keeps its stamp."""
    lab.own_machine('b'), create('a/x.db', "'good'", megabytes=3), lab.cluster('ab', *options)
    subprocess.run(['sync', '-f', 'b'], check=True)
    block = subprocess.check_output(['/sbin/debugfs', '-R', f'bmap /x.db {offset // 4096}', 'b.disk'], stderr=subprocess.DEVNULL)
    with open('b.disk', 'r+b', 0) as disk:
        os.pwrite(disk.fileno(), content, 4096 * int(block) + offset % 4096)
    subprocess.run(['dd', 'if=b/x.db', 'iflag=nocache', 'count=0', 'status=none'], check=True)
    lab.must('verify', 'a'), eventually(lambda: 'x.db differs from the pack' in lab.must('status', 'b')['problem'])


@case
def verify_finds_a_file_that_the_disk_of_a_replica_has_changed(lab):
    verify_after_damage(lab, 8188, b'evil')
    assert values('b/x.db') == ['evil']  # the pack may be the damaged one
    lab.must('resync', 'a', 'b'), os.utime('b/x.db'), shows('b/x.db', 'good')
    eventually(lambda: lab.must('verify', 'a') and lab.must('status', 'b')['problem'] == '')


@case
def a_file_that_differs_is_remembered_until_it_is_repaired(lab):
    verify_after_damage(lab, 8188, b'evil')
    lab.kill('b'), lab.start('b'), lab.streams('a')
    for words in ('switchover', 'a'), ('switchover', 'a', '--to', 'b'):
        eventually(lambda: 'b may be damaged' in str(lab.tanist(*words)))
    assert 'x.db differs' in str(lab.tanist('doctor', 'b'))
    lab.must('fence', 'a'), eventually(lambda: 'x.db differs' in str(lab.tanist('promote', 'b', '--yes')['error']))
    lab.fail_over()
    assert 'x.db differed' in lab.must('status', 'b')['problem']


@case
def verify_finds_a_damaged_header_on_a_replica(lab):
    verify_after_damage(lab, 0, bytes(100))


@case
def a_rule_that_a_full_disk_refused_is_kept_later(lab):
    lab.small_disk('a'), create('a/x.db'), lab.must('init', 'a/x.db'), lab.daemon('a/x.db').kill()
    pathlib.Path('service.toml').write_text(f'[[database]]\npath = "{lab.folder}/a/x.db"\nack = "durable:1"\n')
    with full_disk('a'):
        lab.spawn([lab.build + '/tanistd', '--config', 'service.toml'], 'a.log')
        eventually(lambda: 'will not know' in open('a.log').read())
    eventually(lambda: os.path.exists('a/x.db-tanist/rule'))


@case
def a_pack_on_a_full_disk_warns_once_for_many_tries(lab):
    lab.small_disk('a'), create('a/x.db'), lab.cluster()
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO ballast VALUES(randomblob(1000000)); PRAGMA wal_checkpoint')
        with full_disk('a'):
            (before := lab.bytes_read('a')), db.close(), eventually(lambda: lab.bytes_read('a') > before + 10_000_000)
            assert open('a.log').read().count('.group: database or disk is full') == 1
