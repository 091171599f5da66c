"""A TCP relay in front of a server, which can fail as a network does."""
import re
import select
import socket
import threading
import time

from lib.harness import wait_for
from lib.mock import Listener, shut_down


class Relay(Listener):
    """Passes connections on to the address TARGET. What comes back goes through REWRITE, or the method of a subclass."""

    def __init__(self, target, rewrite=None, port=0):
        self.target, self.rewrite = target, rewrite or self.rewrite
        self.lock = threading.Lock()
        self.numbers = {}  # of the open connections, from 1
        self.senders = {}  # of the open connections of members: the id in X-Copse-From
        self.requests = []  # the first line of each piece that a client, other than a member, has sent
        self.watches = 0  # that the server has begun to answer
        self.delay_s = 0  # of new connections: a pause before each piece is passed on
        self.passes = threading.Event()  # while it is clear, data is held back, and none is lost
        self.passes.set()
        self.forgotten = 0  # the first so many connections drop everything
        self.is_cut, self.cut_from = False, set()
        super().__init__(port)

    def rewrite(self, data):
        return data

    def close(self):
        super().close()
        self.cut()

    def break_connections(self):
        with self.lock:
            for client in self.numbers:
                shut_down(client)

    def cut(self, *ids):
        """Ends the connections of the members with these IDS, or all. New ones end at once, until heal()."""
        with self.lock:
            self.is_cut = self.is_cut or not ids
            self.cut_from |= set(ids)
            for client in filter(self._is_cut, self.numbers):
                shut_down(client)

    def heal(self):
        with self.lock:
            self.is_cut, self.cut_from = False, set()

    def forget(self):
        """As a firewall does: the connections that are open go silent, and new ones work."""
        self.forgotten = self.accepted

    def freeze(self):
        self.forgotten = float("inf")

    def count(self, text):
        return sum(text in request for request in self.requests)

    def count_open(self):
        return len(self.numbers)

    def await_watches(self, count, *others):
        """Waits until the server has taken that many watches, through this relay and the OTHERS."""
        wait_for(lambda: sum(relay.watches for relay in (self, *others)) >= count, "a watch at the server")

    def start(self, connection):
        with self.lock:
            self.numbers[connection] = self.accepted + 1
        super().start(connection)

    def serve(self, client):
        try:
            if not self.is_cut:
                with socket.create_connection(self.target) as server:
                    self._pass_on(client, server)
        finally:
            with self.lock:
                del self.numbers[client]
                self.senders.pop(client, None)

    def _is_cut(self, client):
        return self.is_cut or self.senders.get(client) in self.cut_from

    def _pass_on(self, client, server):
        head, asks_for_watch, delay_s = b"", False, self.delay_s
        for s in client, server:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            for s in select.select([client, server], [], [])[0]:
                time.sleep(delay_s)
                data = s.recv(65536)
                self.passes.wait()
                if s is client and b"\r\n\r\n" not in head:
                    head += data
                    if sender := re.search(rb"X-Copse-From: ([0-9a-f]+)\r", head, re.I):
                        with self.lock:
                            self.senders[client] = sender[1].decode()
                if not data or self._is_cut(client):
                    return
                if s is client and client not in self.senders:
                    self.requests.append(data.partition(b"\r\n")[0].decode("latin-1"))
                if self.numbers[client] <= self.forgotten:
                    continue
                if s is client:
                    asks_for_watch = asks_for_watch or b"wait=true" in data or b"/v2/watch?" in data
                    server.sendall(data)
                else:
                    client.sendall(self.rewrite(data))
                    with self.lock:
                        self.watches += asks_for_watch
                    asks_for_watch = False
