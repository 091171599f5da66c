#!/usr/bin/env python3
# suites: slow release-address release-thread
"""What a sick member tells of itself, and how it refuses. sick.py shows what that means for real clients."""
import contextlib
import http.client
import os
import re
import sys
import time

from lib.client import FORM, read_response
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.loop import Loop, looping
from lib.member import Proxy, copse
from lib.mock import Mock
from system.health.helpers.lost_log import NEVER_LEADS, await_cause, cluster, find_log, lose_log
from system.proxy.helpers.proxy_rig import FakeMember, is_probe, order_of, proxy_of
from system.watch.helpers.stream_ends import is_broken_off

HOLD_S = 5  # and two election timeouts
GO = {"User-Agent": "Go-http-client/1.1"}


def checks(m):
    return [m.ask("GET", path).status for path in ("/health", "/readyz")]


def await_status(m, pattern):
    wait_for(lambda: re.search(pattern, copse("--endpoints", m.url, "status")[1], re.S), "status lacks " + pattern, pause_s=0.5)


@contextlib.contextmanager
def proxy_at(m, members):
    """A proxy that has drawn M, and has passed on no request yet."""
    while True:
        proxy = Proxy(of=members).launch()
        with contextlib.ExitStack() as stack:
            stack.push(proxy)
            proxy.serves()
            proxy.knows(members)
            if order_of(proxy)[0] == m.url:
                yield proxy
                return


def stall(c, sick):
    """Call it when the others no longer hear SICK."""
    for _ in range(600):  # more than a leader sends without an answer
        c.all[0].insist("/k", "new")
    c.all[0].insist("/k", "newest")
    await_cause(sick, "stalled")


def held_cause(m, *request):
    begin = time.monotonic()
    response = m.ask(*request)
    assert response.status == 500 and not response.is_turned_away and time.monotonic() - begin > HOLD_S, response
    return response.json["cause"]


def check_only_keys_are_turned_away(stalled):
    for path in "keys/k", "keys/k?quorum=true", "keys/k?wait=true", "watch?key=/k", "history/k", "leases", "trials":
        response = stalled.ask("GET", "/v2/" + path)
        assert response.is_turned_away and "stopped following" in response.json["cause"], (path, response)
    assert stalled.ask("PUT", "/v2/keys/k", "value=1").is_turned_away
    head = stalled.ask("HEAD", "/v2/keys/k")
    assert head.status == 503 and int(head.headers["Content-Length"]) == len(stalled.ask("GET", "/v2/keys/k").body)
    for path in "/livez", "/metrics", "/version", "/v2/status", "/v2/members", "/v2/machines", "/v2/stats/self", "/ui/":
        assert stalled.ask("GET", path).status == 200, path
    assert stalled.ctl("get", "--quorum=false", "/k").stdout in ("old\n", "new\n")


def test_a_follower_that_cannot_call_is_avoided_and_stalls():
    with cluster(*NEVER_LEADS) as (c, sick), proxy_at(sick, c.all) as proxy:
        watch = sick.stream("/v2/watch?key=/quiet&since=now")
        classic_watches = [server.stream("/v2/keys/quiet?wait=true") for server in (sick, proxy)]
        for m in c.all[:2]:
            m.proxy.cut(sick.own_id())
        await_cause(sick, "unheard")
        await_status(c.all[0], "m3 hears the leader, but cannot call it")
        wait_for(lambda: copse("--endpoints=" + sick.url, "set", "/k", "new")[0] == 0, "the client stays")
        stall(c, sick)
        assert b'"errorCode":300' in watch.read() and all(map(is_broken_off, classic_watches))
        assert checks(sick) == [503, 503]
        check_only_keys_are_turned_away(sick)
        with proxy_at(sick, c.all) as new:
            assert new.get("/k") == "newest"
        with proxy_at(sick, c.all) as new:
            assert new.ctl("get", "/k").stdout == "newest\n"
        sick.logs("member.late")
        for m in c.all[:2]:
            m.proxy.heal()
        wait_for(lambda: checks(sick) == [200, 200], "it does not recover")
        sick.insist("/k", "last")


def test_a_member_that_stalls_after_a_restart_lets_no_request_wait():
    """It has not caught up, so requests first wait for a quorum read: here for 105 s, and a classic watch for five minutes."""
    with cluster(*NEVER_LEADS) as (c, sick):
        sick.kill()
        for m in c.all[:2]:
            m.proxy.cut(next(entry["id"] for entry in m.members() if entry["name"] == sick.name))
        sick.launch(c.initial(), *NEVER_LEADS)
        wait_for(lambda: sick.read("/version"), "it does not listen")
        await_cause(sick, "unheard")
        with contextlib.closing(sick.connection()) as watch:
            watch.request("GET", "/v2/keys/quiet?wait=true")
            stall(c, sick)
            assert read_response(watch.getresponse()).status >= 500
        assert sick.ask("PUT", "/v2/keys/k", "value=1").is_turned_away


def test_a_stalled_member_without_a_leader_serves_reads():
    with cluster() as (c, _):
        leader = c.leader()
        sick = next(m for m in c.all if m is not leader)
        c.all.sort(key=lambda m: m is sick)
        for m in c.all[:2]:
            m.proxy.cut(sick.own_id())
        stall(c, sick)
        for m in c.all[:2]:
            m.kill()
        wait_for(lambda: sick.get("/k"), "it turns reads away")


def test_a_member_that_is_cut_off_holds_reads_and_is_asked_last():
    with cluster() as (c, _), Proxy(of=c.all) as proxy:
        proxy.knows(c.all)
        sick = {m.url: m for m in c.all}[order_of(proxy)[0]]
        sick.proxy.cut()
        await_cause(sick, "cut_off")
        assert held_cause(sick, "GET", "/v2/keys/k?quorum=true&minIndex=1&timeout=3600") == "etcdserver: no leader"
        assert sick.get("/k") == "old"
        wait_for(lambda: sick.try_ask("GET", "/v2/keys/k?quorum=true", headers=GO, timeout=HOLD_S).status == 500, "a Go client is held")
        wait_for(lambda: order_of(proxy)[0] != sick.url, "a proxy without requests does not learn of it")


def test_a_member_that_was_cut_off_is_ready_only_with_the_writes_that_it_missed():
    with cluster() as (c, _):
        leader = c.leader()
        behind = c.all[c.all[0] is leader]
        behind.proxy.cut()
        for _ in range(40):
            leader.insist("/large", "x" * 100_000)
        leader.insist("/k", "new")
        await_cause(behind, "cut_off")
        behind.proxy.delay_s = 0.02
        behind.proxy.heal()
        wait_for(lambda: 200 in checks(behind), "it does not catch up")
        assert behind.get("/k") == "new"


def test_a_member_that_was_cut_off_is_ready_as_soon_as_it_leads():
    """Its only follower needs long for the entries that it missed, so the leader can commit nothing yet. It also steps down
    within a second for lack of answers, so a test that has missed that second needs another election."""
    def is_ready():
        return stays.ask("GET", "/readyz").status == 200

    def is_ready_after_an_election():
        outages = stays.log().count("leader.missed")
        behind.launch(c.initial())
        outcome = wait_for(lambda: "ready" if is_ready() else stays.log().count("leader.missed") > outages, "there is no election")
        behind.kill()
        return outcome == "ready"

    with cluster() as (c, behind):
        stays, lost = c.all[:2]
        behind.stop()
        for _ in range(100):
            stays.insist("/large", "x" * 100_000)
        stays.insist("/k", "new")
        lost.stop()
        await_cause(stays, "cut_off")
        applied = stays.ask("GET", "/v2/keys/k").headers["X-Raft-Index"]
        behind.proxy.delay_s = 0.2
        wait_for(is_ready_after_an_election, "the leader is not ready")
        assert stays.get("/k") == "new" and stays.ask("GET", "/v2/keys/k").headers["X-Raft-Index"] == applied


class Appender(Loop):
    """Appends numbers at a member, and repeats a write at another only if it was turned away."""

    def __init__(self, directory, first, second):
        super().__init__()
        self.path, self.first, self.second, self.repeated = "/v2/keys/" + directory, first, second, []

    def step(self):
        request = "POST", self.path, "value=%d" % self.count
        if self.first.ask(*request).is_turned_away and self.second.ask(*request).status == 201:
            self.repeated.append(str(self.count))

    def check_once(self):
        stored = [node["value"] for node in self.second.read(self.path + "?quorum=true")["node"]["nodes"]]
        assert len(stored) == len(set(stored)) and set(self.repeated) <= set(stored), (stored, self.repeated)


def test_a_write_that_is_turned_away_was_never_proposed():
    """Writes are under way while the leader falls sick, and while it recovers."""
    with cluster() as (c, _):
        sick = c.leader()
        sound = c.all[c.all[0] is sick]
        with looping(Appender(name, sick, sound) for name in "abc") as appenders:
            lose_log(sick)
            wait_for(lambda: all(a.error or a.repeated for a in appenders), "no write is turned away")
            find_log(sick)
        for appender in appenders:
            appender.check_once()


def test_a_write_that_may_take_effect_gets_a_whole_error():
    with cluster(*NEVER_LEADS) as (c, sick), contextlib.closing(sick.connection()) as write:
        for m in c.all[:2]:
            m.proxy.cut(sick.own_id())
        write.request("POST", "/v2/keys/queue", "value=1", FORM)
        wait_for(lambda: "\netcd_server_proposals_pending 1" in sick.ask("GET", "/metrics").text, "the write does not wait")
        lose_log(sick)
        response = read_response(write.getresponse())
        assert "may still take effect" in response.json["cause"] and not response.is_turned_away, response
        os.rename(sick.data + ".away", sick.data)


def test_an_error_is_broken_off_only_if_that_helps():
    with cluster(*NEVER_LEADS) as (c, sick):
        lose_log(sick)
        for request in ("PUT", "/v2/keys/k", "value=new"), ("PUT", "/v2/auth/roles/r", {"role": "r"}), ("DELETE", "/v2/keys/k"):
            response = sick.ask(*request)
            assert response.is_turned_away and response.headers["Connection"] == "close", (request, response)
            assert int(response.headers["Content-Length"]) == len(response.body) + 1
        assert response.status == 500 and "copse backup" in response.json["cause"] and sick.get("/k") == "old"
        assert re.search("request.turned_away.*files of the log are gone", sick.log())
        with sick.connect() as own:  # copse's client sends no other headers
            own.sendall(b"DELETE /v2/keys/k HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            answer = http.client.HTTPResponse(own)
            answer.begin()
            assert answer.read() == response.body
        assert "the log has no room" in sick.ctl("set", "/k", "new", status=4).stderr
        lose_log(c.all[0])
        wait_for(lambda: not sick.ask("PUT", "/v2/keys/k", "value=new").is_turned_away, "it turns away, though a majority is sick")


def test_a_member_is_asked_last_when_a_client_gives_up_on_it():
    def holds(connection, request):
        if is_probe(request):
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        else:
            connection.recv(1)
    with Cluster(0) as g, FakeMember(holds) as a, FakeMember(holds) as b:
        a.urls = [a.url, b.url]
        p = proxy_of(g, "--initial-cluster", "m=" + a.url)
        p.knows([a, b])
        before = order_of(p)
        wait_for(lambda: p.try_ask("PUT", "/v2/keys/a", timeout=3).status == 0 and order_of(p) != before, "the order stays")


def test_a_watch_of_our_client_outlasts_a_member_that_turns_it_away():
    """Without an index, it also asks as another client would, to be held until the member has caught up."""
    def answer(r):
        if "User-Agent" in r.headers:
            turned_away.append(r.path)
            r.wfile.write(b"HTTP/1.1 503 Service Unavailable\r\nX-Copse-Sick: stalled\r\nContent-Length: %d\r\n\r\n%s" % (len(error) + 1, error))
        elif len(turned_away) < 2:
            r.reply(500, error)
        else:
            r.reply(200, '{"action":"set","node":{"key":"/z","value":"seen","modifiedIndex":9,"createdIndex":9}}', ("X-Etcd-Index", 8))
    error, turned_away = b'{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: no leader","index":0}\n', []
    with Mock(answer) as stalled:
        status, text = copse("--endpoints", stalled.url, "--no-sync", "watch", "/z")
    assert status == 0 and text.startswith("seen\n"), text


def test_a_restarted_member_is_ready_only_with_the_writes_that_it_missed():
    with cluster(*NEVER_LEADS) as (c, behind):
        behind.stop()
        for _ in range(40):
            c.all[0].insist("/large", "x" * 100_000)
        for m in c.all[:2]:
            m.insist("/k", "new")
        behind.proxy.delay_s = 0.02
        behind.launch(c.initial(), *NEVER_LEADS)
        wait_for(lambda: behind.read("/version") and 200 in checks(behind), "it does not catch up")
        assert behind.get("/k") == "new"


def test_status_blames_no_member_that_the_leader_hears():
    with cluster(*NEVER_LEADS) as (c, deaf):
        leader = c.leader()
        sound = c.all[c.all[0] is leader]
        deaf.proxy.cut(sound.own_id())
        await_status(deaf, r"\A(?!.*(unreachable|member remove)).*%s runs, but is not heard by m3" % sound.name)


if __name__ == "__main__":
    sys.exit(run(jobs=6))
