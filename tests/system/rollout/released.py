#!/usr/bin/env python3
"""released.py [TEST...] - pull, rollout and push beside the programs and servers of the last release."""
import sys

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member
from lib.released_program import released_program
from system.rollout.machines import HEALTH, RENDER, Site

RELEASED = "ee633a2"


def old_clients_beside_new_ones(old):
    def old_rollout(*options, status=0):
        return site.ctl("rollout", *options, "/status", program=old, status=status).stdout.splitlines()
    with Member() as m, Site(m) as site:
        site.start("a", *RENDER, program=old)
        site.start_all("b")
        assert site.push("bad", "--canary", "2", status=6)[0] == "trying on b" and site.loaded("a") == ["80"]
        assert "a cannot try the change: it runs a pull that is too old" in site.push("81", "--canary-on", "a", status=5)[0]
        site.push("81", "--canary", "1")
        assert old_rollout("--wait", str(PATIENCE_S)) == site.settles().splitlines()
        site.pulls["b"].terminate()
        site.shows("b", "gone")
        assert " failed: " in old_rollout(status=5)[1]


def new_clients_with_an_old_server(old):
    with Member(program=old) as m, Site(m) as site:
        site.start("a", *RENDER, *HEALTH, "--heartbeat", "200ms")
        site.shows("a", "current")
        index = m.index()
        wait_for(lambda: m.index() > index, "there is no heartbeat")
        for options in ("--canary", "1"), ("-m", "why"):
            def is_refused(options=options):  # on a busy machine, a is gone now and then
                line = site.push("81", *options, status=None)[0]
                return m.url in line and "too old" in line and "nothing was written" in line
            wait_for(is_refused, "the member is not named")
        site.push("81")
        site.settles()
        assert site.loaded("a") == ["80", "81"]


def old_member_of_a_cluster_is_named(old):
    with Cluster(2, "--election-timeout", "1000") as cluster:
        new, other = cluster.all
        other.program = old
        cluster.start()
        with Site(new) as site:
            site.start_all("a")
            for options in ("--canary", "1"), ("-m", "why"):
                line = site.push("81", *options, status=4)[0]
                assert other.name in line and "too old" in line and "nothing was written" in line, line


if __name__ == "__main__":
    released = released_program(RELEASED)
    if released is None:
        print("skipped: git does not have commit " + RELEASED)
        sys.exit(77)
    sys.exit(run([old_clients_beside_new_ones, new_clients_with_an_old_server, old_member_of_a_cluster_is_named], sys.argv[1:],
                 jobs=3, args=[released]))
