#!/usr/bin/env python3
# suites: quick address
"""The operator learns in time of certificates and CAs that expire or will be refused, and of no others."""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse

from lib.cluster import Cluster
from lib.harness import needs, run, wait_for
from lib.member import Member, copse, free_url

OPENSSL = """[ca]
default_ca = ca
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = policy
[policy]
commonName = supplied
[authority]
basicConstraints = critical, CA:true
[both]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = serverAuth, clientAuth
[server]
extendedKeyUsage = serverAuth
[any]
basicConstraints = CA:false
"""


class Files(contextlib.AbstractContextManager):
    """A directory of certificates. The name of each is that of its key, and after a dot anything: ca.old and ca.new share a key."""

    def __init__(self):
        self.directory = tempfile.TemporaryDirectory(prefix="copse-certificates-")
        self.top = pathlib.Path(self.directory.name)
        (self.top / "conf").write_text(OPENSSL)
        (self.top / "index").touch()

    def __exit__(self, *_):
        self.directory.cleanup()

    def openssl(self, *words):
        done = subprocess.run(["openssl", *words], cwd=self.top, capture_output=True, check=False)
        assert done.returncode == 0, done

    def key(self, name):
        path = self.top / (name.partition(".")[0] + ".key")
        if not path.exists():
            self.openssl("ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", path)
        return str(path)

    def issue(self, name, days_left, by=None, kind="authority", days_old=365):
        """All root CAs have the same common name, as they do after `copse init`."""
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in (-days_old, days_left))
        self.openssl("req", "-new", "-key", self.key(name), "-subj", "/CN=" + (name if by else "root"), "-out", "request")
        self.openssl("ca", "-config", "conf", "-batch", "-notext", "-in", "request", "-out", name, "-extensions", kind,
                     "-startdate", start, "-enddate", end, "-keyfile", self.key(by or name), *(["-cert", by] if by else ["-selfsign"]))
        return name

    def join(self, path, *names):
        """Replaces the file at once, and returns its whole path."""
        (self.top / "next").write_text("".join((self.top / name).read_text() for name in names))
        return str((self.top / "next").rename(self.top / path))

    def peer_flags(self, chain, authorities):
        return ["--peer-cert-file", self.join("cert.pem", *chain), "--peer-key-file", self.key(chain[0]),
                *(["--peer-trusted-ca-file", self.join("ca.pem", *authorities)] if authorities else [])]


class TlsPeer(Member):
    def __init__(self, *flags, **how):
        super().__init__(*flags, **how)
        self.peer = self.peer.replace("http:", "https:")

    def add_https(self, *flags):
        self.flags += ["--listen-client-urls", self.url + "," + free_url().replace("http:", "https:"), *flags]
        return self

    def due(self):
        """The names of the files that raise the alert."""
        found = re.findall(r'^copse_tls_renewal_due{file="([^"]*)"} 1$', self.ask("GET", "/metrics").text, re.M)
        return [os.path.basename(urllib.parse.unquote(path)) for path in found]

    def problems(self):
        return [problem for problem in self.read("/v2/status")["problems"] if problem["kind"] == "certificate"]


def test_the_alert_comes_30_days_or_a_third_ahead_and_status_14_days():
    with Files() as f:
        for days_old, days_left, is_due in (365, 31, False), (365, 29, True), (365, 13, True), (0.6, 0.4, False), (0.7, 0.3, True), (9, -1, True):
            with TlsPeer(*f.peer_flags([f.issue("m", days_left, kind="both", days_old=days_old)], [])) as m:
                assert m.due() == ["cert.pem"] * is_due and len(m.problems()) == (days_left < 14), (days_old, days_left)


def test_only_a_ca_that_is_in_use_counts():
    with Files() as f:
        for name, days_left in ("ca.old", 3), ("ca.new", 900), ("retired", -1), ("unrelated", 900):
            f.issue(name, days_left)
        f.issue("middle", 900, by="ca.new")
        f.issue("m", 400, by="ca.new", kind="both")
        f.issue("m.below", 400, by="middle", kind="both")
        for chain, authorities, warns in (("m", "ca.old", True), ("m", "unrelated ca.old", True), ("m", "retired ca.old ca.new", False),
                                          ("m.below middle", "ca.old unrelated", True), ("m.below", "ca.old middle", True),
                                          ("m.below", "retired middle", False), ("m", "retired", True), ("m", "retired unrelated", False)):
            with TlsPeer(*f.peer_flags(chain.split(), authorities.split())) as m:
                assert m.due() == ["ca.pem"] * warns and len(m.problems()) == warns, (chain, authorities)
                assert bool(re.search(r"tls\.expire.*/ca\.pem", m.log())) == warns, m.log()


def test_a_short_lived_certificate_does_not_hide_its_ca():
    with Files() as f:
        f.issue("m", 1, by=f.issue("ca", 20), kind="both", days_old=0)
        flags = f.peer_flags(["m"], []) + ["--peer-trusted-ca-file", f.join('odd "ca"', "ca")]
        with TlsPeer(*flags).add_https(*(flag.replace("--peer-", "--") for flag in flags)) as m:
            assert m.due() == ['odd "ca"']  # once, although both sides use it
            f.join('odd "ca"', f.issue("ca", 900))
            wait_for(lambda: not m.due(), "the alert does not end")


def test_a_cluster_recovers_from_expired_certificates_without_a_restart():
    with Files() as f:
        def issue_all(days_left):
            return f.peer_flags([f.issue("m", days_left, by=f.issue("ca", days_left), kind="both")], ["ca"])
        with Cluster(2, *issue_all(-1), member=TlsPeer) as c:
            c.launch()
            for m in c.all:
                m.logs("tls.expired side=peer file=%s/ca.pem" % f.top)
                assert not m.is_healthy()
            issue_all(400)
            c.all[0].wait_healthy().insist("/k", "1")


def test_status_names_the_file_of_each_member():
    with Files() as f:
        f.issue("m", 400, by=f.issue("ca", 3.5), kind="both")
        with Cluster(2, *f.peer_flags(["m"], []), member=TlsPeer) as c:
            for m in c.all:
                m.flags += ["--peer-trusted-ca-file", f.join(m.name + "-ca.pem", "ca")]
            c.start()

            def names_both():
                status, text = copse("--endpoints", c.all[0].url, "status")
                found = re.findall(r"^(m\d) has a certificate that expires in 3 days: .*/\1-ca.pem\n  Replace the file", text, re.M)
                return status == 5 and found == ["m1", "m2"]
            wait_for(names_both, "status does not name the files")


def age_own_certificate(f, member, side, days_left):
    """Replaces the files that the stopped member has made. Returns the certificate's path and text."""
    path = pathlib.Path(member.data, "fixtures", side, "cert.pem")
    path.write_text((f.top / f.issue("own", days_left, kind="both")).read_text())
    path.with_name("key.pem").write_text(pathlib.Path(f.key("own")).read_text(encoding="ascii"))
    return path, path.read_text(encoding="ascii")


def test_a_start_renews_only_a_certificate_that_nobody_pins():
    with Files() as f, TlsPeer("--peer-auto-tls").add_https("--auto-tls") as m:
        pinned = "--peer-trusted-ca-file", m.data + "/fixtures/peer/cert.pem"
        for side, days_left, flags, is_renewed in ("peer", 31, (), False), ("peer", 3, pinned, False), ("peer", 29, (), True), ("client", 3, (), False):
            assert m.stop() == 0
            path, before = age_own_certificate(f, m, side, days_left)
            m.start(*flags)
            assert (path.read_text() != before) == is_renewed and bool(m.due()) == (days_left == 3), (side, days_left)
        assert re.search(r"tls\.expires side=client .*Delete the file and restart", m.log()), m.log()
        age_own_certificate(f, m, "peer", 2)
        m.logs("Restart the member, which then renews this certificate")
        assert m.problems()[0]["remedy"].startswith("Restart the member"), m.problems()


def test_a_renewal_that_fails_does_not_prevent_the_start():
    with Files() as f, TlsPeer("--peer-auto-tls") as m:
        assert m.stop() == 0
        path, before = age_own_certificate(f, m, "peer", 3)
        path.with_name("cert.pem.new").mkdir()  # in the way of the temporary file
        assert "tls.not_renewed" in m.start().log() and path.read_text() == before


def test_a_peer_certificate_that_peers_would_refuse_is_reported():
    with Files() as f:
        f.issue("ca", 900)
        for kind in "both", "server", "any":
            f.issue("m." + kind, 400, by="ca", kind=kind)
        for name, authorities, for_calls, warns in (("m.server", ["ca"], None, True), ("m.server", [], None, False), ("m.any", ["ca"], None, False),
                                                    ("m.server", ["ca"], "m.both", False), ("m.both", ["ca"], "m.server", True)):
            flags = ["--peer-client-cert-file", str(f.top / for_calls), "--peer-client-key-file", f.key("m")] if for_calls else []
            with TlsPeer(*f.peer_flags([name], authorities), *flags) as m:
                assert ("tls.no_client_auth" in m.log()) == warns, (name, authorities, for_calls)
        for_clients = "--cert-file", str(f.top / "m.server"), "--key-file", f.key("m"), "--trusted-ca-file", str(f.top / "ca")
        with TlsPeer(*f.peer_flags(["m.both"], ["ca"])).add_https(*for_clients) as m:
            assert "tls.no_client_auth" not in m.log()
            m.logs("tls.no_client_auth file=" + f.join("cert.pem", "m.server"))


if __name__ == "__main__":
    needs("openssl")
    sys.exit(run(jobs=2))
