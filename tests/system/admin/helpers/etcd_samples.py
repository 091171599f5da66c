"""The data directories in etcd/, and checks that copse answers from them as etcd did."""
import base64
import json
import os
import subprocess
from urllib.parse import quote

from lib import forks
from lib.harness import PATIENCE_S

HERE = os.path.dirname(os.path.abspath(__file__))
DATA = os.path.join(os.path.dirname(HERE), "etcd")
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
