"""Pastes the commands that messages advise into a shell, unchanged, beside a second server that they must not touch."""
import os
import re
import shlex
import subprocess
import tempfile

from lib.harness import PATIENCE_S
from lib.member import PATIENT, Member, environment

AWKWARD = "it's a $name"
# A client that names its cluster gets as much time as the tests have, because they may run on a busy machine.
PROGRAM = """#!/bin/sh
case $1 in --endpoints | --discovery-srv) set -- %s "$@" ;; esac
exec %s "$@"
"""


def commands_in(message):
    """A command follows a colon, "run" or an indent, and ends its line."""
    return re.findall(r"(?:: |\brun |^ +)((?:copse|etcdctl) .*)$", message, re.M)


class Shell:
    """`with Shell() as shell` has copse and etcdctl in its PATH, and the server shell.other in COPSE_ENDPOINTS."""

    def __init__(self):
        self.other = Member()
        self.home = tempfile.mkdtemp(dir=self.other.dir)
        programs = tempfile.mkdtemp(dir=self.other.dir)
        for name, first_words in ("copse", []), ("etcdctl", ["etcdctl"]):
            text = PROGRAM % (shlex.join(PATIENT), shlex.join([os.path.abspath(os.environ["COPSE"]), *first_words]))
            # If we wrote it ourselves, the child of another thread could hold it open, and it could not be run.
            subprocess.run(["install", "/dev/stdin", os.path.join(programs, name)], input=text, text=True, check=True)
        self.env = environment(PATH=programs + os.pathsep + os.environ["PATH"], COPSE_ENDPOINTS=self.other.url)

    def __enter__(self):
        self.other.__enter__()
        return self

    def __exit__(self, *failure):
        self.other.__exit__(*failure)

    def state_of_other(self):
        """A write that fails shows in the counters of the store."""
        counters = {name: count for name, count in self.other.read("/v2/stats/store").items() if not name.startswith("gets")}
        return counters, self.other.index(), [self.other.read("/v2/" + path) for path in ("members", "auth/users", "auth/roles", "history")]

    def types(self, line, status=0, typed=""):
        """Runs LINE in self.home, and checks its exit STATUS unless that is None. TYPED is its input, such as a password."""
        before = self.state_of_other()
        done = subprocess.run(["sh", "-ec", line], cwd=self.home, env=self.env, input=typed, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        assert self.state_of_other() == before, "this has reached the other server: " + line
        assert status in (None, done.returncode), done
        return done

    def pastes(self, message, **how):
        """Runs the one command that MESSAGE advises."""
        commands = commands_in(message)
        assert len(commands) == 1, message
        return self.types(commands[0], **how)
