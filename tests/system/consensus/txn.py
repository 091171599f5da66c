#!/usr/bin/env python3
# suites: slow
"""Transactions and locks in clusters of real processes whose members are killed: the history of what transactions read and
write is linearizable, and whoever has lost a lock writes nothing under its number. $COPSE is the program. Standard library
only.

  txn.py [--seed N] [NAME ...]
"""
import argparse
import http.client
import json
import random
import sys
import threading
import time

from lib.harness import run, wait_for
from lib.linear import Op
from system.consensus.helpers.under_load import Load, call, running, wait_ready

KILLS = 4
HOLDERS = 5
LOCK_TTL_S = 1


def ask(m, method, path, body=None):
    """Status and JSON; 0: nobody knows what became of it. None: it certainly was not done."""
    try:
        return call(m.port, method, path, body)
    except ConnectionRefusedError:
        time.sleep(0.005)
        return None
    except (OSError, http.client.HTTPException, ValueError):
        return 0, None


def kill_some(cluster, load):
    for i in range(KILLS):
        m = cluster.leader() if i % 2 == 0 else random.Random("%d %d" % (load.seed, i)).choice(cluster.all)
        m.kill()
        load.wait_writes(15)
        cluster.launch(m)
        wait_ready(cluster)


class Pairs(Load):
    """Each register is a pair of keys that is only read and written by transactions. Both always have the same value."""

    def _one(self, register, m, kind, value, old, seen):
        keys = ["/r/" + register, "/s/" + register]
        read = [{"action": "get", "key": key} for key in keys]
        write = [{"action": "set", "key": key, "value": value} for key in keys]
        body = {"then": read if kind == "read" else write}
        if kind == "swap":
            body["if"], body["else"] = [{"key": key, "value": old} for key in keys], read
        begin = time.monotonic()
        answer = ask(m, "POST", "/v2/txn", json.dumps(body))
        end = time.monotonic()
        if answer is None:
            return
        status, got = answer
        if status == 200 and (kind == "read" or not got["succeeded"]):
            values = {r["node"]["value"] for r in got["results"]}
            assert len(values) == 1, "half of a transaction was read, seed %d: %s" % (self.seed, got)
            seen[register] = values.pop()
            self._note(register, Op(begin, end, "read", seen[register]), 0)
        elif status == 404:  # the first key is missing
            seen[register] = None
            self._note(register, Op(begin, end, "read", None), 0)
        elif status == 200:
            seen[register] = value
            self._note(register, Op(begin, end, kind, value, old if kind == "swap" else None), 1)
        elif kind != "read":
            self._note(register, Op(begin, None, kind, value, old if kind == "swap" else None), 0)


def test_pairs_are_linearizable(seed):
    """As one register each: the checker knows no others."""
    with running(3) as cluster:
        load = Pairs(cluster, seed)
        with load:
            kill_some(cluster, load)
            load.wait_writes(20)
        load.check()
        state = cluster.all[0].read("/v2/keys/?recursive=true&quorum=true")
        r, s = ({n["key"][3:]: n["value"] for n in top["nodes"]} for top in state["node"]["nodes"] if top["key"] in ("/r", "/s"))
        assert r == s, (seed, r, s)


class Holders:
    """Clients that take a lock, renew it, write under its number and are paused for longer than it lasts."""

    def __init__(self, cluster, seed):
        self.cluster, self.seed, self.ended, self.written = cluster, seed, False, 0
        self.threads = [threading.Thread(target=self._run, args=(i,), daemon=True) for i in range(HOLDERS)]

    def __enter__(self):
        for t in self.threads:
            t.start()
        self.wait_writes(10)
        return self

    def __exit__(self, *_):
        self.ended = True
        for t in self.threads:
            t.join(60)

    def wait_writes(self, n):
        goal = self.written + n
        wait_for(lambda: self.written >= goal, "%d writes of holders" % n)

    def _run(self, i):
        draw = random.Random("%d %d" % (self.seed, i))
        while not self.ended:
            answer = ask(draw.choice(self.cluster.all), "POST", "/v2/leases/lock", {"ttl": LOCK_TTL_S, "value": i})
            if answer and answer[0] == 201:
                self._hold(draw, answer[1]["node"]["createdIndex"])
            time.sleep(draw.random() * 0.05)

    def _hold(self, draw, number):
        """Until it is told that it has lost the lock, or gives it back."""
        text = json.dumps({"if": [{"key": "/lock", "createdIndex": number}],
                           "then": [{"action": "set", "key": "/fenced", "value": str(number)},
                                    {"action": "set", "key": "/bound/x", "value": str(number), "lease": "/lock"}]})
        for _ in range(draw.randrange(3, 12)):
            m = draw.choice(self.cluster.all)
            answer = ask(m, "POST", "/v2/txn", text)
            if answer and answer[0] == 200:
                self.written += 1
            elif answer and answer[0] in (412, 404):
                return
            if draw.randrange(20) == 0:
                time.sleep(2 * LOCK_TTL_S)
            ask(m, "PUT", "/v2/leases/lock", {"createdIndex": number})
        ask(draw.choice(self.cluster.all), "DELETE", "/v2/leases/lock?createdIndex=%d" % number)


def events_of(m, last):
    """All up to index LAST, from the history."""
    answer = m.stream("/v2/keys/?wait=true&stream=true&recursive=true&waitIndex=1")
    event = {"node": {"modifiedIndex": 0}}
    while event["node"]["modifiedIndex"] < last:
        event = json.loads(answer.readline())
        yield event
    answer.close()


def test_nobody_writes_without_the_lock(seed):
    with running(3, flags=["--history-events", "1000000"]) as cluster:
        with Holders(cluster, seed) as load:
            kill_some(cluster, load)
        wait_ready(cluster)
        m = cluster.all[0]
        status, written = call(m.port, "PUT", "/v2/keys/last", {"value": "x"})
        assert status in (200, 201), written
        holder, bound = None, False
        for event in events_of(m, written["node"]["modifiedIndex"]):
            key, gone = event["node"]["key"], event["action"] in ("delete", "expire")
            if key == "/lock":
                assert not bound, "the lock changed hands before a bound key had gone, seed %d: %s" % (seed, event)
                holder = None if gone else event["node"]["createdIndex"]
            elif key == "/bound/x":
                bound = not gone
            elif key == "/fenced":
                assert event["node"]["value"] == str(holder), "%s holds the lock, seed %d: %s" % (holder, seed, event)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("names", nargs="*")
    chosen = parser.parse_args()
    print("seed %d" % chosen.seed)
    sys.exit(run(names=chosen.names, args=(chosen.seed,)))
