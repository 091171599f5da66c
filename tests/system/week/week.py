#!/usr/bin/env python3
# suites: slow long
"""The first week with copse, with only the commands that the manual shows. Each step builds on the one before.

    week.py [--full]

The short form has three nginx, a jq template, short bakes and cheap password hashes. --full has five, Jinja, and every default.
Each step prints how much was typed."""
import http.client
import re
import ssl
import sys

from lib import quick_passwords
from lib.harness import Skipped, run, wait_for
from lib.lan import Impossible, Lan
from system.week.company import BACKENDS, BALANCERS, CI, MEMBERS, ROOT, Company


def get(company, host, path):
    """Over TLS, which shows that nginx has the decrypted key."""
    tls = ssl.create_default_context(cafile=company.lan.top / "repo/nginx/site.pem")
    tls.check_hostname = False
    connection = http.client.HTTPSConnection(host, context=tls)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    finally:
        connection.close()


def all_serve(company, release, note="special"):
    company.all_are_current()
    for name, host in company.balancers.items():
        served = get(company, host, "/about")
        assert served == "%s %d %s" % (name.split("/")[0], release, note if name == "prod/lb2" else "plain"), (name, served)


def write_release(company, release):
    company.lan.write("repo/defaults.yaml", "site: {name: none, port: 8080, release: %d, note: plain}\n" % release)


def all_use_both_backends(company):
    for host in company.balancers.values():
        wait_for(lambda h=host: {get(company, h, "/") for _ in BACKENDS} == set(BACKENDS), host + " lacks a backend", pause_s=0.3)


def set_up(company):
    company.start_members()
    company.add_accounts()


def deliver(company):
    company.write_repository()
    company.type("copse history --keep 90d /cfg", ROOT)
    company.push("the first day", options="")
    company.start_site()
    all_serve(company, 1)
    all_use_both_backends(company)
    assert company.lan.must("stat -c %a 10.0.0.21/etc/nginx/site/site.key") == "600\n"
    assert "PRIVATE KEY" not in company.lan.must(ROOT + "; copse export /")


def change_and_undo(company):
    def reloads():
        return {name: company.machines[name].log("nginx").count("reconfiguring") for name in company.balancers}

    company.all_are_current()
    before = reloads()
    company.lan.write("repo/prod.yaml", "site: {name: prod, port: 8088}\n")
    said = company.type("copse push --delete --canary 1 -m 'a wrong port' repo /cfg", CI, status=6)
    assert "failed: health command exited with status 22" in said and "nothing was written" in said, said
    assert [name for name, n in reloads().items() if n != before[name]] == re.findall(r"trying on (\S+)", said), said
    company.lan.write("repo/prod.yaml", "site: {name: prod}\n")

    write_release(company, 2)
    good = company.push("release 2")
    all_serve(company, 2)
    company.type("copse set /cfg/hosts/lb2.yaml 'site: {note: edited}'", ROOT)
    history = company.type("copse history /cfg", CI)
    assert re.search(r"^%d .* ci .*/cfg/defaults.yaml" % good, history, re.M) and "8088" not in history, history
    company.type("copse rollback --change %d -m 'release 2 is slow' /cfg" % good, CI)
    all_serve(company, 1, note="edited")


def lose_the_leader(company):
    leader = company.leader()
    leader.power_off()
    wait_for(lambda: company.leader() is not leader, "no new leader")
    write_release(company, 3)
    company.push("release 3")
    all_serve(company, 3)
    leader.boot()
    company.all_members_are_up()


def replace_a_member(company):
    company.machines["m3"].power_off()
    wait_for(lambda: company.leader() is not company.machines["m3"], "no new leader")
    company.type("ssh 10.0.0.3 copse service disable")
    company.type("copse member remove m3", ROOT)
    company.type("copse member add m3 https://10.0.0.3:2380", ROOT)
    company.type("ssh 10.0.0.3 copse service join " + ",".join(MEMBERS.values()))
    company.all_members_are_up()


def change_passwords(company):
    def last_words():
        return company.machines["app1"].log("copse-register@web").splitlines()[-1]

    hosts = {"lb1": BALANCERS["prod/lb1"], "app1": BACKENDS["app1"]}
    for name in hosts:
        company.lan.write(name + ".password", "another one\n")
        company.type(f"copse user passwd {name} <{name}.password", ROOT)
    wait_for(lambda: "Waiting for the cluster" in last_words(), "the old password still works")
    for name, host in hosts.items():
        company.type(f"scp {name}.password {host}:/etc/copse/")
    wait_for(lambda: "is registered" in last_words(), "register does not take the new password")
    write_release(company, 4)
    company.push("release 4", options="")
    all_serve(company, 4)


def renew_certificates(company):
    for line in re.findall(r"^  (scp .*)", company.type("copse init prod --renew"), re.M):
        company.type(line)
    for name, host in MEMBERS.items():
        new = (company.lan.top / "prod" / name / "cert.pem").read_text()
        wait_for(lambda h=host, n=new: ssl.get_server_certificate((h, 2379)) in n, name + " keeps its old certificate", pause_s=0.3)
    company.type("scp prod/ca.pem 10.0.0.21:/etc/copse/")  # the others keep the old one


def reboot_without_servers(company):
    rebooted = company.machines["prod/lb2"]
    for name in *MEMBERS, "prod/lb2":
        company.machines[name].power_off()
    before = rebooted.log("copse-pull@web")
    rebooted.boot()
    wait_for(lambda: rebooted.log("copse-pull@web") != before, "pull does not say that the servers are away")
    assert get(company, rebooted.host, "/about") == "prod 4 special" and get(company, rebooted.host, "/") in BACKENDS
    for name in MEMBERS:
        company.machines[name].boot()
    company.all_members_are_up()
    all_serve(company, 4)


def restore(company):
    company.type("copse user add backup --backup --generate >password", ROOT)
    company.type("copse --endpoints https://10.0.0.1:2379 --ca-file prod/ca.pem -u backup --password-file password backup friday.jsonl",
                 who=":")
    write_release(company, 5)
    company.push("release 5", options="")
    all_serve(company, 5)
    for name, host in MEMBERS.items():
        company.machines[name].power_off()
        company.lan.must(f"rm -r {host}/lib/copse")
    company.type("copse verify friday.jsonl")
    for host in MEMBERS.values():
        company.type(f"scp friday.jsonl {host}:/var/lib/")
        company.type(f"ssh {host} copse service restore /var/lib/friday.jsonl")
    company.all_members_are_up()
    company.all_are_current(above=100_000_000)
    all_serve(company, 4)
    all_use_both_backends(company)
    company.push("release 5 again")
    all_serve(company, 5)
    company.lan.must("ssh %s systemctl stop copse-register@web" % BACKENDS["app1"])
    wait_for(lambda: {get(company, BALANCERS["prod/lb1"], "/") for _ in BACKENDS} == {"app2"}, "app1 stays in use", pause_s=0.3)


def test_the_first_week(company):
    try:
        for step in (set_up, deliver, change_and_undo, lose_the_leader, replace_a_member, change_passwords, renew_certificates,
                     reboot_without_servers, restore):
            step(company)
            print("%s: %s" % (step.__name__, company.count()), flush=True)
    except Exception:
        company.print_logs()
        raise


def main():
    full = sys.argv[1:] == ["--full"]
    if not full:
        quick_passwords.use()
    with Lan() as lan:
        try:
            company = Company(lan, BALANCERS, "j2", "") if full else \
                Company(lan, ("prod/lb1", "prod/lb2", "stage/lb5"), "jq", "interval: 0\nbake: 100ms\n", patient=True)
        except Impossible as why:
            raise Skipped(why)
        return run(names=[] if full else sys.argv[1:], args=[company])


if __name__ == "__main__":
    sys.exit(main())
