#!/usr/bin/env python3
# suites: slow
"""The verdict of status --without against the truth: break a link, ask, stop the named member, and write."""
import contextlib
import sys

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import copse
from system.consensus.helpers.separable import Separable


def status(c, *words):
    return copse("--endpoints", ",".join(m.url for m in c.all), "status", *words)


@contextlib.contextmanager
def three_members():
    """Yields the cluster, its leader and the two followers. The long timeout keeps that leader on a busy machine."""
    with Cluster(3, "--election-timeout", "3000", member=Separable) as c:
        c.start()
        assert status(c, "--wait", str(PATIENCE_S))[0] == 0
        leader = c.leader()
        yield c, leader, *(m for m in c.all if m is not leader)


def check_unsafe_stop(c, stopped, writer):
    """A member that nobody reaches counts as up only for a while after each of its calls, so wait for such a moment."""
    def refusal():
        code, text = status(c, "--without", stopped.name)
        return code == 5 and "3 of 3 members up" in text and text

    text = wait_for(refusal, "the stop is approved", pause_s=0.2)
    assert "no majority" in text and "can fail" not in text
    stopped.stop()
    assert writer.try_ask("PUT", "/v2/keys/k?value=1").status not in (200, 201)


def check_safe_stop(c, stopped, writer):
    wait_for(lambda: status(c)[0] == 5, "the broken link does not show", pause_s=0.2)
    code, text = status(c, "--wait", str(PATIENCE_S), "--without", stopped.name)
    assert code == 0 and "not checked" not in text
    stopped.stop()
    writer.insist("/k", "1")


def hide(c, member):
    """The member calls the others anew, but nobody reaches it."""
    member.stop()
    member.proxy.cut()
    c.launch(member)
    wait_for(lambda: member.name + " runs, but cannot be reached" in status(c)[1], "it is still reached", pause_s=0.2)


def test_a_member_that_nobody_reaches_is_no_spare():
    with three_members() as (c, leader, sound, hidden):
        hide(c, hidden)
        check_unsafe_stop(c, sound, leader)


def test_followers_with_calls_in_one_direction_need_their_leader():
    with three_members() as (c, leader, caller, callee):
        callee.proxy.cut(caller.own_id())
        check_unsafe_stop(c, leader, caller)


def test_followers_without_a_link_need_their_leader():
    with three_members() as (c, leader, first, second):
        first.proxy.cut(second.own_id())
        second.proxy.cut(first.own_id())
        check_unsafe_stop(c, leader, first)


def test_a_member_that_nobody_reaches_may_stop():
    with three_members() as (c, leader, _, hidden):
        hide(c, hidden)
        check_safe_stop(c, hidden, leader)


def test_an_end_of_a_broken_link_may_stop():
    with three_members() as (c, leader, caller, callee):
        callee.proxy.cut(caller.own_id())
        check_safe_stop(c, caller, leader)


if __name__ == "__main__":
    sys.exit(run(jobs=5))
