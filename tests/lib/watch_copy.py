"""A client of /v2/watch that keeps a copy of what it watches, as doc/api.md says, and is disturbed in every way: cut at any
byte, sent to other members, slow. What it had at each `sync` is compared with the tree at that index afterwards. Standard
library only."""
import http.client
import json
import random
import socket
import threading
import time

REMOVALS = ("delete", "compareAndDelete", "expire")


def is_below(key, top):
    return top == "/" or key.startswith(top + "/")


def is_hidden(key, top):
    """Seen from TOP."""
    return "/_" in key[len(top) if top != "/" else 0:]


def covers(paths, key):
    return any(key == path or (kind == "tree" and is_below(key, path) and not is_hidden(key, path)) for kind, path in paths)


def change(files, event):
    """What EVENT does to FILES, which are pairs of value and modifiedIndex by key."""
    node = event["node"]
    if event["action"] in REMOVALS:
        for key in [k for k in files if k == node["key"] or is_below(k, node["key"])]:
            del files[key]
    elif not node.get("dir"):
        files[node["key"]] = node["value"], node["modifiedIndex"]


class WatchCopy(threading.Thread):
    """PATHS: pairs of "key" or "tree" and a path. PORTS: gives the ports of members that may answer. HIDDEN names are left
    out. IN_BROWSER: does what EventSource does."""

    def __init__(self, paths, ports, seed, in_browser=False):
        super().__init__(daemon=True)
        self.in_browser, self.last_id, self.next_id, self.data = in_browser, "", "", ""
        self.paths, self.ports, self.random = paths, ports, random.Random(seed)
        self.files, self.index, self.syncs, self.resets = {}, 0, [], 0
        self.events = {}
        self.in_state = False
        self.last_key = None
        self.stops = False
        self.failure = None
        self.goes_on, self.rests = threading.Event(), threading.Event()  # while the first is clear it does not connect
        self.goes_on.set()

    def take(self, line):
        what = json.loads(line)
        if "errorCode" in what:
            assert what["errorCode"] == 300, line
            return
        action = what["action"]
        if action == "reset":
            self.files, self.index, self.in_state, self.last_key = {}, 0, True, None
            self.resets += 1
        elif action == "sync":
            assert what["index"] >= self.index, ("an index goes down", self.index, line)
            self.index, self.in_state = what["index"], False
            self.syncs.append((self.index, dict(self.files)))
        elif action == "get":
            assert self.in_state, ("state without reset", line)
            key = what["node"]["key"].split("/")
            assert self.last_key is None or self.last_key < key, ("not in path order", self.last_key, line)
            self.last_key = key
            change(self.files, what)
        else:
            index = what["node"]["modifiedIndex"]
            assert index > self.index, ("an event comes again", self.index, line)
            self.in_state = False  # events may come before the sync of a shared state, but no more of that state
            self.index, self.events[index] = index, what
            change(self.files, what)

    def take_field(self, line):
        """The HTML standard, "Server-sent events". A response that is cut within an event leaves nothing of it behind."""
        name, _, value = line.decode().partition(": ")
        if name == "id":
            self.next_id = value
        elif name == "data":
            self.data = value
        else:
            assert not line and self.data, ("neither a field nor the end of an event", line)
            self.last_id = self.next_id
            self.take(self.data)
            assert int(self.last_id or 0) == self.index, ("the id is not the index to remember", self.last_id, self.index)
            self.data = ""

    def request(self, c, ends):
        query = "&".join("%s=%s" % pair for pair in self.paths) + "&timeout=%d" % (0 if ends else 2)
        if not self.in_browser:
            c.request("GET", "/v2/watch?%s&since=%d" % (query, self.index))
            return
        headers = {"Accept": "text/event-stream"}
        if self.last_id:
            headers["Last-Event-ID"] = self.last_id
        self.next_id, self.data = self.last_id, ""
        c.request("GET", "/v2/watch?" + query, headers=headers)

    def connect(self):
        c = http.client.HTTPConnection("127.0.0.1", self.random.choice(self.ports()), timeout=60)
        c.sock = socket.socket()
        c.sock.settimeout(60)
        if self.random.random() < 0.3:
            c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        c.sock.connect((c.host, c.port))
        return c

    def read_some(self):
        """One connection, cut somewhere."""
        c = self.connect()
        self.request(c, self.stops or self.random.random() < 0.2)
        answer = c.getresponse()
        assert answer.status in ((200,) if self.in_browser else (200, 500, 503)), answer.read()
        room = 1 << 40 if self.stops else self.random.choice([100, 1000, 10000, 100000])
        pause = self.random.random() < 0.3
        rest = b""
        while answer.status == 200 and room > 0 and (part := answer.read1(min(room, 4096))):
            room -= len(part)
            *lines, rest = (rest + part).split(b"\n")
            for line in lines:
                (self.take_field if self.in_browser else self.take)(line)
            if pause:
                time.sleep(self.random.random() / 20)
        c.close()
        return room > 1 << 39 and answer.status == 200 and not rest

    def run(self):
        while True:
            if not self.goes_on.is_set():
                self.rests.set()
                self.goes_on.wait()
                self.rests.clear()
            try:
                if self.read_some():
                    return
            except (OSError, http.client.HTTPException):
                time.sleep(0.05)  # a member that was killed
            except Exception as e:  # for the test to see
                self.failure = e
                return

    def end(self):
        """Reads to the end of what there is."""
        self.stops = True
        self.join()
        if self.failure:
            raise self.failure


def compare(copies, events):
    """EVENTS: all there were, in order. Each copy must have been, at each sync, what they had made by then."""
    for copy in copies:
        for index, event in copy.events.items():
            assert events[index] == event, ("another event at that index", event, events[index])
        files, left = {}, sorted(copy.syncs, key=lambda sync: sync[0])
        for index in sorted(events) + [1 << 62]:
            while left and left[0][0] < index:
                at, had = left.pop(0)
                want = {k: v for k, v in files.items() if covers(copy.paths, k)}
                assert had == want, ("copy of %s at %d" % (copy.paths, at), sorted(set(had.items()) ^ set(want.items()))[:5])
            if index in events:
                change(files, events[index])
