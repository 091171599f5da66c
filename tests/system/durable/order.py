#!/usr/bin/env python3
# suites: slow
"""The order in which `copse pull` writes, renames and syncs. A kill cannot show a missing sync; only a power cut can. So the
calls are noted, and two rules are checked for every file of the destination and of its state:

- What gets a new name is on the disk before, with all that is in it.
- A step is on the disk before the next one begins, before a command runs, and before pull ends.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, run
from lib.member import environment
from system.pull.machine import Machine

STATE = ".dest.copse/"
# Nothing depends on these until they are renamed.
DRAFT = re.compile(r"\.dest\.copse/new/.*|.*\.new|.*/\.copse-draft")
# A tree that is changed file by file is one step.
IN_TREE = re.compile(r"(dest|\.dest\.copse/old)/.*")


def within(path, top):
    return (path + "/").startswith(top + "/")


class Disk:
    """What a power cut could lose: the bytes of files, and names in directories."""

    def __init__(self):
        self.bytes, self.names = set(), set()

    def begin_step(self):
        pending = sorted(path for path in self.bytes | self.names if not DRAFT.fullmatch(path))
        assert not pending, "not synced: %s" % pending

    def take(self, kind, path, to):
        if kind == "command":
            self.begin_step()
        elif kind == "sync":
            self.bytes.discard(path)
            self.names = {name for name in self.names if (os.path.dirname(name) or ".") != path}
        elif kind == "overwrite":
            self.begin_step()
            self.bytes.add(path)
        elif kind in ("write", "create"):
            self.names.add(path)
            if kind == "write":
                self.bytes.add(path)
        elif kind == "remove":
            self.bytes.discard(path)
            self.names = {name for name in self.names if not within(name, path)}
            if not within(path, STATE + "old"):  # the next pull would remove it again
                self.names.add(path)
        else:
            pending = [p for p in self.bytes | (self.names - {path}) if within(p, path)]
            assert not pending, "not synced: %s" % pending
            if kind == "rename":
                self.names.discard(path)
                if not IN_TREE.fullmatch(to):
                    self.begin_step()
                if not DRAFT.fullmatch(path) and os.path.dirname(path) in ("", "dest"):
                    self.names.add(path)
            self.names.add(to)


class Noted(Machine):
    """SEEN has all calls so far, as `rename FROM TO`, with paths from the home."""

    def __init__(self, library):
        super().__init__()
        self.library, self.seen = library, set()

    def round(self, tree, *options, status=0):
        self.replace(tree)
        calls, home = pathlib.Path(self.dir, "calls"), os.path.realpath(self.home)
        calls.write_text("", encoding="utf-8")
        env = environment(LD_PRELOAD=self.library, CALLS=str(calls))
        env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        words = self.ctl_words("pull", *command("--reload"), *options, "/web", "dest")
        done = subprocess.run(words, env=env, cwd=home, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == status, done
        disk, so_far = Disk(), []
        for line in [*calls.read_text(encoding="utf-8").splitlines(), "command\t\t"]:
            kind, *paths = line.split("\t")
            if kind == "command" or within(paths[0], home):
                paths = [path and os.path.relpath(path, home) for path in paths]
                so_far.append(" ".join([kind, *paths]).strip())
                try:
                    disk.take(kind, *paths)
                except AssertionError as e:
                    raise AssertionError("%s at the last of:\n%s" % (e, "\n".join(so_far))) from None
        self.seen.update(so_far)

    def has_seen(self, *calls):
        missing = {call.replace("~/", STATE) for call in calls} - self.seen
        assert not missing, (missing, sorted(self.seen))


def command(option, then="true"):
    return option, r"""printf 'command\t\t\n' >>"$CALLS"; """ + then


def tree_of(value):
    return {"a": value, "same": "1", "d": {"b": value, value: "1"}}


def changes(m, content_of, *options):
    """The first content, a change, one that its check refuses, and all that again with a health check."""
    m.round(content_of("bad"), *options, *command("--check", "false"), status=6)
    m.round(content_of("one"), *options)
    m.round(content_of("two"), *options, *command("--check"))
    m.round(content_of("three"), *options, *command("--check", "true {}"))
    m.round(content_of("bad"), *options, *command("--check", "false"), status=6)
    health = *options, "--bake", "0", *command("--health", "! grep -rq bad dest")
    m.round(content_of("four"), *health)
    m.round(content_of("bad"), *health, status=6)
    m.round(content_of("five"), *options)
    m.has_seen("overwrite ~/marks", "rename ~/candidate ~/way-back", "rename ~/rights.new ~/rights", "remove ~/way-back")


def test_file(library):
    with Noted(library) as m:
        changes(m, str)
        m.has_seen("rename ~/new/dest dest", "rename ~/old dest", "rename dest ~/new/dest")


def test_directory(library):
    with Noted(library) as m:
        changes(m, tree_of)
        m.has_seen("rename ~/new/dest dest", "rename ~/names.new ~/names")


def test_directory_in_place(library):
    with Noted(library) as m:
        changes(m, tree_of, "--in-place")
        m.has_seen("remove dest/d/one", "create ~/old")


def test_live_inputs(library):
    with Noted(library) as m:
        for value in "12":
            m.store({"a": value}, "/pool")
            m.round({"v": "1"}, "--live", "pool=/pool", "--format", "json", "--bake", "0", *command("--health"))
        m.has_seen("rename ~/live.new ~/live")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        built, source = scratch + "/note_calls.so", os.path.join(os.path.dirname(__file__), "note_calls.c")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", built, source], check=True)
        sys.exit(run(jobs=4, args=[built]))
