#!/usr/bin/env python3
# suites: slow release-address
"""Members that are frozen: they accept connections and never answer. A command that waits turns to another member, or ends with
a message. Standard library only; client and server are $COPSE, or src/copse."""
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import threading
import time

from lib.background import Background
from lib.harness import PATIENCE_S, needs, wait_for
from lib.member import environment
from lib.mock import Mock
from system.ctl.helpers import watch_rig
from system.ctl.helpers.client_rig import Failure

IMPATIENT = "--timeout", "400ms"  # a silent member is checked after that, later after 15 times as long, and has 3 times as long to answer
SCRIPT = "sh", "-c", "echo $ETCD_WATCH_VALUE"
CHANGE = {"action": "set", "node": {"key": "/k", "value": "one", "modifiedIndex": 2, "createdIndex": 2}}


def ask(*words, text=b""):
    got = subprocess.run([watch_rig.COPSE, "--no-sync", *IMPATIENT, *words], input=text, capture_output=True, timeout=PATIENCE_S, check=False)
    return got.returncode, got.stdout, got.stderr


def start_watch(b, *words, name="copse"):
    """Returns the command, the link that it watches through, and the other one."""
    links = [b.link(), b.link()]
    client = b.client([link.url for link in links], *words, name=name)
    links[0].await_watches(1, links[1])
    return client, *sorted(links, key=lambda link: -link.watches)


def test_watchers_leave_a_frozen_member():
    """They ask for the pulse, and check that the next endpoint answers."""
    for words in ("watch", "--forever", "/k"), ("exec-watch", "/k", "--", *SCRIPT):
        with watch_rig.Bench() as b:
            client, used, other = start_watch(b, *words)
            assert used.count("pulse=true") == 1
            used.freeze()
            b.set("/k", "one")
            client.await_lines(1, 0)
            assert client.text == {"out": b"one\n", "err": b""}
            assert other.count("/version") and other.count("/v2/watch") == 1
            wait_for(lambda used=used: not used.count_open(), "the end of the silent stream")


def test_only_the_debug_output_of_etcdctl_goes_without_the_pulse():
    with watch_rig.Bench() as b:
        for name, options, pulses in ("copse", ["--debug"], 1), ("etcdctl", [], 1), ("etcdctl", ["--debug"], 0):
            link = b.link()
            with Background([name, *options, "--no-sync", "--endpoints", link.url, "watch", "--forever", "/k"], executable=watch_rig.COPSE):
                link.await_watches(1)
            assert link.count("pulse=true") == pulses, (name, options)


def test_watcher_keeps_its_stream_while_its_link_is_down():
    """A new stream could not show the deletion, because the event history has moved on."""
    with watch_rig.Bench("--history-events", "10") as b:
        b.set("/k", "one")
        client, used, other = start_watch(b, "exec-watch", "/k", "--", "printenv", "ETCD_WATCH_ACTION")
        other.freeze()
        used.passes.clear()
        b.api.ask("DELETE", "/v2/keys/k")
        b.set("/other", *map(str, range(20)))
        wait_for(lambda: other.count("/version") and not other.count_open(), "the end of the check")
        used.passes.set()
        client.await_lines(1, 0)
        assert client.text == {"out": b"delete\n", "err": b""}
        assert (used.count("/v2/watch"), other.count("/v2/watch")) == (1, 0)


def pause_during_a_gap(b, name):
    """Returns a watcher, its link, which holds back a deletion, and the other link, whose new stream has begun with a gap."""
    b.set("/k", "one")
    client, used, other = start_watch(b, "exec-watch", "--directories", "/k", "--", "printenv", "ETCD_WATCH_ACTION", name=name)
    used.passes.clear()
    b.api.ask("DELETE", "/v2/keys/k")
    b.set("/other", *map(str, range(20)))
    other.await_watches(1)
    return client, used, other


def test_watcher_takes_the_gap_if_its_member_pauses():
    """It knows its keys, so the gap hides no deletion."""
    with watch_rig.Bench("--history-events", "10") as b:
        client, used, _ = pause_during_a_gap(b, "copse")
        client.await_lines(2, 1)  # a state that already had the next write would show no deletion
        b.set("/k", "two")
        client.await_lines(3, 1)
        used.passes.set()
        assert client.text["out"] == b"reset\ndelete\nset\n" and b"no longer known" in client.text["err"] and used.count("/v2/watch") == 1


def test_etcdctl_returns_to_a_member_that_has_paused():
    with watch_rig.Bench("--history-events", "10") as b:
        client, used, other = pause_during_a_gap(b, "etcdctl")
        used.passes.set()
        client.await_lines(1, 0)
        wait_for(lambda: not other.count_open(), "the end of the new stream")
        b.set("/k", "two")
        client.await_lines(2, 0)
        assert client.text == {"out": b"delete\nset\n", "err": b""}
        assert (used.count("/v2/watch"), other.count("/v2/watch")) == (1, 1)


def test_etcdctl_takes_the_gap_if_its_member_stays_silent_or_dies():
    """It uses the stream that it has opened already."""
    for dies in True, False:
        with watch_rig.Bench("--history-events", "10") as b:
            client, used, other = pause_during_a_gap(b, "etcdctl")
            if dies:
                used.cut()
            client.await_lines(1, 1)
            used.passes.set()
            b.set("/k", "two")
            client.await_lines(2, 1)
            assert client.text["out"] == b"reset\nset\n" and b"no longer known" in client.text["err"]
            assert (used.count("/v2/watch"), other.count("/v2/watch")) == (1, 1)


def test_pull_leaves_a_silent_stream_without_a_check():
    """It reads its keys again, so a gap does no harm."""
    with watch_rig.Bench() as b, tempfile.TemporaryDirectory() as scratch:
        link = b.link()
        b.set("/k", "one")
        client = b.client([link.url], "pull", "--watch", "/k", scratch + "/k")
        link.await_watches(1)
        wait_for(lambda: os.path.exists(scratch + "/k"), "the file")
        link.freeze()
        before = len(link.requests)
        assert "/v2/" in wait_for(lambda: link.requests[before:], "the next request")[0]
        client.kill()


class Balancer(Mock):
    """Answers all but streams at once. The first stream is cut off, and the others are given to SERVE, with their number."""

    def __init__(self, serve):
        self.serve_stream, self.streams = serve, 0
        super().__init__()

    def answer(self, request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        self.streams += 1
        if self.streams == 1:
            send_line(request, {"action": "sync", "index": 1})
        else:
            self.serve_stream(request, self.streams)


def send_line(request, line):
    request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1))
    request.wfile.write(json.dumps(line).encode() + b"\n")


def send_change(request):
    send_line(request, CHANGE)
    request.rfile.read()  # until the client leaves


def check_reopening(serve):
    with Balancer(serve) as balancer, \
         Background([watch_rig.COPSE, "--no-sync", *IMPATIENT, "--endpoints", balancer.url, "watch", "--forever", "/k"]) as client:
        client.says("one\n")


def test_new_stream_reaches_the_frozen_member_again():
    check_reopening(lambda request, number: request.rfile.read() if number == 2 else send_change(request))


def test_new_stream_over_a_slow_link():
    def serve(request, _):
        time.sleep(0.8)  # the link needs twice --timeout, each time
        send_change(request)
    check_reopening(serve)


def test_new_stream_through_a_gateway_that_holds_the_head():
    def serve(request, _):
        time.sleep(4)  # until the first pulse, each time
        send_change(request)
    check_reopening(serve)


def test_etcdctl_does_not_take_a_server_without_streams_for_another_cluster():
    """It would ask a second time for a stream."""
    streams, cluster = [], ("X-Etcd-Cluster-Id", "c1")

    def answer(request):
        if request.path.startswith("/v2/watch"):
            streams.append(request)
            if len(streams) > 1:
                request.reply(404, "", cluster)
                return
            request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1), cluster)
            write_lines(request, [{"action": "sync", "index": 1}])
        elif "waitIndex=2" in request.path:
            request.reply(200, json.dumps(CHANGE), ("X-Etcd-Index", 1), cluster)
        elif "wait=true" in request.path:
            request.rfile.read()
        else:
            request.reply(404)

    with Mock(answer) as server, \
         Background(["etcdctl", "--no-sync", "--endpoints", server.url, "watch", "--forever", "/k"], executable=watch_rig.COPSE) as client:
        client.says("one\n")
        assert len(streams) == 2


def begin_silence(request):
    """A pulse of 0 s makes the client check the next endpoint soon."""
    request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1), ("X-Copse-Pulse", 0))


def write_lines(request, lines):
    request.wfile.write("".join(json.dumps(line) + "\n" for line in lines).encode())


def check_silent_stream_is_kept(fail, before=(), after=(CHANGE,), options=()):
    """FAIL answers each later request for a stream. BEFORE and AFTER are the lines around the silence."""
    refused, streams = threading.Event(), []

    def answer(request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        streams.append(request)
        if len(streams) > 1:
            fail(request)
            refused.set()
            return
        begin_silence(request)
        write_lines(request, before)
        refused.wait(PATIENCE_S)
        write_lines(request, after)
        request.rfile.read()

    with Mock(answer) as server, \
         Background([watch_rig.COPSE, "--no-sync", *IMPATIENT, "--endpoints", server.url, "watch", "--forever", *options, "/k"]) as client:
        client.says("one\n")
        return client.text()


def test_silent_stream_is_kept_while_no_other_opens():
    check_silent_stream_is_kept(lambda request: request.reply(502))


def test_silent_stream_is_kept_if_the_new_one_has_no_first_line():
    for body in "", "no JSON\n":
        check_silent_stream_is_kept(lambda request, body=body: request.reply(200, body, ("Content-Type", "application/x-ndjson")))


def test_silent_stream_goes_on_in_the_middle_of_a_state():
    first, last = ({"action": "get", "node": {"key": "/k/%d" % index, "value": value, "modifiedIndex": index, "createdIndex": index}}
                   for index, value in ((5, "early"), (6, "one")))
    before, after = [{"action": "sync", "index": 1}, {"action": "reset", "index": 0}, first], [last, {"action": "sync", "index": 6}]
    assert "early\n" in check_silent_stream_is_kept(lambda request: request.reply(502), before, after, ["--recursive"])


def test_short_silence_is_borne_without_a_pulse_or_a_timeout():
    def answer(request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        streams.append(request)
        request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1), *pulse)
        time.sleep(1.5)  # with both, the client bears 0.6 s
        write_lines(request, [CHANGE])
        request.rfile.read()

    for pulse, options in ([], IMPATIENT), ([("X-Copse-Pulse", 0)], ("--timeout", "0")):
        streams = []
        with Mock(answer) as server, \
             Background([watch_rig.COPSE, "--no-sync", *options, "--endpoints", server.url, "watch", "--forever", "/k"]) as client:
            client.says("one\n")
            assert len(streams) == 1


def test_silent_stream_is_left_if_the_new_one_begins_with_a_gap():
    """A client that waited for the silent stream would get its late change."""
    streams, has_left = [], threading.Event()

    def answer(request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        streams.append(request)
        if len(streams) == 1:
            begin_silence(request)
            if not select.select([request.connection], [], [], 20)[0]:  # etcdctl waits for 25 s
                write_lines(request, [CHANGE])
            request.rfile.read()
            has_left.set()
            return
        send_line(request, {"action": "reset", "index": 0})
        request.wfile.write(b'{"action":"sync","index":1}\n')
        request.rfile.read()

    with Mock(answer) as server, \
         Background([watch_rig.COPSE, "--no-sync", *IMPATIENT, "--endpoints", server.url, "watch", "--forever", "/k"]) as client:
        wait_for(lambda: has_left.is_set() or "one" in client.text(), "the end of the silent stream")
        assert "one" not in client.text()


def test_next_endpoint_is_checked_over_tls():
    needs("openssl")
    checked = threading.Event()

    def answer(request):
        if request.path == "/version":
            checked.set()
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
        elif checked.is_set():
            send_change(request)
        else:
            begin_silence(request)
            request.rfile.read()

    with tempfile.TemporaryDirectory() as certs:
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", certs], env=environment(DEV_CERTS="server=s"), capture_output=True,
                       check=True)
        with Mock(answer, tls=(certs + "/server.pem", certs + "/server-key.pem")) as server, \
             Background([watch_rig.COPSE, "--no-sync", "--ca-file", certs + "/ca.pem", "--endpoints", server.url, "watch", "--forever",
                         "/k"]) as client:
            client.says("one\n")


def test_next_endpoint_with_another_scheme_is_not_called():
    """A member can advertise any URL, and libcurl knows many schemes. As that endpoint does not answer, the stream stays."""
    streams = []

    def answer(request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        streams.append(request)
        begin_silence(request)
        time.sleep(1.5)  # the client bears 0.6 s
        write_lines(request, [CHANGE])
        request.rfile.read()

    with Mock(answer) as server, Mock(answer) as other, \
         Background([watch_rig.COPSE, "--no-sync", *IMPATIENT, "--endpoints", server.url + "," + other.url.replace("http", "ftp"),
                     "watch", "--forever", "/k"]) as client:
        client.says("one\n")
        assert other.accepted == 0 and len(streams) == 1


def test_frozen_from_the_start():
    """Endpoints are tried in random order: with three frozen ones the first is seldom the good one."""
    with watch_rig.Bench() as b:
        frozen = [b.link() for _ in range(3)]
        for link in frozen:
            link.freeze()
        urls = [link.url for link in frozen] + [b.server.url]
        index = str(b.api.index())
        b.set("/k", "one")
        for words in ("watch", "--after-index", index, "/k"), ("export",):
            got = ask("--endpoints", ",".join(urls), *words)
            if got[0] != 0 or b"one" not in got[1]:
                raise Failure("%s: %r" % (words, got))
        for words in ("watch", "--forever", "--after-index", index, "/k"), ("exec-watch", "--after-index", index, "/k", "--", *SCRIPT):
            client = b.client(urls, *IMPATIENT, *words)
            client.await_lines(1, 0)
            if client.text["out"] != b"one\n":
                raise Failure("%s: %r" % (words, client.text))


def test_frozen_while_it_waits():
    with watch_rig.Bench() as b:
        links = [b.link(), b.link()]
        client = b.client([link.url for link in links], *IMPATIENT, "watch", "/k")
        links[0].await_watches(1, links[1])
        next(link for link in links if link.watches).freeze()
        b.set("/k", "one")
        got = client.finish()
        if got != (0, b"one\n", b""):
            raise Failure("seen: %r" % (got,))


def test_silent_but_alive():
    """Such as a proxy that keeps a head back until there is a body."""
    checked = threading.Event()

    def answer(request):
        """A wait gets its head only after the question for the version."""
        if request.path == "/version":
            checked.set()
        checked.wait(PATIENCE_S)
        node = {"key": "/k", "value": "one", "modifiedIndex": 2, "createdIndex": 2}
        request.reply(200, json.dumps({"action": "set", "node": node}), ("X-Etcd-Index", 1))
    with Mock(answer) as server:
        got = ask("--endpoints", server.url, "watch", "/k")
    if got != (0, b"one\n", b"") or not checked.is_set():
        raise Failure("seen: %r" % (got,))


def test_no_other_member():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = "http://127.0.0.1:%d" % silent.getsockname()[1]
        for words, text in (("watch", "/k"), b""), (("watch", "--forever", "/k"), b""), (("exec-watch", "/k", "--", "true"), b""), \
                (("export",), b""), (("import",), b'{"key":"/k","value":"one"}\n'):
            got = ask("--endpoints", url, *words, text=text)
            if got[:2] != (4, b"") or b"endpoint %s no longer answers" % url.encode() not in got[2]:
                raise Failure("%s: %r" % (words, got))


if __name__ == "__main__":
    sys.exit(watch_rig.main())
