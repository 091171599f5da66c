"""Servers whose wall clock a test can set, with libfaketime."""
import calendar
import contextlib
import glob
import os
import re
import subprocess
import time

from lib.cluster import Cluster
from lib.harness import Skipped
from lib.member import Member
from lib.preload import needs_preloading
from system.time.helpers.lease import ERROR_S, Lease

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


def needs_faketime():
    if LIBRARY is None:
        raise Skipped("libfaketime is not installed")
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        raise Skipped("libfaketime does not go together with the sanitizers")
    needs_preloading(Member.program)


@contextlib.contextmanager
def corrected_member(off):
    """Returns a single member whose clock was OFF seconds ahead and is right now, and a key that got its TTL before that."""
    with group_of(1, off) as g:
        g.start()
        m = g.all[0]
        lease = Lease(m, "/k")
        m.set_clock(0)
        lease.check(m)
        yield m, lease


def check_time_of_backup(message, earliest):
    """The minute that MESSAGE names is between EARLIEST and now."""
    shown = calendar.timegm(time.strptime(re.search(r"\S+ \S+(?= UTC)", message)[0], "%Y-%m-%d %H:%M"))
    assert earliest - 60 - ERROR_S <= shown <= time.time() + ERROR_S, message
