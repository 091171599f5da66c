#!/usr/bin/env python3
# suites: slow
"""Members that find each other through a token, and the server that keeps it.

  COPSE=src/copse discovery.py [NAME ...]

What needs a real etcd, or etcd-discovery, is skipped without one.
"""
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import threading
import urllib.parse

from lib import harness
from lib.cluster import Cluster
from lib.harness import Skipped, wait_for
from lib.member import Etcd, Member, copse
from lib.mock import Mock
from lib.ports import free_port, listens
from system.membership.helpers.discovery_tokens import ask, new_token, registered, seekers

RECORDED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "discovery.jsonl")


def service():
    """A group of one member."""
    return Cluster(1)


def names_at(client):
    """Of the members that a server knows; None while it does not answer."""
    try:
        return sorted(m["name"] for m in ask(client + "/v2/members").json.get("members", []))
    except (OSError, ValueError, http.client.HTTPException):
        return None


# ---- the service

def in_order(answer):
    """Directories come unsorted."""
    answer = json.loads(answer)
    answer.get("node", {}).get("nodes", []).sort(key=lambda node: node["key"])
    return answer


def replay(client, line):
    method, path = line["request"].split()
    response = ask(client + path, method, line.get("form"))
    status, index, answer = response.status, response.headers["X-Etcd-Index"], response.text
    assert (status, index) == (line["status"], str(line["index"])), (line, status, index)
    assert in_order(answer) == in_order(line["answer"]), (line, answer)


def test_recorded_members():
    """What five members of etcd asked a service of etcd, and what it answered."""
    wrong, waits = [], []

    def beside(client, line):
        try:
            replay(client, line)
        except Exception as e:  # pylint: disable=broad-except  # told by the thread that waits for this one
            wrong.append(e)
    with Member() as server, open(RECORDED, encoding="utf-8") as lines:
        client = "http://127.0.0.1:%d" % server.port
        for line in map(json.loads, lines):
            if not line.get("waits"):
                replay(client, line)
                continue
            watchers = server.watchers()
            waits.append(threading.Thread(target=beside, args=(client, line)))
            waits[-1].start()
            wait_for(lambda n=watchers: server.watchers() > n, "the watch does not begin")
        for thread in waits:
            thread.join()
    assert not wrong and waits, wrong


def test_members_of_etcd():
    """Three found a cluster, a fourth becomes their proxy."""
    if not Etcd.program:
        raise Skipped("no etcd")
    with service() as s, Cluster(4, member=Etcd) as g:
        s.start()
        url = new_token(s.all[0].url, 3)
        for i, m in enumerate(g.all):
            m.cluster_flag = "--discovery"
            m.launch(url)
            wait_for(lambda n=min(i + 1, 3): len(registered(url)) == n, "no member registers")
        wait_for(lambda: names_at(g.all[3].url) == ["m1", "m2", "m3"], "the members found no cluster")


# ---- members of copse


def register(url, *members):
    """Starts them, one after the other."""
    for m in members:
        before = len(registered(url))
        m.launch(url)
        wait_for(lambda n=before: len(registered(url)) == n + 1, "%s does not register" % m.name)


def are_a_cluster(members):
    for m in members:
        wait_for(m.is_healthy, "%s finds no leader" % m.name)
        wait_for(lambda m=m: names_at(m.url) == sorted(x.name for x in members), "%s misses members" % m.name)


def test_three_of_four():
    """Those who come first found the cluster, and start again; the last one is told what to do."""
    with service() as s, seekers(4) as g:
        s.start()
        url = new_token(s.all[0].url, 3)
        register(url, *g.all[:3])
        are_a_cluster(g.all[:3])
        late = g.all[3]
        late.launch(url, "--discovery-fallback", "exit")
        assert late.ended() == 2 and "all its members. To make this one" in late.log(), late.log()
        assert not os.path.exists(late.data), os.listdir(late.data)
        assert [os.listdir(m.data) for m in g.all[:3]] == [["member"]] * 3
        for m in g.all[:3]:
            assert m.stop() == 0
            m.launch(url)
        are_a_cluster(g.all[:3])
        g.all[0].logs("discovery.no_effect")


def test_six_at_once():
    """Three places, and whoever looks may see one that is taken a moment later."""
    with service() as s, seekers(6) as g:
        s.start()
        url = new_token(s.all[0].url, 3)
        for m in g.all:
            m.launch(url, "--discovery-fallback", "exit")
        wait_for(lambda: sum(m.process.poll() is not None for m in g.all) == 3, "more or fewer than three are left over")
        late = [m for m in g.all if m.process.poll() is not None]
        are_a_cluster([m for m in g.all if m not in late])
        for m in late:
            assert m.ended() == 2 and "already has all its members" in m.log(), m.log()
            m.launch(url, "--discovery-fallback", "exit")
            assert m.ended() == 2 and "already has all its members" in m.log().rpartition("discovery.full")[2], m.log()


def test_killed_while_waiting():
    """A member that has registered goes on after a restart, unless its data is lost."""
    with service() as s, seekers(3) as g:
        s.start()
        url = new_token(s.all[0].url, 3)
        register(url, *g.all[:2])
        for m in g.all[:2]:
            m.logs("registered=m1")
            m.kill()
        shutil.rmtree(g.all[1].data)
        g.all[1].launch(url)
        assert g.all[1].ended() == 2 and "is registered already, and not from " + g.all[1].data in g.all[1].log(), g.all[1].log()
        assert ask(url + "/" + [x for x in registered(url) if x in g.all[1].log()][0], "DELETE")[0] == 200
        g.all[0].launch(url)
        register(url, *g.all[1:])
        are_a_cluster(g.all)


def test_what_cannot_start_takes_no_place():
    with service() as s, seekers(2) as g:
        s.start()
        url = new_token(s.all[0].url, 2)
        m = g.all[0]
        with socket.socket() as other:
            other.bind(("127.0.0.1", 0))
            other.listen()
            m.launch(url, "--listen-metrics-urls", "http://127.0.0.1:%d" % other.getsockname()[1])
            assert m.ended() == 1 and "Address already in use" in m.log(), m.log()
        m.launch(url, "--peer-client-cert-file", "/absent/c", "--peer-client-key-file", "/absent/k")
        assert m.ended() != 0 and "open /absent/" in m.log(), m.log()
        m.launch(url, "--initial-cluster-state", "existing")
        assert m.ended() == 2 and "discovery is for new ones" in m.log(), m.log()
        assert not registered(url)
        register(url, *g.all)
        are_a_cluster(g.all)


def test_the_service_has_accounts():
    """Guests need a right, and its absence is told."""
    with service() as s, seekers(1) as g:
        s.start()
        client, m = s.all[0].url, g.all[0]
        url = new_token(client, 1)
        user = ["--endpoints", client, "--username", "root:r"]
        for words in (["user", "add", "root:r"], ["auth", "enable"], ["role", "revoke", "guest", "--path", "/*", "--readwrite"]):
            code, text = copse(*user, *words)
            assert code == 0, text
        assert ask(client + "/new")[0] == 401
        m.launch(url)
        assert m.ended() == 2 and "copse role grant guest --path '/_etcd/registry/*' --readwrite" in m.log(), m.log()
        code, text = copse(*user, "role", "grant", "guest", "--path", "/_etcd/registry/*", "--readwrite")
        assert code == 0, text
        m.launch(new_token(client, 1))
        are_a_cluster([m])


class StrangeService(Mock):
    """Has places for one member. Its lists have LIST_BYTES, and it loses the answer to the first PUT."""

    def __init__(self, list_bytes):
        self.list_bytes, self.puts, self.entries = list_bytes, [], {}
        super().__init__()
        self.url += "/t"

    def answer(self, request):
        def reply(status, node, size=0):
            request.reply(status, json.dumps({"action": "get", "node": node}).ljust(size), ("X-Etcd-Index", 7))
        path = request.path.partition("?")[0]
        if request.command == "PUT":
            self.puts.append(path)
            known = path in self.entries
            self.entries[path] = urllib.parse.parse_qs(request.body.decode())["value"][0]
            if known:
                reply(412, {})
        elif "_config/size" in path:
            reply(200, {"key": "/t/_config/size", "value": "1"})
        else:
            nodes = [{"key": k, "value": v, "createdIndex": 7} for k, v in self.entries.items()]
            reply(200, {"key": "/t", "dir": True, "nodes": nodes}, self.list_bytes)


def test_a_strange_service():
    """A PUT without an answer is not sent again by itself; a list may have a megabyte."""
    with seekers(1) as g:
        m = g.all[0]
        with StrangeService((1 << 20) + 1) as s:
            m.launch(s.url)
            m.logs('discovery.retry reason="the response has more than 1048576 bytes"')
            assert m.stop() == 0 and not s.puts
        with StrangeService(1 << 20) as s:
            m.launch(s.url)
            are_a_cluster([m])
            assert len(s.puts) == 2 and "discovery.retry" in m.log(), (s.puts, m.log())


def test_over_tls():
    """With the authority that SSL_CERT_FILE names, and without it."""
    if not shutil.which("openssl"):
        raise Skipped("no openssl")
    with seekers(2) as g:
        s, m = g.all
        certificates = os.path.join(g.top, "certificates")
        tool = os.path.join(os.environ.get("TOP_SRCDIR", os.path.join(os.path.dirname(RECORDED), "..", "..", "..")), "tools", "dev-certs")
        subprocess.run([tool, certificates], env=dict(os.environ, DEV_CERTS="server=s"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
        s.cluster_flag, over_tls = "--initial-cluster", "https://127.0.0.1:%d" % free_port()
        s.launch("%s=%s" % (s.name, s.peer), "--listen-client-urls", s.url + "," + over_tls, "--cert-file", certificates + "/server.pem",
                "--key-file", certificates + "/server-key.pem")
        wait_for(s.is_healthy, "the service does not start")
        url = new_token(s.url, 1).replace(s.url, over_tls)
        m.launch(url)
        m.logs("discovery.retry reason=")
        assert m.stop() == 0 and not registered(url.replace(over_tls, s.url))
        m.launch(url, SSL_CERT_FILE=certificates + "/ca.pem")
        are_a_cluster([m])


def test_the_service_goes_away():
    """And comes back without an entry, which its member makes again."""
    with service() as s, seekers(3) as g:
        s.start()
        url = new_token(s.all[0].url, 3)
        register(url, *g.all[:2])
        g.all[0].logs("registered=m1,m2")
        assert s.all[0].stop() == 0
        g.all[0].logs("discovery.retry reason=")
        s.start()
        lost = registered(url)[0]
        assert ask(url + "/" + lost, "DELETE")[0] == 200
        wait_for(lambda: lost in registered(url), "the member does not register again")
        g.all[2].launch(url)
        are_a_cluster(g.all)


def test_the_manager_is_told():
    """A start that waits is not taken for one that hangs, and ends at once when it is to."""
    with service() as s, seekers(1) as g, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        s.start()
        path = os.path.join(g.top, "notify")
        manager.bind(path)
        manager.settimeout(harness.PATIENCE_S)
        m, told = g.all[0], ""
        m.launch(new_token(s.all[0].url, 2), NOTIFY_SOCKET=path)
        while "1 of 2 members have registered: m1" not in told:
            told = manager.recv(4096).decode()
        assert told.startswith("EXTEND_TIMEOUT_USEC=240000000\nSTATUS="), told
        assert m.stop() == 0


def test_a_token_on_etcd():
    if not Etcd.program:
        raise Skipped("no etcd")
    with Cluster(1, member=Etcd) as s, seekers(3) as g:
        s.start()
        url = s.all[0].url + "/v2/keys/any/where/t"
        assert ask(url + "/_config/size", "PUT", "value=3")[0] == 201
        register(url, *g.all)
        are_a_cluster(g.all)


def test_a_token_of_etcd_discovery():
    """Debian's package, in front of copse. It reads its settings in /etc only, so it gets one of its own."""
    program = shutil.which("discovery.etcd.io")
    if not program or subprocess.run(["unshare", "-Urm", "true"], stderr=subprocess.DEVNULL, check=False).returncode != 0:
        raise Skipped("no etcd-discovery, or no way to give it settings")
    with service() as s, seekers(3) as g:
        s.start()
        own, settings = "127.0.0.1:%d" % free_port(), os.path.join(s.top, "settings")
        with open(settings, "w", encoding="ascii") as f:
            f.write("[server]\nprefix_url=http://%s\nweb_service_address=%s\n[etcd]\nendpoint_location=%s\n" % (own, own, s.all[0].url))
        steps = 'mount -t tmpfs none /etc && mkdir /etc/etcd-discovery && cp "$1" /etc/etcd-discovery/etcd-discovery.conf && exec "$2"'
        with subprocess.Popen(["unshare", "-Urm", "sh", "-c", steps, "sh", settings, program], stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                wait_for(lambda: process.poll() is not None or listens(own), "etcd-discovery does not start")
                register(new_token("http://" + own, 3), *g.all)
                are_a_cluster(g.all)
            finally:
                process.terminate()


if __name__ == "__main__":
    sys.exit(harness.run(jobs=4))
