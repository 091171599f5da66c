#!/usr/bin/env python3
# suites: slow
"""A cluster can go back to the last release until its first trial. Skipped where git does not have that commit."""
import os
import re
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.released_program import released_program
from system.trials.helpers.trying import offer, transaction


def test_only_the_first_trial_closes_the_way_back(released):
    def replace(program):
        assert other.stop() == 0
        other.program = program
        cluster.start(other)
    with Cluster(2, "--snapshot-count", "5", "--election-timeout", "1000") as cluster:
        new, other = cluster.all
        cluster.start()
        wait_for(lambda: new.try_ask("PUT", "/v2/history/web").status in (200, 201), "no rule is taken")
        assert new.read("/v2/trials") == {"trials": []} and offer(new, "/s/a", "/web").json == {"id": 0}
        assert new.ask("PUT", "/v2/trials/7").status == 404
        wait_for(lambda: new.put("/web/k") and "snapshot.taken" in other.log(), "no snapshot")
        replace(released)
        new.insist("/web/k", "old")
        other.has("/web/k", "old")
        body = transaction(new, "/web", ("k", "new"))
        wait_for(lambda: new.ask("POST", "/v2/trials", body).json.get("cause") == other.name, "the old member is not named")
        assert "level=5" not in new.log() + other.log()

        replace(os.environ["COPSE"])
        wait_for(lambda: other.ask("POST", "/v2/trials?token=1", body).status == 201, "no trial starts")
        assert re.search("level.raise level=5 .*versions before 1.0.0", new.log() + other.log())
        assert other.stop() == 0
        other.program = released
        cluster.launch(other)
        assert other.ended() == 1


if __name__ == "__main__":
    sys.exit(run(args=[released_program("0.1c")]))
