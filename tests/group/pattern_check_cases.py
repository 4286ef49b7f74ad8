"""The directories of a group's patterns are checked before the patterns count."""
import locale
import shutil

from groups import *


def configure(text):
    pathlib.Path('a.toml').write_text(text)
    return '--config', 'a.toml'


for name, replace in {
    'a_link_to_its_copy': lambda: (shutil.copytree('a/eu', 'big'), shutil.rmtree('a/eu'), os.symlink('../big', 'a/eu')),
    'a_link_to_itself': lambda: (os.rename('a/eu', 'big'), os.symlink('../big', 'a/eu')),
    'a_copy_that_all_may_write': lambda: (os.rename('a/eu', 'old'), shutil.copytree('old', 'a/eu'), os.chmod('a/eu', 0o777)),
    'writable_for_all': lambda: os.chmod('a/eu', 0o777),
}.items():
    def test(lab, replace=replace):
        os.mkdir('a/eu'), create('a/x.db'), create('a/eu/y.db', 1), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db')
        lab.cluster(), lab.stop('a'), replace(), lab.start('a'), eventually(lambda: lab.problems('a')), lab.streams('a')
        run('a/eu/y.db', 'INSERT INTO t VALUES(2)')
        assert 'may have commits' in str(said := lab.tanist('switchover', 'a', '--to', 'b')) or values('b/eu/y.db') == [1, 2], said
    test.__name__ = 'a_switchover_leaves_no_commit_in_a_directory_that_became_' + name
    case(test)


@case
def a_refused_init_drops_no_database(lab):
    create('a/x.db', 1), create('a/y.sqlite', 1), lab.cluster(), lab.stop('a'), os.mkdir('a/eu'), os.chmod('a/eu', 0o777)
    assert 'can be written by others' in str(lab.tanist('init', 'a', '--drop', '--pattern', '*.db', '--pattern', 'eu/*.db'))
    lab.start('a'), run('a/y.sqlite', 'INSERT INTO t VALUES(2)'), shows('b/y.sqlite', 1, 2)


@case
def a_refused_first_init_leaves_no_group(lab):
    create('a/x.db', 1), os.mkdir('a/eu'), os.chmod('a/eu', 0o777)
    assert 'error' in lab.tanist('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db')
    lab.must('init', 'a/x.db')


@case
def a_configuration_that_takes_a_database_for_a_directory_adds_no_pattern(lab):
    create('a/main.db', 1), lab.must('init', 'a', '--pattern', 'main.db')
    assert 'main.db is a file' in lab.refusal(*configure('[group]\npath = "a"\n[[directory]]\npath = "a/main.db"\n'))
    lab.cluster(), shows('b/main.db', 1)


@case
def a_configuration_adds_no_pattern_in_another_group(lab):
    os.mkdir('a/eu'), create('a/x.db'), create('a/eu/y.db'), lab.cluster(), lab.must('init', 'a/eu'), lab.stop('a')
    assert 'is another group' in lab.refusal(*configure('[[directory]]\npath = "a"\n[[directory]]\npath = "a/eu"\n'))
    lab.start('a'), lab.streams('a'), lab.must('switchover', 'a', '--to', 'b')


@case
def the_root_directory_is_no_group(lab):
    assert '/ cannot be a group' in lab.refusal(*configure('[group]\npath = "/"\n'))
    assert '/ cannot be a group' in str(lab.tanist('init', '/', '--pattern', '..'))  # this pattern keeps a fault from writing there


@case
def a_second_group_in_a_configuration_is_refused(lab):
    os.mkdir('c'), lab.must('init', 'a'), lab.must('init', 'c')
    assert 'serves one group' in lab.refusal(*configure('[[group]]\npath = "a"\n[[group]]\npath = "c"\n'))


@case
def the_extension_matches_the_same_names_as_the_daemon_in_any_locale(lab):
    locale.setlocale(locale.LC_CTYPE, 'C.UTF-8')  # as Python does at its start
    create('a/é.db'), create('a/éé.db'), lab.must('init', 'a', '--pattern', '????.db', '--pattern', '?.db'), lab.cluster(ack='applied:1')
    insert(lab.connect('a/é.db'), 1), insert(lab.connect('a/éé.db'), 1), lab.kill('b')
    assert failure(lab.waiting('a/éé.db', timeout='50ms'), 'INSERT INTO t VALUES(2)') == UNCONFIRMED
    assert digests('b').keys() == {'éé.db'}


@case
def an_empty_mount_point_with_any_mode_prevents_no_switchover(lab):
    os.mkdir('a/eu'), create('a/eu/y.db', 1), lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db'), lab.cluster(), lab.stop('a')
    os.rename('a/eu', 'disk'), os.mkdir('a/eu'), os.chmod('a/eu', 0o777), lab.start('a'), eventually(lambda: lab.problems('a')), lab.streams('a')
    lab.must('switchover', 'a', '--to', 'b'), shows('b/eu/y.db', 1)


@case
def a_repeated_init_passes_although_a_directory_has_become_a_link(lab):
    init = lambda: lab.must('init', 'a', '--pattern', '*.db', '--pattern', 'eu/*.db')
    init(), os.mkdir('big'), shutil.rmtree('a/eu', ignore_errors=True), os.symlink('../big', 'a/eu'), init()


@case
def an_init_that_cannot_make_the_pack_drops_no_database(lab):
    create('a/x.db', 1), create('a/y.sqlite', 1), lab.cluster(), lab.stop('a'), os.remove('a/.group'), os.rename('a/x.db', 'x')
    assert 'cannot be read: x.db' in str(lab.tanist('init', 'a', '--drop', '--pattern', '*.db'))
    os.rename('x', 'a/x.db'), lab.must('init', 'a'), lab.start('a'), run('a/y.sqlite', 'INSERT INTO t VALUES(2)'), shows('b/y.sqlite', 1, 2)
