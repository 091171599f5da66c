"""What the tests of layers share: each case has its own keys and files, on one server."""
import base64
import contextlib
import json
import os
import pathlib
import pty
import subprocess
import sys
import tempfile

from lib.background import Background
from lib.harness import PATIENCE_S, Skipped, run
from lib.member import Member, environment
from lib.plain_program import plain_program
from lib.probes import has_jinja
from system.pull.helpers.machine import content


def needs_jinja():
    if not has_jinja():
        raise Skipped("python3-jinja2 is not installed")


class Repository:
    """In the words of a command, @ stands for the directory of this case on the server."""

    def __init__(self, member):
        self.member = member
        self.home = pathlib.Path(tempfile.mkdtemp(prefix="r", dir=member.dir))
        self.key, self.dest, self.tmp = "/" + self.home.name, self.home / "dest", self.home / "tmp"
        self.tmp.mkdir()
        self.env = environment(TMPDIR=str(self.tmp))

    def store(self, files):
        """Writes all values in one step. None deletes, and {} is an empty directory."""
        def operation(name, value):
            key = self.key + "/" + name
            if value is None:
                return {"action": "delete", "key": key, "recursive": True}
            if value == {}:
                return {"action": "set", "key": key, "dir": True}
            return {"action": "set", "key": key, "value64": base64.b64encode(os.fsencode(value)).decode()}
        response = self.member.ask("POST", "/v2/txn", {"then": [operation(*pair) for pair in files.items()]})
        assert response.status == 200, response

    def words(self, words):
        return [word.replace("@", self.key) for word in words]

    def ctl(self, *words, **how):
        done = self.member.ctl(*self.words(words), **{"cwd": str(self.home), "env": self.env, **how})
        assert words[0] != "pull" or not list(self.tmp.iterdir()), "templates are left behind"
        return done

    def printed(self, *words):
        done = self.ctl("pull", *words, "-")
        assert done.stderr == "", done
        return done.stdout

    def typed(self, *words):
        return json.loads(self.printed("--typed", "--format", "json", *words))

    def delivered(self, *words):
        self.ctl("pull", *words, "dest")
        return content(self.dest)

    def fails(self, status, message, *words, **how):
        """A pull that leaves the destination as it is. Returns its message."""
        before = content(self.dest)
        text = self.ctl("pull", *words, "dest", status=status, **how).stderr.replace(self.key, "@")
        assert message in text and content(self.dest) == before, (message, text)
        return text

    def watch(self, *words):
        return Background(self.member.ctl_words("pull", "--watch", "--interval", "0", *self.words(words), "dest"),
                          cwd=self.home, env=self.env)

    def warnings(self, *words):
        """What a pull says to a terminal."""
        ours, its = pty.openpty()
        try:
            subprocess.run(self.member.ctl_words("pull", *self.words(words), "dest"), cwd=self.home, env=self.env, check=True,
                           stdout=subprocess.DEVNULL, stderr=its, timeout=PATIENCE_S)
            os.write(its, b"end")
            text = b""
            while not text.endswith(b"end"):
                text += os.read(ours, 65536)
            return text[:-3].decode().replace(self.key, "@").splitlines()
        finally:
            os.close(ours)
            os.close(its)

    def warns(self, beginnings, *words):
        lines = self.warnings(*words)
        assert len(lines) == len(beginnings) and all(a.startswith("Warning: " + b) for a, b in zip(lines, beginnings)), lines

    def encrypt(self, plain, *options):
        """With age. Its key is the file age.key."""
        if not (self.home / "age.key").exists():
            subprocess.run(["age-keygen", "-o", "age.key"], cwd=self.home, check=True, capture_output=True)
        return subprocess.run(["age", "-e", "-i", "age.key", *options], cwd=self.home, input=os.fsencode(plain), check=True,
                              capture_output=True).stdout


def main():
    """Runs the cases of the script, each with a new repository."""
    with Member(program=plain_program()) as member:
        status = run(jobs=4, each=lambda: contextlib.nullcontext(Repository(member)))
    sys.exit(status)
