#!/usr/bin/env python3
# suites: quick release-address
"""`copse service install` refuses each kind of input on the host of another server, even with --overwrite."""
import sys

from system.service.helpers.hosts import run_on_hosts
from system.service.helpers.member_files import NOT_IN_USE, Files, refuses


def stranger_refuses(host, reason):
    """It even has the name and the address of the new member."""
    refuses(host, Files(host.lan, host.address), all_files=reason, new_cluster=reason, renewal=NOT_IN_USE, other_member=reason,
            other_cluster=reason)


def test_a_running_stranger(site):
    host = site.server()
    stranger_refuses(host, "runs another server: m1 at http://%s:2379" % host.address)
    assert host.until("get /k") == "first\n"


def test_a_stopped_stranger(site):
    host = site.server()
    host.must("systemctl stop copse")
    stranger_refuses(host, "has the data of another server")


if __name__ == "__main__":
    sys.exit(run_on_hosts())
