"""The application's SQLite understands definitions that Tanist's does not."""
from groups import *
from limit_cases import application
from schema_cases import for_group_and_single

A, B = 'a/x.db', 'b/x.db'
# The object o as it is created, and the definition that it then gets.
VIEW = 'CREATE VIEW o AS SELECT 1', 'CREATE VIEW o AS SYNTAX OF THE FUTURE'
TABLE = 'CREATE TABLE o(j UNIQUE)', 'CREATE TABLE o(j UNIQUE) SYNTAX OF THE FUTURE'
UNKNOWN = [VIEW, TABLE,
           ('CREATE TABLE o(j); CREATE TABLE "1st"(v)', 'CREATE TABLE o(j FUTURE SYNTAX !)'),
           ('CREATE TABLE o(j, k AS (abs(j)) NOT NULL UNIQUE); INSERT INTO o VALUES(1)',
            'CREATE TABLE o(j, k AS (abs(j, 8)) NOT NULL UNIQUE)'),
           ('CREATE INDEX o ON t(v)', 'CREATE INDEX o ON t(v COLLATE own)'),
           ('CREATE INDEX o ON t(v)', 'CREATE INDEX o ON t(own(v))')]


def tolerant(path, sql):
    with contextlib.suppress(sqlite3.Error), stock(path, 'rw') as db:
        return db.execute('PRAGMA writable_schema=ON').execute(sql).fetchall()


def plant(path, created, wanted):
    run(path, f"PRAGMA writable_schema=ON; BEGIN; {created}; UPDATE sqlite_schema SET sql = '{wanted}' WHERE name = 'o'; COMMIT")


def replicates(value, source=A, to=B):
    eventually(lambda: tolerant(source, f'UPDATE t SET v = {value}') == [], source + ' takes writes')
    eventually(lambda: tolerant(to, 'SELECT v FROM t') == [(value,)], to + ' follows')


def command(lab, *words):
    done = subprocess.run([lab.build + '/tanist', *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout


def overwrite(path, at, data):
    with open(path, 'r+b') as file:
        file.seek(at), file.write(data)


@for_group_and_single
def an_unknown_schema_stops_no_restart_and_no_change_of_primary(lab, node):
    plant(A, *VIEW), replicates(2), lab.kill('a', 'b'), lab.start('b'), lab.start('a'), replicates(3)
    with stock(A) as program:
        program.execute('PRAGMA schema_version').fetchall()
        lab.must('switchover', node('a'), '--to', 'b'), replicates(4, B, A)
    assert tolerant(A, 'DELETE FROM t') is None
    lab.fail_over('b', node('a')), lab.start('b'), replicates(5)


@for_group_and_single
def an_unknown_schema_reaches_a_new_replica_and_its_open_reader(lab, node):
    plant(A, *TABLE), os.mkdir('c', 0o700), lab.start('c'), lab.add(node('a'), 'c'), replicates(2, to='c/x.db')
    with stock('c/x.db') as reader:
        reader.executescript('PRAGMA writable_schema=ON; SELECT * FROM t'), replicates(3, to='c/x.db')
        assert reader.execute('SELECT v FROM t').fetchall() == [(3,)]


@for_group_and_single
def an_unknown_schema_is_called_neither_intact_nor_damaged(lab, node):
    plant(A, *TABLE), replicates(2)
    code, said = command(lab, 'verify', node('a'), '--deep')
    assert code == 4 and 'not checked' in said and 'DIFFERS' not in said, said
    assert not lab.must('backup', node('b'), 'copy')['checked']
    assert 'fail database' not in command(lab, 'doctor', node('b'))[1]


@case
def an_unknown_schema_is_set_up_archived_and_restored(lab):
    for target, path in ('a/', A), ('single.db', 'single.db'):
        create(path, 1, journal='delete'), plant(path, *VIEW), lab.must('init', target)
        lab.daemon(target, '--archive', archive := f'{lab.folder}/archive-{target[0]}'), lab.wait_archived(target)
        code, said = command(lab, 'restore', archive, out := 'restored-' + target, '--check')
        assert code == 4 and 'Not checked' in said and 'passed' not in said and os.path.exists(out), said


@case
def an_unknown_schema_moves_to_another_group(lab):
    create(A, 1), plant(A, *TABLE), lab.cluster('ab'), lab.cluster('cd')
    lab.must('move', A, '--to', 'c/x.db'), replicates(2, 'c/x.db', 'd/x.db')


@case
def an_unknown_schema_hides_no_damage_of_another_table(lab):
    for number, kind in enumerate(UNKNOWN):
        create(path := f'{number}.db', 1), plant(path, *kind)
        assert 'does not understand' in lab.must('backup', path, path + '.copy')['warning'], kind
        overwrite(path, 2 * 4096, b'\xff' * 8)
        assert 'integrity_check: ' in lab.tanist('backup', path, 'damaged')['error']['message'], kind


@case
def an_unknown_schema_hides_no_cut_and_no_damage_of_the_schema_table(lab):
    for number, damage in enumerate([lambda: os.truncate(path, 5 * 4096), lambda: overwrite(path, 100, b'\xff'),
                                     lambda: overwrite(path, open(path, 'rb').read().index(b'FUTURE'), bytes(6)),
                                     lambda: tolerant(path, "UPDATE sqlite_schema SET rootpage = 9999 WHERE name = 't'")]):
        create(path := f'{number}.db', megabytes=1), plant(path, *VIEW), lab.must('backup', path, path + '.copy'), damage()
        assert 'malformed' in lab.tanist('init', path)['error']['message'], number


@case
def an_unknown_schema_in_a_pack_is_damage(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), run('b/.group', 'PRAGMA wal_checkpoint')
    overwrite('b/.group', open('b/.group', 'rb').read().index(b'TABLE files'), b'X'), lab.start('b'), replicates(2)
    assert '.group is damaged' in open('b.log').read()


@case
def an_unknown_schema_of_the_new_primary_puts_exported_rows_in_doubt(lab):
    start = lambda node: lab.serve(node, '--db', node + '/x.db')
    create(A, 1), run(A, 'CREATE TABLE o(j)'), lab.must('init', A), os.mkdir('b'), start('b'), lab.add(A, 'b'), start('a'), shows(B, 1)
    lab.kill('b'), lab.connect(A).executescript('INSERT INTO o VALUES(2); INSERT INTO t VALUES(2)').connection.close()
    lab.stop('a'), start('b'), lab.fail_over('a', B), plant(B, 'ALTER TABLE o ADD k', 'CREATE TABLE o(j, k CHECK(abs(k, 8)))')
    start('a'), replicates(3, B, A)
    eventually(lambda: 'error' not in lab.tanist('diverged', 'export', A, lab.must('diverged', 'list', A)['diverged'][0]['name'], 'out'))
    assert tolerant('out', 'SELECT DISTINCT tbl, doubted FROM tanist_row ORDER BY 1') == [('o', 1), ('t', 0)]


@case
def an_unknown_schema_is_closed_cleanly_without_an_engine(lab):
    create(A), plant(A, *VIEW), lab.must('init', A)
    with unittest.mock.patch.dict(os.environ, TANIST_DAEMON='/missing'):
        application(lab, f"(db := sqlite3.connect('{A}')).execute('PRAGMA user_version=1'), db.close()")
    assert 'not closed cleanly' not in open(A + '-tanist/engine.log').read() and not os.path.exists(A + '-wal')


ROWS = 'CREATE TABLE u(v); INSERT INTO u VALUES(1), (2), (3), (4), (5), (6), (7);'
# Another version of SQLite has computed other values: the definition changes under the stored entries.
COMPUTED = [(ROWS + 'CREATE INDEX o ON u(v + 1)', 'CREATE INDEX o ON u(v + 2)'),
            (ROWS + 'CREATE INDEX o ON u(v) WHERE v > 1', 'CREATE INDEX o ON u(v) WHERE v > 2'),
            ('CREATE TABLE o(v, w AS (v + 1) UNIQUE); INSERT INTO o VALUES(1)', 'CREATE TABLE o(v, w AS (v + 2) UNIQUE)')]


@case
def other_computed_values_prevent_no_backup_and_hide_no_damage(lab):
    for number, kind in enumerate(COMPUTED):
        create(path := f'{number}.db', 1), run(path, 'CREATE TABLE p(a, b); CREATE INDEX plain ON p(a); INSERT INTO p VALUES(1, 2)'), plant(path, *kind)
        assert 'computes other values' in lab.must('backup', path, path + '.copy')['warning'], kind
        run(path, "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = 'CREATE INDEX plain ON p(b)' WHERE name = 'plain'")
        assert 'missing from index plain' in lab.tanist('backup', path, 'damaged')['error']['message'], kind
