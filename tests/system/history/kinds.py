#!/usr/bin/env python3
# suites: quick release-address
"""The key history records what a change was, so the words of a message do not decide what a rollback does."""
import sys

from lib.harness import run
from lib.member import Member

MISLEADING = "rollback: port 80 was wrong", "rollback", "mv /old /app"


def kinds(m, key):
    return [change.get("kind") for change in m.read("/v2/history%s?quorum=true" % key)["changes"]]


def write(m, message, *keys):
    then = [{"action": "set", "key": key, "value": "bad"} for key in keys]
    assert m.ask("POST", "/v2/txn", {"then": then, "message": message}).status == 200


def test_a_message_decides_nothing(m):
    for message in MISLEADING:
        write(m, message, "/app/new", "/elsewhere")
        assert kinds(m, "/app")[0] is None
        assert m.ctl("rollback", "/app").stderr == "Changed back: /app\n" and m.node("/app") is None, message


def test_a_move_needs_no_message(m):
    def move(conditions):
        m.ask("DELETE", "/v2/keys/new")
        index = m.put("/old")
        trees = {"/old": index, "/new": 0, "/": index}
        assert m.ask("POST", "/v2/txn", {"if": [{"key": key, "treeIndex": trees[key]} for key in conditions], "then": [
            {"action": "set", "key": "/new", "value": "x"}, {"action": "delete", "key": "/old"}]}).status == 200
        return kinds(m, "/new")[0]
    assert [move(conditions) for conditions in (["/"], ["/old"], ["/new"], ["/old", "/"], ["/new", "/old"])] == [None] * 4 + ["move"]
    assert "the only copy" in m.ctl("rollback", "/new", status=4).stderr


def test_kinds_outlast_a_restart(m):
    m.ctl("history", "--keep", "1d", "/ruled")
    for key in "/ruled", "/plain":
        write(m, MISLEADING[0], key + "/a")
        m.ctl("mv", key + "/a", key + "/b")
        m.ctl("rollback", key)
    assert m.stop() == 0
    m.start()
    for key in "/ruled", "/plain":
        assert kinds(m, key) == ["rollback", "rollback", "move", "move", None]
        assert "itself a rollback" in m.ctl("rollback", key, status=4).stderr


if __name__ == "__main__":
    sys.exit(run(each=Member))
