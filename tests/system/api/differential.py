#!/usr/bin/env python3
# suites: slow
"""The same seeded random requests to copse and to a real etcd; any difference is cut down to a short script and printed.

  differential.py --copse 'src/copse' [--etcd 'etcd --enable-v2'] [--seeds 1-10] [--requests 5000]

Both servers are started on free loopback ports with temporary data directories. Watches run beside the requests; what
each has delivered is compared whenever the generator says "collect". Differences on purpose (src/api/DIFFERENCES.md) are not
generated: streams from a past index, and past events whose match etcd decides by string prefix or in spite of a hidden
name. copse runs under the name etcd, where it refuses no slip. Standard library only. Ends with "N passed, N failed", one a seed.
"""
import argparse
import json
import os
import random
import re
import select
import shutil
import socket
import subprocess
import sys
import time
from urllib.parse import quote, urlencode

from lib.client import Client, ERRORS
from lib.harness import PATIENCE_S, Skipped
from lib.member import Etcd, NamedEtcd

HEADERS = ("Content-Type", "X-Etcd-Index", "Allow", "Location")
NAMES = ["a", "b", "c", "dd", "d", "_h", "x y", "é", "1", "%2e"]
VALUES = ["", "1", "2", "two", "<&>", "é\n", "\x00\x7f", "v" * 300]
BOOLS = ["true", "false", "1", "0", "T", "yes", ""]
FORM = "application/x-www-form-urlencoded"
SETTLE_S = 0.04   # between a write and looking at the watches: a lower bound, never what is waited for at most
SHOWN_STEPS, SHOWN_CHARS = 60, 1500   # of a difference


def request(server, rq):
    def ask():
        return server.ask(rq["method"], rq["path"], rq.get("body"), {"Content-Type": rq["type"]} if rq.get("type") else {})
    try:
        response = ask()
    except ERRORS:  # a kept connection may have been closed by the server meanwhile
        response = ask()
    return response.status, {h: response.headers.get(h) for h in HEADERS}, response.body


class Watch:
    """A watch on one server: raw socket, so that nothing waits behind our back."""

    def __init__(self, server, path):
        self.sock = socket.create_connection(("127.0.0.1", server.port), PATIENCE_S)
        self.sock.sendall(("GET %s HTTP/1.1\r\nHost: x\r\n\r\n" % path).encode())
        self.data = b""
        while b"\r\n\r\n" not in self.data:
            self.read_some(PATIENCE_S)

    def read_some(self, timeout):
        if not select.select([self.sock], [], [], timeout)[0]:
            return False
        part = self.sock.recv(65536)
        self.data += part
        return bool(part)

    def body(self):
        """Decoded chunks that came so far, and whether the answer is complete."""
        head, _, rest = self.data.partition(b"\r\n\r\n")
        m = re.search(rb"(?i)\r\ncontent-length: (\d+)", head)
        if m:
            return rest, len(rest) >= int(m[1])
        out = b""
        while True:
            size, sep, tail = rest.partition(b"\r\n")
            if not sep:
                return out, False
            n = int(size, 16)
            if len(tail) < n + 2:
                return out, False
            if n == 0:
                return out, True
            out, rest = out + tail[:n], tail[n + 2:]

    def head(self):
        lines = self.data.partition(b"\r\n\r\n")[0].decode("latin-1").split("\r\n")
        have = {k.lower(): v for k, _, v in (x.partition(": ") for x in lines[1:])}
        return int(lines[0].split()[1]), {h: have.get(h.lower()) for h in HEADERS}


# ---------------------------------------------------------------- what is asked

class Generator:
    def __init__(self, seed):
        self.r = random.Random(seed)
        self.index = 0

    def key(self):
        n = self.r.choice((0, 1, 1, 1, 2, 2, 2, 3, 4))
        parts = [self.r.choice(NAMES) for _ in range(n)]
        path = "".join("/" + (p if p.startswith("%") else quote(p)) for p in parts)
        return path + self.r.choice(("", "", "", "", "/"))

    def bool(self):
        return self.r.choice(BOOLS) if self.r.random() < 0.15 else self.r.choice(("true", "false"))

    def maybe(self, out, name, p, value):
        if self.r.random() < p:
            out.append((name, value() if callable(value) else value))

    def index_near(self):
        if self.r.random() < 0.05:
            return self.r.choice(("x", "-1", "", "0", "18446744073709551616"))
        return str(max(0, self.index - self.r.randrange(12) + 1))

    def write(self):
        out, r = [], self.r
        method = r.choice(("PUT",) * 6 + ("POST", "DELETE", "DELETE"))
        self.maybe(out, "value", 0.8, lambda: r.choice(VALUES))
        self.maybe(out, "dir", 0.15, self.bool)
        self.maybe(out, "recursive", 0.5 if method == "DELETE" else 0.03, self.bool)
        self.maybe(out, "prevExist", 0.15, self.bool)
        self.maybe(out, "prevValue", 0.15, lambda: r.choice(VALUES))
        self.maybe(out, "prevIndex", 0.12, self.index_near)
        self.maybe(out, "ttl", 0.15, lambda: r.choice(("100", "1000", "", "x", "4294967296")))
        self.maybe(out, "refresh", 0.07, self.bool)
        self.maybe(out, "noValueOnSuccess", 0.05, self.bool)
        self.maybe(out, "wait", 0.02, self.bool)
        r.shuffle(out)
        rq = {"method": method, "path": "/v2/keys" + self.key()}
        text = urlencode(out, encoding="utf-8")
        if r.random() < 0.03:
            text += r.choice(("&&x", ";", "%zz", "&value", "&=", "&%4"))
        if method != "DELETE" and r.random() < 0.8:
            rq["body"], rq["type"] = text, FORM if r.random() < 0.97 else r.choice((FORM.upper(), "text/plain", "a b", FORM + "; charset=utf-8"))
        elif text:
            rq["path"] += "?" + text
        return rq

    def read(self):
        out, r = [], self.r
        self.maybe(out, "recursive", 0.4, self.bool)
        self.maybe(out, "sorted", 0.4, self.bool)
        self.maybe(out, "quorum", 0.2, self.bool)
        self.maybe(out, "waitIndex", 0.02, self.index_near)
        self.maybe(out, "prevValue", 0.02, "")
        path = "/v2/keys" + self.key()
        if r.random() < 0.03:
            path = r.choice(("/", "/v2", "/v2/keysx", "/v2/keys//a", "/v2/keys/a/../b", "/v2/keys/./a/", "/version", "/v2/keys/%2fa"))
        return {"method": r.choice(("GET",) * 8 + ("HEAD", "PATCH")), "path": path + ("?" + urlencode(out) if out else "")}

    def watch(self):
        """Past indexes only where both sides match alike: no hidden names, no directory that was deleted."""
        r, out = self.r, [("wait", "true")]
        recursive = r.random() < 0.5
        if recursive:
            out.append(("recursive", "true"))
        stream = r.random() < 0.3
        if stream:
            out.append(("stream", "true"))
        if r.random() < 0.3:
            out.append(("waitIndex", str(self.index + 1 + r.randrange(4))))
        return {"watch": True, "stream": stream, "path": "/v2/keys" + self.key() + "?" + urlencode(out)}

    def next(self):
        x = self.r.random()
        if x < 0.55:
            return self.write()
        if x < 0.85:
            return self.read()
        if x < 0.93:
            return self.watch()
        return {"collect": True}


# ---------------------------------------------------------------- what is compared

class Near:
    """A ttl: the two servers took the request, and are asked, a moment apart."""

    def __init__(self, seconds):
        self.seconds = seconds

    def __eq__(self, other):
        return isinstance(other, Near) and abs(self.seconds - other.seconds) <= 2

    def __repr__(self):
        return "ttl"


def shape(v, base, sort):
    """A comparable form: indexes relative to base, times cut off, unsorted listings as sets."""
    if isinstance(v, dict):
        out = []
        for k, x in v.items():
            if k in ("modifiedIndex", "createdIndex", "index") and x:
                x = x - base
            elif k == "expiration":
                x = "time"
            elif k == "ttl":
                x = Near(x)
            elif k == "nodes" and sort:
                x = sorted((shape(n, base, sort) for n in x), key=repr)
            else:
                x = shape(x, base, sort)
            out.append((k, x))
        return out
    if isinstance(v, list):
        return [shape(x, base, sort) for x in v]
    if isinstance(v, str):
        return re.sub(r"(?<!\d)\d+(?!\d)", lambda m: "+%d" % (int(m[0]) - base) if int(m[0]) >= max(base, 1) else m[0], v)
    return v


def body_shape(data, base, sort):
    try:
        return [shape(json.loads(line), base, sort) for line in data.decode().split("\n") if line], data.endswith(b"\n")
    except ValueError:
        return data


def answer_shape(answer, base, rq):
    status, headers, data = answer
    headers = dict(headers)
    if status == 307 and rq["method"] in ("PUT", "POST", "PATCH") and "/../" not in rq["path"]:
        status, headers["Content-Type"], data = 301, None, b""  # it differs on purpose, but must lead where etcd's 301 does
    index = headers.get("X-Etcd-Index")
    headers["X-Etcd-Index"] = int(index) - base if index not in (None, "0") else index and 0
    if headers.get("Location"):
        headers["Location"] = re.sub(r"^http://[^/]*", "", headers["Location"])
    sort = not re.search(r"[?&]sorted=(true|1|t|T|TRUE|True)(&|$)", rq["path"])
    return status, headers, body_shape(data, base, sort)


class Pair:
    """Both servers, driven alike."""

    def __init__(self, servers):
        self.servers = servers

    def begin(self):
        """Empties both trees; notes where their indexes stand."""
        self.base, self.watches, self.index = [], [], 0
        for s in self.servers:
            listing = json.loads(request(s, {"method": "GET", "path": "/v2/keys/"})[2])
            keys = [n["key"] for n in listing["node"].get("nodes", [])] + ["/_h"]
            for k in keys:
                request(s, {"method": "DELETE", "path": "/v2/keys" + quote(k) + "?recursive=true"})
            _, h, _ = request(s, {"method": "GET", "path": "/v2/keys/"})
            self.base.append(int(h["X-Etcd-Index"]))

    def step(self, rq):
        """None, or what differs."""
        if rq.get("collect"):
            return self.collect()
        path = re.sub(r"(prevIndex|waitIndex)=(\d+)", r"\1={\2}", rq["path"])
        answers = []
        for s, base in zip(self.servers, self.base):
            at = lambda m: str(int(m[1]) + base) if 0 < int(m[1]) < 10 ** 6 else m[1]
            mine = dict(rq, path=re.sub(r"\{(\d+)\}", at, path))
            if "body" in rq:
                mine["body"] = re.sub(r"(prevIndex=)(\d+)", lambda m: m[1] + (str(int(m[2]) + base) if 0 < int(m[2]) < 10 ** 6 else m[2]), rq["body"])
            if rq.get("watch"):
                answers.append(Watch(s, mine["path"]))
            else:
                answers.append(answer_shape(request(s, mine), base, rq))
        if not rq.get("watch"):
            self.index = max(self.index, answers[0][1].get("X-Etcd-Index") or 0) if answers[0][0] < 500 else self.index
            return None if answers[0] == answers[1] else answers
        self.watches.append((rq, answers))
        heads = [answer_shape(w.head() + (b"",), base, rq)[:2] for w, base in zip(answers, self.base)]
        return None if heads[0] == heads[1] else heads

    def events(self, rq, watches):
        out = []
        for i, w in enumerate(watches):
            data, done = w.body()
            docs = body_shape(data, self.base[i], False) if data else ([], True)
            docs = docs[0] if isinstance(docs, tuple) else [docs]
            if rq["stream"]:   # etcd tells a stream on the deleted key itself twice (src/api/DIFFERENCES.md)
                docs = [d for n, d in enumerate(docs) if n == 0 or d != docs[n - 1]]
            out.append((docs, done))
        return out

    def collect(self):
        time.sleep(SETTLE_S)
        for rq, watches in self.watches:
            for w in watches:
                while w.read_some(0):
                    pass
            end = time.monotonic() + PATIENCE_S
            seen = self.events(rq, watches)
            while seen[0] != seen[1] and time.monotonic() < end:
                select.select([w.sock for w in watches], [], [], 0.05)
                for w in watches:
                    w.read_some(0)
                seen = self.events(rq, watches)
            if seen[0] != seen[1]:
                return [rq["path"]] + seen
        self.watches = [x for x in self.watches if not x[1][0].body()[1]]
        while len(self.watches) > 12:
            for w in self.watches.pop(0)[1]:
                w.sock.close()
        return None

    def end(self):
        for _, watches in self.watches:
            for w in watches:
                w.sock.close()

    def run(self, script):
        """Index of the first step that differs and the difference, or None."""
        self.begin()
        try:
            for i, rq in enumerate(script):
                diff = self.step(rq)
                if diff is not None:
                    return i, diff
        finally:
            self.end()
        return None


def minimise(pair, script):
    """Leaves out ever smaller parts of the script as long as it still differs."""
    found = pair.run(script)
    if found is None:
        return script, None
    script = script[:found[0] + 1]
    size = max(1, len(script) // 2)
    while size:
        at = 0
        while at < len(script) - 1:
            shorter = script[:at] + script[at + size:]
            again = pair.run(shorter) if shorter else None
            if again:
                script, found = shorter[:again[0] + 1], again
            else:
                at += size
        size //= 2
    return script, found


def brief(thing):
    text = thing if isinstance(thing, str) else repr(thing)
    return text if len(text) <= SHOWN_CHARS else text[:SHOWN_CHARS] + " …"


def run_seed(pair, seed, requests):
    g, script = Generator(seed), []
    pair.begin()
    try:
        for _ in range(requests):
            rq = g.next()
            script.append(rq)
            diff = pair.step(rq)
            if diff is not None:
                break
            g.index = pair.index
        else:
            return True
    finally:
        pair.end()
    print("seed %d differs at request %d:" % (seed, len(script)), brief(diff))
    short, found = minimise(pair, script[-400:])
    if found is None:
        short, found = minimise(pair, script)
    print("shortest script found (%d steps):" % len(short))
    for rq in short[-SHOWN_STEPS:]:
        print("   ", brief(json.dumps(rq)))
    if found:
        for name, answer in zip(("copse", "etcd"), found[1][-2:]):
            print("  %-6s %s" % (name, brief(answer)))
    return False


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--copse", default=os.environ.get("COPSE", "src/copse"))
    p.add_argument("--etcd", default="etcd")
    p.add_argument("--seeds", default="1-2")
    p.add_argument("--requests", type=int, default=1000)
    a = p.parse_args()
    if not shutil.which(a.etcd):
        raise Skipped("no etcd on this machine, nothing to compare with")
    version = subprocess.run([a.etcd, "--version"], stdout=subprocess.PIPE).stdout
    if b"etcd Version: 3.4." not in version:
        raise Skipped("the contract is that of etcd 3.4, this is another")
    first, _, last = a.seeds.partition("-")
    ok, bad = 0, 0
    with NamedEtcd(program=a.copse) as ours, Etcd(program=a.etcd) as theirs:
        pair = Pair([Client(s.url, keep=True) for s in (ours, theirs)])
        for seed in range(int(first), int(last or first) + 1):
            if run_seed(pair, seed, a.requests):
                ok += 1
            else:
                bad += 1
    print("%d passed, %d failed" % (ok, bad))
    sys.exit(1 if bad else 0)


if __name__ == "__main__":
    main()
