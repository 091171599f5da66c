#!/usr/bin/env python3
# suites: slow
"""What needs every member to know it: clusters of a released program and this one.

  COPSE=src/copse TOP_SRCDIR=.. TOP_BUILDDIR=. level.py [NAME ...]

Skipped where git does not have the released commit, as in an unpacked tarball.
"""
import http.client
import os
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.loop import Loop, looping
from lib.member import free_url
from lib.released_program import released_program
from system.upgrade.helpers.mixed_versions import replace, start_known

NEW = os.environ.get("COPSE")


def increment(member, by=1):
    """Status, and the sum or the name of the member that is in the way."""
    response = member.ask("PATCH", "/v2/keys/n", "incr=%d" % by)
    answer = response.json if response.text[:1] == "{" else {}
    return response.status, int(answer["node"]["value"]) if response.status < 300 else answer.get("cause")


def test_an_upgrade_can_be_undone_until_the_first_use(old):
    with Cluster(3) as g:
        a, b, c = g.all
        for m in g.all:
            m.program = old
        g.start()
        a.insist("/k", "old")
        replace(g, a, NEW)
        replace(g, b, NEW)
        assert {increment(m) for m in (a, b)} == {(503, "m3")}
        assert increment(c)[0] == 405
        replace(g, c, NEW)
        replace(g, a, old)  # nobody has used anything new
        assert {increment(m) for m in (b, c)} == {(503, "m1")}
        a.insist("/k", "new")
        replace(g, a, NEW)
        assert [increment(m) for m in g.all] == [(201, 1), (200, 2), (200, 3)]
        for m in g.all:
            m.has("/k", "new")
            m.has("/n", "3")
        # From now on the released program cannot go on with the data, and says so instead of having other data.
        assert b.stop() == 0
        b.program = old
        b.launch(g.initial(), *g.flags)
        assert b.ended() == 1
        assert "written by a later version" in b.log(), b.log()[-2000:]
        b.program = NEW
        g.start(b)
        assert increment(b) == (200, 4)


def test_a_member_comes_back_as_an_old_program(old):
    """It was away when the level rose. It must not go on with data that it does not know, and loses nothing."""
    with Cluster(3) as g:
        start_known(g)
        late = g.all[2]
        assert late.stop() == 0
        assert increment(g.all[0]) == (201, 1)
        late.program = old
        late.launch(g.initial(), *g.flags, "--listen-peer-urls", free_url())  # it calls the others, and no entry reaches it
        for m in g.all[:2]:
            m.logs("member.too_old")
        assert late.stop() == 0
        late.launch(g.initial(), *g.flags)
        assert late.ended() == 1
        assert "written by a later version" in late.log(), late.log()[-2000:]
        late.program = NEW
        g.start(late)
        assert increment(late) == (200, 2)


def test_an_old_member_that_never_called_exits_until_it_is_upgraded(old):
    """The first request must succeed. It fails if a member stalls while it waits for the third, so another attempt needs a new cluster."""
    failures = []
    while len(failures) < 4:
        with Cluster(3) as g:
            a, b, late = g.all
            g.start(a, b)
            outcomes = [increment(m) for m in (a, b)]
            if outcomes != [(201, 1), (200, 2)]:
                failures.append(outcomes)
                continue
            late.program = old
            late.launch(g.initial(), *g.flags)
            assert late.ended() == 1
            assert "written by a later version" in late.log(), late.log()[-2000:]
            late.program = NEW
            g.start(late)
            assert increment(late) == (200, 3)
            return
    raise AssertionError("two of three do not raise the level: %s" % failures)


def test_a_follower_refuses_for_a_member_that_only_the_leader_knows_to_be_old(old):
    with Cluster(3) as g:
        a, b, away = g.all
        away.program = old
        start_known(g)
        assert b.stop() == 0
        a.insist("/k", "missed")  # with the shorter log, b cannot win the next election
        assert away.stop() == 0
        b.launch(g.initial(), "--election-timeout", "15000").wait_healthy()  # after a start, it does not vote for that long
        assert {increment(m) for m in (a, b)} == {(503, "m3")}


def test_a_raw_upload_can_be_safe(old):
    """An old member would store an empty value; it refuses what has no type."""
    for program, status in (old, 400), (NEW, 201):
        with Cluster(1) as g:
            g.all[0].program = program
            g.start()
            assert g.all[0].ask("PUT", "/v2/keys/k?raw", b"value", {"Content-Type": "/"}).status == status, program
            assert g.all[0].get("/k") == (None if program == old else "value")


def test_an_old_member_gets_a_snapshot_of_a_new_leader(old):
    with Cluster(3, "--snapshot-count", "50") as g:
        late = g.all[2]
        late.program = old
        g.start()
        assert late.stop() == 0
        for i in range(200):
            g.all[0].insist("/k%d" % (i % 7), "x" * 100 + str(i))
        for m in g.all[:2]:
            wait_for(lambda m=m: "snapshot.taken" in m.log(), "no snapshot")
            assert m.stop() == 0  # a member keeps the log behind its newest snapshot at a start
        g.start(*g.all[:2])
        start_known(g, late)
        wait_for(lambda: "install.done" in late.log(), "no snapshot was sent")
        late.has("/k%d" % (199 % 7), "x" * 100 + "199")
        assert {increment(m) for m in g.all[:2]} == {(503, "m3")}


def test_no_addition_is_lost_while_the_level_rises(old):
    """Clients begin before all members are new, and the leader stops when the level has just risen."""
    with Cluster(3) as g:
        g.all[2].program = old
        g.start()
        known, open_ends = [], []

        def add(m):
            try:
                status, body = m.ask("PATCH", "/v2/keys/n?raw", "incr=1")
            except ConnectionRefusedError:
                return  # this member is away: nothing was sent
            except (OSError, http.client.HTTPException):
                status = 0
            if status in (200, 201):
                known.append(int(body))
            elif status not in (405, 503):
                open_ends.append(status)
        with looping(Loop(add, m) for m in 2 * g.all):
            replace(g, g.all[2], NEW)
            wait_for(lambda: known, "no addition is taken")
            leader = g.leader()
            replace(g, leader, NEW)
            before = len(known)
            wait_for(lambda: len(known) > before + 20, "no addition is taken any more")
        total = int(g.all[0].ask("GET", "/v2/keys/n?quorum=true").json["node"]["value"])
        assert len(set(known)) == len(known), "a number was given twice"
        assert len(known) <= total <= len(known) + len(open_ends), (len(known), total, len(open_ends))


def main():
    return run(jobs=2, args=[released_program("0.1a")])


if __name__ == "__main__":
    sys.exit(main())
