#!/usr/bin/env python3
# suites: slow release-address
"""tls_streams.py [TEST...] - the bytes of a connection with TLS: however they are cut, when either side is slow, and at
their end. Needs no network."""
import contextlib
import json
import os
import socket
import ssl
import subprocess
import sys

from lib.harness import PATIENCE_S, answer_of, head_of, needs, read_until, run, wait_for
from system.tls.helpers.tls_server import TlsServer, ca, certs, here, make, remove_certificates

CLOSE = b"Connection: close\r\n"
VERSIONS = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
LARGE = "".join("%07d-" % n for n in range(750000))  # more than the sockets hold


def get(path, headers=b""):
    return b"GET %s HTTP/1.1\r\nHost: a\r\n%s\r\n" % (path, headers)


def put(key, value, headers=b""):
    return (b"PUT /v2/keys/%s HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\n"
            b"Content-Length: %d\r\n%s\r\nvalue=%s" % (key, len(value) + 6, headers, value))


def value_of(server, key):
    status, body = server.ask("GET", "/v2/keys/" + key)[:2]
    return json.loads(body)["node"]["value"] if status == 200 else None


class Client:
    """Makes its records in memory, so that a test can cut and join them."""

    def __init__(self, server, version=ssl.TLSVersion.TLSv1_3, receive_bytes=None):
        context = server.context()
        context.maximum_version = version
        context.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="localhost")
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if receive_bytes:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
        self.socket.settimeout(PATIENCE_S)
        self.socket.connect(("127.0.0.1", server.tls_port))
        while True:  # with TLS 1.3, its last message leaves together with the first request
            try:
                self.tls.do_handshake()
                return
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                part = self.socket.recv(65536)
                assert part, "the connection ended in the handshake"
                self.incoming.write(part)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def records(self, *texts, bye=False):
        for text in texts:
            self.tls.write(text)
        if bye:
            with contextlib.suppress(ssl.SSLWantReadError):
                self.tls.unwrap()
        return self.outgoing.read()

    def send(self, *texts, bye=False):
        self.socket.sendall(self.records(*texts, bye=bye))

    def recv(self, size):
        """Returns nothing at the proper end of TLS, and raises an error at any other."""
        while True:
            try:
                return self.tls.read(size)
            except ssl.SSLZeroReturnError:
                return b""
            except ssl.SSLWantReadError:
                part = self.socket.recv(65536)
                if not part:
                    raise ConnectionAbortedError("the socket has ended before TLS") from None
                self.incoming.write(part)

    def rest(self):
        return b"".join(iter(lambda: self.recv(65536), b""))

    def failure(self):
        try:
            rest = self.rest()
        except OSError as error:
            return error
        raise AssertionError("a proper end after %r" % rest[-100:])


def test_slow_clients_are_cut(_):
    """A response that is cut has no proper end. No descriptor stays behind."""
    with TlsServer("--idle-timeout", "1") as s, contextlib.ExitStack() as stack:
        before = s.descriptors()
        s.put("/large", LARGE)
        deaf = []
        for request in get(b"/v2/keys/large"), put(b"half", b"12")[:-1], get(b"/version"):
            c = stack.enter_context(Client(s, receive_bytes=4096))
            c.send(request)
            if b"large" in request:
                assert head_of(c)[0] == 200
                deaf.append(c)
        half = stack.enter_context(Client(s))
        half.socket.sendall(half.records(get(b"/version"))[:-1])
        # `before` may include the connection of the health check, so it cannot tell whether the last client has been cut.
        wait_for(lambda: s.connections() == 1, "an end to the slow clients")
        wait_for(lambda: s.descriptors() <= before, "an end to their sockets")
        for c in deaf:
            c.failure()
        assert value_of(s, "half") is None


def test_requests_however_cut(s):
    with Client(s) as c:  # a packet for each byte
        for byte in c.records(put(b"cut/bytes", b"one")):
            c.socket.sendall(bytes([byte]))
        assert b'"value":"one"' in answer_of(c)[2]
    with Client(s) as c:  # a record for each byte, and more of them than one turn reads
        c.send(*(bytes([byte]) for byte in put(b"cut/records", b"r" * 20000)))
        assert answer_of(c)[0] == 201
        assert value_of(s, "cut/records") == "r" * 20000


def test_requests_of_each_size(s):
    """Around the sizes of buffers and records. Another request follows at once."""
    for size in (edge + more for edge in (4096, 16384, 32768, 65536) for more in (-1, 0, 1)):
        value = LARGE[:2 * size - len(put(b"sized", b"v" * size))]
        with Client(s) as c:
            c.send(put(b"sized", value.encode()) + get(b"/version", CLOSE))
            answers = c.rest()
        assert answers.count(b"HTTP/1.1 20") == 2 and b"etcdserver" in answers[-200:], (size, answers[-200:])
        assert value_of(s, "sized") == value, size


def test_many_requests_at_once(s):
    """Each is answered once and in order."""
    requests = [get(b"/v2/keys/absent%d/%s" % (n, b"x" * 300)) for n in range(400)]
    with Client(s) as c:
        c.send(b"".join(requests) + get(b"/version", CLOSE))
        causes = [part.partition(b'"')[0] for part in c.rest().split(b'"cause":"')[1:]]
    assert causes == [b"/absent%d" % n for n in range(400)], causes


def test_unusual_requests_after_others(s):
    with Client(s) as c:
        c.send(get(b"/version"))
        assert answer_of(c)[0] == 200
        head, _, body = put(b"expected", b"1", b"Expect: 100-continue\r\n").partition(b"\r\n\r\n")
        c.send(head + b"\r\n\r\n")
        assert head_of(c)[0] == 100
        c.send(body)
        assert answer_of(c)[0] == 201
        c.send(b"PUT /v2/keys/chunks HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\n"
               b"Transfer-Encoding: chunked\r\n\r\n", b"6\r\nvalue=\r\n", b"2\r\nab\r\n0\r\n\r\n")
        assert b'"value":"ab"' in answer_of(c)[2]


def test_a_refusal_reaches_nobody_else(s):
    """The library reads a large record in parts, and refuses what is in the second. Others are being answered meanwhile."""
    padded = get(b"/version", b"X: %s\r\n" % (b"x" * 3000))
    with Client(s) as other:
        for _ in range(30):
            with Client(s) as c:
                c.send(padded)
                assert answer_of(c)[0] == 200
                other.send(get(b"/version") * 20)
                c.send(padded * 4 + b"GET / HTTP/3.0\r\n\r\n")
                assert c.rest().count(b"HTTP/1.1 505 ") == 1
            assert [answer_of(other)[0] for _ in range(20)] == [200] * 20


def test_clients_that_end_first(s):
    """With the end of TLS, or only of the socket. A whole request is answered, and half of one does not run."""
    for version in VERSIONS:
        for bye in True, False:
            for request, whole in (put(b"whole", b"12"), True), (put(b"half", b"12")[:-1], False):
                with Client(s, version) as c:
                    c.send(request, bye=bye)
                    if not bye:
                        c.socket.shutdown(socket.SHUT_WR)
                    answer = c.rest()
                assert (b'"value":"12"' in answer) == whole, (version, bye, answer)
    assert value_of(s, "half") is None


def test_damaged_records(s):
    with Client(s) as c:
        c.send(get(b"/version"))
        assert answer_of(c)[0] == 200
        record = c.records(put(b"damaged", b"1"))
        c.socket.sendall(record[:-1] + bytes([record[-1] ^ 1]))
        assert c.rest() == b""
    assert value_of(s, "damaged") is None


def test_refusal_reaches_a_client_that_sends_on(s):
    with Client(s) as c:
        c.send(put(b"huge", b"").replace(b"Length: 6", b"Length: 900000000"), LARGE.encode())
        answer = c.rest()
    assert answer.startswith(b"HTTP/1.1 4"), answer


def test_large_responses_to_a_late_reader(s):
    """The sockets fill up meanwhile. HTTP/1.0 has no chunks, and ends the connection."""
    s.put("/large", LARGE)
    with Client(s, receive_bytes=65536) as c:
        c.send(get(b"/v2/keys/large").replace(b"HTTP/1.1", b"HTTP/1.0"))
        assert s.get() == 200
        assert json.loads(c.rest().partition(b"\r\n\r\n")[2])["node"]["value"] == LARGE


def test_streams_to_a_late_reader(s):
    values = ["%d-%s" % (n, LARGE[:size]) for n, size in enumerate((1, 5000, 20000, 300000) * 5)]
    with Client(s, receive_bytes=4096) as c:
        c.send(get(b"/v2/keys/stream?wait=true&stream=true").replace(b"HTTP/1.1", b"HTTP/1.0"))
        assert head_of(c)[0] == 200
        for value in values:
            s.put("/stream", value)
        s.ask("DELETE", "/v2/keys/stream")
        lines = read_until(c, b'"action":"delete"').split(b"\n")[:len(values)]
        assert [json.loads(line)["node"]["value"] for line in lines] == values


def test_new_keys_and_protocol_names(s):
    """Python cannot ask for new keys. Lines of one letter are commands for openssl."""
    with subprocess.Popen(["openssl", "s_client", "-connect", "127.0.0.1:%d" % s.tls_port, "-alpn", "h2,http/1.1"], bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as client:
        said = b""
        for line, wanted in ((get(b"/version"), b"etcdcluster"), (b"K\n", b"KEYUPDATE"),
                             (get(b"/v2/keys/none"), b"Key not found")):
            client.stdin.write(line)
            while wanted not in said:
                part = client.stdout.read(65536)
                assert part, said[-500:]
                said += part
        assert b"ALPN protocol: http/1.1" in said, said


def test_watchers_that_leave(_):
    with TlsServer() as s:
        before = s.descriptors()
        for how in "close", "half", "reset":
            with Client(s) as c:
                c.send(get(b"/v2/keys/w?wait=true"))
                assert head_of(c)[0] == 200
                wait_for(lambda: s.watchers() == 1, "the watch")
                if how == "half":
                    c.socket.shutdown(socket.SHUT_WR)
                    wait_for(lambda: s.watchers() == 0, "the end of the watch")
                elif how == "reset":
                    c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
            wait_for(lambda: s.watchers() == 0 and s.descriptors() <= before, "the end of the watch and its sockets")


def test_watches_end_with_the_server(_):
    """Their last chunk arrives, and then the proper end of TLS."""
    with contextlib.ExitStack() as stack:
        with TlsServer() as s:
            c = stack.enter_context(Client(s))
            c.send(get(b"/v2/keys/w?wait=true&stream=true"))
            assert head_of(c)[0] == 200
        assert c.rest() == b"0\r\n\r\n"


def test_certificate_is_user_in_each_request(_):
    with TlsServer("--trusted-ca-file", ca(), "--client-cert-auth") as s:
        assert s.ask("PUT", "/v2/auth/users/root", '{"user":"root","password":"p"}', {"Content-Type": "application/json"})[0] == 201
        assert s.ask("PUT", "/v2/auth/enable")[0] == 200
        for who, status in ("client", 200), ("peer", 401):
            with s.tls(s.context(certs(who))) as c:
                for _ in range(2):
                    c.sendall(get(b"/v2/auth/users"))
                    assert answer_of(c)[0] == status, who


def test_a_connection_takes_one_file(_):
    with TlsServer() as s, contextlib.ExitStack() as stack:
        wait_for(lambda: s.connections() == 1, "the end of earlier connections")
        before = s.descriptors()
        for _ in range(20):
            c = stack.enter_context(Client(s))
            c.send(get(b"/version", b"Expect: 100-continue\r\n"))
            read_until(c, b"etcdcluster")
        wait_for(lambda: s.descriptors() <= before + 20, "one file for each")


if __name__ == "__main__":
    needs("openssl")
    try:
        make(os.path.join(here, "ours"))
        with TlsServer() as shared:
            code = run(jobs=4, args=(shared,))
        sys.exit(code)
    finally:
        remove_certificates()
