"""Types doc/one-file.md on the machines that the caller provides."""
import os
import pathlib
import re

from lib import page
from lib.harness import PATIENCE_S

MACHINES = {"web%d" % n: "10.0.0.1%d" % n for n in range(1, 6)}


def page_text():
    return pathlib.Path(os.environ["TOP_SRCDIR"], "doc/one-file.md").read_text(encoding="utf-8")


def for_existing_server():
    """Returns the login for the server of doc/server.md, and the page as its reader is told to change it."""
    before, log_in, after = re.fullmatch(r"(.*?)```sh\n(.*?)```.*?(## Push the file\n.*)", page_text(), re.S).groups()
    return log_in, before + re.sub(r"ca-file: .*\n|scp prod/ca.pem \S+ && ", "", after).replace("https:", "http:")


def type_page(directory, env, text=None):
    steps = page.steps_of(text or page_text())
    outputs, ended = page.outputs_of(steps, directory, env, page.SamePorts(), 3 * PATIENCE_S)
    wrong = [(step.command, output) for step, output in page.wrong_steps(steps, outputs)]
    assert ended and not wrong, wrong
