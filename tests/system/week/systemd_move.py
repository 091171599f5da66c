"""The part `move` of tools/try-systemd: Debian's etcd with TLS moves to copse and back, with the lines of doc/from-etcd.md.
Patroni keeps its state there, and no write to its PostgreSQL may fail."""
import collections
import contextlib
import json
import os
import subprocess
import time
from collections.abc import Iterator

from lib.harness import wait_for
from lib.loop import Loop, looping
from system.week.etcd_hosts import (AFTER_WRITES, BY_VARIABLES, COMPUTER, GO_BACK, MOVE, RESTORE, SEVERAL, START, TLS, WITH_PATRONI, WITH_TLS,
                                    Operator, as_variables, url_settings)
from system.week.systemd_machines import MEMBERS, all_members_are_up, attempt, eventually, on, reboot, run_steps, sh, ssh, write

ADDRESSES = {name: f"10.0.0.{number}" for number, name in enumerate(MEMBERS, 1)}
DATABASES = "m1", "m2"
INSTALL = """tar -x -f /mnt/copse.tar.gz -C /usr/local --strip-components=1
systemd-sysusers && systemd-tmpfiles --create copse.conf && systemctl daemon-reload"""
PATRONICTL = "patronictl -c /etc/patroni/config.yml "
PATRONI = """scope: shop
name: {name}
restapi: {{listen: "{address}:8008", connect_address: "{address}:8008"}}
etcd: {{hosts: "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379", protocol: https, cacert: /etc/patroni/ca.pem}}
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
"""
PSQL = "psql -XqtA 'host=m1,m2 user=postgres target_session_attrs=read-write connect_timeout=30' -c "


def run(host: str, command: str) -> subprocess.CompletedProcess:
    return attempt("set -e\n" + command if host == COMPUTER else ssh(host, "set -e\n" + command))


OPERATOR = Operator(run, MEMBERS, SEVERAL, BY_VARIABLES, WITH_TLS, WITH_PATRONI, AFTER_WRITES)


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


def patroni_runs_on_etcd() -> None:
    for host in "admin", *MEMBERS:
        on(host, INSTALL)
    sh("copse init made " + " ".join(f"{name}={address}" for name, address in ADDRESSES.items()))
    cluster = ",".join(f"{name}=https://{address}:2380" for name, address in ADDRESSES.items())
    for host, address in ADDRESSES.items():
        on(host, "mkdir -p /etc/etcd/tls")
        sh(f"scp made/{host}/*.pem {host}:/etc/etcd/tls/")
        write(host, "/etc/default/etcd", as_variables({**url_settings("https", address), **TLS, "INITIAL_CLUSTER": cluster,
                                                       "INITIAL_CLUSTER_STATE": "new", "DATA_DIR": "/var/lib/etcd/default"}))
        on(host, "chown -R etcd: /etc/etcd/tls && chmod -R go= /etc/etcd/tls && systemctl enable --now --no-block etcd")
    os.environ.update(COPSE_ENDPOINTS=",".join(f"https://{address}:2379" for address in ADDRESSES.values()),
                      COPSE_CLIENT_CA_FILE=os.path.abspath("made/ca.pem"))
    eventually("copse cluster-health")
    for host in DATABASES:
        programs = on(host, "echo /usr/lib/postgresql/*/bin").strip()
        write(host, "/etc/patroni/config.yml", PATRONI.format(name=host, address=ADDRESSES[host], programs=programs))
        on(host, "install -m 644 /etc/etcd/tls/ca.pem /etc/patroni/ && systemctl enable --now patroni")
    primary()
    sh(PSQL + "'create table orders (id serial)'")


def the_move_stops_no_write() -> None:
    before, leader = identity(), primary().split()[0]
    with no_write_fails():
        OPERATOR.type(MOVE, last=RESTORE)
        # From here on, a Patroni that is not paused would have demoted the primary.
        eventually(ssh(leader, "journalctl -u patroni | grep 'Error communicating with DCS'"))
        OPERATOR.type(MOVE, START)
    assert identity() == before, (identity(), before)
    only_runs("copse", "etcd")
    for host in MEMBERS:
        assert "option." not in on(host, "journalctl -u copse"), host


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


def the_way_back_stops_no_write() -> None:
    with no_write_fails():
        OPERATOR.type(GO_BACK)
    only_runs("etcd", "copse")
    assert sh("copse get /written-to-copse") == "yes\n"


if __name__ == "__main__":
    run_steps([patroni_runs_on_etcd, the_move_stops_no_write, patroni_switches_over_with_copse, a_reboot_brings_back_copse,
               the_way_back_stops_no_write], MEMBERS)
