#!/usr/bin/env python3
# suites: release
"""A state at each limit survives a snapshot and a backup. tests/unit/data/codec/test_limits.c has the accounts and members."""
import sys
from pathlib import Path

from lib.client import Client
from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd, copse

VALUE_BYTES = 10 << 20
LONGEST_KEY, DEEPEST_KEY = "/" + "k" * 16383, "/d" * 1024


def must(m, method, path, body=None):
    response = m.ask(method, "/v2" + path, body)
    assert response.status in (200, 201), (method, path[:40], response.status, response.body[:200])
    return response


def state_in(snapshot):
    """Without the first and the last line, and the members, which a restore replaces."""
    return [line for line in snapshot.splitlines()[1:-1] if not line.startswith(b'{"member"')]


def check_survives(m, backup=None):
    """A restore loads the backup and writes it as a snapshot, from which the member then starts."""
    path = Path(m.dir, "backup")
    path.write_bytes(backup or must(m, "GET", "/backup?events=true").body)
    assert m.stop() == 0
    m.data = m.dir + "/restored"
    for words in ["verify"], ["restore", "--keep-index", "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer]:
        status, text = copse(*words, str(path))
        assert status == 0, text
    snapshot, = Path(m.data).glob("member/snap/*.jsonl")
    assert state_in(snapshot.read_bytes()) == state_in(path.read_bytes())
    m.start()


def test_values(m):
    """Each byte takes six in JSON, and the second event has both values, which makes the longest line."""
    for byte in b"\1", b"\2":
        must(m, "PUT", "/keys/k?raw", byte * VALUE_BYTES)
    check_survives(m)
    assert must(m, "GET", "/keys/k?raw").body == b"\2" * VALUE_BYTES


def test_keys(_):
    """Under the name etcd, POST makes keys beyond the limits. They also get into the key history."""
    with NamedEtcd("--max-head-bytes", "65536") as m:
        must(m, "PUT", "/history/")
        for key in LONGEST_KEY, DEEPEST_KEY:
            must(m, "POST", "/keys" + key, "value=deleted")
            must(m, "DELETE", "/keys" + key + "?recursive=true")
            must(m, "POST", "/keys" + key, "value=kept")
        for ttl in 2 ** 32, 2 ** 33, 9223372036:
            must(m, "PUT", "/keys/%d" % ttl, "value=1&ttl=%d" % ttl)
        check_survives(m)
        assert [m.node(key)["nodes"][0]["value"] for key in (LONGEST_KEY, DEEPEST_KEY)] == ["kept"] * 2


def test_key_history(m):
    with Client(m.url, keep=True) as client:
        for key in [LONGEST_KEY] + ["/%d" % n for n in range(999)]:
            must(client, "PUT", "/history" + key, "age=%d&bytes=%d" % (36500 * 86400, 1 << 40))
    must(m, "POST", "/txn", {"then": [{"action": "set", "key": "/0/%d" % n, "value": ""} for n in range(4096)], "message": "\1" * 1024})
    check_survives(m)


def test_leases(m):
    must(m, "POST", "/leases" + LONGEST_KEY, "ttl=86400")
    keys = [LONGEST_KEY.replace("k", "b"), DEEPEST_KEY] + ["/%d" % n for n in range(498)]
    must(m, "POST", "/txn", {"then": [{"action": "set", "key": key, "value": "", "lease": LONGEST_KEY} for key in keys]})
    check_survives(m)


def test_trials(m):
    def backup_with_all():
        """Trials end after a few seconds, so a stalled test begins again."""
        for n in range(64):
            conditions = [{"key": "/%d" % n, "treeIndex": 0}]
            writes = [{"action": "set", "key": "/%d/%d" % (n, k), "value": ""} for k in range(4096 if n == 0 else 1)]
            made = m.ask("POST", "/v2/trials", {"if": conditions, "then": writes, "message": "m" * 1024}).json
            chosen = {"machines": ["/status/%d/%d" % (n, k) for k in range(1000)], "if": conditions}
            if n == 0 and m.ask("PUT", "/v2/trials/%d" % made.get("id", 0), chosen).status != 200:
                return None
        backup = must(m, "GET", "/backup").body
        return backup.count(b'\n{"trial":') == 64 and backup
    check_survives(m, wait_for(backup_with_all, "there are no 64 trials"))


if __name__ == "__main__":
    sys.exit(run(each=lambda: Member("--max-head-bytes", "65536")))
