"""One thread of the application stands still after each of its steps: see tests/process/two_threads_main.cc."""
from groups import *
from sync_cases import A, set_up

NO_SUCH_STEP = 3


def interleavings(lab, other, uri, sql, preloads=False):
    """Yields the lines that the program prints for each step."""
    if not os.path.exists(program := lab.build + '/tests/process/two_threads'):
        raise Skipped('it needs ' + program)
    extension = lab.build + '/tanist.so'
    for step in itertools.count(1):
        done = subprocess.run([program, str(step), other, uri, sql, *[extension] * (not preloads)], capture_output=True,
                              text=True, timeout=PATIENCE, env=dict(os.environ, LD_PRELOAD=extension * preloads))
        if done.returncode == NO_SUCH_STEP and step > 1:
            return
        assert done.returncode == 0, done
        yield tuple(done.stdout.splitlines())


def rules_of_two_threads(lab, preloads):
    create(A), lab.must('init', A)
    return set(interleavings(lab, 'same', f'file:{A}?mode=ro&ack=durable:1', 'SELECT tanist_ack()', preloads))


@case
def two_threads_load_the_extension_at_once(lab):
    assert rules_of_two_threads(lab, preloads=False) == {('durable:1', 'durable:1')}


@case
def two_threads_that_start_sqlite_both_get_the_preloaded_extension(lab):
    assert rules_of_two_threads(lab, preloads=True) == {('durable:1', 'durable:1')}


@case
def two_threads_open_one_shared_cache_at_once(lab):
    create(A), set_up(lab)
    said = interleavings(lab, 'same', f'file:{A}?cache=shared&ack=durable:1&ack_timeout={PATIENCE}s', 'INSERT INTO t VALUES(1) RETURNING v')
    assert set(itertools.chain(*said)) - {'database table is locked', 'database table is locked: t'} == {'1'}
