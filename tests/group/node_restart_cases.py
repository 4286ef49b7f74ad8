"""What a daemon knows outlasts the restart of its node within the process, and nothing older comes back."""
from groups import *
from setting_cases import stand_in
from voter_cases import elect

TELL = 'echo $TANIST_EVENT >> {0}/told'


def told():
    return pathlib.Path('told').read_text().split()


def starts_again(log):
    return 'starts again' in open(log).read()


@case
def an_engine_that_starts_again_keeps_the_ack_of_the_file(lab):
    create('a/x.db'), lab.must('init', 'a/x.db'), os.mkdir('b'), lab.serve('b', '--db', 'b/x.db'), lab.must('members', 'add', 'a/x.db', lab.endpoint('b'))
    with lab.failing_disk(SYNC_FAILS='fails'):
        stand_in(lab, 'a/x.db')
    insert(db := lab.connect('a/x.db'), 1), shows('b/x.db', 1), (log := pathlib.Path('a/x.db-tanist/engine.log'))
    open('a/x.db-tanist/tanist.toml', 'a').write('ack = "durable:1"\nack_timeout = "200ms"\n')
    eventually(lambda: 'have changed' in log.read_text()), lab.kill('b'), os.remove('a/x.db-tanist/tanist.toml'), open('fails', 'w').close()
    eventually(lambda: failure(db, 'INSERT INTO t VALUES(2)') is None or log.read_text().count('engine runs') > 1)
    assert starts_again(log) and failure(db, 'INSERT INTO t VALUES(3)')


@case
def a_voters_unwritten_fence_outlasts_a_kill_and_runs_its_hook(lab):
    lab.small_disk('a'), elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a'), pathlib.Path('told').touch()
    with full_disk('a'):
        assert 'keeps trying' in str(lab.tanist('fence', 'a'))
        lab.kill('a')
    lab.start('a', '--on-fence', TELL.format(lab.folder)), eventually(told)
    assert lab.must('status', 'a')['role'] == 'fenced' and is_read_only('a/x.db')


@case
def on_demote_runs_although_the_replica_has_not_started_at_once(lab):
    create('a/x.db', 1), lab.must('init', 'a'), pathlib.Path('told').touch(), (hook := ('--on-demote', TELL.format(lab.folder)))
    with lab.failing_disk(CALL_FAILS='calls'):
        lab.start('a', *hook)
    lab.start('b'), lab.add('a', 'b'), lab.streams('a'), os.symlink('0 stat*:*/.group-tanist/hold', 'calls')
    lab.tanist('switchover', 'a'), lab.nodes['a'].wait(PATIENCE), os.remove('calls'), lab.start('a', *hook)
    assert lab.must('status', 'a')['role'] == 'replica'
    lab.stop('a')
    assert 'demote' in told()


@case
def a_manual_pause_outlasts_the_epoch_of_a_lost_log(lab):
    create('a/x.db', 1), lab.must('init', 'a'), open('a/.group-tanist/tanist.toml', 'a').write('hand_over_on_stop = true\n'), lab.start('a')
    lab.start('b'), lab.add('a', 'b'), lab.streams('a'), lab.must('pause', 'a'), os.rename('a/.group-tanist/log', 'gone')
    eventually(lambda: 'epoch=2' in open('a.log').read()), insert(lab.waiting('a/x.db'), 3), lab.streams('a'), lab.stop('a')
    assert lab.must('status', 'b')['role'] == 'replica'
