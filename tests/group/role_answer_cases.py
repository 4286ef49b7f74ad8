"""A change of role fails or waits. The answer, the status and the log say what has happened."""
from groups import *
from handover_cases import fail_last_write_of_b, two_nodes
from outdated_cases import slow_sync
from sync_cases import A, B, start


def three_voters(lab, **links):
    with lab.failing_disk(**links):
        create(A), lab.cluster('abc', *AUTOMATIC)
    eventually(lambda: all('error' not in lab.tanist('switchover', 'a', '--to', to, '--dry-run') for to in 'bc'))


@case
def all_commands_about_roles_give_their_error_in_one_form(lab):
    two_nodes(lab)
    for command in 'switchover', 'fence', 'unfence', 'pause', 'resume', 'degrade', 'recover --accept-suspect', 'promote':
        assert set((answer := lab.tanist(*command.split(), B))['error']) == {'code', 'message'}, answer
    assert answer['code'] == 'refused' and answer['done'] is False and answer['plan']['impossible']


@case
def a_switchover_reports_no_success_if_its_successor_is_fenced_before_it_takes_writes(lab):
    two_nodes(lab, SYNCS_HANG='slow', CALL_FAILS='fails'), (answer := beside(fail_last_write_of_b, lab, 'switchover', A))
    eventually(lambda: 'Too many open' in lab.problems(B)), lab.tanist('fence', B), os.remove('fails'), lab.must('fence', B)
    assert answer.result()['error']['code'] == 'outcome unknown'
    lab.must('unfence', B), insert(lab.connect(B), 2), shows(A, 1, 2)


@case
def a_manual_voter_has_a_problem_while_it_cannot_use_its_ballot(lab):
    two_nodes(lab, CALL_FAILS='fails'), lab.must('fence', A), os.symlink('0 open:*/a/*/ballot', 'fails')
    assert 'error' in lab.tanist('promote', B) and 'it does not vote: cannot open' in lab.problems(A)
    os.remove('fails'), eventually(lambda: 'does not vote' not in lab.problems(A)), lab.must('promote', B)


@case
def a_voter_that_can_use_its_ballot_again_has_no_problem(lab):
    three_voters(lab, SYNCS_FAIL='fails'), os.symlink('/c/*/ballot', 'fails'), lab.tanist('pause', 'a')
    eventually(lambda: 'it does not vote' in lab.problems('c')), os.remove('fails')
    eventually(lambda: 'it does not vote' not in lab.problems('c'))


@case
def a_voter_says_that_it_cannot_vote_after_a_failed_election(lab):
    three_voters(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/node.new-*', 'fails'), lab.tanist('switchover', 'a', '--to', 'b')
    os.remove('fails'), lab.streams(lab.leader(), 2), os.symlink('/b/*/ballot', 'fails'), lab.tanist('pause', lab.leader())
    eventually(lambda: 'it does not vote' in lab.problems('b'))


@case
def a_switchover_does_not_begin_if_its_successor_is_known_not_to_vote(lab):
    two_nodes(lab, CALL_FAILS='fails'), os.symlink('0 open:*/b/*/ballot', 'fails')
    eventually(lambda: 'b cannot take over: it does not vote' in str(lab.tanist('switchover', A, '--dry-run')))
    os.remove('fails'), lab.must('switchover', A)


@case
def a_promotion_without_votes_names_the_problem_of_a_voter(lab):
    two_nodes(lab, CALL_FAILS='fails'), lab.must('fence', A), os.symlink('0 open:*/a/*/ballot', 'fails')
    assert 'says: it does not vote' in str(lab.tanist('promote', B)['error'])


@case
def a_switchover_that_times_out_names_the_problem_of_its_successor(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/node.new-*', 'fails')
    assert 'b says: it was elected, but cannot sync' in lab.tanist('switchover', A)['error']['message']


@case
def a_switchover_that_moves_the_role_elsewhere_is_no_refusal(lab):
    three_voters(lab, SYNCS_FAIL='fails'), os.symlink('/b/*/node.new-*', 'fails')
    assert lab.tanist('switchover', 'a', '--to', 'b')['error']['code'] != 'refused'


@case
def a_fence_or_promotion_that_fails_halfway_says_what_it_has_changed(lab):
    two_nodes(lab, SYNCS_FAIL='fails'), os.symlink('/node.new-*', 'fails')
    assert 'stops only writes through the extension' in str(lab.tanist('fence', A))
    os.remove('fails'), lab.must('fence', A), os.symlink('/b/*/node.new-*', 'fails')
    assert 'it was elected, but' in str(lab.tanist('promote', B))


@case
def the_promotion_of_a_fenced_primary_names_unfence(lab):
    two_nodes(lab), lab.must('fence', A)
    assert 'tanist unfence' in str(lab.tanist('promote', A)['error'])


@case
def a_stop_says_that_it_waits_and_that_its_handover_has_not_ended(lab):
    two_nodes(lab), lab.stop('a'), open(A + '-tanist/tanist.toml', 'a').write('hand_over_on_stop = true')
    with lab.failing_disk(SYNCS_HANG='slow'):
        start(lab, 'a'), insert(lab.waiting(A, 'applied:1'), 2)
    with slow_sync('/a/*/audit.log', lab.nodes['a'].terminate):
        eventually(lambda: 'the handover has not ended' in open('a.log').read())
        assert 'is stopping' in lab.must('status', A)['notice']


@case
def a_disk_whose_room_is_unknown_prevents_no_change_of_role(lab):
    two_nodes(lab, CALL_FAILS='fails'), os.symlink('0 room:*', 'fails')
    lab.must('switchover', A), insert(lab.connect(B), 2), shows(A, 1, 2)
    assert os.path.lexists('fails.seen')


@case
def the_doctor_advises_no_removal_of_a_member_that_it_cannot_ask(lab):
    two_nodes(lab), lab.stop('a'), os.remove(A + '-tanist/identity')
    assert 'cannot ask' in (said := str(lab.tanist('doctor', A))) and 'members remove' not in said


@case
def a_primary_whose_disk_fills_during_its_demotion_goes_on_when_it_has_room(lab):
    lab.small_disk('a'), two_nodes(lab, SYNCS_HANG='hang'), os.symlink('/a/x.db-tanist/intent', 'hang')
    switchover = beside(lab.tanist, 'switchover', A)
    eventually(lambda: os.path.lexists('hang.seen'))
    with full_disk('a'):
        os.remove('hang')
        assert 'before it answered' in str(switchover.result())
    eventually(lambda: not why_not_opened(lab, B)), become_equal('b', 'a')


@case
def an_engine_whose_disk_fills_during_its_demotion_keeps_no_service_out(lab):
    lab.small_disk('a'), two_nodes(lab), lab.stop('a'), pathlib.Path(A + '-tanist/tanist.toml').write_text(f'listen = ["{lab.endpoint("a")}"]\n')
    with lab.failing_disk(SYNCS_HANG='hang'):
        subprocess.run([lab.build + '/tanistd', '--engine', '--db', A], check=True)
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--dry-run')), os.symlink('/a/x.db-tanist/intent', 'hang')
    (switchover := beside(lab.tanist, 'switchover', A)), eventually(lambda: os.path.lexists('hang.seen'))
    with full_disk('a'):
        os.remove('hang'), switchover.result(), lab.spawn([lab.build + '/tanistd', '--db', A], 'service.log')
        eventually(lambda: 'cannot begin yet' in open('service.log').read())
