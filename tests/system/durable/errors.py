#!/usr/bin/env python3
# suites: release long
"""The cases of write_cases.py, while each of their writes, syncs and renames fails in turn. failing_bench.py has the rules."""
import sys

from lib.harness import cases, run
from system.durable.helpers import fail_at_step, write_cases
from system.durable.helpers.disk import OPTIONAL
from system.durable.helpers.failing_bench import FailingBench, file_of_fault
from system.durable.helpers.system_calls import Call, needs_tracing


def test_another_thread_does_not_hide_the_file_of_a_fault(_):
    calls = [Call("rename", "renameat2", 1, 0, 0, "state/machine.new", "state/machine"), Call("send", "sendto", 2, 1, 1),
             Call("fault", "fsync", 1, 2, 2, "state")]
    assert file_of_fault(calls) == ("state/machine", OPTIONAL)


if __name__ == "__main__":
    needs_tracing()
    with fail_at_step.compiled() as built:
        sys.exit(run(cases(write_cases) + cases(), jobs=4, each=lambda: FailingBench(built)))
