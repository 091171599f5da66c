#!/usr/bin/env python3
# suites: slow
"""A system call of `copse pull` fails. That must neither be blamed on the change, nor let a bad one pass. strace makes it fail."""
import os
import subprocess
import sys

from lib.harness import PATIENCE_S, run
from lib.member import environment
from lib.probes import needs_tracing
from system.pull.helpers.machine import REPORT, content
from system.pull.helpers.service import REFUSED, SERVICE, SHORT, Service

FORKS = "clone,?fork"  # threads are started by clone3, unless a container forbids that
STATS = "%%stat"


def traced_pull(m, tracing, *options, dest="dest"):
    """Returns the result, and the lines of the trace."""
    trace = m.home / "trace"
    done = subprocess.run(["strace", "--quiet=all", "--signal=none", "-o", trace, *tracing, *m.ctl_words("pull", *options, "/web", dest)],
                          cwd=m.home, env=environment(), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    return done, trace.read_text().splitlines()


def pull_without_fork(m, number, *options):
    """The fork with this NUMBER fails. Returns the message."""
    _, calls = traced_pull(m, ["--trace=" + FORKS], dest="other")
    threads = sum("CLONE_THREAD" in call for call in calls)
    done, _ = traced_pull(m, [f"--inject={FORKS}:error=EAGAIN:when={threads + number}"], *options, *REPORT)
    assert done.returncode == 6
    return done.stderr


def test_check_in_place_that_cannot_start_blames_no_change(m):
    check = "--check", "grep -q good dest"
    m.store("good")
    m.pull(*check)
    m.store("good too")
    assert "run check: " in pull_without_fork(m, 1, *check)
    assert not m.report()["blames_change"] and content(m.dest) == b"good"
    m.pull(*check)
    m.store("bad")
    for command in check[1], "./missing":
        m.pull("--check", command, *REPORT, status=6)
        assert m.report()["blames_change"] and content(m.dest) == b"good too"


def test_reload_that_cannot_start_refuses_no_change(m):
    m.settle("good,")
    m.store("new,")
    for _ in range(3):
        assert "run reload: " in pull_without_fork(m, 2, *SERVICE, *SHORT)  # the health command runs first
        assert not m.report()["blames_change"] and content(m.dest) == b"good,"
    m.pull(*SERVICE, *SHORT)
    assert content(m.home / "loaded") == b"new,"
    m.store("bad,")
    for is_refused in False, True:
        m.pull(*SERVICE[2:], "--reload", "! grep -q bad dest", *SHORT, *REPORT, status=6)
        assert m.report()["blames_change"] == is_refused


def test_reload_that_cannot_start_stays_due(m):
    m.store("new,")
    assert "run reload: " in pull_without_fork(m, 1, *SERVICE[:2])
    assert not m.report()["blames_change"]
    m.pull(*SERVICE[:2])
    assert m.loads() == "new,"


def test_health_command_that_once_cannot_start_refuses_no_change(m):
    health = "--health", "true", *SHORT
    m.store("good")
    m.pull(*health)
    m.store("new")
    assert "run health: " in pull_without_fork(m, 2, *health)
    assert not m.report()["blames_change"] and content(m.dest) == b"good"
    m.pull(*health)
    assert content(m.dest) == b"new"


def test_files_bake_after_a_failed_sync_of_their_directory(m):
    health = "--health", "grep -q good dest", *SHORT

    def pull_without_sync():
        done, calls = traced_pull(m, ["-P", m.home.resolve(), "--trace=fsync,/rename", "--inject=fsync:error=EIO:when=2"], *health, *REPORT)
        assert calls[1].startswith("rename") and "INJECTED" in calls[2]
        assert done.returncode != 0 and not m.report()["blames_change"]
    m.store("good")
    m.pull(*health)
    m.store("bad")
    pull_without_sync()
    m.pull(*health, status=6)
    assert REFUSED in m.pull(*health, status=6).stderr and content(m.dest) == b"good"
    m.store("good too")
    for _ in range(3):
        pull_without_sync()
    m.pull(*health)
    assert content(m.dest) == b"good too"


def test_files_that_cannot_be_taken_back_are_reported(m):
    options = "--check", "grep -q good dest", "--health", "true", *SHORT
    m.store("good")
    m.pull(*options)
    m.store("bad")
    # The first rename in this directory puts the file in place, and the later ones would take it back.
    done, _ = traced_pull(m, ["-P", m.home.resolve(), "--inject=/rename:error=EIO:when=2+"], *options)
    assert "cannot go back" in done.stderr and content(m.dest) == b"bad"
    m.pull(*options, status=6)
    assert content(m.dest) == b"good"


def test_file_stays_while_its_acl_cannot_be_read(m):
    m.dest.write_text("old")
    for error, is_delivered in ("EIO", False), ("ESTALE", False), ("EOPNOTSUPP", True), ("ENOSYS", True), ("EACCES", True):
        m.store(error)
        done, _ = traced_pull(m, ["--inject=fgetxattr:error=" + error])
        assert (done.returncode == 0, m.dest.read_text()) == (is_delivered, error if is_delivered else "old")


def test_state_that_cannot_be_examined_is_not_dropped_by_its_move(m):
    m.store({"a": "1"})
    m.pull()
    m.replace({"b": "2"})
    marks = m.home.resolve() / ".dest.copse/marks"
    done, _ = traced_pull(m, ["-P", marks, f"--inject={STATS}:error=ESTALE"], "--state-dir", "state")
    assert done.returncode != 0 and marks.exists()
    m.pull("--state-dir", "state")
    assert content(m.dest) == {"b": b"2"} and not marks.exists()


def test_state_of_a_destination_that_cannot_be_examined_is_not_taken(m):
    m.store("one")
    m.pull()
    (m.home / "second").mkdir()
    done, _ = traced_pull(m, ["-P", m.dest.resolve(), f"--inject={STATS}:error=ESTALE"], "--state-dir", ".", dest="second/dest")
    assert "is the state of" in done.stderr and os.listdir(m.home / "second") == []
    m.dest.unlink()
    m.ctl("pull", "--state-dir", ".", "/web", "second/dest")


if __name__ == "__main__":
    needs_tracing()
    sys.exit(run(jobs=2, each=Service))
