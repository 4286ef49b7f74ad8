"""A connection obeys what counts now, by whatever name, user and URI it was opened."""
from groups import *
from sync_cases import A, B, set_up


@case
def an_open_by_a_hard_link_takes_no_mark_from_a_replica(lab):
    create(A, 1), lab.cluster(), lab.stop('b'), os.link(B, 'link.db')
    assert 'readonly' in why_not_opened(lab, 'link.db') and is_read_only(B)
