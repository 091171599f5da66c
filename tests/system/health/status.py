#!/usr/bin/env python3
# suites: slow
"""GET /v2/status and /health on every member of an idle cluster, while others are dead or frozen."""
import signal
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for

ALL_UP = "3 of 3 members up; 1 can fail without stopping writes"
FIGURES = ("role", "lag", "appliedIndex", "version", "memoryBytes", "memoryLimitBytes", "diskFreeBytes")


def status_with(member, verdict, condition=lambda status: True):
    def look():
        status = member.read("/v2/status")
        return status["verdict"] == verdict and condition(status) and status
    return wait_for(look, "%s does not say %r" % (member.name, verdict))


def problems(status):
    """The disk of the machine that runs the test may really be full."""
    assert status["healthy"] == (not status["problems"]) and all(p["remedy"] for p in status["problems"]), status
    return [p["kind"] for p in status["problems"] if p["kind"] != "disk"]


def all_are_up(cluster):
    for m in cluster.all:
        status = status_with(m, ALL_UP, lambda s: all(row[name] is not None for row in s["members"] for name in FIGURES))
        assert problems(status) == [] and status["self"] == m.own_id(), status
        assert [row["name"] for row in status["members"]] == ["m1", "m2", "m3"], status
        assert [row["id"] for row in status["members"] if row["role"] == "leader"] == [status["leader"]], status


def lose_two(cluster, first, lose):
    """Returns the lost members."""
    second, last = (m for m in cluster.all if m is not first)
    lose(first)
    at = cluster.all.index(first)
    for m in (second, last):
        status = status_with(m, "2 of 3 members up; one more failure stops writes",
                             lambda s: s["members"][at]["state"] == "unreachable")
        row = status["members"][at]
        assert row["unreachableSeconds"] >= 0 and all(row[name] is None for name in FIGURES), row
        assert problems(status) == ["unreachable"] and first.name + " has been unreachable" in str(status), status
    lose(second)
    status = status_with(last, "1 of 3 members up; no leader, so writes fail")
    assert status["leader"] is None and problems(status) == ["no_leader", "unreachable", "unreachable"], status
    return first, second


def test_dead_members():
    with Cluster(3) as cluster:
        cluster.start()
        all_are_up(cluster)
        leader = cluster.leader()
        lost = lose_two(cluster, next(m for m in cluster.all if m is not leader), lambda m: m.kill())
        assert [cluster.running()[0].ask("GET", path).status for path in ("/health", "/readyz", "/livez")] == [503, 503, 200]
        cluster.start(*lost)
        all_are_up(cluster)


def test_frozen_members():
    with Cluster(3) as cluster:
        cluster.start()
        all_are_up(cluster)
        for m in lose_two(cluster, cluster.leader(), lambda m: m.signal(signal.SIGSTOP)):
            m.signal(signal.SIGCONT)
        all_are_up(cluster)


if __name__ == "__main__":
    sys.exit(run(jobs=2))
