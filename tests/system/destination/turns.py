#!/usr/bin/env python3
# suites: slow release-address
"""Several `copse pull` into one directory, and further attempts at content that a check has refused."""
import os
import pathlib
import shlex
import signal
import sys

from lib.background import Background
from lib.harness import run, wait_for
from system.pull.helpers.machine import Machine, content

HOLD = "echo holding; until test -e go; do sleep 0.05; done"


def start(m, *words):
    return Background(m.ctl_words("pull", *words), cwd=m.home)


def waits_for_its_turn(m, pull):
    """It then has the directory open for a second time."""
    def is_waiting():
        assert pull.poll() is None, "pull has not waited"
        try:
            return [os.readlink(fd) for fd in pathlib.Path("/proc/%d/fd" % pull.pid).iterdir()].count(str(m.home.resolve())) == 2
        except FileNotFoundError:
            return False
    wait_for(is_waiting, "pull does not wait")


def test_refused_content_is_tried_again_soon():
    with Machine() as m:
        index = m.store("names a certificate")
        (m.home / "elsewhere").mkdir()
        with m.watch("--check", "echo checking; test -e elsewhere/certificate") as pull:
            pull.says("not tried again in the first minute")
            pull.send_signal(signal.SIGHUP)
            pull.says("checking", 2)
            (m.home / "elsewhere/certificate").touch()
            pull.says("index %d" % index)


def test_refused_content_then_waits_for_a_neighbour():
    with Machine() as m:
        m.store("bad")
        with m.watch("--render", "echo rendering >&2; cat", "--check", "echo checking; test -e neighbour") as pull:
            pull.says("first minute")
            pull.send_signal(signal.SIGHUP)
            pull.says("checking", 2)
            for rounds in range(2, 11):
                pull.says("rendering", rounds)
                m.store("bad")
            checks = pull.text().count("checking")
            assert 6 <= checks < rounds - 1 and content(m.dest) is None  # on a busy machine, the first wait may be over
            (m.home / "neighbour").touch()
            pull.says("index %d" % m.store("bad"))


def test_good_file_waits_for_the_check_of_a_bad_one():
    with Machine() as m:
        m.store({"bad": "bad", "good": "good"})
        with start(m, "--check", HOLD + "; false", "/web/bad", "bad") as first:
            first.says("holding")
            good = "--check", "test ! -e bad", "--reload", "test ! -e bad", "/web/good", "good"
            with start(m, *good) as stopped:
                waits_for_its_turn(m, stopped)
                stopped.terminate()
                assert stopped.ended() != 0 and content(m.home / "good") is None
            m.ctl("pull", "/web/good", "without commands")
            with start(m, *good) as second:
                waits_for_its_turn(m, second)
                (m.home / "go").touch()
                assert (first.ended(), second.ended()) == (6, 0)


def test_reload_of_a_killed_pull_keeps_the_turn():
    with Machine() as m:
        m.store("1")
        with start(m, "--reload", "(%s; touch ended) & wait" % HOLD, "/web", "dest") as first:
            first.says("holding")
            first.kill()
            assert first.ended() == -signal.SIGKILL
            with start(m, "--reload", "test -e ended", "/web", "dest") as second:
                try:
                    waits_for_its_turn(m, second)
                finally:
                    (m.home / "go").touch()
                assert second.ended() == 0


def test_turn_is_not_kept_by_what_a_reload_starts():
    with Machine() as m:
        m.store("1")
        inner = shlex.join(m.ctl_words("pull", "--reload", "true", "/web", "inner"))
        try:
            m.pull("--reload", "%s; (%s; touch ended) >/dev/null 2>&1 &" % (inner, HOLD))
            m.ctl("pull", "--reload", "true", "/web", "other")
        finally:
            (m.home / "go").touch()
        wait_for((m.home / "ended").exists, "the daemon was killed")
        assert content(m.home / "inner") == content(m.home / "other") == b"1"


if __name__ == "__main__":
    sys.exit(run(jobs=5))
