"""Types the console blocks of a lesson on the machines that the caller provides."""
import os
import pathlib
import shlex

from lib import page
from lib.harness import PATIENCE_S
from lib.procedure import Manual

MACHINES = {"web%d" % n: "10.0.0.1%d" % n for n in range(1, 6)}  # those of one-file.md
THIS_FILE = "tests/system/week/helpers/lesson_pages.py"


def steps_of(name):
    """Returns the commands of a page: those of its console blocks, and a block that names this file."""
    text = pathlib.Path(os.environ["TOP_SRCDIR"], "doc", name).read_text(encoding="utf-8")
    steps = page.steps_of(text)
    if THIS_FILE in text:
        steps.append(page.Step(text.count("\n", 0, text.index(THIS_FILE)) + 1, page.marked_block(text, THIS_FILE), ""))
    return sorted(steps, key=lambda step: step.line)


def steps_of_one_file(root_shell):
    """Adds the page's procedure to its other commands. ROOT_SHELL is a command that takes a machine, and the line to type there."""
    manual = Manual()
    send, start = (step.blocks[0].command for step in manual.steps("start-pull"))
    line = manual.pages["one-file.md"].partition("<!-- procedure start-pull -->")[0].count("\n")
    typed = [page.Step(line, send, "...\n"), *(page.Step(line, "%s %s %s" % (root_shell, host, shlex.quote(start)), "") for host in MACHINES)]
    return sorted(steps_of("one-file.md") + typed, key=lambda step: step.line)


def type_steps(log_in, steps, directory, env):
    """LOG_IN is the command that gives the shell the variables of the lessons before."""
    assert steps
    steps = [page.Step(0, log_in), *steps]
    outputs, ended = page.outputs_of(steps, directory, env, page.SamePorts(), 3 * PATIENCE_S)
    wrong = [(step.command, output) for step, output in page.wrong_steps(steps, outputs)]
    assert ended and not wrong, wrong
