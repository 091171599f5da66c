#!/usr/bin/env python3
# suites: quick
"""The script of copse.logrotate, with a systemctl that the test plays."""
import os
import pathlib
import subprocess
import sys

from lib.harness import run

SETTINGS = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/systemd/copse.logrotate")


def test_a_failed_signal_is_reported_unless_the_server_is_stopped():
    script = SETTINGS.read_text(encoding="ascii").split("postrotate")[1].split("endscript")[0].replace("/run/systemd/system", "/")
    for show, kill, fails in (("echo MainPID=7", "true", False), ("echo MainPID=7", "false", True),
                              ("echo MainPID=0", "false", False), ("false", "false", True)):
        systemctl = "systemctl() { case $1 in show) %s ;; kill) %s ;; esac; }" % (show, kill)
        done = subprocess.run(["sh", "-c", systemctl + script, "sh", "audit.log"], capture_output=True, text=True, check=False)
        assert (done.returncode != 0) == ("audit.log stays empty" in done.stderr) == fails, (show, kill, done)


if __name__ == "__main__":
    sys.exit(run())
