#!/usr/bin/env python3
"""change.py [TEST...] - the verdict of rollout --change, on reports that the test makes."""
import contextlib
import json
import sys
import time

from lib.harness import run, wait_for
from lib.member import Member, Proxy
from lib.plain_program import plain_program
from system.rollout.machines import Site, pull_once, store, waiting_rollout

GONE_S = 86400
SICK = {"reason": "health ended with 1", "since": 1}


class Change:
    """A change of /web that the machine `good` has taken. `before` and `after` are reports of a pull --watch."""

    def __init__(self, site):
        self.site = site
        self.before = self.fresh_report()
        self.index = site.server.put("/web/port", "81")
        self.after = self.fresh_report()
        self.failed = dict(self.after, index=self.before["index"], state="failed", error="check ended with 1", fails_since=self.index)
        self.refused = dict(self.failed, refused=self.index)
        self.unhealthy = dict(self.after, state="unhealthy", error="unhealthy", unhealthy=SICK, fails_since=self.index)

    def fresh_report(self, *options, **how):
        return dict(pull_once(self.site, "good", *options, **how), heartbeat=3600)

    def judge(self, status, report=None, *options, age_s=0):
        """Stores the report of the machine `m`, and expects that status. Returns what rollout says on stderr."""
        if report is not None:
            store(self.site, "m", report, age_s)
        return self.site.ctl("rollout", "--change", str(self.index), *options, status=status).stderr

    def waiting(self, report, *options, age_s=0):
        store(self.site, "m", report, age_s)
        return waiting_rollout(self.site, "--change", str(self.index), *options)


@contextlib.contextmanager
def a_change():
    with Member() as m, Site(m) as site:
        yield Change(site)


def test_failure_that_lasts_30_s_condemns_the_change():
    with a_change() as c:
        start = time.monotonic()
        with c.waiting(c.failed) as waiting:
            assert waiting.ended() == 6 and time.monotonic() - start >= 30


def test_machines_that_do_not_count_are_listed():
    with a_change() as c:
        earlier = c.before["read"]
        for why, report, age_s in (("it was gone when rollout began", c.before, GONE_S),
                                   ("it runs pull without --watch", dict(c.before, heartbeat=0), None),
                                   ("it has failed since before the change", dict(c.refused, fails_since=earlier), 0),
                                   ("it has failed since before the change", dict(c.unhealthy, fails_since=earlier), 0)):
            assert c.judge(0, report, "--wait", "1h", age_s=age_s) == "Note: m does not count: %s\n" % why
            line = c.site.ctl("-o", "json", "rollout", "--change", str(c.index), "--wait", "1h", "/status/m", status=5).stdout
            assert json.loads(line)["notCounted"] == why


def test_silence_is_no_reason_to_undo():
    with a_change() as c:
        for report in c.before, dict(c.after, state="baking"), c.unhealthy, dict(c.before, state="failed", refused=1), "junk":
            assert c.judge(5, report, "--wait", "100ms") == "Error:  not every machine has confirmed change %d\n" % c.index
        with c.waiting(c.before) as waiting:
            store(c.site, "m", c.before, GONE_S)
            assert waiting.ended() == 5


def test_it_waits_for_every_machine_that_watches():
    with a_change() as c:
        earlier = {"fails_since": c.before["read"]}
        for report in (c.before, c.failed, c.unhealthy, dict(c.before, state="unhealthy", **earlier), dict(c.after, state="baking", **earlier),
                       dict(c.failed, tries_again=True, **earlier)):
            with c.waiting(report) as waiting:
                store(c.site, "m", c.after, 0)
                assert waiting.ended() == 0 and "does not count" not in waiting.text(), report
        with waiting_rollout(c.site, "--change", str(c.index), "/status/new") as waiting:
            store(c.site, "new", c.after, 0)
            assert waiting.ended() == 0


def test_machine_that_was_well_condemns_the_change():
    with a_change() as c:
        for report in c.refused, dict(c.refused, fails_since=0), dict(c.refused, heartbeat=0):
            assert c.judge(6, report, "--wait", "1h") == "Error:  change %d has failed on m\n" % c.index
        c.judge(6, c.failed, "--wait", "100ms")
        c.judge(6, c.failed)


def test_second_attempt_is_awaited_while_health_passes():
    with a_change() as c:
        again = dict(c.failed, tries_again=True)
        c.judge(5, again, "--wait", "100ms")
        c.judge(6, dict(again, unhealthy=SICK), "--wait", "100ms")
        with c.waiting(again, "--fail-fast") as waiting:
            store(c.site, "m", c.refused, 0)
            assert waiting.ended() == 6


def test_fail_fast_ends_at_the_first_trouble():
    with a_change() as c:
        store(c.site, "m", c.failed, 0)
        done = c.site.ctl("--debug", "rollout", "--change", str(c.index), "--wait", "1h", "--fail-fast", status=6)
        assert "/v2/watch" not in done.stderr, "it has waited"
        c.judge(5, c.unhealthy, "--wait", "1h", "--fail-fast")


def test_later_change_takes_the_blame():
    with a_change() as c:
        with c.waiting(c.before) as waiting:
            later = c.site.server.put("/web/port", "82")
            refused = dict(c.fresh_report(), state="failed", error="no", refused=later, fails_since=later)
            store(c.site, "m", refused, 0)
            looks = waiting.text().count("/v2/watch")
            wait_for(lambda: waiting.text().count("/v2/watch") > looks + 1 or waiting.poll() is not None, "it does not look again")
            assert waiting.poll() is None, waiting.text()
        c.judge(5)
        c.judge(5, c.refused)


def test_later_change_of_a_layer_takes_the_blame_unless_it_is_live():
    with a_change() as c:
        m = c.site.server
        m.ctl("history", "--keep", "1d", "/host")
        m.put("/host/a")
        c.index = m.put("/web/port", "82")
        m.put("/pool/a")
        for status, options in (6, ("--live", "pool=/pool")), (5, ("--layer", "/pool")), (5, ("--layer", "/host", "--optional", "/host")):
            if "/host" in options:
                m.ask("DELETE", "/v2/keys/host?recursive=true")
            c.judge(status, dict(c.fresh_report(*options), state="failed", error="no", refused=m.index(), fails_since=c.index))


def test_every_index_of_a_transaction_belongs_to_the_change():
    for has_history in False, True:
        with a_change() as c:
            m = c.site.server
            if has_history:
                m.ctl("history", "--keep", "1d", "/web")
            m.put("/web/untouched")
            m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/web/" + name, "value": "2"} for name in ("a", "b")]})
            c.index = m.index()
            first = dict(c.fresh_report(key="/web/a"), state="failed", error="no", refused=c.index - 1)
            assert first["read"] == c.index - 1
            untouched = dict(c.fresh_report(key="/web/untouched"), state="failed", error="no", fails_since=c.index)
            c.fresh_report()
            c.judge(6, dict(first, fails_since=c.index))
            c.judge(6 if has_history else 5, first)  # as 1.0.0 reports
            c.judge(5 if has_history else 6, untouched)
            c.judge(5, dict(untouched, fails_since=0))


def test_verdict_needs_no_right_to_the_history_and_passes_a_proxy():
    with a_change() as c, Proxy(of=[c.site.server]) as proxy:
        m = c.site.server
        store(c.site, "m", dict(c.fresh_report(key="/web/port"), state="failed", error="no", refused=c.index), 0)
        m.enable_accounts(ci=(["/web/port", "/status/*"], []))
        c.site.connection = "--no-sync", "--endpoints", proxy.url, "-u", "ci:cipw"
        c.judge(6)


def test_index_must_be_that_of_a_change():
    with a_change() as c:
        assert "index that push" in c.site.ctl("rollout", "--change", "0", status=1).stderr
        done = c.site.ctl("rollout", "--change", "9999", "--wait", "1h", status=1)
        assert "there is no change 9999" in done.stderr and not done.stdout
        assert "no reports" in c.judge(5, None, "/elsewhere")


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(run([f for n, f in globals().items() if n.startswith("test_")], sys.argv[1:], jobs=4))
