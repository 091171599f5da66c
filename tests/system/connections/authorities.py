#!/usr/bin/env python3
# suites: slow release-address
"""Which authorities the client trusts without --ca-file: those of the system, SSL_CERT_FILE and SSL_CERT_DIR, as in Go."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member, environment
from lib.probes import needs_mounts

WARNING = re.compile(r".* warn tls.damaged_authority file=(\S+) .*\n")


def messages_of(server, prefix=(), **variables):
    """The error, and the files that the client warns of."""
    env = {name: value for name, value in environment().items() if not name.startswith("SSL_CERT_")}
    env.update({"SSL_CERT_" + name: value for name, value in variables.items()})
    done = subprocess.run([*prefix, *server.ctl_words("ls")], env=env, cwd=server.dir, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    error = WARNING.sub("", done.stderr)
    assert done.returncode == (4 if error else 0), done
    return error, sorted(WARNING.findall(done.stderr))


def error_of(server, prefix=(), **variables):
    return messages_of(server, prefix, **variables)[0]


def test_variables_name_authorities(server):
    for variables in ({"DIR": "ours"}, {"DIR": "missing:others::ours"}, {"FILE": "ours/ca", "DIR": "missing"},
                      {"FILE": "others/ca", "DIR": "ours"}, {"FILE": "others", "DIR": "ours"}):
        assert error_of(server, **variables) == "", variables


def test_the_error_names_the_variables(server):
    assert "unknown authority; SSL_CERT_FILE is ours, which is not a readable file" in error_of(server, FILE="ours")
    assert "unknown authority; SSL_CERT_FILE is others/ca; SSL_CERT_DIR is others" in error_of(server, FILE="others/ca", DIR="others")
    assert "SSL_CERT" not in error_of(server)


def test_the_system_stays_trusted(server):
    """In a mount namespace, our authority is the system's."""
    prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind system /etc/ssl/certs && exec "$@"', "sh"]
    needs_mounts(prefix[:2])
    for variables in {}, {"FILE": "others"}, {"FILE": "missing"}, {"FILE": "ours/damaged"}, {"FILE": "others/ca"}, {"DIR": "others"}:
        assert error_of(server, prefix, **variables) == "", variables
    assert "unknown authority" in error_of(server, prefix, FILE="others/ca", DIR="others")


def test_a_damaged_certificate_is_skipped_with_a_warning(server):
    top = pathlib.Path(server.dir)
    lines = (top / "ours/ca").read_text().splitlines(True)
    (top / "bad").mkdir()
    for name, text in ("bad/gap", lines[:2] + lines[3:]), ("bad/cut", lines[:3]), ("mixed", lines[:2] + lines[3:] + lines):
        (top / name).write_text("".join(text))
    assert messages_of(server, DIR="bad:ours") == ("", ["bad/cut", "bad/gap", "ours/damaged"])
    assert messages_of(server, FILE="mixed") == ("", ["mixed"])
    assert "unknown authority" in error_of(server, FILE="bad/gap", DIR="bad")


def main():
    server = Member("--cert-file", "certs/server.pem", "--key-file", "certs/server-key.pem")
    top = pathlib.Path(server.dir)
    server.popen["cwd"] = top
    server.url = server.url.replace("http", "https")
    try:
        for folder in "certs", "other-certs":
            subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", top / folder], check=True, capture_output=True)
        for source, target in ("certs", "ours/ca"), ("other-certs", "others/ca"), ("certs", "system/ca-certificates.crt"):
            (top / target).parent.mkdir()
            shutil.copy(top / source / "ca.pem", top / target)
        (top / "ours/damaged").write_text("-----BEGIN CERTIFICATE-----\n?\n-----END CERTIFICATE-----\n")
        os.mkfifo(top / "ours/fifo")
        server.launch()
        wait_for(lambda: error_of(server, FILE="ours/ca") == "", "a listing")
        return run(args=[server])
    finally:
        server.__exit__()


if __name__ == "__main__":
    sys.exit(main())
