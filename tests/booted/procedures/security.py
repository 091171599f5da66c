"""The procedures of doc/security.md and doc/secure-later.md. What they enable stays enabled, so later procedures meet it."""
import contextlib
import copy
import dataclasses
import json
import pathlib
import re

from booted.helpers.systemd_machines import attempt, eventually, on, sh, ssh, write
from booted.procedures.site import MACHINE
from booted.procedures.steps import Printed, Steps, job, procedure


def has_tls(url):
    return url.startswith("https:")


def with_tls(url):
    return url.replace("http:", "https:")


def has_certificates(site):
    return has_tls(site.members[0].peer_url) or has_tls(site.members[0].client_url)


def certificates_of(site):
    return "prod" if site.kind == "init" else "certs"


@contextlib.contextmanager
def clients_keep_running(site):
    """The units would restart a registration or a locked job that has ended, and hide that."""
    def runs():
        return on(MACHINE, "systemctl show -P InvocationID copse-pull@web copse-register@web job")

    site.check_clients()
    before = runs()
    yield
    site.check_clients()
    assert runs() == before, "a client has ended"


def one_at_a_time(site, steps, *numbers):
    for member in site.random.sample(site.members, len(site.members)):
        steps.cast(m1=member, m2=next((m for m in site.members if m != member), member))
        steps.type(*numbers)


# ---- accounts ----

@procedure("enable-authentication", when=lambda site: not site.accounts)
def enable_authentication(site, steps):
    steps.cast(texts={"--write /locks/job": "--write /locks/job --write /written"})
    steps.type(1, 2, 3)
    with clients_keep_running(site):
        steps.type(4, 5, 6, 7)
    site.accounts = True


@contextlib.contextmanager
def waiting_clients_keep_running():
    """These commands exit if their password is refused. Each prints `changed` once it gets what it waits for."""
    commands = {"watcher": "watch --forever /written/watched", "executor": "exec-watch /written/watched -- printenv ETCD_WATCH_VALUE",
                "getter": "get --wait 10m /written/awaited", "standby": "lock /written/lock -- echo changed"}
    start = "systemd-run -q --collect -u {0} -p EnvironmentFile=/etc/copse/register/web.conf sh -c 'exec copse {1} >/run/{0}.out'"
    sh("copse set /written/lock taken")
    for name, command in commands.items():
        on(MACHINE, start.format(name, command))
    for name in "watcher", "executor":
        eventually("copse set /written/watched ready && " + ssh(MACHINE, "grep ready /run/%s.out" % name))
    yield
    assert attempt(ssh(MACHINE, "systemctl is-active " + " ".join(commands))).stdout.split() == ["active"] * len(commands)
    sh("copse set /written/watched changed && copse set /written/awaited changed && copse rm /written/lock")
    for name in commands:
        eventually(ssh(MACHINE, "grep changed /run/%s.out" % name))
    on(MACHINE, "systemctl stop watcher executor")
    sh("copse rm /written/watched && copse rm /written/awaited")


@procedure("change-password", when=lambda site: site.accounts)
def change_password(site, steps):
    """The pauses play a slow network, so that a wrong order of the commands shows."""
    old = on(MACHINE, "cat /etc/copse/password").strip()
    steps.cast(texts={"/app/port": "/services/web1", "&&": "&& sleep 2 &&"})
    with clients_keep_running(site), waiting_clients_keep_running():
        steps.type()
    assert "Insufficient credentials" in attempt("COPSE_PASSWORD_FILE= copse -u web1:%s get /web" % old).stdout


# ---- TLS ----

def certify(site, member):
    """Gives a new or moved member of a cluster with hand-written settings its certificate."""
    known = dict(re.findall(r"^(\w+)=([\d.]+)", pathlib.Path("certs/admin/members").read_text(encoding="ascii"), re.M))
    for name, host in known.items():
        if host == member.host and name != member.name:
            sh("copse init certs --remove " + name)
    if len(known) == 2 and known.get(member.name, member.host) != member.host:
        sh("copse init certs --rebuild " + " ".join(map("=".join, {**known, member.name: member.host}.items())))
    elif known.get(member.name) != member.host:
        sh("copse init certs %s %s=%s" % ("--move" if member.name in known else "", member.name, member.host))
    alone = copy.copy(site)
    alone.members = [member]
    with Steps(alone, "make-certificates") as steps:
        steps.skip(1)
        steps.type_rest()


def make_missing_certificates(site):
    if has_certificates(site):
        return
    with Steps(site, "make-certificates") as steps:
        steps.type()
    site.equip.append(lambda member: certify(site, member))


def copy_settings(site, member, prefix):
    """From now on, new members get the files that MEMBER has in the variables that begin with PREFIX."""
    lines = on(member.host, "grep -E '^%s(CERT|KEY|TRUSTED_CA)_FILE=' /etc/default/copse" % prefix)
    site.equip.append(lambda new: on(new.host, "echo '%s' >>/etc/default/copse" % lines.strip()))


@procedure("peer-tls", when=lambda site: not has_tls(site.members[0].peer_url))
def peer_tls(site, steps):
    make_missing_certificates(site)
    steps.type(1)
    one_at_a_time(site, steps, 2, 3)
    site.members = [dataclasses.replace(m, peer_url=with_tls(m.peer_url)) for m in site.members]
    one_at_a_time(site, steps, 4, 5, 6, 7)
    assert "".join(steps.type(8).values()).count("peerURLs=https://") == len(site.members)
    for member in site.members:
        assert attempt("curl -fsSk %s/members" % member.peer_url).returncode != 0, "a stranger reaches the peer port"
    copy_settings(site, site.members[0], "COPSE_PEER_")


def write_backup_settings(site, host):
    """As on a server that has had no TLS so far."""
    settings = "COPSE_ENDPOINTS=http://127.0.0.1:2379\nDIRECTORY=/var/backups/copse\n"
    if site.accounts:
        sh('scp "$COPSE_PASSWORD_FILE" %s:/etc/copse/backup.password' % host)
        settings += "COPSE_USERNAME=root\nCOPSE_PASSWORD_FILE=/etc/copse/backup.password\n"
    write(host, "/etc/copse/backup.conf", settings)


@procedure("client-tls", when=lambda site: site.kind == "by-hand" and not has_tls(site.members[0].client_url))
def client_tls(site, steps):
    plain_urls = [m.client_url for m in site.members]
    make_missing_certificates(site)
    steps.type(1)
    steps.type(2, 3)
    site.members = [dataclasses.replace(m, client_url=with_tls(m.client_url)) for m in site.members]
    one_at_a_time(site, steps, 4, 5)
    site.check_clients()
    timer_host = site.members[0].host
    write_backup_settings(site, timer_host)
    steps.cast(hosts={"each host with a timer": [timer_host]})
    steps.type(6)
    one_at_a_time(site, steps, 7, 8)
    on(timer_host, "systemctl start copse-backup && rm -r /var/backups/copse /etc/copse/backup.*")
    for url in plain_urls:
        assert attempt("curl -fsS %s/version" % url).returncode != 0, url + " is still served"
    copy_settings(site, site.members[0], "COPSE_")


def served_certificate(member):
    url = member.client_url if has_tls(member.client_url) else member.peer_url
    return sh("openssl s_client -connect %s 2>/dev/null | openssl x509" % url.removeprefix("https://"))


def check_that_members_serve_their_files(site, before):
    for member in site.members:
        served = served_certificate(member)
        assert served == sh("openssl x509 -in %s/%s/cert.pem" % (certificates_of(site), member.name)) and served not in before, member


@job("renew-certificates", when=has_certificates)
def renew_certificates(site):
    before = list(map(served_certificate, site.members))
    with clients_keep_running(site):
        printed = Printed(site, certificates_of(site) + " --renew")
        if not has_tls(site.members[0].client_url):
            printed.replace("https:", "http:")
        printed.type()
        if has_tls(site.members[0].client_url):
            sh("scp %s/ca.pem %s:/etc/copse/" % (certificates_of(site), MACHINE))
    check_that_members_serve_their_files(site, before)


@job("renew-own-certificates", when=has_certificates)
def renew_own_certificates(site):
    """init plays the operator's own CA."""
    before = list(map(served_certificate, site.members))
    sh("copse init %s --renew" % certificates_of(site))
    with clients_keep_running(site):
        for member in site.members:
            sh("scp %s/%s/cert.pem %s:/etc/copse/" % (certificates_of(site), member.name, member.host))
            eventually(ssh(member.host, 'journalctl -u copse --since "@$(stat -c %Y /etc/copse/cert.pem)" | grep tls.reloaded'))
            site.wait_until_up()
    check_that_members_serve_their_files(site, before)


@procedure("change-ca", when=has_certificates)
def change_ca(site, steps):
    before, old_ca = list(map(served_certificate, site.members)), sh("cat %s/ca.pem" % certificates_of(site))
    steps.cast(texts={"prod": certificates_of(site)}, hosts={"each of those hosts": [*site.members, MACHINE]})
    with clients_keep_running(site):
        steps.type_before(5)
        one_at_a_time(site, steps, 5)
        steps.type(6)
    one_at_a_time(site, steps, 7, 8)
    site.hosts_with_old_ca = list(filter(site.has_run_copse, site.spare_hosts()))
    check_that_members_serve_their_files(site, before)
    for host in MACHINE, *(m.host for m in site.members):
        trusted = on(host, "cat /etc/copse/ca.pem")
        assert trusted.count("BEGIN CERTIFICATE") == 1 and trusted != old_ca, host


@procedure("replace-keys", when=lambda site: site.kind == "init")
def replace_keys(site, steps):
    def keys():
        return {on(member.host, "cat /etc/copse/key.pem") for member in site.members}

    before, old_keys = list(map(served_certificate, site.members)), keys()
    for numbers in [1], [2, 3, 4, 5]:
        steps.type(*numbers)
        sh("scp prod/ca.pem %s:/etc/copse/" % MACHINE)
    site.hosts_with_old_ca = list(filter(site.has_run_copse, site.spare_hosts()))
    check_that_members_serve_their_files(site, before)
    assert not keys() & old_keys


@procedure("init-directory-lost", when=lambda site: site.kind == "init")
def init_directory_lost(site, steps):
    sh("rm -r prod")
    steps.cast(m1=site.members[0], texts={"init prod": "init %sprod" % site.init_option})
    steps.type()
    with Steps(site, "root-password") as password_steps:
        password_steps.cast(m1=site.random.choice(site.members))
        password_steps.type()
    with Steps(site, "replace-keys") as key_steps:
        replace_keys(site, key_steps)


# ---- a reverse proxy ----

@procedure("nginx")
def nginx(site, steps):
    """Tries what each line of the configuration is there for."""
    member = site.random.choice(site.members)
    steps.cast(m1=member)
    steps.type()
    account = " -u root:" + sh('cat "$COPSE_PASSWORD_FILE"').strip() if site.accounts else ""
    curl = "curl -fsS%s http://127.0.0.1:8080/copse/v2/" % account
    large = "head -c 2000000 /dev/zero | tr '\\0' x | %skeys/large -X PUT --data-urlencode value@- -o /dev/null" % curl
    on(member.host, large + " && %skeys/large -X DELETE -o /dev/null" % curl)
    assert json.loads(on(member.host, curl + "txn -H 'Origin: http://127.0.0.1:8080' -d '{}'"))["succeeded"]
    on(member.host, "rm -f head status; (%skeys/never?wait=true -D head; echo $? >status) >/dev/null 2>&1 &" % curl)
    eventually(ssh(member.host, "grep ' 200 ' head"))
    on(member.host, "systemctl restart copse")
    eventually(ssh(member.host, "grep -x '[1-9][0-9]*' status"))
    on(member.host, "systemctl stop nginx")
