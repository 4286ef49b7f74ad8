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


def grow_in_chunks(lab, extension=True):
    subprocess.check_output(['sqlite3', A, '.timeout 60000', '.filectrl chunk_size 1000000', 'INSERT INTO t VALUES(1);'
                             'INSERT INTO ballast VALUES(randomblob(30000))', *['PRAGMA wal_checkpoint(TRUNCATE)'] * 3],
                            env=dict(os.environ, LD_PRELOAD=lab.build + '/tanist.so' if extension else ''))
    shows(B, 1)


@case
def a_file_that_grows_in_chunks_equals_its_replica(lab):
    streaming_pair(lab), grow_in_chunks(lab), lab.must('verify', A), run(A, 'INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.must('switchover', A), run(B, 'INSERT INTO t VALUES(3); PRAGMA wal_checkpoint'), shows(A, 1, 2, 3)


@case
def a_fence_adds_no_pages_to_a_file_that_grows_in_chunks(lab):
    streaming_pair(lab), grow_in_chunks(lab), lab.must('fence', A), lab.must('unfence', A)
    eventually(lambda: lab.must('status', B)['position'] == lab.must('status', A)['position'])
    lab.stop('b'), run(B, 'PRAGMA wal_checkpoint')


@case
def chunks_of_a_program_without_the_extension_are_no_difference(lab):
    streaming_pair(lab), grow_in_chunks(lab, extension=False)
    assert os.path.getsize(A) > 900000 and lab.must('verify', A)['differing_pages'] == 0
    lab.must('switchover', A), run(B, 'INSERT INTO t VALUES(2)'), shows(A, 1, 2)
    assert lab.must('verify', B)['differing_pages'] == 0


@case
def chunks_of_a_program_without_the_extension_stop_no_checkpoint_of_the_replica(lab):
    streaming_pair(lab), grow_in_chunks(lab, extension=False), lab.must('fence', A), lab.must('unfence', A)
    run(A, 'INSERT INTO ballast VALUES(randomblob(30000)); INSERT INTO t VALUES(2)'), shows(B, 1, 2)
    lab.stop('b'), run(B, 'PRAGMA wal_checkpoint')
    assert digest(A) == digest(B)


@case
def an_engine_in_the_application_shares_no_cache_with_it(lab):
    single_pair(lab), pathlib.Path(A + '-tanist/tanist.toml').write_text('ack = "durable:1"\nwal_bytes_max = "1MiB"')
    application(lab, """import ctypes; ctypes.CDLL('libsqlite3.so.0').sqlite3_enable_shared_cache(1); commit(1)
        db.executescript('PRAGMA wal_autocheckpoint=0;' + 'INSERT INTO ballast VALUES(randomblob(50000));' * 100); commit(2)""", ship='thread')
    assert values(A) == [1, 2]


@case
def an_earlier_auto_extension_makes_no_database_unreplicated(lab):
    create(A), (said := subprocess.run([sys.executable, '-c', f"""if 1:
        import ctypes, sqlite3
        sqlite, pointer = ctypes.CDLL('libsqlite3.so.0'), ctypes.c_void_p
        reads = ctypes.CFUNCTYPE(ctypes.c_int, pointer)(lambda db: sqlite.sqlite3_exec(pointer(db), b'PRAGMA user_version', None, None, None))
        sqlite.sqlite3_auto_extension(reads), (loader := sqlite3.connect(':memory:')).enable_load_extension(True)
        loader.load_extension('{lab.build}/tanist.so'), sqlite3.connect('{A}')"""],
                                       env=dict(os.environ, TANIST_REPLICAS=lab.endpoint('b')), capture_output=True, text=True).stderr)
    assert 'tanist init' in said, said


@case
def a_program_in_a_chroot_writes_to_a_former_replica(lab):
    if os.geteuid() != 0:
        raise Skipped('it must call chroot')
    streaming_pair(lab), lab.must('switchover', A), os.mkdir('jail')
    application(lab, f"import os; db = sqlite3.connect('{B}', timeout=60); os.chroot('jail'); db.executescript('INSERT INTO t VALUES(1)')")
    shows(A, 1)


@case
def a_file_that_may_have_checksums_is_not_switched_to_wal(lab):
    subprocess.check_output(['sqlite3', A, '.filectrl reserve_bytes 8', 'CREATE TABLE t(v); VACUUM'])
    before = pathlib.Path(A).read_bytes()
    assert 'cksumvfs' in str(lab.tanist('init', A)) and why_not_opened(lab, f'file:{A}?vfs=tanist&replicas={lab.endpoint("b")}')
    assert pathlib.Path(A).read_bytes() == before


def warns_of_checksums(lab, node):
    subprocess.check_output(['sqlite3', A, '.filectrl reserve_bytes 8', 'CREATE TABLE t(v); VACUUM; PRAGMA journal_mode=WAL'])
    warning = 'x.db may have the checksums of cksumvfs'
    assert warning in str(lab.must('init', node)) and warning in str(lab.tanist('doctor', node))
    lab.serve('a', '--db', node), run(A, 'INSERT INTO t VALUES(1)')
    eventually(lambda: warning in lab.must('status', node)['notice'])
    assert str(lab.tanist('doctor', node)).count(warning) == 1


@case
def init_doctor_and_status_warn_of_checksums(lab):
    warns_of_checksums(lab, A)


@case
def init_doctor_and_status_warn_of_checksums_in_a_group(lab):
    warns_of_checksums(lab, 'a/')


@case
def a_write_that_meets_a_changed_schema_runs_before_it_waits(lab):
    """SQLite 3.40 gives the write lock up before it reads the schema again. SQLite 3.52 does not."""
    streaming_pair(lab), lab.kill('b')
    with sqlite_built_with(lab, 'THREADSAFE=1'):
        application(lab, f"""(db := sqlite3.connect('{A}', isolation_level=None)).executescript('''CREATE TEMP TABLE u AS VALUES(1), (2);
    PRAGMA tanist_ack='durable:1'; PRAGMA tanist_commit_mode=pipelined; PRAGMA tanist_ack_timeout='50ms'; SELECT * FROM t''')
select = db.execute('SELECT * FROM u'); sqlite3.connect('{A}').execute('CREATE TABLE n(v)')
try: db.execute('INSERT INTO t VALUES(1)')
except sqlite3.Error: pass""")
    assert values(A) == [1]


@case
def a_group_ships_no_unused_chunk(lab):
    create(A), subprocess.check_output(['sqlite3', A, '.filectrl chunk_size 8000000', 'INSERT INTO ballast VALUES(randomblob(30000))'])
    lab.cluster(), insert(lab.waiting(A, 'applied:1'), 1), become_equal('a', 'b')
    assert os.path.getsize(A) >= 8e6 and sum(map(os.path.getsize, glob.glob(B + '*'))) < 1e6 and not lab.must('verify', 'a')['files']['differing']
