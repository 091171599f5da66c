#!/usr/bin/env python3
# suites: address
"""Watches that lose their connection: no change is missed, or it is said that some were. Also what becomes of the
programs that exec-watch runs, of who asks a server that hangs for its health, and of output that nobody takes. Standard library only; client and server are $COPSE, or src/copse."""
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
from urllib.parse import parse_qs, urlsplit

from lib.harness import PATIENCE_S, wait_for
from lib.mock import Mock
from system.ctl.helpers.client_rig import PATIENT, Failure, Running
from system.ctl.helpers.watch_rig import COPSE, Bench, main, stops

WAITING = b"Waiting for the cluster to come back:"
LOST = b"are no longer known"


def await_text(client, name, text):
    with client.grown:
        client.grown.wait_for(lambda: text in client.text[name] or client.process.poll() is not None, PATIENCE_S)


def expect(client, out, err=b"", status=0, sig=signal.SIGINT):
    """Waits for OUT, signals, compares everything."""
    client.await_lines(out.count(b"\n"), 0)
    client.process.send_signal(sig)
    got = client.finish()
    if got[0] != status or got[1] != out or (err not in got[2] if err else got[2] != b""):
        raise Failure("seen: %r\nwanted: %r" % (got, (status, out, err)))


def test_cut_between_changes():
    with Bench() as b:
        link = b.link()
        client = b.client([link.url], "watch", "--forever", "/k")
        link.await_watches(1)
        b.set("/k", "one")
        client.await_lines(1, 0)
        link.cut()
        b.set("/other", "x")
        b.set("/k", "two", "three")
        await_text(client, "err", WAITING)
        link.heal()
        link.await_watches(2)
        b.set("/k", "four")
        expect(client, b"one\ntwo\nthree\nfour\n", WAITING)


def test_cut_before_the_first_change():
    with Bench() as b:
        link = b.link()
        b.set("/d/k", "before")
        client = b.client([link.url], "watch", "--forever", "--recursive", "/d")
        link.await_watches(1)
        link.cut()
        b.set("/d/k", "one", "two")
        await_text(client, "err", WAITING)
        link.heal()
        expect(client, b"[set] /d/k\none\n[set] /d/k\ntwo\n", WAITING)


def test_other_endpoint():
    with Bench() as b:
        links = [b.link(), b.link()]
        client = b.client([link.url for link in links], "watch", "--forever", "/k")
        links[0].await_watches(1, links[1])
        used = links[0] if links[0].watches > 0 else links[1]
        used.is_cut = True  # new connections end at once
        b.set("/other", "x")
        used.cut()
        b.set("/k", "one", "two")
        expect(client, b"one\ntwo\n")


def test_other_endpoint_once():
    """A watch for one change resumes as well, where there is another endpoint."""
    with Bench() as b:
        links = [b.link(), b.link()]
        client = b.client([link.url for link in links], "watch", "/k")
        links[0].await_watches(1, links[1])
        used = links[0] if links[0].watches > 0 else links[1]
        used.cut()
        b.set("/k", "one")
        got = client.finish()
        if got != (0, b"one\n", b""):
            raise Failure("seen: %r" % (got,))


def test_only_endpoint_once():
    """A watch for one change ends with 4 where there is none, as the reference does."""
    with Bench() as b:
        link = b.link()
        client = b.client([link.url], "watch", "/k")
        link.await_watches(1)
        link.cut()
        got = client.finish()
        if got[:2] != (4, b"") or not got[2].startswith(b"Error:  the cluster is unavailable"):
            raise Failure("seen: %r" % (got,))


def test_history_does_not_reach():
    with Bench("--history-events", "10") as b:
        link = b.link()
        client = b.client([link.url], "watch", "--forever", "/k")
        link.await_watches(1)
        b.set("/k", "one")
        client.await_lines(1, 0)
        link.cut()
        b.set("/k", "missed", "state")
        b.set("/other", *map(str, range(20)))
        await_text(client, "err", WAITING)
        link.heal()
        client.await_lines(2, 0)
        b.set("/k", "two")
        expect(client, b"one\nstate\ntwo\n", LOST)


class Scripted(Mock):
    """Gives each stream the next of SCRIPT: the server's index, and lines. Then it is cut off, but not the last one."""

    def __init__(self, script):
        self.script, self.since = script, []
        super().__init__()

    def answer(self, request):
        if not request.path.startswith("/v2/watch"):  # the client asks whether the key is a directory
            request.reply(404)
            return
        self.since.append(parse_qs(urlsplit(request.path).query)["since"][0])
        index, lines = self.script.pop(0)
        request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Cluster-Id", "c"), ("X-Etcd-Index", index))
        request.wfile.write("".join(json.dumps(line) + "\n" for line in lines).encode())
        if not self.script:
            request.rfile.read()  # until the client leaves


def test_cut_in_the_state():
    """Only a whole state is shown. The next stream begins at the same index, as the server may have the changes by then, but not at
    one that was lost. Then older keys are shown as well, also when a restored server has raised its index."""
    gap = 100000000

    def state(index):
        node = {"key": "/k", "value": str(index), "modifiedIndex": index, "createdIndex": index}
        return [{"action": "reset", "index": 0}, {"action": "get", "node": node}]

    def sync(index):
        return [{"action": "sync", "index": index}]

    for script, since, out in (
            ([(10, state(9) + sync(10)), (30, state(20)), (30, state(20) + sync(30)), (30, sync(31))], ["0", "10", "10", "30"], b"20\n"),
            ([(99, state(9) + sync(99)), (50, state(7)), (50, state(7) + sync(50)), (50, sync(51))], ["0", "99", "0", "50"], b"7\n"),
            ([(99, state(9) + sync(99)), (gap + 90, state(7) + sync(gap + 90)), (gap + 90, sync(gap + 90))], ["0", "99", str(gap + 90)], b"7\n")):
        with Scripted(script) as server, tempfile.TemporaryDirectory() as scratch:
            client = Running([COPSE, "--no-sync", "--endpoints", server.url, "watch", "--forever", "/k"], {}, scratch, None)
            wait_for(lambda: not server.script, "the last stream")
            client.process.send_signal(signal.SIGINT)
            got = client.finish()
        if server.since != since or got[1] != out or got[2].count(LOST) != 1:
            raise Failure("asked for %r, seen: %r" % (server.since, got))


def test_server_restarted():
    with Bench() as b:
        client = b.client([b.server.url], "watch", "--forever", "/k", "--after-index", str(b.api.index()))
        b.set("/k", "one")
        client.await_lines(1, 0)
        b.server.kill()
        await_text(client, "err", WAITING)
        b.server.start()
        b.set("/k", "two")
        expect(client, b"one\ntwo\n", WAITING)


def test_exec_watch_resumes():
    with Bench() as b:
        link = b.link()
        client = b.client([link.url], "exec-watch", "sh", "-c", "echo $ETCD_WATCH_ACTION $ETCD_WATCH_VALUE", "/k")
        link.await_watches(1)
        link.cut()
        b.set("/k", "one")
        await_text(client, "err", WAITING)
        link.heal()
        client.await_lines(1, 0)
        link.await_watches(2)
        b.set("/k", "two")
        expect(client, b"set one\nset two\n", WAITING)


def test_index_file_is_written_only_for_a_new_index():
    """An idle stream repeats its index every four seconds. The program shows whether the file has been replaced."""
    change = {"action": "set", "node": {"key": "/k", "value": "v", "modifiedIndex": 12, "createdIndex": 12}}

    def answer(request):
        if not request.path.startswith("/v2/watch"):
            request.reply(404)
            return
        request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Cluster-Id", "c"), ("X-Etcd-Index", 10))
        request.wfile.write(b'{"action":"sync","index":10}\n')
        wait_for(file.exists, "the index file")
        file.write_text("untouched\n", encoding="ascii")
        request.wfile.write(b'{"action":"sync","index":%d}\n%s\n' % (index, json.dumps(change).encode()))
        request.rfile.read()  # until the client leaves

    for index, shown in (10, b"untouched\n"), (11, b"11 c\n"):
        with Mock(answer) as server, tempfile.TemporaryDirectory() as scratch:
            file = pathlib.Path(scratch, "index")
            client = Running([COPSE, "--no-sync", *PATIENT, "--endpoints", server.url, "exec-watch", "--index-file", str(file), "/k", "--",
                              "cat", str(file)], {"PATH": os.environ["PATH"]}, scratch, None)
            wait_for(lambda file=file: file.exists() and file.read_text(encoding="ascii") == "12 c\n", "the change")
            expect(client, shown)


def test_index_file():
    """Each change is handled at least once, in order: where a run has failed the next one begins."""
    with Bench() as b, tempfile.TemporaryDirectory(prefix="copse-ctl-index-") as scratch:
        path = os.path.join(scratch, "index")
        words = ["exec-watch", "--recursive", "/d", "--index-file", path, "--", "sh", "-c",
                 "echo $ETCD_WATCH_ACTION $ETCD_WATCH_VALUE; [ $ETCD_WATCH_VALUE != $0 ]"]
        b.set("/d/a", "one")
        b.set("/d/b", "two")
        got = b.client([b.server.url], *words, "two").finish()
        if got[:2] != (1, b"get one\nget two\n") or not stops(got[2], b"get", b"/d/b") or not pathlib.Path(path).read_text(encoding="ascii").startswith("0 "):
            raise Failure("the state: %r" % (got,))
        client = b.client([b.server.url], *words, "never")  # the rest of the state comes
        client.await_lines(1, 0)
        b.set("/d/a", "three", "four", "five")
        client.await_lines(4, 0)
        client.process.kill()
        client.finish()
        b.set("/d/a", "six")
        got = b.client([b.server.url], *words, "six").finish()
        # Five may not have been noted.
        if got[:2] not in [(1, b"set six\n"), (1, b"set five\nset six\n")] or not stops(got[2], b"set", b"/d/a"):
            raise Failure("after SIGKILL: %r" % (got,))


def test_index_file_of_another():
    with Bench() as b, tempfile.TemporaryDirectory(prefix="copse-ctl-index-") as scratch:
        path = os.path.join(scratch, "index")
        b.set("/k", "one")
        words = "exec-watch", "--index-file", path, "/k", "--", "sh", "-c", "echo $ETCD_WATCH_ACTION; exit 9"
        for text, wanted in (("9999 0123456789abcdef\n", (9, b"set\n", b"")), ("9999 \n", (1, b"", b"is not an index file of exec-watch")),
                             ("99", (1, b"", b"is not an index file of exec-watch")), ("9" * 99, (1, b"", b"is not an index file of exec-watch"))):
            with open(path, "w", encoding="ascii") as f:
                f.write(text)
            got = b.client([b.server.url], *words).finish()
            if got[:2] != wanted[:2] or wanted[2] not in got[2]:
                raise Failure("%r: %r" % (text, got))


def children_of(pid):
    """State of each."""
    found = {}
    for task in os.listdir("/proc/%d/task" % pid):
        with open("/proc/%d/task/%s/children" % (pid, task), encoding="ascii") as f:
            for child in f.read().split():
                try:
                    with open("/proc/%s/stat" % child, encoding="latin-1") as stat:
                        found[child] = stat.read().rpartition(")")[2].split()[0]
                except OSError:
                    pass
    return found


def test_programs_are_reaped():
    with Bench() as b:
        link = b.link()
        client = b.client([link.url], "exec-watch", "sh", "-c", "echo $ETCD_WATCH_VALUE", "/k")
        link.await_watches(1)
        for n in range(1, 11):
            b.set("/k", str(n))
            client.await_lines(n, 0)
        end = time.monotonic() + PATIENCE_S
        while children_of(client.process.pid):
            if time.monotonic() > end:
                raise Failure("left: %r" % children_of(client.process.pid))
            time.sleep(0.01)
        expect(client, b"".join(b"%d\n" % n for n in range(1, 11)))


def signal_is_passed_on(sig, status):
    with Bench() as b:
        link = b.link()
        name = sig.name[3:]
        program = "trap 'echo got %s; exit' %s; echo ready; while :; do sleep 0.05; done 2>&-" % (name, name)
        client = b.client([link.url], "exec-watch", "sh", "-c", program, "/k")
        link.await_watches(1)
        b.set("/k", "one", "two")
        client.await_lines(1, 0)
        client.process.send_signal(sig)
        got = client.finish()  # to the end of its output, which the programs share
        if got[0] != status or got[1] != b"ready\ngot %s\n" % name.encode() or got[2] != b"":
            raise Failure("seen: %r" % (got,))


def test_sigterm_is_passed_on():
    signal_is_passed_on(signal.SIGTERM, -signal.SIGTERM)


def test_sighup_is_passed_on():
    signal_is_passed_on(signal.SIGHUP, -signal.SIGHUP)


def test_sigint_is_passed_on():
    signal_is_passed_on(signal.SIGINT, 0)


def test_member_that_hangs():
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        url = "http://127.0.0.1:%d" % silent.getsockname()[1]
        with Bench("--advertise-client-urls", url) as b:
            client = b.client([b.server.url], "--timeout", "3s", "cluster-health")  # enough for the one that answers
            got = client.finish()
            name = b"member " + b.server.own_id().encode()
    wanted = b"failed to check the health of %s on U: Get \"U/health\": client: endpoint U exceeded header timeout\n" % name
    wanted += b"%s is unreachable: [U] are all unreachable\ncluster is unavailable\n" % name
    if got != (5, wanted.replace(b"U", url.encode()), b""):
        raise Failure("seen: %r" % (got,))


def test_output_that_is_lost():
    with Bench() as b, open("/dev/full", "wb") as full:
        b.set("/k", "one")
        for words in ("get", "/k"), ("ls", "/"), ("watch", "--forever", "--after-index", "1", "/k"), ("cluster-health", "--forever"):
            got = subprocess.run([COPSE, *PATIENT, "--endpoints", b.server.url] + list(words), stdout=full, stderr=subprocess.PIPE,
                                 timeout=PATIENCE_S, check=False)
            if (got.returncode, got.stderr) != (1, b"copse: the output could not be written\n"):
                raise Failure("%s: %r" % (words[0], got))


def test_reader_has_gone():
    """As in `copse watch --forever /k | head -1`: a watch ends without waiting for a change that nobody will read."""
    with Bench() as b:
        for words in ("--forever", "/k"), ("/k",):
            link = b.link()
            client = subprocess.Popen([COPSE, "--no-sync", "--endpoints", link.url, "watch", *words], stdout=subprocess.PIPE)
            link.await_watches(1)
            client.stdout.close()
            try:
                status = client.wait(PATIENCE_S)
            finally:
                client.kill()
            if status != -signal.SIGPIPE:
                raise Failure("%r: status %d" % (words, status))


if __name__ == "__main__":
    sys.exit(main())
