"""Programs that write or read without a pause."""
import mmap
import random

from groups import *

ROWS = 4000
PIPELINED = "PRAGMA tanist_commit_mode='pipelined'; PRAGMA tanist_ack='durable:1';"


def create_rows(path):
    create(path)
    run(path, 'INSERT INTO t VALUES' + ','.join(['(randomblob(1000))'] * ROWS))


def wal_mebibytes(path):
    with contextlib.suppress(FileNotFoundError):
        return os.path.getsize(path + '-wal') / 2**20
    return 0


class Programs:
    """`count` processes. A transaction updates `rows` rows, four to a page, or runs `sql` with a random number.
    A program ends at any error but the code `ignores`."""

    def __init__(self, lab, path, count, set_up='', rows=1, sql='', reopens=False, extension=True, ignores=None):
        counters = f'counters-{len(lab.processes)}'
        pathlib.Path(counters).write_bytes(bytes(8 * count))
        self.counters = open_counters(counters)
        sql = sql or f'UPDATE t SET v = randomblob(1000) WHERE rowid > ?1 AND rowid <= ?1 + {rows}'
        words = ['env', f'LD_PRELOAD={lab.build}/tanist.so'] * extension + [sys.executable, '-B', __file__]
        self.processes = [lab.spawn_on(path.split('/')[0], [*words, json.dumps([path, set_up, sql, reopens, ignores, counters, number])],
                                       'program.log') for number in range(count)]

    def transactions(self):
        assert all(one.poll() is None for one in self.processes), open('program.log').read()[-2000:]
        return sum(self.counters)

    def wait_until_all_work(self):
        eventually(lambda: self.transactions() and all(self.counters), 'each program has made a transaction')

    def kill(self):
        for one in self.processes:
            one.kill(), one.wait()


def open_counters(path):
    with open(path, 'r+b') as file:
        return memoryview(mmap.mmap(file.fileno(), 0)).cast('Q')


def work(path, set_up, sql, reopens, ignores, counters, number):
    counters = open_counters(counters)
    while True:
        with contextlib.closing(sqlite3.connect('file:' + path, uri=True, isolation_level=None, timeout=PATIENCE)) as db:
            db.executescript('PRAGMA synchronous=NORMAL;' + set_up)
            for _ in range(1 if reopens else sys.maxsize):
                try:
                    db.execute(sql, (random.randrange(ROWS // 2),)).fetchall()
                except sqlite3.Error as error:
                    assert error.sqlite_errorcode == ignores, error
                counters[number] += 1


if __name__ == '__main__':
    work(*json.loads(sys.argv[1]))
