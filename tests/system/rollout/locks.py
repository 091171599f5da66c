#!/usr/bin/env python3
# suites: slow
"""locks.py [TEST...] - push --canary and rollout with real machines that share the lock of pull --lock."""
import json
import signal
import sys

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member
from system.rollout.helpers.machines import HEALTH, LOCK, RELOAD, RENDER, Site, hold_lock, waiting_rollout

ONE = "--canary", "1"


def start_fleet(site, *names):
    for name in names:
        site.start(name, *RENDER, *HEALTH, "--lock", LOCK)
    site.settles()


def break_holder(site, name):
    """Leaves that machine unhealthy with the lock. It has a file /own/NAME that nobody else reads."""
    site.server.put("/own/" + name, "80")
    site.start(name, *HEALTH, "--lock", LOCK, key="/own/" + name)
    site.settles()
    site.hold(name)
    site.server.put("/own/" + name, "81")
    wait_for(lambda: "81" in site.file(name, "loaded").read_text(), "it does not reload")
    site.file(name, "sick").touch()
    site.release(name)
    wait_for(lambda: (report := site.report(name))["state"] == "failed" and not report.get("tries_again"), "it does not give up")


def test_push_and_rollout_name_the_holder_and_wait():
    with Member() as m, Site(m) as site:
        start_fleet(site, "a", "b")
        with hold_lock(site):
            wait_for(lambda: "a has not passed: it had to wait for its lock" in site.push("81", *ONE, "--wait", "2", status=5), "it does not wait")
            site.settles()  # push prefers a machine that is not still waiting
            push = site.start_push("81", *ONE)
            push.says("a waits for the lock %s, which backup holds\n" % LOCK)
            assert site.loaded("a") == ["80"]
        assert push.ended() == 0 and "trying on b" not in push.text(), push.text()
        site.settles()
        site.hold("a")
        site.hold("b")
        change = m.put("/web/port", "82")
        wait_for(lambda: any("%s behind (waits for the lock %s, which %s holds)" % (site.report(waiter)["index"], LOCK, holder)
                             in site.ctl("rollout", status=5).stdout for waiter, holder in ("ab", "ba")), "the holder is not named")
        site.release("a")
        site.release("b")
        site.ctl("rollout", "--change", str(change), "--wait", str(PATIENCE_S))


def test_push_inside_the_lock_of_its_canary_is_refused():
    with Member() as m, Site(m) as site:
        start_fleet(site, "a")
        done = site.ctl("lock", "--ttl", "180", LOCK, "--", *site.words(*site.push_words("81", *ONE)), status=5)
        assert "a needs the lock %s, and this push runs inside it" % LOCK in done.stderr and m.get("/web/port") == "80"
        site.ctl("lock", "--ttl", "180", "/locks/deploy", "--", *site.words(*site.push_words("81", *ONE)))


def test_unhealthy_holder_of_another_file_is_named():
    with Member() as m, Site(m) as site:
        start_fleet(site, "a")
        break_holder(site, "z")
        assert site.push("81", *ONE, status=5)[-1].startswith("Error:  a waits for the lock %s, which z holds. That machine is unhealthy" % LOCK)
        assert site.loaded("a") == ["80"]


def test_fix_goes_to_the_holder_first():
    with Member() as m, Site(m) as site:
        # The port "bad" kills the service until the port 82 comes.
        reload = "cat dest >>loaded; case $(cat dest) in bad) touch sick;; 82) rm -f sick;; esac"
        for name in "ab":
            site.start(name, *RENDER, *HEALTH, "--lock", LOCK, "--reload", reload)
        site.settles()
        change = m.put("/web/port", "bad")
        assert "waits for the lock" in site.ctl("rollout", "--change", str(change), "--wait", "1h", "--fail-fast", status=5).stdout
        holder, = (name for name in "ab" if "bad" in site.loaded(name))
        other = "ab".replace(holder, "")
        assert "which %s holds. To free the lock" % holder in site.ctl("rollout", status=5).stderr
        assert holder + " had failed before the trial" in site.push("83", *ONE, status=5)[-1] and m.get("/web/port") == "bad"
        lines = site.push("82", "--canary-on", other)
        assert [line for line in lines if line.startswith("trying")] == ["trying on " + holder, "trying on " + other], lines
        site.settles()
        assert site.loaded(other) == ["80", "82"]


def test_broken_machine_in_its_one_attempt_condemns_no_change():
    with Member() as m, Site(m) as site:
        start_fleet(site, "a")
        # Once z is sick, its reload fails. The second one waits until it is released.
        reload = RELOAD[1] + "; test -e sick || exit 0; test -e failed || touch failed hold; false"
        site.start("z", *RENDER, *HEALTH, "--lock", LOCK, "--heartbeat", "5", "--reload", reload)
        site.settles()
        site.file("z", "sick").touch()
        site.callback(site.file("z", "hold").unlink, missing_ok=True)  # so that its pull can end after a failure
        site.shows("z", "unhealthy")
        site.pulls["a"].send_signal(signal.SIGSTOP)  # z is the first to ask, also on a busy machine
        change = m.put("/web/port", "81")
        wait_for(lambda: site.report("z")["state"] == "failed", "z does not try the change")
        site.pulls["a"].send_signal(signal.SIGCONT)
        wait_for(lambda: "which z holds" in site.ctl("rollout", status=5).stdout, "the holder is not named")
        assert "To free the lock" not in site.ctl("rollout", status=5).stderr
        with waiting_rollout(site, "--change", str(change)):
            pass
        push = site.start_push("82", *ONE)
        push.says("a waits for the lock %s, which z holds\n" % LOCK)
        site.release("z")
        assert push.ended() == 0 and "trying on z" not in push.text(), push.text()
        judged = site.ctl("rollout", "--change", str(m.node("/web/port")["modifiedIndex"]), "--wait", str(PATIENCE_S), status=5)
        assert judged.stdout.splitlines()[0].endswith(" current"), "only z lacks the change"


def test_live_data_that_keep_changing_do_not_hold_up_rollout():
    with Member() as m, Site(m) as site:
        m.put("/pool/a", "0")
        for name in "abc":
            site.start(name, "--format", "json", "--health", "true", "--bake", "100ms", "--live", "pool=/pool", "--lock", LOCK,
                       "--reload", "sleep 0.2")
        site.settles()
        change = json.loads(site.ctl("-o", "json", *site.push_words("81")).stdout)["change"]
        with Background(site.words("rollout", "--change", str(change), "--wait", "1h")) as rollout:
            wait_for(lambda: m.put("/pool/a", str(m.index())) and rollout.poll() is not None, "rollout does not end", pause_s=0.1)
            assert rollout.ended() == 0, rollout.text()


def test_a_lock_in_the_pushed_directory_is_named():
    with Member() as m, Site(m) as site:
        site.start("a", *HEALTH, "--lock", "/web/restart", key="/web/port")
        site.settles()
        error = site.push("81", *ONE, status=4)[-1]
        assert "a makes such a write whenever it takes its lock /web/restart" in error and m.get("/web/port") == "80"
    with Member() as m, Site(m) as site:
        site.start("a", *HEALTH, "--lock", "/web-restart", key="/web/port")
        site.settles()
        site.hold("a")
        push = site.start_push("81", *ONE)
        wait_for(lambda: "81" in site.file("a", "loaded").read_text(), "it does not reload")
        m.put("/web/other", "1")
        site.release("a")
        assert push.ended() == 4 and "another write has changed the keys during the trial; nothing" in push.text()


if __name__ == "__main__":
    sys.exit(run(jobs=5))
