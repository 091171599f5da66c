#!/usr/bin/env python3
# suites: address release release-thread
"""`copse pull --lock`."""
import contextlib
import shlex
import shutil
import signal
import sys

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.mock import Mock
from system.pull.helpers.machine import REPORT, content
from system.pull.helpers.service import LONG, REFUSED, SERVICE, SHORT, Service

LOCK = "--lock", "/locks/web"


@contextlib.contextmanager
def taken(m):
    with Background(m.ctl_words("lock", "--value", "somebody", LOCK[1], "--", "sleep", "1000")):
        m.has(LOCK[1], "somebody")
        yield


@contextlib.contextmanager
def fleet(m, names, *options):
    """A service is down from its reload until the second run of its health check. The file `events` has the order."""
    with contextlib.ExitStack() as stack:
        pulls = {}
        for name in names:
            reload = "echo down {0} >>events; cp {0} {0}.loaded; echo >{0}.state".format(name)
            health = ("! grep -q bad {0}.loaded && case $(cat {0}.state) in up) ;; "
                      "starting) echo up >{0}.state; echo up {0} >>events;; *) echo starting >{0}.state; false;; esac").format(name)
            pulls[name] = stack.enter_context(m.watch(*LOCK, "--reload", reload, "--health", health, "--bake", "1100ms",
                                                      "--report", "/status/" + name, *options, dest=name))
        wait_for(lambda: all(m.report("/status/" + name).get("state") == "current" for name in names), "they do not start")
        (m.home / "events").write_text("")
        yield pulls
        down = set()
        for line in (m.home / "events").read_text().splitlines():
            event, name = line.split()
            (down.add if event == "down" else down.discard)(name)
            assert len(down) <= 1, content(m.home / "events")


def all_report(m, names, **fields):
    wait_for(lambda: all(fields.items() <= m.report("/status/" + name).items() for name in names), "not all have %r" % fields)


def test_one_machine_is_down_at_a_time():
    with Service() as m:
        m.store("good")
        with fleet(m, "abc"):
            all_report(m, "abc", state="current", index=m.store("new"))
            all_report(m, "abc", refused=m.store("bad"))
            wait_for(lambda: m.get(LOCK[1]) is None, "the lock stays")


def test_new_cluster_is_waited_for_once():
    with Service() as m:
        m.settle("good,")
        with m.watch(*LOCK, *SERVICE, *SHORT, *REPORT) as pull:
            m.becomes("current", index=m.store("new,"))
            wait_for(lambda: m.get(LOCK[1]) is None, "the lock stays")
            assert m.stop() == 0
            shutil.rmtree(m.data)
            m.start("--initial-cluster-token", "restored")
            m.becomes("current", index=m.store("restored,"))
            assert m.loads() == "good,new,restored," and pull.text().count("Switching to the cluster") == 1, pull.text()


def test_frozen_member_and_lost_majority_are_no_failure():
    with Cluster(3, member=Service) as cluster:
        cluster.start()
        m, *others = cluster.all
        m.settle("good,")
        with m.watch(*LOCK, *SERVICE, *SHORT, *REPORT) as pull:
            with taken(m):
                m.store("new,")
                pull.says("waiting for the lock")
                for other in others:
                    other.signal(signal.SIGSTOP)
                wait_for(lambda: not m.is_healthy(), "it does not notice the loss of the majority")
                others[0].signal(signal.SIGCONT)
            wait_for(lambda: m.loads() == "good,new,", "the change does not arrive")
            others[1].signal(signal.SIGCONT)
            assert "take the lock" not in pull.text(), pull.text()


def test_dead_holder_stops_the_change_until_its_pull_is_stopped():
    with Service() as m:
        m.store("good")
        with m.watch(*LOCK, "--health", "test ! -e a.dead", "--reload", "grep -q good a || touch a.dead", *SHORT,
                     "--report", "/status/a", dest="a") as holder:
            all_report(m, "a", state="current")
            m.pull(*SERVICE, *SHORT)
            index = m.store("new")
            all_report(m, "a", state="failed", lock={"key": LOCK[1], "use": "held"})
            with m.watch(*LOCK, *SERVICE, *SHORT, *REPORT) as waiter:
                waiter.says("waiting for the lock /locks/web, held by /status/a")
                m.becomes("baking", read=index, lock={"key": LOCK[1], "use": "waiting", "holder": "/status/a"})
                assert content(m.dest) == b"good"
                holder.terminate()
                assert holder.ended() == -signal.SIGTERM and "stays for about 10 s" in holder.text()
                m.becomes("current", index=index)


def test_holder_cannot_control_the_terminal():
    with Service() as m:
        m.settle("good,")
        m.store("new,")
        m.ctl("set", "--ttl", "600", LOCK[1], "a\x1b[2J")
        with m.watch(*LOCK, *SERVICE, *SHORT) as waiter:
            waiter.says(r'held by "a\x1b[2J"')


def test_no_waiter_starves():
    with Service() as m:
        m.store({"web": {"v": "1"}, "pool": {"n": "0"}}, "")
        with contextlib.ExitStack() as stack:
            for name in "abcd":
                stack.enter_context(m.watch(*LOCK, "--live", "pool=/pool", "--format", "json", "--grace", "100ms",
                                            "--reload", "printf %s >>reloads" % name, dest=name))

            def all_had_three():
                m.store({"n": str(m.index())}, "/pool")
                return all(m.loads().count(name) > 3 for name in "abcd")
            wait_for(all_had_three, "a machine starves")


def test_next_pull_takes_the_lock_over():
    with Service() as m:
        m.settle("good,")
        settings = m.home / "settings.yaml"
        settings.write_text("bake: 1h\n")
        options = *LOCK, *SERVICE, *REPORT, "--config-file", settings.name
        writers, numbers = set(), set()

        def new_pull_holds():
            wait_for(lambda: m.report().get("writer") not in writers, "no new pull reports")
            writers.add(m.becomes("baking", lock={"key": LOCK[1], "use": "held"})["writer"])
            numbers.add(m.node(LOCK[1])["createdIndex"])
        index = m.store("new,")
        for ending in signal.SIGTERM, signal.SIGKILL:
            with m.watch(*options) as pull:
                new_pull_holds()
                pull.send_signal(ending)
                pull.ended()
        with m.watch(*options) as pull:
            new_pull_holds()
            settings.write_text("bake: 2h\n")
            pull.send_signal(signal.SIGHUP)
            new_pull_holds()
            settings.write_text("bake: 0\n")
            pull.send_signal(signal.SIGHUP)
            m.becomes("current", index=index)
            wait_for(lambda: m.get(LOCK[1]) is None, "the lock stays")
        assert len(numbers) == 1 and m.loads() == "good,new,"


def test_lock_of_another_holder_is_not_taken_over():
    with Service() as m:
        m.settle("good,")
        with m.watch(*LOCK, *SERVICE, *LONG, *REPORT):
            m.becomes("baking", read=m.store("new,"))
        m.ask("DELETE", "/v2/keys" + LOCK[1])
        m.store("next,")
        with taken(m), m.watch(*LOCK, *SERVICE, *LONG) as pull:
            pull.says("held by somebody")
            assert m.loads() == "good,new,"


def test_waiter_sits_out_a_short_outage():
    """Each run of the health command fails if it can remove a line from the file `outage`."""
    with Service() as m:
        m.settle("good,")
        outage = m.home / "outage"
        with taken(m), m.watch(*LOCK, *SERVICE[:2], *SHORT, "--health", "test ! -s outage || ! sed -i 1d outage") as pull:
            m.store("new,")
            pull.says("waiting for the lock")
            outage.write_text("\n" * 5)
            wait_for(lambda: not content(outage), "the health command does not run")
            assert m.loads() == "good,"


def test_unhealthy_machine_takes_a_free_lock_for_one_attempt():
    with Service() as m:
        m.settle("good,")
        (m.home / "sick").touch()
        with m.watch(*LOCK, *SERVICE, *SHORT, *REPORT):
            m.becomes("unhealthy")
            m.becomes("baking", read=m.store("new,"), lock={"key": LOCK[1]})
            assert m.get(LOCK[1]) == "/status/m"
            m.becomes("failed")
            wait_for(lambda: m.get(LOCK[1]) is None, "the lock stays")


def test_single_pull_waits_for_its_time_and_checks_first():
    with Service() as m:
        m.store("good,")
        with taken(m):
            m.pull(*LOCK, *SERVICE, *SHORT)  # it has no files yet
            m.pull(*LOCK, *SERVICE, *SHORT)
            m.store("new,")
            m.fails(6, "check command exited with status 1", *LOCK, "--check", "grep -q good {}", "--command-timeout", "0")
            m.fails(75, "the lock was not free within --command-timeout", *LOCK, "--command-timeout", "200ms")
            wait_for(lambda: "somebody holds it. To free the lock" in m.pull(*LOCK, "--command-timeout", "1", status=75).stderr,
                     "the holder is not named")
            (m.home / "sick").touch()
            m.pull(*LOCK, *SERVICE[2:], "--reload", SERVICE[1] + "; rm sick", *SHORT)
        m.store("next,")
        m.pull(*LOCK, *SERVICE, *SHORT)
        assert m.loads() == "good,new,next," and m.get(LOCK[1]) is None


def test_nothing_waits_for_itself():
    with Service() as m:
        m.settle("good,")
        m.store("one,")
        inner = shlex.join(m.ctl_words("lock", "--wait", "0", "locks//web", "--"))
        m.pull(*LOCK, "--reload", inner + " sh -c 'echo $COPSE_FENCE >fence; echo $COPSE_PULL_LOCK >variable'",
               "--health", "test ! -e fence || %s true" % inner, *SHORT)
        assert content(m.home / "fence").startswith(b"/locks/web@")
        with taken(m):  # a daemon that the reload has started
            variable = "COPSE_PULL_LOCK=" + content(m.home / "variable").decode().strip()
            with Background(["env", variable, *shlex.split(inner), "true"]) as daemon:
                assert daemon.ended() == 75
        m.store("two,")
        m.ctl("lock", LOCK[1], "--", *m.ctl_words("pull", *LOCK, "/web", "dest"))
        assert content(m.dest) == b"two,"


def test_rights():
    with Service() as m:
        m.settle("good,")
        m.store("bad,")
        m.enable_accounts(ann=(["/web"], ["/status/m"]), bob=(["/web"], ["/status/m", LOCK[1]]))

        def pull(user, *options):
            return Background(m.ctl_words("-u", "%s:%spw" % (user, user), "pull", *LOCK, *SERVICE, *SHORT, *REPORT, *options,
                                          "/web", "dest"), cwd=m.home)
        with pull("ann") as single:
            assert single.ended() == 4 and "take the lock /locks/web: " in single.text()
        with pull("ann", "--watch"):
            m.becomes("failed", "take the lock /locks/web: ", heartbeat=30, blames_change=False)
        assert m.loads() == "good,"
        with pull("bob", "--watch"):
            m.becomes("failed", REFUSED)


def test_wrong_options():
    with Service() as m:
        for *options, message in (("--lock", "/web/lock", "must be outside /web"), ("--lock", "/", "a key of its own"),
                                  ("--lock", "/status", *REPORT, "a key of its own"), ("--lock", "", "is empty")):
            m.fails(1, message, *options)
        m.settle("good,")
        m.store({"web": "new,", "locks": {"db": "x"}}, "")
        m.fails(4, "take the lock /locks: it is a directory", "--lock", "/locks")
        assert "needs a file" in m.ctl("pull", "--format", "json", *LOCK, "/web", "-", status=1).stderr


def test_lock_outlasts_a_restart_of_the_server_and_returns_after_a_removal():
    with Service() as m:
        m.settle("good,")
        with m.watch(*LOCK, *SERVICE, *LONG, *REPORT) as pull:
            m.becomes("baking", read=m.store("new,"))
            number = m.node(LOCK[1])["createdIndex"]
            m.stop()
            m.start()
            assert m.node(LOCK[1])["createdIndex"] == number
            m.ask("DELETE", "/v2/keys" + LOCK[1])
            pull.says("the lock /locks/web has expired, or was removed")
            m.has(LOCK[1], "/status/m")


def test_release_is_repeated_once_after_a_cut_connection():
    def answer(request):
        if request.requestline.startswith("DELETE /v2/leases"):
            releases.append(request.path)
            return
        response = m.ask(request.command, request.path, request.body or None, dict(request.headers))
        request.reply(*response, *(pair for pair in response.headers.items() if pair[0].lower().startswith(("x-", "etag"))))

    def is_repeated():
        """On a busy machine, the first request may time out before it is cut."""
        releases.clear()
        m.ask("DELETE", "/v2/keys" + LOCK[1])
        m.store("after %d," % m.index())
        m.pull("--endpoints", gateway.url, *LOCK, "--reload", "true")
        return len(releases) == 2

    releases = []
    with Service() as m, Mock(answer) as gateway:
        m.settle("good,")
        wait_for(is_repeated, "the release is not sent exactly twice")


if __name__ == "__main__":
    sys.exit(run(jobs=8))
