#!/usr/bin/env python3
# suites: slow thread release-address long
"""A command that waits follows a change of its world, or exits with an error. It never stays stuck where a restart would work.
Each case of the table makes one change while all such commands run. The cases mostly wait for the client's own periods."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading

from lib.background import Background, state_of
from lib.cluster import Cluster
from lib.harness import Skipped, needs, run, wait_for
from lib.member import PATIENT, Etcd, Member, copse, environment, free_url
from lib.mock import Mock
from lib.own_network import NameServer, own_network
from lib.ports import refusing_port
from lib.relay import Relay

SRV, TLS_SRV = "_etcd-client._tcp.", "_etcd-client-ssl._tcp."
LOOK = "GET /v2/members"
ANY_NAME = "--host-whitelist", "*"  # for a server that clients find by a name that it does not advertise
COMMANDS = {
    "watch": "watch --after-index 1 /late",
    "watch --forever": "watch --forever /k",
    "exec-watch": "exec-watch /k -- printenv ETCD_WATCH_VALUE",
    "exec-watch --index-file": "exec-watch --index-file index /k -- printenv ETCD_WATCH_VALUE",
    "get --wait": "get --wait 1h /late",
    "waiter": "lock --ttl 300 /taken -- echo AFTER",
    "holder": "lock --ttl 60 /held -- sleep 3600",
    "register": "register --ttl 10 /service up",
    "pull": "pull --watch --interval 0 /k plain",
    "pull --lock": "pull --watch --interval 0 --lock /turn --reload true /k locked",
    "rollout": "rollout --wait 1h /reports",
}
WATCHES = ("watch --forever", "exec-watch", "exec-watch --index-file")


class World(contextlib.ExitStack):
    """The servers and commands of one case."""

    def __init__(self):
        super().__init__()
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.commands, self.options = {}, []

    def client(self, *words):
        patience = ["--timeout", "10s", "--total-timeout", "30s"]
        return self.enter_context(Background([os.environ["COPSE"], "--debug", *patience, *words], cwd=self.home))

    def launch(self, *options):
        self.options = options
        self.commands = {name: self.client(*options, *line.split()) for name, line in COMMANDS.items()}

    def has_moved(self, name, url):
        """Restarts the command unless it has moved to the advertised URL. If that takes a second to answer, as it can on a busy
        machine, the command stays where it is for ten minutes."""
        command = self.commands[name]
        if wait_for(lambda: re.search(r"(http\S+)/v2/(keys|watch|leases)", command.text()), "a request of " + name)[1] == url:
            return True
        command.terminate()
        command.ended()
        self.commands[name] = self.client(*self.options, *COMMANDS[name].split())
        return False

    def start(self, server, *options, moved_to=None):
        """Returns when each command is waiting. MOVED_TO is an advertised URL at which each must wait."""
        server.put("/taken")
        server.put("/k", "BEFORE")
        self.launch(*options)
        if moved_to:
            wait_for(lambda: all(self.has_moved(name, moved_to) for name in COMMANDS), "the move to " + moved_to)
        wait_for(lambda: server.put("/k", "BEFORE") and all(self.shows(name, "BEFORE") for name in WATCHES), "the watches", pause_s=1)
        wait_for(lambda: self.shows("pull", "BEFORE") and self.shows("pull --lock", "BEFORE"), "the files")
        wait_for(lambda: server.node("/held") and server.node("/service") and not server.node("/turn"), "the leases")
        for name in "watch", "get --wait", "waiter":
            self.commands[name].says("wait=true")
        self.commands["rollout"].says("/v2/watch")

    def shows(self, name, value):
        if name.startswith("pull"):
            file = self.home / COMMANDS[name].split()[-1]
            return file.exists() and file.read_text() == value
        return value in self.commands[name].text()

    def check(self, server, may_fail=()):
        """Gives each command what it waits for. A single watch may always fail, and the holder must notice that its lock is gone."""
        server.insist("/k", "AFTER")
        server.insist("/late", "AFTER")
        for key in "/taken?prevValue=x", "/service":  # on an empty server, /taken may be the waiter's own lock
            server.ask("DELETE", "/v2/keys" + key)
        self.client(*self.options, "pull", "--watch", "--report", "/reports/new", "/k", "new")

        def has_followed(name):
            status = self.commands[name].poll()
            if status:
                assert status > 0 and name in ("watch", "holder", *may_fail), (name, self.commands[name].text()[-500:])
                return True
            if name == "holder":
                server.ask("DELETE", "/v2/keys/held")
            if name == "register":
                return server.get("/service") == "up"
            return status == 0 if name == "rollout" else self.shows(name, "AFTER")

        def stuck():
            return [name for name in COMMANDS if not has_followed(name)]

        with contextlib.suppress(AssertionError):
            wait_for(lambda: not stuck(), "the commands", pause_s=1)
        assert stuck() == []

    def certificates(self, *hosts):
        """Makes them anew, with a new authority. Returns the server's flags."""
        needs("openssl")
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", self.home / "made", *hosts],
                       env=environment(DEV_CERTS="server=s"), stdin=subprocess.DEVNULL, capture_output=True, check=True)
        for file in (self.home / "made").glob("*.pem"):
            file.replace(self.home / file.name)
        shutil.rmtree(self.home / "made")
        return ["--cert-file", str(self.home / "server.pem"), "--key-file", str(self.home / "server-key.pem")]

    def restart_with_tls(self, server, flags):
        server.tls_context = ssl.create_default_context(cafile=self.home / "ca.pem")
        move(server, server.url.replace("http:", "https:"), *flags)


def move(server, url, *flags):
    server.stop()
    server.url = url
    server.start(*flags)


def move_with_name(server, names, name, *flags):
    names.addresses[name] = "127.0.0.2"
    move(server, server.url.replace("127.0.0.1", "127.0.0.2"), *flags)


def publish(names, domain, server):
    """Returns the options that find the server by its SRV record."""
    names.records[SRV + domain] = [(server.port, "m." + domain)]
    return "--discovery-srv", domain, "--insecure-discovery"


def behind_relay(world, member=Member):
    """A server, and the relay whose address it advertises."""
    server = member()
    relay = world.enter_context(Relay(server.address))
    server.flags += ["--advertise-client-urls", relay.url]
    return world.enter_context(server), relay


def watch(world, server, *options):
    command = world.client(*options, "watch", "--forever", "--recursive", "/k")
    wait_for(lambda: server.put("/k", "BEFORE") and "BEFORE" in command.text(), "the watch", pause_s=0.5)
    return command


# ---- the table ----

def test_members_are_replaced(_, world):
    cluster = world.enter_context(Cluster(1))
    cluster.start()
    old, new = cluster.all[0], cluster.more()
    world.start(old, "--endpoints", old.url)
    cluster.add(old, new)

    def has_learned(name):  # pull --lock has two clients, and each prints its own list
        lists = [line for line in world.commands[name].text().splitlines() if line.startswith("Cluster-Endpoints") and new.url in line]
        return len(lists) >= (3 if name == "pull --lock" else 1)

    for name in COMMANDS.keys() - {"watch"}:
        wait_for(lambda name=name: has_learned(name), name + " does not learn the new member", pause_s=1)
    new.try_ask("DELETE", "/v2/members/" + old.own_id())
    old.ended()
    world.options = ["--endpoints", new.url]
    world.check(new)


def test_a_name_gets_a_new_address(names, world):
    server = world.enter_context(Member(*ANY_NAME))
    world.start(server, "--endpoints", "http://moved.test:%d" % server.port)
    move_with_name(server, names, "moved.test")
    world.check(server)


def test_another_cluster_takes_the_old_address(names, world):
    server, other = world.enter_context(Member(*ANY_NAME)), world.enter_context(Member(*ANY_NAME))
    world.start(server, "--endpoints", "http://taken.test:%d" % server.port)
    old_url = server.url
    move_with_name(server, names, "taken.test")
    move(other, old_url)
    world.check(server)
    assert [name for name, command in world.commands.items() if "Switching" in command.text()] == []


def test_another_cluster_takes_the_advertised_address_during_an_outage(_, world):
    (server, advertised), other = behind_relay(world), world.enter_context(Member())
    named = world.enter_context(Relay(server.address))
    other.put("/k", "FOREIGN")
    index = other.put("/late", "FOREIGN")
    world.start(server, "--endpoints", named.url, moved_to=advertised.url)
    server.stop()
    advertised.target = other.address
    for name in COMMANDS.keys() - {"watch", "holder"}:
        command = world.commands[name]
        wait_for(lambda command=command: "has not answered for" in command.text(), name + " does not warn", pause_s=1)
        assert advertised.url + " belongs to another cluster. That is not used" in command.text(), name
    server.start("--advertise-client-urls", server.url)
    world.check(server)
    assert [name for name, command in world.commands.items() if world.shows(name, "FOREIGN") or "Switching" in command.text()] == []
    assert [name for name, command in world.commands.items() if command.text().count("That is not used") > 1] == []
    assert other.put("/next") == index + 1


def test_a_restored_cluster_wins_over_a_stranger_at_the_advertised_address(_, world):
    (server, advertised), stranger, restored = behind_relay(world), world.enter_context(Member()), world.enter_context(Member())
    named = world.enter_context(Relay(server.address))
    commands = [watch(world, server, "--endpoints", named.url) for _ in range(4)]  # chance decides whom each asks first
    server.stop()
    advertised.target, named.target = stranger.address, restored.address
    for command in commands:
        wait_for(lambda command=command: stranger.put("/k", "FOREIGN") and restored.put("/k", "AFTER") and
                 ("FOREIGN" in command.text() or "AFTER" in command.text()), "the watch", pause_s=1)
        assert "FOREIGN" not in command.text()


def test_a_push_does_not_follow_an_advertised_address_to_another_cluster(_, world):
    """Its trial keeps it running during the outage. It gives up at about the time when its own cluster counts as gone."""
    (server, advertised), other = behind_relay(world), world.enter_context(Member())
    named = world.enter_context(Relay(server.address))
    server.put("/k", "BEFORE")
    index = other.put("/k", "FOREIGN")
    world.client("--endpoints", server.url, "pull", "--watch", "--report", "/status/web", "--command-timeout", "1h",
                 "--reload", "grep -q BEFORE plain || sleep 3600", "/k", "plain")
    assert world.client("--endpoints", server.url, "rollout", "--wait", "1h").ended() == 0
    (world.home / "source").write_text("AFTER")
    push = world.client("--endpoints", named.url, "--total-timeout", "1h", "push", "--canary", "1", "--wait", "1h", "source", "/k")
    wait_for(lambda: world.shows("pull", "AFTER"), "the trial")
    server.stop()
    advertised.target = other.address
    assert push.ended() == 2
    assert advertised.url + " belongs to another cluster" in push.text()
    assert "Switching" not in push.text()
    assert other.put("/next") == index + 1


def test_a_gateway_that_hides_the_id_leads_to_a_new_cluster(_, world):
    server, other = world.enter_context(Member()), world.enter_context(Member())
    gateway = world.enter_context(Relay(server.address, lambda data: data.replace(b"X-Etcd-Cluster-Id", b"X-Hidden")))
    command = watch(world, server, "--endpoints", gateway.url)
    server.stop()
    move(other, server.url)
    wait_for(lambda: other.put("/k", "AFTER") and "AFTER" in command.text(), "the watch", pause_s=1)


def test_a_name_leads_to_a_new_cluster(names, world):
    server, other = world.enter_context(Member(*ANY_NAME)), world.enter_context(Member(*ANY_NAME))
    world.start(server, "--endpoints", "http://new.test:%d" % server.port)
    server.stop()
    other.url = server.url
    move_with_name(other, names, "new.test")
    world.check(other)


def change_records(names, world, domain, *options):
    server = world.enter_context(Member(*ANY_NAME))
    world.start(server, *publish(names, domain, server), *options)
    move(server, free_url())
    publish(names, domain, server)
    world.check(server)


def test_records_change(names, world):
    change_records(names, world, "records.test")


def test_records_change_with_no_sync(names, world):
    change_records(names, world, "no-sync.test", "--no-sync")
    for name in WATCHES:  # a command that writes uses this route to find a live endpoint
        assert "/v2/members" not in world.commands[name].text()


def test_tls_is_switched_on(_, world):
    flags, server = world.certificates(), world.enter_context(Member())
    world.start(server, "--ca-file", "ca.pem", "--endpoints", "%s,https://127.0.0.1:%d" % (server.url, server.port))
    world.restart_with_tls(server, flags)
    world.check(server, may_fail=["get --wait"])


def test_the_given_gateway_refuses(_, world):
    server = world.enter_context(Member())
    gateway = world.enter_context(Relay(server.address))
    refuser = world.enter_context(Mock(lambda request: request.reply(403, "<h1>Forbidden</h1>")))
    world.start(server, "--endpoints", gateway.url)
    world.commands["pull --lock"].says("after sync", 2)  # the second is the first look of the lock's thread
    gateway.target = ("127.0.0.1", refuser.port)
    gateway.break_connections()
    server.stop()
    for name in "pull", "rollout", *WATCHES:
        world.commands[name].says(gateway.url + "/v2/members", 2)
    server.start()
    world.options = ["--endpoints", server.url]
    world.check(server, may_fail=["get --wait"])


def test_the_password_changes(_, world):
    server = world.enter_context(Member())
    server.enable_accounts(ann=(["/*"], ["/*"]))
    (world.home / "password").write_text("annpw")
    world.start(server, "--endpoints", server.url, "-u", "ann", "--password-file", "password")
    (world.home / "password").write_text("changed")
    server.change_accounts("users/ann", {"user": "ann", "password": "changed"})
    world.check(server)


def test_the_certificates_change(_, world):
    server = world.enter_context(Member())
    world.restart_with_tls(server, world.certificates())
    world.start(server, "--ca-file", "ca.pem", "--endpoints", server.url)
    world.restart_with_tls(server, world.certificates())
    world.check(server)


def test_permissions_go_and_return(_, world):
    server = world.enter_context(Member())
    server.enable_accounts(ann=(["/*"], ["/*"]))
    world.start(server, "--endpoints", server.url, "-u", "ann:annpw")
    server.change_accounts("users/ann", {"user": "ann", "revoke": ["ann"]})
    assert world.commands["watch --forever"].ended() == 4
    server.change_accounts("users/ann", {"user": "ann", "grant": ["ann"]})
    world.check(server, may_fail=[*WATCHES, "get --wait", "waiter", "rollout"])


def test_a_backup_is_restored(_, world):
    server, backup = world.enter_context(Member()), str(world.home / "backup")
    server.ctl("backup", backup)
    world.start(server, "--endpoints", server.url)
    server.stop()
    shutil.rmtree(server.data)
    status, text = copse("restore", "--data-dir", server.data, backup)
    assert status == 0, text
    world.check(server.start())


def test_the_data_is_wiped(_, world):
    server = world.enter_context(Member())
    world.start(server, "--endpoints", server.url)
    server.stop()
    shutil.rmtree(server.data)
    world.check(server.start())


def test_the_server_comes_late(_, world):
    server = world.enter_context(Member())
    server.stop()
    world.launch("--endpoints", server.url)
    for command in world.commands.values():
        command.says("/v2/members")
    for name in WATCHES:
        assert world.commands[name].ended() == 2
    world.check(server.start(), may_fail=WATCHES)


# ---- what an outage must not change ----

def two_clusters_at_one_index(world, **rights):
    servers = world.enter_context(Member(*ANY_NAME)), world.enter_context(Member(*ANY_NAME))
    for server in servers:
        if rights:
            server.enable_accounts(**rights)
        wait_for(lambda server=server: server.put("/other") >= 50, "the same index")
    return servers


def imitate_lease(server, other, key, value="foreign"):
    """Waits for the lease at SERVER, and gives OTHER one with the same key and number. Returns that number."""
    wait_for(lambda: server.node(key), "the lease")
    other.ask("POST", "/v2/leases" + key, "ttl=3600&value=" + value)
    number = server.node(key)["createdIndex"]
    assert other.node(key)["createdIndex"] == number
    return number


def test_a_holder_leaves_the_lock_of_another_cluster_alone(names, world):
    """With this TTL, the holder gives up well after a client may change clusters. Both locks even have the same number."""
    server, other = two_clusters_at_one_index(world)
    holder = world.client("--endpoints", "http://held.test:%d" % server.port, "lock", "--ttl", "100", "/held", "--",
                          "sh", "-c", "echo $$ >pid; echo RUNNING; exec sleep 3600")
    holder.says("RUNNING")
    number = imitate_lease(server, other, "/held")
    old_url = server.url
    move_with_name(server, names, "held.test")
    move(other, old_url)
    assert holder.ended() == 76
    assert state_of(int((world.home / "pid").read_text())) == "Z"
    assert (other.node("/held") or {}).get("createdIndex") == number


def test_a_release_is_not_retried_in_another_cluster(_, world):
    """The holders' own cluster refuses the release, and is replaced during the retries."""
    server, other = two_clusters_at_one_index(world)
    holders, numbers, requests = [], {}, []
    for key, options in ("/held", []), ("/kept", ["--at-least", "1h"]):
        holders.append(world.client("--endpoints", server.url, "lock", "--ttl", "600", *options, key, "--",
                                    "sh", "-c", "echo RUNNING; until test -e done; do sleep 0.2; done"))
        holders[-1].says("RUNNING")
        numbers[key] = imitate_lease(server, other, key)
    own_cluster = "X-Etcd-Cluster-Id", server.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]

    def refuse(request):
        request.reply(500, "", own_cluster)
        requests.append(request.command)

    server.stop()
    with Mock(refuse, server.port):
        (world.home / "done").touch()
        wait_for(lambda: "DELETE" in requests and "POST" in requests, "the releases")
    move(other, server.url)
    assert [holder.ended() for holder in holders] == [0, 0]
    assert {key: (other.node(key) or {}).get("createdIndex") for key in numbers} == numbers
    holders[0].says("could not be released")
    holders[1].says("may not stay as long as --at-least says")


def test_register_removes_only_its_own_key_from_a_new_cluster(_, world):
    server, other = two_clusters_at_one_index(world)
    commands, numbers = {}, {}
    for key, value in ("/foreign", "foreign"), ("/restored", "up"), ("/claimed", "up"):
        commands[key] = world.client("--endpoints", server.url, "register", "--ttl", "600", "--health", "test ! -e sick", key, "up")
        commands[key].says("is registered")
        numbers[key] = imitate_lease(server, other, key, value)
    assert other.ask("PUT", "/v2/keys/claimed?prevValue=up", "value=up").status == 200  # as a successor does
    server.stop()
    move(other, server.url)
    (world.home / "sick").touch()
    for command in commands.values():
        wait_for(lambda command=command: "is removed" in command.text() or "is left alone" in command.text(), "the removal")
    assert [key for key in commands if other.node(key)] == ["/foreign", "/claimed"]
    (world.home / "sick").unlink()
    wait_for(lambda: other.get("/restored") == "up", "the key's return")
    assert (other.node("/foreign") or {}).get("createdIndex") == numbers["/foreign"]
    commands["/foreign"].says("is held with another value")


def test_register_removes_a_restored_key_that_it_may_not_read(_, world):
    server, other = two_clusters_at_one_index(world, ann=([], ["/service"]))
    command = world.client("--endpoints", server.url, "-u", "ann:annpw", "register", "--ttl", "600", "--health", "test ! -e sick",
                           "/service", "up")
    command.says("is registered")
    imitate_lease(server, other, "/service", "up")
    server.stop()
    move(other, server.url)
    (world.home / "sick").touch()
    command.says("is removed")
    assert not other.node("/service")


def test_register_names_its_value_to_a_new_cluster_that_fails(_, world):
    server, changes = world.enter_context(Member()), []

    def fail(request):
        if request.command != "GET" and request.headers["X-Copse-Cluster-Id"] == "c1":
            changes.append(request.body)
        request.reply(500, "", ("X-Etcd-Cluster-Id", "c1"))

    command = world.client("--endpoints", server.url, "register", "--ttl", "600", "--health", "test ! -e sick", "/service", "up")
    command.says("is registered")
    server.stop()
    world.enter_context(Mock(fail, server.port))
    (world.home / "sick").touch()
    wait_for(lambda: len(changes) >= 3, "the retries")
    assert all(b'"value":"up"' in body for body in changes), changes


def test_new_records_need_tls_and_a_certificate_for_the_domain(names, world):
    """While the server is away, its records name one without TLS, and one whose certificate has only its own name."""
    domain, requests = "secure.test", []
    flags = world.certificates("stranger." + domain)
    strangers = world.enter_context(Mock(requests.append)), world.enter_context(Mock(requests.append, tls=flags[1::2]))
    strangers_ca, server = (world.home / "ca.pem").read_text(), world.enter_context(Member(*ANY_NAME))
    world.restart_with_tls(server, world.certificates(domain))
    (world.home / "both.pem").write_text(strangers_ca + (world.home / "ca.pem").read_text())
    names.records[TLS_SRV + domain] = [(server.port, "m." + domain)]
    world.start(server, "--ca-file", "both.pem", "--discovery-srv", domain)
    for record, stranger in zip((SRV, TLS_SRV), strangers):
        names.records[record + domain] = [(stranger.port, "stranger." + domain)]
    server.stop()
    for name in "pull", "register", "rollout", *WATCHES:
        world.commands[name].says("https://stranger.", 2)
    server.url = free_url()
    world.restart_with_tls(server, flags)
    names.records[TLS_SRV + domain] = [(server.port, "m." + domain)]
    world.check(server)
    assert strangers[0].accepted == 0 and strangers[1].accepted > 0 and requests == []


def test_https_is_not_left_after_a_reconnect(names, world):
    """The server comes back elsewhere, with a further URL without TLS. Later, a server with an unknown CA has its first address."""
    flags, server, requests = world.certificates("https.test", "127.0.0.2"), world.enter_context(Member(*ANY_NAME)), []
    plain = world.enter_context(Mock(requests.append))
    shutil.copy(world.home / "ca.pem", world.home / "trusted.pem")
    world.restart_with_tls(server, flags)
    world.start(server, "--ca-file", "trusted.pem", "--endpoints", "https://https.test:%d" % server.port)
    move_with_name(server, names, "https.test", *flags, "--advertise-client-urls", "%s,https://127.0.0.2:%d" % (plain.url, server.port))
    world.check(server)
    server.stop()
    del names.addresses["https.test"]
    stranger = world.enter_context(Mock(requests.append, port=server.port, tls=world.certificates("https.test")[1::2]))
    searches = {name: world.commands[name].text().count("GET https://https.test") for name in ("pull", "register", *WATCHES)}
    for name, count in searches.items():
        world.commands[name].says("GET https://https.test", count + 2)
    assert plain.accepted == 0 and stranger.accepted > 0 and requests == []


def test_a_resolver_thread_takes_no_signal(names, world):
    """A look times out, and leaves its thread behind. That must not take the SIGCHLD of a program."""
    server = Member(*ANY_NAME)
    url = "http://slow.test:%d" % server.port
    server.flags += ["--advertise-client-urls", url]
    world.enter_context(server).put("/k", "BEFORE")
    words = [os.environ["COPSE"], "--debug", "--timeout", "10s", "--total-timeout", "10s", "--endpoints", url,
             *COMMANDS["exec-watch --index-file"].split()]
    command = world.enter_context(Background(words, cwd=world.home, env=environment(RES_OPTIONS="timeout:30 attempts:5")))
    command.says("BEFORE")
    names.silent.add("slow.test")
    command.says("Cluster-Endpoints", 2)
    for task in pathlib.Path("/proc/%d/task" % command.pid).iterdir():
        blocked = int((task / "status").read_text().partition("SigBlk:")[2].split()[0], 16)
        assert task.name == str(command.pid) or all(blocked >> (n - 1) & 1 for n in (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT))
    for times in 1, 2, 3:
        server.put("/k", "AFTER")
        command.says("AFTER", times)


def test_pull_logs_an_outage_once(_, world):
    server = world.enter_context(Member())
    server.put("/k", "BEFORE")
    dead = "http://127.0.0.1:%d" % refusing_port()
    command = world.client("--endpoints", server.url + "," + dead, *COMMANDS["pull"].split())
    wait_for(server.watchers, "the watch")
    server.kill()
    command.says("is unavailable")
    command.says(dead + "/v2/members", command.text().count(dead + "/v2/members") + 4)
    assert len([line for line in command.text().splitlines() if line.count("connection refused") == 2]) == 1


def test_a_lost_stream_leaves_its_member_in_a_new_list(_, world):
    """A member is added while the streams are open. Each watcher shuffles its new list, so there are several."""
    has_ended = threading.Event()

    def answer(request):
        assert request.path != "/version", "only silence is a reason to check the next endpoint"
        if not request.path.startswith("/v2/watch"):
            request.reply(200, json.dumps({"members": [{"clientURLs": [member.url]} for member in members]}))
            return
        streams.append(request.server)
        request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1))
        while not has_ended.wait(1):
            request.wfile.write(b'{"action":"sync","index":1}\n')
        if request.server is new:
            request.rfile.read()  # until the client leaves

    old, new = world.enter_context(Mock(answer)), world.enter_context(Mock(answer))
    members, streams = [old], []
    commands = [world.client("--endpoints", old.url, "watch", "--forever", "/k") for _ in range(6)]
    wait_for(lambda: len(streams) == len(commands), "the streams")
    members.append(new)
    for command in commands:
        command.says(new.url)
    streams.clear()
    has_ended.set()
    wait_for(lambda: len(streams) >= len(commands), "the new streams")
    assert old not in streams


def test_a_silent_stream_is_left_at_last_although_no_endpoint_answers(_, world):
    checks = []

    def answer(request):
        if request.path == "/version":
            checks.append(request)
        elif request.path.startswith("/v2/watch"):
            request.reply(200, None, ("Content-Type", "application/x-ndjson"), ("X-Etcd-Index", 1))
            request.rfile.read()  # until the client leaves
        else:
            request.reply(404)

    server = world.enter_context(Mock(answer))
    world.client("--no-sync", "--endpoints", server.url, "watch", "--forever", "/k").says("/v2/watch", 2)
    assert len(checks) == 1


# ---- what a look may cost ----

def test_a_watch_of_etcd_keeps_its_connection(_, world):
    needs("etcd")
    server, relay = behind_relay(world, Etcd)
    command = watch(world, server, "--endpoints", relay.url)
    accepted, looks = relay.accepted, relay.count(LOOK)
    wait_for(lambda: server.put("/k") and relay.count(LOOK) > looks, "the look", pause_s=0.5)
    server.put("/k", "AFTER")
    command.says("AFTER")
    assert relay.accepted == accepted


def test_a_look_leaves_no_connection(_, world):
    server, relay = behind_relay(world)
    commands = [world.client("--endpoints", relay.url, *COMMANDS[name].split()) for name in (*WATCHES, "rollout")]
    for command in commands:
        command.says("Cluster-Endpoints", 2)
    wait_for(lambda: relay.count_open() == server.watchers() == len(commands), "one connection for each command", patience_s=20)


def test_a_watch_looks_less_often_over_tls(_, world):
    secure, plain = world.enter_context(Member()), world.enter_context(Member())
    world.restart_with_tls(secure, world.certificates())
    usual = watch(world, plain, "--endpoints", plain.url)
    watch(world, secure, "--ca-file", "ca.pem", "--endpoints", secure.url).says("Cluster-Endpoints", 3)
    assert usual.text().count("Cluster-Endpoints") >= 4


def test_a_failed_look_leaves_the_watch_alone(_, world):
    server, relay = behind_relay(world)
    command = watch(world, server, "--endpoints", relay.url)
    busy = world.enter_context(Mock(lambda request: request.reply(429, "", ("Retry-After", "1"))))
    relay.target = ("127.0.0.1", busy.port)
    command.says("Cluster-Endpoints", 2)
    assert busy.accepted == 1
    server.put("/k", "AFTER")
    command.says("AFTER")
    assert relay.count("/v2/watch") == 1 and "Waiting" not in command.text()


def test_no_look_with_no_sync_or_silent_members(_, world):
    server, advertised = behind_relay(world)
    advertised.freeze()
    tunnel, direct = world.enter_context(Relay(server.address)), world.enter_context(Relay(server.address))
    watch(world, server, "--endpoints", tunnel.url)
    watch(world, server, "--endpoints", direct.url, "--no-sync")
    usual = world.enter_context(Member())
    watch(world, usual, "--endpoints", usual.url).says("Cluster-Endpoints", 3)
    assert (tunnel.count(LOOK), direct.count(LOOK)) == (1, 0)


def test_a_look_that_hangs_is_not_repeated_soon(_, world):
    server, relay = behind_relay(world)
    command = watch(world, server, "--endpoints", relay.url)
    silent = world.enter_context(Relay(server.address))
    silent.freeze()
    relay.target = ("127.0.0.1", silent.port)
    command.says("Cluster-Endpoints", 2)
    usual = world.enter_context(Member())
    watch(world, usual, "--endpoints", usual.url).says("Cluster-Endpoints", 3)
    assert silent.count(LOOK) == 1


def test_a_silent_name_server_holds_up_nothing(names, world):
    server = world.enter_context(Member(*ANY_NAME))
    words = [os.environ["COPSE"], *PATIENT, *publish(names, "silent.test", server), *COMMANDS["register"].split()]
    command = world.enter_context(Background(words, env=environment(RES_OPTIONS="timeout:30 attempts:5")))
    command.says("is registered")
    names.silent.add(TLS_SRV + "silent.test")
    server.stop()
    wait_for(lambda: names.asked.count(TLS_SRV + "silent.test") > 1, "the records are not read again")
    server.start()
    command.says("is registered", 2)
    command.terminate()
    assert command.ended() == 0
    assert names.asked.count(SRV + "silent.test") == 1  # this query would follow the one that hangs


def test_records_that_come_late_are_used(names, world):
    server = world.enter_context(Member(*ANY_NAME))
    command = watch(world, server, *publish(names, "late.test", server))
    names.silent.add(TLS_SRV + "late.test")
    move(server, free_url())
    publish(names, "late.test", server)
    server.put("/k", "AFTER")
    command.says("AFTER")


def test_no_records_are_read_under_a_lock_or_late_in_a_wait(names, world):
    server = world.enter_context(Member(*ANY_NAME))
    options = publish(names, "hangs.test", server)
    commands = [world.client(*options, *COMMANDS["holder"].split())]
    wait_for(lambda: server.node("/held"), "the lock")
    for line in "get --wait 50 /k", "watch --forever --wait 50 /k", "lock --wait 50 /held -- true", "rollout --wait 50":
        commands.append(world.client(*options, *line.split()))
    for command in commands[1:]:
        wait_for(lambda command=command: "wait=true" in command.text() or "/v2/watch" in command.text(), "the wait")
    server.stop()
    assert all(command.ended() > 0 for command in commands)
    assert names.asked.count(SRV + "hangs.test") == len(commands)


def main():
    with tempfile.TemporaryDirectory() as scratch:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        # Only these make the thread that reads the records outlast its caller's wait.
        threaded = [test_a_silent_name_server_holds_up_nothing, test_records_that_come_late_are_used]
        return run(threaded if os.environ.get("COPSE_SANITIZE") == "thread" else None, jobs=10, args=[NameServer()], each=World)


if __name__ == "__main__":
    sys.exit(main())
