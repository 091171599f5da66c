#!/usr/bin/env python3
# suites: slow
"""masks.py [TEST...] - the web page shows the value of the opened key, and the others only while its switch is on."""
import re
import sys

from lib.member import Member
from system.ui.browser import CTRL
from system.ui.helpers.tab import Tab, go, look_at, main, put, retype, says, settle, sign_in, undo

DOTS = "[...document.querySelectorAll(%r)].map(e => getComputedStyle(e, '::after').content.includes('•'))"
SWITCHES = "[...document.querySelectorAll('.values-switch')].filter(e => e.checkVisibility()).map(e => e.textContent)"


def secrets(page):
    """The names of the secrets that can be seen."""
    return "".join(sorted(set(re.findall(r"secret-(\w)", page.text()))))


def wait_for_table(page, text):
    """The tree has the same text, and gets it before the panel does."""
    page.wait("document.querySelector('.values')?.textContent.includes(%r)" % text)


def plant(server):
    assert server.ask("PUT", "/v2/history/").status == 201
    for name in "abc":
        put(server, "/app/%s/password" % name, "secret-" + name)


def test_opening_a_key_shows_only_its_value():
    with Member() as server:
        plant(server)
        with Tab(server) as page:
            page.wait_text("created /app/c/password")
            assert secrets(page) == ""
            page.click("#filter")
            page.type("password")
            page.click("[id='row/app/b/password']")
            page.wait_text("created /app/b/password")
            page.wait("document.querySelector('pre.value')?.innerText === 'secret-b'")
            assert secrets(page) == "b"
            look_at(page, "one-value")
            page.press("ArrowDown")
            page.wait("!!document.querySelector('.values')")
            assert secrets(page) == ""
            page.press("ArrowDown")
            page.click("button.edit")
            retype(page, "textarea", "secret-d")
            page.press("Enter", CTRL)
            assert settle(page) is None
            page.wait_text("changed /app/c/password")
            assert secrets(page) == "cd"
            page.click("[id='row/app']")
            wait_for_table(page, "a/passwordsecret-a")
            assert secrets(page) == ""
            look_at(page, "masked-table")


def test_the_switch_works_both_ways():
    with Member() as server:
        plant(server)
        put(server, "/app/empty", "")
        with Tab(server, "#/app") as page:
            wait_for_table(page, "a/passwordsecret-a")
            page.wait_text("created /app/empty")
            page.click("[id='row/app/a']")
            page.wait("document.querySelector('#panel h1')?.textContent === '/app/a/'")
            go(page, "/app")
            wait_for_table(page, "c/passwordsecret-c")
            for seen, label in ("", "Show values"), ("abc", "Hide values"), ("", "Show values"):
                assert (secrets(page), page.run(SWITCHES)) == (seen, [label])
                assert page.run(DOTS % "[id='row/app/a/password'] .preview, [id='row/app/empty'] .preview") == [not seen, False]
                assert page.run(DOTS % ".values td + td > *") == [not seen] * 3 + [False]
                page.activate("#show-values")


def test_the_dialog_of_undo_has_a_switch():
    with Member() as server:
        plant(server)
        server.ctl("rm", "-r", "/app")
        with Tab(server, "#/app") as page:
            page.click("button.undo")
            page.wait_text("3 to write")
            look_at(page, "masked-undo")
            for seen in "", "abc", "":
                assert secrets(page) == seen
                assert page.run(DOTS % ".plan .masked") == [not seen] * 3
                page.activate("dialog .values-switch")
            assert server.node("/app") is None


def test_a_search_shows_no_values():
    """Otherwise, a search for postgres would uncover the password."""
    with Member() as server:
        put(server, "/db", "postgres://app:hunter2@db")
        with Tab(server) as page:
            page.click("#filter")
            page.type("postgres")
            page.wait("document.querySelector('#rows').textContent.includes('hunter2')")
            assert "hunter2" not in page.text()
            look_at(page, "search")
            page.click("#show-values")
            page.wait("document.body.innerText.includes('hunter2')")


def test_passing_over_a_key_shows_no_value():
    def arrive(key, name):
        page.press(key)
        page.wait("document.querySelector('pre.value')?.textContent === 'secret-%s'" % name)
        page.wait_text("created /" + name)
        assert secrets(page) == ""

    with Member() as server:
        assert server.ask("PUT", "/v2/history/").status == 201
        for name in "abc":
            put(server, "/" + name, "secret-" + name)
        with Tab(server) as page:
            page.click("#filter")
            page.type("secret")
            page.wait("document.querySelectorAll('.row').length === 3")
            page.press("Enter")
            arrive("ArrowDown", "a")
            look_at(page, "passed")
            page.press("Enter")
            assert secrets(page) == "a" and not page.run("!!document.querySelector('.editor')")
            arrive("ArrowDown", "b")
            page.click("[id='row/b']")
            assert secrets(page) == "b"
            arrive("End", "c")
            page.click("[id='row/a']")
            page.wait("document.querySelector('pre.value')?.innerText === 'secret-a'")
            page.run("history.back()")
            arrive("Shift", "c")
            page.click("pre.value")
            assert secrets(page) == "c"
            page.click("#show-values")
            page.press("Home")
            page.wait("document.querySelector('pre.value')?.innerText === 'secret-a'")
            page.press("Enter")
            page.wait("document.activeElement.tagName === 'TEXTAREA'")


def test_enter_after_a_search_opens_its_hit_and_no_earlier_key():
    def search(text, *keys):
        retype(page, "#filter", text)
        for key in keys:
            page.press(key)

    def is_at(key, seen):
        page.wait("document.querySelector('.heading h1')?.textContent === %r" % key)
        assert secrets(page) == seen and not page.run("!!document.querySelector('.editor, dialog')")

    with Member() as server:
        for key, name in ("/db1", "a"), ("/db2", "b"), ("/other/deep/mail", "c"):
            put(server, key, "secret-" + name)
        with Tab(server) as page:
            page.wait_text("other/")
            search("db", "Enter")
            page.wait("document.querySelectorAll('.row').length === 2")
            page.press("ArrowDown")
            is_at("/db1", "")
            search("nowhere", "Enter", "Enter", "Delete")
            page.wait("!document.getElementById('search-note').textContent")
            is_at("/db1", "")
            search("mail", "Enter", "Enter")  # before the search has ended
            is_at("/other/deep/mail", "c")
            search("db", "Enter", "Enter")
            is_at("/db1", "")
            search("db", "Enter", "Enter")  # the chosen key is among the hits
            page.run("import('./keys.js').then(keys => keys.readHits()).then(() => {})")
            is_at("/db1", "")
            page.press("Enter")
            is_at("/db1", "a")


def test_rename_and_duplicate_keep_a_value_as_it_was_shown():
    def arrive(key, seen):
        page.wait("document.querySelector('.heading h1')?.textContent === %r && !!document.querySelector('.transaction')" % key)
        assert secrets(page) == seen

    def copy(action, target, seen):
        page.click("button." + action)
        retype(page, "dialog input", target)
        page.press("Enter")
        arrive(target, seen)

    with Member() as server:
        put(server, "/one", "secret-a")
        with Tab(server) as page:
            page.wait("!!document.querySelector('.row')")
            page.press("ArrowDown")
            arrive("/one", "")
            copy("duplicate", "/two", "")
            copy("rename", "/three", "")
            undo(page, "Undo this rename")
            arrive("/two", "")
            page.click("pre.value")
            copy("rename", "/four", "a")


def test_an_undone_rename_uncovers_nothing_from_a_directory():
    with Member() as server:
        put(server, "/one", "secret-a")
        server.ctl("mv", "/one", "/new/one")
        with Tab(server, "#/new") as page:
            undo(page, "Undo this rename")
            page.wait("document.querySelector('.heading h1')?.textContent === '/one' && !!document.querySelector('.transaction')")
            assert secrets(page) == ""


def test_a_phone_offers_the_value_of_the_only_readable_key():
    """The user lands on that key, where a phone hides the list and its switch."""
    with Member() as server:
        put(server, "/password", "secret-a")
        server.enable_accounts(ann=(["/password"], []))
        with Tab(server, width=375) as page:
            page.wait_text("Log in to this server.")
            sign_in(page, "ann", "annpw")
            page.wait("document.querySelector('pre.value') !== null")
            assert (secrets(page), page.run(SWITCHES)) == ("", ["Show values"])
            look_at(page, "only-key")
            page.look(375)
            page.click("#panel .values-switch")
            assert (secrets(page), page.run(SWITCHES)) == ("a", ["Hide values"])


def test_a_new_key_does_not_uncover_one_of_the_same_name():
    with Member() as server:
        put(server, "/password", "hunter2")
        with Tab(server, "#new") as page:
            retype(page, "input.name", "/password")
            retype(page, "textarea", "mine")
            page.activate(".editor button.main")
            assert settle(page) == "Not saved. This key already exists. Overwrite replaces its value." and "hunter2" not in page.text()
            look_at(page, "exists")
            page.click(".offer .values-switch")
            says(page, ".effect", "- hunter2")
            says(page, ".sides pre", "hunter2")
            page.click("button.overwrite")
            server.has("/password", "mine")


if __name__ == "__main__":
    sys.exit(main())
