#!/usr/bin/env python3
# suites: address
"""Connections that go silent, members that freeze, and URLs that cannot be reached."""
import os
import pathlib
import socket
import sys
import tempfile

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import PATIENT, copse, environment, free_url
from lib.mock import Mock
from lib.plain_program import plain_program
from lib.ports import refusing_port
from lib.probes import needs_tracing
from lib.relay import Relay
from system.pull.helpers.machine import Machine, content

IMPATIENT = "--timeout", "400ms"


def watch(m, relays, *options):
    return Background([os.environ["COPSE"], *IMPATIENT, "--no-sync", "--endpoints", ",".join(relay.url for relay in relays),
                       "pull", "--watch", "--interval", "0", *options, "/web", "dest"], cwd=m.home)


def arrives(m, value):
    m.store(value)
    wait_for(lambda: content(m.dest) == value.encode(), "the change does not arrive")


def test_running_clients_learn_of_new_members():
    """They were given only the first member, which is gone in the end. One register is unhealthy meanwhile."""
    with Cluster(1) as cluster:
        cluster.start()
        first, top = cluster.all[0], pathlib.Path(cluster.top)
        first.put("/web", "1")
        (top / "well").touch()
        words = os.environ["COPSE"], *PATIENT, "--debug", "--endpoints", first.url
        with Background([*words, "pull", "--watch", "/web", "dest"], cwd=top) as pull, \
             Background([*words, "register", "--ttl", "6", "/always", "v"]) as always, \
             Background([*words, "register", "--health", "test -e well", "/later", "v"], cwd=top) as later:
            later.says("is registered")
            always.says("is registered")
            wait_for(lambda: content(top / "dest") == b"1", "pull does not deliver")
            (top / "well").unlink()
            later.says("is removed")
            cluster.add(first, second := cluster.more())
            cluster.add(first, cluster.more())
            for client in pull, always, later:
                client.says(cluster.all[2].url)
            first.stop()
            second.insist("/web", "2")
            (top / "well").touch()
            wait_for(lambda: content(top / "dest") == b"2", "pull does not find the new members")
            second.has("/later", "v")
            second.ask("DELETE", "/v2/keys/always")
            always.says("was removed or replaced")
            second.has("/always", "v")


def test_client_waits_when_the_server_says_retry_after():
    body = b'{"errorCode":110,"message":"The request requires user authentication","cause":"try again in a second"}'
    with Machine() as m:
        m.store("1")
        for status in 503, 429:
            refusal = b"HTTP/1.1 %d x\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
            with Relay(m.address, lambda data, refusal=refusal: refusal if relay.accepted == 1 else data) as relay:
                assert copse("--endpoints", relay.url, "--no-sync", "set", "/k", "v") == (0, "v\n") and relay.count("PUT") == 2
            with Relay(m.address, lambda data, refusal=refusal: refusal) as relay:
                code, text = copse("--total-timeout", "1s", "--endpoints", relay.url, "--no-sync", "set", "/k", "v")
                assert code != 0 and relay.count("PUT") <= 1, text
            with Relay(m.address, lambda data, refusal=refusal: refusal if relay.accepted == 1 else data) as relay, \
                 Background(m.ctl_words("--endpoints", relay.url, "pull", "--watch", "/web", "dest"), cwd=m.home) as pull:
                arrives(m, str(status))
                assert "try again" not in pull.text(), pull.text()


def test_unreachable_server_is_named_once_with_advice():
    dead = "127.0.0.1:%d" % refusing_port()
    with Mock(lambda request: None) as hangs_up:
        broken = "127.0.0.1:%d" % hangs_up.port
        results = [(addresses, wanted, *copse("--endpoints", ",".join("http://" + a for a in addresses), "get", "/k"))
                   for addresses, wanted in (([dead], 2), ([dead, broken], 4))]
    for addresses, wanted, status, text in results:
        first, advice = text.splitlines()
        assert status == wanted and first.startswith("Error:  the cluster is unavailable: "), (status, text)
        assert "--endpoints" in advice and all(text.count(words) == 1 for words in ("connection refused", *addresses)), text


def test_firewall_forgets_the_connections():
    """First the one that the watch takes over from the read, then those of the watch and of the reads."""
    def forget_after_the_first_read(data):
        if not relay.forgotten:
            relay.forget()
        return data
    with Machine() as m, Relay(m.address, forget_after_the_first_read) as relay:
        m.store("1")
        with watch(m, [relay]):
            arrives(m, "1")
            wait_for(m.watchers, "pull does not watch")
            arrives(m, "2")
            relay.forget()
            arrives(m, "3")


def test_watch_and_reports_leave_a_frozen_member():
    with Machine() as m, Relay(m.address) as one, Relay(m.address) as other:
        m.store("1")
        with watch(m, [one, other], "--report", "/status/m"):
            frozen = wait_for(lambda: next((relay for relay in (one, other) if relay.count("/v2/watch")), None), "pull does not watch")
            frozen.freeze()
            index = m.store("2")
            wait_for(lambda: '"index":%d,' % index in (m.get("/status/m") or ""), "no report")
            assert (other if frozen is one else one).count("/v2/watch")


def test_pulse_is_announced_and_sent():
    with Machine() as m:
        since = m.store("1")
        assert "X-Copse-Pulse" not in m.ask("GET", "/v2/watch?key=/web&timeout=0").headers
        with m.stream("/v2/watch?key=/web&pulse=true&since=%d" % since) as lines:
            assert lines.headers["X-Copse-Pulse"] == "4" and lines.readline() == b'{"action":"sync","index":%d}\n' % since
        assert m.ask("GET", "/v2/watch?key=/web&pulse=often").json["errorCode"] == 209


def test_read_leaves_a_dead_connection_although_the_server_answers():
    def forget_after_the_members(data):
        relay.forgotten = 1
        return data
    m = Machine()
    with Relay(m.address, forget_after_the_members) as relay:
        m.flags += ["--advertise-client-urls", relay.url]
        with m:
            m.store("1")
            wait_for(lambda: copse(*IMPATIENT, "--endpoints", relay.url, "pull", "/web", str(m.dest))[0] == 0, "pull fails")
            assert content(m.dest) == b"1"


def test_content_type_with_a_charset():
    with Machine() as m, Relay(m.address, lambda data: data.replace(b"/x-ndjson", b"/X-NDJSON ; charset=utf-8")) as relay:
        with watch(m, [relay]):
            arrives(m, "1")
            wait_for(m.watchers, "pull does not watch")
            arrives(m, "2")


def commands(m):
    (m.home / "web.yaml").write_text("a: 2\n")
    return (("push", str(m.home / "web.yaml"), "/web"), ("pull", "/web", str(m.dest)), ("run", "/web", "--", "true"),
            ("history", "/web"), ("rollback", "/web"))


def test_silent_server_is_status_2():
    """With an hour for each request, only the total limit can end them in time."""
    with Machine() as m, socket.create_server(("127.0.0.1", 0)) as silent:
        url = "http://127.0.0.1:%d" % silent.getsockname()[1]
        for words in *commands(m), ("rollout", "/status"):
            for limits in ("--timeout", "1h", "--total-timeout", "100ms"), ("--timeout", "20ms"):
                status, text = copse(*limits, "--endpoints", url, *words)
                assert status == 2, (words, limits, status, text)


def test_given_endpoint_is_used_if_the_advertised_one_is_out_of_reach():
    with Machine("--advertise-client-urls", free_url()) as m:
        m.ctl("history", "--keep", "1d", "/web")
        m.store({"a": "1"})
        for words in *commands(m), ("export",):
            status, text = copse("--endpoints", m.url, *words)
            assert status == 0, (words, text)
        assert content(m.dest) == {"a": b"2"} and m.get("/web/a") == "1"


def test_busy_member_is_asked_again():
    body = b'{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: too many requests"}'
    refusal = b"HTTP/1.1 503 x\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
    with Machine() as m, Relay(m.address, lambda data: refusal if relay.accepted <= 2 else data) as relay:
        m.store({"a": "1"})
        status, text = copse("--endpoints", relay.url, "--no-sync", "pull", "--layer", "b=/web/a", "/web", str(m.dest))
        assert status == 0 and content(m.dest) == {"a": b"1", "b": b"1"}, text


def test_refusal_that_comes_just_before_a_write():
    """strace holds each write back, so the server's reset arrives while libcurl is about to write."""
    slowly = "strace", "-e", "trace=sendto", "-e", "inject=sendto:delay_enter=300000"
    needs_tracing()
    with socket.create_server(("127.0.0.1", 0)) as server, tempfile.TemporaryFile() as value:
        value.write(b"v" * 8000000)
        value.seek(0)
        url = "http://127.0.0.1:%d" % server.getsockname()[1]
        with Background([*slowly, plain_program(), *PATIENT, "--no-sync", "--endpoints", url, "set", "/k"], stdin=value,
                        env=environment(ASAN_OPTIONS="detect_leaks=0")) as client:
            with server.accept()[0] as connection:
                client.says("sendto(", 3)
                connection.sendall(b'HTTP/1.1 413 x\r\nContent-Length: 23\r\n\r\n{"message":"too large"}')
            assert client.ended() == 4 and "too large" in client.text(), client.text()


if __name__ == "__main__":
    sys.exit(run(jobs=7))
