#!/usr/bin/env python3
# suites: slow
"""large.py [TEST...] - the requests of rollout and push --canary in a large fleet, with the rights of the guide. The test writes the reports."""
import sys

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import Member
from system.rollout.helpers.fleet import Fleet, write
from system.rollout.helpers.machines import Site

FEW_DOZEN = 48


def sign_in(site, read=("/web", "/web/*")):
    site.server.enable_accounts(ci=([*read, "/status", "/status/*"], ["/web", "/web/*"]))
    site.connection += "-u", "ci:cipw"


def count_requests(text):
    return text.count("cURL Command")


def test_rollout_reads_5000_hosts_with_few_requests():
    with Member() as m, Site(m) as site:
        m.ctl("history", "--keep", "1d", "/web")
        fleet = Fleet(m, 5000)
        fleet.nodes.update(write(m, {fleet.file(host): "a: 2" for host in fleet.hosts[:300]}))
        change = str(m.index())
        fleet.report(fleet.hosts[1:300])
        sign_in(site)
        for options, status in ((), 5), (("--metrics",), 0), (("--change", change), 5):
            done = site.ctl("--debug", "rollout", *options, status=status)
            assert 0 < count_requests(done.stderr) <= 8, done.stderr
            assert 'copse_rollout_machines{state="current"} 4999\n' in done.stdout or done.stdout.count(" current\n") == 4999
        fleet.report(["h0000"], state="failed", error="no", refused=int(change))
        assert "has failed on web/h0000" in site.ctl("rollout", "--change", change, status=6).stderr
        fleet.report(["h0000"])
        site.ctl("rollout", "--change", change)
        m.put(fleet.file("h0007"), "undone")
        fleet.nodes[fleet.file("h0007")] = m.node(fleet.file("h0007"))
        fleet.report(["h0007"])
        assert "has undone" in site.ctl("rollout", "--change", change, status=5).stderr


def test_every_layout_is_read_together_and_exactly():
    for layout in "/web/hosts/%s/", "/web/hosts/%s/etc/_app":
        with Member() as m, Site(m) as site:
            fleet = Fleet(m, 60, layout)
            fleet.nodes.update(write(m, {fleet.file("h0001"): "with a ttl"}, ttl=3600))
            fleet.report(["h0001"])
            m.ask("PUT", "/v2/keys" + fleet.file("h0001"), "refresh=true&ttl=3600&prevExist=true")
            m.ask("DELETE", "/v2/keys" + fleet.file("h0002"))
            m.put(fleet.file("h0009"))
            done = site.ctl("--debug", "rollout", status=5)
            assert [line.split()[0] for line in done.stdout.splitlines() if "current" not in line] == ["web/h0002", "web/h0009"], done.stdout
            assert count_requests(done.stderr) <= 8, done.stderr


def test_rights_to_single_inputs_are_enough():
    with Member() as m, Site(m) as site:
        fleet = Fleet(m, 20)
        sign_in(site, read=())
        m.ask("PUT", "/v2/auth/roles/ci", {"role": "ci", "grant": {"kv": {"read": ["/web/port", *map(fleet.file, fleet.hosts[1:])]}}})
        assert [line.split()[2] for line in site.ctl("rollout", status=5).stdout.splitlines()] == ["unknown"] + ["current"] * 19


def test_push_follows_100_canaries_of_5000_hosts_with_few_requests():
    def chosen(count):
        def trial():
            return next((t for t in m.ask("GET", "/v2/trials").json["trials"] if len(t["machines"]) == count), None)
        found = wait_for(trial, "%d machines are not chosen" % count)
        return found["id"], [key.rsplit("/", 1)[1] for key in found["machines"]]

    with Member() as m, Site(m) as site:
        fleet = Fleet(m, 5000)
        sign_in(site)
        with Background(site.words("--debug", *site.push_words("81", "--canary", "1,100"))) as push:
            for count in 1, 100:
                trial, hosts = chosen(count)
                fleet.report(hosts, state="trying", trial={"id": trial, "step": "passed"})
            assert push.ended() == 0 and push.text().count(" passed\n") == 100, push.text()
            assert 0 < push.text().count("/v2/keys/status") <= FEW_DOZEN, push.text()


if __name__ == "__main__":
    sys.exit(run(jobs=2))
