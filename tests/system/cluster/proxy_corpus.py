#!/usr/bin/env python3
"""All that was recorded of the keys of etcd, through a proxy: of a member, and of a real etcd where there is one.

  COPSE=src/copse proxy_corpus.py [NAME ...]
"""
import os
import sys

from lib import group
from lib import quick_passwords
from discovery import Etcd
from lib.group import Group
from proxy import proxy_of, replay


def test_in_front_of_a_member():
    with Group(1) as g:
        g.all[0].name = "default"
        g.start()
        p = proxy_of(g)
        replay(p.client)


def test_in_front_of_etcd():
    if not Etcd.program:
        print("skipped: no etcd")
        return
    with Group(1, member=Etcd) as g:
        g.all[0].by = "--initial-cluster"
        g.all[0].name = "default"
        g.start()
        p = proxy_of(g)
        p.knows(g.all[:1])
        replay(p.client, "--etcd", "--few")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(group.run([test_in_front_of_a_member, test_in_front_of_etcd], sys.argv[1:]))
