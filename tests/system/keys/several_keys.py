#!/usr/bin/env python3
# suites: address release
"""mset, and get and rm with several keys."""
import json
import subprocess
import sys
import time

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run
from lib.member import Member, copse, environment
from lib.relay import Relay
from system.ctl.helpers.meddler import Stepper, refusing


def test_a_get_fails_as_a_read():
    with Cluster(2) as cluster:
        cluster.start()
        m, other = cluster.all
        m.insist("/a", "1")
        other.kill()
        done = m.ctl("--total-timeout", "3s", "get", "/a", "/a", status=4)
        assert done.stdout == "" and "may have been made" not in done.stderr


def test_a_get_goes_on_to_the_next_member_after_a_lost_response():
    def lose_first(data, relay):
        if b'"succeeded"' in data and not lost:
            lost.append(True)
            relay.break_connections()
        return data
    lost = []
    with Member() as m, Relay(m.address, lambda data: lose_first(data, first)) as first, \
            Relay(m.address, lambda data: lose_first(data, second)) as second:
        m.put("/a", "1")
        assert m.ctl("--endpoints", first.url + "," + second.url, "get", "/a", "/a").stdout == "1\n1\n" and lost


def test_mset_sets_all_keys_or_none():
    with Member() as m:
        assert m.ctl("mset", "--ttl", "1h", "/d/a", "1", "/d/b", "").stdout == ""
        assert (m.get("/d/a"), m.get("/d/b")) == ("1", "") and m.node("/d/b")["ttl"] > 600
        assert copse("etcdctl", *m.ctl_words("mset", "--", "/d/a", "-2", "/c", "x=y")[1:]) == (0, "")
        assert (m.get("/d/a"), m.get("/c")) == ("-2", "x=y") and "ttl" not in m.node("/d/a")
        index = m.index()
        assert "is a directory" in m.ctl("mset", "/c", "new", "/d", "new", status=4).stderr
        assert "is a directory" in copse("etcdctl", *m.ctl_words("mset", "/d", "new")[1:])[1]
        m.ctl("mset", "/c", "new", "/e", "new", status=4, env=environment(COPSE_FENCE="/lost@1"))
        for words in [], ["/c"], ["/c", "1", "/e"], ["/c", "three", "small", "words"], ["/c", "--dry-run"], ["/\udcff", "1"]:
            m.ctl("mset", *words, status=1)
        assert "as: /c 1 /e 'x y'\n" in m.ctl("mset", "/c=1", "e=x y", status=1).stderr
        for words in [], ["=1"]:
            assert "usage" in m.ctl("mset", *words, status=1).stderr
        assert m.ctl("mset", "/\udcff", "1", "/\udcfe", "2", status=1).stderr.count("UTF-8") == 1
        for words in ["set", "/c", "two", "words"], ["update", "/c", "1", "/e", "2"]:
            assert "mset" not in m.ctl(*words, status=1).stderr
        assert "copse mset" in m.ctl("set", "/c", "1", "/e", "2", status=1).stderr
        assert m.index() == index


def test_get_prints_all_values_or_none():
    with Member() as m:
        m.put("/a", "1")
        index = m.put("/d/b", "2")
        assert m.ctl("get", "/d/b", "a", "/d/b", env=environment(COPSE_FENCE="/lost@1")).stdout == "2\n1\n2\n"
        assert [json.loads(line)["node"]["key"] for line in m.ctl("-o", "json", "get", "/a", "/d/b").stdout.splitlines()] == ["/a", "/d/b"]
        assert m.ctl("-o", "extended", "get", "/a", "/d/b").stdout.count("\nIndex: %d\n" % index) == 2
        for odd in "/none", "/d":
            for keys in [odd, "/a", "/a"], ["/a", odd, "/a"], ["/a", "/a", odd]:
                assert m.ctl("get", *keys, status=4).stdout == ""
        assert m.ctl("get", "/a", "").stdout == "1\n"
        with refusing(m, "GET /v2/keys") as gateway:  # text needs no second read, which could fail
            assert gateway.ctl("get", "/a", "/d/b").stdout == "1\n2\n"
        assert copse("etcdctl", *m.ctl_words("get", "/a", "/d/b")[1:]) == (0, "1\n")


def test_get_ignores_no_option():
    with Member() as m:
        m.put("/a", "1")
        for option in "--quorum=false", "--consistent=false", "--raw", "--default=x", "--wait=1", "--at=1", "--min-index=1":
            assert "with " + option.partition("=")[0] in m.ctl("get", option, "/a", "/a", status=1).stderr
        for option in "--quorum", "--consistent":
            assert m.ctl("get", option, "/a", "/a").stdout == "1\n1\n"


def test_both_keep_bytes_that_are_not_utf_8():
    with Member() as m:
        m.ctl("mset", "/latin", "p\udce4ss", "/replaced", "\ufffd")
        printed = subprocess.check_output(m.ctl_words("get", "/latin", "/replaced"), env=environment(), timeout=PATIENCE_S)
        assert printed == b"p\xe4ss\n\xef\xbf\xbd\n"
        assert m.ctl("-o", "json", "get", "/latin", "/replaced").stderr.count("not UTF-8") == 1
        assert "value64" in m.ask("POST", "/v2/txn", {"then": [{"action": "get", "key": "/replaced"}]}).text


def test_get_reads_4096_keys_with_one_request_and_no_log_entry():
    with Member() as m, refusing(m, "GET /v2/keys") as gateway:
        m.ctl("mset", "/_hidden/a &", "", "/latin", "p\udce4ss")
        before = m.ask("GET", "/v2/keys/").headers["X-Raft-Index"]
        words = m.ctl_words("--endpoints", gateway.url, "get", *["/_hidden/a &", "/latin"] * 2048)
        assert subprocess.check_output(words, env=environment(), timeout=PATIENCE_S) == b"\np\xe4ss\n" * 2048
        assert m.ask("GET", "/v2/keys/").headers["X-Raft-Index"] == before
        assert "more than 4096" in m.ctl("get", *["/latin"] * 4097, status=4).stderr


def test_all_further_reads_share_a_given_time_limit():
    """Each read takes a second, so six of them are within the limit one by one, but not together."""
    def rewrite(data):
        time.sleep(1 if b"p\xe4ss" in data else 0)
        return data.replace(b'"value64"', b'"unknown"')

    with Member() as m, Relay(m.address, rewrite) as slow:
        m.ctl("mset", "/latin", "p\udce4ss")
        words = "--endpoints", slow.url, "-o", "json", "get", *["/latin"] * 6
        assert "timed out" in m.ctl("--total-timeout", "4s", *words, status=4).stderr
        m.ctl(*words)


def test_get_reads_the_bytes_again_if_the_server_has_not_sent_them():
    with Member() as m:
        m.ctl("mset", "/latin", "p\udce4ss")
        body = json.dumps({"succeeded": True, "results": [{"action": "get", "node": m.node("/latin")}] * 2})
        with refusing(m, "POST /v2/txn", response=(200, body, ("X-Etcd-Index", "5"))) as gateway:
            words = m.ctl_words("--endpoints", gateway.url, "get", "/latin", "/latin")
            assert subprocess.check_output(words, env=environment(), timeout=PATIENCE_S) == b"p\xe4ss\n" * 2
            for change in ["set", "/latin", "new"], ["rm", "/latin"]:  # the first gets the index of the response
                m.ctl(*change)
                done = gateway.ctl("get", "/latin", "/latin", status=4)
                assert done.stdout == "" and "has changed" in done.stderr


def test_set_and_rm_take_a_message():
    with Member() as m:
        m.ctl("set", "-m", "first", "/app/a", "1")
        for key, error in ("/app/a", "101: Compare failed"), ("/app/missing", "100: Key not found"):  # as without a message
            assert error in m.ctl("set", "-m", "no", "--swap-with-value", "0", key, "2", status=4).stderr
            assert error in m.ctl("rm", "-m", "no", "--with-value", "0", key, status=4).stderr
        m.ctl("set", "-m", "x" * 1025, "/app/a", "2", status=1)
        m.ctl("set", "-m", "x" * 1024, "--swap-with-value", "1", "/app/a", "2")
        m.ctl("rm", "-m", "third", "/app/a")
        m.ctl("mset", "/app/b", "1", "/app/c", "1")
        m.ctl("rm", "-m", "both", "/app/b", "/app/c")
        messages = [change.get("message") for change in m.read("/v2/history/app")["changes"]]
        assert messages == ["both", "both", None, None, "third", "x" * 1024, "first"]


def test_get_prints_nothing_of_an_incomplete_response():
    result, index = {"action": "get", "node": {"key": "/a", "value": "1"}}, ("X-Etcd-Index", "5")
    with Member() as m:
        for count, headers, status, printed in (2, [index], 0, "1\n1\n"), (1, [index], 4, ""), (2, [], 4, ""):
            body = json.dumps({"succeeded": True, "results": [result] * count})
            with refusing(m, "POST /v2/txn", response=(200, body, *headers)) as gateway:
                assert gateway.ctl("get", "/a", "/a", status=status).stdout == printed


def test_a_value_need_not_look_like_a_word():
    with Member() as m:
        for word in "please", "jq", "-5", "-Xmx1g":
            m.ctl("mset", "/c", word, "/d", word)
            assert m.ctl("set", "/k", word).stdout == m.get("/c") + "\n" == word + "\n"
        for words in ["/c", "--debug"], ["/c", "1", "-5", "1"]:
            m.ctl("mset", *words, status=1)


def test_rm_removes_all_keys_or_none():
    with Member() as m:
        m.ctl("mset", "/a", "1", "/b", "1", "/d/_x", "1", "/d/y", "1")
        index = m.index()
        for odd, status in ("/none", 4), ("/d", 4), ("word", 1), ("/", 1), ("/\udcff", 1):
            for keys in [odd, "/a", "/b"], ["/a", odd, "/b"], ["/a", "/b", odd]:
                for options in [], ["--dry-run"]:
                    m.ctl("rm", *options, *keys, status=status)
        for options in ["--with-value", "1"], ["--with-index", "1"], ["--dir"], ["-r", "-f"]:
            m.ctl("rm", *options, "/a", "/b", status=1)
        assert m.ctl("rm", "--dry-run", "-r", "-f", "a").stdout.split()[1:] == ["/a"]
        assert "usage" in m.ctl("rm", "--dry-run", status=1).stderr
        m.ctl("rm", *["/a"] * 4097, status=1)
        m.ctl("rm", "/a", "/b", status=4, env=environment(COPSE_FENCE="/lost@1"))
        assert m.ctl("rm", "--dry-run", "-r", "/d", "/a").stdout.split()[1::2] == ["/a", "/d", "/d/_x", "/d/y"]
        assert len(json.loads(m.ctl("-o", "json", "rm", "--dry-run", "/a").stdout)["changes"]) == 1
        assert m.ctl("rm", "-f", "/none", "/other").stdout == "" and m.index() == index
        assert m.ctl("-o", "json", "rm", "--dry-run", "/", status=1).stdout == m.ctl("-o", "json", "rm", "-f", "/no", "/ne").stdout == ""
        assert m.ctl("rm", "-r", "/d/y", "/a", "/d", "/a").stdout == ""
        assert m.ctl("ls").stdout == "/b\n"


def test_rm_with_force_passes_over_a_key_that_goes_meanwhile():
    with Member() as m, Stepper(m) as gateway:
        m.ctl("mset", "/a", "1", "/b", "1")
        gateway.before("POST /v2/txn", lambda: m.ctl("rm", "/a")).ctl("rm", "-f", "/a", "/none", "/b")
        assert not m.node("/b")


def test_rm_with_force_needs_no_permission_to_read():
    with Member() as m:
        m.enable_accounts(writer=([], ["/d/*"]))
        for count in 1, 20:  # after 16 missing keys, the client asks for each of the rest
            m.ctl("mset", "/d/a", "1", "/d/kept", "1", "/d/z", "1")
            missing = ["/d/gone%d" % n for n in range(count)] + ["/d/kept/below", "/d/no/a", "/d/no/b"]
            assert not m.ctl("-u", "writer:writerpw", "rm", "-f", "/d/a", *missing, "/d/z").stderr
            assert m.ctl("ls", "/d").stdout == "/d/kept\n"
        m.ctl("-u", "writer:writerpw", "rm", "-f", "/d/kept", "/other", status=4)
        assert m.ctl("ls", "/d").stdout == "/d/kept\n"


def test_rm_with_force_sends_no_transaction_for_each_of_many_missing_keys():
    with Member() as m:
        m.ctl("mset", "/a", "1", "/y", "1", "/z/k", "1")
        words = "--debug", "rm", "-f", "/a", *("/gone%d" % n for n in range(50)), "/y"
        m.ctl(*words, "/z", status=4)
        assert m.get("/a") == m.get("/y") == "1"
        assert m.ctl(*words).stderr.count("/v2/txn") == 17 and m.ctl("ls").stdout == "/z\n"


def test_rm_with_force_puts_nothing_into_the_log_for_each_of_many_missing_keys():
    with Member() as m:
        m.enable_accounts(reader=(["/d/*"], ["/d/*"]), writer=([], ["/d/*"]))
        missing = ["/d/gone%d" % n for n in range(50)] + ["/d/last%d" % n for n in range(3)]
        for user, probes in ("reader:readerpw", 0), ("writer:writerpw", 38):
            m.ctl("mset", "/d/key", "1")
            requests = m.ctl("-u", user, "--debug", "rm", "-f", "/d/key", *missing).stderr
            assert requests.count("/v2/txn") == 17 and requests.count("prevIndex=") == probes
            assert not m.ctl("ls", "/d").stdout


def test_rm_with_force_gives_up():
    missing = 404, '{"errorCode":100,"message":"Key not found","cause":"/a","index":2}'
    refused = 403, '{"message":"the gateway refuses"}'
    with Member() as m:
        m.ctl("mset", "/a", "1", "/b", "1")
        for responses in [refused], [missing, refused], [missing] * 2:
            with Stepper(m) as gateway:
                for response in responses:
                    gateway.before("POST /v2/txn", response)
                gateway.ctl("rm", "-f", "/a", "/b", status=4)
            assert m.get("/a") == "1"


def test_ls_shows_hidden_keys_on_request():
    with Member() as m:
        m.ctl("mset", "/d/_a", "1", "/d/b", "2")
        assert m.ctl("ls", "/d").stdout == "/d/b\n" and m.ctl("ls", "--hidden", "/d").stdout == "/d/_a\n/d/b\n"
        with refusing(m, "GET /v2/keys", response=(200, '{"action":"get","node":{"key":"/d","dir":true}}')) as etcd:
            assert "cannot list hidden keys" in etcd.ctl("ls", "-a", "/d", status=4).stderr


if __name__ == "__main__":
    sys.exit(run(jobs=3))
