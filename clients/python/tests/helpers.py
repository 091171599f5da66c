"""What the tests share. They wait for conditions, so that they also pass on a busy machine."""
import contextlib
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time

import copse
from copse._cluster import Cluster

PATIENCE_S = int(os.environ.get("PATIENCE_S") or 180)
PATIENT = {"request_timeout": PATIENCE_S, "retry_for": PATIENCE_S}
BYTES = copse.Raw(range(256))


def until(condition):
    end = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < end
        time.sleep(0.02)
    return result


def hang(*_):
    threading.Event().wait(2 * PATIENCE_S)


def is_gone(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")
    except (FileNotFoundError, ProcessLookupError):
        return True


@contextlib.contextmanager
def program(code, **options):
    """Runs Python code, which has a patient client as `db`."""
    start = f"import copse, os, signal, subprocess, sys, time\ndb = copse.connect(**{PATIENT})\n"
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen([sys.executable, "-c", start + code], env=env, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def _shut_down(*sockets):
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Relay:
    """A second way to a server, which fails as a network or a member does. It reads one request at a time."""

    def __init__(self, url):
        self.target = url
        self.lose = 0  # so many writes reach the server, but the connection breaks in place of the response
        self.delay = 0  # so many writes break their connection, and reach the server only at deliver()
        self.meanwhile = lambda: None  # is called before either kind of break
        self.last_words = b""  # are sent in place of a lost response
        self.hang_ups = 0
        self.is_frozen = self.is_cut = False
        self.requests, self._delayed = [], []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"

    def __enter__(self):
        Cluster.test_urls.add(self.url)  # or the fixture would divert its clients
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        Cluster.test_urls.discard(self.url)
        _shut_down(self._listener)
        self._listener.close()

    def count(self, start):
        return sum(request.startswith(start) for request in self.requests)

    def deliver(self):
        """Returns once the server has dealt with the delayed writes."""
        assert self._delayed
        while self._delayed:
            with self._connect() as server:
                server.sendall(self._delayed.pop(0))
                assert server.recv(1)

    def _connect(self):
        return socket.create_connection(("127.0.0.1", int(self.target.rpartition(":")[2])))

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client):
        with client, client.makefile("rb") as lines, contextlib.suppress(OSError):
            while (request := self._read_request(lines)) and not self.is_cut:
                if not self.is_frozen and not self._pass_on(request, client):
                    break
            self.hang_ups += not request
            _shut_down(client)

    def _read_request(self, lines):
        head, length = b"", 0
        while (line := lines.readline()).strip():
            head += line
            if line.lower().startswith(b"content-length:"):
                length = int(line.partition(b":")[2])
        return head and head + b"Connection: close\r\n\r\n" + lines.read(length)

    def _pass_on(self, request, client):
        """Returns False if the connection is to break."""
        self.requests.append(request.partition(b"\r\n")[0].decode())
        is_write = not request.startswith(b"GET")
        if is_write and self.delay:
            self.delay -= 1
            self._delayed.append(request)
            self.meanwhile()
            return False
        with self._connect() as server:
            server.sendall(request)
            if is_write and self.lose:
                self.lose -= 1
                server.recv(1)
                self.meanwhile()
                client.sendall(self.last_words)
                return False
            while data := server.recv(65536):
                client.sendall(data)
        return True
