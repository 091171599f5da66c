#!/usr/bin/env python3
# suites: address release
"""The text of history, render --explain, rm and a failed comparison has only the size of a closed value."""
import base64
import json
import os
import subprocess
import sys

from lib.harness import run
from lib.member import Member, Proxy, environment
from lib.mock import Mock

SECRET = "s3cret"


def store(m, value=SECRET):
    m.ctl("set", "--mode", "600", "/app/password", value)
    m.ctl("set", "/app/user", "bob")


def output(m, *words, **how):
    done = m.ctl(*words, **how)
    return done.stdout + done.stderr


def test_rm(m):
    with Proxy(of=[m]) as proxy:
        for words in [], ["-m", "why"], ["-o", "extended", "--with-value", SECRET], ["--endpoints", proxy.url]:
            store(m)
            text = output(m, "rm", *words, "/app/password")
            assert "PrevNode.Value: (6 bytes)\n" in text and SECRET not in text
    for words in ["--show-closed"], ["-o", "json"]:
        store(m)
        assert SECRET in output(m, "rm", *words, "/app/password")
    assert output(m, "rm", "/app/user") == "PrevNode.Value: bob\n"


def test_a_failed_comparison(m):
    store(m)
    for words in (["set", "--swap-with-value", "old", "/app/password", "new"], ["rm", "--with-value", "old", "app//password"],
                  ["set", "-m", "why", "--swap-with-value", "old", "--swap-with-index", "1", "/app/password", "new"],
                  ["rm", "--with-value", "ol\udcff", "/app/password"]):
        text = output(m, *words, status=4)
        assert "101: Compare failed" in text and "[(3 bytes) != (6 bytes)]" in text and SECRET not in text
        assert " != %s]" % SECRET in output(m, words[0], "--show-closed", *words[1:], status=4)
    for asked in {"value": "old"}, {"value64": base64.b64encode(b"ol\xff").decode()}:
        body = json.dumps({"if": [{"key": "/app/user", "value": "bob"}, {"key": "/app/password", **asked}]})
        text = output(m, "txn", input=body, status=4)
        assert "(/app/password [(3 bytes) != (6 bytes)])" in text and SECRET not in text
        assert SECRET in output(m, "txn", "--show-closed", input=body, status=4)
    assert "[ann != bob]" in output(m, "set", "--swap-with-value", "ann", "/app/user", "carl", status=4)
    assert "[1 != " in output(m, "rm", "--with-value", SECRET, "--with-index", "1", "/app/password", status=4)


def test_a_key_whose_mode_cannot_be_read_may_be_closed(m):
    def answer(request):
        response = m.ask(request.command, "/v2/keys/gone" if request.command == "GET" else request.path)
        request.reply(response.status, response.body)
    store(m)
    with Mock(answer) as gateway:
        text = output(m, "--endpoints", gateway.url, "rm", "--with-value", "old", "/app/password", status=4)
    assert "[(3 bytes) != (hidden)]" in text and SECRET not in text


def test_a_comparison_is_judged_by_the_key_that_it_has_met(m):
    """Another writer is faster than the client's read of the mode."""
    def answer(request):
        if request.command == "GET" and "/v2/keys/" in request.path:
            if refuses_past and "at=" in request.path:
                request.reply(400, '{"errorCode":401,"message":"The event in requested index is outdated and cleared"}')
                return
            m.ctl("rm", "-rf", "/app")
            if replacement:
                m.ctl("mset", "/app/user", replacement, "/app/password", replacement)
        response = m.ask(request.command, request.path)
        request.reply(response.status, response.body, *(pair for pair in response.headers.items() if pair[0].startswith("X-")))
    with Mock(answer) as gateway:
        for key, replacement, refuses_past, shown in (("user", "", False, "[old != bob]"), ("user", "new", True, "[old != bob]"),
                                                      ("password", "new", False, "[(3 bytes) != (6 bytes)]")):
            store(m)
            assert shown in output(m, "--endpoints", gateway.url, "--no-sync", "rm", "--with-value", "old", "/app/" + key, status=4)


def test_history(m):
    m.ctl("set", "/app/password", SECRET)
    store(m)
    store(m, SECRET * 20)
    m.ctl("rm", "/app/password")
    for words in [], ["--diff"], ["--messages", "--diff"]:
        text = output(m, "history", *words, "/app")
        assert "(6 bytes) -> (120 bytes)" in text and '"bob"' in text and SECRET not in text
    assert SECRET * 20 in output(m, "history", "--diff", "--show-closed", "/app")
    assert SECRET in output(m, "-o", "json", "history", "/app")


def test_render_explain(m):
    store(m)
    m.ctl("set", "--mode", "640", "/app/db.yaml", "token: " + SECRET)
    m.ctl("set", "/app/key.age", SECRET[::-1])
    words = "render", "--explain", "--typed", "--format", "json", "--decrypt", "tac -r -s 'x\\|[^x]'", "/app"
    text = output(m, *words)
    assert text.count("(6 bytes)") == 3 and "bob" in text and SECRET not in text
    assert output(m, *words, "--show-closed").count(SECRET) == 3


def test_etcdctl_prints_the_values(m):
    store(m)
    os.symlink(os.environ["COPSE"], m.dir + "/etcdctl")
    for words in ["--with-value", "old"], []:
        done = subprocess.run([m.dir + "/etcdctl", *m.ctl_words("rm", *words, "/app/password")[1:]], capture_output=True, text=True,
                              env=environment(), check=False)
        assert SECRET in done.stdout + done.stderr


if __name__ == "__main__":
    sys.exit(run(jobs=3, each=Member))
