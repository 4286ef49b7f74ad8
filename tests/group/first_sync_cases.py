"""What lies at a replica's path is checked before a sync overwrites it, and is kept for a while."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start

FOREIGN = 'holds another database'


def kept():
    return [values(path) for path in sorted(glob.glob(B + '-tanist/removed/*.db'))]


def refuse_later_database(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b'), create(B, 7), eventually(lambda: FOREIGN in lab.problems(B))
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: FOREIGN in str(lab.must('status', A)['replicas']))
    assert not os.path.exists(B + '-shm') and values(B) == [7]


@case
def a_database_that_comes_before_the_first_sync_stays_until_it_is_moved(lab):
    refuse_later_database(lab), lab.stop('b'), start(lab, 'b'), eventually(lambda: FOREIGN in lab.problems(B))
    os.rename(B, 'b/own'), shows(B, 1), eventually(lambda: not lab.problems(B))
    assert values('b/own') == [7]


@case
def a_database_that_comes_before_the_first_sync_gives_way_to_replace_and_is_kept(lab):
    refuse_later_database(lab), lab.stop('b'), start(lab, 'b', '--replace'), shows(B, 1)
    assert kept() == [[7]] and not lab.problems(B)


@case
def a_database_that_comes_before_the_first_sync_may_become_a_primary(lab):
    refuse_later_database(lab), lab.stop('b'), shutil.rmtree(B + '-tanist'), lab.must('init', B), start(lab, 'b')
    assert values(B) == [7] and lab.must('status', B)['role'] == 'primary'


@case
def a_database_that_comes_during_the_first_sync_stays(lab):
    create(A, 1), lab.must('init', A), os.symlink('base/*', 'hang')
    with lab.failing_disk(OWN_WRITES_HANG='hang'):
        start(lab, 'b')
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: os.path.exists('hang.seen')), create(B, 7), os.remove('hang')
    eventually(lambda: FOREIGN in str(lab.must('status', A)['replicas']))
    assert values(B) == [7]


@case
def a_file_without_data_of_its_own_stops_no_first_sync(lab):
    create(A, 1), set_up(lab), lab.stop('b')
    for node, make in zip('cdef', (lambda path: run(path, 'VACUUM'), lambda path: pathlib.Path(path).touch(), lambda path: run(path, 'PRAGMA journal_mode=WAL'),
                                  lambda path: shutil.copy(B, path))):
        start(lab, node), make(node + '/x.db'), lab.add(A, node)
        eventually(lambda: lab.must('status', node + '/x.db')['data'] == 'whole'), shows(node + '/x.db', 1)


@case
def replace_at_an_empty_path_gives_no_later_database_up(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b', '--replace'), lab.stop('b'), pathlib.Path(B).touch()
    start(lab, 'b', '--replace'), lab.stop('b'), start(lab, 'b'), create(B, 7)
    lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: FOREIGN in lab.problems(B))
    assert values(B) == [7]


@case
def one_start_with_replace_allows_a_later_first_sync(lab):
    create(A, 1), os.mkdir('b'), create(B, 7, page=1024), lab.must('init', A), start(lab, 'b', '--replace'), lab.stop('b'), start(lab, 'b')
    lab.add(A, 'b'), start(lab, 'a'), shows(B, 1)
    assert kept() == [[7]]


@case
def a_touched_replica_keeps_its_state_before_each_sync(lab):
    create(A, 1), set_up(lab)
    for value in 2, 3:
        lab.stop('a'), os.utime(B), eventually(lambda: lab.problems(B)), os.remove(A), create(A, value), start(lab, 'a'), shows(B, value)
        eventually(lambda: not lab.problems(B))
    assert kept() == [[1], [2]]


@case
def a_touched_delayed_replica_keeps_its_state_and_says_that_its_lag_has_ended(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b', '--apply-delay', '1h'), lab.add(A, 'b'), start(lab, 'a'), shows(B, 1)
    insert(lab.waiting(A), 2), os.utime(B), shows(B, 1, 2)
    assert sorted(kept()) == [[1], [1, 2]] and 'ended the lag' in lab.must('status', B)['notice']


@case
def a_delayed_replica_of_a_group_keeps_its_databases_before_a_sync(lab):
    create(A, 1), create('a/y.db', 7), lab.must('init', 'a'), lab.start('b', '--apply-delay', '1h'), lab.add('a', 'b'), lab.start('a'), shows(B, 1)
    insert(lab.waiting(A), 2), os.utime('b/.group'), shows(B, 1, 2)
    assert removed('b') == [[1], [7]] and 'is kept' in lab.must('status', 'b')['notice'] and not lab.saved('b')


@case
def a_delayed_replica_of_a_group_syncs_without_room_for_copies(lab):
    lab.small_disk('b'), create(A, 1), lab.must('init', 'a'), lab.start('b', '--apply-delay', '1h'), lab.add('a', 'b'), lab.start('a'), shows(B, 1)
    insert(lab.waiting(A), 2), os.utime('b/.group'), shows(B, 1, 2)
    assert 'too little room' in lab.must('status', 'b')['notice']


@case
def a_replica_says_that_it_keeps_no_copy_of_a_file_that_it_cannot_read(lab):
    create(A, 1), set_up(lab), lab.stop('b'), pathlib.Path(B).write_bytes(b'x' * 8192), start(lab, 'b'), shows(B, 1)
    assert 'the state before the sync is not kept' in open('b.log').read()


def configure_replica():
    os.makedirs('b/eu', exist_ok=True), pathlib.Path('b.toml').write_text('[group]\npath = "b"\n[[directory]]\npath = "b/eu"\n')
    return '--config', 'b.toml'


@case
def a_configured_directory_with_databases_becomes_no_replica(lab):
    configured = configure_replica()
    create('b/eu/x.db', 7)
    assert 'holds eu/x.db' in lab.refusal(*configured, '--listen', lab.endpoint('b'))
    lab.must('init', 'b', '--pattern', 'eu/*.db')


@case
def a_configured_directory_of_a_new_replica_takes_no_writes(lab):
    lab.serve('b', *configure_replica()), create('b/eu/x.db', 7)
    assert failure(lab.connect('b/eu/x.db'), 'INSERT INTO t VALUES(8)') and values('b/eu/x.db') == [7]


@case
def a_consent_to_replace_covers_no_later_database(lab):
    create(A, 1), lab.must('init', A), os.mkdir('b'), create(B, 5), start(lab, 'b', '--replace'), lab.stop('b')
    [os.remove(path) for path in glob.glob(B + '*') if os.path.isfile(path)], create(B, 42)
    start(lab, 'b'), lab.add(A, 'b'), start(lab, 'a'), eventually(lambda: 'another database' in lab.problems(B))
    assert values(B) == [42]
