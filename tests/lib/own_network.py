"""A network of its own for the process that asks, with a name server that says what a test wants. So no test speaks to the
machine's. Standard library only."""
import ctypes
import fcntl
import os
import socket
import struct
import tempfile
import threading

from lib.harness import Skipped, run

CLONE_NEWUSER, CLONE_NEWNS, CLONE_NEWNET = 0x10000000, 0x00020000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 4096, 16384, 1 << 18
A, SRV = 1, 33


def start_loopback():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, 0x8914, struct.pack("16sH14x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP


def own_network(scratch):
    """False where the system does not allow it."""
    resolver = os.path.join(scratch, "resolv.conf")
    with open(resolver, "w", encoding="ascii") as f:
        f.write("nameserver 127.0.0.1\n")
    libc = ctypes.CDLL(None, use_errno=True)
    uid, gid = os.getuid(), os.getgid()
    if libc.unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET) != 0:
        return False
    try:
        for name, text in ("setgroups", "deny"), ("uid_map", "0 %d 1" % uid), ("gid_map", "0 %d 1" % gid):
            with open("/proc/self/" + name, "w", encoding="ascii") as f:
                f.write(text)
        if libc.mount(b"none", b"/", None, MS_REC | MS_PRIVATE, None) != 0 or \
                libc.mount(resolver.encode(), os.path.realpath("/etc/resolv.conf").encode(), None, MS_BIND, None) != 0:
            return False
        start_loopback()
    except OSError:
        return False
    return True


def own_mounts():
    """For root in a chroot, where no user namespace can be made. Returns False unless later mounts stay private, which needs the root
    directory to be a mount point."""
    libc = ctypes.CDLL(None, use_errno=True)
    return libc.unshare(CLONE_NEWNS) == 0 and libc.mount(b"none", b"/", None, MS_REC | MS_PRIVATE, None) == 0


def own_network_as_root():
    """Own mounts and an own network without a user namespace, so that a server can change to another user. False if not allowed."""
    if not own_mounts() or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return False
    start_loopback()
    return True


def run_in_own_network():
    """Runs the cases of the script, which may listen on all addresses."""
    with tempfile.TemporaryDirectory() as scratch:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        return run()


def packed(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.split(".") if part) + b"\0"


class NameServer(threading.Thread):
    """Every name but those of MISSING is at 127.0.0.1, or where ADDRESSES says; RECORDS: (port, target) of services. While it is
    UNWELL it has no answer. It drops queries for the names of SILENT. ASKED lists the names of all queries.
    A response that has services passes through DAMAGE."""

    def __init__(self):
        super().__init__(daemon=True)
        self.records = {}
        self.addresses = {}
        self.asked = []
        self.missing = set()
        self.refused = set()
        self.silent = set()
        self.unwell = False
        self.damage = lambda response: response
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        self.start()

    def run(self):
        while True:
            query, sender = self.socket.recvfrom(4096)
            if not query:
                return  # the socket was shut down
            end = query.index(b"\0", 12) + 5
            kind = struct.unpack("!H", query[end - 4:end - 2])[0]
            at, name = 12, []
            while query[at]:
                name.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            name = ".".join(name).lower()
            self.asked.append(name)
            if name in self.silent:
                continue
            data = []
            if kind == A and not name.startswith("_") and name not in self.missing:
                data = [socket.inet_aton(self.addresses.get(name, "127.0.0.1"))]
            elif kind == SRV:
                data = [struct.pack("!HHH", 0, 0, port) + packed(target) for port, target in self.records.get(name, [])]
            code = 3 if name in self.missing or name.startswith("_") and name not in self.records else 0
            if self.unwell:
                code, data = 2, []
            if name in self.refused:
                code, data = 5, []
            head = query[:2] + struct.pack("!HHHHH", 0x8580 | code, 1, len(data), 0, 0)
            answers = b"".join(b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 1, len(d)) + d for d in data)
            response = head + query[12:end] + answers
            self.socket.sendto(self.damage(response) if kind == SRV and data else response, sender)
