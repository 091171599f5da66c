#!/usr/bin/env python3
# suites: quick
"""job.py [TEST...] - the job for CI of examples/deliver-from-git, with real machines and inside copse lock."""
import os
import pathlib
import shlex
import signal
import sys

from lib.background import Background
from lib.harness import needs, run
from lib.member import Member
from system.rollout.helpers.machines import RENDER, Site

SCRIPT = pathlib.Path(os.environ["TOP_SRCDIR"], "examples/deliver-from-git/repo/deploy").read_text()
# Here it deploys one file to /web.
SCRIPT = SCRIPT.replace("staging prod", "web").replace(" --git ", " ").replace(" . /$env", " web.yaml /$env")


def job(site, port):
    site.file("", "web.yaml").write_text("port: %s\n" % port)
    commands = 'copse() { %s "$@"; }\n' % shlex.join(site.words())
    return site.enter_context(Background(site.words("lock", "--ttl", "180", "/locks/deploy", "--", "sh", "-c", commands + SCRIPT), cwd=site.dir))


def start_fleet(site):
    """web/a is the canary. The check of web/b fails with the port 82, and its health with 83."""
    site.server.ctl("history", "--keep", "1d", "/web")
    site.start("web/b", *RENDER, "--check", "! grep -q 82 {}", "--health", "! grep -qs 83 dest", "--bake", "100ms")
    site.start_all("web/a")


def test_change_that_keeps_failing_is_undone():
    with Member() as m, Site(m) as site:
        start_fleet(site)
        failing = job(site, "82")
        assert failing.ended() == 6 and "undid" in failing.text() and m.get("/web/port") == "80", failing.text()
        site.settles()


def test_refused_change_is_undone_unless_the_job_wrote_nothing():
    with Member() as m, Site(m) as site:
        start_fleet(site)
        refused = job(site, "83")
        assert refused.ended() == 6 and "undid" in refused.text() and m.get("/web/port") == "80", refused.text()
        site.settles()
        m.put("/web/port", "83")
        assert job(site, "83").ended() == 6 and m.get("/web/port") == "83"


def test_machine_that_is_switched_off_undoes_nothing():
    with Member() as m, Site(m) as site:
        start_fleet(site)
        off = site.start("web/c", *RENDER, "--heartbeat", "200ms")
        site.shows("web/c", "current")
        off.send_signal(signal.SIGSTOP)
        site.shows("web/c", "gone")
        for _ in "written", "unchanged":
            good = job(site, "81")
            assert good.ended() == 0 and "c does not count" in good.text() and m.get("/web/port") == "81", good.text()


if __name__ == "__main__":
    needs("jq")
    sys.exit(run(jobs=3))
