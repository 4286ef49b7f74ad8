"""A primary gives its epoch up by itself, beside an operator's orders."""
import signal

from groups import *
from voter_cases import elect


def epoch(lab, node):
    return lab.must('status', node)['epoch']


def stall(lab):
    """The primary stands still for more than a lease. It releases, unless its disk answers first."""
    silence = lambda: max(one['heard_seconds_ago'] or 0 for one in lab.must('status', 'b')['failover']['voters'] if not one['self'])
    lab.nodes['a'].send_signal(signal.SIGSTOP), eventually(lambda: silence() > 3)
    lab.nodes['a'].send_signal(signal.SIGCONT), eventually(lambda: silence() < 3)


@case
def a_fence_outlasts_a_release_and_the_next_election(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('pause', 'a'), lab.must('fence', 'a')
    before = epoch(lab, 'a')
    eventually(lambda: stall(lab) or 'gives its primacy up' in open('a.log').read())
    eventually(lambda: epoch(lab, 'a') > before), lab.leader()
    assert lab.must('status', 'a')['role'] == 'fenced' and is_read_only('a/x.db')
    lab.must('unfence', 'a'), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)


@case
def a_fence_ends_when_another_node_leads(lab):
    elect(lab, 'abc', 'durable:1'), lab.must('fence', 'a')
    (fenced := lab.nodes.pop('a')).send_signal(signal.SIGSTOP)
    other = lab.leader()
    fenced.send_signal(signal.SIGCONT), lab.streams(other, 2)
    lab.must('switchover', other, '--to', lab.endpoint('a')), insert(lab.connect('a/x.db'), 1), shows('b/x.db', 1)
