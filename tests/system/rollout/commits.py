#!/usr/bin/env python3
# suites: address release
"""`copse rollout` shows the commit of each machine."""
import json
import sys

from lib.harness import needs, run, wait_for
from lib.mock import Mock
from system.ctl.helpers.typist import Typist
from system.pull.helpers.machine import Machine
from system.push.helpers.work_tree import commit
from system.rollout.helpers.commit_cases import said_by_rollout, stages
from system.ui.helpers.machine_reports import report, store


def test_each_machine_has_the_commit_of_its_keys():
    """`db` pulls once and is not affected by later commits, and `late` pulls once and is."""
    with Machine() as m:
        def push(files):
            name = commit(m.home / "repo", files)
            m.ctl("push", "--git", "repo", "/cfg")
            return name

        def pull(name, key="/cfg/web"):
            m.ctl("pull", "--report", "/status/" + name, key, name)

        first = push({"web": {"a": "1"}, "db": {"a": "1"}})
        m.store("1", "/plain")
        for name, key in ("db", "/cfg/db"), ("late", "/cfg/web"), ("plain", "/plain"):
            pull(name, key)
        second = push({"web": {"a": "2"}})
        pull("web")
        assert said_by_rollout(m) == {"db": second, "late": first, "plain": "", "web": second}
        m.store("by hand", "/cfg/web/a")
        assert said_by_rollout(m)["web"] == second
        pull("web")
        assert said_by_rollout(m)["web"] == second + "+"
        assert m.ctl("rollout", "/status/web").stdout.endswith(" current\n"), "scripts expect the state at the end"
        with Typist(m.ctl_words("rollout", "/status/web")) as terminal:
            terminal.sees("current at %s+" % second)


def test_the_table_of_commits_holds_for_rollout():
    with Machine() as m:
        for expected in stages(m):
            assert said_by_rollout(m) == expected


def test_missing_layers_of_a_large_fleet_take_few_requests():
    def answer(request):
        asked.append(request.path)
        response = m.ask("GET", request.path)
        request.reply(response.status, response.body, *((name, response.headers.get(name, "")) for name in ("ETag", "X-Etcd-Index")))

    asked = []
    with Machine() as m, Mock(answer) as relay:
        name = commit(m.home / "repo", {"base": {"f": "1"}})
        m.ctl("push", "--git", "repo", "/cfg")
        store(m, {"h%d" % n: report(m, "/cfg/base", "/cfg/hosts/h%d" % n) for n in range(40)})
        assert set(said_by_rollout(m, "--endpoints", relay.url).values()) == {name} and len(asked) < 10


def test_a_machine_is_at_the_commit_that_it_has_tried():
    with Machine() as m:
        commit(m.home / "repo", {"f": "1"})
        m.ctl("push", "--git", "repo", "/web")
        with m.watch("--report", "/status/m", "--health", "true", "--bake", "0", "--reload", "echo >>reloads"):
            wait_for(lambda: m.report().get("state") == "current", "no report")
            reloads, name = m.reloads(), commit(m.home / "repo", {"f": "2"})
            change = json.loads(m.ctl("-o", "json", "push", "--git", "--canary", "1", "repo", "/web").stdout)["change"]
            m.ctl("rollout", "--wait", "3m", "--change", str(change))
            assert (said_by_rollout(m), m.reloads()) == ({"m": name}, reloads + 1)


if __name__ == "__main__":
    needs("git")
    sys.exit(run())
