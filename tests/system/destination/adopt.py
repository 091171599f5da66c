#!/usr/bin/env python3
# suites: address release
"""pull --adopt takes over a directory with the files of others. Without it, pull lists all that is in the way."""
import os
import shutil
import sys

from lib.background import Background
from lib.harness import run, wait_for
from lib.probes import needs_tracing
from system.destination.helpers.copies import kept, printed
from system.pull.helpers.machine import RELOAD, REPORT, Machine, content

NEW = {"main": b"new", "on": {"site": b"new"}}
ADOPTED = [("main", 1, "adopted"), ("off/old", 1, "adopted"), ("on/site", 1, "adopted")]


def prepare(m):
    m.store({"main": "new", "on": {"site": "new"}})
    for directory in "on", "off":
        (m.dest / directory).mkdir(parents=True)
    (m.dest / "main").write_text("old")
    (m.dest / "main").chmod(0o640)
    (m.dest / "off/old").write_text("unused")
    (m.dest / "on/site").symlink_to("../main")


def has_old_content(m):
    return [printed(m, "main"), printed(m, "on/site")] == [b"old", b"../main"]


def test_a_killed_adoption_loses_nothing():
    needs_tracing()
    for call, when in ("renameat", 1), ("renameat", 4), ("renameat", 5), ("renameat", 7), ("renameat2", 1), ("fdatasync", 2):
        with Machine() as m:
            prepare(m)
            strace = ["strace", "-o", "/dev/null", "-e", "inject=%s:signal=KILL:when=%d" % (call, when)]
            with Background(strace + m.ctl_words("pull", "--adopt", "--check", "true", "/web", "dest"), cwd=m.home) as pull:
                assert pull.ended() != 0, (call, when)
            m.pull("--adopt")
            assert content(m.dest) == NEW and kept(m) == ADOPTED and has_old_content(m)


def test_the_old_content_is_kept_and_replaced():
    for way in (), ("--in-place",):
        with Machine() as m:
            prepare(m)
            m.fails(6, "copse kept", "--adopt", *way, "--check", "false")
            assert (m.dest / "on/site").is_symlink()
            m.pull("--adopt", *way)
            assert content(m.dest) == NEW and not (m.dest / "on/site").is_symlink() and (m.dest / "main").stat().st_mode & 0o777 == 0o640
            assert kept(m) == ADOPTED and has_old_content(m) and b"\tadopted\t640\t" in printed(m) and b"\tadopted\tlink\t" in printed(m)
            (m.dest / "later").write_text("theirs")
            m.pull("--adopt", *way)
            assert content(m.dest) == {**NEW, "later": b"theirs"}


def test_a_failed_adoption_claims_nothing():
    fails_bake = "--bake", "0", "--health", "! grep -q new dest/main"
    for failing in ("--check", "false"), fails_bake, (*fails_bake, *RELOAD, "--in-place"):
        with Machine() as m:
            prepare(m)
            before = content(m.dest)
            m.pull("--adopt", *failing, status=6)
            assert content(m.dest) == before and os.readlink(m.dest / "on/site") == "../main"
            m.fails(1, "add --adopt")
            m.store({"job": "1"}, "/cron")
            m.ctl("pull", "--shared", "/cron", "dest")
            assert content(m.dest) == {**before, "job": b"1"}


def test_a_watching_pull_adopts_the_fix_of_a_refused_adoption():
    with Machine() as m:
        prepare(m)
        before = content(m.dest)
        with m.watch("--adopt", "--bake", "0", "--health", "! grep -q new dest/main", *REPORT):
            wait_for(lambda: "refuses" in m.report().get("error", ""), "the adoption is not refused")
            assert content(m.dest) == before and (m.dest / "on/site").is_symlink() and "edited" not in m.report()
            m.reports(m.store({"main": "fixed"}))
            assert content(m.dest) == {**NEW, "main": b"fixed"}


def test_what_an_adoption_leaves():
    with Machine() as m:
        prepare(m)
        for name in ".git/objects", "conf.d", "cache/tmp":
            (m.dest / name).mkdir(parents=True)
        (m.dest / ".git/HEAD").write_text("main")
        m.ctl("pull", "/web/main", "dest/other")
        (m.home / "unit.yaml").write_text("key: /web\ndest: dest\nheartbeat: 60\n")
        m.ctl("pull", "--config-file", "unit.yaml", "--adopt")
        left = content(m.dest)
        assert left.pop(".other.copse")
        assert left == {**NEW, ".git": {"HEAD": b"main", "objects": {}}, "conf.d": {}, "cache": {"tmp": {}}, "other": b"new"}
        assert (m.dest / "on/site").stat().st_mode & 0o777 == 0o640, "a link gets the mode of its target"


def test_all_obstacles_are_listed_at_once():
    with Machine() as m:
        prepare(m)
        (m.dest / "link").symlink_to("main")
        for name in "a pipe", "on/pipe":
            os.mkfifo(m.dest / name)
        for options in (), ("--dry-run", "--diff"), ("--health", "true", "--bake", "0"):
            said = m.pull(*options, status=1).stderr
            assert "in the way:\n  a pipe\n  link\n  main\n  off\n  on\n" in said and "add --adopt" in said
        assert kept(m) == []
        assert 'left in place: "a pipe", "on/pipe"' in m.pull("--adopt", "--health", "true", "--bake", "0").stderr
        assert sorted(os.listdir(m.dest)) == ["a pipe", "main", "on"]


def test_a_dry_run_shows_the_adoption_and_changes_nothing():
    with Machine() as m:
        prepare(m)
        before = content(m.home)
        done = m.pull("--adopt", "--dry-run", "--diff")
        assert "would be adopted:\n  main\n  off\n  on\n" in done.stderr and "--- off/old\n+++ /dev/null" in done.stdout
        assert "Files on/site and on/site differ" in done.stdout and content(m.home) == before, "it gets the mode 640 of its target"
        assert "-(a symbolic link to ../main)\n+new" in m.pull("--adopt", "--dry-run", "--diff", "--show-closed").stdout


def test_shared_takes_its_files_back_after_a_lost_state():
    with Machine() as m:
        m.store({"a": "1", "d": {"b": "1"}})
        m.pull("--shared")
        (m.dest / "other").write_text("theirs")
        shutil.rmtree(m.home / ".dest.copse")
        m.fails(1, "add --adopt", "--shared")
        m.pull("--shared", "--adopt")
        m.replace({"d": {"b": "2"}})
        m.pull("--shared")
        assert content(m.dest) == {"d": {"b": b"2"}, "other": b"theirs"} and kept(m) == [("a", 1, "adopted"), ("d/b", 1, "adopted")]


def test_any_name_can_be_adopted():
    names = "a", "a.copy/b", "c.copy/d", "c.link", "n" * 255
    with Machine() as m:
        m.store({"new": "1"})
        for name in names:
            (m.dest / name).parent.mkdir(parents=True, exist_ok=True)
            (m.dest / name).write_text(name)
        m.pull("--adopt")
        assert [printed(m, name).decode() for name in names] == list(names)


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
