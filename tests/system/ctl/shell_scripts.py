#!/usr/bin/env python3
# suites: address release
"""What shell scripts rely on: get --default, -q, incr --window, lock --at-least, exec-watch after lost changes,
recursive reads with the permissions of --read, and the warning of push about file modes."""
import contextlib
import json
import os
import pathlib
import shlex
import sys

from lib import forks, quick_passwords
from lib.background import Background
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse, environment
from lib.relay import Relay
from system.ctl.helpers.meddler import refusing

SHOW = "--", "sh", "-c", 'echo "<$ETCD_WATCH_ACTION $ETCD_WATCH_KEY>"; [ "$ETCD_WATCH_ACTION" != "$0" ]'


# ---- get --default ----

def test_an_outage_gets_no_default():
    """The member that is left would say that the key is missing."""
    with Cluster(2) as cluster:
        cluster.start()
        m, other = cluster.all
        other.kill()
        assert "100: Key not found" in m.ctl("get", "--quorum=false", "/k", status=4).stderr
        done = m.ctl("get", "--default", "d", "/k", status=4)
        assert done.stdout == "" and "add --quorum=false" in done.stderr


def test_only_a_missing_key_gets_the_default():
    with Member() as m:
        m.put("/app/k", "v")
        m.put("/app/empty", "")
        for words, out in [(["/app/k"], "v\n"), (["/app/empty"], "\n"), (["/app/no"], "d\n"), (["/app/k/below"], "d\n"),
                           (["--raw", "/app/no"], "d"), (["--raw", "/app/k"], "v"), (["--wait", "0.1", "/app/no"], "d\n"),
                           (["--default", "", "/app/no"], "\n")]:
            done = m.ctl("get", "--default", "d", *words)
            assert (done.stdout, done.stderr) == (out, ""), done
        node = json.loads(m.ctl("-o", "json", "get", "--default", "d", "app/no").stdout)["node"]
        assert (node["key"], node["value"], node["modifiedIndex"]) == ("/app/no", "d", 0), node
        assert m.ctl("get", "--default", "d", "/app", status=1).stdout == ""
        assert m.ctl("get", "--default", "d", "--raw", "/app", status=4).stdout == ""
        said = m.ctl("get", "--raw", "/app/no", status=4).stderr
        assert "Key not found" in said and "--raw" not in said and "--quorum" not in said
        m.enable_accounts(ann=(["/app/*"], []))
        for m.user, key in (None, "/app/no"), ("ann:wrong", "/app/no"), ("ann:annpw", "/other"):
            assert m.ctl("get", "--default", "d", key, status=4).stdout == ""


# ---- -q, and incr --window ----

def test_quiet_commands_print_nothing():
    with Member() as m:
        for line, value in (("mk -q /k a", "a"), ("set /k b -q", "b"), ("-o json update --quiet /k c", "c"), ("set -q /k q", "q"),
                            ("set -q /k -- -q", "-q"),
                            ("update -q --refresh --ttl 1h /k", "-q"), ("rm -fq /k", None)):
            done = m.ctl(*line.split())
            assert (done.stdout, done.stderr, m.get("/k")) == ("", "", value)
        assert "Key not found" in m.ctl("rm", "-q", "/k", status=4).stderr
        for option in "-q", "--quiet":
            assert "in the place of the value" in m.ctl("set", "/k", option, input="secret", status=1).stderr
        assert copse("etcdctl", *m.ctl_words("set", "-q", "/k", "v")[1:])[0] == 1 and m.get("/k") is None
        assert copse("etcdctl", *m.ctl_words("set", "/k", "-q")[1:]) == (0, "-q\n")


def test_standard_input_is_not_printed_back():
    with Member() as m:
        for command in "mk", "set", "update":
            assert m.ctl(command, "/k", input=command).stdout == "" and m.get("/k") == command
        assert m.ctl("set", "/k", "typed").stdout == "typed\n"
        assert json.loads(m.ctl("-o", "json", "set", "/k", input="x").stdout)["node"]["modifiedIndex"] == m.index()
        assert forks.run([os.environ["COPSE"], "etcdctl", *m.ctl_words("set", "/k")[1:]], input="x", env=environment()).stdout == "x\n"


def test_a_window_is_not_extended():
    with Member() as m:
        m.put("/old", "5")
        for key, first in ("/new", 1), ("/old", 6):
            assert m.ctl("incr", "--window", "1h", key).stdout == "%d\n" % first
            expiration = m.node(key)["expiration"]
            assert m.ctl("incr", "--window", "2h", key).stdout == "%d\n" % (first + 1)
            assert m.node(key)["expiration"] == expiration
        for options in ["--window", "0"], ["--window", "1h", "--ttl", "1h"]:
            m.ctl("incr", *options, "/new", status=1)
        assert m.get("/new") == "2"
        assert m.ctl("incr", "--ttl", "1h", "/new").stdout == "3\n"


def test_a_failed_incr_starts_no_window():
    with Member() as m:
        m.put("/text", "no number")
        m.ctl("incr", "--window", "1h", "/text", status=4)
        assert "ttl" not in m.node("/text")


def test_a_window_needs_no_second_write():
    with Member() as m:
        with refusing(m, "PUT ", response=(403, "")) as gateway:
            for window in "1h", "9h":
                assert gateway.ctl("incr", "--window", window, "/n").stderr == ""
        assert m.node("/n")["ttl"] <= 3600
        assert m.get("/n") == "2"


# ---- lock --at-least ----

def lock(m, command, *options):
    """The COMMAND is a script, in which "$@" is the client."""
    return "lock", "--ttl", "600", "--wait", "0", *options, "/l", "--", "sh", "-c", command, "sh", *m.ctl_words()


def test_the_key_stays_after_a_success():
    with Member() as m:
        done = m.ctl(*lock(m, '"$@" set --lease /l /bound 1 >/dev/null; echo $COPSE_FENCE', "--at-least", "1h", "--value", "web1"))
        node = m.node("/l")
        assert done.stderr == "" and node["value"] == "web1" and 3000 < node["ttl"] <= 3600, (done, node)
        assert done.stdout != "/l@%d\n" % node["createdIndex"], "the fence still holds"
        wait_for(lambda: m.get("/bound") is None and not m.read("/v2/leases")["leases"], "the end of the lease")
        done = m.ctl(*lock(m, "echo again", "--at-least", "1h"), status=75)
        assert (done.stdout, done.stderr) == ("", ""), done


def test_the_key_goes_after_a_failure_or_a_long_run():
    with Member() as m:
        for command, time, status in ("exit 3", "1h", 3), ("kill -9 $$", "1h", -9), ("sleep 0.01", "1ms", 0):
            m.ctl(*lock(m, command, "--at-least", time), status=status)
            assert m.node("/l") is None, command
        m.ctl("lock", "--at-least", "1h", "/l", "--", "no-such-program", status=127)
        assert m.node("/l") is None


def test_a_waiter_gets_the_lock_when_the_key_expires():
    with Member() as m:
        m.ctl(*lock(m, "true", "--at-least", "1.5s"))
        assert m.ctl("lock", "/l", "--", "true").stderr == ""


def test_a_lost_lock_does_not_replace_the_key_of_another():
    with Member() as m:
        assert "was lost" in m.ctl(*lock(m, 'COPSE_FENCE= "$@" set /l other', "--at-least", "1h"), status=76).stderr
        assert m.get("/l") == "other" and "ttl" not in m.node("/l")


def test_a_key_that_cannot_stay_gets_a_warning():
    with Member() as m:
        m.enable_accounts(ann=([], ["/l"]))
        m.user = "ann:annpw"
        assert "Warning: the lock /l may not stay" in m.ctl(*lock(m, "true", "--at-least", "1h")).stderr


def test_the_key_stays_although_the_server_restarts():
    with Member() as m:
        gate = pathlib.Path(m.dir, "gate")
        command = "echo runs; until [ -e %s ]; do sleep 0.01; done; echo ends" % shlex.quote(str(gate))
        with Background(m.ctl_words(*lock(m, command, "--at-least", "1h"))) as client:
            client.says("runs")
            m.kill()
            gate.touch()
            client.says("ends")
            m.start()
            assert (client.ended(), client.text()) == (0, "runs\nends\n")
        assert m.node("/l")["ttl"] > 3000


# ---- exec-watch ----

def lose_a_deletion(m):
    assert m.ask("DELETE", "/v2/keys/app/gone").status == 200
    for i in range(10):
        m.put("/other", str(i))
    m.put("/app/new")


def test_lost_changes_become_the_difference():
    with Member("--history-events", "5") as m:
        index = pathlib.Path(m.dir, "index")
        words = "exec-watch", "-r", "--index-file", str(index), "app/"
        m.put("/app/gone")
        m.put("/app/stays")
        with Background(m.ctl_words(*words, "--directories", *SHOW, "never")) as client:
            wait_for(lambda: index.exists() and not index.read_text(encoding="ascii").startswith("0 "), "the end of the first pass")
            assert client.text() == "<get /app/gone>\n<get /app/stays>\n"
        lose_a_deletion(m)
        difference = "<delete /app/gone>\n<set /app/new>\n"
        for options, fails_at, out in [(["--directories"], "reset", "<reset /app>\n"),
                                       (["--directories"], "set", "<reset /app>\n" + difference),
                                       ([], "set", "<set /app/new>\n")]:  # the deletion has been handled
            done = m.ctl(*words, *options, *SHOW, fails_at, status=1)
            assert done.stdout == out and "deletions are missed" not in done.stderr and "The next start repeats" in done.stderr, done
        index.write_text("%d 0123456789abcdef\n" % m.index(), encoding="ascii")
        done = m.ctl(*words, *SHOW, "set", status=1)
        assert done.stdout == "<set /app/new>\n" and "another cluster" in done.stderr and "deletions are missed" in done.stderr, done


def test_a_reset_after_a_lost_connection():
    with Member("--history-events", "5") as m, Relay(m.address) as link:
        m.put("/app/gone")
        with Background(m.ctl_words("--endpoints", link.url, "exec-watch", "-r", "--directories", "/app", *SHOW, "never")) as client:
            link.await_watches(1)
            link.cut()
            lose_a_deletion(m)
            link.heal()
            client.says("<reset /app>")
            client.says("<delete /app/gone>\n<set /app/new>")


# ---- permissions ----

def test_both_patterns_allow_a_recursive_read():
    with Member() as m:
        m.put("/shop2/secret")
        m.put("/shop/db/host")
        m.enable_accounts(ann=(["/shop", "/shop/*"], ["/shop", "/shop/*"]), inside=(["/shop/*"], []), top=(["/shop", "/shop/db/*"], []))
        ann = Client(m.url, "ann:annpw")
        for path in "keys/%s?recursive=true", "keys/%s?depth=2", "keys/%s?recursive=true&wait=true&waitIndex=1", "watch?timeout=0&tree=/%s":
            got = ann.ask("GET", "/v2/" + path % "shop")
            assert got.status == 200 and "/shop/db/host" in got.text and "secret" not in got.text, (path, got)
            for user, key in ("ann:annpw", "shop2"), ("ann:annpw", ""), ("inside:insidepw", "shop"), ("top:toppw", "shop"):
                assert m.ask("GET", "/v2/" + path % key, user=user).status == 401, (path, user, key)
        assert ann.ask("DELETE", "/v2/keys/shop?recursive=true").status == 401


def test_such_a_watch_ends_with_either_pattern():
    with Member() as m:
        m.enable_accounts(ann=(["/shop", "/shop/*"], []), bob=(["/shop", "/shop/*"], []))
        for name, pattern in ("ann", "/shop"), ("bob", "/shop/*"):
            with Background(m.ctl_words("-u", "%s:%spw" % (name, name), "watch", "-f", "-r", "--after-index", str(m.index()), "/shop")) as client:
                m.ctl("role", "add", "unrelated-" + name)
                m.put("/shop/k", "for " + name)
                client.says("for " + name)
                m.ctl("role", "revoke", "--path", pattern, "--read", name)
                assert client.ended() == 4


def test_watchers_outlast_the_same_password_but_no_other():
    show = "--", "sh", "-c", 'echo "$ETCD_WATCH_VALUE"'
    with Member() as m, contextlib.ExitStack() as stack:
        m.enable_accounts(ann=(["/shop", "/shop/*"], []))
        after = "--after-index", str(m.put("/shop/k"))
        clients = [stack.enter_context(Background(m.ctl_words("-u", "ann:annpw", *words))) for words in (
            ("watch", "-f", *after, "/shop/k"), ("exec-watch", "-r", *after, "/shop", *show),
            ("exec-watch", "-r", "--index-file", m.dir + "/index", "/shop", *show))]
        for value, password in ("first", "annpw"), ("second", "annpw"), ("third", "another"):
            m.put("/shop/k", value)
            for client in clients:
                client.says(value)
            m.ctl("user", "passwd", "ann", input=password + "\n")
        assert [client.ended() for client in clients] == [4, 4, 4]


def test_watchers_bring_a_new_password_to_the_member_that_has_revoked_the_old():
    """The other endpoint plays a member that is cut off, and knows only the old password."""
    with Member() as m, Member() as cut_off, Relay(m.address) as one, Relay(m.address) as other:
        for server in m, cut_off:
            server.enable_accounts(ann=(["/shop", "/shop/*"], []))
        file = pathlib.Path(m.dir, "password")
        file.write_text("annpw", encoding="ascii")
        with Background(m.ctl_words("--no-sync", "--endpoints", one.url + "," + other.url, "-u", "ann", "--password-file", str(file),
                                    "watch", "-f", "--after-index", str(m.put("/shop/k")), "/shop/k")) as client:
            m.put("/shop/k", "first")
            client.says("first")
            unused = other if one.count("/v2/watch") else one
            unused.target = cut_off.address
            unused.break_connections()
            file.write_text("another", encoding="ascii")
            m.ctl("user", "passwd", "ann", input="another\n")
            m.put("/shop/k", "second")
            client.says("second")
            assert not unused.count("/v2/watch")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=3))
