"""A ledger may be older than its files, and a pack may describe those of a former primary. No file is mistaken."""
import shutil

from groups import *
from sync_cases import A, B


def ledger(node):
    return pathlib.Path(node + '/.group-tanist/ledger')


def switch_over(lab):
    """Returns the new primary's ledger. Its pack still has the identities of the former primary's files."""
    create(A, 1), create('a/y.db', 7), lab.cluster(), shows(B, 1), shows('b/y.db', 7), lab.stop('b')
    old = ledger('b').read_bytes()
    lab.start('b'), lab.streams('a'), lab.must('switchover', 'a', '--to', 'b'), lab.streams('b')
    return old


def restarts_quietly(lab, old, meanwhile=lambda: None):
    lab.streams('b'), lab.kill('b'), ledger('b').write_bytes(old), meanwhile()
    before, said = removed('a'), len(open('b.log').read())
    lab.start('b'), lab.streams('b'), become_equal('b', 'a')
    assert removed('a') == before and not lab.saved('b') and 'database re' not in open('b.log').read()[said:]


@case
def an_old_ledger_repeats_no_rename(lab):
    old = switch_over(lab)
    os.rename(B, 'b/old.db'), shows('a/old.db', 1), create(B, 2), shows(A, 2), restarts_quietly(lab, old)


@case
def an_old_ledger_takes_no_renamed_file_for_a_replaced_one(lab):
    old = switch_over(lab)
    os.rename(B, 'b/z.db'), shows('a/z.db', 1), restarts_quietly(lab, old, lambda: run('b/z.db', 'INSERT INTO t VALUES(2)'))


@case
def an_old_ledger_takes_no_file_for_a_late_one_that_has_replaced_another(lab):
    old = switch_over(lab)
    os.rename('b/y.db', B), shows(A, 7), eventually(lambda: removed('a')), restarts_quietly(lab, old)


def add_database(lab, node):
    """Returns when the node's ledger has the new database, well before the routine save."""
    create(A, 1), lab.cluster(), shows(B, 1), create('a/new.db', 5), shows('b/new.db', 5)
    eventually(lambda: ledger(node).exists() and b'new.db' in ledger(node).read_bytes(), seconds=25)


@case
def a_hard_link_does_not_take_the_place_of_a_new_database_after_a_kill(lab):
    add_database(lab, 'a'), lab.kill('a'), os.link('a/new.db', 'a/backup.db'), lab.start('a')
    eventually(lambda: 'backup.db is a second name' in str(lab.databases('a'))), run('a/new.db', 'INSERT INTO t VALUES(6)'), shows('b/new.db', 5, 6)


@case
def a_killed_replica_knows_the_file_that_it_has_made(lab):
    add_database(lab, 'b'), os.chmod('b/new.db', 0o640)
    with lab.write_lock('b/new.db'):
        insert(lab.waiting('a/new.db'), 6), eventually(lambda: lab.databases('b')['problems']), lab.kill('b')
    lab.start('b'), shows('b/new.db', 5, 6)
    assert not removed('b') and os.stat('b/new.db').st_mode & 0o777 == 0o640


def promote_beside_a_reader(lab):
    """The reader keeps b's WAL, and dies with b's daemon. The database has no commit on b."""
    create(A, 1), run(A, 'INSERT INTO ballast VALUES(0)'), shutil.copy(A, 'backup'), run(A, 'UPDATE ballast SET b = 1')
    lab.cluster(ack='durable:1'), shows(B, 1), lab.program(B, 'BEGIN; SELECT * FROM t'), (reader := lab.processes[-1])
    run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), lab.must('switchover', 'a', '--to', 'b'), lab.streams('b')
    eventually(lambda: not lab.databases('b')['pending']), lab.kill('b'), reader.kill(), reader.wait()


@case
def a_wal_that_is_removed_after_a_promotion_costs_no_confirmed_commit(lab):
    promote_beside_a_reader(lab), os.remove(B + '-wal'), os.remove(B + '-shm')
    lab.start('b'), shows(B, 1, 2), lab.streams('b')
    assert values(A) == [1, 2] and lab.saved('b') == [[1]]


@case
def a_file_that_is_replaced_beside_its_wal_after_a_promotion_is_reported(lab):
    promote_beside_a_reader(lab), os.rename('backup', B), lab.start('b')
    eventually(lambda: 'beside its former -wal' in open('b.log').read())


@case
def a_promotion_beside_an_idle_connection_brings_back_no_asynchronous_commit(lab):
    create(A, 1), lab.cluster(), shows(B, 1), lab.program(B, 'SELECT * FROM t'), (reader := lab.processes[-1])
    lab.must('switchover', 'a', '--to', 'b'), lab.streams('b'), run(B, 'DELETE FROM t'), shows(A)
    lab.kill('b'), reader.kill(), reader.wait(), os.remove(B + '-wal'), os.remove(B + '-shm'), lab.start('b'), shows(A, 1)
