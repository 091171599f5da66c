#!/usr/bin/env python3
# suites: address thread release
"""If a member has forgotten a change, the client and the proxy ask the other members."""
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Proxy

KEYS = ["/app/k%d" % n for n in range(9)]


def make_forget(cluster, m, index):
    """After a crash, a member knows only the changes since its last snapshot."""
    def has_forgotten():
        for _ in range(40):
            cluster.all[0].insist("/filler", "x")
        m.logs("snapshot.taken")
        m.kill()
        cluster.start(m)
        return "X-Copse-Forgotten" in m.ask("GET", "/v2/keys/app?quorum=true&at=%d" % index).headers
    wait_for(has_forgotten, "the member keeps its changes")


def test_the_member_that_remembers_answers():
    with Cluster(3, "--snapshot-count", "30") as cluster:
        cluster.start()
        witness, *forgetful = cluster.all
        witness.put("/old", "kept")
        good = [witness.put(key, "good") for key in KEYS][-1]
        for key in KEYS:
            bad = witness.put(key, "bad")
        for m in forgetful:
            make_forget(cluster, m, bad)
            assert "nothing to undo" in m.ctl("rollback", KEYS[0], status=4).stderr
        keys = iter(KEYS)

        def check(*urls):
            key, endpoints = next(keys), ("--endpoints", ",".join(urls))
            assert witness.ctl(*endpoints, "get", "--at", str(good), key).stdout == "good\n"
            assert '"good" -> "bad"' in witness.ctl(*endpoints, "history", key).stdout
            witness.ctl(*endpoints, "rollback", key)
            assert witness.get(key + "?quorum=true") == "good"
            assert "does not exist" in witness.ctl(*endpoints, "history", "/mistyped", status=4).stderr
        urls = [m.url for m in cluster.all]
        for first in range(3):
            check(*urls[first:], *urls[:first])
        for _ in range(3):  # each proxy draws its own order of the members
            with Proxy(of=cluster.all) as proxy:
                proxy.knows(cluster.all)
                check(proxy.url)
                assert proxy.ask("POST", "/v2/history" + next(keys)).status == 200

        # The check of an index asks one member, so a silent one cannot delay a read that this one can answer.
        now = witness.put("/filler", "x")
        for m in cluster.all:
            m.ask("GET", "/v2/keys/filler?quorum=true")
        done = witness.ctl("--debug", "--endpoints", ",".join(m.url for m in forgetful), "--no-sync", "get", "--at", str(now), "/old")
        assert done.stdout == "kept\n" and done.stderr.count("/v2/history") == 1

        def proxy_asks_only_a_forgetful_member():
            with Proxy(of=cluster.all) as proxy:
                proxy.knows(cluster.all)
                path = "/v2/history/old"
                assert "X-Copse-Forgotten" not in proxy.ask("GET", path).headers
                return "X-Copse-Forgotten" in proxy.ask("GET", path, headers={"X-Copse-One-Member": "true"}).headers
        wait_for(proxy_asks_only_a_forgetful_member, "the proxy asks further members")

        # A dead member does not hide the reason for the refusal.
        with Proxy(of=cluster.all) as proxy:
            proxy.knows(cluster.all)
            assert witness.stop() == 0
            cluster.leader(forgetful)
            for endpoints in proxy.url, ",".join(reversed(urls)):
                said = forgetful[0].ctl("--endpoints", endpoints, "get", "--at", str(good), KEYS[0], status=4).stderr
                assert "begins at index" in said


if __name__ == "__main__":
    sys.exit(run())
