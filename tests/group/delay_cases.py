"""A replica lags on purpose, and its log has a commit that the next primary lacks."""
import shutil

from groups import *
from outdated_cases import slow_sync
from schema_cases import for_group_and_single
from sync_cases import A, B, create_with_backup, set_up, start


def add_replica(lab, node):
    os.mkdir('c', 0o700), lab.start('c'), lab.add(node('a'), 'c'), shows('c/x.db', 1)


def fail_over_behind_it(lab, node, *options):
    """Both replicas get row 2. Only c gets row 3. Then b leads, and c confirms row 4."""
    insert(db := lab.waiting('a/x.db', 'durable:2'), 2), shows('b/x.db', 1, 2), lab.kill('b')
    db.execute("PRAGMA tanist_ack='durable:1'"), insert(db, 3), lab.kill('a', 'c'), lab.start('b')
    lab.fail_over('a', node('b')), lab.serve('c', '--db', node('c'), *options)
    eventually(lambda: lab.must('diverged', 'list', node('c'))['diverged']), insert(lab.waiting('b/x.db'), 4)


@for_group_and_single
def a_failover_keeps_the_lag_of_a_delayed_replica(lab, node):
    add_replica(lab, node), lab.stop('c'), lab.serve('c', '--db', node('c'), '--apply-delay', '1h')
    fail_over_behind_it(lab, node, '--apply-delay', '1h')
    assert values('c/x.db') == [1]
    lab.stop('c'), lab.start('c'), shows('c/x.db', 1, 2, 4)


@for_group_and_single
def a_failover_keeps_the_lag_of_a_held_replica(lab, node):
    add_replica(lab, node), lab.must('hold', node('c')), fail_over_behind_it(lab, node)
    assert values('c/x.db') == [1]
    lab.must('hold', node('c'), '--release'), shows('c/x.db', 1, 2, 4)


@case
def a_hold_after_an_unfinished_release_keeps_the_state(lab):
    create_with_backup(0)
    with lab.failing_disk(SYNCS_HANG='slow'):
        set_up(lab)
    lab.must('hold', B), insert(db := lab.waiting(A), 3), insert(db, 4), lab.stop('a')
    with slow_sync('b/*/intent', lambda: lab.tanist('hold', '--release', B)):
        early = lab.tanist('hold', B)
    eventually(lambda: 'error' not in lab.tanist('hold', B)), lab.stop('b')
    assert values(B) == [1, 2]
    assert 'error' in early  # the apply thread had not obeyed yet


@for_group_and_single
def diverged_commits_are_exported_only_after_the_commits_before_them(lab, node):
    run('a/x.db', "CREATE TABLE account(state); INSERT INTO account VALUES('open')"), add_replica(lab, node), become_equal('a', 'b', 'c')
    lab.must('hold', node('c')), (db := lab.waiting('a/x.db', 'durable:2')).execute("UPDATE account SET state='locked'"), lab.kill('b')
    db.executescript("PRAGMA tanist_ack='durable:1'; UPDATE account SET state='open'"), lab.kill('a'), lab.start('b'), lab.fail_over('a', node('b'))
    saved, = eventually(lambda: lab.must('diverged', 'list', node('c'))['diverged'])
    insert(lab.waiting('b/x.db'), 4), (export := lambda: lab.tanist('diverged', 'export', node('c'), saved['name'], 'out.db'))
    assert 'held or delayed' in str(export().get('error'))
    lab.must('hold', node('c'), '--release'), eventually(lambda: 'error' not in export())
    with stock('out.db') as out:
        assert ('account', 'open') in out.execute('SELECT tbl, here FROM tanist_row')


@for_group_and_single
def the_diverged_list_of_a_replica_is_not_complete_before_it_meets_the_new_primary(lab, node):
    add_replica(lab, node), lab.kill('b'), insert(lab.waiting('a/x.db'), 2)  # c confirms
    lab.kill('a', 'c'), lab.start('b'), lab.fail_over('a', node('b')), lab.stop('b'), lab.start('c')
    before = lab.must('diverged', 'list', node('c'))
    lab.start('b'), eventually(lambda: lab.must('diverged', 'list', node('c'))['diverged'])
    assert not before['complete']
    eventually(lambda: lab.must('diverged', 'list', node('c'))['complete'])


@case
def a_switchover_is_refused_if_only_this_delayed_node_could_confirm_applied(lab):
    create('a/x.db'), lab.cluster(ack='applied:1', apply_delay='1h')
    lab.set('b', ack='applied:1'), lab.stop('b'), lab.start('b'), lab.streams('a')
    assert 'this node has an apply_delay' in str(lab.tanist('switchover', 'a').get('error'))
    os.mkdir('c', 0o700), lab.start('c'), lab.add('a', 'c'), lab.streams('a', 2), lab.must('switchover', 'a', '--to', 'b')


def lose_pack():
    [os.remove(path) for path in glob.glob('b/.group') + glob.glob('b/.group-[ws]*')]


def damage_pack(change=lambda old: old[:len(old) // 8192 * 4096] + b'\xff' * 65536):
    with open('b/.group', 'r+b') as pack:
        before = os.fstat(pack.fileno())
        os.pwrite(pack.fileno(), change(pack.read()), 0)
    os.utime('b/.group', ns=(before.st_atime_ns, before.st_mtime_ns))


for name, harm in {'lost': lose_pack, 'damaged': damage_pack, 'restored': lambda: shutil.copy('old', 'b/.group')}.items():
    def test(lab, harm=harm):
        create('a/x.db', 1), create('a/big.db', 7, megabytes=1), lab.cluster(), lab.stop('b'), shutil.copy('b/.group', 'old'), lab.start('b')
        insert(lab.waiting('a/x.db', 'applied:1'), 2), lab.stop('b'), lab.start('b', '--apply-delay', '1h')
        lab.waiting('a/x.db').execute('DELETE FROM t'), lab.stop('b'), harm(), lab.start('b', '--apply-delay', '1h')
        eventually(lambda: 'error' not in lab.tanist('resync', 'a', 'b')), shows('b/x.db')
        assert [1, 2] in removed('b') and [7] in removed('b')
    test.__name__ = f'a_delayed_replica_whose_pack_was_{name}_keeps_its_databases_before_the_sync'
    case(test)


@case
def a_hold_without_a_daemon_warns_if_a_database_still_gets_a_commit(lab):
    create('a/x.db', 1), create('a/y.db'), lab.cluster(), lab.stop('b')
    assert 'warning' not in lab.must('hold', 'b')
    lab.must('hold', '--release', 'b'), lab.start('b'), lab.streams('a')
    with lab.write_lock('b/x.db'):
        lab.waiting('a/x.db').execute('DELETE FROM t'), insert(lab.waiting('a/y.db', 'applied:1'), 1), lab.stop('b')
    assert 'copy the files' in lab.must('hold', 'b')['warning']


for name, harm in {'': lambda: None, '_although_its_log_is_lost': lambda: shutil.rmtree('b/.group-tanist/log')}.items():
    def test(lab, harm=harm):
        create('a/x.db', 1), lab.cluster()
        with lab.write_lock('b/x.db'):
            insert(lab.waiting('a/x.db'), 2), eventually(lambda: lab.databases('b')['problems']), lab.stop('b'), harm()
            run('a/x.db', 'DELETE FROM t'), lab.start('b', '--apply-delay', '1h'), eventually(lambda: 'error' not in lab.tanist('resync', 'a', 'b'))
        shows('b/x.db')
        assert [1, 2] in removed('b')
    test.__name__ = 'a_delayed_replica_saves_a_file_that_is_behind_from_its_pack' + name
    case(test)


@case
def a_delayed_replica_saves_its_file_if_the_pack_has_unnoticed_damage(lab):
    create('a/x.db', "'precious'"), lab.cluster(), lab.stop('b'), damage_pack(lambda old: old.replace(b'precious', b'xxxxxxxx'))
    lab.start('b', '--apply-delay', '1h'), lab.waiting('a/x.db').execute('DELETE FROM t')
    eventually(lambda: 'error' not in lab.tanist('resync', 'a', 'b')), shows('b/x.db')
    assert ['precious'] in removed('b')


@case
def a_delayed_replica_says_that_its_copies_lack_the_state_of_a_lost_pack(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('b'), os.remove('b/.group'), lab.start('b', '--apply-delay', '1h')
    eventually(lambda: 'lack what only the pack had' in (lab.must('status', 'b')['notice'] or ''))
    assert [1] in removed('b')


@case
def a_delayed_replica_names_the_differing_file_that_it_cannot_copy(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('b'), lab.start('b', '--apply-delay', '1h'), lab.streams('a')
    with stock('b/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), eventually(lambda: 'error' not in lab.tanist('resync', 'a', 'b'))
        eventually(lambda: 'lack the file x.db' in (lab.must('status', 'b')['notice'] or ''))
    assert [1] in removed('b')


@for_group_and_single
def a_chmod_keeps_the_lag_of_a_new_replica(lab, node):
    delayed = lambda: lab.serve('c', '--db', node('c'), '--apply-delay', '1h')
    os.mkdir('c', 0o700), delayed(), lab.add(node('a'), 'c'), shows('c/x.db', 1), insert(lab.waiting('a/x.db', 'durable:2'), 2)
    lab.stop('c'), [os.chmod(path, 0o600) for path in glob.glob('c/x.db') + glob.glob('c/.group')], delayed()
    insert(lab.waiting('a/x.db', 'durable:2'), 3)
    assert values('c/x.db') == [1] and 'makes the replica anew' not in open('c.log').read()


def move_replica(lab, node, *words):
    lab.stop('b'), subprocess.run(['cp', *words, 'b', 'new'], check=True), os.rename('b', 'old'), os.rename('new', 'b')
    return lab.must('init', '--keep', node('b'))


@for_group_and_single
def a_held_replica_keeps_its_confirmed_commits_through_a_move(lab, node):
    insert(lab.waiting('a/x.db', 'applied:1'), 2), lab.must('hold', node('b')), insert(lab.waiting('a/x.db'), 3), lab.kill('a')
    assert 'warning' not in move_replica(lab, node, '-a')
    lab.start('b'), lab.must('hold', '--release', node('b')), lab.fail_over('a', node('b')), shows('b/x.db', 1, 2, 3)


@for_group_and_single
def init_warns_that_a_replica_which_was_copied_without_its_times_needs_a_sync(lab, node):
    assert 'need a sync' in move_replica(lab, node, '-r', '--preserve=mode')['warning']


@case
def a_hold_that_comes_after_a_sync_says_so_and_keeps_the_copies(lab):
    create(A, 1), set_up(lab), lab.stop('b'), start(lab, 'b', '--apply-delay', '1h')
    insert(db := lab.waiting(A), 2), db.close(), lab.stop('a')
    [os.remove(path) for path in [A, *glob.glob(A + '-[ws]*')]], create(A), start(lab, 'a'), shows(B)
    assert 'the newer one has the delayed commits' in lab.must('hold', B)['warning']
    (ancient := pathlib.Path(f'{B}-tanist/removed/{1:019}-z.db')).touch(), lab.stop('b'), start(lab, 'b', '--apply-delay', '1s')
    time.sleep(2)  # the first look comes after 0.5 s, and leaves no trace
    assert ancient.exists()
    lab.must('hold', '--release', B), eventually(lambda: not ancient.exists())


@case
def init_takes_no_replica_of_another_cluster_for_a_moved_one(lab):
    create(A, 1), set_up(lab), os.mkdir('p'), create('p/x.db', 77), lab.must('init', 'p/x.db'), start(lab, 'q')
    lab.add('p/x.db', 'q'), start(lab, 'p'), shows('q/x.db', 77), lab.stop('q'), lab.stop('b'), os.rename('q/x.db', B)
    assert 'need a sync' in lab.must('init', '--keep', B)['warning']
    start(lab, 'b'), shows(B, 1)


@for_group_and_single
def a_backup_of_a_delayed_replica_warns_of_the_commits_that_wait(lab, node):
    lab.stop('b'), lab.serve('b', '--db', node('b'), '--apply-delay', '1h'), insert(lab.waiting('a/x.db'), 2)
    eventually(lambda: lab.must('status', node('b'))['late']['waiting'])
    assert 'delays commits' in lab.must('backup', node('b'), 'copy')['warning']
