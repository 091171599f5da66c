#!/usr/bin/env python3
# suites: slow
"""permissions.py [TEST...] - an open web page follows changes of the accounts, and explains refusals in plain words."""
import sys

from lib.member import Member
from system.ui.browser import CTRL
from system.ui.helpers.tab import Tab, look_at, main, put, retype, says, settle, show_values, sign_in, undo

ENDED = "The login of ann has ended. Log in again."


def log_in(page, user):
    page.wait_text("Log in to this server.")
    sign_in(page, user, user + "pw")
    assert settle(page) is None


def change_role(server, verb, **patterns):
    server.change_accounts("roles/ann", {"role": "ann", verb: {"kv": patterns}}, "root:rootpw")


def test_an_undo_that_only_root_can_do_says_so():
    with Member() as server:
        put(server, "/app/db/host", "db1")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server, "#/app/db") as page:
            log_in(page, "ann")
            page.click("button.danger")
            says(page, "dialog", "Only root can undo what was before the last change of your account or its roles.")
            page.type("db")
            page.press("Enter")
            page.wait_text("Undo this deletion")
            assert "only root can now" not in page.text()
            change_role(server, "grant", write=["/other/*"])
            page.wait_text("only root can now see and undo")
            assert "hour" not in page.text() and "Undo this" not in page.text()
            look_at(page, "only-root")
            page.click("#who")
            sign_in(page, "root", "rootpw")
            undo(page, "Undo this deletion")
            assert server.get("/app/db/host") == "db1"


def test_buttons_and_keys_follow_the_permissions():
    with Member() as server:
        for key in "/app/k", "/other/k":
            put(server, key, "1")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server, "#/app/k") as page:
            log_in(page, "ann")
            page.wait("!!document.querySelector('button.edit') && !document.getElementById('live').hidden")
            change_role(server, "revoke", write=["/app/*"])
            page.wait_text("ann may not change this key.")
            assert not page.run("!!document.querySelector('button.edit, button.danger, #new-key:not([hidden])')")
            change_role(server, "grant", read=["/other/*"], write=["/app/*"])
            says(page, "#rows", "other/")
            page.wait("!!document.querySelector('button.edit')")
            put(server, "/app/k", "later")
            says(page, "pre.value", "later")


def test_the_header_offers_a_login_once_authentication_is_enabled():
    for guest in ([], []), (["/*"], ["/*"]):
        with Member() as server, Tab(server) as page:
            page.wait("!document.getElementById('live').hidden")
            assert "Log in" not in page.text()
            server.enable_accounts(guest=guest)
            says(page, "header", "Log in")


def end_login(server, page):
    """Changes the password of ann, and dismisses the login that the page then asks for."""
    server.change_accounts("users/ann", {"user": "ann", "password": "newpw"}, "root:rootpw")
    page.wait("import('./tree.js').then(({top}) => top.children?.size === 0)")  # as a guest sees it
    dismiss_login(page)


def dismiss_login(page):
    page.activate("dialog:has([type=password]) .cancel")
    page.wait("!document.querySelector('[type=password]')")


def log_in_again(page):
    page.wait("document.activeElement.placeholder === 'User'")
    sign_in(page, "ann", "newpw")
    page.wait("!document.querySelector('[type=password]')")


def test_a_write_after_an_ended_login_asks_for_the_login():
    def save():
        page.click("button.edit")
        retype(page, "textarea", "mine")
        put(server, "/app/d/k", "theirs")
        return ".editor button.main", "Not saved. " + ENDED, "Not saved. Somebody changed this key while you were editing."

    def rename():
        page.click("button.rename")
        retype(page, "dialog input", "/app/new")
        return "dialog button.main", ENDED, None

    def delete():
        page.click("button.danger")
        retype(page, "dialog input", "d")
        return "dialog button.danger", ENDED, None

    for opened, begin in ("/app/d/k", save), ("/app/d/k", rename), ("/app/d", delete):
        with Member() as server:
            put(server, "/app/d/k", "1")
            server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
            with Tab(server, "#" + opened) as page:
                log_in(page, "ann")
                page.wait("!document.getElementById('live').hidden")
                button, refusal, outcome = begin()
                end_login(server, page)
                page.activate(button)
                dismiss_login(page)
                assert settle(page) == refusal and server.node("/app/d/k")
                page.activate(button)
                log_in_again(page)
                said = settle(page)
                assert said.startswith(outcome) if outcome else said is None and server.node("/app/d/k") is None


def test_refusals_have_plain_words():
    with Member() as server:
        put(server, "/app/db/host", "db1")
        server.enable_accounts(guest=(["/*"], ["/app/*"]))
        with Tab(server, "#new") as page:
            retype(page, "input.name", "/app/db")
            page.press("Enter", CTRL)
            assert settle(page) == "Not saved. /app/db is a directory, so it has no value."
            retype(page, "input.name", "/other")
            page.press("Enter", CTRL)
            page.click("dialog button.cancel")
            assert settle(page) == "Not saved. Guests have no permission for this. Log in first."


def test_the_tree_has_no_key_that_may_only_be_written():
    with Member() as server:
        put(server, "/pub/k", "public")
        server.enable_accounts(ann=(["/pub/*"], ["/pub/*", "/wo/*"]))
        with Tab(server) as page:
            log_in(page, "ann")
            page.wait("location.hash === '#/pub' && !document.getElementById('live').hidden")
            show_values(page)
            page.click("#new-key")
            retype(page, "textarea", "old")
            retype(page, "input.name", "/wo/a")
            page.press("Enter", CTRL)
            assert settle(page).startswith("Saved.")
            for key in "/wo/b", "/pub/new":
                retype(page, "input.name", key)
                page.press("Enter", CTRL)
                server.has(key, "old")
                settle(page)
            put(server, "/wo/a", "new")
            assert server.ask("DELETE", "/v2/keys/wo/b").status == 200
            put(server, "/pub/k", "later")
            says(page, "#rows", "later")
            assert page.run("document.getElementById('rows').textContent") == "pub/klaternewold"


def test_only_a_refused_write_asks_a_user_for_another_login_and_says_why():
    with Member() as server:
        put(server, "/secret/k", "1")
        server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        with Tab(server) as page:
            page.wait_text("Log in to this server.")
            page.run("void import('./base.js').then(base => base.json('/v2/keys/secret/k')).catch(error => { window.refusal = error.message; })")
            log_in(page, "ann")
            page.wait("window.refusal || !!document.querySelector('dialog')")
            assert page.run("window.refusal") == "ann is logged in, but lacks permission to read /secret/k"
            page.wait("location.hash === '#/app' && !document.querySelector('dialog')")
            page.click("#new-key")
            retype(page, "input.name", "/other")
            page.press("Enter", CTRL)
            says(page, "dialog", "ann is logged in, but lacks permission to write /other. Log in as a user who has the permission.")
            look_at(page, "refusal")
            sign_in(page, "root", "rootpw")
            server.has("/other", "")


if __name__ == "__main__":
    sys.exit(main())
