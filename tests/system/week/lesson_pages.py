"""Types the console blocks of a lesson on the machines that the caller provides."""
import os
import pathlib
import re

from lib import page
from lib.harness import PATIENCE_S

MACHINES = {"web%d" % n: "10.0.0.1%d" % n for n in range(1, 6)}  # those of one-file.md
MARKED_BLOCK = re.compile(r"^<!-- run by tests/system/week/lesson_pages.py -->\n```sh\n(.*?)^```", re.M | re.S)


def steps_of(name):
    """Returns the commands of a page: those of its console blocks, and the blocks that name this file."""
    text = pathlib.Path(os.environ["TOP_SRCDIR"], "doc", name).read_text(encoding="utf-8")
    marked = [page.Step(text.count("\n", 0, block.start(1)) + 1, block[1], "") for block in MARKED_BLOCK.finditer(text)]
    return sorted(page.steps_of(text) + marked, key=lambda step: step.line)


def type_steps(log_in, steps, directory, env):
    """LOG_IN is the command that gives the shell the variables of the lessons before."""
    steps = [page.Step(0, log_in), *steps]
    outputs, ended = page.outputs_of(steps, directory, env, page.SamePorts(), 3 * PATIENCE_S)
    wrong = [(step.command, output) for step, output in page.wrong_steps(steps, outputs)]
    assert ended and not wrong, wrong
    assert len(steps) > 1
