"""Checks that a server does not waste the processor. Both wait for a quiet moment, so a busy machine cannot fail them."""
import contextlib
import os
import time
from pathlib import Path

from lib.harness import wait_for

WINDOW_S = 1.5  # longer than the usual pause between retries
IDLE_SHARE = 0.05


def stat_fields(directory):
    """Those after the name, which may contain spaces."""
    return Path(directory, "stat").read_text(encoding="latin-1").rpartition(") ")[2].split()


def comes_to_rest(server):
    """A thread that spins is never seen asleep."""
    def sleeps(thread):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return stat_fields(thread)[0] == "S"
        return True

    for thread in Path("/proc/%d/task" % server.process.pid).iterdir():
        wait_for(lambda: sleeps(thread), "a thread spins")


def stay_idle(*servers):
    """Also finds retries without a pause, whose threads sleep while they wait for each other. Sanitizers are too slow for it."""
    def used_s():
        return [sum(map(int, stat_fields("/proc/%d" % s.process.pid)[11:13])) / os.sysconf("SC_CLK_TCK") for s in servers]

    def are_idle():
        before = used_s()
        time.sleep(WINDOW_S)
        return all(now - then < WINDOW_S * IDLE_SHARE for now, then in zip(used_s(), before))

    wait_for(are_idle, "a server keeps the processor busy")
    for server in servers:
        comes_to_rest(server)
