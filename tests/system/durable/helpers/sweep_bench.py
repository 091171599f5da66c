"""Runs a job of the sweep, each time from the same start. The process must have its own network, mounts and process ids."""
import collections
import contextlib
import dataclasses
import json
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import urllib.parse
from collections.abc import Callable
from pathlib import Path

from lib.acl import packed_acl
from lib.harness import PATIENCE_S, wait_for
from lib.member import PATIENT
from lib.probes import skipped_if_refused
from system.durable.helpers.sweep_jobs import KEYS
from system.durable.helpers.sweep_states import STORE, TESTED, keys

SETUP = shlex.quote(str(Path(__file__).resolve().with_name("sweep_setup.sh")))
OFFLINE = "serve", "restore", "verify", "dump", "init", "kept"  # these contact no server, and so need no patience
DISK_SIZE = 100000  # in blocks, and in inodes

Run = collections.namedtuple("Run", "status output errors state")  # the status of a hang is None


@dataclasses.dataclass
class Trouble:
    text: str = "no trouble"
    cause: str = ""  # a pattern that the message should match
    prefix: tuple = ()  # words before the command
    during: Callable = contextlib.nullcontext  # the command runs within this context
    has_effect: bool = False  # set after the run, so that a rising limit knows where to stop


def shell(script):
    subprocess.run(["bash", "-ec", script], stdout=subprocess.DEVNULL, timeout=PATIENCE_S, check=True)


def has_exited(process, wait_s):
    """Does not reap the process, so its group can still be signalled."""
    fd = os.pidfd_open(process.pid)
    ready = select.select([fd], [], [], wait_s)[0]
    os.close(fd)
    return bool(ready)


def served_keys(process, server):
    """Returns None if the server exits without serving."""
    found = wait_for(lambda: has_exited(process, 0.01) or keys(server), "the server neither serves nor exits")
    return None if found is True else found


def store_keys():
    STORE.ask("DELETE", "/v2/keys/app?recursive=true")
    for key, value in KEYS.items():
        STORE.put(key, urllib.parse.quote(value))


def give_acl(path):
    """Lets user 1 read the file."""
    entries = (1, 6, -1), (2, 4, 1), (4, 0, -1), (16, 4, -1), (32, 0, -1)
    with skipped_if_refused("ACLs in a tmpfs"):
        os.setxattr(path, "system.posix_acl_access", packed_acl(entries))


class Bench:
    """The job runs as USER in TOP/disk/here. No trouble reaches TOP/spare. TOP/start has copies of both, as the setup left them."""

    def __init__(self, job, top, user):
        self.job, self.top, self.user = job, top, user
        self.here, self.spare = top / "disk/here", top / "spare"
        self.make_host()
        url = os.environ["COPSE_ENDPOINTS"]
        # The store ends with the namespace.
        self.store = subprocess.Popen(["copse", "serve", "--data-dir", top / "store", "--advertise-client-urls", url])
        assert served_keys(self.store, STORE)
        store_keys()
        self.first_keys = keys()
        shell(f". {SETUP}; {job.setup}")
        if job.acl:
            give_acl(job.acl)
        shell(f"chown -R {user}:{user} {self.here} {self.spare}; cp -a --sparse=always {self.here} {self.spare} {top}/start")

    def make_host(self):
        """The disk has one block in use, because a tmpfs with a size of 0 has no limit."""
        os.umask(0o022)
        shell(f"""ip link set lo up
            mount -n -t tmpfs -o mode=755 none {self.top}
            install -D "$COPSE" {self.top}/bin/copse
            cd {self.top}
            mkdir disk spare start
            mount -n -t tmpfs -o nr_blocks={DISK_SIZE},nr_inodes={DISK_SIZE} none disk
            mkdir disk/here
            echo >disk/used
            echo 127.0.0.1 localhost store.test >hosts
            echo nameserver 127.0.0.1 >resolv.conf
            for file in hosts resolv.conf; do [ ! -e /etc/$file ] || mount -n --bind $file /etc/$file; done""")
        path = f"{self.top}/bin:/usr/bin:{os.environ['PATH']}"  # the user may not be able to run root's own Python
        os.environ.clear()
        os.environ.update(PATH=path, HOME=str(self.top), TMPDIR=str(self.spare), PATIENCE_S=str(PATIENCE_S),
                          COPSE_ENDPOINTS=f"http://{self.job.host}:{STORE.port}")
        os.chdir(self.here)

    def reset(self):
        for directory in self.here, self.spare:
            for path in list(directory.iterdir()):
                if path.is_dir():
                    shutil.rmtree(path)
                else:
                    path.unlink()
            start = self.top / "start" / directory.name
            if os.listdir(start):
                subprocess.run(["cp", "-aT", start, directory], check=True)
        if self.job.state is keys and keys() != self.first_keys:
            store_keys()

    def footprint(self):
        """Changes if a file does."""
        return {path: path.lstat().st_mtime_ns for path in self.here.rglob("*")}

    def run(self, trouble):
        """A server has succeeded if it serves, and its keys count as its output."""
        job, served = self.job, None
        words = [*trouble.prefix, "copse", *(() if job.verb in OFFLINE else PATIENT), *shlex.split(job.command)]
        output, errors = self.top / "output", self.top / "errors"
        with open(job.stdin, "rb") as stdin, open(output, "wb") as stdout, open(errors, "wb") as stderr, trouble.during():
            process = subprocess.Popen(words, stdin=stdin, stdout=stdout, stderr=stderr, env=os.environ | job.variables,
                                       user=self.user, group=self.user, extra_groups=[], start_new_session=True)
            if job.verb == "serve":
                served = served_keys(process, TESTED)
            if served:
                os.killpg(process.pid, signal.SIGTERM)
            hangs = not has_exited(process, PATIENCE_S)
            os.killpg(process.pid, signal.SIGKILL)
            status = process.wait()
        if job.verb == "lock":  # a lock that could not be released would expire
            STORE.ask("DELETE", "/v2/keys/lock?recursive=true")
        text = re.sub(job.varies, "", output.read_text(errors="replace"))
        if served and status >= 0:
            status, text = 0, json.dumps(served, sort_keys=True)
        return Run(None if hangs else status, text, errors.read_text(errors="replace"), job.state())
