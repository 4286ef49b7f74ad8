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
