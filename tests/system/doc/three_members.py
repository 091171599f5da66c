#!/usr/bin/env python3
# suites: quick
"""The section "Three members" of the README. Its block is no console block, because it needs other ports than one server."""
import os
import pathlib
import signal
import sys
import tempfile

from lib import page
from lib.background import Background, state_of
from lib.client import Client
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import environment
from lib.ports import free_port

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])


def test_a_write_works_after_a_kill():
    steps = page.steps_of("```console\n%s```" % page.marked_block((TOP / "README.md").read_text(), "tests/system/doc/three_members.py"))
    ports = [free_port(2) for _ in range(3)]
    words = [TOP / "tools/dev-cluster", "--ports", ",".join(map(str, ports))]
    with tempfile.TemporaryDirectory() as home, Background(words, cwd=home, env=environment()) as cluster:
        try:
            for port in ports:
                wait_for(Client("http://127.0.0.1:%d" % port).is_healthy, "a member")
            page.write_patient_copse(home + "/copse")
            env = environment(PATH=home + ":" + os.environ["PATH"], COPSE_ENDPOINTS="http://127.0.0.1:%d" % ports[0])
            killed, _ = page.outputs_of(steps[:1], home, env, page.SamePorts(), PATIENCE_S)
            cluster.says("has ended")  # a write that reaches a dying member has an unknown result
            written, _ = page.outputs_of(steps[1:], home, env, page.SamePorts(), PATIENCE_S)
            assert len(steps) == 2 and not page.wrong_steps(steps, killed + written), (killed, written)
        finally:
            cluster.terminate()
            cluster.ended()
        assert not list(pathlib.Path(home).glob("*/*/pid"))


def test_a_second_run_is_refused_and_a_closed_window_stops_all():
    ports = [free_port(2) for _ in range(3)]
    words = [TOP / "tools/dev-cluster", "--ports", ",".join(map(str, ports))]
    with tempfile.TemporaryDirectory() as home:
        def pids():
            return [int(path.read_text()) for path in sorted(pathlib.Path(home).glob("*/*/pid"))]

        stale = pathlib.Path(home, "dev-cluster.data/m2/pid")  # as after a reboot, its number is another program's
        stale.parent.mkdir(parents=True)
        stale.write_text("%d\n" % os.getpid())
        with Background(words, cwd=home, start_new_session=True) as cluster:
            cluster.says("Ctrl-C stops all")
            for port in ports:
                wait_for(Client("http://127.0.0.1:%d" % port).is_healthy, "a member")
            members = pids()
            for options in [], ["--clean"]:
                with Background(words + options, cwd=home) as second:
                    second.says("kill %d %d %d\n" % tuple(members))
                    assert second.ended() == 1 and pids() == members
            os.killpg(cluster.pid, signal.SIGHUP)
            assert cluster.ended() == 0
            assert [state_of(pid) for pid in members] == ["Z"] * 3 and not pids()


if __name__ == "__main__":
    sys.exit(run())
