#!/usr/bin/env python3
# suites: slow release-address
"""Long values are encoded in pieces, as text or as base64. These values change their kind after the first piece, and must survive
a snapshot, a backup, an export and a watch."""
import base64
import contextlib
import json
import os
import re
import sys

from lib.compaction import snapshot_index
from lib.harness import run, wait_for
from lib.member import Member, copse

BINARY = bytes(range(255, -1, -1))
VALUES = {"text-binary": b"t" * 9000 + BINARY, "binary-text": BINARY + b"t" * 20000, "text-binary-text": b"t" * 9000 + b"\xff" + b"t" * 9000,
          "cut-character": "é".encode() * 9000 + b"\xc3", "late-escapes": b"t" * 9000 + '"\\\n\0<\u2028\ufffd'.encode() * 1000}
# The pieces of a snapshot, a listing, a watch, an export and a snapshot's file end at these sizes.
for edge in 8190, 8192, 12288, 64 << 10, 128 << 10:
    VALUES["binary-at-%d" % edge] = b"t" * edge + b"\xff"
    for before in 1, 2, 3:
        VALUES["character-%d-before-%d" % (before, edge)] = b"t" * (edge - before) + "\U0001f333t".encode()
VALUES = {"/d/" + name: value for name, value in VALUES.items()}


def as_text(value):
    """JSON has U+FFFD for each byte that is not UTF-8."""
    return re.sub("[\udc80-\udcff]", "\ufffd", value.decode(errors="surrogateescape"))


def is_text(value):
    return as_text(value).encode() == value


def store(server):
    for key, value in VALUES.items():
        assert server.ask("PUT", "/v2/keys%s?raw" % key, value, {}).status in (200, 201)


def check(found, expected):
    assert [key for key in {*found, *expected} if found.get(key) != expected.get(key)] == []


def check_stored(server, query=""):
    check({key: server.ask("GET", "/v2/keys%s?raw%s" % (key, query)).body for key in VALUES}, VALUES)


@contextlib.contextmanager
def with_history(*flags):
    """Yields a server that has each value as a key, as an event and in the key history, and the query that reads the older ones."""
    with Member(*flags) as server:
        assert server.ask("PUT", "/v2/history/d").status == 201
        store(server)
        earlier = "&at=%d" % server.index()
        store(server)
        yield server, earlier


def check_events(server, since):
    with contextlib.closing(server.stream("/v2/watch?tree=/d&timeout=0&since=%d" % since)) as watch:
        events = [event for event in map(json.loads, watch) if event["action"] == "set"]
    for node in "node", "prevNode":
        check({event[node]["key"]: event[node]["value"] for event in events}, {key: as_text(value) for key, value in VALUES.items()})


def test_a_snapshot():
    with with_history("--snapshot-count", "10") as (server, earlier):
        last = server.index()
        written = int(server.ask("GET", "/v2/keys/d?keys").headers["X-Raft-Index"])
        padding = "x" * 500_000  # a snapshot waits until the log has half the size of the last one
        wait_for(lambda: server.put("/other", padding) and snapshot_index(server) > written, "there is no snapshot")
        server.kill()
        server.start()
        assert int(re.findall(r"member.replayed snapshot=(\d+)", server.log())[-1]) > written  # and not from the write-ahead log
        check_stored(server)
        check_stored(server, earlier)
        check_events(server, last - len(VALUES))


def test_a_backup():
    with with_history() as (server, earlier):
        backup = os.path.join(server.dir, "backup")
        server.ctl("backup", backup)
        restored = Member()
        status, text = copse("restore", backup, "--data-dir", restored.data, "--initial-advertise-peer-urls", restored.peer)
        with restored:
            assert status == 0, text
            check_stored(restored)
            check_stored(restored, earlier)


def test_an_export():
    with Member() as server, Member() as other:
        store(server)
        exported = server.ctl("export", "/d").stdout
        lines = [line for line in map(json.loads, exported.rstrip("\n").split("\n")) if "key" in line and "dir" not in line]
        check({line["key"]: base64.b64decode(line["value64"]) if "value64" in line else line["value"] for line in lines},
              {key: value.decode() if is_text(value) else value for key, value in VALUES.items()})
        other.ctl("import", input=exported)
        check_stored(other)


def test_a_watch():
    texts = {key: as_text(value) for key, value in VALUES.items()}
    with Member() as server:
        store(server)
        since = server.index()
        with contextlib.closing(server.stream("/v2/watch?tree=/d&value64=true")) as watch:
            lines = map(json.loads, watch)
            state = [line for line in iter(lambda: next(lines), {"action": "sync", "index": since}) if "value" in line.get("node", {})]
            check({line["node"]["key"]: line["node"]["value"] for line in state}, texts)
            check({line["node"]["key"]: base64.b64decode(line["value64"]) for line in state if "value64" in line},
                  {key: value for key, value in VALUES.items() if not is_text(value)})
            store(server)
            nodes = (line["node"] for line in lines if "node" in line)
            check({node["key"]: node["value"] for _, node in zip(VALUES, nodes)}, texts)
        check_events(server, since)
        check({node["key"]: node["value"] for node in server.node("/d")["nodes"]}, texts)


if __name__ == "__main__":
    sys.exit(run())
