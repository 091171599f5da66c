#!/usr/bin/env python3
# suites: slow long
"""The whole of doc/upgrade.md with clients at work and leaders that are killed: to this version, back, to this version again, and finish."""
import os
import pathlib
import sys

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse
from lib.released_program import LEVEL_5, NEWEST, released_program
from system.disk.helpers.slow_disk import frozen_disk, launch_on_slow_disk
from system.upgrade.helpers.busy_clients import BusyClients
from system.upgrade.helpers.mixed_versions import start_known

NEW = os.path.abspath(Member.program)


def endpoints(g):
    return ",".join(m.url for m in g.all)


def start_at_level_5(g, program):
    """Starts a cluster of PROGRAM whose last upgrade is not finished."""
    for m in g.all:
        m.program = released_program(LEVEL_5)
    start_known(g)
    for m in g.all:
        assert m.stop() == 0
        m.program = program
    start_known(g)


def finishing(g):
    return Background([NEW, "--endpoints", endpoints(g), "member", "finish-upgrade"])


def level(m):
    wait_for(lambda: m.read("/v2/keys/?quorum=true"), "there is no quorum")
    return m.read("/v2/status")["featureLevel"]


def check_finish_after_a_kill(g, status):
    """STATUS is that of the command which the kill has met. If that has failed, it is enough to repeat it."""
    assert status != 0 or [level(m) for m in g.all] == [6, 6, 6]
    wait_for(lambda: copse("--endpoints", endpoints(g), "member", "finish-upgrade")[0] == 0, "the upgrade cannot be finished")
    assert [level(m) for m in g.all] == [6, 6, 6]
    g.all[0].insist("/closed", "x&mode=600")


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

    with Cluster(3, "--snapshot-count", "200") as g, BusyClients(g.top, "--endpoints", endpoints(g)) as clients:
        start_at_level_5(g, old)
        clients.start(old)
        for program in NEW, old, NEW:
            for m in g.all:
                assert m.stop() == 0, m.log()[-2000:]
                m.program = program
                g.start(m)
                clients.go_on()
                if m is g.all[1]:
                    kill_the_leader()
            assert [level(m) for m in g.all] == [5, 5, 5]
            clients.switch_to(program)
        with finishing(g) as finish:
            kill_the_leader()
            check_finish_after_a_kill(g, finish.ended())
        kill_the_leader()
        clients.switch_to(NEW)
        print(clients.check())
        check_that_members_agree(g)


def test_the_leader_is_killed_while_it_stores_the_end_of_the_upgrade(old):
    with Cluster(3, "--election-timeout", "3000") as g:  # an election would write too
        start_at_level_5(g, old)
        g.all[0].insist("/k", "old")
        for m in g.all:
            assert m.stop() == 0
            m.program = NEW
            launch_on_slow_disk(g, m, HOLD_NO_WRITES="1")
        assert copse("--endpoints", endpoints(g), "status", "--wait", "2m")[0] == 0
        leader = g.leader()
        with frozen_disk(g), finishing(g) as finish:
            wait_for(pathlib.Path(g.top, "held").exists, "no member stores anything")
            leader.kill()
            assert finish.ended() != 0
        g.start(leader)
        check_finish_after_a_kill(g, finish.returncode)
        check_that_members_agree(g)
        assert leader.get("/k") == "old"


if __name__ == "__main__":
    sys.exit(run(jobs=2, args=[released_program(NEWEST)]))
