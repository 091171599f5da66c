#!/usr/bin/env python3
# suites: slow long
"""bad_days.py [TEST...] - push --canary and rollout with real machines that are down, stuck, or have refused a change."""
import json
import resource
import signal
import sys

from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member
from system.pull.helpers.machine import content
from system.rollout.helpers.machines import HEALTH, LOCK, RELOAD, RENDER, Site, waiting_rollout

ONE = "--canary", "1"


def start_with_backend(site, *names):
    """Each machine is healthy while there is a file that is named after its port."""
    for name in names:
        site.file(name, "80").touch()
        site.start(name, *RENDER, *HEALTH[2:], "--health", 'test -e "$(cat dest)"', "--heartbeat", "5")
    site.settles()


def lose_backend(site, *names):
    for name in names:
        site.file(name, "80").unlink()
    for name in names:
        assert site.shows(name, "unhealthy").endswith(": health command exited with status 1\n")


def test_fix_gets_through_to_a_fleet_that_is_down():
    with Member() as m, Site(m) as site:
        start_with_backend(site, "a", "b")
        lose_backend(site, "a", "b")
        wait_for(lambda: 'copse_rollout_machines{state="unhealthy"} 2\n' in site.ctl("rollout", "--metrics").stdout, "the metric is wrong")
        with waiting_rollout(site, "--fail-fast"):
            pass
        assert site.push("82", *ONE, status=6)[:3] == ["trying on a", "a was unhealthy before the change", "a failed: health command exited with status 1"]
        assert "a failed its last trial: health command exited with status 1" in site.ctl("rollout", status=5).stderr
        for name in "ab":
            site.file(name, "81").touch()
        assert site.push("81", *ONE)[:3] == ["trying on a", "a was unhealthy before the change", "a passed"]
        site.settles()
        assert site.loaded("b") == ["80", "81"]


def test_unhealthy_machine_is_passed_over_and_blames_no_change():
    with Member() as m, Site(m) as site:
        start_with_backend(site, "a", "b")
        lose_backend(site, "a")
        site.file("b", "81").touch()
        done = site.ctl("-o", "json", *site.push_words("81", "--canary", "2"))
        warning, *lines = done.stderr.splitlines()
        assert warning.startswith("Warning: b is the only healthy machine") and lines == ["trying on b", "b passed"], done.stderr
        judged = site.ctl("rollout", "--change", str(json.loads(done.stdout)["change"]), "--wait", str(PATIENCE_S), status=5)
        assert judged.stderr.endswith("not every machine has confirmed change %d\n" % json.loads(done.stdout)["change"]), "a lacks it"


def test_revert_gets_through():
    with Member() as m, Site(m) as site:
        site.start_all("a", "b", "off")
        site.pulls["off"].terminate()
        site.shows("off", "gone")
        site.push("bad")
        wait_for(lambda: site.report("a").get("refused") and site.report("b").get("refused"), "the change is not refused")
        loads = site.loaded("a")
        assert site.push("80", *ONE)[:2] == ["a would keep its files", "b would keep its files"]
        site.ctl("rollout", "--change", str(m.node("/web/port")["modifiedIndex"]), "--wait", str(PATIENCE_S))
        assert site.shows("a", "current") and site.shows("b", "current") and site.loaded("a") == loads


def test_host_files_go_in_waves():
    def push(*options, status=0, **ports):
        for name, port in ports.items():
            site.file("hosts", name).write_text(port + "\n")
        return site.ctl("-o", "json", "push", *options, "hosts", "/hosts", status=status)

    with Member() as m, Site(m) as site:
        m.ctl("history", "--keep", "1d", "/hosts")
        push(**dict.fromkeys("abcde", "80"))
        for name in "abcde":
            site.start(name, *HEALTH, key="/hosts/" + name)
        site.settles()
        said = push(*ONE, status=6, a="81", **dict.fromkeys("bcde", "bad")).stderr
        assert said.splitlines()[:4] == ["trying on a", "a passed", "trying on b", "b failed: health command exited with status 1"], said
        assert [site.loaded(name) for name in "cde"] == [["80"]] * 3
        site.settles()
        lines = push(*ONE, **dict.fromkeys("abcde", "82")).stderr.splitlines()
        assert lines[:4] + lines[8:] == ["trying on a", "a passed", "trying on b", "b passed", "trying on e", "e passed"], lines
        site.settles()
        change = json.loads(push(a="bad", e="83").stdout)["change"]  # the file of a has the index before it
        assert "has failed on a" in site.ctl("rollout", "--change", str(change), "--wait", str(PATIENCE_S), status=6).stderr


def test_canary_is_back_after_a_bad_first_push():
    for own, *lock in [None], ["79\n"], [None, "--lock", LOCK]:
        with Member() as m, Site(m) as site:
            site.ctl("rm", "-r", "/web")
            if own:
                site.file("a", "dest").write_text(own)
            site.start("a", *RENDER, *HEALTH, *lock, "--reload", "grep -qs bad dest || sleep 1")  # so that push sees it going back
            wait_for(lambda site=site: site.report("a"), "no report")
            said = "\n".join(site.push("bad", *ONE, "--wait", "1h", status=6))
            assert "a is back" in said and "not back" not in said
            assert content(site.file("a", "dest")) == (own and own.encode())


def test_first_canary_that_cannot_go_back_is_named():
    with Member() as m, Site(m) as site:
        site.ctl("rm", "-r", "/web")
        site.file("a", "dest").write_text("79\n")
        site.start("a", *RENDER, *HEALTH, "--reload", "grep -q bad dest")
        wait_for(lambda: site.report("a"), "no report")
        assert "a is not back: " in "\n".join(site.push("bad", *ONE, "--wait", "1h", status=6))
        site.shows("a", "failed")


def test_canary_that_cannot_go_back_is_failed():
    with Member() as m, Site(m) as site:
        site.start("a", *RENDER, *HEALTH, "--reload", RELOAD[1] + "; if grep -q bad dest; then touch stuck; else test ! -e stuck; fi")
        site.settles()
        lines = site.push("bad", *ONE, "--wait", "1h", status=6)
        assert lines[-2:] == ["a is not back: reload command exited with status 1; cannot go back",
                              "Error:  the change failed on 1 machine; nothing was written"], lines
        assert "reload command exited with status 1" in site.shows("a", "failed")
        site.file("a", "stuck").unlink()
        site.settles()


def test_machine_that_cannot_write_declines_and_blames_no_change():
    with Member() as m, Site(m) as site:
        for name in "ab":
            site.start(name, "--format", "env", *HEALTH, preexec_fn=lambda: signal.signal(signal.SIGXFSZ, signal.SIG_IGN))
        site.settles()
        resource.prlimit(site.pulls["a"].pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        done = site.ctl("-o", "json", *site.push_words("81", *ONE))
        assert "a cannot try the change" in done.stderr and "b passed" in done.stderr, done.stderr
        site.shows("a", "failed")
        site.ctl("rollout", "--change", str(json.loads(done.stdout)["change"]), status=5)


if __name__ == "__main__":
    sys.exit(run(jobs=5))
