#!/usr/bin/env python3
# suites: quick
"""Whoever looks for a section of the manual that a message or a manual page names finds it. monitor_page.py checks the alerts."""
import os
import pathlib
import re
import sys

from lib.harness import run
from lib.procedure import Manual

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
PAGES = Manual().pages


def has_section(page, title):
    return "# %s\n" % title in PAGES.get(page, "")


def named_in_c(source):
    """Returns the title and the page of each."""
    joined = re.sub(r'(?<!\\)"[\s\\]*\n\s*"', "", source).replace("\\n", " ")
    return re.findall(r"""(?:\\"| '|[Ss]ee )([A-Z][\w ',?-]+?)(?:\\"|')? in (?:doc/)?([\w-]+\.md)""", joined)


def test_the_sections_that_messages_name_exist():
    named = {pair for path in TOP.glob("src/**/*.[ch]") for pair in named_in_c(path.read_text(encoding="utf-8"))}
    assert {"Begin again", "Copy a member's files", "Without systemd", "Restore"} <= dict(named).keys()
    assert [(title, page) for title, page in named if not has_section(page, title)] == []


def test_the_sections_that_manual_pages_name_exist():
    text = "".join(path.read_text(encoding="utf-8") for path in TOP.glob("man/*.[1-8]"))
    named = re.findall(r"^\.Dq (.+)\nin\n\.Pa (?:doc/)?(\S+\.md)", text, re.M)
    assert named and [(title, page) for title, page in named if not has_section(page, title)] == []


def test_no_message_names_a_page_that_is_gone():
    sources = [path for pattern in ("src/**/*.[ch]", "src/**/*.py", "src/**/*.js", "man/*.[1-8]") for path in TOP.glob(pattern)]
    named = {page for path in sources for page in re.findall(r"(?<![\w/-])(?:doc/)?([a-z][a-z-]+\.md)\b", path.read_text(encoding="utf-8"))}
    assert "repair.md" in named and named - set(PAGES) == set()


if __name__ == "__main__":
    sys.exit(run())
