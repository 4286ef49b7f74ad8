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


@contextlib.contextmanager
def unpacked(lab, *names):
    """Each of these databases has the row 2, which the daemon cannot read. a/y.db commits later."""
    with contextlib.ExitStack() as programs:
        for name in names:
            programs.enter_context(stock('a/' + name)).executescript('PRAGMA locking_mode=EXCLUSIVE; INSERT INTO t VALUES(2)')
        eventually(lambda: lab.databases('a')['with_problem'] == len(names))
        run('a/y.db', 'INSERT INTO t VALUES(2)'), shows('b/y.db', 1, 2)
        yield


def archived_pair(lab):
    create('a/x.db', 1), create('a/y.db', 1), lab.cluster(archive=lab.folder + '/archive', archive_every='20ms')


def remarks(lab, *words):
    return ' '.join(lab.must('restore', 'archive', *words)['remarks'])


@case
def a_restore_to_a_time_names_the_database_whose_commits_were_not_packed_then(lab):
    archived_pair(lab)
    with unpacked(lab, 'x.db'):
        lab.wait_archived('a'), (then := lab.must('restore', 'archive', '--dry-run')['time'])
    shows('b/x.db', 1, 2), lab.wait_archived('a')
    assert 'x.db may lack changes' in remarks(lab, 'all', '--to-time', then) and values('all/x.db') == [1]
    assert 'x.db may lack changes' in remarks(lab, 'x', '--to-time', then, '--database', 'x.db')
    assert 'may lack' not in remarks(lab, 'y', '--to-time', then, '--database', 'y.db') + remarks(lab, 'later')


@case
def a_backup_of_a_replica_names_the_database_whose_commits_are_not_packed(lab):
    archived_pair(lab)
    with unpacked(lab, 'x.db'):
        assert all('x.db may lack changes' in lab.must('backup', source, out)['warning'] for source, out in [('b', 'all'), ('b/x.db', 'x')])
        assert lab.must('backup', 'b/y.db', 'y')['warning'] == ''
    shows('b/x.db', 1, 2)
    assert lab.must('backup', 'b', 'later')['warning'] == ''


@case
def a_restart_keeps_the_time_since_which_a_database_is_not_packed(lab):
    archived_pair(lab)
    with unpacked(lab, 'x.db'):
        (before := lab.must('backup', 'b', 'first')['warning']), lab.kill('a'), lab.start('a')
        run('a/y.db', 'INSERT INTO t VALUES(3)'), shows('b/y.db', 1, 2, 3)
        assert 'x.db may lack' in before and lab.must('backup', 'b', 'second')['warning'] == before


@case
def a_promoted_replica_forgets_what_its_former_primary_had_not_packed(lab):
    archived_pair(lab)
    with unpacked(lab, 'x.db'):
        lab.fail_over(), lab.streams('b', 0)
        assert 'may lack' not in lab.must('backup', 'b', 'all')['warning']


@case
def a_backup_doubts_each_database_if_more_are_not_packed_than_the_pack_lists(lab):
    names = [f'{n}.db' for n in range(70)]
    [create('a/' + name, 1) for name in names], archived_pair(lab)
    with unpacked(lab, *names):
        assert 'and more may lack' in lab.must('backup', 'b', 'all')['warning']
        assert all('may lack' in lab.must('backup', 'b/' + name, name)['warning'] for name in names[-7:])


@case
def restore_if_missing_logs_the_database_whose_commits_were_not_packed(lab):
    archived_pair(lab)
    with unpacked(lab, 'x.db'):
        lab.wait_archived('a'), lab.kill('a', 'b')
    shutil.rmtree('a'), shutil.rmtree('b'), os.mkdir('a'), lab.daemon('a/', *RESTORES), shows('a/x.db', 1)
    assert 'x.db may lack changes' in open('a/.log').read()


@case
def a_file_that_a_new_daemon_cannot_check_causes_no_commit(lab):
    create('a/x.db', 1), lab.cluster(), (end := lab.must('status', 'a')['log']['end'])
    with stock('a/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), lab.stop('a'), lab.start('a')
        eventually(lambda: lab.databases('a')['with_problem'])
    eventually(lambda: not lab.databases('a')['pending'])
    assert lab.must('status', 'a')['log']['end'] == end


@case
def a_locked_file_on_a_full_disk_puts_no_other_database_in_doubt(lab):
    lab.small_disk('a'), create('a/x.db', 1), create('a/y.db', 1), lab.cluster(), lab.stop('a'), lab.start('a'), lab.streams('a')
    with stock('a/x.db') as reader:
        reader.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t')
        with full_disk('a'):
            os.utime('a/x.db'), eventually(lambda: lab.databases('a')['with_problem'])
            assert 'y.db' not in str(lab.tanist('backup', 'a', 'out'))


def zero_first_leaf(pack, table):
    with stock(pack, 'ro') as db:
        page, = db.execute("SELECT pageno FROM dbstat WHERE name = ? AND pagetype = 'leaf' ORDER BY path", (table,)).fetchone()
        size, = db.execute('PRAGMA page_size').fetchone()
        last, = db.execute('SELECT name FROM files ORDER BY id DESC').fetchone()
    with open(pack, 'r+b') as file:
        file.seek((page - 1) * size), file.write(bytes(size))
    return last.decode()


@case
def damage_at_the_list_of_unpacked_files_prevents_no_restore_of_another_database(lab):
    create('a/x.db', 1, megabytes=1), create('a/y.db', 1, megabytes=1), lab.must('init', 'a'), (name := zero_first_leaf('a/.group', 'pages'))
    lab.set('a', archive=lab.folder + '/archive'), lab.start('a')
    eventually(lambda: 'does not tell' in str(lab.tanist('restore', 'archive', 'out', '--database', name)))
    assert values('out') == [1]


@case
def a_locked_file_puts_a_backup_in_doubt_only_after_its_first_commit(lab):
    archived_pair(lab)
    with stock('a/x.db') as db:
        db.executescript('PRAGMA locking_mode=EXCLUSIVE; SELECT * FROM t'), eventually(lambda: lab.databases('a')['with_problem'])
        run('a/y.db', 'INSERT INTO t VALUES(2)'), shows('b/y.db', 1, 2)
        assert lab.must('backup', 'b', 'first')['warning'] == ''
        insert(db, 2), eventually(lambda: 'x.db may lack' in lab.must('backup', 'b', str(uuid.uuid4()))['warning'])
