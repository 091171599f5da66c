#!/usr/bin/env python3
# suites: address release
"""exists and wait: the state of a key as an exit status."""
import contextlib
import signal
import sys

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse
from lib.relay import Relay
from system.ctl.helpers.client_rig import DEAD
from system.ctl.helpers.meddler import TOO_MANY, UNAVAILABLE, Stepper


@contextlib.contextmanager
def waiter(m, *words):
    """Yields a client whose watch the server has taken."""
    wait_for(lambda: m.watchers() == 0, "the end of earlier watches")
    with Background(m.ctl_words("wait", "--timeout", "1h", *words)) as client:
        wait_for(m.watchers, "a watch")
        yield client


def test_a_short_value_is_found_after_the_history_has_moved_on():
    def write():
        for _ in range(3):
            m.ctl("mset", *(word for n in range(600) for word in ("/other/%d" % n, "x")))
        m.put("/k", "go")
        m.put("/k", "idle")
    with Member() as m, Stepper(m) as gateway:
        gateway.before("GET /v2/keys/k?", lambda: None).before("GET /v2/keys/k?", write).ctl("wait", "--timeout", "1m", "/k", "go")


def test_an_outage_is_no_missing_key():
    with Cluster(2) as cluster:
        cluster.start()
        m, other = cluster.all
        other.kill()
        m.ctl("exists", "/none", status=4)
        m.ctl("wait", "--timeout", "0", "--gone", "/none", status=4)
    assert copse("--endpoints", DEAD, "exists", "/none")[0] == 2


def test_status_1_means_only_a_missing_key():
    with Member() as m:
        m.put("/d/k", "")
        for key, status in ("/d/k", 0), ("/d", 0), ("/none", 1), ("/d/k/below", 1):
            done = m.ctl("exists", key, status=status)
            assert (done.stdout, done.stderr) == ("", "")
            assert copse("etcdctl", *m.ctl_words("exists", key)[1:]) == (status, "")
        for line in (["exists"], ["exists", ""], ["exists", "/a", "/b"], ["exists", "--quorum", "/a"], ["exists", "/a", "--endpoints"],
                     ["--total-timeout", "", "exists", "/a"], ["-u", "ann", "--password-file", "/none", "exists", "/a"]):
            assert m.ctl(*line, status=2).stderr
        m.ctl("--total-timeout", "", "get", "exists", status=1)
        m.enable_accounts(ann=(["/d/*"], []))
        for m.user, key, status in ("ann:wrong", "/d/no", 4), ("ann:annpw", "/other", 4), ("ann:annpw", "/d/no", 1):
            m.ctl("exists", key, status=status)


def test_a_condition_that_holds_ends_the_wait_at_once():
    with Member() as m:
        m.put("/d/k", "v%0A")
        for words in ["/d"], ["/d/k"], ["/d/k", "v"], ["--gone", "/none"]:
            assert m.ctl("wait", *words).stdout == ""
        for words, why in (["/none"], "does not exist"), (["/d/k", ""], "that value"), (["/d", ""], "that value"), (["--gone", "/d"], "still"):
            assert why in m.ctl("wait", "--timeout", "100ms", *words, status=75).stderr
        assert m.ctl("wait", "--timeout", "0", "/none", status=75).stderr == ""
        for words in [], [""], ["--gone", "/d/k", "v"], ["/d/k", "v", "w"], ["/d/k", "--value=v"]:
            m.ctl("wait", *words, status=1)
        for words in ["-1"], ["--", "--fast"]:
            m.ctl("wait", "--timeout", "0", "/d/k", *words, status=75)


def test_a_state_of_one_moment_is_noticed():
    """The client is stopped meanwhile, so only the event can tell it."""
    with Member() as m:
        m.put("/d/k", "no")
        for words, lines in ((["/d/k", "yes"], ["set /d/k other", "set /d/k yes", "set /d/k no"]),
                             (["--gone", "/d/k"], ["rm -r /d"]),
                             (["/new"], ["set /new/deep/first 1", "rm -r /new"])):
            with waiter(m, *words) as client:
                client.send_signal(signal.SIGSTOP)
                for line in lines:
                    m.ctl(*line.split())
                client.send_signal(signal.SIGCONT)
                assert (client.ended(), client.text()) == (0, "")


def test_an_earlier_state_ends_no_wait():
    with Member() as m:
        m.put("/k", "yes")
        m.put("/k", "no")
        m.ctl("wait", "--timeout", "300ms", "/k", "yes", status=75)


def test_a_change_below_a_directory_ends_no_wait():
    """On a busy machine the wait may be over before the change, which has the same result."""
    with Member() as m:
        m.put("/d/a")
        for words, line in (["--gone", "/d"], "rm /d/a"), (["/d", "yes"], "set /d/a yes"):
            with Background(m.ctl_words("wait", "--timeout", "500ms", *words)) as client:
                wait_for(lambda client=client: m.watchers() or client.poll() is not None, "a watch")
                m.ctl(*line.split())
                assert client.ended() == 75


def test_the_permission_for_the_key_alone_is_enough():
    with Member() as m, Relay(m.address) as relay:
        m.enable_accounts(ann=(["/state"], []))
        with Background(m.ctl_words("--endpoints", relay.url, "-u", "ann:annpw", "wait", "/state")) as client:
            wait_for(lambda: relay.count("recursive=false&wait=true"), "a watch of the key alone")
            m.put("/state")
            assert (client.ended(), client.text()) == (0, "")
        assert "time is over" not in m.ctl("-u", "ann:wrong", "wait", "/state", status=4).stderr
        for command in ["wait"], ["get", "--wait", "1h"]:
            assert m.ctl("-u", "ann", "--password-file", "/none", *command, "/state", status=1).stderr.count("/none") == 1


def test_a_wait_outlasts_a_restart():
    with Member() as m, waiter(m, "/state", "up") as client:
        m.kill()
        m.start()
        m.insist("/state", "up")
        assert client.ended() == 0


def test_a_wait_outlasts_a_busy_server():
    with Member() as m, Stepper(m) as gateway:
        for failure in TOO_MANY, UNAVAILABLE:
            gateway.before("GET", failure).before("GET", lambda: None).before("GET", lambda: m.put("/state"))
            gateway.ctl("wait", "/state")
            m.ctl("rm", "/state")


def test_a_key_that_one_step_writes_again_is_not_gone():
    with Member() as m, Stepper(m) as gateway:
        m.put("/d/k")
        again = {"then": [{"action": "delete", "key": "/d", "recursive": True}, {"action": "set", "key": "/d/k", "value": "x"}]}
        gateway.before("GET /v2/keys/d/k?", lambda: None).before("GET /v2/keys/d/k?", lambda: m.ask("POST", "/v2/txn", again))
        gateway.before("GET /v2/keys/d/k?", lambda: m.ctl("rm", "/d/k")).ctl("wait", "--wait", "1m", "--gone", "/d/k")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
