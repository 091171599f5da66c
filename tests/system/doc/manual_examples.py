#!/usr/bin/env python3
# suites: slow
r"""manual_examples.py [PAGE...] - each manual page has EXAMPLES, and they print what the page shows.

The literal blocks of that section go to one shell, in an empty directory and with a new server, as the console blocks of a
document do (lib/page.py). A line that begins with "$ " is a command, and the others are its output. A comment stands for that of
a document:

    .\" $ COMMAND               is run too, and shown to no reader
    .\" needs PROGRAM           the rest of the examples is left out where there is no such program
    .\" starts its own servers  the page gets no server
    .\" file PATH               the block on the next line is written to this file
    .\" not run: REASON         the block on the next line is left out
"""
import os
import pathlib
import re
import sys

from lib.harness import make_case, run
from system.doc.helpers.run_page import run_page

PAGES = sorted(pathlib.Path(os.environ["TOP_SRCDIR"], "man").glob("*.[1-8]"))
ESCAPES = {r"\e": "\\", r"\&": "", r"\-": "-", r"\(dq": '"', r"\(aq": "'", r"\(ti": "~", r"\(ha": "^", r"\(ga": "`"}


def as_document(page):
    """The examples as Markdown. Each line keeps its number."""
    lines, is_example, is_literal = [], False, False
    for line in page.splitlines():
        if line.startswith(".Sh "):
            is_example = line == ".Sh EXAMPLES"
        if not is_example:
            line = ""
        elif line.startswith('.\\" '):
            line = "<!-- %s -->" % line[4:]
        elif line.startswith(".Bd -literal"):
            is_literal, line = True, "```" if re.match("<!-- (not run: .|file )", lines[-1]) else "```console"
        elif line == ".Ed":
            is_literal, line = False, "```"
        elif is_literal:
            line = re.sub(r"\\(?:\(..|.)", lambda escape: ESCAPES[escape[0]], line)
        else:
            assert not line.startswith(".Dl "), "no test would run this line: " + line
            line = ""
        lines.append(line)
    return "\n".join(lines) + "\n"


def check(path):
    document = as_document(path.read_text(encoding="utf-8"))
    assert "```console\n$ " in document, "the page has no example that is run"
    _, wrong = run_page(document)
    for step, output in wrong:
        print("%s:%d: $ %s\n%s--- instead of\n%s" % (path, step.line, step.command, output, step.output))
    assert not wrong, "%d commands print something else" % len(wrong)


if __name__ == "__main__":
    sys.exit(run([make_case(path.name, check, path) for path in PAGES], jobs=4))
