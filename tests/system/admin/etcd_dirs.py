#!/usr/bin/env python3
# suites: quick address
"""etcd_dirs.py [TEST...] - data directories that etcd 2.3 to 3.5 have written (tests/system/admin/etcd/*.tar.xz): a server on what copse
restores of them answers as that etcd did (*.jsonl beside them)."""
import base64
import glob
import json
import os
import re
import subprocess
import sys
import tempfile
from urllib.parse import quote

from lib import forks
from lib.harness import PATIENCE_S, run
from lib.member import Member

HERE = os.path.dirname(os.path.abspath(__file__))

DATA = os.path.join(HERE, "etcd")
ROOT = "root:root secret"


def copse(*words, status=0, **how):
    words = [os.environ["COPSE"], *words]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S, check=False, **how) if how else forks.run(words)
    assert done.returncode == status, (words, done)
    return done


def unpack(name, top):
    subprocess.run(["tar", "xJf", os.path.join(DATA, name + ".tar.xz"), "-C", top], check=True)
    return os.path.join(top, name)


def answers(name):
    """What etcd answered: [lines that begin with the member KIND] for each kind."""
    kinds = {"index": [], "auth": [], "role": [], "user": [], "key": [], "action": []}
    with open(os.path.join(DATA, name + ".jsonl"), encoding="utf-8", newline="\n") as f:
        for line in f.read().rstrip("\n").split("\n"):  # values contain other ends of lines
            value = json.loads(line)
            kinds[next(iter(value))].append(value)
    return kinds


def ask(server, path, user=ROOT, change=None):
    """Gets PATH, or, with CHANGE, puts that there."""
    status, body = server.ask("PUT" if change else "GET", path, json.dumps(change) if change else None,
                              {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()})
    return status, json.loads(body)


def index_of(server):
    return json.loads(server.ask("PUT", "/v2/keys/")[1])["index"]  # refused, with the index


def without_ttl(node):
    return {name: value for name, value in node.items() if name not in ("ttl", "nodes")}


def check_keys(server, want):
    for node in want:
        status, got = ask(server, "/v2/keys" + quote(node["key"]))
        assert status == 200 and without_ttl(got["node"]) == node, (got, node)


def check_accounts(server, want):
    assert ask(server, "/v2/auth/enable")[1] == {"enabled": want["auth"] == [{"auth": True}]}
    for role in want["role"]:
        assert ask(server, "/v2/auth/roles/" + role["role"])[1] == role
    listed = {user["user"]: [role["role"] for role in user.get("roles") or []] for user in ask(server, "/v2/auth/users")[1].get("users") or []}
    assert len(listed) == len(want["user"]), listed
    for user in want["user"]:
        assert listed[user["user"]] == user["roles"], (user, listed)
        path = "/v2/auth/users/" + quote(user["user"])
        if user["user"] != "root":  # who may read something shows whether the password is right
            assert ask(server, path, change={"user": user["user"], "grant": ["guest"]})[0] == 200
        for password, status in ((user["password"], 200), ("wrong", 401)):
            got = ask(server, "/v2/keys/", user["user"] + ":" + password)
            assert got[0] == status, (user, password, got)


def check_events(server, want):
    """An old waitIndex still works."""
    for event in want["action"]:
        status, got = ask(server, "/v2/keys%s?wait=true&waitIndex=%d" % (quote(event["node"]["key"]), event["node"]["modifiedIndex"]))
        for name in {"node", "prevNode"} & set(got):
            got[name] = without_ttl(got[name])
        if event["action"] == "expire" and event.get("prevNode", {}).get("dir"):
            event["node"]["dir"] = True  # 2.3 leaves it out
        assert status == 200 and got == event, (got, event)


def check(name, source, top):
    """Restores SOURCE and compares with the answers of NAME."""
    want, new = answers(name), os.path.join(top, "new")
    out = copse("restore", source, "--data-dir", new).stdout
    keys, dirs, index = map(int, re.search(r"^(\d+) keys, (\d+) directories, .* index (\d+), events since", out, re.M).groups())
    assert index == want["index"][0]["index"], out
    assert (keys, dirs) == tuple(sum(("dir" in n) == is_dir for n in want["key"]) for is_dir in (False, True)), out
    assert copse("verify", new).stdout.endswith("\nsound\n")
    with Member("--data-dir", new) as s:
        assert index_of(s) == index + 1
        check_keys(s, want["key"])
        check_events(s, want)
        check_accounts(s, want)


def test_a_log_alone():
    with tempfile.TemporaryDirectory() as top:
        check("log-3.4", unpack("log-3.4", top), top)


def test_snapshots_of_3_4():
    with tempfile.TemporaryDirectory() as top:
        check("snapshots-3.4", unpack("snapshots-3.4", top), top)


def test_snapshots_of_2_3():
    with tempfile.TemporaryDirectory() as top:
        check("snapshots-2.3", unpack("snapshots-2.3", top), top)


def test_entries_that_etcd_does_not_count():
    """3.4 has updated a directory, which failed when 3.5 replayed the log. Then 3.5 has refused a second learner. After each of
    the two, a key was swapped by its index."""
    with tempfile.TemporaryDirectory() as top:
        check("upgraded-3.5", unpack("upgraded-3.5", top), top)


def test_a_backup_of_etcdctl():
    with tempfile.TemporaryDirectory() as top:
        check("backup-3.4", unpack("backup-3.4", top), top)


def test_a_cluster():
    """Through a backup of one member, restored on each machine."""
    with tempfile.TemporaryDirectory() as top:
        members = unpack("cluster-3.4", top)
        last = {}
        for m in "m1", "m2", "m3":
            last[m] = re.search(r"log up to entry (\d+), term 5$", copse("verify", os.path.join(members, m)).stdout, re.M).group(1)
        assert last["m1"] == last["m2"] > last["m3"], last
        backup = os.path.join(top, "backup")
        assert copse("backup", "--data-dir", os.path.join(members, "m1"), "--backup-dir", backup).stdout == ""
        want = answers("cluster-3.4")
        new = os.path.join(top, "new")
        copse("restore", backup, "--keep-index", "--data-dir", new)
        with Member("--data-dir", new) as s:
            check_keys(s, want["key"])
            check_events(s, want)


def test_a_single_snapshot():
    """verify reads a file as restore does."""
    with tempfile.TemporaryDirectory() as top:
        copse("restore", unpack("log-3.4", top), "--data-dir", os.path.join(top, "new"))
        snapshot, = glob.glob(os.path.join(top, "new", "member", "snap", "*.jsonl"))
        alone = os.path.join(top, "monday.jsonl")
        os.rename(snapshot, alone)
        assert re.search(r": sound\ntaken at .* UTC, with \d+ keys\nsound\n\Z", copse("verify", alone).stdout)
        copse("restore", alone, "--data-dir", os.path.join(top, "again"))
        os.truncate(alone, os.path.getsize(alone) - 20)
        done = copse("verify", alone, status=1)
        assert "monday.jsonl: cut off after line" in done.stderr and done.stdout == "damaged\n", done


if __name__ == "__main__":
    sys.exit(run())
