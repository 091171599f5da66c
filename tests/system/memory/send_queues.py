#!/usr/bin/env python3
# suites: slow
"""A control group counts the kernel's send queues, so a server keeps them small in a small container, and only there."""
import contextlib
import json
import os
import pathlib
import re
import sys
import tempfile
import time

from lib.harness import Skipped, open_watch, read_until, run, wait_for
from lib.member import Member
from system.memory.helpers.small_container import container_of

MIB = 1 << 20
WATCHERS, VALUE_BYTES = 100, 1_000_000


def sockets_of(member):
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text(encoding="ascii").splitlines()]
    return [row for row in rows if row[1].endswith(":%04X" % member.port)]


def queued_bytes(member):
    """What the kernel has yet to deliver, for each connection of a client."""
    return [int(row[4].partition(":")[0], 16) for row in sockets_of(member) if row[3] == "01"]


def counted_bytes(member):
    return int(re.search(r"^copse_send_queues_bytes (\d+)", member.ask("GET", "/metrics").text, re.M)[1])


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


@contextlib.contextmanager
def with_idle_watches(limit_mib, watches, *flags):
    with tempfile.TemporaryDirectory() as directory, Member(*flags, prefix=container_of(limit_mib * MIB, directory)) as m:
        with contextlib.ExitStack() as stack:
            for _ in range(watches):
                read_until(stack.enter_context(open_watch(m, "/idle")), b"\r\n\r\n")
            yield m


def test_idle_watches_leave_the_room_to_a_paused_watcher():
    with with_idle_watches(256, 500) as m, open_watch(m, "/big", receive_bytes=4096) as watcher:
        read_until(watcher, b"\r\n\r\n")
        m.put("/big", "x" * VALUE_BYTES)
        wait_for(lambda: max(queued_bytes(m)) > VALUE_BYTES / 2, "the queue stays small")


def read_listing_slowly(keys):
    """The beginning takes longer than the time-out. The listing must be whole, and the connection must stay open."""
    with with_idle_watches(64, 200, "--idle-timeout", "10") as m, contextlib.closing(m.connection()) as client:
        for n in range(keys):
            m.put("/d/%d" % n, "x" * 25000)
        client.sock = m.connect(receive_bytes=16384)
        client.request("GET", "/v2/keys/d")
        response, body = client.getresponse(), b""
        for _ in range(150):
            body += response.read(4096)
            time.sleep(0.1)
        assert len(json.loads(body + response.read())["node"]["nodes"]) == keys
        client.request("GET", "/version")
        assert client.getresponse().status == 200


def test_a_slow_reader_is_not_idle_while_the_server_waits_for_room_in_its_queue():
    read_listing_slowly(200)


def test_a_slow_reader_is_not_idle_once_the_whole_response_is_in_its_queue():
    read_listing_slowly(50)


def test_the_queue_of_a_closed_connection_still_counts():
    """The kernel keeps it for minutes, so each such client would otherwise get the room anew."""
    with Member() as m:
        m.put("/big", "x" * (VALUE_BYTES // 2))
        with open_watch(m, "/big", "", "Connection: close\r\n", receive_bytes=4096) as client:
            read_until(client, b"xxx")
            port = ":%04X" % client.getsockname()[1]
            wait_for(lambda: any(row[2].endswith(port) and row[9] == "0" for row in sockets_of(m)), "the socket keeps its inode", pause_s=1)
            assert counted_bytes(m) > VALUE_BYTES / 4


def test_the_count_returns_to_zero():
    """Each way in which a queue ends must give its room back, or all later queues would stay small."""
    def read(client):
        read_until(client, b'END"')

    def hang_up(client):
        client.close()

    with Member() as m:
        index = m.put("/big", "x" * (VALUE_BYTES // 2) + "END")
        stream, last = "wait=true&stream=true&waitIndex=%d" % index, "Connection: close\r\n"
        for query, headers, end in (stream, "", read), (stream, "", hang_up), ("", "", read), ("", last, hang_up):
            with open_watch(m, "/big", query, headers, receive_bytes=4096) as client:
                wait_for(lambda: counted_bytes(m) > 0, "the queue is not counted")
                end(client)
                wait_for(lambda: counted_bytes(m) == 0, "the count stays after " + end.__name__)


if __name__ == "__main__":
    sys.exit(run())
