#!/usr/bin/env python3
# suites: slow
"""undo.py [TEST...] - the web page undoes changes of keys with a TTL, and renames, and says what an undo cannot do."""
import sys

from lib.member import Member
from system.ui.helpers.machine_reports import report, store
from system.ui.helpers.tab import UNDO_OFFERS, Tab, final_offers, go, look_at, main, nodes_of, put, retype, says, settle, undo

HOUR = 3600
DETAILS = "[...document.querySelectorAll('.transaction')].map(e => e.querySelector('.details')?.textContent ?? '')"


def hours_of(server, key):
    return round(server.node(key).get("ttl", 0) / HOUR)


def wait_for_checks(page, transactions):
    page.wait("document.querySelectorAll('.transaction').length === %d && !document.querySelector('.unchecked')" % transactions)


def test_a_wrong_write_of_a_key_with_a_ttl_is_undone():
    for opened in "/app/sale", "/app":
        with Member() as server:
            put(server, "/app/sale", "on", ttl=5 * HOUR)
            with Tab(server, "#" + opened) as page:
                for n, (value, ttl) in enumerate((("off", {"ttl": 5 * HOUR}), ("on", {"ttl": HOUR}), ("off", {}))):
                    put(server, "/app/sale", value, **ttl)
                    wait_for_checks(page, 2 + 2 * n)
                    undo(page, "Undo this change")
                    assert (server.get("/app/sale"), hours_of(server, "/app/sale")) == ("on", 5)


def test_a_deleted_key_with_a_ttl_comes_back_as_promised():
    with Member() as server:
        put(server, "/app/sale", "on", ttl=5 * HOUR)
        with Tab(server, "#/app/sale") as page:
            page.click("button.danger")
            says(page, "dialog", "You can undo this under History for up to an hour, unless this member crashes. That ends when its TTL")
            page.activate("dialog button.danger")
            undo(page, "Undo this deletion")
            assert (server.get("/app/sale"), hours_of(server, "/app/sale")) == ("on", 5)


def test_a_key_with_a_ttl_has_its_own_undo_after_its_directory_is_deleted():
    with Member() as server:
        put(server, "/app/sale", "on", ttl=5 * HOUR)
        for key in "/app/port", "/other":
            put(server, key, "80")
        with Tab(server, "#/app") as page:
            page.click("button.danger")
            says(page, "dialog", "A key with a TTL has an undo of its own")
            look_at(page, "delete-ttl")
            page.type("app")
            page.press("Enter")
            assert settle(page) is None
            for key in "/app/sale", "/app":
                go(page, key)
                page.wait("document.querySelector('#panel h1')?.textContent.replace(/\\/$/, '') === %r" % key)
                page.wait("!!document.querySelector('.transaction') && !document.querySelector('.unchecked')")
                page.activate("button.undo")
                page.activate("dialog button.main")
                assert settle(page) is None and (server.get("/app/sale"), hours_of(server, "/app/sale")) == ("on", 5)
                assert bool(server.node("/app/port")) == (key == "/app")


def test_no_way_back_is_offered_for_a_lock_or_in_a_directory_with_a_ttl():
    with Member() as server:
        for _ in range(2):
            server.ctl("lock", "/locks/deploy", "--", "true")
        server.ctl("mkdir", "--ttl", "1h", "/brief")
        for key in "/brief/k", "/lasting/k":
            for value in "12":
                put(server, key, value)
        with Tab(server, "#members") as page:
            for key, transactions, offers in ("/locks/deploy", 4, 0), ("/brief/k", 2, 0), ("/lasting/k", 2, 1):
                go(page, key)
                says(page, "#panel h1", key)
                wait_for_checks(page, transactions)
                assert page.run("document.querySelectorAll('.restore').length") == offers


def test_a_new_rule_does_not_claim_an_earlier_deletion():
    notes = "[...document.querySelectorAll('.reach')].map(e => e.textContent.includes('remembered for an hour at most')).join()"
    with Member() as server:
        for key in "/app/a", "/app/b":
            put(server, key, "1")
        server.ctl("rm", "/app/a")
        with Tab(server, "#/app") as page:
            page.wait(notes + " === 'false,false,false'")
            page.click("button.keep")
            says(page, "dialog", "from now on")
            page.activate("dialog button.main")
            assert settle(page) is None
            server.ctl("rm", "/app/b")
            page.wait(notes + " === 'false,true,true,true'")
            look_at(page, "before-rule")


def test_only_versions_that_can_come_back_are_offered():
    offers = "[...document.querySelectorAll('.transaction')].map(e => !!e.querySelector('.restore'))"
    for opened in "/app/sale", "/app":
        with Member() as server:
            put(server, "/app/sale", "brief", ttl=1)
            put(server, "/app/sale", "on", ttl=5 * HOUR)
            put(server, "/app/sale", "off", ttl=HOUR)
            put(server, "/clock", "", ttl=1)
            server.has("/clock", None)
            with Tab(server, "#" + opened) as page:
                page.wait("!!document.querySelector('.restore') && !document.querySelector('.unchecked')")
                seen = page.run(offers)
                assert seen[:2] == [False, True] and not any(seen[2:])
                page.activate("button.restore")
                says(page, "dialog", "Restore /app/sale to what it was")
                look_at(page, "restore-ttl")
                page.activate("dialog button.main")
                assert settle(page) is None and (server.get("/app/sale"), hours_of(server, "/app/sale")) == ("on", 5)


def test_heartbeats_alone_offer_no_way_back_for_their_directory():
    with Member() as server:
        put(server, "/app/port", "80")
        put(server, "/app/beat", "up", ttl=HOUR)
        with Tab(server, "#/app") as page:
            wait_for_checks(page, 2)
            assert "Go back" not in page.text()
            put(server, "/app/port", "81")
            page.wait("!!document.querySelector('.transaction:last-child .restore')")


def test_a_change_of_only_the_ttl_has_details():
    with Member() as server:
        for value, ttl in ("1", {}), ("2", {}), ("2", {"ttl": HOUR}), ("2", {}):
            put(server, "/k", value, **ttl)
        with Tab(server, "#/k") as page:
            wait_for_checks(page, 4)
            removed, *rest = page.run(DETAILS)
            assert removed.startswith("TTL: ") and removed.endswith(" → none") and rest == ["TTL: none → 1 h", "", ""]
            look_at(page, "ttl-details")


def begin_rename(page, source, target):
    """Returns what the dialog says."""
    go(page, source)
    page.wait("document.querySelector('.heading h1')?.textContent.replace(/\\/$/, '') === %r" % source)
    page.click("button.rename")
    retype(page, "dialog input", target)
    return page.run("document.querySelector('dialog').innerText")


def test_rename_says_first_that_its_undo_would_split_a_directory():
    with Member() as server, Tab(server) as page:
        put(server, "/app/port", "80")
        assert "TTL" not in begin_rename(page, "/app", "/new")
        put(server, "/app/deep/_beat", "up", ttl=HOUR)
        page.press("Enter")
        assert settle(page).startswith("Not renamed yet.") and server.node("/new") is None
        page.press("Escape")
        settle(page)
        assert "This holds 1 key with a TTL, which an undo would leave at the new name." in begin_rename(page, "/app", "/new")
        look_at(page, "rename-ttl")
        page.press("Enter")
        page.wait("location.hash === '#/new' && %s.startsWith('Undo this rename')" % UNDO_OFFERS)
        page.activate("button.undo")
        says(page, "dialog", "Keys with a TTL stay at the new name.")
        page.press("Escape")
        settle(page)
        assert "the rename cannot be undone" in begin_rename(page, "/new/deep/_beat", "/beat")


def test_the_undo_of_a_rename_leads_to_the_old_name():
    with Member() as server, Tab(server) as page:
        put(server, "/old/k", "1")
        begin_rename(page, "/old", "/new")
        page.press("Enter")
        page.wait("document.querySelector('.heading h1')?.textContent === '/new/'")
        assert final_offers(page) == "Undo this rename"
        page.activate("button.undo")
        says(page, "dialog", "Undo the rename of /old at index")
        page.activate("dialog button.main")
        page.wait("document.querySelector('.heading h1')?.textContent === '/old/'")
        assert list(nodes_of(server)) == ["", "old", "old/k"]


def test_a_message_does_not_make_a_rename():
    with Member() as server:
        then = [{"action": "set", "key": key, "value": "1"} for key in ("/a/k", "/b/k")]
        assert server.ask("POST", "/v2/txn", {"then": then, "message": "mv /a /b"}).status == 200
        with Tab(server, "#/b") as page:
            undo(page, "Undo this change")
            assert (server.get("/a/k"), server.node("/b/k")) == ("1", None)


def test_a_change_that_was_too_large_for_its_rule_is_named():
    with Member() as server:
        put(server, "/app/big", "x" * 2000000)
        server.ctl("history", "--keep", "1d", "--max-bytes", "1M", "/app")
        put(server, "/app/before", "1")
        put(server, "/app/big", "small")
        put(server, "/app/after", "1")
        with Tab(server, "#/app") as page:
            says(page, ".missing", "A change of /app/big is missing, because it was too large for its history rule.")
            around = "(e => [e.previousSibling, e.nextSibling].map(t => t.querySelector('.name').textContent))(document.querySelector('.missing'))"
            assert page.run(around) == ["created /app/after", "created /app/before"]
            look_at(page, "missing")


def test_an_undo_names_the_machines_that_pull_what_it_changes():
    with Member() as server:
        for key in "/app/site/conf", "/app/other":
            put(server, key, "1")
        store(server, {"web1": report(server, "/app/site"), "db1": report(server, "/app/db")})
        for key in "/app/site/conf", "/app/other":
            put(server, key, "2")
        with Tab(server, "#/app") as page:
            wait_for_checks(page, 4)
            for button, position, is_pulled in ("undo", 0, False), ("undo", 1, True), ("restore", -1, True):
                page.activate("button." + button, position)
                text = page.wait("document.querySelector('dialog')?.innerText")
                assert ("This is pulled by 1 machine: web1." in text) == ("pulled" in text) == is_pulled
                page.press("Escape")
                settle(page)


if __name__ == "__main__":
    sys.exit(main())
