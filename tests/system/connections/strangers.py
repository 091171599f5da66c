#!/usr/bin/env python3
# suites: address
"""Another cluster answers at a member's address. Clients and proxies stay with their own cluster, until it is gone."""
import contextlib
import json
import os
import shutil
import sys
import time

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, Proxy, copse, free_url
from lib.mock import Mock
from lib.relay import Relay

GONE_S = 30
SKIPPED = "belongs to another cluster, and is skipped"


def reinstall(m):
    assert m.stop() == 0
    shutil.rmtree(m.data)
    m.start("--initial-cluster-token", "stranger")


def keys_of(m):
    return [node["key"] for node in m.node("/").get("nodes", [])]


@contextlib.contextmanager
def three_members():
    with Cluster(3) as g:
        g.start()
        g.all[0].insist("/k", "real")
        for m in g.all:
            m.has("/k", "real")
            wait_for(lambda m=m: all(row["clientURLs"] for row in m.members()), "a member has no client URL")
        yield g


def first_asked(g, proxy):
    url = proxy.read("/v2/config/local/proxy")["endpoints"][0]
    return next(m for m in g.all if m.url == url)


def meet_stranger(m, *words):
    """Repeats a command until chance takes it to the stranger. Returns its status and output. The client would stay with M, so it is
    given a further member, which lists the others and then is too busy."""
    def answer(request):
        if request.path == "/v2/members":
            members = [*listing.json["members"], {"id": "1", "clientURLs": [busy.url]}]
            request.reply(200, json.dumps({"members": members}), ("X-Etcd-Cluster-Id", listing.headers["X-Etcd-Cluster-Id"]))
        else:
            request.reply(503, "too many connections\n")

    def attempt():
        code, text = copse("--endpoints", busy.url, *words)
        assert SKIPPED in text or (code, text) == (0, "real\n"), text
        return SKIPPED in text and (code, text)
    listing = m.ask("GET", "/v2/members")
    with Mock(answer) as busy:
        return wait_for(attempt, "the client never asks the stranger", pause_s=0.01)


def answer_as_old_stranger(request):
    """Ignores X-Copse-Cluster-Id, as etcd does."""
    request.reply(200, '{"action":"get","node":{"key":"/k","value":"false"}}', ("X-Etcd-Cluster-Id", "bad"))


def test_a_new_cluster_is_taken_when_the_old_one_is_gone():
    """Also by a proxy that restarts meanwhile, and by a client behind a proxy."""
    with Member() as m, Proxy(of=[m]) as proxy, Proxy(of=[m]) as restarted:
        m.put("/app/old")
        out = os.path.join(m.dir, "out")
        with Background(proxy.ctl_words("pull", "--watch", "/app", out)) as pull, \
                Background(m.ctl_words("register", "--ttl", "5", "/up", "here")), \
                Background(m.ctl_words("watch", "--forever", "--recursive", "/app")) as watch:
            wait_for(lambda: os.path.exists(out + "/old") and m.get("/up"), "the clients do not start")
            wait_for(lambda: m.put("/app/old") and "/app/old" in watch.text(), "the watch does not start")
            assert restarted.stop() == 0
            began = time.monotonic()
            reinstall(m)
            m.put("/app/new")
            restarted.launch()
            changes = [lambda: proxy.get("/app/new"), lambda: restarted.get("/app/new"), lambda: m.get("/up"),
                       lambda: "/app/new" in watch.text(), lambda: os.path.exists(out + "/new")]
            wait_for(lambda: any(has_changed() for has_changed in changes), "nobody takes the new cluster")
            assert time.monotonic() - began >= GONE_S - 1
            wait_for(lambda: all(has_changed() for has_changed in changes), "not all take the new cluster")
            pull.says("Switching to the cluster")
            proxy.logs("proxy.new_cluster")


def test_a_proxy_changes_only_to_a_cluster_that_a_named_url_leads_to():
    """A stranger gets the server's addresses. The proxies have been given another URL, which is down meanwhile."""
    def peer_address():
        return "127.0.0.1", int(m.peer.rpartition(":")[2])

    def refuses(proxy):
        assert proxy.get("/k") is None
        return "proxy.cluster_refused" in proxy.log()

    with Member() as m, Member("--initial-cluster-token", "stranger") as stranger, Relay(peer_address()) as named, \
            Proxy("--initial-cluster", "default=" + named.url) as stays, Proxy("--initial-cluster", "default=" + named.url) as follows:
        m.put("/k", "real")
        stranger.put("/k", "foreign")
        named.cut()
        assert m.stop() == stranger.stop() == follows.stop() == 0
        stranger.url, stranger.peer, m.url, m.peer = m.url, m.peer, free_url(), free_url()
        stranger.start()
        follows.launch().serves()
        wait_for(lambda: refuses(stays) and refuses(follows), "the proxies do not warn", pause_s=1)
        assert follows.stop() == 0
        follows.launch(None, "--initial-cluster", "default=%s,new=%s" % (named.url, stranger.peer))  # as the warning advises
        follows.logs("proxy.new_cluster")
        m.start()
        named.target = peer_address()
        named.heal()
        stays.has("/k", "real")
        follows.has("/k", "foreign")
        assert stays.log().count("proxy.cluster_refused") == 1 and "proxy.new_cluster" not in stays.log()


def test_a_busy_proxy_recovers_from_a_wrong_peer_url():
    """Its requests are answered, so its cluster never counts as gone. Only the named URL can tell it of the second client URL."""
    def answer(request):
        members = [{"id": 7, "name": "m", "peerURLs": [wrong], "clientURLs": urls}]
        request.reply(200, json.dumps(members), ("X-Etcd-Cluster-Id", "5"))

    with Mock(answer) as member:
        wrong, urls = free_url(), [member.url]
        with Proxy("--initial-cluster", "m=" + member.url) as proxy:
            proxy.knows([member])
            urls.append(member.url.replace("127.0.0.1", "localhost"))
            wait_for(lambda: proxy.ask("GET", "/v2/keys/k").status == 200 and proxy.endpoints() == sorted(urls), "the list stays",
                     pause_s=1)


def test_a_proxy_does_not_prefer_a_reinstalled_host_to_the_majority():
    """The only named URL leads to a host that is alone now. The two others have been restored with a new id."""
    with three_members() as g, Proxy(of=g.all[:1]) as proxy:
        proxy.knows(g.all)
        lone, *restored = g.all
        for m in g.all:
            m.kill()
            shutil.rmtree(m.data)
        lone.launch("%s=%s" % (lone.name, lone.peer))
        for m in restored:
            m.launch(",".join("%s=%s" % (r.name, r.peer) for r in restored))
        for m in g.all:
            m.wait_healthy()
        wait_for(lambda: "proxy.cluster_refused" in proxy.log() or "proxy.new_cluster" in proxy.log(), "the proxy does not decide")
        assert "proxy.new_cluster" not in proxy.log()


def test_a_proxy_without_named_urls_takes_a_new_cluster():
    """It knows the members from its data directory, as one that discovery has made."""
    with Member() as m, Proxy(of=[m]) as proxy:
        proxy.knows([m])
        assert proxy.stop() == 0
        reinstall(m)
        proxy.cluster = ""
        proxy.launch()
        wait_for(lambda: "proxy.cluster_refused" in proxy.log() or "proxy.new_cluster" in proxy.log(), "the proxy does not decide")
        assert "proxy.cluster_refused" not in proxy.log()


def test_a_cluster_without_a_leader_is_not_gone():
    with three_members() as g, Proxy(of=g.all) as proxy:
        m, down, stranger = g.all
        with Background([os.environ["COPSE"], "--endpoints", m.url, "register", "--ttl", "5", "/up", "here"]) as client:
            m.has("/up", "here")
            assert down.stop() == 0
            reinstall(stranger)
            client.says(SKIPPED)
            end = time.monotonic() + GONE_S + 10
            wait_for(lambda: keys_of(stranger) or time.monotonic() > end, "time stands still", pause_s=1)
            assert keys_of(stranger) == [] and "Switching to" not in client.text()
            proxy.has("/k", "real")
            g.start(down)


def test_a_request_for_another_cluster_has_no_effect():
    with Member() as m:
        own = m.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]
        for ids, status in ("bad", 503), (own + ", bad", 503), (own, 201), (own + ", " + own, 200):
            response = m.ask("PUT", "/v2/keys/k?value=1", None, {"X-Copse-Cluster-Id": ids})
            assert (response.status, response.headers["X-Etcd-Cluster-Id"]) == (status, own), (ids, response)


def test_commands_skip_a_stranger():
    with three_members() as g:
        m, _, stranger = g.all
        reinstall(stranger)
        m.insist("/k", "real")
        for words in ("get", "/k"), ("set", "/k", "real"):
            code, text = meet_stranger(m, *words)
            assert code == 0 and "real\n" in text, text
        assert keys_of(stranger) == []
        code, text = copse("--endpoints", m.url, "cluster-health")
        assert code != 0 and text.count("got healthy result") == 2, text


def test_a_proxy_skips_a_stranger():
    with three_members() as g, Proxy(of=g.all) as proxy:
        proxy.knows(g.all)
        stranger = first_asked(g, proxy)
        reinstall(stranger)
        next(m for m in g.all if m is not stranger).insist("/k", "real")
        proxy.put("/k", "real")
        proxy.logs("proxy.other_cluster")
        assert keys_of(stranger) == []
        for _ in range(5):
            with Proxy(of=g.all) as new:
                assert new.get("/k") == "real"


def test_a_stranger_that_does_not_refuse_is_not_believed():
    with three_members() as g, Proxy(of=g.all) as proxy:
        proxy.knows(g.all)
        lost = first_asked(g, proxy)
        assert lost.stop() == 0
        m = g.running()[0]
        m.insist("/k", "real")
        with Mock(answer_as_old_stranger, lost.port):
            assert proxy.ask("PUT", "/v2/keys/k", "value=twice").status == 502
            assert proxy.get("/k") == "real"
            code, text = meet_stranger(m, "get", "/k")
            assert code == 0 and "real\n" in text, text
            code, text = meet_stranger(m, "set", "/k", "real")
            assert code != 0 and "belongs to the cluster bad" in text, text


if __name__ == "__main__":
    sys.exit(run(jobs=5))
