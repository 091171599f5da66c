#!/usr/bin/env python3
# suites: slow release-address
"""A member with accounts warns if other machines can call its peer port without a certificate, once it is not alone. One without accounts
warns if they can call its client port. It listens on all addresses for that, so the test has a network of its own."""
import os
import subprocess
import sys
import tempfile

from lib import quick_passwords
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.member import Member, copse, free_url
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
        assert "auth.peer_port_is_open" not in server.log()
        assert server.ask("POST", "/v2/members", {"peerURLs": [free_url().replace("http", scheme)]}).status == 201
        server.put("/with-another-member")
        assert server.stop() == 0
        has_warned = "auth.peer_port_is_open" in server.log()
        server.start().put("/after-a-restart")
        assert server.stop() == 0 and server.log().count("auth.peer_port_is_open") == 2 * has_warned
        return has_warned


def test_http():
    assert warns("http", "0.0.0.0")
    assert not warns("http", "127.0.0.1")
    assert not warns("http", "0.0.0.0", accounts=False)


def server_at(host, *flags):
    server = Member()
    address = "%s:%d:%s" % (host, server.port, server.peer.rpartition(":")[2])
    server.words = lambda *_: ["serve", "--data-dir", server.data, "--address", address, *flags]
    return server


def make_certificates(top):
    subprocess.run([os.path.join(os.environ["TOP_SRCDIR"], "tools", "dev-certs"), top], capture_output=True, check=True,
                   env=dict(os.environ, DEV_CERTS="peer=copse-peer"))


def test_address_without_accounts():
    for host, is_open in ("db1.test", True), ("localhost", False), ("127.0.0.1", False):  # for db1.test, it listens on all addresses
        with server_at(host) as server:
            server.put("/a")
            if is_open:
                server.logs("auth.disabled")
            assert server.stop() == 0 and ("auth.disabled" in server.log()) == is_open


def warnings_in_status(server):
    return [warning["kind"] for warning in server.read("/v2/status")["warnings"]]


def test_a_listen_url_without_accounts():
    for host, is_open in ("0.0.0.0", True), ("127.0.0.1", False):
        server = Member()
        server.flags = ["--listen-client-urls", server.url.replace("127.0.0.1", host)]
        with server:
            server.put("/a")
            assert warnings_in_status(server) == (["no_password"] if is_open else [])
            assert server.ask("GET", "/v2/keys/a", headers={"Host": "kv.example"}).status == (200 if is_open else 421)
            assert server.ctl("status", status=None).stdout.count("has no password") == is_open
            if is_open:
                server.logs("auth.disabled")
            server.enable_accounts()
            assert warnings_in_status(server) == []
            assert server.stop() == 0 and server.log().count("auth.disabled") == is_open


def test_a_member_that_has_not_caught_up_reports_no_missing_password():
    with Cluster(3) as c:
        lone = c.all[0]
        lone.launch(c.initial(), "--listen-client-urls", lone.url.replace("127.0.0.1", "0.0.0.0")).logs("server.serving")
        assert "no_password" not in warnings_in_status(lone)


def test_a_certificate_protects_only_if_clients_need_one_too():
    with tempfile.TemporaryDirectory() as top:
        make_certificates(top)
        files, ca = ["--cert-file", top + "/peer.pem", "--key-file", top + "/peer-key.pem"], top + "/ca.pem"
        for host, flags, is_open in ("db1.test", [], True), ("db1.test", ["--trusted-ca-file", ca], False), ("localhost", [], False):
            server = server_at(host, *files, *flags)
            server.wait_healthy = lambda s=server: s.logs("server.serving")
            with server:
                write = "--no-sync", "--endpoints", "https://127.0.0.1:%d" % server.port, "--ca-file", ca, *files, "set", "/a", "1"
                wait_for(lambda words=write: copse(*words)[0] == 0, "the server takes no write")
                if is_open:
                    server.logs("auth.disabled")
                assert server.stop() == 0 and ("auth.disabled" in server.log()) == is_open


def test_https():
    with tempfile.TemporaryDirectory() as top:
        make_certificates(top)
        files = "--peer-cert-file", top + "/peer.pem", "--peer-key-file", top + "/peer-key.pem"
        assert warns("https", "0.0.0.0", *files)
        assert not warns("https", "0.0.0.0", *files, "--peer-trusted-ca-file", top + "/ca.pem")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run_in_own_network())
