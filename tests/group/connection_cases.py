"""A connection obeys what counts now, by whatever name, user and URI it was opened."""
import shutil

from groups import *
from sync_cases import A, B, set_up, start


@case
def an_ack_in_the_uri_of_an_unreplicated_file_is_refused(lab):
    create('x.db')
    assert 'ack=durable:1, but it is not set up' in why_not_opened(lab, 'file:x.db?ack=durable:1')
    assert not why_not_opened(lab, 'file:x.db?ack=async') and not why_not_opened(lab, 'file:x.db?ack=of-a-driver')
    lab.connect('file:x.db?ack=durable:1&mode=ro').execute('SELECT * FROM t')


@case
def an_attached_file_with_vfs_tanist_is_refused_unless_it_is_set_up(lab):
    create('x.db')
    assert failure(lab.connect(':memory:'), "ATTACH 'file:x.db?vfs=tanist' AS x")


@case
def the_environment_replicates_no_attached_file_so_its_ack_is_refused(lab):
    create('x.db')
    with unittest.mock.patch.dict(os.environ, TANIST_REPLICAS=lab.endpoint('b')):
        assert failure(db := lab.connect(':memory:'), "ATTACH 'file:x.db?ack=durable:1' AS x") and not failure(db, "ATTACH 'x.db' AS x")


def raise_ack_after_the_service(lab, settings):
    insert(db := lab.connect(A), 1), shows(B, 1), lab.kill('b'), lab.stop('a')
    pathlib.Path(settings).write_text('ack = "durable:1"\nack_timeout = "100ms"\n')
    eventually(lambda: db.execute('PRAGMA tanist_ack').fetchone() == ('durable:1',))
    assert failure(db, 'INSERT INTO t VALUES(2)')


@case
def an_open_connection_follows_the_settings_file_while_no_engine_runs(lab):
    create(A), set_up(lab), raise_ack_after_the_service(lab, A + '-tanist/tanist.toml')


@case
def an_open_connection_to_a_group_follows_the_settings_file_while_no_engine_runs(lab):
    create(A), lab.cluster(), raise_ack_after_the_service(lab, 'a/.group-tanist/tanist.toml')


def degrade_during_outage(lab):
    """Returns a connection that has seen it. The file is strict again."""
    create(A), lab.must('init', A), (file := pathlib.Path(A + '-tanist/tanist.toml')).write_text(strict := 'ack = "durable:1"\n')
    set_up(lab), insert(db := lab.connect(A), 1), lab.stop('a'), file.write_text(strict + 'on_timeout = "degrade"')
    eventually(lambda: db.execute('PRAGMA tanist_on_timeout').fetchone() == ('degrade',)), file.write_text(strict)
    return db


@case
def an_open_connection_drops_a_withdrawn_rule_when_the_service_is_back(lab):
    (db := degrade_during_outage(lab)), start(lab, 'a')
    assert db.execute('PRAGMA tanist_on_timeout').fetchone() == ('fail',)


@case
def an_open_connection_drops_a_withdrawn_rule_while_no_engine_runs(lab):
    (db := degrade_during_outage(lab)), eventually(lambda: db.execute('PRAGMA tanist_on_timeout').fetchone() == ('fail',))


@case
def an_open_connection_drops_a_withdrawn_rule_with_a_new_control_block(lab):
    (db := degrade_during_outage(lab)), os.remove(A + '-tanist/control'), start(lab, 'a')
    eventually(lambda: failure(db, 'SELECT * FROM t') or db.execute('PRAGMA tanist_on_timeout').fetchone() == ('fail',))


@case
def an_open_connection_notes_again_that_commits_wait_after_its_node_has_joined_anew(lab):
    create(A, 1), set_up(lab), insert(db := lab.waiting(A), 2), eventually(lambda: 'error' not in lab.tanist('switchover', A))
    lab.stop('a'), shutil.rmtree(A + '-tanist'), start(lab, 'a', '--replace'), lab.must('members', 'remove', B, lab.endpoint('a')), lab.add(B, 'a')
    eventually(lambda: 'error' not in lab.tanist('switchover', B)), insert(db, 3)
    assert os.path.exists(A + '-tanist/waited')


@case
def an_open_by_a_hard_link_takes_no_mark_from_a_replica(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), os.link(B, 'link.db')
    assert 'readonly' in why_not_opened(lab, 'link.db') and is_read_only(B)
    assert 'marked read-only' in why_not_opened(lab, 'file:link.db?replicas=' + lab.endpoint('c'))


@case
def a_read_only_connection_knows_the_role_after_a_switchover(lab):
    create(A), set_up(lab), (db := lab.connect(f'file:{A}?mode=ro'))
    eventually(lambda: 'error' not in lab.tanist('switchover', A, '--to', 'b'))
    eventually(lambda: db.execute('SELECT tanist_role()').fetchone() == ('replica',))


@case
def a_directory_that_is_given_to_another_user_takes_no_commit_behind_a_fence(lab):
    if os.getuid() != 0:
        raise Skipped('it must act as another user')
    os.mkdir('a/t'), create('a/t/x.db'), lab.must('init', 'a', '--pattern', 't/*.db'), lab.cluster(), lab.must('fence', 'a')
    subprocess.run(f'cp {lab.build}/tanist.so . && chmod 755 . a && chown -R nobody a/t', shell=True, check=True)
    assert 'is replicated' in subprocess.run(['sqlite3', ':memory:', '.load ./tanist', '.open a/t/x.db', 'INSERT INTO t VALUES(1)'],
                                             user='nobody', capture_output=True, text=True).stderr


@case
def an_unused_connection_to_a_groups_database_holds_no_lock_that_a_child_would_lack(lab):
    create('a/x.db', journal='delete'), lab.cluster(), (db := lab.connect('a/x.db'))
    assert not locks_on('a/x.db') and subprocess.check_output(['od', '-An', '-j19', '-N1', '-tu1', 'a/x.db']).split() == [b'2']
    insert(db, 1), shows('b/x.db', 1)


@case
def a_writer_that_never_pauses_starves_no_other_writer_of_a_groups_database(lab):
    create('a/x.db'), lab.cluster(), (db := lab.connect('a/x.db')).execute('PRAGMA synchronous=OFF')
    lab.spawn([sys.executable, '-c', f"""import sqlite3, time
db = sqlite3.connect('a/x.db', isolation_level=None, timeout={PATIENCE})
db.create_function('slow', 0, lambda: time.sleep(0.03) or -1)
while True: db.executescript('PRAGMA synchronous=OFF;' + 'INSERT INTO t VALUES(slow());' * 1000)"""], 'writer.log',
              env=dict(os.environ, LD_PRELOAD=lab.build + '/tanist.so'))
    for value in range(10):
        eventually(lambda: db.execute('SELECT v < 0 FROM t ORDER BY rowid DESC LIMIT 1').fetchall() == [(1,)]), insert(db, value)
