#!/usr/bin/env python3
# suites: release
"""The most watches that doc/limits.md allows, times another limit: the member stays within --max-memory.

  bursts.py [NAME ...]    all tests, or those named
"""
import contextlib
import json
import pathlib
import resource
import signal
import subprocess
import sys

from lib.client import Client
from lib.compare import same
from lib.harness import read_until, run, wait_for
from lib.loop import Loop, looping
from lib.member import environment
from lib.released_program import NEWEST, released_program
from lib.watch_copy import change
from system.memory.helpers.burst_clients import CHANGES, TXN_KEYS, WATCHES, reader, sets, transact, watches
from system.memory.helpers.crowd_clients import member, needs_files
from system.watch.helpers.watch_stream import EVENTS, Stream, metric, resets


def expect(stream, operations, action="set"):
    events = [stream.event() for _ in operations]
    same({e["action"] for e in events}, {action})
    same(sorted(e["node"]["key"] for e in events), sorted(o["key"] for o in operations))


def follow(stream, keys):
    """Keeps a copy, through resets, until it has so many KEYS."""
    files = {}
    while len(files) < keys:
        line = stream.json()
        if line["action"] == "reset":
            files.clear()
        elif "node" in line:
            change(files, line)


def test_the_largest_transaction():
    """It is larger than the share of the watchers at 64M, and small writes surround it."""
    for mib, count in WATCHES.items():
        with member(mib, ["--history-events", "1"]) as m, reader(m) as stream, watches(m, [CHANGES] * (count - 1)) as crowd:
            same(len(crowd), count - 1)
            writes = [sets(1, "/c/before"), sets(TXN_KEYS, value="v" * 1000), sets(1, "/c/after")]
            for operations in writes:
                transact(m, operations)
            for operations in writes:
                expect(stream, operations)
            same(resets(m), {})


def test_an_import():
    """Those who do not read fall back, and the member goes on taking new keys."""
    with member(64) as m, reader(m) as stream, watches(m, [CHANGES] * 729):
        for n in range(32):
            operations = sets(1000, "/c/%d" % n, "v" * 200)
            transact(m, operations)
            expect(stream, operations)
        wait_for(lambda: m.watchers() == 1, "the slow watchers keep their events")
        m.put("/new")


def test_a_mass_expiry():
    with member(64) as m, reader(m) as stream, watches(m, [CHANGES] * 729):
        operations = sets(TXN_KEYS, ttl=1)
        transact(m, operations)
        expect(stream, operations)
        expect(stream, operations, "expire")


def test_first_states_under_writes():
    """Each of 1000 slow watchers finds its own write, although far fewer versions can be kept. A released pull reads beside them."""
    needs_files(1000)
    program = released_program(NEWEST)
    with member(256, ["--history-events", "1000000"]) as m, Client(m.url, keep=True) as client, contextlib.ExitStack() as stack:
        transact(m, sets(30, value="v" * 10000))
        streams = {}
        for _ in range(1000):
            index = client.put("/c/mine")
            streams[index] = Stream(m, "tree=/c", sock=m.connect(receive_bytes=4096, segment_bytes=536))
            stack.callback(streams[index].close)
            same(streams[index].status, 200)
        with looping([Loop(client.put, "/other")]):
            m.put("/c/mine", "last")
            subprocess.run([program, *m.ctl_words("pull", "/c", m.dir + "/out")[1:]], env=environment(), check=True)
        same(pathlib.Path(m.dir, "out/mine").read_text(encoding="ascii"), "last")
        for index, stream in list(streams.items())[::10]:
            files = {}
            stream.read_fast()
            same(stream.json()["action"], "reset")
            while (line := stream.json())["action"] != "sync":
                change(files, line)
            same((line["index"], files["/c/mine"][1], len(files)), (index, index, 31))


def test_all_need_the_state():
    with member(64) as m:
        transact(m, sets(1000, value="v" * 1000))
        with watches(m, ["tree=/c"] * 700) as crowd, reader(m, "tree=/c") as stream:
            same(len(crowd), 700)
            follow(stream, 1000)


def test_all_need_a_state_with_a_large_value():
    """They ask at once, and take turns."""
    needs_files(700)
    with member(64) as m, contextlib.ExitStack() as stack:
        m.put("/c", "v" * 120000)
        clients = [stack.enter_context(m.connect()) for _ in range(700)]
        m.signal(signal.SIGSTOP)
        for c in clients:
            c.sendall(b"GET /v2/watch?key=/c HTTP/1.1\r\nHost: a\r\n\r\n")
        m.signal(signal.SIGCONT)
        for c in clients:
            read_until(c, b'"sync"')


def test_large_values_as_server_sent_events():
    with member(64) as m, reader(m, headers=EVENTS) as stream, watches(m, [CHANGES] * 729, "Accept: text/event-stream\r\n"):
        for size in 120000, 1000000:
            index = m.put("/c/%d" % size, "v" * size)
            while (line := stream.line()) != "id: %d\n" % index:
                assert line
            same((len(json.loads(stream.line().removeprefix("data: "))["node"]["value"]), stream.line()), (size, "\n"))


def test_each_watcher_has_its_own_large_value():
    with member(64) as m, watches(m, ["since=now&key=/c/%d" % n for n in range(730)]):
        for n in range(60):
            same([m.ask("PUT", "/v2/keys/c/%d?raw" % n, "v" * 1000000).status, m.ask("DELETE", "/v2/keys/c/%d" % n).status], [201, 200])


def test_the_walk_through_a_deep_state_is_counted():
    def limit():
        return int(metric(m, "copse_http_watches_limit")[0].split()[1])
    with member(64) as m:
        transact(m, sets(20, "/c" * 600, "v" * 100000))
        wait_for(lambda: limit() < WATCHES[64], "the data is not counted")
        before = limit()
        with watches(m, ["tree=/c"] * 10) as crowd:
            for c in crowd:
                read_until(c, b"/c" * 600)
            assert limit() < before - 20, (limit(), before)
        wait_for(lambda: limit() == before, "it is counted for good")


def test_many_and_deep_paths():
    """Such a watch counts as several, as long as it is open."""
    with member(64) as m:
        for paths in "&".join("key=/{0}/%d" % i for i in range(100)), "&".join("key=/{0}/%d" % i + "/a" * 1000 for i in range(7)):
            with watches(m, ["since=now&" + paths.format(n) for n in range(730)]) as crowd:
                assert 10 < len(crowd) < 400, len(crowd)
            wait_for(lambda: m.watchers() == 0, "the watches stay")
        with watches(m, [CHANGES] * 730) as crowd:
            same(len(crowd), 730)


def test_each_event_reaches_many_paths():
    """Each level of a deep directory has its own watcher."""
    levels = 340
    with member(64) as m:
        operations = sets(TXN_KEYS, "/c" * levels)
        for start in range(0, TXN_KEYS, 64):
            transact(m, operations[start:start + 64])
        with reader(m) as stream, watches(m, ["since=now&tree=" + "/c" * (n + 1) for n in range(levels)]) as crowd:
            same(len(crowd), levels)
            transact(m, [{"action": "delete", "key": o["key"]} for o in operations[1:]])
            follow(stream, 1)  # from the state, after a reset


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.exit(run())
