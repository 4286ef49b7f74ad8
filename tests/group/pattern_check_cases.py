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
