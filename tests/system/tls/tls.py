#!/usr/bin/env python3
# suites: slow release-address long
"""tls.py [TEST...] - HTTPS with openssl, curl, the copse client and Python's ssl as clients: who gets in,
who does not and is told why, new files while requests run, and clients that stall. Needs no network."""
import base64
import contextlib
import functools
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

from lib import forks
from lib.client import Client
from lib.harness import PATIENCE_S, answer_of, ended, head_of, needs, read_until, run, wait_for
from lib.loop import Loop, looping
from lib.member import Member
from lib.ports import free_port
from system.tls.helpers.tls_server import TlsServer, ca, certs, hello, here, make, remove_certificates


def is_refused(answer):
    return isinstance(answer, (OSError, ssl.SSLError)) or answer is None


def curl(*args):
    done = subprocess.run(["curl", "-s", "-S", "-m", str(PATIENCE_S), *args], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def copse(*args):
    env = {k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")}
    done = forks.run([os.environ["COPSE"], *args], env)
    return done.returncode, done.stdout, done.stderr


def s_client(server, *args):
    """What openssl says to a handshake without more."""
    done = subprocess.run(["openssl", "s_client", "-connect", "127.0.0.1:%d" % server.tls_port, *args],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.stdout.decode("utf-8", "replace")


# ---- who gets in


def test_both_side_by_side():
    with TlsServer() as s:
        url = "https://localhost:%d" % s.tls_port
        s.put("/plain", "1")
        code, out, why = curl("--cacert", ca(), "-X", "PUT", "-d", "value=2", url + "/v2/keys/tls")
        assert code == 0 and json.loads(out)["node"]["value"] == "2", (code, out, why)
        assert json.loads(s.ask("GET", "/v2/keys/tls")[1])["node"]["value"] == "2"
        assert json.loads(curl("--cacert", ca(), url + "/v2/keys/plain")[1])["node"]["value"] == "1"
        # no authority, another one, another name
        assert curl(url + "/version")[0] == 60
        assert curl("--cacert", ca("others"), url + "/version")[0] == 60
        code, _, why = curl("--cacert", ca(), "--resolve", "other.example:%d:127.0.0.1" % s.tls_port,
                            "https://other.example:%d/version" % s.tls_port)
        assert code == 60 and "name" in why, (code, why)


def test_versions_and_ciphers():
    with TlsServer() as s:
        assert "New, TLSv1.3" in s_client(s)
        assert "New, TLSv1.2" in s_client(s, "-tls1_2")
        for old in ("-tls1_1", "-tls1"):
            text = s_client(s, old, "-cipher", "ALL:@SECLEVEL=0")
            assert "alert protocol version" in text, text
        for weak in ("AES128-SHA", "ECDHE-ECDSA-AES128-SHA", "DHE-RSA-AES128-GCM-SHA256"):
            text = s_client(s, "-tls1_2", "-cipher", weak)
            if "no cipher match" in text:
                print("skipped: this machine's openssl does not offer " + weak)
                continue
            assert "New, (NONE)" in text, (weak, text)
        assert s.get() == 200
    with TlsServer("--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384") as s:
        assert "New, (NONE)" in s_client(s, "-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256")
        assert "TLSv1.2, Cipher is ECDHE-ECDSA-AES256-GCM-SHA384" in s_client(s, "-tls1_2")
    with TlsServer("--tls-min-version", "TLS1.3") as s:
        assert "New, TLSv1.3" in s_client(s)
        assert "alert protocol version" in s_client(s, "-tls1_2")
    with TlsServer("--tls-max-version", "TLS1.2") as s:
        assert "New, TLSv1.2" in s_client(s)


def test_certificates_of_clients():
    with TlsServer("--trusted-ca-file", ca(), "--client-crl-file", os.path.join(here, "ours", "crl.pem"),
                   "--client-cert-auth") as s:
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            def ask(who, authority="ours", version=version):
                context = s.context(certs(who, authority) if who else None)
                context.minimum_version = context.maximum_version = version
                return s.get(context)
            assert ask("client") == 200
            for who, authority in ((None, ""), ("expired", "ours"), ("revoked", "ours"), ("client", "others")):
                answer = ask(who, authority)
                assert is_refused(answer), (who, authority, version, answer)
        # what the client is told
        text = s_client(s, "-tls1_2", "-cert", certs("revoked")[0], "-key", certs("revoked")[1])
        assert "alert bad certificate" in text, text
        code, _, why = copse("--endpoints", "https://127.0.0.1:%d" % s.tls_port, "--ca-file", ca(), "ls")
        assert code != 0 and "bad certificate" in why, (code, why)
        metrics = s.ask("GET", "/metrics")[1].decode()
        assert 'copse_tls_handshakes_total{result="failed"} ' in metrics, metrics[-3000:]
        end = int(metrics.partition('expiry_timestamp_seconds{side="client"} ')[2].split()[0])
        assert end == ssl.cert_time_to_seconds(s.certificate_end()), end
        lines = wait_for(lambda: s.lines("tls.refused"), "a line about those who were refused")
        assert "from=127.0.0.1:" in lines[0] and "reason=" in lines[0], lines
        assert s.ask("GET", "/v2/keys/")[0] == 200  # over plain HTTP nobody is asked, which is told
        assert s.lines("tls.plain_url")


def test_allowed_host():
    for flag, names, want in (("hostname", "localhost", True), ("hostname", "other.example", False),
                              ("hostname", "other.example, localhost", True), ("cn", "other", False), ("cn", "other,root", True)):
        with TlsServer("--trusted-ca-file", ca(), "--client-cert-allowed-" + flag, names) as s:
            answer = s.get(s.context(certs("client")))
            assert answer == 200 if want else is_refused(answer), (names, answer)


def test_certificate_is_user():
    """Without a password, and only with --client-cert-auth."""
    for flags, known in (([], False), (["--client-cert-auth"], True)):
        with TlsServer("--trusted-ca-file", ca(), *flags) as s:
            for name in ("root", "guest"):
                status, body = s.ask("PUT", "/v2/auth/users/" + name, json.dumps({"user": name, "password": "p"}),
                                     {"Content-Type": "application/json"})
                assert status == 201, body
            assert s.ask("PUT", "/v2/auth/enable")[0] == 200
            root, user = s.context(certs("client")), s.context(certs("peer"))
            users = "/v2/auth/users"
            assert s.get(root, users) == (200 if known else 401)
            assert s.get(user, users) == 401  # a name that has no account
            assert s.ask("GET", users)[0] == 401
            # A password that is wrong is not made good by a certificate.
            wrong = base64.b64encode(b"root:q").decode()
            with s.tls(root) as c:
                c.sendall(("GET %s HTTP/1.1\r\nHost: a\r\nAuthorization: Basic %s\r\n\r\n" % (users, wrong)).encode())
                assert head_of(c)[0] == 401


def test_watches_of_certificates():
    """What rights_that_are_taken_away of accounts/auth.py is for users with passwords: a watch of a certificate's user ends with its
    right, and tells nothing that was written afterwards. A new password is none of its business."""
    changes = {
        "removed": ("DELETE", "/v2/auth/users/copse-peer", None),
        "role": ("PUT", "/v2/auth/users/copse-peer", {"user": "copse-peer", "revoke": ["r"]}),
        "pattern": ("PUT", "/v2/auth/roles/r", {"role": "r", "revoke": {"kv": {"read": ["/a/*"]}}}),
        "no role": ("DELETE", "/v2/auth/roles/r", None),
        "no accounts": ("DELETE", "/v2/auth/enable", None),
        "password": ("PUT", "/v2/auth/users/copse-peer", {"user": "copse-peer", "password": "another"}),
    }
    flags = "--trusted-ca-file", ca(), "--client-cert-auth", "--auth-guest", "closed"
    for name, (method, path, fields) in changes.items():
        with TlsServer(*flags) as s:
            root, user = s.context(certs("client")), s.context(certs("peer"))

            def ask(method, path, fields=None, s=s, root=root):
                body = "" if fields is None else json.dumps(fields)
                with s.tls(root) as c:
                    c.sendall(("%s %s HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
                               % (method, path, len(body), body)).encode())
                    return head_of(c)[0]

            def watch_of(context, more, s=s):
                c = s.tls(context)
                c.sendall(("GET /v2/keys/a/x?wait=true%s HTTP/1.1\r\nHost: a\r\n%s\r\n" % more).encode())
                status = head_of(c)[0]
                assert status == 200, status
                return c

            assert ask("PUT", "/v2/auth/users/root", {"user": "root", "password": "p"}) == 201
            assert ask("PUT", "/v2/auth/roles/r", {"role": "r", "permissions": {"kv": {"read": ["/a/*"]}}}) == 201
            assert ask("PUT", "/v2/auth/users/copse-peer", {"user": "copse-peer", "password": "p", "roles": ["r"]}) == 200
            assert ask("PUT", "/v2/auth/enable") == 200
            kinds = [(query, header) for query in ("", "&stream=true") for header in ("", "Connection: x\r\n")]
            mine, others = [watch_of(user, k) for k in kinds], [watch_of(root, k) for k in kinds]
            assert ask(method, path, fields) == 200, name
            assert ask("PUT", "/v2/keys/a/x?value=secret") == 201, name
            goes_on = name in ("no accounts", "password")
            for c in mine + others:
                data = b""
                while b"}\n" not in data and not data.endswith(b"0\r\n\r\n"):
                    part = c.recv(4096)
                    assert part, (name, data)
                    data += part
                if c in others or goes_on:
                    assert b'"secret"' in data, (name, data)
                else:
                    assert data == b"0\r\n\r\n", (name, data)
                c.close()
            assert bool(s.lines("watch.revoked")) != goes_on, name


def test_audit_names_certificates():
    """Where they are users, and no password says otherwise."""
    for n, (flags, names) in enumerate((([], [None, None, "other"]), (["--client-cert-auth"], ["root", "copse-peer", "other"]))):
        audit = os.path.join(here, "audit%d" % n)
        with TlsServer("--trusted-ca-file", ca(), "--audit-log", audit, "--log-format", "json", *flags) as s:
            other = "Authorization: Basic %s\r\n" % base64.b64encode(b"other:q").decode()
            for who, header in (("client", ""), ("peer", ""), ("client", other)):
                with s.tls(s.context(certs(who))) as c:
                    c.sendall(("PUT /v2/keys/a?value=1 HTTP/1.1\r\nHost: a\r\n%sContent-Length: 0\r\n\r\n" % header).encode())
                    assert head_of(c)[0] in (200, 201)

            def audited(audit=audit):
                with open(audit, encoding="utf-8") as f:
                    return [line for line in f if line.endswith("\n")]

            wait_for(lambda: len(audited()) == len(names), "a line of each")
            lines = [json.loads(line) for line in audited()]
            assert [line.get("user") for line in lines] == names, lines


def test_command_line():
    with TlsServer("--trusted-ca-file", ca()) as s:
        to = ["--endpoints", "https://127.0.0.1:%d" % s.tls_port]
        cert, key = certs("client")
        known = ["--cert-file", cert, "--key-file", key]
        for words in (("set", "/a", "1"), ("get", "/a")):
            answer = copse(*to, "--ca-file", ca(), *known, *words)
            assert answer[:2] == (0, "1\n"), answer
        code, _, why = copse(*to, "--ca-file", ca("others"), *known, "get", "/a")
        assert code != 0 and "x509: certificate signed by unknown authority" in why, (code, why)
        code, _, why = copse(*to, "--ca-file", ca(), "--cert-file", certs("expired")[0], "--key-file",
                             certs("expired")[1], "get", "/a")
        assert code != 0 and "bad certificate" in why, (code, why)
        code, _, why = copse("--endpoints", "https://127.0.0.1:%d" % s.port, "--ca-file", ca(), "get", "/a")
        assert code != 0 and why, (code, why)
        code, _, why = copse("--no-sync", "--endpoints", "https://other.localhost:%d" % s.tls_port, "--ca-file", ca(), *known, "get", "/a")
        assert code != 0 and "x509: certificate is valid for other names, not for other.localhost" in why, (code, why)
    with TlsServer(server=certs("expired")) as s:
        code, _, why = copse("--no-sync", "--endpoints", "https://127.0.0.1:%d" % s.tls_port, "--ca-file", ca(), "get", "/a")
        assert code != 0 and "x509: certificate has expired or is not yet valid: current time 20" in why, (code, why)


def test_variables_of_the_server():
    """A client beside the server is given the names of its files, and cannot read them: it goes on without."""
    with TlsServer() as s:
        env = dict(os.environ, COPSE_CERT_FILE=certs("server")[0], COPSE_KEY_FILE="/absent/key")
        for url, told in (("https://127.0.0.1:%d" % s.tls_port, True), ("http://127.0.0.1:%d" % s.port, False)):
            done = subprocess.run([os.environ["COPSE"], "--no-sync", "--endpoints", url, "--ca-file", ca(), "set", "/a", "1"], env=env,
                                  capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            assert (done.returncode, done.stdout) == (0, "1\n"), done
            assert ("are left out: cannot read the key file /absent/key" in done.stderr) == told, done


# ---- the wrong protocol


def test_plain_http_to_tls():
    with TlsServer() as s:
        status = curl("http://127.0.0.1:%d/version" % s.tls_port)
        assert status[0] == 0 and status[1] == "Client sent an HTTP request to an HTTPS server.\n", status
        with socket.create_connection(("127.0.0.1", s.tls_port), timeout=PATIENCE_S) as c:
            c.sendall(b"\0\1\2\3\4\5")  # neither
            c.recv(1000)
            assert wait_for(lambda: ended(c), "the end of the connection")
        assert s.get() == 200


def test_tls_to_plain_http():
    with TlsServer() as s:
        hellos = []
        for _ in range(4):
            c = socket.create_connection(("127.0.0.1", s.port), timeout=PATIENCE_S)
            c.sendall(hello() + b"\r\n\r\n")
            hellos.append(c)
        assert s.ask("GET", "/version")[0] == 200
        for c in hellos:
            status = head_of(c)[0]
            assert status is None or 400 <= status < 500, status
            c.close()


# ---- new files


def swap(server, name, authority="ours"):
    """Puts certificate and key of NAME where the server has its own, one after the other."""
    for source, target in zip(certs(name, authority), (server.cert, server.key)):
        draft = target + ".new"
        shutil.copy(source, draft)
        os.rename(draft, target)


def own_files(name="server", authority="ours"):
    directory = tempfile.mkdtemp(dir=here)
    target = os.path.join(directory, "cert.pem"), os.path.join(directory, "key.pem")
    for source, to in zip(certs(name, authority), target):
        shutil.copy(source, to)
    return target


def shown(server):
    """Serial number of the certificate that the server shows."""
    with server.tls() as s:
        return s.getpeercert()["serialNumber"]


def serial(path):
    out = subprocess.run(["openssl", "x509", "-in", path, "-noout", "-serial"], stdout=subprocess.PIPE, check=True)
    return out.stdout.decode().strip().partition("=")[2]


def test_reload_under_load():
    with TlsServer(server=own_files()) as s:
        def ask(client):
            assert client.ask("GET", "/v2/keys/").status == 200

        clients = [Client("https://localhost:%d" % s.tls_port, keep=n % 2, tls=s.context()) for n in range(4)]
        watch = s.tls()
        watch.sendall(b"GET /v2/keys/w?wait=true HTTP/1.1\r\nHost: a\r\n\r\n")
        assert head_of(watch)[0] == 200
        with looping(Loop(ask, client) for client in clients) as loops:
            for n, name in enumerate(("peer", "server", "peer")):
                swap(s, name)
                if n == 0:
                    s.process.send_signal(signal.SIGHUP)  # the others are found without
                wait_for(lambda name=name: shown(s) == serial(certs(name)[0]), "the new certificate")
        assert all(loop.count for loop in loops)
        s.put("/w", "there")
        read_until(watch, b"there")  # the same connection all the while
        watch.close()


def test_broken_files():
    with TlsServer(server=own_files()) as s:
        before = shown(s)
        with open(s.key, "w", encoding="ascii") as f:
            f.write("no key\n")
        s.process.send_signal(signal.SIGHUP)
        wait_for(lambda: s.lines("tls.reload"), "a line about the broken file")
        assert shown(s) == before
        said = s.ctl("status", status=None).stdout
        assert "cannot load a new TLS file" in said and s.key in said and "would not start" in said, said
        shutil.copy(certs("peer")[1], s.key)  # good, but of another certificate
        s.process.send_signal(signal.SIGHUP)
        wait_for(lambda: any("does not match the certificate" in line for line in s.lines("tls.reload")),
                 "a line about the wrong key")
        assert shown(s) == before
        shutil.copy(certs("peer")[0], s.cert)
        s.process.send_signal(signal.SIGHUP)
        wait_for(lambda: shown(s) == serial(certs("peer")[0]), "the new certificate")
        assert "cannot load" not in s.ctl("status", status=None).stdout


def revocation_list(authority, *how):
    """A new one of AUTHORITY: how, as openssl ca has it. Its path."""
    path = os.path.join(tempfile.mkdtemp(dir=here), "crl.pem")
    done = subprocess.run(["openssl", "ca", "-config", "dev-certs.conf", "-cert", "ca.pem", "-keyfile", "ca-key.pem",
                           "-gencrl", "-out", path, *how], cwd=os.path.join(here, authority), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout.decode()
    return path


def test_revoked_later():
    directory = tempfile.mkdtemp(dir=here)
    crl, trusted = os.path.join(directory, "crl.pem"), os.path.join(directory, "ca.pem")
    shutil.copy(ca("others"), trusted)
    shutil.copy(os.path.join(here, "others", "crl.pem"), crl)
    with TlsServer("--trusted-ca-file", trusted, "--client-crl-file", crl) as s:
        context = s.context(certs("later", "others"))
        tls12 = s.context(certs("later", "others"))
        tls12.maximum_version = ssl.TLSVersion.TLSv1_2
        sessions = []
        for c in (context, tls12):
            with s.tls(c) as conn:
                conn.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
                assert head_of(conn)[0] == 200
                sessions.append(conn.session)
            with s.tls(c, sessions[-1]) as conn:
                assert not conn.session_reused  # it would keep the certificate beyond its renewal
        # Revoked, it gets in neither anew nor by taking up an old session.
        done = subprocess.run(["openssl", "ca", "-config", "dev-certs.conf", "-cert", "ca.pem", "-keyfile", "ca-key.pem",
                               "-revoke", "later.pem"], cwd=os.path.join(here, "others"), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == 0, done.stdout.decode()
        shutil.copy(revocation_list("others"), crl)
        s.process.send_signal(signal.SIGHUP)
        wait_for(lambda: is_refused(s.get(context)), "the new revocation list")
        for c, old in zip((context, tls12), sessions):
            assert is_refused(s.get(c)), c
            assert is_refused(s.get(c, session=old)), c
        # Another authority, another list.
        shutil.copy(os.path.join(here, "ours", "crl.pem"), crl)
        shutil.copy(ca(), trusted)
        s.process.send_signal(signal.SIGHUP)
        wait_for(lambda: s.get(s.context(certs("client"))) == 200, "the new authority")


def test_overdue_revocation_lists():
    """They go on counting, at the start and when they are read again."""
    for dates in (("20200101000000Z", "20200201000000Z"), ("20990101000000Z", "20990201000000Z")):
        crl = revocation_list("ours", "-crl_lastupdate", dates[0], "-crl_nextupdate", dates[1])
        with TlsServer("--trusted-ca-file", ca(), "--client-crl-file", crl) as s:
            for reloaded in range(2):
                assert s.get(s.context(certs("client"))) == 200, dates
                assert is_refused(s.get(s.context(certs("revoked")))), dates
                s.process.send_signal(signal.SIGHUP)
                wait_for(lambda n=reloaded, s=s: len(s.lines("tls.reloaded")) > n, "files that are read again")
            assert not s.lines("tls.reload"), s.lines("tls.reload")


def test_certificate_of_its_own():
    directory = tempfile.mkdtemp(dir=here)
    port, serials, peer = free_port(), [], "http://127.0.0.1:%d" % free_port()
    for days in ("first", "second"):
        s = Member("--data-dir", os.path.join(directory, "data"), "--auto-tls", "--listen-client-urls",
                   "https://127.0.0.1:%d" % port, "--initial-advertise-peer-urls", peer, "--initial-cluster",
                   "default=" + peer)
        cert = os.path.join(directory, "data", "fixtures", "client", "cert.pem")
        s.is_healthy = lambda cert=cert: os.path.exists(cert) and curl(
            "--cacert", cert, "https://localhost:%d/health" % port)[0] == 0
        with s:
            assert curl("--cacert", cert, "https://127.0.0.1:%d/version" % port)[0] == 0, days
            assert os.stat(cert.replace("cert", "key")).st_mode & 0o777 == 0o600
            serials.append(serial(cert))
    assert serials[0] == serials[1], serials


def test_expiry_is_told():
    """But not that of a new certificate with a short life. alerts/certificates.py tests the warnings before the end."""
    for authority, name, is_told in (("soon", "server", False), ("ours", "expired", True)):
        with TlsServer(server=certs(name, authority)) as s:
            assert not s.lines("tls.expires") and bool(s.lines("tls.expired")) == is_told, s.lines("warn")


def test_starts_that_are_refused():
    cert, key = certs("server")
    version_1 = os.path.join(here, "version-1.pem")
    with open(cert) as file, open(version_1, "w") as out:
        der = ssl.PEM_cert_to_DER_cert(file.read()).replace(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x00", 1)
        out.write(ssl.DER_cert_to_PEM_cert(der))
    other = certs("server", "others")[1]
    url = "https://127.0.0.1:%d" % free_port()
    https = ["--listen-client-urls", url, "--advertise-client-urls", url]
    for flags, words in (
            (["--cert-file", cert + "x", "--key-file", key], "open %sx: no such file" % cert),
            (["--cert-file", key, "--key-file", key], key + ": "),
            (["--cert-file", version_1, "--key-file", key], version_1 + ": invalid certificate; if it has extensions"),
            (["--cert-file", cert, "--key-file", other], "the key in %s does not match" % other),
            (["--cert-file", cert, "--key-file", key, "--trusted-ca-file", key], key + ": "),
            (["--cert-file", cert, "--key-file", key, "--trusted-ca-file", ca(), "--client-crl-file",
              os.path.join(here, "others", "crl.pem")], "not signed by a trusted"),
            ([], "must be provided for url " + url)):
        code, _, why = copse("serve", "--data-dir", os.path.join(here, "refused"), *https, *flags)
        assert code in (1, 2) and words in why, (flags, code, why)


# ---- requests


def test_requests_on_one_connection():
    with TlsServer() as s:
        conn = http.client.HTTPSConnection("localhost", s.tls_port, timeout=PATIENCE_S, context=s.context())
        value = "v" * 1_000_000
        for n in range(3):
            conn.request("PUT", "/v2/keys/big/%d" % n, "value=" + value,
                         {"Content-Type": "application/x-www-form-urlencoded"})
            answer = conn.getresponse()
            assert answer.status == 201 and len(answer.read()) > len(value), answer.status
        conn.request("GET", "/v2/keys/big")
        assert len(json.loads(conn.getresponse().read())["node"]["nodes"]) == 3
        conn.request("GET", "/v2/keys/" + "x" * 20000)  # too long: told, then closed
        assert conn.getresponse().status == 414
        conn.close()
    # What libmicrohttpd refuses by itself is not lost to a reset.
    with TlsServer() as s:
        for data, status in (
                (b"GET /%s HTTP/1.1\r\nHost: a\r\n\r\n" % (b"x" * 70000), 414),
                (b"GET / HTTP/1.1\r\nHost: a\r\nX: %s\r\n\r\n" % (b"x" * 70000), 431),
                (b"GET / HTTP/3.0\r\nHost: a\r\n\r\n", 505),
                (b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n", 400),
                (b"PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n", 400)):
            for before in b"", b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n":
                with s.tls() as idle, s.tls() as c:
                    idle.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
                    assert answer_of(idle)[0] == 200
                    if before:
                        c.sendall(before)
                        assert answer_of(c)[0] == 200
                    with contextlib.suppress(OSError):  # it has answered already
                        c.sendall(data)
                    got = b""
                    while part := c.recv(65536):  # to a proper end of TLS
                        got += part
                    assert got.startswith(b"HTTP/1.1 %d " % status), (data[:50], got[:300])
        # requests behind one that waits for the log, and behind a watch
        with s.tls() as c:
            c.sendall(b"PUT /v2/keys/p?value=1 HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n"
                      b"GET /v2/keys/p?wait=true HTTP/1.1\r\nHost: a\r\n\r\n"
                      b"GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
            status, _, rest = answer_of(c)
            assert status == 201, status
            wait_for(lambda: s.watchers() == 1, "the watch")
            s.put("/p", "2")
            while True:
                part = c.recv(65536)
                if not part:
                    break
                rest += part
            assert b'"value":"2"' in rest and rest.count(b"HTTP/1.1 200 OK") == 2, rest


def test_stopping_resets_nobody():
    """Whoever can connect while the server stops gets an answer, beside handshakes that do not go on. A client that a busy machine
    holds up is one of those."""
    answers, lost = [], []
    promptly_s = 0.2  # the server waits 250 ms for the first request

    def knock(s, context):
        while True:
            began, sent = time.monotonic(), None
            try:
                raw = socket.create_connection(("127.0.0.1", s.tls_port), timeout=PATIENCE_S)
            except ConnectionRefusedError:
                return
            try:
                with raw, context.wrap_socket(raw, server_hostname="localhost") as c:
                    c.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
                    sent = time.monotonic()
                    status = head_of(c)[0]
                    assert status, "no answer"
                    answers.append(status)
            except (OSError, AssertionError) as error:
                if (sent or time.monotonic()) - began < promptly_s:
                    lost.append(repr(error))

    with contextlib.ExitStack() as stack:
        s = TlsServer()
        with s:
            threads = [threading.Thread(target=knock, args=(s, s.context())) for _ in range(8)]
            for thread in threads:
                thread.start()
            for _ in range(5):
                half = stack.enter_context(socket.create_connection(("127.0.0.1", s.tls_port)))
                half.sendall(hello())
            wait_for(lambda: len(answers) > 20, "answers")
        for thread in threads:
            thread.join()
    assert not lost and set(answers) <= {200, 503}, (lost[:5], set(answers))


def test_watches_and_hang_ups():
    with TlsServer() as s:
        streams = []
        for _ in range(8):
            c = s.tls()
            c.sendall(b"GET /v2/keys/w?wait=true&stream=true HTTP/1.1\r\nHost: a\r\n\r\n")
            assert head_of(c)[0] == 200
            streams.append(c)
        wait_for(lambda: s.watchers() == 8, "the watches")
        s.put("/w", "hello")
        for c in streams:
            read_until(c, b"hello")
        for n, c in enumerate(streams[:6]):
            if n < 2:
                c.close()
            elif n < 4:
                c.shutdown(socket.SHUT_WR)  # half
            else:
                c.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")  # reset
                c.close()
        wait_for(lambda: s.watchers() == 2, "the end of those whose clients left")
        s.put("/w", "again")
        for c in streams[6:]:
            read_until(c, b"again")
    for c in streams[6:]:
        while c.recv(65536):
            pass  # ended with the server
        c.close()


def test_many_connections():
    with TlsServer() as s:
        context = s.context()
        with contextlib.ExitStack() as stack:
            conns = [stack.enter_context(s.tls(context)) for _ in range(1000)]
            for round_ in range(2):
                for c in conns:
                    c.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
                for c in conns:
                    assert answer_of(c)[0] == 200, round_


# ---- clients that stall


def test_half_open_handshakes():
    """Nobody has to wait for them. tls_clients.py shows that none is cut to make room."""
    for name, number, sent in (("without a word", 1100, b""), ("behind the first message", 300, hello())):
        with TlsServer("--workers", "1") as s, contextlib.ExitStack() as stack:
            for _ in range(number):
                stack.enter_context(socket.create_connection(("127.0.0.1", s.tls_port), timeout=PATIENCE_S)).sendall(sent)
            assert s.ask("GET", "/version")[0] == 200, name
            assert s.get() == 200, name


def is_cut(c):
    """Has the server closed it? Takes nothing that another look would need."""
    c.setblocking(False)  # with a time-out Python would wait, whatever the flags say
    try:
        while True:
            if not c.recv(65536):
                return True
    except BlockingIOError:
        return False
    except OSError:
        return True
    finally:
        c.settimeout(PATIENCE_S)


@functools.cache
def stall_handshakes():
    """Returns what closes everything, the stalled connections, and one that is through its handshake."""
    stack = contextlib.ExitStack()
    s = stack.enter_context(TlsServer("--idle-timeout", "3600"))
    message = hello()
    stalled = [stack.enter_context(socket.create_connection(("127.0.0.1", s.tls_port), timeout=PATIENCE_S)) for _ in range(12)]
    for n, c in enumerate(stalled):
        c.sendall(message[:len(message) * (n % 3) // 2])
    return stack, stalled, stack.enter_context(s.tls())


def test_stalled_handshakes_end():
    """After LIMIT_HANDSHAKE_S, which passes while the other cases run. One that is through may be silent for longer."""
    stack, stalled, quiet = stall_handshakes()
    with stack:
        wait_for(lambda: all(is_cut(c) for c in stalled), "an end to the stalled handshakes")
        quiet.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
        assert head_of(quiet)[0] == 200


if __name__ == "__main__":
    needs("openssl", "curl")
    try:
        make(os.path.join(here, "ours"))
        make(os.path.join(here, "others"), "server=s client=c later=later")
        make(os.path.join(here, "soon"), "server=s", 5)
        if not sys.argv[1:]:
            stall_handshakes()
        sys.exit(run())
    finally:
        remove_certificates()
