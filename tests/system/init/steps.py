#!/usr/bin/env python3
# suites: quick
"""The commands that copse init prints for a change of members are those of the manual, which tools/try-systemd types on real hosts."""
import itertools
import os
import re
import shlex
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import environment
from lib.procedure import Manual

MANUAL = Manual()
HOSTS = {"`m1`": [1], "`m2`": [2], "`m3`": [3], "the new host": [5], "each other member": [2, 3], "each machine": [], "your computer": [None]}
NEW = "if its name or address is new"


def written(name, conditions, first=1, joining=(3,), host=None):
    """Yields the words of each command as it is typed on your computer. HOST replaces the hosts of a linked procedure."""
    for step in MANUAL.steps(name)[first - 1:]:
        for block in step.blocks:
            if not set(block.conditions) <= {"after `copse init`", *conditions}:
                continue
            for number in [host] if host else HOSTS[block.hosts]:
                for line in block.command.splitlines():
                    yield ["ssh", "10.0.0.%d" % number, line] if number else shlex.split(line)
                if not block.command:
                    linked = MANUAL.linked(name, step.number)
                    for n in joining if linked == "join" else [3]:
                        for words in written(linked, conditions, host=number):
                            yield [re.sub(r"(m|10\.0\.0\.)3", r"\g<1>%d" % n, word) for word in words]


def compare(top, members, commands):
    """The first of COMMANDS is that of init. Where two procedures meet, the manual may check the status twice."""
    (_, *init), *expected = (words for words, _ in itertools.groupby(commands))
    for words in ["init", "prod", *members.split()], init:
        done = forks.run([os.environ["COPSE"], *words], environment(), cwd=top)
        assert done.returncode == 0, done
    printed = [shlex.split(line) for line in re.findall(r"^  (?!https:)(.*)", done.stdout, re.M)]
    for ours, manuals in itertools.zip_longest(printed, expected):
        assert ours == manuals, (ours, manuals, done.stdout)


THREE = "m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3"


def test_add(top):
    compare(top, "m1=10.0.0.1 m2=10.0.0.2", written("add-member", [NEW]))


def test_add_to_a_single_member(top):
    compare(top, "m1=10.0.0.1", written("add-member", [NEW, "if it is the only member"]))


def test_remove(top):
    compare(top, THREE, written("remove-member", ["if the host still exists"]))


def test_move(top):
    compare(top, THREE, written("move-member", []))


def test_replace(top):
    compare(top, THREE, written("replace-member", []))


def test_rebuild(top):
    compare(top, THREE, written("majority-lost", [], first=3, joining=(2, 3)))


def test_rebuild_at_new_addresses(top):
    init, *rest = written("majority-lost", [NEW], first=3, joining=(2, 3))
    compare(top, THREE.replace("10.0.0", "10.0.9"), [init[:-3] + THREE.split(), *rest])


if __name__ == "__main__":
    sys.exit(run(each=lambda: tempfile.TemporaryDirectory(prefix="copse-init-")))
