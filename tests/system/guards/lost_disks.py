#!/usr/bin/env python3
# suites: quick slow release-address
"""Members that have lost their disks found no empty cluster, and the state `existing` hinders no repair."""
import shutil
import sys

from lib.cluster import Cluster
from lib.harness import needs, run, wait_for
from lib.member import Etcd, Member, copse

EXISTING = "--initial-cluster-state", "existing"


def wipe(*members):
    for m in members:
        assert m.stop() == 0
        shutil.rmtree(m.data)


def set_up(c):
    c.start()
    c.all[0].insist("/k", "kept")
    for m in c.all:
        m.has("/k", "kept")
        wait_for(lambda m=m: all(row["clientURLs"] for row in m.members()), "a member has not published its URLs")


def test_a_forced_start_a_join_and_a_restore_work_with_the_state_existing():
    with Cluster(3) as c:
        survivor, *lost = c.all
        set_up(c)
        c.flags += EXISTING
        survivor.ctl("backup", c.top + "/backup")
        wipe(*lost)
        assert survivor.stop() == 0
        c.launch(*lost)
        for m in lost:
            m.logs("bootstrap.waiting")
        for m in lost:
            assert not m.is_healthy() and m.stop() == 0

        survivor.launch(c.initial(), *EXISTING, "--force-new-cluster").wait_healthy()
        for m in lost:
            wait_for(lambda m=m: survivor.ctl("member", "add", m.name, m.peer, status=None).returncode == 0, "not added")
            c.start(m)
            m.has("/k", "kept")

        survivor.insist("/k", "later")
        wipe(*c.all)
        for m in c.all:
            assert copse("restore", c.top + "/backup", "--data-dir", m.data, "--name", m.name, "--initial-cluster", c.initial(),
                         "--initial-advertise-peer-urls", m.peer)[0] == 0
        c.start()
        for m in c.all:
            m.has("/k", "kept")


def test_a_move_from_etcd_works_with_the_state_existing():
    needs("etcd")
    with Etcd() as etcd:
        etcd.insist("/k", "kept")
        assert etcd.stop() == 0
        m = Member(*EXISTING)
        m.peer = etcd.peer
        assert copse("restore", "--as-member", etcd.data, "--data-dir", m.data)[0] == 0
        with m:
            assert m.get("/k") == "kept"


def test_only_a_refused_founder_is_not_retried():
    with Cluster(2) as c:
        survivor, lost = c.all
        set_up(c)
        wipe(lost)
        for name, flags, status in ("serve", (), 2), ("serve", EXISTING, 1), ("serve", ("--join", survivor.peer), 1), ("etcd", (), 1):
            lost.command = [name]
            code, text = copse(*lost.words(c.initial(), flags))
            assert code == status and "has already been bootstrapped" in text, (name, flags)


if __name__ == "__main__":
    sys.exit(run())
