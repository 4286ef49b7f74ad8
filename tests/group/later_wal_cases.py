"""The role changes while a program uses another -shm or -wal than the engine."""
from groups import *
from hidden_restore_cases import removed_under_the_engine
from sync_cases import A, B, set_up, start


def demotion_saves_commit(lab, *suffixes):
    with removed_under_the_engine(lab, *suffixes):
        insert(db := stock(A).thing, 3), lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', lab.endpoint('a'), '--yes')
    eventually(lambda: 'cannot become a replica yet' in open('a.log').read() and 'end all programs' in lab.problems(A))
    insert(db, 4), db.close(), (saved := eventually(lambda: lab.must('diverged', 'list', A)['diverged'])), shows(A, 1, 2)
    eventually(lambda: 'error' not in lab.tanist('diverged', 'export', A, saved[0]['name'], 'out.db'))
    with stock('out.db') as out:
        assert {(3,), (4,)} <= set(out.execute('SELECT here FROM tanist_row'))


@case
def a_demotion_saves_the_commits_beside_a_later_shm(lab):
    demotion_saves_commit(lab, '-shm')


@case
def a_demotion_saves_the_commits_beside_a_later_shm_and_wal(lab):
    demotion_saves_commit(lab, '-shm', '-wal')


@case
def a_fence_overwrites_no_commit_beside_a_later_shm(lab):
    with removed_under_the_engine(lab, '-shm'):
        insert(db := stock(A).thing, 3)
    said = str(lab.tanist('fence', A))
    db.close(), shows(B, 1, 2, 3), eventually(lambda: is_read_only(A))
    assert '-shm was removed' in said


@case
def a_fence_destroys_no_commit_of_a_removed_wal(lab):
    create(A, 1), set_up(lab), eventually(lambda: not os.path.exists(A + '-wal'))  # the first sync has ended
    insert(db := stock(A).thing, 2), shows(B, 1, 2), os.remove(A + '-wal')
    assert '-wal was removed' in lab.must('fence', A)['stock_processes']
    db.close(), eventually(lambda: 'every write is refused' in lab.problems(A)), shows(A, 1, 2), shows(B, 1, 2)


@case
def a_sync_costs_no_commit_of_a_removed_wal(lab):
    create(A, 1, megabytes=30), lab.must('init', A), insert(db := stock(A).thing, 2)
    start(lab, 'b'), lab.add(A, 'b'), start(lab, 'a')
    reads = lambda: sum(path.endswith('x.db-wal') for path in lab.open_files('a')) > 3  # capture has three
    eventually(lambda: reads() or 'sync is installed' in open('b.log').read())
    os.remove(A + '-wal'), db.close(), eventually(lambda: 'moved, replaced or deleted' in open('a.log').read())
    shows(B, 1, 2), lab.stop('a'), shows(A, 1, 2)
