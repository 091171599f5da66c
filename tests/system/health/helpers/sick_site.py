"""Three members with default settings, each with a network and a disk of its own, and the ways in which one of them can be sick."""
import collections
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import time

from lib.background import Background
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import Skipped, wait_for
from lib.lan import Lan
from lib.loop import Loop, looping
from lib.member import Etcd, EtcdProxy, Member, Proxy, free_url
from lib.probes import needs_slow_links, needs_tracing
from system.disk.helpers.applied_note import write_and_note
from system.disk.helpers.small_disk import Filler

STATUS_SERVER_EXITED = 3  # of sick_row.py
PAUSE_S, WRITES_PER_S = 10, 270  # the event history then covers less than half of the pause
DELETED_KEYS = ["/deleted/%d" % second for second in range(PAUSE_S)]

HAPROXY = """global
    maxconn 100
    nbthread 1
listen members
    bind %s
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
    option httpchk GET %s
"""


class Site(Lan):
    """After choose(), `sick` is the member that will be sick, and `sound` are the others. `witness` asks one of those."""

    def __init__(self, is_etcd):
        super().__init__()
        self.is_etcd = is_etcd
        self.exits = []  # a sentence for each server that has exited unasked
        self.silent_urls = []  # that members advertise

    def start(self):
        self.connect()
        self.cluster = self.enter_context(Cluster(3, member=Etcd if self.is_etcd else Member))
        for number, m in enumerate(self.cluster.all, 1):
            host, disk = "10.0.0.%d" % number, m.data
            m.prefix = ["nsenter", "-n", "-t", (self.add(host).dir / "holder").read_text().strip()]
            m.url, m.peer, m.data, m.flags = "http://%s:2379" % host, "http://%s:2380" % host, disk + "/data", []
            self.must(f"mkdir {disk} && mount -t tmpfs -o size=1g copse-test {disk}")
            self.callback(self.must, "umount -l " + disk)
            self.callback(self.end, m)
        self.cluster.start()

    def note_exit(self, server):
        """etcd exits at some of the faults, but copse must not."""
        if server.process and not server.is_running() and not self.is_etcd:
            self.exits.append("%s has exited with status %d:\n%s" % (server.url, server.process.returncode, server.log()[-3000:]))

    def end(self, m):
        self.note_exit(m)
        if m.process:
            m.kill()

    def choose(self, role):
        leader = self.cluster.leader()
        self.sick = next(m for m in self.cluster.all if (m is leader) == (role == "leader"))
        self.sound = [m for m in self.cluster.all if m is not self.sick]
        self.urls = [m.url for m in (self.sick, *self.sound)]
        self.witness = Client(self.urls[1])
        wait_for(lambda: all(entry["clientURLs"] for m in self.cluster.all for entry in m.members()), "a member is not published")

    def is_at_sick_member(self, proxy):
        """If there are silent URLs, two of them must follow that member in the proxy's list."""
        if not self.silent_urls:
            return proxy.own_id() == self.sick.own_id()
        first, *rest = wait_for(lambda: proxy.read("/v2/config/local/proxy")["endpoints"], "the proxy knows no member")
        return first == self.sick.url and set(rest[:2]) <= set(self.silent_urls)

    def proxy(self):
        """The URL of a new proxy that uses the sick member. A proxy draws its member when it starts."""
        while True:
            with contextlib.ExitStack() as stack:
                proxy = stack.enter_context((EtcdProxy if self.is_etcd else Proxy)(of=self.cluster.all))
                stack.callback(self.note_exit, proxy)
                if self.is_at_sick_member(proxy):
                    self.push(stack.pop_all())
                    return proxy.url

    def haproxy(self):
        """The URL of a HAProxy that uses the sick member as long as its check passes."""
        url = free_url()
        text = HAPROXY % (url.removeprefix("http://"), "/health" if self.is_etcd else "/readyz")
        for m in self.cluster.all:
            text += "    server %s %s:%d check %s\n" % (m.name, *m.address, "" if m is self.sick else "backup")
        self.enter_context(Background(["haproxy", "-db", "-f", self.write("haproxy.cfg", text)]))
        wait_for(Client(url).is_healthy, "HAProxy does not serve")
        return url

    def write_ballast(self, size):
        return self.witness.try_ask("PUT", "/v2/keys/ballast", "value=" + "x" * size, timeout=10).status in (200, 201)


# Each fault lasts as long as its `with`.

@contextlib.contextmanager
def full_disk(site, backlog_mib):
    disk = os.path.dirname(site.sick.data)
    site.must("mount -t tmpfs --options-mode ignore -o remount,size=%d copse-test %s" % (shutil.disk_usage(disk).used + (20 << 20), disk))
    filler = Filler(disk)
    filler.take()

    def has_used_its_reserve():
        site.write_ballast(1 << 19)
        return "wal.no_room" in site.sick.log() or not site.sick.is_running()
    wait_for(has_used_its_reserve, "the WAL still has room")
    for _ in range(2 * backlog_mib):
        wait_for(lambda: site.write_ballast(1 << 19), "the others take no writes")
    yield
    site.must("mount -t tmpfs --options-mode ignore -o remount,size=1g copse-test " + disk)


@contextlib.contextmanager
def slow_syncs(site, delay_s):
    """Unlike a preloaded library, strace also works for etcd."""
    needs_tracing()
    with Background(["strace", "-f", "-o", os.devnull, "-p", str(site.sick.process.pid), "-e", "trace=fsync,fdatasync",
                     "-e", "inject=fsync,fdatasync:delay_enter=%ds" % delay_s]) as strace:
        said = wait_for(lambda: strace.text().rpartition("\n")[0], "strace says nothing")
        if "Operation not permitted" in said:  # a system may allow tracing only of the tracer's children
            raise Skipped("strace may not attach to a process")
        assert "attached" in said
        yield
        strace.kill()


@contextlib.contextmanager
def hung_disk(site):
    """A member goes on applying writes until too many of them wait for its disk."""
    with slow_syncs(site, 1000):
        for _ in range(1500):
            if not site.write_ballast(1):
                break
        yield


@contextlib.contextmanager
def wal_gone(site):
    wal = pathlib.Path(site.sick.data, "member/wal")
    moved = wal.rename(site.sick.data + ".wal")
    yield
    moved.rename(wal)


def fork_history(site):
    """Gives each member a second data directory, with a write that the cluster does not have."""
    if site.is_etcd:
        raise Skipped("etcd excludes no member")
    members = site.cluster.all
    for m in members:
        site.end(m)
        shutil.copytree(m.data, m.data + ".main")
    site.cluster.start()
    for m in members:
        write_and_note(m, "/forked")
    for m in members:
        site.end(m)
        m.data += ".main"
    site.cluster.start()


@contextlib.contextmanager
def excluded(site):
    site.end(site.sick)
    site.sick.data = site.sick.data.removesuffix(".main")
    site.cluster.launch(site.sick)
    site.sick.logs("member.excluded")
    yield


@contextlib.contextmanager
def bad_link(site, outgoing=True, incoming=True, queue_bytes=0):
    """The switch passes 200 kbit/s of the sick member's OUTGOING and INCOMING peer connections. Without a queue it drops all their
    packets, as a firewall does. Clients are not affected."""
    ports = {m: site.machines[m.address[0]].port for m in site.cluster.all}
    # tbf splits the kernel's packets of up to 64 KiB, each of which would silence the link for seconds.
    queue = f"tbf rate 200kbit burst 2000 limit {queue_bytes}" if queue_bytes else "bfifo limit 0"
    lines = []
    for port in ports.values():
        lines += [f"qdisc add dev {port} root handle 1: htb", f"class add dev {port} parent 1: classid 1:1 htb rate 200kbit",
                  f"qdisc add dev {port} parent 1:1 {queue}"]
    for caller, called in [(site.sick, m) for m in site.sound if outgoing] + [(m, site.sick) for m in site.sound if incoming]:
        for sender, receiver, field in (caller, called, "dport"), (called, caller, "sport"):
            lines.append(f"filter add dev {ports[receiver]} parent 1: protocol ip u32 "
                         f"match ip src {sender.address[0]} match ip {field} 2380 0xffff flowid 1:1")
    needs_slow_links()
    site.must("tc -batch %s" % site.write("link", "\n".join(lines) + "\n"))
    yield
    for port in ports.values():
        site.must(f"tc qdisc del dev {port} root")


@contextlib.contextmanager
def restarted_while_cut_off(site):
    with bad_link(site):
        site.end(site.sick)
        site.cluster.launch(site.sick)
        yield


@contextlib.contextmanager
def slow_link(site):
    def write_too_much():
        site.write_ballast(200000)
        time.sleep(1)
    with looping([Loop(write_too_much)]), bad_link(site, queue_bytes=70000):
        yield


@contextlib.contextmanager
def frozen(site):
    site.sick.signal(signal.SIGSTOP)
    yield
    site.sick.signal(signal.SIGCONT)


@contextlib.contextmanager
def paused(site):
    """Each second, the others take a deletion and many writes. The member is back when the `with` begins."""
    with frozen(site), Client(site.witness.url, keep=True) as writer:
        for key in DELETED_KEYS:
            end = time.monotonic() + 1
            wait_for(lambda key=key: site.witness.try_ask("DELETE", "/v2/keys" + key, timeout=3).status in (200, 404), "no deletion")
            for _ in range(WRITES_PER_S):
                if time.monotonic() < end:
                    writer.try_ask("PUT", "/v2/keys/ballast", "value=1", timeout=3)
            time.sleep(max(end - time.monotonic(), 0))
    yield


def advertise_silent_urls(site):
    """Gives each member a second client URL. A port whose queue of connections is full drops further ones, as a firewall does."""
    for m in site.cluster.all:
        address = site.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0)).getsockname()
        site.enter_context(socket.create_connection(address))
        site.silent_urls.append("http://%s:%d" % address)
        site.end(m)
        m.flags += ["--advertise-client-urls", m.url + "," + site.silent_urls[-1]]
    site.cluster.start()
    wait_for(lambda: all(len(entry["clientURLs"]) == 2 for m in site.cluster.all for entry in m.members()), "a URL is not published")


# `cause` is a pattern for what `copse status` says of the member, if it stays sick.
# `prepare` runs before any client. Only an operator can end a fault that `is_final`.
Way = collections.namedtuple("Way", "fault cause prepare is_final", defaults=(None, False))
NETWORK = "reach|not heard|no leader"
WAYS = {
    "disk_full": Way(lambda site: full_disk(site, 0), "disk"),
    "disk_long_full": Way(lambda site: full_disk(site, 36), "disk"),  # a member queues 32 MiB for its disk
    "disk_slow": Way(lambda site: slow_syncs(site, 4), "disk|sync"),
    "disk_hung": Way(hung_disk, "disk"),
    "wal_gone": Way(wal_gone, "files of its log|WAL"),
    "excluded": Way(excluded, "data|excluded", fork_history, is_final=True),
    "cut_off": Way(bad_link, NETWORK),
    "cannot_call": Way(lambda site: bad_link(site, incoming=False), NETWORK),
    "cannot_be_called": Way(lambda site: bad_link(site, outgoing=False), NETWORK),
    "restarted_cut_off": Way(restarted_while_cut_off, NETWORK),
    "slow_link": Way(slow_link, "behind|late|" + NETWORK),
    "frozen": Way(frozen, "unreachable"),
    "paused": Way(paused, None),
    "cut_off_silent_urls": Way(bad_link, NETWORK, advertise_silent_urls),
}
