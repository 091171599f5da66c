#!/usr/bin/env python3
# suites: address release
"""--address and --join: a server grows into a cluster, and no host founds or joins the wrong one."""
import hashlib
import itertools
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
import sys

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import Skipped, run, wait_for
from lib.member import Member, Proxy, copse, environment, free_url
from lib.positions import with_odd_one
from system.membership.helpers.joining import Host, add, certificates, grow, has_all, port


def test_peer_tls_is_enabled_in_rounds():
    with Cluster(3, member=Host) as c:
        tls = certificates(c.top)
        grow(c)
        for m in c.all:
            assert m.stop() == 0
            m.flags += tls
            m.join(*c.all).wait_healthy()
            assert m.log().count("peer.plain") == 1
        for m, other in zip(c.all, c.all[1:] + c.all):
            assert m.stop() == 0
            m.peer = m.peer.replace("http:", "https:")
            wait_for(lambda m=m, other=other: other.ctl("member", "update", m.name, m.peer, status=None).returncode == 0, "not updated")
            m.join(*c.all).wait_healthy()
            assert m.log().count("peer.plain") == 1
        new = c.more(Host)
        new.flags += tls
        new.peer = new.peer.replace("http:", "https:")
        assert "certificates" in add(c.all[0], new).stderr
        new.join(c.all[1])
        has_all(c)
        assert not any("member.moved" in m.log() for m in c.all)


def test_one_server_grows_to_three_and_a_wiped_member_is_replaced():
    with Cluster(3, member=Host) as c:
        first, second, third = c.all
        first.start().ctl("set", "/a", "1")
        assert first.stop() == 0
        first.join(*c.all).wait_healthy()

        second.launch(COPSE_JOIN=first.location, ETCD_INITIAL_CLUSTER_STATE="new", ETCD_INITIAL_CLUSTER="m2=" + second.peer,
                      ETCD_DISCOVERY=first.url + "/token")
        second.logs("copse member add m2 " + second.peer)
        assert "start the first member without --join" in second.log() and "flag=discovery" in second.log()
        assert len(first.members()) == 1 and not os.path.exists(second.data + "/member")
        add(first, second)
        second.wait_healthy()

        settings = pathlib.Path(c.top, "copse.yaml")
        settings.write_text("join:\n" + "".join("- %s\n" % m.peer for m in c.all), encoding="ascii")
        add(first, third)
        third.start("--config-file", str(settings))
        has_all(c)
        assert third.ctl("get", "/a").stdout == "1\n" and "would_found" not in first.log()

        wait_for(lambda: "1 can fail" in second.ctl("status", status=None).stdout, "the new members get no vote")
        assert first.stop() == 0
        shutil.rmtree(first.data)
        assert first.join(*c.all).ended() == 1 and "has already been bootstrapped" in first.log()
        wait_for(lambda: second.ctl("member", "remove", "m1", status=None).returncode == 0, "not removed")
        add(second, first)
        first.join(*c.all).wait_healthy()
        assert first.ctl("get", "/a").stdout == "1\n"


def test_a_host_with_join_never_founds_a_cluster():
    with Cluster(2, member=Host) as c:
        a, b = c.all
        assert a.join(a).ended() == 2 and "start the first member without --join" in a.log()
        for m in c.all:
            m.join(a, b).logs("no member of the cluster answers")
            assert "copse member add %s %s" % (m.name, m.peer) in m.log()
        for m in c.all:
            assert m.stop() == 0 and not os.path.exists(m.data + "/member")


def test_a_host_that_could_not_start_does_not_wait():
    with Cluster(2, member=Host) as c:
        a, b = c.all
        with socket.create_server(("127.0.0.1", port(a.peer))):
            assert a.join(b).ended() != 0 and "comes from --address" in a.log()
        b.flags += ["--peer-cert-file", "missing.pem", "--peer-key-file", "missing.pem"]
        assert b.join(a).ended() != 0 and "missing.pem" in b.log()


def test_the_wrong_cluster_is_not_joined():
    with Cluster(3, member=Host) as c:
        a, b, new = c.all
        a.start()
        b.start()
        assert b.stop() == 0
        assert b.join(a).ended() == 1 and "remove it from --join" in b.log()
        b.start()
        add(a, new)
        add(b, new)
        assert new.join(a, b).ended() == 1 and "belong to different clusters" in new.log()


def test_a_host_of_join_that_now_serves_another_cluster_stops_nobody():
    with Cluster(3, member=Host) as c:
        first, second, reused = c.all
        first.start()
        add(first, second)
        second.join(first).wait_healthy()
        reused.start()
        assert second.stop() == 0
        second.join(*c.all).wait_healthy()
        assert "bootstrap.stale_list" in second.log()

        # While both clusters count that host as theirs, either could be the one to keep.
        add(first, reused)
        assert second.stop() == 0
        assert second.join(*c.all).ended() == 1 and "stop that server" in second.log()


def found_with_absent_members(m, position):
    """M founds another cluster, with two members that never run. The token is chosen so that its id has this POSITION among theirs."""
    urls = [m.peer, free_url(), free_url()]
    token = next(token for token in map(str, itertools.count())
                 if sorted(urls, key=lambda url: hashlib.sha1((url + token).encode()).digest())[position] == m.peer)
    m.launch(None, "--data-dir", m.data + ".other", "--initial-cluster-token", token,
             "--initial-cluster", "%s=%s,a=%s,b=%s" % (m.name, *urls))
    wait_for(lambda: m.read("/v2/members"), "the other cluster does not answer")


def test_a_member_that_two_clusters_count_is_found_in_each_position():
    """Ids decide the order of members, and follow from the ports. So each member is the shared one in turn, and it also takes each
    position in the other cluster and in --join."""
    with Cluster(3, member=Host) as c:
        for m in c.all:
            m.launch(None, "--initial-cluster", c.initial())
        has_all(c)
        for m in c.all:
            assert m.stop() == 0
        for position, shared in enumerate(c.all):
            starting, absent = c.all[position - 1], c.all[position - 2]
            found_with_absent_members(shared, position)
            hosts = with_odd_one(shared.peer, absent.peer, free_url())[position]
            known = len(starting.log())
            assert starting.launch(None, "--join", ",".join(hosts)).ended() == 1
            assert "%s belongs to cluster" % shared.peer in starting.log()[known:]
            assert shared.stop() == 0


def test_a_host_of_another_cluster_is_found_in_each_position():
    with Cluster(3, member=Host) as c:
        first, second, foreign = c.all
        add(first.start(), second)
        second.join(first).wait_healthy()
        foreign.start()
        for hosts in with_odd_one(foreign.peer, first.peer, free_url()):
            assert second.stop() == 0
            known = len(second.log())
            second.launch(None, "--join", ",".join(hosts))
            wait_for(lambda known=known: "server.serving" in second.log()[known:] or not second.is_running(), "the start does not end")
            assert second.is_running() and "bootstrap.stale_list flag=join url=" + foreign.peer in second.log()[known:], hosts


def test_a_host_without_an_address_is_not_taken_for_a_member_at_localhost():
    with Cluster(2) as c:
        first, new = c.all
        first.start()
        code, text = copse("serve", "--data-dir", new.data, "--listen-client-urls", new.url, "--advertise-client-urls", new.url,
                           "--listen-peer-urls", new.peer, "--join", first.peer)
        assert code == 2 and "--address" in text and "member add" not in text, text


def test_hosts_are_asked_with_the_scheme_of_the_own_peer_url():
    """Settings from etcd often have --peer-auto-tls beside http URLs, where it has no effect."""
    with Cluster(2) as c:
        first, new = c.all
        add(first.start(), new)
        new.start("--peer-auto-tls", "--join", "127.0.0.1:%d:%d" % (port(first.url), port(first.peer)))
        has_all(c)


def test_the_list_of_the_state_existing_only_says_whom_to_ask():
    with Cluster(3) as c:
        first, second, third = c.all
        first.start()
        for m, named in (second, c.initial()), (third, "any=" + first.peer):
            add(first, m)
            m.launch(named, "--initial-cluster-state", "existing").wait_healthy()
        has_all(c)


def test_a_list_that_is_left_over_does_not_stop_a_member_with_data():
    """It names only a member of another cluster."""
    with Cluster(2) as c:
        own, foreign = (m.start() for m in c.all)
        assert own.stop() == 0
        own.launch("any=" + foreign.peer, "--initial-cluster-state", "existing").wait_healthy()


def test_the_short_form_of_member_add_starts_the_member():
    with Cluster(2, member=Host) as c:
        first, new = c.all
        first.start()
        added = add(first, new)
        assert "--join" not in added.stdout and 'ETCD_NAME="m2"' in added.stdout
        words = shlex.split(next(line for line in added.stderr.splitlines() if line.startswith("  copse serve")))
        # The client port of the short form is a guess, and may be taken on this machine.
        new.start(*words[2:], "--listen-client-urls", new.url, "--advertise-client-urls", new.url)
        has_all(c)


def test_names_and_ipv6_work_and_loopback_is_added():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        raise Skipped("there is no IPv6") from None
    with Cluster(2, member=Host) as c:
        a, b = c.all
        a.move_to("[::1]")
        b.move_to("localhost")
        b.flags += ["--listen-client-urls", b.url, "--listen-peer-urls", b.peer]  # or it would listen on every address
        grow(c)
        assert {row["name"]: row["clientURLs"] for row in a.members()} == {
            "m1": ["http://[::1]:%d" % port(a.url)], "m2": ["http://localhost:%d" % port(b.url)]}


def test_a_taken_loopback_port_is_only_logged():
    with Cluster(1, member=Host) as c:
        m = c.all[0]
        m.move_to("127.0.0.2")
        with socket.create_server(("127.0.0.1", port(m.url))):
            m.launch().logs("server.serving")
            assert "listen.no_loopback" in m.log()
            wait_for(Client("http://127.0.0.2:%d" % port(m.url)).is_healthy, "it does not serve")


def test_the_image_says_where_to_listen_but_not_what_to_advertise():
    with Cluster(1, member=Host) as c:
        m = c.all[0]
        m.location = "db1.test"
        m.launch(COPSE_DEFAULT_LISTEN_CLIENT_URLS=m.url, COPSE_DEFAULT_LISTEN_PEER_URLS=m.peer,
                 COPSE_DEFAULT_ADVERTISE_CLIENT_URLS="http://localhost:2379").wait_healthy()
        row = wait_for(lambda: next((row for row in m.members() if row["clientURLs"]), None), "it publishes nothing")
        assert (row["clientURLs"], row["peerURLs"]) == (["http://db1.test:2379"], ["http://db1.test:2380"]), row


def test_a_proxy_takes_its_members_from_join():
    with Member() as m, Proxy("--join", m.peer, top=m.dir, name="proxy", of=[]) as proxy:
        proxy.knows([m])


def test_address_is_a_variable_but_not_under_the_name_of_etcd():
    for name, is_read in ("COPSE_ADDRESS", True), ("ETCD_ADDRESS", False):
        done = subprocess.run([os.environ["COPSE"], "serve", "--print-config"], env=environment(**{name: "127.0.0.2"}),
                              capture_output=True, text=True, check=True)
        assert ("\naddress: 127.0.0.2\n" in done.stdout) == is_read, done


def test_bad_values_are_refused():
    for flag, value, reason in (("--address", "http://a:1", "write HOST"), ("--address", "0.0.0.0", "the others reach"),
                                ("--address", "a:70000", "ports go from"), ("--join", "a,,b", "write each member"),
                                ("--join", "ftp://a:1", "must be http or https"), ("--join", "http://a", "host:port")):
        code, text = copse("serve", "--print-config", flag, value)
        assert code == 2 and flag in text and reason in text, text


if __name__ == "__main__":
    sys.exit(run())
