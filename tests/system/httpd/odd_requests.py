#!/usr/bin/env python3
# suites: address release
"""Requests with up to three oddities each, with sizes around every limit, beside a client that sends only correct ones. The
server lives and does not spin, each write is answered or not made, and the correct client notices nothing.

  odd_requests.py [NAME ...]    all tests, or those named

$SEED chooses other requests, and $REQUESTS more of them for each server.
"""
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import socket
import ssl
import sys
import threading

from lib.client import Client
from lib.harness import PATIENCE_S, answer_of, ended, head_of, run, wait_for
from lib.member import Member, Proxy, free_url
from lib.rest import comes_to_rest

SEED, REQUESTS = int(os.environ.get("SEED", "1")), int(os.environ.get("REQUESTS", "200"))
HEAD, PEER_HEAD, EXTRA, ROOM, ENTRY = 16384, 131072, 5120, 1024, 64
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE
TLS.options |= ssl.OP_IGNORE_UNEXPECTED_EOF  # after two refusals, the library sends no close_notify
VERSION = b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n"
numbers = itertools.count()


class Write:
    """A correct PUT of a new key, in parts that an oddity can change. Its body is a request that must never run."""

    def __init__(self):
        self.key = "/odd/%d" % next(numbers)
        self.method, self.query, self.version, self.line_end = b"PUT", b"", b"HTTP/1.1", b"\r\n"
        self.headers, self.trailers, self.extension = [b"Host: a"], [], None
        self.body = b"PUT /v2/keys/smuggled HTTP/1.1\r\nHost: a\r\n\r\n"

    def __bytes__(self):
        lines = [b"%s /v2/keys%s?raw%s %s" % (self.method, self.key.encode(), self.query, self.version), *self.headers]
        if self.extension is None and not self.trailers:
            return self.line_end.join([*lines, b"Content-Length: %d" % len(self.body), b"", self.body])
        return self.line_end.join([*lines, b"Transfer-Encoding: chunked", b"", b"%x" % len(self.body) + (self.extension or b""),
                                   self.body, b"0", *self.trailers, b"", b""])


def cookies(total, count):
    return b"Cookie: " + b"; ".join((b"c%d=" % i).ljust(total // count - 2, b"v") for i in range(count))


# Each makes a request take about N bytes of the connection's buffer.
LARGE = {
    "a query": lambda w, n: setattr(w, "query", b"&_=" + b"q" * n),
    "parameters": lambda w, n: setattr(w, "query", b"&_=abcde" * (n // 8)),
    "a header": lambda w, n: w.headers.append(b"X: " + b"h" * n),
    "headers": lambda w, n: w.headers.extend([b"X: 1"] * (n // (ENTRY + 6))),
    "blanks before a value": lambda w, n: w.headers.append(b"X:" + b" " * n + b"a"),
    "blanks after a value": lambda w, n: w.headers.append(b"X: a" + b" " * n),
    "a folded header": lambda w, n: w.headers.extend([b"X: a", b" " + b"f" * n]),
    "folded headers": lambda w, n: w.headers.extend([b"X: a", b" b"] * (n // (ENTRY + 10))),
    "a cookie": lambda w, n: w.headers.append(cookies(n // 2, 1)),
    "cookies": lambda w, n: w.headers.append(cookies(n // (ENTRY + 40) * 20, n // (ENTRY + 40))),
    "two lines of cookies": lambda w, n: w.headers.extend([cookies(n // 4, 1)] * 2),
    "a trailer": lambda w, n: w.trailers.append(b"T: " + b"t" * n),
    "trailers": lambda w, n: w.trailers.extend([b"T: 1"] * (n // (ENTRY + 6))),
    "a folded trailer": lambda w, n: w.trailers.extend([b"T: a", b" " + b"f" * n]),
    "a chunk extension": lambda w, n: setattr(w, "extension", b";" + b"e" * n),
    "a body": lambda w, n: setattr(w, "body", w.body + b"b" * n),
    "a method": lambda w, n: setattr(w, "method", b"M" * (n + 1)),
}
ODD_LINES = [b"Content-Length: seven", b"Content-Length: 0", b"Content-Length: " + b"9" * 25, b"Transfer-Encoding: gzip",
             b"Host: b", b"no colon", b"X : a", b"X: a\rb", b"X: a\0b", b"\0X: a", b": empty name", b"Expect: 100-continue",
             b"Expect: more", b"Connection: close", b'Cookie: ;=; a; b="c', b"X: \xff"]
ODD_PARTS = [("line_end", b"\n"), ("version", b"HTTP/1.0"), ("version", b"HTTP/2.0"), ("version", b"HTTP"), ("query", b"&a b"),
             ("query", b"&\0"), ("query", b"&%00"), ("extension", b""), ("extension", b"x"), ("extension", b"f" * 17)]


def odd_write(rng, head_limit):
    """Returns a write, and the names of its oddities. Those with a size come near one limit, either each or together."""
    write, names, buffer = Write(), [], head_limit + EXTRA
    kinds = rng.choices(("large", "header", "trailer", "part"), (5, 2, 1, 2), k=rng.randint(1, 3))
    limit = rng.choice((buffer // 2, head_limit, buffer - ROOM, buffer - ROOM // 2, buffer, 3 * buffer))
    for kind in kinds:
        if kind == "large":
            name, size = rng.choice(list(LARGE)), (limit + rng.randint(-700, 300)) // rng.choice((1, kinds.count("large")))
            LARGE[name](write, size)
            names.append((name, size))
        elif kind == "part":
            names.append(rng.choice(ODD_PARTS))
            setattr(write, *names[-1])
        else:
            names.append((kind, rng.choice(ODD_LINES)))
            (write.headers if kind == "header" else write.trailers).append(names[-1][1])
    return write, names


def connect(url):
    s = socket.create_connection(Client(url).address, PATIENCE_S)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return TLS.wrap_socket(s) if url.startswith("https") else s


def status_of(url, *pieces):
    """Sends a request, and reads to the end. Returns None if there is no response. A reset fails."""
    with connect(url) as s:
        for piece in pieces:
            s.sendall(piece)
        socket.socket.shutdown(s, socket.SHUT_WR)
        got = b""
        while part := s.recv(65536):
            got += part
    found = re.search(rb"HTTP/1\.[01] ([2-5]\d\d) ", got)
    return found and int(found[1])


def be_correct(url, has_keys, done):
    """Uses one connection, on which there is always half a request."""
    with connect(url) as s:
        while not done.wait(0.01):
            write = Write()
            write.method, write.key, write.extension = b"POST", "/correct" + write.key, b""  # its response names the key
            s.sendall(bytes(write) + VERSION[:25])
            status, _, body = answer_of(s)
            assert (status, write.key.encode() in body) == ((201, True) if has_keys else (404, False)), (status, body)
            s.sendall(VERSION[25:])
            assert answer_of(s)[0] == 200


def is_answered_or_not_made(member, results):
    """RESULTS: a write, its status, and words for it."""
    made = {node["key"] for node in member.ask("GET", "/v2/keys/odd?quorum=true").json.get("node", {}).get("nodes", [])}
    wrong = [(status, words) for write, status, words in results if (write.key in made) != (status == 201) or status == 503]
    assert not wrong, wrong
    assert member.node("/smuggled") is None


def bears_odd_requests(server, member, urls, head_limit, has_keys=True):
    rng, done = random.Random("%d %s %d" % (SEED, type(server).__name__, head_limit)), threading.Event()

    def send(url, write, names, share):
        text = bytes(write)
        cut = int(len(text) * share)
        try:
            return write, status_of(url, text[:cut], text[cut:]), (url, names)
        except OSError as e:
            raise AssertionError((url, names)) from e

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        correct = [pool.submit(be_correct, url, has_keys, done) for url in urls]
        odd = [pool.submit(send, rng.choice(urls), *odd_write(rng, head_limit), rng.random()) for _ in range(REQUESTS)]
        concurrent.futures.wait(odd)
        done.set()
    results = [future.result() for future in odd]
    for future in correct:
        future.result()
    assert {201 if has_keys else 404, 400, 431} <= {status for _, status, _ in results}
    is_answered_or_not_made(member, results)
    comes_to_rest(server)


def listen_with_tls(server):
    """Returns its plain and its secure client URL."""
    urls = [server.url, free_url().replace("http:", "https:")]
    server.flags += ["--auto-tls", "--listen-client-urls", ",".join(urls)]
    return urls


def test_to_the_client_urls():
    for head_limit in HEAD, 2048:
        member = Member("--workers", "1", "--max-head-bytes", str(head_limit))
        urls = listen_with_tls(member)
        with member:
            bears_odd_requests(member, member, urls, head_limit)


def test_to_the_peer_urls():
    member = Member()
    urls = [member.peer, free_url().replace("http:", "https:")]
    member.flags += ["--peer-auto-tls", "--listen-peer-urls", ",".join(urls)]
    with member:
        bears_odd_requests(member, member, urls, PEER_HEAD, has_keys=False)


def test_to_the_proxy():
    with Member() as member:
        proxy = Proxy(of=[member])
        urls = listen_with_tls(proxy)
        with proxy:
            bears_odd_requests(proxy, member, urls, HEAD)


def refuses_a_long_query_when_full(server):
    """Over TLS, the library goes on parsing a request that is already refused. Version 1.0.1 crashes if it sees this query."""
    secure = listen_with_tls(server)[1]
    with server, contextlib.ExitStack() as held:
        def is_refused(request):
            s = held.enter_context(connect(secure))
            s.sendall(request)
            return head_of(s)[0] == 503

        assert any(is_refused(VERSION) for _ in range(100))
        assert is_refused(b"GET /version?%s HTTP/1.0\r\n\r\n\r\n" % (b"q" * 10000))
        held.close()
        wait_for(lambda: not server.is_running() or server.is_healthy(), "it stays full")
        assert server.stop() == 0


def test_a_full_member_refuses_a_long_query():
    refuses_a_long_query_when_full(Member("--max-connections", "16"))


def test_a_full_proxy_refuses_a_long_query():
    with Member() as member:
        refuses_a_long_query_when_full(Proxy("--max-connections", "16", of=[member]))


def test_the_largest_write_has_room_for_its_response():
    """Searches for the size at which each kind is refused, and tries the sizes after it."""
    def is_served(url, name, size):
        write = Write()
        LARGE[name](write, size)
        results.append((write, status_of(url, bytes(write)), (url, name, size)))
        return results[-1][1] == 201

    results = []
    with Member("--cors", "*") as member, Proxy(of=[member]) as proxy:
        for url, name in itertools.product((member.url, proxy.url), sorted(set(LARGE) - {"a body", "a chunk extension"})):
            served, refused = 0, 2 * HEAD
            while refused - served > 32:
                size = (served + refused) // 2
                served, refused = (size, refused) if is_served(url, name, size) else (served, size)
            for size in range(refused, refused + ROOM, 128):
                is_served(url, name, size)
        is_answered_or_not_made(member, results)


def test_the_cookies_of_a_browser_are_served():
    browser = {"Header-Name-%d" % i: "x" * 35 for i in range(12)}
    with Member() as member, Proxy(of=[member]) as proxy:
        member.put("/a")
        for server, size in itertools.product((member, proxy), ((8192, 2), (8192, 20), (6000, 100))):
            headers = {**browser, "Cookie": cookies(*size)[len("Cookie: "):]}
            for method, path in ("GET", "/ui/"), ("GET", "/v2/keys/a"), ("PUT", "/v2/keys/a?value=1"):
                assert server.ask(method, path, None, headers).status == 200, (size, method, path)
        refusal = member.ask("GET", "/ui/", None, {"Cookie": "a=" + "v" * 10200})
        assert refusal.status == 431 and "cookies, or raise --max-head-bytes" in refusal.text, refusal


def test_a_chunk_line_that_fills_the_buffer_ends_its_connection():
    """The client stays, and the time limit is far away."""
    member, write = Member("--idle-timeout", "1h"), Write()
    urls = listen_with_tls(member)
    LARGE["a chunk extension"](write, HEAD + EXTRA)
    with member, connect(urls[0]) as plain, connect(urls[1]) as secure:
        for s in plain, secure:
            s.sendall(bytes(write))
        assert {head_of(plain)[0], head_of(secure)[0]} <= {400, 413, None}
        comes_to_rest(member)


def test_a_handshake_that_waits_costs_no_time():
    member, hello = Member(), ssl.MemoryBIO()
    secure = Client(listen_with_tls(member)[1])
    with contextlib.suppress(ssl.SSLWantReadError):
        TLS.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    first_message = hello.read()

    def rests_before_the_time_limit():
        with socket.create_connection(secure.address, PATIENCE_S) as s:
            s.sendall(first_message)
            assert s.recv(1)
            comes_to_rest(member)
            s.setblocking(False)
            return not ended(s)

    with member:
        wait_for(rests_before_the_time_limit, "it rests only after the handshake has timed out")


def test_a_refusal_before_any_callback_is_not_lost_to_a_reset():
    with Member() as member, connect(member.url) as s:
        s.sendall(b"GET /".ljust(HEAD + EXTRA, b"k"))
        assert s.recv(1, socket.MSG_PEEK)
        for _ in range(100):
            s.sendall(b"k" * 10000)
        assert head_of(s)[0] == 414


if __name__ == "__main__":
    sys.exit(run(jobs=3))
