"""A remedy names all that it gives up, and deletes no last copy."""
import shutil
import signal

from advice_cases import said
from after_boot_cases import boot, only_hears_of_commits
from groups import *
from set_back_cases import set_back_in_place
from sync_cases import A, B, set_up, start
from verify_cases import set_up_three


@case
def the_way_on_asserts_the_death_of_the_last_primary(lab):
    create(A), lab.cluster('abc'), lab.must('switchover', 'a', '--to', 'c'), lab.streams('c', 2), lab.kill('a', 'c')
    way = eventually(lambda: lab.must('status', 'b').get('way_on'))
    assert 'c' in way['command'].split('--assert-fenced ')[1].split()[0].strip("'").split(','), way


@case
def the_way_to_degrade_warns_of_a_promoted_replica(lab):
    create(A), lab.cluster('abc', ack='durable:1'), lab.stop('a'), lab.must('promote', 'b', '--yes'), lab.streams('b', 1)
    os.remove('b.sock'), os.remove('c.sock'), [lab.nodes[node].send_signal(signal.SIGSTOP) for node in 'bc'], lab.start('a')
    way = eventually(lambda: lab.must('status', 'a').get('way_on'))
    assert 'degrade' in way['command'] and 'promoted' in way['why'], way


@case
def the_way_on_knows_of_lost_commits_after_a_boot(lab):
    only_hears_of_commits(lab, 'b', 'c'), boot(lab, 'b'), start(lab, 'b'), start(lab, 'c')
    assert 'risk of losing commits' in eventually(lambda: lab.must('status', B)['way_on'])['why']


@case
def the_way_on_prefers_a_replica_that_is_not_known_to_differ(lab):
    create(A, 1), set_up_three(lab), pathlib.Path(B + '-tanist/differs').touch(), lab.kill('a')
    way = lambda: (found := lab.must('status', 'c/x.db')['way_on']) and 'promote' in found['command'] and found
    assert eventually(way)['on'] == 'c'
