#!/usr/bin/env python3
# suites: address release
"""GET DIR?raw&recursive=true returns a directory as one JSON object, in the bytes of pull --format json."""
import sys

from lib.harness import run
from lib.member import Member, NamedEtcd
from lib.positions import with_odd_one

OBJECT = "?raw&recursive=true"
MANY_KEYS = 2000  # enough for the cache of listings, and for a response in pieces


def store(server, values):
    operations = [{"action": "set", "key": key, **({"dir": True} if value is None else {"value": value})} for key, value in values.items()]
    assert server.ask("POST", "/v2/txn", {"then": operations}).status == 200


def test_the_bytes_are_those_of_pull():
    values = {"/d/text": 'a "b"\\\n<&>\0\u2028é\ufffd', "/d/empty": "", "/d/number": "1", "/d/_hidden": "h", "/d/nothing": None,
              "/d/long": "é\n" * 50000, "/d/gap/0": "a", "/d/gap/2": "c", "/d/padded/00": "a", "/d/a.b": "1", "/d/a/b": "2", '/d/"é': "3",
              "/d/_copse-slots": "2", "/d/file.json": '{"a": 1}', **{"/d/list/%d/n" % i: str(i) for i in range(12)}}
    with Member() as server:
        store(server, values)
        for key in "/d", "/d/list", "/":
            response = server.ask("GET", "/v2/keys" + key + OBJECT)
            assert response.text == server.ctl("pull", "--format", "json", key, "-").stdout, key
            assert response.headers["Content-Type"] == "application/json"
        found = server.ask("GET", "/v2/keys/d" + OBJECT).json
        assert found["list"] == [{"n": str(i)} for i in range(12)] and found["gap"] == {"0": "a", "2": "c"}
        assert found["text"] == values["/d/text"]


def test_what_is_not_utf8_is_refused_in_each_position():
    with Member() as server:
        for number, values in enumerate(with_odd_one(b"caf\xe9", b"a", b"b")):
            for name, value in zip(("a", "b/c/d", "e"), values):
                assert server.ask("PUT", "/v2/keys/%d/%s?raw" % (number, name), value).status == 201
            error = server.ask("GET", "/v2/keys/%d%s" % (number, OBJECT))
            assert (error.status, error.json["errorCode"]) == (400, 209) and "ETag" not in error.headers
            assert error.json["cause"].startswith("/%d/%s has" % (number, ("a", "b/c/d", "e")[list(values).index(b"caf\xe9")]))
        server.put("/name/%FF")
        assert server.ask("GET", "/v2/keys/name" + OBJECT).status == 400
        assert server.ask("GET", "/v2/keys/name/%FF" + OBJECT).body == b"x"


def test_a_large_directory_is_refused_before_its_response_begins():
    values = {"k%04d" % i: "v" * 100 for i in range(MANY_KEYS)}
    with Member() as server:
        store(server, {"/d/" + name: value for name, value in values.items()})
        assert [server.ask("GET", "/v2/keys/d" + OBJECT).json for _ in range(3)] == [values] * 3
        before = server.index()
        assert server.ask("PUT", "/v2/keys/d/last?raw", b"\xff").status == 201
        assert [server.ask("GET", "/v2/keys/d" + OBJECT).status for _ in range(3)] == [400] * 3
        assert server.ask("GET", "/v2/keys/d%s&at=%d" % (OBJECT, before)).json == values
        assert server.ask("GET", "/v2/keys/d?value64&recursive=true").json["node"]["nodes"][-1]["value64"] == "/w=="


def test_another_raw_read_of_a_directory_names_this_form():
    with Member() as server, NamedEtcd() as etcd:
        server.put("/d/k")
        etcd.put("/d/k")
        for query in "?raw", OBJECT + "&depth=1", OBJECT + "&prefix=k":
            error = server.ask("GET", "/v2/keys/d" + query).json
            assert (error["errorCode"], error["cause"]) == (102, "/d") and "Add recursive=true" in error["detail"]
            assert "&" not in error["detail"]  # curl would show \u0026
        assert list(etcd.ask("GET", "/v2/keys/d" + OBJECT).json) == ["errorCode", "message", "cause", "index"]


if __name__ == "__main__":
    sys.exit(run())
