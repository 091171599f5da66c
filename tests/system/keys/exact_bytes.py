#!/usr/bin/env python3
# suites: quick address
"""No command prints other bytes than those of a value and succeeds, although JSON can hold only UTF-8."""
import base64
import json
import subprocess
import sys

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member
from system.ctl.helpers.meddler import Stepper

FIRST, SECOND = b"caf\xe9", b"caf\xe8"  # JSON shows both alike
STORED_REPLACEMENT = "caf\ufffd".encode()
FORGOTTEN = 400, b'{"errorCode":401,"message":"The event in requested index is outdated and cleared","index":9}'


def store(server, key, value):
    """Returns the index."""
    return int(server.ask("PUT", "/v2/keys%s?raw" % key, value).headers["X-Etcd-Index"])


def output(server, *words, **how):
    return server.ctl(*words, text=False, **how).stdout


def value_of(node):
    return base64.b64decode(node["value64"]) if "value64" in node else node["value"].encode()


def test_reads():
    with Member() as server:
        values = [FIRST, STORED_REPLACEMENT, SECOND * 5000]
        indexes = [store(server, "/d/%d" % number, value) for number, value in enumerate(values)]
        assert output(server, "get", "/d/0", "/d/1", "/d/2") == b"\n".join(values) + b"\n"
        for number, value in enumerate(values):
            key = "/d/%d" % number
            assert output(server, "get", key) == output(server, "get", "--wait", "1m", key) == value + b"\n"
            assert output(server, "-o", "extended", "get", key).endswith(b"\n\n" + value + b"\n")
            assert value_of(json.loads(output(server, "-o", "json", "get", key))["node"]) == value
        listing = json.loads(output(server, "-o", "json", "ls", "-r", "/"))
        assert list(map(value_of, listing["node"]["nodes"][0]["nodes"])) == values
        assert output(server, "ls", "-l", "/d").startswith(b'/d/0\t-\t"caf\\xe9"\n')
        for value, status in (FIRST, 0), (SECOND, 75), (STORED_REPLACEMENT, 75):
            server.ctl("wait", "--timeout", "0", "/d/0", value, status=status)
        store(server, "/d/0", SECOND)
        assert output(server, "get", "--at", str(indexes[2]), "/d/0") == FIRST + b"\n"


def test_writes():
    with Member() as server:
        assert output(server, "set", "/k", FIRST) == FIRST + b"\n"
        event = json.loads(output(server, "-o", "json", "set", "-m", "why", "/k", SECOND))
        assert (value_of(event["node"]), value_of(event["prevNode"])) == (SECOND, FIRST)
        assert output(server, "update", "--refresh", "--ttl", "600", "/k") == SECOND + b"\n"
        assert output(server, "rm", "/k") == b"PrevNode.Value: " + SECOND + b"\n"
        assert output(server, "mk", "--in-order", "/q", FIRST) == FIRST + b"\n"
        store(server, "/k", FIRST)
        store(server, "/other", SECOND)
        body = {"then": [{"action": "get", "key": "/k"}, {"action": "delete", "key": "/other"}]}
        read, deleted = json.loads(output(server, "txn", input=json.dumps(body).encode()))["results"]
        assert (value_of(read["node"]), value_of(deleted["prevNode"])) == (FIRST, SECOND)


def test_watch_and_history():
    with Member() as server:
        before = server.put("/d/k")
        first, second = (store(server, "/d/k", value) for value in (FIRST, SECOND))
        assert output(server, "watch", "--after-index", str(first), "/d/k") == SECOND + b"\n"
        step = json.loads(output(server, "-o", "json", "rollback", "--dry-run", "/d"))["changes"][0]
        assert (value_of(step["node"]), value_of(step["prevNode"])) == (FIRST, SECOND)
        server.ctl("rm", "-q", "/d/k")
        assert output(server, "watch", "-r", "--after-index", str(before), "/d") == b"[set] /d/k\n" + FIRST + b"\n"
        assert output(server, "watch", "--after-index", str(second), "/d/k") == b"PrevNode.Value: " + SECOND + b"\n"
        event = json.loads(output(server, "-o", "json", "watch", "--after-index", str(first), "/d/k"))
        change = json.loads(output(server, "-o", "json", "history", "/d"))["changes"][1]
        for shown in event, change, server.read("/v2/history/d")["changes"][1]:
            assert (value_of(shown["node"]), value_of(shown["prevNode"])) == (SECOND, FIRST)
        with Background(server.ctl_words("-o", "json", "watch", "--forever", "--after-index", str(before), "/d/k")) as watch:
            watch.says('"delete"')
            assert all(base64.b64encode(value).decode() in watch.text() for value in (FIRST, SECOND))
        with Stepper(server) as gateway:
            done = gateway.before("GET /v2/keys/d/k?at=", FORGOTTEN).ctl("watch", "-r", "--after-index", str(before), "/d", status=4)
            assert done.stdout == "" and "/d/k is not UTF-8" in done.stderr


def test_a_lasting_watch_goes_on_after_a_value_that_cannot_be_read():
    with Member() as server:
        before = server.put("/d/k")
        for value in FIRST, SECOND:
            store(server, "/d/k", value)
        for words in ["--keep", "1d"], ["--off"]:  # this forgets the values, and leaves their events
            server.ctl("history", *words, "/d")
        words = "watch", "-r", "--forever", "--wait", "1s", "--after-index", str(before), "/d"

        def watch_both_changes():
            done = subprocess.run(server.ctl_words(*words), capture_output=True, timeout=PATIENCE_S, check=False)
            return done.stdout == b"[set] /d/k\n[set] /d/k\n" + SECOND + b"\n" and done

        done = wait_for(watch_both_changes, "both changes")  # on a busy machine, a second can be too short
        assert done.returncode == 4 and b"/d/k is left out" in done.stderr


def test_a_write_whose_old_value_cannot_be_read_leaves_it_out():
    with Member() as server, Stepper(server) as gateway:
        store(server, "/k", FIRST)
        done = gateway.before("GET /v2/keys/k?at=", FORGOTTEN).ctl("-o", "json", "set", "/k", "text")
        assert json.loads(done.stdout)["prevNode"]["value"] is None and "/k is left out" in done.stderr
        store(server, "/k", FIRST)
        done = gateway.before("GET /v2/keys/k?at=", FORGOTTEN).ctl("rm", "/k")
        assert done.stdout == "" and "/k is left out" in done.stderr and server.node("/k") is None


def test_a_server_that_ignores_value64_is_asked_for_each_value():
    with Member() as server, Stepper(server) as gateway:
        store(server, "/d/k", FIRST)
        listing = 200, server.ask("GET", "/v2/keys/d").body
        done = gateway.before("GET /v2/keys/d?", listing).ctl("-o", "json", "ls", "/d")
        assert value_of(json.loads(done.stdout)["node"]["nodes"][0]) == FIRST
        assert gateway.before("GET /v2/keys/d?", listing).ctl("ls", "-l", "/d").stdout == "/d/k\t-\t(binary)\n"


def test_a_value_that_cannot_be_read_fails_the_command():
    with Member() as server, Stepper(server) as gateway:
        store(server, "/d/binary", FIRST)
        store(server, "/d/text", STORED_REPLACEMENT)
        key, listing = ((200, server.ask("GET", "/v2/keys" + path).body) for path in ("/d/binary", "/d"))
        store(server, "/d/binary", SECOND)
        gateway.before("GET /v2/keys/d/binary?", key).before("GET /v2/keys/d/binary?at=", FORGOTTEN)
        done = gateway.ctl("get", "/d/binary", status=4)
        assert done.stdout == "" and "/d/binary is not UTF-8" in done.stderr
        gateway.before("GET /v2/keys/d?", listing).before("GET /v2/keys/d/binary?at=", FORGOTTEN)
        done = gateway.ctl("-o", "json", "ls", "/d", status=4)
        assert [node["value"] for node in json.loads(done.stdout)["node"]["nodes"]] == [None, STORED_REPLACEMENT.decode()]


if __name__ == "__main__":
    sys.exit(run())
