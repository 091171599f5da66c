#!/usr/bin/env python3
# suites: release long
"""freshness.py [TEST...] - the web page shows what the server has now, or says that it cannot."""
import json
import shutil
import sys

from lib import quick_passwords
from lib.cluster import Cluster
from lib.member import Member
from system.ui.helpers.tab import HIDE, SHOW, Tab, go, look_at, main, put, retype, settle, show_values, sign_in
from system.watch.helpers.replace_store import replace_store

OUTAGE = ("Failed to load", "Failed to fetch", "network error")
ENDED = "The login of ann has ended. Log in again."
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


def test_a_deletion_is_undone_after_the_leader_is_lost():
    """The page is first that of a follower, and then that of the lost leader, which misses the undo."""
    with Cluster(3) as group:
        group.start()
        follower_of(group).insist("/app/db/host", "db1")
        group.leader().ctl("history", "--keep", "1d", "/app")
        for is_own in False, True:
            leader, follower = group.leader(), follower_of(group)
            with Tab(leader if is_own else follower, "#/app/db/host", expected=OUTAGE) as page:
                shows(page, "db1")
                follower.ctl("rm", "-r", "/app/db")
                page.wait_text("There is no such key.")
                leader.kill()
                follower.insist("/elected", "1")
                follower.ctl("rollback", "/app")
                if is_own:
                    page.wait_text("No response from this server.")
                else:
                    shows(page, "db1")
                group.start(leader)
                shows(page, "db1")
                is_live(page)


def test_an_edit_outlasts_the_loss_of_the_leader():
    with Cluster(3) as group:
        group.start()
        leader, m = group.leader(), follower_of(group)
        m.insist("/k", "old")
        with Tab(m, "#/k", expected=OUTAGE) as page:
            page.click("button.edit")
            retype(page, "textarea", "new")
            leader.kill()
            while page.activate(".editor button.main") or (said := settle(page)):
                assert "no leader" in said and page.run("document.querySelector('textarea').value") == "new"
            shows(page, "new")
            page.wait("document.getElementById('count').textContent.startsWith('2 of 3')")
            is_live(page)
        assert all(other.get("/k?quorum=true") == "new" for other in group.all if other is not leader)


def fill_anew(server, name):
    """Writes more changes than a page has seen of the data before, so that the page's index exists here too."""
    for key, value in ("/app/same", name), ("/app/" + name, "1"), ("/%s/k" % name, "1"):
        server.insist(key, value)
    assert server.ask("POST", "/v2/txn", MANY).status == 200
    server.insist("/many/" + name, "1")
    for n in range(10 if name == "new" else 0):
        server.insist("/count", str(n))


def check_other_data(server, replace_data, lost=()):
    """The page gets no response until the new data is complete, and the members in LOST are killed."""
    fill_anew(server, "old")
    with Tab(server, "#/many/old", expected=OUTAGE) as page:
        for key, value in ("/many/old", "1"), ("/app/same", "old"):
            go(page, key)
            shows(page, value)
        is_live(page)
        page.run("window.realFetch = fetch; window.fetch = () => Promise.reject(new TypeError('Failed to fetch'))")
        replace_data()
        fill_anew(server, "new")
        for m in lost:
            m.kill()
        page.wait_text("No response from this server.")
        page.run("window.fetch = realFetch")
        shows(page, "new")
        if lost:
            page.wait_text("The cluster has no leader.")
        else:
            is_live(page)
        assert page.run("import('./tree.js').then(({find}) => ['/old', '/app/old', '/many/old', '/new', '/app/new'].filter(find))") == [
            "/new", "/app/new"]


def test_no_old_key_stays_when_a_cluster_returns_with_other_data():
    def replace_data():
        for m in group.all:
            m.kill()
            shutil.rmtree(m.data)
        group.start()

    for has_leader in True, False:
        with Cluster(3) as group:
            group.start()
            own = follower_of(group)
            check_other_data(own, replace_data, [] if has_leader else [m for m in group.all if m is not own])


def test_no_old_key_stays_when_a_server_returns_with_other_data():
    with Member() as server:
        check_other_data(server, lambda: replace_store(server))


def test_no_old_key_stays_after_a_second_restore():
    with Member() as server:
        backup = server.dir + "/backup"
        server.ctl("backup", backup)
        replace_store(server, backup)
        check_other_data(server, lambda: replace_store(server, backup))


def test_a_key_after_the_first_page_outlasts_a_restart():
    with Member() as server:
        assert server.ask("POST", "/v2/txn", MANY).status == 200
        put(server, "/many/beyond", "needle")
        with Tab(server, expected=OUTAGE) as page:
            page.click("#filter")
            page.type("needle")
            page.wait_text("beyondneedle")
            server.stop()
            page.wait_text("No response from this server.")
            server.start()
            is_live(page)
            assert page.run("document.getElementById('rows').textContent") == "many/beyondneedle"


def test_a_tab_that_returns_reads_the_opened_key_first():
    with Member() as server:
        for key in "/a/k", "/z/k":
            put(server, key, key)
        with Tab(server, "#/a/k") as page:
            shows(page, "/a/k")
            go(page, "/z/k")
            shows(page, "/z/k")
            is_live(page)
            page.run(HIDE)
            put(server, "/z/k", "new")
            page.run("""{
                const real = fetch, slow = new Promise(resolve => { window.release = resolve; });
                window.fetch = (path, options) => (path.includes('/keys/a/') ? slow.then(() => real(path, options)) : real(path, options));
            }""")
            page.run(SHOW)
            shows(page, "new")
            page.wait_text("Values may be old. They are being read again.")
            page.run("release()")
            is_live(page)


def finds(page, names):
    page.wait("[...document.querySelectorAll('.row .name')].map(e => e.textContent).join() === %r" % names)


def test_a_search_finds_later_keys():
    """Their directories have not been read, so no event brings them into the tree."""
    with Member() as server:
        for key in "/a/k", "/b/k", "/c/k":
            put(server, key, "needle" if key == "/a/k" else "hay")
        with Tab(server, expected=OUTAGE) as page:
            page.click("#filter")
            page.type("needle")
            finds(page, "a/,k")
            put(server, "/b/k", "needle")
            finds(page, "a/,k,b/,k")
            page.run(HIDE)
            server.stop()
            server.start()
            put(server, "/c/needle", "1")
            page.run(SHOW)
            finds(page, "a/,k,b/,k,c/,needle")
            page.wait("!document.getElementById('search-note').textContent")


def test_a_slow_search_says_how_old_it_is():
    slow_clock = """{
        const realFetch = fetch, now = performance.now.bind(performance);
        window.skipped = 0;
        performance.now = () => now() + skipped;
        window.fetch = (path, options) => (skipped += path.includes('?recursive') ? 1e6 : 0, realFetch(path, options));
    }"""
    with Member() as server:
        put(server, "/a/k", "needle")
        with Tab(server) as page:
            is_live(page)
            page.run(slow_clock)
            page.click("#filter")
            page.type("needle")
            finds(page, "a/,k")
            page.wait("!document.getElementById('search-note').textContent")
            put(server, "/b/k", "needle")
            page.wait_text("Keys have changed since.")
            look_at(page, "old-search")
            finds(page, "a/,k")
            page.run("skipped += 1e8")
            finds(page, "a/,k,b/,k")


def test_a_large_directory_stays_whole_when_its_tab_returns():
    with Member() as server:
        put(server, "/many/first", "1")
        with Tab(server, "#/many") as page:
            has = "import('./tree.js').then(({find}) => !!find('/many/%s'))"
            page.wait(has % "first")
            is_live(page)
            assert server.ask("POST", "/v2/txn", MANY).status == 200
            page.wait(has % "500")
            page.run(HIDE)
            put(server, "/many/hidden", "1")
            page.run(SHOW)
            page.wait(has % "hidden")
            put(server, "/many/later", "1")
            page.wait(has % "later")


def test_a_stream_that_cannot_be_opened_shows_the_bar():
    with Member() as server, Tab(server, expected=OUTAGE) as page:
        is_live(page)
        page.run("""{
            const real = window.realFetch = fetch;
            window.fetch = (path, options) => (path.includes('/watch') ? Promise.resolve(new Response('', {status: 502})) : real(path, options));
        }""")
        server.stop()
        server.start()
        page.wait_text("Values may be old. The request failed with HTTP 502.")
        page.run("window.fetch = realFetch")
        is_live(page)


def log_in(page, password, text="Log in to this server."):
    page.wait("document.querySelector('dialog[open] p')?.textContent === %s" % json.dumps(text))
    sign_in(page, "ann", password)


def change_password(server):
    server.change_accounts("users/ann", {"user": "ann", "password": "newpw"}, "root:rootpw")


def cancel_ended_login(page):
    page.wait("document.querySelector('dialog[open] p')?.textContent === %s" % json.dumps(ENDED))
    page.wait_text("Guests may not read /app/k.")
    page.click("dialog .cancel")
    page.wait("!document.querySelector('dialog') && document.getElementById('bar').textContent.startsWith(%s)" % json.dumps(ENDED))
    assert "hunter2" not in page.run("document.body.textContent")


def test_a_login_ends_while_the_leader_is_lost():
    with Cluster(3) as group:
        group.start()
        m = follower_of(group)
        m.insist("/app/k", "hunter2")
        m.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(m, "#/app/k", expected=OUTAGE) as page:
            log_in(page, "annpw")
            shows(page, "hunter2")
            group.leader().kill()
            change_password(m)
            cancel_ended_login(page)
            for other in group.running():
                if other is not m:
                    other.kill()
            page.wait_text(ENDED + " The cluster has no leader.")
            page.click("#who")
            log_in(page, "newpw", ENDED)
            shows(page, "hunter2")
            page.wait("document.getElementById('bar').textContent.startsWith('The cluster has no leader.')")


def test_a_login_ends_while_its_own_member_is_lost():
    with Cluster(3) as group:
        group.start()
        leader, follower = group.leader(), follower_of(group)
        leader.insist("/app/k", "hunter2")
        leader.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(leader, "#/app/k", expected=OUTAGE) as page:
            log_in(page, "annpw")
            shows(page, "hunter2")
            leader.kill()
            page.wait_text("No response from this server.")
            change_password(follower)
            leader.launch(group.initial())
            cancel_ended_login(page)


def test_an_ended_login_shows_the_bar_and_no_values():
    with Member() as server:
        put(server, "/app/k", "hunter2")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server, "#/app/k") as page:
            log_in(page, "annpw")
            shows(page, "hunter2")
            change_password(server)
            cancel_ended_login(page)
            look_at(page, "ended-login")
            page.click("#who")
            log_in(page, "newpw", ENDED)
            shows(page, "hunter2")
            is_live(page)


def test_typed_text_outlasts_an_ended_login():
    with Member() as server:
        put(server, "/app/k", "1")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server, "#/app/k") as page:
            log_in(page, "annpw")
            page.click("button.edit")
            retype(page, "textarea", "mine")
            change_password(server)
            log_in(page, "newpw", ENDED)
            is_live(page)
            page.click(".editor button.main")
            assert settle(page) is None and server.get("/app/k") == "mine"


def test_log_out_leaves_nothing():
    with Member() as server:
        put(server, "/app/k", "hunter2")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server, "#/app/k") as page:
            log_in(page, "annpw")
            page.click("button.edit")
            show_values(page)
            retype(page, "textarea", "hunter3")
            look_at(page, "logged-in")
            page.click("#log-out")
            page.click("dialog .cancel")
            assert settle(page) == "" and page.run("document.querySelector('textarea').value") == "hunter3"
            page.activate("#log-out")
            page.click("dialog .danger")
            page.wait_text("Guests may not read /.")
            assert "hunter" not in page.run("document.body.textContent") and "Log out" not in page.text()
            log_in(page, "annpw")
            page.wait_text("Values")
            go(page, "/app/k")
            shows(page, "hunter2")
            assert "Show values" in page.text() and "Unsaved" not in page.text()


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


def test_the_search_for_a_deletion_goes_on_after_20000_changes():
    with Member() as server, Tab(server, "#members") as page:
        assert server.ask("PUT", "/v2/history/").status == 201
        for top, later in ("/at", 19999), ("/beyond", 20000):
            put(server, top + "/gone", "1")
            server.ctl("rm", top + "/gone")
            for first in range(0, later, 4000):
                then = [{"action": "set", "key": "%s/beats/%d" % (top, n), "value": "up"} for n in range(min(4000, later - first))]
                assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
            for n in range(20):
                put(server, top + "/beat", str(n))
            go(page, top)
            page.wait_text("changed %s/beat" % top)
            page.activate("button.skip")
            if top == "/beyond":
                page.wait_text("No deletion was found in the 20,000 changes in between.")
                page.activate("button.skip")
            page.wait_text("deleted %s/gone" % top)
            assert "No deletion" not in page.text()


def test_the_last_page_is_offered_for_up_to_20000_jobs():
    with Member() as server:
        for _ in range(5):
            assert server.ask("POST", "/v2/txn", {"then": [{"action": "append", "key": "/q", "value": "a"}] * 4000}).status == 200
        with Tab(server, "#/q") as page:
            page.activate(".pager .last")
            page.wait_text("Page 1000 · 20 of 20,000 jobs")
            server.ctl("mk", "--in-order", "/q", "b")
            page.wait_text("20 of 20,001 jobs")
            assert not page.run("!!document.querySelector('.pager .last')")
            page.activate(".pager .next")
            page.wait_text("Page 1001 · 1 of 20,001 jobs")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(main())
