"""A proxy in front of real or fake members."""
import json
import os
import subprocess
import sys

from lib.member import Proxy
from lib.mock import Listener

HERE = os.path.dirname(os.path.abspath(__file__))


def proxy_of(g, *flags, mode="on"):
    """A proxy of the group's members, which ends with them."""
    p = Proxy(top=g.top, name="proxy%d" % len(g.all))
    p.mode = mode
    p.launch(g.initial(), *flags)
    g.all.append(p)
    p.serves()
    return p


class FakeMember(Listener):
    """Peer URL and client URL in one. ANSWER gets the socket and the bytes of a request, which are kept in GOT; the connection
    is closed behind it."""

    def __init__(self, answer, urls=()):
        self.answer, self.got, self.urls = answer, [], list(urls)
        super().__init__()

    def serve(self, connection):
        request = b""
        while b"\r\n\r\n" not in request:
            more = connection.recv(65536)
            if not more:
                return
            request += more
        head, _, body = request.partition(b"\r\n\r\n")
        length = [int(line.split(b":")[1]) for line in head.split(b"\r\n") if line.lower().startswith(b"content-length:")]
        while length and len(body) < length[0]:
            body += connection.recv(65536)
        if request.startswith(b"GET /members "):
            text = json.dumps([{"id": 7, "name": "m", "peerURLs": [self.url], "clientURLs": self.urls or [self.url]}])
            connection.sendall(b"HTTP/1.1 200 OK\r\nX-Etcd-Cluster-Id: 5\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text.encode()))
            return
        self.got.append(head + b"\r\n\r\n" + body)
        self.answer(connection, self.got[-1])


def is_probe(request):
    return request.startswith(b"GET /version ")


def order_of(proxy):
    """The endpoints that are not left out, in the order in which a request tries them."""
    return proxy.read("/v2/config/local/proxy")["endpoints"]


def replay(client, *flags):
    r = subprocess.run([sys.executable, os.path.join(HERE, "..", "..", "api", "replay.py"), "--url", client, "--quick"] + list(flags),
                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert r.returncode == 0, r.stdout.decode("utf-8", "replace")[-3000:]
