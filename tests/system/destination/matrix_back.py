#!/usr/bin/env python3
# suites: release long
"""All plain combinations of matrix.py that fail a bake, and go back."""
import sys

from lib.harness import run
from system.destination.helpers.matrix_cases import plain_cases
from system.destination.helpers.matrix_play import check


def test_going_back() -> None:
    check([case for case in plain_cases() if case.ending == "bake"])


if __name__ == "__main__":
    sys.exit(run())
