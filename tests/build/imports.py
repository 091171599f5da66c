#!/usr/bin/env python3
# suites: quick
"""No file imports a runnable test, because that test could then not be changed or removed alone."""
import ast
import os
import pathlib
import re
import sys

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
# To parse only these statements is much faster than to parse whole files.
IMPORT = re.compile(r"^ *((?:from [\w.]+ )?import (?:\([^)]*\)|\*|[\w.]+(?:(?:, | as )[\w.]+)*))", re.M)


def imported_names(text):
    for node in ast.parse("\n".join(IMPORT.findall(text.replace("\\\n", "")))).body:
        package = getattr(node, "module", None)
        if package:
            yield package
        yield from (package + "." + alias.name if package else alias.name for alias in node.names)


def imported_tests(files):
    """FILES has the text of each path. Returns pairs of a file and a test that it imports."""
    tests = {path for path, text in files.items() if re.match(r".*\n# suites:", text)}
    return [(path, target) for path, text in files.items() for name in imported_names(text)
            for directory in ("tests", os.path.dirname(path)) if (target := "%s/%s.py" % (directory, name.replace(".", "/"))) in tests]


def test_no_file_imports_a_test():
    paths = [*TOP.glob("tests/**/*.py"), *TOP.glob("bench/*"), *TOP.glob("tools/*")]
    files = {str(path.relative_to(TOP)): path.read_text(encoding="latin-1") for path in paths if path.is_file()}
    python = {path: text for path, text in files.items() if path.endswith(".py") or re.match("#!.*python", text)}
    assert len(python) > 100
    found = ["%s imports the test %s" % pair for pair in imported_tests(python)]
    assert not found, "%s. Move what they share into a module" % ", and ".join(found)


def test_each_form_of_import_is_seen():
    user, target = "tests/system/a/user.py", "tests/system/a/b.py"
    for line in ("import b", "import os, b as c, re", "from b import x", "from system.a.b import *", "from system.a import (x,\n b, y)",
                 "def f():\n    import system.a.b"):
        assert imported_tests({user: line, target: "#!python3\n# suites: none\n"}) == [(user, target)]
        assert imported_tests({user: line, target: '"""A module."""\n'}) == []


if __name__ == "__main__":
    sys.exit(run())
