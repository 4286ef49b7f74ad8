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


def lose(*patterns):
    [os.remove(path) for pattern in patterns for path in glob.glob(pattern) if not os.path.isdir(path)]


@case
def the_remedy_of_an_interrupted_restore_deletes_no_key(lab):
    words = '--archive', lab.folder + '/archive', '--encrypt-at-rest', 'true'
    lab.small_disk('a'), create(A, 7, megabytes=4), lab.must('init', 'a/'), lab.start('a', *words), lab.wait_archived('a/')
    lab.stop('a'), lose('a/x.db*', 'a/.group*')
    with full_disk('a'):
        os.truncate('a/filler', os.path.getsize('a/filler') - 6_000_000)
        assert 'space' in lab.refusal('--db', 'a/', *words, '--restore-if-missing', 'true')
    assert 'interrupted' in (text := said(lab, 'init', 'a/')) and os.path.exists('a/.group-tanist/log.key')
    assert 'or remove' not in text, text


@case
def the_remedy_for_the_pack_of_a_replica_deletes_no_last_copy(lab):
    create(A, 1), lab.cluster('ab'), lab.kill('a'), lab.stop('b'), os.mkdir('c'), os.mkdir('archive'), shutil.copy('b/.group', 'c')
    text = lab.refusal('--db', 'c/', '--archive', lab.folder + '/archive', '--restore-if-missing', 'true')
    assert 'left from a replica' in text and 'remove it' not in text, text


@case
def keys_rotate_advises_no_plain_unfence_on_a_restored_primary(lab):
    create(A), set_up(lab), insert(db := lab.waiting(A, 'applied:1'), 1), db.close()
    set_back_in_place(lab, 'a', lambda: (start(lab, 'a'), insert(db := lab.waiting(A, 'applied:1'), 2), db.close(), lab.stop('a')))
    start(lab, 'a'), eventually(lambda: lab.must('status', A).get('set_back'))
    assert 'set them aside' in said(lab, 'keys', 'rotate', A)


@case
def init_advises_to_delete_no_key_of_a_restored_node(lab):
    create('a/x.db', 7), lab.must('init', 'a/'), lab.start('a', *(words := ('--archive', lab.folder + '/archive')))
    lab.wait_archived('a/'), lab.stop('a'), os.mkdir('b'), lab.start('b', *words, '--restore-if-missing', 'true')
    assert 'and move' in str(lab.tanist('init', 'b/'))


@case
def init_of_a_moved_primary_says_what_each_choice_ends(lab):
    create('a/x.db', 1), lab.cluster(), lab.stop('a'), [subprocess.run(['cp', '-a', 'a', to], check=True) for to in 'cd']
    assert 'init --keep' in str(lab.must('init', 'c')['warnings'])
    assert 'ends a delay' in str(lab.must('init', '--keep', 'd')['warnings'])
