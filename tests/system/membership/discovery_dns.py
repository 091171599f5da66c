#!/usr/bin/env python3
# suites: address release
"""Members that find each other in the DNS.

  COPSE=src/copse discovery_dns.py [NAME ...]

In a network of its own, with a name server on port 53; skipped where none can be made.
"""
import shutil
import subprocess
import sys
import tempfile

from lib import harness
from lib.cluster import FAST
from lib.harness import Skipped, wait_for
from lib.member import PATIENT, environment
from lib.own_network import NameServer, own_network
from system.membership.helpers.discovery_tokens import Seeker, seekers


def port_of(m):
    return int(m.peer.rpartition(":")[2])


def start(names, members, domain):
    """With a record for each of them: m1.DOMAIN and so on, all at 127.0.0.1."""
    names.records["_etcd-server._tcp." + domain] = [(port_of(m), "%s.%s" % (m.name, domain)) for m in members]
    for m in members:
        m.cluster_flag = "--discovery-srv"
        m.launch(domain)


def test_three_members(names):
    """The ids come from the records, not from the addresses that the flags have. One host is not known yet, and still counts."""
    with seekers(3) as g:
        names.missing.add("m3.one.test")
        start(names, g.all, "one.test")
        assert g.all[2].ended() == 2 and "this member is not among those of one.test" in g.all[2].log(), g.all[2].log()
        for m in g.all[:2]:
            wait_for(m.is_healthy, "%s finds no leader" % m.name)
        names.missing.clear()
        g.all[2].launch("one.test")
        for m in g.all:
            wait_for(lambda m=m: sorted((x["name"], x["peerURLs"]) for x in m.members()) ==
                     [(x.name, ["http://%s.one.test:%d" % (x.name, port_of(x))]) for x in g.all], "%s misses members" % m.name)
        for m in g.all:
            assert m.stop() == 0
            m.launch("one.test")
        for m in g.all:
            wait_for(m.is_healthy, "%s finds no leader" % m.name)
        proxy = Seeker(*FAST, top=g.top, name="proxy")
        g.all.append(proxy)
        proxy.cluster_flag = "--discovery-srv"
        proxy.launch("one.test", "--proxy", "on")
        wait_for(lambda: len(proxy.members()) == 3 if proxy.try_ask("GET", "/v2/members")[0] == 200 else False, "the proxy finds no member")


def test_no_records(names):
    with seekers(1) as g:
        m = g.all[0]
        m.cluster_flag = "--discovery-srv"
        m.launch("two.test")
        assert m.ended() == 2 and "neither _etcd-server-ssl._tcp.two.test nor _etcd-server._tcp.two.test has SRV records" in m.log(), m.log()
        names.records["_etcd-server._tcp.two.test"] = [(1, "other.two.test")]
        m.launch("two.test")
        assert m.ended() == 2 and "not among those of two.test: 0=http://other.two.test:1." in m.log(), m.log()


def test_no_answer(names):
    """The network may come up later than the member."""
    with seekers(1) as g:
        names.unwell = True
        start(names, g.all, "three.test")
        g.all[0].logs("discovery.retry reason=")
        names.unwell = False
        wait_for(g.all[0].is_healthy, "the member does not start")


def test_search_list_refusal_and_no_service(names):
    """Server and client complete a short domain, go on when only the -ssl name is refused, and skip the target "."."""
    with seekers(1) as g:
        m = g.all[0]
        for service, port in ("server", port_of(m)), ("client", m.port):
            names.records["_etcd-%s._tcp.four.test" % service] = [(0, "."), (port, "m1.four.test")]
            names.refused.add("_etcd-%s-ssl._tcp.four" % service)
        m.cluster_flag = "--discovery-srv"
        m.launch("four", "--host-whitelist", "*", LOCALDOMAIN="test").wait_healthy()
        assert len(m.members()) == 1 and "discovery.srv_skipped" in m.log(), m.log()
        done = subprocess.run([m.program, *PATIENT, "--debug", "--no-sync", "--discovery-srv", "four", "--insecure-discovery", "ls"],
                              env=environment(LOCALDOMAIN="test", no_proxy="*", NO_PROXY="*"), capture_output=True, text=True, check=False)
        assert done.returncode == 0 and "Cluster-Endpoints: http://m1.four.test.:%d\n" % m.port in done.stderr, done


def main():
    scratch = tempfile.mkdtemp(prefix="copse-discovery-dns-")
    try:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        # one after the other: they share the name server
        return harness.run(args=[NameServer()])
    finally:
        shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main())
