#!/usr/bin/env python3
# suites: slow
"""live.py [TEST...] - the web page follows the server, and keeps what is open, pressed, focused or selected meanwhile."""
import pathlib
import sys

from lib.member import Member
from system.pop.helpers import queues
from system.ui.helpers.machine_reports import report, store
from system.ui.helpers.tab import Tab, go, look_at, main, put, says, settle

TRANSACTIONS = "document.querySelectorAll('.transaction').length"


def beat(server, page, first, count):
    """Writes a heartbeat COUNT times, and waits until History has the last."""
    for n in range(first, first + count):
        put(server, "/app/beat", "beat %d." % n, ttl=3600)
    page.wait("document.querySelector('.transaction')?.textContent.includes('+ beat %d.')" % n)


def click_slowly(page, selector, meanwhile):
    """Calls MEANWHILE between the two halves of a click."""
    page.wait("!!document.querySelector(%r)" % selector)
    page.run("import('./keys.js').then(keys => keys.refreshPanel())")  # so that no late section moves it
    page.wait("!document.querySelector('.unchecked')")
    box = page.run("(e => (e.scrollIntoView({block: 'nearest'}), e.getBoundingClientRect().toJSON()))(document.querySelector(%r))" % selector)
    point = {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2, "button": "left", "clickCount": 1}
    page.command("Input.dispatchMouseEvent", type="mousePressed", **point)
    meanwhile()
    page.command("Input.dispatchMouseEvent", type="mouseReleased", **point)


def write_and_draw(server, page, key, value):
    """Returns when the page has done all that it does for this write."""
    put(server, key, value)
    page.wait("import('./tree.js').then(tree => tree.find(%r)?.value === %r)" % (key, value))
    page.run("import('./keys.js').then(keys => (keys.countDown(), keys.refreshPanel()))")


def test_older_changes_stay_open_beside_a_heartbeat():
    with Member() as server:
        for value in "good", "bad":
            put(server, "/app/port", value)
        with Tab(server, "#/app") as page:
            beat(server, page, 0, 25)
            assert page.run(TRANSACTIONS) == 20
            page.activate("button.older")
            page.wait("!document.querySelector('.unchecked') && %s === 27" % TRANSACTIONS)
            page.run("document.querySelector('.transaction:nth-last-child(2) .undo').focus()")
            beat(server, page, 25, 3)
            assert page.run(TRANSACTIONS) == 30 and not page.run("!!document.querySelector('.between, .older')")
            beat(server, page, 28, 30)
            assert page.run(TRANSACTIONS) == 47
            look_at(page, "gap")
            page.activate("button.between")
            page.wait("%s === 60 && !document.querySelector('.between, .older')" % TRANSACTIONS)
            page.press("Enter")
            says(page, "dialog", "change /app/port")
            page.activate("dialog button.main")
            assert settle(page) is None and server.get("/app/port") == "good"
            server.ctl("history", "--off", "/")
            page.wait(TRANSACTIONS + " === 0")


def test_a_click_outlasts_a_write():
    with Member() as server:
        put(server, "/app/counter", "0")
        put(server, "/app/z", "0")
        with Tab(server, "#/app/counter") as page:
            click_slowly(page, "button.edit", lambda: write_and_draw(server, page, "/app/counter", "1"))
            page.wait("document.activeElement.matches('textarea')")
            page.press("Escape")
            click_slowly(page, "[id='row/app/z']", lambda: write_and_draw(server, page, "/app/moves-the-row", "1"))
            says(page, ".heading", "/app/z")
            says(page, "#rows", "moves-the-row")
            go(page, "/app")
            page.wait_text("created /app/moves-the-row")
            click_slowly(page, "button.undo", lambda: write_and_draw(server, page, "/app/moves-the-button", "1"))
            says(page, "dialog", "delete /app/moves-the-row")


def test_the_panel_of_a_busy_key_keeps_its_state():
    lines = "\n".join(map(str, range(200)))
    with Member() as server:
        for n in range(25):
            put(server, "/k", "%d\n%s" % (n, lines))
        with Tab(server, "#/k") as page:
            page.activate("button.older")
            page.wait(TRANSACTIONS + " === 25")
            page.run("document.querySelector('pre.value').scrollTop = 500; document.querySelector('button.edit').focus()")
            write_and_draw(server, page, "/k", "new\n" + lines)
            page.wait(TRANSACTIONS + " === 26")
            assert page.run("document.querySelector('pre.value').scrollTop") == 500
            page.press("Enter")
            assert page.wait("document.querySelector('textarea')?.value") == "new\n" + lines


def test_the_facts_of_a_busy_key_stay_in_sight():
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server, "#/k") as page:
            says(page, ".facts", "version 1")
            page.run("""new MutationObserver(() => { window.wasEmpty ||= !document.querySelector('.facts').textContent; })
                .observe(document.getElementById('panel'), {subtree: true, childList: true, characterData: true})""")
            for n in 2, 3:
                put(server, "/k", str(n))
                says(page, ".facts", "version %d" % n)
            assert page.run("window.wasEmpty") is False


def test_an_upload_replaces_only_the_value_that_was_shown_at_its_click():
    """The browser's file chooser covers the page meanwhile."""
    with Member() as server:
        put(server, "/k", "old")
        path = pathlib.Path(server.dir, "file")
        path.write_text("mine", "ascii")
        with Tab(server, "#/k") as page:
            page.command("Page.setInterceptFileChooserDialog", enabled=True)
            for is_changed in True, False:
                page.click("[type=file] + button")
                if is_changed:
                    put(server, "/k", "theirs")
                    says(page, "pre.value", "theirs")
                page.choose_file(path)
                page.activate("dialog button.main")
                refusal = "Somebody has changed this key. Look at it again first."
                assert (settle(page), server.get("/k")) == ((refusal, "theirs") if is_changed else (None, "mine"))
                page.press("Escape")
                page.wait("!document.querySelector('dialog')")


def test_a_second_finger_drops_no_update():
    touch = "document.querySelector(%r).dispatchEvent(new PointerEvent(%r, {bubbles: true}))"
    with Member() as server:
        put(server, "/k", "old")
        with Tab(server, "#/k") as page:
            says(page, "pre.value", "old")
            page.run(touch % ("button.edit", "pointerdown"))
            write_and_draw(server, page, "/k", "new")
            page.run(touch % ("h1", "pointerdown"))
            page.run(touch % ("h1", "pointerup"))
            says(page, "pre.value", "new")


def test_a_row_of_a_table_keeps_its_focus_and_its_selection():
    with Member() as server:
        put(server, "/app/m", "1")
        fine = report(server, "/app/m")
        store(server, {"web1": fine, "web2": fine})
        with Tab(server, "#/app") as page:
            page.wait("(link => (link?.focus(), !!link))(document.querySelector('.values a'))")
            write_and_draw(server, page, "/app/a", "1")
            page.press("Enter")
            page.wait("location.hash === '#/app/m'")
            go(page, "machines")
            says(page, "#fleet", "2 machines: 2 current")
            page.run("getSelection().selectAllChildren(document.querySelector('#machine-rows tr:last-child td'))")
            store(server, {"web0": fine})
            says(page, "#fleet", "3 machines: 3 current")
            assert page.run("String(getSelection())") == "web2"
            go(page, "members")
            page.wait("!document.getElementById('members').hidden && !!document.querySelector('#member-rows td')")
            page.run("getSelection().selectAllChildren(document.querySelector('#member-rows [title=Address]'))")
            address = page.run("String(getSelection())")
            assert page.run("import('./members.js').then(members => members.readStatus()).then(() => String(getSelection()))") == address != ""


def test_a_refreshed_ttl_is_shown():
    """A refresh is no event. It can shorten a TTL, and give one to a key or directory that had none."""
    with Member() as server:
        for key in "/app/a", "/app/b", "/app/c", "/app/d/k":
            put(server, key, "1", **{"ttl": 3 * 86400} if key < "/app/c" else {})
        with Tab(server, "#/app/a") as page:
            says(page, ".expiry", "expires in 2 d 23 h")
            for key, fields in ("a", "ttl=7100"), ("c", "ttl=7100"), ("d", "ttl=7100&dir=true"), ("b", "ttl=700000"):
                assert server.ask("PUT", "/v2/keys/app/" + key, "refresh=true&prevExist=true&" + fields).status == 200
            page.wait("[...document.querySelectorAll('.row .ttl')].map(e => e.textContent.slice(0, 3)).join() === ',1 h,8 d,1 h,1 h'")
            says(page, ".expiry", "expires in 1 h")


def test_one_click_finds_a_deletion_beside_a_heartbeat_a_lock_and_a_queue():
    with Member() as server:
        for key in "/app/db/host", "/app/port":
            put(server, key, "1")
        server.ctl("rm", "-r", "/app/db")
        for n in range(15):
            put(server, "/app/beat", str(n), ttl=3600)
            put(server, "/app/lock", "", ttl=3600)
            assert server.ask("DELETE", "/v2/keys/app/lock").status == 200
            queues.add(server, "a", queue="/app/jobs")
            queues.take(server, queue="/app/jobs")
        with Tab(server, "#/app") as page:
            page.activate("button.skip")
            says(page, ".between + .transaction", "deleted /app/db/")
            assert page.run(TRANSACTIONS) == 23 and not page.run("!!document.querySelector('.skip')")
            page.run("document.querySelector('.between').scrollIntoView({block: 'center'})")
            look_at(page, "found-deletion")
            page.activate(".between + .transaction .undo")
            page.activate("dialog button.main")
            assert settle(page) is None and server.get("/app/db/host") == "1"
            go(page, "/app/lock")
            says(page, "#panel", "There is no such key.")
            page.activate("button.skip")
            says(page, ".note", "No deletion was found. The search leaves out")
            assert page.run(TRANSACTIONS) == 20


if __name__ == "__main__":
    sys.exit(main())
