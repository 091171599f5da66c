#!/usr/bin/env python3
# suites: slow release-address
"""`lock` under the job control of an interactive bash. After each case, the shell must still have its terminal."""
import contextlib
import os
import pathlib
import shlex
import signal
import sys

from lib.harness import needs, run, wait_for
from lib.member import Member, environment
from system.ctl.helpers.typist import CTRL_C, CTRL_Z, Typist

PROMPT = "ready> "
SCRIPTS = {"waits": "echo waiting; read -r _ <gate",
           "asks": 'echo "name?" >&2; read -r name; echo "hello $name"',
           "asks-quietly": "stty -echo; asks; stty echo"}
QUESTIONS = "asks", "asks-quietly"  # without the terminal, the first gets SIGTTIN, and the second SIGTTOU


class Shell(Typist):
    """Has the SCRIPTS, and `lock KEY -- COMMAND`."""

    def __init__(self, m):
        self.dir = pathlib.Path(m.dir)
        for name, text in {**SCRIPTS, "lock": 'exec %s "$@"' % shlex.join(m.ctl_words("lock", "--ttl", "900"))}.items():
            (self.dir / name).write_text("#!/bin/sh\n%s\n" % text)
            (self.dir / name).chmod(0o755)
        os.mkfifo(self.dir / "gate")
        self.gate = os.open(self.dir / "gate", os.O_RDWR)
        super().__init__(["bash", "--norc", "-i", "-b"], cwd=m.dir,
                         env=environment(PATH=m.dir + ":" + os.environ["PATH"], PS1=PROMPT, TERM="dumb", HISTFILE="", LC_ALL="C"))

    def __exit__(self, *error):
        super().__exit__(*error)
        os.close(self.gate)

    def enters(self, line):
        return self.sees(PROMPT).types(line + "\n")

    def answers(self):
        return self.sees("name?").types("ann\n").sees("hello ann")

    def stops_a_job(self, line="lock /a -- waits"):
        return self.enters(line).sees("waiting").types(CTRL_Z).sees("Stopped")

    def ends_the_wait(self):
        os.write(self.gate, b"\n")
        return self


@contextlib.contextmanager
def new_shell():
    with Member() as m, Shell(m) as shell:
        yield shell
        wait_for(lambda: set(shell.processes()) <= {shell.process.pid}, "a job does not end")
        shell.types("echo alive $((1 + 1))\n").sees("alive 2")
        assert "nodes" not in m.node("/")


def test_a_job_ends_in_the_background(shell):
    shell.stops_a_job().enters("bg").sees(PROMPT).ends_the_wait()


def test_nested_jobs_end_in_the_background(shell):
    shell.stops_a_job("lock /a -- lock /b -- waits").enters("bg").sees(PROMPT).ends_the_wait()


def test_a_stopped_job_is_killed(shell):
    shell.stops_a_job().enters("kill %1")


def test_a_job_ends_while_another_program_has_the_terminal(shell):
    shell.stops_a_job().enters("bg").enters("asks").sees("name?")
    other = shell.foreground()
    shell.ends_the_wait()
    wait_for(lambda: set(shell.processes()) == {shell.process.pid, *other}, "the job does not end")
    assert shell.foreground() == other
    shell.types("ann\n").sees("hello ann")


def test_a_question_in_the_background_waits_for_fg(shell):
    shell.stops_a_job("lock /a -- sh -c 'waits; asks'").enters("bg").sees(PROMPT).ends_the_wait().sees("Stopped")
    shell.types("jobs -l\n").sees("Stopped (tty input)").enters("fg").sees("waits; asks").types("ann\n").sees("hello ann")


def test_the_whole_line_stops_if_its_job_needs_the_terminal(shell):
    """In each line, one process does not stop at SIGTTOU. The shell would take the line for running, and `fg` would not continue it."""
    for line in ("timeout 900 lock /a -- sh -c 'waits; asks-quietly'",
                 "lock /a -- sh -c 'waits; asks-quietly' | lock /b -- cat",
                 "(trap '' TTOU; lock /a -- env --default-signal sh -c 'waits; asks-quietly')"):
        shell.enters(line + " &").sees("waiting").ends_the_wait().sees("Stopped").types("fg\n").answers()


def test_the_caller_ends_first(shell):
    shell.enters("sh -c 'echo $$ >caller; lock /a -- waits; :'").sees("waiting")
    os.kill(int((shell.dir / "caller").read_text()), signal.SIGKILL)
    shell.sees(PROMPT).ends_the_wait()


def test_the_caller_gets_the_terminal_back(shell):
    for job in "true", "./missing":
        shell.enters("sh -c 'lock /a -- %s; asks'" % job).answers()


def test_the_caller_goes_on_unless_the_job_dies_of_ctrl_c(shell):
    (shell.dir / "interrupts-itself").write_text("kill -INT $$")
    (shell.dir / "dies-otherwise").write_text("trap 'kill -KILL $$' INT; sh -c 'echo waiting; exec sleep 1000'")
    shell.enters("sh -c 'lock /a -- sh interrupts-itself; echo status $?'").sees("status 130")
    shell.enters("sh -c 'lock /a -- sh dies-otherwise; echo status $?'").sees("waiting").types(CTRL_C).sees("status 137")


def test_the_terminal_comes_back_from_a_group_that_has_ended(shell):
    """The job is a shell with job control, and is killed while its own job has the terminal."""
    (shell.dir / "dies").write_text("set -m; sh -c 'kill -KILL $PPID'; :")
    shell.enters("sh -c 'lock /a -- bash dies; asks'").answers()


def test_a_job_within_two_locks_asks(shell):
    for job in QUESTIONS:
        shell.enters("lock /a -- lock /b -- %s | cat" % job).answers()
        shell.enters("lock /a -- sh -c 'lock /b -- %s; :' | cat" % job).answers()


def test_a_job_in_a_command_substitution_asks(shell):
    for locks in "lock /a --", "lock /a -- lock /b --":
        for job in QUESTIONS:
            shell.enters('echo "$(%s %s)"' % (locks, job)).answers()


def test_a_job_that_outlives_its_substitution_gets_no_terminal(shell):
    shell.enters("x=$({ waits; exec lock /a -- sh -c 'asks </dev/tty' </dev/null; } >&2 &)").sees(PROMPT).ends_the_wait().sees("hello \n")


if __name__ == "__main__":
    needs("setsid", "bash", "stty")
    for number in signal.SIGTTIN, signal.SIGTTOU:  # bash passes on what it has inherited
        signal.signal(number, signal.SIG_DFL)
    sys.exit(run(jobs=3, each=new_shell))
