#!/usr/bin/env python3
# suites: slow release-address
"""A caller sees and destroys only the values that their patterns match, whichever path the request names. Under the name etcd, the
path alone decides."""
import json
import sys

from lib import quick_passwords
from lib.client import Client, basic
from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd
from lib.positions import with_odd_one

SECRET = "hunter2"
LATER = "2200-01-01T00:00:00Z"
INSIDE = ["/db/*"], ["/db/*"]


def user(server, name):
    return Client(server.url, "%s:%spw" % (name, name))


def then(**operation):
    return {"then": [operation]}


def refuses(server, client, requests):
    index = server.index()
    for request in requests:
        response = client.ask(*request)
        assert response.status == 401 and SECRET not in response.text, (request, response)
    assert server.index() == index


def accepts(client, requests):
    for request in requests:
        response = client.ask(*request)
        assert response.status in (200, 201), (request, response)


def test_a_listing_with_an_unreadable_value_is_refused():
    with Member() as server:
        for secret in "abc":
            for name in "abc":
                server.put("/%s/%s" % (secret, name), SECRET if name == secret else "public")
            server.put("/%s/dir/deep" % secret, SECRET)
            server.put("/%s/_hidden" % secret, SECRET)
        assert server.ask("PUT", "/v2/history/b").status == 201
        server.enable_accounts(ann=(["/a", "/b", "/c"] + ["/%s/%s" % (d, n) for d in "abc" for n in "abc" if d != n], []))
        ann = user(server, "ann")
        refuses(server, ann, [("GET", "/v2/keys/" + path) for path in
                              ("a", "b", "c", "b?prefix=b", "b?after=/b/a", "b?before=/b/c", "b?depth=1", "b?limit=2", "b?at=" + LATER)])
        for query in "keys", "keys&raw", "depth=0", "limit=1", "prefix=a", "after=/b/b", "before=/b/b", "prefix=d", "keys&at=" + LATER:
            response = ann.ask("GET", "/v2/keys/b?" + query)
            assert response.status == 200 and SECRET not in response.text, (query, response)
        for command in "exists", "ls":
            server.ctl("-u", "ann:annpw", command, "/a")
        assert "is a directory" in server.ctl("-u", "ann:annpw", "get", "/a", status=1).stderr
        assert server.ask("DELETE", "/v2/keys/b/b").status == 200
        assert len(ann.node("/b")["nodes"]) == 3


def test_a_writer_gets_no_old_value():
    writes = [("PUT", "/v2/keys/drop", "value=new"), ("PUT", "/v2/keys/drop", "value=new&prevExist=true"),
              ("PUT", "/v2/keys/drop", "refresh=true&ttl=600"), ("PUT", "/v2/keys/drop", "dir=true"), ("DELETE", "/v2/keys/drop"),
              ("POST", "/v2/txn", then(action="set", key="/drop", value="new")), ("POST", "/v2/txn", then(action="delete", key="/drop"))]
    with Member() as server:
        server.enable_accounts(ann=([], ["/drop"]), bob=(["/drop"], ["/drop"]))
        for request in writes:
            for name in "ann", "bob":
                server.ask("DELETE", "/v2/keys/drop?dir=true")
                index = server.put("/drop", SECRET + '%22,%22value%22:%22\\')
                response = user(server, name).ask(*request)
                event = response.json.get("results", [response.json])[0]
                assert event["prevNode"]["modifiedIndex"] == index
                assert ("value" in event["prevNode"], SECRET in response.text) == (name == "bob", name == "bob"), (request, response)
                assert (event["node"].get("value") == "new") == ("new" in str(request))


def test_each_result_of_a_transaction_is_judged_alone():
    with Member() as server:
        server.enable_accounts(ann=(["/own/*"], ["/own/*", "/drop"]))
        for keys in with_odd_one("/drop", "/own/a", "/own/b"):
            for key in keys:
                server.put(key, "old")
            results = user(server, "ann").ask("POST", "/v2/txn", {"then": [{"action": "delete", "key": key} for key in keys]}).json["results"]
            assert ["value" in event["prevNode"] for event in results] == [key != "/drop" for key in keys]


def test_a_transaction_that_only_reads_obeys_the_same_rules():
    with Member() as server:
        server.put("/db", SECRET)
        server.put("/own", "1")
        server.enable_accounts(eve=(["/db/*", "/own"], ["/db"]))
        eve, own, other = user(server, "eve"), {"action": "get", "key": "/own"}, {"action": "get", "key": "/db"}
        refuses(server, eve, [("POST", "/v2/txn", body) for body in (
            {"then": [own, other]}, {"then": [own], "else": [other]}, {"if": [{"key": "/db", "value": "x"}], "then": [own]})])
        for body in then(action="get", key="/db/"), {"if": [{"key": "/db/", "value": "x"}]}, {"if": [{"key": "/db", "treeIndex": 1, "value": "x"}]}:
            response = eve.ask("POST", "/v2/txn", body)
            assert response.status in (400, 401) and SECRET not in response.text, (body, response)
        assert eve.ask("POST", "/v2/txn?limit=1", {"then": [own]}).status == 400
        accepts(eve, [("POST", "/v2/txn", {"then": [own]})])


def test_a_writer_gets_no_value_of_a_lease():
    with Member() as server:
        server.enable_accounts(ann=([], ["/lock"]))
        created = server.ask("POST", "/v2/leases/lock", "ttl=600&value=" + SECRET).json["node"]["createdIndex"]
        for method in "PUT", "DELETE":
            response = user(server, "ann").ask(method, "/v2/leases/lock?createdIndex=%d" % created)
            assert response.status == 200 and SECRET not in response.text


def test_a_comparison_and_a_sum_need_permission_to_read():
    with Member() as server:
        index = server.put("/k", "7")
        server.enable_accounts(ann=([], ["/k"]), bob=(["/k"], ["/k"]))
        requests = [("PUT", "/v2/keys/k", "value=7&prevValue=7"), ("PATCH", "/v2/keys/k", "incr=1"), ("DELETE", "/v2/keys/k?prevValue=8")]
        refuses(server, user(server, "ann"), requests)
        accepts(user(server, "ann"), [("PUT", "/v2/keys/k", "value=7&prevIndex=%d" % index)])
        accepts(user(server, "bob"), requests)


def test_a_final_slash_reaches_no_value():
    stores = [("PUT", "/v2/keys/db/", "value=x"), ("PUT", "/v2/keys/db/"), ("PUT", "/v2/keys/db/?raw", "x"),
              ("PUT", "/v2/keys/db/", "value=x&prevExist=true"), ("PATCH", "/v2/keys/db/", "incr=1"), ("POST", "/v2/leases/db/", "ttl=600")]
    with Member() as server:
        server.enable_accounts(eve=INSIDE, ann=(["/db*"], ["/db*"]))
        eve = user(server, "eve")
        refuses(server, eve, stores)
        server.put("/db", SECRET)
        reads = [("GET", "/v2/keys/db/"), ("GET", "/v2/keys/db/?raw"), ("GET", "/v2/keys/db/?recursive=true"),
                 ("GET", "/v2/keys/db/?wait=true&waitIndex=1"), ("GET", "/v2/watch?tree=/db/&timeout=0")]
        refuses(server, eve, stores + reads + [
            ("PUT", "/v2/keys/db/", "dir=true"), ("PUT", "/v2/keys/db/", "prevExist=true"), ("PUT", "/v2/keys/db/", "value=x&prevValue=y"),
            ("PUT", "/v2/keys/db/", "refresh=true&ttl=1&prevExist=true"), ("DELETE", "/v2/keys/db/"), ("DELETE", "/v2/keys/db/?recursive=true")])
        accepts(user(server, "ann"), reads + [("PUT", "/v2/keys/db/", "value=x"), ("DELETE", "/v2/keys/db/")])
        accepts(eve, [("PUT", "/v2/keys/db/", "dir=true"), ("POST", "/v2/keys/db/", "value=job"), ("GET", "/v2/keys/db/"),
                      ("PUT", "/v2/keys/db/", "dir=true&prevExist=true&ttl=600"), ("DELETE", "/v2/keys/db/?recursive=true")])


def test_the_history_of_a_value_needs_its_own_permission():
    with Member() as server:
        server.enable_accounts(eve=INSIDE, ann=(["/db*"], ["/db/*"]), bob=(["/db*"], ["/db*"]))
        index = server.put("/db", SECRET)
        server.put("/db", "new")
        reads, rollback = [("GET", "/v2/history/db"), ("GET", "/v2/keys/db/?at=%d" % index)], [("POST", "/v2/history/db")]
        refuses(server, user(server, "eve"), reads + rollback)
        accepts(user(server, "ann"), reads)
        refuses(server, user(server, "ann"), rollback)
        accepts(user(server, "bob"), rollback)


def test_a_watch_with_a_final_slash_hears_of_no_value():
    with Member() as server:
        server.enable_accounts(eve=INSIDE)
        since = server.index()
        paths = ["/v2/keys/db/?wait=true&recursive=true&stream=true&waitIndex=%d" % (since + 1), "/v2/watch?tree=/db/&since=%d" % since]
        streams = [server.stream(path, basic("eve:evepw")) for path in paths]
        wait_for(lambda: server.watchers() == 2, "the watchers")
        server.put("/db", SECRET)
        assert server.ask("PUT", "/v2/keys/db", "dir=true").status == 200
        server.put("/db/host", "last")
        for stream in streams + [server.stream(path, basic("eve:evepw")) for path in paths]:
            with stream:
                assert next(json.loads(line) for line in stream if b'"node"' in line)["node"]["value"] == "last"


def test_a_watch_ends_when_it_may_no_longer_hear_of_a_value():
    with Member() as server:
        server.enable_accounts(ann=(["/db", "/db/*"], []))
        with server.stream("/v2/watch?tree=/db/&since=now", basic("ann:annpw")) as stream:
            wait_for(lambda: server.watchers() == 1, "the watcher")
            server.change_accounts("roles/ann", {"role": "ann", "revoke": {"kv": {"read": ["/db"]}}})
            server.put("/db", SECRET)
            line = next(line for line in stream if b"errorCode" in line or SECRET.encode() in line)
            assert json.loads(line).get("errorCode") == 110


def test_the_end_of_a_directory_needs_permission_for_its_keys():
    def expiries(new):
        return [("PUT", "/v2/keys/app", "dir=true&prevExist=true&ttl=600"), ("PUT", "/v2/keys/app", "refresh=true&prevExist=true&ttl=600"),
                ("PUT", "/v2/keys/app", "prevExist=true&ttl=600"), ("POST", "/v2/txn", then(action="update", key="/app", value="", ttl=600)),
                ("PUT", "/v2/keys" + new[0], "dir=true&ttl=600"), ("POST", "/v2/txn", then(action="set", key=new[1], dir=True, ttl=600)),
                ("POST", "/v2/txn", then(action="set", key=new[2], dir=True, lease="/lock"))]

    names = ["/a", "/b", "/c", "/app", "/lock"]
    with Member() as server:
        server.put("/app/k")
        assert server.ask("POST", "/v2/leases/lock", "ttl=600").status == 201
        server.enable_accounts(pat=([], names), ann=([], names + [name + "/*" for name in names]))
        refuses(server, user(server, "pat"), expiries(names))
        accepts(user(server, "pat"), [("PUT", "/v2/keys/a", "value=1&ttl=600"), ("PUT", "/v2/keys/a", "refresh=true&prevExist=true&ttl=600"),
                                      ("POST", "/v2/txn", then(action="set", key="/b", value="1", lease="/lock"))])
        assert user(server, "pat").ask("PUT", "/v2/keys/c", "refresh=true&prevExist=true&ttl=600").status == 404
        accepts(user(server, "ann"), expiries(names))


def test_a_guest_needs_a_star():
    requests = [("GET", "/v2/keys/app?recursive=true"), ("GET", "/v2/keys/app?recursive=true&wait=true&waitIndex=1"),
                ("DELETE", "/v2/keys/app?recursive=true")]
    with Member() as server:
        server.put("/app/db/password", SECRET)
        server.enable_accounts(guest=(["/", "/app"], ["/", "/app"]))
        refuses(server, Client(server.url), requests + [("GET", "/v2/keys/?recursive=true")])
        assert "warning" not in server.read("/v2/status")
        server.change_accounts("roles/guest", {"role": "guest", "grant": {"kv": {"read": ["/app/*"], "write": ["/app/*"]}}})
        accepts(Client(server.url), requests)


def test_under_the_name_etcd_the_path_decides():
    with NamedEtcd() as server:
        for key in "/db", "/app/password", "/drop":
            server.put(key, SECRET)
        server.enable_accounts(guest=(["/app"], ["/app"]), eve=(["/db/*", "/app"], ["/db/*", "/app", "/drop"]))
        eve = user(server, "eve")
        for request in [("GET", "/v2/keys/app"), ("GET", "/v2/keys/db/"), ("PUT", "/v2/keys/db/", "value=x"),
                        ("PUT", "/v2/keys/drop", "value=x&prevValue=y"), ("DELETE", "/v2/keys/drop")]:
            assert SECRET in eve.ask(*request).text, request
        accepts(eve, [("PUT", "/v2/keys/app", "dir=true&prevExist=true&ttl=600")])
        accepts(Client(server.url), [("DELETE", "/v2/keys/app?recursive=true")])


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run())
