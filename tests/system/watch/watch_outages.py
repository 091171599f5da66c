#!/usr/bin/env python3
# suites: release long
"""Puts etcd and copse through the same outages, and compares what simple callers see. Such a caller reads no error: if its watch
exits with status 0, it acts. So no call may succeed without having done its work, and none may fare worse than on etcd."""
import contextlib
import enum
import os
import re
import signal
import sys

from lib import harness, quick_passwords
from lib.background import Background
from lib.cluster import Cluster
from lib.harness import needs, wait_for
from lib.member import Etcd, EtcdProxy, Member, Proxy, environment, free_url
from lib.ports import listens
from lib.relay import Relay

KEY = "/v2/keys/k"
WRITE_TIMEOUT_S = 8  # longer than the servers' own; etcd never responds before it has had a leader


class Outcome(enum.IntEnum):
    MISLED = 0  # status 0 without the change, or an old write shown as a change
    FAILED = 1
    TOLD = 2


def outcome_of(call):
    """None while the call waits."""
    status, text = call.poll(), call.text()
    if "stale" in re.sub('"prevNode".*', "", text):
        return Outcome.MISLED
    if "changed" in text:
        return Outcome.TOLD
    return None if status is None else Outcome.FAILED if status else Outcome.MISLED


class Site(contextlib.ExitStack):
    """Three members and a proxy. `member` is the one that the proxy uses, and the callers ask only these two."""

    def __init__(self, member_class, proxy_class):
        super().__init__()
        self.classes, self.relays = (member_class, proxy_class), []
        self.calls, self.requests = {}, {}  # by name: the watches, and the outcomes of reads and writes
        self.is_copse = member_class is Member

    def start(self):
        self.cluster = self.enter_context(Cluster(3, member=self.classes[0]))
        for m in self.cluster.all:
            inner = free_url()
            m.flags += ["--listen-peer-urls", inner]
            self.relays.append(self.enter_context(Relay(("127.0.0.1", int(inner.rpartition(":")[2])))))
            m.peer = self.relays[-1].url
        self.cluster.start()
        self.cluster.all[0].insist("/k", "stale")
        for m in self.cluster.all:
            m.has("/k", "stale")
        self.proxy = self.enter_context(self.classes[1](of=self.cluster.all))
        self.proxy.knows(self.cluster.all)
        used = self.proxy.own_id()
        self.member = next(m for m in self.cluster.all if m.own_id() == used)
        self.others = [m for m in self.cluster.all if m is not self.member]
        self.own_etcdctl = os.path.join(self.cluster.top, "etcdctl")
        os.symlink(os.path.abspath(os.environ["COPSE"]), self.own_etcdctl)

    def call(self, words):
        return self.enter_context(Background(words, env=environment(ETCDCTL_API="2")))

    def watch(self, when, through_proxy=True, user=None):
        """Starts each kind of watch. Returns how many there are, when each has shown its request."""
        curl = ["curl", "-fsvN", *(["-u", user] if user else [])]
        ctl = ["--debug", "--no-sync", "--endpoints", self.member.url, *(["-u", user] if user else []), "watch"]
        calls = {"curl": [*curl, self.member.url + KEY + "?wait=true"],
                 "curl stream": [*curl, self.member.url + KEY + "?wait=true&stream=true"],
                 "etcdctl": ["etcdctl", *ctl, "/k"],
                 "etcdctl --forever": ["etcdctl", *ctl, "--forever", "/k"],
                 "the server's own etcdctl": [self.own_etcdctl if self.is_copse else "etcdctl", *ctl, "/k"]}
        if through_proxy:
            calls["curl through the proxy"] = [*curl, self.proxy.url + KEY + "?wait=true"]
        for name, words in calls.items():
            call = self.calls[name + ", " + when] = self.call(words)
            wait_for(lambda call=call: KEY in call.text() or call.poll() is not None, name + " does not ask")
        return len(calls)

    def watch_before(self, **how):
        count = self.watch("begun before", **how)
        wait_for(lambda: self.member.watchers() == count, "the watches do not begin")

    def go_without_leader(self, **how):
        # A write takes as long to fail as a member needs to give up on its leader.
        assert self.member.try_ask("PUT", "/v2/keys/other", "value=1", timeout=WRITE_TIMEOUT_S).status in (0, 500)
        if self.is_copse:
            self.member.logs("leader.missed")
        self.watch("begun meanwhile", **how)
        self.read_and_write()

    def read_and_write(self):
        """Without a leader, a read may show the last value, but no write may succeed."""
        curl = ["curl", "-fsm", str(WRITE_TIMEOUT_S)]
        ctl = ["etcdctl", "--no-sync", "--timeout", "%ds" % WRITE_TIMEOUT_S, "--total-timeout", "%ds" % WRITE_TIMEOUT_S, "--endpoints", self.member.url]
        requests = {"curl reads": [*curl, self.member.url + KEY], "etcdctl reads": [*ctl, "get", "/k"],
                    "curl writes": [*curl, self.member.url + "/v2/keys/other", "-XPUT", "-dvalue=1"], "etcdctl writes": [*ctl, "set", "/other", "1"]}
        for name, call in {name: self.call(words) for name, words in requests.items()}.items():
            self.requests[name] = Outcome.FAILED if call.ended() else Outcome.TOLD if "stale" in call.text() else Outcome.MISLED

    def outcomes(self):
        """Changes the key until no call waits any more."""
        def has_settled():
            self.others[0].insist("/k", "changed")
            return None not in map(outcome_of, self.calls.values())
        wait_for(has_settled, "a watch neither ends nor reports the change")
        return {name: outcome_of(call) for name, call in self.calls.items()} | self.requests


def compare(outage, may_fail=()):
    """The calls whose names begin with one of MAY_FAIL fail on purpose, though they go on waiting with etcd."""
    seen = []
    for classes in (Etcd, EtcdProxy), (Member, Proxy):
        with Site(*classes) as site:
            site.start()
            outage(site)
            seen.append(site.outcomes())
    etcd, ours = seen
    print("".join("%s: %s: etcd %s, copse %s\n" % (outage.__name__, name, etcd[name].name, ours[name].name) for name in ours), end="")
    worse = [name for name in ours if ours[name] < (Outcome.FAILED if name.startswith(may_fail) else max(etcd[name], Outcome.FAILED))]
    assert not worse, worse


def test_the_member_restarts_without_a_majority():
    def restart_alone(site):
        for m in site.cluster.all:
            m.kill()
        site.cluster.launch(site.member)
        wait_for(lambda: listens(site.member.url.removeprefix("http://")), "the member does not listen")
        site.go_without_leader(through_proxy=False)
        site.cluster.start(*site.others)
    compare(restart_alone)


def test_the_majority_is_killed():
    def kill_majority(site):
        site.watch_before()
        for m in site.others:
            m.kill()
        site.go_without_leader()
        site.cluster.start(*site.others)
    compare(kill_majority)


def test_the_majority_is_frozen():
    def freeze_majority(site):
        site.watch_before()
        for m in site.others:
            m.signal(signal.SIGSTOP)
        site.go_without_leader()
        for m in site.others:
            m.signal(signal.SIGCONT)
    compare(freeze_majority)


def test_the_network_between_the_members_fails():
    def cut_network(site):
        site.watch_before()
        for relay in site.relays:
            relay.cut()
        site.go_without_leader()
        for relay in site.relays:
            relay.heal()
    compare(cut_network)


def test_the_member_is_removed():
    def remove(site):
        site.watch_before()
        path = "/v2/members/" + site.member.own_id()
        wait_for(lambda: site.others[0].try_ask("DELETE", path).status in (204, 410), "the removal is refused")
        site.member.ended()
    compare(remove)


def test_the_member_is_stopped():
    def stop(site):
        site.watch_before()
        assert site.member.stop() == 0
    compare(stop)


def test_the_member_is_killed():
    def kill(site):
        site.watch_before()
        site.member.kill()
    compare(kill)


def test_the_proxy_is_stopped():
    def stop_proxy(site):
        site.watch_before()
        assert site.proxy.stop() == 0
    compare(stop_proxy)


def test_the_password_is_changed():
    def change_password(site):
        site.member.enable_accounts(ann=(["/k"], []))
        site.watch_before(user="ann:annpw")
        site.member.change_accounts("users/ann", {"user": "ann", "password": "another"})
        site.others[0].user = site.member.user
    compare(change_password, may_fail=("",))  # etcd never ends a watch whose permission is gone


if __name__ == "__main__":
    needs("etcd", "etcdctl", "curl")
    quick_passwords.use()
    sys.exit(harness.run(jobs=4))
