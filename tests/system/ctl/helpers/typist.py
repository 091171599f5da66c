"""A person at a pseudo-terminal, on which a shell runs a script."""
import contextlib
import os
import pathlib
import select
import signal
import subprocess
import termios

from lib.harness import Skipped, wait_for

CTRL_C, CTRL_D, CTRL_Z, ERASE = "\x03", "\x04", "\x1a", "\x7f"


class Typist:
    """`with` ends whatever still runs on the terminal."""

    def __init__(self, words, **popen):
        try:
            self.ours, self.its = os.openpty()
        except OSError as error:
            raise Skipped("this system has no terminals: %s" % error) from error
        self.modes, self.screen, self.seen = termios.tcgetattr(self.its), "", 0
        self.process = subprocess.Popen(["setsid", "--ctty", *words], stdin=self.its, stdout=self.its, stderr=self.its, **popen)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            print("the screen: %r" % self.look())
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.ours)
        os.close(self.its)

    def processes(self):
        """The process group of each live process of the session, by pid."""
        found = {}
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                state, _, group, session = (path / "stat").read_bytes().rpartition(b") ")[2].split()[:4]
                if int(session) == self.process.pid and state != b"Z":
                    found[int(path.name)] = int(group)
        return found

    def foreground(self):
        """The processes that Ctrl-C would reach."""
        return [pid for pid, group in self.processes().items() if group == os.tcgetpgrp(self.ours)]

    def look(self):
        while select.select([self.ours], [], [], 0)[0]:
            self.screen += os.read(self.ours, 65536).decode(errors="replace").replace("\r", "")
        return self.screen

    def sees(self, text):
        """Waits for TEXT, after what the last call has seen."""
        wait_for(lambda: self.process.poll() is not None or text in self.look()[self.seen:], "the terminal does not show " + text)
        assert text in self.look()[self.seen:]
        self.seen = self.screen.index(text, self.seen) + len(text)
        return self

    def types(self, keys):
        os.write(self.ours, keys.encode())
        return self

    def ended(self):
        """The exit status, or minus the signal. The terminal must have its modes back."""
        wait_for(lambda: self.look() is not None and self.process.poll() is not None, "the script does not end")
        wait_for(lambda: not self.processes(), "a process is left")
        self.look()
        assert termios.tcgetattr(self.its) == self.modes
        return self.process.returncode
