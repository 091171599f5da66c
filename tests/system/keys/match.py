#!/usr/bin/env python3
# suites: address release
"""ls and rm with --match. tests/unit/deliver/files/test_patterns.c tests the patterns themselves."""
import json
import sys

from lib.harness import run
from lib.member import Member, copse, environment
from lib.paste import Shell
from system.ctl.helpers.meddler import Stepper

KEYS = ["/d/_tmp-hidden", "/d/kept", "/d/sub/kept", "/d/sub/tmp-deep", "/d/tmp-a b", "/d/tmp-c", "/tmp-outside"]


def fill(m, *more):
    m.ctl("mset", *(word for key in (*KEYS, *more) for word in (key, "1")))


def listed(m, *words):
    return sorted(m.ctl("ls", *words).stdout.splitlines())


def gone(m):
    return sorted(set(KEYS) - set(listed(m, "-r", "-a")))


def test_one_step_removes_up_to_4096_matches(m):
    assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/d/k%d" % n, "value": "1"} for n in range(4096)]}).status == 200
    m.ctl("set", "/d/one-more", "1")
    for options in [], ["--dry-run"]:
        assert "narrow the pattern" in m.ctl("rm", *options, "--match", "*", "/d", status=1).stderr
    m.ctl("rm", "--match", "k*", "/d")
    assert listed(m, "/d") == ["/d/one-more"]


def test_rm_removes_what_ls_lists(m):
    for words, matches in ((["tmp-*", "/d"], ["/d/tmp-a b", "/d/tmp-c"]),
                           (["tmp-*", "d/", "-r"], ["/d/sub/tmp-deep", "/d/tmp-a b", "/d/tmp-c"]),
                           (["tmp-*", "/"], ["/tmp-outside"]),
                           (["*tmp-?", "--match", "kep[st]", "/d"], ["/d/kept", "/d/tmp-c"]),
                           (["*tmp*", "/d"], ["/d/tmp-a b", "/d/tmp-c"]),
                           (["_tmp*", "/d", "-a"], ["/d/_tmp-hidden"]),
                           (["*/kept", "/d"], ["/d/sub/kept"]),
                           (["**/kept", "/d"], ["/d/kept", "/d/sub/kept"])):
        fill(m)
        assert listed(m, "--match", *words) == matches
        preview = json.loads(m.ctl("-o", "json", "rm", "--dry-run", "--match", *words).stdout)
        assert [change["key"] for change in preview["changes"]] == matches and not gone(m)
        done = m.ctl("rm", "--match", *words)
        assert gone(m) == matches and not done.stdout + done.stderr


def test_a_directory_that_matches_needs_r(m):
    fill(m, "/d/sub/_hidden")
    assert listed(m, "-r", "--match", "sub", "/d") == ["/d/sub", "/d/sub/kept", "/d/sub/tmp-deep"]
    for options in [], ["-f"], ["--dry-run"]:
        assert "This is a directory" in m.ctl("rm", *options, "--match", "*", "/d", status=4).stderr and not gone(m)
    assert "/d/sub/_hidden" in m.ctl("rm", "-r", "--dry-run", "--match", "s*", "/d").stdout
    m.ctl("rm", "-r", "--match", "s*", "/d")
    assert gone(m) == ["/d/sub/kept", "/d/sub/tmp-deep"] and not m.node("/d/sub")


def test_other_formats_show_only_the_matches(m):
    fill(m)
    assert listed(m, "-l", "--match", "kept", "/d") == ['/d/kept\t-\t"1"']
    sub, = json.loads(m.ctl("-o", "json", "ls", "-r", "--match", "*-deep", "/d").stdout)["node"]["nodes"]
    assert [node["key"] for node in sub["nodes"]] == ["/d/sub/tmp-deep"]


def test_no_match_fails_rm_unless_it_has_f(m):
    fill(m)
    for pattern, directory in ("none", "/d"), ("d", "/d"), ("*", "/d/kept"):
        assert not listed(m, "-r", "--match", pattern, directory)
        assert "matches" in m.ctl("rm", "-r", "--match", pattern, directory, status=4).stderr
        assert not m.ctl("rm", "-rf", "--match", pattern, directory).stderr
    m.ctl("rm", "--match", "*", "/missing", status=4)
    m.ctl("rm", "-f", "--match", "*", "/missing")
    assert not gone(m)


def test_slips_remove_nothing(m):
    fill(m)
    for words in (["*"], ["*", ""], ["tmp-c", "/d", "/d/sub"], ["", "/d"], ["/d/tmp-*", "/"], ["*" * 256, "/d"],
                  ["*", "/d", "--with-value", "1"], ["*", "/d", "--dir"]):
        m.ctl("rm", "-r", "--match", *words, status=1)
    m.ctl("rm", "-a", "/d/kept", status=1)
    m.ctl("ls", "--match", "/d/*", status=1)
    assert listed(m, "--match", "*" * 255) == ["/d", "/tmp-outside"]
    m.ctl("rm", "--match", "tmp-*", "/d", status=4, env=environment(COPSE_FENCE="/lost@1"))
    assert copse("etcdctl", "--endpoints", m.url, "rm", "--match", "tmp-*", "/d")[0] == 1
    assert m.ask("PUT", "/v2/keys/d/tmp-%FF", "value=1").status == 201
    assert "not UTF-8" in m.ctl("rm", "--match", "tmp-*", "/d", status=1).stderr
    assert m.get("/d/tmp-c") == m.get("/d/kept") == "1"


def test_an_empty_variable_does_not_empty_the_store(m):
    fill(m)
    for words in ["*", "/"], ["*", "//"], ["**", "/", "--dry-run"], ["*/*", "/"], ["tmp-*", "--match", "?*", "/", "-f"], ["[!.]*", "/"]:
        assert "variable is empty" in m.ctl("rm", "-r", "--match", *words, status=1).stderr and not gone(m)
    with Shell() as shell:
        assert "/tmp-outside" in shell.types(m.ctl("rm", "/*", status=4).stderr.partition("run: ")[2]).stdout
    assert m.ctl("rm", "--dry-run", "--match", "[st]mp-o*", "/").stdout == "- /tmp-outside\n"
    m.ctl("rm", "-r", "--match", "?", "/")
    assert listed(m, "-r") == ["/tmp-outside"]


def test_a_pattern_counts_characters(m):
    m.ctl("mset", "/u/jörg", "1", "/u/rené", "2")
    m.ctl("rm", "--match", "*[äöü]*", "/u", env=environment(LC_ALL="C"))
    assert listed(m, "--match", "ren?", "/u") == listed(m, "/u") == ["/u/rené"]


def test_a_match_that_goes_meanwhile_stops_nothing(m):
    fill(m)
    with Stepper(m) as gateway:
        gateway.before("POST /v2/txn", lambda: m.ctl("rm", "/d/tmp-c")).ctl("rm", "--match", "tmp-*", "/d")
    assert gone(m) == ["/d/tmp-a b", "/d/tmp-c"]


def test_a_missing_key_with_a_star_points_to_the_option(m):
    fill(m)
    with Shell() as shell:
        for words in "ls /d/tmp-*", "get /d/tmp-*", "rm /d/tmp-*", "rm --dry-run /d/tmp-*", "rm /d/kept /d/tmp-*":
            advice = m.ctl(*words.split(), status=4).stderr.partition("run: ")[2]
            shown = shell.types(advice).stdout
            assert "/d/tmp-c" in shown and "kept" not in shown and not gone(m)
        for command in "ls", "rm":
            hidden, plain = (m.ctl(command, key, status=4).stderr.partition("run: ")[2] for key in ("/d/_tmp*", "/d/*"))
            assert "/d/_tmp-hidden" in shell.types(hidden).stdout and "--hidden" not in plain
    assert "--match" not in m.ctl("ls", "/d/tmp-", status=4).stderr + m.ctl("get", "--default", "1", "/d/*").stderr
    assert "--match" not in copse("etcdctl", "--endpoints", m.url, "ls", "/d/tmp-*")[1]


if __name__ == "__main__":
    sys.exit(run(jobs=2, each=Member))
