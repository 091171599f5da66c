#!/usr/bin/env python3
# suites: address
"""Members that are frozen: they accept connections and never answer. A command that waits turns to another member, or ends with
a message. Standard library only; client and server are $COPSE, or src/copse."""
import http.server
import json
import socket
import subprocess
import sys
import threading

from system.ctl.replay import Failure, PATIENCE_S
import resume

IMPATIENT = "--timeout", "400ms"  # a silent member is checked after that, later after 15 times as long, and has 3 times as long to answer
SCRIPT = "sh", "-c", "echo $ETCD_WATCH_VALUE"


def ask(*words, text=b""):
    got = subprocess.run([resume.COPSE, "--no-sync", *IMPATIENT, *words], input=text, capture_output=True, timeout=PATIENCE_S, check=False)
    return got.returncode, got.stdout, got.stderr


def test_frozen_from_the_start():
    """Endpoints are tried in random order: with three frozen ones the first is seldom the good one."""
    with resume.Bench() as b:
        frozen = [b.link() for _ in range(3)]
        for link in frozen:
            link.frozen = True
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
    with resume.Bench() as b:
        links = [b.link(), b.link()]
        client = b.client([link.url for link in links], *IMPATIENT, "watch", "/k")
        links[0].await_watches(1, links[1])
        next(link for link in links if link.watches).frozen = True
        b.set("/k", "one")
        got = client.finish()
        if got != (0, b"one\n", b""):
            raise Failure("seen: %r" % (got,))


class Slow(http.server.BaseHTTPRequestHandler):
    """Answers a wait, without a head before, when it was asked for its version meanwhile."""
    checked = threading.Event()

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass

    def do_GET(self):
        if self.path == "/version":
            self.checked.set()
        else:
            self.checked.wait(PATIENCE_S)
        node = {"key": "/k", "value": "one", "modifiedIndex": 2, "createdIndex": 2}
        text = json.dumps({"action": "set", "node": node}).encode()
        self.send_response(200)
        self.send_header("X-Etcd-Index", "1")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


def test_silent_but_alive():
    """Such as a proxy that keeps a head back until there is a body."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Slow) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        got = ask("--endpoints", "http://127.0.0.1:%d" % server.server_port, "watch", "/k")
        server.shutdown()
    if got != (0, b"one\n", b"") or not Slow.checked.is_set():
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
    sys.exit(resume.main())
