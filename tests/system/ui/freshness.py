#!/usr/bin/env python3
# suites: slow
"""freshness.py [TEST...] - the web page shows what the server has now, or says that it cannot."""
import json
import sys

from lib.cluster import Cluster
from lib.member import Member
from system.ui.helpers.tab import Tab, go, main, put

OUTAGE = ("Failed to load", "Failed to fetch", "network error")
MANY = {"then": [{"action": "set", "key": "/many/%03d" % n, "value": "1"} for n in range(501)]}  # more than one page


def shows(page, value):
    page.wait("document.querySelector('pre.value')?.textContent === %s" % json.dumps(value))


def is_live(page):
    page.wait("!document.getElementById('live').hidden && !document.getElementById('bar').textContent")


def follower_of(group):
    leader = group.leader()
    return next(m for m in group.all if m is not leader)


def test_a_key_returns_while_the_leader_is_lost():
    with Cluster(3) as group:
        group.start()
        m = follower_of(group)
        m.insist("/app/db/host", "db1")
        with Tab(m, "#/app/db/host", expected=OUTAGE) as page:
            shows(page, "db1")
            m.ctl("rm", "-r", "/app/db")
            page.wait_text("There is no such key.")
            others = [other for other in group.all if other is not m]
            for other in others:
                other.kill()
            page.wait_text("The cluster has no leader.")
            group.start(others[0])
            others[0].insist("/app/db/host", "db2")
            shows(page, "db2")
            is_live(page)


def test_the_panel_finds_a_key_in_a_new_directory():
    with Member() as server:
        assert server.ask("PUT", "/v2/history/app").status == 201
        put(server, "/app/db/host", "db1")
        put(server, "/spare/host", "db2")
        exported = server.ctl("export", "/app").stdout
        with Tab(server, "#/app/db/host") as page:
            shows(page, "db1")
            for words, how in (("rollback", "/app"), {}), (("import",), {"input": exported}):
                server.ctl("rm", "-r", "/app/db")
                page.wait_text("There is no such key.")
                server.ctl(*words, **how)
                shows(page, "db1")
            server.ctl("cp", "-r", "--replace", "/spare", "/app/db")
            shows(page, "db2")


def test_a_link_waits_for_its_key():
    with Member() as server:
        assert server.ask("POST", "/v2/txn", MANY).status == 200
        for key in "/later/deep/k", "/many/beyond", "/many/far/k":
            with Tab(server, "#" + key) as page:
                page.wait_text("There is no such key.")
                put(server, key, "here")
                shows(page, "here")
                go(page, key + "/below/a/value")
                page.wait_text("There is no such key.")


def test_an_unreadable_key_is_not_called_missing():
    with Member() as server:
        put(server, "/app/k", "1")
        with Tab(server) as page:
            is_live(page)
            page.run("""{
                const real = window.realFetch = fetch;
                window.fetch = (path, options) => (path.includes('/keys/app') ? Promise.resolve(new Response('', {status: 502})) : real(path, options));
            }""")
            go(page, "/app/k")
            page.wait_text("This key cannot be read. The request failed with HTTP 502.")
            page.run("window.fetch = realFetch")
            shows(page, "1")


if __name__ == "__main__":
    sys.exit(main())
