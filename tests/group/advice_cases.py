"""An operator does exactly what an answer or a remedy says."""
import http.client
import shlex
import shutil
import signal

from groups import *
from handover_cases import fail_last_write_of_b, two_nodes
from outdated_cases import slow_sync
from sync_cases import A, B, set_up, start
from voter_cases import elect
from waiting_cases import C, three_nodes


@case
def a_primary_stays_if_its_idle_successor_cannot_sync(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), lab.must('switchover', A, '--dry-run'), os.symlink('/b/*', 'fails')
    assert 'error' in lab.tanist('switchover', A) and not why_not_opened(lab, A)


def way_on(lab, path):
    return eventually(lambda: lab.must('status', path)['way_on'])


@case
def the_way_on_avoids_a_successor_that_cannot_write_its_node_file(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1)
    os.symlink('/b/*/node.new-*', 'fails'), lab.tanist('switchover', A, '--to', 'b')
    command, = {way_on(lab, path)['command'] for path in (A, B, C)}
    lab.must(*(words := shlex.split(command))[1:], '--yes'), insert(lab.waiting(words[2]), 2), shows(C, 0, 1, 2)


@case
def the_way_on_starts_no_primary_if_all_members_are_replicas(lab):
    two_nodes(lab, SYNCS_HANG='slow')
    with slow_sync('/a/*/node.new-*', lambda: beside(lab.tanist, 'switchover', A)):
        lab.kill('b')
    eventually(lambda: lab.must('status', A)['role'] == 'replica'), lab.stop('a'), start(lab, 'a'), start(lab, 'b')
    eventually(lambda: way_on(lab, B)['why'] == 'no node takes writes')
    assert 'tanist status' in str(lab.tanist('doctor', B))


@case
def the_way_on_names_the_risk_of_force_if_the_primary_does_not_listen(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b'), lab.add(A, 'b'), (primary := lab.daemon(A)), insert(lab.waiting(A), 2)
    eventually(lambda: len(lab.must('status', B)['members']) == 2), primary.kill(), lab.stop('b'), start(lab, 'b')
    assert '--force' in (way := way_on(lab, B))['command'] and 'at the risk' in way['why'] and 'start it' in way['why']


def supersede_a_without_its_node_file(lab):
    os.symlink('/a/*/node.new-*', 'fails'), lab.nodes['a'].send_signal(signal.SIGSTOP)
    lab.must('promote', B, '--force', '--accept-loss', '--assert-fenced', 'a', '--yes'), lab.nodes['a'].send_signal(signal.SIGCONT)
    eventually(lambda: 'is to become a replica' in lab.problems(A))


@case
def a_superseded_primary_that_cannot_write_its_node_file_shows_no_primary(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), supersede_a_without_its_node_file(lab)
    assert (status := lab.must('status', A))['role'] == 'fenced' and not status['way_on']
    lab.kill('b'), os.remove('fails'), eventually(lambda: lab.must('status', A)['role'] == 'replica')


@case
def a_superseded_primary_neither_advises_nor_takes_unfence(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), lab.must('fence', A), supersede_a_without_its_node_file(lab), lab.kill('b')
    assert 'unfence' not in str([lab.tanist(command, A) for command in ('status', 'doctor', 'promote')])
    os.remove('fails')
    assert lab.tanist('unfence', '--force', A)['error']['code'] == 'refused' and is_read_only(A)


@case
def a_primary_that_has_released_its_epoch_takes_no_unfence(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), (answers := [])
    with slow_sync('/a/*/node.new-*', lambda: answers.append(beside(lab.tanist, 'switchover', A))):
        lab.kill('b'), os.symlink('0 open:*/a/*/audit.log', 'fails')
    assert answers[0].result() and 'unfence' not in lab.problems(A) + str(lab.tanist('unfence', A)['error'])


@case
def unfence_promises_no_writes_without_a_lease(lab):
    elect(lab, 'abc', 'async'), lab.must('fence', 'a'), lab.kill('b', 'c'), eventually(lambda: not lab.must('status', 'a')['lease'])
    assert 'takes no writes' in subprocess.check_output([lab.build + '/tanist', 'unfence', 'a'], text=True)


@case
def no_switchover_begins_on_a_primary_that_is_still_opening(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), fail_last_write_of_b(lab, 'switchover', A)
    assert 'takes no writes just now' in str(lab.tanist('switchover', B, '--dry-run'))


@case
def no_client_is_sent_to_a_primary_whose_fence_is_unwritten(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        create(A), lab.must('init', A), start(lab, 'a', '--http', '127.0.0.1:*')
    probe = http.client.HTTPConnection(lab.nodes['a'].stdout.readline().split()[-1])
    answers = lambda code: eventually(lambda: probe.close() or probe.request('GET', '/primary') or probe.getresponse().status == code)
    os.symlink('/node.new-*', 'fails'), lab.tanist('fence', A), answers(503)
    os.remove('fails'), lab.must('unfence', A), answers(200)


@case
def init_does_not_unmark_a_voter_whose_demotion_was_interrupted(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        elect(lab, 'abc', 'durable:1')
    os.symlink('/a/*/node.new-*', 'fails'), lab.tanist('switchover', 'a'), lab.nodes.pop('a').wait(PATIENCE)
    said = str(lab.tanist('doctor', 'a'))
    assert 'removes the mark' in str(lab.must('init', 'a')['warnings']) and is_read_only(A) and 'tanist init' not in said
    lab.start('a'), lab.streams(lab.leader(), 2)


@case
def the_refusal_of_another_cluster_keeps_its_remedy_in_the_status(lab):
    create(A), set_up(lab), lab.stop('a'), os.rename(A + '-tanist', 'former'), lab.must('init', A), lab.add(A, 'b'), start(lab, 'a')
    eventually(lambda: '/b/x.db-tanist, and start it again' in str(lab.must('status', A)['replicas']))


@case
def the_log_of_sqlite_keeps_a_remedy_behind_a_long_path(lab):
    create(A), lab.must('init', A), shutil.copytree('a', deep := 'v' * 200 + '/a')
    said = subprocess.run(['sqlite3', ':memory:', '.log stdout', f'.load {lab.build}/tanist', f'.open file:{deep}/x.db?vfs=tanist'],
                          capture_output=True, text=True).stdout
    assert '/a/x.db`; for a new cluster, leave --keep out' in said, said


@case
def a_candidate_that_cannot_store_its_token_advises_no_force(lab):
    with lab.failing_disk(SYNCS_FAIL='fails'):
        three_nodes(lab), insert(lab.waiting(A, 'applied:2'), 1)
    lab.kill('a'), os.symlink('/b/*/token*', 'fails')
    said = lab.tanist('promote', B, '--yes')['error']['message']
    assert 'cannot store its vote' in said and '--force' not in said and '/token' in open('b.log').read(), said
    os.remove('fails'), lab.must('promote', B, '--yes')


@case
def a_stopping_primary_does_not_call_its_database_missing(lab):
    create('a/x.db'), lab.cluster(), lab.start('c'), (capture := lab.thread('a', 'capture'))
    lab.nodes['c'].send_signal(signal.SIGSTOP), lab.add('a', 'c'), lab.nodes['b'].send_signal(signal.SIGSTOP)
    insert(lab.connect('a/x.db'), 1), lab.nodes['a'].terminate(), eventually(lambda: not capture.exists())
    lab.nodes['c'].send_signal(signal.SIGCONT), lab.nodes['a'].wait()
    assert 'the engine is stopping' in (said := open('a.log').read()) and 'is missing' not in said


@case
def a_resync_says_why_a_member_is_no_replica(lab):
    create('a/x.db'), lab.cluster('abw')
    said = [str(lab.tanist('resync', 'a', lab.endpoint(node))) for node in 'aw']
    assert 'is this primary' in said[0] and 'is a witness' in said[1], said


def said(lab, *words):
    done = subprocess.run([lab.build + '/tanist', *words], capture_output=True, text=True)
    return done.stdout + done.stderr


@case
def the_doctors_remedy_for_a_database_without_its_header_loses_nothing(lab):
    create('a/x.db', 1), lab.cluster()
    with open('a/x.db', 'r+b') as file:
        file.write(b'no header any more')
    eventually(lambda: lab.problems('a'))
    assert 'out of the patterns' not in (text := said(lab, 'doctor', 'a/x.db')) and 'tanist backup' in text, text
    lab.tanist('backup', 'a', 'copy'), os.rename('copy/x.db', 'a/x.db'), insert(lab.connect('a/x.db'), 2), shows('b/x.db', 1, 2)


@case
def verify_without_a_daemon_says_that_a_difference_may_be_a_later_commit(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('a'), run('a/x.db', 'INSERT INTO t VALUES(2)')
    assert 'may only have later commits' in said(lab, 'verify', 'a/x.db')


@case
def a_stopped_primary_still_knows_that_no_replica_was_compared(lab):
    create('a/x.db', 1), lab.cluster('ab'), lab.stop('a'), lab.kill('b'), lab.start('a')
    lab.tanist('verify', 'a')
    assert 'replicas not compared: 1' in said(lab, 'status', 'a')
    lab.stop('a')
    assert 'replicas not compared: 1' in (text := said(lab, 'status', 'a')), text


@case
def restore_promises_no_database_that_the_archive_never_had(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db')
    lab.start('a', '--archive', lab.folder + '/archive'), lab.wait_archived('a')
    listed = said(lab, 'restore', '--list', 'archive', '--database', 'typo.db')
    refusal = said(lab, 'restore', 'archive', 'out.db', '--database', 'x.db')
    assert 'restores' not in listed and 't/x.db' in refusal, listed + refusal


@case
def the_doctor_of_a_subdirectory_names_its_group(lab):
    os.mkdir('a/t'), create('a/t/x.db', 1), lab.must('init', 'a', '--pattern', 't/*.db')
    assert "name that group's directory" in (text := said(lab, 'doctor', 'a/t')), text


def reuse_moved_name(lab):
    create('a/x.db', 1), lab.cluster('ab'), lab.cluster('cd'), lab.must('move', 'a/x.db', '--to', 'c'), lab.streams('a')
    lab.must('hold', 'b'), lab.stop('a'), [os.remove(path) for path in glob.glob('a/x.db*')], create('a/x.db', 7)


@case
def a_stopped_primary_calls_no_new_database_an_empty_file(lab):
    reuse_moved_name(lab)
    assert 'remove this empty file' not in (text := said(lab, 'doctor', 'a/x.db')), text


@case
def a_held_replica_advises_no_removal_on_its_primary(lab):
    reuse_moved_name(lab), lab.start('a')
    assert 'remove this empty file' not in (text := said(lab, 'status', 'b/x.db')), text


def advice_after(lab, damage):
    create('a/x.db', 1), lab.cluster('ab'), damage()
    text = eventually(lambda: 'x.db is ' in (text := said(lab, 'doctor', 'a')) and text)
    assert 'a removal deletes it on every node' in text, text


@case
def the_advice_for_an_emptied_database_says_what_a_removal_deletes(lab):
    advice_after(lab, lambda: os.truncate('a/x.db', 0))


@case
def the_advice_for_a_cut_database_says_what_a_removal_deletes(lab):
    advice_after(lab, lambda: os.truncate('a/x.db', 8192))


@case
def init_names_every_database_that_a_removed_ledger_gives_up(lab):
    create('a/old.db', 1), create('a/x.db', 2), lab.cluster('ab'), lab.stop('a')
    os.remove('a/old.db'), os.truncate('a/x.db', 8192), os.rename('a/.group', 'pack')
    assert 'x.db' in (text := said(lab, 'init', 'a')), text


@case
def init_makes_no_pack_from_the_files_of_an_unfinished_promotion(lab):
    create('a/x.db', 1), lab.own_machine('b'), lab.cluster('abc'), lab.stop('b')
    with lab.failing_disk(SYNCS_STOP='stop'):
        lab.start('b')
    lab.streams('a', 2), subprocess.run(['sync', '-f', 'b']), insert(lab.waiting('a/x.db', 'applied:2'), 2), lab.kill('a')
    os.symlink('/b/x.db*', 'stop'), beside(lab.fail_over), eventually(lambda: os.path.exists('stop.seen')), lab.cut_power('b')
    assert os.path.exists('b/.group-tanist/follows') and lab.must('status', 'b')['role'] == 'primary'
    os.truncate('b/.group', 0), os.rename('b/.group', 'b/damaged')  # as the refusal of a start says
    assert 'a promotion has not ended' in str(lab.tanist('init', 'b'))


@case
def the_doctor_advises_no_removal_if_it_cannot_read_the_pack(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('a')
    for path in 'a/x.db', 'a/.group':
        with open(path, 'r+b') as file:
            file.write(b'no header any more')
    assert 'out of the patterns' not in (text := said(lab, 'doctor', 'a')), text


@case
def a_new_primary_advises_to_remove_a_moved_file(lab):
    create('a/x.db', 1), lab.cluster('ab'), lab.cluster('cd'), lab.must('move', 'a/x.db', '--to', 'c'), lab.streams('a')
    lab.must('switchover', 'a'), lab.streams('b')
    assert 'remove this empty file' in (text := said(lab, 'doctor', 'b/x.db')), text


@case
def the_doctor_of_one_database_leaves_out_the_others_without_a_daemon(lab):
    create('a/x.db', 1), lab.cluster(), create('elsewhere.db', 1), os.symlink('../elsewhere.db', 'a/y.db')
    eventually(lambda: 'y.db' in said(lab, 'status', 'a')), lab.kill('a')
    text = said(lab, 'doctor', 'a/x.db')
    assert 'y.db' not in text, text
