#!/usr/bin/env python3
# suites: quick
"""A client that keeps running reads its CA file again. libcurl would keep the old CAs for a day, with GnuTLS since 8.9."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from lib.background import Background
from lib.harness import needs, run, wait_for
from lib.member import PATIENT, Member, free_url


def test_a_running_client_trusts_a_ca_that_was_added():
    needs("openssl")
    with tempfile.TemporaryDirectory() as top:
        old, new, trusted = (pathlib.Path(top, name) for name in ("old", "new", "trusted.pem"))
        for directory in old, new:
            subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", directory], check=True, capture_output=True)
        shutil.copy(old / "ca.pem", trusted)
        url = free_url().replace("http", "https")
        m = Member("--cert-file", str(old / "server.pem"), "--key-file", str(old / "server-key.pem"))
        m.flags += ["--listen-client-urls", m.url + "," + url]
        words = [os.environ["COPSE"], *PATIENT, "--no-sync", "--endpoints", url, "--ca-file", str(trusted)]
        with m, Background([*words, "register", "--ttl", "3", "/up", "yes"]) as client:
            wait_for(lambda: m.ctl("exists", "/up", status=None).returncode == 0, "the client does not register")
            trusted.write_bytes((old / "ca.pem").read_bytes() + (new / "ca.pem").read_bytes())
            assert m.stop() == 0
            m.start("--cert-file", str(new / "server.pem"), "--key-file", str(new / "server-key.pem"))
            m.ctl("rm", "-f", "/up")
            wait_for(lambda: client.poll() is not None or m.ctl("exists", "/up", status=None).returncode == 0, "the client does not return")
            assert client.poll() is None


if __name__ == "__main__":
    sys.exit(run())
