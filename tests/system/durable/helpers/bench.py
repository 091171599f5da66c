"""Runs commands and members under strace in one directory, and checks their system calls with disk.py and claims.py."""
import contextlib
import itertools
import os
import pathlib
import shutil
import subprocess
import tempfile

from lib.harness import PATIENCE_S, wait_for
from lib.member import Member, environment
from system.durable.helpers.claims import Claims
from system.durable.helpers.disk import DRAFT, Disk, assert_synced, is_excused, within
from system.durable.helpers.system_calls import read_calls, strace

# A sync takes so long that whatever does not wait for it overtakes it.
SLOW_SYNCS = "-e", "inject=fdatasync:delay_enter=20ms"


class Traced(Member):
    """A member for one run. ACKNOWLEDGED has the values that it has acknowledged, by their keys.
    LAST_ENTRY is the index of the last one in the log."""

    def __init__(self, *flags, **how):
        super().__init__(*flags, **how)
        self.acknowledged, self.last_entry, self.numbers = {}, 0, itertools.count()

    def write(self, size=0):
        key, value = "/%d" % next(self.numbers), "value-%d-" % int.from_bytes(os.urandom(4), "little") + "x" * size
        response = self.ask("PUT", "/v2/keys" + key, "value=" + value)
        assert response.status in (200, 201), response
        self.acknowledged[key], self.last_entry = value, int(response.headers["X-Raft-Index"])

    def until(self, condition, what):
        wait_for(lambda: condition() or not self.is_running(), what)
        assert self.is_running(), self.log()

    def logs(self, text):
        self.until(lambda: text in self.log(), "%s is not logged" % text)


class Bench(contextlib.AbstractContextManager):
    """The program runs in HOME, and only the calls for files in HOME count. SEEN has the calls and claims so far, such as
    `rename FROM TO` and `vote`, so that a test can show that it has reached them. PREFIX has words to put before strace."""
    member, prefix = Traced, ()

    def __init__(self):
        self.top = pathlib.Path(tempfile.mkdtemp(prefix="copse-test-")).resolve()
        self.home, self.trace, self.seen = self.top / "home", self.top / "trace", set()
        self.home.mkdir()

    def __exit__(self, *_):
        shutil.rmtree(self.top)

    def has_seen(self, *calls):
        assert self.seen >= set(calls), (set(calls) - self.seen, sorted(self.seen))

    def model(self):
        return Disk(str(path.relative_to(self.home)) for path in self.home.rglob("*"))

    def check(self, pid, disk):
        """Returns the calls, with paths from HOME."""
        home, calls, claims, commands = str(self.home), [], Claims(disk), set()
        for call in read_calls(self.trace, pid, home):
            if call.path and not within(call.path, home):
                continue
            call = call._replace(path=call.path and os.path.relpath(call.path, home), to=call.to and os.path.relpath(call.to, home))
            if call.kind == "command" and call.thread != pid:
                commands.add(call.thread)
            elif call.thread in commands and not is_excused(call.path, DRAFT):
                continue  # a check may write where it likes, but pull must sync what it puts in place afterwards
            calls.append(call)
            try:
                claims.take(call, disk.take(call))
                if call.kind == "command" and not disk.has_failed:
                    assert_synced(disk.of_thread(pid))
            except AssertionError as e:
                lines = ["%d %s %s %s" % (c.thread, c.name, c.path, c.data[:100] if c.kind == "say" else c.to) for c in calls]
                raise AssertionError("%s\nat the last of these calls:\n%s" % (e, "\n".join(lines[-40:]))) from None
        self.seen |= claims.seen | {" ".join([call.kind, call.path, call.to]).strip() for call in calls}
        return [call for call in calls if call.thread not in commands]

    def run_once(self, words, options):
        """Returns the exit status, all output and the calls."""
        disk = self.model()
        with subprocess.Popen([*self.prefix, *strace(self.trace, *options), *words], cwd=self.home, env=environment(),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            try:
                output = process.communicate(timeout=PATIENCE_S)[0]
            finally:
                process.kill()
        calls = self.check(process.pid, disk)
        if not disk.has_failed:  # a command that refuses a change has undone it, and that must last too
            assert_synced(disk.of_thread(process.pid))
        return process.returncode, output, calls

    def run(self, *words, status=0, options=()):
        """Runs a command to its end, with these OPTIONS of strace. Returns its calls."""
        ended, output, calls = self.run_once(words, options)
        assert ended == status, (words, ended, output)
        return calls

    def serve_once(self, life, m, doubts, options):
        """Returns the exit status and the calls."""
        disk = self.model()
        disk.doubt(*doubts)
        pathlib.Path(m.log_path).write_bytes(b"")
        m.prefix, m.acknowledged = strace(self.trace, *options), {}
        try:
            life(m)
        finally:
            pid, status = m.process.pid, m.stop() if m.is_running() else m.ended()
            calls = self.check(pid, disk)
        return status, calls

    def serve(self, life, m, doubts=()):
        """Calls LIFE, which launches the member M and uses it. DOUBTS are as for Disk.doubt. Returns the calls."""
        status, calls = self.serve_once(life, m, doubts, SLOW_SYNCS)
        assert status == 0, m.log()
        return calls

    def new_member(self, *flags, name="data", member=None):
        m = (member or self.member)(*flags, top=str(self.top), name=name, cwd=self.home)
        m.data = str(self.home / name)
        return m
