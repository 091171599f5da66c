#!/usr/bin/env python3
# suites: quick
"""Clusters whose members speak TLS with each other: founded, grown, given new certificates, and closed to strangers.

  COPSE=src/copse tls_members.py [NAME ...]

Needs openssl.
"""
import os
import shutil
import signal
import subprocess
import sys
import tempfile

from lib import harness
from lib.cluster import Cluster
from lib.harness import needs, wait_for

TOOL = os.path.join(os.environ.get("TOP_SRCDIR", os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")),
                    "tools", "dev-certs")
here = tempfile.mkdtemp(prefix="copse-group-tls-")


def make(name, certificates):
    done = subprocess.run([TOOL, os.path.join(here, name)], env=dict(os.environ, DEV_CERTS=certificates),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout.decode()


def flags(directory, name="peer"):
    base = os.path.join(here, directory, name)
    return ["--peer-cert-file", base + ".pem", "--peer-key-file", base + "-key.pem", "--peer-trusted-ca-file",
            os.path.join(here, directory, "ca.pem"), "--peer-client-cert-auth"]


def group_of(n, *peer_flags):
    g = Cluster(n, *peer_flags)
    for m in g.all:
        secure(m)
    return g


def secure(m):
    m.peer = m.peer.replace("http:", "https:")
    return m


def each_writes(members):
    for m in members:
        m.insist("/by-" + m.name, m.name)
    for m in members:
        for x in members:
            m.has("/by-" + x.name, x.name)


def test_with_an_authority():
    """Founded and grown; a member that stops is a member again."""
    with group_of(3, *flags("ours")) as g:
        g.start()
        each_writes(g.all)
        d = secure(g.more())
        g.add(g.all[0], d)
        each_writes(g.all)
        assert g.all[1].stop() == 0
        g.all[0].insist("/meanwhile", "1")
        g.start(g.all[1])
        g.all[1].has("/meanwhile", "1")


def for_calls(directory, name):
    base = os.path.join(here, directory, name)
    return ["--peer-client-cert-file", base + ".pem", "--peer-client-key-file", base + "-key.pem"]


def test_another_certificate_for_calls():
    with group_of(3, *flags("ours"), *for_calls("ours", "client"), "--peer-cert-allowed-cn", "copse-peer,root") as g:
        g.start()
        each_writes(g.all)


def test_of_their_own():
    """Each makes its own certificate, and keeps it."""
    with group_of(3, "--peer-auto-tls") as g:
        g.start()
        each_writes(g.all)
        cert = os.path.join(g.all[0].data, "fixtures", "peer", "cert.pem")
        with open(cert, encoding="ascii") as f:
            before = f.read()
        assert g.all[0].stop() == 0
        g.start(g.all[0])
        with open(cert, encoding="ascii") as f:
            assert f.read() == before
        each_writes(g.all)


def refusals(members):
    """By who is called, or by who calls: which of them is first depends on the TLS library of libcurl."""
    return sum("tls.refused" in line or ("peer.unreachable" in line and "certificate" in line)
               for m in members if os.path.exists(m.log_path) for line in m.log().splitlines())


def status_says(member, *messages):
    """Waits for these problems, and returns the whole status."""
    def says():
        response = member.try_ask("GET", "/v2/status")
        return all(message in response.text for message in messages) and response.text
    return wait_for(says, "the status does not say %s" % (messages,))


def test_strangers():
    """Another authority, another common name, none at all: such a founder finds no leader, and the others go on."""
    with group_of(3, *flags("ours"), "--peer-cert-allowed-cn", "copse-peer") as g:
        a, b, c = g.all
        a.launch(g.initial(), *g.flags)
        b.launch(g.initial(), *g.flags)
        wait_for(a.is_healthy, "two of three find no leader")
        # With a good certificate on its port and another for its calls, it hears the leader, who does not hear it.
        caller = flags("ours") + for_calls("others", "peer")
        for odd in (flags("others"), flags("ours", "client"), caller,
                    ["--peer-trusted-ca-file", os.path.join(here, "ours", "ca.pem"),
                     "--peer-auto-tls"]):
            before = refusals(g.all)
            c.launch(g.initial(), *odd)
            wait_for(lambda before=before: refusals(g.all) > before, "nobody is refused")
            status_says(a, "m3 runs, but its certificate is refused by m1")
            if odd is caller:
                wait_for(c.leader, "it does not hear the leader")
            else:
                assert not c.leader()
            assert not c.is_healthy(), "it can neither catch up nor take a write"
            a.insist("/goes-on", "1")
            c.kill()
            shutil.rmtree(c.data, ignore_errors=True)
        g.start(c)
        each_writes(g.all)


def revocation_list():
    """One that should have been renewed long ago, in DER."""
    path = os.path.join(tempfile.mkdtemp(dir=here), "crl")
    for command in (["ca", "-config", "dev-certs.conf", "-cert", "ca.pem", "-keyfile", "ca-key.pem", "-gencrl",
                     "-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200201000000Z", "-out", path],
                    ["crl", "-in", path, "-outform", "DER", "-out", path]):
        done = subprocess.run(["openssl", *command], cwd=os.path.join(here, "ours"), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == 0, done.stdout.decode()
    return path


def test_revoked():
    """A revoked certificate is refused by who is called and by who calls, also when the list is overdue."""
    with group_of(3, *flags("ours"), "--peer-crl-file", revocation_list(), "--log-level", "debug") as g:
        a, b, c = g.all
        a.launch(g.initial(), *g.flags)
        b.launch(g.initial(), *g.flags)
        wait_for(a.is_healthy, "two of three find no leader")
        c.launch(g.initial(), *flags("ours", "revoked"))
        wait_for(lambda: "tls.refused" in a.log() + b.log(), "its calls are not refused")
        wait_for(lambda: "certificate is revoked" in a.log() + b.log(), "it is called")
        assert not c.is_healthy()
        a.insist("/goes-on", "1")
        c.kill()
        shutil.rmtree(c.data, ignore_errors=True)
        g.start(c)
        each_writes(g.all)


def test_status_names_refused_certificates():
    """Each shows a stranger's certificate when it calls. Both run, so nobody is told to start one or to give up on it."""
    with group_of(2, *flags("ours"), *for_calls("others", "peer")) as g:
        g.launch()
        status = status_says(g.all[0], "m2 runs, but refuses the certificate of m1")
        assert "clientAuth" in status and "Start" not in status and "force-new-cluster" not in status, status
        g.all[1].kill()
        status_says(g.all[0], "m2 has been unreachable", "force-new-cluster")


def test_new_certificates():
    """The authority is replaced under a running cluster, by one file that has both for a while; no restart."""
    both = tempfile.mkdtemp(dir=here)
    for name in ("peer.pem", "peer-key.pem", "ca.pem"):
        shutil.copy(os.path.join(here, "ours", name), both)
    with group_of(3, *flags(os.path.basename(both))) as g:
        g.start()
        each_writes(g.all)

        def swap(name, *sources):
            draft = os.path.join(both, name + ".new")
            with open(draft, "wb") as out:
                for s in sources:
                    with open(os.path.join(here, s, name), "rb") as f:
                        out.write(f.read())
            os.rename(draft, os.path.join(both, name))

        def reread():
            before = [m.log().count("tls.reloaded") for m in g.all]
            for m in g.all:
                m.process.send_signal(signal.SIGHUP)
            wait_for(lambda: all(m.log().count("tls.reloaded") > n for m, n in zip(g.all, before)), "files are not read")

        swap("ca.pem", "ours", "others")
        reread()
        swap("peer-key.pem", "others")
        swap("peer.pem", "others")
        reread()
        swap("ca.pem", "others")
        reread()
        each_writes(g.all)
        # and new streams are made with the new ones
        assert g.all[2].stop() == 0
        g.start(g.all[2])
        each_writes(g.all)


def test_broken_files():
    """A member whose files were spoilt keeps those it has: it calls peers that come back as if nothing was."""
    own = tempfile.mkdtemp(dir=here)
    for name in ("peer.pem", "peer-key.pem", "ca.pem"):
        shutil.copy(os.path.join(here, "ours", name), own)
    with group_of(3, *flags("ours")) as g:
        a, b, c = g.all
        a.launch(g.initial(), *flags(os.path.basename(own)))
        for m in b, c:
            m.launch(g.initial(), *g.flags)
        for m in g.all:
            wait_for(m.is_healthy, "no leader")
        for name in ("peer-key.pem", "peer.pem", "ca.pem"):
            with open(os.path.join(own, name), "w", encoding="ascii") as f:
                f.write("spoilt\n")
        a.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "tls.reload " in a.log(), "the spoilt files are not told of")
        for m in b, c:
            assert m.stop() == 0
            g.start(m)
        each_writes(g.all)


if __name__ == "__main__":
    needs("openssl")
    try:
        make("ours", "peer=copse-peer client=root revoked=copse-peer")
        make("others", "peer=copse-peer")
        sys.exit(harness.run(jobs=2))
    finally:
        shutil.rmtree(here)
