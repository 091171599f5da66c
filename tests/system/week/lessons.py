#!/usr/bin/env python3
# suites: slow long
"""The later lessons work as they stand after both choices of doc/server.md, and after a server for its own host was opened.
Scripts stand in for ssh, systemd and cron."""
import re
import sys

from lib import quick_passwords
from lib.harness import run, wait_for
from lib.lan import Lan
from lib.procedure import chains_of
from system.week.helpers.lesson_pages import MACHINES, steps_of, steps_of_one_file, type_steps
from system.week.helpers.plain_hosts import COMPUTER, HOSTS, M1, M3, PlainHosts, with_stand_ins

APP = """#!/bin/sh
trap 'kill $!; exit 0' TERM
cat /etc/app.conf
sleep 3600 &
echo $$ >"$2"
wait
"""
NAMED = {COMPUTER: [COMPUTER], "`m1`": [M1], "the host of the backup timer": [M1], "each host with a timer": [M1],
         "each member": [M1], "each machine": [], "`web1`": ["web1"]}
RUN_TIMER = with_stand_ins("systemctl start copse-backup")
# secure-later.md shows three members.
ONE_MEMBER = {" m2=10.0.0.2 m3=10.0.0.3": "", ",https://10.0.0.2:2379,https://10.0.0.3:2379": "", "3 of 3": "1 of 1",
              "http://10.0.0.2:2379": "http://10.0.0.1:2379", "runuser -u copse -- ": ""}


def replaced(text, replacements):
    for old, new in (replacements or {}).items():
        text = text.replace(old, new)
    return text


class Reader(PlainHosts):
    """Begins with bare hosts, and has a single server."""

    def __init__(self, lan):
        super().__init__(lan)
        lan.must("rm -rf prod certs backups typed-variables *.password *.jsonl")
        for host in lan.machines:
            self.reinstall(host)

    def reinstall(self, host):
        self.lan.machines[host].power_off()
        self.lan.must("ssh %s 'rm -rf /var/lib/[!u]* /var/lib/units/* /etc/app.conf /etc/copse /etc/default/copse /etc/cron.d; "
                      "mkdir -p /etc/copse/pull /etc/cron.d'" % host)

    def follow(self, name, numbers=(), replacements=None):
        """Types these steps of a procedure, or all. Returns what the last has printed."""
        steps, printed = self.manual.steps(name), ""
        for step in [steps[number - 1] for number in numbers] or steps:
            if not step.blocks:
                (chain,) = chains_of(printed)
                printed = self.must(COMPUTER, "exec 2>&1\n" + chain)
                assert re.search(r"reports? `(.*?)`", step.text)[1] in printed
            for block in step.blocks:
                for host in [replacements["10.0.0.4"]] if block.hosts == "`m4`" else NAMED[block.hosts]:
                    printed = self.type_block(host, block, replacements)
        return printed

    def type_block(self, host, block, replacements):
        command, says = with_stand_ins(replaced(block.command, replacements)), replaced(block.says, replacements)

        def succeeds():
            done = self.attempt(host, command)
            has_succeeded = done.returncode == 0 and says in done.stdout
            assert has_succeeded or block.waits, done
            return has_succeeded and done

        printed = wait_for(succeeds, command, pause_s=0.2).stdout
        if "/etc/cron.d/" in command:
            wait_for(lambda: self.run_cron_job("web1").returncode == 0, "the cron job fails", pause_s=0.2)
        return printed

    def run_cron_job(self, host):
        """cron would end the command at a percent sign."""
        job = re.fullmatch(r"(?:\* ){5}root ([^%\n]+)\n", self.must(host, "cat /etc/cron.d/*"))[1]
        return self.attempt(host, "env -i PATH=/usr/bin:/bin " + job)

    def type_console(self, steps):
        type_steps(". ./typed-variables", steps, self.lan.top, self.lan.environment())


def check_the_cron_job(reader, host):
    """Its password is private, and cron reports a refusal."""
    assert reader.must(host, "stat -c %a /etc/copse/jobs.netrc") == "600\n"
    reader.must(host, "sed -i.good 's/password /&x/' /etc/copse/jobs.netrc")
    refused = reader.run_cron_job(host)
    assert refused.returncode != 0 and "401" in refused.stderr
    reader.must(host, "mv /etc/copse/jobs.netrc.good /etc/copse/jobs.netrc")


def check_that_m1_does_not_start_without_its_data(lan):
    server = lan.machines[M1]
    lan.must("ssh 10.0.0.1 'systemctl stop copse && rm -r /var/lib/copse/* /var/lib/units/copse.log && systemctl start copse'")
    wait_for(lambda: server.pid("copse") is None, "the server runs without its data")
    assert "member.founded" not in server.log("copse"), server.log("copse")


def type_the_backup_page(reader):
    """The hidden lines of this page and of security.md only start a server, so a reader who has one does without them."""
    reader.type_console([step for step in steps_of("backup.md") if step.is_shown()])
    reader.follow("backup-timer")
    reader.follow("copy-backups")
    assert reader.must(COMPUTER, "find backups -type f -perm /077; grep -c /demo/app/port backups/latest.jsonl") == "1\n"
    check_that_m1_does_not_start_without_its_data(reader.lan)
    reader.must(COMPUTER, "cp backups/latest.jsonl monday.jsonl")
    reader.follow("restore", replacements=ONE_MEMBER)


def type_one_file(reader):
    reader.type_console(steps_of_one_file("ssh -n"))
    machines, loads = reader.lan.machines, "workers = 4\nworkers = 8\nworkers = 4\n"
    assert all(machines[host].log("app").startswith(loads) for host in MACHINES)
    reader.must("web3", "echo oops >/etc/app.conf && systemctl reload copse-pull@app")
    wait_for(lambda: machines["web3"].log("app") == loads + "workers = 4\n", "the restored file is not loaded")
    for host in MACHINES:
        machines[host].power_off()


def type_the_later_lessons(reader):
    type_the_backup_page(reader)
    type_one_file(reader)
    reader.type_console([step for step in steps_of("security.md") if step.is_shown()])
    assert reader.must(COMPUTER, "copse get /motd") == "hello\n"


def check_the_grown_cluster(reader, scheme):
    """Its last step has started m1 again."""
    read_at_m1 = "copse --no-sync --endpoints %s://10.0.0.1:2379 get /motd" % scheme
    wait_for(lambda: reader.attempt(COMPUTER, read_at_m1).stdout == "still here\n", "m1 does not catch up", pause_s=0.2)
    as_guest = "COPSE_USERNAME= COPSE_PASSWORD_FILE= copse --no-sync --endpoints %s://10.0.0.3:2379 get /motd" % scheme
    assert "requires user authentication" in reader.attempt(COMPUTER, as_guest).stderr
    assert "auth.disabled" not in reader.lan.machines[M3].log("copse")
    check_that_m1_does_not_start_without_its_data(reader.lan)


def follow_the_page(lan, choice, scheme):
    reader = Reader(lan)
    reader.must("web1", "rm -r /etc/copse")  # the cron job's host needs no copse
    reader.follow("start-server", replacements={"m1=10.0.0.1": "m1=10.0.0.1" + choice})
    reader.follow("cron-job")
    check_the_cron_job(reader, "web1")
    reader.must("web1", "rm /etc/copse/ca.pem; mkdir /etc/copse/pull")
    type_the_later_lessons(reader)

    assert not re.search("Warning|Note|ETCD_|survive no more", reader.follow("grow-server"))
    reader.type_console(steps_of("server.md"))
    check_the_grown_cluster(reader, scheme)


def test_after_the_page_with_tls(lan):
    follow_the_page(lan, "", "https")


def test_after_the_page_with_plain_http(lan):
    follow_the_page(lan, " --plain", "http")


def open_a_server_for_its_own_host(reader):
    reader.follow("own-host")
    reader.follow("open-server")
    reader.must(COMPUTER, "ssh -n 10.0.0.1 cat /var/lib/root.password >root.password\n"
                "export COPSE_ENDPOINTS=http://10.0.0.1:2379 COPSE_USERNAME=root COPSE_PASSWORD_FILE=$PWD/root.password")


def test_after_a_server_was_opened(lan):
    reader = Reader(lan)
    open_a_server_for_its_own_host(reader)
    type_the_later_lessons(reader)

    reader.follow("grow-single")
    for n in 2, 3:
        member = {",10.0.0.4": "", ",http://10.0.0.4:2379": "", "m4": f"m{n}", "10.0.0.4": f"10.0.0.{n}", "4 of 4": f"{n} of {n}"}
        reader.follow("add-member", range(2, 6), member)
    reader.type_console(steps_of("server.md"))
    check_the_grown_cluster(reader, "http")


def test_after_tls_was_added(lan):
    reader = Reader(lan)
    open_a_server_for_its_own_host(reader)
    reader.follow("make-certificates", replacements=ONE_MEMBER)
    reader.follow("peer-tls", [1, 2, 3, 5, 6, 7, 8], ONE_MEMBER)  # step 4 is for three or more members
    reader.follow("client-tls", replacements=ONE_MEMBER)
    reader.must(M1, RUN_TIMER)
    type_the_later_lessons(reader)


def test_a_server_for_one_host_is_complete_and_survives_the_loss_of_its_host(lan):
    reader = Reader(lan)
    reader.follow("own-host")
    reader.must(M1, with_stand_ins("systemctl restart copse"))
    wait_for(lambda: reader.attempt(M1, "copse get --quorum /motd").stdout == "hello\n", "the server does not restart", pause_s=0.2)
    assert "requires user authentication" in reader.must(M1, "curl -s http://127.0.0.1:2379/v2/keys/")
    reader.follow("own-host", [4])  # the step of the timer must work twice
    reader.follow("copy-backups")
    backups = lan.top / "backups"
    latest = (backups / "latest.jsonl").read_bytes()
    assert len(list(backups.glob("*.jsonl"))) >= 3 and b'"file":"/motd"' in latest and b'{"event":' not in latest

    password = reader.must(M1, "cat root.password").strip()
    check_that_m1_does_not_start_without_its_data(lan)
    reader.reinstall(M1)
    reader.must(M1, "echo COPSE_INITIAL_CLUSTER_STATE=existing >>/etc/default/copse")  # it has no name and no address
    reader.must(COMPUTER, "cp backups/latest.jsonl monday.jsonl")
    reader.follow("restore", range(2, 6))
    wait_for(lambda: reader.attempt(M1, "copse -u root:%s get --quorum /motd" % password).stdout == "hello\n", "no key", pause_s=0.2)
    assert lan.sh("curl -s http://10.0.0.1:2379/health").returncode == 7  # the connection is refused


def test_a_shell_that_is_not_logged_in_replaces_no_settings(lan):
    reader = Reader(lan)
    reader.must(M1, "mkdir copse-timer && echo good >copse-timer/backup.conf")
    assert "log in first" in reader.attempt(COMPUTER, reader.manual.steps("backup-timer")[1].blocks[0].command).stderr
    assert reader.must(M1, "cat copse-timer/backup.conf") == "good\n"


def main():
    quick_passwords.use()
    with Lan() as lan:
        lan.use_patient_copse()
        lan.write("units/app", APP).chmod(0o755)
        lan.connect()
        for host in HOSTS:
            lan.add(host)
        for host, address in MACHINES.items():
            lan.add(host, address)
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
