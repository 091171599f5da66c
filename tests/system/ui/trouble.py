#!/usr/bin/env python3
# suites: release long
"""The page at /ui/ when servers fail, users may not do everything, or nobody looks at it. Runs in Debian's headless Chromium;
skipped where there is none. $COPSE is the program. Standard library only.

  trouble.py [NAME ...]     all tests, or those named
"""
import base64
import json
import os
import pathlib
import shutil
import sys

from lib.client import JSON
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.member import Member
from system.ui.helpers.tab import HIDE, SHOW, Tab, fill, go, look_at, main, put, settle, show_short_lived, sign_in

# Holds a request until goOn() is called. The page has several under way, in any order, so that releases all that are held.
HOLD = """await new Promise(resolve => {
    const earlier = window.goOn;
    window.goOn = () => { earlier?.(); resolve(); };
});"""
# The page's limits of 30 s end only when endTimeLimits() is called.
OWN_TIME_LIMITS = """{
    const [set, clear, limits] = [setTimeout, clearTimeout, new Set()];
    window.setTimeout = (call, ms, ...rest) => (ms === 30000 ? (limits.add(call), call) : set(call, ms, ...rest));
    window.clearTimeout = timer => limits.delete(timer) || clear(timer);
    window.endTimeLimits = () => [...limits].forEach(call => call());
}"""


def test_a_tab_is_shown_while_it_loads():
    """The stream that begins then belongs to a tree that the page is about to drop. Its events must not count for the next tree."""
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server) as page:
            change_requests(page, "/", """
                if (path.includes('/rights') && !window.goOn) await new Promise(resolve => { window.goOn = resolve; });
                if (path.includes('/keys/?') && window.isCut) {
                    window.isCut = false;
                    await new Promise((_, reject) => { window.fail = () => reject(new TypeError('cut off')); });
                }
                if (path.includes('/watch')) {
                    const response = await real(path, options), [ours, theirs] = response.body.tee();
                    (async () => {
                        for await (const part of ours) window.heard += new TextDecoder().decode(part);
                    })().catch(() => {});
                    return new Response(theirs, response);
                }""")
            page.wait("!!window.goOn")
            page.run(HIDE + ";" + SHOW)
            page.wait("document.querySelector('.row .name')?.textContent === 'k' && !document.getElementById('live').hidden")
            page.run("window.isCut = true; goOn()")
            page.wait("!!window.fail")
            put(server, "/k2", "2")
            page.wait("window.heard?.includes('/k2')")
            page.run("fail()")
            page.wait_text("k2")


def test_changes_are_shown_without_frames():
    """A browser may give no animation frames to a tab that it calls visible."""
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server) as page:
            page.wait_text("Choose a key")
            page.run("window.requestAnimationFrame = () => 1; " + HIDE)
            put(server, "/k2", "2")
            page.run(SHOW)
            page.wait_text("k2")


def test_a_loading_page_claims_nothing():
    """It says neither that there are no keys, nor that it is live."""
    below_rows = "getComputedStyle(document.getElementById('rows'), '::after').content"
    with Member() as server:
        put(server, "/k", "1")
        server.ask("DELETE", "/v2/keys/k")
        with Tab(server) as page:
            change_requests(page, "/v2/", """
                if (path.includes('/watch')) await new Promise(resolve => { window.startWatch = resolve; });
                if (path.includes('/keys') && !window.mayRead) %s""" % HOLD)
            page.wait("!!window.goOn")
            assert page.run(below_rows) == "none"
            page.run("window.mayRead = true; goOn()")
            page.wait("!!window.startWatch && %s.includes('Nothing here')" % below_rows)
            page.run("document.getElementById('live').hidden = false")  # until the next tick
            page.wait("document.getElementById('live').hidden")
            page.run("startWatch()")
            page.wait("!document.getElementById('live').hidden")


def test_background_tabs_are_silent():
    """Browsers allow six connections to a server."""
    with Member() as server:
        put(server, "/k", "1")
        tabs = []
        for _ in range(10):
            tabs.append(Tab(server))
            tab = tabs[-1]
            tab.page.wait_text("Choose a key")
            tab.page.run(HIDE)
        wait_for(lambda: server.watchers() == 0, "no stream stays open")
        put(server, "/k2", "2")
        tabs[0].page.run(SHOW)
        tabs[0].page.wait_text("k2")
        for tab in tabs:
            tab.__exit__(None)


def test_hidden_tabs_ask_nothing():
    """Though the time of what they show is over."""
    with Member() as server:
        fill(server)
        with Tab(server, "#/app/late") as page:
            page.wait_text("Members")
            show_short_lived(server, page, "/app/late", "x", "expires in")
            page.run(HIDE)
            known = len(page.addresses)
            wait_for(lambda: server.ask("GET", "/v2/keys/app/late")[0] == 404, "the key expires")
            page.run("""(async () => { window.ticks = 0; setInterval(() => { window.ticks++; }, 1000); })()""")
            page.wait("window.ticks >= 3")
            assert page.addresses[known:] == [], page.addresses[known:]
            page.run(SHOW)
            page.wait_text("There is no such key.")


def test_a_late_frame_asks_nothing():
    """The frame that draws the last event comes after the tab is hidden."""
    with Member() as server:
        fill(server)
        with Tab(server, "#/app/motd") as page:
            page.wait_text("This member remembers changes")
            page.run(HIDE)
            known = len(page.addresses)
            event = server.ask("PUT", "/v2/keys/app/motd", "value=%FF")[1]  # the panel reads a binary value by itself
            page.run("""(async () => {
                (await import('./tree.js')).receive(%s);
                (await import('./keys.js')).countDown(); // draws as a frame does
            })()""" % json.dumps(json.loads(event)))
            page.wait("!document.getElementById('rows').textContent.includes('Maintenance')")
            assert page.addresses[known:] == [], page.addresses[known:]
            page.run(SHOW)
            page.wait_text("This is binary")


def test_a_late_panel_asks_nothing():
    """The tab is hidden while the panel waits for the server."""
    with Member() as server:
        fill(server)
        with Tab(server, "#/app/motd") as page:
            change_requests(page, "/keys/services?keys&depth=0", """
                const response = await real(path, options);
                %s
                return response;""" % HOLD)
            page.wait_text("This member remembers changes")
            go(page, "/services")
            page.wait("!!window.goOn")
            page.run(HIDE)
            known = len(page.addresses)
            page.run("goOn()")
            page.wait_text("4 keys")
            assert page.addresses[known:] == [], page.addresses[known:]
            page.run(SHOW)
            page.wait_text("This member remembers changes")


def test_refreshed_keys_count_on_out_of_sight():
    with Member() as server:
        for i in range(100):
            put(server, "/k%02d" % i, "x")

        with Tab(server, "#/k99") as page:
            page.wait_text("created")

            def is_refreshed():
                show_short_lived(server, page, "/k99", "x", "expires in")
                page.run("document.getElementById('tree').scrollTop = 0")
                return server.ask("PUT", "/v2/keys/k99", "refresh=true&ttl=300")[0] == 200  # no event
            wait_for(is_refreshed, "the key expires before it is refreshed")
            page.wait("document.querySelector('#panel .ttl')?.textContent.includes('min')")


def test_failures_are_shown():
    with Cluster(3) as group:
        group.start()
        leader = group.leader()
        m, other = [m for m in group.all if m is not leader]
        m.insist("/k", "1")
        with Tab(m, "#members", expected=("Failed to load", "Failed to fetch", "network error")) as page:
            page.wait("document.getElementById('count')?.textContent === '3 of 3'")
            other.kill()
            page.wait("document.querySelector('.error #count')?.textContent === '2 of 3'")
            page.wait_text("one more failure stops writes")
            page.wait("/%s\\s+unknown\\s+unreachable for \\d+ \\w+\\s+unknown/.test(document.body.innerText)" % other.name)
            page.wait_text("copse member remove")
            look_at(page, "members")
            go(page, "/k")
            page.click("button.edit")
            page.wait("document.activeElement.tagName === 'TEXTAREA'")
            leader.kill()
            page.wait_text("The cluster has no leader.")
            assert "Waiting for the cluster" in page.run("document.querySelector('button.main').click(), document.body.innerText")
            page.wait_text("The cluster has no leader, or is too slow.")
            page.click("button[title=Esc]")
            page.wait("document.getElementById('keys').getBoundingClientRect().bottom"
                      " <= document.getElementById('bar').getBoundingClientRect().top", "the message covers nothing")
            m.kill()
            page.wait_text("No response from this server.")
            page.wait("document.querySelector('.error #count')?.textContent === 'unknown'")
            group.start()
            m.insist("/k", "2")
            page.wait("document.querySelector('pre')?.textContent === '2' && !document.getElementById('bar').textContent")


def change_requests(page, word, script):
    """From the next load on, SCRIPT runs before each request with WORD in its address. Loads the page again."""
    page.command("Page.addScriptToEvaluateOnNewDocument", source="""{
        const real = fetch;
        window.isChanged = true;
        window.fetch = async (path, options) => {
            if (path.includes(%s)) { %s }
            return real(path, options);
        };
    }""" % (json.dumps(word), script))
    page.wait_text("Members")
    page.command("Page.reload")
    page.wait("window.isChanged")


def test_a_slow_link_shows_no_other_key():
    with Member() as server:
        fill(server)
        with Tab(server, "#/app/motd") as page:
            change_requests(page, "/keys/app/?", HOLD)
            page.wait("!!window.goOn && !!document.querySelector('.row')")
            assert page.run("document.getElementById('panel').textContent") == ""
            page.run("goOn()")
            page.wait_text("created")


def test_a_failed_read_is_tried_again():
    with Member() as server:
        fill(server)
        with Tab(server, "#/services") as page:
            change_requests(page, "depth=0", "if (!window.hasFailed) { window.hasFailed = true; throw new TypeError('cut off'); }")
            page.wait("window.hasFailed")
            page.wait_text("4 keys")


# As a gateway whose cache ignores Cache-Control. The stream of events never ends, so no cache can keep it.
CACHE = """if (!options.method && !path.includes('/watch')) {
    window.cached ??= {};
    window.cached[path] ??= real(path, options);
    return (await window.cached[path]).clone();
}"""


def test_no_write_relies_on_a_cached_read():
    with Member() as server:
        put(server, "/d/k", "1")
        with Tab(server, "#/d/k") as page:
            change_requests(page, "/v2/", CACHE)
            for ttl in 1000, 9000:
                server.ask("PUT", "/v2/keys/d/k", "refresh=true&ttl=%d" % ttl)
                page.click("button.edit")
                page.type("+")
                page.click(".editor button.main")
                assert settle(page) is None and server.node("/d/k")["ttl"] > ttl / 2
            go(page, "/d")
            page.wait_text("1 key")
            page.click("button.danger")
            page.wait_text("Type d to confirm.")
            put(server, "/d/second", "2")
            page.type("d")
            page.press("Enter")
            assert "now has 2 keys" in settle(page)
            put(server, "/d/third", "3")
            page.press("Enter")
            assert "now has 3 keys" in settle(page) and server.get("/d/k") == "1++"


# Ways in which a request fails: what fetch() does, and what the page must say.
FAILURES = (
    ("throw new TypeError('Failed to fetch')", "No response from this server."),
    ("return new Response(new ReadableStream({pull: stream => stream.error(new TypeError('network error'))}))", "The connection to this server broke off."),
    ("return new Response('<h1>Bad Gateway</h1>', {status: 502, headers: {'Content-Type': 'text/html'}})", "The request failed with HTTP 502."),
    ("return new Response('', {status: 504})", "The request failed with HTTP 504."),
    ("return new Response('{cut', {status: 500})", "The response is not that of copse."))


def test_each_failed_request_is_told_in_plain_words():
    def fails(button, place, words, methods="GET PUT POST DELETE"):
        """Returns the last but one message, that of HTTP 504."""
        said = []
        for script, reason in FAILURES:
            page.wait("!!document.querySelector(%r)" % button)
            page.run("window.fail = method => { if (%r.includes(method)) { %s } }" % (methods, script))
            page.activate(button)
            said.append(page.wait("[...document.querySelectorAll(%r)].map(e => e.textContent).find(text => text.includes(%r))" % (place, reason)))
            assert said[-1].startswith(words + reason) or "not that of copse" in reason, said
            if place == "dialog p":
                page.press("Escape")
                page.wait("!document.querySelector('dialog')")
        page.run("window.fail = null")
        return said[-2]

    with Member() as server:
        assert server.ask("PUT", "/v2/history/app").status == 201
        for n in range(25):
            put(server, "/app/k", str(n))
        with Tab(server, "#/app") as page:
            change_requests(page, "/v2/", "const failed = window.fail?.(options.method ?? 'GET'); if (failed) return failed;")
            fails("button.older", "dialog p", "The older changes cannot be read. ")
            fails("button.danger", "dialog p", "Not deleted. ")
            assert "may still happen" not in fails("button.undo", ".transaction .error", "")
            go(page, "/app/k")
            fails("button.download", "dialog p", "Not downloaded. ")
            page.click("button.edit")
            assert "may still happen" not in fails(".editor button.main", ".editor [role=alert]", "Not saved. ")
            assert "may still happen" in fails(".editor button.main", ".editor [role=alert]", "", methods="PUT")
            go(page, "machines")
            page.run("window.fail = () => new Response('<h1>Log in</h1>')")
            page.wait_text("The reports cannot be read. The response is not that of copse.")


def test_a_silent_stream_is_opened_again():
    """As behind a balancer: other requests are answered, but the time for the next line passes, and then that for the next head."""
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server) as page:
            page.command("Page.addScriptToEvaluateOnNewDocument", source=OWN_TIME_LIMITS)
            change_requests(page, "/watch", """
                window.streams = (window.streams ?? 0) + 1;
                if (window.streams === 2) await new Promise((_, reject) => { options.signal.onabort = () => reject(options.signal.reason); });""")
            page.wait("window.streams === 1 && !document.getElementById('live').hidden")
            page.run("endTimeLimits()")
            page.wait("window.streams === 2 && document.getElementById('live').hidden")
            put(server, "/k2", "2")
            page.run("endTimeLimits()")
            page.wait("window.streams === 3 && !document.getElementById('live').hidden")
            page.wait_text("k2")


def test_a_stopped_server_and_a_changed_file_are_told_in_plain_words():
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server, "#/k", expected=("Failed to load",)) as page:
            path = pathlib.Path(server.dir, "chosen")
            path.write_text("2", "ascii")
            page.wait_text("Download")
            page.choose_file(path)
            page.wait_text("Replace /k with chosen")
            path.unlink()
            page.click("dialog button.main")
            page.wait_text("chosen cannot be read.")
            page.press("Escape")
            page.click("button.edit")
            server.stop()
            page.click("button.main")
            page.wait_text("Not saved. No response from this server.")
            look_at(page, "stopped")


def test_other_data_replaces_what_is_shown():
    """A server that begins anew has smaller indexes than the page has seen."""
    with Member() as server:
        fill(server)
        put(server, "/app/version", "9")
        with Tab(server, "#/app/version", expected=("Failed to load", "Failed to fetch", "network error")) as page:
            page.wait("document.querySelector('pre')?.textContent === '9'")
            server.stop()
            shutil.rmtree(server.data)
            server.start()
            put(server, "/app/version", "new")
            page.wait("document.querySelector('pre')?.textContent === 'new'")
            page.wait("[...document.querySelectorAll('.row .name')].map(e => e.textContent).join() === 'app/,version'")


def test_a_sick_member_says_why_it_turns_requests_away():
    with Cluster(3) as group:
        group.start()
        m = group.all[0]
        m.insist("/k", "1")
        with Tab(m, "#/k", expected=("Failed to load",)) as page:
            page.wait("document.querySelector('pre')?.textContent === '1'")
            page.click("button.edit")
            page.wait("document.activeElement.tagName === 'TEXTAREA'")
            os.rename(m.data, m.data + ".away")
            wait_for(lambda: m.ask("PUT", "/v2/keys/other", "value=1").is_turned_away, "it takes writes")
            page.activate("button.main")
            page.wait_text("Use another member: files of the log are gone")
            page.click("button[title=Esc]")
            os.rename(m.data + ".away", m.data)
            change_requests(page, "/v2/keys", "if (!window.isWell) return new Response('', {status: 503, headers: {'X-Copse-Sick': 'stalled'}});")
            page.wait("document.getElementById('bar')?.textContent === 'Use another member: stalled'")
            page.run("window.isWell = true")
            page.wait("document.querySelector('pre')?.textContent === '1' && !document.getElementById('bar').textContent")


def test_users_sign_in_without_a_leader():
    with Cluster(3, "--auth-guest=closed") as group:
        group.start()
        m, *others = group.all
        m.insist("/a/b", "1")
        for path, body in ("users/root", '{"user": "root", "password": "pw"}'), ("enable", ""):
            wait_for(lambda path=path, body=body: m.ask("PUT", "/v2/auth/" + path, body, JSON)[0] in (200, 201), path)
        for other in others:
            other.kill()
        with Tab(m, expected=("status of 4", "status of 5")) as page:
            page.wait_text("Log in to this server.")
            sign_in(page, "root", "pw")
            page.wait_text("a/")


def test_users_see_what_they_may():
    root = {"Authorization": "Basic " + base64.b64encode(b"root:pw").decode()}
    with Member("--auth-guest=closed") as server:
        fill(server)
        put(server, "/apple/pie", "x")
        for path, body in (("users/root", {"user": "root", "password": "pw"}),
                           ("roles/r", {"role": "r", "permissions": {
                               "kv": {"read": ["/app/*", "/apple/*", "/services/db/*", "/locks/deploy"], "write": []}}}),
                           ("users/alice", {"user": "alice", "password": "päss", "roles": ["r"]}), ("enable", None)):
            status, answer = server.ask("PUT", "/v2/auth/" + path, body and json.dumps(body), root)
            assert status in (200, 201), (path, status, answer)
        with Tab(server) as page:
            page.wait_text("Log in to this server.")
            assert page.run("document.querySelectorAll('dialog').length") == 1
            page.press("Escape")
            page.wait_text("Guests may not read /.")
            page.wait("!document.querySelector('dialog')")
            page.click("#who")
            sign_in(page, "alice", "wrong")
            page.wait_text("Wrong user or password.")
            page.run("document.querySelector('[type=password]').select()")
            page.type("päss")
            page.press("Enter")
            page.wait_text("_owner")
            assert page.run("[location.hash, document.querySelectorAll('dialog').length]") == ["#/app", 0]
            for at, text in (("/apple/pie", "1 byte"), ("/services/db/primary", "10.0.0.7:5432"), ("/locks/deploy", "build-7"),
                             ("/services/web/web1", "alice may not read /services/web/web1.")):
                go(page, at)
                page.wait_text(text)
            look_at(page, "rights")
            for key in "/locks/deploy", "/apple/pie":
                server.ask("PUT", "/v2/keys" + key, "value=new" + key, user="root:pw")
                page.wait_text("new" + key)
            assert not page.run("!!document.querySelector('dialog')")
            page.click("#rows > :nth-child(3)")
            page.wait_text('"host": "10.0.0.7"')
            go(page, "/app/motd/")
            page.wait("document.querySelector('pre')?.textContent.startsWith('Maintenance')")
            go(page, "/app/config")
            page.wait_text('"host": "10.0.0.7"')
            go(page, "new")
            page.wait("document.activeElement.value === '/app/'")
            page.type("more")
            page.click("button.main")
            page.wait_text("alice is logged in, but lacks permission to write /app/more.")
            sign_in(page, "root", "pw")
            page.wait("location.hash === '#/app/more'")
            assert not page.run("document.cookie + JSON.stringify({...localStorage, ...sessionStorage})").strip("{}")
        with Tab(server, "#/app/motd") as page:  # a link
            page.wait_text("Log in to this server.")
            sign_in(page, "alice", "päss")
            page.wait("document.querySelector('pre')?.textContent.startsWith('Maintenance') && !document.querySelector('dialog')")
        assert server.read("/ui/rights")["read"] == [] and server.ask("GET", "/ui/rights", user="alice:wrong").status == 401


if __name__ == "__main__":
    sys.exit(main())
