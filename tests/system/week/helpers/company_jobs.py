"""The jobs of the company that both week.py and soak.py run."""
import http.client
import ssl

from lib.harness import wait_for
from lib.procedure import printed_commands
from system.week.helpers.company import BACKENDS, MEMBERS, ROOT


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


def replace_a_member(company):
    company.machines["m3"].power_off()
    wait_for(lambda: company.leader() is not company.machines["m3"], "no new leader")
    company.type("ssh 10.0.0.3 copse service disable")
    company.type("copse member remove m3", ROOT)
    company.type("copse member add m3 https://10.0.0.3:2380", ROOT)
    company.type("ssh 10.0.0.3 copse service join " + ",".join(MEMBERS.values()))
    company.all_members_are_up()


def renew_certificates(company):
    for line in printed_commands(company.type("copse init prod --renew")):
        company.type(line, ROOT)
    for name, host in MEMBERS.items():
        new = (company.lan.top / "prod" / name / "cert.pem").read_text()
        wait_for(lambda h=host, n=new: ssl.get_server_certificate((h, 2379)) in n, name + " keeps its old certificate", pause_s=0.3)
    company.type("scp prod/ca.pem 10.0.0.21:/etc/copse/")  # the others keep the old one
