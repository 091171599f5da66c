#!/usr/bin/env python3
# suites: slow release-address long
"""The operator learns in time of certificates and CAs that expire or will be refused, and of no others."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import re
import signal
import socket
import ssl
import sys
import time
import urllib.parse

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, needs, run, wait_for
from lib.member import Member, Proxy, copse, free_url
from system.alerts.helpers.certificate_files import Files


def due(server):
    """The names of the files that raise the alert."""
    found = re.findall(r'^copse_tls_renewal_due{file="([^"]*)"} 1$', server.ask("GET", "/metrics").text, re.M)
    return [os.path.basename(urllib.parse.unquote(path)) for path in found]


def shakes_hands(url, ca_file, *identity):
    """Asks copse's own client, which verifies and is verified like a member that calls another."""
    status, text = copse("--endpoints", url, "--no-sync", "--ca-file", ca_file, *identity, "get", "/absent")
    is_refused = bool(re.search("x509: |tls: |[Hh]andshake", text))
    assert status != 0 and is_refused != bool(re.search("Key not found|v2 API", text)), text
    return not is_refused


class TlsPeer(Member):
    due = due

    def __init__(self, *flags, **how):
        super().__init__(*flags, **how)
        self.peer = self.peer.replace("http:", "https:")
        self.https = free_url().replace("http:", "https:")

    def add_https(self, *flags):
        self.flags += ["--listen-client-urls", self.url + "," + self.https, *flags]
        return self

    def problems(self):
        return [problem for problem in self.read("/v2/status")["problems"] if problem["kind"] == "certificate"]

    def print_config(self):
        return copse(*self.words(None, ["--print-config"]))

    def reread(self):
        before = self.log().count("server.reread")
        self.signal(signal.SIGHUP)
        wait_for(lambda: self.log().count("server.reread") > before, "the files are not read")

    def shown(self, url):
        """The certificate that the listener shows, in PEM. With TLS 1.3, a client learns it before it is refused."""
        return ssl.get_server_certificate(("127.0.0.1", urllib.parse.urlsplit(url).port))

    def judges(self, *files):
        """Returns whether it says that one of the files fails now, and whether one raises the alert."""
        named = re.findall(r"tls\.(?:expired|unusable|no_client_auth) .*?file=\S*/(\S+)", self.log())
        return bool(set(files) & set(named)), bool(set(files) & set(self.due()))


# ---- the table

EVERY = 1 if os.environ.get("COPSE_SANITIZE", "no") == "no" else 3  # a sanitizer takes only each third row, because starts are slow
LONG = 5000
# The certificates of the table: name, issuer, the day on which it expires, and its extensions.
CERTIFICATES = {row[0]: row[1:] for row in (
    ("top", None, LONG, "authority"), ("top.old", None, 200, "authority"),
    ("top2", None, LONG, "authority"), ("top2.cross", "top", 100, "authority"),
    ("issuing", "top", LONG, "authority"), ("issuing.old", "top", 100, "authority"),
    ("sibling", "top", LONG, "authority"), ("policy", "top", LONG, "authority"), ("deep.old", "policy", 100, "authority"),
    ("under2", "top2", LONG, "authority"),
    ("m", "top", LONG, "both"), ("m.short", "top", 300, "both"), ("m.issued", "issuing", LONG, "both"),
    ("m.sibling", "sibling", LONG, "both"), ("m.deep", "deep.old", LONG, "both"), ("m.under2", "under2", LONG, "both"),
    ("m.server", "top", LONG, "server"), ("m.critical", "top", LONG, "critical"), ("m.self", None, 100, "both"),
    ("rsa", "top", 100, "both"), ("rsa.kubernetes", "top", LONG, "kubernetes"), ("ed", "top", 100, "both"),
    ("first", None, LONG, "authority"), ("m.first", "first", LONG, "both"),
    ("second", None, LONG, "authority"), ("m.second", "second", LONG, "both"),
    ("good-ca", None, LONG, "authority"), ("good", "good-ca", LONG, "both"))}

# `chain` is shown, and `trusted` is the CA file. A server cannot know what its clients trust, so these trust `of_clients`.
Kind = collections.namedtuple("Kind", "chain trusted of_clients", defaults=["top"])
CHAINS = [
    Kind("m.short", "top.old"), Kind("rsa", "top"), Kind("ed", "top"), Kind("m.self", "m.self", "m.self"),
    Kind("rsa.kubernetes", "top"), Kind("m.server", "top"), Kind("m.critical", "top"),
    Kind("m.issued", "top", "issuing"),  # the intermediate is missing
    Kind("m.issued issuing.old", "top"), Kind("m.issued", "issuing.old top", "issuing"),
    Kind("m.deep policy deep.old", "top"), Kind("m.issued top issuing.old", "top"),  # in the wrong order
    Kind("m top2.cross", "top"),  # with a stray certificate
    Kind("m.under2 under2 top2.cross", "top"), Kind("m.under2 under2 top2.cross", "top2"),  # a cross-signed root
    Kind("m.under2 under2 top2.cross", "top.old top2"),
    Kind("m", "top.old top"), Kind("m.issued issuing", "issuing.old top"),  # CAs that were renewed with the same key
    Kind("m.issued issuing.old", "issuing top"), Kind("m.issued issuing", "issuing.old issuing"),
    # Each step of "Change the certificate authority", and each that may come too early.
    *(Kind("m." + by, trusted, by) for by in ("first", "second") for trusted in ("first", "first second", "second")),
]
# CA files for clients: the server's own chain, the file, and the chain of a client that keeps its certificates up to date.
CA_FILES = [
    ("good", "issuing.old top", "m.issued"), ("m", "issuing.old top", "m.issued"), ("good", "deep.old policy top", "m.deep"),
    ("good", "issuing.old under2 top top2", "m.issued"), ("good", "issuing.old issuing top", "m.issued"),
    ("good", "issuing.old sibling top", "m.sibling"), ("good", "issuing.old sibling", "m.sibling"),
    ("m.issued issuing", "issuing.old top", "m.issued issuing"), ("m.issued issuing", "issuing.old", "m.issued issuing"),
    ("good", "top.old", "m"), ("good", "top.old top2", "m.under2 under2"),
]


def issue_as_of(f, name, day):
    """Writes a certificate of the table as it will be on that day."""
    by, end, kind = CERTIFICATES[name]
    f.reuse(name, lambda: f.issue(name, end - day, by, kind), day)


def follow_through_time(f, names, observe):
    """`observe()` returns for each use whether a handshake works, whether the server says that it fails, and whether the alert is on.
    It is called two days before and after each expiry. The alert must be on just if the handshake fails on the later of the two."""
    ends = sorted({CERTIFICATES[name][1] for name in names} - {LONG})

    def on(day):
        for name in names:
            if CERTIFICATES[name][1] != LONG:
                issue_as_of(f, name, day)
        return observe()

    for end in ends or [None]:
        before = on(end - 2) if end else observe()
        after = on(end + 2) if end else before
        for use, (works_after, _, _) in after.items():
            for works, fails, alerts in before[use], after[use]:
                assert fails != works and alerts != works_after, (names, use, end, before[use], after[use])


@contextlib.contextmanager
def table_files():
    with Files() as f:
        for name in CERTIFICATES:
            issue_as_of(f, name, 0)
        yield f


def judge_chains(kinds):
    def observe():
        trusted, good = f.join("ca.pem", *kind.trusted.split(), "good-ca"), f.identity("good.pem", ["good"])
        calling = f.identity("calling.pem", chain)
        m = TlsPeer(*f.identity("serving.pem", chain, "--peer-"), *f.identity("calling.pem", chain, "--peer-client-"),
                    "--peer-trusted-ca-file", trusted).add_https(*f.identity("clients.pem", chain))
        with m:
            other.reread()
            assert bool(m.problems()) == bool(m.due())
            serves, calls = shakes_hands(m.peer, trusted, *good), shakes_hands(other.peer, trusted, *calling)
            if calls_with_openssl and any(m.judges("ca.pem")):
                serves = calls = serves and calls  # two libraries read the same CA file, and members need both to accept it
            return {"serving clients": (shakes_hands(m.https, f.join("of-clients.pem", kind.of_clients)), *m.judges("clients.pem")),
                    "serving peers": (serves, *m.judges("serving.pem", "ca.pem")),
                    "calling members": (calls, *m.judges("calling.pem", "ca.pem"))}

    calls_with_openssl = "(OpenSSL" in copse("--version")[1]
    with table_files() as f, TlsPeer(*f.peer_flags(["good"], ["good-ca"])) as other:
        for kind in kinds[::EVERY]:
            chain = kind.chain.split()
            follow_through_time(f, chain + kind.trusted.split(), observe)


def test_the_verdict_on_a_plain_chain_is_that_of_a_handshake():
    judge_chains(CHAINS[:13])


def test_the_verdict_on_a_chain_with_several_cas_is_that_of_a_handshake():
    judge_chains(CHAINS[13:])


def test_the_verdict_on_a_ca_file_is_that_of_a_handshake():
    def observe():
        flags = *f.identity("own.pem", own.split()), "--trusted-ca-file", f.join("ca.pem", *trusted.split())
        with TlsPeer("--peer-auto-tls").add_https(*flags) as m:
            works = shakes_hands(m.https, f.join("of-clients.pem", "top", "good-ca"), *f.identity("client.pem", client.split()))
            assert bool(m.problems()) == bool(m.due()) and m.judges("own.pem") == (False, False)
            return {"a trusted CA": (works, *m.judges("ca.pem"))}

    with table_files() as f:
        for own, trusted, client in CA_FILES[::EVERY]:
            follow_through_time(f, trusted.split(), observe)


# ---- soon


def test_the_alert_comes_30_days_or_a_quarter_ahead_and_status_14_days():
    with Files() as f:
        for days_old, days_left, is_due in ((365, 31, False), (365, 29, True), (365, 13, True), (9, -1, True), (61, 29, False), (68, 22, True),
                                            (0, 1, False), (0.7, 0.3, False), (0.8, 0.2, True)):
            with TlsPeer(*f.peer_flags([f.issue("m", days_left, kind="both", days_old=days_old)], [])) as m:
                assert m.due() == ["cert.pem"] * is_due and ("tls.expire" in m.log()) == is_due, (days_old, days_left)
                assert len(m.problems()) == (is_due and days_left < 14), (days_old, days_left)


def test_a_member_reports_a_short_life_only_near_its_end():
    with Files() as f:
        f.issue("m", 1, by=f.issue("ca", 900), kind="both", days_old=0)
        with Cluster(2, *f.peer_flags(["m"], ["ca"]), member=TlsPeer) as c:
            c.start()
            wait_for(lambda: all(row["diskFreeBytes"] for row in c.all[0].read("/v2/status")["members"]), "no reports")
            assert not c.all[0].problems()
            f.join("cert.pem", f.issue("m", 0.2, by="ca", kind="both", days_old=0.8))
            wait_for(lambda: len(c.all[0].problems()) == 2, "the end is not reported")


def test_a_proxy_warns_of_the_files_with_which_it_calls():
    with Files() as f, Member() as m:
        f.issue("m", 3, by=f.issue("ca", 4), kind="both")
        for_clients = [flag.replace("--peer-", "--") for flag in f.peer_flags(["m"], ["ca"])]
        for flags, files in (f.peer_flags(["m"], ["ca"]), ["cert.pem", "ca.pem"]), (for_clients[:4], ["cert.pem"]), (for_clients[4:], ["ca.pem"]):
            f.peer_flags(["m"], ["ca"])  # the old files again
            with Proxy(*flags, of=[m]) as p:
                assert due(p) == files and p.log().count("tls.expires") == len(files), p.log()
                assert ("copse_tls_certificate_expiry_timestamp_seconds{" in p.ask("GET", "/metrics").text) == ("cert.pem" in files)
                for path in files:
                    f.join(path, f.issue("m.new", 90, by="ca", kind="both") if path == "cert.pem" else f.issue("ca.new", 900))
                wait_for(lambda p=p: not due(p), "the alert does not end")
        with Proxy("--cert-file", "/absent", "--key-file", "/absent", of=[m]) as p:
            assert "tls.unreadable" in p.log()


def test_a_member_without_tls_counts_its_files_once_it_calls_with_them():
    with Files() as f:
        f.issue("m", 3, by=f.issue("ca", 900), kind="both")
        with Member(*f.peer_flags(["m"], ["ca"])) as m:
            assert "tls.expires" in m.log() and not due(m)
        with Cluster(1, *f.peer_flags(["m"], ["ca"])) as c:
            c.more(TlsPeer)
            c.start()
            assert due(c.all[0]) == ["cert.pem"]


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
            flags = *f.identity("cert.pem", chain.split()), "--trusted-ca-file", f.join("ca.pem", *authorities.split())
            with TlsPeer("--peer-auto-tls").add_https(*flags) as m:
                assert m.due() == ["ca.pem"] * warns and len(m.problems()) == warns, (chain, authorities)
                assert bool(re.search(r"tls\.expire.*/ca\.pem", m.log())) == warns, m.log()


def test_a_server_starts_with_hundreds_of_issuing_cas():
    """The copies stand for different CAs. A search of the file for each pair of them takes longer than the tests wait."""
    with Files() as f:
        f.issue("early", 3, by=f.issue("top", 900))
        f.issue("m", 400, by=f.issue("late", 800, by=f.issue("top2", 900)), kind="both")
        with TlsPeer(*f.peer_flags(["m"], ["top", "top2", *["early", "late"] * 200])) as m:
            assert m.due() == ["ca.pem"]


def test_a_short_lived_certificate_does_not_hide_its_ca():
    with Files() as f:
        f.issue("m", 1, by=f.issue("ca", 20), kind="both", days_old=0)
        flags = f.peer_flags(["m"], []) + ["--peer-trusted-ca-file", f.join('odd "ca"', "ca")]
        with TlsPeer(*flags).add_https(*(flag.replace("--peer-", "--") for flag in flags)) as m:
            assert m.due() == ['odd "ca"'] and not m.problems()  # once, although both sides use it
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


# ---- time passes, and no file changes


def across_a_moment(scene):
    """`scene(f, lead_s)` is a generator. It makes files for which something happens in `lead_s`, starts servers, and yields whether all is
    still as before that moment. Then it waits for the effect. If a busy machine has missed the moment, the next lead is longer."""
    for lead_s in 3, 6, 12, 24, 48:
        moment = time.time() + lead_s - 1  # certificates count whole seconds
        with Files() as f, contextlib.closing(scene(f, lead_s)) as steps:
            is_as_before = next(steps)
            if time.time() < moment:
                assert is_as_before
                next(steps, None)
                return
    raise AssertionError("the servers never start in time")


def test_each_certificate_becomes_due_and_expires_while_the_server_runs():
    """Each has a server of its own, because the moment of one makes the server look at all."""
    def follow(name, days_left):
        def scene(f, lead_s):
            for issued, by, kind in ("ca", None, "authority"), ("middle", "ca", "authority"), ("m", "middle", "both"):
                f.issue(issued, days_left + lead_s / 86400 if issued == name else 900, by, kind)
            kind, chain = "ca" if name == "ca" else "cert", ["m", "middle"]
            files = {"peer": kind + ".pem", "client": "clients-%s.pem" % kind}
            for_clients = *f.identity("clients-cert.pem", chain), "--trusted-ca-file", f.join("clients-ca.pem", "ca")
            with TlsPeer(*f.peer_flags(chain, ["ca"])).add_https(*for_clients) as m:
                event = "tls.expires" if days_left else "tls.expired"
                yield event not in m.log() and set(m.due()) == set([] if days_left else files.values())
                for side, path in files.items():
                    m.logs("%s side=%s file=%s" % (event, side, f.top / path))
                assert all("in security.md" in line for line in m.log().splitlines() if event in line)
                assert set(m.due()) == set(files.values()), (name, days_left)
                assert shakes_hands(m.https, str(f.top / "ca"), *f.identity("guest.pem", chain)) == bool(days_left), name
        across_a_moment(scene)

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(follow, ["ca", "middle", "m"] * 2, [30] * 3 + [0] * 3))


def test_a_ca_becomes_valid_while_the_server_runs():
    def scene(f, lead_s):
        f.issue("m", 400, by=f.issue("ca", 900, days_old=-lead_s / 86400), kind="both")
        with TlsPeer(*f.peer_flags(["m"], ["ca"])) as m:
            yield "not valid yet" in str(m.problems())
            wait_for(lambda: not m.problems() and not m.due(), "the alert does not end")
            assert shakes_hands(m.peer, str(f.top / "ca"), *f.identity("guest.pem", ["m"]))
    across_a_moment(scene)


def test_a_list_that_becomes_overdue_still_counts_and_shuts_nobody_else_out():
    def scene(f, lead_s):
        f.issue("ca", 900)
        for name in "m", "revoked":
            f.issue(name, 400, by="ca", kind="both")
        with Cluster(2, *f.peer_flags(["m"], ["ca"]), "--peer-crl-file", f.revoke("crl.pem", "ca", "revoked", lasts_s=lead_s), member=TlsPeer) as c:
            def admitted():
                return [name for name in ("m", "revoked") if shakes_hands(a.peer, str(f.top / "ca"), *f.identity("guest.pem", [name]))]

            overdue = time.time() + lead_s + 1
            a, b = c.all
            c.start()
            yield admitted() == ["m"]
            while time.time() < overdue:  # nothing else shows this moment
                assert admitted() == ["m"]
                time.sleep(0.5)
            assert admitted() == ["m"]
            a.reread()
            assert admitted() == ["m"] and "tls.reload " not in a.log(), a.log()
            assert b.stop() == 0  # so that the two call each other anew
            c.start(b)
            a.insist("/k", "1")
            assert not any(m.due() or m.problems() for m in c.all)
    across_a_moment(scene)


# ---- certificates that cannot work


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


def test_print_config_fails_only_for_a_listener_without_handshakes():
    with Files() as f:
        f.issue("ca", 900)
        for name, kind, by in ("rsa.kubernetes", "kubernetes", "ca"), ("rsa", "both", "ca"), ("m", "both", f.issue("middle", 900, by="ca")):
            f.issue(name, 400, by=by, kind=kind)
        only_ecdsa = "--tls-max-version", "TLS1.2", "--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
        for name, flags, wanted, reason in (("rsa.kubernetes", (), 1, "lacks digitalSignature"), ("rsa", only_ecdsa, 1, "cipher suites"),
                                            ("m", (), 0, "leads to no CA")):
            with TlsPeer(*f.peer_flags([name], ["ca"]), *flags) as m:
                status, text = m.print_config()
                assert status == wanted and "\nname: " in text, (status, text)
                for told in text, m.log(), copse("--endpoints", m.url, "status")[1]:
                    assert reason in told and "cert.pem" in told and m.problems()[0]["remedy"] in told, told


def test_a_doubt_is_logged_and_raises_no_alarm():
    with Files() as f:
        f.issue("ca", 900)
        for kind, flags, reason in (("client", (), "lacks serverAuth"), ("any", (), "names no host"),
                                    ("both", ("--peer-cert-allowed-cn", "others"), "does not allow it")):
            with TlsPeer(*f.peer_flags([f.issue("m", 400, by="ca", kind=kind)], ["ca"]), *flags) as m:
                assert re.search("tls.doubtful .*" + reason, m.log()) and not m.due() and not m.problems(), m.log()


def test_members_that_list_only_each_other_raise_no_alarm():
    with Files() as f, Cluster(2, member=TlsPeer) as c:
        a, b = c.all
        for m, other in (a, b), (b, a):
            own = f.issue("top-" + m.name, 400, kind="both")
            m.flags += [*f.identity(m.name + ".pem", [own], "--peer-"), "--peer-trusted-ca-file", str(f.top / ("top-" + other.name))]
        c.start()
        assert "tls.doubtful" in a.log() and not a.due() and not a.problems(), a.log()
        f.join("m1.pem", f.issue("top-m1.new", 900, kind="both"))
        a.logs("tls.reloaded")
        f.join("m1.pem", f.issue("top-m1.expired", -1, kind="both"))
        a.logs("it is held back")


def test_a_self_signed_renewal_waits_for_a_ca_file_that_lists_the_old_one():
    with Files() as f:
        for name in "old", "new":
            f.issue(name, 400, kind="both")
        with TlsPeer("--peer-cert-file", f.join("pair.pem", "old", "old.key"), "--peer-key-file", str(f.top / "pair.pem"),
                     "--peer-trusted-ca-file", f.join("ca.pem", "old")) as m:
            f.join("pair.pem", "new", "new.key")
            m.logs("it is held back")
            f.join("ca.pem", "old", "new")
            m.logs("tls.reloaded")


def test_a_proxy_with_a_certificate_from_the_ca_for_clients_raises_no_alarm():
    with Files() as f:
        f.issue("m", 400, by=f.issue("top", 900), kind="server")
        f.issue("guest", 400, by=f.issue("top2", 900), kind="client")
        m, https = Member(*f.identity("m.pem", ["m"]), "--trusted-ca-file", str(f.top / "top2")), free_url().replace("http:", "https:")
        m.flags += ["--listen-client-urls", m.url + "," + https, "--advertise-client-urls", https]
        with m, Proxy(*f.peer_flags(["guest"], ["top"]), of=[m]) as p:
            p.insist("/k", "1")
            assert not due(p) and "tls.unusable" not in p.log(), p.log()


def get(url, context, session=None):
    """Returns the TLS session of a request. Raises SSLError for an alert."""
    with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(url).port), PATIENCE_S) as plain, \
            context.wrap_socket(plain, session=session) as s:
        s.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
        assert s.recv(100).startswith(b"HTTP/1.1 200")
        return s.session, s.session_reused


def contexts(f, name=None):
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
        if name:
            context.load_cert_chain(f.top / name, f.key(name))
        yield context


def test_a_handshake_that_fails_leaves_a_line_and_an_alert():
    with Files() as f:
        f.issue("m", 400, by=f.issue("ca", 900), kind="both")
        f.issue("rsa", 400, by="ca", kind="kubernetes")
        der = ssl.PEM_cert_to_DER_cert((f.top / "m").read_text()).replace(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x00", 1)
        (f.top / "m.version1").write_text(ssl.DER_cert_to_PEM_cert(der))
        for server, client, alert, reason in (("m", "rsa", "BAD_CERTIFICATE", "its key usage lacks digitalSignature"),
                                              ("m", "m.version1", "BAD_CERTIFICATE", "its version must be 3"),
                                              ("rsa", "m", "HANDSHAKE_FAILURE", "the server's own certificate cannot work")):
            for context in contexts(f, client):
                flags = *f.identity("cert.pem", [server]), "--trusted-ca-file", str(f.top / "ca")
                with TlsPeer("--peer-auto-tls").add_https(*flags) as m:
                    try:
                        assert not get(m.https, context)
                    except ssl.SSLError as error:
                        assert alert in str(error), error
                    assert re.search("tls.refused .*" + reason, m.log()), m.log()


def test_no_session_is_resumed_with_a_certificate_that_was_renewed():
    with Files() as f:
        flags = f.identity("cert.pem", [f.issue("m", 400, by=f.issue("ca", 900), kind="both")])
        with TlsPeer("--peer-auto-tls").add_https(*flags, "--trusted-ca-file", str(f.top / "ca")) as m:
            for context in contexts(f, "m"):
                assert not get(m.https, context, get(m.https, context)[0])[1]
        with TlsPeer("--peer-auto-tls").add_https(*flags) as m:
            for context in contexts(f):
                session = get(m.https, context)[0]
                assert get(m.https, context, session)[1]
                f.join("cert.pem", f.issue("m", 400, by="ca", kind="both"))
                m.reread()
                assert not get(m.https, context, session)[1]


# ---- reloads


def test_a_certificate_that_fails_is_held_back_while_the_old_one_works():
    with Files() as f:
        f.issue("middle", 900, by=f.issue("ca", 900))
        for name in "m.old", "m.new":
            f.issue(name, 400, by="middle", kind="both")
        with Cluster(2, member=TlsPeer) as c:
            a, b = c.all
            for m in c.all:
                m.flags += [*f.identity(m.name + ".pem", ["m.old", "middle"], "--peer-"), "--peer-trusted-ca-file", f.join("ca.pem", "ca")]
            c.start()
            f.join("m2.pem", "m.new")
            b.logs("it is held back")
            assert "tls.reloaded" not in b.log() and b.due() == ["m2.pem"]
            assert a.stop() == 0
            c.start(a)
            wait_for(lambda: re.search("m2 still uses its old certificate.* leads to no CA .*m2.pem\n  Append its intermediate",
                                       copse("--endpoints", a.url, "status")[1]), "status does not name the file")
            f.join("m2.pem", "m.new", "middle")
            b.logs("tls.reloaded")
            assert b.shown(b.peer) == (f.top / "m.new").read_text() and not b.due() and not b.problems()


def test_a_doubt_holds_no_renewal_back():
    with Files() as f, Member() as behind:
        f.issue("ca", 900)
        for kind in "both", "any", "server":
            f.issue("m." + kind, 400, by="ca", kind=kind)
        with TlsPeer(*f.peer_flags(["m.both"], ["ca"])) as m:
            f.join("cert.pem", "m.any")  # it names no host
            m.reread()
            assert m.shown(m.peer) == (f.top / "m.any").read_text() and "tls.doubtful" in m.log() and not m.due(), m.log()
        with Proxy(*f.identity("cert.pem", ["m.both"]), "--trusted-ca-file", str(f.top / "ca"), of=[behind]) as p:
            f.join("cert.pem", "m.server")  # the members may not ask for a certificate
            p.logs("tls.no_client_auth")
            assert "held back" not in p.log() and not due(p), p.log()


def test_time_alone_ends_the_holding_back():
    with Files() as f:
        second = 1 / 86400
        f.issue("m", 400, by=f.issue("ca", 900), kind="both")
        with TlsPeer(*f.peer_flags(["m"], ["ca"])) as m:
            f.join("cert.pem", f.issue("m.early", 400, by="ca", kind="both", days_old=-2 * second))
            wait_for(lambda: m.shown(m.peer) == (f.top / "m.early").read_text(), "it is not taken once it is valid")
        f.issue("m.server", 400, by="ca", kind="server")
        with TlsPeer(*f.peer_flags([f.issue("m", 2 * second, by="ca", kind="both")], ["ca"])) as m:
            f.join("cert.pem", "m.server")
            wait_for(lambda: m.shown(m.peer) == (f.top / "m.server").read_text(), "the old one stays after it has expired")


def test_a_ca_file_or_list_always_takes_effect():
    with Files() as f:
        for name, by in ("m", f.issue("top", 900)), ("m.other", f.issue("top2", 900)), ("guest", "top"), ("guest.other", "top2"):
            f.issue(name, 400, by=by, kind="both")
        f.issue("m.server", 400, by="top2", kind="server")
        both = f.join("both.pem", "top", "top2")
        with TlsPeer(*f.peer_flags(["m"], ["top"]), "--peer-crl-file", f.revoke("crl.pem", "top")) as m:
            def state():
                m.reread()
                shown = [name for name in ("m", "m.other", "m.server") if m.shown(m.peer) == (f.top / name).read_text()]
                return shown + [name for name in ("guest", "guest.other") if shakes_hands(m.peer, both, *f.identity("guest.pem", [name]))]

            f.join("cert.pem", "m.other")  # before its CA is trusted
            assert state() == ["m", "guest"]
            f.join("ca.pem", "top", "top2")
            assert state() == ["m.other", "guest", "guest.other"]
            f.join("cert.pem", "conf")  # no certificate
            f.revoke("crl.pem", "top", "guest")
            assert state() == ["m.other", "guest.other"]
            f.join("cert.pem", "m.server")
            f.join("crl.pem", "conf")  # no list, so the old one counts
            assert state() == ["m.other", "guest.other"]
            f.revoke("crl.pem", "top")
            f.join("ca.pem", "top2")  # the list is now that of a stranger
            f.join("cert.pem", "m")
            assert state() == ["m.other", "guest.other"]
            f.join("crl.pem", "crl.pem", f.revoke("other.crl", "top2", "m.other", "guest.other"))
            assert state() == ["m"] and "leads to no CA" in m.problems()[0]["message"]


if __name__ == "__main__":
    needs("openssl")
    sys.exit(run(jobs=2))
