#!/usr/bin/env python3
# suites: quick thread release-address
"""Which --timeout ends the wait of a command, and what lock says about a daemon that runs on without the lock."""
import json
import os
import signal
import socket
import sys
import time

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import Member, copse, environment
from system.rollout.helpers.machines import on_a_terminal

LEFTOVERS_WAIT_S = 1  # as in src/client/lease/lock_job.c


def client(m, line):
    """Unlike m.ctl_words, it has only the time limits of LINE."""
    return [os.environ["COPSE"], "--no-sync", "--endpoints", m.url, *line.split()]


def test_only_a_timeout_after_the_command_ends_its_wait(m):
    """The lasting ones start first and have the shorter time, so they would have ended by then."""
    m.put("/held", "other&ttl=3600")
    with (Background(client(m, "--timeout 1 watch /quiet")) as watch_of_script,
          Background(client(m, "--timeout 1 lock /held -- true")) as lock_of_script,
          Background(client(m, "watch --timeout 1 --forever /quiet")) as endless_watch,
          Background(client(m, "lock --wait 1h --timeout 1 /held -- true")) as limited_lock,
          Background(client(m, "--timeout 0 lock /held -- true")) as lock_without_limit,
          Background(client(m, "watch --timeout 0 /quiet")) as watch_without_limit,
          Background(["etcdctl", *client(m, "lock --timeout 0 /held -- true")[1:]], executable=os.environ["COPSE"]) as lock_of_etcdctl,
          Background(client(m, "lock --timeout 0 /held -- true")) as single_try,
          Background(client(m, "watch --timeout 2 /quiet")) as watch,
          Background(client(m, "pop --timeout 2 /jobs")) as pop,
          Background(client(m, "wait --wait 2 /quiet")) as wait,
          Background(client(m, "lock --timeout 2 /held -- true")) as lock):
        assert watch.ended() == lock.ended() == pop.ended() == wait.ended() == single_try.ended() == 75
        for lasting in watch_of_script, lock_of_script, endless_watch, limited_lock, lock_without_limit, watch_without_limit, lock_of_etcdctl:
            assert lasting.poll() is None, lasting.args
            lasting.terminate()
            lasting.ended()


def test_such_a_timeout_waits_for_a_job_but_not_for_a_silent_server(m):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        servers = "http://127.0.0.1:%d,%s" % (silent.getsockname()[1], m.url)
        with Background(client(m, "--endpoints %s pop --timeout 1h /later" % servers)) as pop:
            wait_for(lambda: "\ncopse_http_watches 0\n" not in m.ask("GET", "/metrics").text, "a take that waits")
            m.ctl("mk", "--in-order", "/later", "the job")
            assert pop.ended() == 0 and "the job" in pop.text()


def test_a_recursive_watch_prints_only_json(m):
    words = "-o", "json", "watch", "-r", "--after-index", str(m.put("/tree/k") - 1), "/tree"
    assert json.loads(m.ctl(*words).stdout)["node"]["key"] == "/tree/k"
    assert copse("etcdctl", *m.ctl_words(*words)[1:])[1].startswith("[set] /tree/k\n{")


def test_a_wait_that_ends_in_time_is_silent(m):
    after = m.put("/soon")
    m.put("/soon", "new&ttl=1")
    assert on_a_terminal(m.ctl_words("watch", "--timeout", "1h", "--after-index", str(after), "/soon"), env=environment()) == (0, "new\n")
    assert not m.ctl("lock", "--timeout", "1h", "/soon", "--", "true").stderr
    assert m.ctl("lock", "--timeout", "0", "/soon", "--", "echo", "free").stdout == "free\n"


def test_a_daemon_gets_a_warning_but_cron_no_mail(m):
    def words(end=""):
        return m.ctl_words("lock", "/daemon", "--", "sh", "-c", "trap '' HUP; sleep 600 >/dev/null 2>&1 & echo $!" + end)

    def run_and_end_daemon(command):
        status, said = command()
        os.kill(int(said.split()[0]), signal.SIGKILL)
        return status, "does not hold the lock" in said

    def as_job(has_journal):
        with open(m.dir + "/journal", "w+", encoding="ascii") as log:
            info = os.fstat(log.fileno())
            variables = {"JOURNAL_STREAM": "%d:%d" % (info.st_dev, info.st_ino if has_journal else 0)}
            with Background(words(), stdout=log, stderr=log, env=environment(**variables)) as job:
                status = job.ended()
            log.seek(0)
            return status, log.read()

    assert run_and_end_daemon(lambda: on_a_terminal(words(), env=environment())) == (0, True)
    assert run_and_end_daemon(lambda: on_a_terminal(words("; exit 3"), env=environment())) == (3, False)
    assert run_and_end_daemon(lambda: as_job(has_journal=True)) == (0, True)
    assert run_and_end_daemon(lambda: as_job(has_journal=False)) == (0, False)


def test_a_process_that_ends_with_the_output_is_no_daemon(m):
    """On a busy machine, tee can need longer than lock waits for it. Only then is the warning right."""
    def is_silent():
        begin = time.monotonic()
        status, said = on_a_terminal(job, env=environment())
        assert status == 0 and (said == "done\n" or time.monotonic() - begin > LEFTOVERS_WAIT_S)
        return said == "done\n"

    job = m.ctl_words("lock", "/logged", "--", "bash", "-c", "exec > >(tee /dev/null); echo done")
    wait_for(is_silent, "lock takes tee for a daemon")


if __name__ == "__main__":
    with Member() as member:
        failed = run(args=[member])
    sys.exit(failed)
