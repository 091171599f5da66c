#!/usr/bin/env python3
# suites: address
"""What lets the same commands work for each login: receive, the start through sudo, and the commands that take the place of a root shell.
tools/try-systemd has a real sudo, with and without a password."""
import contextlib
import hashlib
import os
import pathlib
import signal
import stat
import sys

from lib.harness import wait_for
from system.service.helpers.hosts import run_on_hosts
from system.service.helpers.member_files import ELSEWHERE, Files, new_host, running_member


def socket_of(host):
    return host.machine.dir / "lib/.copse-received"


def holders(host):
    """Returns the ids of the processes that hold an archive on this host."""
    network, found = os.readlink("/proc/%d/ns/net" % int((host.machine.dir / "holder").read_text())), []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/net") == network and (process / "cmdline").read_bytes().endswith(b"service\0receive\0"):
                found.append(int(process.name))
    return found


def check_that_nothing_is_left(host):
    wait_for(lambda: not holders(host), "a process still holds the archive")
    assert not socket_of(host).exists()


def test_each_installation_uses_up_what_was_received(site):
    host, files = new_host(site)
    receive = files.pipe() + "copse service receive"
    assert host.sh(receive + " m1.tar").returncode == 2
    assert "is empty" in host.sh("copse service receive </dev/null").stderr
    host.refuses("install --received", "send them to copse service receive again")
    host.refuses("install --received", "lacks its address", prefix=Files(site.lan, ELSEWHERE).pipe() + "copse service receive && ")
    check_that_nothing_is_left(host)
    host.must(receive + " && copse service install --received --new-cluster")
    assert files.are_on(host)
    check_that_nothing_is_left(host)


def test_no_key_stays_if_no_installation_follows(site):
    """The signal stands for the end of the two minutes, for which the part `one-file` of tools/try-systemd waits."""
    host, files = new_host(site)
    host.must("umask 0; " + files.pipe() + "copse service receive")
    assert not [path for path in host.machine.dir.rglob("*") if path.is_file() and b"PRIVATE KEY" in path.read_bytes()]
    assert socket_of(host).stat().st_mode == stat.S_IFSOCK | 0o700
    (holder,) = holders(host)
    os.kill(holder, signal.SIGALRM)
    wait_for(lambda: not holders(host), "the process outlives its time")
    host.refuses("install --received", "send them to copse service receive again")
    check_that_nothing_is_left(host)


def test_the_archive_outlasts_the_signals_of_a_logout(site):
    host, files = new_host(site)
    host.must(files.pipe() + "copse service receive")
    (holder,) = holders(host)
    for number in signal.SIGTERM, signal.SIGHUP:
        os.kill(holder, number)
    host.must("copse service install --received")
    assert files.are_on(host)


def test_only_the_newest_archive_is_installed(site):
    host, files = new_host(site)
    receive = files.pipe() + "copse service receive"
    host.must(Files(site.lan, ELSEWHERE).pipe() + "copse service receive")
    host.must(receive + " && copse service install --received --dry-run")
    assert "is empty" in host.sh(receive + " && copse service receive </dev/null").stderr
    host.refuses("install --received", "no files are waiting")
    for holder in holders(host):
        os.kill(holder, signal.SIGALRM)


def test_receive_needs_only_a_home_directory(site):
    host, files = new_host(site)
    for setting in "unset HOME; ", "HOME=/none; ":
        done = host.sh(setting + files.pipe() + "copse service receive")
        assert done.returncode == 1 and "HOME" in done.stderr and not holders(host)
    host.must("TMPDIR=/none; " + files.pipe() + "copse service receive && copse service install --received")
    assert files.are_on(host)


def test_sudo_gets_the_same_words_and_the_files(site):
    host, files = new_host(site)
    site.lan.write("refusing/sudo", '#!/bin/sh\nprintf "%s|" "$@"; ls ~/.copse-received 2>&-; tar -tf - ./key.pem 2>&-; exit 7\n').chmod(0o755)
    user, start = "PATH=$LAN/refusing:$PATH unshare --user copse service ", "-u|root|--|%s|service|" % os.path.realpath(os.environ["COPSE"])
    done = host.sh(files.pipe() + user + "receive && " + user + "install --received --overwrite --dry-run=false")
    assert (done.returncode, done.stdout) == (7, start + "install|--overwrite|./key.pem\n")
    check_that_nothing_is_left(host)
    assert host.sh(user + "restore --initial-cluster 'a=b c' -- -file").stdout == start + "restore|--initial-cluster=a=b c|--|-file|"


def test_restart(site):
    host = site.server()
    pid = host.machine.pid("copse")
    host.must("copse service restart")
    assert host.machine.pid("copse") not in (pid, None)
    host.disable()
    assert "COPSE_JOIN=" in host.must("copse service restart --join %s,%s" % (host.address, ELSEWHERE))
    assert "is running, and is enabled" in host.must("copse service show") and host.until("get /k") == "first\n"
    good, pid = host.variables.read_text(), host.machine.pid("copse")
    host.set("COPSE_CERT_FILE=/none", "COPSE_LISTEN_CLIENT_URLS=https://%s:2379" % host.address)
    assert "cannot start" in host.sh("copse service restart").stderr
    host.variables.write_text(good)
    host.lose()
    done = host.sh("copse service restart")
    assert done.returncode == 1 and "no intact data" in done.stderr and host.machine.pid("copse") == pid


def test_disable_checks_the_key(site):
    host, files = new_host(site)
    disable = "disable --if-key " + hashlib.sha256((files.m1 / "key.pem").read_bytes()).hexdigest()
    host.refuses(disable, "key.pem: No such file")
    files.install(host, "--new-cluster")
    for words in disable[:-1], "disable --if-key=":
        host.refuses(words, "another key.pem")
    assert "The server is stopped" in host.must("copse service " + disable)


def test_a_new_key_is_only_for_the_same_member(site):
    host, files = running_member(site)
    renamed, elsewhere, fresh = Files(site.lan, ELSEWHERE, host.address), Files(site.lan, ELSEWHERE), Files(site.lan, host.address)
    fresh.are_refused(host, "another server", '"Replace the keys" in security.md', options="--overwrite")
    renamed.are_refused(host, "needs the files of this host's member", options="--new-key --overwrite", member="m2")
    elsewhere.are_refused(host, options="--new-key --overwrite")
    fresh.are_refused(host, "--overwrite", options="--new-key")
    fresh.install(host, "--new-key --overwrite")
    assert fresh.are_on(host) and not files.are_on(host)


if __name__ == "__main__":
    sys.exit(run_on_hosts())
