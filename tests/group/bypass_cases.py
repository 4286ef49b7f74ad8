"""Commits without the extension ignore the rule and the lease, so the status reports them."""
from groups import *
from sync_cases import A, B, start
from voter_cases import elect


def single(lab, ack):
    lab.must('init', A), open(A + '-tanist/tanist.toml', 'a').write(f'ack = "{ack}"')
    start(lab, 'b'), lab.add(A, 'b'), start(lab, 'a'), shows(B)


def notice(lab, target=A):
    return lab.must('status', target)['notice']


@case
def a_connection_from_before_the_set_up_is_reported_when_it_commits(lab):
    create(A), (early := lab.connect(A)).execute('SELECT * FROM t').fetchall(), single(lab, 'durable:1')
    assert notice(lab) == ''
    insert(early, 1), shows(B, 1)
    assert 'without the extension' in notice(lab) and 'ack = durable:1' in notice(lab)


@case
def a_program_that_has_ended_is_reported_for_its_bypass(lab):
    create(A), single(lab, 'durable:1'), run(A, 'INSERT INTO t VALUES(1)'), shows(B, 1)
    assert lab.must('status', A)['bypassed_seconds_ago'] is not None


@case
def an_asynchronous_node_without_a_lease_has_nothing_to_bypass(lab):
    create(A), single(lab, 'async'), run(A, 'INSERT INTO t VALUES(1)'), shows(B, 1)
    assert notice(lab) == '' and 'without the extension' not in open('a.log').read()


@case
def weaker_rules_a_fence_and_a_restart_are_no_bypass(lab):
    create(A), single(lab, 'durable:1'), insert(db := lab.waiting(A, 'async'), 1), db.close()
    lab.must('fence', A), lab.must('unfence', A), insert(db := lab.waiting(A, 'async'), 2)
    lab.kill('a'), insert(db, 3), start(lab, 'a'), shows(B, 1, 2, 3)
    assert lab.must('status', A)['bypassed_seconds_ago'] is None


@case
def a_group_names_the_file_whose_program_bypasses_the_lease(lab):
    elect(lab, 'abw', 'async'), insert(lab.connect(A), 1), create('a/y.new'), os.rename('a/y.new', 'a/y.db')
    shows(B, 1), shows('b/y.db')
    assert notice(lab, 'a') == ''
    eventually(lambda: run('a/y.db', 'INSERT INTO t VALUES(2)') or 'ignored the lease' in notice(lab, 'a'))
    assert 'without the extension database=y.db' in open('a.log').read()


@case
def a_commit_that_a_full_disk_kept_from_the_pack_is_no_bypass(lab):
    lab.small_disk('a'), create(A), lab.cluster(ack='durable:1'), (db := lab.waiting(A))
    db.executescript('INSERT INTO ballast VALUES(randomblob(500000)); PRAGMA wal_checkpoint(RESTART); INSERT INTO t VALUES(1)')
    with full_disk('a'):
        db.executescript('PRAGMA tanist_ack=async; INSERT INTO t VALUES(2)'), eventually(lambda: 'full' in lab.problems('a'))
    shows(B, 1, 2)
    assert 'without the extension' not in open('a.log').read()
    eventually(lambda: run(A, 'INSERT INTO t VALUES(3)') or 'without the extension' in notice(lab, 'a'))
