#!/usr/bin/env python3
# suites: quick
"""The files of the page at /ui/, over HTTP: types, headers, size. $COPSE is the program. Standard library only.

  files.py [NAME ...]    all tests, or those named
"""
import os
import re
import sys

from lib.harness import run
from lib.member import Member

SOURCE = os.path.join(os.environ["TOP_SRCDIR"], "src", "api", "ui", "page")
TYPES = {".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
POLICY = {"default-src 'none'", "script-src 'self'", "style-src 'self'", "img-src 'self'", "connect-src 'self'",
          "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'",
          "trusted-types 'none'"}
BYTES_MAX = 256 * 1024


def source(name):
    with open(os.path.join(SOURCE, name), "rb") as f:
        return f.read()


def test_files_are_served_as_they_are():
    with Member() as server:
        for name in os.listdir(SOURCE):
            path = "/ui/" + name.replace("index.html", "")
            response = server.ask("GET", path)
            assert (response.status, response.body) == (200, source(name)), (path, response.status)
            assert response.headers["Content-Type"] == TYPES[os.path.splitext(name)[1]], (path, response.headers["Content-Type"])
            assert set(response.headers["Content-Security-Policy"].split("; ")) == POLICY, response.headers["Content-Security-Policy"]
            assert response.headers["X-Content-Type-Options"] == "nosniff", response.headers.items()
            assert response.headers["Referrer-Policy"] == "no-referrer", response.headers.items()
            assert response.headers["Cache-Control"] == "no-cache", response.headers.items()
            response = server.ask("HEAD", path)
            assert (response.status, response.headers["Content-Length"], response.body) == (200, str(len(source(name))), b""), response.headers.items()


def test_other_requests_are_refused():
    with Member() as server:
        response = server.ask("GET", "/ui")
        assert (response.status, response.headers["Location"]) == (301, "ui/"), (response.status, response.headers.items())  # relative, for proxies
        assert server.ask("GET", "/ui/none")[0] == 404
        assert server.ask("PUT", "/ui/")[0] == 405
        assert "Content-Security-Policy" not in server.ask("GET", "/version").headers


def test_files_are_small():
    sizes = {name: len(source(name)) for name in os.listdir(SOURCE)}
    assert sum(sizes.values()) <= BYTES_MAX, "%d bytes, %d are allowed: %s" % (sum(sizes.values()), BYTES_MAX, sizes)


def test_no_field_is_restored():
    """After a reload, Firefox would fill in the old text without an event, and the page would show what does not match it."""
    fields = re.findall(r"<input [^>]*>", source("index.html").decode())
    assert fields and [field for field in fields if 'autocomplete="off"' not in field] == []


def test_addresses_are_relative():
    """Behind a proxy, the page may be below a prefix."""
    for name in os.listdir(SOURCE):
        text = source(name).decode()
        found = re.findall(r"""(?:src|href)="(?!#)([^"]*)|from '([^']*)'""", text)
        for address in map("".join, found):
            assert os.path.exists(os.path.join(SOURCE, address)), (name, address)
        assert not re.search(r"""fetch\(['"`]/|https?://(?!www\.w3\.org/)""", text), name


if __name__ == "__main__":
    sys.exit(run())
