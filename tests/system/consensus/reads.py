#!/usr/bin/env python3
# suites: slow thread
"""How new a read is, in clusters of real processes: minIndex and --quorum-reads.

  COPSE=src/copse reads.py [NAME ...]

Standard library only.
"""
import os
import signal
import socket
import subprocess
import sys
import threading

from lib import harness
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.member import copse, free_url
from system.consensus.helpers.under_load import call, running

HERE = os.path.dirname(os.path.abspath(__file__))


def get(port, query, out):
    """Status and value, or the error's cause, into OUT."""
    status, body = call(port, "GET", "/v2/keys/k?" + query, timeout=120)
    out.append((status, body["node"]["value"] if status == 200 else body["cause"]))


def test_a_paused_member_answers_when_it_has_the_index():
    with running(3) as c:
        leader = c.leader()
        paused = next(m for m in c.all if m is not leader)
        call(leader.port, "PUT", "/v2/keys/k", {"value": "old"})
        wait_for(lambda: paused.read("/v2/keys/k"), "the key on each member")
        paused.signal(signal.SIGSTOP)
        index = call(leader.port, "PUT", "/v2/keys/k", {"value": "new"})[1]["node"]["modifiedIndex"]
        answers = []
        client = threading.Thread(target=get, args=(paused.port, "timeout=60&minIndex=%d" % index, answers))
        client.start()
        paused.signal(signal.SIGCONT)
        client.join()
        assert answers == [(200, "new")], answers


def cut_off(c, member):
    member.proxy.cut()
    for m in c.all:
        m.proxy.cut(member.own_id())


def heal(c):
    for m in c.all:
        m.proxy.heal()


def test_a_member_without_the_index_does_not_answer():
    with running(3, proxied=True) as c:
        leader = c.leader()
        lonely = next(m for m in c.all if m is not leader)
        there = call(leader.port, "PUT", "/v2/keys/k", {"value": "old"})[1]["node"]["modifiedIndex"]
        wait_for(lambda: lonely.read("/v2/keys/k"), "the key on each member")
        cut_off(c, lonely)
        index = call(leader.port, "PUT", "/v2/keys/k", {"value": "new"})[1]["node"]["modifiedIndex"]
        answers = []
        get(lonely.port, "minIndex=%d" % there, answers)
        get(lonely.port, "timeout=0&minIndex=%d" % index, answers)
        assert answers == [(200, "old"), (500, "etcdserver: request timed out")], answers
        heal(c)
        wait_for(lambda: call(lonely.port, "GET", "/v2/keys/k?minIndex=%d" % index)[0] == 200, "the index")


def test_a_leader_that_was_just_cut_off_does_not_answer():
    with running(3, proxied=True, flags=["--quorum-reads"]) as c:
        old = c.leader()
        others = [m for m in c.all if m is not old]
        call(old.port, "PUT", "/v2/keys/k", {"value": "old"})
        answers = []
        get(old.port, "quorum=false", answers)
        assert answers == [(200, "old")], answers
        cut_off(c, old)
        answers = []
        clients = [threading.Thread(target=get, args=(old.port, query, answers)) for query in ("", "quorum=false", "recursive=true")]
        for client in clients:  # it still takes itself for the leader
            client.start()
        new = c.leader(others)
        wait_for(lambda: call(new.port, "PUT", "/v2/keys/k", {"value": "new"})[0] in (200, 201), "a write without it")
        get(old.port, "", answers)
        for client in clients:
            client.join()
        assert len(answers) == 4 and all(status == 500 for status, _ in answers), answers
        get(old.port, "minIndex=0", answers)  # asks for any state
        assert answers[-1] == (200, "old"), answers
        heal(c)
        wait_for(lambda: call(old.port, "GET", "/v2/keys/k")[0] == 200, "an answer after the cut")
        get(old.port, "", answers)
        assert answers[-1] == (200, "new"), answers


def sockets_of(member):
    fds = "/proc/%d/fd" % member.process.pid
    count = 0
    for fd in os.listdir(fds):
        try:
            count += os.readlink(os.path.join(fds, fd)).startswith("socket:")
        except FileNotFoundError:
            pass  # closed meanwhile
    return count


def test_who_leaves_or_stops_waits_no_longer():
    """A read may wait for a day: neither its connection nor the end of the server may."""
    with Cluster(1) as g:
        g.start()
        member = g.all[0]
        request = "GET /v2/keys/?minIndex=999999&timeout=86400 HTTP/1.1\r\nHost: a\r\n\r\n".encode()
        address = ("127.0.0.1", int(member.url.rsplit(":", 1)[1]))
        before = sockets_of(member)
        for _ in range(20):
            with socket.create_connection(address) as s:
                s.sendall(request)
        wait_for(lambda: sockets_of(member) <= before, "the connections of clients that have left")
        with socket.create_connection(address) as s:
            s.sendall(request)
            assert member.stop() == 0


def test_a_watch_from_an_index_that_does_not_exist_is_reset():
    """The member asks the leader first whether it is only behind."""
    with Cluster(3) as g:
        g.start()
        for member in g.all:
            response = member.ask("GET", "/v2/watch?tree=/&since=999999&timeout=0")
            assert response.status == 200 and response.text.startswith('{"action":"reset","index":0}\n'), (member.name, response.status, response.text)


def test_requests_with_quorum_reads():
    """Some of what was recorded from etcd, asked of a member that does not lead; corpora.py has all of it."""
    with Cluster(3, "--quorum-reads") as g:
        g.start()
        leader = wait_for(g.all[0].leader, "there is no leader")
        member = next(m for m in g.all if m.own_id() != leader)
        replay = [sys.executable, os.path.join(HERE, "..", "api", "replay.py"), "--url", member.url]
        cases = [w for c in ("set-get", "cas-value", "sorted", "watch-actions") for w in ("--case", c)]
        r = subprocess.run(replay + cases, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert r.returncode == 0, r.stdout.decode("utf-8", "replace")[-4000:]


def refuses(member, *paths):
    for path in paths:
        response = member.ask("GET", path)
        assert response.status == 500 and response.json["errorCode"] == 300, (path, response.status, response.text)
    assert member.ask("GET", "/health").status == member.ask("GET", "/readyz").status == 503


def test_a_restarted_member_does_not_go_back_to_its_snapshot():
    """Until a leader speaks, it has applied nothing of its log."""
    with Cluster(3) as g:
        g.start()
        first = g.all[0]
        first.insist("/k", "acknowledged")
        for m in g.all:
            m.kill()
        g.launch(first)
        wait_for(lambda: first.read("/version"), "it does not start")
        refuses(first, "/v2/keys/k", "/v2/keys/?recursive=true", "/v2/keys/k?wait=true&timeout=60", "/v2/watch?tree=/",
                "/v2/history/k", "/v2/leases", "/v2/auth/users")
        assert "1 of 3 members up" in copse("--endpoints", first.url, "status")[1]
        g.launch(*g.all[1:])

        def is_read():
            response = first.ask("GET", "/v2/keys/k")
            assert response.status == 500 or response.json["node"]["value"] == "acknowledged", response.text
            return response.status == 200
        wait_for(is_read, "it does not catch up")
        first.wait_healthy()
        for m in g.all[1:]:
            m.kill()
        assert first.get("/k") == "acknowledged", "a member that has caught up needs no leader"


def test_a_new_member_does_not_say_that_keys_are_missing():
    with Cluster(1) as g:
        g.start()
        first, new, wrong = g.all[0], g.more(), free_url()
        first.put("/k", "old")
        first.ctl("member", "add", new.name, wrong)
        new.launch("m1=%s,m2=%s" % (first.peer, wrong), "--initial-cluster-state", "existing", "--initial-advertise-peer-urls", wrong)
        wait_for(lambda: new.read("/version"), "it does not start")
        refuses(new, "/v2/keys/k", "/v2/members", "/v2/machines")
        first.ctl("member", "update", new.own_id(), new.peer)

        def is_listed():
            response = new.ask("GET", "/v2/machines")
            assert response.status == 500 or first.url in response.text, response.text
            return response.status == 200
        wait_for(is_listed, "it does not catch up")
        assert new.get("/k") == "old"
        new.wait_healthy()
        assert new.url in new.ask("GET", "/v2/machines").text


def test_a_client_asks_on_if_a_member_knows_no_urls():
    with Cluster(3) as alone, Cluster(1) as g:
        founder = alone.all[0]
        alone.launch(founder)
        g.start()
        g.all[0].put("/k", "v")
        wait_for(lambda: founder.read("/v2/members"), "it does not start")
        for _ in range(10):  # the client picks the first one by chance
            assert copse("--endpoints", founder.url + "," + g.all[0].url, "get", "/k") == (0, "v\n")


def test_the_client_passes_over_a_member_that_is_cut_off():
    def read(members, *words, status=0):
        return members[0].ctl("--timeout", "2s", "--endpoints", ",".join(m.url for m in members), *words, status=status)
    with running(3, proxied=True) as c:
        leader = c.leader()
        lonely = next(m for m in c.all if m is not leader)
        leader.put("/k", "old")
        lonely.has("/k", "old")
        cut_off(c, lonely)
        leader.insist("/k", "new")
        for command in "get", "ls":
            done = read([lonely], command, "/k", status=4)
            assert done.stdout == "" and "add --quorum=false" in done.stderr, done
        assert read([lonely], "get", "--quorum=false", "/k").stdout == "old\n"
        done = read([lonely], "get", "--quorum", "/k", status=4)
        assert done.stdout == "" and "--quorum=false" not in done.stderr, done

        def has_passed_it():
            """The client shuffles the endpoints. On a busy machine the leader can be late, too."""
            done = read([lonely, leader], "--debug", "get", "/k", status=None)
            assert (done.returncode, done.stdout) in ((0, "new\n"), (4, "")), done
            return lonely.url + "/v2/keys" in done.stderr and done.returncode == 0
        wait_for(has_passed_it, "a read that begins with the member that is cut off")


if __name__ == "__main__":
    if "COPSE" not in os.environ:
        sys.exit("COPSE names no program")
    sys.exit(harness.run(jobs=3))
