#!/usr/bin/env python3
# suites: slow release-address long
"""canary.py [TEST...] - push --canary with real machines. tests/unit/deliver/push has the choice of machines, and the races."""
import json
import signal
import subprocess
import sys

from lib import quick_passwords
from lib.cluster import Cluster
from lib.harness import needs, run, wait_for
from lib.member import Member, Proxy, environment, free_url
from lib.plain_program import plain_program
from lib.relay import Relay
from system.rollout.helpers.machines import HEALTH, OUTPUT_HINT, RELOAD, RENDER, TEMPLATED, Site, on_a_terminal, pull_once, store

ONE = "--canary", "1"
TWO = "--canary", "2"


def in_a_long_trial(site, port="81"):
    """Starts a trial that web/a has passed, and db/a holds up. Returns the push."""
    site.hold("db/a")
    push = site.start_push(port, *TWO)
    push.says("web/a passed")
    site.loads("db/a", "80", port)
    return push


def trials(server):
    return server.ask("GET", "/v2/trials").json["trials"]


def test_killed_push_ends_the_trial():
    with Member() as m, Site(m) as site:
        site.start_all("web/a", "db/a")
        in_a_long_trial(site).kill()
        site.release("db/a")
        for name in site.pulls:
            site.loads(name, "80", "81", "80")
        site.settles()
        assert m.get("/web/port") == "80"


def test_restarted_pull_blames_no_change():
    """It is stopped in its bake, or after it has passed."""
    for name in "db/a", "web/a":
        with Member() as m, Site(m) as site:
            site.start_all("web/a", "db/a").pulls["db/a"].terminate()
            site.pulls["db/a"].ended()
            site.start("db/a", *RENDER, *HEALTH, "--bake", "1h")
            site.settles()
            push = site.start_push("81", *TWO)
            push.says("web/a passed")
            site.loads("db/a", "80", "81")
            site.pulls[name].terminate()
            site.pulls[name].ended()
            site.start(name)
            assert push.ended() == 5 and "the pull of %s was stopped during the trial" % name in push.text(), push.text()
            site.settles()
            assert site.ctl("rollout").stderr == "" and m.get("/web/port") == "80"


def test_silent_machine_is_replaced_and_touches_nothing():
    with Member() as m, Site(m) as site:
        site.start_all("a", "b")
        site.pulls["a"].send_signal(signal.SIGSTOP)
        site.hold("b")
        push = site.start_push("bad", *ONE)
        push.says("a does not answer\ntrying on b\n")
        site.pulls["a"].send_signal(signal.SIGCONT)
        site.release("b")
        assert push.ended() == 6
        site.push("82")
        site.loads("a", "80", "82")


def test_machine_that_is_cut_off_goes_back_and_is_not_replaced():
    with Member() as m, Site(m) as site:
        link = site.enter_context(Relay(m.address))
        reload = "%s; while test -e stay && grep -q 80 dest; do sleep 0.1; done" % RELOAD[1]
        site.start("db/a", *RENDER, *HEALTH, "--reload", reload, connection=("--no-sync", "--endpoints", link.url))
        site.start_all("db/b")
        site.hold("db/a")
        site.file("db/a", "stay").touch()
        push = site.start_push("81", *ONE)
        site.loads("db/a", "80", "81")
        link.cut()
        site.release("db/a")
        site.loads("db/a", "80", "81", "80")
        index = m.index()
        link.heal()  # as going back does, if the change has cut the network
        wait_for(lambda: m.index() > index, "the machine does not report")
        site.file("db/a", "stay").unlink()
        assert push.ended() == 6 and "db/a is back" in push.text() and "passed" not in push.text(), push.text()
        assert site.loaded("db/b") == ["80"] and m.get("/web/port") == "80"


def test_bad_change_reaches_one_machine_and_a_good_one_all():
    with Member() as m, Site(m) as site:
        m.ctl("history", "--keep", "1d", "/web")
        site.start_all("web/a", "web/b")
        before, other = m.node("/web/port"), m.node("/status/web/b")["value"]
        assert site.push("bad", *ONE, status=6) == [
            "trying on web/a", "web/a failed: health command exited with status 1", "web/a is back at index %d" % before["modifiedIndex"],
            "Note: web/a says: it never passed; if the service needs time to start, give pull --grace",
            "Error:  the change failed on 1 machine; nothing was written"]
        assert m.node("/web/port") == before and m.node("/status/web/b")["value"] == other
        assert site.loaded("web/a") == ["80", "bad", "80"] and site.loaded("web/b") == ["80"]
        site.ctl("rollout")

        done = site.ctl("-o", "json", *site.push_words("81", *ONE, "-m", "the right port"))
        index = m.node("/web/port")["modifiedIndex"]
        assert done.stderr == "trying on web/a\nweb/a passed\n" and json.loads(done.stdout)["change"] == index, done
        assert site.settles() == "web/a %d current\nweb/b %d current\n" % (index, index)
        assert site.loaded("web/a") == ["80", "bad", "80", "81"] and site.loaded("web/b") == ["80", "81"]
        assert trials(m) == [] and "the right port" in m.ask("GET", "/v2/history/web").text


def test_stages_names_and_machines_without_health():
    with Member() as m, Site(m) as site:
        site.start("a", *RENDER)
        site.start_all("b", "c")
        assert site.push("81", "--canary", "1,2")[:4] == ["trying on b", "b passed", "trying on c", "c passed"]
        site.settles()
        assert site.push("82", "--canary-on", "a")[:2] == ["trying on a", "a passed only check and reload: it has no --health"]
        assert OUTPUT_HINT in on_a_terminal(site.words(*site.push_words("bad", *ONE)))[1]
        assert "d has no report" in site.push("83", "--canary-on", "d", status=5)[0]


def test_directory_for_each_host_gets_waves():
    with Member() as m, Site(m) as site:
        site.start_all("a/app", "b/app", "c/app")
        assert site.push("bad", *ONE, status=6)[:2] == ["trying on a/app", "a/app failed: health command exited with status 1"]
        assert site.loaded("b/app") == site.loaded("c/app") == ["80"]


def test_each_service_of_a_directory_gets_a_canary():
    with Member() as m, Site(m) as site:
        for name, health in ("a-cache", "true"), ("b-app", HEALTH[1]), ("c-app", HEALTH[1]):
            m.put("/templates/" + name[2:])
            site.start(name, *HEALTH[2:], "--health", health, *TEMPLATED, "/templates/" + name[2:])
        site.settles()
        assert site.push("bad", *ONE, status=6)[:4] == ["trying on a-cache", "a-cache passed", "trying on b-app", "b-app failed: health command exited with status 1"]
        assert site.loaded("c-app") == ["80"]


def test_file_that_no_machine_reads_is_named():
    with Member() as m, Site(m) as site:
        site.start("a", *HEALTH, key="/web/port")
        site.settles()
        lines = site.push("81", *ONE, prot="81")
        assert lines[:2] == ["trying on a", "a passed"] and lines[3:] == ["Warning: no machine reads /web/prot"], lines


def test_unchanged_machines_are_replaced():
    with Member() as m, Site(m) as site:
        site.start_all("a", "b")
        assert site.push("80", *ONE, comment="new")[:2] == ["a would keep its files", "b would keep its files"]
        site.settles()
        assert site.loaded("a") == site.loaded("b") == ["80"]


def test_fix_is_tried_on_a_machine_that_has_failed():
    with Member() as m, Site(m) as site:
        site.start_all("a")
        site.push("bad")
        wait_for(lambda: site.report("a").get("refused"), "the change is not refused")
        assert site.push("81", *ONE)[:2] == ["trying on a", "a passed"]
        site.settles()
        assert site.loaded("a") == ["80", "bad", "80", "bad", "80", "81"]


def test_machine_that_has_passed_goes_on_probing():
    with Member() as m, Site(m) as site:
        site.start_all("web/a", "db/a")
        push = in_a_long_trial(site)
        assert site.shows("web/a", "trying") and m.get("/web/port") == "80"
        site.file("web/a", "sick").touch()
        push.says("web/a failed: health command exited with status 1")
        site.file("web/a", "sick").unlink()
        assert push.poll() is None, "it waits for db/a"
        site.release("db/a")
        assert push.ended() == 6 and site.loaded("web/a") == site.loaded("db/a") == ["80", "81", "80"]


def test_failure_is_reported_before_a_slow_way_back():
    with Member() as m, Site(m) as site:
        site.start("web/a", *RENDER, *HEALTH, "--reload", RELOAD[1] + "; while test -e stay && grep -q 80 dest; do sleep 0.1; done")
        site.start_all("db/a")
        site.file("web/a", "stay").touch()
        site.hold("web/a")
        push = site.start_push("81", *TWO)
        site.loads("db/a", "80", "81")
        site.loads("web/a", "80", "81")
        site.file("web/a", "sick").touch()
        site.release("web/a")
        push.says("web/a failed: health command exited with status 1")
        site.loads("db/a", "80", "81", "80")
        for name in "sick", "stay":
            site.file("web/a", name).unlink()
        assert push.ended() == 6


def test_plain_write_wins_and_a_second_trial_is_refused():
    with Member() as m, Site(m) as site:
        site.start_all("web/a", "db/a")
        push = in_a_long_trial(site)
        assert "trial %d" % trials(m)[0]["id"] in site.push("82", *ONE, status=4)[0]
        site.push("83")
        site.release("db/a")
        assert push.ended() == 4 and "another write has changed the keys" in push.text(), push.text()
        site.settles()
        assert m.get("/web/port") == site.loaded("web/a")[-1] == site.loaded("db/a")[-1] == "83"


def test_signals_and_wait_end_the_trial_at_once():
    with Member() as m, Site(m) as site:
        site.start("a", *RENDER, "--health", "true", "--bake", "1h")
        site.shows("a", "baking")
        for count, number in enumerate((signal.SIGINT, signal.SIGTERM), 1):
            push = site.start_push("81", *ONE)
            site.loads("a", "80", *(["81", "80"] * count)[:-1])
            push.send_signal(number)
            assert push.ended() == -number and trials(m) == [] and "interrupted; nothing was written" in push.text()
            site.loads("a", "80", *["81", "80"] * count)
        wait_for(lambda: "within the time of --wait; nothing was written" in site.push("81", *ONE, "--wait", "1s", status=None)[-1],
                 "--wait does not end it")  # on a busy machine, it can end the reading of the reports
        assert m.get("/web/port") == "80"


def test_change_of_leader_ends_no_trial():
    with Cluster(3) as cluster:
        cluster.start()
        leader = cluster.leader()
        with Site(next(m for m in cluster.all if m is not leader), "--endpoints", ",".join(m.url for m in cluster.all)) as site:
            site.start_all("web/a", "db/a")
            push = in_a_long_trial(site)
            leader.kill()
            cluster.leader()
            site.release("db/a")
            assert push.ended() == 0
            site.settles()
            assert site.loaded("web/a") == site.loaded("db/a") == ["80", "81"]


def test_layers_and_templates_with_accounts_tls_and_proxy():
    needs("openssl")
    https, m = free_url().replace("http", "https"), Member()
    certificate, key = m.dir + "/certificate", m.dir + "/key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key], capture_output=True, check=True)
    proxy = Proxy("--cert-file", certificate, "--key-file", key, of=[m])
    proxy.flags += ["--listen-client-urls", proxy.url + "," + https]

    def as_user(name):
        return "--no-sync", "--endpoints", https, "--ca-file", certificate, "-u", "%s:%spw" % (name, name)

    def push(*options, user="ci", status=0, env=None, **files):
        for name, text in files.items():
            site.file("repo", name).write_text(text)
        site.connection = as_user(user)
        done = site.ctl("push", *options, "repo", "/cfg", status=status, env=env or environment())
        site.connection = as_user("ci")
        return (done.stdout + done.stderr).splitlines()

    with m, proxy, Site(m) as site:
        rights = {name: (["/cfg/all.yaml", "/cfg/template", "/cfg/%s.yaml" % name, "/cfg/pool"], ["/status/" + name]) for name in "ab"}
        m.enable_accounts(ci=(["/cfg/*", "/status/*"], ["/cfg/*"]), blind=(["/cfg/*"], ["/cfg/*"]), reader=(["/*"], []), **rights)
        push(template="port-", pool="1", **{"all.yaml": "port: 80\n"})
        for name in "ab":
            host = "/cfg/%s.yaml" % name
            site.start(name, "--layer", host, "--optional", host, "--template", "/cfg/template", *HEALTH,
                       *(["--live", "pool=/cfg/pool"] if name == "b" else []),
                       "--render", 'cat "$COPSE_TEMPLATE"; tr -dc "a-z0-9" | sed s/port//; echo', key="/cfg/all.yaml", connection=as_user(name))
        site.settles()
        assert "permission to read the reports" in push(*ONE, user="blind", status=4, template="new-")[0]
        assert "110: " in push(*ONE, user="reader", status=4)[0]
        assert "101: " in push(*ONE, env=environment(COPSE_FENCE="/cfg/pool@1"), status=4)[0]
        assert push(*ONE, status=6, **{"b.yaml": "port: bad\n"})[:4] == ["trying on a", "a passed", "trying on b", "b failed: health command exited with status 1"]
        assert site.loaded("a") == ["port-80", "new-80", "port-80"]
        assert push(*ONE, **{"b.yaml": "port: 81\n"})[:4] == ["trying on a", "a passed", "trying on b", "b passed"]
        site.settles()
        assert push(*ONE, pool="2")[:2] == ["trying on b", "b passed"]
        site.settles()
        assert site.loaded("b")[-2:] == ["new-81pool1", "new-81pool2"]


def test_key_of_another_trial_cannot_control_the_terminal():
    with Member() as m, Site(m) as site:
        store(site, "a", dict(pull_once(site, "a"), heartbeat=3600), 0)
        key = "/web/\x1b[2J"
        body = {"if": [{"key": key, "treeIndex": 0}], "then": [{"action": "set", "key": key, "value": "1"}]}

        def refusal():  # on a busy machine, the other trial can expire first
            m.ask("POST", "/v2/trials", body)
            return [line for line in site.push("81", *ONE, "--wait", "2", status=None) if "is under way" in line]
        line, = wait_for(refusal, "the trial is not refused")
        assert "\x1b" not in line and r"/web/\x1b[2J" in line, line


def test_a_gateway_that_lacks_the_route_stops_only_trials():
    def hide_route(response):
        return response.replace(b"200 OK", b"404 No").replace(b'{"id":', b"<html>") if b'{"id":' in response else response

    with Member() as m, Relay(m.address, hide_route) as gateway, Site(m) as site:
        pull = site.start("a", connection=("--no-sync", "--endpoints", gateway.url))
        site.settles()
        site.start_push("81", *ONE)
        wait_for(lambda: gateway.count("/v2/trials"), "the machine does not ask for its trial")
        m.put("/web/port", "82")
        site.loads("a", "80", "82")
        assert "Error" not in pull.text()


def test_what_is_refused_before_a_trial():
    with Member() as m, Site(m) as site:
        assert "there are no reports in /status" in site.push("81", *ONE, status=5)[0]
        site.ctl("pull", "--report", "/fleet/cron", "/web", "dest")
        assert "cron runs pull without --watch" in site.push("81", *ONE, "--reports", "/fleet/", status=5)[0]
        assert site.push("80", *ONE)[0].startswith("0 written")
        assert "reads a key that changes" in site.ctl("push", *ONE, "--reports", "/fleet", "web.json", "/other", status=5).stderr
        site.ctl("pull", "--report", "/part/cron", "/web/port", "port")
        assert site.push("80", *ONE, "--reports", "/part", readme="new")[0] == "no machine reads a key that changes, so there is nothing to try"
        assert m.get("/web/readme") == "new"
        assert "part of the pushed tree" in site.push("81", *ONE, "--reports", "/web/status", status=1)[0]
        for stages in "", "0", "1,", "2,2", "5%", "1001", ",".join(map(str, range(1, 18))):
            assert "rising numbers" in site.push("81", "--canary", stages, status=1)[0]
        site.push("81", "--canary", ",".join(map(str, range(985, 1001))), status=5)
        for options in ("--wait", "1"), ("--reports", "/a"), (*ONE, "--dry-run"), (*ONE, "--wait", "0"):
            site.push("81", *options, status=1)
        assert m.get("/web/port") == "80"


if __name__ == "__main__":
    quick_passwords.use()
    Member.program = plain_program()
    sys.exit(run(jobs=10))
