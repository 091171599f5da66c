"""Asks a member without a password, on every route that the source has."""
import concurrent.futures
import glob
import itertools
import os
import re
import threading

from lib.client import Client
from lib.harness import wait_for

PUBLIC = {"/debug/vars", "/health", "/livez", "/metrics", "/readyz", "/ui", "/ui/rights", "/v2/auth/enable", "/v2/machines", "/v2/members",
          "/v2/stats/leader", "/v2/stats/self", "/v2/stats/store", "/v2/status", "/version"}
# Well-formed, so that only the lack of a right can refuse them.
WRITES = [("PUT", "/v2/keys/by-guest", "value=1"), ("POST", "/v2/txn", {"then": [{"action": "set", "key": "/by-guest", "value": "1"}]}),
          ("PUT", "/v2/auth/users/root", {"user": "root", "password": "guest"}), ("DELETE", "/v2/auth/enable", None),
          ("POST", "/v2/members", {"peerURLs": ["https://127.0.0.1:1"]})]


def routes():
    found = set()
    for path in glob.glob(os.path.join(os.environ["TOP_SRCDIR"], "src", "api", "*", "*.c")):
        with open(path, encoding="utf-8") as f:
            found.update(re.findall(r'\{"(/[^"]*)",\s+\w+,\s+ACCESS_', f.read()))
    assert found > PUBLIC, PUBLIC - found
    return sorted(found)


ROUTES = routes()


def is_refused(client, request, refusals=(401, 500, 503)):
    """Returns false if there is no response at all. Status 500 is for a request that has waited for a leader in vain."""
    response = client.try_ask(*request)
    shows_nothing = request[0] == "GET" and re.fullmatch(rb'{"\w+":\[\]}\n', response.body)  # a list of what the guest may read
    assert response.status in (0, *refusals) or shows_nothing, (client.url, request, response)
    return response.status != 0


def try_everything(url, tls):
    with Client(url, keep=True, tls=tls) as client:
        for request in WRITES:
            is_refused(client, request)
        for route, below, method in itertools.product(ROUTES, ("", "/a"), ("GET", "PUT", "POST", "DELETE")):
            if method != "GET" or route not in PUBLIC:
                is_refused(client, (method, route + below), (400, 401, 404, 405, 415, 500, 503))


class Guest:
    """Knocks at URL during `with`. Each time that the member begins to answer, and at the end, it tries everything."""

    def __init__(self, url, tls):
        self.url, self.tls, self.ends, self.rounds = url, tls, threading.Event(), 0
        self.pool = concurrent.futures.ThreadPoolExecutor(1)
        self.knocking = self.pool.submit(self.knock)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.pool.shutdown()
        self.knocking.result()
        try_everything(self.url, self.tls)

    def has_tried(self):
        wait_for(lambda: self.rounds > 0 or self.knocking.done(), self.url + " does not answer")

    def knock(self):
        was_up = False
        with Client(self.url, keep=True, tls=self.tls) as client:
            while not self.ends.wait(0.02):
                is_up = is_refused(client, WRITES[0])
                if is_up and not was_up:
                    try_everything(self.url, self.tls)
                    self.rounds += 1
                was_up = is_up
