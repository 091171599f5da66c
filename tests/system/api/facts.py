#!/usr/bin/env python3
# suites: address release
"""The mode, the version and the time of a key: as parameters, in responses, and with stat."""
import datetime
import json
import sys
import time

from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd, Proxy, copse
from system.ctl.helpers.meddler import refusing

FACTS = {"mode", "version", "modifiedTime", "leased"}


def facts(m, key, query="facts"):
    return {name: value for name, value in m.node("%s?%s" % (key, query)).items() if name in FACTS}


def seconds(text):
    return datetime.datetime.strptime(text, "%Y-%m-%dT%H:%M:%S%z").timestamp()


def stat(m, *words, **how):
    return [line.split("\t") for line in m.ctl("stat", *words, **how).stdout.splitlines()]


def test_each_write_counts_but_a_refresh_does_not(m):
    before = int(time.time())
    for n, form in enumerate(["1", "2", "3&prevExist=true", "4&prevValue=3"], 1):
        m.put("/k", form)
        assert facts(m, "/k")["version"] == n
    assert m.ask("PATCH", "/v2/keys/k", "incr=1").status == 200
    written = facts(m, "/k")
    assert written["version"] == 5 and before - 1 <= seconds(written["modifiedTime"]) <= time.time() + 1
    assert m.ask("PUT", "/v2/keys/k", "refresh=true&ttl=900").status == 200
    assert m.ask("PUT", "/v2/keys/k", "value=6&prevValue=other").status == 412
    assert facts(m, "/k") == written
    m.ctl("rm", "/k")
    m.put("/k")
    assert facts(m, "/k")["version"] == 1
    assert m.ask("PUT", "/v2/keys/new", "refresh=true&ttl=900&prevExist=false").status == 201
    assert facts(m, "/new")["version"] == 1


def test_only_a_read_that_asks_shows_them(m):
    index = m.put("/d/k", "1&mode=600")
    for response in (m.ask("PUT", "/v2/keys/d/k", "value=2"), m.ask("GET", "/v2/keys/d/k"), m.ask("GET", "/v2/keys/d?facts=false"),
                     m.ask("GET", "/v2/keys/d/k?wait=true&waitIndex=%d" % index)):
        assert response.status == 200 and not any('"%s"' % name in response.text for name in FACTS) and "X-Copse-Facts" not in response.headers
    assert facts(m, "/d/k", "facts=mode") == {"mode": "600"} and facts(m, "/d") == {}
    assert m.node("/d?facts")["nodes"] == [m.node("/d/k?facts")]
    assert m.ask("GET", "/v2/keys/missing?facts").headers["X-Copse-Facts"] == "leased, mode, version, modifiedTime"
    assert m.ask("GET", "/v2/keys/d/k?facts=some").status == 400
    for wanted, status in ("mode", 200), ("true", 400):
        response = m.ask("GET", "/v2/watch?key=/d/k&timeout=0&facts=" + wanted)
        assert (response.status, '"mode":"600"' in response.text) == (status, status == 200)


def test_the_keys_of_a_lease_are_marked(m):
    assert m.ask("POST", "/v2/leases/d/lock", "ttl=900").status == 201
    assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/d/bound", "value": "", "lease": "/d/lock"}]}).status == 200
    m.put("/d/expiring", "x&ttl=900")
    for _ in range(2):
        assert [n["key"] for n in m.node("/d?facts=mode")["nodes"] if n.get("leased")] == ["/d/bound", "/d/lock"]
        assert facts(m, "/d/lock", "facts=mode") == {"leased": True} and facts(m, "/d/lock", "") == {}
        assert m.stop() == 0
        m.start()
    m.put("/d/bound", "permanent")
    assert facts(m, "/d/bound", "facts=mode") == {}


def test_a_write_without_a_mode_keeps_it(m):
    m.put("/k", "1&mode=0750")
    m.put("/k", "2")
    assert m.ask("PUT", "/v2/keys/k?raw", b"3").status == m.ask("PATCH", "/v2/keys/k", "incr=1").status == 200
    m.ctl("mset", "/k", "5", "/other", "1")
    assert facts(m, "/k", "facts=mode") == {"mode": "750"}
    m.ctl("set", "--mode", "600", "-m", "why", "/k", "6")
    assert facts(m, "/k", "facts=mode") == {"mode": "600"}
    m.ctl("set", "--mode", "none", "/k", "7")
    assert facts(m, "/k", "facts=mode") == {}


def test_an_in_order_key_takes_a_mode(m):
    assert facts(m, m.ask("POST", "/v2/keys/q", "value=1&mode=600").json["node"]["key"], "facts=mode") == {"mode": "600"}


def test_a_mode_needs_only_the_permission_to_write(m):
    m.enable_accounts(ann=([], ["/k"]))
    m.ctl("-u", "ann:annpw", "set", "--mode", "600", "/k", "1")
    assert facts(m, "/k", "facts=mode") == {"mode": "600"}
    assert "cannot keep modes" not in m.ctl("-u", "ann:wrong", "set", "--mode", "644", "/k", "1", status=4).stderr
    assert "X-Copse-Facts" not in m.ask("GET", "/v2/keys/k", user="ann:annpw").headers
    assert m.ask("GET", "/v2/keys/k?facts", user="root:rootpw").headers.get_all("X-Copse-Facts") == ["leased, mode, version, modifiedTime"]


def test_a_failed_question_is_not_taken_for_a_server_without_modes(m):
    with refusing(m, "GET /v2/keys") as gateway:
        for words, text in (("set", "--mode", "600", "/k"), "1"), (("import",), '{"key":"/k","value":"1","mode":"600"}\n'):
            error = gateway.ctl(*words, input=text, status=4).stderr
            assert "the gateway refuses" in error and "cannot keep modes" not in error
    assert m.get("/k") is None


def test_a_bad_mode_writes_nothing(m):
    index = m.index()
    for mode in "", "private", "64", "300", "648", "4755":
        assert m.ask("PUT", "/v2/keys/k", "value=1&mode=" + mode).status == 400
        assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/k", "value": "1", "mode": mode}]}).status == 400
        assert "--mode must be" in m.ctl("set", "--mode", mode, "/k", "1", status=1).stderr
    m.ctl("set", "--mode", "600", status=1)  # the check of the mode must not outvote the missing key
    for form in "dir=true&", "dir=true&value=1&", "refresh=true&ttl=900&value=&", "":
        assert "only be written with a value" in m.ask("PUT", "/v2/keys/k", form + "mode=700").text
    for fields in {"dir": True}, {}:
        step = {"action": "set", "key": "/k", "mode": "700", **fields}
        assert "only be written with a value" in m.ask("POST", "/v2/txn", {"then": [step]}).text
    assert m.index() == index


def test_the_name_etcd_ignores_an_unknown_mode(_):
    with NamedEtcd() as m:
        assert m.ask("PUT", "/v2/keys/k", "value=1&mode=private").status == 201 and facts(m, "/k", "facts=mode") == {}
        assert m.ask("DELETE", "/v2/keys/k?mode=600").status == 200


def wait_for_the_second_after(m, key):
    written = seconds(facts(m, key)["modifiedTime"])

    def is_over():
        m.put("/clock")
        return seconds(facts(m, "/clock")["modifiedTime"]) > written
    wait_for(is_over, "the second does not end")


def test_a_raw_value_has_a_tag_but_no_time(m):
    """With Last-Modified, curl -z would miss a second write within one second for ever."""
    index = m.put("/k")
    wait_for_the_second_after(m, "/k")
    with Proxy(of=[m]) as proxy:
        for server in m, proxy:
            headers = server.ask("GET", "/v2/keys/k?raw").headers
            assert "Last-Modified" not in headers and (headers["ETag"], headers["Cache-Control"]) == ('"%d"' % index, "no-cache")
            assert stat(server, "/k") == stat(m, "/k")
        proxy.ctl("set", "--mode", "600", "/k", "x")


def test_they_survive_a_restart_and_a_backup(m):
    m.put("/k", "1&mode=640")
    m.put("/k", "2")
    expected, backup = facts(m, "/k"), m.dir + "/backup"
    m.ctl("backup", backup)
    m.kill()
    assert facts(m.start(), "/k") == expected
    restored = Member()
    assert copse("restore", backup, "--data-dir", restored.data)[0] == 0
    with restored:
        assert facts(restored, "/k") == expected


def test_stat_prints_four_fields(m):
    m.ctl("set", "--mode", "755", "/d/a\tb", "1")
    m.put("/d/_hidden")
    written = facts(m, "/d/a%09b")["modifiedTime"]
    directory, key = ["/d", "-", "-", "directory"], ['"/d/a\\tb"', written, "1", "755"]
    assert stat(m, "/d") == [directory] and stat(m, "-r", "/d") == stat(m, "/d", "/d/a\tb") == [directory, key]
    assert len(stat(m, "-r", "-a", "/d")) == 3
    assert json.loads(m.ctl("-o", "json", "stat", "/d/a\tb").stdout)["node"]["modifiedTime"] == written
    assert "Key not found" in m.ctl("stat", "/missing", status=4).stderr


def test_only_stat_prints_facts(m):
    """Scripts skip a fixed number of lines to reach the value of -o extended, and compare whole outputs of -o json."""
    m.ctl("set", "--mode", "600", "/d/k", "v")
    labels = [line.partition(":")[0] for line in m.ctl("-o", "extended", "get", "/d/k").stdout.splitlines()]
    assert labels == ["Key", "Created-Index", "Modified-Index", "TTL", "Index", "", "v"]
    assert not FACTS & json.loads(m.ctl("-o", "json", "get", "/d/k").stdout)["node"].keys()
    assert not FACTS & json.loads(m.ctl("-o", "json", "ls", "/d").stdout)["node"]["nodes"][0].keys()
    assert "\nVersion: 1\nMode: 600\n" in m.ctl("-o", "extended", "stat", "/d/k").stdout
    assert json.loads(m.ctl("-o", "json", "stat", "/d/k").stdout)["node"]["mode"] == "600"


def test_stat_sorts_by_time(m):
    """A refresh raises the index of a key, but does not change its time."""
    m.put("/d/old")
    wait_for_the_second_after(m, "/d/old")
    for key in "/d/b", "/e", "/d/sub/c", "/d/a%0Az":
        m.put(key)
    m.ctl("update", "--refresh", "--ttl", "900", "/d/old")
    lines = stat(m, "-r", "-t", "/d", "/e")
    assert [line[0] for line in lines] == ['"/d/a\\nz"', "/d/sub/c", "/e", "/d/b", "/d/old", "/d", "/d/sub"]
    assert sorted(lines) == sorted(stat(m, "-r", "/d", "/e"))
    assert stat(m, "--by-time", "/e", "/missing", status=4) == []
    assert "leave out --output" in m.ctl("-o", "json", "stat", "-t", "/e", status=1).stderr


if __name__ == "__main__":
    sys.exit(run(jobs=3, each=Member))
