#!/usr/bin/env python3
# suites: quick
"""doc/README.md lists every page of the manual, because a page that is missing there is hard to find."""
import os
import pathlib
import re
import sys

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])


def test_every_page_is_listed():
    pages = {page.name for page in TOP.glob("doc/*.md")} - {"README.md"}
    assert len(pages) > 10
    listed = set(re.findall(r"\]\(([\w.-]+\.md)\)", (TOP / "doc/README.md").read_text(encoding="utf-8")))
    assert pages <= listed, "add a row to doc/README.md for " + ", ".join(sorted(pages - listed))


if __name__ == "__main__":
    sys.exit(run())
