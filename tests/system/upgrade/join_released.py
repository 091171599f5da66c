#!/usr/bin/env python3
# suites: slow
"""A host with --address and --join joins members of the last release that lacked these settings."""
import sys

from lib.cluster import Cluster
from lib.harness import run
from lib.released_program import released_program
from system.membership.helpers.joining import Host, add, has_all


def test_a_host_waits_and_joins_older_members():
    with Cluster(2) as c:
        for m in c.all:
            m.program = released_program("1.6.0")
        c.start()
        old, new = c.all[0], c.more(Host)
        old.ctl("set", "/a", "1")
        new.launch(None, "--join", old.peer).logs("has not been added")
        add(old, new)
        has_all(c)
        assert new.ctl("get", "/a").stdout == "1\n"


if __name__ == "__main__":
    sys.exit(run())
