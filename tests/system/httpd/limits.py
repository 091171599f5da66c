#!/usr/bin/env python3
# suites: address
"""Each limit of doc/limits.md and copse-auth(1), at it and one beyond; those of time are in slow.py. $COPSE is the
program. Standard library only.

  limits.py [NAME ...]    all tests, or those named
"""
import contextlib
import json
import os
import resource
import select
import socket
import sys
import tempfile

from lib.compare import same
from lib.harness import PATIENCE_S, answer_of, ended, head_of, open_watch, read_until, run, wait_for
from lib.member import Member
from system.httpd.helpers.forms import DRAIN, FORM, FORM_TYPE, error
from system.memory.helpers.small_container import container_of

HEAD, HEADER_COST = 16384, 80
PATH, DEPTH, PARAMS = 16384, 1024, 4096


def answer_to(server, data):
    """The status that these bytes get; the reason stays in the server's log of differences."""
    with server.connect() as s:
        try:
            s.sendall(data)
        except (BrokenPipeError, ConnectionResetError):
            pass  # it has answered already
        return head_of(s)[0]


# ---- the head


def target_head(size):
    """A head whose target and headers count SIZE."""
    host = len("Host") + len("a") + HEADER_COST
    start = b"/v2/keys/"
    return b"GET " + start + b"k" * (size - host - len(start)) + b" HTTP/1.1\r\nHost: a\r\n\r\n"


def headers_head(size, count):
    """The same with COUNT headers of equal length besides Host."""
    left = size - len("/version") - (len("Host") + len("a") + HEADER_COST)
    lines, each = [], left // count
    for i in range(count):
        room = each if i < count - 1 else left - each * (count - 1)
        lines.append(b"X-Header: " + b"v" * (room - len("X-Header") - HEADER_COST) + b"\r\n")
    return b"GET /version HTTP/1.1\r\nHost: a\r\n" + b"".join(lines) + b"\r\n"


def test_heads():
    for flags, limit in ([], HEAD), (["--max-head-bytes", "2048"], 2048), (["--max-head-bytes", "1048576"], 1048576):
        with Member(*flags) as s:
            at = 404 if limit - len("/v2/keys") < PATH else 414  # no such key, or longer than a key can be
            same(answer_to(s, target_head(limit)), at, "target at %d" % limit)
            same(answer_to(s, target_head(limit + 1)), 431, "target beyond %d" % limit)
            same(answer_to(s, b"GET /" + b"k" * limit + b" HTTP/1.1\r\nHost: a\r\n\r\n"), 414, "target alone")
            same(answer_to(s, b"GET /" + b"k" * 3 * limit + b" HTTP/1.1\r\nHost: a\r\n\r\n"), 414, "three times that")
            for count in 1, 7, limit // 128:
                same(answer_to(s, headers_head(limit, count)), 200, "%d headers at %d" % (count, limit))
                same(answer_to(s, headers_head(limit + 1, count)), 431, "%d headers beyond %d" % (count, limit))
                same(answer_to(s, headers_head(3 * limit, count)), 431, "%d headers, three times that" % count)


def test_too_long_says_what_to_do():
    """Beyond the buffer of the connection, libmicrohttpd refuses with a page of its own."""
    with Member() as s, contextlib.ExitStack() as stack:
        for i in range(5):  # others on the same worker, and one in the middle of its head
            c = stack.enter_context(s.connect())
            c.sendall(b"PUT /v2/keys/a?raw HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nv\r\n0\r\n\r\n")
            same(head_of(c)[0], 201 if i == 0 else 200)
        c = stack.enter_context(s.connect())
        c.sendall(b"GET /v2/keys/a HTTP/1.1\r\nHost:")
        for size in HEAD, HEAD + 4096, 70000, 1000000:
            for head, status in ((b"PUT /v2/keys/a?value=%s HTTP/1.1\r\nHost: a\r\n\r\n", b"414 URI Too Long"),
                                 (b"GET / HTTP/1.1\r\nHost: a\r\nX: %s\r\n\r\n", b"431 Request Header Fields Too Large")):
                with s.connect() as own:
                    try:
                        own.sendall(head % (b"x" * size))
                    except (BrokenPipeError, ConnectionResetError):
                        pass  # it has answered already
                    got = b""
                    while part := own.recv(65536):
                        got += part
                same(got.startswith(b"HTTP/1.1 " + status), True, got[:200])
                for words in b"%d bytes" % HEAD, b"--max-head-bytes", b"goes into the body":
                    same(words in got, size < 70000, "%d of %r: %r" % (size, status, got))
        c.sendall(b" a\r\n\r\n")
        same(head_of(c)[0], 200, "a head that came in pieces")


def test_heads_never_meet_silence():
    with Member() as s:
        for size in range(HEAD - 700, HEAD + 6300, 61):
            want = 404 if size <= HEAD else 431
            got = answer_to(s, target_head(size))
            assert got == want or size > HEAD and got in (414, 431), "target of %d: %r" % (size, got)
            got = answer_to(s, headers_head(size, 40))
            same(got, 200 if size <= HEAD else 431, "headers of %d" % size)


def test_a_long_target_that_is_redirected():
    with Member() as s:
        for n in 1000, 5000, 8000, HEAD - 200:
            for byte in b"k", b"\xc3":
                got = answer_to(s, b"GET //ui/" + byte * n + b" HTTP/1.1\r\nHost: a\r\n\r\n")
                assert got in (301, 414), "%d of %r: %r" % (n, byte, got)


# ---- keys, forms, bodies


def test_keys():
    with Member("--max-head-bytes", "65536") as s:
        longest = "/" + "k" * (PATH - 1)
        same(s.ask("PUT", "/v2/keys" + longest, "value=x")[0], 201, "path at the limit")
        same(s.ask("PUT", "/v2/keys" + longest + "k", "value=x"),
             (414, b"Request URI Too Long: a key may have 16384 bytes and 1024 names\n"), "path beyond")
        same(s.ask("GET", "/v2/keys" + longest)[0], 200)
        same(s.ask("GET", "/v2/keys" + longest + "k?wait=true")[0], 414)
        encoded = "/" + "%6b" * (PATH - 1)
        same(s.ask("DELETE", "/v2/keys" + encoded)[0], 200, "it is the decoded path that counts")
        same(s.ask("POST", "/v2/keys" + longest, "value=x")[0], 414, "a name made below the longest path")

        deepest = "/d" * DEPTH
        same(s.ask("PUT", "/v2/keys" + deepest, "value=x")[0], 201, "depth at the limit")
        same(s.ask("PUT", "/v2/keys" + deepest + "/d", "value=x")[0], 414, "depth beyond")
        status, body = s.ask("GET", "/v2/keys/d?recursive=true")
        same(status, 200)
        assert b'"key":"%s"' % deepest.encode() in body, "the listing does not reach the deepest key"
        same(s.ask("DELETE", "/v2/keys/d?recursive=true")[0], 200)
        same(s.ask("PUT", "/v2/keys" + deepest, "dir=true")[0], 201)
        same(s.ask("POST", "/v2/keys" + deepest, "value=x")[0], 414, "a name made below the deepest directory")
        same(s.ask("GET", "/v2/keys/?recursive=true")[0], 200)


def test_parameters():
    with Member("--max-head-bytes", "65536", "--ignore-parameters", "a") as s:
        path = "/v2/keys/p"
        same(s.ask("PUT", path, "a=b&" * (PARAMS - 1) + "value=v")[0], 201, "form at the limit")
        status, body = s.ask("PUT", path, "a=b&" * PARAMS + "value=v")
        same((status, error(body)), (400, (210, "more than 4096 parameters")), "form beyond")
        same(s.ask("GET", path + "?" + "a&" * PARAMS)[0], 200, "query at the limit")
        same(s.ask("GET", path + "?" + "a&" * (PARAMS + 1))[0], 400, "query beyond")
        half = "a=b&" * (PARAMS // 2)
        form = half.replace("a=b", "value=v", 1)
        same(s.ask("PUT", path + "?" + half, form)[0], 200, "both at the limit")
        same(s.ask("PUT", path + "?" + half, form + "a")[0], 400, "both beyond")
        same(s.ask("PUT", path, "&" * 3 * PARAMS + "value=v")[0], 200, "nothing between two & is no parameter")


def test_bodies():
    with Member() as s:
        path, name = "/v2/keys/b", len("value=")
        status, body = s.ask("PUT", path, "value=" + "v" * (FORM - name))
        same(status, 201, "form at the limit")
        same(len(json.loads(body)["node"]["value"]), FORM - name)
        same(len(json.loads(s.ask("GET", path)[1])["node"]["value"]), FORM - name)
        status, body = s.ask("PUT", path, "value=" + "v" * (FORM - name + 1))
        same((status, error(body)), (400, (210, "http: POST too large")), "form beyond")

        # a body of any announced length is answered; it is read off up to a limit
        for length in DRAIN, DRAIN + 1, 10**12:
            head = b"PUT /v2/keys/b HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n" % length + FORM_TYPE + b"\r\n"
            with s.connect() as c:
                c.sendall(head)
                if length == DRAIN:
                    c.sendall(b"v" * length)
                same(head_of(c)[0], 400, "a body of %d" % length)

        # one that announces no length is answered while it comes; what comes then is read off
        for method, path, want in (("PUT", "/v2/keys/b", 400), ("POST", "/v2/auth/users/a", 413), ("GET", "/v2/keys/b", 413)):
            with s.connect() as c:
                c.sendall(b"%s %s HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n" % (method.encode(), path.encode())
                          + FORM_TYPE + b"\r\n")
                piece = b"10000\r\n" + b"v" * 65536 + b"\r\n"
                for _ in range(2 * DRAIN // 65536):
                    c.sendall(piece)
                status, headers, rest = head_of(c)
                same((status, headers["Connection"]), (want, "close"), "an endless body of " + method)
                while part := c.recv(65536):  # no reset
                    rest += part
                if want == 400:
                    same((len(rest), error(rest)), (int(headers["Content-Length"]), (210, "http: POST too large")))
        same(len(json.loads(s.ask("GET", path)[1])["node"]["value"]), FORM - name, "the key is as it was")


def test_replies_in_little_memory():
    """In a container of 64 MB there is room for one large reply. The next waits until a client that does not read is cut."""
    with tempfile.TemporaryDirectory() as d:
        with Member(prefix=container_of(64 << 20, d)) as s, s.connect(receive_bytes=4096) as first:
            s.put("/done")
            s.put("/escaped", "\x01" * 3000000)  # six bytes of JSON each
            first.sendall(b"GET /v2/keys/escaped HTTP/1.1\r\nHost: a\r\n\r\n")
            same(first.recv(12, socket.MSG_WAITALL), b"HTTP/1.1 200", "the first")
            same(s.ask("GET", "/v2/keys/nothing")[0], 404, "a small one")
            same(s.ask("GET", "/v2/keys/escaped")[0], 200, "the second")
            assert len(first.makefile("rb").read()) < 18000000, "the first was not cut"
            # A write that adds data would be refused as soon as the member has measured its memory.
            wrote = '{"then":[{"action":"get","key":"/escaped"},{"action":"delete","key":"/done"}]}'
            same(s.ask("POST", "/v2/txn", wrote)[0], 200, "what a write has done is told in any case")


# ---- how many


def test_connections():
    count = 20
    with Member("--max-connections", str(count)) as s:
        open_ones = []
        # the connection that asked whether the server was ready may still be counted
        while len(open_ones) < count:
            c = s.connect()
            c.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
            if answer_of(c)[0] == 200:
                open_ones.append(c)
            else:
                c.close()
        c = s.connect()
        same(head_of(c)[0], 503, "one beyond")
        wait_for(lambda: ended(c), "the refused connection ends")
        c.close()
        for c in open_ones:
            c.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
            same(answer_of(c)[0], 200, "those within the limit")
        open_ones.pop().close()
        wait_for(lambda: s.is_healthy(), "a place that was freed can be taken")
        for c in open_ones:
            c.close()


def test_workers():
    """Beyond the limit the server warns. Under ulimit, only the stacks of the workers that start are taken from its memory."""
    def limit_data():
        if os.environ.get("COPSE_SANITIZE", "no") == "no":  # a sanitizer reserves terabytes
            resource.setrlimit(resource.RLIMIT_DATA, (1 << 30, 1 << 30))
    memory_limits = set()
    for asked in 16, 17, 64:
        with Member("--workers", str(asked), preexec_fn=limit_data) as s:
            assert ("server.too_many_workers workers=%d limit=16" % asked in s.log()) == (asked > 16)
            memory_limits.add(s.ask("GET", "/v2/status").json["members"][0]["memoryLimitBytes"])
    assert len(memory_limits) == 1


def test_few_descriptors():
    """However many clients there are, the log finds one for its next file."""
    for limit in 64, 110:
        def limit_files():
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
        with Member(preexec_fn=limit_files) as s:
            writer = s.connection()
            writer.connect()
            idle = [s.connect() for _ in range(limit + 40)]
            assert select.select(idle, [], [], PATIENCE_S)[0], "nobody is refused"
            for _ in range(4):  # more than one file of the log
                writer.request("PUT", "/v2/keys/a", "value=" + "x" * 2000000, {"Content-Type": "application/x-www-form-urlencoded"})
                answer = writer.getresponse()
                same(answer.status in (200, 201), True, answer.read()[:200])
                answer.read()
            assert "server.few_descriptors limit=%d" % limit in s.log()
            for c in idle + [writer]:
                c.close()


def test_connections_that_watch():
    """A watch keeps its place among the connections, whatever becomes of its socket, and gives it back once."""
    count = 8
    with Member("--max-connections", str(count)) as s:
        wait_for(lambda: s.descriptors() and s.is_healthy(), "ready")
        writer = s.connect()

        def write():
            writer.sendall(b"PUT /v2/keys/w HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
            assert answer_of(writer)[0] in (200, 201)

        write()
        for _ in range(5):
            polls = []

            def fill():
                c = open_watch(s, "/w", "wait=true")
                if head_of(c)[0] == 200:
                    polls.append(c)
                else:
                    c.close()
                return len(polls) == count - 1

            wait_for(fill, "all places are taken")
            with s.connect() as c:
                same(head_of(c)[0], 503, "one beyond")
            for _ in range(3):  # each answered, then waiting again on the same connection
                write()
                for c in polls:
                    read_until(c, b"0\r\n\r\n")
                    c.sendall(b"GET /v2/keys/w?wait=true HTTP/1.1\r\nHost: a\r\n\r\n")
                    same(head_of(c)[0], 200)
            with s.connect() as c:
                same(head_of(c)[0], 503, "still one beyond")
            for c in polls:
                c.close()
        writer.close()


def test_watchers():
    count = 5
    with Member("--max-watchers", str(count)) as s:
        open_ones = [open_watch(s, "/w") for _ in range(count)]
        for c in open_ones:
            same(head_of(c)[0], 200, "within the limit")
        for query in "wait=true", "wait=true&stream=true":
            status, body = s.ask("GET", "/v2/keys/w?" + query)
            same((status, error(body)), (503, (300, "etcdserver: too many watches")), "one beyond")
        with open_watch(s, "/w") as refused:
            same(answer_of(refused)[0], 503)
            refused.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
            same(head_of(refused)[0], 200, "the connection goes on")
        s.put("/w")
        for c in open_ones:
            read_until(c, b'"action":"set"')
        open_ones.pop().close()

        def opens():
            c = open_watch(s, "/w")
            if head_of(c)[0] != 200:
                c.close()
                return False
            open_ones.append(c)
            return True

        wait_for(opens, "a place that was freed can be taken")
        for c in open_ones:
            c.close()


def test_watches_at_once():
    """Many ask at one moment, of all workers: no more get one than may."""
    count = 20
    with Member("--max-watchers", str(count)) as s:
        clients = [s.connect() for _ in range(10 * count)]
        for c in clients:
            c.sendall(b"GET /v2/keys/w?wait=true&stream=true HTTP/1.1\r\nHost: a\r\n\r\n")
        answers = [head_of(c)[0] for c in clients]
        assert set(answers) <= {200, 503} and 0 < answers.count(200) <= count, answers
        for c in clients:
            c.close()


def test_history():
    """The index a watch may begin at: events and bytes, and always the newest event."""

    def first_of(s, index):
        status, body = s.ask("GET", "/v2/keys/h?wait=true&waitIndex=%d" % index)
        return error(body)[0] if status == 400 else json.loads(body)["node"]["modifiedIndex"]

    with Member("--history-events", "10") as s:
        last = [s.put("/h") for _ in range(12)][-1]
        same(first_of(s, last - 9), last - 9, "as many events as are kept")
        same(first_of(s, last - 10), 401, "one more")
    with Member("--history-bytes", "4096") as s:
        first = s.put("/h", "v" * 1000)
        second = s.put("/h", "v" * 1000)
        same(first_of(s, first), first, "both fit")
        third = s.put("/h", "v" * 1000)
        same(first_of(s, first), 401, "three do not")
        same(first_of(s, third), third)
        huge = s.put("/h", "v" * 10000)
        same(first_of(s, second), 401)
        same(first_of(s, huge), huge, "the newest is kept, however large")
    with Member("--history-bytes", "0") as s:
        first = s.put("/h", "v" * 100000)
        for _ in range(99):
            s.put("/h", "v" * 100000)
        same(first_of(s, first), first, "no bound in bytes")


def test_both_edges_of_the_event_history_after_a_restart():
    """A watch gets exactly the event that it asks for, or error 401. It must never get a later one."""

    def first_of(s, index):
        answer = s.ask("GET", "/v2/keys/h?wait=true&waitIndex=%d" % index).json
        return answer.get("errorCode") or answer["node"]["modifiedIndex"]

    for has_snapshot, events in (False, 10), (True, 10), (True, 20):
        with Member("--history-events", "10", "--snapshot-count", "20" if has_snapshot else "1000") as s:
            while int(s.ask("PUT", "/v2/keys/h", "value=1").headers["X-Raft-Index"]) < 20:
                pass
            last = s.index()
            if has_snapshot:
                s.logs("snapshot.taken index=20 ")
            s.kill()
            s.start("--history-events", str(events))
            oldest = max(last - 9, s.index() - events + 1)  # the start may use up an index
            same([first_of(s, index) for index in (oldest - 1, oldest, last)], [401, oldest, last])
            following = s.put("/h")
            same(first_of(s, last + 1), following)


def test_longest_lease():
    with Member() as s:
        same([s.ask("POST", "/v2/leases/%d" % ttl, "ttl=%d" % ttl).status for ttl in (0, 1, 86400, 86401)], [400, 201, 201, 400])


if __name__ == "__main__":
    sys.exit(run())
