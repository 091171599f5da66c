#!/usr/bin/env python3
# suites: slow release-address release-thread
"""Services that write their temporary keys do not make a rollback fail. A change of what it has judged still does."""
import sys

from lib.harness import run
from lib.loop import Loop, looping
from lib.member import Member


def test_a_rollback_succeeds_beside_heartbeats(m):
    """One worker writes into the directory whose keys return, and they are too many for a condition each."""
    keys = ["/app/conf/k%d" % n for n in range(1000)]
    m.put("/app/workers/w1", "0&ttl=600")
    m.put("/app/conf/beat", "0&ttl=600")
    with looping(Loop(m.put, key, "up&ttl=600") for key in ("/app/workers/w1", "/app/conf/beat")):
        for option in None, "--to", "--change":
            good, bad = (int(m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": value} for key in keys]})
                             .headers["X-Etcd-Index"]) for value in ("good", "bad"))
            words = [option, str(bad if option == "--change" else good)] if option else []
            assert "1000 written" in m.ctl("rollback", *words, "/app").stdout and m.get(keys[-1]) == "good"


def test_if_match_ignores_only_the_temporary_keys_that_stay(m):
    writes = [  # what happens between the plan and the rollback, and the status of the rollback
        ("PUT", "/beat", "value=2&ttl=600", 200),
        ("PUT", "/new-beat", "value=1&ttl=600", 200),
        ("DELETE", "/beat", None, 200),
        ("PUT", "/same", "value=2", 412),
        ("PUT", "/new", "value=1", 412),
        ("DELETE", "/same", None, 412),
        ("PUT", "/same", "value=1&ttl=600", 412),
        ("PUT", "/port", "value=81", 412),
    ]
    for n, (method, name, body, status) in enumerate(writes):
        key = "/app%d" % n
        for pair in ("/beat", "1&ttl=600"), ("/same", "1"), ("/port", "80"), ("/port", "81"):
            m.put(key + pair[0], pair[1])
        plan = m.ask("POST", "/v2/history%s?dryRun" % key).json
        assert m.ask(method, "/v2/keys" + key + name, body).status in (200, 201)
        response = m.ask("POST", "/v2/history%s?to=%d" % (key, plan["to"]), headers={"If-Match": '"%d"' % plan["treeIndex"]})
        assert (response.status, m.get(key + "/port")) == (status, "80" if status == 200 else "81"), (method, name, body)


def test_if_match_fails_if_a_new_temporary_key_keeps_a_value_from_returning(m):
    writes = [  # the key that a service creates before the plan, the one that it writes after the plan, and the status of the rollback
        (None, "/was-value/beat", 412),
        (None, "/deleted", 412),
        ("/zone/beat", "/deleted", 412),
        (None, "/beat", 200),
        ("/deleted", "/deleted", 200),
    ]
    for n, (before, after, status) in enumerate(writes):
        key = "/app%d" % n
        for name in "/was-value", "/deleted":
            m.put(key + name, "1")
        good = m.ask("PUT", "/v2/keys%s/port" % key, "value=80").json["node"]["modifiedIndex"]
        for name in "/was-value", "/deleted":
            assert m.ask("DELETE", "/v2/keys" + key + name).status == 200
        m.put(key + "/was-value/child", "1")
        m.put(key + "/port", "81")
        if before:
            m.put(key + before, "up&ttl=600")
        plan = m.ask("POST", "/v2/history%s?dryRun&to=%d" % (key, good)).json
        m.put(key + after, "up&ttl=600")
        response = m.ask("POST", "/v2/history%s?to=%d" % (key, good), headers={"If-Match": '"%d"' % plan["treeIndex"]})
        assert (response.status, m.get(key + "/port")) == (status, "80" if status == 200 else "81"), (before, after)


if __name__ == "__main__":
    sys.exit(run(each=Member))
