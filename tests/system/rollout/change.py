#!/usr/bin/env python3
# suites: address
"""change.py [TEST...] - the verdict of rollout --change, on reports that the test makes."""
import contextlib
import json
import signal
import sys
import time

from lib.harness import run, wait_for
from lib.member import Member, Proxy, environment, has_stopped
from lib.plain_program import plain_program
from system.rollout.helpers.machines import Site, pull_once, store, waiting_rollout
from system.watch.helpers.replace_store import pass_index, replace_store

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


def test_own_trouble_that_lasts_30_s_ends_the_wait_for_all_of_its_lock():
    with a_change() as c:
        store(c.site, "next", dict(c.before, state="baking", lock={"key": "/lock", "use": "waiting"}), 0)
        with c.waiting(dict(c.failed, blames_change=False, unhealthy=SICK, lock={"key": "/lock", "use": "held"})) as waiting:
            assert waiting.ended() == 5 and "which m holds" in waiting.text()


def test_own_trouble_is_no_evidence():
    with a_change() as c:
        full = dict(c.failed, error="No space left on device", blames_change=False)
        for options in (), ("--wait", "100ms"), ("--wait", "1h", "--fail-fast"):
            c.judge(5, full, *options)
        c.judge(6, dict(full, refused=c.index))
        with c.waiting(dict(full, tries_again=True, unhealthy=SICK), "--fail-fast") as waiting:
            store(c.site, "m", c.after, 0)
            assert waiting.ended() == 0


def test_waiter_is_awaited_unless_it_waits_in_vain():
    with a_change() as c:
        waiter = dict(c.before, state="baking", lock={"key": "/lock", "use": "waiting"})
        holder = dict(c.failed, blames_change=False, fails_since=c.before["read"], lock={"key": "/lock", "use": "held"})
        store(c.site, "holder", holder, 0)
        with c.waiting(waiter) as waiting:
            store(c.site, "holder", c.after, 0)
            store(c.site, "m", c.after, 0)
            assert waiting.ended() == 0
        store(c.site, "holder", holder, 0)
        store(c.site, "m", waiter, 0)
        c.site.ctl("rollout", "--change", str(c.index), "--wait", "1h", status=5, env=environment(COPSE_FENCE="/lock@1"))
        store(c.site, "holder", dict(holder, unhealthy=SICK), 0)
        c.judge(5, waiter, "--wait", "1h")


def with_and_without_history(check):
    """Makes a test of check(change, server, has_history)."""
    def test():
        for has_history in False, True:
            with a_change() as c:
                if has_history:
                    c.site.server.ctl("history", "--keep", "1d", "/")
                check(c, c.site.server, has_history)
    test.__name__ = check.__name__
    return test


@with_and_without_history
def test_change_that_is_undone_meanwhile_is_not_taken(c, m, _):
    for key, status in ("/web/other", 0), ("/web/port", 5):
        before, c.index = c.fresh_report(), m.put("/web/port", "82")
        c.fresh_report()
        with c.waiting(before) as waiting:
            m.put(key, "81")
            store(c.site, "m", c.fresh_report(), 0)
            assert waiting.ended() == status, waiting.text()
            assert ("a later change has undone or overwritten" in waiting.text()) == (status == 5), waiting.text()
        assert ("undone or overwritten" in c.judge(status)) == (status == 5)


@with_and_without_history
def test_change_needs_a_reader_that_is_current(c, m, has_history):
    m.put("/db/port")
    c.fresh_report(key="/db")
    c.index = m.put("/web/port", "82")
    reader = dict(pull_once(c.site, "m"), heartbeat=3600)
    assert c.judge(5, reader, "--wait", "1h", age_s=GONE_S).endswith("Error:  no machine that reads change %d is current\n" % c.index)
    assert c.judge(0, reader) == ""
    c.index = m.put("/readme")
    note = c.judge(0)
    assert note.startswith("Note: no machine reads change %d" % c.index) and ("history" in note) != has_history, note


@with_and_without_history
def test_reader_of_any_key_of_a_transaction_will_do(c, m, _):
    m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": "2"} for key in ("/web/port", "/host/m")]})
    c.index = m.index()
    last = c.fresh_report(key="/host/m")
    c.fresh_report()
    assert "does not count" in c.judge(0, last, age_s=GONE_S)


@with_and_without_history
def test_stuck_machine_counts_only_if_it_lacks_the_change(c, m, _):
    for stuck in c.failed, c.refused:
        assert "not every machine has confirmed" in c.judge(5, dict(stuck, fails_since=c.before["read"]), "--wait", "1h")
    m.put("/db/port")
    other = dict(pull_once(c.site, "m", key="/db"), heartbeat=3600, state="failed", error="no", fails_since=m.index())
    c.index = m.put("/web/port", "82")
    c.fresh_report()
    assert c.judge(0, other, "--wait", "1h") == "Note: m does not count: it has failed since before the change\n"


def test_only_an_edit_of_a_changed_file_counts():
    with a_change() as c:
        edited = dict(c.after, state="edited", error="changed by hand")
        files = {"count": 1, "paths": ["a"]}
        c.judge(0, dict(edited, added=files))
        c.judge(0, dict(edited, edited=files, edit_index=c.before["read"]))
        for more in {}, {"edited": files}, {"edited": files, "added": files, "edit_index": c.index}:
            c.judge(5, dict(edited, **more), "--wait", "1h")
        c.judge(5, dict(c.before, state="edited", error="not written by pull", added=files))


def test_machines_that_do_not_count_are_listed():
    with a_change() as c:
        earlier = c.before["read"]
        for why, report, age_s in (("it was gone when rollout began", c.before, GONE_S),
                                   ("it runs pull without --watch", dict(c.before, heartbeat=0), None),
                                   ("it has failed since before the change", dict(c.unhealthy, fails_since=earlier), 0)):
            assert c.judge(0, report, "--wait", "1h", age_s=age_s) == "Note: m does not count: %s\n" % why
            line = c.site.ctl("-o", "json", "rollout", "--change", str(c.index), "--wait", "1h", "/status/m", status=5).stdout
            assert json.loads(line)["notCounted"] == why


def test_silence_is_no_reason_to_undo():
    with a_change() as c:
        for report in c.before, dict(c.after, state="baking"), c.unhealthy, dict(c.before, state="failed", refused=1), "junk":
            lines = [line for line in c.judge(5, report, "--wait", "100ms").splitlines() if not line.startswith("Note: still waiting")]
            assert lines == ["Error:  not every machine has confirmed change %d" % c.index]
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
            c.judge(6 if has_history else 5, first)  # a stored report may lack fails_since
            c.judge(5 if has_history else 6, untouched)
            c.judge(5, dict(untouched, fails_since=0))


def test_verdict_needs_no_right_to_the_history_and_passes_a_proxy():
    with a_change() as c, Proxy(of=[c.site.server]) as proxy:
        m = c.site.server
        store(c.site, "m", dict(c.fresh_report(key="/web/port"), state="failed", error="no", refused=c.index), 0)
        m.enable_accounts(ci=(["/web/port", "/status/*"], []))
        c.site.connection = "--no-sync", "--endpoints", proxy.url, "-u", "ci:cipw"
        c.judge(6)


def test_a_wait_ends_if_the_servers_get_other_data():
    """All machines are current with that data, at a higher index unless a second restore has lowered it. A restart is no other data."""
    for kind in "restart", "wipe", "restore", "second restore":
        for has_change in False, True:
            with Member() as m, Site(m) as site:
                backup = m.dir + "/backup" if "restore" in kind else None
                m.ctl("backup", m.dir + "/backup")
                if kind == "second restore":
                    replace_store(m, backup)
                c = Change(site)
                store(site, "m", c.before, 0)
                with waiting_rollout(site, *(["--change", str(c.index)] if has_change else [])) as waiting:
                    seen = m.index()
                    waiting.send_signal(signal.SIGSTOP)
                    wait_for(lambda waiting=waiting: has_stopped(waiting.pid), "rollout does not stop")
                    if kind == "restart":
                        m.stop()
                        m.start()
                    else:
                        replace_store(m, backup)
                        m.put("/web/port", "80")
                    if kind == "wipe":
                        pass_index(m, seen)
                    store(site, "m", c.fresh_report(), 0)
                    is_noticed = kind != "restart" and not (kind == "second restore" and 0 <= m.index() - seen <= 100_000)  # 1 in 1000
                    waiting.send_signal(signal.SIGCONT)
                    assert (waiting.ended() == 1 and "wiped or restored" in waiting.text()) == is_noticed, kind
                    assert kind != "restart" or waiting.returncode == 0


def test_a_change_that_a_restore_has_lost_is_not_confirmed():
    for has_rule in False, True:
        with Member() as m, Site(m) as site:
            if has_rule:
                m.ctl("history", "--keep", "1h", "/web")
            c = Change(site)
            m.ctl("backup", m.dir + "/backup")
            lost = m.put("/web/port", "82")
            replace_store(m, m.dir + "/backup")
            c.judge(0, c.fresh_report())
            assert "restored" in site.ctl("rollout", "--change", str(lost), status=5).stderr
            assert "no machine reads" in site.ctl("rollout", "--change", str(m.put("/unread"))).stderr


def test_index_must_be_that_of_a_change():
    with a_change() as c:
        assert "index that push" in c.site.ctl("rollout", "--change", "0", status=1).stderr
        done = c.site.ctl("rollout", "--change", "9999", "--wait", "1h", status=1)
        assert "there is no change 9999" in done.stderr and not done.stdout
        assert "no reports" in c.judge(5, None, "/elsewhere")


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(run(jobs=4))
