"""A setting is dropped, overridden or unreadable, and the status or the command says so."""
import shutil
import socket

from groups import *
from sync_cases import A, B, set_up, start
from voter_cases import elect

SETTINGS = pathlib.Path(A + '-tanist/tanist.toml')


def shell(lab, sql, path=A, **environment):
    """Runs a program with the extension. Returns its errors."""
    given = {'TANIST_' + name: value for name, value in dict(environment, DAEMON=lab.build + '/tanistd').items()}
    return subprocess.run(['sqlite3', ':memory:', '.log stderr', f'.load {lab.build}/tanist', '.open ' + path, sql],
                          capture_output=True, text=True, env=dict(os.environ, **given)).stderr


def failures(lab, target):
    return str([one for one in lab.tanist('doctor', target)['findings'] if one['level'] == 'fail'])


def archive_and_stop(lab, place='archive'):
    create(A, 1), lab.must('init', A), SETTINGS.write_text(f'archive = "{lab.folder}/{place}"\nrestore_if_missing = true\n')
    start(lab, 'a'), lab.wait_archived(A), lab.stop('a')


@case
def an_unmounted_archive_lets_no_empty_database_begin(lab):
    lab.small_disk('disk'), archive_and_stop(lab, 'disk'), os.remove(A), subprocess.run(['umount', 'disk'], check=True)
    assert 'mount the disk' in shell(lab, 'CREATE TABLE t(v)') and not os.path.exists(A)


@case
def a_renamed_archive_lets_no_empty_database_begin(lab):
    archive_and_stop(lab), os.remove(A), os.rename('archive', 'away')
    assert 'create the directory' in shell(lab, 'CREATE TABLE t(v)') and not os.path.exists(A)
    os.rename('away', 'archive'), start(lab, 'a'), shows(A, 1)


@case
def an_empty_archive_lets_no_empty_database_begin_before_replicas(lab):
    create(A, 1), set_up(lab), lab.must('pause', A), lab.stop('a'), os.remove(A), os.mkdir('archive')
    assert 'would empty its replicas' in shell(lab, 'CREATE TABLE t(v)', ARCHIVE=lab.folder + '/archive', RESTORE_IF_MISSING='true')
    assert not os.path.exists(A) and values(B) == [1]


@case
def init_makes_no_empty_database_before_an_archive(lab):
    archive_and_stop(lab), os.truncate(A, 0)
    assert 'its archive would follow' in lab.tanist('init', A)['error']['message']
    start(lab, 'a'), shows(A, 1)


@case
def the_advice_for_a_stopped_replica_keeps_what_protects_its_data(lab):
    with unittest.mock.patch.dict(os.environ, TANIST_KEEP_REMOVED='7d'):
        start(lab, 'b', '--apply-delay', '1h', '--archive-command', 'secret %p'), lab.stop('b')
    said = lab.problems(B)
    assert '`TANIST_APPLY_DELAY=1h TANIST_KEEP_REMOVED=7d TANIST_NOFAILOVER=true tanistd' in said and said.endswith(' --archive-command <COMMAND>`')
    start(lab, 'b')
    assert 'other settings than the last one' in open('b.log').read()


@case
def the_advice_for_a_start_weakens_nothing_that_the_file_sets(lab):
    start(lab, 'b', '--apply-delay', '1s'), lab.stop('b'), pathlib.Path(B + '-tanist/tanist.toml').write_text('apply_delay = "1h"\n')
    create(A, 1), lab.must('init', A), SETTINGS.write_text('ack = "durable:1"\n'), serve_once_with_ack(lab, 'async')
    assert 'TANIST_' not in lab.problems(B) + str(lab.tanist('doctor', A))


@case
def the_advice_for_a_start_takes_no_text_from_the_owner(lab):
    start(lab, 'b'), lab.stop('b'), pathlib.Path(B + '-tanist/service').write_text('apply_delay = "1h; echo"\non_fence = "echo"\necho = "1"\n')
    assert 'echo' not in lab.problems(B)


def serve_once_with_ack(lab, rule):
    with unittest.mock.patch.dict(os.environ, TANIST_ACK=rule):
        start(lab, 'a'), lab.stop('a')


@case
def the_advice_for_a_stopped_primary_keeps_its_rule(lab):
    create(A, 1), lab.must('init', A), serve_once_with_ack(lab, 'durable:1')
    assert 'TANIST_ACK=durable:1 tanistd --db' in str(lab.tanist('doctor', A))
    start(lab, 'a')
    assert 'other settings for commits' in open('a.log').read()


@case
def a_remembered_ack_that_overrides_the_file_is_a_notice(lab):
    create(A, 1), lab.must('init', A), SETTINGS.write_text('ack = "durable:1"\n'), serve_once_with_ack(lab, 'async')
    assert 'ack = "async" is remembered' in lab.must('status', A)['notice']
    os.remove(A + '-tanist/rule')
    assert not lab.must('status', A)['notice']


@case
def a_program_that_ends_the_archive_of_the_file_leaves_a_notice(lab):
    archive_and_stop(lab), shell(lab, 'SELECT * FROM t', ARCHIVE='off'), shell(lab, 'INSERT INTO t VALUES(2)')
    assert 'archive = "off" is remembered' in lab.must('status', A)['notice']


@case
def a_program_that_shortens_keep_leaves_a_notice(lab):
    archive_and_stop(lab), SETTINGS.write_text(SETTINGS.read_text() + 'keep = "365d"\n'), shell(lab, 'SELECT * FROM t', KEEP='1h')
    assert 'keep = "1h" is remembered' in lab.must('status', A)['notice']


@case
def settings_behind_a_link_that_leads_nowhere_are_no_defaults(lab):
    create(A, 1), lab.must('init', A), SETTINGS.rename('release.toml'), SETTINGS.symlink_to('../../release.toml'), start(lab, 'a')
    os.remove('release.toml')
    assert 'link to a missing file' in lab.problems(A) and 'link to a missing file' in shell(lab, 'INSERT INTO t VALUES(2)')


@case
def settings_that_the_owner_cannot_read_are_a_problem(lab):
    if os.getuid() != 0:
        raise Skipped('it needs root')
    os.chmod('.', 0o755), create(A, 1), subprocess.run(['chown', '-R', 'nobody:', 'a']), lab.must('init', A), lab.daemon(A)
    os.chown(SETTINGS, 0, 0), os.chmod(SETTINGS, 0o600)
    assert 'the next start or open will fail' in lab.problems(A)


@case
def a_uri_that_asks_for_replication_refuses_a_setting_of_the_engine(lab):
    create(A, 1)
    assert 'a URI cannot set failover' in shell(lab, 'SELECT * FROM t', f'file:{A}?replicas={lab.endpoint("b")}&failover=automatic')
    assert shell(lab, 'SELECT * FROM t', f'file:{A}?failover=automatic') == ''


@case
def a_uri_is_refused_if_one_of_its_settings_would_be_ignored(lab):
    create(A, 1), lab.must('init', A), (said := lambda query: shell(lab, 'SELECT * FROM t', f'file:{A}?{query}'))
    assert 'has ack twice' in said('ack=async&ack=durable:1') and said('ack=async&ack=async&_timeout=1&_timeout=2') == ''
    assert 'write ack' in said('tanist_ack=durable:1') and 'write ack_timeout' in said('ACK-timeout=1s')
    assert 'cannot set failover' in said('vfs=tanist&failover=automatic')


@case
def a_uri_that_fails_to_ask_for_replication_opens_nothing(lab):
    create(A, 1)
    for query, words in (('replicas=', 'not set up'), ('archive=', 'write off'), ('tanist_replicas=x', 'write replicas'),
                         ('ack=async&ack=durable:1', 'not set up'), ('ACK=durable:1', 'not set up')):
        assert words in shell(lab, 'SELECT * FROM t', f'file:{A}?{query}') and not os.path.exists(A + '-tanist')


@case
def a_database_at_a_witness_is_a_problem(lab):
    start(lab, 'a', '--witness'), create(A, 1), eventually(lambda: 'a witness replicates nothing' in lab.problems(A))
    assert 'a witness replicates nothing' in failures(lab, A)
    os.remove(A), eventually(lambda: not lab.problems(A))


@case
def a_database_in_the_directory_of_a_witness_is_a_problem(lab):
    create(A, 1), lab.serve('a', '--db', 'a/', '--witness'), eventually(lambda: 'x.db exists, and a witness' in lab.problems('a'))


@case
def a_successor_without_the_archive_command_is_named(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b', '--archive', 'archive'), lab.add(A, 'b')
    start(lab, 'a', '--archive', 'archive', '--archive-command', 'true %p'), eventually(lambda: 'has no archive_command' in str(lab.tanist('doctor', A)))


@case
def doctor_of_a_stopped_former_primary_names_its_successor(lab):
    create(A, 1), set_up(lab), lab.kill('a'), lab.must('promote', B, '--yes', '--force', '--accept-loss', '--assert-fenced', socket.gethostname())
    assert 'primary of a later epoch' in failures(lab, A)


@case
def doctor_knows_a_replica_that_has_joined_another_cluster(lab):
    create(A, 1), set_up(lab), lab.must('pause', A), lab.stop('a'), lab.stop('b'), shutil.rmtree('b'), os.mkdir('c'), create('c/x.db', 7)
    lab.must('init', 'c/x.db'), start(lab, 'b'), lab.add('c/x.db', 'b'), start(lab, 'c'), shows(B, 7)
    assert 'another cluster' in failures(lab, A)


@case
def doctor_counts_no_witness_as_a_replica(lab):
    create(A, 1), lab.must('init', A), start(lab, 'w', '--witness'), lab.add(A, 'w')
    assert 'nothing is replicated' in str(lab.tanist('doctor', A))


@case
def a_harmless_failure_of_a_start_casts_no_doubt_on_the_database(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b'), lab.refusal('--db', A, '--listen', lab.endpoint('b'))
    assert failures(lab, A) == '[]' and not lab.must('backup', A, 'copy').get('warning')


@case
def a_backup_of_a_group_knows_which_side_has_lost_a_wal(lab):
    create(A, 1), lab.cluster(ack='durable:1'), lab.program(A, 'INSERT INTO t VALUES(2)')
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove(A + '-wal'), os.remove(A + '-shm')
    assert 'lacks commits' in lab.must('backup', A, 'file')['warning']
    lab.must('backup', 'a', 'all'), shows('all/x.db', 1, 2)


@case
def a_successor_with_only_an_archive_command_lacks_the_archive(lab):
    create(A, 1), lab.must('init', A), start(lab, 'b', '--archive-command', 'true %p'), lab.add(A, 'b')
    start(lab, 'a', '--archive', 'archive'), shows(B, 1), eventually(lambda: 'has no archive' in str(lab.tanist('doctor', A)))


@case
def a_failed_hook_is_a_notice_until_a_later_hook_succeeds(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--on-fence', 'exit 7', '--on-promote', 'true'), lab.must('fence', A)
    eventually(lambda: 'on_fence ended with exit code 7' in lab.must('status', A)['notice'])
    lab.must('unfence', A), eventually(lambda: not lab.must('status', A)['notice'])


@case
def backup_and_doctor_know_that_a_start_has_found_lost_commits(lab):
    create(A, 1), set_up(lab), lab.program(A, "PRAGMA tanist_ack='durable:1'; INSERT INTO t VALUES(2)")
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait(), os.remove(A + '-wal'), os.remove(A + '-shm'), lab.refusal('--db', A)
    assert 'has lost commits' in failures(lab, A) and 'has lost commits' in lab.must('backup', A, 'copy')['warning']


@case
def a_backup_warns_if_the_wal_was_removed_under_a_program(lab):
    create(A, 1), set_up(lab), lab.program(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2), os.remove(A + '-wal'), os.remove(A + '-shm')
    assert 'may lack commits' in lab.must('backup', A, 'copy')['warning']


@case
def a_failed_note_of_the_settings_is_a_notice_until_it_is_written(lab):
    os.symlink('0 open:*/service.new-*', 'fails')
    with lab.failing_disk(CALL_FAILS='fails'):
        start(lab, 'b', '--apply-delay', '1h')
    eventually(lambda: 'will lack' in lab.must('status', B)['notice']), os.remove('fails')
    eventually(lambda: not lab.must('status', B)['notice']), lab.stop('b')
    assert 'TANIST_APPLY_DELAY=1h' in lab.problems(B)


@case
def a_service_goes_on_with_the_archive_that_has_overridden_its_file(lab):
    archive_and_stop(lab, 'old'), start(lab, 'a', '--archive', 'new'), lab.wait_archived(A), lab.stop('a')
    start(lab, 'a', '--archive-every', '20ms'), insert(lab.connect(A), 2), (notice := lab.must('status', A)['notice']), lab.stop('a')
    lab.must('restore', 'new', 'out.db'), shows('out.db', 1, 2)
    assert 'goes before tanist.toml' in notice and 'also ends archive_every' in notice


@case
def a_service_goes_on_with_the_key_that_has_overridden_its_file(lab):
    create(A, 1), lab.must('init', A), [lab.must('log', 'make-key', name) for name in ('old.key', 'new.key')]
    SETTINGS.write_text(f'encrypt_at_rest = true\nencrypt_at_rest_key = "{lab.folder}/old.key"\n')
    start(lab, 'a', '--encrypt-at-rest-key', lab.folder + '/new.key'), insert(lab.connect(A), 2), lab.stop('a'), start(lab, 'a')


def give_to_nobody(folder):
    if os.getuid() != 0:
        raise Skipped('it needs two users')
    os.chmod('.', 0o755), subprocess.run(['chown', '-R', 'nobody:', folder], check=True)


@case
def root_backs_the_group_of_a_user_up_into_its_own_directory(lab):
    create(A, 1), give_to_nobody('a'), lab.must('init', 'a')
    lab.spawn([lab.build + '/tanistd', '--db', 'a/'], 'a.log', stdout=subprocess.PIPE).stdout.readline()
    lab.must('backup', 'a', 'out'), shows('out/x.db', 1)


@case
def root_restores_with_the_key_of_a_user(lab):
    create(A, 1), give_to_nobody('a'), lab.must('init', A)
    lab.spawn([lab.build + '/tanistd', '--db', A, '--archive', 'a/archive', '--encrypt-at-rest', 'true'], 'a.log'), lab.wait_archived(A)
    lab.must('restore', 'a/archive', 'out.db', '--key-file', A + '-tanist/log.key'), shows('out.db', 1)


@case
def no_database_takes_the_place_of_a_link_to_a_missing_file(lab):
    archive_and_stop(lab), os.mkdir('b'), os.mkdir('volume'), os.symlink('../volume/x.db', B)
    for words in ('--listen', lab.endpoint('b')), ('--archive', 'archive', '--restore-if-missing', 'true'):
        assert 'name that file itself' in lab.refusal('--db', B, *words)
    assert 'name that file itself' in str(lab.tanist('init', B, '--create')) and os.listdir('b') == ['x.db']


@case
def values_that_cannot_work_are_refused_at_the_start(lab):
    create(A), lab.must('init', A), pathlib.Path('a.toml').write_text(f'[[database]]\npath = "{A}"\non_fence = ["touch", "x"]\n')
    assert 'is one value, not a list' in lab.refusal('--config', 'a.toml')
    SETTINGS.write_text('advertise = "tcp://127.0.0.1:*"\n')
    assert 'no address that others can connect to' in lab.refusal('--db', A)


@case
def a_replica_whose_delay_is_overridden_may_lead(lab):
    create(A), lab.cluster(), lab.stop('b'), lab.set('b', apply_delay='1h'), lab.start('b', '--apply-delay', '0s')
    eventually(lambda: 'error' not in lab.tanist('switchover', 'a'))


@case
def a_voter_that_is_set_to_manual_says_that_it_still_votes(lab):
    b = elect(lab, 'abc', 'durable:1')[1]
    lab.options = ('--failover', 'manual')
    lab.stop(b), lab.start(b), eventually(lambda: 'failover is not in force' in str(lab.must('status', b)))


@case
def a_successor_whose_archive_fails_is_named(lab):
    create(A, 1), lab.must('init', A), pathlib.Path('file').touch(), start(lab, 'b', '--archive', 'file/archive'), lab.add(A, 'b')
    start(lab, 'a', '--archive', 'archive'), eventually(lambda: 'has a problem with its archive' in str(lab.tanist('switchover', A, '--dry-run')))


@case
def an_engine_that_ended_before_its_upload_leaves_a_notice(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--archive', 'archive', '--archive-every', '1h'), lab.wait_archived(A)
    run(A, 'INSERT INTO t VALUES(2)'), lab.connect(A).execute('SELECT tanist_position()'), lab.kill('a')
    assert 'the archive may lack commits' in lab.must('status', A)['notice']
    start(lab, 'a'), lab.stop('a')
    assert not lab.must('status', A)['notice']


@case
def a_stop_beside_a_failing_archive_leaves_a_notice(lab):
    create(A, 1), lab.must('init', A), pathlib.Path('file').touch(), start(lab, 'a', '--archive', 'file/archive')
    eventually(lambda: 'archiving fails' in lab.problems(A)), lab.stop('a')
    assert 'the archive may lack commits' in lab.must('status', A)['notice']


@case
def a_successor_that_lacks_the_records_of_an_open_file_is_named(lab):
    create(A, 1), lab.must('init', A), start(lab, 'a', '--archive-command', 'true %p'), lab.connect(A).execute('INSERT INTO t VALUES(2)').execute('SELECT tanist_position()')
    start(lab, 'b', '--archive-command', 'true %p'), lab.add(A, 'b'), eventually(lambda: 'by hand' in str(lab.tanist('switchover', A, '--dry-run')))


@case
def the_advice_for_a_stopped_service_has_its_configuration(lab):
    pathlib.Path('b.toml').write_text('[[database]]\npath = "b.db"\n'), lab.serve('b', '--config', 'b.toml'), lab.stop('b')
    assert lab.problems('b.db').endswith(' --config <FILE>`')


@case
def a_running_service_says_that_it_overrides_the_rule_of_the_settings_file(lab):
    create(A), lab.must('init', 'a'), lab.set('a', ack='durable:1')
    pathlib.Path('a.toml').write_text('[group]\npath = "a"\nack = "async"\n'), lab.serve('a', '--config', 'a.toml')
    assert 'ack = "async" goes before tanist.toml' in lab.must('status', 'a')['notice']


@case
def a_line_with_the_default_value_ends_a_remembered_setting_of_the_archive(lab):
    create(A), lab.must('init', 'a'), lab.start('a', '--archive', 'archive', '--archive-every', '1h', '--encrypt-at-rest-key', '/key')
    lab.stop('a'), lab.set('a', archive_every='10s', archive='off', encrypt_at_rest_key=''), lab.start('a')
    rule = open('a/.group-tanist/archive-rule').read()
    assert '"1h"' not in rule and '/archive"' in rule and '"/key"' in rule


@case
def a_running_service_says_that_it_overrides_a_line_with_the_default_value(lab):
    create(A), lab.must('init', 'a'), lab.set('a', on_timeout='fail')
    with unittest.mock.patch.dict(os.environ, TANIST_ON_TIMEOUT='degrade'):
        lab.start('a')
    assert 'on_timeout = "degrade" goes before tanist.toml' in lab.must('status', 'a')['notice']


@case
def a_restore_mounts_an_automount_point(lab):
    lab.mount('debug', '-t', 'debugfs', 'none')
    assert 'holds no archive' in str(lab.tanist('restore', '--list', lab.folder + '/debug/tracing'))


@case
def a_new_disk_with_a_lost_and_found_lets_no_empty_database_begin(lab):
    lab.small_disk('disk'), archive_and_stop(lab, 'disk'), os.remove(A), subprocess.run(['umount', 'disk'], check=True)
    lab.small_disk('disk'), os.mkdir('disk/lost+found')
    assert 'mount the disk' in shell(lab, 'CREATE TABLE t(v)') and not os.path.exists(A)


@case
def an_empty_archive_removes_no_wal_that_was_left(lab):
    archive_and_stop(lab), start(lab, 'a'), lab.program(A, 'INSERT INTO t VALUES(2)')
    lab.kill('a'), lab.processes[-1].kill(), lab.processes[-1].wait()
    os.rename(A, 'kept.db'), os.rename('archive', 'old'), os.mkdir('archive')
    assert '-wal may have more' in shell(lab, 'CREATE TABLE n(v)') and os.path.exists(A + '-wal')
