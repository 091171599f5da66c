"""Simulated machines. Each makes the requests of `pull --watch --report`, on the same two connections."""
import collections
import contextlib
import heapq
import json
import random
import re
import select
import socket
import ssl
import time
import urllib.parse
from typing import Generator, Iterable

REPORT_TTL_S = 10 * 365 * 86400
PATIENCE_S = 60

# A task yields the socket and the event that it waits for, or the seconds that it sleeps.
Task = Generator[tuple[socket.socket, int] | float, None, None]


class Connection:
    def __init__(self, source: str, port: int, tls: ssl.SSLContext | None, headers: str) -> None:
        self.socket, self.tls, self.headers, self.received = socket.socket(), tls, headers, b""
        self.source, self.port, self.is_chunked = source, port, False

    def open(self) -> Task:
        self.socket.close()
        self.socket = socket.socket()
        self.socket.setblocking(False)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.bind((self.source, 0))
        self.socket.connect_ex(("127.0.0.1", self.port))
        yield self.socket, select.EPOLLOUT
        if self.tls:
            self.socket = self.tls.wrap_socket(self.socket, server_hostname="127.0.0.1", do_handshake_on_connect=False)
            while True:
                with contextlib.suppress(ssl.SSLWantReadError):
                    self.socket.do_handshake()
                    return
                yield self.socket, select.EPOLLIN

    def receive(self) -> Task:
        while True:
            try:
                part = self.socket.recv(65536)
                break
            except (BlockingIOError, ssl.SSLWantReadError):
                yield self.socket, select.EPOLLIN
        if not part:
            raise ConnectionError("closed by the member")
        self.received += part

    def read_past(self, mark: bytes) -> Task:
        while mark not in self.received:
            yield from self.receive()
        self.received = self.received.partition(mark)[2]

    def ask(self, head: str) -> Task:
        """Leaves the body in self.received; of a chunked one, what has come so far."""
        while True:
            self.received = b""
            self.socket.sendall(f"{head}\r\nHost: copse\r\n{self.headers}\r\n".encode())
            yield self.socket, select.EPOLLIN
            while b"\r\n\r\n" not in self.received:
                yield from self.receive()
            answer, _, self.received = self.received.partition(b"\r\n\r\n")
            length = re.search(rb"Content-Length: (\d+)", answer)
            self.is_chunked = length is None
            while length and len(self.received) < int(length[1]):
                yield from self.receive()
            if b"Retry-After" not in answer or b'"errorCode":110' not in self.received:  # pull waits only to sign in
                break
            yield random.uniform(1, 1.25)
        if not answer.startswith(b"HTTP/1.1 20"):
            raise ConnectionError(f"{head[:16]}: {answer[9:12]!r} {self.received[:100]!r}")


class Machine:
    def __init__(self, number: int, port: int, tls: ssl.SSLContext | None, headers: str) -> None:
        source = f"127.1.{number // 250}.{number % 250 + 1}"  # one address would run out of ports
        self.watch, self.requests = (Connection(source, port, tls, headers) for _ in range(2))
        self.key, self.index = f"/status/web/m{number}", 0
        self.inputs = f"/v2/watch?tree=/web/&key=/hosts/m{number}&hidden"

    def put(self, **fields: object) -> Task:
        condition = {"prevIndex": str(self.index)} if self.index else {"prevExist": "false"}
        query = urllib.parse.urlencode({**fields, **condition, "ttl": REPORT_TTL_S})
        yield from self.requests.ask(f"PUT /v2/keys{self.key}?{query} HTTP/1.1\r\nContent-Length: 0")
        self.index = json.loads(self.requests.received)["node"]["modifiedIndex"]

    def start(self, report: str) -> Task:
        yield from self.requests.open()
        yield from self.put(value=report)
        yield from self.open_watch()

    def open_watch(self) -> Task:
        yield from self.watch.open()
        yield from self.watch.ask(f"GET {self.inputs}&pulse&since=now&trial={self.key} HTTP/1.1")

    def read(self) -> Task:
        yield from self.requests.ask(f"GET {self.inputs}&quorum=true&value64=true&timeout=0 HTTP/1.1")
        yield from self.requests.read_past(b'"action":"sync"')
        if self.requests.is_chunked:
            yield from self.requests.read_past(b"\r\n0\r\n\r\n")

    def come_back(self) -> Task:
        """After its connections are lost."""
        yield random.random()
        yield from self.open_watch()
        yield from self.requests.open()
        yield from self.read()
        yield from self.heartbeat()

    def round(self, mark: bytes, report: str) -> Task:
        """MARK is in the value of the push's last key."""
        yield from self.watch.read_past(mark)
        yield from self.read()
        yield from self.put(value=report)

    def heartbeat(self) -> Task:
        yield from self.put(refresh="true")


class Tasks:
    """Runs tasks side by side, and counts their errors. None tries again after one."""

    def __init__(self) -> None:
        self.poll = select.epoll()
        self.waiting: dict[int, Task] = {}
        self.sleeping: list[tuple[float, int, Task]] = []  # a heap
        self.errors: collections.Counter[str] = collections.Counter()

    def advance(self, task: Task) -> None:
        try:
            awaited = next(task)
        except StopIteration:
            return
        except OSError as e:
            self.errors[str(e)] += 1
            return
        if isinstance(awaited, float):
            heapq.heappush(self.sleeping, (time.monotonic() + awaited, id(task), task))
            return
        self.waiting[awaited[0].fileno()] = task
        self.poll.register(*awaited)

    def step(self, seconds: float) -> None:
        if self.sleeping:
            seconds = min(seconds, max(0, self.sleeping[0][0] - time.monotonic()))
        for fd, _ in self.poll.poll(seconds):
            self.poll.unregister(fd)
            self.advance(self.waiting.pop(fd))
        if self.sleeping and self.sleeping[0][0] <= time.monotonic():
            self.advance(heapq.heappop(self.sleeping)[2])

    def begin(self, tasks: Iterable[Task], gap_s: float = 0) -> None:
        due = time.monotonic()
        for task in tasks:
            while (left_s := due - time.monotonic()) > 0:
                self.step(left_s)
            self.advance(task)
            due += gap_s

    def finish(self) -> None:
        """Gives up when no task has ended for a long time."""
        while (left := len(self.waiting) + len(self.sleeping)) > 0:
            end = time.monotonic() + PATIENCE_S
            while len(self.waiting) + len(self.sleeping) == left and time.monotonic() < end:
                self.step(1)
            if time.monotonic() >= end:
                break
        if self.waiting or self.sleeping or self.errors:
            raise ConnectionError(f"{len(self.waiting) + len(self.sleeping)} without an answer, {self.errors.total()} refused: {self.errors.most_common(3)}")
