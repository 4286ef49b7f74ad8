"""A problem or notice lasts as long as its cause, whatever else fails or recovers meanwhile."""
import http.client
import resource

from groups import *
from handover_cases import two_nodes
from later_wal_cases import commit_in_wal
from role_answer_cases import three_voters
from sync_cases import A, B, start


def names(text, *all_words):
    return all(words in text for words in all_words)


def cause(lab, node, words, begin, end):
    return lambda: names(lab.problems(node), words), begin, end


def overlap(*causes):
    """Both causes begin in either order, and end in either order."""
    for begins, ends in itertools.product((causes, causes[::-1]), repeat=2):
        for is_shown, begin, _ in begins:
            begin(), eventually(is_shown, 'it is shown')
        for index, (is_shown, _, end) in enumerate(ends):
            eventually(lambda: all(one[0]() for one in ends[index:]), 'each present cause is shown')
            end(), eventually(lambda: not is_shown(), 'it is withdrawn')


def locked_replica(lab):
    held = contextlib.ExitStack()
    return cause(lab, B, 'lock', lambda: (held.enter_context(lab.write_lock(B)), insert(lab.connect(A), 2)), held.close)


@case
def the_problems_of_ballot_and_database_are_independent(lab):
    two_nodes(lab, CALL_FAILS='fails')
    spoil = lambda: (os.symlink('0 open:*/b/*/ballot', 'fails'), lab.tanist('switchover', A, '--dry-run'))
    overlap(locked_replica(lab), cause(lab, B, 'does not vote', spoil, lambda: os.remove('fails')))
    assert not lab.problems(B)


@case
def the_problems_of_member_list_and_database_are_independent(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), (members := iter('cdef'))
    spoil = lambda: (os.symlink('/b/*/members.new-*', 'fails'), lab.add(A, next(members)))
    overlap(locked_replica(lab), cause(lab, B, 'list is not stored', spoil, lambda: os.remove('fails')))
    assert not lab.problems(B)


@case
def the_problem_of_an_unwritten_fence_outlasts_that_of_the_capture(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), (db := lab.connect(A)), resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (5000, -1))
    eventually(lambda: insert(db, 2) or '/log/' in lab.problems(A))
    os.symlink('/node.new-*', 'fails'), lab.tanist('fence', A)
    assert names(lab.problems(A), '/log/', 'a fence could not')
    resource.prlimit(lab.nodes['a'].pid, resource.RLIMIT_FSIZE, (-1, -1)), eventually(lambda: '/log/' not in lab.problems(A))
    assert 'a fence could not' in lab.problems(A)


@case
def the_problem_of_a_failed_election_ends_when_its_node_follows(lab):
    three_voters(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/node.new-*', 'fails'), beside(lab.tanist, 'switchover', 'a', '--to', 'b')
    eventually(lambda: 'it was elected, but' in lab.problems('b')), os.remove('fails')
    lab.streams(lab.leader(), 2), eventually(lambda: not lab.problems('b'))


@case
def the_problem_of_an_unwritten_epoch_ends_with_its_write(lab):
    three_voters(lab, SYNCS_FAIL='fails'), os.symlink('/c/*/node.new-*', 'fails'), lab.must('switchover', 'a', '--to', 'b')
    eventually(lambda: 'node.new' in lab.problems('c')), os.remove('fails')
    lab.streams('b', 2), eventually(lambda: not lab.problems('c'))


@case
def the_problem_of_a_sync_ends_if_no_sync_is_needed_any_more(lab):
    two_nodes(lab, CALL_FAILS='fails'), os.symlink('0 stat:*/b/*/led', 'fails'), beside(lab.tanist, 'resync', A, 'b')
    eventually(lambda: 'no sync can begin' in lab.problems(B)), lab.kill('a'), start(lab, 'a')
    insert(lab.waiting(A), 2), eventually(lambda: not lab.problems(B))


@case
def the_problem_of_a_member_list_ends_if_a_command_writes_it(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/members.new-*', 'fails'), lab.must('switchover', A)
    eventually(lambda: 'list is not stored' in lab.problems(B)), lab.add(B, 'c'), os.remove('fails')
    eventually(lambda: not lab.problems(B))


@case
def the_notice_of_an_event_hides_no_later_failure(lab):
    create(A), lab.must('init', A), run(A, 'PRAGMA journal_mode=delete')
    open(A + '-tanist/tanist.toml', 'a').write('keep_removed = "1s"')
    start(lab, 'a'), os.makedirs(f'{A}-tanist/removed/{1:019}-y.db/obstacle')
    eventually(lambda: names(lab.must('status', A)['notice'], 'switched to WAL', '1-y.db'))


@case
def a_notice_keeps_its_remedy_behind_a_long_path(lab):
    os.makedirs(deep := 'v' * 200 + '/b'), create(A), lab.must('init', A), lab.serve('b', '--db', db := deep + '/x.db')
    lab.add(A, 'b'), start(lab, 'a'), shows(db), insert(lab.waiting(A, 'applied:1'), 1)
    with stock(db) as reader:
        reader.execute('SELECT * FROM t').fetchall(), os.remove(db)
        eventually(lambda: lab.must('status', db)['notice'])
        assert 'restart its readers' in (said := lab.must('status', db)['notice']), said


def lasts_beside_commits(lab, node, words, db):
    eventually(lambda: words in lab.problems(node))
    for _ in range(50):
        insert(db, 2)
        assert words in lab.problems(node)
    os.remove('fails'), eventually(lambda: not lab.problems(node))


@case
def the_problem_of_a_write_back_outlasts_a_held_back_commit(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), insert(db := lab.connect(A), 2), os.symlink(A + '-wal', 'fails')
    with lab.failing_disk(SYNCS_FAIL='fails'), contextlib.suppress(AssertionError):
        lab.program(A, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(3)")
    eventually(lambda: 'checkpoint' in lab.problems(A)), lab.kill('b'), beside(lambda: insert(lab.waiting(A), 4))
    eventually(lambda: (status := lab.must('status', A))['log']['durable'] > status['commits_confirmed']['committed'])
    assert 'checkpoint' in lab.problems(A)
    os.remove('fails'), start(lab, 'b'), eventually(lambda: not lab.problems(A))


@case
def the_problem_of_a_write_back_is_shown_after_a_last_close(lab):
    (db := commit_in_wal(lab, SYNCS_FAIL='fails')), os.symlink(A, 'fails'), db.close()
    lasts_beside_commits(lab, A, 'checkpoint', stock(A).thing)


@case
def a_group_has_a_problem_only_while_all_its_databases_have_one(lab):
    with lab.failing_disk(READS_FAIL='fails'):
        create(A), create('a/y.db'), lab.cluster('a', '--http', '127.0.0.1:*')
    address, both = lab.nodes['a'].stdout.readline().split()[-1], [lab.connect(path) for path in (A, 'a/y.db')]
    code = lambda path: ((server := http.client.HTTPConnection(address)).request('GET', path), server.getresponse().status)[1]
    os.symlink('a/[xy].db-shm', 'fails'), [insert(db, 1) for db in both], eventually(lambda: 'every database' in lab.problems('a'))
    assert (code('/health'), code('/primary'), len(lab.databases('a')['problems'])) == (503, 200, 2)
    create('a/z.db'), eventually(lambda: code('/health') == 200 and lab.databases('a')['with_problem'] == 2)


@case
def the_problem_of_a_replicas_sync_outlasts_the_turns_without_one(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/intent', 'fails'), insert(db := lab.waiting(A, 'applied:1'), 2)
    lasts_beside_commits(lab, B, 'intent', db)
