"""The hosts on which the procedures run: a cluster, spare hosts, and a machine with clients. Knows what must be true of them."""
import dataclasses
import json
import os
import random
import re
import time
import urllib.parse

from booted.helpers.logins import SUDO_USER, check_that_no_key_is_left
from booted.helpers.systemd_machines import attempt, eventually, on, reboot, sh, ssh, write
from lib.harness import wait_for
from lib.procedure import has_worked

ADMIN, MACHINE = "10.0.0.100", "10.0.0.11"
SERVERS = ["10.0.0.%d" % n for n in range(1, 6)]
ACKNOWLEDGED = "/var/lib/acknowledged"
# The writer names each key after the time of its write, so that an announced loss is a span of keys. All hosts share one clock.
CLIENTS = {
    "writer": "while sleep 0.5; do key=/written/$(date +%%s%%N); copse set $key x >/dev/null && echo $key >>%s; done" % ACKNOWLEDGED,
    "job": "exec copse lock /locks/job -- sh -c 'while :; do copse set /written/job running >/dev/null; sleep 2; done'",
}
CLIENT_UNIT = """[Unit]
PartOf=copse-register@web.service
StartLimitIntervalSec=0
[Service]
EnvironmentFile=/etc/copse/register/web.conf
ExecStart=/bin/sh /usr/local/bin/%s
Restart=always
RestartSec=2
[Install]
WantedBy=multi-user.target
"""


@dataclasses.dataclass(frozen=True)
class Member:
    name: str
    host: str
    peer_url: str
    client_url: str

    def at(self, host):
        """The same member at another address."""
        return Member(self.name, host, self.peer_url.replace(self.host, host), self.client_url.replace(self.host, host))


def succeeds(host, command):
    return attempt(ssh(host, command)).returncode == 0


def has_timer(host):
    return succeeds(host, "test -e /etc/copse/backup.conf")


class Site:
    def __init__(self, kind, size, seed, is_plain):
        self.kind, self.random = kind, random.Random(seed)
        self.init_option = "--plain " if is_plain else ""  # for a new directory
        self.env = os.environ
        self.accounts = kind == "init"
        self.uses_sudo = size > 1  # otherwise ssh logs in as root
        self.sudo_asks = is_plain
        self.home = "~" + SUDO_USER if self.uses_sudo else "~"
        self.servers = list(SERVERS)
        scheme = "https" if kind == "init" else "http"
        self.members = [Member("m%d" % n, host, "%s://%s:2380" % (scheme, host), "%s://%s:2379" % ("http" if is_plain else scheme, host))
                        for n, host in enumerate(SERVERS[:size], 1)]
        self.founders = list(self.members)
        self.equip = []  # functions of a Member that give a new or moved one what earlier procedures gave the others
        self.hosts_with_old_ca = []  # former members that have missed a change of the CA
        self.losses = []  # spans of time whose writes the manual has declared lost
        self.transcript = []

    # ---- hosts and members ----

    def spare_hosts(self):
        return [host for host in self.servers if host not in {m.host for m in self.members}]

    def new_member(self):
        """A member that could be added, with the schemes of the others."""
        name = next(name for n in range(1, 10) if (name := "m%d" % n) not in {m.name for m in self.members})
        return dataclasses.replace(self.members[0].at(self.random.choice(self.spare_hosts())), name=name)

    def has_wal_dir(self, host):
        return succeeds(host, "grep -qs ^COPSE_WAL_DIR= /etc/default/copse")

    def has_run_copse(self, host):
        return succeeds(host, "test -e /var/lib/copse")

    def other_address(self, host):
        network, _, number = host.rpartition(".")
        return "%s.%d" % (network, (int(number) + 50) % 100)

    def change_address(self, host):
        """Returns the new address. The change waits for the end of the connection that asks for it."""
        new = self.other_address(host)
        on(host, "systemd-run -q sh -c 'while ss -Htn sport :22 | grep -q ESTAB; do sleep 0.1; done; "
           "ip address delete %s/24 dev eth0 && ip address add %s/24 dev eth0'" % (host, new))
        eventually(ssh(new, "true"))
        self.servers[self.servers.index(host)] = new
        return new

    def wait_until_up(self, options=""):
        """Also waits for the end of the problems that --wait tolerates."""
        def all_are_up():
            done = attempt("copse %s status" % options)
            return has_worked(done) and done.stdout.startswith("{0} of {0} ".format(len(self.members)))
        wait_for(all_are_up, "not all members are up", pause_s=0.5)

    def read_members(self):
        listed = {m["name"]: m for m in json.loads(sh("copse -o json status 2>/dev/null || :"))["members"]}
        assert sorted(listed) == sorted(m.name for m in self.members), (listed, self.members)
        urls = [(m.name, listed[m.name]["peerURLs"][0], max(listed[m.name]["clientURLs"])) for m in self.members]
        self.members = [Member(name, urllib.parse.urlsplit(peer).hostname, peer, client) for name, peer, client in urls]

    # ---- clients ----

    def start_clients(self):
        settings = {"endpoints": os.environ["COPSE_ENDPOINTS"]}
        if "COPSE_CLIENT_CA_FILE" in os.environ:
            settings["ca-file"] = "/etc/copse/ca.pem"
            sh("scp prod/ca.pem %s:/etc/copse/" % MACHINE)
        if self.accounts:
            settings.update({"username": "web1", "password-file": "/etc/copse/password"})
            self.add_account()
        variables = {"COPSE_" + name.upper().replace("-", "_").replace("CA_", "CLIENT_CA_"): value for name, value in settings.items()}
        settings.update(key="/web", dest="/etc/web.conf", interval="0", report="/status/web1")
        variables.update(KEY="/services/web1", VALUE=MACHINE + ":8080")
        write(MACHINE, "/etc/copse/pull/web.yaml", "".join("%s: %s\n" % pair for pair in settings.items()))
        write(MACHINE, "/etc/copse/register/web.conf", "".join("%s=%s\n" % pair for pair in variables.items()))
        for name, script in CLIENTS.items():
            write(MACHINE, "/usr/local/bin/" + name, script)
            write(MACHINE, "/etc/systemd/system/%s.service" % name, CLIENT_UNIT % name)
        sh("copse set /web first")
        on(MACHINE, "touch %s && systemctl enable -q --now copse-pull@web copse-register@web writer job" % ACKNOWLEDGED)

    def add_account(self):
        password = sh("copse user add web1 --read /web --write /status/web1 --write /services/web1 --write /written --write /locks/job "
                      "--generate 2>/dev/null")
        write(MACHINE, "/etc/copse/password", password)

    def try_write(self, member=None):
        """Writes a key as the writer does, perhaps to one member only. Returns whether that was acknowledged."""
        key = "/written/%d" % time.time_ns()
        only = "--no-sync --endpoints " + member.client_url if member else ""
        if attempt("copse %s set %s x" % (only, key)).returncode != 0:
            return False
        on(MACHINE, "echo %s >>%s" % (key, ACKNOWLEDGED))
        return True

    def now(self):
        """Returns a time before which every acknowledged write is on every member. A write can be under way, so it is the
        time of the last one that the writer has noted."""
        last = on(MACHINE, "sort %s | tail -n 1" % ACKNOWLEDGED)
        for member in self.members:
            eventually("copse --no-sync --endpoints %s ls --quorum /" % member.client_url)
        return int(last.removeprefix("/written/") or 0)

    def announce_loss(self, since):
        """The manual says that the writes after SINCE, a result of now(), may be lost. Call this before writes work again."""
        self.losses.append((since, time.time_ns()))

    # ---- what must be true after each procedure ----

    def check_one_cluster(self):
        self.wait_until_up("--endpoints " + ",".join(m.client_url for m in self.members))
        for host in self.spare_hosts():
            state = on(host, "systemctl show -P ActiveState copse; systemctl show -P UnitFileState copse").split()
            assert state[0] in ("inactive", "failed") and state[1] == "disabled", "%s is no member, but its service is %s" % (host, state)

    def check_that_no_member_would_found(self):
        """A single server may start empty until it has a password."""
        for member in self.members:
            settings = on(member.host, "copse service show")
            if not re.search(r"^(join: |initial-cluster-state: existing)", settings, re.M):
                assert len(self.members) == 1, settings
                if self.accounts:
                    eventually(ssh(member.host, "test -f /var/lib/copse-auth/enabled"))

    def check_clients(self):
        value = str(time.time_ns())
        eventually("copse set /web " + value)
        eventually(ssh(MACHINE, "grep -x %s /etc/web.conf" % value))
        eventually(ssh(MACHINE, "test $(sort %s | tail -n 1 | tr -dc 0-9) -gt %s" % (ACKNOWLEDGED, value)))
        for key in "/services/web1", "/written/job":
            eventually("copse rm " + key)
            eventually("copse get --quorum " + key)

    def check_writes(self):
        times = [int(key.removeprefix("/written/")) for key in on(MACHINE, "cat " + ACKNOWLEDGED).split()]
        expected = {"/written/%d" % t for t in times if not any(since < t <= until for since, until in self.losses)}
        for member in self.members:
            listing = "copse --no-sync --endpoints %s ls --quorum /written >written.txt" % member.client_url
            eventually(listing)
            lost = expected - set(sh("cat written.txt").split())
            assert not lost, "%s lacks %d of %d acknowledged writes, such as %s" % (member.name, len(lost), len(expected), min(lost))
        return len(expected)

    def check(self):
        """Checks before the reboot too, because that would mend a client that is stuck. Returns how many writes there are."""
        check_that_no_key_is_left(self.servers)
        self.wait_until_up()
        self.read_members()
        self.check_clients()
        reboot(MACHINE, *filter(self.has_run_copse, self.servers))
        self.check_one_cluster()
        self.check_clients()
        return self.check_writes()
