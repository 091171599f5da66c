#!/usr/bin/env python3
# suites: slow long
"""The page at /ui/ in Debian's headless Chromium; skipped where there is none. $COPSE is the program. Standard library only.

  page.py [NAME ...]        all tests, or those named
  page.py --picture FILE    makes doc/keys.png
"""
import json
import random
import socket
import sys
import threading

from system.ui.browser import CTRL
from system.ui.helpers.tab import CONFIG, Tab, fill, go, look_at, main, put, retype, says, settle, show_short_lived, sign_in

from lib.harness import wait_for
from lib.member import Member


def test_screens_fit():
    """All screens, light and dark, wide and narrow: nothing is wider than the window."""
    name = "production_database_connection_settings_primary"  # with no place to break the line
    with Member(name=name) as server:
        assert server.ask("PUT", "/v2/history/" + name).status == 201
        fill(server)
        put(server, "/%s/%s" % (name, name), "long")
        with Tab(server, "#/services/web/web1") as page:
            for at, text in (("/services/web/web1", "10.0.0.1:80"), ("/services/web", "3 keys"), ("members", "1 of 1 member"),
                             ("/" + name, "1 key"), ("metrics", "99th percentile"), ("new", "New key"),
                             ("machines", "no reports"), ("/", "services/")):
                go(page, at)
                page.wait_text(text)
                page.wait("[...document.querySelectorAll('h1')].filter(e => e.checkVisibility()).length === 1")
                look_at(page, "screen" + at.replace("/", "-"))


def test_rows_follow_the_server():
    with Member() as server:
        with Tab(server) as page:
            page.wait_text("No keys yet")
            put(server, "/a/b/c", "1")
            page.wait_text("a/")
            page.click(".dir")
            page.wait_text("b/")
            put(server, "/a/_hidden", "1")
            page.wait("!!document.querySelector('.secret')")

            def is_refreshed():
                show_short_lived(server, page, "/a/late", "second", "second")
                return server.ask("PUT", "/v2/keys/a/late", "refresh=true&ttl=300")[0] == 200  # no event
            wait_for(is_refreshed, "each key expires before it is refreshed")
            page.wait("[...document.querySelectorAll('.row .ttl')].some(e => e.textContent.includes('min'))")
            server.ask("DELETE", "/v2/keys/a?recursive=true")
            page.wait_text("No keys yet")


def test_the_count_of_a_directory_follows_the_server():
    with Member() as server:
        fill(server)
        with Tab(server, "#/app") as page:
            page.wait_text("4 keys")
            put(server, "/app/far/below", "1")
            page.wait_text("5 keys")
            server.ask("DELETE", "/v2/keys/app/motd")
            page.wait_text("4 keys")


def test_keyboard_does_everything():
    with Member() as server:
        fill(server)
        with Tab(server) as page:
            page.wait_text("services/")
            for key, at in (("ArrowDown", "#/app"), ("ArrowRight", "#/app"), ("ArrowDown", "#/app/_owner"),
                            ("ArrowDown", "#/app/config")):
                page.press(key)
                page.wait("location.hash === %r && !!document.getElementById(%r)?.ariaSelected" % (at, 'row' + at[1:]))
                page.wait("!%r.includes('Right') || !!document.getElementById('row/app/config')" % key)
            page.wait_text('"host": "10.0.0.7"')
            page.press("Enter")
            assert '"host": "10.0.0.7"' in page.text()
            page.press("Enter")
            page.wait("document.activeElement.tagName === 'TEXTAREA'")
            page.run("document.activeElement.select()")
            page.type("[]")
            page.press("Enter", CTRL)
            page.wait("document.querySelector('pre')?.textContent === '[]'")
            assert json.loads(server.ask("GET", "/v2/keys/app/config")[1])["node"]["value"] == "[]"
            page.press("n")
            page.wait("document.activeElement.value === '/app/'")
            page.type("/new")  # the server leaves out one of the two slashes
            page.press("Tab")
            page.type("first\nsecond")
            page.press("Enter", CTRL)
            page.wait("location.hash === '#/app/new' && document.querySelector('pre')?.textContent === 'first\\nsecond'")
            page.press("Delete")
            page.wait("!!document.querySelector('dialog')")
            page.press("Enter")
            page.wait("!document.querySelector('dialog')")
            page.wait_text("There is no such key.")
            page.press("/")
            page.type("moTD")
            page.wait("document.querySelectorAll('.row').length === 2")
            page.press("Escape")
            page.wait("document.querySelectorAll('.row').length > 2")
            page.press("2")
            page.wait_text("1 of 1 member")


def test_nothing_is_overwritten_unseen():
    with Member() as server:
        put(server, "/k", "old", ttl=100)
        with Tab(server, "#/k") as one, Tab(server, "#/k") as two:
            for page, text in (one, " one"), (two, " two"):
                page.click("button.main")
                page.wait("document.activeElement.tagName === 'TEXTAREA'")
                page.type(text)
            server.ask("PUT", "/v2/keys/k", "refresh=true&ttl=200")  # another index, but nothing to see
            one.press("Enter", CTRL)
            one.wait("document.querySelector('pre')?.textContent === 'old one'")
            two.press("Enter", CTRL)
            two.wait_text("Somebody changed this key")
            assert two.run("[document.querySelector('pre').textContent, document.querySelector('textarea').value]") == \
                ["old one", "old two"]
            node = json.loads(server.ask("GET", "/v2/keys/k")[1])["node"]
            assert node["value"] == "old one" and 100 < node["ttl"] <= 200, node
            two.click("button.overwrite")
            two.wait("document.querySelector('pre')?.textContent === 'old two'")
            two.click("button.main")
            server.ask("DELETE", "/v2/keys/k")
            two.wait("document.activeElement.tagName === 'TEXTAREA'")
            two.press("Enter", CTRL)
            two.wait_text("Somebody deleted this key")
            long = "x" * 100001
            put(server, "/k", long)
            two.click("button.overwrite")
            two.wait_text("Only its beginning is shown.")
            put(server, "/k", long + "more")  # behind what the page shows
            two.click("button.overwrite")
            two.wait_text("Somebody changed this key")
            assert json.loads(server.ask("GET", "/v2/keys/k")[1])["node"]["value"] == long + "more"
            two.click("button.overwrite")
            two.wait("document.querySelector('pre')?.textContent === 'old two'")


def test_directories_are_deleted_by_name():
    with Member() as server:
        fill(server)
        with Tab(server, "#/services", width=390) as page:  # narrow: below the tree
            page.click("button.danger")
            page.wait_text("This deletes 4 keys.")
            assert page.run("document.activeElement.labels[0].textContent") == "Type services to confirm."
            look_at(page, "delete")
            page.press("Enter")
            page.wait_text("This is not services.")
            page.type("services")
            page.press("Enter")
            page.wait_text("There is no such key.")
        assert server.ask("GET", "/v2/keys/services")[0] == 404


def test_deleting_a_directory_asks_again_after_a_change():
    for before, after, named in ("old", "new", "/d/_k"), ("%FE", "%FF", "/d"), ("a" * (1 << 20), "b" * (1 << 20), "/d"):
        with Member() as server:
            server.put("/d/_k", before)
            with Tab(server, "#/d") as page:
                page.click("button.danger")
                page.wait_text("Type d to confirm.")
                page.type("d")
                server.put("/d/_k", after)
                for answer in "cancel", "danger":
                    page.activate("dialog button.danger")
                    page.wait_text("Somebody has changed %s since you were asked. Delete /d anyway?" % named)
                    look_at(page, "changed-directory")
                    assert server.node("/d/_k")
                    page.activate("dialog button." + answer, -1)
                    assert settle(page) == ("Not deleted." if answer == "cancel" else None)
            assert server.node("/d") is None


def test_buttons_stay_in_place():
    """The history of a directory arrives after its buttons. Somebody may be about to press one."""
    place = "document.querySelector('button.danger').getBoundingClientRect().top"
    with Member() as server:
        fill(server)
        for width in 390, 1200:
            with Tab(server, "#/services", width=width) as page:
                page.wait_text("This member remembers changes")
                with_history = page.run(place)
                page.run("document.querySelectorAll('.refreshed').forEach(e => e.replaceChildren())")
                assert page.run(place) == with_history, width


def test_values_are_only_text():
    """What somebody stores cannot run in the page, and what is no text cannot be damaged."""
    attack = "<img src=x onerror=\"document.title='attacked'\">"
    with Member() as server:
        put(server, "/" + attack.replace("/", ""), attack)
        put(server, "/deep", "[" * 4000 + "]" * 4000)
        put(server, "/number", '{"n": 12345678901234567890, "s": "a, b"}')
        server.ask("PUT", "/v2/keys/binary?raw", bytes(range(256)))
        server.ask("PUT", "/v2/keys/long?raw", b"0123456789abcde\n" * (10 << 16))
        with Tab(server) as page:
            page.wait_text(attack)
            page.click(".row")
            page.wait("document.querySelector('pre')?.textContent === " + json.dumps(attack))
            assert not page.run("!!document.querySelector('main img') || document.title === 'attacked'")
            go(page, "/number")
            page.wait_text('  "n": 12345678901234567890,\n  "s": "a, b"\n')
            go(page, "/deep")
            page.wait("document.querySelector('pre')?.textContent === '['.repeat(4000) + ']'.repeat(4000)")
            go(page, "/binary")
            page.wait_text("256 bytes")
            assert "Edit" not in page.run("document.querySelector('#panel .line').textContent")
            go(page, "/long")
            page.wait_text("10,485,760 bytes")
            assert page.run("document.querySelector('pre').textContent.length") == 100000
            assert "Edit" not in page.run("document.querySelector('#panel .line').textContent")


def write_many(server, requests, connections=256):
    """Each connection is a pipeline."""
    mark = b"HTTP/1.1 "

    def work(mine):
        with socket.create_connection(("127.0.0.1", server.port)) as s:
            sender = threading.Thread(target=s.sendall, args=("".join(mine).encode(),))
            sender.start()
            left, end = len(mine), b""
            while left > 0:
                data = s.recv(65536)
                assert data, "the server closed a connection"
                left -= (end + data).count(mark)
                end = (end + data)[1 - len(mark):]
            sender.join()
    threads = [threading.Thread(target=work, args=(requests[i::connections],)) for i in range(connections)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()


def request(method, key, value=""):
    body = "value=" + value
    return "%s /v2/keys%s?noValueOnSuccess=true HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\n" \
        "Content-Length: %d\r\n\r\n%s" % (method, key, len(body), body)


def test_many_keys_and_writes():
    with Member() as server:
        write_many(server, [request("PUT", "/many/%06d" % i, str(i)) for i in range(20000)])
        with Tab(server, "#/many") as page:
            page.wait_text("20,000 keys")
            page.press("ArrowRight")
            page.wait("!!document.getElementById('row/many/000010')")  # in the tree; the panel shows it earlier
            assert page.run("document.querySelectorAll('.row').length") < 100
            for known in (1000, 2000, 4000):
                page.run("document.getElementById('tree').scrollTop = 1e9")
                page.click("button.row")
                page.wait("document.getElementById('rows').clientHeight >= 28 * %d" % known)
            go(page, "/many/017777")
            page.wait("document.querySelector('pre')?.textContent === '17777'")
            write_many(server, [request("PUT", "/many/%06d" % (i % 3000), "x%d" % i) for i in range(10000)])
            put(server, "/many/017777", "last")
            page.wait("document.querySelector('pre').textContent === 'last'")


KNOWN = """import('./tree.js').then(({top}) => {
    const values = node => !node.isDir ? node.value : !node.children ? null
        : Object.fromEntries([...node.children].map(([name, n]) => [name, values(n)]));
    return JSON.stringify(values(top)); })"""


def values(node):
    """Of an answer, as KNOWN gives them."""
    return {n["key"].split("/")[-1]: values(n) for n in node.get("nodes", [])} if node.get("dir") else node["value"]


def is_same(known, true):
    """None: the page has not read that directory."""
    if not isinstance(known, dict) or not isinstance(true, dict):
        return known in (None, true)
    return known.keys() == true.keys() and all(is_same(known[name], true[name]) for name in true)


def test_tree_matches_after_races():
    """Directories are read, again and again, while others write and delete what is in them."""
    seed = random.randrange(1 << 32)
    rng = random.Random(seed)
    print("seed", seed)

    with Member() as server:
        for i in range(16):
            put(server, "/d%d/e%d/first" % (i % 4, i // 4), "1")
        with Tab(server) as page:
            page.wait_text("d3/")
            page.run("""import('./tree.js').then(async tree => {
                const {top, readDirectory} = tree;
                window.reading = true;
                const readAll = async dir => {
                    await readDirectory(dir).catch(() => {});
                    await Promise.all([...dir.children?.values() ?? []].filter(n => n.isDir).flatMap(n => [readAll(n), readAll(n)]));
                };
                (async () => { while (window.reading) await readAll(top); window.reading = null; })();
            })""")
            for i in range(400):
                key = "/d%d/e%d" % (rng.randrange(4), rng.randrange(4))
                if rng.random() < 0.1:
                    server.ask("DELETE", "/v2/keys%s?recursive=true" % key)
                else:
                    put(server, "%s/k%d" % (key, rng.randrange(4)), str(i))
            page.run("window.reading = false")
            page.wait("window.reading === null")
            true = values(json.loads(server.ask("GET", "/v2/keys/?recursive=true")[1])["node"])
            wait_for(lambda: is_same(json.loads(page.run(KNOWN)), true), "the page knows the same tree as the server")


def test_late_events_bring_nothing_back():
    """A directory was deleted and made again. The page reads the new one before it gets the events of the old one."""
    with Member() as server:
        events = [{"action": "set", "node": put(server, "/d/old", "1")},
                  json.loads(server.ask("DELETE", "/v2/keys/d?recursive=true").body),
                  {"action": "set", "node": put(server, "/d/new", "2")}]
        with Tab(server, "#/d/new") as page:
            page.wait_text("created")
            page.run("import('./tree.js').then(tree => %s.forEach(tree.receive))" % json.dumps(events))
            assert json.loads(page.run(KNOWN)) == {"d": {"new": "2"}}


def test_filter_finds_what_was_not_read():
    with Member() as server:
        fill(server)
        write_many(server, [request("PUT", "/many/%d/item-%d" % (i, i), "x") for i in range(101)], 8)
        with Tab(server) as page:
            page.wait_text("services/")
            page.press("/")
            page.type("web1")
            page.wait("[...document.querySelectorAll('.row .name')].map(e => e.textContent).join() === 'services/,web/,web1'")
            page.wait("!document.querySelector('#search-note').textContent")
            page.press("Escape")
            page.wait("document.querySelectorAll('.row').length === 4")  # nothing stays open
            page.press("/")
            page.type("item-")
            page.wait_text("More keys match.")


def find(page, text, rows, note=""):
    """Types TEXT into the filter, and waits for the names and values of ROWS, and for a NOTE below them."""
    page.run("document.querySelector('#filter').select()")
    page.type(text)
    page.wait("new RegExp(%s).test(document.querySelector('#search-note').textContent)" % json.dumps(note or "^$"))
    page.wait("[...document.querySelectorAll('.row')].map(e => e.textContent).join() === " + json.dumps(rows))


def test_a_pasted_path_keeps_only_a_space_of_its_name():
    with Member() as server:
        for key in "/a/port", "/b/port", "/b/port ":
            put(server, key, "1")
        with Tab(server) as page:
            for pasted, title in ("/a/port ", "/a/port"), ("/b/port ", "/b/port "), ("/a/ ", "/a/"), ("/b/port\u200b\u00a0", "/b/port"):
                page.wait_text("History")
                page.click("#filter")
                page.type(pasted)
                page.press("Enter")
                page.wait("document.querySelector('.heading h1')?.textContent === %r" % title)


def test_filter_finds_values():
    with Member() as server:
        fill(server)
        put(server, "/deep/_long", "x" * 200000 + "Needle")
        put(server, '/deep/{"key":"', '{"key":"/a","value":"trap","createdIndex":1}')
        with Tab(server, "#/app") as page:
            page.wait_text("services/")
            find(page, "10.0.0.7", 'app/,config…:{"host":"%s,services/,db/,primary10.0.0.7:5432' % CONFIG.partition('"host":"')[2])
            look_at(page, "filter")
            find(page, "needle", "deep/,_long…xxxxxxxxxxNeedle")
            find(page, "trap", 'deep/,{"key":"…,"value":"trap","createdIndex":1}')
            put(server, "/app/motd", "a trap")
            server.ask("DELETE", "/v2/keys/deep?recursive=true")
            page.wait("[...document.querySelectorAll('.row')].map(e => e.textContent).join() === 'app/,motda trap'")
            for name in "ab":  # each byte takes six in JSON
                assert server.ask("PUT", "/v2/keys/big/%s?raw" % name, b"\1" * 3000000).status == 201
            find(page, "primary", "services/,db/,primary10.0.0.7:5432", "the values of only \\d+ keys")
            look_at(page, "filter-part")


def test_filter_finds_paths_and_pasted_words():
    with Member() as server:
        for key, value in ("/app/log", "/var/log/app"), ("/app/mo", ""), ("/app/motd", "good morning"), ("/db/host", "db1"):
            put(server, key, value)
        with Tab(server) as page:
            page.wait_text("db/")
            page.click("#filter")
            for text, rows in (("/", "app/,db/"), (" morning\u00a0", "app/,motdgood morning"), ("/db/ho", "db/,hostdb1"),
                               ("good m", "app/,motdgood morning"), (" /var/log/app ", "app/,log/var/log/app")):
                find(page, text, rows)
            page.press("Enter")
            page.wait("document.querySelector('#panel h1')?.textContent === '/app/log'")
            assert page.run("document.getElementById('rows').textContent") == "app/log/var/log/app" and "/var/log" not in page.text()
            server.ctl("rm", "/app/mo")
            for missing, rows in ("/app/mo", "app/,motdgood morning"), ("/nowhere", ""):
                page.click("#filter")
                find(page, missing, rows)
                page.press("Enter")
                page.wait("document.querySelector('#panel h1')?.textContent === %r" % missing)
                page.wait_text("There is no such key.")
            page.click("#filter")
            find(page, " /db/host", "db/,hostdb1")
            page.press("Enter")
            page.wait("location.hash === '#/db/host' && !document.getElementById('filter').value")


def test_filter_finds_only_what_may_be_read():
    with Member() as server:
        for key in "/app/k", "/one/k", "/one/secret", "/secret/k":
            put(server, key, "same")
        server.enable_accounts(ann=(["/app/*", "/missing/*", "/one/k", "/one/k/below"], []))
        with Tab(server) as page:
            page.wait("document.activeElement.placeholder === 'User'")
            for text, key in ("ann", "Tab"), ("annpw", "Enter"):
                page.type(text)
                page.press(key)
            page.wait_text("one/")
            find(page, "same", "app/,ksame,one/,ksame")


def test_a_directory_with_an_unreadable_value_shows_its_names():
    with Member() as server:
        for name, value in ("open", "public"), ("closed", "hunter2"):
            put(server, "/app/" + name, value)
        server.enable_accounts(ann=(["/app", "/app/", "/app/open"], []))
        with Tab(server, "#/app/open") as page:
            page.wait_text("Log in to this server.")
            sign_in(page, "ann", "annpw")
            page.wait_text("public")
            page.wait("document.querySelector('[role=tree]').textContent.includes('closed')")
            page.wait("!document.body.textContent.includes('hunter2')")


def test_arrows_reach_every_key():
    """Also after a click on something else, behind a first page, and far down."""
    deep = "/z" + "/deep" * 40
    with Member() as server:
        write_many(server, [request("PUT", "/many/%06d" % i, "x") for i in range(501)], 8)
        put(server, deep, "1")
        with Tab(server, "#/many/000499", width=1000) as page:
            page.wait("!!document.querySelector('[aria-selected=true]')")
            page.click("nav [aria-current]")
            go(page, "/many/000499")
            page.wait_text("created")
            page.press("ArrowDown")
            page.wait_text("000500")
            page.press("ArrowDown")
            page.wait("location.hash === '#/many/000500'")
            page.press("ArrowDown")
            page.wait("location.hash === '#/z'")
            for key, at in (("Home", "/many"), ("End", "/z"), ("PageUp", "/many/000..."), ("PageDown", "/z"), ("Home", "/many"),
                            ("PageDown", "/many/0000.."), ("PageUp", "/many")):
                page.press(key)
                page.wait("/^#%s$/.test(location.hash)" % at.replace("/", "\\/"), "%s after %s" % (at, key))
            page.press("End")
            page.press("Enter")
            page.wait_text("deep/")
            go(page, deep)
            page.wait("document.querySelector('[aria-selected=true] .name')?.clientWidth > 30", "a name at level 41 is readable")


def delete_chosen(page):
    page.click("button.danger")
    page.click("dialog button.danger")
    page.wait("import('./keys.js').then(keys => !keys.chosenNode() && !document.querySelector('dialog'))")


def test_arrows_go_on_from_a_deleted_key():
    with Member() as server:
        write_many(server, [request("PUT", "/d/k%02d" % i) for i in range(100)], 8)
        for deleted, arrow, neighbour in (70, "ArrowDown", 71), (60, "ArrowUp", 59), (99, "ArrowDown", 98):
            with Tab(server, "#/d/k%d" % deleted) as page:
                delete_chosen(page)
                page.press(arrow)
                assert page.run("location.hash") == "#/d/k%d" % neighbour


def test_a_phone_returns_to_its_place_in_the_tree():
    with Member() as server:
        write_many(server, [request("PUT", "/d/k%02d" % i) for i in range(100)], 8)
        with Tab(server, "#/d/k70", width=375) as page:
            places = []
            for deletes in False, False, True:
                if deletes:
                    delete_chosen(page)
                page.click(".one a.back")
                page.wait_text("Values")
                places.append(page.run("document.getElementById('tree').scrollTop"))
                assert places[-1] == places[0] > 50 * 28
                page.click("[id='row/d/k%d']" % (69 - len(places)))
                page.wait_text("created at index")


def test_the_tree_names_only_a_row_that_exists():
    """Only the rows in sight are in the document."""
    active = "document.getElementById('tree').getAttribute('aria-activedescendant')"
    with Member() as server:
        write_many(server, [request("PUT", "/k%02d" % i) for i in range(100)], 8)
        with Tab(server) as page:
            page.wait_text("k01")
            assert page.run(active) is None
            page.press("ArrowDown")
            page.wait("document.getElementById(%s)?.textContent === 'k00'" % active)
            page.run("document.getElementById('tree').scrollTop = 1e9")
            page.wait(active + " === null")


def test_text_has_contrast():
    """4.9 to 1 or more, wherever there is text."""
    contrast = """(() => {
        const part = v => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4;
        const light = colour => {
            const [r, g, b] = colour.match(/[\\d.]+/g).map(v => part(v / 255));
            return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
        };
        const behind = e => {
            const colour = getComputedStyle(e).backgroundColor;
            return colour.endsWith(', 0)') ? behind(e.parentElement) : colour;
        };
        const hasText = e => e.checkVisibility() && [...e.childNodes].some(n => n.nodeType === 3 && n.data.trim());
        const all = [...document.querySelectorAll('body *')].filter(hasText).map(e => {
            const ratio = light(getComputedStyle(e).color) / light(behind(e));
            return [Math.max(ratio, 1 / ratio), e.className, e.textContent.slice(0, 20)];
        });
        return all.sort((a, b) => a[0] - b[0])[0];
    })()"""
    with Member() as server:
        fill(server)
        with Tab(server) as page:
            for dark in False, True:
                page.look(dark=dark)
                for at, text in (("/services/web/web1", "expires in"), ("/app/_owner", "ops"), ("members", "1 of 1 member"),
                                 ("metrics", "99th")):
                    go(page, at)
                    page.wait_text(text)
                    page.wait("!document.getAnimations().length")
                    least = page.run(contrast)
                    assert least[0] >= 4.9, (at, dark, least)


def make_picture():
    with Member() as server:
        fill(server)
        with Tab(server, "#/services/web/web1", width=900, height=414) as page:
            page.wait_text("expires in")
            page.wait_text("last write")
            page.wait_text("This member remembers changes")
            page.wait("!document.getElementById('live').hidden && !document.getAnimations().length && !document.querySelector('.unchecked')")
            page.picture(sys.argv[2])


def test_a_deletion_is_confirmed_with_the_name_or_the_path():
    with Member() as server, Tab(server) as page:
        for key, typed in ("/p3", "/p3"), ("/a/p4", "/a/p4/"), ("/a/p5", "p5/"):
            put(server, key + "/k", "1")
            go(page, key)
            says(page, ".heading h1", key)
            page.click("button.danger")
            for wrong in "/", "/b" + key:
                retype(page, "dialog input", wrong)
                page.press("Enter")
                assert settle(page).startswith("This is not p") and server.node(key)
            retype(page, "dialog input", typed)
            page.press("Enter")
            assert settle(page) is None and server.node(key) is None


def test_the_directories_in_a_title_are_links():
    with Member() as server:
        put(server, "/a/50% #1/k", "1")
        with Tab(server, "#/a/50%25%20%231/gone") as page:
            for title, links in ("/a/50% #1/gone", "/,a/,50% #1/"), ("/a/50% #1/", "/,a/"), ("/a/", "/"):
                page.wait("document.querySelector('#panel h1')?.textContent === %r" % title)
                assert page.run("[...document.querySelectorAll('#panel h1 a')].map(e => e.textContent).join()") == links
                page.click("#panel h1 a:last-of-type")
            says(page, "#panel h1", "Keys")
            go(page, "/a/50%25%20%231/k")
            says(page, ".heading h1", "/a/50% #1/k")
            look_at(page, "title")
            page.click("#panel h1 a:nth-of-type(2)")
            page.wait("location.hash === '#/a'")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--picture"]:
        sys.exit(main([make_picture], []))
    sys.exit(main())
