#!/usr/bin/env python3
# suites: slow
"""In a cluster with a member of the last release, push names that member, mv is refused, and a large import works."""
import pathlib
import sys

from lib.cluster import Cluster
from lib.harness import run
from lib.released_program import released_program
from system.push.helpers.pushing import push
from system.push.helpers.work_tree import commit


def test_old_member_is_named(program):
    with Cluster(2, "--election-timeout", "1000") as cluster:
        new, old = cluster.all
        old.program = program
        cluster.start()
        for asked, name in (new, old.name), (old, old.url):
            text = push(asked, {"a": "1"}, status=4).stderr
            assert name in text and "too old" in text and "nothing was written" in text, text
            lines = "".join('{"key":"/%s/%d","value":"1"}\n' % (asked.name, n) for n in range(200))
            requests = asked.ctl("--debug", "import", input=lines).stderr
            assert (requests.count("-X POST"), requests.count("-X PUT")) == (2, 0), requests[-500:]
            text = asked.ctl("mv", "/" + asked.name, "/moved", status=4).stderr
            assert "old" in text and "nothing was written" in text and asked.node("/moved") is None, text


def test_the_default_message_is_dropped(_):
    """That release takes a push or a move, but no message."""
    with Cluster(2, "--election-timeout", "1000") as cluster:
        cluster.all[1].program = released_program("0.1c")
        cluster.start()
        repo = pathlib.Path(cluster.all[0].dir, "repo")
        commit(repo, {"a": "1"})
        for asked in cluster.all:
            assert "too old for a message" in asked.ctl("push", "-m", "why", str(repo), "/" + asked.name, status=4).stderr
            assert asked.ctl("push", "--git", str(repo), "/" + asked.name).stderr == ""
            asked.has("/%s/a" % asked.name, "1")
            asked.ctl("history", "--keep", "1d", "/" + asked.name)
            asked.ctl("mv", "/%s/a" % asked.name, "/%s/b" % asked.name)


if __name__ == "__main__":
    sys.exit(run(args=[released_program("0.1b")]))
