"""A connection obeys what counts now, by whatever name, user and URI it was opened."""
from groups import *
from sync_cases import A, B, set_up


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
def an_open_by_a_hard_link_takes_no_mark_from_a_replica(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), os.link(B, 'link.db')
    assert 'readonly' in why_not_opened(lab, 'link.db') and is_read_only(B)
