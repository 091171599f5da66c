#!/usr/bin/env python3
# suites: slow
"""tools/check-compatibility notices a program that breaks a test of the last release, and holds its list to the truth."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.harness import run
from lib.released_program import needs_history

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
CASE, OTHER_CASE = "keys/du.py:odd_names_take_one_line", "keys/du.py:failures"
# What a changed program does in place of `copse du`.
CHANGED_STATUS = '"$real" "$@"; exit 3'
CHANGED_LINE = '"$real" "$@" | sed "s|/a b|/a  b|"; exit'
NEW_REFUSAL = 'echo "Error:  name a directory" >&2; exit 1'


def check(*subjects, change=None, entries=()):
    """Returns the exit status and all output."""
    with tempfile.TemporaryDirectory() as top:
        listed, program = pathlib.Path(top, "list.json"), pathlib.Path(top, "copse")
        listed.write_text(json.dumps(entries), "utf-8")
        program.write_text('#!/bin/sh\nreal=$REAL_COPSE\ncase " $* " in *" du "*) %s ;; esac\nexec "$real" "$@"\n' % (change or ":"), "utf-8")
        program.chmod(0o755)
        done = subprocess.run([TOP / "tools/check-compatibility", "--list", listed, "--directory", top + "/work", *subjects], text=True,
                              env={**os.environ, "COPSE": str(program), "REAL_COPSE": os.environ["COPSE"]}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False)
    return done.returncode, done.stdout


def entry(case=CASE, fails_with="name a directory", **why):
    return {"case": case, "fails_with": fails_with, **(why or {"reason": "the words of a message"})}


def test_a_changed_status_a_changed_line_and_a_new_refusal_are_caught():
    status, output = check(CASE)
    assert status == 0 and output.endswith("\n1 passed, 0 failed, 0 skipped\n"), output
    for change in CHANGED_STATUS, CHANGED_LINE, NEW_REFUSAL:
        status, output = check(CASE, change=change)
        assert status == 1 and CASE + " fails:" in output, output


def test_only_the_listed_failure_passes():
    status, output = check(CASE, change=NEW_REFUSAL, entries=[entry()])
    assert status == 0 and "1 cases of" in output, output
    status, output = check(CASE, change=CHANGED_LINE, entries=[entry()])
    assert status == 1 and "fails otherwise than listed" in output, output
    status, output = check(CASE, change=NEW_REFUSAL, entries=[entry(OTHER_CASE)])
    assert status == 1 and CASE + " fails:" in output and OTHER_CASE not in output, output


def test_an_entry_that_does_not_fail_is_an_error():
    status, output = check("keys/empty_conditions.py", CASE, entries=[entry(), entry("keys/empty_conditions.py:misspelt"), entry(OTHER_CASE)])
    assert status == 1 and output.count("is listed, but does not fail") == 2 and OTHER_CASE not in output, output


def test_a_script_that_fails_outside_of_its_cases_is_caught():
    status, output = check("keys/du.py:misspelt")
    assert status == 1 and "keys/du.py fails:" in output, output


def test_an_entry_needs_a_script_and_a_justification():
    for entries, error in (([entry(changelog="No such step.")], "has no new upgrade step"), ([entry(reason="")], "either changelog or reason"),
                           ([entry(fails_with="")], "needs fails_with"), ([entry(), entry()], "listed twice"),
                           ([entry("keys/gone.py:a")], "has no script for")):
        status, output = check(CASE, entries=entries)
        assert status == 1 and error in output, output


def test_the_list_of_the_project_is_valid_and_an_unknown_subject_is_refused():
    status, output = check("kyes", entries=json.loads((TOP / "tests/compatibility.json").read_text("utf-8")))
    assert status == 1 and "has no tests of kyes. Its subjects are: accounts" in output, output


if __name__ == "__main__":
    needs_history()
    sys.exit(run())
