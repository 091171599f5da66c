#!/usr/bin/env python3
# suites: slow
"""A fault can last for days. Meanwhile the server pauses between its retries, even though keys expire and clients keep asking."""
import contextlib
import resource
import signal
import sys
import time
from pathlib import Path

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.loop import Loop, looping
from lib.member import Member, Proxy, free_url
from lib.preload import replacing
from lib.rest import stay_idle
from system.disk.helpers.slow_disk import frozen_disk, launch_on_slow_disk

REQUESTS = [("PUT", "/v2/keys/k", "value=x"), ("GET", "/v2/keys/k?quorum=true"), ("GET", "/v2/keys/k?minIndex=1000000"),
            ("GET", "/v2/keys/never?wait=true"), ("POST", "/v2/leases/lock", "ttl=1")]

# While the file exists that $FAULT names, nothing can be written to a file whose path contains $PART.
NO_ROOM = """
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at)
{
    char link[32], path[4096] = "";
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    if (access(getenv("FAULT"), F_OK) == 0 && readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, getenv("PART"))) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, bytes, n, at);
}
"""


def idle_beside_clients(*servers):
    """The clients keep coming, or a spin could end with the request that caused it."""
    def ask(server, request):
        server.try_ask(*request, timeout=0.5)
        time.sleep(0.5)

    with looping(Loop(ask, server, request) for server in servers for request in REQUESTS) as clients:
        wait_for(lambda: all(client.count >= 2 for client in clients), "a client hangs")
        stay_idle(*servers)


def set_timers(m):
    wait_for(lambda: m.ask("POST", "/v2/leases/held", "ttl=2").status == 201, "no lease")
    m.insist("/expires", "x&ttl=1")


@contextlib.contextmanager
def without_room(c, members, part="/member/"):
    """Starts the cluster, fills the disks of MEMBERS, and checks at the end that they recover."""
    fault, library = Path(c.top, "fault"), replacing(members[0], NO_ROOM)
    for m in c.all:
        m.launch(c.initial(), *c.flags, **({"LD_PRELOAD": library, "FAULT": str(fault), "PART": part} if m in members else {}))
    for m in c.all:
        m.wait_healthy()
    set_timers(c.leader())
    fault.touch()
    try:
        yield
    finally:
        fault.unlink()
    for m in members:
        m.insist("/k", "again")


def write_until_logged(m, event, value="x"):
    def is_logged():
        m.try_ask("PUT", "/v2/keys/filler", "value=" + value, timeout=1)
        return event in m.log()

    wait_for(is_logged, "%s does not log %s" % (m.name, event))


def test_a_frozen_disk():
    with Cluster(1) as c:
        m = c.all[0]
        launch_on_slow_disk(c, m)
        set_timers(m)
        with frozen_disk(c):
            wait_for(lambda: m.ask("GET", "/readyz").status == 503, "the member does not notice")
            idle_beside_clients(m)


def test_one_member_is_down_and_then_the_majority():
    with Cluster(3) as c:
        c.start()
        down, frozen, last = sorted(c.all, key=Member.leads)
        down.kill()
        idle_beside_clients(frozen, last)
        set_timers(last)
        frozen.signal(signal.SIGSTOP)
        last.logs("leader.missed")
        idle_beside_clients(last)


def test_a_full_disk_of_a_single_server():
    with Cluster(1) as c, without_room(c, c.all):
        write_until_logged(c.all[0], "wal.no_room")
        idle_beside_clients(*c.all)


def test_a_full_disk_of_one_member():
    with Cluster(3) as c, without_room(c, c.all[:1]):
        write_until_logged(c.all[0], "wal.no_room")
        idle_beside_clients(*c.all)


def test_full_disks_of_all_members():
    with Cluster(3) as c, without_room(c, c.all):
        write_until_logged(c.all[0], "wal.no_room")
        idle_beside_clients(*c.all)


def test_no_room_for_the_next_segment():
    with Cluster(1) as c, without_room(c, c.all, ".tmp"):
        write_until_logged(c.all[0], "wal.no_room", "x" * 500000)
        idle_beside_clients(*c.all)


def test_no_room_for_snapshots():
    with Cluster(1, "--snapshot-count", "20") as c, without_room(c, c.all, "/snap/"):
        write_until_logged(c.all[0], "snapshot.failed", "x" * 30000)
        idle_beside_clients(*c.all)


def test_no_room_for_the_note_of_applied_entries():
    with Cluster(3) as c, without_room(c, c.all, "/lineage"):
        write_until_logged(c.all[0], "lineage.not_noted")
        idle_beside_clients(*c.all)


def test_no_room_for_the_note_of_the_time():
    with Cluster(1) as c:
        m = c.all[0]
        m.launch(LD_PRELOAD=replacing(m, NO_ROOM), FAULT=c.top, PART="/member/time").logs("time.not_noted")
        idle_beside_clients(m)


def test_the_log_is_gone():
    with Member() as m:
        set_timers(m)
        Path(m.data, "member/wal").rename(m.dir + "/away")
        write_until_logged(m, "wal.gone")
        idle_beside_clients(m)
        m.kill()


def test_no_descriptor_is_left():
    with Member() as m:
        limits = resource.prlimit(m.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(m.process.pid, resource.RLIMIT_NOFILE, (8, limits[1]))
        idle_beside_clients(m)
        resource.prlimit(m.process.pid, resource.RLIMIT_NOFILE, limits)
        m.insist("/k", "again")


def test_an_added_member_never_starts():
    with Cluster(3) as c:
        c.start()
        added = {"peerURLs": [free_url()]}
        wait_for(lambda: c.leader().ask("POST", "/v2/members", added).status in (201, 409), "the member is not added")
        idle_beside_clients(*c.all)


def test_a_founder_a_joiner_and_a_proxy_find_nobody():
    with Cluster(3) as c:
        founder, absent = c.all[:2]
        c.launch(founder)
        joiner = c.more()
        joiner.cluster_flag = "--join"
        joiner.launch(absent.peer)
        proxy = c.more(Proxy).launch("absent=" + absent.peer)
        founder.logs("server.serving")
        joiner.logs("bootstrap.waiting")
        proxy.serves()
        idle_beside_clients(founder, joiner, proxy)
        joiner.kill()


if __name__ == "__main__":
    sys.exit(run(jobs=7))
