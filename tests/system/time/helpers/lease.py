"""Checks that a key lives as long as its TTL says."""
import calendar
import time

from lib.harness import wait_for

TTL = 1000
ERROR_S = 3  # of seconds that are rounded, and of a clock that is looked at once a second


class Lease:
    """A key with a TTL, and what must be true of it."""

    def __init__(self, member, key, ttl=TTL):
        self.key, self.ttl = key, ttl
        self.earliest = time.monotonic()
        response = member.ask("PUT", "/v2/keys" + key, "value=x&ttl=%d" % ttl)
        self.latest = time.monotonic()
        assert response.status in (200, 201), response.text
        assert "expiration" in response.json["node"], response.text

    def check_ttl(self, member):
        """What has passed since the key was set, and no more, is gone of its TTL. Gives the node."""
        def ask():
            begin = time.monotonic()
            node = member.node(self.key)
            return node and (node, begin - self.latest, time.monotonic() - self.earliest)
        node, passed_least, passed_most = wait_for(ask, "%s has lost %s" % (member.name, self.key))
        assert self.ttl - passed_most - ERROR_S <= node["ttl"] <= self.ttl - passed_least + ERROR_S, node
        return node

    def check(self, member):
        """Also by the true wall clock, as soon as the server has seen that its own was set."""
        def right():
            node = self.check_ttl(member)
            shown = calendar.timegm(time.strptime(node["expiration"][:19], "%Y-%m-%dT%H:%M:%S"))
            return abs(shown - node["ttl"] - time.time()) <= ERROR_S
        wait_for(right, "%s does not show the right expiration" % member.name)
