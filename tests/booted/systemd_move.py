"""The part `move` of tools/try-systemd: Debian's etcd with TLS moves to copse and back, with the lines of doc/from-etcd.md.
Patroni keeps its state there, and no write to its PostgreSQL may fail.

The hosts are laid out as public guides to Patroni do, each in another way. On all, Patroni reads etcd's key through the group etcd.

    m1  etcd has a unit in /etc, and a YAML file with values of several lines. Patroni's unit wants etcd
    m2  etcd has a unit in /etc, whose shell reads lines with `export`. Patroni's unit requires etcd
    m3  etcd has Debian's unit, and indented variables, one of which has several lines"""
import collections
import contextlib
import json
import os
import shlex
import subprocess
import time
from collections.abc import Iterator

from booted.helpers.logins import as_reader, mix_logins
from booted.helpers.systemd_machines import INSTALL, MEMBERS, all_members_are_up, attempt, eventually, on, reboot, run_steps, sh, ssh, write
from lib.harness import wait_for
from lib.loop import Loop, looping
from system.week.helpers.etcd_hosts import (AFTER_WRITES, BY_FILE, BY_SCRIPT, BY_VARIABLES, CHECK_SETTINGS, COMPLAINT, COMPUTER,
                                            COPY_SETTINGS, GO_BACK, MOVE, PLAIN, RESTORE, SEVERAL, START, TLS, WITH_PATRONI, WITH_TLS,
                                            Operator, as_variables, url_settings)

ADDRESSES = {name: f"10.0.0.{number}" for number, name in enumerate(MEMBERS, 1)}
DATABASES = {"m1": "Wants", "m2": "Requires"}
OWN_UNITS = {"m1": "/usr/bin/etcd --config-file /etc/etcd/etcd.yaml", "m2": "/bin/sh -c '. /etc/default/etcd; exec etcd'"}
ETCD_UNIT = "[Service]\nType=notify\nUser=etcd\nExecStart=%s\n[Install]\nWantedBy=multi-user.target\n"
ETCD_YAML = """name: m1
data-dir:
  /var/lib/etcd/default
enable-v2: true
listen-client-urls: {LISTEN_CLIENT_URLS}
advertise-client-urls: {ADVERTISE_CLIENT_URLS}
listen-peer-urls: {LISTEN_PEER_URLS}
initial-advertise-peer-urls: {INITIAL_ADVERTISE_PEER_URLS}
initial-cluster: "{INITIAL_CLUSTER}"
initial-cluster-state: new
initial-cluster-token: {INITIAL_CLUSTER_TOKEN}
discovery-fallback: exit
client-transport-security:
  cert-file: {CERT_FILE}
  key-file: {KEY_FILE}
peer-transport-security:
  cert-file: {CERT_FILE}
  key-file: {KEY_FILE}
  trusted-ca-file: {PEER_TRUSTED_CA_FILE}
"""
PATRONICTL = "patronictl -c /etc/patroni/config.yml "
PATRONI = """scope: shop
name: {name}
restapi: {{listen: "{address}:8008", connect_address: "{address}:8008"}}
etcd: {{hosts: "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379", protocol: https,
       cacert: /etc/etcd/tls/ca.pem, cert: /etc/etcd/tls/cert.pem, key: /etc/etcd/tls/key.pem}}
bootstrap:
  dcs: {{ttl: 30, loop_wait: 2, retry_timeout: 10}}
  initdb: [no-sync]
  pg_hba: [host all all 10.0.0.0/24 trust, host replication all 10.0.0.0/24 trust]
postgresql:
  listen: "{address}:5432"
  connect_address: "{address}:5432"
  data_dir: /var/lib/postgresql/shop
  bin_dir: {programs}
  authentication: {{superuser: {{username: postgres}}, replication: {{username: replicator}}}}
  parameters: {{shared_buffers: 16MB}}
  # When both hosts reboot at once, the replica can miss the last checkpoint and still become the primary.
  remove_data_directory_on_diverged_timelines: true
"""
PSQL = "psql -XqtA 'host=m1,m2 user=postgres target_session_attrs=read-write connect_timeout=30' -c "


def run(host: str, command: str) -> subprocess.CompletedProcess:
    if host == MEMBERS[0]:  # the page asks for the client's variables there too
        command = f"export COPSE_ENDPOINTS={os.environ['COPSE_ENDPOINTS']} COPSE_CLIENT_CA_FILE=/etc/etcd/tls/ca.pem\n{command}"
    return attempt(as_reader("set -e\n" + command if host == COMPUTER else f"root-shell {host} {shlex.quote(command)}"))


OPERATOR = Operator(run, MEMBERS, SEVERAL, PLAIN, WITH_TLS, WITH_PATRONI, AFTER_WRITES)
OPERATOR.own_conditions = {"m1": {BY_FILE}, "m2": {BY_VARIABLES, BY_SCRIPT}, "m3": {BY_VARIABLES}}
OPERATOR.databases = list(DATABASES)


def identity() -> list[str]:
    """Returns the cluster id, and the ids, names and URLs of the members, as each host tells them."""
    return [sh(f"curl -fsS --cacert made/ca.pem -w '%header{{x-etcd-cluster-id}}' https://{address}:2379/v2/members")
            for address in ADDRESSES.values()]


def primary() -> str:
    """Waits until there is a primary with a replica. Returns its name and timeline, which changes with each promotion."""
    def look() -> str | None:
        done = attempt(ssh("m1", PATRONICTL + "list -f json 2>/dev/null"))
        rows = json.loads(done.stdout) if done.returncode == 0 else []
        roles = {row["Role"]: row for row in rows if row["State"] in ("running", "streaming")}
        return "{Member} {TL}".format(**roles["Leader"]) if set(roles) == {"Leader", "Replica"} else None
    return wait_for(look, "Patroni has no primary with a replica", pause_s=1)


def rows() -> int:
    return int(sh(PSQL + "'select count(*) from orders'"))


@contextlib.contextmanager
def no_write_fails() -> Iterator[None]:
    results: collections.Counter[str] = collections.Counter()

    def insert() -> None:
        done = attempt(PSQL + "'insert into orders default values'")
        results["" if done.returncode == 0 else done.stdout] += 1
        time.sleep(0.1)

    leader, before = primary(), rows()
    with looping([Loop(insert)]) as (writer,):
        yield
        count = writer.count
        wait_for(lambda: writer.count > count + 50, "the writer has stopped")  # for several rounds of Patroni
    print(f"writes to PostgreSQL: {results.total()}, failed: {results.total() - results['']}")
    assert list(results) == [""] and rows() == before + results[""] and primary() == leader, results


def only_runs(unit: str, other: str) -> None:
    for host in MEMBERS:
        on(host, f"systemctl is-active {unit} && ! systemctl is-active {other} && ! systemctl is-enabled {other}")


def configure_etcd(host: str) -> None:
    cluster = ",\\\n".join(f"{name}=https://{address}:2380" for name, address in ADDRESSES.items())
    settings = {**url_settings("https", ADDRESSES[host]), **TLS, "INITIAL_CLUSTER": cluster, "INITIAL_CLUSTER_STATE": "new",
                "INITIAL_CLUSTER_TOKEN": "shop", "DATA_DIR": "/var/lib/etcd/default"}
    if host == "m1":
        write(host, "/etc/etcd/etcd.yaml", ETCD_YAML.format(**settings).replace("\\\n", "\\\n  "))
    elif host == "m2":
        write(host, "/etc/default/etcd", as_variables({**settings, "NAME": host}).replace("ETCD_", "export ETCD_"))
    else:
        write(host, "/etc/default/etcd", as_variables(settings).replace("ETCD_", "  ETCD_"))
    if host in OWN_UNITS:
        write(host, "/etc/systemd/system/etcd.service", ETCD_UNIT % OWN_UNITS[host])


def patroni_runs_on_etcd() -> None:
    for host in "admin", *MEMBERS:
        on(host, INSTALL)
    mix_logins(MEMBERS)
    sh("copse init made " + " ".join(f"{name}={address}" for name, address in ADDRESSES.items()))
    for host in MEMBERS:
        on(host, "mkdir -p /etc/etcd/tls")
        sh(f"scp made/{host}/*.pem {host}:/etc/etcd/tls/")
        configure_etcd(host)
        on(host, "chown -R etcd: /etc/etcd/tls && chmod -R go= /etc/etcd/tls && systemctl enable --now --no-block etcd")
    os.environ.update(COPSE_ENDPOINTS=",".join(f"https://{address}:2379" for address in ADDRESSES.values()),
                      COPSE_CLIENT_CA_FILE=os.path.abspath("made/ca.pem"))
    eventually("copse cluster-health")
    for host, dependency in DATABASES.items():
        programs = on(host, "echo /usr/lib/postgresql/*/bin").strip()
        write(host, "/etc/patroni/config.yml", PATRONI.format(name=host, address=ADDRESSES[host], programs=programs))
        on(host, "usermod -aG etcd postgres && chmod -R g+rX /etc/etcd/tls && mkdir /etc/systemd/system/patroni.service.d")
        write(host, "/etc/systemd/system/patroni.service.d/etcd.conf", f"[Unit]\nAfter=etcd.service\n{dependency}=etcd.service\n")
        on(host, "systemctl enable --now patroni")
    primary()
    sh(PSQL + "'create table orders (id serial)'")


def the_check_of_the_settings_shows_mistakes() -> None:
    """The operator overlooks the lines with `export`, and then leaves etcd's data directory in the settings."""
    careless = Operator(run, ["m2"], BY_VARIABLES)
    printed = careless.type(MOVE, COPY_SETTINGS, CHECK_SETTINGS)
    assert "data-dir: /var/lib/copse  #" in printed and "cert-file" not in printed, printed
    write("m2", "/etc/default/copse", "ETCD_DATA_DIR=/var/lib/etcd/default\n")
    done = careless.attempt(MOVE, CHECK_SETTINGS)["m2"]
    assert done.returncode != 0 and "belongs to another user" in done.stdout and "chown" not in done.stdout, done
    on("m2", "rm /etc/default/copse")


def the_move_stops_no_write() -> None:
    before = identity()
    with no_write_fails():
        assert OPERATOR.type(MOVE, last=RESTORE).count("\ncert-file: " + TLS["CERT_FILE"]) == len(MEMBERS)
        on("m2", "! systemctl is-active patroni")
        # From here on, a Patroni that is not paused would have demoted the primary.
        eventually(ssh("m1", "journalctl -u patroni | grep 'Error communicating with DCS'"))
        OPERATOR.type(MOVE, START)
    assert identity() == before, (identity(), before)
    only_runs("copse", "etcd")
    for host in MEMBERS:
        assert not COMPLAINT.search(on(host, "journalctl -u copse")), host


def patroni_switches_over_with_copse() -> None:
    old = primary().split()[0]
    new = next(host for host in DATABASES if host != old)
    on("m1", PATRONICTL + f"switchover --force --leader {old} --candidate {new} shop")
    wait_for(lambda: primary().startswith(new), "the primary stays")


def a_reboot_brings_back_copse() -> None:
    before, count = identity(), rows()
    sh("copse set /written-to-copse yes")
    reboot(*MEMBERS)
    all_members_are_up()
    only_runs("copse", "etcd")
    primary()
    eventually(PSQL + "'select 1'")
    assert identity() == before and sh("copse get /written-to-copse") == "yes\n" and rows() == count


def a_replaced_member_keeps_its_tls() -> None:
    with no_write_fails():
        OPERATOR.type("replace-member")
    assert len(set(identity())) == 1 and "http:" not in sh("copse member list")


def a_restore_stops_no_write() -> None:
    """The part `procedures` types the steps for machines that pull."""
    with no_write_fails():
        sh("copse backup monday.jsonl")
        on("m1", PATRONICTL + "pause --wait")
        for host in MEMBERS:
            sh(as_reader(f"scp monday.jsonl {host}:"))
        OPERATOR.type("restore", 4, 6)
        OPERATOR.type("restart-patroni")


def patroni_works_after_a_rebuild() -> None:
    """Writes may fail, because Patroni cannot be paused while the cluster has no majority."""
    count = rows()
    OPERATOR.type("rebuild-init", 1, 3)
    OPERATOR.type("majority-lost", 1, 1)
    OPERATOR.type("restart-patroni")
    for host in MEMBERS[1:]:
        joining = Operator(run, ["m1", host])
        joining.texts = {"m2 10.0.0.2": f"{host} {ADDRESSES[host]}"}
        joining.type("majority-lost", 3, 4)
    all_members_are_up()
    primary()
    eventually(PSQL + "'insert into orders default values'")
    assert rows() > count


def the_way_back_stops_no_write() -> None:
    with no_write_fails():
        OPERATOR.type(GO_BACK)
    only_runs("etcd", "copse")
    assert sh("copse get /written-to-copse") == "yes\n"
    reboot(*MEMBERS)
    primary()
    only_runs("etcd", "copse")


if __name__ == "__main__":
    run_steps([patroni_runs_on_etcd, the_check_of_the_settings_shows_mistakes, the_move_stops_no_write, patroni_switches_over_with_copse,
               a_reboot_brings_back_copse, a_replaced_member_keeps_its_tls, a_restore_stops_no_write, patroni_works_after_a_rebuild,
               the_way_back_stops_no_write], MEMBERS)
