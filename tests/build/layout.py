#!/usr/bin/env python3
# suites: quick
"""In tests/system, the place of a file tells whether it is a test or a helper, and no directory is too long to read."""
import collections
import os
import pathlib
import re
import sys

from lib.harness import run

SYSTEM = pathlib.Path(os.environ["TOP_SRCDIR"], "tests/system")
CODE = ".py", ".test", ".sh", ".c", ".h"
# What a build in the source tree, Python or an editor leaves beside the tests.
LEFTOVER = re.compile(r"(\.log|\.trs|\.pyc|\.swp|~)$")
ENTRIES_MAX = 30
MAY_STAY = "ui/browser.py"  # a helper that scripts outside the repository import from this place


def misplaced(files):
    """FILES has the text of each file of code, by its path below tests/system."""
    return [path for path, text in files.items()
            if not re.fullmatch(r"[^/]+/[^/]+" if re.match(r".*\n# suites:", text) else r"[^/]+/helpers/[^/]+", path)]


def too_long(paths):
    entries = collections.defaultdict(set)
    for path in paths:
        parts = path.split("/")
        for depth in range(1, len(parts)):
            entries["/".join(parts[:depth])].add(parts[depth])
    return [directory for directory, names in entries.items() if len(names) > ENTRIES_MAX]


def all_paths():
    paths = [str(path.relative_to(SYSTEM)) for path in SYSTEM.rglob("*") if path.is_file() and not LEFTOVER.search(path.name)]
    assert len(paths) > 100
    return paths


def test_tests_and_helpers_are_in_their_places():
    found = misplaced({path: (SYSTEM / path).read_text(encoding="latin-1") for path in all_paths() if path.endswith(CODE)})
    assert found == [MAY_STAY], "a script that names its suites belongs in tests/system/SUBJECT, and other code in SUBJECT/helpers"


def test_no_directory_is_too_long():
    found = too_long(all_paths())
    assert not found, "split these directories by subject, because they have more than %d entries" % ENTRIES_MAX


def test_each_place_is_judged():
    paths = "a.py", "disk/a.py", "disk/helpers/a.py", "disk/other/a.py"
    assert misplaced(dict.fromkeys(paths, "#!python3\n# suites: none\n")) == ["a.py", "disk/helpers/a.py", "disk/other/a.py"]
    assert misplaced(dict.fromkeys(paths, '"""A module."""\n')) == ["a.py", "disk/a.py", "disk/other/a.py"]


def test_a_subdirectory_is_one_entry_and_has_its_own_limit():
    def files(directory, count):
        return ["%s/%d.py" % (directory, number) for number in range(count)]
    assert too_long(files("disk", ENTRIES_MAX - 1) + files("disk/helpers", ENTRIES_MAX)) == []
    assert too_long(files("disk", ENTRIES_MAX) + files("disk/helpers", ENTRIES_MAX + 1)) == ["disk", "disk/helpers"]


if __name__ == "__main__":
    sys.exit(run())
