#!/usr/bin/env python3
# suites: address release
"""pull --dry-run compares with the files on disk, and changes nothing."""
import sys

from lib.harness import run
from system.pull.helpers.machine import Machine, content
from system.rollout.helpers.machines import on_a_terminal

DRY = "--dry-run", "--diff"


def preview(m, *options, status=0):
    before = content(m.home)
    done = m.pull(*DRY, *options, status=status)
    assert content(m.home) == before
    return done.stdout if status == 0 else done.stderr


def test_it_takes_the_settings_of_a_watching_pull():
    with Machine() as m:
        m.store({"a": "1\n"})
        (m.home / "unit.yaml").write_text("key: /web\ndest: dest\ninterval: 1\nheartbeat: 60\n")
        m.fails(1, "--interval needs --watch", "--interval", "1")
        with m.watch("--config-file", "unit.yaml") as pull:
            pull.says("index")
            (m.dest / "a").write_text("by hand\n")
            assert m.ctl("pull", "--config-file", "unit.yaml", *DRY).stdout.endswith("-by hand\n+1\n")


def test_it_shows_the_text_of_a_closed_file_only_if_asked():
    with Machine() as m:
        m.store({"open": "1\n", "closes": "old secret\n", "gone": "old secret\n"})
        m.pull()
        (m.dest / "gone").chmod(0o640)
        m.replace({"open": "2\n"})
        for name in "closes", "new":
            m.put("/web/" + name, "secret&mode=600")
        shown = preview(m)
        assert "secret" not in shown and "+2\n" in shown and shown.count("--show-closed") == 3
        assert "+2" not in preview(m, "--mode", "open=600") and preview(m, "--show-closed").count("secret") == 4
        assert "secret" not in m.ctl("pull", *DRY, "/web/new", "file").stdout
        m.fails(1, "--show-closed needs --dry-run", "--show-closed")


def test_it_shows_new_edited_and_deleted_files():
    with Machine() as m:
        m.store({"a": "1\n", "b": "2\n", "c": "3\n"})
        assert preview(m).startswith("--- /dev/null\n+++ a\n@@ -0,0 +1 @@\n+1\n")
        m.pull()
        assert preview(m) == ""
        assert preview(m, "--mode", "400") == "dest: mode 755 -> 500\n" + "".join("dest/%s: mode 644 -> 400\n" % name for name in "abc")
        (m.dest / "a").write_text("by hand\n")
        m.replace({"a": "1\n", "b": "2\n"})
        assert preview(m) == "--- a\n+++ a\n@@ -1 +1 @@\n-by hand\n+1\n--- c\n+++ /dev/null\n@@ -1 +0,0 @@\n-3\n"


def test_it_runs_no_command_and_writes_no_key_beside_a_running_pull():
    with Machine() as m:
        m.store("1\n")
        with m.watch() as pull:
            pull.says("index")
            m.dest.write_text("0\n")
            commands = [word for option in ("--check", "--reload", "--health") for word in (option, "touch ran")]
            shown = m.pull(*DRY, *commands, "--watch", "--report", "/status/m", "--lock", "/lock").stdout
        assert shown == "--- dest\n+++ dest\n@@ -1 +1 @@\n-0\n+1\n"
        assert content(m.dest) == b"0\n" and not (m.home / "ran").exists() and not m.report()


def test_it_finds_the_state_wherever_it_is():
    for first, later in ([], ["--state-dir", "state"]), (["--state-dir", "state"],) * 2, (["--state-dir", "dest"],) * 2:
        with Machine() as m:
            m.store({"a": "1\n"})
            assert "+1\n" in preview(m, *first)
            m.pull(*first)
            assert preview(m, *later) == ""


def test_it_fails_where_the_delivery_would():
    with Machine() as m:
        m.store({"a": "1\n"})
        m.dest.mkdir()
        (m.dest / "theirs").write_text("x\n")
        assert "was not written by pull" in preview(m, status=1)
        for options in ["--shared"], ["--exclude", "theirs"]:
            assert preview(m, *options) == "--- /dev/null\n+++ a\n@@ -0,0 +1 @@\n+1\n"
        assert "matches --exclude" in preview(m, "--exclude", "*", status=1)
        assert "would be a directory" in m.ctl("pull", *DRY, "/web", "a.yaml", status=1).stderr
        m.store({"a": "include %s/live/b" % m.dir})
        assert "full path" in m.ctl("pull", *DRY, "--check", "true {}", "/web", m.dir + "/live", status=6).stderr


def test_it_refuses_the_files_of_another_shared_pull():
    with Machine() as m:
        m.store({"a": "1\n"})
        m.pull("--shared")
        assert preview(m, "--shared") == ""
        m.ctl("set", "/other/b", "2")
        assert "has the files of /web" in m.ctl("pull", *DRY, "--shared", "/other", "dest", status=1).stderr


def test_values_are_shown_only_to_those_who_ask():
    with Machine() as m:
        m.store("sesame\n")
        m.fails(1, "without a terminal, --dry-run needs --diff", "--dry-run")
        m.fails(1, "--diff needs --dry-run", "--diff")
        assert "needs a file" in m.ctl("pull", *DRY, "--format", "json", "/web", "-", status=1).stderr
        (m.home / "web.yaml").write_text("dry-run: true\n")
        m.fails(1, '"dry-run" is for the command line', "--config-file", "web.yaml")
        ended, screen = on_a_terminal(m.ctl_words("pull", "--dry-run", "/web", "dest"), cwd=m.home)
        assert ended == 0 and "+sesame" in screen and not m.dest.exists()


if __name__ == "__main__":
    sys.exit(run())
