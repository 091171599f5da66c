#!/usr/bin/env python3
# suites: slow long
"""The disk of a member hangs, or its file system is frozen."""
import signal
import socket
import sys
import time
from pathlib import Path

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import copse
from system.disk.helpers.slow_disk import frozen_disk, launch_on_slow_disk

HANG_S = 10  # WAL_HANG_S
SLOW_S = 1  # SLOW_SYNC_MS


def test_a_frozen_file_system_does_not_stop_the_watchdog():
    """While a key has a ttl, the member notes the time once a minute. That is the first write that waits."""
    with Cluster(1) as c, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        m = c.all[0]
        manager.bind(c.top + "/notify")
        manager.settimeout(PATIENCE_S)
        launch_on_slow_disk(c, m, NOTIFY_SOCKET=c.top + "/notify", WATCHDOG_USEC="1500000")
        m.ctl("set", "--ttl", "3600", "/k", "1")
        with frozen_disk(c):
            pings = 0
            while pings < 15:  # more than the socket can have queued
                pings += b"WATCHDOG=1" in manager.recv(4096) and Path(c.top, "held").exists()


def test_a_hung_disk_is_reported_until_it_moves():
    with Cluster(3) as c:
        first, second, hung = c.all
        c.start(first, second)
        launch_on_slow_disk(c, hung)

        def shows(*texts):
            return all(map(first.ctl("status", status=None).stdout.count, texts))
        with frozen_disk(c):
            first.insist("/k", "1")
            hung.logs("wal.hangs")
            wait_for(lambda: shows("2 of 3 members up; one more failure", "m3 stores no writes"), "status does not name the disk")
            assert "the others are too few" in first.ctl("member", "remove", second.name, status=1).stderr
            assert [hung.ask("GET", path).status for path in ("/health", "/readyz", "/livez")] == [503, 503, 200]
            assert "\ncopse_healthy 0\n" in hung.ask("GET", "/metrics").text
        hung.wait_healthy()
        wait_for(lambda: shows("3 of 3 members up"), "the member stays failing")


def test_a_hung_disk_gets_no_closing_record():
    """The stop has to wait for the sync that hangs, but begins no other."""
    with Cluster(1) as c:
        m = c.all[0]
        launch_on_slow_disk(c, m, HOLD_NO_WRITES="1")

        def last_record():
            return [line for line in copse("dump", "--log", m.data)[1].split("\n") if '"record"' in line][-1]
        m.put("/k", "1")
        with m.connect() as s, frozen_disk(c):
            s.sendall(b"PUT /v2/keys/k?value=2 HTTP/1.0\r\n\r\n")
            m.logs("wal.hangs")
            m.signal(signal.SIGTERM)
            m.logs("wal.not_sealed")
        assert m.ended() == 0
        assert '"record":"entry"' in last_record()
        m.start().put("/k", "3")
        assert m.stop() == 0
        assert '"record":"state"' in last_record()


def test_slow_syncs_only_warn():
    with Cluster(1) as c:
        m, held = c.all[0], Path(c.top, "held")
        launch_on_slow_disk(c, m)

        def warns_after_a_slow_write():
            with m.connect() as s:
                with frozen_disk(c):
                    held.unlink(missing_ok=True)
                    s.sendall(b"PUT /v2/keys/k?value=1 HTTP/1.0\r\n\r\n")
                    wait_for(held.exists, "nothing waits for the disk")
                    time.sleep(SLOW_S + 0.1)
                s.recv(1)
            return "m1 has a slow disk" in m.ctl("status", status=None).stdout
        wait_for(warns_after_a_slow_write, "status does not name the disk")
        m.logs("wal.slow")
        assert m.ask("GET", "/health").status == m.ask("GET", "/readyz").status == 200
        wait_for(lambda: m.put("/k", "2") and "slow disk" not in m.ctl("status", status=None).stdout, "the warning stays")


def test_a_stopped_process_is_no_hung_disk():
    with Cluster(3) as c:
        first, second, stopped = c.all
        c.start(first, second)
        launch_on_slow_disk(c, stopped)
        with frozen_disk(c):
            first.insist("/k", "1")
            wait_for(Path(c.top, "held").exists, "nothing waits for the disk")
            stopped.signal(signal.SIGSTOP)
            time.sleep(HANG_S + 1)
            stopped.signal(signal.SIGCONT)
            resumed = time.monotonic()
            stopped.logs("wal.hangs")
            assert time.monotonic() - resumed > HANG_S - 1, "the pause has counted"


if __name__ == "__main__":
    sys.exit(run(jobs=3))
