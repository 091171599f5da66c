#!/usr/bin/env python3
# suites: release long
"""All plain combinations of matrix.py with a single pull, apart from those that fail a bake."""
import sys

from lib.harness import run
from system.destination.helpers.matrix_cases import plain_cases
from system.destination.helpers.matrix_play import check


def test_single_pulls() -> None:
    check([case for case in plain_cases() if not case.watches and case.ending != "bake"])


if __name__ == "__main__":
    sys.exit(run())
