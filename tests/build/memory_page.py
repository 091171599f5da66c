#!/usr/bin/env python3
# suites: quick
"""src/base/memory/MEMORY.md has each threshold of the memory limit, with the value that it has in the source."""
import math
import os
import pathlib
import re
import sys

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
# The page has every constant of the first files, and some of the others.
WHOLE = ["base/memory/memory_budget.[ch]", "base/memory/client_memory.[ch]", "cluster/engine/memory/*.c", "server/clients/memory_wait.c"]
PARTLY = ["base/proto/limits.h", "cluster/engine/disk/snapshot.h", "cluster/engine/memory/memory_use.h",
          "cluster/state/state_machine.c", "server/clients/http_server.c"]
UNITS = {"": 1, "%": 1, "KiB": 1 << 10, "MiB": 1 << 20, "ms": 1, "s": 1000}


def source(patterns):
    return "".join(path.read_text(encoding="utf-8") for pattern in patterns for path in (TOP / "src").glob(pattern))


def constants(patterns):
    """Returns the value of each macro that is a number or a product, and of each share."""
    found = re.findall(r"^(?:#define|   ) ([A-Z_]+)[ =\\\n]+\(?(\d+(?: \* (?:\d+|MIB))?)\)?(?: */\*|,|$)", source(patterns), re.M)
    return {name: math.prod(UNITS["MiB"] if factor == "MIB" else int(factor) for factor in value.split(" * "))
            for name, value in found}


def page():
    return (TOP / "src/base/memory/MEMORY.md").read_text(encoding="utf-8")


def thresholds():
    """Returns those of the page, in the units of the source. A fraction stands for its divisor."""
    rows = re.findall(r"^\| `([A-Z_]+)` \| (?:1/)?(\d+) ?(\S*) \|", page(), re.M)
    return {name: int(number) * (1 if name.endswith("_S") else UNITS[unit]) for name, number, unit in rows}


def test_each_threshold_is_listed():
    existing = set(constants(WHOLE))
    assert len(existing) > 30
    assert existing <= set(thresholds()), "src/base/memory/MEMORY.md lacks %s" % sorted(existing - set(thresholds()))


def test_each_value_is_that_of_the_source():
    values = constants(WHOLE + PARTLY)
    for name, value in thresholds().items():
        assert values.get(name) == value, "%s is %s in the source, but %s in src/base/memory/MEMORY.md" % (name, values.get(name), value)


def test_each_pool_has_its_sizes():
    sizes = dict(re.findall(r"\[POOL_(\w+)\] = \{(\d+, \d+)", source(WHOLE)))
    rows = re.findall(r"^\| (\w+)[^|]*\| (\d+)/12 \| (\d+)/12 \|", page(), re.M)
    assert sizes and sizes == {name.upper(): "%s, %s" % (new, begun) for name, new, begun in rows}, (sizes, rows)


def test_each_named_function_exists():
    for name in re.findall(r"^\| in `(\w+)`", page(), re.M):
        assert " %s(" % name in source(WHOLE), "src/base/memory/MEMORY.md names %s, which is gone" % name


if __name__ == "__main__":
    sys.exit(run())
