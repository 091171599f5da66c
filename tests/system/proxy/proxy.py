#!/usr/bin/env python3
# suites: address release
"""A proxy, which passes requests on to the members of a cluster.

  COPSE=src/copse proxy.py [NAME ...]

What needs a real etcd is skipped without one.
"""
import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

from lib import harness
from lib.cluster import FAST, Cluster
from lib.harness import Skipped, wait_for
from lib.loop import Loop, looping
from lib.member import Etcd, Member, NamedEtcd, Proxy, copse
from lib.plain_program import plain_program
from lib.ports import free_port, listens, refusing_port
from lib.preload import replacing
from system.membership.helpers.discovery_tokens import Seeker, ask, new_token, registered
from system.proxy.helpers.proxy_rig import FakeMember, is_probe, order_of, proxy_of, replay
from system.watch.helpers.stream_ends import read_to

HERE = os.path.dirname(os.path.abspath(__file__))
RECORDED = os.path.join(HERE, "proxy.jsonl")
LOG_SELDOM_S = 10  # as in src/base/log.h
MEMORY_WAIT_S = 7  # as in src/base/proto/limits.h
KINDS = ["head", "methods", "form", "chunked", "expect-100", "big-value", "post", "watch-two", "stream"]


# ---- what members answer, and how it gets through

def test_requests_of_each_kind():
    """Some of what was recorded of the keys of etcd; proxy_corpus.py has all of it."""
    with Cluster(1) as g:
        g.all[0].name = "default"
        g.start()
        p = proxy_of(g)
        p.knows(g.all[:1])
        replay(p.url, *(w for c in KINDS for w in ("--case", c)))


def test_slips_reach_a_member_named_etcd():
    with Cluster(1, member=NamedEtcd) as g:
        g.start()
        p = proxy_of(g)
        p.knows(g.all[:1])
        replay(p.url, "--slips")


@contextlib.contextmanager
def fronted(answer, *flags, mode="on"):
    """A proxy, and the FakeMember behind it."""
    with Cluster(0) as g, FakeMember(answer) as fake:
        p = proxy_of(g, "--initial-cluster", "m=" + fake.url, *flags, mode=mode)
        p.knows([fake])  # The proxy serves without endpoints if its first request for the members times out.
        yield p, fake


def raw(server, request):
    """All that comes until the server closes the connection."""
    with server.connect() as s:
        s.sendall(request)
        s.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: s.recv(65536), b""))


def parts(text, without):
    """First line, headers in order of their names, body."""
    head, _, body = text.partition("\r\n\r\n")
    first, *headers = head.split("\r\n")
    return first, sorted(h for h in headers if h.split(":")[0] not in without), body


def test_recorded_heads():
    """What a member got through a proxy of etcd, and what the client got."""
    reply = (b"HTTP/1.1 207 Multi-Status\r\nContent-Type: text/x\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nX-Etcd-Index: 7\r\nX-Gone: 1\r\n"
             b"X-Stays: 1\r\nConnection: X-Gone\r\nKeep-Alive: 3\r\nContent-Length: 8\r\n\r\n{\"ok\":1}")
    for case in map(json.loads, open(RECORDED, encoding="utf-8")):
        fails = case["case"] in ("all members fail", "none left")
        mode = "readonly" if case["case"].startswith("readonly") else "on"
        with fronted(lambda c, _: None if fails else c.sendall(reply), mode=mode) as (p, fake):
            if case["case"] == "none left":
                raw(p, case["sent"].encode())
                p.knows([])
            answer = raw(p, case["sent"].encode()).decode()
            expected = case["answer"].replace("http://127.0.0.1:3002", fake.url)
            # A port may have more or fewer digits than the recorded one, and Go's server tells no length to HEAD.
            lost = ("Date", "Connection") + (("Content-Length",) if case["case"] in ("own path", "readonly, HEAD") else ())
            assert parts(answer, lost) == parts(expected, lost), (case["case"], answer)
            assert "Date: " in answer, answer
            got = [parts(x.decode(), ("Host",) if "HTTP/1.0" in case["sent"] else ()) for x in fake.got if not (fails and is_probe(x))]
            if "member_got" in case:  # Go's client adds two headers of its own, and copse one
                sent_on = case["member_got"].replace("\r\n", "\r\nX-Copse-Cluster-Id: 5\r\n", 1)
                assert got == [parts(sent_on, ("Accept-Encoding",) + (("Host", "User-Agent") if "HTTP/1.0" in case["sent"] else ()))], got
            else:
                assert fails or not got, got


# ---- members that fail

def test_a_write_is_sent_once():
    """Even if the member took it and said nothing; a read goes to the next one."""
    def silent(*_):
        pass

    def answers(connection, _):
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
    with fronted(silent) as (p, bad), FakeMember(answers) as good:
        response = p.ask("POST", "/v2/keys/q", "value=1")
        assert (response.status, response.json["message"]) == (502, "httpproxy: no answer from %s; the write may have been done" % bad.url), response.text
        p.knows([])
        assert [is_probe(x) for x in bad.got] == [False, True], bad.got
        assert p.ask("GET", "/v2/keys/q") == (503, b'{"message":"httpproxy: zero endpoints currently available"}')
        assert p.stop() == 0
        shutil.rmtree(p.data)
        both = FakeMember(silent, [bad.url, good.url])
        with both:
            for _ in range(5):  # the order is random
                p.launch("m=" + both.url)
                p.serves()
                assert p.endpoints() == sorted(both.urls)
                assert p.ask("GET", "/v2/keys/q") == (200, b"ok")
                assert p.stop() == 0


def test_the_last_endpoint_is_asked_although_it_is_left_out():
    """Unless another cluster has answered there. That one must get no request while it is left out."""
    responses = [b""]
    with fronted(lambda connection, _: connection.sendall(responses[-1])) as (p, fake):
        assert p.ask("GET", "/v2/keys/a").status == 502
        p.knows([])
        responses.append(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")
        assert p.ask("PUT", "/v2/keys/a", "value=1") == (200, b"ok")
        responses.append(responses[-1].replace(b"\r\n", b"\r\nX-Etcd-Cluster-Id: bad\r\n", 1))

        def spares_the_stranger():
            before = len(fake.got)
            return p.ask("PUT", "/v2/keys/a", "value=1").status == 503 and len(fake.got) == before
        wait_for(spares_the_stranger, "each request goes to the other cluster")


def test_a_bad_request_does_not_count_against_a_member():
    def drops_bad_requests(connection, request):
        if b"/bad" not in request:
            connection.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")
    with fronted(drops_bad_requests) as (p, _):
        for method in "GET", "PUT", "GET":
            assert p.ask(method, "/v2/keys/bad").status == 502
            assert p.ask(method, "/v2/keys/good") == (200, b"ok")


def test_a_write_has_its_own_connection():
    """libcurl repeats a request when a connection that was used before breaks."""
    def stays(connection, request):
        if request.startswith(b"GET"):
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
            fake.got.append(connection.recv(65536))
    with fronted(stays) as (p, fake):
        assert p.ask("GET", "/v2/keys/q") == (200, b"ok")
        assert p.ask("POST", "/v2/keys/q", "value=1")[0] == 502
        assert len([x for x in fake.got if x.startswith(b"POST")]) == 1, fake.got


def test_a_frozen_member_is_given_up():
    """Its watch ends, its read goes to another member, and its write goes nowhere else. From then on it is asked last."""
    with Cluster(3, *FAST) as g:
        g.start()
        members = g.all[:]
        p = proxy_of(g)
        p.knows(members)
        p.insist("/a", "1")
        for m in members:
            m.has("/a", "1")
        frozen = wait_for(lambda: next((m for m in members if order_of(p)[:1] == [m.url]), None), "no member is asked first")
        with open_stream(p, "/v2/keys/a?wait=true") as watch, p.connect() as write:
            read_to(watch, b"\r\n\r\n")
            assert frozen.watchers() == 1
            frozen.signal(signal.SIGSTOP)
            os.waitid(os.P_PID, frozen.process.pid, os.WSTOPPED)
            write.sendall(b"PUT /v2/keys/a?value=2 HTTP/1.1\r\nHost: x\r\n\r\n")
            assert p.get("/a") == "1"
            assert read_to(watch, b"0\r\n\r\n") == b"0\r\n\r\n"
            response = read_to(write, b'"}')
            assert response.startswith(b"HTTP/1.1 502") and frozen.url.encode() + b"; the write may have been done" in response, response
        p.logs("proxy.member_frozen url=" + frozen.url)
        wait_for(lambda: order_of(p)[2:] == [frozen.url], "it does not come back in the last place")
        assert p.get("/a") == "1"
        p.insist("/b", "1")


@contextlib.contextmanager
def two_fakes(first_response):
    """A proxy of two members. The one that it asks first sends FIRST_RESPONSE, and the other one "ok"."""
    def respond(fake, connection):
        connection.sendall(first_response if fake.url == first else b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")
    with Cluster(0) as g, FakeMember(lambda c, _: respond(a, c)) as a, FakeMember(lambda c, _: respond(b, c)) as b:
        a.urls = [a.url, b.url]
        p = proxy_of(g, "--initial-cluster", "m=" + a.url)
        p.knows([a, b])
        first = order_of(p)[0]
        yield p


def test_a_member_that_cannot_serve_is_asked_last():
    """The client learns of the failure, and its next request goes to another member."""
    whole = b"HTTP/1.1 %d X\r\nContent-Length: 2\r\n\r\nno"
    for response, status, method, path in ((whole % 500, 500, "PUT", "/v2/keys/a"), (whole % 503, 503, "GET", "/health"),
                                           (whole % 200, 200, "GET", "/v2/watch?tree=/"), (CHUNKED, 0, "GET", "/v2/keys/a?wait=true")):
        with two_fakes(response) as p:
            assert p.try_ask(method, path, headers={"Accept": "text/event-stream"}).status == status, response
            assert p.ask("GET", "/v2/keys/a") == (200, b"ok"), response


def test_only_a_read_is_repeated_when_its_member_stops():
    stops = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno"
    for method, expected in ("GET", (200, b"ok")), ("PUT", (503, b"no")):
        with two_fakes(stops) as p:
            assert p.ask(method, "/v2/keys/a") == expected
    with fronted(lambda connection, _: connection.sendall(stops)) as (p, _):
        assert p.ask("GET", "/v2/keys/a") == (503, b"no")


def test_a_slow_member_is_waited_for():
    """It responds to a write only after it was asked for its version twice. Any response to that question will do."""
    probes = threading.Semaphore(0)

    def slow(connection, request):
        if request.startswith(b"GET /version "):
            connection.sendall(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n")
            probes.release()
        elif all(probes.acquire(timeout=harness.PATIENCE_S) for _ in range(2)):
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
    with Cluster(0) as g, FakeMember(slow) as a, FakeMember(slow) as b:
        a.urls = [a.url, b.url]
        p = proxy_of(g, "--initial-cluster", "m=" + a.url)
        assert p.ask("PUT", "/v2/keys/a", "value=1") == (200, b"ok")
        assert "proxy.member_frozen" not in p.log(), p.log()


RENEWAL = b"PUT /v2/leases/a?createdIndex=1 HTTP/1.1\r\nHost: x\r\n\r\n"


class ProbedMember(FakeMember):
    """Holds each request until its sender gives up. `state` decides about probes: "well", "sick", "slow", "silent" or "closing"."""

    def __init__(self):
        self.state, self.answered, self.given_up = "well", 0, 0
        super().__init__(self.respond)

    def respond(self, connection, request):
        state = self.state
        if not is_probe(request) or state == "silent":
            with contextlib.suppress(ConnectionResetError):
                connection.recv(1)
            self.given_up += 1
        elif state != "closing":
            if state == "slow":
                time.sleep(1.5)  # The proxy looks once a second, and gives a probe 5 s.
            connection.sendall(b"HTTP/1.1 200 OK\r\n%sContent-Length: 0\r\n\r\n" % (b"X-Copse-Quorum: false\r\n" * (state == "sick")))
            self.answered += 1

    def answers(self, probes):
        total = self.answered + probes
        wait_for(lambda: self.answered >= total, "the member is not probed")


@contextlib.contextmanager
def waiting_at(*states, requests=(RENEWAL,)):
    """A proxy, its members in the order in which it asks them, and the connections of `requests`, which wait at the first member."""
    with contextlib.ExitStack() as stack:
        fakes = [stack.enter_context(ProbedMember()) for _ in states]
        fakes[0].urls = [fake.url for fake in fakes]
        p = proxy_of(stack.enter_context(Cluster(0)), "--initial-cluster", "m=" + fakes[0].url)
        p.knows(fakes)
        order = order_of(p)
        fakes.sort(key=lambda fake: order.index(fake.url))
        clients = [stack.enter_context(p.connect()) for _ in requests]
        for client, request in zip(clients, requests):
            client.sendall(request)
        wait_for(lambda: sum(not is_probe(x) for x in fakes[0].got) == len(requests), "the requests do not arrive")
        for fake, state in reversed(list(zip(fakes, states))):
            fake.state = state
        yield p, fakes, clients


def test_a_late_renewal_and_a_late_probe_end_the_use_of_a_member():
    with waiting_at("slow", "well") as (p, (slow, well), _):
        wait_for(lambda: order_of(p) == [well.url, slow.url], "the order stays")


def test_a_late_renewal_alone_does_not_count_against_a_member():
    """The member may be waiting for an election. That also holds if the client gives up."""
    with waiting_at("well", "well") as (p, (first, _), (client,)):
        first.answers(3)
        assert order_of(p)[0] == first.url
        client.close()
        wait_for(lambda: first.given_up, "the member does not learn that the client has left")
        assert order_of(p)[0] == first.url


def test_any_other_request_that_its_client_gives_up_counts_against_a_member():
    with waiting_at("well", "well", requests=[RENEWAL.replace(b"leases", b"keys")]) as (p, (first, second), (client,)):
        first.answers(2)  # The first may be a routine probe, which does not show that the request has waited.
        client.close()
        wait_for(lambda: order_of(p)[0] == second.url, "the order stays")


def test_a_late_probe_does_not_count_with_other_slow_requests():
    """On another member, a client could miss its own write."""
    requests = [RENEWAL.replace(b"leases", b"keys"), RENEWAL.replace(b"PUT", b"POST"), RENEWAL.replace(b"PUT", b"DELETE")]
    with waiting_at("slow", "well", requests=requests) as (p, (slow, _), _):
        slow.answers(2)
        assert order_of(p)[0] == slow.url


def test_a_late_renewal_starts_no_probe_of_the_only_member():
    """A failed probe would leave no endpoint. The proxy ends the abandoned watch only after it has looked at both requests twice."""
    with waiting_at("closing", requests=(RENEWAL, b"GET /v2/keys/a?wait=true HTTP/1.1\r\nHost: x\r\n\r\n")) as (p, (only,), (_, watch)):
        watch.shutdown(socket.SHUT_WR)
        assert watch.recv(1) == b""
        assert order_of(p) == [only.url] and not any(map(is_probe, only.got))


def test_a_failed_routine_probe_leaves_no_member_out():
    with waiting_at("closing", "well", requests=()) as (p, (closing, well), _):
        wait_for(lambda: order_of(p) == [well.url, closing.url], "it is not asked last")


def test_a_sick_member_is_not_left_for_a_frozen_one():
    """A follower is sick until the frozen leader has been replaced."""
    with waiting_at("sick", "silent", "well") as (p, (follower, leader, third), _):
        wait_for(lambda: leader.got, "the next member is not probed")
        follower.state = "well"
        assert order_of(p)[0] == follower.url
        p.logs("proxy.member_frozen url=" + leader.url)
        follower.answers(1)
        assert order_of(p)[0] == follower.url
        follower.state = "sick"
        wait_for(lambda: order_of(p)[0] == third.url, "the proxy does not get past the frozen member")


def test_the_search_gets_past_two_silent_urls():
    with waiting_at("sick", "silent", "silent", "well", requests=()) as (p, fakes, _):
        wait_for(lambda: order_of(p)[0] == fakes[3].url, "the last endpoint gets no turn")
        assert [len(fake.got) for fake in fakes[1:3]] == [1, 1]


def test_a_search_that_has_found_nobody_is_repeated():
    with waiting_at("sick", "sick", requests=()) as (p, (_, second), _):
        second.answers(1)
        second.state = "well"
        wait_for(lambda: order_of(p)[0] == second.url, "the proxy stays with the sick member")


def test_a_sick_member_is_left_for_the_next_that_is_well():
    for states, chosen in (("well", "well"), 1), (("sick", "well"), 2), (("closing", "well"), 2), (("sick", "closing"), 0):
        with waiting_at("sick", *states) as (p, fakes, _):
            fakes[0].answers(2)  # It is probed again only after the search.
            assert order_of(p)[0] == fakes[chosen].url, states
            if chosen == 1:  # More news of the sick member moves no request to the third.
                fakes[0].answers(1)
                assert order_of(p)[0] == fakes[1].url


def test_a_lock_outlasts_a_frozen_member():
    """The job freezes the proxy's member, and runs for longer than it may without a renewal."""
    with Cluster(3, *FAST) as g:
        g.start()
        members = {m.url: m for m in g.all}
        p = proxy_of(g)
        p.knows(members.values())
        p.insist("/a", "1")
        pid = members[order_of(p)[0]].process.pid
        result = copse("--no-sync", "--endpoints", p.url, "lock", "--ttl", "15", "/l", "--", "sh", "-c", "kill -STOP %d; sleep 11" % pid)
        assert result[0] == 0, result


class UnreadBodies(FakeMember):
    """ANSWER gets the socket of each write, of which nothing has been read."""

    def serve(self, connection):
        if connection.recv(3, socket.MSG_PEEK | socket.MSG_WAITALL) == b"PUT":
            self.answer(connection)
        else:
            super().serve(connection)


def write_large_body(answer):
    """The body is larger than the buffers of the sockets. Returns the response, and the log of the proxy."""
    with Cluster(0) as g, UnreadBodies(lambda connection, *request: request or answer(connection)) as fake:
        p = proxy_of(g, "--initial-cluster", "m=" + fake.url)
        p.knows([fake])
        return p.ask("PUT", "/v2/keys/a?raw", "x" * 9000000), p.log()


def test_a_body_may_wait_for_the_memory_of_its_member():
    def refuses_after_the_wait(connection):
        time.sleep(MEMORY_WAIT_S)
        with connection.makefile("rb") as request:
            while request.readline() != b"\r\n":
                pass
            request.read(9000000)
        connection.sendall(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 2\r\n\r\nno")
    response, log = write_large_body(refuses_after_the_wait)
    assert response == (503, b"no") and "proxy.no_answer" not in log, (response, log)


def test_a_link_that_is_cut_under_a_body_is_noticed():
    """A socket filter drops all that arrives, so nothing is acknowledged. A proxy does not probe its only member meanwhile."""
    attach_filter, return_constant, is_over = 26, 0x06, threading.Event()

    def cuts(connection):
        drop_all = ctypes.create_string_buffer(struct.pack("HBBI", return_constant, 0, 0, 0))
        connection.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(drop_all)))
        is_over.wait()
    try:
        response, log = write_large_body(cuts)
    finally:
        is_over.set()
    assert response.status == 502 and "may have been done" in response.text and "proxy.no_answer" in log, (response, log)


def test_a_watch_goes_on_if_its_member_is_back():
    """The member begins its response while a probe waits in vain. The event follows the next probe."""
    watches, probes = {}, []

    def thaws(connection, request):
        member = connection.getsockname()
        if not request.startswith(b"GET /version "):
            watches[member] = connection
            connection.recv(1)
        elif member not in watches:
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        else:
            probes.append(member)
            watches[member].sendall(CHUNKED if probes.count(member) == 1 else b"6\r\nevent\n\r\n0\r\n\r\n")
            connection.recv(1)
    with Cluster(0) as g, FakeMember(thaws) as a, FakeMember(thaws) as b:
        a.urls = [a.url, b.url]
        p = proxy_of(g, "--initial-cluster", "m=" + a.url)
        assert p.ask("GET", "/v2/keys/a?wait=true") == (200, b"event\n")
        p.logs("proxy.member_frozen")


def test_the_last_member_gets_a_second_connection():
    """It never answers the handshake."""
    with Cluster(0) as g, FakeMember(None) as fake, socket.create_server(("127.0.0.1", 0)) as mute:
        fake.urls = ["https://127.0.0.1:%d" % mute.getsockname()[1]]
        p = proxy_of(g, "--initial-cluster", "m=" + fake.url, "--auto-tls")  # so it needs no authorities
        assert p.ask("PUT", "/v2/keys/a", "value=1").status == 502
        mute.setblocking(False)
        for _ in range(2):
            mute.accept()[0].close()


def test_a_token_is_asked_for_once():
    with fronted(lambda *_: None) as (p, _):
        assert "the write may have been done" in p.ask("GET", "/new").text


def test_an_event_source_can_reconnect():
    """It gives up after any status but 200. First the member fails, then none is left."""
    with fronted(lambda *_: None) as (p, _):
        for _ in range(2):
            got = p.ask("GET", "/v2/watch?tree=/", headers={"Accept": "text/event-stream"})
            assert (got.status, got.headers["Content-Type"], got.text[:12]) == (200, "text/event-stream", ": httpproxy:"), got
        assert p.ask("GET", "/v2/watch?tree=/").status in (502, 503)


def test_little_memory():
    """Clients beyond --max-memory get 503, until others leave."""
    with Member() as m, Proxy("--max-memory", "64M", of=[m]) as p:
        for path, most in ("/v2/keys/a?wait=true", 512), ("/v2/keys/a?wait=true&" + 15000 * "x", 280):
            with contextlib.ExitStack() as clients, contextlib.suppress(ConnectionError):
                admitted = 0
                while admitted <= most and clients.enter_context(open_stream(p, path)).recv(12) == b"HTTP/1.1 200":
                    admitted += 1
            assert 100 < admitted <= most, admitted
            wait_for(lambda: m.watchers() == 0 and p.is_healthy(), "the proxy stays full")


def test_slow_uploads_keep_no_small_write_out():
    """Their bodies take the 16 MiB that this proxy has for bodies, until less than a small one is left."""
    def upload(size):
        client = stack.enter_context(p.connect())
        client.sendall(b"PUT /v2/keys/a?raw HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % (size + 1) + b"x" * size)

    def is_full():
        upload(small + 1)
        return p.ask("PUT", "/v2/keys/a?raw", "x" * (small + 1)).status == 503
    small = 8192
    with Member() as m, Proxy("--max-memory", "64M", of=[m]) as p, contextlib.ExitStack() as stack:
        for _ in range(17):
            upload(1 << 20)
        wait_for(is_full, "the proxy has room")
        assert p.ask("PUT", "/v2/keys/small?raw", "x" * small).status == 201


def test_few_descriptors():
    """Whoever is let in finds a member."""
    with Cluster(1) as g:
        g.start()
        p = Proxy(top=g.top, name="proxy", prefix=["prlimit", "--nofile=400"])
        p.launch(g.initial())
        g.all.append(p)
        p.serves()
        clients = [p.connect() for _ in range(300)]
        got = {}
        for s in clients:
            try:
                s.sendall(b"GET /v2/keys/a?wait=true HTTP/1.1\r\nHost: x\r\n\r\n")
                first = s.recv(12)
            except ConnectionError:  # refused before it asked
                first = b"HTTP/1.1 503"
            got[first] = got.get(first, 0) + 1
        assert sorted(got) == [b"HTTP/1.1 200", b"HTTP/1.1 503"] and "proxy.no_answer" not in p.log(), (got, p.log())
        for s in clients:
            s.close()


def test_a_list_with_the_proxy_in_it():
    """It does not call itself, by whatever address."""
    with Cluster(1) as g:
        g.start()
        p = Proxy(top=g.top, name="proxy")
        port = p.url.rpartition(":")[2]
        own = ["http://127.0.0.1:" + port, "http://localhost:" + port, "http://127.0.0.2:" + port]
        with FakeMember(lambda *_: None, own) as fake:
            p.url = "http://0.0.0.0:" + port
            p.launch("m=" + fake.url)
            p.url = own[0]
            g.all.append(p)
            p.serves()
            began = time.monotonic()
            response = p.ask("GET", "/v2/keys/")
            assert (response.status, response.json["message"]) == (502, "httpproxy: unable to get response from 3 endpoint(s)"), response.text
            assert 1 <= p.log().count("warn proxy.calls_itself") <= 1 + (time.monotonic() - began) // LOG_SELDOM_S, p.log()
            fake.urls = own + [g.all[0].url]


def count(client, directory):
    response = ask(client + "/v2/keys" + directory + "?quorum=true")
    return len(response.json["node"].get("nodes", [])) if response.status == 200 else None


def test_members_killed_under_load():
    """Each POST that was answered is there once, and one without an answer at most once."""
    with Cluster(3, *FAST) as g:
        g.start()
        members = g.all[:]
        p = proxy_of(g)
        p.knows(members)
        statuses = []
        with looping(Loop(lambda: statuses.append(p.ask("POST", "/v2/keys/q", "value=1")[0])) for _ in range(4)):
            for m in members:
                done = statuses.count(201)
                wait_for(lambda n=done: statuses.count(201) > n + 20, "no write is answered")
                m.kill()
                done = statuses.count(201)
                wait_for(lambda n=done: statuses.count(201) > n + 20, "no write is answered without %s" % m.name)
                m.launch(g.initial(), *g.flags)
                wait_for(m.is_healthy, "%s does not come back" % m.name)
        unsure = len(statuses) - statuses.count(201) - statuses.count(503)
        there = wait_for(lambda: count(members[0].url, "/q"), "no entries")
        assert statuses.count(201) <= there <= statuses.count(201) + unsure, (there, {s: statuses.count(s) for s in set(statuses)})


# ---- bodies that flow

def open_stream(server, path, **how):
    s = server.connect(**how)
    s.sendall(b"GET %s HTTP/1.1\r\nHost: x\r\n\r\n" % path.encode())
    return s


def test_many_streams():
    """Each gets each event before the next one is written, and a proper end when the member goes."""
    with Cluster(1) as g:
        g.start()
        m = g.all[0]
        p = proxy_of(g)
        streams = [open_stream(p, "/v2/keys/s?wait=true&stream=true&recursive=true") for _ in range(300)]
        for s in streams:
            assert b"200 OK" in read_to(s, b"\r\n\r\n")
        for i in range(3):
            m.insist("/s/%d" % i, str(i))
            for s in streams:
                event = read_to(s, b"}\n\r\n")
                assert b'"value":"%d"' % i in event and event.count(b"\n") == 3, event
        waiting = open_stream(p, "/v2/keys/s?wait=true")
        read_to(waiting, b"\r\n\r\n")
        following = open_stream(p, "/v2/watch?key=/s&since=now")
        read_to(following, b"}\n\r\n")
        m.kill()
        for s in streams + [waiting, following]:
            assert read_to(s, b"0\r\n\r\n") == b"0\r\n\r\n"
            s.close()
        g.start(m)


CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


def test_lines_that_come_in_pieces():
    """Lines below and above the size of the buffer. Each short one is one chunk."""
    short = b"s" * 999 + b"\n"
    body = 100 * short + b"l" * 200000 + b"\n"

    def in_pieces(connection, _):
        connection.sendall(CHUNKED)
        for at in range(0, len(body), 8192):
            connection.sendall(chunk(body[at:at + 8192]))
            p.ask("GET", "/livez")  # the proxy has had a turn
        connection.sendall(chunk(b""))
    with fronted(in_pieces) as (p, _):
        for path in "/v2/watch?tree=/", "/v2/keys/a?wait=true":
            assert p.ask("GET", path) == (200, body), path
        with open_stream(p, "/v2/keys/a?wait=true&stream=true") as s:
            assert 100 * chunk(short) in read_to(s, b"\r\n0\r\n\r\n").lower()


def test_half_a_response_does_not_look_whole():
    for path, response in (("/v2/watch?tree=/", CHUNKED + chunk(b"{}\n{")), ("/v2/backup", CHUNKED + chunk(b"{}\n")),
                           ("/v2/watch?tree=/", b"HTTP/1.1 400 Bad Request\r\nContent-Length: 9\r\n\r\n{}\n")):
        with fronted(lambda connection, _, r=response: connection.sendall(r)) as (p, _):
            assert p.try_ask("GET", path).status == 0, response


def test_every_spelling_of_wait_is_a_watch():
    """Then each event is a chunk of its own."""
    with fronted(lambda connection, _: connection.sendall(CHUNKED + chunk(b"1\n2\n") + chunk(b""))) as (p, _):
        for query in "wait=True", "wait=1", "wait=t", "w%61it=%54", "wait=false", "wait=0&wait=true", "wait=true&quorum=1":
            with open_stream(p, "/v2/keys/a?" + query) as s:
                is_split = chunk(b"1\n") + chunk(b"2\n") in read_to(s, b"\r\n0\r\n\r\n")
            assert is_split == ("&" not in query and "false" not in query), query


def test_a_stop_ends_watches_as_on_a_member():
    def holds(connection, request):
        if b"/held" not in request:
            connection.sendall(CHUNKED)
        connection.recv(1)
    with fronted(holds) as (p, fake), open_stream(p, "/v2/keys/held?wait=true") as held:
        broken_off, timed = (p.stream("/v2/keys/a?wait=true" + more) for more in ("", "&timeout=3600"))
        wait_for(lambda: len(fake.got) == 3, "the member does not get all requests")
        assert p.stop() == 0
        assert timed.read() == b"" and read_to(held, b'stops"}').startswith(b"HTTP/1.1 503")
        with contextlib.suppress(http.client.IncompleteRead):
            raise AssertionError("a success with the body %r" % broken_off.read())


@contextlib.contextmanager
def proxy_with(function, fake):
    """Launches a proxy of FAKE in which FUNCTION replaces the C library's. Yields the proxy and its working directory."""
    with Cluster(0) as g:
        p = Proxy(top=g.top, cwd=g.top, program=os.path.abspath(Proxy.program))
        g.all.append(p)
        p.launch("m=" + fake.url, LD_PRELOAD=replacing(p, function),
                 ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
        yield p, pathlib.Path(g.top)


# Only early_end calls this, at the last moment at which a signal cancels the start. It waits until the file "held" is removed.
HELD_START = """#include <signal.h>
#include <unistd.h>
int pthread_kill(pthread_t thread, int number)
{
    int (*real)(pthread_t, int) = dlsym(RTLD_NEXT, "pthread_kill");
    mknod("held", S_IFREG | 0600, 0);
    while (access("held", F_OK) == 0)
        usleep(10000);
    return real(thread, number);
}"""


def test_requests_wait_while_a_signal_would_cancel_the_start():
    """A cancelled start exits at once, so it would cut off the clients that are being served."""
    with FakeMember(lambda *_: None) as fake, proxy_with(HELD_START, fake) as (p, top):
        wait_for((top / "held").exists, "the start is not held")
        with open_stream(p, "/v2/config/local/proxy") as early:
            # These refusals do not wait. There is one worker, so after the second it has dealt with the early request.
            for _ in range(2):
                assert p.ask("PUT", "/v2/keys/a", headers={"Content-Length": str(1 << 30)}).status == 413
            assert not select.select([early], [], [], 0)[0], "the proxy serves too early"
            (top / "held").unlink()
            assert harness.answer_of(early)[0] == 200
        assert p.stop() == 0 and "startup is cancelled" not in p.log()


# The coarse clock times clients: it moves only when the file "late" appears, by more than LIMIT_LINGER_S.
# The fine clock times the stop: it pauses while the file "paused" exists.
STEERED_CLOCKS = """#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *t)
{
    static __thread struct timespec last;
    int saved = errno;
    if (syscall(SYS_clock_gettime, id, t) != 0)
        return -1;
    if (id == CLOCK_MONOTONIC_COARSE)
        *t = (struct timespec){.tv_sec = access("late", F_OK) == 0 ? 1030 : 1000};
    else if (id == CLOCK_MONOTONIC && last.tv_sec != 0 && access("paused", F_OK) == 0)
        *t = last;
    else if (id == CLOCK_MONOTONIC)
        last = *t;
    errno = saved;
    return 0;
}"""


def test_a_stop_sends_no_503_for_a_forwarded_write():
    """503 means that nothing was written. Here the proxy gives up on a half-closed connection while it stops."""
    def stays_silent(connection, _):
        until_closed = select.poll()
        until_closed.register(connection, 0)  # the end of its input is no event
        until_closed.poll()
    with FakeMember(stays_silent) as fake, proxy_with(STEERED_CLOCKS, fake) as (p, top):
        p.serves()
        p.knows([fake])
        with p.connect() as write:
            write.sendall(b"DELETE /v2/keys/a HTTP/1.1\r\nHost: x\r\n\r\n")
            wait_for(lambda: fake.got, "the member does not get the write")
            write.shutdown(socket.SHUT_WR)
            with open_stream(p, "/v2/keys/a?wait=true") as watch:
                wait_for(lambda: len(fake.got) == 2, "the member does not get the watch")
                (top / "paused").touch()
                p.signal(signal.SIGTERM)
                read_to(watch, b'stops"}')
            assert not select.select([write], [], [], 0)[0], "the write ends before its time is up"
            (top / "late").touch()
            status = harness.head_of(write)[0]
        (top / "paused").unlink()
        assert p.ended() == 0
        assert status is None, "the write gets HTTP %d" % status


def test_a_ready_event_for_a_client_that_sends_no_more():
    with Member() as m, Proxy(of=[m]) as p:
        got = raw(p, b"GET /v2/keys/a?wait=true&waitIndex=%d HTTP/1.1\r\nHost: x\r\n\r\n" % m.put("/a", "ready"))
        assert b'"value":"ready"' in got, got


def test_the_end_of_a_writer_reaches_the_member():
    """So a member can drop a write that has waited for memory. A client that only sends no more still gets its response."""
    def answers_after_the_end(connection, _):
        if connection.recv(1) == b"":
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
    with fronted(answers_after_the_end) as (p, fake):
        for method, size in (b"DELETE", 0), (b"PUT", 0), (b"PUT", 10), (b"POST", 5000000):
            got = raw(p, b"%s /v2/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (method, size, b"v" * size))
            assert got.endswith(b"\r\n\r\nok") and fake.got[-1].endswith(b"\r\n\r\n" + b"v" * size), (method, size, got)


def test_a_client_that_leaves():
    """Takes its watch at the member with it."""
    with Cluster(1) as g:
        g.start()
        p = proxy_of(g)
        s = open_stream(p, "/v2/keys/s?wait=true")
        read_to(s, b"\r\n\r\n")

        def watchers():
            return g.all[0].ask("GET", "/v2/stats/store").json["watchers"]
        assert watchers() == 1
        s.close()
        wait_for(lambda: watchers() == 0, "the watch goes on")


def test_a_client_that_does_not_read():
    """The member has to wait for it, others have not; then all of it comes."""
    size, paused = 50 << 20, threading.Event()

    def large(connection, request):
        if b"/small" in request:
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
            return
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size)
        left, piece = size, b"x" * 65536
        connection.settimeout(1)
        while left:
            try:
                left -= connection.send(piece[:left])
            except socket.timeout:
                paused.set()
    with fronted(large) as (p, fake):
        s = open_stream(p, "/v2/keys/large")
        assert paused.wait(harness.PATIENCE_S), "the proxy takes all that the member has"
        assert p.ask("GET", "/small") == (200, b"ok")
        with s, s.makefile("rb") as answer:
            while answer.readline() != b"\r\n":
                pass
            left = size
            while left:
                piece = answer.read(min(left, 1 << 20))
                assert piece, left
                left -= len(piece)


# ---- who becomes a proxy

def test_six_for_three_places():
    """Three found the cluster, three are its proxies; all start again as what they were."""
    with Cluster(1) as service, Cluster(6, member=Seeker) as g:
        service.start()
        url = new_token(service.all[0].url, 3)

        def proxies():
            return [m for m in g.all if os.path.exists(os.path.join(m.data, "proxy", "cluster"))]
        for m in g.all:
            m.launch(url)
        wait_for(lambda: len(proxies()) == 3, "there are not three proxies")
        late = proxies()
        for again in False, True:
            for m in g.all if again else []:
                assert m.stop() == 0
                m.launch(url)
            for m in g.all:
                m.insist("/by", m.name)
                assert len(m.members()) == 3
            assert proxies() == late
            assert all(os.listdir(m.data) == (["proxy"] if m in late else ["member"]) for m in g.all), [os.listdir(m.data) for m in g.all]


def test_a_proxy_looks_on():
    """It takes no place in the cluster that it waits for."""
    with Cluster(1) as service, Cluster(1, member=Seeker) as g:
        service.start()
        url = new_token(service.all[0].url, 1)
        p = Seeker(*FAST, top=g.top, name="proxy")
        g.all.append(p)
        p.launch(url, "--proxy", "on")
        p.logs("discovery.waiting size=1")
        assert not registered(url)
        g.all[0].launch(url)
        p.insist("/a", "1")
        assert len(registered(url)) == 1 and g.all[0].get("/a") == "1"


def test_named_urls_are_asked_if_the_saved_ones_fail():
    """Only the named URL of our own cluster counts. The saved one is dead, or leads to another cluster."""
    with Member() as m, Member("--initial-cluster-token", "stranger") as stranger, Proxy(of=[m]) as p:
        saved = pathlib.Path(p.data, "proxy/cluster")
        p.knows([m])
        for wrong in "http://127.0.0.1:%d" % refusing_port(), stranger.peer:
            assert p.stop() == 0
            saved.write_text(saved.read_text(encoding="ascii").replace(m.peer, wrong), encoding="ascii")
            p.launch(None, "--initial-cluster", "stranger=%s,default=%s" % (stranger.peer, m.peer)).serves()
            p.knows([m])
            wait_for(lambda: m.peer in saved.read_text(encoding="ascii"), "the right URL is not saved")


def test_the_directory_decides():
    with Cluster(1) as g:
        g.start()
        m = g.all[0]
        m.insist("/a", "1")
        p = proxy_of(g)
        p.has("/a", "1")
        assert p.stop() == 0
        with open(os.path.join(p.data, "proxy", "cluster"), encoding="ascii") as f:
            assert json.load(f) == {"PeerURLs": [m.peer], "ClusterID": m.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]}
        p.mode = "off"
        p.launch("nobody=http://127.0.0.1:%d" % refusing_port(), "--advertise-client-urls", p.url)
        p.serves()
        p.has("/a", "1")
        assert p.stop() == 0
        assert m.stop() == 0
        m.launch(g.initial(), "--proxy", "on")
        m.has("/a", "1")
        assert "proxy.no_effect" in m.log()
        assert m.stop() == 0
        shutil.copytree(os.path.join(p.data, "proxy"), os.path.join(m.data, "proxy"))
        m.launch(g.initial())
        assert m.ended() == 2 and "holds both a member and a proxy" in m.log(), m.log()
        code, text = copse("serve", "--data-dir", p.data, "--proxy", "on", "--print-config")
        assert code == 0, text
        p.data += ".new"
        p.mode = "on"
        p.launch("")
        assert p.ended() == 2 and "--proxy needs the members" in p.log(), p.log()


def test_large_bodies():
    """A member refuses one that is too large in its own words."""
    with Cluster(1) as g:
        g.start()
        p = proxy_of(g)
        most = (10 << 20) - len("value=")
        assert p.ask("PUT", "/v2/keys/a", "value=" + "x" * most)[0] == 201
        asked = [m.ask("PUT", "/v2/keys/a", "value=" + "x" * (most + 1)) for m in (g.all[0], p)]
        assert asked[0] == asked[1] and asked[1][0] == 400, asked[1]
        answer = raw(p, b"PUT /v2/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\n")
        assert b" 413 " in answer and b"request body too large" in answer, answer


def test_readonly():
    with Cluster(1) as g:
        g.start()
        g.all[0].insist("/a", "1")
        p = proxy_of(g, mode="readonly")
        p.has("/a", "1")
        for method in "PUT", "POST", "DELETE", "HEAD", "OPTIONS":
            assert p.ask(method, "/v2/keys/a") == (501, b""), method
        index = p.index()
        for target in "/new", "/new?size=3", "/%6eew", "http://x/new":
            assert p.ask("GET", target) == (501, b""), target
        assert p.index() == index


def test_status_and_history():
    with Member() as m, Proxy(of=[m]) as p, Proxy("--proxy", "readonly", of=[m]) as readonly:
        assert p.ask("PUT", "/v2/history/app").status in (200, 201)
        index = p.put("/app/a", "1")
        p.put("/app/a", "2")
        for proxy in p, readonly:
            past = proxy.ask("GET", "/v2/keys/app/a?raw&at=%d" % index)
            assert (past.body, past.headers["X-Copse-At"]) == (b"1", str(index))
            assert proxy.ask("GET", "/v2/history/app") == m.ask("GET", "/v2/history/app")
            assert [member["name"] for member in proxy.read("/v2/status")["members"]] == [m.name]
        assert readonly.ask("POST", "/v2/history/app").status == 501
        assert p.ask("POST", "/v2/history/app", headers={"If-Match": '"%d"' % index}).status == 412
        assert p.ask("POST", "/v2/history/app").status == 200 and m.get("/app/a") == "1"


def test_pages_of_its_own():
    with Cluster(1) as g:
        g.start()
        metrics = "http://127.0.0.1:%d" % free_port()
        p = proxy_of(g, "--listen-metrics-urls", metrics, "--cors", "*")
        assert p.log().count("option.no_effect flag=cors") == 1 == p.log().count("option.no_effect"), p.log()
        for client in p.url, metrics:
            assert ask(client + "/livez") == (200, b"ok\n")
            assert "copse_proxy_endpoints 1\n" in ask(client + "/metrics").text
            assert ask(client + "/health") == (200, b'{"health":"true"}')
        assert ask(metrics + "/v2/keys/")[0] == 404
        assert "\ncopse_http_connections_limit " in ask(metrics + "/metrics").text


def test_host_names_and_health_checks_as_on_a_member():
    with Member() as unchecked, Member("--host-whitelist", "127.0.0.1") as m, \
            Proxy("--host-whitelist", "127.0.0.1", "--proxy", "readonly", of=[unchecked]) as p:
        for method, target, host, status in (
                ("GET", "/version", "other.example:1", 421), ("GET", "/metrics", "other.example", 421), ("GET", "/version", "127.0.0.1:1", 200),
                ("GET", "http://other.example/version", "127.0.0.1", 421), ("GET", "http://127.0.0.1/version", "other.example", 200),
                ("GET", "/livez", "other.example", 200), ("HEAD", "/livez", "other.example", 200), ("HEAD", "/health", "127.0.0.1", 200),
                ("OPTIONS", "/livez", "other.example", 200), ("OPTIONS", "/metrics", "127.0.0.1", 200)):
            of_member, of_proxy = (server.ask(method, target, headers={"Host": host}) for server in (m, p))
            assert of_member == of_proxy and of_proxy.status == status, (target, host, of_member, of_proxy)


def over_tls(member):
    """Member and proxies with certificates for clients and for peers; a proxy without them gets nowhere."""
    if not shutil.which("openssl") or not member.program:
        raise Skipped("no openssl, or no etcd")
    with Cluster(1, member=member) as g:
        certificates = os.path.join(g.top, "certificates")
        tool = os.path.join(os.environ.get("TOP_SRCDIR", os.path.join(HERE, "..", "..", "..")), "tools", "dev-certs")
        subprocess.run([tool, certificates], env=dict(os.environ, DEV_CERTS="server=s"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
        own = certificates + "/server.pem", certificates + "/server-key.pem", certificates + "/ca.pem"
        peer = ["--peer-cert-file", own[0], "--peer-key-file", own[1], "--peer-trusted-ca-file", own[2]]
        client = ["--cert-file", own[0], "--key-file", own[1], "--trusted-ca-file", own[2]]
        m = g.all[0]
        m.peer = m.peer.replace("http:", "https:")
        plain = m.url
        m.url = "https" + plain[4:]
        m.launch(g.initial(), *peer, *client)
        wait_for(lambda: listens(plain[len("http://"):]), "the member does not start")
        for i, flags in enumerate((peer + client, peer, [])):
            p = Proxy(top=g.top, name="proxy%d" % i)
            p.launch(g.initial(), *flags)
            g.all.append(p)
            p.serves()
            if flags:
                wait_for(p.endpoints, "the proxy does not find the member")
                p.insist("/a", str(i))
                assert p.get("/a") == str(i)
            else:
                assert p.ask("GET", "/v2/keys/")[0] == 503 and "proxy.no_member_list" in p.log(), p.log()
                assert "remove %s/proxy" % p.data in p.log()


def test_over_tls():
    over_tls(Member)


# ---- with the real thing

class EtcdProxy(Etcd, Proxy):
    command = []


def test_over_tls_to_etcd():
    over_tls(Etcd)


def test_etcd_in_front():
    if not Etcd.program:
        raise Skipped("no etcd")
    with Cluster(1) as g:
        g.start()
        p = EtcdProxy(top=g.top, name="etcd")
        g.all.append(p)
        p.launch(g.initial())
        wait_for(lambda: p.try_ask("GET", "/v2/keys/")[0] == 200, "etcd finds no member")
        p.insist("/a", "1")
        g.all[0].has("/a", "1")
        wait_for(lambda: os.path.exists(os.path.join(p.data, "proxy", "cluster")), "etcd does not keep the members")
        assert p.stop() == 0
        successor = Proxy(top=g.top, name="copse")
        g.all.append(successor)
        successor.data, successor.mode = p.data, "off"
        successor.launch("", "--advertise-client-urls", successor.url)
        successor.serves()
        successor.has("/a", "1")


if __name__ == "__main__":
    Proxy.program = Seeker.program = Member.program
    Member.program = plain_program()
    sys.exit(harness.run(jobs=3))
