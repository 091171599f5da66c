#!/usr/bin/env python3
# suites: address
"""No change is sent twice: not when a kept connection is closed without an answer, nor when the answer leaves open what was done;
and the client says so. Standard library only; the client is $COPSE, or src/copse."""
import http.server
import json
import os
import sys
import threading

from lib import harness
from system.ctl.replay import DEAD, PATIENCE_S, PATIENT, forks

COPSE = os.path.abspath(os.environ.get("COPSE", "src/copse"))
ID = "8e9e05c52164694d"
UNCERTAIN = "the change may have been made: look before you repeat it"
CHANGES = [
    "set /k v", "mk /k v", "mk --in-order /k v", "update /k v", "mkdir /k", "setdir /k", "updatedir /k", "rm /k", "rmdir /k",
    "member add m http://127.0.0.1:1", "member update %s http://127.0.0.1:1" % ID, "member remove %s" % ID,
    "user add u:p", "user passwd u", "user remove u", "user grant u --roles r", "user revoke u --roles r",
    "role add new", "role remove r", "role grant r --path /k --read", "role revoke r --path /k --read",
    "auth enable", "auth disable",
]
OWN_503 = [
    (503, '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: server stopped","index":0}'),
    (503, '{"errorCode":110,"message":"The request requires user authentication","cause":"too many passwords wait","index":0}'),
    (503, '{"message":"too many passwords wait to be proven, try again in a second"}'),
    (503, '{"message":"During election"}', ("X-Etcd-Cluster-Id", "c1")),
    (503, '{"message":"httpproxy: the proxy stops"}'),
    (503, '{"message":"zero endpoints currently available"}'),
    (503, "too many connections\n"),
]
FOREIGN_503 = [
    (503, ""),
    (503, "<p>Back soon</p>"),
    (503, "<p>Back soon</p>", ("Retry-After", "0")),
    (503, "<p>Back soon</p>", ("X-Etcd-Cluster-Id", "c1")),
    (503, "upstream connect error or disconnect/reset before headers"),
    (503, '{"message":"Service Unavailable"}'),
    (503, '{"errorCode":503,"message":"Service Unavailable"}'),
]


class Mock(http.server.ThreadingHTTPServer):
    """Keeps its connections, and knows a member, itself. A change is counted, and gets the answer (status, body, headers) that all mocks
    of a test share, or none: the connection is closed. FIRST is another answer for the first change."""
    daemon_threads = True
    request_queue_size = 256

    def __init__(self, answer=None, seen=None, first=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = "http://127.0.0.1:%d" % self.server_port
        self.answer = answer
        self.early_answers = iter([first] if first else [])
        self.seen = [] if seen is None else seen
        self.gets = []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass

    def send(self, status, body, *headers):
        self.send_response(status)
        for header in headers:
            self.send_header(*header)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self):
        self.server.gets.append(self.path)
        if self.path == "/v2/txn":
            self.send(405, "")
        elif "/v2/keys/new" in self.path:
            self.send(404, '{"errorCode":100,"message":"Key not found","cause":"/new","index":1}')
        elif "/v2/keys/" in self.path:
            self.send(200, '{"action":"get","node":{"key":"/k","value":"v","modifiedIndex":1,"createdIndex":1}}')
        elif self.path == "/v2/members":
            member = {"id": ID, "name": "m0", "peerURLs": [], "clientURLs": [self.server.url]}
            self.send(200, json.dumps({"members": [member]}))
        else:
            self.send(404 if self.path.endswith("/new") else 200, '{"message":"x"}')

    def change(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append("%s %s" % (self.command, self.path))
        if self.server.answer is None:
            self.close_connection = True
        else:
            self.send(*next(self.server.early_answers, self.server.answer))

    do_PUT = do_POST = do_PATCH = do_DELETE = change


def run(words, *options, text="pw\n"):
    return forks.run([COPSE] + PATIENT + list(options) + words.split(), input=text, timeout=PATIENCE_S)


def check(what, got, seen, count, text):
    assert got.returncode != 0 and text in got.stderr and len(seen) == count, "%s: status %d, %r, sent: %s" % (what, got.returncode, got.stderr, seen)


def test_kept_connection_closed():
    """The members are asked for first, on the connection that the change could take as well."""
    for words in CHANGES:
        with Mock() as server:
            check(words, run(words, "--endpoints", server.url), server.seen, 1, UNCERTAIN)


def test_other_endpoint():
    with Mock() as one, Mock(seen=one.seen) as two:
        for n, words in enumerate(CHANGES, 1):
            check(words, run(words, "--no-sync", "--endpoints", one.url + "," + two.url), one.seen, n, UNCERTAIN)


def test_answers_that_leave_it_open():
    timed_out = '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: request timed out","index":0}'
    for answer in (500, timed_out), (502, ""), (504, ""):
        with Mock(answer) as one, Mock(answer, one.seen) as two:
            got = run("set /k v", "--no-sync", "--endpoints", one.url + "," + two.url)
            check(answer, got, one.seen, 1, UNCERTAIN)
            assert answer[1] != timed_out or "etcdserver: request timed out" in got.stderr, got.stderr


def test_refused_by_one():
    """Here nothing is open: the next endpoint gets it."""
    no_room = '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: the log has no room: No space left on device","index":0}'
    for answer in *OWN_503, (500, no_room):
        with Mock(answer) as one, Mock(answer, one.seen) as two:
            got = run("set /k v", "--no-sync", "--endpoints", one.url + "," + two.url)
            check(answer, got, one.seen, 2, one.url)
            assert UNCERTAIN not in got.stderr, got.stderr


def test_a_503_of_another_proxy_leaves_it_open():
    for answer in FOREIGN_503:
        with Mock(answer) as one, Mock(answer, one.seen) as two:
            check(answer, run("incr /k", "--no-sync", "--endpoints", one.url + "," + two.url), one.seen, 1, UNCERTAIN)


def test_import_repeats_only_what_was_refused():
    """Two keys are sent one by one, and 130 in two transactions. The first request gets the 503."""
    for count in 2, 130:
        lines = "".join('{"key":"/new/%d","value":"v"}\n' % n for n in range(count))
        with Mock((200, "{}"), first=FOREIGN_503[1]) as server:
            got = run("import", "--no-sync", "--endpoints", server.url, text=lines)
            assert got.returncode == 4 and "status 503" in got.stderr and len(server.seen) == 2, (got, server.seen)
        with Mock((200, "{}"), first=OWN_503[-1]) as server:
            got = run("import", "--no-sync", "--endpoints", server.url, text=lines)
            assert got.returncode == 0 and len(server.seen) > 2, (got, server.seen)


def test_member_is_down():
    """The reason is told, and not that there is no leader. The others would say the same."""
    why = "unhealthy cluster: a member is not connected"
    with Mock((500, '{"message":"%s"}' % why)) as one, Mock(one.answer, one.seen) as two:
        got = run("member add m http://127.0.0.1:1", "--no-sync", "--endpoints", one.url + "," + two.url)
        assert (got.returncode, got.stderr.partition(" answers: ")[2], len(one.seen)) == (1, why + "\n", 1), (got, one.seen)


def test_unreachable_endpoint():
    made = '{"action":"create","node":{"key":"/k","value":"v","modifiedIndex":1,"createdIndex":1}}'
    with Mock((201, made)) as server:
        for n in range(1, 9):  # the order is by chance
            got = run("mk /k v", "--no-sync", "--endpoints", DEAD + "," + server.url)
            assert (got.returncode, got.stdout, len(server.seen)) == (0, "v\n", n), (got, server.seen)


def test_long_key():
    with Mock((414, "<html>")) as server:
        got = run("set /k v", "--endpoints", server.url)
        assert (got.returncode, got.stdout) == (4, "") and "the URL is too long for the server (status 414)" in got.stderr, got


def main():
    if not os.access(COPSE, os.X_OK):
        print("no program at " + COPSE)
        return 77
    return harness.run()


if __name__ == "__main__":
    sys.exit(main())
