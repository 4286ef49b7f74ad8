"""The role ends at a stop, or while on_promote waits behind a slow hook."""
from groups import *
from voter_cases import voters

TELL = 'echo $TANIST_EVENT >> {0}/told'
WAIT = TELL + '; while [ -e {0}/slow ]; do sleep 0.05; done'


def told():
    return pathlib.Path('told').read_text().split()


def queue_on_promote(lab, nodes, *options):
    create('a/x.db'), pathlib.Path('slow').touch(), pathlib.Path('told').touch(), lab.must('init', 'a')
    for node in nodes[1:]:
        lab.start(node, *options), lab.add('a', node)
    lab.start('a', *options, '--on-promote', TELL.format(lab.folder), '--on-fence', WAIT.format(lab.folder), '--hook-timeout', '10min')
    lab.streams('a'), eventually(lambda: options != AUTOMATIC or told())
    lab.must('fence', 'a'), eventually(lambda: 'fence' in told()), os.truncate('told', 0), lab.must('unfence', 'a')


def told_at_stop(lab):
    capture = lab.thread('a', 'capture')
    lab.nodes['a'].terminate(), eventually(lambda: not capture.exists()), os.remove('slow'), lab.nodes['a'].wait()
    return told()


@case
def a_waiting_on_promote_is_skipped_after_a_switchover(lab):
    queue_on_promote(lab, 'ab'), lab.must('switchover', 'a'), os.remove('slow'), lab.stop('a')
    assert told() == []


@case
def a_waiting_on_promote_runs_only_for_the_role_that_lasts(lab):
    queue_on_promote(lab, 'ab'), lab.must('fence', 'a'), lab.must('unfence', 'a')
    assert told_at_stop(lab) == ['fence', 'promote']


@case
def a_waiting_on_promote_is_skipped_at_the_stop_of_a_voter(lab):
    queue_on_promote(lab, 'abw', *AUTOMATIC), lab.kill('b')
    assert 'promote' not in told_at_stop(lab)


@case
def the_next_service_runs_a_hook_that_waited_at_a_kill(lab):
    queue_on_promote(lab, 'ab'), lab.kill('a'), os.remove('slow')
    lab.start('a', '--on-promote', TELL.format(lab.folder)), lab.stop('a')
    assert told() == ['promote']


@case
def a_hook_that_kills_its_daemon_is_repeated_only_once(lab):
    create('a/x.db'), lab.must('init', 'a'), (hook := ('--on-fence', TELL.format(lab.folder) + '; kill -9 $PPID'))
    lab.start('a', *hook), lab.tanist('fence', 'a'), lab.nodes['a'].wait(), os.symlink('missed-hook', 'hangs')
    with lab.failing_disk(REMOVALS_HANG='hangs'):
        second = lab.spawn([lab.build + '/tanistd', '--db', 'a', *hook], 'a.log')
    eventually(lambda: os.path.exists('hangs.seen') or second.poll())
    with contextlib.suppress(subprocess.TimeoutExpired):
        second.wait(1)  # no hook may run yet
    os.remove('hangs'), second.wait(PATIENCE), lab.start('a', *hook), lab.stop('a')
    assert told() == ['fence', 'fence']


@case
def a_start_repeats_no_hook_that_has_ended(lab):
    create('a/x.db'), lab.must('init', 'a'), (hook := ('--on-fence', TELL.format(lab.folder) + '; false'))
    lab.start('a', *hook), lab.must('fence', 'a'), lab.stop('a'), lab.start('a', *hook), lab.stop('a')
    assert told() == ['fence']


def lead_with_hooks(lab):
    create('a/x.db'), pathlib.Path('told').touch(), (tell := TELL.format(lab.folder))
    lab.cluster('abw', *AUTOMATIC, '--on-promote', tell, '--on-fence', tell), eventually(told)


@case
def a_voter_that_stops_without_a_handover_runs_on_fence(lab):
    lead_with_hooks(lab), lab.stop('b'), lab.stop('a')
    assert told()[-2:] == ['promote', 'fence']


@case
def a_paused_voter_runs_no_hook_at_its_stop(lab):
    lead_with_hooks(lab), lab.must('pause', 'a'), lab.stop('a')
    assert told()[-1] == 'promote'


@case
def a_primary_whose_voter_cannot_start_runs_on_fence(lab):
    with lab.failing_disk(CALL_FAILS='fails'):
        create('a/x.db'), lab.cluster('abc', *AUTOMATIC, '--on-fence', TELL.format(lab.folder), ack='durable:1')
    eventually(lambda: all(voters(lab, node) == 3 for node in 'abc')), (a := lab.leader()), pathlib.Path('told').write_text('')
    os.symlink(f'0 open:*/{a}/.group-tanist/promise', 'fails'), lab.start('w'), lab.add(a, 'w'), eventually(lambda: told() == ['fence'])
    assert failure(lab.connect(a + '/x.db'), 'DELETE FROM t') & 0xff == sqlite3.SQLITE_READONLY
    os.remove('fails'), eventually(lambda: voters(lab, 'w') == 4), lab.streams(lab.leader(), 2)


def run_on_fence(lab, script, timeout):
    create('a/x.db'), lab.must('init', 'a'), pathlib.Path('hook').write_text(f'cd {lab.folder}; {script}')
    lab.start('a', '--on-fence', f'sh {lab.folder}/hook; true', '--hook-timeout', timeout), lab.must('fence', 'a')
    eventually(lambda: 'hook ended' in open('a.log').read())


@case
def a_late_hook_is_killed_although_its_shell_has_ended(lab):
    run_on_fence(lab, 'trap "" TERM; echo $$ > pid; exec sleep 600', '1s')
    stat = pathlib.Path(f'/proc/{int(open("pid").read())}/cmdline')
    eventually(lambda: not subprocess.run(['cat', stat], capture_output=True).stdout)


@case
def a_program_that_a_hook_has_started_may_write_after_the_daemon_has_stopped(lab):
    os.mkfifo('go'), run_on_fence(lab, '(read word < go; head -c 1000000 /dev/zero && touch done) &', '1min')
    lab.stop('a'), pathlib.Path('go').write_text('now\n'), eventually(lambda: os.path.exists('done'))


@case
def a_failed_hook_is_still_shown_after_a_start_within_the_process(lab):
    create('a/x.db'), lab.must('init', 'a'), lab.start('a', '--on-promote', 'false'), lab.must('fence', 'a'), lab.must('unfence', 'a')
    eventually(lambda: lab.must('status', 'a').get('hook_failed')), os.remove('a/.group-tanist/control')
    eventually(lambda: 'starts again' in open('a.log').read()), lab.streams('a', 0)
    eventually(lambda: lab.must('status', 'a').get('hook_failed'), 'the notice is back')


@case
def an_interrupted_hook_runs_although_its_note_cannot_be_made(lab):
    queue_on_promote(lab, 'ab'), lab.kill('a'), os.remove('slow'), os.symlink('0 open:*/missed-hook', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        lab.start('a', '--on-promote', TELL.format(lab.folder)), lab.stop('a')
    assert told() == ['promote']
    lab.start('a', '--on-promote', TELL.format(lab.folder)), lab.stop('a')
    assert told() == ['promote']
