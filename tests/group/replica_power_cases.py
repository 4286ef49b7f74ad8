"""A replica loses power at a chosen moment. They need root."""
from groups import *
from power_cases import sync

A, B, C = 'a/x.db', 'b/x.db', 'c/x.db'


def start(lab, node, *options):
    os.makedirs(node, exist_ok=True), lab.serve(node, '--db', node + '/x.db', *options)


def flag(path):
    with stock(path, 'ro') as db:
        return db.execute('SELECT v FROM u').fetchone()[0]


def idle_pair(lab, *options, replicas='b'):
    """The disk of b has rows 1 and 2, and the flag 5. Returns a connection to the primary."""
    lab.own_machine('b'), create(A, 1), run(A, 'CREATE TABLE u AS SELECT 5 AS v'), lab.must('init', A)
    for node in replicas:
        start(lab, node, *options), lab.add(A, node)
    start(lab, 'a'), insert(db := lab.waiting(A, f'durable:{len(replicas)}'), 2), become_equal('a', *replicas)
    eventually(lambda: os.path.getsize(B + '-wal') == 0), sync('-f', 'b')
    db.execute("PRAGMA tanist_ack='durable:1'")
    return db


def cut_with_the_wal_on_the_disk(lab):
    lab.kill('b'), sync(B + '-wal'), lab.kill('a'), lab.cut_power('b')


def read_a_minute_after_the_cut():
    then = os.stat(B + '-tanist/intent').st_mtime - 61
    os.utime(B + '-tanist/intent', (then, then)), values(B)


@case
def a_replica_keeps_no_discarded_commit_that_its_intent_has_lost(lab):
    db = idle_pair(lab, replicas='bc')
    lab.kill('c'), db.execute('UPDATE u SET v = 666'), eventually(lambda: flag(B) == 666), cut_with_the_wal_on_the_disk(lab)
    start(lab, 'c'), lab.fail_over('a', C), start(lab, 'b'), insert(lab.waiting(C, 'applied:1'), 3)
    assert flag(B) == flag(C) == 5


@case
def a_reader_after_a_power_cut_leaves_a_small_replica_fit_to_lead(lab):
    db = idle_pair(lab)
    db.execute('VACUUM'), insert(db, 3), shows(B, 1, 2, 3), cut_with_the_wal_on_the_disk(lab), read_a_minute_after_the_cut()
    start(lab, 'b'), lab.fail_over('a', B), shows(B, 1, 2, 3)


@case
def a_restore_after_a_power_cut_is_noticed_on_a_small_replica(lab):
    db = idle_pair(lab)
    db.execute('INSERT INTO ballast VALUES(1)'), eventually(lambda: os.path.getsize(B + '-wal') != 0), eventually(lambda: os.path.getsize(B + '-wal') == 0)
    earlier = pathlib.Path(B).read_bytes()
    insert(db, 3), shows(B, 1, 2, 3), eventually(lambda: os.path.getsize(B + '-wal') == 0), sync('-f', 'b')
    db.execute('VACUUM'), insert(db, 4), shows(B, 1, 2, 3, 4), cut_with_the_wal_on_the_disk(lab), read_a_minute_after_the_cut()
    pathlib.Path(B).write_bytes(earlier), start(lab, 'b')
    assert 'was restored' in open('b.log').read()


@case
def a_last_commit_that_restores_its_page_holds_no_earlier_ones_back(lab):
    db = idle_pair(lab)
    db.execute('UPDATE u SET v = 6'), insert(db, 3), insert(db, 4), db.execute('UPDATE u SET v = 5')
    lab.kill('a'), lab.cut_power('b'), start(lab, 'b'), shows(B, 1, 2, 3, 4)


@case
def a_file_that_a_power_cut_has_emptied_does_not_stay_under_its_former_name(lab):
    lab.own_machine('b'), create('a/old.db', 1), lab.cluster(), create(A, 1, megabytes=1), shows(B, 1)
    pathlib.Path('b/journal').touch(), sync('b/journal')
    os.rename(A, 'a/y.db'), shows('b/y.db', 1), insert(lab.waiting('a/old.db'), 2), lab.cut_power('b')
    lab.start('b'), shows('b/y.db', 1), eventually(lambda: not os.path.exists(B))
