"""What this system allows a test to do. Standard library only.

Each probe is a fixed command, which runs once, and skips the case if it fails. A test's own commands must never decide on a skip,
because a typo in one would then turn the test off without a failure.
"""
import contextlib
import errno
import functools
import os
import subprocess
import tempfile

from lib.harness import Skipped, needs

# Root needs no user namespace, and keeps its power over other users' files without one.
OWN_MOUNTS = "unshare", "-m" if os.geteuid() == 0 else "-rm"
SYSTEM_PYTHON = "/usr/bin/python3"  # Debian's has python3-jinja2


@functools.cache
def refusal(*command):
    """Returns the last line of the command's errors, or None if it succeeds."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return done.stderr.strip().rpartition("\n")[2] if done.returncode != 0 else None


def probe(what, *command):
    needs(command[0])
    if refusal(*command) is not None:
        raise Skipped("this system allows no %s: %s" % (what, refusal(*command)))


def has_jinja():
    return os.path.exists(SYSTEM_PYTHON) and refusal(SYSTEM_PYTHON, "-Ic", "import jinja2") is None


def needs_mounts(unshare=("unshare", "-rm")):
    """UNSHARE has the words with which the test gets its mount namespace."""
    probe("mounts of our own", *unshare, "sh", "-ec", "mount -n -t tmpfs none /tmp; mount -n --bind /tmp /tmp")


def needs_overlays():
    with tempfile.TemporaryDirectory() as directory:
        probe("overlays in the temporary directory", *OWN_MOUNTS, "sh", "-ec",
              'cd "$0"; mkdir l u w; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w,redirect_dir=off none l', directory)


def needs_host_names():
    probe("host name of our own", "unshare", "-ru", "hostname", "a")


def needs_process_ids():
    probe("PID namespace", "unshare", "-rmpf", "--mount-proc", "--kill-child", "true")


def needs_other_users():
    """Only root has them, and not in every container."""
    probe("change of the user", "setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "--bounding-set", "-all", "true")


def needs_other_user_who_reads_all():
    needs_other_users()
    probe("passing on of capabilities", "setpriv", "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search", "true")


def needs_links():
    """For a test that has its own network."""
    probe("links between networks", "unshare", "-n", "ip", "link", "add", "type", "veth")


def needs_slow_links():
    """For a test that has its own network."""
    probe("slow links", "unshare", "-n", "sh", "-ec", """PATH=$PATH:/usr/sbin:/sbin
        tc qdisc add dev lo root tbf rate 1mbit burst 64k limit 1m; tc qdisc replace dev lo root handle 1: htb
        tc filter add dev lo parent 1: protocol ip u32 match u32 0 0""")


def needs_tracing():
    probe("tracing", "strace", "-o", os.devnull, "true")


@contextlib.contextmanager
def skipped_if_refused(what, *other_errors):
    """For a system call. Only a missing permission or feature, or one of OTHER_ERRORS, skips the case."""
    try:
        yield
    except OSError as error:
        if error.errno not in (errno.EPERM, errno.EACCES, errno.EROFS, errno.ENOTSUP, *other_errors):
            raise
        raise Skipped("this system allows no %s: %s" % (what, error)) from error
