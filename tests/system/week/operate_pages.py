#!/usr/bin/env python3
# suites: slow
"""The changes of doc/operate.md and doc/operate-plain.md, as they are typed. Scripts stand in for ssh and systemd."""
import re
import sys

from lib import quick_passwords
from lib.harness import run, wait_for
from lib.lan import Lan
from lib.procedure import chains_of
from system.week.plain_hosts import COMPUTER, HOSTS, M1, M4, PlainHosts

ALL = *HOSTS, M4, "10.0.0.5"


def clean(hosts):
    hosts.lan.must("rm -rf typed-variables prod")
    for host in ALL:
        hosts.lan.machines[host].power_off()
        hosts.lan.must("ssh %s rm -rf /var/lib/copse /var/lib/typed-variables /etc/default/copse /etc/copse" % host)


def type_and_paste(hosts, name):
    """Pastes the last group of commands that init prints, and returns their output."""
    return hosts.must(COMPUTER, chains_of(hosts.type(name)[COMPUTER])[-1])


def check_that_m1_has_the_limit(hosts):
    wait_for(lambda: re.search(r"^m1 .* of 2 GiB", hosts.attempt(COMPUTER, "copse status").stdout, re.M), "no limit", pause_s=0.2)


def check_that_a_new_value_needs_overwrite_and_a_variable_wins(hosts):
    _, edit, install, *_ = (step.blocks[0].command for step in hosts.manual.steps("change-setting"))
    hosts.must(COMPUTER, edit.replace("2G", "3G"))
    refused = hosts.attempt(COMPUTER, install)
    assert refused.returncode != 0 and "max-memory" in refused.stderr
    hosts.must(COMPUTER, install.replace("install", "install --overwrite"))
    assert "max-memory: 3G" in hosts.must(M1, "copse service show")
    assert "max-memory: 4G" in hosts.must(M1, "echo COPSE_MAX_MEMORY=4G >>/etc/default/copse; copse service show")


def test_a_cluster_from_init(hosts):
    clean(hosts)
    assert "3 of 3 members up" in type_and_paste(hosts, "set-up-init")
    hosts.type("change-setting")
    check_that_m1_has_the_limit(hosts)
    check_that_a_new_value_needs_overwrite_and_a_variable_wins(hosts)
    type_and_paste(hosts, "move-member-init")
    assert hosts.lan.machines["10.0.0.5"].pid("copse") and not hosts.lan.machines["10.0.0.2"].pid("copse")
    assert re.search("m4 has joined.*4 of 4 members up", type_and_paste(hosts, "add-member-init"), re.S)
    assert "3 of 3 members up" in type_and_paste(hosts, "remove-member-init")


def check_that_a_wrong_value_stops_no_member(hosts):
    _, edit, restart, _ = (step.blocks[0].command for step in hosts.manual.steps("change-setting-plain"))
    pid = hosts.lan.machines[M1].pid("copse")
    assert hosts.attempt(M1, edit.replace("MEMORY=2G", "CONNECTIONS=many") + restart).returncode != 0
    assert hosts.lan.machines[M1].pid("copse") == pid
    hosts.must(M1, "sed -i /many/d /etc/default/copse")


def undo_an_announcement(hosts):
    member_id = re.search(r"with ID (\w+)", hosts.type("add-member", [3])[COMPUTER])[1]
    for host in HOSTS:  # each member answers from its own list, which can lag behind
        ask = "copse --no-sync --endpoints http://%s:2379 member list" % host
        wait_for(lambda ask=ask: member_id in hosts.must(COMPUTER, ask), host + " does not list the new member", pause_s=0.2)
    for step in hosts.manual.steps("remove-member")[:2]:
        hosts.must(COMPUTER, step.blocks[0].command.replace("m3", member_id))


def test_a_cluster_with_plain_settings(hosts):
    clean(hosts)
    hosts.type("set-up-plain")
    check_that_a_wrong_value_stops_no_member(hosts)
    hosts.type("change-setting-plain")
    check_that_m1_has_the_limit(hosts)
    undo_an_announcement(hosts)
    hosts.type("add-member")
    hosts.type("remove-member", [1, 2, 3])
    assert hosts.must(COMPUTER, "copse status --wait 2m").startswith("3 of 3 members up")


def main():
    quick_passwords.use()
    with Lan() as lan:
        lan.use_patient_copse()
        lan.connect()
        for host in ALL:
            lan.add(host)
        return run(args=[PlainHosts(lan)])


if __name__ == "__main__":
    sys.exit(main())
