#!/usr/bin/env python3
# suites: slow release-address long
"""An operator's mistake must not make a member drop the only copy of a write, or serve other data than its leader."""
import os
import shutil
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import copse
from system.disk.helpers.applied_note import note_file, write_and_note


def kill(*members):
    for m in members:
        m.kill()


def check_excluded(c, m, key):
    """M returns with the only copy of KEY. It stays out, also after a restart, and can go on alone."""
    others = [other for other in c.all if other is not m]
    for _ in range(2):
        before = m.log().count("member.excluded")
        c.launch(m)
        wait_for(lambda before=before: m.log().count("member.excluded") > before, "it is let in")
        wait_for(lambda: m.try_ask("GET", "/livez").status == 200, "it does not keep running")
        wait_for(lambda: m.ask("GET", "/v2/keys" + key).is_turned_away, "it does not turn reads away")
        for response in m.ask("GET", "/v2/keys" + key), m.ask("PUT", "/v2/keys/k", "value=v"):
            assert response.status == 503 and response.is_turned_away and "data differs" in response.json["cause"], response
        assert not m.ask("GET", "/v2/backup").is_turned_away
        assert not m.is_healthy()
        others[0].insist("/goes-on", "x")
        assert m.stop() == 0
    kill(*others)
    m.launch(c.initial(), "--force-new-cluster").wait_healthy()
    assert m.get(key) == "x" and m.get("/goes-on") is None


def test_an_older_copy_does_not_destroy_the_only_copy():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        kill(m2, m3)
        shutil.copytree(m3.data, m3.data + ".older")
        c.start(m3)
        write_and_note(m1, "/only")
        kill(m1, m3)
        m3.data += ".older"
        c.start(m2, m3)
        check_excluded(c, m1, "/only")


def test_a_member_left_out_of_a_second_restore_is_excluded():
    """Both sides usually have the same term, and snapshots hide its barrier."""
    with Cluster(3, "--snapshot-count", "10") as c:
        m1, m2, m3 = c.all
        c.start()
        backup = os.path.join(c.top, "backup")
        assert copse("backup", "--data-dir", m1.data, "--backup-dir", backup)[0] == 0
        for members, key in ([m1, m2, m3], "/only"), ([m1, m2], "/other"):
            kill(*c.all)
            for m in members:
                shutil.rmtree(m.data)
                code, text = copse("restore", backup, "--data-dir", m.data, "--name", m.name, "--initial-cluster", c.initial(),
                                   "--initial-advertise-peer-urls", m.peer)
                assert code == 0, text
            c.start(*members)
            for _ in range(30):
                m1.insist("/filler", "x" * 1000)
            write_and_note(members[-1], key)
        check_excluded(c, m3, "/only")


def test_a_wiped_member_does_not_elect_one_that_is_behind():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        m2.insist("/all", "x")
        assert m2.stop() == 0
        m1.insist("/only", "x")
        kill(m1, m3)
        shutil.rmtree(m3.data)
        c.launch(m3)
        wait_for(lambda: m3.try_ask("GET", "/livez").status == 200, "m3 does not start")
        c.launch(m2)
        assert m3.ended() == 2 and "member.without_data" in m3.log()
        c.start(m1)
        m2.has("/only", "x")


def test_a_bad_note_refuses_nobody():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        write_and_note(m3, "/k")
        shutil.copy(note_file(m3), c.top)
        kill(*c.all)
        for m in c.all:
            shutil.rmtree(m.data)
        c.start()
        write_and_note(m2, "/k")
        kill(*c.all)
        os.remove(note_file(m1))
        with open(note_file(m2), "r+b") as f:
            f.seek(64)
            f.write(b"torn")
        shutil.copy(os.path.join(c.top, "lineage"), note_file(m3))  # of the first cluster
        c.start()
        assert not any("other_history" in m.log() or "member.excluded" in m.log() for m in c.all)


def test_force_is_refused_beside_others_and_counts_once():
    with Cluster(2) as c:
        m1, m2 = c.all
        c.start()
        m1.kill()
        m1.launch(c.initial(), "--force-new-cluster")
        assert m1.ended() == 1 and "still runs at " + m2.peer in m1.log()
        m2.kill()
        m1.launch(c.initial(), "--force-new-cluster").wait_healthy()
        m2.launch(c.initial(), "--force-new-cluster")
        assert m2.ended() == 1 and "still runs at " + m1.peer in m2.log()
        shutil.rmtree(m2.data)
        c.add(m1, m2)
        for flags, size in (["--force-new-cluster"], 2), ([], 2), (["--force-new-cluster"], 1):
            kill(*c.running())
            m1.launch(c.initial(), *flags)
            wait_for(lambda: m1.try_ask("GET", "/livez").status == 200, "m1 does not start")
            assert len(m1.members()) == size
        assert m1.log().count("member.force_ignored") == 1


def test_removed_members_end_when_they_are_first_told():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        kill(*c.all)
        m1.launch(c.initial(), "--force-new-cluster").wait_healthy()
        c.launch(m2, m3)
        for m in m2, m3:
            assert m.ended() == 0 and m.log().count("peer.removed ") == 1, m.log()


def test_a_forced_member_does_not_end_a_working_majority():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        kill(*c.all)
        m3.launch(c.initial(), "--force-new-cluster").wait_healthy()
        m3.kill()
        c.flags += ["--election-timeout", "2000"]  # they must keep their leader on a busy machine
        c.start(m1, m2)
        c.start(m3)
        for m in m1, m2:
            m.logs("the cluster has split")
        for m in m1, m2:
            m.insist("/goes-on", "x")
            assert "member.removed" not in m.log()


if __name__ == "__main__":
    sys.exit(run(jobs=2))
