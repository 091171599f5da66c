#!/usr/bin/env python3
# suites: slow
"""Runs the cases of write_cases.py under strace. disk.py and claims.py have the rules. The first sync of each kind of file also fails
once, as all calls do in errors.py."""
import os
import re
import sys

from lib.harness import cases, run
from system.durable.helpers import fail_at_step, write_cases
from system.durable.helpers.failing_bench import FailingBench, faults_of
from system.durable.helpers.system_calls import needs_tracing


class OneFailedSync(FailingBench):
    """The kind of a file or directory is its name without numbers. The files in a destination are all of one kind."""
    kinds = set()  # of all cases

    def choose_faults(self, calls, _):
        for fault in faults_of(calls, set()):
            kind = "delivered" if "dest/" in fault.path else re.sub(r"[0-9a-f?]{16}|\d+", "", os.path.basename(fault.path))
            if fault.call in ("fsync", "fdatasync") and kind not in self.kinds:
                self.kinds.add(kind)
                yield fault


if __name__ == "__main__":
    needs_tracing()
    with fail_at_step.compiled() as built:
        sys.exit(run(cases(write_cases), jobs=4, each=lambda: OneFailedSync(built)))
