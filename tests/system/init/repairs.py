#!/usr/bin/env python3
# suites: slow
"""The steps that copse init prints for a repair, on hosts whose settings have a past. Scripts stand in for ssh and systemd."""
import re
import sys

from lib import page, quick_passwords
from lib.harness import Skipped, run, wait_for
from lib.lan import Impossible, Lan

HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
OWN_LINE = "max-connections: 777"


def as_root(lan, command):
    return lan.sh(". prod/admin/env; " + command)


def type_steps(lan, init):
    """Returns all that the steps print. The systemctl of these hosts does not wait until a member serves, so we do."""
    printed = ""
    for command in re.findall(r"^  (?!https:|#)(.*)", lan.must("copse init prod " + init), re.M):
        if re.search(r"copse .*status|^\.", command):
            wait_for(lambda c=command: has_worked(as_root(lan, c)), command, pause_s=0.2)
            continue
        done = as_root(lan, command)
        assert done.returncode == 0, done
        printed += done.stdout
        if started := re.match(r"ssh -n (\S+) 'systemctl (enable --now|restart)", command):
            ready = "copse --no-sync --endpoints https://%s:2379 ls --quorum" % started[1]
            wait_for(lambda c=ready: as_root(lan, c).returncode == 0, ready, pause_s=0.2)
    return printed


def has_worked(done):
    """An even number of members, or a busy machine, gives the exit status 5 too."""
    return done.returncode == 0 or re.match(r"(\d) of \1 members up", done.stdout)


def set_up(lan):
    for host in HOSTS:
        lan.sh("ssh %s 'systemctl stop copse; rm -rf /var/lib/copse /etc/copse /etc/default/copse'" % host)
    lan.must("rm -rf prod")
    type_steps(lan, "m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3")
    wait_for(lambda: as_root(lan, "copse set /a 1").returncode == 0, "no write", pause_s=0.2)


def test_a_rebuild_keeps_the_settings_of_the_hosts(lan):
    """The manual of 1.4.0 has left a list of all three members in the variables of m2."""
    set_up(lan)
    lan.must("copse init other unused=localhost")
    lan.write("10.0.0.2/etc/default/copse", 'ETCD_NAME="m2"\nETCD_INITIAL_CLUSTER_STATE="existing"\n'
              'ETCD_INITIAL_CLUSTER="m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380"\n')
    for host in HOSTS:
        lan.must("ssh %s 'systemctl disable --now copse'" % host)
    for host in HOSTS[0], HOSTS[2]:
        lan.must("ssh %s 'echo %s >>/etc/copse/copse.yaml'" % (host, OWN_LINE))
        lan.must("ssh %s 'cat >>/etc/copse/ca.pem' <other/ca.pem" % host)
    survivor = lan.must("ssh 10.0.0.1 'cat /etc/copse/*.*'")
    printed = type_steps(lan, "--rebuild m1 m2 m3").splitlines()
    assert printed.count(OWN_LINE) == 1 and lan.must("sed -n 4p other/ca.pem").strip() in printed, printed
    assert lan.must("ssh 10.0.0.1 'cat /etc/copse/*.*'") == survivor
    assert OWN_LINE in lan.must("ssh 10.0.0.3 cat /etc/copse/copse.yaml.old")
    assert as_root(lan, "copse --no-sync --endpoints https://10.0.0.3:2379 get --quorum /a").stdout == "1\n"


def test_the_replacement_of_the_wrong_member_stops_at_its_first_step(lan):
    set_up(lan)
    lan.machines["10.0.0.3"].power_off()
    check = re.findall(r"^  (.*)", lan.must("cp -r prod copy && copse init copy --replace m2"), re.M)[1]
    wait_for(lambda: as_root(lan, check).returncode == 5, "the check passes", pause_s=0.2)
    assert "Without m2, the members that are up are no majority" in as_root(lan, check).stderr
    type_steps(lan, "--replace m3")
    assert as_root(lan, "copse --no-sync --endpoints https://10.0.0.3:2379 get --quorum /a").stdout == "1\n"


def main():
    quick_passwords.use()
    with Lan() as lan:
        (lan.top / "bin/copse").unlink()
        page.write_patient_copse(lan.top / "bin/copse")
        try:
            lan.connect()
            for host in HOSTS:
                lan.add(host)
        except Impossible as why:
            raise Skipped(why) from why
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
