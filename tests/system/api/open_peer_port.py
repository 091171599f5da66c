#!/usr/bin/env python3
# suites: address
"""A member with accounts warns if other machines can call its peer port without a certificate, and one without accounts if --address
has opened it. It listens on all addresses for that, so the test has a network of its own."""
import os
import subprocess
import sys
import tempfile

from lib.harness import wait_for
from lib.member import Member
from lib.own_network import run_in_own_network


def warns(scheme, host, *flags, accounts=True):
    server = Member()
    server.peer = server.peer.replace("http", scheme)
    server.flags = ["--listen-peer-urls", server.peer.replace("127.0.0.1", host), *flags]
    with server:
        if accounts:
            server.enable_accounts()
            # The member logs this just before the warning in question.
            assert server.ask("PUT", "/v2/auth/roles/guest", {"role": "guest", "grant": {"kv": {"write": ["/*"]}}}).status == 200
        assert server.stop() == 0
        server.start()
        wait_for(lambda: not accounts or "auth.guest_is_open" in server.log(), "the member does not catch up")
        server.put("/after")
        assert server.stop() == 0
        return "auth.peer_port_is_open" in server.log()


def test_http():
    assert warns("http", "0.0.0.0")
    assert not warns("http", "127.0.0.1")
    assert not warns("http", "0.0.0.0", accounts=False)


def test_address_without_accounts():
    for host, is_open in ("db1.test", True), ("localhost", False), ("127.0.0.1", False):  # for db1.test, it listens on all addresses
        server = Member()
        address = "%s:%d:%s" % (host, server.port, server.peer.rpartition(":")[2])
        server.words = lambda *_, s=server, a=address: ["serve", "--data-dir", s.data, "--address", a]
        with server:
            server.put("/a")
            if is_open:
                server.logs("auth.disabled")
            assert server.stop() == 0 and ("auth.disabled" in server.log()) == is_open


def test_https():
    with tempfile.TemporaryDirectory() as top:
        subprocess.run([os.path.join(os.environ["TOP_SRCDIR"], "tools", "dev-certs"), top], capture_output=True, check=True,
                       env=dict(os.environ, DEV_CERTS="peer=copse-peer"))
        files = "--peer-cert-file", top + "/peer.pem", "--peer-key-file", top + "/peer-key.pem"
        assert warns("https", "0.0.0.0", *files)
        assert not warns("https", "0.0.0.0", *files, "--peer-trusted-ca-file", top + "/ca.pem")


if __name__ == "__main__":
    sys.exit(run_in_own_network())
