"""Programs whose SQLite was built or set up in another way than the daemon's."""
from groups import *
from limit_cases import application, single_pair

A, B = 'a/x.db', 'b/x.db'


def sqlite_built_with(lab, option):
    """New processes use this build. TANIST_TEST_SQLITE_C names the amalgamation."""
    if not (source := os.environ.get('TANIST_TEST_SQLITE_C')):
        raise Skipped('it needs TANIST_TEST_SQLITE_C')
    subprocess.check_call(['cc', '-shared', '-fPIC', '-DSQLITE_' + option, source, '-o', 'libsqlite3.so.0'])
    return unittest.mock.patch.dict(os.environ, LD_LIBRARY_PATH=lab.folder)


def streaming_pair(lab):
    single_pair(lab), lab.serve('a', '--db', A), shows(B)


@case
def a_sqlite_with_blocking_locks_obeys_the_rule_and_the_fence(lab):
    streaming_pair(lab)
    with sqlite_built_with(lab, 'ENABLE_SETLK_TIMEOUT'):
        os.environ.update(TANIST_ACK='durable:1')
        assert application(lab, 'commit(1)') == 'ok\n'
        lab.kill('b'), application(lab, 'commit(2)')
        os.environ.update(TANIST_ACK='async'), lab.must('fence', A), application(lab, 'commit(3)')
    assert values(A) == [1]


@case
def a_sqlite_with_its_own_wal_index_is_refused(lab):
    streaming_pair(lab)
    with sqlite_built_with(lab, f'SHM_DIRECTORY="{lab.folder}"'):
        assert application(lab, 'commit(1)') != 'ok\n'
    assert 'SQLITE_SHM_DIRECTORY' in open(A + '-tanist/engine.log').read()
