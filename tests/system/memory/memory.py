#!/usr/bin/env python3
# suites: slow
"""What all clients together may keep in the memory of the server (doc/limits.md). Sanitizers would need a GiB for this. $COPSE is the
program. Standard library only.

  memory.py [NAME ...]    all tests, or those named
"""
import contextlib
import socket
import sys

from lib.compare import same
from lib.harness import answer_of, ended, head_of, open_watch, run, wait_for
from lib.member import Member
from system.httpd.helpers.forms import FORM, FORM_TYPE, error


def test_bodies_together():
    """What all clients send at a time has a bound: one of those that have stalled is told, and others are served."""
    together, small, each = 268435456, 8192, FORM - 1000
    with Member() as s, contextlib.ExitStack() as stack:
        head = b"PUT /v2/keys/b?prevIndex=1 HTTP/1.1\r\nHost: a\r\nAccept: */*\r\nContent-Length: %d\r\n" % FORM + FORM_TYPE + b"\r\nvalue="
        clients, piece = [], b"v" * (each - len("value="))
        for _ in range(together // each):
            c = stack.enter_context(s.connect())
            c.sendall(head + piece)
            clients.append(c)
        last = stack.enter_context(s.connect())
        last.sendall(head + piece)
        last.sendall(b"v" * 1000)
        same(s.ask("PUT", "/v2/keys/small", "value=" + "v" * (small - len("value=")))[0], 201, "a small one")
        same(answer_of(last)[0], 404, "one beyond, whose condition keeps the response small")
        answers = []
        for c in clients:  # one at a time, because a busy disk cannot take all of them within the timeout of one write
            c.sendall(b"v" * 1000)
            answers.append(answer_of(c))
        refusals = [error(body) for status, _, body in answers if status != 404]
        same(set(refusals), {(300, "etcdserver: too many requests")}, "those that were in its way")
        assert len(refusals) < len(clients) / 2, len(refusals)
        for c in clients:
            c.close()
        wait_for(lambda: s.ask("PUT", "/v2/keys/b", "value=" + "v" * each)[0] < 300, "room again")


def test_replies_together():
    """What is kept for clients that do not read has the same bound. One of them is cut when another request needs its memory."""
    together, each = 268435456, 3000000
    with Member() as s, contextlib.ExitStack() as stack:
        s.put("/escaped", "\x01" * each)  # six bytes of JSON each
        clients = []
        for _ in range(together // (6 * each)):
            c = stack.enter_context(s.connect(receive_bytes=4096))
            c.sendall(b"GET /v2/keys/escaped HTTP/1.1\r\nHost: a\r\n\r\n")
            same(c.recv(12, socket.MSG_WAITALL), b"HTTP/1.1 200", "within")
            clients.append(c)
        same(s.ask("GET", "/v2/keys/nothing")[0], 404, "a small one")
        same("http.client_cut" in s.log(), False, "cut while there was room")
        same(s.ask("GET", "/v2/keys/escaped")[0], 200, "one beyond")
        s.logs("http.client_cut")
        for c in clients:
            c.close()
        wait_for(lambda: s.ask("GET", "/v2/keys/escaped")[0] == 200, "room again")
        # that clients go away while they are answered is nothing to warn of
        for _ in range(20):
            with s.connect() as c:
                c.sendall(b"GET /v2/keys/escaped HTTP/1.1\r\nHost: a\r\n\r\n")
                c.recv(100000)
        wait_for(lambda: s.ask("GET", "/v2/keys/escaped")[0] == 200, "room again")
        same("http.library" in s.log(), False, "in the log")


def test_free_memory_is_returned_at_growth():
    """Abandoned uploads leave gaps between the watchers that stay. A larger one does not fit there, and must not come on top."""
    def upload(body_bytes):
        c = stack.enter_context(s.connect())
        c.sendall(b"PUT /v2/keys/b?raw HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % (body_bytes + 1) + b"v" * body_bytes)
        return c
    with Member("--workers", "1") as s, contextlib.ExitStack() as stack:
        uploads = []
        for _ in range(450):
            uploads.append(upload(100000))
            same(head_of(stack.enter_context(open_watch(s, "/w")))[0], 200, "a watcher")
        before_kib = s.resident_kib()
        for c in uploads:
            c.shutdown(socket.SHUT_WR)
            wait_for(lambda c=c: ended(c), "an abandoned upload is closed")
        for _ in range(3):
            upload(8000000)  # more than the sockets hold, so the server has taken most of it
        wait_for(lambda: s.resident_kib() < before_kib, "the gaps stay resident")


def test_free_memory_is_returned_after_a_mass_delete():
    """The keys that stay lie between the others, so the heap cannot simply shrink."""
    with Member() as s:
        empty_kib = s.resident_kib()
        for batch in range(100):
            keys = ["/gone/%d/%d" % (batch, i) for i in range(4000)] + ["/kept/%d" % batch]
            same(s.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": "v" * 100} for key in keys]})[0], 200, "a batch")
        full_kib = s.resident_kib()
        same(s.ask("DELETE", "/v2/keys/gone?recursive=true")[0], 200, "the delete")
        wait_for(lambda: s.resident_kib() - empty_kib < (full_kib - empty_kib) / 2, "the deleted keys stay resident")


if __name__ == "__main__":
    sys.exit(run())
