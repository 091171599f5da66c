#!/usr/bin/env python3
# suites: slow long
"""A member of three without room, first one that follows, then the one that leads: the cluster goes on without it, and with
it once there is room. Nothing acknowledged is lost.

  COPSE=src/copse filled.py

As full.py: where no small file systems can be mounted, the test is skipped with the reason. Standard library only."""
import os
import sys

from lib.cluster import Cluster
from lib.harness import wait_for
from lib.loop import Loop, looping
from lib.member import copse
from system.disk.helpers import lone_member, small_disk

ROOM_MIB = 160  # a long run reaches log segments of 32 MiB, and only the filler may make a disk full


class Writer(Loop):
    """Writes keys of its own through a member, one after the other."""

    def __init__(self, number, member):
        super().__init__()
        self.number, self.member, self.known, self.refusals = number, member, {}, []

    def step(self):
        key, value = "/w%d/%d" % (self.number, self.count), "%d." % self.count + "x" * 300
        response = self.member.ask("PUT", "/v2/keys" + key, "value=" + value)
        if response.status == 201:
            self.known[key] = value
        else:
            assert response.status == 500 and response.json["errorCode"] == 300, response
            self.refusals.append(response.json["cause"])

    def more(self, n):
        """N more acknowledged writes."""
        goal = len(self.known) + n
        wait_for(lambda: self.error or len(self.known) >= goal, "%d writes through %s" % (n, self.member.name))
        assert self.error is None, repr(self.error)


def fill(g, victim, writers, filler):
    """VICTIM has no room, until the others have gone on for a while without it."""
    others = [w for w in writers if w.member is not victim]
    filler.take()
    wait_for(lambda: "wal.no_room" in victim.log(), "it does not say that it has no room")
    for w in others:
        w.more(100)
    assert victim.ask("GET", "/v2/keys/")[0] == 200, "reads are concerned, too"
    wait_for(lambda: victim.leader() not in (None, victim.own_id()), "one without room leads on")
    for w in others:
        w.more(100)
    filler.give()
    for w in writers:
        w.more(20)


def forward_until_behind(g):
    """A follower without room forwards writes. It stops before one could commit without its seeing that."""
    leader = g.leader()
    victim = next(m for m in g.all if m is not leader)
    filler, forwarded = small_disk.Filler(os.path.dirname(victim.data)), 0
    leader.insist("/large", "x")  # the disk may be full before the loop has created it
    filler.take()
    while "\ncopse_disk_full 1" not in victim.ask("GET", "/metrics").text:
        leader.insist("/large", "x" * 20000)
    while (response := victim.ask("PUT", "/v2/keys/large", "value=%d." % forwarded + "x" * 20000)).status == 200:
        forwarded += 1
    print("forwarded without room: %d, then %s" % (forwarded, response.json["cause"]))
    assert victim.ask("GET", "/readyz").status == 503
    filler.give()
    victim.insist("/room", "again")
    is_refused = response.json["cause"].startswith("etcdserver: the log has no room")
    assert not (is_refused and victim.get("/large").startswith("%d." % forwarded)), "a refused write has taken effect"
    return forwarded > 0 and is_refused


def inside(top):
    with Cluster(3) as g:
        for i, m in enumerate(g.all):
            m.data = os.path.join(top, str(i + 1), "data")
        g.start()
        with looping(Writer(i, m) for i, m in enumerate(g.all)) as writers:
            for leads in (False, True):
                leader = wait_for(g.all[0].leader, "there is no leader")
                victim = [m for m in g.all if (m.own_id() == leader) == leads][0]
                fill(g, victim, writers, small_disk.Filler(os.path.dirname(victim.data)))
        assert any(forward_until_behind(g) for _ in range(2)), "it forwards too little or too much"  # an election may spoil one try
        known, refusals = {}, []
        for w in writers:
            known.update(w.known)
            refusals += w.refusals
        assert all("no room" in r or "timed out" in r for r in refusals), set(refusals)
        for m in g.all:
            def lost(m=m):
                have = lone_member.values(m)
                return [k for k, v in known.items() if have.get(k) != v]
            wait_for(lambda lost=lost: not lost(), "%s has lost some of %d" % (m.name, len(known)))
            assert m.stop() == 0
            assert copse("verify", m.data)[0] == 0
    print("%d values acknowledged around full disks, none lost; refused %d: %s" % (len(known), len(refusals), sorted(set(refusals))))
    return 0


if __name__ == "__main__":
    sys.exit(inside(os.environ[small_disk.INSIDE]) if small_disk.INSIDE in os.environ else small_disk.enter(__file__, 3, ROOM_MIB))
