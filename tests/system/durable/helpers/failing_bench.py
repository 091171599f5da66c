"""Repeats each run of bench.py while its writes, syncs and renames fail in turn. The program must say so, and must not report a
success that is not true."""
import collections
import errno
import os
import re
import shutil

from lib.client import ERRORS
from system.durable.helpers.bench import Bench, Traced
from system.durable.helpers.disk import LEFTOVER, OPTIONAL, SILENT, is_excused

FAILING = {"write", "pwrite64", "fallocate", "fsync", "fdatasync", "sync_file_range", "rename"}
NEIGHBOURS = 2  # on each side of a call

Fault = collections.namedtuple("Fault", "call path step errnum")


class Interrupted(Exception):
    """The member has exited or refused a write, because of the fault."""


class Failing(Traced):
    reason = None  # the text of the error that is injected

    def write(self, size=0):
        """A write may be refused. If it is acknowledged, the rules of claims.py apply."""
        try:
            super().write(size)
        except (AssertionError, *ERRORS):
            if not self.reason or "step: " not in self.log():
                raise
            raise Interrupted from None

    def until(self, condition, what):
        """After the member has reported the fault, the test goes on without waiting."""
        def has_reported():
            return self.reason and "step: " in (log := self.log()) and (self.reason in log or not self.is_running())
        try:
            super().until(lambda: has_reported() or condition(), what)
        except AssertionError:
            if not has_reported():
                raise
            raise Interrupted from None


def faults_of(calls, failed):
    """Many calls are repeated: those that fill a segment with zeros, or that begin each pull. So a call is left out if it has FAILED
    before between the same neighbours. The numbers in the name of a snapshot can differ from run to run, so they are left open.
    Only the saved changes of the last hour have a name of zeros."""
    counts, threads = collections.Counter(), collections.defaultdict(list)
    for call in calls:
        name = "rename" if call.kind == "rename" else call.name
        if call.path or call.kind == "command":
            path = re.sub("(?!0{16})[0-9a-f]{16}", "?" * 16, call.path) if "/snap/" in call.path else call.path
            counts[name, path] += 1
            threads[call.thread].append((name, path, counts[name, path]))
    for steps in threads.values():
        shapes = [(name, re.sub("[0-9a-f]{16}", "", path)) for name, path, _ in steps]
        for at, (name, path, step) in enumerate(steps):
            place = shapes[at], tuple(shapes[max(at - NEIGHBOURS, 0):at + NEIGHBOURS + 1])
            if name in FAILING and place not in failed:
                failed.add(place)
                yield Fault(name, path, step, errno.ENOSPC if name == "write" else errno.EIO)
                if path.endswith(".wal"):  # the server exits after EIO, but waits for space after ENOSPC
                    yield Fault(name, path, step, errno.ENOSPC)


def file_of_fault(calls):
    """If the sync of a directory has failed, that is the file which has just got or lost its name there. Also returns what it must be
    excused from if the command succeeds. Calls of other threads can come between the two."""
    fault = next(call for call in calls if call.kind == "fault")
    own = [call for call in calls if call.thread == fault.thread]
    before = own[max(own.index(fault) - 1, 0)]
    changed = {"rename": before.to, "remove": before.path}.get(before.kind, "")
    if os.path.dirname(changed) != fault.path:
        return fault.path, OPTIONAL
    return changed, LEFTOVER if before.kind == "remove" else OPTIONAL


class FailingBench(Bench):
    member = Failing
    failed_in_members = set()  # of all cases, since all members start alike

    def __init__(self, library):
        super().__init__()
        self.library, self.failed_in_commands = library, set()

    def choose_faults(self, calls, failed):
        return faults_of(calls, failed)

    def with_each_fault(self, run_well, run_failing, failed):
        """Each run begins with the same files. Afterwards HOME is as RUN_WELL has left it."""
        before, after = self.top / "before", self.top / "after"
        shutil.copytree(self.home, before, symlinks=True)
        calls = run_well()
        self.home.rename(after)
        for fault in self.choose_faults(calls, failed):
            shutil.copytree(before, self.home, symlinks=True)
            steps = "STEPS=%s %s" % (fault.call, os.path.normpath(self.home / fault.path))
            settings = "LD_PRELOAD=" + self.library, steps, "STEP=%d" % fault.step, "STEP_ERRNO=%d" % fault.errnum
            try:
                run_failing(fault, [word for setting in settings for word in ("-E", setting)])
            except AssertionError as e:
                raise AssertionError("with %s: %s" % (fault, e)) from e
            shutil.rmtree(self.home)
        after.rename(self.home)
        shutil.rmtree(before)
        return calls

    def run(self, *words, status=0, options=()):
        def run_failing(fault, settings):
            ended, output, calls = self.run_once(words, [*options, *settings])
            assert "step: " in output, "the call was not reached: " + output
            file, excuse = file_of_fault(calls)
            assert os.strerror(fault.errnum) in output or is_excused(file, SILENT), (words, ended, output)
            assert ended > 0 or ended == 0 and is_excused(file, excuse), (words, ended, output)
        return self.with_each_fault(lambda: Bench.run(self, *words, status=status, options=options), run_failing, self.failed_in_commands)

    def serve(self, life, m, doubts=()):
        def interruptible(m):
            try:
                life(m)
            except Interrupted:
                pass

        def serve_failing(fault, settings):
            m.reason = os.strerror(fault.errnum)
            status, _ = self.serve_once(interruptible, m, doubts, settings)
            log, m.reason = m.log(), None
            may_be_silent = is_excused(fault.path, SILENT) or fault.errnum == errno.ENOSPC and fault.path.endswith(".wal")
            assert status >= 0 and ("step: " not in log or os.strerror(fault.errnum) in log or may_be_silent), (status, log)
            if m.acknowledged and "members=1" in log:
                m.prefix = []
                with m:
                    assert {key: m.get(key) for key in m.acknowledged} == m.acknowledged
        return self.with_each_fault(lambda: Bench.serve(self, life, m, doubts), serve_failing, self.failed_in_members)
