"""What a power cut could lose. A kill cannot show a missing sync, so this model follows the system calls and checks these rules:

- When a thread reports success, all that it has written is synced, and so is each directory in which it has changed a name.
  It reports success by exiting with status 0, by running a command, or by a line of the log level `info`.
- What gets a new name is on the disk before, with all that is in it.
- A step is on the disk before the thread begins the next one. A step changes a name, or overwrites bytes.
- A thread syncs a file before another thread goes on writing it.
- Only the owner can read a new file or directory.
"""
import collections
import os
import re
import stat

BYTES = "its bytes need no sync"
NAME = "its name needs no sync"
REMOVAL = "its removal needs no sync"
DRAFT = "it needs no sync until it is renamed"
PART = "changing it is only a part of a step"
OPTIONAL = "a command succeeds even if it cannot write it"
LEFTOVER = "a command succeeds even if it cannot remove it"
SILENT = "no message needs to say that it could not be written"
GROUP = "its group may read it"
PUBLIC = "everybody may read it"

# Paths from the directory of a test, what they are excused from, and why.
EXCEPTIONS = [
    (r".*/(member/|member\.part\.|log\.part\.)lock", {BYTES, NAME, REMOVAL, SILENT}, "it means something only while its process runs"),
    (r"wal-dir/lock", {BYTES, SILENT}, "the same, but its name shows that the disk is mounted"),
    (r".*/member/wal/lock", {NAME}, "that is wal-dir/lock, opened again through the link"),
    (r".*/member/(time|lineage)", {BYTES, NAME}, "a start does without them: see src/storage/disk/README.md"),
    (r".*\.seq", {NAME, REMOVAL}, "a start does without the note of a segment, and ignores one that is left over"),
    (r".*\.log", {BYTES, NAME, GROUP}, "messages are for people, and must not slow the server down"),
    (r".*/snap/0{16}-0{16}\.tmp", {BYTES, NAME, REMOVAL}, "a start ignores the saved changes of the last hour unless they are whole"),
    (r".*\.(tmp|new)|.*/\.copse-draft|\.dest\.copse/new/.*|backup\.jsonl\.part", {DRAFT}, "the next run removes it"),
    (r".*/log\.part(/.*)?", {REMOVAL}, "the log has been moved out of it, and a start ignores it"),
    (r".*/old-unfinished-restore(-wal)?", {REMOVAL}, "it is empty by then, and the next restore removes it"),
    (r"\.dest\.copse/old(/.*)?", {REMOVAL, PART}, "the marks say whether it counts, and the next pull removes it"),
    (r"(state/)?\.dest\.copse(/new|/marks)?", {PART}, "they are created together"),
    (r"\.dest\.copse(/new)?", {REMOVAL}, "a state that has moved away is empty, and the next pull removes it"),
    (r"state", {PUBLIC}, "--state-dir may be the destination, and the state in it is private"),
    (r"\.dest\.copse/live(\.new)?", {OPTIONAL}, "it holds only a cache of live data, and pull warns"),
    (r"\.dest\.copse/machine(\.new)?", {OPTIONAL}, "once the files are in place, the next pull only has to bake them again"),
    (r"\.dest\.copse/candidate(\.new)?", {SILENT}, "if the change then fails its bake, pull reports that instead"),
    (r"\.dest\.copse/(way-back|candidate|live|rights)", {LEFTOVER}, "the file `machine` has said before that they no longer count"),
    (r"dest/.*", {PART}, "a tree that is changed file by file is one step, which the marks can undo"),
    (r"(dest|\.dest\.copse/new/dest)(/.*)?", {PUBLIC}, "delivered files follow the umask, or --mode"),
    (r"cluster(/m\d)?|.*/(ca\.pem|cert\.pem|service\.env|members)\.new", {PUBLIC}, "the service must read them, and they hold no secret"),
    (r"etc/copse/more", {PUBLIC}, "the service must enter it, and each file in it has its own mode"),
    (r"(url|index)\.new", {PUBLIC}, "other programs read these, and they hold no secret"),
]

# What is not on the disk yet: a write to the file PATH, or its name. A failed sync makes writes LOST, because Linux then treats
# their pages as clean.
Change = collections.namedtuple("Change", "path is_name call lost", defaults=(False,))


def within(path, top):
    return (path + "/").startswith(top + "/")


def is_excused(path, what):
    return any(what in excused and re.fullmatch(pattern, path) for pattern, excused, _ in EXCEPTIONS)


def assert_synced(changes):
    assert not changes, "not synced: " + ", ".join(sorted({"the %s of %s" % ("name" if c.is_name else "bytes", c.path) for c in changes}))


class Disk:
    """EXISTING are the paths that were there before the run. Paths are relative, and the top is `.`."""

    def __init__(self, existing):
        self.existing, self.changes, self.doubts = set(existing), [], set()
        self.has_failed = False

    def doubt(self, *paths):
        """An earlier process may have died before it synced these, so this one must sync them before it relies on them."""
        self.doubts.update(paths)

    def of_thread(self, thread):
        return [c for c in self.changes if c.call.thread == thread and not is_excused(c.path, DRAFT)]

    def has_name(self, path):
        """Would PATH be found after a power cut?"""
        return path in self.existing and not any(c.is_name and within(path, c.path) for c in self.changes)

    def begin_step(self, call, path):
        if not self.has_failed and not any(is_excused(path, what) for what in (PART, DRAFT, NAME)):
            assert_synced(self.of_thread(call.thread))

    def change_name(self, call, path):
        if not is_excused(path, NAME):
            self.changes.append(Change(path, True, call))

    def take(self, call):
        """Returns the writes that CALL has made durable."""
        return getattr(self, "on_" + call.kind, lambda _: None)(call) or []

    def on_create(self, call):
        if call.path in self.existing:
            return
        allowed = 0o777 if is_excused(call.path, PUBLIC) else 0o740 if is_excused(call.path, GROUP) else 0o700
        assert call.number & ~(allowed | stat.S_ISVTX) == 0, "%s is created with mode %o" % (call.path, call.number)
        self.begin_step(call, call.path)
        self.existing.add(call.path)
        self.change_name(call, call.path)

    def on_write(self, call):
        if is_excused(call.path, BYTES):
            return
        if call.number is not None:
            earlier = [c for c in self.changes if c.path == call.path and not c.is_name and c.call.number == call.number]
            assert_synced([c for c in earlier if not c.lost and not self.has_failed])
            self.changes = [c for c in self.changes if c not in earlier]
            if not self.has_failed:
                assert_synced([c for c in self.of_thread(call.thread) if c.path != call.path or c.is_name])
                assert_synced([c for c in self.changes if c.path == call.path and not c.is_name and c.call.thread != call.thread])
        self.changes.append(Change(call.path, False, call))

    def on_sync(self, call):
        def is_covered(c):
            return (os.path.dirname(c.path) or "." if c.is_name else c.path) == call.path and c.call.ended < call.began and not c.lost
        synced = [c.call for c in self.changes if is_covered(c) and not c.is_name]
        self.changes = [c for c in self.changes if not is_covered(c)]
        self.doubts.discard(call.path)
        return synced

    def on_fault(self, call):
        self.has_failed = self.has_failed or not is_excused(call.path, SILENT)
        if "sync" in call.name:
            self.changes = [c._replace(lost=True) if c.path == call.path and not c.is_name else c for c in self.changes]

    def on_remove(self, call):
        if not is_excused(call.path, REMOVAL):
            self.begin_step(call, call.path)
        self.existing = {path for path in self.existing if not within(path, call.path)}
        self.changes = [c for c in self.changes if not within(c.path, call.path)]
        if not is_excused(call.path, REMOVAL):
            self.change_name(call, call.path)

    def publish(self, call):
        assert_synced([c for c in self.changes if within(c.path, call.path) and not (c.is_name and c.path == call.path)])
        self.begin_step(call, call.to)
        self.change_name(call, call.to)

    def on_link(self, call):
        self.publish(call)
        self.existing.add(call.to)

    def on_rename(self, call):
        def moved(path):
            if within(path, call.path):
                return call.to + path.removeprefix(call.path)
            return call.path + path.removeprefix(call.to) if b"EXCHANGE" in call.data and within(path, call.to) else path
        self.changes = [c for c in self.changes if not (c.is_name and c.path == call.path)]
        if not is_excused(call.to, DRAFT):  # whatever becomes a draft is given up
            self.publish(call)
        else:
            self.begin_step(call, call.path)
        self.changes = [c if c.is_name and c.path == call.to else c._replace(path=moved(c.path)) for c in self.changes]
        self.existing = set(map(moved, self.existing))
        if not is_excused(call.path, REMOVAL):
            self.change_name(call, call.path)

    def on_say(self, call):
        if b" info " in call.data and not self.has_failed:
            assert_synced(self.of_thread(call.thread))
        assert b" server.serving " not in call.data or not self.doubts, "not synced at the start: %s" % sorted(self.doubts)

    def on_exit(self, call):
        if call.number == 0 and not self.has_failed:
            assert_synced(self.of_thread(call.thread))
