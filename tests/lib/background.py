"""The command line client in the background."""
import os
import signal
import subprocess
import tempfile

from lib.harness import PATIENCE_S, wait_for
from lib.member import environment


def state_of(pid):
    """The letter that ps shows. Z stands for a process that is gone, too."""
    try:
        with open("/proc/%d/stat" % pid, encoding="latin-1") as stat:
            return stat.read().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


class Background(subprocess.Popen):
    """Collects output and errors together. The end of `with` ends the process."""

    def __init__(self, words, **how):
        self.log = tempfile.TemporaryFile("ab+")
        super().__init__(words, **{"stdin": subprocess.DEVNULL, "stdout": self.log, "stderr": self.log, "env": environment(), **how})

    def __exit__(self, kind, *_):
        self.terminate()
        self.send_signal(signal.SIGCONT)
        try:
            self.ended()
        finally:
            self.kill()
            if kind:
                print(self.text()[-3000:])
            self.log.close()

    def text(self):
        return os.pread(self.log.fileno(), 1 << 20, 0).decode("utf-8", "replace")

    def says(self, text, times=1):
        wait_for(lambda: self.poll() is not None or self.text().count(text) >= times, "the client does not say " + text)
        assert self.text().count(text) >= times, (self.returncode, text)

    def ended(self):
        return self.wait(PATIENCE_S)
