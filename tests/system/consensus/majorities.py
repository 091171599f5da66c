#!/usr/bin/env python3
# suites: quick
"""Half is no majority. With three or five voters, "more than half" and "at least half" are the same, so these clusters have two and
four. tests/unit/api/test_members.c does the same for --strict-reconfig-check."""
import concurrent.futures
import os
import shutil
import signal
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import copse


def status_says(m, text):
    wait_for(lambda: text in m.ask("GET", "/v2/status").text, "the status does not say: " + text)


def half_is_not_enough(voters):
    """The leader would step down only after the election timeout, so until then nothing but the rules can stop it."""
    with Cluster(voters, "--election-timeout", "50000") as c, concurrent.futures.ThreadPoolExecutor() as pool:
        c.start()
        leader = c.leader()
        last, *spare = [m for m in c.all if m is not leader][:voters // 2]
        status_says(leader, "%d of %d members up; %s" % (voters, voters, "1 can fail" if spare else "one failure stops writes"))
        for m in spare:
            m.kill()
            status_says(leader, "3 of 4 members up; one more failure stops writes")
        leader.put("/k", "majority")
        assert leader.is_healthy() and leader.read("/v2/keys/k?quorum=true")

        last.signal(signal.SIGSTOP)
        write = pool.submit(leader.try_ask, "PUT", "/v2/keys/k", "value=half")
        assert leader.ask("GET", "/v2/keys/k?quorum=true&timeout=1").json.get("errorCode") == 300
        assert not write.done() and leader.get("/k") == "majority"

        last.kill()
        wait_for(lambda: not leader.is_healthy(), "the leader stays healthy")
        status_says(leader, "no leader, so writes fail")
        status_says(leader, "Start or reconnect members until %d are up" % (voters // 2 + 1))
        assert leader.ask("GET", "/v2/stats/self").json["state"] == "StateLeader"
        for m in c.running():
            m.kill()


def test_one_of_two_is_not_enough():
    half_is_not_enough(2)


def test_two_of_four_are_not_enough():
    half_is_not_enough(4)


def restore_some(c, count):
    """Stops all members, and gives the first COUNT of them the data of another founding."""
    c.start()
    c.all[0].insist("/k", "1")
    wait_for(lambda: c.all[0].ctl("backup", c.top + "/backup", status=None).returncode == 0, "there is no backup")
    for m in c.all:
        m.has("/k", "1")
        wait_for(lambda m=m: os.path.exists(m.data + "/member/restore-id"), "%s gets no founding id" % m.name)
    for m in c.all:
        m.kill()
    for m in c.all[:count]:
        shutil.rmtree(m.data)
        assert copse("restore", c.top + "/backup", "--data-dir", m.data, "--name", m.name, "--initial-cluster", c.initial(),
                     "--initial-advertise-peer-urls", m.peer)[0] == 0
    c.launch()


def test_half_of_another_founding_excludes_both_sides():
    for voters in 2, 4:
        with Cluster(voters) as c:
            restore_some(c, voters // 2)
            for m in c.all:
                m.logs("member.excluded")


def test_one_of_four_of_another_founding_excludes_only_itself():
    with Cluster(4) as c:
        restore_some(c, 1)
        c.all[0].logs("member.excluded")
        c.all[1].insist("/k", "2")
        assert not any("member.excluded" in m.log() for m in c.all[1:])


if __name__ == "__main__":
    sys.exit(run(jobs=4))
