#!/usr/bin/env python3
# suites: address
"""`copse service show && systemctl restart copse` restarts a server only if it can start, and stops at nothing that is uncertain."""
import re
import sys

from lib.harness import needs
from system.service.helpers.hosts import run_on_hosts
from system.service.helpers.member_files import append, new_host

CANNOT, WARNING = "cannot start with these settings", "Warning: the server could not start now"


def show(host, *settings):
    """Returns the exit status and the messages of the command, for which alone the host has these further SETTINGS."""
    before, variables = host.state(), host.variables.read_text()
    host.set(*("COPSE_" + setting for setting in settings))
    done = host.sh("copse service show")
    host.variables.write_text(variables)
    assert host.state() == before
    return done.returncode, done.stderr


def fails(host, setting, reason):
    status, said = show(host, setting)
    assert status == 1 and CANNOT in said and reason in said
    return said


def warns(host, setting, reason):
    status, said = show(host, setting)
    assert status == 0 and WARNING in said and reason in said
    return said


def test_a_new_wal_dir_passes_once_the_log_is_moved(site):
    host, setting = site.server(), "WAL_DIR=/var/lib/copse/fast"
    assert show(host, "WAL_DIR=/var/lib/copse/member/wal") == (0, "")  # while the server holds its ports
    fails(host, setting, "make that directory")
    assert show(host, setting, "LISTEN_METRICS_URLS=http://10.0.1.9:2381")[0] == 1  # what only causes a warning excuses nothing
    host.must("systemctl stop copse && mkdir /var/lib/copse/fast")
    host.must(re.search("to move it, (mv .*)", fails(host, setting, "not in --wal-dir"))[1])
    assert show(host, setting) == (0, "") and not (host.data / "member/wal").exists()
    host.set("COPSE_" + setting)
    host.start()
    assert host.until("get /k") == "first\n"
    fails(host, setting + "er", "not in --wal-dir")
    host.must("systemctl stop copse; for file in /var/lib/copse/fast/*.wal; do yes | head -c 9999 >$file; done")
    assert show(host) == (0, "")  # a repair follows


def test_a_running_server_would_not_find_its_data(site):
    host, setting = site.server(), "DATA_DIR=/var/lib/copse/elsewhere"
    assert show(host) == (0, "")
    status, said = show(host, setting)
    assert status == 0 and "the server runs, but its data is not in /var/lib/copse/elsewhere" in said
    assert show(host, setting, "PROXY=on", "JOIN=10.0.0.250") == (0, "")  # a proxy has no data
    host.must("systemctl stop copse")
    assert show(host, setting) == (0, "")


def test_a_low_port_needs_a_capability_or_a_socket_unit(site):
    needs("setpriv")
    host = site.host()
    low_port, low_peer_port = "ADDRESS=%s:443:2380" % host.address, "ADDRESS=%s:2379:444" % host.address
    assert show(host, low_port) == (0, "")
    host.drop_in("CapabilityBoundingSet=~CAP_NET_BIND_SERVICE")
    for setting in low_port, low_peer_port, "LISTEN_METRICS_URLS=http://0.0.0.0:81":
        fails(host, setting, "ports below 1024")
    assert show(host, low_peer_port, "PROXY=on", "JOIN=10.0.0.250") == (0, "")  # a proxy opens no peer port
    for command in "systemctl enable --now copse.socket", "copse service disable":
        host.must(command)
        assert show(host, low_port) == (0, "")


def test_an_address_or_the_data_may_come_later(site):
    host = site.host()
    warns(host, "LISTEN_METRICS_URLS=http://10.0.1.9:2381", "does not have the address")
    warns(host, "INITIAL_CLUSTER=m2=http://10.0.0.250:2380", "m1")
    assert "sesame" not in warns(host, "INITIAL_CLUSTER=m1=http://kim:sesame@10.0.0.250:x", "initial-cluster")
    assert show(host, "INITIAL_CLUSTER_STATE=existing", "WAL_DIR=/var/lib/copse/fast") == (0, "")


def test_show_and_install_refuse_the_same_values(site):
    host, files = new_host(site)
    yaml = files.m1 / "copse.yaml"
    original = yaml.read_text()
    append(yaml, "max-memory: 1500M\naudit-log: /var/lib/audit\nlisten-metrics-urls: http://127.0.0.1:2381\n")
    files.install(host)
    assert show(host) == (0, "")
    for name, value, reason in ("max-memory", "1.5G", "such as 512M"), ("audit-log", "/var/lib", "Is a directory"):
        fails(host, "%s=%s" % (name.upper().replace("-", "_"), value), reason)
        yaml.write_text(original + "%s: %s\n" % (name, value))
        files.are_refused(host, reason, options="--overwrite")


if __name__ == "__main__":
    sys.exit(run_on_hosts())
