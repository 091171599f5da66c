"""A trial as curl would run it."""
import json
import threading
import urllib.parse

from lib.client import JSON


def transaction(server, key, *operations):
    """As push makes it. An operation is a dict, or the name and the value to set."""
    tag = server.ask("GET", "/v2/keys%s?keys&raw&quorum=true" % key).headers.get("ETag", '"0"')
    return {"if": [{"key": key, "treeIndex": int(tag.strip('"'))}],
            "then": [op if isinstance(op, dict) else {"action": "set", "key": "%s/%s" % (key, op[0]), "value": op[1]}
                     for op in operations]}


def refusal(response):
    return response.status, response.json["errorCode"]


def offer(server, report, *keys, known=None, **how):
    pairs = [("report", report), *(("key", key) for key in keys), *([("known", known)] if known else [])]
    return server.ask("GET", "/v2/trials/offer?" + urllib.parse.urlencode(pairs), **how)


def listed(server, key, **how):
    return [t for t in server.ask("GET", "/v2/trials", **how).json["trials"] if t["key"] == key]


class Trial:
    """Is renewed, through any of `servers`, until the end of `with`."""

    def __init__(self, body, *servers, query="", **how):
        self.servers, self.how = servers, how
        response = servers[0].ask("POST", "/v2/trials" + query, body, **how)
        assert response.status == 201, response
        self.id = response.json["id"]
        self.path = "/v2/trials/%d" % self.id
        self.enough = threading.Event()
        self.renewer = threading.Thread(target=self.renew_often)

    def __enter__(self):
        self.renewer.start()
        return self

    def __exit__(self, *_):
        self.enough.set()
        self.renewer.join()

    def renew_often(self):
        while not self.enough.wait(1):
            any(s.try_ask("PUT", self.path, **self.how).status == 200 for s in self.servers)

    def choose(self, *machines, query="", conditions=None):
        body = {"machines": machines, **({"if": conditions} if conditions else {})}
        return self.servers[0].ask("PUT", self.path + query, json.dumps(body), JSON, **self.how)


class Watch:
    """The lines of /v2/watch after its first sync."""

    def __init__(self, server, query):
        self.response = server.stream("/v2/watch?since=now&" + query)
        self.first = []
        while (line := self.line())["action"] != "sync":
            self.first.append(line)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()

    def line(self):
        return json.loads(self.response.readline())

    def next(self):
        """Passes over sync lines."""
        return self.first.pop(0) if self.first else next(line for line in iter(self.line, None) if line["action"] != "sync")
