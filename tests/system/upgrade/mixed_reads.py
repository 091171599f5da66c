#!/usr/bin/env python3
# suites: slow
"""Quorum reads between distant members, of which some run a released program. That one has one question under way at a
time, and answers only the newest one of a follower.

Skipped where git does not have the released commit, as in an unpacked tarball.
"""
import concurrent.futures
import os
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.released_program import released_program
from system.consensus.helpers.separable import USUAL, Separable

DELAY_S = 0.01
READERS = 3  # of each member
READS = 15


def arrange(cluster, leader_program, follower_program):
    """Restarts one member that has the wrong program. Returns the leader if there is none."""
    leader = cluster.leader()
    for m in cluster.all:
        program = leader_program if m is leader else follower_program
        if m.program != program:
            assert m.stop() == 0
            m.program = program
            cluster.start(m)
            return None
    return leader


def check_reads(leader_program, follower_program):
    with Cluster(3, *USUAL, member=Separable) as cluster:
        for m in cluster.all:
            m.program, m.proxy.delay_s = leader_program, DELAY_S
        cluster.start()
        leader = wait_for(lambda: arrange(cluster, leader_program, follower_program), "the leader keeps changing")
        leader.insist("/k", "0")
        acknowledged = 0

        def read(member):
            for _ in range(READS):
                least = acknowledged
                value = int(member.node("/k?quorum=true")["value"])
                assert value >= least, "%s returns %d after %d was acknowledged" % (member.name, value, least)

        with concurrent.futures.ThreadPoolExecutor(3 * READERS) as pool:
            readers = [pool.submit(read, m) for m in cluster.all * READERS]
            while not all(reader.done() for reader in readers):
                leader.insist("/k", str(acknowledged + 1))
                acknowledged += 1
            for reader in readers:
                reader.result()


def test_a_released_leader_serves_new_followers(released):
    check_reads(released, os.environ["COPSE"])


def test_a_new_leader_serves_released_followers(released):
    check_reads(os.environ["COPSE"], released)


if __name__ == "__main__":
    sys.exit(run(jobs=2, args=[released_program("0.1c")]))
