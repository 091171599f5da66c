#!/usr/bin/env python3
# suites: quick
"""Every table of the manual has a blank line before it. Without one, some renderers show it as part of the paragraph."""
import os
import pathlib
import sys

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])


def tables_after_text(text):
    """Returns the line numbers at which they begin."""
    found, before, in_fence = [], "", False
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        in_fence ^= line.startswith("```")
        if not in_fence and line.startswith("|") and before and not before.startswith(("|", "<!--")):
            found.append(number)
        before = line
    return found


def test_every_table_follows_a_blank_line():
    pages = [*TOP.glob("*.md"), *TOP.glob("doc/*.md"), *TOP.glob("src/**/*.md"), *TOP.glob("examples/**/*.md")]
    assert len(pages) > 10
    found = ["%s:%d" % (page.relative_to(TOP), number) for page in pages for number in tables_after_text(page.read_text(encoding="utf-8"))]
    assert not found, "put a blank line before the tables at " + ", ".join(found)


def test_only_a_table_after_text_is_found():
    table = "| a |\n|---|\n| b |\n"
    for before, expected in ("Text.\n", [2]), ("Text.\n\n", []), ("", []), ("```text\n", []), ("```\na\n```\n", [4]):
        assert tables_after_text(before + table) == expected, before


if __name__ == "__main__":
    sys.exit(run())
