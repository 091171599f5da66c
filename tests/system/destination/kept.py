#!/usr/bin/env python3
# suites: address release
"""pull keeps a copy of each edited file that it replaces, and `copse kept` shows the copies."""
import os
import shutil
import signal
import subprocess
import sys

from lib.harness import run, wait_for
from lib.member import environment
from system.destination.helpers.copies import kept, printed
from system.pull.helpers.machine import REPORT, Machine, content

WAYS = (), ("--in-place",), ("--shared",), ("--check", "true"), ("--health", "true", "--bake", "0")
BINARY = bytes(range(256)) * 9


def test_an_edit_is_kept_before_it_is_replaced_or_removed():
    for way in WAYS:
        with Machine() as m:
            m.store({"a": "1", "d": {"b": "1"}, "gone": "1", "early": "1", "z": "1"})
            m.pull(*way)
            (m.dest / "d/b").write_bytes(BINARY)
            (m.dest / "gone").write_text("fix")
            (m.dest / "early").write_text("2")
            m.replace({"a": "2", "d": {"b": "1"}, "early": "2"})
            said = m.pull(*way).stderr
            assert content(m.dest) == {"a": b"2", "d": {"b": b"1"}, "early": b"2"}
            assert kept(m) == [("d/b", 1, "edited"), ("gone", 1, "edited")] and said.count("Warning") == 2
            assert [printed(m, "d/b"), printed(m, "gone")] == [BINARY, b"fix"]
            state = [path for path in (m.home / ".dest.copse").rglob("*") if path.is_file()]
            assert all(line.startswith(b"#") for path in state for line in path.read_bytes().splitlines())


def test_an_edit_during_a_failing_check_in_place_is_kept():
    check = "--check", "echo fix >dest/changed; echo fix too >>dest/same; false"
    for way in WAYS[:3]:
        with Machine() as m:
            m.store({"changed": "1", "same": "", "untouched": "1"})
            m.pull(*way)
            m.store({"changed": "2", "untouched": "2"})
            m.fails(6, "check command", *way, "--check", "false")
            assert kept(m) == []
            m.fails(6, "changed was changed on this machine", *way, *check)
            assert [printed(m, path) for path, *_ in kept(m)] == [b"fix\n", b"fix too\n"]
    with Machine() as m:
        for value in "12":  # without and with an old file
            m.store(value)
            m.fails(6, "check command", "--check", "echo fix %s >dest; false" % value)
            assert printed(m, "dest") == b"fix %s\n" % value.encode()
            m.pull()


def test_the_warning_has_the_command_that_prints_the_copy():
    for way in (), ("--state-dir", "state"), ("--state-dir", "dest"):
        with Machine() as m:
            m.store({"-it's": "1"})
            m.pull(*way)
            (m.dest / "-it's").write_text("fix")
            command = m.pull(*way).stderr.split("run: copse ")[1]
            assert subprocess.check_output('"$COPSE" ' + command, shell=True, env=environment(COPSE=os.environ["COPSE"])) == b"fix"


def test_the_first_and_the_last_three_copies_stay():
    with Machine() as m:
        m.store({"a": "1", "b": "1"})
        m.pull()
        (m.dest / "b").write_text("once")
        for n in range(1, 7):
            (m.dest / "a").write_text("edit %d" % n)
            m.pull()
            assert len(kept(m)) == min(n, 4) + 1
        assert [(path, number) for path, number, _ in kept(m)] == [("a", 1), ("a", 4), ("a", 5), ("a", 6), ("b", 1)]
        assert len(os.listdir(m.home / ".dest.copse/others")) == 5
        assert [printed(m, "a"), printed(m, "--number", "1", "a")] == [b"edit 6", b"edit 1"]
        assert b"no copy with this number" in printed(m, "--number", "2", "a", status=1)
        assert b'"c": has no copy' in printed(m, "c", status=1)
        assert b"usage" in printed(m, "--number", "1", status=2)
        shutil.rmtree(m.home / ".dest.copse/others")
        assert kept(m) == []
        shutil.rmtree(m.home / ".dest.copse")
        assert b"has no state of pull" in printed(m, status=1)


def test_an_old_copy_goes_only_once_the_new_one_is_safe():
    with Machine() as m:
        m.store({"a": "1"})
        m.pull()
        for n in range(1, 5):
            (m.dest / "a").write_text("edit %d" % n)
            m.pull()
        (m.dest / "a").write_text("edit 5" * 10000)
        words = ["sh", "-c", 'trap "" XFSZ; ulimit -f 8; exec "$@"', "sh", *m.ctl_words("pull", "/web", "dest")]
        done = subprocess.run(words, cwd=m.home, env=environment(), capture_output=True, text=True, check=False)
        assert "if no copy can be kept" in done.stderr and [number for _, number, _ in kept(m)] == [1, 2, 3, 4]
        m.pull()
        assert [number for _, number, _ in kept(m)] == [1, 3, 4, 5]


def test_each_of_several_files_has_its_own_copies():
    with Machine() as m:
        m.store({"a": "1", "b": "1", "c": "1"})
        m.pull()
        for n, names in enumerate(("c", "bc", "abc", "abc", "abc", "b")):
            for name in names:
                (m.dest / name).write_text("%s %d" % (name, n))
            m.pull()
        numbers = {"a": (1, 2, 3), "b": (1, 3, 4, 5), "c": (1, 3, 4, 5)}
        assert kept(m) == [(name, number, "edited") for name in numbers for number in numbers[name]]
        assert [printed(m, name) for name in "abc"] == [b"a 4", b"b 5", b"c 4"]
        assert len(os.listdir(m.home / ".dest.copse/others")) == 11


def test_a_retried_change_makes_one_copy_and_the_report_names_the_file():
    with Machine() as m:
        m.store("1")
        m.pull()
        m.dest.write_text("fix")
        assert [m.pull("--check", "false", status=6).stderr.count("Warning") for _ in range(2)] == [1, 0]
        m.pull(*REPORT)
        assert kept(m) == [("dest", 1, "edited")] and m.report()["kept"] == "dest"
        assert "an edit of dest" in m.ctl("rollout").stdout
        m.store("2")
        m.pull(*REPORT)
        assert "kept" not in m.report()


def test_the_files_of_pull_get_no_copy():
    with Machine() as m:
        for value, status in ("good 1", 0), ("bad", 6), ("good 2", 0):
            m.store({"a": value, "b": "x " + value})
            m.pull("--health", "grep -q good dest/a", "--bake", "0", "--check", "sed -i s/x/y/ {}/b", status=status)
        assert kept(m) == []


def test_in_a_state_without_sums_only_a_later_file_is_an_edit():
    for way in (), ("--state-dir", "state"):
        with Machine() as m:
            m.store({"edited": "1", "secret": "1"})
            m.pull()
            (m.home / ".dest.copse/sums").unlink()  # 3.0.0 wrote none
            (m.dest / "edited").write_text("fix")
            for time_s, path in enumerate(("dest/secret", ".dest.copse/marks", "dest/edited")):
                os.utime(m.home / path, (time_s, time_s))
            m.store({"secret": "2"})
            m.fails(6, "check command", *way, "--check", "false {}")
            assert m.pull(*way).stderr.count("Warning") == 1
            assert printed(m, *way, "edited") == b"fix"


def test_the_original_and_moved_files_are_listed_too():
    with Machine() as m:
        m.store("1")
        m.dest.write_text("tuned")
        m.pull()
        assert kept(m) == [("dest", 1, "original")] and printed(m, "dest") == b"tuned"
        shutil.rmtree(m.home / ".dest.copse/others")  # 3.0.0 left only the file `original`
        assert kept(m) == [("dest", 0, "original")] and printed(m, "dest") == b"tuned"
    with Machine() as m:
        m.store({"a": "1"})
        m.pull("--check", "mkdir dest/d; echo theirs >dest/d/new; ln -s a dest/link; false", status=6)
        assert kept(m) == [("d/new", 0, "moved"), ("link", 0, "moved")]
        assert [printed(m, "d/new"), printed(m, "link")] == [b"theirs\n", b"a"]


def test_a_file_above_64_mib_is_kept_by_a_link():
    with Machine() as m:
        m.store({"seed": "1"})
        m.pull()
        os.truncate(m.dest / "seed", (64 << 20) + 1)
        inode = (m.dest / "seed").stat().st_ino
        m.pull()
        assert [path.stat().st_ino for path in (m.home / ".dest.copse/others").iterdir()] == [inode]
        assert content(m.dest) == {"seed": b"1"} and printed(m, "seed") == b"1" + bytes(64 << 20)


def test_a_damaged_list_of_copies_stops_only_a_change_that_needs_it():
    with Machine() as m:
        m.store("1")
        m.pull()
        (m.home / ".dest.copse/others.list").write_text("?")
        m.store("2")
        m.pull()
        m.dest.write_text("fix")
        m.fails(1, "others.list is damaged")
        assert b"is damaged" in printed(m, status=1)


def test_a_restart_of_the_server_leaves_an_edit_in_place():
    with Machine() as m:
        index = m.store({"a": "1", "b": "1"})
        with m.watch(*REPORT, "--heartbeat", "100ms") as pull:
            m.reports(index)
            (m.dest / "b").write_text("fix")
            pull.says('"b": changed by hand')
            m.stop()
            m.start()
            for _ in range(3):  # each renewed report shows that pull has gone on with the new server
                m.ask("DELETE", "/v2/keys/status/m")
                wait_for(lambda: m.report().get("state") == "edited", "the report is not renewed")
            assert content(m.dest)["b"] == b"fix" and kept(m) == []
            pull.send_signal(signal.SIGHUP)
            pull.says("b was changed on this machine")
            wait_for(lambda: m.report().get("kept") == "b", "the report does not name the file")
            assert content(m.dest)["b"] == b"1" and printed(m, "b") == b"fix"


def test_a_destination_that_is_deleted_during_a_round_comes_back():
    with Machine() as m:
        m.store({"a": "1"})
        with m.watch("--heartbeat", "100ms", "--reload", "test -e reloads || rm -r dest; echo >>reloads"):
            wait_for(lambda: m.reloads() == 2, "the destination stays missing")
            assert content(m.dest) == {"a": b"1"}


def test_a_reload_that_always_moves_the_file_away_is_not_repeated_for_ever():
    with Machine() as m:
        m.store("1")
        with m.watch("--heartbeat", "100ms", *REPORT, "--reload", "mv dest taken; echo >>reloads"):
            wait_for(lambda: m.reloads() >= 2, "the destination is not restored once")
            for _ in range(3):
                m.ask("DELETE", "/v2/keys/status/m")
                wait_for(m.report, "the report is not renewed")
            assert m.reloads() == 2


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
