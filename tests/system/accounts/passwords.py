#!/usr/bin/env python3
# suites: slow release-address
"""passwords.py [TEST...] - a client shows its password neither in the process list nor to the program of run."""
import pathlib
import signal
import sys

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import environment
from system.pull.helpers.machine import Machine, content

LOGIN = "root:filbert"


def close_to_guests(m):
    m.store({"port": "80"})
    m.ctl("user", "add", LOGIN)
    m.ctl("auth", "enable")
    m.ctl("-u", LOGIN, "role", "revoke", "--path", "/*", "--readwrite", "guest", status=None)
    m.ctl("get", "/web/port", status=4)


def test_the_process_list_lacks_the_password():
    with Machine() as m:
        close_to_guests(m)
        for port, words in enumerate((["-u", LOGIN, "pull"], ["pull", "--username=" + LOGIN], ["-u", LOGIN, "-u", LOGIN, "pull"],
                                      ["-u", LOGIN, "pull", "-u", LOGIN, "--username=" + LOGIN])):
            (m.home / "pull.yaml").write_text("key: /web/port\ndest: dest\n")
            with Background(m.ctl_words(*words, "--watch", "--interval", "0", "--config-file", "pull.yaml"), cwd=m.home) as pull:
                pull.says("index")
                listed = pathlib.Path("/proc/%d/cmdline" % pull.pid).read_bytes()
                assert b"root:x" in listed and b"filbert" not in listed
                (m.home / "pull.yaml").write_text("key: /web/port\ndest: other\n")
                pull.send_signal(signal.SIGHUP)  # it logs in again
                m.ctl("-u", LOGIN, "set", "/web/port", str(port))
                wait_for(lambda p=port: content(m.home / "other") == b"%d" % p, "pull cannot log in")


def test_run_keeps_its_password_to_itself():
    def seen(*options, **variables):
        lines = m.ctl(*options, "run", "/web", "--", "env", env=environment(**variables)).stdout.splitlines()
        assert "port=80" in lines
        return [line for line in lines if "_USERNAME=" in line]

    with Machine() as m:
        close_to_guests(m)
        (m.home / "password").write_text("filbert\n")
        assert seen(COPSE_USERNAME=LOGIN) == seen(ETCDCTL_USERNAME=LOGIN) == seen(COPSE_USERNAME=LOGIN, ETCDCTL_USERNAME=LOGIN) == []
        assert seen("-u", LOGIN, ETCDCTL_USERNAME="app:own") == ["ETCDCTL_USERNAME=app:own"]
        assert seen("-u", LOGIN, APP_USERNAME=LOGIN) == ["APP_USERNAME=" + LOGIN]
        assert seen(COPSE_USERNAME="root", COPSE_PASSWORD_FILE="password") == ["COPSE_USERNAME=root"]


if __name__ == "__main__":
    sys.exit(run(jobs=2))
