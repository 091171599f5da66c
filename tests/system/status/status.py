#!/usr/bin/env python3
# suites: quick release-address
"""copse status, and member list, while members fail."""
import json
import re
import shutil
import signal
import sys

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member, copse, free_url
from lib.mock import Mock
from lib.plain_program import plain_program


def shows(members, pattern):
    """Waits for that output, with the command's own time limit. Returns the exit status."""
    seen = []

    def matches():
        seen[:] = copse("--no-sync", "--endpoints", ",".join(m.url for m in members), "status")
        return re.search(pattern, seen[1], re.M | re.S)
    try:
        wait_for(matches, pattern)
    finally:
        print(seen[1])
    return seen[0]


def test_members_fail_one_by_one():
    with Cluster(3) as c:
        c.start()
        shows(c.all, r"3 of 3.*^NAME +ROLE +STATE +LAG +VERSION +MEMORY +FREE DISK\n(m\d +(leader|follower) +up +0 +\d\S+ +\S+ MiB of [^\n]+B\n){3}")
        frozen, dead, last = c.all
        done = last.ctl("-o", "json", "status", status=None)
        assert done.returncode == (5 if json.loads(done.stdout)["problems"] else 0), done  # this machine's disk may be full

        frozen.signal(signal.SIGSTOP)
        assert shows(c.all, r"2 of 3 members up; one more failure stops writes.*^m1 +unknown +unreachable for .*^  \S") == 5
        dead.kill()
        assert shows(c.all, r"1 of 3.*no leader") == 5
        wait_for(lambda: last.leader() is None, "the end of the leader")
        assert sorted(re.findall(r"name=(\w+) .* isLeader=false", last.ctl("member", "list", status=1).stdout)) == ["m1", "m2", "m3"]
        last.kill()
        assert shows(c.all, "no member reported its status") == 2
        frozen.kill()


def test_without_asks_whether_the_others_are_a_majority():
    def without(member):
        return copse("--no-sync", "--endpoints", c.all[0].url, "status", "--without", member)

    with Cluster(3) as c:
        c.start()
        c.all[2].kill()
        wait_for(lambda: without("m2")[0] == 5 and without("m3")[0] == 0, "m3 is not missed")
        third = next(m["id"] for m in c.all[0].members() if c.all[2].peer in m["peerURLs"])
        wait_for(lambda: "are a majority: 2 of 3" in without(third)[1], "an id is not taken")
        status, text = without("m4")
        assert status == 1 and "names no member" in text, text
        wait_for(lambda: c.all[0].ctl("member", "remove", third, status=None).returncode == 0 or len(c.all[0].members()) == 2, "no removal")
        wait_for(lambda: (said := without("m2"))[0] == 5 and "are no majority: 1 of 2" in said[1], "one of two passes for a majority")


def test_members_go_by_their_names():
    with Cluster(3, "--strict-reconfig-check=false") as c:
        c.start()
        first, second, third = c.all
        wait_for(lambda: all(m["clientURLs"] for m in first.members()), "not all have published themselves")
        ids = {m["name"]: m["id"] for m in first.members()}

        def changes(*words):
            """The leader may change on a busy machine."""
            return wait_for(lambda: first.ctl("member", *words, status=None).stdout, "no change")
        urls = [third.peer, free_url()]
        assert changes("update", "m3", ",".join(urls)) == "Updated member with ID %s in cluster\n" % ids["m3"]
        assert [m["peerURLs"] for m in first.members() if m["name"] == "m3"] == [sorted(urls)]

        second.stop()
        second.name = "m1"
        second.start()
        wait_for(lambda: [m["name"] for m in first.members()].count("m1") == 2, "it is not renamed")
        for words in ("remove", "m1"), ("update", "m1", free_url()):
            assert "Several members are named m1" in first.ctl("member", *words, status=1).stderr

        assert changes("remove", "m3") == "Removed member %s from cluster\n" % ids["m3"]
        assert third.ended() == 0
        changes("add", "m4", free_url())
        assert "has no name until it has started" in first.ctl("member", "remove", "m4", status=1).stderr


def test_a_member_that_cannot_serve_yet_is_not_up():
    """One that waits for accounts stays in that state, since the others do not turn them on."""
    with Cluster(3) as c:
        c.start(*c.all[:2])
        c.all[2].launch(c.initial(), "--auth-root-hash", "$2a$04$" + "a" * 53, "--election-timeout", "50000")
        assert shows(c.all[2:], r"2 of 3 members up.*^m3 +\S+ +starting .*^m3 is starting") == 5


def test_all_endpoints_must_agree():
    with Cluster(3) as c, Member() as stranger:
        c.start()
        for members in [stranger, *c.all], [c.all[0], stranger]:
            assert shows(members, r"3 of 3.*^%s is in cluster \w+ with default; but .* with m1, m2, m3$" % stranger.url) == 5
        assert shows([stranger, Client(stranger.url + "/elsewhere")], "elsewhere responds with HTTP status 404") == 5
        assert shows([stranger, stranger, Client(free_url())], "^1 of 1") == shows([stranger], "^1 of 1")


def test_a_copy_runs_beside_the_original():
    for size, pattern in (1, "two processes with the same member id"), (3, "^2 of 3 .*^m1 runs twice"):
        with Cluster(size) as c:
            c.start()
            first = c.all[0]
            first.stop()
            copy = Member(top=c.top, name="copy")
            shutil.copytree(first.data, copy.data)
            c.start(first)
            copy.launch("m1=" + copy.peer, "--name", "m1")
            try:
                assert shows(c.all[1:] or [first, copy], pattern) == 5
            finally:
                copy.stop()
            shows(c.all, "^%d of %d" % (size, size))


def test_quiet_shows_the_members_only_after_a_failure():
    with Cluster(2) as c:
        c.start()
        m1, m2 = c.all
        shows(c.all, "^2 of 2")
        assert m1.ctl("status", "--quiet", "--wait", "%ds" % PATIENCE_S).stdout == ""
        for words in [], ["--without", "m2"]:  # an even number of members is a problem, and no majority is left
            assert "\nNAME " in m1.ctl("status", "--quiet", *words, status=5).stdout
        assert m2.stop() == 0
        shows([m1], "^1 of 2")
        assert "\nNAME " in m1.ctl("status", "--quiet", "--wait", "1s", status=5).stdout


def test_quiet_follows_the_verdict_of_without():
    with Cluster(1) as c:
        c.start()
        shows(c.all, "^1 of 1")
        assert c.all[0].ctl("-o", "json", "status", "--quiet").stdout == ""
        for name, status in ("m1", 5), ("nobody", 1):
            assert "\nNAME " in c.all[0].ctl("status", "--quiet", "--without", name, status=status).stdout


def test_a_member_that_joins_is_no_split():
    with Cluster(3) as c:
        c.start()
        shows(c.all, "^3 of 3")
        new = c.more()
        wait_for(lambda: c.all[0].ctl("member", "add", new.name, new.peer, status=None).returncode == 0, "it is not added")
        new.launch(c.initial(), "--initial-cluster-state", "existing", "--listen-peer-urls", free_url())  # so it stays without data
        assert shows(c.all, r"\A(?!.*split).*has no leader, and does not know the present members") == 5


def test_a_stranger_at_an_advertised_address_is_no_problem():
    """A gateway has removed the cluster id, so the stranger's lack of one does not give it away."""
    with Mock(lambda request: request.reply(404)) as stranger:
        status = {"verdict": "2 of 2 members up", "healthy": True, "problems": [], "self": "1", "leader": "1",
                  "members": [{"id": "1"}, {"id": "2", "clientURLs": [stranger.url]}]}
        with Mock(lambda request: request.reply(200, json.dumps(status))) as gateway:
            code, text = copse("--endpoints", gateway.url, "status")
            assert code == 0, text


def test_other_servers_and_wrong_words():
    with Member() as m:
        assert "too old" in m.ctl("--endpoints", m.url + "/elsewhere", "status", status=4).stderr
        m.ctl("status", "now", status=1)
        m.ctl("-o", "extended", "status", status=1)


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(run())
