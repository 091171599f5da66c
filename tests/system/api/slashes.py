#!/usr/bin/env python3
# suites: address release
"""A key may keep its leading slash in a URL. tests/unit/api/test_route.c has the table of paths."""
import sys

from lib import quick_passwords
from lib.harness import PATIENCE_S, needs, run
from lib.member import Member, Proxy
from lib.paste import Shell


def test_curl_works_without_following_redirects():
    needs("curl")
    with Member() as m, Proxy(of=[m]) as proxy, Shell() as shell:
        for server in m, proxy:
            def curl(path, options="", status=0, url=server.url):
                return shell.types("curl -fsS --noproxy '*' %s '%s/v2/%s'" % (options, url, path), status=status).stdout
            curl("keys//app/port?raw&prevExist=false", "-X PUT -d 80")
            curl("keys//app/port?raw&prevExist=false", "-X PUT -d 81", status=22)
            assert curl("keys//app/port?raw", "-X PATCH -d incr=2") == curl("keys//app//port?raw") == "82"
            curl("history//app", "-X POST")
            curl("leases//app/lock", "-d ttl=600")
            curl("leases//app/lock", "-d ttl=600", status=22)
            curl("keys/app//?recursive=true", "-X DELETE", status=22)
            assert m.get("/app/port") == "80"
            curl("keys//app?recursive=true", "-X DELETE")
            assert not m.node("/app")


def test_permissions_see_the_key_that_is_used():
    with Member() as m:
        m.put("/secret/pw", "hunter2")
        m.enable_accounts(ann=(["/app/*", "//*"], ["/app/*", "//*"]))
        index = m.index()
        for route in "/v2/keys/", "//v2//keys/", "/v2/history/", "/v2/leases/", "/v2/pop/":
            for key in "/secret/pw", "%2fsecret//pw", "app/../secret/pw", "/app/..%2fsecret/pw":
                for method, body in ("GET", None), ("PUT", "value=1"), ("POST", "ttl=600"), ("DELETE", None):
                    assert m.ask(method, route + key, body, user="ann:annpw").status in (400, 401, 405), (method, route, key)
        assert m.index() == index
        assert m.ask("PUT", "/v2/keys//app//k", "value=1", user="ann:annpw").json["node"]["key"] == "/app/k"


def test_doubled_slashes_before_the_key_change_nothing_either():
    with Member() as m, Proxy(of=[m]) as proxy:
        for server in m, proxy:
            m.put("/k", "new")
            assert server.ask("DELETE", "/v2//keys/k", "prevValue=old").status == 412
            assert server.ask("DELETE", "/v2//keys/k", "prevValue=new").status == 200
            with server.connect() as watch, watch.makefile("rb") as lines:
                watch.settimeout(PATIENCE_S)
                watch.sendall(b"GET /v2//watch?key=/k HTTP/1.0\r\nAccept: text/event-stream\r\n\r\n")
                assert next(line for line in lines if b'"sync"' in line).startswith(b"data:")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=3))
