#!/usr/bin/env python3
# suites: quick release-address
"""What a member and its proxy tell caches and balancers: Cache-Control, Vary, the parameter etag, and the response to OPTIONS."""
import sys

from lib.client import Client
from lib.harness import run, wait_for
from lib.member import Member, Proxy, free_url

SITE = "https://a.example"
CACHE_CONTROL = {"/v2/keys/app/a": None, "/v2/keys/app?recursive=true&quorum=true": None, "/v2/keys/app?hidden": None, "/version": None,
                 "/v2/keys/app/a?raw": "no-cache", "/v2/keys/app/a?etag": "no-cache", "/v2/keys/app?recursive=true&etag=x": "no-cache",
                 "/v2/status": "no-cache", "/v2/members": "no-cache", "/v2/history/app": "no-cache", "/v2/trials": "no-cache",
                 "/v2/history/app?quorum=true": "no-cache", "/ui/": "no-cache", "/v2/backup": "no-store"}


def lines(response, name):
    return response.headers.get_all(name, [])


def test_only_plain_reads_are_left_to_the_cache():
    with Member() as m, Proxy(of=[m]) as proxy:
        assert m.ask("PUT", "/v2/history/app", "age=3600").status < 300
        m.put("/app/a")
        for server in m, proxy:
            for path, expected in CACHE_CONTROL.items():
                response = server.ask("GET", path)
                assert (path, response.status, lines(response, "Cache-Control")) == (path, 200, [expected] if expected else [])
                assert not lines(response, "Vary"), path
            tag = server.ask("GET", "/v2/keys/app?etag").headers["ETag"]
            unchanged = server.ask("GET", "/v2/keys/app", headers={"If-None-Match": tag})
            assert (unchanged.status, lines(unchanged, "Cache-Control")) == (304, ["no-cache"])


def test_the_parameter_etag_asks_for_the_tag_and_changes_nothing_else():
    with Member() as m:
        for n in range(200):  # so many that the listing is cached
            m.put("/app/%d" % n)
        for path in "/v2/keys/app?recursive=true", "/v2/keys/app?hidden", "/v2/keys/app/199?quorum=true":
            plain = m.ask("GET", path)
            assert "ETag" not in plain.headers
            for parameter in "etag", "etag=", "etag=false", "etag=0f3a":
                tagged = m.ask("GET", "%s&%s" % (path, parameter))
                assert (tagged.body, tagged.headers["ETag"]) == (plain.body, '"%d"' % m.index())
        assert m.ask("PUT", "/v2/keys/n?etag", "value=1").headers["ETag"] == '"%d"' % m.index()
        assert m.ask("PATCH", "/v2/keys/n?etag", "incr=2").json["node"]["value"] == "3"


def test_vary_is_one_line():
    for cors, of_guest, of_user in (("", [], ["Authorization"]), ("*", [], ["Authorization"]), (SITE + ",*", [], ["Authorization"]),
                                    (SITE + ",https://b.example", ["Origin"], ["Authorization, Origin"])):
        with Member("--cors", cors) as m, Proxy(of=[m]) as proxy:
            m.put("/a")
            for server in m, proxy:
                for path in "/v2/keys/a", "/v2/keys/missing", "/v2/backup":
                    for headers in {}, {"Origin": SITE}, {"Origin": "https://stranger.example"}:
                        assert lines(server.ask("GET", path, headers=headers), "Vary") == of_guest
                        assert lines(server.ask("GET", path, headers=headers, user="ann:secret"), "Vary") == of_user


def test_options_checks_readiness_unless_a_browser_asks():
    metrics_url = free_url()
    alone = Member("--listen-metrics-urls", metrics_url)
    with Member() as ready, Proxy(of=[ready]) as proxy:
        for server in ready, proxy:
            assert server.ask("OPTIONS", "/readyz?verbose") == server.ask("GET", "/readyz?verbose")
    alone.launch("%s=%s,absent=%s" % (alone.name, alone.peer, free_url()))
    try:
        for server in alone, Client(metrics_url):
            wait_for(lambda: server.try_ask("GET", "/livez").status == 200, "the member does not start")
            assert [server.ask("OPTIONS", path).status for path in ("/readyz", "/readyz?verbose", "/health")] == [503, 503, 200]
            assert server.ask("OPTIONS", "/readyz", headers={"Origin": SITE}).status == 200
    finally:
        alone.__exit__()


if __name__ == "__main__":
    sys.exit(run())
