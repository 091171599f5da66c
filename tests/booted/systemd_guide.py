"""The part `guide` of tools/try-systemd: all of examples/deliver-from-git, and then the accidents that its setup must survive."""
import os
import re
import shlex

from booted.helpers.logins import as_reader, check_that_no_key_is_left, mix_logins, reader_environment
from booted.helpers.systemd_machines import (MEMBERS, all_members_are_up, attempt, eventually, mark_this_boot, on, reboot, run_steps, sh,
                                             sign_in, ssh, wait_for_the_next_boot, write)
from lib.procedure import Manual, printed_commands
from system.week.helpers.guide_page import GIT, read_guide, type_guide

HOME = os.path.expanduser("~root")
DOCUMENTS = "/usr/local/share/doc/copse"
HOSTS = *MEMBERS, "ops", "test1", "web1", "web2", "web3"
TEMPLATE = "nginx/site.conf.j2"
# The check of pull finds this script before the real nginx. It stops the machine at once, and only once.
POWER_CUT = """#!/bin/sh
rm "$0"
%s
exec systemctl reboot --force --force
"""


def serves_its_site(host):
    assert sh("curl -sS %s:8080" % host).startswith("Welcome from"), host


def store(line):
    """Adds a line to the template of production, without a trial."""
    sh("echo '%s' >>%s && copse push --git . /prod && git checkout -q ." % (line, TEMPLATE))


def repair():
    sh("copse push --git . /prod && copse rollout --wait 2m")


def alert_fires(name):
    return ssh("ops", "curl -fsS localhost:9090/api/v1/alerts | jq -e '.data.alerts[] | select(.state == \"firing\") | .labels' | grep " + name)


def the_guide_works_as_typed():
    mix_logins(HOSTS)
    type_guide(read_guide(), HOME, reader_environment())
    check_that_no_key_is_left(HOSTS)
    os.environ.update(sign_in(HOME + "/prod/admin/env"), **GIT)
    os.chdir(HOME + "/repo")


def ops_is_set_up_from_the_pages_that_the_guide_names():
    manual = Manual()
    account, timer_settings, place, start = (step.blocks[0].command for step in manual.steps("backup-timer"))
    for command in account, timer_settings:
        sh(as_reader(command.replace("ssh 10.0.0.1", "ssh ops")))
    sh(as_reader("root-shell ops " + shlex.quote(place + start)))
    settings = re.search(r"^## Set up Prometheus\n.*?```yaml\n(.*?)```", manual.pages["monitor.md"], re.M | re.S)[1]
    write("ops", "/etc/prometheus/prometheus.yml", settings.replace("10.0.0.1:9100", "localhost:9100"))


def no_reload_has_waited_for_its_own_unit():
    for host in "test1", "web1", "web2":
        assert "--command-timeout" not in on(host, "journalctl -u 'copse-pull@*'"), host


def secrets_are_for_their_owner_alone():
    for host in "m1", "web1", "ops":
        assert on(host, "find /etc/copse -type f \\( -name '*password' -o -name '*key*' \\) -perm /077") == ""
    assert sh("find /root -maxdepth 1 -name '*.password' -perm /077") == ""


def the_timers_run():
    for timer in "copse-backup", "copse-metrics":
        assert on("ops", "systemctl list-timers --no-legend %s.timer" % timer).split()[0] != "-"
    assert on("ops", "stat -c %a /var/backups/copse/*.jsonl").startswith("600\n")
    on("ops", "copse restore $(ls /var/backups/copse/*.jsonl | head -n 1) --data-dir /tmp/restored")


def prometheus_sees_the_members():
    """From here on, the alerts wait for seconds in place of minutes."""
    on("ops", "sed -i 's/for: [0-9]*m/for: 1s/' %s/contrib/prometheus/copse.rules.yml" % DOCUMENTS)
    on("ops", "echo 'global: {scrape_interval: 2s, evaluation_interval: 1s}' >>/etc/prometheus/prometheus.yml && systemctl restart prometheus")
    eventually(ssh("ops", "promtool query instant http://localhost:9090 'sum(up{job=\"copse\"})' | grep '=> 3 '"))


def a_port_that_is_taken_fails_the_trial():
    sh("echo 'server { listen 22; }' >>" + TEMPLATE)
    assert "failed: health" in sh("copse push --git --canary 1 --reports /status/staging . /staging", status=6)
    sh("git checkout -q . && copse rollout --wait 2m")


def nginx_starts_although_a_bad_change_is_stored():
    store("nonsense;")
    eventually("test $(copse rollout /status/prod | grep -c ' failed') = 2")
    for _ in range(5):
        reboot("web1", "web2")
        serves_its_site("web1")
        serves_its_site("web2")
    assert " current" not in sh("copse rollout /status/prod/nginx", status=5)


def the_alert_fires_and_ends():
    on("ops", "systemctl start copse-metrics")
    eventually(alert_fires("CopseMachineNotCurrent"))
    repair()
    on("ops", "systemctl start copse-metrics")
    eventually("! " + alert_fires("CopseMachineNotCurrent"))


def cut_the_power_during_a_check(last_command=""):
    mark_this_boot("web1")
    write("web1", "/usr/local/sbin/nginx", POWER_CUT % last_command)
    on("web1", "chmod +x /usr/local/sbin/nginx")
    store("other nonsense;")
    wait_for_the_next_boot("web1")
    serves_its_site("web1")
    ready = on("web1", "systemctl show -P ActiveEnterTimestampMonotonic copse-pull@nginx")
    assert int(ready) <= int(on("web1", "systemctl show -P InactiveExitTimestampMonotonic nginx")), "nginx has not waited for pull"


def nginx_starts_after_a_power_cut_during_a_check():
    cut_the_power_during_a_check()
    repair()


def nginx_starts_after_such_a_power_cut_without_servers():
    """The route is that of the network namespace, so it lasts through the reboot."""
    cut_the_power_during_a_check("ip route add blackhole 10.0.0.0/30")
    on("web1", "ip route delete blackhole 10.0.0.0/30")
    repair()


def a_pull_that_is_stopped_goes_back_from_its_trial():
    on("test1", "sed -i 's/^bake:.*/bake: 10m/' /etc/copse/pull/nginx.yaml && systemctl restart copse-pull@nginx")
    sh("copse rollout --wait 2m && sed -i s/Welcome/Trying/ defaults.yaml")
    sh("copse push --git --canary 1 --reports /status/staging . /staging >../trial.log 2>&1 &")
    eventually("curl -s test1:8080 | grep Trying")
    sh("git checkout -q .")
    on("test1", "systemctl stop copse-pull@nginx")
    no_reload_has_waited_for_its_own_unit()
    assert on("test1", "systemctl show -P Result copse-pull@nginx") == "success\n"
    eventually("curl -s test1:8080 | grep Welcome")
    on("test1", "systemctl start copse-pull@nginx")


def a_daemon_that_a_locked_reload_starts_outlives_pull():
    sh("copse set /daemon 1 && copse user add ops --read /daemon --write /locks/daemon --generate >../ops.password")
    sh("scp ../ops.password ops:/etc/copse/")
    write("ops", "/etc/copse/pull/daemon.yaml",
          "endpoints: https://10.0.0.1:2379\nca-file: /etc/copse/ca.pem\nusername: ops\npassword-file: /etc/copse/ops.password\n"
          "key: /daemon\ndest: /etc/daemon\nreload: copse lock /locks/daemon -- nginx\n")
    on("ops", "systemctl start copse-pull@daemon")
    eventually("curl -fs ops")
    eventually(ssh("ops", "! pgrep -f '[c]opse lock'"))  # a reload that is interrupted ends with all that it has started
    on("ops", "systemctl restart copse-pull@daemon")
    sh("curl -fsS ops")


def logs_are_rotated():
    on("m1", "cp %s/contrib/systemd/copse.logrotate /etc/logrotate.d/copse" % DOCUMENTS)
    on("m1", "echo COPSE_ACCESS_LOG=/var/log/copse/access.log >>/etc/default/copse && systemctl restart copse")
    is_logged = "curl -s --cacert ../prod/ca.pem https://10.0.0.1:2379/v2/keys && " + ssh("m1", "test -s /var/log/copse/access.log")
    eventually(is_logged)
    on("m1", "logrotate --force /etc/logrotate.d/copse && test -s /var/log/copse/access.log.1")
    eventually(is_logged)


def a_machine_takes_at_boot_what_it_has_missed():
    on("web1", "systemctl stop copse-pull@nginx")
    sh("sed -i s/shop/market/ prod.yaml && copse push --git . /prod")
    reboot("web1")
    sh("copse rollout --wait 2m /status/prod")
    assert sh("curl -sS web1:8080") == "Welcome from the market\n"
    assert "went back" not in on("web1", "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID copse-pull@nginx)")


def a_host_with_an_open_server_is_refused():
    on("web3", "rm -r /etc/copse && systemctl start copse")
    install = printed_commands(sh("copse init ../other a=10.0.0.13 b=10.0.0.14 c=10.0.0.15"))[0]
    assert "another server" in sh(install, status=1)
    on("web3", "test ! -e /etc/copse/key.pem && systemctl is-active copse")


def all_come_back_after_a_reboot():
    reboot(*MEMBERS, "web1", "ops")
    serves_its_site("web1")
    all_members_are_up()
    sh("sed -i s/Welcome/Again/ defaults.yaml && copse push --git . /prod && copse rollout --wait 2m /status/prod")
    assert sh("curl -sS web1:8080").startswith("Again from")
    eventually("curl -s web1:9000 | grep Sale")
    on("ops", "systemctl is-active copse-metrics.timer copse-backup.timer")


def a_backup_that_fails_raises_an_alert():
    sh("echo other | copse user passwd backup")
    assert attempt(ssh("ops", "systemctl start copse-backup")).returncode != 0
    eventually(alert_fires("CopseTimerFailed"))


if __name__ == "__main__":
    run_steps([the_guide_works_as_typed, ops_is_set_up_from_the_pages_that_the_guide_names,
           secrets_are_for_their_owner_alone, the_timers_run, prometheus_sees_the_members,
               a_port_that_is_taken_fails_the_trial, nginx_starts_although_a_bad_change_is_stored, the_alert_fires_and_ends,
               nginx_starts_after_a_power_cut_during_a_check, nginx_starts_after_such_a_power_cut_without_servers,
               a_pull_that_is_stopped_goes_back_from_its_trial, a_daemon_that_a_locked_reload_starts_outlives_pull, logs_are_rotated,
               a_machine_takes_at_boot_what_it_has_missed, a_host_with_an_open_server_is_refused, all_come_back_after_a_reboot,
               no_reload_has_waited_for_its_own_unit, a_backup_that_fails_raises_an_alert],
              ("m1", "test1", "web1", "web2", "ops"))
