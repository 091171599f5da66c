#!/usr/bin/env python3
# suites: quick release-address release-thread
"""Clients that leave at any moment of a request, as a fleet does when its time limits run out. The server must go on, and
free their connections. $SEED chooses other moments, and $CLIENTS another number of clients."""
import concurrent.futures
import contextlib
import os
import random
import socket
import struct
import sys
import time

from lib.client import basic
from lib.harness import needs, run, wait_for
from lib.member import Proxy
from system.tls.helpers.tls_server import TlsServer, here, make, remove_certificates

SEED = os.environ.get("SEED", "1")
CLIENTS = int(os.environ.get("CLIENTS", 800))
THREADS = 8
FORM = "Content-Type: application/x-www-form-urlencoded\r\n"
# The first line, and what follows the common headers.
REQUESTS = [
    ("PUT /v2/keys/k", FORM + "Content-Length: 7\r\n\r\nvalue=1"),
    ("PUT /v2/keys/k", FORM + "Transfer-Encoding: chunked\r\n\r\n6\r\nvalue=\r\n1\r\n2\r\n0\r\n\r\n"),
    ("PUT /v2/keys/k", FORM + "Expect: 100-continue\r\nContent-Length: 7\r\n\r\nvalue=3"),
    ("PUT /v2/keys/k?value=4", "Connection: close\r\n\r\n"),
    ("DELETE /v2/keys/k", "Content-Length: 1000000000\r\n\r\nunread"),
    ("GET /v2/keys/k?quorum=true", "\r\n"),
    ("GET /v2/keys/large?quorum=true", "\r\n"),
    ("GET /v2/keys/k?wait=true", "\r\n"),
    ("GET /v2/watch?tree=/&quorum=true", "\r\n"),
]


def request(line, rest):
    return ("%s HTTP/1.1\r\nHost: a\r\nAuthorization: %s\r\n%s" % (line, basic("root:rootpw")["Authorization"], rest)).encode()


def visit(connect, number):
    draw = random.Random("%s %d" % (SEED, number))
    text = b"".join(request(*chosen) for chosen in draw.choices(REQUESTS, k=draw.choice([1, 1, 3])))
    with connect() as s, contextlib.suppress(OSError):
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if draw.random() < 0.7:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # closes with a reset
        if draw.random() < 0.5:
            s.sendall(request("GET /version", "\r\n"))
            s.recv(1 << 20)
        s.sendall(text if draw.random() < 0.8 else text[:draw.randrange(len(text))])
        if draw.random() < 0.5:
            time.sleep(draw.random() / 1000)


def come_and_leave(server, connect):
    server.put("/large", "x" * 100000)
    server.enable_accounts()
    server.put("/k")
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(lambda number: visit(connect, number), range(CLIENTS)))
    wait_for(lambda: server.watchers() == 0, "the watches do not end")
    server.put("/k")


def test_without_tls():
    with TlsServer() as server:
        come_and_leave(server, server.connect)
        wait_for(lambda: server.connections() == 1, "the connections do not end")


def test_over_tls():
    with TlsServer() as server:
        context = server.context()
        come_and_leave(server, lambda: server.tls(context))
        wait_for(lambda: server.connections() == 1, "the connections do not end")


def test_through_the_proxy():
    server = TlsServer()
    server.flags += ["--advertise-client-urls", server.url]
    with server, Proxy(of=[server]) as proxy:
        come_and_leave(server, proxy.connect)
        assert proxy.ask("PUT", "/v2/keys/last", "value=1", user=server.user).status == 201


if __name__ == "__main__":
    needs("openssl")
    try:
        make(os.path.join(here, "ours"))
        sys.exit(run())
    finally:
        remove_certificates()
