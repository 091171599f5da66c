#!/usr/bin/env python3
# suites: address
"""Name servers that are slow or not up yet. In a network of its own; skipped where none can be made."""
import os
import sys
import tempfile
import threading

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import Skipped, run, wait_for
from lib.member import PATIENT, Member, Proxy
from lib.own_network import NameServer, own_network, packed
from system.pull.helpers.machine import Machine, content

LATE_S = 2.3  # a member has 2 s to connect, and a proxy 1 s


class LateSocket:
    """For a NameServer: its answers about the names in `slow` come late."""

    def __init__(self, real):
        self.real, self.recvfrom, self.slow = real, real.recvfrom, []

    def sendto(self, answer, to):
        is_slow = any(packed(name) in answer for name in self.slow)
        threading.Timer(LATE_S if is_slow else 0, self.real.sendto, (answer, to)).start()


def test_members_use_the_late_answer(names):
    class Named(Member):
        def words(self, cluster, flags):
            named = [word.replace("127.0.0.1", "peer.example.test") for word in (cluster, self.peer)]
            return super().words(named[0], [*flags, "--initial-advertise-peer-urls", named[1]])
    names.socket.slow.append("peer.example.test")
    with Cluster(2, member=Named) as cluster:
        cluster.start()
        cluster.all[0].logs("dns.slow")


def test_proxy_uses_the_last_known_address(names):
    m = Machine()
    m.flags += ["--advertise-client-urls", m.url.replace("127.0.0.1", "client.example.test")]
    with m, Proxy(of=[m]) as proxy:
        proxy.insist("/k", "0")
        names.socket.slow.append("client.example.test")
        for value in "123":
            proxy.put("/k", value)
        assert m.get("/k") == "3"


def test_watch_waits_for_discovery(names):
    m = Machine()
    m.flags += ["--host-whitelist", "*"]
    with m:
        m.store("1")
        words = os.environ["COPSE"], *PATIENT, "--insecure-discovery", "--discovery-srv", "example.test", "pull"
        with Background([*words, "/web", "dest"], cwd=m.home) as once:
            assert once.ended() == 1
        with Background([*words, "--watch", "--report", "/status/m", "/web", "dest"], cwd=m.home) as pull:
            pull.says("--discovery-srv found no server")
            names.records = {"_etcd-client._tcp.example.test": [(m.port, "m1.example.test")]}
            wait_for(lambda: content(m.dest) == b"1", "pull does not find the member")


def main():
    with tempfile.TemporaryDirectory() as scratch:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        names = NameServer()
        names.socket = LateSocket(names.socket)
        return run(jobs=3, args=[names])


if __name__ == "__main__":
    sys.exit(main())
