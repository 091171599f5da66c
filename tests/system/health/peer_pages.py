#!/usr/bin/env python3
# suites: slow release-address
"""The pages of the peer port are served by a thread of their own, beside the workers for clients."""
import sys

from lib.client import Client
from lib.harness import run
from lib.loop import Loop, looping
from lib.member import Member


def test_they_leave_the_readers_alone():
    """A worker pins a version while it renders a listing, and keeps the pin if the listing is large. No other thread may clear it."""
    with Member("--workers", "1", "--max-memory", "64M") as m, Client(m.peer, keep=True) as peer:
        assert peer.read("/version") == m.read("/version")
        for n in range(40):
            m.put("/large/%d" % n, "<" * 20000)

        def read_pages():
            assert peer.ask("GET", "/version").status == peer.ask("GET", "/members").status == 200
        with looping([Loop(read_pages)]):
            for _ in range(15):
                assert len(m.node("/large")["nodes"]) == 40


if __name__ == "__main__":
    sys.exit(run())
