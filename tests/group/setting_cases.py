"""Settings change during a cluster's life, or differ between its nodes."""
import signal
import socket

from groups import *
from voter_cases import elect

A = 'a/x.db'


def restart(lab, node, *options):
    lab.stop(node), lab.start(node, *options)


def write_without_service(lab, script):
    lab.stop('a')
    with unittest.mock.patch.dict(os.environ, TANIST_SHIP='thread'):
        lab.program(A, script)


def stand_in(lab, target, *options):
    """An engine as the extension starts it, but as a child of this process."""
    return lab.spawn([lab.build + '/tanistd', '--engine', '--detached', '--db', target, *options], 'engine.log')


def name_replica_by_option(lab):
    create(A), lab.must('init', A), os.mkdir('b'), lab.serve('b', '--db', 'b/x.db')
    lab.serve('a', '--db', A, '--replicas', lab.endpoint('b')), shows('b/x.db')


@case
def replicas_of_an_option_outlast_the_service(lab):
    name_replica_by_option(lab), write_without_service(lab, 'INSERT INTO t VALUES(1)'), shows('b/x.db', 1)


@case
def a_replica_of_the_settings_is_not_reported_as_removed(lab):
    name_replica_by_option(lab)
    assert 'setting `replicas`' in str(lab.tanist('members', 'remove', A, lab.endpoint('b')))
    lab.stop('a'), lab.serve('a', '--db', A), eventually(lambda: len(lab.must('members', 'list', A)['members']) == 1)


@case
def a_replica_with_a_new_delay_is_not_elected(lab):
    elect(lab, 'abc', 'async'), lab.must('pause', 'a'), restart(lab, 'b', '--priority', '200'), lab.must('resume', 'a')
    eventually(lambda: 200 in [one['priority'] for one in (lab.must('status', 'c')['failover'] or {}).get('voters', [])])
    lab.leader(), lab.streams('a', 2), lab.kill('a', 'b'), lab.start('b', '--priority', '200', '--apply-delay', '1h')
    assert lab.leader() == 'c'


@case
def a_log_below_one_usual_segment_is_archived(lab):
    create(A), lab.must('init', A), os.mkdir('kept')
    lab.serve('a', '--db', A, '--log-bytes-max', '4MiB', '--archive-command', f'cp %p {lab.folder}/kept')
    db = lab.connect(A)
    [insert(db, os.urandom(200_000)) for _ in range(10)], eventually(lambda: os.listdir('kept'))


@case
def an_engine_without_the_archive_command_says_so(lab):
    create(A), lab.must('init', A), lab.serve('a', '--db', A, '--archive-command', 'true %p')
    eventually(lambda: os.path.exists(A + '-tanist/archived')), write_without_service(lab, 'INSERT INTO t VALUES(1)')
    eventually(lambda: 'only a service runs archive_command' in lab.problems(A))
    lab.serve('a', '--db', A), lab.stop('a'), stand_in(lab, A), eventually(lambda: not lab.problems(A))


@case
def keep_of_an_option_is_remembered_beside_an_archive_of_the_file(lab):
    create(A), lab.cluster('a', archive=lab.folder + '/kept'), restart(lab, 'a', '--keep', '365d'), restart(lab, 'a')
    assert '365d' in open('a/.group-tanist/archive-rule').read()


@case
def keep_of_the_file_outranks_a_shorter_one_that_is_remembered(lab):
    create(A), lab.cluster('a'), restart(lab, 'a', '--archive', 'kept', '--keep', '2h'), lab.set('a', keep='30d'), restart(lab, 'a')
    assert '\nkeep =' not in open('a/.group-tanist/archive-rule').read()


@case
def an_edit_of_another_line_leaves_a_remembered_keep(lab):
    create(A), lab.cluster('a', archive=lab.folder + '/kept', keep='7d'), restart(lab, 'a', '--keep', '365d')
    lab.set('a', base_every='2h'), restart(lab, 'a')
    assert '365d' in open('a/.group-tanist/archive-rule').read()
    settings = pathlib.Path('a/.group-tanist/tanist.toml')
    settings.write_text(settings.read_text().replace('"7d"', '"8d"')), restart(lab, 'a')
    assert not os.path.exists('a/.group-tanist/archive-rule')


@case
def a_promoted_node_starts_with_the_settings_of_a_new_replica(lab):
    create(A), lab.cluster(), lab.set('b', invite_expires='2h'), lab.fail_over(), restart(lab, 'b')


@case
def a_reload_does_not_end_the_daemon(lab):
    create(A), lab.cluster(), lab.nodes['b'].send_signal(signal.SIGHUP), insert(lab.waiting(A), 1)


@case
def an_edit_of_the_settings_shows_until_the_restart(lab):
    create(A), lab.cluster(), lab.set('b', apply_delay='1h')
    assert 'has changed; restart' in lab.must('status', 'b')['notice']
    restart(lab, 'b')
    assert not lab.must('status', 'b')['notice']
    lab.set('b', ack_timeout='5 seconds'), eventually(lambda: 'next start or open will fail' in lab.problems('b'))


@case
def settings_that_the_voters_lack_are_a_problem(lab):
    elect(lab, 'abc', 'async')
    for name, value in ('max_lag_on_failover', 'off'), ('on_app_exit', 'release'), ('failover_profile', 'wan'):
        lab.options = '--' + name.replace('_', '-'), value
        restart(lab, 'b'), eventually(lambda: name + ' is not in force' in lab.problems('b'))


@case
def an_engine_that_votes_makes_way_for_the_service(lab):
    elect(lab, 'abc', 'durable:1'), lab.stop('b'), lab.must('pause', 'a'), lab.stop('a')
    engine = stand_in(lab, 'a/', '--listen', lab.endpoint('a'))
    lab.streams('a'), lab.start('a'), engine.wait(), lab.leader(), insert(lab.waiting(A), 1)


@case
def the_service_runs_the_hooks_that_another_engine_missed(lab):
    create(A), lab.cluster(), lab.fail_over(), stand_in(lab, 'a/').wait()
    for _ in range(2):
        lab.start('a', *(f'--on-{event}=echo {event} >>{lab.folder}/hooks' for event in ('fence', 'demote'))), lab.stop('a')
    assert open('hooks').read().split() == ['fence', 'demote']


@case
def an_archive_of_a_connection_to_a_promoted_replica_is_not_forgotten(lab):
    create(A), lab.cluster()
    with unittest.mock.patch.dict(os.environ, TANIST_ARCHIVE=lab.folder + '/kept'):
        db = lab.connect('b/x.db')
    lab.must('switchover', 'a'), lab.streams('b'), insert(db, 1), lab.must('switchover', 'b'), lab.streams('a'), lab.must('switchover', 'a')
    assert 'nothing is archived' in lab.problems('b')


@case
def a_command_passes_no_ack_to_the_engine_that_it_starts(lab):
    create(A), lab.must('init', A)
    with unittest.mock.patch.dict(os.environ, TANIST_ACK='async'):
        lab.must('fence', A)
    inherited = open(f'/proc/{(pid := lab.must("status", A)["engine"]["pid"])}/environ').read()
    os.kill(pid, signal.SIGKILL)
    assert 'TANIST_ACK' not in inherited


@case
def an_engine_replicates_although_its_http_port_is_taken(lab):
    create(A), lab.cluster(), lab.stop('a')
    with socket.create_server(('127.0.0.1', 0)) as taken:
        stand_in(lab, 'a/', '--http', '%s:%d' % taken.getsockname()), lab.streams('a'), insert(lab.waiting(A), 1)


@case
def no_switchover_begins_to_a_delayed_replica(lab):
    create(A), lab.cluster(), restart(lab, 'b', '--apply-delay', '1h')
    eventually(lambda: 'apply_delay' in str(lab.tanist('switchover', 'a', '--to', 'b', '--dry-run')))


@case
def a_paused_manual_primary_keeps_its_role_for_one_stop(lab):
    create(A), lab.cluster(), open('a/.group-tanist/tanist.toml', 'a').write('hand_over_on_stop = true'), restart(lab, 'a')
    lab.streams('a'), lab.must('pause', 'a')
    assert 'paused' in lab.must('status', 'a')['notice']
    restart(lab, 'a')
    assert lab.must('status', 'a')['role'] == 'primary'
    lab.streams('a'), lab.stop('a'), eventually(lambda: lab.must('status', 'b')['role'] == 'primary')


@case
def advice_fits_the_role_of_its_node(lab):
    elect(lab, 'abw', 'async'), lab.kill('w'), lab.set('a', verify_every='9h'), lab.start('n')
    assert '--witness --listen' in lab.problems('w') and '--witness --listen' in str(lab.tanist('doctor', 'w'))
    assert 'tanist pause' in lab.must('status', 'a')['notice']
    assert 'has none yet' in str(lab.tanist('doctor', 'n'))


@case
def a_switchover_warns_if_the_successor_lacks_the_ack_rule(lab):
    create('a/x.db'), lab.cluster(ack='durable:1')
    assert 'ack=durable:1' in lab.must('switchover', 'a', '--dry-run')['warning']
    lab.stop('b'), lab.set('b', ack='durable:1'), lab.start('b'), lab.streams('a')
    assert 'warning' not in lab.must('switchover', 'a')


@case
def doctor_and_switchover_warn_if_the_successor_lacks_the_archive(lab):
    settings = {'ack': 'durable:1', 'archive': lab.folder + '/archive'}
    create('a/x.db'), lab.cluster(**settings), lab.wait_archived('a')
    answers = lambda: (str(lab.tanist('doctor', 'a')), str(lab.must('switchover', 'a', '--dry-run')))
    assert all('b has no archive' in said and 'b does not enforce' in said for said in answers())
    lab.stop('b'), lab.set('b', **settings), lab.start('b'), lab.streams('a')
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a', '--dry-run'))  # a may have shown the former session
    assert not any("give it this node" in said for said in answers())


@case
def the_voters_learn_the_new_priority_of_their_primary(lab):
    elect(lab, 'aw', 'async'), restart(lab, 'a', '--priority', '0')
    eventually(lambda: 0 in [one['priority'] for one in (lab.must('status', 'w')['failover'] or {}).get('voters', [])])
    assert lab.leader() == 'a'


@case
def a_transaction_that_read_before_a_change_of_voters_writes_after_it(lab):
    def is_open_with(priority):
        shown = lab.must('status', A)['failover'] or {}
        return shown.get('gate') == 'open' and priority in [one['priority'] for one in shown['voters']] and shown['epoch']
    create(A), lab.must('init', A), lab.start('w'), lab.add(A, 'w'), lab.serve('a', '--db', A, *AUTOMATIC)
    (epoch := eventually(lambda: is_open_with(100))), (db := lab.connect(A)).executescript('INSERT INTO t VALUES(0); BEGIN; SELECT * FROM t')
    restart(lab, 'w', '--priority', '7'), eventually(lambda: is_open_with(7) > epoch)
    eventually(lambda: failure(db, 'INSERT INTO t VALUES(1)') is None)


@case
def a_kill_right_after_an_election_leaves_no_gap(lab):
    elect(lab, 'aw', 'async'), restart(lab, 'a'), lab.leader(), lab.kill('a'), lab.start('a'), lab.leader()
    assert 'nothing captured' not in open('a.log').read()


@case
def a_forced_primary_that_is_listed_with_nofailover_keeps_its_priority(lab):
    def listed():
        return [(one['nofailover'], one['priority']) for one in (lab.must('status', 'b')['failover'] or {}).get('voters', ()) if one['self']]
    elect(lab, 'abw', 'async'), restart(lab, 'b', '--nofailover', 'true', '--priority', '0'), eventually(lambda: listed() == [(True, 0)])
    lab.leader(), lab.streams('a'), lab.kill('a', 'w'), restart(lab, 'b'), eventually(lambda: 'no primary is known' in lab.problems('b'))
    lab.fail_over(), eventually(lambda: 'does not answer' in lab.must('status', 'b')['notice'], 'it has looked for changes')
    assert lab.leader() == 'b' and listed() == [(True, 0)]


@case
def an_ack_from_before_the_join_counts_after_a_promotion(lab):
    lab.start('b'), lab.stop('b'), lab.set('b', ack='durable:1', ack_timeout='100ms')
    create(A), lab.cluster(), lab.fail_over()
    assert failure(lab.connect('b/x.db'), 'INSERT INTO t VALUES(1)') in (ROLLED_BACK, UNCONFIRMED)


@case
def a_switchover_warns_of_both_the_archive_and_the_degrade(lab):
    create('a/x.db'), lab.cluster('abc', ack='durable:2', archive=lab.folder + '/archive'), lab.wait_archived('a')
    lab.kill('c'), lab.streams('a'), lab.must('degrade', 'a')
    warning = lab.must('switchover', 'a', '--to', 'b', '--dry-run')['warning']
    assert 'has no archive' in warning and 'the degrade ends' in warning


@case
def a_stop_waits_as_long_as_the_profile_of_the_voters_says(lab):
    elect(lab, 'abw', 'async', failover_profile='wan'), lab.must('switchover', 'a'), lab.streams('b')
    lab.kill(*'abw'), lab.start('b'), lab.stop('b')
    assert 'the handover waits' in (said := open('b.log').read()) and 'none was ready in time' not in said


@case
def a_switchover_warns_of_fewer_copies_and_of_a_missing_max_lag(lab):
    create(A), lab.cluster('abc', ack='durable:2', max_lag='10MB'), lab.set('b', ack='durable:1'), restart(lab, 'b')
    eventually(lambda: lab.must('status', 'b')['link'] == 'connected'), lab.streams('a', 2)
    warning = lab.must('switchover', 'a', '--to', 'b', '--dry-run')['warning']
    assert 'ack=durable:2' in warning and 'no max_lag' in warning


@case
def a_switchover_warns_only_of_an_ack_that_the_voters_do_not_impose(lab):
    elect(lab, 'abc', 'applied:1')
    assert 'ack=applied:1' in lab.must('switchover', 'a', '--to', 'b')['warning']
    assert 'warning' not in lab.must('switchover', 'b', '--to', 'c')


@case
def a_replica_of_an_option_is_not_reported_as_removed_while_the_service_is_stopped(lab):
    name_replica_by_option(lab), lab.stop('a')
    assert 'setting `replicas`' in str(lab.tanist('members', 'remove', A, lab.endpoint('b')))
    lab.must('members', 'remove', A, lab.endpoint('b'), '--force')


@case
def a_replica_of_an_option_is_not_reported_as_removed_if_the_file_had_named_it_too(lab):
    name_replica_by_option(lab), lab.stop('a'), (b := lab.endpoint('b'))
    (file := pathlib.Path(A + '-tanist/tanist.toml')).write_text(f'replicas = ["{b}"]\n')
    lab.serve('a', '--db', A, '--replicas', b), lab.stop('a'), file.write_text('# none\n')
    assert 'setting `replicas`' in str(lab.tanist('members', 'remove', A, b))
    file.write_text(f'replicas = ["{b}"]\n'), lab.serve('a', '--db', A), lab.stop('a'), file.write_text('# none\n')
    lab.must('members', 'remove', A, b)


@case
def a_replica_is_not_reported_as_removed_while_its_settings_cannot_be_read(lab):
    name_replica_by_option(lab), lab.stop('a'), os.symlink('0 open:*-tanist/service', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        assert '-tanist/service' in str(lab.tanist('members', 'remove', A, lab.endpoint('b')).get('error'))


@case
def a_primary_starts_although_former_patterns_fill_the_list(lab):
    name = lambda number: f'{number:060}.db'
    create('a/' + name(0), 1), lab.must('init', 'a', *(f'--pattern={name(number)}' for number in range(1024)))
    lab.cluster(), lab.stop('a')
    tables = ''.join(f'[[database]]\npath = "a/{name(number)}"\n' for number in (0, 2000))
    pathlib.Path('a.toml').write_text('[group]\npath = "a"\n' + tables), lab.serve('a', '--config', 'a.toml')
    run('a/' + name(0), 'INSERT INTO t VALUES(2)'), shows('b/' + name(0), 1, 2)
    eventually(lambda: 'would exceed 64 KiB' in lab.problems('a'))


@case
def the_status_tells_of_a_change_in_the_configuration_file(lab):
    config, notice = pathlib.Path('a.toml'), lambda: lab.must('status', 'a')['notice']
    config.write_text(text := '[group]\npath = "a"\n'), lab.cluster(), lab.kill('a'), lab.serve('a', '--config', 'a.toml')
    config.write_text(text + 'ack = "durable:1"\n'), eventually(lambda: 'a.toml has changed' in notice())
    config.write_text(text + 'ack ='), eventually(lambda: 'the next start will fail' in notice())
    config.write_text(text + 'ack = "durable1"'), eventually(lambda: 'will fail' in notice() and 'durable1' in notice())
    config.write_text('# the same\n' + text), eventually(lambda: 'a.toml' not in notice())
