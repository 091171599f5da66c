#!/usr/bin/env python3
# suites: release long
"""habits.py [ACTION-HABIT...] - crosses the web page's actions with what people do with a mouse and a keyboard.
Each cell checks that the server has exactly the keys that were meant."""
import collections
import pathlib
import sys
import time

from lib.harness import make_case, wait_for
from lib.member import Member
from system.ui.browser import CTRL, SHIFT
from system.ui.helpers.tab import Tab, go, main, nodes_of, put, retype, settle

KEYS = {"app/k": "a\nb\n", "app/other": "1", "free/k": "2"}
MINE = "mine" + KEYS["app/k"]
# Counts writes, and stops each request that comes to net.stop until net.release(). net.expire() lets 30 seconds pass for those.
NETWORK = """{
    const realFetch = fetch, realTimeout = setTimeout, held = [], limits = [];
    window.net = {writes: 0, held,
        release() { net.stop = null; held.splice(0).forEach(goOn => goOn()); },
        expire() { net.stop = null; limits.forEach(end => end()); }};
    window.setTimeout = (end, ms, ...more) => {
        if (ms >= 30000 && ms < 31000) limits.push(end);
        return realTimeout(end, ms, ...more);
    };
    window.fetch = async (path, options) => {
        const pass = point => net.stop === point && new Promise((goOn, fail) => {
            held.push(goOn);
            options.signal?.addEventListener('abort', () => fail(options.signal.reason));
        });
        if (!options.method || options.isDryRun) {
            if (path.includes('/keys') || options.isDryRun) await pass('read');
            return realFetch(path, options);
        }
        net.writes++;
        await pass('request');
        const response = await realFetch(path, options);
        await pass('response');
        if (net.stop === 'loss') throw new TypeError('Failed to fetch');
        return response;
    };
}"""

# At the address AT, the person clicks OPENER, types TEXT, and clicks BUTTON. In EFFECT, None is a deleted key.
# The action needs MORE_KEYS beside KEYS.
Action = collections.namedtuple("Action", "at opener text button effect more_keys", defaults=[{}])
JOB = "%020d" % 1
SAVE, MAIN, DANGER, FILE = ".editor button.main", "dialog button.main", "dialog button.danger", "[type=file]"
ACTIONS = {
    "save": Action("/app/k", "button.edit", "mine", SAVE, {"app/k": MINE}),
    "save_short": Action("/app/other", "button.edit", "mine", SAVE, {"app/other": "1mine"}),
    "rename": Action("/app/k", "button.rename", "mine", MAIN, {"app/k": None, "app/mine": KEYS["app/k"]}),
    "duplicate": Action("/free", "button.duplicate", "mine", MAIN, {"mine/k": "2"}),
    "create": Action("/app/k", "#new-key", "mine", SAVE, {"app/mine": ""}),
    "make_directory": Action("/app/k", "#new-key", "mine/", SAVE, {"app/mine": "directory"}),
    "overwrite": Action("/app/k", "button.edit", "mine", "button.overwrite", {"app/k": MINE}),
    "delete": Action("/app/k", "button.danger", "", DANGER, {"app/k": None}),
    "delete_directory": Action("/free", "button.danger", "free", DANGER, {"free/k": None}),
    "upload": Action("/free", FILE, "", MAIN, {"free/file": "content"}),
    "replace": Action("/app/k", FILE, "", MAIN, {"app/k": "content"}),
    "undo": Action("/app/other", "button.undo", "", MAIN, {"app/other": "0"}),
    "restore": Action("/app/other", ".transaction + .transaction button.restore", "", MAIN, {"app/other": "0"}),
    "keep_history": Action("/free/k", "button.keep", "", MAIN, {}),
    "retry": Action("/q", "button.retry", "", MAIN, {"q/failed/" + JOB: None, "q/failed": "directory", "q/" + JOB: "a"}, {"q/failed/" + JOB: "a"}),
    "retry_job": Action("/q", "button.wake", "", MAIN, {"q/failed/" + JOB: None, "q/failed": "directory", "q/" + JOB: "a"}, {"q/failed/" + JOB: "a"}),
    "delete_job": Action("/q", "button.drop", "", DANGER, {"q/" + JOB: None, "q": "directory"}, {"q/" + JOB: "a"}),
}


class Person:
    def __init__(self, server, page, action):
        self.server, self.page, self.action = server, page, action
        self.keys = {**KEYS, **action.more_keys}  # that the server must have
        self.has_dialog = action.button.startswith("dialog")

    def begin(self, twice=False):
        """Does all but the last click."""
        page, action = self.page, self.action
        if action.opener == FILE:
            path = pathlib.Path(self.server.dir, "file")
            path.write_text("content", "ascii")
            page.choose_file(path)
        else:
            point = page.click(action.opener)
        page.wait("!!document.activeElement.closest('dialog, .editor')")
        if twice and action.opener != FILE:
            page.click_at(*point, count=2)
        if action.text:
            page.type(action.text)
        if action is ACTIONS["overwrite"]:
            self.colleague("app/k", "theirs")
            page.click(SAVE)
            self.check()

    def submit(self, stop=None):
        self.page.run("net.stop = '%s'" % stop)
        point = self.page.click(self.action.button)
        if stop in ("read", "request", "response"):
            self.page.wait("net.held.length")
        return point

    def press_enter(self, repeats=0):
        self.page.press("Enter", 0 if self.has_dialog else CTRL, repeats)

    def middle(self, selector):
        box = self.page.wait("document.querySelector(%r)?.getBoundingClientRect().toJSON()" % selector)
        return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2

    def colleague(self, key, value):
        self.keys[key] = value
        if value is None:
            assert self.server.ask("DELETE", "/v2/keys/" + key).status == 200
        else:
            put(self.server, "/" + key, value)

    def check(self):
        """Returns what the page says."""
        self.page.run("net.release()")
        said = settle(self.page)
        found = {key: node.get("value", "directory") for key, node in nodes_of(self.server).items() if "nodes" not in node}
        assert found == {key: value for key, value in self.keys.items() if value is not None}, said
        return said

    def check_done(self, writes=1):
        self.keys.update(self.action.effect)
        assert self.check() is None
        assert self.page.run("net.writes") == writes

    def finish(self):
        """Nothing is written yet, and nothing that was typed is lost."""
        self.check()
        self.submit()
        self.check_done()

    def leave(self, how):
        self.page.run(how)
        self.page.wait("location.hash !== %r && !document.querySelector('.editor')?.checkVisibility()" % ("#" + self.action.at))
        return self.page.run("location.hash")

    def refuse_reload(self):
        self.page.run("setTimeout(() => location.reload(), 100)")
        wait_for(lambda: self.page.browser.read(0.05) or self.page.dialogs == ["beforeunload"], "the question before a reload")
        self.page.command("Page.handleJavaScriptDialog", accept=False)


def double_click(p):
    p.begin(twice=True)
    p.page.click_at(*p.submit(), count=2)
    p.check_done()


def double_click_that_outlasts_the_write(p):
    """Its second half begins while the write has disabled the button, and ends after that."""
    p.begin()
    x, y = p.middle(p.action.button)
    for is_disabled, kind in ("true", "mousePressed"), ("false", "mouseReleased"):
        p.page.run("document.querySelector(%r).disabled = %s" % (p.action.button, is_disabled))
        p.page.command("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=2)
    p.finish()


def slow_response(p):
    """The person clicks again, tries to cancel, and types on."""
    fields = "[...document.querySelectorAll(':is(dialog, .editor) :is(input, textarea)')].map(e => e.value)"
    p.begin()
    typed = p.page.run(fields)
    p.submit("response")
    for button in p.action.button, "button.cancel":
        p.page.click_at(*p.middle(button))
    p.page.run("document.querySelector('dialog input, textarea')?.focus()")
    for key in "x", "Tab", "Escape", "Escape", "Escape":
        p.page.press(key)
    p.page.wait("document.body.innerText.includes('Waiting for the cluster')")
    assert p.page.run(fields) == typed
    p.check_done()


def second_click(p):
    p.begin()
    p.colleague("app/mine" if p.has_dialog else "app/k", "theirs")
    for _ in range(2):
        p.submit()
        assert p.check()


def repeated_key(p):
    p.begin()
    p.colleague("app/mine" if p.has_dialog else "app/k", "theirs")
    for _ in range(3):
        p.press_enter()
        assert p.check()


def held_key(p):
    p.page.wait("document.querySelector(%r)?.focus() ?? document.activeElement.matches('button')" % p.action.opener)
    p.page.press("Enter", repeats=5)
    assert p.check() == ""
    if p.action.text:
        p.page.type(p.action.text)
    p.press_enter(repeats=10)
    p.check_done()


def tab_and_space(p):
    """In a dialog, that is the way to press its button."""
    p.begin()
    for key in "Tab", " ":
        p.page.press(key)
    if p.has_dialog:
        p.check_done()
    else:
        p.action = p.action._replace(effect={"app/k": MINE.replace("mine", "mine   ")})
        p.finish()


def tab_and_space_in_one_line(p):
    p.begin()
    retype(p.page, "textarea", "one")
    for modifiers in 0, SHIFT:
        p.page.click("textarea")
        p.page.press("Tab", modifiers, repeats=1)
        p.page.press(" ")
        p.check()


def held_tab_from_elsewhere(p):
    p.begin()
    p.page.run("document.querySelector('a.back').focus()")
    p.page.press("Tab", repeats=3)
    p.finish()


def saving_and_typing_on(p):
    """Outside the editor, Delete and Enter would delete the key."""
    key, = p.action.effect
    p.begin()
    retype(p.page, "textarea", "one")
    for value in "one", "one\nn":
        p.keys[key] = value
        p.page.press("s", CTRL)
        p.check()
        for typed in "Delete", "Enter", "n":
            p.page.press(typed)
        p.check()
    p.keys[key] += "\nn"
    p.page.press("s", CTRL)
    assert p.check().startswith("Saved.")
    p.page.press("Escape")
    assert p.check() is None and p.page.run("location.hash") == "#/" + key


def typing_while_saving(p):
    """What is typed during each step of Ctrl+S stays in the text, and waits for the next save."""
    key, = p.action.effect
    p.begin()
    retype(p.page, "textarea", "port ")
    p.keys[key] = "port "
    for stop, digit in ("read", "8"), ("request", "0"), ("response", "1"):
        p.page.run("net.stop = '%s'" % stop)
        p.page.press("s", CTRL)
        p.page.wait("net.held.length")
        p.page.press(digit)
        assert "changed since" in p.check().lower()
        p.keys[key] += digit
    p.page.press("Escape")
    p.page.wait_text("Discard your changes?")
    p.page.press("Escape")
    p.page.wait("!document.querySelector('dialog')")
    p.page.run("net.stop = 'response'")
    p.page.press("s", CTRL)
    p.page.wait("net.held.length")
    p.page.press("2")
    p.page.press("Enter", CTRL)  # this save waits for the running one
    p.keys[key] += "2"
    assert p.check() is None


def typing_after_a_second_save(p):
    """A save that waits for another one stores the text of its key press. Later text keeps the editor open."""
    key, = p.action.effect
    p.begin()
    for between, second_key in ("", "s"), (" two", "s"), (" two", "Enter"):
        retype(p.page, "textarea", "one")
        p.page.run("net.stop = 'response'")
        p.page.press("s", CTRL)
        p.page.wait("net.held.length")
        p.page.type(between)
        p.page.press(second_key, CTRL)
        p.page.type(" thr")
        p.keys[key] = "one" + between
        assert p.check() == "Changed since you saved."
        assert p.page.run("document.querySelector('textarea').value") == p.keys[key] + " thr"


def tree_that_scrolls(p):
    """A clicked row stays under the pointer, also at the lower edge, so the click above it chooses its neighbour."""
    fillers = {"app/%s%02d" % (letter, n): "" for letter in "az" for n in range(40)}
    assert p.server.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/" + key, "value": ""} for key in fillers]}).status == 200
    p.keys.update(fillers)
    p.page.wait("document.getElementById('rows').clientHeight > 80 * 28")
    p.page.run("document.getElementById('tree').scrollTop = 28 * 40")
    p.page.wait("document.getElementById('row/app/z00')?.scrollIntoView({block: 'end'}) ?? !!document.getElementById('row/app/z00')")
    x, y = p.middle("[id='row/app/z00']")
    for rows_up, key in enumerate(("/app/z00", "/app/other", "/app/k")):
        p.page.click_at(x, y - 28 * rows_up)
        p.page.wait("document.querySelector('#panel h1')?.textContent === %r" % key)
    p.begin()
    p.finish()


def input_method(p):
    p.begin()
    for key, modifiers in ("Enter", 0), ("Enter", CTRL), ("Escape", 0):
        p.page.command("Input.imeSetComposition", text="に", selectionStart=1, selectionEnd=1)
        p.page.command("Input.dispatchKeyEvent", type="rawKeyDown", key=key, modifiers=modifiers, windowsVirtualKeyCode=229)
        p.page.command("Input.imeSetComposition", text="", selectionStart=0, selectionEnd=0)
    assert p.page.run("document.querySelectorAll('dialog').length") == p.has_dialog
    p.finish()


def typing_beside_the_field(p):
    p.begin()
    p.page.click("dialog p" if p.has_dialog else ".editor h1")
    for key in "n", "2", "ArrowDown", "Delete":
        p.page.press(key)
    assert p.page.run("location.hash") == "#" + p.action.at
    p.finish()


def back(p, how="history.back()"):
    p.begin()
    p.leave(how)
    if not p.has_dialog:
        p.page.click("#unsaved a")
        p.page.wait("document.activeElement.matches('textarea')")
    p.finish()


def another_key(p):
    back(p, "location.hash = '/free/k'")


def back_while_slow(p, how="history.back()"):
    p.begin()
    p.submit("response")
    place = p.leave(how)
    p.page.wait("!!document.querySelector('dialog[open], #unsaved a')")
    p.page.run("net.release()")
    p.page.wait("!document.querySelector('dialog, #unsaved a')")
    p.check_done()
    assert p.page.run("location.hash") == place


def another_key_while_slow(p):
    back_while_slow(p, "location.hash = '/free/k'")


def reload(p):
    p.begin()
    p.refuse_reload()
    p.finish()


def reload_while_slow(p):
    p.begin()
    p.submit("request")
    p.refuse_reload()
    p.check_done()


def cancel(p):
    p.begin()
    if not p.has_dialog:
        p.page.press("Escape", repeats=3)
        p.page.press(" ")
        assert p.check() == "" and p.page.run("document.querySelector('textarea').value") == MINE
    p.page.click("button.cancel")
    if not p.has_dialog:
        p.page.click(DANGER)
    assert p.check() is None


def check_unknown_outcome(p):
    assert "outcome is unknown" in settle(p.page)
    p.keys.update(p.action.effect)
    p.submit()
    assert bool(p.check()) == p.has_dialog


def lost_response(p):
    p.begin()
    p.submit("loss")
    check_unknown_outcome(p)


def no_response(p):
    p.begin()
    p.submit("response")
    p.page.run("net.expire()")
    check_unknown_outcome(p)


def no_response_to_the_read(p):
    p.begin()
    p.submit("read")
    p.page.run("net.expire()")
    assert "Try again later" in settle(p.page)
    p.finish()


def colleague_writes(p):
    """Rename takes the new value along."""
    p.begin()
    p.colleague("app/k", "theirs")
    if p.action is ACTIONS["rename"]:
        p.keys.update({"app/k": None, "app/mine": "theirs"})
    p.submit()
    p.check()


def colleague_deletes(p):
    p.begin()
    p.colleague("app/k", None)
    p.submit()
    assert p.check()


def colleague_writes_meanwhile(p, value="newer"):
    p.begin()
    p.submit("request")
    p.colleague("app/k", value)
    assert "Somebody" in p.check()


def colleague_deletes_meanwhile(p):
    colleague_writes_meanwhile(p, None)


def colleague_adds(p):
    p.begin()
    p.colleague("free/_new", "theirs")
    for _ in range(2):
        p.submit()
        assert "now has 2 keys" in p.check()


def colleague_replaces(p):
    p.begin()
    p.server.ctl("rm", "-r", "/free")
    p.colleague("free/k", "theirs")
    p.submit()
    assert "replaced" in p.check()


def heartbeat(p):
    p.begin()
    p.colleague("free/k", "2")
    p.finish()


def typing_after_a_conflict(p):
    p.begin()
    retype(p.page, "textarea", "merged")
    assert p.page.run("document.querySelector('.effect').textContent") == "- theirs+ merged"
    p.page.press("Tab", SHIFT)
    p.page.press(" ")
    p.check()


def only_the_keyboard(p):
    p.begin()
    p.page.click("textarea")
    for _ in "TTL", "their text", "difference", "Overwrite":
        p.page.press("Tab", SHIFT)
    p.page.press("Enter")
    p.check_done()


def selecting_a_word(p):
    p.begin()
    retype(p.page, "textarea", "one word")
    box = p.page.run("document.querySelector('textarea').getBoundingClientRect().toJSON()")
    for count in 1, 2:
        p.page.click_at(box["x"] + 20, box["y"] + 20, count)
    p.page.press("x", repeats=2)
    p.action = p.action._replace(effect={"app/k": "xxx word"})
    p.finish()


def dialog_under_the_pointer(p):
    x, y = p.middle(p.action.opener)
    now = time.time()
    p.page.click_at(x, y, timestamp=now)
    p.page.run("document.querySelector(%r).style.cssText = 'position: fixed; inset: 0'" % p.action.button)
    for count in 2, 1:
        p.page.click_at(x, y, count, timestamp=now + 0.1)
        assert p.check() == ""


def slow_dialog(p):
    """It opens once, and only if the person is still there."""
    for leaves in False, True:
        p.middle(p.action.opener)
        p.page.run("net.stop = 'read'; window.pressed = document.querySelector(%r)" % p.action.opener)
        p.page.click_at(*p.page.click(p.action.opener))
        if leaves:
            p.page.click("nav [href='#members']")
        p.page.run("net.release()")
        if not leaves:
            p.page.click("button.cancel")
        p.page.wait("!pressed.ariaDisabled")
        assert p.check() is None


def slow_next_key(p):
    p.middle(p.action.opener)
    p.page.run("net.stop = 'read'")
    go(p.page, "/free/k")
    p.page.wait("document.title.startsWith('/free/k')")
    for key in "Delete", "Enter":
        p.page.press(key)
    assert p.check() is None


FOR_ALL = double_click, slow_response
HABITS = (second_click, repeated_key, held_key, tab_and_space, input_method, typing_beside_the_field, back, back_while_slow,
          another_key, another_key_while_slow, reload, reload_while_slow, cancel, lost_response, no_response, no_response_to_the_read,
          colleague_writes, colleague_deletes, colleague_writes_meanwhile, colleague_deletes_meanwhile)
MORE = {
    "save": (*HABITS, tab_and_space_in_one_line, held_tab_from_elsewhere, saving_and_typing_on, typing_while_saving,
             typing_after_a_second_save, selecting_a_word, tree_that_scrolls),
    "save_short": (held_key, typing_beside_the_field, another_key, another_key_while_slow, reload, tab_and_space_in_one_line,
                   saving_and_typing_on),
    "rename": HABITS,
    "create": (another_key_while_slow, saving_and_typing_on, typing_while_saving, typing_after_a_second_save),
    "make_directory": (double_click_that_outlasts_the_write,),
    "overwrite": (typing_after_a_conflict, only_the_keyboard, colleague_writes_meanwhile),
    "delete": (held_key, dialog_under_the_pointer, slow_next_key, colleague_writes, tree_that_scrolls),
    "delete_directory": (colleague_adds, colleague_replaces, heartbeat, slow_dialog),
    "undo": (slow_dialog,),
}


def cross(action, habit):
    with Member() as server:
        assert server.ask("PUT", "/v2/history/app").status == 201
        for key, value in ("app/other", "0"), *KEYS.items(), *action.more_keys.items():
            put(server, "/" + key, value)
        with Tab(server, "#members") as page:
            page.wait("!!document.querySelector('nav [aria-current]')")
            page.run(NETWORK)
            go(page, action.at)
            page.wait_text("History")
            habit(Person(server, page, action))


if __name__ == "__main__":
    sys.exit(main([make_case("%s-%s" % (name, habit.__name__), cross, action, habit)
                   for name, action in ACTIONS.items() for habit in FOR_ALL + MORE.get(name, ())]))
