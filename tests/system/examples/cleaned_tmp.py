#!/usr/bin/env python3
# suites: quick
"""The example scripts go on working after the system has removed old files from /tmp, as systemd does after ten days."""
import os
import shutil
import sys
from pathlib import Path

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import Member, environment
from lib.page import write_patient_copse

EXAMPLES = Path(os.environ["TOP_SRCDIR"], "examples").resolve()


def start(m, name, *words):
    """The client leaves the file `watching` when it begins to wait for a change."""
    top = Path(m.dir)
    (top / "tmp").mkdir(exist_ok=True)
    write_patient_copse(top / "patient")
    (top / "copse").write_text('#!/bin/sh\ncase " $* " in *" watch "*) : >watching ;; esac\nexec ./patient "$@"\n', encoding="ascii")
    (top / "copse").chmod(0o755)
    return Background([EXAMPLES / name, *words], cwd=top, env=environment(COPSE="./copse", COPSE_ENDPOINTS=m.url, TMPDIR=str(top / "tmp")))


def delivers_after_cleaning(m, key, *words):
    top = Path(m.dir)
    m.put(key, "10.0.0.1:80")
    with start(m, *words, "file", "echo", "reloaded") as script:
        script.says("reloaded")
        wait_for((top / "watching").exists, "the script does not watch")
        for path in (top / "tmp").iterdir():
            shutil.rmtree(path)
        m.put(key, "10.0.0.2:80")
        script.says("reloaded", times=2)
        assert "10.0.0.2:80" in (top / "file").read_text() and "10.0.0.1" not in (top / "file").read_text()


def test_config_reload(m):
    delivers_after_cleaning(m, "/address", "config-reload", "/address")


def test_nginx_upstreams(m):
    delivers_after_cleaning(m, "/services/web/a", "nginx-upstreams", "web")


def test_whoever_waits_for_a_lock_keeps_the_file_young(m):
    m.put("/locks/job/first", "another machine")
    with start(m, "lock", "job", "true"):
        wait_for(Path(m.dir, "watching").exists, "the script does not wait")
        (path,) = Path(m.dir, "tmp").iterdir()
        os.utime(path, (0, 0))
        m.ctl("update", "/locks/job/first", "wakes the script")
        wait_for(lambda: path.stat().st_mtime > 0, "the file grows old")


if __name__ == "__main__":
    sys.exit(run(each=Member))
