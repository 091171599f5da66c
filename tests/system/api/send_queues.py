#!/usr/bin/env python3
# suites: slow
"""A control group counts the kernel's send queues, so a server keeps them small in a small container, and only there."""
import contextlib
import os
import pathlib
import sys
import tempfile

from lib.harness import Skipped, open_watch, read_until, run, wait_for
from lib.member import Member
from system.api.small_container import container_of

MIB = 1 << 20
WATCHERS, VALUE_BYTES = 100, 1_000_000


def queued_bytes(member):
    """What the kernel has yet to deliver, for each connection of a client."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text(encoding="ascii").splitlines()]
    return [int(row[4].partition(":")[0], 16) for row in rows if row[1].endswith(":%04X" % member.port) and row[3] == "01"]


@contextlib.contextmanager
def paused_watchers(member):
    """Yields their sockets once the server has begun to send a large event to each."""
    with contextlib.ExitStack() as stack:
        watchers = [stack.enter_context(open_watch(member, "/big", receive_bytes=4096)) for _ in range(WATCHERS)]
        for watcher in watchers:
            read_until(watcher, b"\r\n\r\n")
        member.put("/big", "x" * VALUE_BYTES + "END")
        wait_for(lambda: sum(n > 0 for n in queued_bytes(member)) >= WATCHERS, "the event is not sent")
        yield watchers


def test_a_small_container_has_small_queues():
    with tempfile.TemporaryDirectory() as directory, Member(prefix=container_of(64 * MIB, directory)) as m, paused_watchers(m) as watchers:
        for watcher in watchers[:3]:  # meanwhile, the server sends the others all that it may
            assert read_until(watcher, b'END"').count(b"x") >= VALUE_BYTES
        assert sum(queued_bytes(m)) < 20 * MIB


def test_a_small_limit_on_a_large_host_leaves_the_queues_large():
    with tempfile.TemporaryDirectory() as directory:
        if os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") < 1024 * MIB:
            raise Skipped("this host has less than 1 GiB")
        with Member("--max-memory", "64M", prefix=container_of(1024 * MIB, directory)) as m, paused_watchers(m):
            wait_for(lambda: sum(queued_bytes(m)) > 20 * MIB, "the queues stay small")


if __name__ == "__main__":
    sys.exit(run())
