#!/usr/bin/env python3
# suites: quick long
"""kill -9 at random points under load, again and again, on one data directory: after each start every acknowledged write
is there, nothing is there that nobody sent, and the indexes go on from where they were.

  COPSE=src/copse recovery.py [--cycles 12] [--seed N] [--seconds S] [--up S] [FLAG ...]

Writers own their keys, so that each knows what its key may hold: the last acknowledged value, or the one that was on its
way when the server died. They set, compare-and-swap, delete, and append to in-order queues. --up: it dies within this
time (1.2); a long run has large snapshots and wants more, else none is ever whole. FLAGs go to the server (default:
--snapshot-count 150). The cycles are one case, because each builds on the one before. Standard library only.
"""
import argparse
import http.client
import json
import os
import random
import sys
import tempfile
import threading
import time

from lib.harness import run
from system.disk.helpers.lone_member import Lone, flatten

WRITERS = 8
KEYS = 20
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
GONE = None


class Writer(threading.Thread):
    """Writes until the server is gone. known: key → value or GONE; open: the change whose answer never came."""

    def __init__(self, number, seed, member, known, queue):
        super().__init__(daemon=True)
        self.number, self.random, self.member = number, random.Random(seed), member
        self.known, self.queue, self.open, self.acked, self.index = known, queue, None, 0, 0
        self.error = None

    def change(self):
        """(key, method, path, body, value afterwards) of a random change that must succeed."""
        r = self.random
        key = "/w%d/k%d" % (self.number, r.randrange(KEYS))
        have = self.known.get(key, GONE)
        value = "%d-%d" % (self.number, r.randrange(10 ** 9)) + "x" * r.choice((0, 10, 300, 5000))
        kind = r.random()
        if have is not GONE and kind < 0.15:
            return key, "DELETE", "/v2/keys%s?prevValue=%s" % (key, have), None, GONE
        if have is not GONE and kind < 0.4:
            return key, "PUT", "/v2/keys" + key, "value=%s&prevValue=%s" % (value, have), value
        if kind < 0.5:
            return None, "POST", "/v2/keys/q%d" % self.number, "value=" + value, value
        return key, "PUT", "/v2/keys" + key, "value=" + value, value

    def run(self):
        conn = self.member.connection()
        try:
            while True:
                self.open = self.change()
                key, method, path, body, value = self.open
                conn.request(method, path, body, FORM if body else {})
                r = conn.getresponse()
                answer = json.loads(r.read())
                if r.status not in (200, 201):
                    self.error = "%s %s answered %d %s" % (method, path, r.status, answer)
                    return
                index = answer["node"]["modifiedIndex"]
                if index <= self.index:
                    self.error = "index %d after %d" % (index, self.index)
                    return
                self.index, self.acked = index, self.acked + 1
                if key is None:
                    self.queue[answer["node"]["key"]] = value
                else:
                    self.known[key] = value
                self.open = None
        except (OSError, http.client.HTTPException, ValueError):
            pass
        finally:
            conn.close()


def compare(member, writers):
    """Holds the tree against what the writers know; settles what was on its way. Gives what is wrong."""
    have = {}
    flatten(member.ask("GET", "/v2/keys/?recursive=true").json["node"], have)
    wrong = []
    for w in writers:
        key, _, _, _, value = w.open or ("", "", "", "", "")
        if w.open and key is not None and have.get(key, GONE) == value:
            w.known[key] = value
        if w.open and key is None:   # an append that was not answered: at most one entry more, with its value
            extra = [k for k in have if k.startswith("/q%d/" % w.number) and k not in w.queue]
            if len(extra) == 1 and have[extra[0]] == value:
                w.queue[extra[0]] = value
        expected = {k: v for k, v in w.known.items() if v is not GONE}
        expected.update(w.queue)
        mine = {k: v for k, v in have.items() if k.startswith(("/w%d/" % w.number, "/q%d/" % w.number))}
        for k in sorted(set(expected) | set(mine)):
            if expected.get(k) != mine.get(k):
                wrong.append("%s: expected %.60r, found %.60r" % (k, expected.get(k), mine.get(k)))
    return wrong


def test_writes_survive_each_kill(member, options):
    r = random.Random(options.seed)
    known, queues = [{} for _ in range(WRITERS)], [{} for _ in range(WRITERS)]
    acked = cycle = 0
    last_index, end = 0, time.monotonic() + options.seconds
    while cycle < options.cycles or time.monotonic() < end:
        cycle += 1
        member.start()
        writers = [Writer(i, r.random(), member, known[i], queues[i]) for i in range(WRITERS)]
        for w in writers:
            w.start()
        time.sleep(r.random() ** 2 * options.up)   # the random point: early ones are likelier
        member.kill()
        for w in writers:
            w.join()
        member.start()
        wrong = [w.error for w in writers if w.error] + compare(member, writers)
        assert not wrong, "\n".join([*wrong[:10], member.tail()])
        index = member.index()
        assert index >= max([last_index] + [w.index for w in writers]), member.tail()
        last_index = index
        acked += sum(w.acked for w in writers)
        assert member.stop() == 0, member.tail()
        print("cycle %d: %d acknowledged writes, index %d" % (cycle, acked, index), flush=True)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--cycles", type=int, default=12 if os.environ.get("COPSE_SANITIZE", "no") == "no" else 5)
    p.add_argument("--seed", type=int, default=int(os.environ.get("SEED") or random.randrange(10 ** 6)))
    p.add_argument("--seconds", type=float, default=0, help="go on at least this long")
    p.add_argument("--up", type=float, default=1.2, help="seconds, at most, from a start to the kill")
    a, flags = p.parse_known_args()
    flags = flags or ["--snapshot-count", "150"]   # so that kills meet snapshots and purges, too
    print("SEED=%d" % a.seed)
    with tempfile.TemporaryDirectory(prefix="copse-recovery-") as top:
        member = Lone(top, flags)
        try:
            return run(names=[], args=[member, a])
        finally:
            if member.is_running():
                member.kill()


if __name__ == "__main__":
    sys.exit(main())
