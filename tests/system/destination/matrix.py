#!/usr/bin/env python3
# suites: slow release-address
"""A seeded sample of the combinations in helpers/matrix_cases.py. None may violate an invariant of the destination.

The other matrix_ scripts run all of them. They are much faster with TMPDIR on a tmpfs.
"""
import sys

from lib.harness import run
from system.destination.helpers.matrix_cases import KILLED, plain_cases, sample, single_file_cases, twisted_cases
from system.destination.helpers.matrix_play import check, check_with_kills


def test_plain_combinations() -> None:
    check(sample(list(plain_cases()), 150, "plain"))


def test_twists() -> None:
    check(twisted_cases(10) + sample(single_file_cases(), 10, "single"))


def test_kills() -> None:
    check_with_kills(list(KILLED), stride=23)


if __name__ == "__main__":
    sys.exit(run())
