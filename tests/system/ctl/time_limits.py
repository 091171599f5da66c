#!/usr/bin/env python3
# suites: slow
"""Each time limit reaches the code that waits, with its value and its unit. All other limits are an hour, so only this one can end the
wait. A busy machine only makes a wait longer, so the cases check that it ends at all, and that it does not end too soon."""
import contextlib
import subprocess
import sys
import time

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, cases, ended, run, wait_for
from lib.member import Member, environment
from lib.relay import Relay

HANG = "exec sleep 3600"
COMMANDS = {
    "total_timeout": ["--endpoints", "FROZEN", "--total-timeout", "4s", "get", "/a"],
    "timeout_of_a_read": ["--endpoints", "FROZEN", "--timeout", "4s", "get", "/a"],
    "timeout_of_a_write": ["--endpoints", "FROZEN", "--timeout", "4s", "set", "/a", "1"],
    "total_timeout_of_pull": ["--endpoints", "FROZEN", "--total-timeout", "4s", "pull", "/a", "file"],
    "total_timeout_of_rollback": ["--endpoints", "FROZEN", "--total-timeout", "4s", "rollback", "/a"],
    "total_timeout_of_backup": ["--endpoints", "FROZEN", "--total-timeout", "4s", "backup", "file"],
    "get_wait": ["get", "--wait", "4s", "/none"],
    "lock_wait": ["lock", "--wait", "4s", "/lock", "--", "true"],
    "watch_wait": ["watch", "--wait", "4s", "/a"],
    "rollout_wait": ["rollout", "--wait", "4s"],
    "pull_check": ["pull", "--command-timeout", "4s", "--check", HANG, "/a", "file"],
    "pull_render": ["pull", "--command-timeout", "4s", "--render", HANG, "/a", "file"],
    "pull_bake": ["pull", "--health", "true", "--bake", "4s", "/a", "file"],
}
REQUESTS = {
    "classic_watch": "/v2/keys/a?wait=true&timeout=4",
    "stream": "/v2/watch?key=/a&timeout=4",
    "min_index": "/v2/keys/a?minIndex=1000&timeout=4",
}


@contextlib.contextmanager
def lasts(seconds):
    begin = time.monotonic()
    yield
    took = time.monotonic() - begin
    assert took > seconds - 0.1, "it gave up after %.2f s" % took


def test_a_write_waits_five_seconds_and_two_election_timeouts():
    with Cluster(2, "--election-timeout", "1000") as cluster:
        cluster.start()
        cluster.all[1].kill()
        with lasts(7):
            assert cluster.all[0].ask("PUT", "/v2/keys/a", "value=1").status == 500


def test_idle_timeout():
    """The server counts whole seconds."""
    with Member("--idle-timeout", "5s") as m, lasts(4), m.connect() as idle:
        wait_for(lambda: ended(idle), "an idle connection stays")


def test_a_rollback_outlasts_the_default_limits():
    """A server needs that long to plan for a large tree."""
    with Member() as m, Relay(m.address, lambda data: time.sleep(6 * (b"treeIndex" in data)) or data) as slow:
        m.ctl("history", "--keep", "1d", "/app")
        words = [m.program, "--no-sync", "--endpoints", slow.url, "rollback", "--to", str(m.put("/app/a") - 1), "/app"]
        # After a stall of this machine, the client may take the server for dead.
        wait_for(lambda: subprocess.run(words, env=environment(), check=False).returncode == 0, "the rollback gives up")
        assert m.get("/app/a") is None


def test_a_rollback_whose_response_is_lost_ends():
    """The server keeps answering on other connections, so only a limit can end the wait."""
    with Member() as m, Relay(m.address) as relay:
        m.put("/app/port", "80")
        good = m.put("/app/port", "81") - 1

        def lose_the_result(data):
            if b'"written"' in data and b'"undone"' not in data:
                relay.forget()
                return b""
            return data
        relay.rewrite = lose_the_result
        with lasts(15):
            done = subprocess.run([m.program, "--no-sync", "--endpoints", relay.url, "--timeout", "1s", "rollback", "/app"],
                                  env=environment(), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 4 and "the change may have been made" in done.stderr and "--to %d" % good in done.stderr, done
        assert m.get("/app/port") == "80"


def test_a_dry_run_that_times_out_has_changed_nothing():
    with Member() as m, Relay(m.address) as frozen:
        frozen.freeze()
        said = m.ctl("--endpoints", frozen.url, "--total-timeout", "1s", "rollback", "--dry-run", "/app", status=2).stderr
        assert "may have been" not in said, said


def command_waits(m, words):
    m.put("/a")
    assert m.ask("POST", "/v2/leases/lock", "ttl=3600").status == 201
    with Relay(m.address) as frozen, lasts(4):
        frozen.freeze()
        subprocess.run(m.ctl_words("--timeout", "1h", "--total-timeout", "1h", *(word.replace("FROZEN", frozen.url) for word in words)),
                       cwd=m.dir, env=environment(), timeout=PATIENCE_S, check=False)


def request_waits(m, path):
    with lasts(4):
        m.ask("GET", path)


def case(name, check, row):
    def test():
        with Member() as m:
            check(m, row)
    test.__name__ = name
    return test


if __name__ == "__main__":
    sys.exit(run([*cases(), *(case(name, command_waits, row) for name, row in COMMANDS.items()),
                  *(case(name, request_waits, row) for name, row in REQUESTS.items())], jobs=10))
