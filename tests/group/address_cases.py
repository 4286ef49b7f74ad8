"""A member is not at the address that the list has. Failover is manual."""
import shlex
import signal

from groups import *
from member_cases import keyed_cluster, switch_over, way_on


def lead_at_wrong_address(lab):
    keyed_cluster(lab), lab.stop('b'), lab.start('b', '--advertise', lab.endpoint('d')), switch_over(lab, 'a', 'b')
    lab.streams('b', 2), eventually(lambda: lab.endpoint('d') in open('c/.group-tanist/members').read())


@case
def a_primary_that_is_heard_and_cannot_be_asked_prevents_a_plain_promotion(lab):
    lead_at_wrong_address(lab)
    assert 'the primary lives' in str(lab.tanist('promote', 'c', '--yes').get('error'))
