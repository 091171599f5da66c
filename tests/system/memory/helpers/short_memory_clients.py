"""Clients for short_memory.py. They are tasks of one thread and send prepared bodies, so that hundreds of them leave the processor
to the members."""
import asyncio
import collections
import socket

from lib.harness import PATIENCE_S

FORM = "application/x-www-form-urlencoded"
Request = collections.namedtuple("Request", "head body")


def request(method, path, body=b"", content_type=FORM):
    """Without the User-Agent, a member would take it for a request of copse's own client, and let it wait only for a second."""
    head = "%s %s HTTP/1.1\r\nHost: a\r\nUser-Agent: test\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n"
    return Request((head % (method, path, content_type, len(body))).encode(), body)


class Connection:
    """It connects again if the server has closed it after a response. It never repeats a request."""

    def __init__(self, server, **how):
        self.server, self.how, self.socket, self.input, self.headers = server, how, None, bytearray(), {}
        self.connect()

    def connect(self):
        if not self.socket:
            with self.server.connect(**self.how) as s:
                self.socket = socket.socket(fileno=s.detach())  # the socket of the harness would read line by line
            self.socket.setblocking(False)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket, self.input = None, bytearray()

    async def send(self, head, body):
        self.connect()
        for part in head, body:
            await asyncio.get_running_loop().sock_sendall(self.socket, part)

    async def receive(self, most_bytes=1 << 18):
        data = await asyncio.get_running_loop().sock_recv(self.socket, most_bytes)
        if not data:
            raise ConnectionResetError
        self.input += data

    async def read_until(self, end):
        while (length := self.input.find(end)) < 0:
            await self.receive()
        text = self.input[:length].decode()
        del self.input[:length + len(end)]
        return text

    async def read_head(self):
        """Returns the status."""
        first, *lines = (await self.read_until(b"\r\n\r\n")).split("\r\n")
        self.headers = dict(line.lower().split(": ", 1) for line in lines)
        return int(first.split()[1])

    async def read_bytes(self, count, consume):
        while count:
            if not self.input:
                await self.receive()
            part = self.input[:count]
            del self.input[:count]
            count -= len(part)
            consume(part)

    async def read_body(self, consume=len):
        """Passes the body to CONSUME in parts. Raises OSError if it is broken off."""
        if "content-length" in self.headers:
            await self.read_bytes(int(self.headers["content-length"]), consume)
        else:
            while size := int(await self.read_until(b"\r\n"), 16):
                await self.read_bytes(size, consume)
                await self.read_until(b"\r\n")
            await self.read_until(b"\r\n")
        if self.headers.get("connection") == "close":
            self.close()

    async def exchange(self, message, consume):
        try:
            await self.send(*message)
        except (BrokenPipeError, ConnectionResetError):
            pass  # the server may have refused it before the end of the body, and the response says why
        status = await self.read_head()
        await self.read_body(consume)
        return status

    async def ask(self, message, consume=len):
        """Returns the status, or a word if no whole response has come."""
        try:
            return await asyncio.wait_for(self.exchange(message, consume), PATIENCE_S)
        except (OSError, asyncio.TimeoutError) as error:
            self.close()
            return "timeout" if isinstance(error, asyncio.TimeoutError) else "cut"
