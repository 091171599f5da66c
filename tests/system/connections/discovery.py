#!/usr/bin/env python3
# suites: address
"""Servers that the client finds in the DNS, the certificates they must have, and proxies of the environment. In a network of its
own, with a name server on port 53; skipped where none can be made. Standard library and openssl; the client is $COPSE, or
src/copse. With ETCDCTL=PROGRAM that one instead, to see that the expectations are its own."""
import os
import shlex
import shutil
import subprocess
import sys
import tempfile

from lib import harness
from lib.harness import Skipped
from lib.member import PATIENT, Member
from lib.own_network import NameServer, own_network
from lib.paste import AWKWARD, Shell, commands_in
from system.ctl.helpers.mock_member import MockMember

TOP = os.environ.get("TOP_SRCDIR") or os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../..")
CLIENT = os.environ.get("ETCDCTL") or os.path.abspath(os.environ.get("COPSE", "src/copse"))


def run(*words, **variables):
    env = {k: v for k, v in os.environ.items() if not k.startswith(("COPSE_", "ETCDCTL_")) and "proxy" not in k.lower()}
    env.update(variables, ETCDCTL_API="2")
    return subprocess.run([CLIENT, "--timeout", "180s", "--total-timeout", "180s", *words], env=env, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=200, check=False)


def certificates(scratch):
    """Of one authority: `domain` is for example.test, `host` for m1.example.test."""
    for name, host in ("domain", "example.test"), ("host", "m1.example.test"):
        directory = os.path.join(scratch, name)
        if name == "host":
            shutil.copytree(os.path.join(scratch, "domain"), directory, ignore=shutil.ignore_patterns("server*"))
        done = subprocess.run([os.path.join(TOP, "tools", "dev-certs"), directory, host], env=dict(os.environ, DEV_CERTS="server=s"),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    return os.path.join(scratch, "domain", "ca.pem")


def test_discovered_over_tls(scratch, names):
    """The certificate has to be for the domain, or with --insecure-discovery for the host."""
    authority = certificates(scratch)
    for name, options, good in (("domain", [], True), ("host", [], False), ("host", ["--insecure-discovery"], True),
                                ("domain", ["--insecure-discovery"], False)):
        with MockMember(tls=("%s/%s/server.pem" % (scratch, name), "%s/%s/server-key.pem" % (scratch, name))) as server:
            names.records = {"_etcd-client-ssl._tcp.example.test": [(server.port, "m1.example.test")]}
            got = run("--no-sync", "--ca-file", authority, "--discovery-srv", "example.test", *options, "get", "/k")
            assert (got.returncode == 0 and got.stdout == "v\n") == good, (name, options, got)
            wanted = "m1.example.test" if options else "example.test"
            assert good or ("x509: certificate is valid for " in got.stderr and wanted in got.stderr), got
            if good:  # what the member publishes is held against the same name
                got = run("--ca-file", authority, "--discovery-srv", "example.test", *options, "get", "/k")
                assert (got.returncode, got.stdout) == (0, "v\n"), (name, options, got)
            for typed, trusts in ([], "host"), (["--insecure-discovery=false"], "domain"):  # the option beats our variable
                got = run("--no-sync", "--ca-file", authority, "-D", "example.test", *typed, "get", "/k", COPSE_INSECURE_DISCOVERY="1")
                assert "ETCDCTL" in os.environ or (got.returncode == 0) == (name == trusts), (name, typed, got)
            got = run("--no-sync", "--ca-file", authority, "--endpoints", "https://m1.example.test.:%d" % server.port, "get", "/k")
            assert (got.returncode == 0) == (name == "host"), (name, got)


def test_a_typed_server_needs_its_own_certificate_beside_an_exported_domain(scratch, names):
    """The domain of the variable must neither lock the typed server out, nor vouch for it."""
    scratch = tempfile.mkdtemp(dir=scratch)
    authority = certificates(scratch)
    for name in "domain", "host":
        with MockMember(tls=("%s/%s/server.pem" % (scratch, name), "%s/%s/server-key.pem" % (scratch, name))) as server:
            names.records = {"_etcd-client-ssl._tcp.example.test": [(server.port, "m1.example.test")]}
            for typed, trusts in (["--endpoints", "https://m1.example.test:%d" % server.port], "host"), ([], "domain"):
                got = run("--no-sync", "--ca-file", authority, *typed, "get", "/k", COPSE_DISCOVERY_SRV="example.test")
                is_right = got.stdout == "v\n" if name == trusts else got.returncode != 0 and "certificate is valid for " in got.stderr
                assert "ETCDCTL" in os.environ or is_right, (name, typed, got)


def test_damage_after_the_answers_is_ignored(_, names):
    """Some forwarders pad a response, or drop its additional records and leave their count."""
    with MockMember() as server:
        names.records = {"_etcd-client._tcp.example.test": [(server.port, "m1.example.test")]}
        intact = names.damage
        try:
            for damage, is_usable in ((lambda r: r + bytes(11), True), (lambda r: r[:10] + b"\0\1" + r[12:], True),
                                      (lambda r: r[:-1], False), (lambda r: r[:6] + b"\0\2" + r[8:], False)):
                names.damage = damage
                got = run("--no-sync", "--discovery-srv", "example.test", "--insecure-discovery", "get", "/k")
                assert got.stdout == "v\n" if is_usable else "malformed" in got.stderr or "cannot unmarshal" in got.stderr, got
        finally:
            names.damage = intact


def test_advice_reaches_the_discovered_cluster(_, names):
    with Member("--host-whitelist", "*") as m, Shell() as shell:
        names.records = {"_etcd-client._tcp.example.test": [(m.port, "m1.example.test")]}
        said = shell.types("COPSE_DISCOVERY_SRV=example.test COPSE_INSECURE_DISCOVERY=1 " +
                           shlex.join(["copse", *PATIENT, "member", "add", AWKWARD, "http://m2.example.test:2380"])).stderr
        url = "http://m1.example.test:" + m.peer.rpartition(":")[2]
        shell.types(commands_in(said)[-1].replace("ID URL", "default " + url))
        assert [url] in [member["peerURLs"] for member in m.members()]


def test_advice_is_short_only_with_default_settings(*_):
    """It is here because it needs the default port, and so a network of its own."""
    m, default = Member(), "http://127.0.0.1:2379"
    m.flags += ["--listen-client-urls", m.url + "," + default]
    move = shlex.join(["copse", *PATIENT, "mv", "--replace", "/a", "/b"])
    with m, Shell() as shell:
        def advice_after(line):
            m.ctl("setdir", "--ttl", "900", "/a")
            m.put("/a/k")
            command, = commands_in(shell.types(line, status=1).stderr)
            return command

        shell.types(advice_after("COPSE_ENDPOINTS= " + move))
        del shell.env["COPSE_ENDPOINTS"]
        shell.types(move)
        command = advice_after(move)
        assert command == "copse updatedir /a"
        shell.types(command + " " + shlex.join(PATIENT))
        shell.types(move)


def test_no_error_shows_a_query_after_the_host(*_):
    got = run("--debug", "--endpoints", "http://127.0.0.1?token=sesame", "get", "/k")
    assert "refused" in got.stderr and "sesame" not in got.stdout + got.stderr, got


def test_proxies(*_):
    """The proxy answers as a server does, and sees whole URLs."""
    with MockMember() as proxy, MockMember() as server:
        for variables, asked in (({"http_proxy": proxy.url}, True), ({"HTTP_PROXY": proxy.url}, True), ({"ALL_PROXY": proxy.url}, False),
                                 ({"all_proxy": proxy.url}, False), ({"HTTPS_PROXY": proxy.url}, False),
                                 ({"HTTP_PROXY": proxy.url, "http_proxy": "http://127.0.0.1:1"}, True),
                                 ({"HTTP_PROXY": proxy.url, "NO_PROXY": "example.test"}, False),
                                 ({"HTTP_PROXY": proxy.url, "NO_PROXY": "a.test:1, example.test:%d" % server.port}, False),
                                 ({"HTTP_PROXY": proxy.url, "NO_PROXY": ".m1.example.test:%d" % server.port}, True),
                                 ({"HTTP_PROXY": proxy.url, "NO_PROXY": "example.test:1"}, True)):
            del proxy.gets[:], server.gets[:]
            got = run("--no-sync", "--endpoints", "http://m1.example.test:%d" % server.port, "get", "/k", **variables)
            assert (got.returncode, got.stdout) == (0, "v\n"), (variables, got)
            assert (len(proxy.gets), len(server.gets)) == (int(asked), int(not asked)), (variables, proxy.gets, server.gets)


def main():
    if not os.access(CLIENT, os.X_OK) or not shutil.which("openssl"):
        raise Skipped("%s and openssl are needed" % CLIENT)
    scratch = tempfile.mkdtemp(prefix="copse-ctl-discovery-")
    try:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        return harness.run(args=(scratch, NameServer()))
    finally:
        shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main())
