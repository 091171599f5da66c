"""What lies between a client and a member, and can fail."""
import contextlib
import select
import socket
import threading


class Relay:
    """Passes connections on to the address TARGET. What comes back goes through REWRITE."""

    def __init__(self, target, rewrite=lambda data: data):
        self.target, self.rewrite = target, rewrite
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = "http://127.0.0.1:%d" % self.listener.getsockname()[1]
        self.accepted = 0
        self.threads = []  # one for each connection
        self.forgotten = 0  # the first so many connections drop everything
        self.requests = []  # the first line of what clients have sent
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def forget(self):
        """As a firewall does: the connections that are open go silent, and new ones work."""
        self.forgotten = self.accepted

    def freeze(self):
        self.forgotten = float("inf")

    def count(self, text):
        return sum(text in request for request in self.requests)

    def count_open(self):
        return sum(thread.is_alive() for thread in self.threads)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                self.accepted += 1
                self.threads.append(threading.Thread(target=self._pass_on, args=(client, self.accepted), daemon=True))
                self.threads[-1].start()

    def _pass_on(self, client, number):
        with contextlib.suppress(OSError), client, socket.create_connection(self.target) as server:
            for s in client, server:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for s in select.select([client, server], [], [])[0]:
                    data = s.recv(65536)
                    if not data:
                        return
                    if s is client:
                        self.requests.append(data.partition(b"\r\n")[0].decode("latin-1"))
                    if number > self.forgotten:
                        (server if s is client else client).sendall(data if s is client else self.rewrite(data))
