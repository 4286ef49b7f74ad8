"""A node changes beneath an open connection, and that connection's role and position stay true."""
import shutil

from groups import *
from outdated_cases import promote_by_force
from sync_cases import A, B, set_up, start


def ask(db, name):
    return db.execute('PRAGMA tanist_' + name).fetchone()[0]


def join_anew(lab):
    shutil.rmtree(A + '-tanist'), start(lab, 'a', '--replace'), lab.must('members', 'remove', B, lab.endpoint('a')), lab.add(B, 'a')
    become_equal('b', 'a')


@case
def a_reader_learns_role_and_position_of_a_node_that_joins_anew(lab):
    create(A), set_up(lab), insert(one := lab.connect(A), 1), insert(other := lab.connect(A), 2)
    lab.kill('a'), promote_by_force(lab, B), join_anew(lab)
    eventually(lambda: ask(one, 'role') == 'replica' and ask(other, 'position') == lab.must('status', B)['position'])


@case
def a_reader_learns_that_its_schema_is_outdated_on_a_node_that_joins_anew(lab):
    create(A), set_up(lab), lab.kill('b'), (db := lab.connect(A)).execute('CREATE TABLE mine(v)')
    lab.kill('a'), start(lab, 'b'), promote_by_force(lab, B), run(B, 'CREATE TABLE other(v)'), join_anew(lab)
    eventually(lambda: failure(db, 'SELECT * FROM mine'))
