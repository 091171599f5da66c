"""Reads a stream of /v2/watch, and the metrics about such streams."""
import json
import socket

EVENTS = {"Accept": "text/event-stream"}


class Stream:
    """An open watch. SOCK: its connection, if it is a special one. MEANWHILE is called before the answer is awaited."""

    def __init__(self, server, query, headers=None, sock=None, meanwhile=None):
        self.conn = server.connection()
        self.conn.sock = self.sock = sock
        self.conn.request("GET", "/v2/watch?" + query, headers=headers or {})
        if meanwhile:
            meanwhile()
        self.answer = self.conn.getresponse()
        self.status = self.answer.status

    def line(self):
        return self.answer.readline().decode()

    def read_fast(self):
        """The end of a small receive buffer, which made the client slow."""
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)

    def json(self):
        return json.loads(self.line())

    def event(self):
        """The next line but `sync`, which also comes in 15 s of silence: a busy machine has such moments."""
        while (line := self.json()).get("action") == "sync":
            pass
        return line

    def begin(self, action):
        """Reads no more than the beginning of the next line with ACTION. From then on the server sends that line."""
        begun = b'{"action":"%s"' % action.encode()
        while (got := self.answer.readline(len(begun))) != begun:
            assert got, "the stream has ended"
            self.answer.readline()
        return begun

    def rest(self):
        return [json.loads(line) for line in self.answer.read().splitlines()]

    def close(self):
        self.answer.close()
        self.conn.close()


def metric(server, name):
    """Its lines that are not 0."""
    lines = server.ask("GET", "/metrics")[1].decode().splitlines()
    return [x for x in lines if x.startswith(name) and not x.endswith(" 0")]


def resets(server):
    """How often the state was sent again, by reason."""
    return {x.split('"')[1]: int(x.split()[-1]) for x in metric(server, "copse_watch_resets_total{")}
