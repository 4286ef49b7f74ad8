"""An application has hundreds of tables. A daemon works with pages, so its routine work must not grow with them."""
from groups import *
from sync_cases import A, B, set_up

SCHEMA_BYTES = 3000000


def create_with_large_schema(path):
    create(path), run(path, f"CREATE VIEW long AS SELECT '{'x' * SCHEMA_BYTES}'")


@contextlib.contextmanager
def schema_is_not_read(lab, node):
    before = lab.bytes_read(node)
    yield
    assert (read := lab.bytes_read(node) - before) < SCHEMA_BYTES, f'{node} has read {read} bytes'


@case
def a_groups_replica_parses_no_schema_for_a_commit(lab):
    create_with_large_schema(A), lab.cluster()
    with schema_is_not_read(lab, 'b'):
        insert(lab.waiting(A, 'applied:1'), bytes(300000))  # too large for a write without a connection
    become_equal('a', 'b')


@case
def a_groups_primary_parses_no_schema_for_a_fence(lab):
    create_with_large_schema(A), lab.cluster(), insert(db := lab.waiting(A), 1)
    with schema_is_not_read(lab, 'a'):
        lab.must('fence', 'a')
    assert is_read_only(A) and failure(db, 'DELETE FROM t')


@case
def an_engine_parses_no_schema_when_a_program_opens_the_database_again(lab):
    create_with_large_schema(A), set_up(lab), insert(db := lab.waiting(A), 1), db.close()
    for _ in range(20):  # sometimes the engine meets the program's recovery of the wal-index
        eventually(lambda: not os.path.exists(A + '-wal')), (before := lab.bytes_read('a'))
        with contextlib.closing(lab.waiting(A)) as db:
            insert(db, 2)
            assert lab.bytes_read('a') - before < SCHEMA_BYTES
    become_equal('a', 'b')
