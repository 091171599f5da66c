#!/usr/bin/env python3
# suites: slow
"""Runs the cases of write_cases.py under strace. disk.py and claims.py have the rules."""
import sys

from lib.harness import cases, run
from system.durable.helpers import write_cases
from system.durable.helpers.bench import Bench
from system.durable.helpers.system_calls import needs_tracing

if __name__ == "__main__":
    needs_tracing()
    sys.exit(run(cases(write_cases), jobs=4, each=Bench))
