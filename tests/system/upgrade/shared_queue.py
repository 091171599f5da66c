#!/usr/bin/env python3
# suites: slow
"""/v2/pop works in a cluster with members of the last release, and shares a queue with that release's `pop`."""
import os
import re
import subprocess
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import PATIENT, environment
from lib.released_program import NEWEST, released_program
from system.upgrade.helpers.mixed_versions import start_known


def test_old_members_and_workers_agree_with_the_route(old):
    def old_pop(queue):
        return subprocess.run([old, *PATIENT, "--endpoints", first.url, "pop", queue], env=environment(), capture_output=True, text=True,
                              check=False).stdout

    def hold():
        job = new.ask("POST", "/v2/pop/q", "ttl=3600").json
        return job["node"]["value"], job["receipt"]

    with Cluster(3, "--election-timeout", "3000") as g:  # an election would leave writes in doubt
        first, _, new = g.all
        for m in g.all:
            m.program = old
        start_known(g)
        assert new.stop() == 0
        new.program = os.environ["COPSE"]
        g.start(new)
        new.insist("/ready", "1")
        for job in "abcde":
            assert first.ask("POST", "/v2/keys/q", "value=" + job).status == 201

        held = dict(hold() for _ in range(3))
        assert old_pop("/q") == "d\n"
        for method, job, form in ("PUT", "a", "ttl=600"), ("PUT", "a", "ttl=0"), ("PUT", "b", "failed=true"), ("DELETE", "c", None):
            assert new.ask(method, held[job], form).status == 204
        assert new.ask("POST", "/v2/pop/q?raw").text == "e"
        assert [old_pop(queue) for queue in ("/q", "/q", "/q/failed")] == ["a\n", "", "b\n"]

        # The new command also works at an old member.
        for job in "fg":
            assert first.ask("POST", "/v2/keys/q", "value=" + job).status == 201
        assert first.ctl("queue", "/q").stdout == new.ctl("queue", "/q").stdout
        assert first.ctl("pop", "/q", status=4, env=environment(COPSE_FENCE="/lost@1")).stdout == ""
        assert first.ctl("lock", "/lock", "--", *first.ctl_words("pop", "/q")).stdout == "f\n"
        assert "is now /q/failed/" in first.ctl("pop", "/q", "--", "false", status=1).stderr

        # Old workers respect a delay, and old members take the receipt of a new one.
        assert new.ask("POST", "/v2/keys/q", "value=later&delay=600").status == 201 and old_pop("/q") == ""
        assert first.ask("POST", "/v2/keys/q", "value=h").status == 201 and first.ask("DELETE", hold()[1]).status == 204
        wait_for(lambda: len({re.sub(r"'ttl': \d+", "", str(m.node("/q?recursive=true&hidden"))) for m in g.all}) == 1, "the members differ")


if __name__ == "__main__":
    sys.exit(run(args=[released_program(NEWEST)]))
