#!/usr/bin/env python3
# suites: address
"""Members that are frozen: they accept connections and never answer. A command that waits turns to another member, or ends with
a message. Standard library only; client and server are $COPSE, or src/copse."""
import json
import socket
import subprocess
import sys
import threading

from lib.harness import PATIENCE_S
from lib.mock import Mock
from system.ctl import watch_rig
from system.ctl.client_rig import Failure

IMPATIENT = "--timeout", "400ms"  # a silent member is checked after that, later after 15 times as long, and has 3 times as long to answer
SCRIPT = "sh", "-c", "echo $ETCD_WATCH_VALUE"


def ask(*words, text=b""):
    got = subprocess.run([watch_rig.COPSE, "--no-sync", *IMPATIENT, *words], input=text, capture_output=True, timeout=PATIENCE_S, check=False)
    return got.returncode, got.stdout, got.stderr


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
