#!/usr/bin/env python3
# suites: address
"""Members with the same ids but different pasts refuse each other. Members of one founding never do."""
import os
import shutil
import sys

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import copse
from system.guards.helpers.founding import founding_file, founding_id

REFUSAL = "or the cluster was founded twice"


def fill(c):
    """Gives all members /old, and a snapshot."""
    c.start()
    wait_for(lambda: c.all[0].insist("/old", "x" * 1000) or all("snapshot.taken" in m.log() for m in c.all), "no snapshots")
    for m in c.all:
        founding_id(m)


def empty_two(c):
    for m in c.all:
        m.kill()
    for m in c.all[:2]:
        shutil.rmtree(m.data)


def found_again(c):
    m1, m2, m3 = c.all
    empty_two(c)
    c.start(m1, m2)
    for n in range(30):
        m1.insist("/new", str(n))
    c.launch(m3)
    for m in c.all:
        m.logs(REFUSAL)
    m3.logs("member.excluded")
    assert m3.ask("GET", "/v2/keys/old").status >= 500
    assert not m3.is_healthy() and m1.get("/old") is None
    wait_for(lambda: "m3 runs, but refuses calls" in copse("--endpoints", ",".join(m.url for m in c.all), "status")[1], "status is silent")
    m1.insist("/new", "goes on")
    assert m3.stop() == 0
    code, text = copse("dump", m3.data)
    assert code == 0 and '"/old"' in text and '"/new"' not in text, text


def test_a_cluster_from_an_older_version_gets_an_id():
    """Its logs no longer reach back to the founding. A member that is down may have an id, so the others wait for it."""
    with Cluster(3, "--snapshot-count", "10") as c:
        m1, m2, m3 = c.all
        fill(c)
        first = founding_id(m3)
        for lacking in [m1, m2], c.all:
            for m in c.all:
                m.kill()
            for m in lacking:
                os.remove(founding_file(m))
            c.start(m1, m2)
            m1.insist("/a", "1")
            assert not any(os.path.exists(founding_file(m)) for m in lacking)
            c.start(m3)
            ids = {founding_id(m) for m in c.all}
            assert len(ids) == 1 and (first in ids) == (m3 not in lacking), ids
        assert not any(REFUSAL in m.log() for m in c.all)
        found_again(c)


def test_a_member_of_the_first_founding_is_refused():
    with Cluster(3, "--snapshot-count", "10") as c:
        fill(c)
        found_again(c)


def test_members_may_be_restored_one_after_the_other():
    """The first one is excluded only until the second one joins it."""
    with Cluster(3) as c:
        c.start()
        backup = os.path.join(c.top, "backup")
        assert copse("backup", "--data-dir", c.all[0].data, "--backup-dir", backup)[0] == 0
        for m in c.all:
            m.kill()
            shutil.rmtree(m.data)
            assert copse("restore", backup, "--data-dir", m.data, "--name", m.name, "--initial-cluster", c.initial(),
                         "--initial-advertise-peer-urls", m.peer)[0] == 0
            c.launch(m)
            c.all[0].logs("member.excluded")
        for m in c.all:
            m.wait_healthy()


def test_empty_members_do_not_outvote_the_data():
    """They start first, so they cannot ask the third. They end when they meet it."""
    with Cluster(3, "--snapshot-count", "10") as c:
        m1, m2, m3 = c.all
        fill(c)
        empty_two(c)
        c.launch(m1)
        wait_for(lambda: m1.try_ask("GET", "/livez").status == 200, "m1 does not start")
        m1.kill()
        m2.launch(c.initial(), "--election-timeout", "50000")
        wait_for(lambda: m2.try_ask("GET", "/livez").status == 200, "m2 does not start")
        m3.launch(c.initial(), "--election-timeout", "3000")
        wait_for(lambda: not m2.is_running() or (Client(m2.url).read("/v2/status") or {}).get("up") == 2, "m2 does not hear m3")
        c.launch(m1)
        for m in m1, m2:
            assert m.ended() == 2 and "member.without_data" in m.log() and not os.path.exists(founding_file(m))
        assert m3.stop() == 0
        m3.start("--force-new-cluster")
        m3.has("/old", "x" * 1000)


def test_a_member_that_joins_gets_the_same_id():
    """With data of an older version, from a backup, and after a restore. One that starts from a snapshot cannot hand out the
    first entries, from which the new member would derive another id."""
    for source in "log", "snapshot", "backup", "restore":
        with Cluster(1, "--snapshot-count", "10" if source == "snapshot" else "1000") as c:
            m, = c.all
            c.start()
            wait_for(lambda: m.insist("/old", "x" * 1000) or source != "snapshot" or "snapshot.taken" in m.log(), "no snapshot")
            founding_id(m)
            assert m.stop() == 0
            os.remove(founding_file(m))
            old, m.data = m.data, m.data + ("-copy" if source in ("backup", "restore") else "")
            if source == "backup":
                assert copse("backup", "--data-dir", old, "--backup-dir", m.data)[0] == 0
                m.start("--force-new-cluster")
                assert m.stop() == 0
            if source == "restore":
                assert copse("restore", old, "--data-dir", m.data, "--name", m.name, "--initial-advertise-peer-urls", m.peer)[0] == 0
            c.start()
            c.add(m, c.more())
            assert founding_id(c.all[1]) == founding_id(m), source


def test_the_id_of_removed_data_is_forgotten():
    with Cluster(1) as c:
        m, = c.all
        c.start()
        first = founding_id(m)
        assert m.stop() == 0
        for name in "wal", "snap":
            shutil.rmtree(os.path.join(m.data, "member", name))
        os.remove(os.path.join(m.data, "member", "lineage"))  # with it, the server refuses to start
        c.start()
        assert founding_id(m) != first


if __name__ == "__main__":
    sys.exit(run(jobs=2))
