#!/usr/bin/env python3
# suites: address release
"""The limits of 10 to 60 seconds in lock, pop and rollout --wait. The tests move the client's clocks, and do not wait that long."""
import contextlib
import json
import os
import pathlib
import queue
import sys
import threading

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member, environment
from lib.preload import replacing
from system.ctl.helpers.meddler import HANG_UP, UNAVAILABLE, Meddler
from system.rollout.helpers.machines import Site, pull_once, store, waiting_rollout

TTL = "--ttl", "1h"
# The clocks are ahead by as many seconds as the file $AHEAD has bytes. A sleep is cut short, so that the client notices that.
MOVED_CLOCKS = r"""
#include <poll.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *t)
{
    struct stat file;
    int rc = syscall(SYS_clock_gettime, id, t);
    if (rc == 0 && (id == CLOCK_MONOTONIC || id == CLOCK_BOOTTIME) && getenv("AHEAD") && stat(getenv("AHEAD"), &file) == 0)
        t->tv_sec += file.st_size;
    return rc;
}
int poll(struct pollfd *fds, nfds_t count, int ms)
{
    return syscall(SYS_ppoll, fds, count, ms < 0 ? NULL : &(struct timespec){0, (ms < 100 ? ms : 100) * 1000000L}, NULL, 0);
}
"""


class Clock:
    """Of the clients that run with `env`."""

    def __init__(self, m):
        self.file = pathlib.Path(m.dir, "ahead")
        self.file.touch()
        self.env = environment(LD_PRELOAD=replacing(m, MOVED_CLOCKS), AHEAD=str(self.file),
                               ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")

    def advance(self, seconds):
        os.truncate(self.file, self.file.stat().st_size + seconds)


def refused_for(m, start, times_s, *words):
    """Runs a client whose requests that begin with START get HTTP 503, each after the next of TIMES_S, which must all be used.
    A further request would succeed. Returns its exit status and output."""
    clock, left_s = Clock(m), list(times_s)

    def meddle(line):
        if not line.startswith(start) or not left_s:
            return None
        clock.advance(left_s.pop(0))
        return UNAVAILABLE
    with Meddler(m, meddle) as gateway, Background(m.ctl_words("--endpoints", gateway.url, *words), env=clock.env) as client:
        client.ended()
        assert not left_s, client.text()
        return client.returncode, client.text()


@contextlib.contextmanager
def deaf_waiter(m, clock, *options):
    """A client that waits for /lock behind a gateway that never answers a watch. Gives the client, and a function that returns
    the method of its next request."""
    methods, is_over = queue.Queue(), threading.Event()

    def meddle(line):
        if "wait=true" in line:
            methods.put("WATCH")
            is_over.wait()
            return HANG_UP
        if line.startswith("POST"):
            methods.put("POST")
        return None
    with Meddler(m, meddle) as gateway, \
            Background(m.ctl_words("--endpoints", gateway.url, "lock", *options, "/lock", "--", "true"), env=clock.env) as client:
        try:
            yield client, lambda: methods.get(timeout=PATIENCE_S)
        finally:
            is_over.set()


def test_lock_watches_for_30_s_and_tries_again_after_60_s():
    """No event comes if the cluster has lost its data."""
    with Member() as m:
        clock = Clock(m)
        m.ask("POST", "/v2/leases/lock", "ttl=3600")
        with deaf_waiter(m, clock, *TTL) as (client, next_request):
            assert [next_request(), next_request()] == ["POST", "WATCH"]
            m.ctl("rm", "/lock")
            clock.advance(30)
            assert next_request() == "WATCH"
            clock.advance(30)
            assert next_request() == "POST"
            assert (client.ended(), client.text()) == (0, "")


def test_lock_retries_its_release_for_60_s():
    with Member() as m:
        words = "lock", *TTL, "/lock", "--", "true"
        assert refused_for(m, "DELETE", [45], *words) == (0, "") and m.node("/lock") is None
        status, text = refused_for(m, "DELETE", [45, 15], *words)
        assert status == 0 and "it could not be released" in text and m.node("/lock") is not None


def test_pop_retries_a_removal_for_30_s():
    with Member() as m:
        for job in "first", "second":
            m.ask("POST", "/v2/keys/q", "value=" + job)
        assert refused_for(m, "DELETE /v2/pop", [15], "pop", *TTL, "/q") == (0, "first\n")
        assert refused_for(m, "DELETE /v2/pop", [15, 15], "pop", *TTL, "/q")[0] == 4
        assert m.ctl("pop", *TTL, "/q").stdout == "second\n"


def test_pop_follows_the_members_while_its_job_outlasts_the_wait():
    def meddle(line):
        if not line.startswith("GET /v2/members"):
            return None
        looks.append(line)
        return 200, json.dumps({"members": [{"id": "1", "name": "m", "clientURLs": [gateway.url]}]})
    looks = []
    with Member() as m, Meddler(m, meddle) as gateway:
        clock = Clock(m)
        m.ask("POST", "/v2/keys/q", "value=job")
        words = [word for word in m.ctl_words("--endpoints", gateway.url) if word != "--no-sync"]
        with Background([*words, "pop", *TTL, "--wait", "5m", "/q", "--", "sh", "-c", "echo begun; exec sleep 1000"], env=clock.env) as worker:
            worker.says("begun")
            looks.clear()
            clock.advance(30 * 60)  # a renewal is due
            wait_for(lambda: looks, "a look at the members")


def test_rollout_gives_a_failure_10_s_to_pass():
    with Member() as m, Site(m) as site:
        clock = Clock(m)
        good = pull_once(site, "m")
        site.ctl("pull", "--check", "false", "--report", "/status/m", "/web", "checked", status=6)
        failed = site.report("m")
        with waiting_rollout(site, env=clock.env) as waiting:
            waiting.says("/v2/watch", 2)  # it has seen the failure twice
            store(site, "m", good)
            assert waiting.ended() == 0
        store(site, "m", failed)
        with waiting_rollout(site, env=clock.env) as waiting:
            clock.advance(10)
            watches = waiting.text().count("/v2/watch")
            assert waiting.ended() == 5 and waiting.text().count("/v2/watch") <= watches + 1


if __name__ == "__main__":
    sys.exit(run())
