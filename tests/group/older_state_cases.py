"""A replica's directory is restored without its data, which has later commits."""
from groups import *
from schema_cases import for_group_and_single


def restore_state_of_b(lab):
    """The later commit changes no page that the older state remembers."""
    insert(db := lab.waiting('a/x.db', 'applied:1'), 2), subprocess.run('cp -a b/*-tanist old || cp -a b/.group-tanist old', shell=True, capture_output=True)
    db.execute('INSERT INTO ballast VALUES(7)'), lab.kill('a'), lab.stop('b')
    subprocess.run(['cp', '-a', 'old/.', glob.glob('b/*-tanist', include_hidden=True)[0]], check=True)


def ballast(path):
    with stock(path) as db:
        return db.execute('SELECT count(*) FROM ballast').fetchone()[0]


@for_group_and_single
def a_replica_whose_data_is_newer_than_its_state_needs_a_sync(lab, node):
    restore_state_of_b(lab), (rows := ballast('b/x.db')), lab.start('b')
    assert 'is newer than' in lab.problems(node('b')) and ballast('b/x.db') == rows
    assert 'error' in lab.tanist('promote', node('b'), '--force', '--accept-loss', '--assert-fenced', 'a', '--yes')
    lab.start('a'), insert(lab.waiting('a/x.db', 'applied:1'), 3), become_equal('a', 'b')
