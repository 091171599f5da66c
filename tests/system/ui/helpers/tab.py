"""A tab with the page of a server, and keys to look at. Standard library only."""
import json
import os
import urllib.parse

from lib import harness
from lib.harness import Skipped
from system.ui.browser import Browser, find_program

CONFIG = '{"db":{"host":"10.0.0.7","pool":20},"features":["search","export"],"debug":false}'
KEYS = {"/app/config": CONFIG, "/app/motd": "Maintenance on Sunday, 06:00 to 07:00 UTC", "/app/version": "8",
        "/locks/deploy": "build-7", "/services/db/primary": "10.0.0.7:5432", "/services/web/web1": "10.0.0.1:80",
        "/services/web/web2": "10.0.0.2:80", "/services/web/web3": "10.0.0.3:80", "/app/_owner": "ops"}
HIDE = """Object.defineProperty(document, 'hidden', {get: () => window.isHidden, configurable: true});
    window.isHidden = true; document.dispatchEvent(new Event('visibilitychange'))"""
SHOW = "window.isHidden = false; document.dispatchEvent(new Event('visibilitychange'))"
UNDO_OFFERS = "[...document.querySelectorAll('.undo, .no-undo')].map(e => e.textContent).join()"
BROWSER = None  # one for all tests


def put(server, key, value, **more):
    form = urllib.parse.urlencode({"value": value, **more})
    status, body = server.ask("PUT", "/v2/keys" + urllib.parse.quote(key), form)
    assert status in (200, 201), (key, status, body[:200])
    return json.loads(body)["node"]


def show_short_lived(server, page, key, value, text):
    """Sets KEY for a few seconds, and waits until PAGE shows TEXT. If a busy browser misses the key, the next one lives longer."""
    ttl = 2
    put(server, key, value, ttl=ttl)

    def is_shown():
        nonlocal ttl
        if text in page.run("document.body.textContent"):
            return True
        if server.ask("GET", "/v2/keys" + key).status == 404:
            ttl *= 2
            put(server, key, value, ttl=ttl)
        return False
    harness.wait_for(is_shown, "the page shows %s of %s" % (text, key))


def fill(server):
    for key, value in KEYS.items():
        put(server, key, value, **({"ttl": 300 + 7 * int(key[-1])} if "web/" in key else {}))


class Tab:
    """A page of SERVER, which must be without faults at the end. EXPECTED: words of those that belong to the test.
    URL is another way to SERVER."""

    def __init__(self, server, at="#/", expected=("status of 4",), url=None, **look):
        self.expected = expected
        self.address = (url or "http://127.0.0.1:%d" % server.port) + "/ui/"
        self.page = BROWSER.open(self.address + at, **look)

    def __enter__(self):
        return self.page

    def __exit__(self, kind, *_):
        page = self.page
        page.close()
        if kind is None:
            faults = [f for f in page.faults if not any(words in f for words in self.expected)]
            assert not faults, faults
            own = self.address[:-len("ui/")]
            strange = [a for a in page.addresses if not a.startswith((own, "blob:" + own))]
            assert not strange, strange


def go(page, at):
    page.run("location.hash = " + json.dumps(at))


def says(page, selector, text):
    page.wait("document.querySelector(%r)?.innerText.includes(%s)" % (selector, json.dumps(text)))


def show_values(page):
    page.wait("!!document.querySelector('nav [aria-current]')")
    page.activate("#show-values")


def retype(page, selector, text):
    page.click(selector)
    page.run("document.activeElement.select()")
    page.type(text)


def settle(page):
    """Waits until no write is running. Returns what the dialog or the editor then says, if one is open."""
    page.wait("!document.querySelector('[aria-busy], dialog:not([open])')")
    return page.run("(document.querySelector('dialog .error') ?? document.querySelector('.editor [role=alert]'))?.textContent")


def final_offers(page):
    """The changes get their verdicts one after another, so this waits for the last. Compare all offers only with this."""
    return page.wait("!document.querySelector('.unchecked') && " + UNDO_OFFERS)


def undo(page, offer):
    """Undoes the newest change, once its button begins with OFFER."""
    page.wait("document.querySelector('.transaction :is(.undo, .no-undo, .pending)')?.matches('.undo') && %s.startsWith(%r)" % (UNDO_OFFERS, offer))
    page.activate("button.undo")
    page.activate("dialog button.main")
    assert settle(page) is None


def nodes_of(server, top="/"):
    """All nodes at and below TOP, by the rest of their keys."""
    def walk(node):
        yield node.get("key", "").removeprefix(top), node
        for child in node.get("nodes", []):
            yield from walk(child)
    node = server.node(urllib.parse.quote(top) + "?recursive=true&hidden")
    return dict(walk(node)) if node else {}


def look_at(page, name):
    """What is shown fits a wide and a narrow window. With PICTURES=DIR, saves screenshots there."""
    for width, dark in (375, True), (320, True), (1280, False):
        page.look(width, dark=dark)
        if "PICTURES" in os.environ:
            page.picture("%s/%s-%d.png" % (os.environ["PICTURES"], name, width))
        assert page.run("[...document.querySelectorAll('html, main, #panel, dialog')].every(e => e.scrollWidth <= e.clientWidth)"), (name, width)


def sign_in(page, user, password):
    page.type(user)
    page.press("Tab")
    page.type(password)
    page.press("Enter")


def main(*tests_and_names):
    """As harness.run, with one browser for all."""
    global BROWSER
    if not find_program():
        raise Skipped("there is no chromium-headless-shell here; Debian has it")
    with Browser() as BROWSER:
        return harness.run(*tests_and_names)
