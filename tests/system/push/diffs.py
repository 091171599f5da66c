#!/usr/bin/env python3
# suites: address release
"""--diff shows the changed lines in the dry runs of push, import, cp, mv and rollback, also without a terminal."""
import json
import re
import sys

from lib.harness import run
from lib.member import Member
from system.push.helpers.pushing import push, save
from system.rollout.helpers.machines import on_a_terminal

COMMENT = "# " + "x" * 80 + "\n"
OLD, NEW = COMMENT + "workers: 4\n", COMMENT + "workers: 8\n"


def words_of_lines(done):
    return [line.split() for line in done.stdout.splitlines()]


def test_each_command_shows_the_changed_line():
    with Member() as m:
        m.ctl("history", "--keep", "1d", "/web")
        for key, value in ("/new", NEW), ("/web/conf", NEW), ("/web/conf", OLD):
            m.ctl("set", key, input=value)
        index = m.index()
        line = json.dumps({"key": "/web/conf", "value": NEW}) + "\n"
        for command, *words in (("push", save(m, "conf", NEW), "/web/conf"), ("import", save(m, "lines", line)), ("rollback", "/web"),
                                ("cp", "--replace", "/new", "/web/conf"), ("mv", "--replace", "/new", "/web/conf")):
            assert "workers" not in m.ctl(command, "--dry-run", *words).stdout, command
            shown = words_of_lines(m.ctl(command, "--dry-run", "--diff", *words))
            assert [line for line in shown if "workers:" in line or "#" in line] == [["-", "workers:", "4"], ["+", "workers:", "8"]], command
            assert "--diff needs --dry-run" in m.ctl(command, "--diff", *words, status=1).stderr
        assert m.index() == index


def test_a_log_gets_only_the_sizes_of_short_values():
    with Member() as m:
        m.ctl("history", "--keep", "1d", "/web")
        for key, value in ("/new", "pecan"), ("/web/conf", "pecan"), ("/web/conf", "nut"):
            m.ctl("set", key, value)
        line = json.dumps({"key": "/web/conf", "value": "pecan"}) + "\n"
        for command, *words in (("push", save(m, "conf", "pecan"), "/web/conf"), ("import", save(m, "lines", line)), ("rollback", "/web"),
                                ("cp", "--replace", "/new", "/web/conf"), ("mv", "--replace", "/new", "/web/conf")):
            logged = m.ctl(command, "--dry-run", *words).stdout
            assert "~ /web/conf (3 bytes) -> (5 bytes)\n" in logged and "pecan" not in logged, command
            assert '~ /web/conf "nut" -> "pecan"\n' in m.ctl(command, "--dry-run", "--diff", *words).stdout, command
            assert '~ /web/conf "nut" -> "pecan"' in on_a_terminal(m.ctl_words(command, "--dry-run", *words))[1], command


def test_what_gets_lines_of_its_own():
    with Member() as m:
        push(m, {"gone": OLD, "lines": "a\nb\n", "long": "x" * 81, "short": "1"})
        wanted = {"lines": "a\nc\n", "long": "y", "new": "n" * 81, "short": "s" * 80}
        assert words_of_lines(push(m, wanted, "--delete", "--dry-run", "--diff")) == [
            ["-", "/web/gone"], ["~", "/web/lines"], ["-", "b"], ["+", "c"], ["~", "/web/long"], ["-", "x" * 81], ["+", "y"],
            ["+", "/web/new"], ["+", "n" * 81], ["~", "/web/short", '"1"', "->", '"%s"' % ("s" * 80)]]
        assert {len(line) for line in words_of_lines(push(m, wanted, "--dry-run", "--diff", "--keys"))} == {2}
        assert m.ctl("push", "--dry-run", "--diff", save(m, "binary", b"\xff" * 81), "/binary").stdout == "+ /binary (81 bytes)\n"


def test_short_values_and_values_without_a_changed_line():
    with Member() as m:
        push(m, {"grows": "a", "shrinks": "a\nb\n", "unended": OLD})
        m.put("/web/binary", "%ff" * 81)
        m.ctl("set", "--ttl", "600", "/web/timed", input=OLD)
        wanted = {"binary": "text", "grows": "a\nb\n", "new": "a\nb\n", "shrinks": "a", "timed": OLD, "unended": OLD.rstrip()}
        shown = re.sub(r"TTL \d+s", "TTL", push(m, wanted, "--dry-run", "--diff").stdout)
        assert shown.splitlines() == [
            '~ /web/binary (81 bytes) -> "text"', "~ /web/grows", "    + b", r'+ /web/new "a\nb\n"', "~ /web/shrinks", "    - b",
            "~ /web/timed (94 bytes) (TTL -> none)", "~ /web/unended", "    only the last line end differs"]


def test_no_preview_shows_the_text_of_a_closed_key_unless_it_is_asked_to():
    """Each command would close, open, create and delete a key, and change one that stays closed and one that stays open."""
    with Member() as m:
        def fill(key, word, port, **modes):
            words = [w for name, mode in modes.items() for w in ("--mode", "%s=%d" % (name, mode))]
            source = dict({name: COMMENT * (name == "stays") + word for name in modes}, port=port)
            m.ctl("push", "--delete", "--format", "json", *words, save(m, "source", json.dumps(source)), key)
        for key in "/new", "/web":
            fill(key, "pecan", "8081", closes=600, opens=644, stays=640, new=600)
        lines = save(m, "lines", m.ctl("export", "/web").stdout)
        fill("/web", "walnut", "8082", closes=644, opens=600, stays=640, gone=600)
        for command, *words in (("import", "--dry-run", "--diff", "--delete", lines), ("rollback", "--dry-run", "--diff", "/web"),
                                ("cp", "--dry-run", "--diff", "-r", "--replace", "/new", "/web"),
                                ("mv", "--dry-run", "--diff", "--replace", "/new", "/web"), ("diff", "/web", "/new")):
            status = int(command == "diff")
            for output, sign in ((), "closed; --show-closed"), (("-o", "json"), '"closed":true'):
                text = m.ctl(*output, command, *words, status=status).stdout
                assert "pecan" not in text and "walnut" not in text and "8081" in text and "8082" in text, command
                assert text.count(sign) == 4 + (command == "rollback"), command
                text = m.ctl(*output, command, "--show-closed", *words, status=status).stdout
                assert text.count("pecan") == 4 and sign not in text, command
            if command != "diff":
                assert "pecan" not in on_a_terminal(m.ctl_words(command, "--dry-run", *words[2:]))[1], command
                assert "--show-closed needs --dry-run" in m.ctl(command, "--show-closed", *words[2:], status=1).stderr
        assert "pecan" not in m.ctl("-o", "json", "rollback", "/web").stdout


def test_push_shows_the_text_of_a_closed_key_only_if_it_is_asked_to():
    """The key is closed before the push, after it, or both."""
    with Member() as m:
        push(m, {"opens": "nut", "stays": "nut\nnut\n"}, "--mode", "640")
        push(m, {"closes": "nut", "open": "1"})
        wanted = {"closes": "pecan", "new": "pecan" * 20, "open": "2", "opens": "pecan", "stays": "nut\npecan\n"}
        words = "--mode", "closes=600", "--mode", "new=600", "--mode", "opens=644", "--dry-run"
        text = push(m, wanted, *words, "--diff").stdout
        assert "nut" not in text and "pecan" not in text and '"1" -> "2"' in text and text.count("--show-closed") == 4
        assert "~ /web/opens (3 bytes) -> (5 bytes) (mode 640 -> 644)\n" in text
        changes = json.loads(push(m, wanted, *words, through=("-o", "json")).stdout)["changes"]
        assert [(c.get("closed"), c.get("prevValue"), c.get("value")) for c in changes] == \
            [(True, None, None)] * 2 + [(None, "1", "2")] + [(True, None, None)] * 2
        assert "pecan" not in on_a_terminal(m.ctl_words("push", "--dry-run", save(m, "file", "pecan"), "/web/opens"))[1]
        for options in ("--diff",), ("-o", "json"):
            assert push(m, wanted, *words, *options, "--show-closed").stdout.count("pecan") == 23
        assert "--show-closed needs --dry-run" in push(m, wanted, "--show-closed", status=1).stderr


if __name__ == "__main__":
    sys.exit(run(jobs=2))
