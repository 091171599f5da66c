#!/usr/bin/env python3
# suites: quick
"""Each script is in a suite, as make sees it, and the quick suite has something of every subject."""
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
# These have the word `none`. A step of a release in CONTRIBUTING.md runs each of them with this command.
RUN_ALONE = {"tests/build/standalone.py": "tools/test-release", "tests/system/week/soak.py": "TEST=tests/system/week/soak.py"}

# The tests of these subjects need libfaketime or servers that ./bootstrap check does not install.
NOT_QUICK = {"tests/system/time", "tests/system/week"}


def ask_make(expression, *variables):
    rule = "include Makefile\nlist:\n\t@echo %s\n" % expression
    return subprocess.run(["make", "-s", "-C", os.environ["TOP_BUILDDIR"], "-f", "-", "list", *variables], input=rule, capture_output=True,
                          text=True, env={**os.environ, "MAKEFLAGS": ""}, check=False)


def in_suites(suites, *variables):
    done = ask_make("$(call tests_with,%s)" % suites, *variables)
    assert done.returncode == 0, done
    return set(done.stdout.split())


def is_script(path):
    """Whether it may be executed does not count, because that is easily forgotten too."""
    if not path.is_file() or path.name.endswith("~"):
        return False
    with path.open("rb") as f:
        return f.read(2) == b"#!"


@contextlib.contextmanager
def tree_of(second_lines):
    """A source tree that has only these scripts."""
    with tempfile.TemporaryDirectory() as top:
        for name, line in second_lines.items():
            path = pathlib.Path(top, "tests", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("#!/bin/sh\n%s\n" % line, "ascii")
        yield pathlib.Path(top)


def scripts_in_no_suite(top):
    paths = {str(path.relative_to(top)) for path in top.glob("tests/*/**/*") if is_script(path)}
    scripts = {path for path in paths if not path.startswith(("tests/fuzz/corpus/", "tests/released/"))}
    return scripts - in_suites("$(suites)", *([] if top == TOP else ["script_tree=%s" % top]))


def test_each_script_is_in_a_suite():
    assert scripts_in_no_suite(TOP) == set(RUN_ALONE), "name the suites in the second line, as CONTRIBUTING.md describes"


def test_each_way_to_miss_the_suites_is_found():
    missing = {"a/no_line.py": "", "a/only_long.py": "# suites: long", "a/none.py": "# suites: none",
               "a/third_line.py": "\n# suites: quick", "a/b/c/too_deep.py": "# suites: quick"}
    fine = {"a/quick.py": "# suites: quick", "a/b/later.py": "# suites: release long", "a/sanitized.py": "# suites: release-address"}
    with tree_of({**missing, **fine}) as top:
        assert scripts_in_no_suite(top) == {"tests/" + name for name in missing}


def test_the_steps_of_a_release_run_what_ci_leaves_out():
    steps = (TOP / "CONTRIBUTING.md").read_text("utf-8").partition("\n## Releases\n")[2].partition("\n## ")[0]
    for command in "./bootstrap check --release", *RUN_ALONE.values():
        assert command in steps


def test_the_quick_suite_has_something_of_every_subject():
    def subjects(tests):
        return {os.path.dirname(test) for test in tests if test.startswith("tests/system/")}
    quick = in_suites("quick")
    assert quick >= set(ask_make("$(unit_tests)").stdout.split())
    assert subjects(in_suites("$(suites)")) - subjects(quick) == NOT_QUICK


def test_an_empty_or_misspelt_suite_is_refused():
    with tree_of({"a/empty.py": "# suites:", "a/misspelt.py": "# suites: qiuck"}) as top:
        done = ask_make("$(TESTS)", "SUITE=quick sloww", "script_tree=%s" % top)
    assert done.returncode != 0 and "no such suite or program: :tests/a/empty.py qiuck:tests/a/misspelt.py sloww." in done.stderr


if __name__ == "__main__":
    sys.exit(run())
