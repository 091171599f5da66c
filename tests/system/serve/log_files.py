#!/usr/bin/env python3
# suites: address release
"""After a rotation, the new log file cannot be opened for a while.

  COPSE=src/copse log_files.py [NAME ...]
"""
import contextlib
import pathlib
import signal
import sys
import tempfile

from lib.harness import run, wait_for
from lib.member import Member


@contextlib.contextmanager
def blocked_rotation(flag, event, prefix=""):
    """Yields a server, the name of its log, which a directory has taken, and the rotated file."""
    with tempfile.TemporaryDirectory() as top:
        new, old = pathlib.Path(top, "log"), pathlib.Path(top, "log.1")
        with Member(flag, prefix + str(new)) as server:
            server.logs("server.serving")
            new.rename(old)
            new.mkdir()
            server.signal(signal.SIGHUP)
            server.logs(event)
            yield server, new, old


def holds(path, text):
    wait_for(lambda: path.exists() and text in path.read_text(), "%s does not get %s" % (path.name, text))


def test_the_own_log_moves_on_without_another_signal():
    with blocked_rotation("--log-outputs", "log.not_reopened", "stderr,") as (server, new, old):
        holds(old, "server.reread")
        server.signal(signal.SIGHUP)
        wait_for(lambda: server.log().count("server.reread") == 2, "the second signal is not taken")
        assert server.log().count("log.not_reopened") == 2, "one line for each signal, and none for a retry"
        new.rmdir()
        holds(new, "log.written_again")


def test_the_audit_log_moves_on_without_another_signal():
    with blocked_rotation("--audit-log", "log.not_written") as (server, new, old):
        for key in "/first", "/second":
            server.put(key)
            holds(old, key)
        assert server.log().count(" log.") == 1, "a retry is not logged, and the old file does not count as a recovery"
        server.signal(signal.SIGHUP)
        wait_for(lambda: server.log().count("log.not_written") == 2, "the second rotation fails in silence")
        new.rmdir()
        server.put("/third")
        holds(new, "/third")
        server.logs("log.written_again")


if __name__ == "__main__":
    sys.exit(run(jobs=2))
