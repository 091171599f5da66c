"""Drives Debian's headless Chromium through its debugging pipe: JSON ended by NUL, on descriptors 3 and 4.
Standard library only."""
import base64
import fcntl
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

from lib.harness import PATIENCE_S

PROGRAMS = ("chromium-headless-shell", "chromium")
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "z": 90}  # of keys that the browser itself reacts to
CTRL, SHIFT = 2, 8  # for Page.press
# Processes that start for each tab would take a quarter of the time of a case. So all tabs share one renderer, which an empty tab keeps
# alive, and the browser does the work of its services itself.
FEW_PROCESSES = ("--renderer-process-limit=1", "--disable-site-isolation-trials", "--disable-features=SpareRendererForSitePerProcess",
                 "--in-process-gpu", "--enable-features=NetworkServiceInProcess2", "about:blank")
# Gives the middle of the first match. Until window.aim is aborted, the mouse reaches nothing else.
AIM = """selector => {
    const box = document.querySelector(selector)?.getBoundingClientRect();
    if (!box?.width) return null;
    const aim = window.aim = new AbortController();
    const guard = event => {
        if (aim.hasHit) return;
        if (document.querySelector(selector)?.contains(event.target)) {
            aim.hasHit = event.type === 'click';
        } else {
            event.preventDefault();
            event.stopImmediatePropagation();
        }
    };
    for (const kind of ['mousedown', 'mouseup', 'click']) addEventListener(kind, guard, {capture: true, signal: aim.signal});
    return [box.x + box.width / 2, box.y + box.height / 2];
}"""


def find_program():
    return next(filter(None, map(shutil.which, PROGRAMS)), None)


class Navigated(AssertionError):
    """The tab went to another document during a command."""


class Browser:
    """One process with a profile of its own. What its pages do is kept for the test to judge: see Page."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="copse-browser-")
        self.input, write_end = os.pipe()
        read_end, self.output = os.pipe()
        ends = [fcntl.fcntl(end, fcntl.F_DUPFD, 10) for end in (read_end, write_end)]  # neither may be 3 or 4
        self.process = subprocess.Popen(
            ["bash", "-c", 'exec "$@" 3<&%d 4>&%d' % tuple(ends), "bash", find_program(), "--headless",
             "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--disable-background-networking",
             "--disable-component-update", "--allow-insecure-localhost",  # it does not know the CA of a test
             "--user-data-dir=" + self.dir, "--remote-debugging-pipe", *FEW_PROCESSES],
            pass_fds=ends, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL, start_new_session=True)
        for end in (read_end, write_end, *ends):
            os.close(end)
        self.rest = b""
        self.sent = 0
        self.answers = {}
        self.pages = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            self.command("Browser.close")
            self.process.wait(10)
        except (AssertionError, OSError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()
        os.close(self.input)
        os.close(self.output)
        shutil.rmtree(self.dir, ignore_errors=True)

    def read(self, patience_s):
        """Takes in what the browser says, if it says something in time."""
        if not select.select([self.input], [], [], patience_s)[0]:
            return
        data = os.read(self.input, 1 << 20)
        assert data, "the browser ended"
        *messages, self.rest = (self.rest + data).split(b"\0")
        for message in map(json.loads, messages):
            if "id" in message:
                self.answers[message["id"]] = message
            elif message.get("sessionId") in self.pages:
                self.pages[message["sessionId"]].take(message["method"], message["params"])

    def command(self, method, session=None, **params):
        self.sent += 1
        message = {"id": self.sent, "method": method, "params": params}
        if session:
            message["sessionId"] = session
        data = json.dumps(message).encode() + b"\0"
        while data:
            data = data[os.write(self.output, data):]
        end = time.monotonic() + PATIENCE_S
        while self.sent not in self.answers:
            assert time.monotonic() < end, "the browser does not answer " + method
            self.read(1)
        answer = self.answers.pop(self.sent)
        if "navigated" in answer.get("error", {}).get("message", ""):
            raise Navigated(method)
        assert "error" not in answer, (method, answer)
        return answer["result"]

    def open(self, address, **look):
        return Page(self, address, **look)


class Page:
    """A tab. FAULTS: exceptions and messages in the console; ADDRESSES: all that was asked for."""

    def __init__(self, browser, address, width=1200, height=760, dark=False):
        self.browser = browser
        self.faults = []
        self.addresses = []
        self.dialogs = []
        # A second tab would hide the first, and a hidden page does not draw. So a second page gets its own window.
        # The first does not, because a window of the full Chromium takes about as much processor time as a whole case.
        window = {"newWindow": True} if browser.pages else {}
        self.target = browser.command("Target.createTarget", url="about:blank", **window)["targetId"]
        self.session = browser.command("Target.attachToTarget", targetId=self.target, flatten=True)["sessionId"]
        browser.pages[self.session] = self
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.command(domain + ".enable")
        self.look(width, height, dark)
        self.go(address)
        self.wait("location.href !== 'about:blank' && document.readyState !== 'loading'", "the document")

    def command(self, method, **params):
        return self.browser.command(method, self.session, **params)

    def take(self, method, params):
        if method == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.faults.append(details.get("exception", {}).get("description") or details["text"])
        elif method == "Runtime.consoleAPICalled":
            self.faults.append(str([a.get("value") for a in params["args"]]))
        elif method == "Log.entryAdded":
            self.faults.append("%(text)s %(url)s" % {"url": "", **params["entry"]})
        elif method == "Page.javascriptDialogOpening":
            self.dialogs.append(params["type"])
        elif method == "Network.requestWillBeSent":
            self.addresses.append(params["request"]["url"])

    def look(self, width=1200, height=760, dark=False):
        self.command("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.command("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def go(self, address):
        self.command("Page.navigate", url=address)

    def run(self, script):
        """The value of an expression; of a promise, what comes of it."""
        answer = self.command("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True,
                              userGesture=True)
        assert "exceptionDetails" not in answer, (script, answer["exceptionDetails"])
        return answer["result"].get("value")

    def wait(self, script, what=None):
        """Until the expression is true; gives its value."""
        begin = time.monotonic()
        while True:
            try:
                value = self.run(script)
            except Navigated:
                value = None
            if value:
                return value
            waited = time.monotonic() - begin
            assert waited < PATIENCE_S, "waited in vain: %s; the page says %r; faults: %s" % (
                what or script, self.text(), self.faults)
            self.browser.read(min(max(0.02, waited / 10), 0.1))

    def text(self):
        return self.run("document.body ? document.body.innerText : ''")

    def wait_text(self, text):
        self.wait("document.body && document.body.textContent.includes(%s)" % json.dumps(text), "the text " + text)

    def press(self, key, modifiers=0, repeats=0):
        text = {"Enter": "\r"}.get(key, key if len(key) == 1 else "")
        event = {"key": key, "modifiers": modifiers, "windowsVirtualKeyCode": KEY_CODES.get(key, 0)}
        for n in range(1 + repeats):
            self.command("Input.dispatchKeyEvent", type="keyDown" if text else "rawKeyDown", text=text, autoRepeat=n > 0, **event)
        self.command("Input.dispatchKeyEvent", type="keyUp", **event)

    def type(self, text):
        self.command("Input.insertText", text=text)

    def click_at(self, x, y, count=1, **more):
        """COUNT is 2 for the second half of a double click."""
        for kind in ("mousePressed", "mouseReleased"):
            self.command("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=count, **more)

    def choose_file(self, path):
        self.wait("!!document.querySelector('[type=file]') && !document.querySelector('dialog')")
        chooser = self.command("Runtime.evaluate", expression="document.querySelector('[type=file]')")["result"]["objectId"]
        self.command("DOM.setFileInputFiles", objectId=chooser, files=[str(path)])

    def click(self, selector):
        """With the mouse, in the middle of the first match. If that has moved meanwhile, again. Returns the point."""
        end = time.monotonic() + PATIENCE_S
        while True:
            x, y = self.wait("(%s)(%s)" % (AIM, json.dumps(selector)), selector)
            self.click_at(x, y)
            if self.run("window.aim.abort(), window.aim.hasHit"):
                return x, y
            assert time.monotonic() < end, "no click reaches %s; the page says %r" % (selector, self.text())

    def activate(self, selector, position=0):
        """Clicks the match at POSITION without the mouse, so that it can be out of sight. A negative POSITION counts from the end.
        One script finds and clicks it, because the page can be drawn again between two commands."""
        self.wait("(match => (match?.click(), !!match))([...document.querySelectorAll(%s)].at(%d))" % (json.dumps(selector), position),
                  "match %d of %s" % (position, selector))

    def picture(self, file):
        data = self.command("Page.captureScreenshot", format="png")["data"]
        with open(file, "wb") as f:
            f.write(base64.b64decode(data))

    def close(self):
        self.browser.command("Target.closeTarget", targetId=self.target)
        del self.browser.pages[self.session]
