#!/usr/bin/env python3
# suites: release long
"""All that was recorded of the keys of etcd, through a proxy: of a member, and of a real etcd where there is one.

  COPSE=src/copse proxy_corpus.py [NAME ...]
"""
import sys

from lib import harness, quick_passwords
from lib.cluster import Cluster
from lib.harness import Skipped
from lib.member import Etcd
from system.proxy.helpers.proxy_rig import proxy_of, replay


def test_in_front_of_a_member():
    with Cluster(1, "--auth-guest", "open") as g:
        g.all[0].name = "default"
        g.start()
        p = proxy_of(g)
        replay(p.url)


def test_with_each_spelling_of_a_boolean():
    with Cluster(1, "--auth-guest", "open") as g:
        g.all[0].name = "default"
        g.start()
        p = proxy_of(g)
        p.knows(g.all[:1])
        for words in "True,False", "TRUE,FALSE", "t,f", "T,F", "1,0":
            replay(p.url, "--few", "--booleans", words)


def test_in_front_of_etcd():
    if not Etcd.program:
        raise Skipped("no etcd")
    with Cluster(1, member=Etcd) as g:
        g.all[0].name = "default"
        g.start()
        if not g.all[0].read("/version")["etcdserver"].startswith("3.4."):
            raise Skipped("the responses were recorded from etcd 3.4")
        p = proxy_of(g)
        p.knows(g.all[:1])
        replay(p.url, "--etcd", "--few")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(harness.run(jobs=4))
