#!/usr/bin/env python3
# suites: address release
"""The client takes its certificate, key and CA as people save them, and names a file that it cannot use."""
import os
import pathlib
import subprocess
import sys
import tempfile

from lib import forks
from lib.harness import needs, run
from lib.member import PATIENT, Member, environment, free_url

SAVED = {
    "as_made": lambda text: text,
    "bom": lambda text: "\ufeff" + text,
    "crlf": lambda text: text.replace("\n", "\r\n"),
    "text_around": lambda text: "Bag Attributes\n    friendlyName: root\n" + text + "the end\n",
    "no_last_newline": str.rstrip,
}
URL = free_url().replace("http", "https")


def read(name):
    return pathlib.Path(name).read_text(encoding="ascii")


def save(name, text):
    pathlib.Path(name).write_bytes(text.encode())
    return name


def ls(certificate="client.pem", key="client-key.pem", ca="ca.pem", name=()):
    words = ["--no-sync", "--endpoints", URL, "--cert-file", certificate, "--key-file", key, "--ca-file", ca, "ls"]
    return forks.run([os.environ["COPSE"], *name, *PATIENT, *words], environment(), cwd=os.getcwd())


def test_files_as_people_save_them():
    for way, change in SAVED.items():
        done = ls(*(save(way + name, change(read(name))) for name in ("client.pem", "client-key.pem", "ca.pem")))
        assert done.returncode == 0, (way, done)


def test_key_and_certificate_in_one_file():
    for names in ("client.pem", "client-key.pem"), ("client-key.pem", "client.pem"), ("client.pem", "ca.pem", "client-key.pem"):
        both = save("both.pem", "".join(map(read, names)))
        done = ls(both, both)
        assert done.returncode == 0, (names, done)


def test_a_bad_file_is_named():
    subprocess.run("openssl pkey -in client-key.pem -aes128 -passout pass:secret -out locked.pem".split(), check=True)
    empty, text = save("empty.pem", ""), save("text.pem", "hello\n")
    for files, message in (({"key": "absent.pem"}, "absent.pem: no such file"),
                           ({"key": empty}, "empty.pem: the file is empty"),
                           ({"certificate": empty}, "empty.pem: the file is empty"),
                           ({"key": text}, "text.pem: found no private key in PEM format"),
                           ({"certificate": text}, "text.pem: found no certificate in PEM format"),
                           ({"key": "locked.pem"}, "locked.pem: the key is encrypted"),
                           ({"key": "peer-key.pem"}, "the key in peer-key.pem does not match the certificate in client.pem"),
                           ({"certificate": "client-key.pem", "key": "client.pem"}, "client-key.pem: found a key rather than")):
        for name in (), ("etcdctl",):
            done = ls(**files, name=name)
            assert done.returncode == 1 and message in done.stderr, done


def test_a_ca_file_without_a_certificate_is_named():
    for ca, is_named in (save("no-ca.pem", ""), True), ("client-key.pem", True), ("peer.pem", False):
        done = ls(ca=ca)
        assert done.returncode == 4 and "unknown authority" in done.stderr, done
        assert (ca + " has no certificate" in done.stderr) == is_named, done


def main():
    needs("openssl")
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", "."], check=True, capture_output=True)
        m = Member("--cert-file", "server.pem", "--key-file", "server-key.pem", "--trusted-ca-file", "ca.pem")
        m.flags += ["--listen-client-urls", m.url + "," + URL]
        with m:
            return run()


if __name__ == "__main__":
    sys.exit(main())
