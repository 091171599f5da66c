#!/usr/bin/env python3
# suites: slow
"""Wall clocks that are wrong and are set while servers run: a key lives as long as its TTL says, and `expiration` is that of
the corrected clock.

  COPSE=src/copse clocks.py [NAME ...]

The servers run under libfaketime, which changes their wall clock alone, and a library that says whether it is synchronized.
Skipped where libfaketime is not installed. It does not go together with the sanitizers, which want to be loaded first.
Standard library only.
"""
import glob
import os
import subprocess
import sys
import time

from lib import harness
from lib.cluster import Cluster
from lib.harness import Skipped, wait_for
from lib.member import Member
from system.cluster.lease import TTL, Lease

LIBRARY = (glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1") + [None])[0]
HOUR = 3600

# What the kernel says of its clock: it is synchronized as long as there is the file $SYNCED.
ADJTIMEX = r'''
#include <stdlib.h>
#include <sys/timex.h>
#include <unistd.h>
int adjtimex(struct timex *t)
{
    t->maxerror = access(getenv("SYNCED"), F_OK) == 0 ? 1000 : 16000000;
    return 0;
}
'''


class WithClock(Member):
    """Its wall clock is off by what its clock file says."""
    off = 0

    def __init__(self, *flags, top, name):
        super().__init__(*flags, top=top, name=name)
        self.clock = os.path.join(top, name + ".clock")
        self.synced = os.path.join(top, name + ".synced")
        self.library = os.path.join(top, "adjtimex.so")
        if not os.path.exists(self.library):
            subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", self.library], input=ADJTIMEX.encode(), check=True)

    def set_clock(self, off):
        """As a whole: the server reads the file at any time."""
        with open(self.clock + ".new", "w", encoding="ascii") as f:
            f.write("%+d\n" % off)
        os.rename(self.clock + ".new", self.clock)

    def synchronize(self, on=True):
        if on:
            open(self.synced, "wb").close()
        elif os.path.exists(self.synced):
            os.remove(self.synced)

    def reboot(self):
        """While the server is stopped: its note of the time is of another boot then, and NTP has not set the clock."""
        assert self.process is None
        with open(os.path.join(self.data, "member", "time"), "r+b") as f:
            f.write(b"%016x" % 1)
        self.synchronize(False)

    def launch(self, cluster=None, *flags):
        return super().launch(cluster, *flags, LD_PRELOAD=LIBRARY + ":" + self.library, SYNCED=self.synced,
                              FAKETIME_TIMESTAMP_FILE=self.clock, FAKETIME_NO_CACHE="1", FAKETIME_DONT_FAKE_MONOTONIC="1")

    def kill(self):
        """The library would have removed these at an orderly end."""
        pid = self.process.pid
        super().kill()
        for name in "faketime_shm_%d", "sem.faketime_sem_%d":
            if os.path.exists("/dev/shm/" + name % pid):
                os.remove("/dev/shm/" + name % pid)


def group_of(n, off):
    g = Cluster(n, member=WithClock)
    for m in g.all:
        m.set_clock(off)
    return g


def restart(g, m):
    assert m.stop() == 0
    g.start(m)


def one_corrected(off):
    """Started with a wrong clock that is corrected seconds later, and restarted before and after."""
    with group_of(1, off) as g:
        g.start()
        m = g.all[0]
        before = Lease(m, "/before")
        restart(g, m)
        before.check_ttl(m)
        m.set_clock(0)
        before.check(m)
        after = Lease(m, "/after")
        for _ in range(2):
            before.check(m)
            after.check(m)
            m.kill()
            g.start(m)
        short = Lease(m, "/short", 1)
        wait_for(lambda: m.node(short.key) is None, "a key that outlives its TTL")


def test_never_set():
    one_corrected(-int(time.time()) + 100)


def test_slow():
    one_corrected(-2 * HOUR)


def test_fast():
    one_corrected(2 * HOUR)


def test_restarted_with_a_wrong_clock():
    with group_of(1, 0) as g:
        g.start()
        m = g.all[0]
        lease = Lease(m, "/k")
        for off in 2 * HOUR, -2 * HOUR, 0:
            assert m.stop() == 0
            m.set_clock(off)
            g.start(m)
            lease.check_ttl(m)
        lease.check(m)


def reboot_one_and_restart_the_others():
    """Returns whether the rebooted member has become the leader."""
    with group_of(3, 0) as g:
        g.start()
        lease, rebooted = Lease(g.all[0], "/k"), g.leader()
        others = [m for m in g.all if m is not rebooted]
        for m in others:
            m.has("/k", "x")
        for m in others:
            assert m.stop() == 0
        rebooted.kill()
        rebooted.reboot()
        rebooted.set_clock(TTL + 200)
        rebooted.launch(g.initial(), "--heartbeat-interval", "20", "--election-timeout", "200")  # so it mostly wins
        g.start(*others)
        rebooted.insist("/after", "x")
        assert rebooted.get("/k") == "x", "the key has expired early"
        lease.check_ttl(rebooted)
        return g.leader() is rebooted


def test_rebooted_leader_takes_the_time_of_restarted_members():
    wait_for(reboot_one_and_restart_the_others, "the rebooted member never leads")


def test_rolling_restart():
    """All clocks are corrected one after the other, and so are the members restarted; each leads once."""
    with group_of(3, 2 * HOUR) as g:
        g.start()
        lease = Lease(g.all[0], "/k")
        for m in g.all:
            m.set_clock(0)
        for m in g.all:
            restart(g, m)
            lease.check(m)
        for m in g.all:
            lease.check(m)


def test_clocks_that_differ():
    """Whoever leads shows its own clock; no TTL changes."""
    with group_of(3, 0) as g:
        for i, m in enumerate(g.all):
            m.set_clock(i * HOUR)
        g.start()
        lease = Lease(g.all[0], "/k")
        for _ in range(3):
            leader = g.leader()
            restart(g, leader)
            for m in g.all:
                lease.check_ttl(m)


def off_for_a_night(n, synced_first):
    """All machines: what was to expire meanwhile has, and an older program could still use the data."""
    with group_of(n, 0) as g:
        for m in g.all:
            m.synchronize()
        g.start()
        gone, stays = Lease(g.all[0], "/gone", 4 * HOUR), Lease(g.all[0], "/stays", 12 * HOUR)
        for m in g.all:
            m.has("/stays", "x")
        for m in g.all:
            assert m.stop() == 0
        for m in g.all:
            m.reboot()
            m.set_clock(8 * HOUR)
            m.synchronize(synced_first)
        g.start()
        if not synced_first:
            gone.check_ttl(g.all[0])
            for m in g.all:
                m.synchronize()
        stays.ttl -= 8 * HOUR
        for m in g.all:
            wait_for(lambda m=m: m.node("/gone") is None, "a key outlives its TTL by a night")
            stays.check_ttl(m)
            assert "level.raise" not in m.log()


def test_off_for_a_night():
    off_for_a_night(1, True)


def test_off_for_a_night_and_synchronized_later():
    off_for_a_night(1, False)


def test_all_members_off_for_a_night():
    off_for_a_night(3, False)


def main():
    if LIBRARY is None:
        raise Skipped("libfaketime is not installed")
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        raise Skipped("libfaketime does not go together with the sanitizers")
    return harness.run(jobs=4)


if __name__ == "__main__":
    sys.exit(main())
