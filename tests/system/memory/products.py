#!/usr/bin/env python3
# suites: release
"""Two limits of doc/limits.md at once: the member stays within --max-memory. bursts.py has the products of watches.

  products.py [NAME ...]    all tests, or those named
"""
import contextlib
import json
import resource
import signal
import sys
import time

from lib.client import Client
from lib.compare import same
from lib.harness import answer_of, head_of, open_watch, run, wait_for
from system.memory.helpers.burst_clients import sets, transact
from system.memory.helpers.crowd_clients import crowd, member, needs_files, status_of

LONG = "k" * 15000
CROWD = 48
MANY_WORKERS = ["--workers", "16"]  # each of them can render a list


def read_by_a_crowd(m, path):
    """Returns the list, as one more client gets it after them."""
    with crowd(m, ["GET " + path] * CROWD) as statuses:
        assert set(statuses) <= {200, 503}, statuses
    return wait_for(lambda: m.read(path), "no room again")


def put_role(m, name, patterns):
    m.change_accounts("roles/" + name, {"role": name, "permissions": {"kv": {"read": ["/%d" % n + "p" * 1000 for n in range(patterns)]}}})


def put_roles_at_once(m, bodies):
    """Returns the number of changes that were made. The clients read only their status."""
    needs_files(len(bodies))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(m.connect(receive_bytes=4096, segment_bytes=536)) for _ in bodies]
        for c in clients:  # so that each is accepted
            c.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
        same({answer_of(c)[0] for c in clients}, {200})
        m.signal(signal.SIGSTOP)
        for body, c in zip(bodies, clients):
            text = json.dumps(body)
            c.sendall(("PUT /v2/auth/roles/%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s" % (body["role"], len(text), text)).encode())
        m.signal(signal.SIGCONT)
        made = [status for status in map(status_of, clients) if status not in (503, 507)]
    assert set(made) <= {200, 201}, set(made)
    return len(made)


def put_rules(m, keys):
    with Client(m.url, keep=True) as client:
        for key in keys:
            same(client.ask("PUT", "/v2/history" + key).status, 201)


def test_long_keys_expire_together():
    """They share a directory, so they are small in the tree."""
    ttl_s = 5
    with member(64) as m:
        for n in range(40):
            transact(m, sets(50, "/%s/%d" % (LONG, n), ttl=ttl_s))
        with open_watch(m, "/", "wait=true&stream=true&recursive=true") as watcher:
            same(head_of(watcher)[0], 200)
            m.signal(signal.SIGSTOP)
            time.sleep(ttl_s)  # all become due
            m.signal(signal.SIGCONT)
            wait_for(lambda: (m.read("/v2/stats/store") or {}).get("expireCount") == 2000, "the keys stay")


def test_many_histories_give_way():
    """Each is small, so a write at the data limit has to wait until many of them are dropped."""
    with member(64) as m:
        put_rules(m, ["/h/%d" % n for n in range(200)])
        for _ in range(40):
            transact(m, sets(200, "/h", "v" * 1500))
        for n in range(8):
            transact(m, sets(15, "/new/%d" % n, "v" * 100000))
        assert "history.gives_way" in m.log()


def test_many_roles_are_added_at_once():
    """Each waiting change has its own table of all roles."""
    with member(64) as m:
        count = 0
        for turn, clients in enumerate([100] * 90 + [850]):
            count += put_roles_at_once(m, [{"role": "%d-%d" % (turn, n)} for n in range(clients)])
        same(len(wait_for(lambda: m.read("/v2/auth/roles"), "no room again")["roles"]), count + 1)


def test_many_grants_at_once():
    """Each response repeats the role. It is large already, or the other grants make it large."""
    with member(64) as m:
        for name, patterns, grants, suffix in ("large", 1000, 100, ""), ("growing", 0, 300, "p" * 4000):
            put_role(m, name, patterns)
            made = put_roles_at_once(m, [{"role": name, "grant": {"kv": {"write": ["/%d" % n + suffix]}}} for n in range(grants)])
            role = wait_for(lambda name=name: m.read("/v2/auth/roles/" + name), "no room again")
            same(len(role["permissions"]["kv"]["write"]), made)


def test_a_user_with_many_large_roles():
    roles = ["r%d" % n for n in range(24)]
    with member(64, MANY_WORKERS) as m:
        for name in roles:
            put_role(m, name, 500)
        m.change_accounts("users/u", {"user": "u", "password": "p", "roles": roles})
        same(len(read_by_a_crowd(m, "/v2/auth/roles")["roles"]), len(roles) + 1)
        user = read_by_a_crowd(m, "/v2/auth/users/u")
        same([role["role"] for role in user["roles"]], roles)
        same(read_by_a_crowd(m, "/v2/auth/users")["users"], [user])


def test_trials_with_many_machines():
    """The list is not compared, because trials end after a few seconds."""
    chosen = {"machines": ["/status/%d" % n + "m" * 200 for n in range(1000)]}
    with member(64, MANY_WORKERS) as m:
        for n in range(64):
            made = m.ask("POST", "/v2/trials", {"if": [{"key": "/%d" % n, "treeIndex": 0}], "then": sets(1, "/%d" % n)}).json
            same(m.ask("PUT", "/v2/trials/%d" % made["id"], chosen).status, 200)
        read_by_a_crowd(m, "/v2/trials")


def test_leases_with_long_keys():
    with member(64, MANY_WORKERS) as m:
        for n in range(30):
            same(m.ask("POST", "/v2/leases/%d" % n, "ttl=9999").status, 201)
            transact(m, sets(25, "/%s/%d" % (LONG, n), lease="/%d" % n))
        same([len(lease["keys"]) for lease in read_by_a_crowd(m, "/v2/leases")["leases"]], [25] * 30)


def test_history_rules_with_long_keys():
    with member(64, MANY_WORKERS) as m:
        put_rules(m, ["/%d%s" % (n, LONG) for n in range(1000)])
        same(len(read_by_a_crowd(m, "/v2/history/")["rules"]), 1000)


def test_pages_of_key_history():
    with member(64, MANY_WORKERS) as m, Client(m.url, keep=True) as client:
        put_rules(m, ["/c"])
        for value in "ab":
            index = m.index()
            for n in range(10):
                transact(client, sets(100, "/c/%d" % n, value * 2500))
        assert read_by_a_crowd(m, "/v2/history/c?limit=10000")["more"]
        plan = "/v2/history/c?dryRun=true&to=%d" % index
        with crowd(m, ["POST " + plan] * CROWD) as statuses:
            assert set(statuses) <= {200, 503}, statuses
        wait_for(lambda: m.ask("POST", plan).json.get("written") == 1000, "no room again")


def test_one_change_to_all_rules_with_long_keys():
    """A page of the key history cannot end within one index."""
    with member(64) as m, Client(m.url, keep=True) as client:
        for key in ("/h/%s/%d" % ("k" * 10000, n) for n in range(1000)):
            client.put(key)
            assert client.ask("PUT", "/v2/history" + key).status == 201
        # The member forgets the writes before the rules, which it would otherwise list for as long as its memory has room for them.
        assert client.ask("DELETE", "/v2/history/").status == 200
        assert client.ask("DELETE", "/v2/keys/h?recursive=true").status == 200
        assert client.ask("GET", "/v2/history/").status in (200, 503)
        assert len(client.read("/v2/history" + key)["changes"]) == 1


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.exit(run(jobs=3))
