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
NEW = "if its host has had another name or address"


def recast(words, number, host):
    """The linked procedures have m3 as their example, but the list of all members stays."""
    return [word if "COPSE_JOIN" in word else word.replace("m3", "m%d" % number).replace("10.0.0.3", "10.0.0.%d" % host) for word in words]


def written(name, conditions, first=1, cast=None, host=None):
    """Yields the words of each command as it is typed on your computer. HOST replaces the hosts of a linked procedure. CAST has, by
    the name of a linked procedure, the numbers of the member and its host for each time that it is typed."""
    for step in MANUAL.steps(name)[first - 1:]:
        for block in step.blocks:
            if not set(block.conditions) <= {"after `copse init`", *conditions}:
                continue
            for number in [host] if host else HOSTS[block.hosts]:
                for line in re.sub(r"\|\n +", "| ", block.command).splitlines():
                    yield ["ssh", "10.0.0.%d" % number, line] if number else shlex.split(line)
                if not block.command:
                    linked = MANUAL.linked(name, step.number)
                    for turn in (cast or {}).get(linked, [(3, 3)]):
                        yield from (recast(words, *turn) for words in written(linked, conditions, host=number))


def compare(top, members, commands):
    """Only a check may come before the command of init, which prints that check after logging in. Where two procedures meet, the
    manual may check the status twice."""
    expected = [words for words, _ in itertools.groupby(commands)]
    if expected[0][1] == "status":
        expected.insert(2, expected.pop(0))
    for words in ["init", "prod", *members.split()], expected.pop(0)[1:]:
        done = forks.run([os.environ["COPSE"], *words], environment(), cwd=top)
        assert done.returncode == 0, done
    printed = [shlex.split(line) for line in re.findall(r"^  (?!https:|#)(.*)", done.stdout, re.M)]
    for ours, manuals in itertools.zip_longest(printed, expected):
        assert ours == manuals, (ours, manuals, done.stdout)


def with_list(commands, *hosts):
    """The manual's list of members stands for the one that the cluster has."""
    return ([word.replace("10.0.0.1,10.0.0.2,10.0.0.3", ",".join("10.0.0.%d" % n for n in hosts)) for word in words] for words in commands)


THREE = "m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3"
REBUILT = {"copy-files": [(1, 1)], "join": [(2, 2), (3, 3)]}


def test_add(top):
    compare(top, "m1=10.0.0.1 m2=10.0.0.2", written("add-member", [NEW]))


def test_add_to_a_single_member(top):
    compare(top, "m1=10.0.0.1", with_list(written("add-member", [NEW, "if it is the only member"]), 1, 3))


def test_remove(top):
    compare(top, THREE, written("remove-member", ["if the host still exists"]))


def test_move(top):
    compare(top, THREE, written("move-member", ["with three or more members"], cast={"copy-files": [(2, 5)]}))


def test_replace(top):
    compare(top, THREE, written("replace-member", []))


def test_rebuild(top):
    compare(top, THREE, written("majority-lost", [], first=3, cast=REBUILT))


def test_rebuild_at_new_addresses(top):
    init, *rest = written("majority-lost", [NEW, "if the address of `m1` is new"], first=3, cast=REBUILT)
    compare(top, THREE.replace("10.0.0", "10.0.9"), [init[:-3] + THREE.split(), *rest])


def test_a_procedure_that_stops_a_member_first_checks_the_others(_):
    stop_all = {"set-up", "begin-again", "majority-lost", "restore", "choose-another-backup", "go-back-to-etcd"}
    for_one_member = {"add-member", "set-data-aside", "remove-member"}  # the only member, or one that the cluster has let go
    checked = []
    for name, (_page, steps) in MANUAL.procedures.items():
        typed = "".join(block.command for step in steps for block in step.blocks)
        stops = re.search(r"systemctl (stop|(try-)?restart|disable --now) copse(?![-\w])", typed) or any(
            link.endswith("#set-a-members-data-aside") for step in steps for link in step.links)
        if stops and name not in stop_all | for_one_member:
            assert "copse status" in steps[0].blocks[0].command, name
            checked.append(name)
    assert "replace-member" in checked and "peer-tls" in checked, checked


if __name__ == "__main__":
    sys.exit(run(each=lambda: tempfile.TemporaryDirectory(prefix="copse-init-")))
