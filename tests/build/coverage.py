#!/usr/bin/env python3
# suites: slow
"""tools/coverage counts the lines of a small program, and says which tests the suite `address` lacks or can spare."""
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.harness import needs, run

PROGRAM = """int main(int argc, char **argv)
{
    int n = argc;
    for (const char *c = argv[1]; *c != 0; c++) {
        if (*c == 'a')
            n++;
        if (*c == 'b')
            n++;
        if (*c == 'c')
            n++;
        if (*c == 'z')
            n++;
    }
    return n == 0;
}
"""
# The letters that each test passes to the program, and its processor seconds.
TESTS = {"a": 1, "b": 1, "c": 2, "ab": 1, "abc": 50}


def build_and_run(top):
    for directory in "src/base", "build/src/base", "build/tests/system":
        (top / directory).mkdir(parents=True)
    (top / "src/base/main.c").write_text(PROGRAM, "ascii")
    build = top / "build"
    subprocess.run("gcc --coverage -c ../src/base/main.c -o src/base/main.o && gcc --coverage src/base/main.o -o program", shell=True,
                   cwd=build, check=True)
    for name, seconds in TESTS.items():
        subprocess.run([build / "program", name], env={"GCOV_PREFIX": str(build / "counts/tests/system" / name)}, check=True)
        (build / "tests/system" / (name + ".trs")).write_text(":processor-seconds: %d\n" % seconds, "ascii")


def report(top, *address):
    words = [os.environ["TOP_SRCDIR"] + "/tools/coverage", top / "build", top, *("tests/system/" + name for name in address)]
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def test_the_lines_of_all_tests_are_joined(top):
    assert report(top) == [" 91.7 %     12  src/base/main.c", "---", " 91.7 %     12  src/base", " 91.7 %     12  all"]


def test_the_cheapest_tests_are_proposed_for_the_missing_lines(top):
    assert report(top, "ab")[5:] == ["lines that only tests outside the suite address reach: 1", "    1  src/base/main.c",
                                     "add tests/system/c for 1 of them (2 s)"]


def test_only_tests_that_can_all_go_are_proposed(top):
    advice = report(top, "a", "ab", "abc", "c")[5:]
    assert advice == ["lines that only tests outside the suite address reach: 0",
                      "take out tests/system/abc, whose lines the others reach too (50 s)",
                      "take out tests/system/a, whose lines the others reach too (1 s)"]


if __name__ == "__main__":
    needs("gcc", "gcov")
    with tempfile.TemporaryDirectory() as scratch:
        build_and_run(pathlib.Path(scratch).resolve())
        sys.exit(run(args=[pathlib.Path(scratch).resolve()]))
