#!/usr/bin/env python3
"""library_only.py [FILE...] - tests of HTTP, watches and TLS once more, with --libmicrohttpd-only on members and proxies."""
import contextlib
import os
import runpy
import shutil
import ssl
import sys

from tls_server import ca, certs, here, make, remove_certificates

from lib import harness
from lib.client import Client
from lib.member import Member, Proxy

SYSTEM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")

# The cases of each file; none means all. tls_streams.py is not here, since it takes both ways by itself.
CHOSEN = {
    "api/edges.py": "",
    "api/limits.py": "heads too_long_says_what_to_do bodies connections few_descriptors connections_that_watch watchers",
    "api/slow.py": "halves_with_an_end slow_requests",
    "api/watch_many.py": "server_sent_events where_it_continues rights time_outs slow_clients over_tls shutdown",
    "api/tls.py": "both_side_by_side certificates_of_clients certificate_is_user watches_of_certificates plain_http_to_tls "
                  "requests_on_one_connection stopping_resets_nobody watches_and_hang_ups",
    "api/tls_clients.py": "one_too_many_gets_503 a_request_beside_a_warning_counts a_client_of_v3_is_named",
    "cluster/proxy.py": "test_requests_of_each_kind test_half_a_response_does_not_look_whole test_a_client_that_leaves "
                        "test_a_ready_event_for_a_client_that_sends_no_more",
}
# Only copse's own parser sees such a line: doc/security.md says so.
LEFT_OUT = "a_line_without_a_name_ends_no_head"


def local_sockets(server):
    """The inodes of its Unix sockets."""
    found, folder = set(), "/proc/%d/fd" % server.process.pid
    for name in os.listdir(folder):
        with contextlib.suppress(FileNotFoundError):
            found.add(os.stat(os.path.join(folder, name)).st_ino)
    with open("/proc/net/unix", encoding="utf-8", errors="replace") as f:
        return found & {int(line.split()[6]) for line in list(f)[1:]}


def the_library_gets_ordinary_requests():
    """With TLS that can be seen: it reads from a socket pair."""
    make(os.path.join(here, "ours"), "server=copse-server")
    tls = "--cert-file", certs("server")[0], "--key-file", certs("server")[1]
    with Member() as m, Proxy(of=[m]) as p:
        for server in p, m:
            url = server.url.replace("http:", "https:")
            server.stop()
            server.start("--listen-client-urls", server.url + "," + url, *tls)
            before = local_sockets(server)
            with Client(url, tls=ssl.create_default_context(cafile=ca()), keep=True) as client:
                assert client.ask("GET", "/metrics").status == 200
                assert len(local_sockets(server) - before) >= 2
    remove_certificates()


def run_again(name):
    """Returns the exit status of that file."""
    run, wanted = harness.run, CHOSEN[name].split()

    def run_chosen(tests, _, **how):
        assert set(wanted) <= {test.__name__ for test in tests}, "a case of %s has another name now" % name
        return run([test for test in tests if test.__name__ != LEFT_OUT], wanted, **how)

    path = os.path.join(SYSTEM, name)
    harness.run = run_chosen
    sys.path.insert(0, os.path.dirname(path))
    try:
        runpy.run_path(path, run_name="__main__")
        return 1
    except SystemExit as end:
        return end.code
    finally:
        harness.run = run
        del sys.path[0]


if __name__ == "__main__":
    if not shutil.which("openssl") or not shutil.which("curl"):
        print("skipped: openssl and curl are needed")
        sys.exit(77)
    Member.command = ["serve", "--libmicrohttpd-only"]
    codes = [harness.run([the_library_gets_ordinary_requests], [])]
    codes += [run_again(name) for name in sys.argv[1:] or CHOSEN]
    sys.exit(any(codes))
