#!/usr/bin/env python3
# suites: slow release-address
"""When `copse pull --watch` tells systemd that it is ready. tests/unit/deliver/machine has the times."""
import contextlib
import signal
import socket
import sys

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import environment
from system.pull.helpers.machine import REPORT, content
from system.pull.helpers.service import Service

HOLD = "echo holding; until test -e go; do sleep 0.05; done"
CHECK = "--check", "cat dest >>checks; ! grep -q bad dest || test -e mended"


@contextlib.contextmanager
def unit(m, *options):
    """Yields a pull, and a function that waits until it is ready."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(m.dir + "/notify")
        manager.settimeout(PATIENCE_S)
        with m.watch(*options, env=environment(NOTIFY_SOCKET=m.dir + "/notify")) as pull:
            def becomes_ready():
                assert manager.recv(1000).startswith(b"READY=1\n")
            yield pull, becomes_ready, manager
            manager.close()  # a full socket must not hold up the stop


def test_it_is_ready_without_a_server_and_then_holds_its_checks():
    with Service() as m:
        m.store("good,")
        m.stop()
        with unit(m, *CHECK, "--render", "echo rendering >&2; tr -dc a-z") as (pull, becomes_ready, _):
            becomes_ready()
            m.start()
            pull.says("rendering")
            pull.says("waits")
            pull.send_signal(signal.SIGHUP)
            pull.says("index")


def test_it_is_ready_without_its_turn():
    with Service() as m:
        m.store("good,")
        with Background(m.ctl_words("pull", "--command-timeout", "0", "--reload", HOLD, "/web", "other"), cwd=m.home) as other:
            other.says("holding")
            with unit(m, "--reload", "true", *REPORT) as (_, becomes_ready, _):
                becomes_ready()
                assert content(m.dest) is None
                (m.home / "go").touch()
                m.becomes("current")


def test_it_is_ready_between_the_check_and_the_reload():
    with Service() as m:
        m.store("good,")
        with unit(m, "--check", HOLD, "--reload", "until test -e started; do sleep 0.05; done", *REPORT) as (pull, becomes_ready, manager):
            pull.says("holding")
            manager.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                raise AssertionError("it is ready with unchecked content: %r" % manager.recv(1000))
            manager.settimeout(PATIENCE_S)
            (m.home / "go").touch()
            becomes_ready()
            (m.home / "started").touch()
            m.becomes("current")


def test_change_that_has_failed_its_check_is_not_shown_to_a_starting_service():
    with Service() as m:
        m.store("good,")
        m.pull()
        m.store("bad,")
        with m.watch(*CHECK) as pull:
            pull.says("not tried again in the first minute")
        (m.home / "checks").unlink()
        with unit(m, *CHECK, *REPORT) as (pull, becomes_ready, _):
            becomes_ready()
            pull.says("not tried again in the first minute")
            m.becomes("failed", "check command exited with status 1")
            (m.home / "mended").touch()
            pull.send_signal(signal.SIGHUP)
            wait_for(lambda: m.report()["state"] == "current", "SIGHUP does not end the minute")
            assert content(m.home / "checks") == b"bad,"


if __name__ == "__main__":
    sys.exit(run(jobs=4))
