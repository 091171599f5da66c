"""Types doc/one-file.md on the machines that the caller provides."""
import os
import pathlib

from lib import page
from lib.harness import PATIENCE_S

MACHINES = {"web%d" % n: "10.0.0.1%d" % n for n in range(1, 6)}


def type_page(directory, env):
    steps = page.steps_of(pathlib.Path(os.environ["TOP_SRCDIR"], "doc/one-file.md").read_text(encoding="utf-8"))
    outputs, ended = page.outputs_of(steps, directory, env, page.SamePorts(), 3 * PATIENCE_S)
    wrong = [(step.command, output) for step, output in page.wrong_steps(steps, outputs)]
    assert ended and not wrong, wrong
