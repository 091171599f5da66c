#!/usr/bin/env python3
# suites: address release
"""A real file system without room: reads and watches go on, writes and only they get an error that says so, and all works
again without a start once there is room. Nothing acknowledged is lost.

  COPSE=src/copse full.py

The file system is a small tmpfs in a mount namespace of its own; where that is not allowed, the test is skipped with the
reason. Standard library only."""
import os
import sys

from lib import harness
from lib.loop import Loop
from lib.rest import comes_to_rest
from system.disk.helpers import lone_member
from system.disk.helpers.small_disk import INSIDE, Filler, enter


class Writer(Loop):
    """Writes new keys until it is refused. known: what was acknowledged; open: what may be there or not."""

    def __init__(self, member, number, size):
        super().__init__()
        self.member, self.number, self.size = member, number, size
        self.known, self.open, self.refusal = {}, {}, None

    def step(self):
        key, value = "/w%d/%d" % (self.number, self.count), "%d-" % self.count + "x" * self.size
        response = self.member.ask("PUT", "/v2/keys" + key, "value=" + value)
        if response.status == 201:
            self.known[key] = value
            return
        assert response.status == 500 and response.json["errorCode"] == 300, response
        self.refusal = response.json["cause"]
        if "may still take effect" in self.refusal:
            self.open[key] = value
        self.stop()


def round_of(member, filler, keep, size, known, maybe):
    """Full and room again once; what was acknowledged goes to KNOWN, what may have been written to MAYBE."""
    watch = member.watch("/watched")
    filler.take(keep)
    writers = [Writer(member, len(known) + n, size) for n in range(4)]
    for w in writers:
        w.start()
    for w in writers:
        w.join(120)
        assert w.error is None and w.refusal is not None, w.error or "a writer is neither taken nor refused"
        assert "the log has no room: No space left on device" in w.refusal, w.refusal
        known.update(w.known)
        maybe.update(w.open)
    # Nothing but writes is concerned.
    have = lone_member.values(member)
    assert all(have.get(k) == v for k, v in known.items()), "an acknowledged value cannot be read"
    assert member.ask("GET", "/health")[0] == 200
    past = member.ask("GET", "/v2/keys/watched?wait=true&waitIndex=1")
    assert past[0] == 200 and past.json["action"] in ("create", "set"), past
    assert member.ask("DELETE", "/v2/keys/watched")[0] == 500, "a deletion is a write"
    response = member.ask("PUT", "/v2/keys/watched?prevExist=true", "value=refused")
    assert (response.status, response.json["errorCode"]) == (500, 300), response.json
    waiting = member.watch("/watched")
    comes_to_rest(member)
    filler.give()

    def taken():
        response = member.ask("PUT", "/v2/keys/watched", "value=again")
        assert response.status == 200 or "no room" in response.json["cause"], response.json
        return response.status == 200
    harness.wait_for(taken, "there is room, and writes are still refused")
    for w in (watch, waiting):
        line = w.readline()
        assert b'"value":"again"' in line, line
        w.close()


class Watched(lone_member.Lone):
    def watch(self, key):
        """A stream that has begun."""
        s = self.connect()
        s.sendall(("GET /v2/keys%s?wait=true&stream=true HTTP/1.1\r\nHost: a\r\n\r\n" % key).encode())
        f = s.makefile("rb")
        s.close()
        assert b" 200 " in f.readline()
        while f.readline() != b"\r\n":
            pass
        return Chunks(f)


class Chunks:
    def __init__(self, f):
        self.f, self.close = f, f.close

    def readline(self):
        size = int(self.f.readline(), 16)
        data = self.f.read(size + 2)
        return data[:-2]


def check(member, known, maybe):
    have = lone_member.values(member)
    for k, v in known.items():
        assert have.get(k) == v, "%s is lost" % k
    for k, v in maybe.items():
        assert have.get(k, v) == v, "%s has a value nobody sent" % k
    assert not [k for k in have if k not in known and k not in maybe and not k.startswith("/watched")], "nobody wrote this"


def inside(top):
    filler, known, maybe = Filler(top), {}, {}
    member = Watched(top, ["--snapshot-count", "1000000"])
    member.start()
    try:
        assert member.ask("PUT", "/v2/keys/watched", "value=1")[0] == 201
        for keep, size in ((0, 20000), (100000, 200000)):
            round_of(member, filler, keep, size, known, maybe)
            check(member, known, maybe)
        # A start while there is none; then it goes on by itself, too.
        filler.take()
        assert member.stop() == 0, member.tail()
        member.start()
        check(member, known, maybe)
        comes_to_rest(member)
        filler.give()
        harness.wait_for(lambda: member.ask("PUT", "/v2/keys/watched", "value=2")[0] == 200, "writes are taken after the start")
        assert member.stop() == 0, member.tail()
    except AssertionError as e:
        print("FAIL: %s; %s" % (e, member.tail()))
        return 1
    finally:
        if member.is_running():
            member.kill()
    print("%d values acknowledged around a full disk, %d left open, all as they should be" % (len(known), len(maybe)))
    return 0


if __name__ == "__main__":
    sys.exit(inside(os.environ[INSIDE]) if INSIDE in os.environ else enter(__file__))
