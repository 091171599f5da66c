#!/usr/bin/env python3
# suites: slow
"""examples/mirror: a directory that follows a tree is equal to it in the end, while mirror and the server are killed at any
moment; and it never writes outside of it."""
import contextlib
import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse

from lib import harness
from lib.client import ERRORS
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.loop import Loop
from lib.ports import free_port

HERE = os.path.dirname(os.path.abspath(__file__))
from lib.member import Member

PROGRAM = os.path.join(os.environ.get("TOP_SRCDIR") or os.path.join(HERE, "..", "..", ".."), "examples", "mirror")
NAMES = ["a", "b", "a/c", "a/c/d", "b/e", "f g/ü", "a.new", "h/i/j"]  # files here, directories there


def tree(member, top="/t"):
    """Value by name, None for a directory."""
    nodes, found = [member.ask("GET", "/v2/keys%s?recursive=true" % top).json["node"]], {}
    while nodes:
        node = nodes.pop()
        found[node["key"][len(top) + 1:]] = None if node.get("dir") else node["value"]
        nodes += node.get("nodes", [])
    del found[""]
    return found


def files(directory):
    found = {}
    for above, directories, names in os.walk(directory):
        for name in directories:
            found[os.path.relpath(os.path.join(above, name), directory)] = None
        for name in names:
            try:
                with open(os.path.join(above, name), encoding="utf-8") as f:
                    found[os.path.relpath(f.name, directory)] = f.read()
            except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
                pass  # mirror has just replaced it
    return found


def stored_index(copy):
    try:
        with open(copy + ".index", encoding="utf-8") as f:
            return json.load(f)["index"]
    except FileNotFoundError:
        return -1


class Writer(Loop):
    """Makes random changes."""

    def __init__(self, member):
        super().__init__()
        self.member, self.random, self.done = member, random.Random(1), 0

    def step(self):
        time.sleep(0.002)
        key = "/v2/keys/t/" + urllib.parse.quote(self.random.choice(NAMES))
        method, query, body = self.random.choice([("PUT", "", "value=%d" % self.done)] * 3 + [("PUT", "?dir=true", "")] +
                                                 [("DELETE", "?recursive=true", None)] * 2)
        with contextlib.suppress(*ERRORS):  # it was killed
            self.done += self.member.ask(method, key + query, body)[0] in (200, 201)


def start(copy, *words):
    return subprocess.Popen([sys.executable, PROGRAM, "/t", copy] + list(words), stderr=subprocess.DEVNULL)


def once(copy, *urls):
    r = subprocess.run([sys.executable, PROGRAM, "--once", "/t", copy] + list(urls), stderr=subprocess.PIPE, check=False)
    return r.returncode, r.stderr.decode()


def test_both_are_killed():
    with Cluster(1) as g, tempfile.TemporaryDirectory() as scratch:
        server, copy = g.all[0], os.path.join(scratch, "copy")
        flags = ["--history-events", "50"]
        server.launch(g.initial(), *flags)
        wait_for(server.is_healthy, "the server answers")
        server.ask("PUT", "/v2/keys/t/a", "value=0")
        writer = Writer(server)
        writer.start()
        mirror = start(copy, server.url)
        try:
            for turn in range(8):
                done = writer.done
                wait_for(lambda: writer.done > done + 30 and stored_index(copy) >= 0, "changes go on")
                if turn % 2:
                    server.kill()
                    server.launch(g.initial(), *flags)
                    wait_for(server.is_healthy, "the server comes back")
                else:
                    mirror.kill()
                    mirror.wait()
                    if turn % 4:
                        wait_for(lambda: writer.done > done + 100, "more changes than the history has")
                    mirror = start(copy, server.url)
            writer.finish()
            wait_for(lambda: files(copy) == tree(server), "the directory is the tree")
            mirror.send_signal(signal.SIGTERM)
            assert mirror.wait() == 0
        finally:
            writer.stop()
            mirror.kill()
            mirror.wait()
        server.ask("PUT", "/v2/keys/t/late/x", "value=1")
        assert once(copy, server.url) == (0, "")
        assert files(copy) == tree(server)
        server.ask("DELETE", "/v2/keys/t/late?recursive=true")
        for n in range(60):  # more than the history has
            server.ask("PUT", "/v2/keys/busy", "value=%d" % n)
        assert once(copy, server.url) == (0, "")
        assert files(copy) == tree(server)


def test_nothing_outside_is_touched():
    with Cluster(1) as g, tempfile.TemporaryDirectory() as scratch:
        server, copy, outside = g.all[0], os.path.join(scratch, "copy"), os.path.join(scratch, "outside")
        server.launch(g.initial())
        wait_for(server.is_healthy, "the server answers")
        os.mkdir(outside)
        with open(os.path.join(outside, "x"), "w", encoding="utf-8") as f:
            f.write("mine")
        code, text = once(outside, server.url)
        assert code == 1 and "not from mirror" in text, text
        code, text = once(os.path.join(outside, "x"), server.url)
        assert code == 1 and text.startswith("mirror: cannot use"), text
        for key in "d/x", "e/x", "f", "n" * 300, "nul%00", "%2e%2e/%2e%2e/t/up", "l/" * 55 + "x":
            server.ask("PUT", "/v2/keys/t/" + key, "value=1")
        code, text = once(copy, "http://127.0.0.1:%d" % free_port(), server.url)
        assert code == 0 and "n" * 300 in text, text
        want = files(copy)
        assert want["d/x"] == want["e/x"] == want["f"] == "1", want
        for name in "d", "e":
            os.unlink(os.path.join(copy, name, "x"))
            os.rmdir(os.path.join(copy, name))
            os.symlink(outside, os.path.join(copy, name))
        os.unlink(os.path.join(copy, "f"))
        os.symlink(os.path.join(outside, "x"), os.path.join(copy, "f"))
        server.ask("PUT", "/v2/keys/t/d/x", "value=2")
        server.ask("PUT", "/v2/keys/t/f", "value=2")
        server.ask("DELETE", "/v2/keys/t/e?recursive=true")
        assert once(copy, server.url)[0] == 0
        assert files(outside) == {"x": "mine"}
        assert files(copy)["d/x"] == files(copy)["f"] == "2" and not os.path.lexists(os.path.join(copy, "e"))
        server.ask("DELETE", "/v2/keys/t?recursive=true")
        assert once(copy, server.url)[0] == 0 and files(copy) == {}


def test_without_a_leader():
    """What one member still has may be old: nobody gets it for a new copy."""
    with Cluster(3) as g, tempfile.TemporaryDirectory() as scratch:
        g.start()
        left, copy = g.all[2], os.path.join(scratch, "copy")
        left.insist("/t/a", "1")
        with subprocess.Popen([sys.executable, PROGRAM, "/t", copy, left.url], stderr=subprocess.PIPE) as mirror:
            wait_for(lambda: files(copy) == {"a": "1"}, "the directory is the tree")
            for m in g.all[:2]:
                m.kill()
            code, text = once(copy + "2", left.url)
            assert code == 1 and "etcdserver: " in text and files(copy + "2") == {}, (code, text)
            assert b"etcdserver: " in mirror.stderr.readline()
            mirror.kill()


def test_signs_in_and_keeps_bytes():
    with Member() as m:
        m.put("/t/a", "%FF%00")
        m.enable_accounts(ann=(["/t/*"], []))
        copy = os.path.join(m.dir, "copy")
        code, text = once(copy, m.url.replace("//", "//ann:se/cret@"))
        assert code == 1 and "401" in text and "cret" not in text, text
        assert once(copy, m.url.replace("//", "//ann:ann%70w@")) == (0, "")
        with open(os.path.join(copy, "a"), "rb") as f:
            assert f.read() == b"\xff\0"


if __name__ == "__main__":
    sys.exit(harness.run(jobs=4))
