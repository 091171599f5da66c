#!/usr/bin/env python3
# suites: slow
"""The message of a change: its limit, its way through log and snapshot, and members that are too old for it."""
import json
import os
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse
from lib.released_program import released_program

LONGEST = "\u00e9" * 511 + '"\n'


def write(m, *keys, **fields):
    return m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": str(m.index())} for key in keys], **fields})


def level(m):
    return json.loads(m.ask("GET", "/v2/backup").body.splitlines()[0])["level"]


def messages(m, key):
    return [change.get("message") for change in m.read("/v2/history%s?quorum=true" % key)["changes"]]


def test_a_message_is_kept_in_log_and_snapshot():
    with Member() as m:
        for key in "/a", "/b":
            assert m.ask("PUT", "/v2/history" + key).status == 201
        for wrong in LONGEST + "x", 5:
            assert write(m, "/a/k", message=wrong).json["errorCode"] == 209
        for wrong in "x" * 1025, "%ff":
            assert m.ask("POST", "/v2/history/a", "message=" + wrong).json["errorCode"] == 209
        assert "1025 bytes" in m.ctl("rollback", "-m", "x" * 1025, "/a", status=1).stderr
        assert write(m, "/a/k", message="").status == 200
        m.ctl("rollback", "--dry-run", "-m", "only a look", "/a")
        assert level(m) == 4

        assert "warning" not in write(m, "/outside", "/a/k", "/b/k", "/a/l", message=LONGEST).json
        assert level(m) == 5
        assert "not kept" in write(m, "/outside", message="lost").json["warning"]
        m.ctl("rollback", "-m", LONGEST, "/b")

        def check(member):
            assert messages(member, "/a") == [LONGEST, LONGEST, None] and messages(member, "/a/l") == [LONGEST]
            assert messages(member, "/b") == [LONGEST] * 2
        check(m)
        m.kill()
        assert LONGEST in [json.loads(line).get("message") for line in copse("dump", "--log", m.data)[1].splitlines()]
        check(m.start())

        backup, restored = os.path.join(m.dir, "backup"), Member(top=m.dir, name="restored")
        with open(backup, "wb") as f:
            f.write(m.ask("GET", "/v2/backup").body)
        code, text = copse("restore", backup, "--data-dir", restored.data, "--name", "restored", "--initial-cluster",
                           "restored=" + restored.peer, "--initial-advertise-peer-urls", restored.peer)
        assert code == 0, text
        with restored:
            check(restored)
            assert restored.read("/v2/history")["rules"] == m.read("/v2/history")["rules"]


def test_a_member_that_is_too_old_is_named():
    program = released_program("0.1c")
    with Cluster(2) as cluster:
        new, old = cluster.all
        old.program = program
        cluster.start()
        wait_for(lambda: new.ask("PUT", "/v2/history/a").status in (200, 201), "no rule is made")
        new.insist("/a/k", "1")
        new.insist("/a/k", "2")
        index = new.index()
        assert write(new, "/a/k", message="why").json["cause"] == old.name
        for member, name in (new, old.name), (old, old.url):
            refusal = member.ctl("rollback", "-m", "why", "/a", status=4).stderr
            assert name in refusal and "too old for a message" in refusal, refusal
        assert "too old for --change" in old.ctl("rollback", "--change", str(index), "/a", status=4).stderr
        assert (new.index(), level(new)) == (index, 4)

        index = new.put("/a/k", "3")
        new.ctl("rollback", "--change", str(index), "/a")
        old.has("/a/k", "2")
        old.insist("/a/k", "2")
        assert "nothing to undo" in old.ctl("rollback", "/a", status=4).stderr


if __name__ == "__main__":
    sys.exit(run(jobs=2))
