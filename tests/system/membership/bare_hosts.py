#!/usr/bin/env python3
# suites: address release
"""member add and member update give a bare host the scheme and the port of the cluster, and say only what comes next."""
import json
import re
import sys

from lib.harness import run, wait_for
from lib.member import Member, copse, free_url
from system.ctl.helpers.meddler import HANG_UP, refusing
from system.ctl.helpers.mock_member import MockMember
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
        assert advice.count("has no name") == 1 and "run:" not in copse("etcdctl", "--endpoints", m.url, "member", "remove", "m2")[1]
        m.ctl(*re.search("  copse .*(member remove .*)", advice)[1].split())
        whole = m.ctl("member", "add", "m2", free_url())
        assert whole.stdout.count("\nETCD_") == 3 and "variables are for tools that were made for etcd" in whole.stderr


def test_only_a_server_that_could_found_again_gets_a_note():
    for flags, has_note in ([], True), (["--initial-cluster-state", "existing"], False):
        with Member() as m:
            assert m.stop() == 0
            assert ("no longer alone" in m.start(*flags).ctl("member", "add", "m2", "127.0.0.2").stderr) == has_note


def test_a_server_that_does_not_tell_gets_the_note_too():
    for response in HANG_UP, (404, "{}"), (200, "no JSON"):
        with Member() as m, refusing(m, "GET /v2/status", response=response) as gateway:
            assert "no longer alone" in gateway.ctl("member", "add", "m2", "127.0.0.2").stderr


def test_members_with_different_ports_need_a_whole_url():
    with Member() as m:
        other = free_url()
        member_id = re.search(r"ID (\w+)", m.ctl("member", "add", "m2", other).stdout)[1]
        assert "differ in scheme or port" in m.ctl("member", "add", "m3", "127.0.0.3", status=1).stderr
        advised = m.ctl("member", "add", "m3", "127.0.0.1", status=1).stderr.split()[-1]
        assert advised.startswith("http://127.0.0.1:") and advised not in (m.url, m.peer, other)
        assert peer_urls(m) == sorted([m.peer, other])
        m.ctl("member", "update", member_id, "127.0.0.2")
        assert peer_urls(m) == [m.peer, "http://127.0.0.2:%d" % port(other)]


def test_a_host_may_have_both_ports_as_for_serve():
    with Member() as m:
        ports = port(free_url()), port(free_url())
        assert "already uses port" in m.ctl("member", "add", "m2", "localhost:%d:%d" % (port(m.peer), ports[1]), status=1).stderr
        assert "peer URL" in m.ctl("member", "add", "m2", "127.0.0.1:%d" % ports[1], status=1).stderr
        assert peer_urls(m) == [m.peer]
        added = m.ctl("member", "add", "m2", "127.0.0.1:%d:%d" % ports)
        assert "--address 127.0.0.1:%d:%d " % ports in added.stderr
        assert peer_urls(m) == sorted([m.peer, "http://127.0.0.1:%d" % ports[1]])
        m.ctl("member", "update", re.search(r"ID (\w+)", added.stdout)[1], "[::1]:%d:%d" % ports)
        assert peer_urls(m) == [m.peer, "http://[::1]:%d" % ports[1]]


def test_the_advised_client_port_is_free_on_that_host():
    def advised(host):
        new = {"id": "2", "name": "", "peerURLs": ["http://%s:7003" % host], "clientURLs": []}
        old = {"id": "1", "name": "a", "peerURLs": ["http://127.0.0.1:7002"], "clientURLs": ["http://localhost:7001"]}
        with MockMember((201, json.dumps(new))) as server:
            server.get = lambda _: (200, json.dumps({"members": [old, new]}))
            return re.search(r"--address (\S+)", copse("--endpoints", server.url, "--no-sync", "member", "add", "b", *new["peerURLs"])[1])[1]

    assert advised("127.0.0.1") == "127.0.0.1:7000:7003"
    assert advised("127.0.0.2") == "127.0.0.2:7002:7003"


def test_a_host_may_be_a_name():
    with Member() as m:
        m.ctl("member", "add", "m2", "localhost")
        assert peer_urls(m) == [m.peer, "http://localhost:%d" % port(m.peer)]


def test_a_member_with_two_schemes_needs_a_whole_url():
    with Member() as m:
        member_id = re.search(r"ID (\w+)", m.ctl("member", "add", "m2", "127.0.0.2").stdout)[1]
        urls = ["%s://127.0.0.2:%d" % (scheme, port(m.peer)) for scheme in ("http", "https")]
        m.ctl("member", "update", member_id, ",".join(urls))
        assert "differ in scheme or port" in m.ctl("member", "update", member_id, "127.0.0.3", status=1).stderr
        assert peer_urls(m) == [m.peer, *urls]


def test_a_name_that_two_members_share_updates_neither():
    rows = [{"id": member_id, "name": "twin", "peerURLs": ["http://127.0.0.%s:2380" % member_id], "clientURLs": []} for member_id in "12"]
    with MockMember((204, "")) as server:
        server.get = lambda _: (200, json.dumps({"members": rows}))
        assert copse("--endpoints", server.url, "--no-sync", "member", "update", "twin", "127.0.0.3")[0] == 1 and not server.seen


def test_slips_change_nothing():
    with Member() as m:
        for words, text in (("add 127.0.0.2 m2", "name first"), ("add http://127.0.0.2:2380 m2", "name first"),
                            ("add m2 0.0.0.0", "peer URL"), ("add m2 2380", "peer URL"), ("add m2 [::12", "URL"), ("add m2 1::1]", "URL"),
                            ("add m2 127.0.0.2:7000:7000", "different ports"), ("update m9 [::1]:7000:7000", "different ports"),
                            ("add m2 127.0.0.2:7000:70000", "from 1 to 65535"),
                            ("update m9 127.0.0.2", "Couldn't find")):
            assert text in m.ctl("member", *words.split(), status=1).stderr
        assert copse("etcdctl", "--endpoints", m.url, "member", "add", "m2", "127.0.0.2")[0] == 1
        assert peer_urls(m) == [m.peer]
        m.ctl("member", "add", "127.0.0.2", "127.0.0.2")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
