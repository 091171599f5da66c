#!/usr/bin/env python3
# suites: quick
"""What a failed test says. tests/launch starts this script too, so its own assertions are the examples."""
import contextlib
import os
import subprocess
import sys
import tempfile
import weakref

from lib.client import Client, Response
from lib.harness import failure_report, run
from lib.loader import LAUNCHER
from lib.member import Member, copse

SCRIPT = """
import sys, threading
from lib.harness import run
from lib.loop import Loop

def good():
    pass

def bad():
    assert 1 + 1 == 3

def in_a_thread(target=bad):
    thread = threading.Thread(target=target)
    thread.start()
    thread.join()

def exits(barrier):
    barrier.wait()  # so that each worker has one of the cases
    sys.exit(0)
"""


def outcome(last_line, start=(LAUNCHER,), **env):
    """Runs SCRIPT with one more line. Returns its exit status and its output."""
    with tempfile.TemporaryDirectory() as scratch:
        with open(scratch + "/script.py", "w", encoding="ascii") as script:
            script.write(SCRIPT + last_line)
        done = subprocess.run([sys.executable, *start, script.name], env=dict(os.environ, TOP_BUILDDIR=scratch, **env), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.returncode, done.stdout


@contextlib.contextmanager
def fails_with(*lines):
    try:
        yield
    except AssertionError as error:
        said = [line.strip() for line in str(error).splitlines()]
        assert said == list(lines)
    else:
        raise AssertionError("it has not failed")


def test_a_comparison_shows_both_sides():
    wanted = ["b"]
    with fails_with("'a'.split() == wanted", "'a'.split() = ['a']", "wanted = ['b']"):
        assert "a".split() == wanted


def test_a_message_comes_first():
    with fails_with("why", "len('ab') = 2"):
        assert len("ab") < 1, "why"


def test_an_attribute_shows_its_object():
    with fails_with("Response(404, b'gone').status == 200", "Response(404, b'gone').status = 404",
                    "Response(404, b'gone') = Response(status=404, body=b'gone')"):
        assert Response(404, b"gone").status == 200


def test_operands_are_evaluated_once_and_only_if_they_are_reached():
    take = [0, 1, 1].pop
    with fails_with("take() == 1 and abs(-1) == 1", "take() = 0"):
        for _ in range(3):
            assert take() == 1 and abs(-1) == 1


def test_long_values_show_where_they_differ():
    try:
        assert "x" * 9000 + "a" + "x" * 9000 == "x" * 9000 + "b" + "x" * 9000
    except AssertionError as error:
        report = failure_report("name", error)
    assert "xa" in report and "xb" in report and report.count("FAIL name: ") == 1 and len(report) < 5000


def test_no_operand_stays_alive():
    items = [set()]
    reference = weakref.ref(items[0])
    assert items.pop() == set()
    assert reference() is None


def test_the_rigs_show_their_values_too():
    client = Client("http://127.0.0.1:1")
    client.ask = lambda *_: Response(500, b"")
    with fails_with("(500, b'')", "response.status = 500", "response = Response(status=500, body=b'')"):
        client.put("/k")


def test_a_member_that_serves_has_not_refused_its_start():
    with Member() as m:
        m.stop()
        with fails_with("default serves, but was expected to refuse its start"):
            m.launch().ended()
        m.stop()
        try:
            copse(*m.words(None, []))
        except AssertionError as error:
            assert "serves, but was expected to end" in str(error)
        else:
            raise AssertionError("the server has ended")


def test_a_thread_fails_its_case():
    status, output = outcome("sys.exit(run([good, in_a_thread, good]))")
    assert status == 1 and "FAIL in_a_thread: " in output and "1 + 1 == 3" in output and "2 passed, 1 failed" in output


def test_a_thread_outside_a_case_fails_the_script():
    assert [outcome("in_a_thread(%s)" % target)[0] for target in ("good", "bad", "sys.exit")] == [0, 1, 1]


def test_a_loop_fails_the_script_even_without_finish():
    status, output = outcome("loop = Loop(bad); loop.start(); loop.join()")
    assert status == 1 and "1 + 1 == 3" in output


def test_a_case_that_exits_has_failed():
    status, output = outcome("sys.exit(run([exits, exits], jobs=2, args=[threading.Barrier(2)]))", COPSE_SANITIZE="no")
    assert status == 1 and "0 passed, 2 failed" in output


def test_no_script_runs_without_assertions():
    for start in [LAUNCHER], []:
        status, output = outcome("bad()", start, PYTHONOPTIMIZE="1")
        assert status == 1 and "PYTHONOPTIMIZE" in output


if __name__ == "__main__":
    sys.exit(run())
