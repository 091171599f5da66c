#!/usr/bin/env python3
# suites: address release
"""Transactions and leases over HTTP: /v2/txn and /v2/leases. $COPSE is the program. Standard library only.

  txn.py [NAME ...]    all tests, or those named
"""
import base64
import json
import os
import sys
import tempfile
import time

from lib.harness import run, wait_for
from lib.member import Member

MIB = 1 << 20


def txn(server, **body):
    """POST /v2/txn; `if_` and `else_` stand for the names that Python keeps for itself."""
    status, answer = server.ask("POST", "/v2/txn", json.dumps({k.rstrip("_"): v for k, v in body.items()}))
    return status, json.loads(answer)


def write(key, value="", **more):
    return dict(action="set", key=key, value=value, **more)


def lease(server, method, key, **fields):
    form = "&".join("%s=%s" % pair for pair in fields.items())
    query, body = ("?" + form, None) if method == "DELETE" else ("", form)
    status, answer = server.ask(method, "/v2/leases" + key + query, body)
    return status, json.loads(answer)


def take(server, key, ttl=600, **fields):
    """Gives the number of the new lease."""
    status, answer = lease(server, "POST", key, ttl=ttl, **fields)
    assert status == 201, (status, answer)
    return answer["node"]["createdIndex"]


def leases(server):
    status, answer = server.ask("GET", "/v2/leases")
    assert status == 200, (status, answer)
    return json.loads(answer)["leases"]


def exists(server, key):
    return server.ask("GET", "/v2/keys" + key)[0] == 200


def expect_error(got, status, code, cause):
    assert (got[0], got[1].get("errorCode"), got[1].get("cause", "")) == (status, code, cause), got


def test_all_or_nothing():
    with Member() as server:
        server.put("/a", "1")
        before = server.index()
        got = txn(server, then=[write("/b"), dict(action="create", key="/a"), write("/c")])
        expect_error(got, 412, 105, "/a")
        assert server.index() == before and not exists(server, "/b")
        status, got = txn(server, if_=[{"key": "/a", "value": "1", "exists": True}],
                          then=[write("/b", "x"), dict(action="get", key="/a")])
        assert status == 200 and got["succeeded"], got
        assert [r["action"] for r in got["results"]] == ["set", "get"], got
        assert got["results"][0]["node"]["modifiedIndex"] == before + 1 == server.index(), got
        expect_error(txn(server, if_=[{"key": "/a", "value": "2"}]), 412, 101, "/a [2 != 1]")
        expect_error(txn(server, if_=[{"key": "/no", "createdIndex": 4}]), 412, 101, "/no [4 != ]")
        expect_error(txn(server, if_=[{"key": "/no", "exists": True}]), 412, 101, "/no [true != false]")
        got = txn(server, if_=[{"key": "/a", "value": "2"}], then=[write("/d")], else_=[])
        assert got == (200, {"succeeded": False, "results": []}) and not exists(server, "/d"), got


def test_events_come_as_if_written_one_by_one():
    with Member() as server:
        first = server.index() + 1
        assert txn(server, then=[write("/a/1"), write("/a/2", ttl=600), write("/b")])[0] == 200
        for i, key in enumerate(("/a/1", "/a/2", "/b")):
            status, body = server.ask("GET", "/v2/keys/?wait=true&recursive=true&waitIndex=%d" % (first + i))
            event = json.loads(body)
            assert status == 200 and event["action"] == "set" and event["node"]["key"] == key, event


def test_a_whole_tree_at_once():
    with Member() as server:
        keys = [write("/web/k%d" % i) for i in range(4097)]
        missing = [{"key": "/web", "treeIndex": 0}]
        expect_error(txn(server, then=keys), 400, 209, "then[4096]: more than 4096 operations")
        assert len(txn(server, if_=missing, then=keys[:-1])[1]["results"]) == 4096
        assert txn(server, if_=missing, then=keys[-1:])[0] == 412
        unchanged = [{"key": "/web", "treeIndex": int(server.ask("HEAD", "/v2/keys/web?raw&keys").headers["ETag"][1:-1])}]
        binary = {"key": "/web/k0/bytes", "value64": base64.b64encode(bytes(range(256))).decode()}
        assert txn(server, if_=unchanged, then=[dict(action="delete", key="/web/k0"), dict(binary, action="set")])[0] == 200
        assert server.ask("GET", "/v2/keys/web/k0/bytes?raw").body == bytes(range(256))
        assert txn(server, if_=[binary])[0] == 200 and txn(server, if_=unchanged)[0] == 412


def test_body_as_editors_save_it():
    with Member() as server:
        body = '\ufeff\r\n{"then": [ \r\n\r\n{"action": "set", "key": "/a", "value": "1"}]}  \r\n\r\n'
        assert server.ask("POST", "/v2/txn", body).status == 200 and server.get("/a") == "1"


def test_no_value_is_erased_for_want_of_one():
    with Member() as server:
        index = server.put("/k", "precious")
        for erasing in dict(action="set", ttl=600), dict(action="update", ttl=600), dict(action="update", dir=True, ttl=600):
            for position in range(3):
                steps = [write("/a"), dict(action="set", key="/marker")]
                steps.insert(position, dict(erasing, key="/k"))
                for name, body in ("then", {"then": steps}), ("else", {"if": [{"key": "/k", "exists": False}], "else": steps}):
                    status, error = txn(server, **body)
                    assert (status, error["errorCode"]) == (400, 209), error
                    assert error["cause"].startswith('%s[%d]: "value" is missing' % (name, position))
        assert server.index() == index


def test_an_operation_that_erases_nothing_needs_no_value():
    bare = dict(action="set", key="/k")
    with Member() as server:
        take(server, "/lock")
        server.put("/dir/k", "v")
        for step in (dict(bare, key="/marker"), dict(bare, key="/marker", ttl=600), dict(action="update", key="/marker"),
                     dict(bare, key="/bound", lease="/lock"), dict(action="update", key="/dir", dir=True, ttl=600)):
            assert txn(server, then=[step])[0] == 200, step
        for body, status in (({"then": [write("/k")]}, 200),
                             ({"then": [dict(bare, value64="")]}, 200),
                             ({"then": [dict(action="delete", key="/k"), bare]}, 200),
                             ({"then": [dict(bare, action="create")]}, 412),
                             ({"then": [write("/k", "new"), dict(bare, key="/marker")]}, 200),
                             ({"if": [{"key": "/k", "value": "other"}, {"key": "/dir", "exists": True}], "then": [bare]}, 412),
                             ({"if": [{"key": "/k", "exists": False}], "then": [bare]}, 412),
                             ({"if": [{"key": "/k", "value": "old"}], "then": [], "else": [bare]}, 200),
                             ({"then": [dict(bare, dir=True)]}, 200)):
            server.put("/k", "old")
            assert txn(server, **body)[0] == status, body


def test_bad_requests():
    with Member() as server:
        status, body = server.ask("POST", "/v2/txn", "{")
        expect_error((status, json.loads(body)), 400, 210, "unexpected end of JSON input")
        expect_error(txn(server, then=[dict(action="sett", key="/a")]), 400, 209, 'then[0]: unknown action "sett"')
        expect_error(txn(server, then=[write("/a")] * 2), 400, 209,
                     "then[0]: its key is, or contains, another key of the list")
        assert server.ask("POST", "/v2/txn", b" " * (10 * MIB + 1))[0] == 400
        assert server.ask("GET", "/v2/txn")[0] == 405
        assert server.ask("GET", "/v2/leases/a")[0] == 405
        for ttl in ("", "0", "86401", "x"):
            assert lease(server, "POST", "/a", ttl=ttl)[1]["errorCode"] == 209, ttl
        assert lease(server, "PUT", "/a")[1]["errorCode"] == 209
        status, body = server.ask("DELETE", "/v2/leases/a", "createdIndex=5")
        assert status == 400 and "in the URL" in json.loads(body)["cause"], body
        expect_error(lease(server, "POST", "/", ttl=1), 400, 107, "/")


def test_who_has_a_lease():
    with Member() as server:
        first = take(server, "/l", value="me")
        expect_error(lease(server, "POST", "/l", ttl=5), 412, 105, "/l")
        status, got = lease(server, "PUT", "/l", createdIndex=first)
        assert status == 200 and got["action"] == "renew" and got["node"]["value"] == "me", got
        assert server.ask("PUT", "/v2/keys/l", "value=new&prevExist=true")[0] == 200  # keeps the number
        assert lease(server, "PUT", "/l", createdIndex=first)[1]["node"]["value"] == "new"
        status, got = lease(server, "DELETE", "/l", createdIndex=first)
        assert status == 200 and got["action"] == "delete" and got["node"]["key"] == "/l", got
        expect_error(lease(server, "PUT", "/l", createdIndex=first), 404, 100, "/l")
        second = take(server, "/l")
        expect_error(lease(server, "PUT", "/l", createdIndex=first), 412, 101, "/l [%d != %d]" % (first, second))
        expect_error(lease(server, "DELETE", "/l", createdIndex=first), 412, 101, "/l [%d != %d]" % (first, second))
        server.put("/l")  # a plain write: an ordinary key remains
        expect_error(lease(server, "PUT", "/l", createdIndex=second), 400, 602, "/l")
        assert leases(server) == []


def test_bound_keys():
    with Member() as server:
        number = take(server, "/host")
        assert txn(server, then=[write("/a", lease="/host"), write("/b", lease="/host"),
                                 dict(action="create", key="/d", dir=True, lease="/host")])[0] == 200
        server.put("/d/below")
        server.put("/b")  # replaced: it stays
        assert leases(server) == [{"key": "/host", "createdIndex": number, "ttl": 600, "keys": ["/a", "/d"]}]
        last = server.index()
        status, got = lease(server, "DELETE", "/host", createdIndex=number)
        assert status == 200 and got["node"]["modifiedIndex"] == last + 3, got  # its own key goes last
        assert [exists(server, key) for key in ("/a", "/b", "/d/below", "/host")] == [False, True, False, False]
        expect_error(txn(server, then=[write("/a", lease="/host")]), 404, 100, "/host")
        expect_error(txn(server, then=[write("/a", lease="/b")]), 400, 602, "/b")


def test_key_of_a_lease_is_deleted():
    """Its bound keys follow, however the key goes. The next holder never sees them."""
    with Member() as server:
        take(server, "/other")
        assert txn(server, then=[write("/stays", lease="/other")])[0] == 200
        for request in (("DELETE", "/v2/keys/d/l"), ("DELETE", "/v2/keys/d?recursive=true"),
                        ("POST", "/v2/txn", {"then": [dict(action="delete", key="/d/l")]}), ("PUT", "/v2/keys/d/l")):
            take(server, "/d/l")
            assert txn(server, then=[write("/a", lease="/d/l")])[0] == 200
            last = int(server.ask(*request).headers["X-Etcd-Index"])
            event = server.read("/v2/keys/a?wait=true&waitIndex=%d" % (last + 1))
            assert (event["action"], event["node"]["modifiedIndex"]) == ("delete", last + 1), event
        take(server, "/l")
        assert txn(server, then=[write("/a", lease="/l")])[0] == 200
        assert server.ask("DELETE", "/v2/keys/l")[0] == 200
        take(server, "/l")
        assert not exists(server, "/a") and exists(server, "/stays") and exists(server, "/d/l")
        assert [x["key"] for x in leases(server)] == ["/other", "/l"]


def test_limits():
    with Member() as server:
        take(server, "/l")
        for i in range(0, 500, 125):
            assert txn(server, then=[write("/k%d" % j, lease="/l") for j in range(i, i + 125)])[0] == 200
        expect_error(txn(server, then=[write("/one-more", lease="/l")]), 403, 603, "/l")
        assert txn(server, then=[write("/k0", "again", lease="/l")])[0] == 200
        assert server.ask("DELETE", "/v2/keys/k7")[0] == 200
        assert txn(server, then=[write("/one-more", lease="/l")])[0] == 200
        for lease in "/a", "/b":
            take(server, lease)
        in_turns = [write("/t%d" % i, lease=("/b", "/a")[i % 2]) for i in range(1001)]
        expect_error(txn(server, then=in_turns), 403, 603, "/b")
        assert txn(server, then=[dict(action="get", key="/b")] + in_turns[:1000])[0] == 200
        server.put("/big", "x" * (9 * MIB))
        reads = [dict(action="get", key="/big")] * 8
        expect_error(txn(server, then=reads), 413, 604, "the values that it reads and replaces exceed 67108864 bytes; split it")
        assert txn(server, then=reads[:1])[0] == 200


def test_leases_end():
    """Not before their time is up. How soon after that, the clocks of a busy machine decide."""
    with Member() as server:
        def bind():
            begin, number = time.monotonic(), take(server, "/l", ttl=1)
            status, answer = txn(server, then=[write("/a", lease="/l")])
            return status == 200 and (begin, number, answer["results"][0]["node"]["modifiedIndex"])

        begin, number, last = wait_for(bind, "each lease ends before a key is bound")
        event = json.loads(server.ask("GET", "/v2/keys/l?wait=true&waitIndex=%d" % (last + 1))[1])
        assert time.monotonic() - begin >= 1, "too early"
        assert event["action"] == "expire" and event["node"]["createdIndex"] == number, event
        assert event["node"]["modifiedIndex"] == last + 2 and not exists(server, "/a"), event


def test_pages_of_others():
    with Member("--cors", "http://friend") as server:
        own = "http://127.0.0.1:%d" % server.port
        for path, body in (("/v2/txn", "{}"), ("/v2/leases/l", "ttl=5"), ("/v2/keys/web", "value=1"), ("/new", "size=3"),
                           ("/v2/members", "{}"), ("/v2/trials", "{}"), ("/v2/history/web", "")):
            for origin, allowed in ((own, True), ("http://friend", True), ("http://evil", False), ("null", False)):
                headers = {"Origin": origin, "Content-Type": "application/x-www-form-urlencoded"}
                status = server.ask("POST", path, body, headers)[0]
                assert (status != 403) == allowed, (path, origin, status)
        for site, status in (("same-origin", 200), ("same-site", 403), ("cross-site", 403)):  # a proxy has changed Host
            assert server.ask("POST", "/v2/txn", "{}", {"Origin": "https://site", "Sec-Fetch-Site": site}).status == status
        assert server.ask("GET", "/v2/leases", None, {"Origin": "http://evil"})[0] == 200
        for site, status in (("cross-site", 403), ("same-site", 403), ("none", 200)):  # an image has no Origin; none: it was typed
            assert server.ask("GET", "/new", None, {"Sec-Fetch-Site": site}).status == status
        assert server.ask("GET", "/v2/keys/", None, {"Sec-Fetch-Site": "cross-site"}).status == 200
        assert server.ask("POST", "/v2/keys/web", "value=1")[0] == 201  # no browser
        # A browser has asked before a PUT. This is the page behind a proxy without TLS that has changed Host.
        assert server.ask("PUT", "/v2/keys/k?value=1", None, {"Origin": "http://site"})[0] == 201


def test_rights():
    """Reading for conditions and `get`, writing for all else, in both lists."""
    with Member() as server:
        def as_user(*request):
            return server.ask(*request, user="u:upw")

        server.enable_accounts(u=(["/r/*", "/w/*"], ["/w/*"]))
        take(server, "/x/l")
        assert as_user("POST", "/v2/leases/w/l", "ttl=600")[0] == 201
        assert as_user("POST", "/v2/leases/r/l", "ttl=600")[0] == 401
        shown = json.loads(as_user("GET", "/v2/leases")[1])["leases"]
        assert [one["key"] for one in shown] == ["/w/l"], shown
        assert server.ask("GET", "/v2/leases", user="u:no")[0] == 401
        w, r, x = (dict(action="set", key="/%s/k" % d) for d in "wrx")
        for body, allowed in ((dict(then=[w]), True),
                              (dict(then=[r]), False),
                              (dict([("if", [{"key": "/r/a", "exists": True}]), ("else", [w])]), True),
                              (dict([("if", [{"key": "/x/a", "exists": True}]), ("else", [w])]), False),
                              (dict([("then", [w]), ("else", [x])]), False),
                              (dict(then=[dict(action="get", key="/w/k")]), True),
                              (dict(then=[dict(action="get", key="/x/k")]), False),
                              (dict(then=[dict(w, lease="/w/l")]), True),
                              (dict(then=[dict(w, lease="/x/l")]), False)):
            status = as_user("POST", "/v2/txn", json.dumps(body))[0]
            assert (status != 401) == allowed, (body, status)


def test_audited():
    """One line for each key that is written."""
    with tempfile.TemporaryDirectory() as top, \
            Member("--audit-log", os.path.join(top, "audit"), "--log-format", "json") as server:
        def lines():
            with open(os.path.join(top, "audit"), encoding="utf-8") as f:
                return [json.loads(line) for line in f if line.endswith("\n")]

        number = take(server, "/l")
        assert txn(server, then=[write("/a"), dict(action="get", key="/l"), write("/b")])[0] == 200
        assert txn(server, if_=[{"key": "/a", "exists": False}], then=[write("/c")])[0] == 412
        assert lease(server, "DELETE", "/l", createdIndex=number)[0] == 200
        wait_for(lambda: len(lines()) == 5, "five lines")
        got = [(e["path"], e.get("key"), e.get("action"), e["outcome"]) for e in lines()]
        assert got == [("/v2/leases/l", "/l", "create", "done"), ("/v2/txn", "/a", "set", "done"),
                       ("/v2/txn", "/b", "set", "done"), ("/v2/txn", None, None, "refused"),
                       ("/v2/leases/l", "/l", "delete", "done")], got


def test_killed():
    """Leases and what is bound to them come back, from the log and from snapshots."""
    with Member("--snapshot-count", "20") as server:
        want = []
        for i in range(30):
            number = take(server, "/l%d" % i)
            assert txn(server, if_=[{"key": "/l%d" % i, "createdIndex": number}],
                       then=[write("/k%d" % i, lease="/l%d" % i)])[0] == 200
            want.append({"key": "/l%d" % i, "createdIndex": number, "ttl": 600, "keys": ["/k%d" % i]})
            if i % 10 == 5:
                server.kill()
                server.start()
                assert leases(server) == want, (leases(server), want)
        server.kill()
        server.start()
        for one in want:
            assert lease(server, "PUT", one["key"], createdIndex=one["createdIndex"])[0] == 200
        assert lease(server, "DELETE", "/l3", createdIndex=want[3]["createdIndex"])[0] == 200
        assert not exists(server, "/k3")


def test_only_reading():
    """Such a transaction answers as one in the log does, which a write in the other list forces. It is in neither log."""
    with tempfile.NamedTemporaryFile() as audit, Member("--audit-log", audit.name) as server:
        server.put("/d/a", "1")
        holds, fails = [{"key": "/d/a", "value": "1"}], [{"key": "/d/a", "value": "2"}]
        for key in "/d/a", "/d", "/", "/none/x", "/d/a/x":
            reads = [dict(action="get", key="/d/a"), dict(action="get", key=key)]
            assert txn(server, if_=holds, then=reads) == txn(server, if_=holds, then=reads, else_=[write("/w")])
            assert txn(server, if_=fails, else_=reads) == txn(server, if_=fails, then=[write("/w")], else_=reads)
        assert txn(server, if_=fails) == txn(server, if_=fails, then=[write("/w")])
        assert txn(server, then=[dict(action="set", key="/bytes", value64="/wA=")])[0] == 200
        before = server.ask("GET", "/v2/keys/").headers["X-Raft-Index"]
        results = txn(server, if_=holds, then=[dict(action="get", key=key) for key in ("/d/a", "/bytes")])[1]["results"]
        assert [result.get("value64") for result in results] == [None, "/wA="]
        assert server.ask("GET", "/v2/keys/").headers["X-Raft-Index"] == before
        server.put("/last")
        wait_for(lambda: audit.seek(0) or b"/last" in audit.read(), "the last line")
        audit.seek(0)
        assert b"/bytes" in audit.readlines()[-2]


def test_only_reading_shows_no_foreign_value():
    with Member() as server:
        server.put("/secret", "hush")
        server.put("/r/a", "1")
        server.enable_accounts(u=(["/r/*"], ["/secret"]))
        own, foreign = dict(action="get", key="/r/a"), dict(action="get", key="/secret")
        for body, status in (({"then": [own]}, 200), ({"then": [own, foreign]}, 401), ({"if": [{"key": "/secret", "value": "x"}]}, 401),
                             ({"if": [{"key": "/r/a", "value": "x"}], "else": [foreign]}, 401)):
            response = server.ask("POST", "/v2/txn", body, user="u:upw")
            assert response.status == status and "hush" not in response.text


def append(queue, value, **more):
    return dict(action="append", key=queue, value=value, **more)


def test_appends_and_additions():
    with Member() as server:
        index = server.put("/n", "40")
        status, answer = txn(server, then=[append("/q", "a"), dict(action="incr", key="/n", value="2", window=600), append("/q", "b", ttl=600),
                                           dict(action="incr", key="/new", value="-1")])
        assert status == 200 and [(r["node"]["key"], r["node"]["value"], r["node"].get("ttl")) for r in answer["results"]] == [
            ("/q/%020d" % (index + 1), "a", None), ("/n", "42", 600), ("/q/%020d" % (index + 3), "b", 600), ("/new", "-1", None)]
        index = server.put("/text")
        for code, operation in [(600, dict(action="incr", key="/text", value="1")), (104, append("/text", "a")), (209, write("/q/k")),
                                (209, append("/q/below", "a")), (209, dict(action="incr", key="/n", value="x")),
                                (209, dict(action="incr", key="/n", value="1", window=0)), (209, write("/k", window=5))]:
            assert txn(server, then=[append("/q", "c"), operation])[1]["errorCode"] == code, operation
        assert server.index() == index


def test_an_appended_key_keeps_the_limits_of_a_key():
    with Member("--max-head-bytes", "32768") as server:
        for fits, beyond in ("/".ljust(16384 - 21, "q"), "q"), ("/d" * 1023, "/d"):
            index = server.index()
            assert server.ask("POST", "/v2/keys" + fits + beyond, "value=v").status == 414
            assert txn(server, then=[dict(write(fits + beyond), action="append")])[1]["errorCode"] == 209 and server.index() == index
            assert server.get(server.ask("POST", "/v2/keys" + fits, "value=v").json["node"]["key"]) == "v"
            assert txn(server, then=[dict(write(fits), action="append")])[0] == 200


def test_an_appended_key_is_judged_under_the_name_that_it_would_get():
    with Member() as server:
        server.put("/read")
        for ahead, clashes in (1, False), (2, True), (3, True), (4, False):
            queue = "/q%d" % ahead
            taken = "%s/%020d" % (queue, server.index() + 1 + ahead)
            index = server.put(taken)
            status, answer = txn(server, then=[write("/k"), dict(action="get", key="/read"), append(queue, "a"), append(queue, "b")])
            if clashes:
                assert (answer["errorCode"], answer["cause"], answer["index"], server.index()) == (105, taken, index, index)
            else:
                assert status == 200, answer


if __name__ == "__main__":
    sys.exit(run())
