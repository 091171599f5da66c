"""A member with a memory limit, and a crowd of clients for it."""
import collections
import contextlib
import resource
import socket

from lib.harness import Skipped
from lib.member import Member

LIMIT_MIB = 96
IMPATIENT = {"User-Agent": "Go-http-client/1.1"}  # it waits only a second for memory


@contextlib.contextmanager
def member(limit_mib=LIMIT_MIB, flags=()):
    with Member("--max-memory", "%dM" % limit_mib, "--workers", "2", *flags) as m:
        yield m
        peak_mib = m.resident_kib("VmHWM") // 1024
        assert peak_mib <= limit_mib, "%d MiB" % peak_mib


@contextlib.contextmanager
def crowd(m, requests, body="", header="", segment_bytes=None, receive_bytes=4096):
    """Clients that read only their status, which is counted. 0 stands for a connection that was cut."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(m.connect(receive_bytes=receive_bytes, segment_bytes=segment_bytes)) for _ in requests]
        for request, c in zip(requests, clients):
            with contextlib.suppress(ConnectionError):
                c.sendall(("%s HTTP/1.1\r\nHost: a\r\n%sContent-Length: %d\r\n\r\n%s" % (request, header, len(body), body)).encode())
        yield collections.Counter(status_of(c) for c in clients)


def needs_files(count):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < count + 90:
        raise Skipped("the limit of open files is too low")


def status_of(client):
    try:
        return int(client.recv(12, socket.MSG_WAITALL)[9:] or 0)
    except ConnectionError:
        return 0
