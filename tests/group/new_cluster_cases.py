"""A node has lost its directory, and its files and its pack go into a new cluster or a new replica."""
import shutil

from groups import *


def pack_has_more_than_file(lab, then):
    """b has confirmed the row 2, which its x.db lacks."""
    create('a/x.db', 1), lab.cluster()
    with lab.write_lock('b/x.db'):
        insert(lab.waiting('a/x.db'), 2), eventually(lambda: lab.databases('b')['pending']), then(), lab.stop('b')


@case
def init_drops_no_commit_of_a_file_that_a_promotion_has_left_behind(lab):
    pack_has_more_than_file(lab, lab.fail_over), shutil.rmtree('b/.group-tanist')
    assert 'x.db differs' in str(lab.tanist('init', 'b'))
    lab.tanist('backup', 'b', 'out')
    assert values('out/x.db') == [1, 2]


@case
def init_keep_drops_no_commit_of_a_replica_with_an_emptied_directory(lab):
    pack_has_more_than_file(lab, lambda: None), shutil.rmtree('b/.group-tanist'), os.mkdir('b/.group-tanist', 0o700)
    assert 'x.db differs' in str(lab.tanist('init', '--keep', 'b'))


@case
def the_doctor_of_a_stopped_primary_names_a_file_that_is_behind(lab):
    pack_has_more_than_file(lab, lab.fail_over)
    assert 'x.db may lack commits' in str(lab.tanist('doctor', 'b'))


@case
def init_unmarks_the_files_of_a_group_that_was_removed(lab):
    create('a/x.db', 1), lab.cluster(), lab.must('fence', 'a'), lab.stop('a'), subprocess.run('rm -r a/.group*', shell=True)
    lab.must('init', 'a')
    assert not is_read_only('a/x.db')


@case
def a_left_pack_is_no_consent_to_replace_a_database_in_use(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('b'), shutil.rmtree('b/.group-tanist'), insert(db := lab.connect('b/x.db'), 99), db.close()
    assert 'x.db is no file of a replica' in lab.refusal('--db', 'b/', '--listen', lab.endpoint('b')) and values('b/x.db') == [1, 99]
    lab.start('b', '--replace'), shows('b/x.db', 1)


@case
def replace_works_beside_restore_if_missing(lab):
    os.mkdir('b'), create('b/x.db', 1), os.mkdir('archive')
    lab.start('b', '--replace', '--archive', 'archive', '--restore-if-missing', 'true')


@case
def a_replica_in_an_image_does_not_start_beside_a_reader_of_its_databases(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('b'), os.rename('b', 'image'), os.mkdir('upper', 0o700), os.mkdir('work')
    lab.mount('b', '-t', 'overlay', '-o', 'lowerdir=image,upperdir=upper,workdir=work', 'overlay')
    with stock('b/x.db', 'ro') as reader:
        reader.execute('SELECT v FROM t').fetchall()
        assert 'x.db may be part of an image' in lab.refusal('--db', 'b/', '--listen', lab.endpoint('b'))
    lab.start('b'), run('a/x.db', 'INSERT INTO t VALUES(2)'), shows('b/x.db', 1, 2)


@case
def init_drops_no_commit_of_a_locked_file_that_a_promotion_has_left_behind(lab):
    pack_has_more_than_file(lab, lab.fail_over), shutil.rmtree('b/.group-tanist')
    with stock('b/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t')
        assert 'x.db is locked' in str(lab.tanist('init', 'b'))


def leave_replica_of_subdirectory(lab):
    os.makedirs('a/t'), create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), lab.stop('b'), shutil.rmtree('b/.group-tanist')


@case
def a_left_pack_tells_which_databases_a_replica_would_replace(lab):
    leave_replica_of_subdirectory(lab), insert(db := lab.connect('b/t/x.db'), 99), db.close()
    assert 't/x.db is no file of a replica' in lab.refusal('--db', 'b/', '--listen', lab.endpoint('b'))


@case
def files_that_a_replica_leaves_alone_need_no_replace(lab):
    leave_replica_of_subdirectory(lab), create('b/local.db', 5), pathlib.Path('b/t/Thumbs.db').write_text('x' * 5000)
    lab.start('b'), run('a/t/x.db', 'INSERT INTO t VALUES(2)'), shows('b/t/x.db', 1, 2)


@case
def an_early_readers_empty_file_on_overlayfs_prevents_no_start(lab):
    [os.mkdir(name, 0o700) for name in ('image', 'upper', 'work')], create('a/x.db', 1)
    lab.mount('b', '-t', 'overlay', '-o', 'lowerdir=image,upperdir=upper,workdir=work', 'overlay')
    with stock('b/x.db'):
        lab.cluster(), shows('b/x.db', 1)


@case
def a_primary_without_a_commit_saves_nothing_after_a_kill(lab):
    create('a/x.db', 1), create('a/y.db', 1), lab.cluster(), lab.fail_over(), insert(lab.connect('b/x.db'), 2)
    lab.start('a'), shows('a/x.db', 1, 2)
    assert not lab.saved('a')


@case
def the_advice_for_a_moved_group_works_after_a_plain_init(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'n']), shutil.rmtree('a')
    assert f'remove {lab.folder}/n/.group-tanist, ' in (done := lab.must('init', 'n'))['warnings'][-1]
    shutil.rmtree('n/.group-tanist'), os.rename(done['set_aside'], 'n/.group-tanist'), lab.must('init', '--keep', 'n')
    lab.start('n'), insert(lab.connect('n/x.db'), 2), shows('b/x.db', 1, 2)


@case
def a_primary_without_a_commit_since_its_boot_saves_nothing_after_a_kill(lab):
    lab.own_machine('a'), create('a/x.db', 1), lab.cluster(), lab.stop('a')
    subprocess.run(['sync', '-f', 'a']), lab.cut_power('a'), lab.start('a'), lab.streams('a')
    lab.fail_over(), insert(lab.connect('b/x.db'), 2), lab.start('a'), shows('a/x.db', 1, 2)
    assert not lab.saved('a')


@case
def a_single_database_that_is_open_without_a_commit_has_no_gap_after_a_kill(lab):
    create('a/x.db', 1), os.mkdir('b'), lab.must('init', 'a/x.db'), lab.serve('b', '--db', 'b/x.db'), lab.add('a/x.db', 'b')
    with stock('a/x.db') as db:
        db.execute('SELECT * FROM t').fetchall(), lab.serve('a', '--db', 'a/x.db'), shows('b/x.db', 1), lab.kill('a')
    lab.serve('a', '--db', 'a/x.db'), insert(lab.waiting('a/x.db'), 2)
    assert open('a.log').read().count('compare the database anew') == 1
