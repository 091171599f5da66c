#!/usr/bin/env python3
# suites: address
"""exec-watch --index-file with a server that lacks GET /v2/watch, as etcd does. Standard library only;
client and server are $COPSE, or src/copse."""
import contextlib
import http.client
import os
import sys
import tempfile

from lib.harness import wait_for
from lib.mock import Mock
from system.ctl.helpers import watch_rig
from system.ctl.helpers.client_rig import Failure


class OldMember(Mock):
    """Passes GET requests on to the server, except for the route it does not have."""

    def __init__(self, address):
        self.target, self.asked = address, []
        super().__init__()

    def answer(self, request):
        self.asked.append(request.path)
        if request.path.startswith("/v2/watch"):
            request.send_error(404)
            return
        with contextlib.closing(http.client.HTTPConnection(*self.target)) as connection:
            connection.request("GET", request.path)
            response = connection.getresponse()
            request.reply(response.status, None, *(pair for pair in response.getheaders() if pair[0].startswith("X-Etcd-")))
            request.wfile.write(response.read())


def words_for(path, last):
    return ["exec-watch", "--recursive", "/d", "--index-file", path, "--", "sh", "-c",
            "echo $ETCD_WATCH_ACTION $ETCD_WATCH_VALUE; [ $ETCD_WATCH_VALUE != $0 ]", last]


def test_only_old_ones():
    """The state comes first, then each change; after a pause those that were missed, or the state if the history is too short."""
    with watch_rig.Bench("--history-events", "10") as b, OldMember(b.api.address) as old, tempfile.TemporaryDirectory() as scratch:
        path = os.path.join(scratch, "index")

        def expect(last, *lines):
            got = b.client([old.url], *words_for(path, last)).finish()
            if got[:2] != (1, "".join(line + "\n" for line in lines).encode()):
                raise Failure("seen: %r, wanted: %r" % (got, lines))

        b.set("/d/a", "one")
        b.set("/d/e/b", "two")
        client = b.client([old.url], *words_for(path, "three"))
        client.await_lines(2, 0)
        wait_for(lambda: "wait=true" in old.asked[-1], "a wait")
        b.set("/d/a", "three")
        got = client.finish()
        if got[:2] != (1, b"get one\nget two\nset three\n") or not watch_rig.stops(got[2], b"set", b"/d/a"):
            raise Failure("seen: %r" % (got,))
        b.set("/d/a", "four", "five")
        expect("five", "set three", "set four", "set five")
        b.set("/d/a", *map(str, range(20)))
        expect("19", "set 19")


def test_a_wait_is_cut():
    class CuttingMember(OldMember):
        was_cut = False

        def answer(self, request):
            if "wait=true" in request.path and not self.was_cut:
                self.was_cut = True
                b.set("/d/a", "two")
                request.reply(200, None, ("X-Etcd-Index", 1), ("Content-Length", 1))
            else:
                super().answer(request)

    with watch_rig.Bench() as b, CuttingMember(b.api.address) as old, tempfile.TemporaryDirectory() as scratch:
        b.set("/d/a", "one")
        got = b.client([old.url], *words_for(os.path.join(scratch, "index"), "two")).finish()
        assert got[:2] == (1, b"get one\nset two\n"), got


if __name__ == "__main__":
    sys.exit(watch_rig.main())
