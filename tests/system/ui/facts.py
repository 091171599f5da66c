#!/usr/bin/env python3
# suites: slow
"""facts.py [TEST...] - the web page shows the mode, version and last write of a key, keeps the mode, and sorts by the last write."""
import pathlib
import shlex
import subprocess
import sys
import urllib.parse

from lib.harness import wait_for
from lib.member import Member, NamedEtcd
from system.ui.browser import CTRL
from system.ui.helpers.tab import Tab, go, look_at, main, put, retype, says, settle, show_values, undo
from system.upgrade.helpers.mixed_versions import cluster_at_level_5, wait_for_level_6

COLUMN = "[...document.querySelectorAll('.values td:nth-child(%d)')].map(e => e.textContent)"


def mode_of(server, key):
    return server.node(key + "?facts").get("mode")


def facts_line(page):
    page.wait("document.querySelector('.facts')?.readAt > 0")
    return page.run("document.querySelector('.facts').textContent")


def save(page, text):
    page.click("button.edit")
    retype(page, "textarea", text)
    page.press("Enter", CTRL)
    assert settle(page) is None


def copy(page, action, target):
    page.click("button." + action)
    retype(page, "dialog input", target)
    page.press("Enter")
    assert settle(page) is None
    page.wait("document.querySelector('.heading h1')?.textContent.replace(/\\/$/, '') === %r" % target)


def download(server, page, name):
    path = pathlib.Path(server.dir, "downloads", name)
    page.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(path.parent))
    page.click("button.download")
    wait_for(lambda: path.exists() and path.stat().st_size, "the download")
    return path


def test_the_panel_follows_the_facts():
    with Member() as server:
        put(server, "/k", "1")
        with Tab(server, "#/k") as page:
            written = page.run("new Date(%r).toLocaleString()" % server.node("/k?facts")["modifiedTime"])
            assert facts_line(page) == "version 1 · last write " + written
            put(server, "/k", "1", mode="600")
            says(page, ".facts", "mode 600 · version 2 · last write ")
            says(page, ".transaction", "mode: none → 600")
            look_at(page, "facts")
            undo(page, "Undo this change")
            assert mode_of(server, "/k") is None


def test_each_write_keeps_the_mode():
    with Member() as server:
        put(server, "/app/run", "1", mode="750")
        put(server, "/app/plain", "1")
        with Tab(server, "#/app/run") as page:
            save(page, "2")
            path = pathlib.Path(server.dir, "file")
            path.write_text("3", "ascii")
            says(page, "pre.value", "2")
            page.choose_file(path)
            page.click("dialog button.main")
            says(page, "pre.value", "3")
            copy(page, "duplicate", "/app/copy")
            copy(page, "rename", "/app/moved")
            go(page, "/app")
            says(page, ".heading", "/app/\n")
            copy(page, "duplicate", "/two")
            copy(page, "rename", "/three")
            assert [mode_of(server, top + name) for top in ("/app", "/three") for name in ("/run", "/moved", "/plain")] == ["750", "750", None] * 2


def test_a_key_that_is_created_again_keeps_its_mode():
    with Member() as server:
        put(server, "/password", "1", mode="600")
        with Tab(server, "#/password") as page:
            says(page, ".facts", "mode 600")
            page.click("button.edit")
            retype(page, "textarea", "2")
            server.ctl("rm", "/password")
            page.press("Enter", CTRL)
            assert settle(page).startswith("Not saved. Somebody deleted this key")
            page.activate("button.overwrite")
            assert settle(page) is None and mode_of(server, "/password") == "600"


def test_a_download_keeps_the_mode_or_says_how():
    with Member() as server, Member() as other:
        put(server, "/app/my key", "1", mode="600")
        put(server, "/app/plain", "1", mode="644")
        with Tab(server, "#/app") as page:
            other.ctl("import", str(download(server, page, "app.json")))
            assert mode_of(other, "/app/my%20key") == "600"
            go(page, "/app/plain")
            says(page, ".heading", "/app/plain")
            download(server, page, "plain")
            assert not page.run("!!document.querySelector('dialog')")
            go(page, "/app/my key")
            says(page, ".heading", "/app/my key")
            path = download(server, page, "my key")
            subprocess.run(shlex.split(page.wait("document.querySelector('dialog .command')?.textContent")), cwd=path.parent, check=True)
            assert path.stat().st_mode & 0o777 == 0o600


def test_the_chmod_names_the_file_that_the_browser_has_saved():
    names = {".env": "env", "a:b?.conf": "a_b_.conf", "~a%41. ": "_a_41", "-é.txt": "-é.txt"}
    with Member() as server:
        for name in names:
            put(server, "/" + name, "1", mode="600")
        with Tab(server) as page:
            for name, saved in names.items():
                go(page, urllib.parse.quote("/" + name))
                page.wait("document.querySelector('.heading h1')?.textContent === %r" % ("/" + name))
                path = download(server, page, saved)
                subprocess.run(shlex.split(page.wait("document.querySelector('dialog .command')?.textContent")), cwd=path.parent, check=True)
                assert path.stat().st_mode & 0o777 == 0o600
                page.activate("dialog .cancel")
                settle(page)


def has_names(page, *names):
    page.wait("%s.slice(0, %d).join() === %r" % (COLUMN % 1, len(names), ",".join(names)))


def test_the_table_is_sorted_by_the_last_write_of_all_keys():
    with Member() as server:
        put(server, "/app/beat", "up", ttl=600)
        then = [{"action": "set", "key": "/app/k%03d" % n, "value": "old"} for n in range(600)]  # more than the tree reads at first
        assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
        for key in "/app/z/deep", "/app/a":
            put(server, key, "value" + key)
        with Tab(server, "#/app") as page:
            has_names(page, "a", "beat", "k000")
            page.click("button.sort")
            has_names(page, "a", "z/deep", "k599")
            assert "value/app" not in page.text()
            show_values(page)
            put(server, "/app/k300", "new")
            has_names(page, "k300", "a", "z/deep")
            assert page.run(COLUMN % 2)[:3] == ["new", "value/app/a", "value/app/z/deep"]
            assert page.run(COLUMN % 3)[0] == page.run("new Date(%r).toLocaleString()" % server.node("/app/k300?facts")["modifiedTime"])
            look_at(page, "by-last-write")
            page.click("button.sort")
            has_names(page, "a", "beat", "k000")


def test_the_oldest_key_is_found_in_few_requests():
    """A small directory comes with its values. Of a large one, the page reads only those that it shows."""
    for opened, large, reads in ("/", "", 0), ("/hosts", "x" * 500000, 60):
        with Member() as server:
            put(server, "/hosts/30/seen", "the oldest")
            put(server, "/hosts/large", large)
            then = [{"action": "set", "key": "/hosts/%02d/seen" % n, "value": "at %d" % n} for n in range(59) if n != 30]
            assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
            prefix = "hosts/" if opened == "/" else ""
            with Tab(server, "#" + opened) as page:
                page.click("button.sort")
                page.wait_text("This table has the 50 newest of 60 keys.")
                has_names(page, prefix + "58/seen")
                page.click("button.reverse")
                page.wait_text("This table has the 50 oldest of 60 keys.")
                has_names(page, prefix + "30/seen", prefix + "large", prefix + "00/seen")
                assert page.run(COLUMN % 2)[:3] == ["the oldest", "long or binary" if large else "empty", "at 0"]
                assert "the oldest" not in page.text()
                look_at(page, "oldest-first")
                put(server, "/hosts/00/seen", "again")
                has_names(page, prefix + "30/seen", prefix + "large", prefix + "01/seen")
                assert sum("?raw" in address for address in page.addresses) == reads
                page.click("button.reverse")
                has_names(page, prefix + "00/seen", prefix + "58/seen")


def test_too_many_keys_are_left_to_the_command():
    with Member() as server:
        for first in range(0, 20000, 4000):
            then = [{"action": "set", "key": "/app/%d" % n, "value": ""} for n in range(first, first + 4000)]
            assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
        with Tab(server, "#/app") as page:
            page.click("button.sort")
            has_names(page, "19999", "19998")
            put(server, "/app/last", "")
            command = page.wait("document.querySelector('#panel .command')?.textContent")
            assert "/app/last" in server.ctl(*shlex.split(command)[3:]).stdout


def test_a_key_of_feature_level_5_has_no_facts():
    with cluster_at_level_5() as cluster:
        server = cluster.all[0]
        indexes = [put(server, "/app/" + name, "1")["modifiedIndex"] for name in "ab"]
        cluster.start(cluster.all[2])
        wait_for_level_6(cluster)
        with Tab(server, "#/app") as page:
            page.click("button.sort")
            has_names(page, "b", "a")
            assert page.run(COLUMN % 3) == ["index %d" % index for index in reversed(indexes)]
            go(page, "/app/a")
            assert facts_line(page) == ""
            save(page, "2")
            says(page, ".facts", "version 1 · last write ")


def test_a_server_named_etcd_has_a_panel_and_an_order():
    with NamedEtcd() as server:
        for name in "ab":
            put(server, "/app/" + name, "1")
        with Tab(server, "#/app") as page:
            page.click("button.sort")
            has_names(page, "b", "a")
            go(page, "/app/a")
            save(page, "2")
            assert server.get("/app/a") == "2"


def test_a_typed_ttl_replaces_that_of_a_later_write_only_with_consent():
    def save_with(typed, *meanwhile):
        page.wait("import('./tree.js').then(tree => tree.find('/k')?.modified === %d)" % server.node("/k")["modifiedIndex"])
        page.click("button.edit")
        retype(page, "input.time", typed)
        if meanwhile:
            server.ctl(*meanwhile)
        page.press("Enter", CTRL)

    with Member() as server:
        put(server, "/k", "v", ttl=600)
        with Tab(server, "#/k") as page:
            save_with("2h")
            assert settle(page) is None and server.node("/k")["ttl"] > 3600
            save_with("5h", "set", "/k", "v")
            says(page, "dialog", "Somebody has written /k while you were editing, and it now never expires. If you save, it expires in 5 h.")
            look_at(page, "ttl-question")
            page.activate("dialog .cancel")
            assert settle(page) == "Not saved. The key still never expires." and "ttl" not in server.node("/k")
            page.activate(".editor button.main")
            says(page, "dialog", "it now never expires")
            put(server, "/k", "v", ttl=600)
            page.activate("dialog .danger")
            says(page, "dialog", "it now expires in")
            put(server, "/k", "v", ttl=600)  # a heartbeat
            page.activate("dialog .danger")
            assert settle(page) is None and server.node("/k")["ttl"] > 4 * 3600
            save_with("never", "set", "/k", "v")
            assert settle(page) is None and "ttl" not in server.node("/k")


def test_a_key_expires_with_its_directory():
    field = "document.querySelector('input.time')?.placeholder === %r"
    with Member() as server:
        for key, ttl in ("/a/brief/d/k", {}), ("/a/brief/sooner", {"ttl": 3000}), ("/a/brief/later", {"ttl": 90000}), ("/lasting/k", {}):
            put(server, key, "1", **ttl)
        server.ctl("updatedir", "--ttl", "5h", "/a/brief")
        with Tab(server, "#/lasting/k") as page:
            page.click("#new-key")
            page.wait(field % "never")
            retype(page, "input.name", "/a/brief/new")
            says(page, ".editor", "The directory /a/brief expires in ")
            for key, has_own in ("/a/brief/sooner", True), ("/a/brief/later", False), ("/a/brief/d/k", False):
                go(page, key)
                says(page, ".heading h1", key)
                assert page.wait("document.querySelector('.expiry').textContent").endswith(", with the directory /a/brief") != has_own
            page.click("button.edit")
            page.wait(field % "with directory")
            look_at(page, "directory-ttl")
            server.ctl("updatedir", "/a/brief")
            page.wait(field % "never")
            assert "and this key with it" not in page.text()


def test_rename_says_that_the_version_begins_again():
    with Member() as server:
        for value in "12":
            put(server, "/d/k", value)
        with Tab(server, "#/d") as page:
            page.click("button.rename")
            says(page, "dialog", "Each key in it begins again at version 1, and its last write is then this rename.")
            retype(page, "dialog input", "/e")
            page.press("Enter")
            assert settle(page) is None and server.node("/e/k?facts")["version"] == 1


if __name__ == "__main__":
    sys.exit(main())
