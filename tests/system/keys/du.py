#!/usr/bin/env python3
# suites: slow address
"""copse du, and the listing with keys=sizes that it reads."""
import json
import sys

from lib import quick_passwords
from lib.harness import needs, run, wait_for
from lib.member import Etcd, Member, NamedEtcd, Proxy, copse, free_url
from lib.mock import Mock


def fill(member):
    for key, size in ("/app/a", 10), ("/app/_hidden", 20000), ("/app/dir/x", 30000), ("/app/dir/deep/_y", 30000), ("/other", 1):
        member.put(key, "v" * size)


def du(server, *words):
    return [json.loads(line) for line in server.ctl("-o", "json", "du", *words).stdout.splitlines()]


def test_entries_come_by_size():
    with Member() as m, Proxy(of=[m]) as proxy:
        assert [(e["key"], e["count"]) for e in du(m)] == [("/", 0)]
        fill(m)
        entries = du(m, "/app")
        assert [(e["key"], e["dir"], e["count"], e["bytes"] // 10000) for e in entries] == [
            ("/app", True, 4, 8), ("/app/dir", True, 2, 6), ("/app/_hidden", False, 1, 2), ("/app/a", False, 1, 0)], entries
        assert du(proxy, "app/") == entries and du(m, "/app/a") == entries[-1:] and du(m, "/") == du(m)
        wait_for(lambda: "\ncopse_data_bytes %d\n" % du(m)[0]["bytes"] in m.ask("GET", "/metrics").text, "the metric differs")
        rows = [line.split() for line in m.ctl("du", "/app").stdout.splitlines()]
        assert rows[0] == ["MEMORY", "KEYS", "NAME"] and rows[2][1:] == ["KiB", "2", "/app/dir/"], rows
        m.ctl("rm", "-r", "/app/dir/deep")
        assert du(m, "/app")[0]["bytes"] // 10000 == 5


def test_odd_names_take_one_line():
    with Member() as m:
        for name in "a%20b+c", "d%0Ae%1B", "f%FF":
            m.put("/" + name)
        lines = m.ctl("du").stdout.splitlines()
        assert [line[22:] for line in lines[2:]] == ["/a b+c", r'"/d\ne\x1b"', r'"/f\xff"'], lines
        assert len(du(m)) == 4


def test_listings_with_and_without_sizes_are_not_mixed_up():
    """A large listing is cached from its second request on."""
    with Member() as m:
        assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/d/%d/k" % i, "value": "v"} for i in range(100)]}).status == 200
        for _ in range(3):
            assert b"bytes" not in m.ask("GET", "/v2/keys/d?keys&depth=1").body
            sized = m.ask("GET", "/v2/keys/d?keys=sizes&depth=1")
            assert sized.body.count(b'"bytes"') == sized.body.count(b'"count"') == 101 and sized.json["node"]["count"] == 100


def test_it_needs_the_permission_to_list_all_that_it_counts():
    with Member() as m:
        fill(m)
        everything = du(m, "/app")
        m.enable_accounts(ann=(["/app/*"], []), bob=(["/app", "/app/"], []))
        m.user = "ann:annpw"
        assert du(m, "/app") == everything and not m.ctl("du", status=4).stdout
        m.user = "bob:bobpw"
        done = m.ctl("du", "/app", status=4)
        assert not done.stdout and "/app/*" in done.stderr, done
    with NamedEtcd() as m:  # where a guest needs no star for what etcd has
        fill(m)
        m.enable_accounts(guest=(["/app"], []))
        m.user = None
        assert [m.ask("GET", "/v2/keys/app?recursive=true" + more).status for more in ("", "&keys=sizes")] == [200, 401]


def test_failures():
    with Member() as m:
        assert "Key not found (/none)" in m.ctl("du", "/none", status=4).stderr
        assert "keys=sizes" in m.ask("GET", "/v2/keys/?keys=sizes&at=1").json["cause"]
        m.ctl("du", "/a", "/b", status=1)
        m.ctl("-o", "extended", "du", status=1)
    assert copse("--endpoints", free_url(), "du")[0] == 2
    for body in "", "<html>", "1 1 /\n1 1 \n":
        with Mock(lambda request, body=body: request.reply(200, body)) as mock:
            assert copse("--endpoints", mock.url, "--no-sync", "du")[0] == 4, body


def check_cannot_tell(server):
    with server:
        fill(server)
        done = server.ctl("du", status=4)
        assert "cannot tell the size of keys" in done.stderr and not done.stdout, done


def test_etcd_cannot_tell():
    needs("etcd")
    check_cannot_tell(Etcd())


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run())
