"""A disk never returns one block of a file."""
import functools
import http.client

from groups import *
from network_cases import relay
from sync_cases import A, B, set_up, start
from voter_cases import elect
from witness_cases import takes_writes


def with_bad_blocks(test):
    @functools.wraps(test)
    def run_test(lab):
        with lab.failing_disk(BAD_BLOCK='bad', STATS_FAIL='no-stat'):
            test(lab)
    return run_test


def resync(lab, primary):
    eventually(lambda: 'error' not in lab.tanist('resync', primary, 'b'))


def spoil(path, offset=0):
    """The open descriptor keeps a new file from getting this inode."""
    os.symlink(f'{os.fstat(os.open(path, os.O_PATH)).st_ino} {offset}', 'bad')


@case
@with_bad_blocks
def a_sync_replaces_a_replica_with_a_bad_block(lab):
    create(A, 1, megabytes=1), set_up(lab), lab.stop('a'), run(A, 'INSERT INTO t VALUES(2)'), spoil(B, 409600)
    start(lab, 'a'), shows(B, 1, 2), insert(lab.waiting(A, 'applied:1'), 3), eventually(lambda: not lab.problems(B))


@case
@with_bad_blocks
def a_replica_with_a_bad_block_in_its_wal_leads_only_after_a_sync(lab):
    create(A, 1), set_up(lab), insert(lab.waiting(A, 'applied:1'), 0)
    eventually(lambda: os.path.getsize(B + '-wal') == 0), spoil(B + '-wal', 50000)
    lab.waiting(A).execute('INSERT INTO ballast VALUES(randomblob(100000))')
    eventually(lambda: lab.must('status', B)['data'] == 'damaged'), (db := lab.connect(A))
    eventually(lambda: insert(db, 1) or 'error' not in lab.tanist('switchover', A, '--to', 'b'))
    insert(lab.waiting(B), 2), become_equal('b', 'a')


@case
@with_bad_blocks
def verify_finds_a_bad_block_and_resync_ends_it(lab):
    create(A, 1, megabytes=1), set_up(lab), spoil(B, 409600), lab.tanist('verify', A)
    assert 'in 1 page;' in lab.problems(A)
    resync(lab, A), eventually(lambda: lab.tanist('verify', A) and not lab.problems(A) and not lab.problems(B))


@case
@with_bad_blocks
def a_new_primary_ships_despite_a_bad_block_in_its_member_list(lab):
    elect(lab, 'abc', 'durable:1'), takes_writes(lab, 'a'), lab.streams('a', 2), lab.kill('c'), insert(lab.waiting(A), 7)
    spoil('b/.group-tanist/members'), lab.kill('a'), lab.start('c'), takes_writes(lab, 'b')


def spoil_pack(lab, node):
    """Starts a group. That node's pack has a bad block in the pages of x.db, and needs them."""
    create(A, 1), create('a/y.db'), run(A, "INSERT INTO ballast VALUES(printf('%.*c', 30000, 'Q'))")
    lab.cluster(), become_equal('a', 'b'), lab.stop(node)
    spoil(node + '/.group', pathlib.Path(node + '/.group').read_bytes().index(b'Q' * 3000) + 1500)
    os.utime(node + '/x.db'), lab.start(node)


def says(lab, node, words):
    eventually(lambda: words in str(lab.must('status', node)))


@case
@with_bad_blocks
def a_bad_block_in_the_pack_of_a_replica_stops_one_database_until_a_resync(lab):
    spoil_pack(lab, 'b'), says(lab, 'b', 'run tanist resync'), insert(lab.waiting('a/y.db', 'applied:1'), 2)
    resync(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 2), shows(B, 1, 2)


@case
@with_bad_blocks
def a_bad_block_in_the_pack_of_a_primary_stops_one_database_until_an_init(lab):
    spoil_pack(lab, 'a'), says(lab, 'a', 'run tanist init'), insert(lab.waiting('a/y.db', 'applied:1'), 2)
    insert(lab.connect(A), 0)
    assert 'error' in lab.tanist('switchover', 'a', '--to', 'b')
    lab.stop('a'), os.rename('a/.group', 'old'), lab.must('init', 'a'), lab.start('a')
    insert(lab.waiting(A, 'applied:1'), 2), shows(B, 1, 0, 2), shows('b/y.db', 2)


@case
@with_bad_blocks
def a_replica_makes_a_file_with_a_bad_block_anew_as_its_status_says(lab):
    create(A, 1, megabytes=1), lab.cluster(), shows(B, 1), spoil(B, 409600), os.utime(B), insert(lab.waiting(A), 2)
    says(lab, 'b', 'move the file away'), os.rename(B, 'old'), shows(B, 1, 2)


@case
@with_bad_blocks
def no_new_pack_is_made_of_a_file_that_a_bad_block_has_left_behind(lab):
    spoil_pack(lab, 'b'), insert(lab.waiting(A), 2), lab.fail_over(), says(lab, 'b', 'takes no writes yet')
    insert(lab.connect('b/y.db'), 3), lab.stop('b'), os.rename('b/.group', 'old')
    assert 'only the pack had' in str(lab.tanist('init', 'b'))


@case
@with_bad_blocks
def no_new_pack_forgets_a_file_for_a_bad_block_in_the_ledger(lab):
    create(A, 1), lab.must('init', 'a'), os.remove('a/.group'), os.remove(A), spoil('a/.group-tanist/ledger')
    assert 'ledger: Input/output' in str(lab.tanist('init', 'a'))


def archive_with_bad_block(lab, kind):
    create(A, 1), lab.cluster('a', '--archive', lab.folder + '/archive', '--archive-every', '20ms'), lab.wait_archived('a')
    run(A, 'INSERT INTO t VALUES(2)'), lab.stop('a'), spoil(bad := max(glob.glob(f'archive/*/{kind}/*.zst')))
    lab.start('a'), eventually(lambda: 'error' not in lab.tanist('restore', 'archive', 'out'))
    assert values('out/x.db') == [1, 2] and os.path.exists(bad)


@case
@with_bad_blocks
def the_archive_does_not_build_on_a_base_with_a_bad_block(lab):
    archive_with_bad_block(lab, 'base')


@case
@with_bad_blocks
def the_archive_does_not_build_on_a_log_file_with_a_bad_block(lab):
    archive_with_bad_block(lab, 'log')


@case
@with_bad_blocks
def no_reads_are_routed_to_a_replica_with_a_bad_block(lab):
    create(A, 1, megabytes=1), set_up(lab), lab.stop('b'), start(lab, 'b', '--http', '127.0.0.1:*')
    probe = http.client.HTTPConnection(lab.nodes['b'].stdout.readline().split()[-1])
    answers = lambda code: eventually(lambda: probe.close() or probe.request('GET', '/replica') or probe.getresponse().status == code)
    answers(200), spoil(B, 409600), lab.tanist('verify', A), answers(503)


@case
@with_bad_blocks
def a_bad_block_counts_while_its_replica_is_away_and_not_after_its_removal(lab):
    create(A, 1, megabytes=1), set_up(lab), spoil(B, 409600), lab.tanist('verify', A), lab.kill('b'), lab.tanist('verify', A)
    counts = lambda: [lab.must('status', A)['verified'][key] for key in ('differing_pages', 'uncompared')]
    assert counts() == [1, 1]
    lab.must('members', 'remove', A, 'b'), eventually(lambda: counts() == [0, 0])


@case
@with_bad_blocks
def a_failed_stat_takes_no_file_out_of_its_group(lab):
    create(A), lab.cluster(ack='durable:1')
    for path in '/a/', 'x.db-tanist/node':
        os.symlink(path, 'no-stat')
        said = subprocess.check_output(['sqlite3', ':memory:', f'.load {lab.build}/tanist.so', '.open ' + A, 'PRAGMA tanist_ack'])
        assert said == b'durable:1\n'
        os.remove('no-stat')


@case
@with_bad_blocks
def a_replica_can_lead_after_a_bad_block_that_came_back(lab):
    create(A, 1, megabytes=1), set_up(lab), spoil(B, 409600), (inode := os.stat(B).st_ino)
    lab.tanist('resync', A, 'b'), lab.kill('a'), os.remove('bad'), lab.fail_over(new=B)
    assert os.stat(B).st_ino == inode


@case
@with_bad_blocks
def the_archive_has_no_gap_after_a_bad_block_that_came_back(lab):
    create(A, 1), lab.cluster('a', '--archive', lab.folder + '/archive'), lab.wait_archived('a'), lab.stop('a')
    spoil(max(glob.glob('archive/*/log/*.zst'))), lab.start('a'), says(lab, 'a', 'Input/output error')
    run(A, 'INSERT INTO t VALUES(2)'), os.remove('bad'), lab.wait_archived('a')
    assert lab.must('status', 'a')['archive']['lost'] == 0 and len(glob.glob('archive/*/base/*.zst')) == 1


@case
@with_bad_blocks
def a_backup_replaces_a_file_of_the_primary_with_a_bad_block(lab):
    create(A, 1, megabytes=1), lab.cluster(), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.processes[-1].kill(), spoil(A, 409600), os.utime(A), lab.kill('a')
    subprocess.run('mv a/x.db* .', shell=True), lab.must('backup', B, 'copy'), os.rename('copy', A), lab.start('a')
    insert(lab.waiting(A, 'applied:1'), 3), shows(B, 1, 2, 3)


@case
@with_bad_blocks
def a_bad_block_in_the_pack_of_a_primary_does_not_restart_the_transfer_of_another_database(lab):
    spoil_pack(lab, 'a'), lab.kill('a'), lab.set('a', ack='durable:1'), relay(lab, 'b', bytes_a_second=1e6), lab.start('a')
    says(lab, 'a', 'run tanist init'), create('large', 3, megabytes=14), os.rename('large', 'a/z.db'), shows('b/z.db', 3)
