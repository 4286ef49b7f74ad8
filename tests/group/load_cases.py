"""The primary or the voters change while commits wait."""
import signal

from groups import *
from sync_cases import A, B, start
from voter_cases import elect, voters


def begin_commit(lab, rule):
    """Returns when the log has the commit. The returned function waits for its error, or None."""
    end = lambda: lab.must('status', 'a' if os.path.exists('a/.group') else A)['log']['end']
    before = end()
    writer = lab.spawn(['env', f'LD_PRELOAD={lab.build}/tanist.so', 'TANIST_ACK=' + rule, 'TANIST_ON_TIMEOUT=wait', sys.executable, '-c', f"""if 1:
        import sqlite3
        try: sqlite3.connect('{A}').executescript('INSERT INTO t VALUES(1)'), print('null')
        except sqlite3.Error as error: print(error.sqlite_errorcode)"""], 'program.log', stdout=subprocess.PIPE)
    eventually(lambda: end() != before)
    return lambda: json.loads(writer.communicate(timeout=PATIENCE)[0])


@case
def a_commit_waits_no_longer_than_its_node_is_the_primary(lab):
    create(A), lab.cluster('abc'), lab.nodes['c'].send_signal(signal.SIGSTOP), (outcome := begin_commit(lab, 'durable:2'))
    lab.must('switchover', 'a', '--to', 'b', '--force')
    assert outcome() == UNCONFIRMED
