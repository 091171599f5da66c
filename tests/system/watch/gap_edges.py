#!/usr/bin/env python3
# suites: slow
"""The exact index at which a watch continues, and at which its events are lost. One too high misses a change in silence, and one
too low repeats a change, or reports a loss that is none."""
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
from urllib.parse import parse_qsl, urlsplit

from lib.harness import run, wait_for
from lib.member import PATIENT, Member, environment
from lib.mock import Mock

RESET = {"action": "reset", "index": 0}
GAP = 100_000_000  # by which a restore raises the index, at least
JUMP = 100_000  # a restored server that has gone further counts as restored again


def same(got, want):
    assert got == want, "expected %r, got %r" % (want, got)


def test_the_oldest_event_of_a_server():
    """In the newest block of the event history, which the engine reads, and in a full block, which a worker reads."""
    for kept in 5, 300:
        with Member("--history-events", str(kept)) as m:
            same(m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/%d" % i} for i in range(kept + 5)]}).status, 200)
            last = m.index()
            oldest = last - kept + 1
            same(m.read("/v2/keys/?wait=true&recursive=true&waitIndex=%d" % oldest)["node"]["modifiedIndex"], oldest)
            error = m.ask("GET", "/v2/keys/?wait=true&recursive=true&waitIndex=%d" % (oldest - 1)).json
            same((error["cause"], error["index"]), ("the requested history has been cleared [%d/%d]" % (oldest, oldest - 1), last))
            state = ["reset"] + ["get"] * (kept + 5)
            for since, actions in (oldest - 2, state), (oldest - 1, ["set"] * kept), (last, []), (last + 1, state):
                lines = m.ask("GET", "/v2/watch?tree=/&timeout=0&since=%d" % since).text.splitlines()
                same([json.loads(line)["action"] for line in lines], actions + ["sync"])


def event(index, action="set"):
    return {"action": action, "node": {"key": "/k", "value": str(index), "modifiedIndex": index, "createdIndex": index}}


def sync(index):
    return {"action": "sync", "index": index}


def cleared(index):
    return {"errorCode": 401, "message": "cleared", "index": index}


class Script(Mock):
    """Answers each watch with the next of REPLIES, a server's index and lines, and keeps the later ones open. Other requests go to
    MEMBER, or find a key at index 10. A CLASSIC server has no /v2/watch."""

    def __init__(self, *replies, classic=False, member=None):
        self.replies, self.classic, self.member = list(replies), classic, member
        self.wanted = []  # of each watch, the first index that it wants; 0: from now on
        super().__init__()

    def answer(self, request):
        query = dict(parse_qsl(urlsplit(request.path).query))
        if self.classic and "since" in query:
            request.reply(404)
        elif query.get("wait") == "true":
            self.watch(request, int(query.get("waitIndex", 0)))
        elif "since" in query:
            self.watch(request, 0 if query["since"] == "now" else int(query["since"]) + 1)
        elif self.member:
            response = self.member.ask(request.command, request.path, request.body, dict(request.headers))
            headers = [(k, v) for k, v in response.headers.items() if k.startswith(("X-Etcd-Index", "Content-Type", "ETag"))]
            request.reply(response.status, response.text, *headers)
        else:
            request.reply(200, json.dumps(event(7, "get")), ("X-Etcd-Index", 10), ("X-Etcd-Cluster-Id", "c"))

    def watch(self, request, wanted):
        self.wanted.append(wanted)
        if not self.replies:
            request.rfile.read()  # until the client leaves
            return
        index, *lines = self.replies.pop(0)
        status = 400 if lines and "errorCode" in lines[0] else 200
        kind = "application/x-ndjson" if request.path.startswith("/v2/watch") else "application/json"
        request.reply(status, None, ("Content-Type", kind), ("X-Etcd-Index", index), ("X-Etcd-Cluster-Id", "c"))
        request.wfile.write("".join(json.dumps(line) + "\n" for line in lines).encode())


def follow(server, *words, name="copse"):
    """Runs a client until it waits after the last reply. Returns the indexes that it wanted, its output in words, and its errors."""
    watches = len(server.replies) + 1
    with server, subprocess.Popen([name, *PATIENT, "--no-sync", "--endpoints", server.url, *words], executable=os.environ["COPSE"],
                                  env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as client:
        with contextlib.ExitStack() as stack:
            stack.callback(client.kill)
            wait_for(lambda: len(server.wanted) >= watches or client.poll() is not None, "the client does not watch")
        out, errors = client.communicate()
    return server.wanted[:watches], out.split(), errors


def test_a_stream_shows_the_keys_that_changed_in_the_gap():
    server = Script((9, RESET, sync(9)), (9, event(9)), (10, sync(10)), (30, RESET, event(10, "get"), event(11, "get"), sync(30)))
    wanted, out, errors = follow(server, "watch", "--forever", "--after-index", "5", "/k")
    same((wanted, out), ([1, 6, 10, 11, 31], ["9", "11"]))
    assert "after index 10 are no longer known" in errors, errors


def test_events_between_a_state_and_its_sync():
    server = Script((10, RESET, event(9, "get"), event(10), sync(10)), (30, RESET, event(20, "get"), event(29)),
                    (30, RESET, event(20, "get"), event(30), sync(30)))
    same(follow(server, "watch", "--forever", "/k")[:2], ([1, 11, 11, 31], ["30"]))


def test_a_key_of_a_state_has_no_previous_value():
    """The watch may never have shown the value that a change before the sync has replaced. A later change keeps its own."""
    def replacing(index):
        return {**event(index), "prevNode": event(index - 1)["node"]}

    server = Script((10, sync(10)), (30, RESET, event(29, "get"), replacing(30), sync(30), replacing(31)))
    shown = [json.loads(line) for line in follow(server, "-o", "json", "watch", "--forever", "/k", name="etcdctl")[1]]
    same([(line["node"]["value"], line["prevNode"] is not None) for line in shown], [("30", False), ("31", True)])


def test_a_restored_server_is_told_from_one_that_went_on():
    """Each case has the index before the gap, the index after it, and whether unchanged keys are shown. The last four are of a server
    that was restored before."""
    for seen, index, is_shown in ((10, 9, True), (10, 10, False), (10, GAP - 1, False), (10, GAP, True), (GAP + 10, GAP + 9, True),
                                  (GAP, GAP + 10, False), (GAP, GAP + JUMP, False), (GAP, GAP + JUMP + 1, True)):
        server = Script((seen, sync(seen)), (index, RESET, event(7, "get"), sync(index)))
        same(follow(server, "watch", "--forever", "/k", name="etcdctl")[:2], ([0, seen + 1, index + 1], ["7"] if is_shown else []))


def test_only_a_wiped_server_has_deleted_nothing():
    for index, shown in (9, []), (10, ["PrevNode.Value:"]), (GAP, ["PrevNode.Value:"]):
        server = Script((10, RESET, event(7, "get"), sync(10)), (index, RESET, sync(index)))
        same(follow(server, "watch", "--forever", "/k")[:2], ([1, 11, index + 1], shown))


def test_classic_watches_around_a_gap_of_one_index():
    server = Script((9, event(10)), (11, cleared(11)), (12,), (11,), classic=True)
    wanted, out, errors = follow(server, "watch", "--forever", "/k", name="etcdctl")
    same((wanted, out), ([0, 11, 12, 13, 13], ["10"]))
    assert "from index 11 to 11 are no longer known" in errors, errors


def test_classic_watches_that_are_ahead_of_a_restored_server():
    for name, words in ("etcdctl", ["--forever"]), ("copse", []):
        server = Script((90,), (20, cleared(20)), classic=True)
        wanted, _, errors = follow(server, "watch", *words, "/k", name=name)
        assert wanted == [0, 91, 21] and "has gone back to index 20" in errors, errors


class LostWait(Script):
    """Ends the first watch without an event, and tells the second that events are lost. CHANGE runs between the two, after the
    client has read its key. The read with the number REFUSED fails."""

    def __init__(self, member, change, refused=None):
        self.change, self.has_read, self.refused, self.reads = change, threading.Event(), refused, 0
        super().__init__((10,), (30, cleared(30)), member=member)

    def answer(self, request):
        del request.headers["X-Copse-Cluster-Id"]  # the scripted one is not the member's
        is_read = "limit=1" in request.path
        request.protocol_version = "HTTP/1.1" if is_read else "HTTP/1.0"
        self.reads += is_read
        if is_read and self.reads == self.refused:
            request.reply(403)
        else:
            super().answer(request)
        if is_read and not self.has_read.is_set():
            request.rfile.read()  # the client closes this connection when it has noted the key
            self.has_read.set()

    def watch(self, request, wanted):
        if not self.wanted:
            wait_for(self.has_read.is_set, "the client does not read its key")
            self.change()
        super().watch(request, wanted)


def test_a_single_watch_compares_its_key_after_a_gap():
    cases = [  # the options and the key, the request in the gap, and the output, or None if the watch goes on
        ("/d/k", "PUT /d/k value=new", "new"),
        ("/d/k", "PUT /d/k value=old&prevExist=true", "old"),
        ("/d/k", "DELETE /d/k", "PrevNode.Value:"),
        ("/d/k", "PUT /d/other value=new", None),
        ("/d/k", "PUT /d/k refresh=true&ttl=900", None),
        ("/d/none", "PUT /d/none value=new", "new"),
        ("/d/none", "PUT /d/none/k value=new", ""),
        ("/d/beat", "PUT /d/beat value=new&ttl=900", "new"),
        ("/d/beat", "PUT /d/beat refresh=true&ttl=900", None),
        ("/d/beat", "PUT /d/beat refresh=true&ttl=900&prevExist=true", None),
        ("-r /d", "PUT /d/k value=new", "[reset] /d"),
        ("-r /d", "DELETE /d?recursive=true", "[reset] /d"),
        ("-r /d", "PUT /d/beat refresh=true&ttl=900", None),
        ("-r /d", "PUT /other value=new", None),
        ("/d", "DELETE /d?recursive=true", "PrevNode.Value:"),
        ("/d", "PUT /other value=new", None),
        ("--directories /d", "DELETE /d?recursive=true", "PrevNode.Value:"),
        ("--directories /d", "PUT /d/k value=new", None),
        ("--directories /d/none", "PUT /d/none dir=true", None),
        ("--directories /d/brief", "PUT /d/brief dir=true&prevExist=true&ttl=", None),
    ]
    with Member() as m:
        def send(request):
            method, path, *body = request.split()
            return m.ask(method, "/v2/keys" + path, *body).status

        for words, request, shown in cases:
            for step in "DELETE /d?recursive=true", "PUT /d/k value=old", "PUT /d/beat value=old&ttl=900", "PUT /d/brief dir=true&ttl=900":
                send(step)
            server = LostWait(m, lambda request=request: send(request))
            wanted, out, errors = follow(server, "watch", *words.split())
            expected = ([0, 11, 31], [], True) if shown is None else ([0, 11], shown.split(), False)
            assert (wanted, out, "no longer known" in errors) == expected, (words, request, errors)


def test_a_single_watch_that_cannot_compare_invents_no_change():
    with Member() as m:
        m.put("/d/k")
        for refused in 1, 2:
            assert follow(LostWait(m, lambda: None, refused), "watch", "/d/k")[:2] == ([0, 11, 31], [])
        wanted, out, errors = follow(Script((10,), (30, cleared(30)), member=m), "watch", "/d", name="etcdctl")
        assert (wanted, out) == ([0, 11, 31], []), errors


def test_a_single_watch_compares_only_after_a_gap():
    """After a cut, the event history has the first change, whereas the key shows the last."""
    with Member() as m:
        m.put("/k", "old")
        server = LostWait(m, lambda: m.put("/k", "last"))
        server.replies = [(10,), (30, {"errorCode": 300, "message": "Raft Internal Error", "index": 30})]
        assert "last" not in follow(server, "watch", "/k")[1]


def test_each_gap_is_a_reset_for_exec_watch():
    """A first state that is cut has shown nothing."""
    words = "exec-watch", "--directories", "/k", "--", "printenv", "ETCD_WATCH_ACTION"
    server = Script((9, event(10)), (11, cleared(11)), classic=True)
    same(sorted(follow(server, *words, name="etcdctl")[1]), ["reset", "set"])
    with tempfile.TemporaryDirectory() as scratch:
        server = Script((10, RESET, event(7, "get")), (30, RESET, sync(30)))
        _, out, errors = follow(server, words[0], "--index-file", scratch + "/index", *words[1:])
        same((out, errors.count("no longer known")), ([], 0))


def test_an_index_file_with_a_classic_server():
    for noted, wanted, shown in (9, [10, 13, 15], ["12"]), (10, [11, 13, 15], ["12"]), (11, [11, 13, 15], ["7", "12"]):
        with tempfile.TemporaryDirectory() as scratch:
            path = pathlib.Path(scratch, "index")
            path.write_text("%d c\n" % noted, encoding="ascii")
            server = Script((10, event(12)), (14,), classic=True)
            asked, out, errors = follow(server, "exec-watch", "--index-file", path, "/k", "--", "printenv", "ETCD_WATCH_VALUE")
            same((asked, out, "no longer known" in errors), (wanted, shown, noted > 10))
            same(path.read_text(encoding="ascii"), "14 c\n")


def test_commands_wait_from_the_index_of_their_read():
    with Member() as m:
        m.put("/app/a")
        m.put("/status/web1", "{}")
        same(m.ask("POST", "/v2/leases/held", "ttl=9999").status, 201)
        index = m.index()
        same(follow(Script(member=m), "pull", "--watch", "/app", m.dir + "/app")[0], [index + 1])
        same(follow(Script(member=m), "rollout", "--wait", "1h")[0], [index + 1])
        same(follow(Script((index, event(50, "update")), member=m), "lock", "/held", "--", "true")[0], [index + 1, 51])


if __name__ == "__main__":
    sys.exit(run(jobs=2))
