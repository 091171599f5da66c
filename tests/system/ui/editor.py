#!/usr/bin/env python3
# suites: release
"""editor.py [TEST...] - the editor of the web page, and what the page offers before a click."""
import sys

from lib.harness import wait_for
from lib.member import Member
from system.ui.browser import CTRL, SHIFT
from system.ui.helpers.machine_reports import report, store
from system.ui.helpers.tab import Tab, go, look_at, main, nodes_of, put, retype, settle, sign_in

FILE = "".join("setting_%d = %s\n" % (n, "value " * (40 if n == 5 else 1)) for n in range(1, 172))
TEXT, NUMBERS = "document.querySelector('textarea')", "document.querySelector('.numbers')"
SHOWS_TREE = "document.getElementById('tree').checkVisibility()"
OFFERS = "[...document.querySelectorAll('#keys :is(button, .button)')].filter(e => e.checkVisibility()).map(e => e.textContent).join()"


def box_of(page, selector):
    return page.run("document.querySelector(%r).getBoundingClientRect().toJSON()" % selector)


def test_a_file_fills_the_window_from_its_top():
    with Member() as server:
        put(server, "/site/app.conf", FILE)
        store(server, {"web%d" % n: report(server, "/site") for n in range(5)})
        for width in 375, 1280:
            with Tab(server, "#/site/app.conf", width=width, height=760) as page:
                page.click("button.edit")
                page.wait("document.querySelector('.editor h2')?.textContent.startsWith('Pulled by 5 machines')")
                assert page.run(f"[{TEXT}.scrollTop, {TEXT}.selectionStart]") == [0, 0]
                text = box_of(page, "textarea")
                assert text["height"] > 450 and text["width"] > width - 100, text
                look_at(page, "editor")
                page.look(width)
                page.type("new\n")
                assert page.run(NUMBERS + ".textContent").split() == [str(n) for n in range(1, 174)]
                page.run(TEXT + ".scrollTop = 1e6")
                page.wait(f"{NUMBERS}.scrollTop > 0 && {NUMBERS}.scrollTop === {TEXT}.scrollTop")
                assert box_of(page, ".editor h2")["top"] > 0 and box_of(page, "button.main")["bottom"] <= 760
                put(server, "/site/app.conf", "width = %d " % width + FILE)
                page.click("button.main")
                page.wait_text("Somebody changed this key")
                look_at(page, "conflict")
                go(page, "members")
                page.wait_text("Unsaved text: /site/app.conf")
                look_at(page, "unsaved")


def test_a_short_value_is_edited_beside_the_tree():
    with Member() as server:
        for key in "/app/debug", "/app/other":
            put(server, key, "false")
        with Tab(server, "#/app/debug", width=1280) as page:
            page.click("button.edit")
            retype(page, "textarea", "tr")
            assert page.run(SHOWS_TREE) and box_of(page, "button.main")["bottom"] < 380
            save = box_of(page, "button.main")
            store(server, {"web1": report(server, "/app")})
            page.wait_text("Pulled by 1 machine")
            assert box_of(page, "button.main") == save
            look_at(page, "short-editor")
            page.click("#tree")
            for key in "n2/":
                page.press(key)
                assert page.run("[location.hash, document.activeElement.id]") == ["#/app/debug", "tree"], key
            page.click("[id='row/app/other']")
            page.wait_text("Unsaved text: /app/debug")
            page.click("button.edit")
            page.click("[id='row/app/other']")
            page.press("Delete")
            assert page.run("document.activeElement === " + TEXT)
            page.click("[id='row/app/other']")
            page.press("ArrowUp")
            page.wait("document.activeElement.value === 'tr'")
            page.type("ue")
            page.press("Enter", CTRL)
            assert settle(page) is None and (server.get("/app/debug"), server.get("/app/other")) == ("true", "false")


def test_the_editor_grows_with_its_text():
    with Member() as server:
        for value, typed in ("x" * 199, "yz"), ("x", "\ny"):
            put(server, "/k", value)
            with Tab(server, "#/k") as page:
                page.click("button.edit")
                page.type(typed[0])
                assert page.run(SHOWS_TREE)
                page.type(typed[1])
                assert not page.run(SHOWS_TREE) and page.run("document.activeElement.value") == value + typed


def test_the_line_end_of_a_single_line_is_marked():
    def shows(selector, *texts):
        page.wait("[...document.querySelectorAll(%r)].map(e => e.textContent).join() === %r" % (selector, ",".join(texts)))

    with Member() as server:
        for name, value in {"blank": "\n", "crlf": "a\r\n", "file": "a\nb\n", "host": "db2", "plain": "a"}.items():
            put(server, "/app/" + name, value)
        assert server.ask("PUT", "/v2/history/app").status == 201
        with Tab(server, "#/app/host") as page:
            page.click("button.edit")
            page.wait("document.activeElement === " + TEXT)
            page.press("Enter")
            page.click("button.main")
            shows("pre.value", "db2↵")
            assert server.get("/app/host") == "db2\n"
            shows(".transaction:first-child .diff > *", "- db2", "+ db2↵")
            shows(".row:not(.dir) .preview", "↵", "a↵", "a b ", "db2↵", "a")
            look_at(page, "line-end")
            go(page, "/app")
            shows(".values td + td", "↵", "a↵", "a\nb", "db2↵", "a")
            go(page, "/app/file")
            shows("pre.value", "a\nb\n")
            page.click("button.edit")
            put(server, "/app/file", "theirs\n")
            page.click(".editor button.main")
            shows(".sides pre", "theirs↵")


def test_only_what_is_permitted_is_offered():
    with Member() as server:
        assert server.ask("PUT", "/v2/history/app").status == 201
        for key in "/app/password", "/other/k":
            put(server, key, "hunter2")
        server.enable_accounts(ann=(["/app/*", "/other/*"], []), bob=(["/app/*", "/other/*"], ["/app/*"]))
        assert list(server.read("/ui/rights")) == ["read", "index"]
        for user, new, at_home in ("ann", "", "Sort by last write"), ("bob", "New,", "Upload,Delete,Sort by last write,Undo this change"):
            with Tab(server) as page:
                page.wait_text("Log in to this server.")
                sign_in(page, user, user + "pw")
                page.wait_text("created /app/password")
                page.wait_text("Values")
                page.wait("!document.querySelector('.unchecked')")
                assert page.run(OFFERS) == "Show values," + new + "Download," + at_home and "hunter2" not in page.text()
                go(page, "/other/k")
                page.wait_text("only root can now see and undo")
                assert page.run(OFFERS) == "Show values," + new + "Copy,Download" + (",Duplicate" if new else "")
                if user == "bob":
                    go(page, "/app")
                    page.click("button.danger")
                    page.wait_text("Type app to confirm.")
                    page.type("app")
                    page.press("Enter")
                    wait_for(lambda: server.ask("GET", "/v2/keys/app", user="root:rootpw").status == 404, "the directory stays")


def test_a_key_is_created_where_it_may_not_be_read():
    with Member() as server:
        put(server, "/drop/taken", "hunter2")
        put(server, "/pub/k", "1")
        server.enable_accounts(ann=([], ["/drop/*"]), bob=(["/pub/*"], ["/drop/*"]))
        for user in "ann", "bob":
            with Tab(server) as page:
                page.wait_text("Log in to this server.")
                sign_in(page, user, user + "pw")
                page.wait("!document.querySelector('dialog')")
                go(page, "/drop")
                page.wait_text("Choose New to create a key in /drop/*.")
                look_at(page, "write-only")
                page.click("#new-key")
                retype(page, "textarea", "one")
                retype(page, "input.name", "/drop/taken")
                page.press("Enter", CTRL)
                assert settle(page).startswith("Not saved. This key already exists, and you may not read it.")
                retype(page, "input.name", "/drop/" + user)
                for value in "one", "two":
                    retype(page, "textarea", value)
                    page.press("Enter", CTRL)
                    assert settle(page).startswith("Saved.") and server.get("/drop/" + user) == value
                put(server, "/drop/" + user, "hunter2")
                page.press("Enter", CTRL)
                assert settle(page).startswith("Not saved. Somebody has changed this key")
                assert server.get("/drop/taken") == server.get("/drop/" + user) == "hunter2" and "hunter2" not in page.text()


def test_a_missing_permission_to_write_is_named():
    with Member() as server:
        for key in "/own/k", "/pub/k":
            put(server, key, "1")
        server.enable_accounts(ann=(["/own/*", "/pub/*"], ["/own/*"]))
        with Tab(server) as page:
            page.wait_text("Log in to this server.")
            sign_in(page, "ann", "annpw")
            page.wait_text("Values")
            for key, title, kind in ("/own", "/own/", ""), ("/own/k", "/own/k", ""), ("/pub", "/pub/", "directory"), ("/pub/k", "/pub/k", "key"):
                go(page, key)
                page.wait("document.querySelector('.heading h1')?.textContent === %r" % title)
                assert ("ann may not change this " + kind in page.text()) == bool(kind)
            look_at(page, "read-only")
            page.click("#new-key")
            retype(page, "input.name", "/pub/new")
            page.press("Enter", CTRL)
            page.click("dialog button.cancel")
            said = settle(page)
            assert "ann" in said and "/pub/new" in said and "authentication" not in said


def test_a_phone_or_tablet_shows_no_shortcuts():
    with Member() as server, Tab(server) as page:
        page.wait_text("Choose New to create the first one")
        put(server, "/k", "1")
        page.wait_text("Choose a key")
        for width, has_touch, shows in (1200, False, True), (375, False, False), (375, True, False), (1024, True, False):
            page.look(width)
            page.command("Emulation.setTouchEmulationEnabled", enabled=has_touch)
            page.wait("['↑', 'Enter'].every(key => document.body.innerText.includes(key) === %s)" % str(shows).lower())
        look_at(page, "start")


def test_tab_indents_and_keeps_the_selection():
    with Member() as server, Tab(server) as page:
        for n, (value, indent) in enumerate((("a\nb\nc", "  "), ("a\nb\n    c", "    "), ("a\nb\n\tc", "\t"))):
            put(server, "/%d" % n, value)
            go(page, "/%d" % n)
            page.wait("document.querySelector('h1')?.textContent === '/%d'" % n)
            page.click("button.edit")
            page.press("Tab", repeats=1)
            assert page.run(TEXT + ".value") == 2 * indent + value
            page.press("z", CTRL, repeats=1)
            page.run(TEXT + ".setSelectionRange(1, 4)")
            page.press("Tab")
            page.press("Tab", SHIFT)
            page.type("1h")
            page.press("Tab")
            page.press(" ")
            assert settle(page) is None
            node = server.node("/%d" % n)
            assert node["value"] == indent + value.replace("b", indent + "b") and node["ttl"] > 60


def test_tab_indents_a_long_selection_in_one_step():
    with Member() as server:
        put(server, "/k", "line\n" * 300)
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            page.run(TEXT + ".select(); window.steps = 0; addEventListener('input', () => steps++)")
            page.press("Tab")
            assert page.run(f"[steps, {TEXT}.value]") == [1, "  line\n" * 300]


def test_times_are_understood_or_refused():
    with Member() as server:
        put(server, "/k", "v")
        with Tab(server, "#/k") as page:
            for text, seconds in ("24h", 86400), ("0", 0), (" 9000 ", 9000), ("1d 12h", 129600), ("1.1h", 3960), ("0s", 0), ("2w", 1209600), \
                    ("23 h 59 min", 86340):
                page.click("button.edit")
                retype(page, "input.time", text)
                page.press("Enter", CTRL)
                assert settle(page) is None
                assert seconds * 0.9 <= server.node("/k").get("ttl", 0) <= seconds, text
            page.click("button.edit")
            index = server.index()
            for text in "-1", "1e3", "5 months", "1M", "1h30", "1,5h", "0.4", "1ms", "1500ms", "9" * 400, "soon", " ":
                retype(page, "input.time", text)
                page.press("Enter", CTRL)
                assert settle(page).startswith("Not saved.") and server.index() == index, text


def test_times_are_shown_in_two_units():
    texts = {0: "0 s", 8: "8 s", 60: "1 min", 299: "4 min 59 s", 3601: "1 h", 86381: "23 h 59 min", 90000: "1 d 1 h", 315360000: "3650 d"}
    with Member() as server:
        put(server, "/k", "a\nb", ttl=86399)
        with Tab(server, "#/k") as page:
            assert page.run("import('./base.js').then(base => %s.map(base.timeText))" % list(texts)) == list(texts.values())
            page.wait_text("expires in 23 h 5")
            page.click("button.edit")
            assert page.run("document.querySelector('input.time').value").startswith("23 h 5")
            for typed, expiry in ("1830", " The key expires in 30 min"), ("0", " Esc closes"):
                retype(page, "input.time", typed)
                page.press("s", CTRL)
                assert settle(page).startswith("Saved." + expiry)


def test_format_changes_only_white_space():
    line = '\ufeff{"z":12345678901234567890,"1":[1.0,1e3,{}],"z":"\\u00e9\\" ,:{"}\r\n'
    indented = '\ufeff{\n  "z": 12345678901234567890,\n  "1": [\n    1.0,\n    1e3,\n    {}\n  ],\n  "z": "\\u00e9\\" ,:{"\n}\n'
    long = "[" + "1," * 200 + "1]"
    with Member() as server:
        put(server, "/k", line)
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            look_at(page, "format")
            page.click("button.format")
            assert page.run(TEXT + ".value") == indented and server.get("/k") == line
            page.press("z", CTRL)
            assert page.run(TEXT + ".value") == line.replace("\r", "")
            page.click("button.format")
            page.press("s", CTRL)
            assert settle(page).startswith("Saved.") and server.get("/k") == indented.replace("\n", "\r\n")
            for text, is_offered in ('{"a":1,}', False), ("a: [1,2]", False), ("[" + "1," * 25000 + "1]", False), (long, True):
                retype(page, "textarea", text)
                assert ("Format" in page.run(OFFERS)) == is_offered, text
            page.click("button.format")
            assert page.run(NUMBERS + ".textContent").split()[-1] == "203"
            page.click("button.cancel")
            page.click("dialog button.danger")
            assert settle(page) is None and server.get("/k") == indented.replace("\n", "\r\n")


def test_the_actions_stay_in_one_place():
    with Member() as server, Tab(server) as page:
        put(server, "/a", "1")
        put(server, "/b", FILE)
        for width in 375, 1280:
            page.look(width)
            places = []
            for key in "/a", "/b":
                go(page, key)
                page.wait("document.querySelector('#panel h1')?.textContent === %r" % key)
                places.append(box_of(page, "button.danger"))
            assert places[0] == places[1] and places[0]["right"] <= width


def test_a_long_name_moves_nothing():
    long = "/production/eu-west-1/payments/database/connection.yaml"
    with Member() as server, Tab(server) as page:
        for width in 1280, 1366, 1920:
            page.look(width)
            places = []
            for key in "/a", long, "/production/eu-west-1/customers/example-corporation" + long:
                put(server, key, "1")
                go(page, key)
                page.wait("document.querySelector('#panel h1')?.textContent === %r" % key)
                places.append([box_of(page, part) for part in ("#panel h1", "button.danger", "pre.value")])
                assert places[-1] == places[0], (width, key)
        look_at(page, "long-title")


def test_rename_and_delete_name_the_machines_that_pull():
    with Member() as server:
        for key in "/site/app.conf", "/other":
            put(server, key, "1")
        store(server, {"web%d" % n: report(server, "/site") for n in range(7)})
        with Tab(server) as page:
            for key in "/site", "/site/app.conf", "/other":
                go(page, key)
                page.wait("document.querySelector('#panel h1')?.textContent.replace(/\\/$/, '') === %r" % key)
                page.wait_text("This member remembers changes" if key == "/other" else "Pulled by 7 machines")
                for button in "rename", "danger", "duplicate":
                    page.click("button." + button)
                    if key == "/other" or button == "duplicate":
                        assert "pulled by" not in page.wait("document.querySelector('dialog')?.textContent")
                    else:
                        page.wait_text("This is pulled by 7 machines: web0, web1, web2, web3, web4 and 2 more.")
                    if key == "/site":
                        look_at(page, "pulled-" + button)
                    page.press("Escape")
                    settle(page)


def test_a_key_that_expires_during_the_edit_does_not_return_with_its_last_seconds():
    for expiring, typed, lasts_s in ("/d/k", "", None), ("/d/k", "2h", 7200), ("/d", "", None):
        with Member() as server:
            put(server, "/d/k", "1", ttl=600)
            with Tab(server, "#/d/k") as page:
                page.wait("!document.getElementById('live').hidden")
                page.click("button.edit")
                page.type("+")
                server.ctl(*(["updatedir"] if expiring == "/d" else ["update", "--refresh"]), "--ttl", "1", expiring)
                page.wait("!document.getElementById('row/d/k')")
                page.activate(".editor button.main")
                assert settle(page).startswith("Not saved. This key expired while you were editing. Create again makes it permanent")
                look_at(page, "expired")
                retype(page, "input.time", typed)
                page.activate("button.overwrite")
                assert settle(page) is None and server.get("/d/k") == "1+"
                ttl = server.node("/d/k").get("ttl")
                assert ttl > lasts_s / 2 if lasts_s else ttl is None


def test_a_conflict_says_what_overwrite_saves():
    with Member() as server:
        put(server, "/k", "a")
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            put(server, "/k", "b")
            page.activate(".editor button.main")
            assert settle(page).endswith("Overwrite saves the merged text.")
            retype(page, "textarea", "a and b")
            page.activate("button.overwrite")
            assert settle(page) is None and server.get("/k") == "a and b"


def test_the_field_follows_a_ttl_that_is_set_during_the_edit():
    field = "document.querySelector('input.time').value"
    with Member() as server:
        put(server, "/k", "v")
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            server.ctl("update", "--refresh", "--ttl", "9000", "/k")
            page.wait(field + ".startsWith('2 h')")
            put(server, "/k", "v")
            page.wait(field + " === ''")
            retype(page, "input.time", "5h")
            put(server, "/k", "v", ttl=9000)
            page.run("import('./keys.js').then(keys => keys.refreshPanel())")
            assert page.run(field) == "5h"


def test_overwrite_leaves_the_ttl_that_the_field_shows():
    field = "document.querySelector('input.time').value"
    with Member() as server:
        put(server, "/k", "v")
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            put(server, "/k", "theirs", ttl=9000)
            page.press("Enter", CTRL)
            page.wait(field)
            page.click("button.overwrite")
            assert settle(page) is None and server.node("/k")["ttl"] > 8000
            go(page, "new")
            retype(page, "input.name", "/k")
            page.press("Enter", CTRL)
            assert "already exists" in settle(page) and page.run(field) == ""
            page.click("button.overwrite")
            assert settle(page) is None and "ttl" not in server.node("/k")


def test_names_are_understood_or_refused():
    with Member() as server:
        put(server, "/d/ old /k ", "v")
        put(server, "/d/odd\u200b/first", "v")
        with Tab(server, "#/d/%20old%20/k%20") as page:
            page.click("button.edit")
            page.type("2")
            page.press("Enter", CTRL)
            assert settle(page) is None and nodes_of(server)["d/ old /k "]["value"] == "v2"
            for text, key in ((" /d/a b ", "d/a b"), ("d/ old /new", "d/ old /new"), ("/d /k", None), ("/d/ k", None), ("/d/e /", None),
                              ("/d/../k", None), ("/d/.", None), ("\u200b/d/pas\u00adted \u200b", "d/pasted"), ("/d/\u200b.", None),
                              ("/d/odd\u200b/k\u2060", "d/odd\u200b/k"), ("/d/👩\u200d🔧", "d/👩\u200d🔧")):
                before = set(nodes_of(server))
                go(page, "new")
                retype(page, "input.name", text)
                page.press("Enter", CTRL)
                assert bool(settle(page)) == (key is None), text
                assert set(nodes_of(server)) - before == {key} - {None}, text


def test_a_history_needs_a_unit_and_does_not_nest():
    with Member() as server:
        for key in "/app/k", "/app/db/k":
            put(server, key, "v")
        with Tab(server, "#/app/db/k") as page:
            page.click("button.keep")
            look_at(page, "keep")
            for text, ages in ("30", []), ("0d", []), ("12h", [43200]):
                retype(page, "dialog input", text)
                page.press("Enter")
                assert bool(settle(page)) != bool(ages)
                assert [rule["age"] for rule in server.read("/v2/history/")["rules"]] == ages
            go(page, "/app/k")
            page.wait_text("copse history --off for /app/db, which deletes")
            assert "Keep" not in page.run(OFFERS)
            look_at(page, "nested")


def test_a_directory_at_the_lower_edge_shows_a_child():
    with Member() as server:
        writes = [{"action": "set", "key": "/d%02d/k" % n, "value": ""} for n in range(80)]
        assert server.ask("POST", "/v2/txn", {"then": writes}).status == 200
        with Tab(server, "#/d60") as page:
            bottom = "document.getElementById('%s')?.getBoundingClientRect().bottom"
            page.wait("%s <= %s + 1" % (bottom % "row/d60/k", bottom % "tree"))


if __name__ == "__main__":
    sys.exit(main())
