#!/usr/bin/env python3
# suites: quick address
"""member add and member update give a bare host the scheme and the port of the cluster, and say only what comes next."""
import re
import sys

from lib.harness import run, wait_for
from lib.member import Member, copse, free_url
from system.init.helpers.initialized import Prod
from system.membership.helpers.joining import port


def peer_urls(m):
    return sorted(url for row in m.members() for url in row["peerURLs"])


def test_a_bare_host_follows_a_cluster_with_tls():
    with Prod() as p:
        m, = p.init("m1")
        m.start()
        added = p.shell("copse member add m2 127.0.0.2")
        member_id = re.fullmatch(r"Added member named m2 with ID (\w+) to cluster\n", added.stdout)[1]
        assert peer_urls(m) == [m.peer, "https://127.0.0.2:%d" % port(m.peer)]
        for host in "::1", "[::1]":
            wait_for(lambda host=host: p.shell("copse member update %s '%s'" % (member_id, host)).returncode == 0, "no update")
            assert peer_urls(m) == [m.peer, "https://[::1]:%d" % port(m.peer)]


def test_only_a_url_gets_the_variables():
    with Member() as m:
        bare = m.ctl("member", "add", "m2", "127.0.0.2")
        assert peer_urls(m) == [m.peer, "http://127.0.0.2:%d" % port(m.peer)]
        assert "ETCD_" not in bare.stdout and "variables" not in bare.stderr and "  copse serve --name m2 --address 127.0.0.2:" in bare.stderr

        advice = m.ctl("member", "remove", "m2", status=1).stderr
        m.ctl(*re.search("  copse .*(member remove .*)", advice)[1].split())
        assert m.ctl("member", "add", "m2", free_url()).stdout.count("\nETCD_") == 3


def test_only_a_server_that_could_found_again_gets_a_note():
    for flags, has_note in ([], True), (["--initial-cluster-state", "existing"], False):
        with Member() as m:
            assert m.stop() == 0
            assert ("no longer alone" in m.start(*flags).ctl("member", "add", "m2", "127.0.0.2").stderr) == has_note


def test_members_with_different_ports_need_a_whole_url():
    with Member() as m:
        other = free_url()
        member_id = re.search(r"ID (\w+)", m.ctl("member", "add", "m2", other).stdout)[1]
        assert "differ in scheme or port" in m.ctl("member", "add", "m3", "127.0.0.3", status=1).stderr
        assert peer_urls(m) == sorted([m.peer, other])
        m.ctl("member", "update", member_id, "127.0.0.2")
        assert peer_urls(m) == [m.peer, "http://127.0.0.2:%d" % port(other)]


def test_slips_change_nothing():
    with Member() as m:
        for words, text in (("add 127.0.0.2 m2", "name first"), ("add http://127.0.0.2:2380 m2", "name first"),
                            ("add m2 0.0.0.0", "peer URL"), ("add m2 2380", "peer URL"), ("update m9 127.0.0.2", "Couldn't find")):
            assert text in m.ctl("member", *words.split(), status=1).stderr
        assert copse("etcdctl", "--endpoints", m.url, "member", "add", "m2", "127.0.0.2")[0] == 1
        assert peer_urls(m) == [m.peer]
        m.ctl("member", "add", "127.0.0.2", "127.0.0.2")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
