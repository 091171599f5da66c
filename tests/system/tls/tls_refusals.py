#!/usr/bin/env python3
# suites: slow release-address release-thread
"""tls_refusals.py [TEST...] - thousands of TLS clients that do not get in, or leave in the middle. The server goes on,
keeps none of their sockets, and says little of them. Needs no network."""
import os
import socket
import ssl
import sys
import threading
import time

from lib.harness import PATIENCE_S, needs, run, wait_for
from system.tls.helpers.tls_server import TlsServer, ca, certs, hello, here, make, remove_certificates

ROUNDS = 6  # each has every kind of client once, in each thread
THREADS = 16
SILENCE = b"\1\0\0\0\0\0\0\0"  # SO_LINGER: close with a reset
HEAD = b"PUT /v2/keys/a HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 9\r\n\r\n"


def leave(s, reset):
    if reset:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, SILENCE)
    s.close()


def speak(server, *messages, reset=False, answered=True):
    """Sends MESSAGES as they are; ANSWERED: and reads to the end of what the server says to them."""
    with socket.create_connection(("127.0.0.1", server.tls_port), timeout=PATIENCE_S) as s:
        for m in messages:
            s.sendall(m)
        answer = b""
        while answered:
            try:
                part = s.recv(65536)
            except ConnectionResetError:
                break
            if not part:
                break
            answer += part
        leave(s, reset)
    return answer


def old_version(message):
    def client(server):
        answer = speak(server, message)
        assert answer[-2:] == b"\2\x46", answer  # fatal, protocol_version
    return client


def leaves_in_handshake(message, share, reset):
    def client(server):
        speak(server, message[:int(len(message) * share)], reset=reset, answered=False)
    return client


def leaves_behind_hello(message, reset):
    """When the server has answered with its certificate."""
    def client(server):
        with socket.create_connection(("127.0.0.1", server.tls_port), timeout=PATIENCE_S) as s:
            s.sendall(message)
            assert s.recv(1)
            leave(s, reset)
    return client


def is_refused(context):
    def client(server):
        answer = server.get(context)
        assert answer is None or isinstance(answer, (OSError, ssl.SSLError)), answer
    return client


def leaves_in_request(context, part, reset):
    def client(server):
        s = server.tls(context)
        s.sendall(part)
        leave(s, reset)
    return client


def context_of(server, who, authority="ours", version=None):
    context = server.context(certs(who, authority) if who else None)
    if version:
        context.maximum_version = version
    return context


def all_at_once(server, clients):
    """Lets clients of every kind come in THREADS threads; each thread begins with another kind."""
    failures, begin = [], time.monotonic()

    def come(first):
        try:
            for n in range(ROUNDS * len(clients)):
                clients[(first + n) % len(clients)](server)
                if failures:
                    return
        except (AssertionError, OSError) as e:
            failures.append(repr(e))

    threads = [threading.Thread(target=come, args=(n * len(clients) // THREADS,)) for n in range(THREADS)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert server.process.poll() is None, "the server has ended"
    assert not failures, failures
    wait_for(lambda: server.connections() == 1, "the end of all connections but the one that asks")
    warnings = [line for line in server.lines("warn") if " tls.plain_url " not in line]
    assert len(warnings) <= time.monotonic() - begin + 2, warnings  # at most one in each second that has begun
    assert not any("library" in line for line in warnings), warnings[-5:]


def passers_by(message):
    """Clients that leave before anybody could refuse them."""
    return [leaves_in_handshake(message, share, reset) for share in (0, 0.5, 1) for reset in (False, True)] + [
        leaves_behind_hello(message, reset) for reset in (False, True)]


def test_without_certificates():
    with TlsServer() as s:
        context = s.context()
        clients = passers_by(hello()) + [old_version(hello(v)) for v in (ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1)]
        clients += [leaves_in_request(context, part, reset) for part in (HEAD[:30], HEAD + b"value") for reset in (False, True)]
        all_at_once(s, clients)
        assert s.get() == 200


def test_with_certificates():
    with TlsServer("--trusted-ca-file", ca(), "--client-crl-file", os.path.join(here, "ours", "crl.pem"),
                   "--client-cert-auth") as s:
        clients = passers_by(hello()) + [old_version(hello(ssl.TLSVersion.TLSv1))]
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            for who, authority in ((None, ""), ("expired", "ours"), ("revoked", "ours"), ("client", "others")):
                clients.append(is_refused(context_of(s, who, authority, version)))
        clients.append(leaves_in_request(context_of(s, "client"), HEAD[:30], True))
        all_at_once(s, clients)
        assert s.get(context_of(s, "client")) == 200


if __name__ == "__main__":
    needs("openssl")
    try:
        make(os.path.join(here, "ours"))
        make(os.path.join(here, "others"), "client=c")
        sys.exit(run())
    finally:
        remove_certificates()
