"""A node comes back from an older copy, and learns that only later."""
from groups import *
from sync_cases import A, B, set_up, start
from voter_cases import elect, restore_and_hold, voters
from witness_cases import takes_writes

C = 'c/x.db'


def set_back_in_place(lab, node, commit):
    lab.stop(node), subprocess.run(['cp', '-a', node, 'old'], check=True), commit()
    subprocess.run(f'find {node} ! -type d -delete && cp -a old/. {node}', shell=True, check=True)


@case
def a_primary_that_learns_of_its_restore_late_syncs_no_further_replica(lab):
    create(A), set_up(lab), start(lab, 'c'), lab.add(A, 'c'), insert(db := lab.waiting(A, 'applied:2'), 1), db.close(), lab.stop('c')
    set_back_in_place(lab, 'a', lambda: (start(lab, 'a'), insert(db := lab.waiting(A, 'applied:1'), 2), db.close(), lab.stop('a'), lab.stop('b')))
    start(lab, 'a'), run(A, 'INSERT INTO t VALUES(7)'), start(lab, 'b'), eventually(lambda: lab.must('status', A).get('set_back')), start(lab, 'c')
    eventually(lambda: open('c.log').read().count('connected to') >= 3 or 7 in values(C))  # the primary has ended a session
    lab.must('promote', B, '--yes'), shows(C, 1, 2)


@case
def forget_voters_warns_if_its_node_is_suspect(lab):
    create(A), lab.cluster('abc', *AUTOMATIC, ack='durable:1'), eventually(lambda: voters(lab, 'b') == voters(lab, 'c') == 3), takes_writes(lab, 'a')
    lab.kill('a', 'b', 'c'), subprocess.run('cp -a b old && rm -r b && mv old b', shell=True, check=True), lab.must('init', '--keep', 'b')
    lab.start('b'), eventually(lambda: lab.must('status', 'b')['failover']['suspect']), lab.stop('b')
    assert 'may lack confirmed' in lab.must('members', 'forget-voters', 'b')['warning']
    assert 'may lack confirmed' not in lab.must('members', 'forget-voters', 'c')['warning']


@case
def forget_voters_warns_if_the_ballot_is_damaged(lab):
    _, b, _ = elect(lab, 'abc', 'durable:1')
    lab.kill('a', 'b', 'c'), pathlib.Path(b + '/.group-tanist/ballot').write_bytes(b'x' * 16384)
    assert 'may lack confirmed' in lab.must('members', 'forget-voters', b)['warning']


@case
def the_plan_of_a_promotion_counts_no_suspect_voter_as_a_copy(lab):
    a, b, c = elect(lab, 'abc', 'durable:1')
    lab.streams(a, 2), restore_and_hold(lab, b), lab.kill(a)
    eventually(lambda: 'not suspect' in str(lab.tanist('promote', c, '--dry-run')))
    lab.must('hold', b, '--release'), lab.fail_over(a, c)


@case
def the_plan_of_a_promotion_counts_no_witness_as_a_copy(lab):
    a, b, c, *_ = elect(lab, 'abcdw', 'durable:1').replace('w', '')
    lab.streams(a, 3), lab.kill(a, b), eventually(lambda: 'only 2 of 4 data members' in str(lab.tanist('promote', c, '--dry-run')))
