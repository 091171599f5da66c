#!/usr/bin/env python3
# suites: slow
"""A client that keeps running reads its CA file again. libcurl would keep the old CAs for a day, with GnuTLS since 8.9."""
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.background import Background
from lib.harness import needs, run
from lib.member import PATIENT, Member, free_url


def test_a_running_client_trusts_a_ca_that_was_added():
    needs("openssl")
    with tempfile.TemporaryDirectory() as top:
        old, new = pathlib.Path(top, "old"), pathlib.Path(top, "new")
        for directory in old, new:
            subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", directory], check=True, capture_output=True)
        url = free_url().replace("http", "https")
        m = Member("--cert-file", str(old / "server.pem"), "--key-file", str(old / "server-key.pem"))
        m.flags += ["--listen-client-urls", m.url + "," + url]
        words = [os.environ["COPSE"], *PATIENT, "--no-sync", "--debug", "--endpoints", url, "--ca-file", str(old / "ca.pem"),
                 "lock", "--ttl", "1h", "/lock", "--", "sh", "-c", "echo held; read line"]
        with m, Background(words, stdin=subprocess.PIPE) as client:
            client.says("\nheld\n")
            assert m.stop() == 0
            m.start("--cert-file", str(new / "server.pem"), "--key-file", str(new / "server-key.pem"))
            client.stdin.write(b"end\n")
            client.stdin.close()
            client.says("DELETE", times=2)  # so it has read the old CA, and has refused the server once
            with open(old / "ca.pem", "ab") as trusted:
                trusted.write((new / "ca.pem").read_bytes())
            attempts = client.text().count("DELETE")
            assert client.ended() == 0 and client.text().count("DELETE") <= attempts + 1
            assert "Warning" not in client.text() and not m.node("/lock")


if __name__ == "__main__":
    sys.exit(run())
