"""A TCP relay on loopback that delays all bytes, as the way between two sites does."""
import collections
import contextlib
import selectors
import socket
import threading
import time


class Relay(contextlib.AbstractContextManager["Relay"]):
    """Passes on what it gets after DELAY_S, in both directions. For small messages: a full socket holds up all others."""

    def __init__(self, delay_s: float) -> None:
        self.delay_s, self.ended = delay_s, False
        self.selector = selectors.SelectSelector()  # the others round their timeout up to a millisecond
        self.under_way: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
        self.sockets = contextlib.ExitStack()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def __exit__(self, *_: object) -> None:
        self.ended = True
        self.thread.join()
        self.sockets.close()

    def listen(self, port: int, target: int) -> int:
        """Returns PORT, which leads to TARGET from now on."""
        listener = self.sockets.enter_context(socket.create_server(("127.0.0.1", port)))
        self.selector.register(listener, selectors.EVENT_READ, lambda: self.accept(listener, target))
        return port

    def accept(self, listener: socket.socket, target: int) -> None:
        near = self.sockets.enter_context(listener.accept()[0])
        try:
            far = self.sockets.enter_context(socket.create_connection(("127.0.0.1", target)))
        except ConnectionError:
            near.close()
            return
        self.join(near, far)
        self.join(far, near)

    def join(self, source: socket.socket, sink: socket.socket) -> None:
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.selector.register(source, selectors.EVENT_READ, lambda: self.receive(source, sink))

    def receive(self, source: socket.socket, sink: socket.socket) -> None:
        data = b""
        with contextlib.suppress(ConnectionError):
            data = source.recv(65536)
        if not data:
            self.selector.unregister(source)
        self.under_way.append((time.monotonic() + self.delay_s, sink, data))

    def run(self) -> None:
        while not self.ended:
            for key, _ in self.selector.select(self.under_way[0][0] - time.monotonic() if self.under_way else self.delay_s):
                key.data()
            while self.under_way and self.under_way[0][0] <= time.monotonic():
                _, sink, data = self.under_way.popleft()
                with contextlib.suppress(OSError):  # the other side has gone
                    if data:
                        sink.sendall(data)
                    else:
                        sink.shutdown(socket.SHUT_WR)
