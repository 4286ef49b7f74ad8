"""A group's backup, its restore and its saved copies, beside files that are replaced or left over."""
import shutil

from groups import *

RESTORES = '--archive', 'archive', '--restore-if-missing', 'true'


def archive(lab):
    lab.cluster('a', archive=lab.folder + '/archive', archive_every='20ms'), lab.wait_archived('a'), lab.stop('a')


@case
def a_backup_waits_for_a_database_that_is_replaced_meanwhile(lab):
    create('a/x.db', 1, megabytes=3)
    with lab.failing_disk(OWN_READS_HANG='hang'):
        lab.cluster('a')
    os.symlink('a/*.db', 'hang'), run('a/x.db', 'INSERT INTO t VALUES(2)'), eventually(lambda: os.path.exists('hang.seen'))
    backup = lab.spawn([lab.build + '/tanist', 'backup', 'a', 'copy'], 'backup.log')
    eventually(lambda: any(os.path.realpath(fd).endswith('/requests') for fd in glob.glob(f'/proc/{backup.pid}/fd/*')))
    run('a/x.db', "VACUUM INTO 'compact'"), os.rename('compact', 'a/x.db')
    assert backup.wait(PATIENCE) == 3  # the daemon cannot read the new file either


@case
def restore_if_missing_empties_no_pack_that_a_primary_has_left(lab):
    create('a/x.db', 1), archive(lab), subprocess.run('rm -r a/* a/.group-tanist', shell=True, check=True)
    assert 'x.db is missing' in lab.refusal('--db', 'a/', *RESTORES)
    os.rename('a/.group', 'old'), lab.daemon('a/', *RESTORES), shows('a/x.db', 1)


@case
def a_restore_that_meets_a_database_names_the_way_to_all_of_them(lab):
    os.makedirs('a/s'), create('a/s/x.db', 1), create('a/y.db', 2), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 's/*.db')
    archive(lab), os.rename('a/s', 's'), shutil.rmtree('a'), os.mkdir('a'), os.rename('s', 'a/s')  # only that disk is left
    assert 'move its databases away' in lab.refusal('--db', 'a/', *RESTORES)
    os.rename('a/s/x.db', 'kept'), lab.daemon('a/', *RESTORES), shows('a/s/x.db', 1), shows('a/y.db', 2)


@case
def a_diverged_database_keeps_its_name_if_its_pattern_was_discarded(lab):
    os.makedirs('a/s'), create('a/s/x.db', 1), lab.must('init', 'a', '--pattern', '*.db'), lab.cluster(), lab.kill('b'), lab.stop('a')
    lab.must('init', 'a', '--pattern', '*.db', '--pattern', 's/*.db'), lab.start('a'), lab.must('backup', 'a', 'packed'), lab.kill('a')
    lab.start('b'), lab.fail_over(), lab.start('a'), lab.streams('b')
    assert (names := [one['name'] for one in lab.must('diverged', 'list', 'a')['diverged']]) == ['s/x.db'], names


@case
def restore_if_missing_deletes_no_database_from_a_pack_whose_other_files_are_left(lab):
    create('a/x.db', 1), create('a/y.db', 2), archive(lab), shutil.rmtree('a/.group-tanist'), os.remove('a/y.db')
    assert 'y.db is missing' in lab.refusal('--db', 'a/', *RESTORES)
    lab.tanist('backup', 'a', 'out')
    assert values('out/y.db') == [2]
