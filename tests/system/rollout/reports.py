#!/usr/bin/env python3
# suites: address
"""reports.py [TEST...] - how pull stores its report, and what rollout makes of reports."""
import datetime
import contextlib
import json
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.parse

from lib import quick_passwords
from lib.harness import run, wait_for
from lib.member import Member, copse, environment
from lib.mock import Mock
from lib.plain_program import plain_program
from lib.relay import Relay
from system.rollout.helpers.machines import (HEALTH, OUTPUT_HINT, RENDER, TTL_S, Site, on_a_terminal, pull_once, rollout, store,
                                             waiting_rollout)


def test_every_state_at_every_depth():
    with Member() as m, Site(m) as site:
        assert "no reports in /status" in site.ctl("rollout", status=5).stderr
        good = pull_once(site, "cron")
        watching = dict(good, heartbeat=3600)
        for state in "baking", "edited", "trying", "unheard-of":
            store(site, "a/b/" + state, dict(watching, state=state, error="by hand" if state == "edited" else ""), 0)
        store(site, "alive", watching, 2 * 3600)
        store(site, "copied", watching)
        store(site, "dead", watching, 3 * 3600)
        store(site, "single", good, 86400)
        lines = [json.loads(line) for line in site.ctl("-o", "json", "rollout", status=5).stdout.splitlines()]
        assert {line["name"]: line["state"] for line in lines} == {
            "a/b/baking": "baking", "a/b/edited": "edited", "a/b/trying": "trying", "a/b/unheard-of": "failed", "alive": "current",
            "copied": "gone", "cron": "current", "dead": "gone", "single": "current"}, lines
        since = datetime.datetime.fromisoformat(next(line for line in lines if line["name"] == "dead")["since"].replace("Z", "+00:00"))
        assert round((datetime.datetime.now(datetime.timezone.utc) - since).total_seconds() / 3600) == 3
        assert re.fullmatch(r"dead \d+ gone since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d: no heartbeat", *rollout(site, "/status/dead"))


def test_report_of_another_cluster_is_not_current():
    with Member() as m, Site(m) as site:
        good = pull_once(site, "m")
        later = m.put("/elsewhere")
        other_history = dict(good, inputs=[{"key": "/web", "stamp": good["inputs"][0]["stamp"] ^ 1}])
        for report in dict(good, cluster="1"), other_history, dict(other_history, read=later + 99), {"key": "/web", "index": 99, "error": ""}:
            store(site, "m", report)
            assert rollout(site)[0].split()[2].startswith("behind"), report


def test_all_inputs_count_and_a_refresh_does_not():
    layers = "--layer", "/host", "--optional", "/host", "--live", "pool=/pool"
    with Member() as m, Site(m) as site:
        m.put("/pool", "1&ttl=900")
        for method, path, body in ("PUT", "/host/a", "value=1"), ("DELETE", "/host?recursive=true", None), ("PUT", "/pool", "value=2&ttl=900"):
            pull_once(site, "layers", *layers)
            site.ctl("pull", "--report", "/status/value", "/pool", "value")
            m.ask("PUT", "/v2/keys/pool", "refresh=true&ttl=800&prevExist=true")
            rollout(site, status=0)
            m.ask(method, "/v2/keys" + path, body)
            assert rollout(site)[0].endswith("behind (%s has changed)" % path[:5]), path


def test_wait_ends_once_every_check_has_failed():
    with Member() as m, Site(m) as site, contextlib.ExitStack() as stack:
        good = pull_once(site, "m")
        m.put("/web/port", "81")
        store(site, "all/fine", pull_once(site, "m"))
        for name in "all/a", "all/b":
            site.ctl("pull", "--check", "false", "--report", "/status/" + name, "/web", "checked", status=6)
        failed = site.report("all/a")
        hopeful = {"behind": good, "again": dict(failed, tries_again=True), "own": dict(failed, blames_change=False)}
        for name, report in hopeful.items():
            store(site, name + "/failed", failed)
            store(site, name + "/other", report)
        waiting = [stack.enter_context(waiting_rollout(site, "/status/" + name)) for name in hopeful]
        assert [line.split()[2] for line in rollout(site, "--wait", "1h", "/status/all")] == ["failed:", "failed:", "current"]
        for name, each in zip(hopeful, waiting):
            for machine in "failed", "other":
                store(site, name + "/" + machine, site.report("all/fine"))
            assert each.ended() == 0, name


def test_wait_ends_at_a_failure_on_the_newest_change():
    with Member() as m, Site(m) as site:
        def waits(*options):
            with waiting_rollout(site, *options):
                pass
        good = pull_once(site, "m")
        failed = dict(good, state="failed", error="check ended with 1")
        store(site, "m", failed)
        waits()
        assert rollout(site, "--wait", "1h", "--fail-fast") == ["m %d failed: check ended with 1" % good["index"]]
        store(site, "m", dict(failed, refused=good["read"]))
        rollout(site, "--wait", "1h")
        m.put("/web/port", "81")
        waits("--fail-fast")
        store(site, "m", {"key": "/web", "index": 1, "error": "of an older pull"})
        rollout(site, "--wait", "1h", "--fail-fast")
        assert "needs --wait" in site.ctl("rollout", "--fail-fast", status=1).stderr


def test_wait_prints_each_failure_once():
    with Member() as m, Site(m) as site:
        good = pull_once(site, "m")
        store(site, "m", dict(good, state="failed", error="the check failed"))
        with open(site.dir / "out", "w+") as out, waiting_rollout(site, stdout=out) as waiting:
            waiting.says("Note: still waiting, but m has failed: the check failed\n")
            store(site, "n", dict(good, state="unhealthy", error="no", unhealthy={"reason": "it is down", "since": 86400}))
            waiting.says("but n is unhealthy: it is down\n")
            store(site, "m", dict(good, state="failed", error="the reload failed"))
            waiting.says("but m has failed: the reload failed\n")
            for name in "m", "n":
                store(site, name, good)
            assert waiting.ended() == 0 and waiting.text().count("still waiting") == 3
        assert (site.dir / "out").read_text() == "m {0} current\nn {0} current\n".format(good["index"])


def test_unhealthy_is_shown_and_ends_no_wait():
    with Member() as m, Site(m) as site:
        good = dict(pull_once(site, "m"), heartbeat=3600)
        sick = dict(good, state="unhealthy", error="unhealthy: no", unhealthy={"reason": "health ended with 7", "since": 86400})
        store(site, "m", sick, 0)
        store(site, "n", dict(sick, state="baking", error=""), 0)
        assert site.ctl("rollout", status=5, env=environment(TZ="UTC")).stdout.splitlines() == [
            "m %d unhealthy since 1970-01-02 00:00:00: health ended with 7" % good["index"],
            "n %d baking (unhealthy: health ended with 7)" % good["index"]]
        assert json.loads(site.ctl("-o", "json", "rollout", "/status/m", status=5).stdout) == {
            "name": "m", "index": good["index"], "state": "unhealthy", "error": "health ended with 7", "since": "1970-01-02T00:00:00Z",
            "unhealthy": "health ended with 7"}
        store(site, "n", dict(sick, state="failed"), 0)
        assert json.loads(site.ctl("-o", "json", "rollout", "/status/n", status=5).stdout)["since"] == "1970-01-02T00:00:00Z"
        store(site, "n", dict(sick, unhealthy={"reason": "x", "since": 2**63 - 1}), 0)
        site.ctl("-o", "json", "rollout", status=5)
        with waiting_rollout(site, "--fail-fast", "/status/m") as waiting:
            store(site, "m", good, 0)
            assert waiting.ended() == 0


def test_last_failed_trial_is_named():
    with Member() as m, Site(m) as site:
        good = pull_once(site, "m")
        store(site, "m", dict(good, trial={"id": 7, "step": "back", "error": "health ended with 1\x1b"}))
        store(site, "n", dict(good, trial={"id": 7, "step": "unhealthy", "error": "it has declined"}))
        done = site.ctl("rollout")
        assert done.stdout == "m %d current\nn %d current\n" % (good["index"], good["index"])
        assert done.stderr == 'Note: m failed its last trial: "health ended with 1\\x1b"\n'
        assert json.loads(site.ctl("-o", "json", "rollout", "/status/m").stdout)["failedTrial"] == "health ended with 1\x1b"


def test_input_that_cannot_be_read_hides_no_other_machine():
    with Member() as m, Site(m) as site:
        m.put("/secret/key")
        index = pull_once(site, "a")["index"]
        secret = pull_once(site, "b", "--layer", "/secret")
        store(site, "c", dict(secret, state="failed", error="no"))
        m.enable_accounts(ann=(["/web/*", "/status/*"], []))
        site.connection += "-u", "ann:annpw"
        assert rollout(site) == ["a %d current" % index, "b %d unknown (/secret cannot be read)" % secret["index"],
                                 "c %d failed: no" % secret["index"]]
        assert json.loads(site.ctl("-o", "json", "rollout", "--wait", "1h", "/status/b", status=5).stdout)["input"] == "/secret"


def test_metrics_tell_the_states_and_the_time():
    with Member() as m, Site(m) as site:
        def samples():
            text = site.ctl("rollout", "--metrics").stdout
            if shutil.which("promtool"):
                subprocess.run(["promtool", "check", "metrics"], input=text, text=True, check=True)
            return {name: int(value) for name, value in (line.rsplit(" ", 1) for line in text.splitlines() if line[0] != "#")}
        assert samples()['copse_rollout_machines{state="current"}'] == 0
        good = pull_once(site, "m")
        store(site, urllib.parse.quote('web/a"\\\n'), dict(good, state="unhealthy", error="no"))
        before = int(time.time())
        found = samples()
        assert before <= found.pop("copse_rollout_timestamp_seconds") <= time.time()
        odd = r'machine="web/a\"\\\n"'
        assert found == {
            'copse_rollout_machine_current{machine="m"}': 1, "copse_rollout_machine_current{%s}" % odd: 0,
            'copse_rollout_machine_state{machine="m",state="current"}': 1, 'copse_rollout_machine_state{%s,state="unhealthy"}' % odd: 1,
            **{'copse_rollout_machines{state="%s"}' % state: int(state in ("current", "unhealthy"))
               for state in "failed unhealthy edited gone behind unknown trying baking current".split()}}, found
        for words in ("rollout", "--wait", "1"), ("rollout", "--change", "1"), ("-o", "json", "rollout"):
            assert "--metrics cannot" in site.ctl(*words, "--metrics", status=1).stderr
        m.enable_accounts(ann=(["/web/*"], []))
        assert site.ctl("-u", "ann:annpw", "rollout", "--metrics", status=4).stdout == ""


def test_metrics_of_two_directories_differ_and_an_empty_one_warns():
    with Member() as m, Site(m) as site:
        def series(directory):
            done = site.ctl("rollout", "--metrics", directory)
            return {line.rsplit(" ", 1)[0] for line in done.stdout.splitlines() if line[0] != "#"}, done.stderr
        good = pull_once(site, "web1")
        for directory in "a", "b":
            store(site, directory + "/web1", good)
        (whole, _), (a, warning), (b, _) = map(series, ("/status", "/status/a/", "/status/b"))
        assert 'copse_rollout_machine_current{machine="web1",reports="/status/a"}' in a and not warning
        assert not a & b and not a & whole, (whole, a, b)
        empty, warning = series("/stauts")
        assert 'copse_rollout_machines{state="current",reports="/stauts"}' in empty and warning == "Warning: there are no reports in /stauts\n"


def test_waiter_is_behind_and_names_the_holder():
    with Member() as m, Site(m) as site:
        good = dict(pull_once(site, "m"), heartbeat=3600)
        waiting = dict(good, state="baking", lock={"key": "/locks/app", "use": "waiting", "holder": "/status/earlier"})
        store(site, "m", waiting, 0)
        store(site, "n", dict(waiting, state="failed", error="no", lock={"key": "/locks/db", "use": "waiting"}), 0)
        assert rollout(site) == ["m %d behind (waits for the lock /locks/app, which earlier holds)" % good["index"],
                                 "n %d failed: no (waits for the lock /locks/db)" % good["index"]]
        store(site, "n", dict(good, state="baking", lock={"key": "/locks/app", "use": "held"}), 0)
        assert json.loads(site.ctl("-o", "json", "rollout", status=5).stdout.splitlines()[0]) == {
            "name": "m", "index": good["index"], "state": "behind", "error": "", "lock": "/locks/app", "holder": "n"}
        site.ctl("rollout", "--wait", "1h", status=5, env=environment(COPSE_FENCE="/locks/app@1"))
        with waiting_rollout(site, "/status/m") as waits:  # it has delivered a later change, and waits for the next
            store(site, "m", dict(waiting, index=m.put("/web/port", "81")), 0)
            assert waits.ended() == 0


def test_only_a_holder_that_may_keep_the_lock_gets_advice():
    with Member() as m, Site(m) as site:
        good = dict(pull_once(site, "m"), heartbeat=3600, lock={"key": "/locks/app"})
        store(site, "m", dict(good, state="baking", lock={"key": "/locks/app", "use": "waiting", "holder": "/status/n"}), 0)
        failed = dict(good, state="failed", error="no")
        for holder, age_s, has_advice in ((good, 0, False), (failed, 0, False), (dict(good, state="gone"), 0, False), (good, 86400, True),
                                          (dict(failed, lock={"key": "/locks/app", "use": "held"}), 0, True)):
            store(site, "n", holder, age_s)
            done = site.ctl("rollout", status=5)
            assert "which n holds" in done.stdout and ("To free the lock" in done.stderr) == has_advice, (holder, done)
        store(site, "n", good, 0)
        store(site, "m", dict(good, state="baking", lock={"key": "/locks/app", "use": "waiting"}), 0)  # it has just lost the race
        assert "To free the lock" not in site.ctl("rollout", status=5).stderr


def test_wait_notices_a_heartbeat():
    with Member() as m, Site(m) as site:
        store(site, "m", dict(pull_once(site, "m"), heartbeat=3600), 86400)
        with waiting_rollout(site) as waiting:
            m.ask("PUT", "/v2/keys/status/m", "refresh=true&prevExist=true&ttl=%d" % TTL_S)
            assert waiting.ended() == 0


def test_wait_bounds_a_silent_server():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        status, text = copse("--timeout", "100ms", "--endpoints", "127.0.0.1:%d" % silent.getsockname()[1], "rollout", "--wait", "300ms")
        assert status == 2, text


def test_terminal_gets_progress_and_a_summary():
    with Member() as m, Site(m) as site:
        good = pull_once(site, "m")
        for n in range(19):
            store(site, "m%02d" % n, good)
        assert on_a_terminal(site.words("rollout"))[1].count("current\n") == 20
        store(site, "z", dict(good, state="failed", error="no"))
        status, text = on_a_terminal(site.words("rollout"))
        assert (status, text) == (5, "z %d failed: no\n21 machines: 1 failed, 20 current\n" % good["index"] + OUTPUT_HINT)
        for n in range(21):
            store(site, "b%02d" % n, dict(good, state="baking"), 0)
        assert len(rollout(site)) == 42

        def shows_progress():  # a busy machine may use up the time with its first look
            text = on_a_terminal(site.words("rollout", "--wait", "500ms"))[1]
            assert text.split("\033[K")[-1].startswith("z ") and "\nand 2 more" in text, text
            return "waiting for 42 machines: 1 failed, 21 baking, 20 current" in text
        wait_for(shows_progress, "there is no progress")


class Delay(Mock):
    """Passes requests on to a server, but keeps the first write back, as a frozen member does."""

    def __init__(self, server):
        self.server, self.kept = server, None
        super().__init__()

    def answer(self, request):
        passed = request.command, request.path, request.body or None, dict(request.headers)
        if self.kept is None and b"error" in request.body:
            self.kept = passed
            return
        response = self.server.ask(*passed)
        request.reply(response.status, response.body, *(pair for pair in response.headers.items() if pair[0].startswith(("X-", "ETag"))))


def test_late_report_does_not_land_over_a_newer_one():
    with Member() as m, Site(m) as site:
        m.enable_accounts(writer=(["/web/*"], ["/status/*"]), fenced=(["/*"], ["/status/*"]))
        fence = "/lock@%d" % m.put("/lock")
        for user, variables in ("writer", {}), ("fenced", {"COPSE_FENCE": fence}):
            for port in "1", "2":  # the report is missing, then it exists
                with Delay(m) as delay:
                    site.connection = "--no-sync", "--endpoints", delay.url, "-u", "%s:%spw" % (user, user)
                    m.put("/web/port", "earlier")
                    pull_once(site, user, status=None, env=environment(**variables))
                    index = m.put("/web/port", port)
                    assert pull_once(site, user, env=environment(**variables))["index"] == index
                    assert m.ask(*delay.kept).status == 412 and site.report(user)["index"] == index


def test_one_closed_connection_is_no_error():
    """A member that stops may close a connection just as the report is sent."""
    closed = []

    def close_once(response):
        if b'"action":"create"' in response and not closed:
            closed.append(True)
            raise ConnectionResetError
        return response
    with Member() as m, Site(m) as site, Relay(m.address, close_once) as relay:
        pull = site.start("m", connection=("--no-sync", "--endpoints", relay.url))
        wait_for(lambda: closed and relay.count("PUT /v2/keys/status/m") > 1, "the report is not written again")
        assert "Error" not in pull.text(), pull.text()


def test_fence_needs_no_right_to_read_the_report():
    with Member() as m, Site(m, "--no-sync", "--endpoints", m.url, "-u", "ann:annpw") as site:
        m.enable_accounts(ann=(["/web/*", "/lock"], ["/status/m"]))
        fenced = environment(COPSE_FENCE="/lock@%d" % m.put("/lock"))
        for port in "12":
            index = m.put("/web/port", port)
            assert pull_once(site, "m", env=fenced)["index"] == index


def test_heartbeat_is_quiet_and_repairs_the_report():
    with Member() as m, Site(m) as site:
        m.ctl("history", "--keep", "1d", "/status")
        m.enable_accounts(ann=(["/web/*"], ["/status/m"]))
        site.connection += "-u", m.user
        pull = site.start("m", *RENDER, "--heartbeat", "200ms", connection=("--no-sync", "--endpoints", m.url, "-u", "ann:annpw"))
        site.shows("m", "current")
        report, index, history = site.report("m"), m.index(), m.ctl("history", "/status").stdout
        wait_for(lambda: m.index() >= index + 3, "there are no heartbeats")
        events = m.ask("GET", "/v2/watch?tree=/status&timeout=0&since=%d" % index).text
        assert '"node"' not in events and m.ctl("history", "/status").stdout == history, events
        for method, body in ("DELETE", None), ("PUT", "value=other"):
            m.ask(method, "/v2/keys/status/m", body)
            wait_for(lambda: (m.get("/status/m") or "").startswith("{") and site.report("m") == report, "it is not written again")
        pull.send_signal(signal.SIGSTOP)
        assert "no heartbeat" in site.shows("m", "gone")
        pull.send_signal(signal.SIGCONT)
        site.shows("m", "current")


def test_only_a_fresh_report_of_another_service_shows_a_shared_report():
    def state_after(age_s, **other):
        store(site, "m", dict(own, writer=own["writer"][::-1], **other), age_s)
        index = m.put("/web/port", str(m.index()))
        return wait_for(lambda: (now := site.report("m"))["index"] >= index and now["state"], "no new report")

    for age_s, other, state in (None, {"key": "/db"}, "current"), (4 * 3600, {"key": "/db"}, "current"), (0, {"template": "/t"}, "failed"):
        with Member() as m, Site(m) as site:
            site.start("m", *RENDER, "--heartbeat", "1h")
            site.settles()
            own = site.report("m")
            assert state_after(age_s, **other) == state
            if state == "failed":
                assert state_after(None) == "failed" and "for other keys" in site.report("m")["error"]


def test_states_of_a_real_machine():
    with Member() as m, Site(m) as site:
        pull = site.start("m", *RENDER, *HEALTH, "--heartbeat", "300ms")
        index = site.shows("m", "current").split()[1]
        site.file("m", "dest").write_text("by hand\n")
        site.shows("m", "edited")
        assert site.report("m")["error"]
        site.file("m", "dest").unlink()
        site.loads("m", "80", "80")
        site.shows("m", "current")
        m.put("/web/port", "bad")
        wait_for(lambda: site.report("m").get("refused"), "the change is not refused")
        assert rollout(site, "--wait", "1h")[0].startswith("m %s failed: health command exited with status 1" % index)
        pull.terminate()
        pull.ended()
        assert " since " in site.shows("m", "gone") and site.report("m")["error"]
        m.put("/web/port", "81")
        site.start("m", *RENDER, "--health", "true", "--bake", "1h")
        assert site.shows("m", "baking").startswith("m %s " % index)


if __name__ == "__main__":
    quick_passwords.use()
    Member.program = plain_program()
    sys.exit(run(jobs=6))
