#!/usr/bin/env python3
# suites: release long
"""The combinations of matrix.py with SIGHUP, late edits, options, another user, a single file, or a kill at each step."""
import sys

from lib.harness import run
from system.destination.helpers.matrix_cases import KILLED, single_file_cases, twisted_cases
from system.destination.helpers.matrix_play import check, check_with_kills


def test_twists() -> None:
    check(twisted_cases())


def test_a_single_file() -> None:
    check(single_file_cases())


def test_a_kill_at_each_step() -> None:
    check_with_kills(list(KILLED))


if __name__ == "__main__":
    sys.exit(run())
