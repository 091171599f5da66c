#!/usr/bin/env python3
# suites: slow long
"""The whole of doc/upgrade.md with clients at work and leaders that are killed: to this version, back, and to this version again."""
import os
import pathlib
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member
from lib.released_program import NEWEST, released_program
from system.disk.helpers.slow_disk import frozen_disk, launch_on_slow_disk
from system.upgrade.helpers.busy_clients import BusyClients
from system.upgrade.helpers.mixed_versions import cluster_at_level_5, start_known, wait_for_level_6

NEW = os.path.abspath(Member.program)


def endpoints(g):
    return ",".join(m.url for m in g.all)


def check_that_members_agree(g):
    def trees():
        return {m.try_ask("GET", "/v2/keys/?recursive=true&sorted=true&hidden&facts&quorum=true") for m in g.all}
    wait_for(lambda: [status for status, _ in trees()] == [200], "the members have different keys, versions or times")


def test_nothing_is_lost_or_done_twice(old):
    def kill_the_leader():
        leader = g.leader()
        leader.kill()
        clients.go_on()
        g.start(leader)

    with Cluster(3, "--snapshot-count", "200") as g, BusyClients(g.top, endpoints(g)) as clients:
        for m in g.all:
            m.program = old
        start_known(g)
        clients.start(old)
        for program in NEW, old, NEW:
            for m in g.all:
                assert m.stop() == 0, m.log()[-2000:]
                m.program = program
                g.start(m)
                clients.go_on()
                if m is g.all[1]:
                    kill_the_leader()
            clients.switch_to(program)
        print(clients.check())
        check_that_members_agree(g)


def test_the_leader_is_killed_while_it_stores_the_new_level(old):
    with cluster_at_level_5() as g:
        a, b, c = g.all
        c.program = old
        wait_for(lambda: sum(bool(m["clientURLs"]) for m in a.members()) == 2, "a member has not published itself")
        for m in a, b:
            assert m.stop() == 0
            launch_on_slow_disk(g, m, HOLD_NO_WRITES="1")
        a.insist("/k", "old")
        leader = g.leader()
        with frozen_disk(g):
            g.launch(c)
            wait_for(pathlib.Path(g.top, "held").exists, "no member stores anything")
            leader.kill()
        g.start(leader)
        wait_for_level_6(g)
        a.insist("/closed", "x&mode=600")
        check_that_members_agree(g)
        assert leader.get("/k") == "old"


if __name__ == "__main__":
    sys.exit(run(jobs=2, args=[released_program(NEWEST)]))
