#!/usr/bin/env python3
# suites: none
"""The static program needs nothing from the machine. tools/test-release runs this, in a network of its own."""
import hashlib
import http.client
import os
import shutil
import struct
import subprocess
import sys
import tarfile
import tempfile

from lib.harness import PATIENCE_S, Skipped, run
from lib.member import PATIENT, Member, environment
from lib.own_network import NameServer, own_network

FILE, EMULATOR = os.environ["RELEASE_FILE"], os.environ.get("RELEASE_EMULATOR")
AUTHORITIES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
               "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem")


class Root:
    """A directory that has only the program, and the emulator if it needs one."""

    def __init__(self, scratch):
        self.dir = tempfile.mkdtemp(dir=scratch)
        self.prefix = [shutil.which("chroot"), self.dir]
        shutil.copy(FILE, self.dir + "/copse")
        if EMULATOR:
            shutil.copy(EMULATOR, self.dir + "/emulator")
            self.prefix.append("/emulator")

    def write(self, path, text):
        os.makedirs(os.path.dirname(self.dir + path), exist_ok=True)
        with open(self.dir + path, "w", encoding="utf-8") as f:
            f.write(text)

    def member(self, *flags):
        m = Member(*flags, prefix=self.prefix, program="/copse")
        m.data = "/data"
        return m

    def copse(self, *words, status=0, **variables):
        done = subprocess.run([*self.prefix, "/copse", *PATIENT, *words], env=environment(**variables), input="", text=True,
                              capture_output=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == status if status is not None else done.returncode > 0, done
        return done.stdout + done.stderr


def test_file_is_static_and_position_independent(*_):
    with open(FILE, "rb") as f:
        data = f.read()
    kind, headers_at = struct.unpack_from("<H14xQ", data, 16)
    size, count = struct.unpack_from("<HH", data, 54)
    et_dyn, pt_interp = 3, 3
    assert kind == et_dyn and pt_interp not in [struct.unpack_from("<I", data, headers_at + i * size)[0] for i in range(count)]


def test_archive_has_all_that_the_version_names(*_):
    folder = os.path.dirname(FILE)
    with open(folder + "/SHA256SUMS", encoding="ascii") as f:
        sums = dict(line.split()[::-1] for line in f)
    for name, wanted in sums.items():
        with open(os.path.join(folder, name), "rb") as f:
            assert hashlib.sha256(f.read()).hexdigest() == wanted, name
    said = subprocess.check_output([os.environ["COPSE"], "--version"], text=True)
    libraries = [line.split()[0] for line in said.split("packages of Debian:\n")[1].splitlines()]
    with tarfile.open(os.path.join(folder, next(name for name in sums if name.endswith(".gz")))) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert "glibc" in libraries and names >= {
        "bin/copse", "lib/systemd/system/copse.service", "share/man/man1/copse.1", "share/bash-completion/completions/copse",
        "lib/systemd/system/copse-backup.timer", "lib/tmpfiles.d/copse.conf", "share/doc/copse/contrib/systemd/copse.logrotate",
        "libexec/copse/copse-backup", "libexec/copse/copse-check-settings",
        *("share/doc/copse/libraries/%s.copyright" % library for library in libraries)}


def test_a_space_in_a_url_loses_no_value(*_):
    """After HTTP 301, curl repeats a write without its body. A patch in contrib/release makes libmicrohttpd answer 307."""
    with Member() as m:
        m.put("/motd", "hello world")
        for method, status in (b"GET", 301), (b"HEAD", 301), (b"PUT", 307), (b"POST", 307), (b"PATCH", 307), (b"DELETE", 307):
            with m.connect() as s, http.client.HTTPResponse(s) as response:
                s.sendall(method + b" /v2/keys/motd?prevValue=hello world HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nvalue=bye")
                response.begin()
                assert (response.status, response.headers["Location"]) == (status, "/v2/keys/motd?prevValue=hello%20world"), method
        assert m.get("/motd") == "hello world"


def test_names_resolve_without_modules(scratch, name_server):
    root = Root(scratch)
    root.write("/etc/nsswitch.conf", "hosts: myhostname [NOTFOUND=return] resolve\n")
    root.write("/etc/hosts", "127.0.0.1 in-hosts.test\n")
    root.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    name_server.missing.add("in-hosts.test")
    with root.member("--host-whitelist", "127.0.0.1,in-hosts.test,in-dns.test") as m:
        m.put("/k", "v")
        name_server.records["_etcd-client._tcp.srv.test"] = [(m.port, "in-dns.test")]
        for words in (["--endpoints", "http://in-hosts.test:%d" % m.port], ["--endpoints", "http://in-dns.test:%d" % m.port],
                      ["--discovery-srv", "srv.test", "--insecure-discovery"]):
            assert root.copse("--no-sync", *words, "get", "/k") == "v\n"


def test_server_push_and_pull_run_in_an_empty_root(scratch, _):
    root = Root(scratch)
    with root.member() as m:
        root.write("/web.yaml", "port: 80\n")
        root.copse("--endpoints", m.url, "push", "/web.yaml", "/web")
        root.copse("--endpoints", m.url, "pull", "/web", "/web")
        with open(root.dir + "/web/port", encoding="ascii") as f:
            assert f.read() == "80"
        assert "/bin/sh" in root.copse("--endpoints", m.url, "pull", "--check", "true", "/web", "/checked", status=None)
        assert "zone" in root.copse("--endpoints", m.url, "get", "--at", "2020-01-01 12:00", "/web/port", status=None,
                                    TZ="Europe/Berlin")


def test_owner_that_the_files_lack_is_asked_of_getent(scratch, _):
    """With the machine's own modules at hand, which would crash the program."""
    home = tempfile.mkdtemp(dir=scratch)
    for name, text in (("nsswitch.conf", "passwd: files systemd compat\ngroup: files systemd compat\n"),
                       ("getent", '#!/bin/sh\n[ "$2" = remote ] && echo remote:x:0:0:\n')):
        with open(os.path.join(home, name), "w", encoding="ascii") as f:
            f.write(text)
    os.chmod(home + "/getent", 0o755)
    prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf && PATH=$0 exec "$@"', home]
    with Member() as m:
        m.put("/k")
        for owner, status, said in ("remote:remote", 0, ""), ("nosuchuser", 1, "no user"), (":nosuchgroup", 1, "no group"):
            done = subprocess.run(prefix + m.ctl_words("pull", "--owner", owner, "/k", home + "/k"), env=environment(), text=True,
                                  capture_output=True, timeout=PATIENCE_S, check=False)
            assert done.returncode == status and said in done.stderr, done


def test_authorities_are_found_where_distributions_keep_them(scratch, _):
    root = Root(scratch)
    subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", root.dir + "/certs"], check=True, capture_output=True)
    url = "https://127.0.0.1:1443"
    member = root.member("--cert-file", "/certs/server.pem", "--key-file", "/certs/server-key.pem")
    member.flags += ["--listen-client-urls", member.url + "," + url]
    with member as m, open(root.dir + "/certs/ca.pem", encoding="ascii") as f:
        m.put("/k", "v")
        authority, get = f.read(), ("--no-sync", "--endpoints", url, "get", "/k")
        assert "certificate" in root.copse(*get, status=None)
        for path in AUTHORITIES:
            root.write(path, authority)
            assert root.copse(*get) == "v\n", path
            os.unlink(root.dir + path)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as top:
        if not own_network(top):
            raise Skipped("no namespaces can be made here")
        sys.exit(run(args=(top, NameServer())))
