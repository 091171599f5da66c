#!/usr/bin/env python3
# suites: address release
"""`copse rollout` shows the commit of each machine."""
import json
import sys

from lib.harness import needs, run
from system.ctl.helpers.typist import Typist
from system.pull.helpers.machine import Machine
from system.push.helpers.work_tree import commit


def test_each_machine_has_the_commit_of_its_keys():
    """`db` pulls once and is not affected by later commits, and `late` pulls once and is."""
    with Machine() as m:
        def push(files):
            name = commit(m.home / "repo", files)
            m.ctl("push", "--git", "repo", "/cfg")
            return name

        def pull(name, key="/cfg/web"):
            m.ctl("pull", "--report", "/status/" + name, key, name)

        def shown():
            machines = map(json.loads, m.ctl("-o", "json", "rollout", status=None).stdout.splitlines())
            return {one["name"]: one.get("commit", "")[:7] + "+" * one.get("differsFromCommit", False) for one in machines}

        first = push({"web": {"a": "1"}, "db": {"a": "1"}})
        m.store("1", "/plain")
        for name, key in ("db", "/cfg/db"), ("late", "/cfg/web"), ("plain", "/plain"):
            pull(name, key)
        second = push({"web": {"a": "2"}})
        pull("web")
        assert shown() == {"db": second, "late": first, "plain": "", "web": second}
        m.store("by hand", "/cfg/web/a")
        assert shown()["web"] == second
        pull("web")
        assert shown()["web"] == second + "+"
        assert m.ctl("rollout", "/status/web").stdout.endswith(" current\n"), "scripts expect the state at the end"
        with Typist(m.ctl_words("rollout", "/status/web")) as terminal:
            terminal.sees("current at %s+" % second)


if __name__ == "__main__":
    needs("git")
    sys.exit(run())
