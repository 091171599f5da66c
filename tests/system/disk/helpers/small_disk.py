"""Small file systems in a mount namespace, and a file that fills one."""
import os
import subprocess
import sys
import tempfile

from lib.harness import check_names
from lib.loader import LAUNCHER
from lib.probes import needs_mounts

ROOM_MIB = 48  # for the data, of which the log takes 5 at first and 16 soon
INSIDE = "COPSE_TEST_INSIDE"


def enter(program, disks=1, room_mib=ROOM_MIB):
    """Starts PROGRAM anew where it may mount, on a small file system that INSIDE names, or with several: 1 and so on in
    that. Gives the exit code."""
    check_names(sys.argv[1:])
    needs_mounts()
    top = tempfile.mkdtemp(prefix="copse-full-")
    mount = 'mount -t tmpfs -o size=%dm copse-test "$0"' % room_mib
    for i in range(1, disks + 1 if disks > 1 else 1):
        mount += ' && mkdir "$0/%d" && mount -t tmpfs -o size=%dm copse-test "$0/%d"' % (i, room_mib, i)
    mount += ' && exec "$@"'
    may = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", mount, top]
    try:
        command = may + [sys.executable, LAUNCHER, os.path.abspath(program)]
        return subprocess.run(command, env=dict(os.environ, **{INSIDE: top})).returncode
    finally:
        os.rmdir(top)


class Filler:
    """A file that takes all the room there is, but KEEP bytes."""

    def __init__(self, top):
        self.path = os.path.join(top, "filler")

    def take(self, keep=0):
        with open(self.path, "wb", buffering=0) as f:
            try:
                while True:
                    f.write(b"\1" * 65536)
            except OSError:
                pass
            f.truncate(max(0, f.tell() - keep))

    def give(self):
        os.remove(self.path)
