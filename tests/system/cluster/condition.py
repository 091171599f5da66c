#!/usr/bin/env python3
# suites: address thread
"""What a sick member tells of itself, and how it refuses. sick.py shows what that means for real clients."""
import contextlib
import os
import re
import sys
import time

from faults import Separable
from proxy import FakeMember, is_probe, order_of, proxy_of

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Proxy, copse

HOLD_S = 5  # and two election timeouts
NEVER_LEADS = "--election-timeout", "50000"


@contextlib.contextmanager
def cluster(*flags):
    """Yields it with its third member, which gets the FLAGS."""
    with Cluster(3, member=Separable) as c:
        c.start(*c.all[:2])
        c.all[2].launch(c.initial(), *flags).wait_healthy()
        for m in c.all:
            m.insist("/k", "old")
        yield c, c.all[2]


def await_cause(m, cause):
    wait_for(lambda: 'copse_condition{cause="%s"} 1' % cause in m.ask("GET", "/metrics").text, "it is not " + cause, pause_s=0.2)


def checks(m):
    return [m.ask("GET", path).status for path in ("/health", "/readyz")]


def await_status(m, pattern):
    wait_for(lambda: re.search(pattern, copse("--endpoints", m.url, "status")[1], re.S), "status lacks " + pattern, pause_s=0.5)


def held_cause(m, *request):
    begin = time.monotonic()
    response = m.ask(*request)
    assert response.status == 500 and time.monotonic() - begin > HOLD_S, response
    return response.json["cause"]


def test_a_follower_that_cannot_call_is_avoided_and_stalls():
    with cluster(*NEVER_LEADS) as (c, sick):
        watch = sick.stream("/v2/watch?key=/quiet&since=now")
        for m in c.all[:2]:
            m.proxy.cut(sick.own_id())
        await_cause(sick, "unheard")
        await_status(c.all[0], "m3 hears the leader, but cannot call it")
        wait_for(lambda: copse("--endpoints=" + sick.url, "set", "/k", "new")[0] == 0, "the client stays")
        for _ in range(600):  # more than a leader sends without an answer
            c.all[0].insist("/k", "new")
        await_cause(sick, "stalled")
        assert checks(sick) == [503, 503] and sick.get("/k") in ("old", "new")
        assert b'"errorCode":300' in watch.read()
        sick.logs("member.late")
        for m in c.all[:2]:
            m.proxy.heal()
        wait_for(lambda: checks(sick) == [200, 200], "it does not recover")
        sick.insist("/k", "last")


def test_a_member_that_is_cut_off_holds_reads_and_is_asked_last():
    with cluster() as (c, _), Proxy(of=c.all) as proxy:
        proxy.knows(c.all)
        sick = {m.url: m for m in c.all}[order_of(proxy)[0]]
        sick.proxy.cut()
        await_cause(sick, "cut_off")
        assert held_cause(sick, "GET", "/v2/keys/k?quorum=true&minIndex=1&timeout=3600") == "etcdserver: no leader"
        assert sick.get("/k") == "old"
        wait_for(lambda: order_of(proxy)[0] != sick.url, "a proxy without requests does not learn of it")


def test_a_held_write_is_never_proposed():
    with cluster() as (_, sick):
        os.rename(sick.data, sick.data + ".away")
        await_cause(sick, "log_gone")
        assert "copse backup" in held_cause(sick, "PUT", "/v2/keys/held", "value=1")
        os.rename(sick.data + ".away", sick.data)
        sick.insist("/k", "new")
        assert sick.ask("GET", "/v2/keys/held").status == 404


def test_no_refusal_is_held_in_vain():
    """This member would hold it for 105 s."""
    with cluster(*NEVER_LEADS) as (c, sick):
        os.rename(sick.data, sick.data + ".away")
        await_cause(sick, "log_gone")
        assert "the log has no room" in sick.ctl("--total-timeout", "90s", "set", "/k", "new", status=4).stderr
        os.rename(c.all[0].data, c.all[0].data + ".away")
        wait_for(lambda: sick.try_ask("PUT", "/v2/keys/k", "value=new", timeout=2).status == 500, "it waits, though a majority is sick")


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


def test_status_blames_no_member_that_the_leader_hears():
    with cluster(*NEVER_LEADS) as (c, deaf):
        leader = c.leader()
        sound = c.all[c.all[0] is leader]
        deaf.proxy.cut(sound.own_id())
        await_status(deaf, r"\A(?!.*(unreachable|member remove)).*%s runs, but is not heard by m3" % sound.name)


if __name__ == "__main__":
    sys.exit(run(jobs=5))
