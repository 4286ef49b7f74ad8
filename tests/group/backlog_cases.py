"""A replica has more unapplied commits than log_bytes_max."""
from groups import *
from sync_cases import A, B, start

SMALL_LOG = ('--log-bytes-max', '1MiB')


def set_up(lab, *options):
    create(A, megabytes=1), lab.must('init', A), start(lab, 'b', *options), lab.add(A, 'b'), start(lab, 'a')
    insert(lab.waiting(A, 'applied:1'), 0)


def rewrite(db, megabytes):
    for _ in range(megabytes):
        db.execute('UPDATE ballast SET b = randomblob(1000000)')


def outlast_retention(lab, db):
    """Each pass of the replica's retention publishes the size of its log."""
    rewrite(db, 4)
    for _ in range(2):
        before = lab.must('status', B)['log']['bytes']
        eventually(lambda: db.execute('INSERT INTO ballast VALUES(0)') and lab.must('status', B)['log']['bytes'] != before)


@case
def a_backlog_behind_a_lock_keeps_its_confirmed_commits(lab):
    set_up(lab, *SMALL_LOG), (db := lab.waiting(A))
    with lab.write_lock(B):
        insert(db, 1), outlast_retention(lab, db), insert(db, 2), insert(db, 3), db.close(), lab.kill('a')
    eventually(lambda: values(B)[:3] == [0, 1, 2]), eventually(lambda: lab.must('status', B)['log']['bytes'] < 2 << 20)


@case
def a_backlog_stays_when_its_hold_ends(lab):
    set_up(lab, *SMALL_LOG), (db := lab.waiting(A)), lab.must('hold', B), insert(db, 1), rewrite(db, 4), insert(db, 2)
    with lab.write_lock(B):
        lab.must('hold', B, '--release'), outlast_retention(lab, db), db.close(), lab.kill('a')
    shows(B, 0, 1, 2)


@case
def a_backlog_leaves_room_to_be_applied(lab):
    lab.small_disk('b'), set_up(lab, '--log-bytes-max', '8MiB'), (db := lab.connect(A))
    with lab.write_lock(B):
        db.executescript('CREATE TABLE more(b);' + 'INSERT INTO more VALUES(randomblob(1000000));' * 16), rewrite(db, 90)
        eventually(lambda: 'unapplied commits' in str(lab.must('status', A)['replicas']))
    become_equal('a', 'b'), eventually(lambda: not lab.problems(B))


@case
def a_backlog_of_a_sync_does_not_make_it_begin_again(lab):
    set_up(lab, *SMALL_LOG), (db := lab.connect(A))
    with lab.write_lock(B):
        repair = beside(lab.must, 'resync', A, 'b')
        eventually(lambda: os.path.exists(B + '-tanist/base/install')), outlast_retention(lab, db)
    repair.result(), become_equal('a', 'b')
    assert open('b.log').read().count('the sync is installed') == 2
