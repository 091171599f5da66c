#!/usr/bin/env python3
# suites: quick address
"""/v2/trials, and the heartbeats of reports.

  routes.py [NAME ...]    all tests, or those named
"""
import base64
import contextlib
import json
import os
import sys

from lib import quick_passwords
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, Proxy, copse
from system.trials.helpers.trying import Trial, Watch, listed, offer, refusal, transaction

CHOSEN = {"action": "trial"}


def test_a_trial_expires(m):
    trial = Trial(transaction(m, "/f", ("port", "81")), m)
    trial.choose("/s/f1")
    wait_for(lambda: offer(m, "/s/f1", "/f").json == {"id": 0}, "the trial does not end", pause_s=0.5)
    assert refusal(m.ask("PUT", trial.path)) == (404, 609)


def test_a_trial_outlives_leaders_and_restarts(_):
    with Cluster(3, "--snapshot-count", "5") as g:
        g.start()
        with Proxy(of=g.all) as proxy:
            body = transaction(proxy, "/web", ("port", "81"))
            with Trial(body, proxy) as trial, Watch(proxy, "tree=/web&trial=/s/lb") as watch:
                assert trial.choose("/s/lb").status == 200 and watch.next() == CHOSEN
                snapshots = [m.log().count("snapshot.taken") for m in g.all]
                wait_for(lambda: proxy.put("/k") and all(m.log().count("snapshot.taken") > n + 1 for m, n in zip(g.all, snapshots)),
                         "no snapshot")
                backup = os.path.join(g.top, "backup")
                with open(backup, "wb") as f:
                    f.write(proxy.ask("GET", "/v2/backup").body)
                for victims in [g.leader()], g.all:
                    for m in victims:
                        m.kill()
                    g.start(*victims)
                    for m in g.all:
                        answer = wait_for(lambda m=m: m.read("/v2/trials/offer?report=/s/lb&key=/web"), "no offer")
                        assert answer == {"id": trial.id, "then": body["then"]}, answer
        code, text = copse("dump", "--log", g.all[0].data)
        assert code == 0 and '"command":"trial"' in text, text
        with Member() as restored:
            restored.stop()
            code, text = copse("restore", backup, "--data-dir", restored.data + "2", "--initial-advertise-peer-urls", restored.peer)
            assert code == 0, text
            restored.data += "2"
            assert not listed(restored.start(), "/web")


def test_only_the_chosen_see_the_change(m):
    m.put("/a/port", "80")
    m.put("/a/old/x", "1")
    binary = {"action": "set", "key": "/a/_bin", "value64": base64.b64encode(b"\0\xff").decode(), "mode": "600"}
    body = transaction(m, "/a", ("port", "81"), binary, {"action": "delete", "key": "/a/old", "recursive": True})
    before = m.node("/a?recursive=true&hidden")
    with Trial({**body, "message": "a new port"}, m) as trial, Watch(m, "tree=/a&trial=/s/a1") as one, \
            Watch(m, "tree=/a&trial=/s/a2") as other:
        assert offer(m, "/s/a1", "/a").json == {"id": 0}
        m.put("/s/a1", "a report wakes nobody")
        assert trial.choose("/s/a1").json == {"id": trial.id, "ttl": 12}
        assert one.next() == CHOSEN
        with Watch(m, "key=/a/port&trial=/s/a1") as late:
            assert late.next() == CHOSEN
        assert offer(m, "/s/a1", "/a").json == {"id": trial.id, "then": body["then"]}
        assert offer(m, "/s/a1", "/a", known=trial.id).json == {"id": trial.id}
        assert offer(m, "/s/a1", "/a/old/x", "/b").json["then"] == [{"action": "delete", "key": "/a/old/x", "recursive": True}]
        assert offer(m, "/s/a2", "/a").json == {"id": 0}
        shown, = listed(m, "/a")
        assert shown.pop("started") and shown == {"id": trial.id, "key": "/a", "message": "a new port", "changes": 3,
                                                  "machines": ["/s/a1"]}
        assert m.node("/a?recursive=true&hidden") == before

        assert m.ask("POST", "/v2/txn", body).status == 200
        assert one.next()["node"]["key"] == other.next()["node"]["key"] == "/a/port"
        assert offer(m, "/s/a1", "/a", known=trial.id).json == {"id": 0}
        assert m.ask("DELETE", trial.path).status == 200
        assert refusal(m.ask("PUT", trial.path)) == refusal(m.ask("DELETE", trial.path)) == (404, 609)


def test_a_plain_write_wins(m):
    m.put("/b/port", "80")
    body = transaction(m, "/b", ("port", "81"))
    with Trial(body, m) as trial:
        trial.choose("/s/b1")
        m.put("/b/_other", "1")
        assert offer(m, "/s/b1", "/b").json == {"id": 0} and not listed(m, "/b")
        assert refusal(m.ask("PUT", trial.path)) == refusal(trial.choose()) == (409, 608)
        assert refusal(m.ask("POST", "/v2/trials", body)) == (412, 101)
        Trial(transaction(m, "/b", ("port", "82")), m)


def test_a_lost_lock_ends_the_trial(m):
    body = transaction(m, "/c", ("port", "81"))
    body["if"].insert(0, {"key": "/c-lock", "createdIndex": m.put("/c-lock")})
    with Trial(body, m) as trial:
        m.ask("DELETE", "/v2/keys/c-lock")
        response = m.ask("PUT", trial.path)
        assert refusal(response) == (409, 608) and response.json["cause"].startswith("/c-lock [")


def test_an_overlap_is_refused(m):
    body = transaction(m, "/d/web", ("port", "81"))
    with Trial(body, m, query="?token=5") as first:
        for key in "/d", "/d/web", "/d/web/sub":
            response = m.ask("POST", "/v2/trials?token=6", transaction(m, key, ("port", "81")))
            assert refusal(response) == (409, 607) and response.json["cause"] == "trial %d of /d/web" % first.id
        assert Trial(body, m, query="?token=5").id == first.id
        with Trial(transaction(m, "/d/web2", ("port", "81")), m) as second:
            second.choose("/s/d1")
            first.choose("/s/d1")
            assert offer(m, "/s/d1", "/d").json["id"] == first.id
            assert offer(m, "/s/d1", "/d/web2").json["id"] == second.id
            assert offer(m, "/s/d1", "/elsewhere", "/d/web/other").json == {"id": 0}
            assert offer(m, "/s/d1", "/d", known=second.id).json["id"] == second.id


def test_a_machine_that_tries_is_not_replaced(m):
    m.put("/s/e1", "current")
    with Trial(transaction(m, "/e", ("port", "81")), m) as trial:
        assert trial.choose("/s/e1", query="?sequence=2").status == 200
        m.put("/s/e1", "trying")
        assert refusal(trial.choose("/s/e2", conditions=[{"key": "/s/e1", "value": "current"}])) == (412, 101)
        assert refusal(trial.choose("/s/e2", query="?sequence=1")) == (412, 101)
        assert listed(m, "/e")[0]["machines"] == ["/s/e1"]
        assert trial.choose("/s/e2", conditions=[{"key": "/s/e1", "value": "trying"}]).status == 200
        assert offer(m, "/s/e1", "/e").json == {"id": 0}


def test_mistakes_are_refused(m):
    m.put("/g/file")
    good = transaction(m, "/g", ("port", "81"))
    for body in {"then": good["then"]}, {"if": good["if"]}, {**good, "else": []}, {**good, "then": [{"action": "set", "key": "/gg"}]}:
        assert refusal(m.ask("POST", "/v2/trials", body)) == (400, 209), body
    for action in "append", "incr":
        assert "a trial takes no" in m.ask("POST", "/v2/trials", {**good, "then": [{"action": action, "key": "/g/n", "value": "1"}]}).text
    assert refusal(m.ask("POST", "/v2/trials?ttl=5", good)) == (400, 209)
    assert refusal(m.ask("DELETE", "/v2/trials/7?dryRun=true")) == (400, 209)
    assert refusal(m.ask("POST", "/v2/trials", transaction(m, "/g", ("file/below", "1")))) == (400, 104)
    with Trial(good, m) as trial:
        for text in "[", "{}", '{"machines":[1]}', '{"machines":["a"]}', '{"machines":[],"then":[]}', '{"machines":["/g/report"]}', \
                '{"machines":[],"if":[{"key":"/a"}]}':
            assert refusal(m.ask("PUT", trial.path, text)) == (400, 209), text
        machines = ["/s/g%d" % n for n in range(1001)]
        assert refusal(trial.choose(*machines)) == (403, 603) and trial.choose(*machines[1:]).status == 200
    assert refusal(m.ask("PUT", "/v2/trials/web")) == refusal(offer(m, "/s/g1")) == refusal(offer(m, "s", "/g")) == (400, 209)
    assert offer(m, "/s/g1", *["/g"] * 100).status == 200 and refusal(offer(m, "/s/g1", *["/g"] * 101)) == (400, 209)
    assert refusal(m.ask("GET", "/v2/watch?key=/g&trial=g")) == (400, 209)


def test_rights_are_those_of_the_push(_):
    with Member() as m:
        audit = os.path.join(m.dir, "audit")
        m.stop()
        m.start("--audit-log", audit)
        m.put("/web/public/a")
        m.enable_accounts(ci=(["/web/*", "/s/*"], ["/web/*"]), lb=(["/web/public/*", "/web"], ["/s/lb"]))
        ci, lb = Client(m.url, "ci:cipw"), Client(m.url, "lb:lbpw")
        body = transaction(m, "/web", ("public/a", "1"), ("secret", "2"))
        assert lb.ask("POST", "/v2/trials", body).status == 401
        with Trial(body, ci) as trial:
            assert trial.choose("/elsewhere").status == 401
            assert trial.choose(conditions=[{"key": "/elsewhere", "value": "guess"}]).status == 401
            assert trial.choose("/s/lb", "/s/other").status == 200
            assert offer(lb, "/s/lb", "/web/public").json["then"] == body["then"][:1]
            for report, key in ("/s/lb", "/web"), ("/s/lb", "/web/secret"), ("/s/other", "/web/public"):
                response = offer(lb, report, key)
                assert refusal(response) == (401, 110) and "public" not in response.text, response
            assert [lb.ask(method, trial.path).status for method in ("PUT", "DELETE")] == [401, 401]
            assert listed(ci, "/web")[0]["user"] == "ci" and listed(lb, "/web")[0]["machines"] == []
            assert not listed(Client(m.url), "/web")
        assert m.stop() == 0
        with open(audit, encoding="utf-8") as f:
            assert "user=ci method=POST path=/v2/trials action=create key=/web index=%d outcome=done" % trial.id in f.read()


def test_a_narrow_user_blocks_and_learns_nothing_else(_):
    def start(client, key, written, action="set"):
        return client.ask("POST", "/v2/trials", transaction(m, key, {"action": action, "key": written}))
    with Member() as m:
        m.put("/web/port")
        m.enable_accounts(ci=(["/web/*"],) * 2, narrow=(["/", "/b/*", "/web/open/*"], ["/b/*", "/web/open/*"]), guest=(["/web/*"], []))
        ci, narrow, guest = Client(m.url, "ci:cipw"), Client(m.url, "narrow:narrowpw"), Client(m.url)
        assert refusal(start(guest, "/web", "/web/port", "get")) == (400, 209)
        with Trial({**transaction(m, "/web", ("port", "81")), "message": "secret"}, ci) as trial:
            assert start(narrow, "/web/open", "/web/open/k").json["cause"] == "trial %d" % trial.id
            assert start(ci, "/web/open", "/web/open/k").json["cause"] == "trial %d of /web by ci" % trial.id
            shown, = listed(guest, "/web")
            assert "user" not in shown and shown["message"] == "secret", shown
        ci.ask("DELETE", trial.path)
        with Trial({**transaction(m, "/", {"action": "set", "key": "/web/port"}), "message": "secret"}, m) as trial:
            assert not {"user", "message"} & set(listed(narrow, "/")[0])
            assert start(narrow, "/b", "/b/k").json["cause"] == "trial %d of /" % trial.id
        m.ask("DELETE", trial.path)
        with Trial(transaction(m, "/", {"action": "set", "key": "/b/k"}), narrow):
            assert listed(m, "/b/k")
            response = next(r for r in (start(narrow, "/b/%d" % n, "/b/%d" % n) for n in range(10000)) if r.status != 201)
            assert refusal(response) == (403, 603) and "this user has 32" in response.text, response
            assert start(ci, "/web", "/web/port").status == 201


def test_a_user_has_32_trials_and_no_more(_):
    with Member() as m, contextlib.ExitStack() as trials:
        m.enable_accounts(ci=(["/b/*"], ["/b/*"]))
        ci = Client(m.url, "ci:cipw")
        bodies = [transaction(m, "/b/%d" % n, ("k", "1")) for n in range(33)]
        held = [trials.enter_context(Trial(body, ci)) for body in bodies[:32]]
        assert refusal(ci.ask("POST", "/v2/trials", bodies[32])) == (403, 603)
        assert ci.ask("PUT", held[-1].path).status == 200
        assert ci.ask("DELETE", held[0].path).status == 200
        assert ci.ask("POST", "/v2/trials", bodies[32]).status == 201


def test_trials_are_limited(_):
    def data_bytes():
        return float(next(x for x in m.ask("GET", "/metrics").text.split("\n") if x.startswith("copse_data_bytes ")).split()[1])

    def start(n, value):
        return m.ask("POST", "/v2/trials", {"if": [{"key": "/t%d" % n, "treeIndex": 0}],
                                            "then": [{"action": "set", "key": "/t%d" % n, "value": value}]})

    def fill(value):
        """Returns the refusal, and what the member held then. Earlier trials may have expired meanwhile."""
        response = next(r for r in (start(n, value) for n in range(10000)) if r.status != 201)
        held = m.read("/v2/trials")["trials"]
        return refusal(response), held
    with Member("--max-memory", "64M") as m:
        code, held = fill("x" * 2000000)
        assert code == (507, 606) and data_bytes() > 2000000
        for trial in held:
            m.ask("DELETE", "/v2/trials/%d" % trial["id"])
        wait_for(lambda: data_bytes() < 10000, "the memory of trials is not freed")
        code, held = fill("x")
        assert code == (403, 603) and len(held) <= 64


def test_heartbeats_wake_nobody_and_displace_nothing(_):
    """More of them than the history has room for events."""
    with Member("--history-events", "10") as m:
        assert m.ask("PUT", "/v2/history/s").status == 201
        first, index = m.put("/web/port"), m.put("/s/lb", "report&ttl=315360000")
        history = m.read("/v2/history/s")
        with Watch(m, "tree=/") as watch:
            for _ in range(30):
                index = m.put("/s/lb?refresh=true&ttl=315360000&prevIndex=%d" % index, "")
            assert m.read("/v2/history/s") == history
            m.put("/web/port", "last")
            assert watch.next()["node"]["value"] == "last"
        assert m.read("/v2/keys/web?wait=true&recursive=true&waitIndex=%d" % first)["node"]["modifiedIndex"] == first
        lines = [json.loads(line) for line in m.ask("GET", "/v2/watch?tree=/&timeout=0&since=%d" % first).text.splitlines()]
        assert [line["action"] for line in lines] == ["set", "set", "sync"], lines


if __name__ == "__main__":
    quick_passwords.use()
    with Member() as shared:
        status = run(jobs=6, args=[shared])
    sys.exit(status)
