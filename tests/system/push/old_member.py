#!/usr/bin/env python3
"""In a cluster with a member of the last release, push names that member, and a large import works."""
import sys

from sending import push

from lib.cluster import Cluster
from lib.harness import run
from lib.released_program import released_program

RELEASED = "54470cf"


def old_member_is_named(program):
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


if __name__ == "__main__":
    released = released_program(RELEASED)
    if released is None:
        print("skipped: git does not have commit " + RELEASED)
        sys.exit(77)
    sys.exit(run([old_member_is_named], sys.argv[1:], args=[released]))
