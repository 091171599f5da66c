#!/usr/bin/env python3
"""The files of the page at /ui/, over HTTP: types, headers, size. $COPSE is the program. Standard library only.

  files.py [NAME ...]    all tests, or those named
"""
import http.client
import os
import re
import sys

from lib.harness import PATIENCE_S, Server, run

SOURCE = os.path.join(os.environ["TOP_SRCDIR"], "src", "api", "ui", "page")
TYPES = {".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
POLICY = {"default-src 'none'", "script-src 'self'", "style-src 'self'", "img-src 'self'", "connect-src 'self'",
          "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'",
          "trusted-types 'none'"}
BYTES_MAX = 40 * 1024


def ask(server, method, path):
    conn = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE_S)
    conn.request(method, path)
    answer = conn.getresponse()
    body = answer.read()
    conn.close()
    return answer.status, answer.headers, body


def source(name):
    with open(os.path.join(SOURCE, name), "rb") as f:
        return f.read()


def files_are_served_as_they_are():
    with Server() as server:
        for name in os.listdir(SOURCE):
            path = "/ui/" + name.replace("index.html", "")
            status, headers, body = ask(server, "GET", path)
            assert (status, body) == (200, source(name)), (path, status)
            assert headers["Content-Type"] == TYPES[os.path.splitext(name)[1]], (path, headers["Content-Type"])
            assert set(headers["Content-Security-Policy"].split("; ")) == POLICY, headers["Content-Security-Policy"]
            assert headers["X-Content-Type-Options"] == "nosniff", headers.items()
            assert headers["Referrer-Policy"] == "no-referrer", headers.items()
            assert headers["Cache-Control"] == "no-cache", headers.items()
            status, head, body = ask(server, "HEAD", path)
            assert (status, head["Content-Length"], body) == (200, headers["Content-Length"], b""), head.items()


def other_requests_are_refused():
    with Server() as server:
        status, headers, _ = ask(server, "GET", "/ui")
        assert (status, headers["Location"]) == (301, "ui/"), (status, headers.items())  # relative, for proxies
        assert ask(server, "GET", "/ui/none")[0] == 404
        assert ask(server, "PUT", "/ui/")[0] == 405
        assert "Content-Security-Policy" not in ask(server, "GET", "/version")[1]


def files_are_small():
    sizes = {name: len(source(name)) for name in os.listdir(SOURCE)}
    assert sum(sizes.values()) <= BYTES_MAX, "%d bytes, %d are allowed: %s" % (sum(sizes.values()), BYTES_MAX, sizes)


def addresses_are_relative():
    """Behind a proxy, the page may be below a prefix."""
    for name in os.listdir(SOURCE):
        text = source(name).decode()
        found = re.findall(r"""(?:src|href)="(?!#)([^"]*)|from '([^']*)'""", text)
        for address in map("".join, found):
            assert os.path.exists(os.path.join(SOURCE, address)), (name, address)
        assert not re.search(r"""fetch\(['"`]/|https?://(?!www\.w3\.org/)""", text), name


TESTS = [files_are_served_as_they_are, other_requests_are_refused, files_are_small, addresses_are_relative]

if __name__ == "__main__":
    sys.exit(run(TESTS, sys.argv[1:]))
