"""For the parts of tools/try-systemd. They run as root on the machine `admin`, and reach the others through ssh."""
import pathlib
import shlex
import subprocess
import sys
import time

from lib.harness import wait_for

MEMBERS = "m1", "m2", "m3"
INSTALL = """tar -x -f /mnt/copse.tar.gz -C /usr/local --strip-components=1
systemd-sysusers && systemd-tmpfiles --create copse.conf && systemctl daemon-reload"""

# systemd notes here who has booted it. Every part imports this module, so none can run a command before this check.
BOOTED_BY = pathlib.Path("/run/systemd/container")
if not BOOTED_BY.exists() or BOOTED_BY.read_bytes().strip() != b"boot-machines":
    sys.exit("This test runs only on the machines that tools/try-systemd boots. Anywhere else, it would change the computer itself, "
             "and the real hosts that have the manual's addresses. Run tools/try-systemd.")


def attempt(command):
    return subprocess.run(command, shell=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)


def sh(command, status=0):
    done = attempt(command)
    assert done.returncode == status, "%s ended with %d:\n%s" % (command, done.returncode, done.stdout)
    return done.stdout


def ssh(host, command):
    """Returns the command line that runs COMMAND on HOST. It ends soon if the host goes away."""
    return "ssh -o ConnectTimeout=5 -o ServerAliveInterval=1 -o ServerAliveCountMax=20 %s %s" % (host, shlex.quote(command))


def on(host, command):
    return sh(ssh(host, command))


def write(host, path, text):
    on(host, "printf %%s %s >%s" % (shlex.quote(text), path))


def eventually(command):
    wait_for(lambda: attempt(command).returncode == 0, command, pause_s=0.3)


def mark_this_boot(host):
    on(host, "touch /run/old-boot")


def wait_for_the_next_boot(host):
    eventually(ssh(host, "test ! -e /run/old-boot && systemctl is-system-running --wait | grep 'running\\|degraded'"))


def reboot(*hosts):
    for host in hosts:
        mark_this_boot(host)
        attempt(ssh(host, "reboot"))
    for host in hosts:
        wait_for_the_next_boot(host)


def all_members_are_up():
    eventually("copse status | grep '^3 of 3' && copse ls --quorum")


def sign_in(path):
    """Returns the variables that the file sets."""
    return dict(line.split("=", 1) for line in sh(". %s && env" % path).splitlines() if line.startswith("COPSE_"))


def run_steps(steps, hosts):
    """Each step builds on the one before, so the first failure ends all."""
    for step in steps:
        begin = time.monotonic()
        try:
            step()
        except AssertionError:
            for host in hosts:
                print("--- %s\n%s" % (host, attempt(ssh(host, "journalctl -n 25 -u 'copse*' -u nginx -u app -u prometheus -u etcd -u patroni")).stdout))
            raise
        print("ok   %s (%.0f s)" % (step.__name__, time.monotonic() - begin))
