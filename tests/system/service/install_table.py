#!/usr/bin/env python3
# suites: release-address
"""Gives each kind of host each kind of input for `copse service install`. A refusal changes no file and no process, and --overwrite
does not override it. strangers.py has the hosts of other servers."""
import shutil
import ssl
import sys

from system.service.helpers.hosts import run_on_hosts
from system.service.helpers.member_files import ELSEWHERE, EXISTING, NOT_IN_USE, RENEWAL, Files, new_host, refuses, running_member

OTHER_KEY = "the key in key.pem does not match the certificate"
OTHER_ADDRESS = "lacks its address, " + ELSEWHERE
NOT_FIRST = "--new-cluster is only for the first start"


def is_enabled(host):
    return "UnitFileState=enabled" in host.must("systemctl show copse")


def takes_without_a_start(host, files, options="", **what):
    assert files.install(host, options, **what).endswith("m1 has its files, and was not started.\n")
    assert files.are_on(host) and not host.machine.pid("copse") and not is_enabled(host)
    assert host.variables.read_text().count(EXISTING) == 1


def takes_any_first_member(make_host):
    """To such a host, the files of another cluster are as good as any."""
    host = make_host()
    files = Files(host.lan, host.address)
    refuses(host, files, renewal=NOT_IN_USE, other_member=OTHER_ADDRESS)
    takes_without_a_start(host, files)

    host = make_host()
    files = Files(host.lan, host.address)
    said = files.install(host, "--new-cluster")
    assert said.endswith("m1 runs at https://%s:2379.\n" % host.address)
    assert files.are_on(host) and is_enabled(host) and host.variables.read_text().endswith(EXISTING)
    files.wait_until_up()
    return host, said


def test_a_used_host(site):
    def used_host():
        host = site.server()
        host.set("ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:2379", "COPSE_MAX_MEMORY=300M", "COPSE_JOIN=" + ELSEWHERE)
        host.must("copse service disable && copse service set-aside && systemctl enable copse")
        return host

    host, said = takes_any_first_member(used_host)
    for name in "COPSE_NAME", "COPSE_ADDRESS", "ETCD_LISTEN_CLIENT_URLS", "COPSE_JOIN":
        assert "Commented out in /etc/default/copse: %s\n" % name in said
    assert "\nCOPSE_MAX_MEMORY=300M\n" in host.variables.read_text()
    kept, = host.variables.parent.glob("copse.old-*")
    assert kept.name in said and kept.read_text() + EXISTING == host.variables.read_text().replace("#", "")


def test_a_new_host(site):
    takes_any_first_member(lambda: new_host(site)[0])


def test_this_member_runs(site):
    host, files = running_member(site)
    before = host.state()
    for options in "", "--new-cluster":
        assert "keeps running" in files.install(host, options)
        assert host.state() == before
    refuses(host, files, other_member="runs another server", other_cluster="runs another server", other_members_renewal=OTHER_KEY,
            other_clusters_renewal=OTHER_KEY)
    for names in RENEWAL, ".":
        old = (host.settings / "cert.pem").read_text()
        files.init("--renew")
        assert "m1 uses this certificate.\n" in files.install(host, names=names)
        assert ssl.get_server_certificate((host.address, 2379)) == (files.m1 / "cert.pem").read_text() != old
        assert max(host.settings.glob("cert.pem.old-*")).read_text() == old
    assert files.are_on(host) and host.machine.pid("copse") == before[0] and is_enabled(host)


def stays_stopped(host, files):
    for names in ".", RENEWAL:
        files.init("--renew")
        takes_without_a_start(host, files, names=names)


def test_this_member_is_stopped(site):
    host, files = running_member(site)
    host.disable()
    refuses(host, files, new_cluster=NOT_FIRST, other_member="has the data of another server",
            other_cluster="has the data of another server", other_members_renewal=OTHER_KEY, other_clusters_renewal=OTHER_KEY)
    stays_stopped(host, files)
    assert "last write" in host.must("copse service show")


def test_this_member_is_wiped(site):
    host, files = running_member(site)
    host.disable()
    shutil.rmtree(host.data / "member")
    files.are_refused(host, NOT_FIRST, "comes from COPSE_INITIAL_CLUSTER_STATE", options="--new-cluster --overwrite")
    refuses(host, files, other_member=OTHER_ADDRESS, other_members_renewal=OTHER_KEY, other_clusters_renewal=OTHER_KEY)
    stays_stopped(host, files)
    foreign = Files(site.lan, host.address)
    assert "Add those" not in foreign.are_refused(host, "ca.pem: certificate 1", "from another server", "--overwrite")
    takes_without_a_start(host, foreign, "--overwrite")
    assert [path.read_bytes() for path in host.settings.glob("key.pem.old-*")] == [(files.m1 / "key.pem").read_bytes()]


if __name__ == "__main__":
    sys.exit(run_on_hosts())
