#!/usr/bin/env python3
# suites: address
"""What lets the same commands work for each login: receive, the start through sudo, and the commands that take the place of a root shell.
tools/try-systemd has a real sudo, with and without a password."""
import hashlib
import os
import sys

from system.service.helpers.hosts import run_on_hosts
from system.service.helpers.member_files import ELSEWHERE, Files, new_host, running_member


def received(host):
    return list(host.machine.dir.glob("run/copse-received-*"))


def test_each_installation_deletes_what_was_received(site):
    host, files = new_host(site)
    receive = files.pipe() + "copse service receive"
    host.must("umask 0; %s && %s" % (receive, receive))
    assert [path.stat().st_mode & 0o777 for path in received(host)] == [0o600]
    assert host.sh(receive + " m1.tar").returncode == 2
    assert "is empty" in host.sh("copse service receive </dev/null").stderr and not received(host)
    host.refuses("install --received", "send them to copse service receive again")
    host.refuses("install --received", "lacks its address", prefix=Files(site.lan, ELSEWHERE).pipe() + "copse service receive && ")
    assert not received(host)
    host.must(receive + " && copse service install --received --new-cluster")
    assert files.are_on(host) and not received(host)


def test_only_a_private_file_is_taken(site):
    host, files = new_host(site)
    host.must(files.pipe() + "copse service receive")
    (path,) = received(host)
    path.chmod(0o660)
    host.refuses("install --received", "not a private file")
    path.chmod(0o600)
    path.rename(path.with_name("other"))
    path.symlink_to("other")
    host.refuses("install --received", path.name)
    host.must(files.pipe() + "copse service receive && copse service install --received")


def test_sudo_gets_the_same_words_and_the_files(site):
    host, files = new_host(site)
    site.lan.write("refusing/sudo", '#!/bin/sh\nprintf "%s|" "$@"; ls /run/copse-received-* 2>&-; tar -tf - ./key.pem 2>&-; exit 7\n').chmod(0o755)
    user, start = "PATH=$LAN/refusing:$PATH unshare --user copse service ", "-u|root|--|%s|service|" % os.path.realpath(os.environ["COPSE"])
    done = host.sh(files.pipe() + user + "receive && " + user + "install --received --overwrite --dry-run=false")
    assert (done.returncode, done.stdout) == (7, start + "install|--overwrite|./key.pem\n") and not received(host)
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
