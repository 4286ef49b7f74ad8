"""A snapshot of btrfs has the inodes and birth times of its original."""
import shutil

from groups import *


def btrfs(*words):
    subprocess.run(['btrfs', '-q', 'subvolume', *words], check=True)


def enter_btrfs(lab, *subvolumes):
    if not (mkfs := shutil.which('mkfs.btrfs', path='/usr/sbin:/sbin')):
        raise Skipped('it needs btrfs-progs')
    subprocess.run(['truncate', '-s', '300M', 'image'], check=True)
    subprocess.run([mkfs, '-q', 'image'], capture_output=True, check=True)
    lab.mount(lab.folder + '/btrfs', '-o', 'loop', 'image')
    os.chdir('btrfs')
    for name in subvolumes:
        btrfs('create', name)


def roll_back(directory):
    os.rename(directory, 'former'), os.rename('snapshot', directory)


def pair_on_btrfs(lab):
    enter_btrfs(lab, 'a', 'b')
    create('a/x.db')
    lab.must('init', 'a/x.db')
    lab.serve('b', '--db', 'b/x.db')
    lab.must('members', 'add', 'a/x.db', lab.endpoint('b'))
    lab.serve('a', '--db', 'a/x.db')
    with contextlib.closing(lab.waiting('a/x.db', 'applied:1')) as db:
        insert(db, 1)


@case
def a_replica_that_is_rolled_back_to_a_snapshot_ends(lab):
    pair_on_btrfs(lab)
    btrfs('snapshot', 'b', 'snapshot'), roll_back('b')
    assert lab.nodes['b'].wait(PATIENCE) != 0


@case
def a_primary_that_is_rolled_back_to_a_snapshot_takes_no_commit_from_its_replica(lab):
    pair_on_btrfs(lab)
    btrfs('snapshot', 'a', 'snapshot')
    run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2)
    roll_back('a')
    assert lab.nodes['a'].wait(PATIENCE) != 0
    lab.serve('a', '--db', 'a/x.db')
    eventually(lambda: lab.must('status', 'a/x.db')['role'] == 'fenced')
    assert values('b/x.db') == [1, 2]


@case
def a_snapshot_beside_a_stopped_primary_is_a_copy(lab):
    pair_on_btrfs(lab)
    lab.kill('a')
    btrfs('snapshot', 'a', 'staging')
    assert failure(lab.connect('staging/x.db'), 'DELETE FROM t') & 0xff == sqlite3.SQLITE_READONLY
    os.rename('a', 'renamed')
    lab.serve('a', '--db', 'renamed/x.db')
    insert(lab.waiting('renamed/x.db'), 2)


@case
def a_directory_that_is_rolled_back_to_a_snapshot_confirms_no_commit_of_the_former(lab):
    enter_btrfs(lab, 'a', 'a/s')
    create('a/s/x.db')
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    btrfs('snapshot', 'a/s', 'snapshot')
    insert(db := lab.waiting('a/s/x.db', 'applied:1'), 1)
    roll_back('a/s')
    eventually(lambda: '.group-accept' in lab.must('status', 'a')['problem'])
    assert failure(db, 'INSERT INTO t VALUES(2)') == sqlite3.SQLITE_READONLY_DBMOVED
    pathlib.Path('a/s/.group-accept').touch()
    shows('b/s/x.db')
    assert removed('b') == [[1]]


@case
def a_hard_link_on_btrfs_is_refused_unless_it_leads_to_a_snapshot(lab):
    pair_on_btrfs(lab)
    btrfs('snapshot', 'a', 'snapshot')
    os.link('a/x.db', 'a/link.db'), os.link('snapshot/x.db', 'snapshot/link.db')
    assert 'under another name' in why_not_opened(lab, 'a/link.db')
    assert why_not_opened(lab, 'snapshot/link.db') is None


@case
def a_replica_that_was_rolled_back_needs_no_word_to_lead_again(lab):
    enter_btrfs(lab, 'a')
    os.mkdir('a/s'), create('a/s/x.db')
    lab.must('init', 'a', '--pattern', 's/*.db')
    lab.cluster()
    lab.must('switchover', 'a'), lab.streams('b'), lab.kill('a')
    btrfs('snapshot', 'a', 'snapshot'), roll_back('a')
    lab.start('a'), insert(lab.waiting('b/s/x.db', 'applied:1'), 1)
    eventually(lambda: 'error' not in lab.tanist('switchover', 'b'))
    insert(lab.waiting('a/s/x.db'), 2)


@case
def a_failed_call_erases_no_subvolume_from_a_mark(lab):
    enter_btrfs(lab), os.makedirs('a/s'), create('a/s/x.db'), lab.must('init', 'a', '--pattern', 's/*.db')
    os.symlink('0 open:*/a/s/', '../fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.start('a'), eventually(lambda: 'a/s' in lab.problems('a')), lab.kill('a'), os.rename('a/s', 'apart')
    assert 'apart from its group' in str(lab.tanist('init', 'apart/x.db'))
