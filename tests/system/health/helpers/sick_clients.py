"""The clients of one row. Each has one or more cells: functions that raise an exception if the client was harmed."""
import collections
import contextlib
import inspect
import json
import os
import re
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import etcd
from patroni.dcs import get_dcs

from lib.background import Background
from lib.client import Client
from lib.harness import wait_for
from lib.loop import Loop, looping
from lib.member import environment
from system.health.helpers.sick_site import DELETED_KEYS

# In seconds after the fault, or after the member has noticed it: see SlowFollowerClients.
SETTLED_S = 30  # new requests must succeed from here on
OBSERVED_S = 42  # no more requests are begun

OLD_S = 15  # a value is old if it was replaced so long ago
GIVE_UP_S = 10  # for the clients that would wait for a minute or for ever
PATRONI = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}  # its defaults
PATIENT_PATRONI = {"ttl": 70, "loop_wait": 10, "retry_timeout": 30}  # it waits longer for a member than a request may take there
CLOCK_LEADER = "/service/clock/leader"  # Patroni takes its value for the name of the primary


def execute(*words):
    return subprocess.run(words, env=environment(ETCDCTL_API="2", no_proxy="*"), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=60, check=False)


def output_of(*words):
    done = execute(*words)
    assert done.returncode == 0, done.stderr + done.stdout
    return done.stdout


def failure_of(function):
    """None if it succeeds."""
    try:
        function()
    except Exception as e:  # each client has its own
        return " ".join((str(e) or repr(e)).split())
    return None


def check_results(results):
    """RESULTS are those of failure_of."""
    failures = list(filter(None, results))
    assert not failures, "%d of %d: %s" % (len(failures), len(results), failures[0])


def check_stored_once(acknowledged, directory):
    stored = collections.Counter(node["value"] for node in directory.get("nodes", []))
    doubled, lost = sum(stored.values()) - len(stored), len(set(acknowledged) - set(stored))
    assert not doubled and not lost, "%d doubled, %d lost" % (doubled, lost)


class Clients:
    """A sound member writes the time to /clock and CLOCK_LEADER every second, so a reader can tell how old its value is."""

    def __init__(self, site, way, responds):
        self.site, self.cells, self.threads = site, {}, []
        self.fault_at, self.is_over = float("inf"), threading.Event()
        self.clock = time.monotonic()
        site.witness.insist(CLOCK_LEADER, str(self.clock))
        site.witness.insist("/clock", str(self.clock))
        site.sick.has("/clock", str(self.clock))
        site.enter_context(looping([Loop(self.tick)]))
        self.add_clients(way, responds)

    def add_clients(self, way, responds):
        """Commands get a second address only if the sick member no longer RESPONDS."""
        site = self.site
        everyone = ["--endpoints", ",".join(site.urls)]
        copse = [os.environ["COPSE"], *(["--endpoints", site.sick.url] if responds else everyone)]
        self.add_requests("copse set", lambda: output_of(*copse, "set", "/set", "1"))
        self.add_requests("copse --no-sync set", lambda: output_of(copse[0], "--no-sync", *everyone, "set", "/set", "1"))
        self.add_command("copse", copse)
        self.add_command("etcdctl", ["etcdctl", *everyone])
        # A Go program often gives a request 5 s in all, and sets no limit for one member.
        self.add_command("etcdctl-5s", ["etcdctl", "--timeout", "30s", "--total-timeout", "5s", *everyone])
        self.add_curl("proxy", site.proxy())
        self.add_curl("haproxy", site.haproxy())
        self.add_python_etcd()
        # Without --no-sync, a command would bypass the proxy. Watches and the lock do not share a proxy with other clients, whose
        # requests would lead it away from the sick member.
        by_proxy = [copse[0], "--no-sync", "--endpoints"]
        for suffix, words in ("", copse), (" by proxy", [*by_proxy, site.proxy()]):
            self.add_watch("watch" + suffix, [*words, "watch", "--forever", "/clock"], Background.text)
            self.add_watch("exec-watch" + suffix, [*words, "exec-watch", "/clock", "--", "printenv", "ETCD_WATCH_VALUE"], Background.text)
        if not site.is_etcd:  # these commands do not work with etcd
            self.add_lease("lock", [*copse, "lock", "/lock", "--", "sleep", "1000"])
            self.add_lease("lock-by-proxy", [*by_proxy, site.proxy(), "lock", "/lock-by-proxy", "--", "sleep", "1000"])
            self.add_lease("register", [*copse, "register", "/register", "up"])
            file = site.top / "pulled"
            self.add_watch("pull", [*copse, "pull", "--watch", "/clock", file], lambda _: file.read_text() if file.exists() else "")
            if way.cause:
                self.add_status(copse, way.cause)
        # It matters whether the member already knows that it is sick when Patroni comes.
        proxies = {delay_s: site.proxy() for delay_s in (1, 9)}
        hosts = [url.removeprefix("http://") for url in site.urls]
        for delay_s, proxy in proxies.items():
            self.add_patroni("patroni at %d s" % delay_s, delay_s, site.sick.url, PATRONI, hosts=hosts)
            self.add_patroni("patroni by proxy at %d s" % delay_s, delay_s, proxy, PATRONI, proxy=proxy)
        self.add_patroni("patient patroni", 9, site.sick.url, PATIENT_PATRONI, hosts=hosts)
        self.add_starting_patroni(hosts)

    def age_s(self):
        return time.monotonic() - self.fault_at

    def tick(self):
        now = time.monotonic()
        if all(self.site.witness.try_ask("PUT", "/v2/keys" + key, "value=%s" % now, timeout=3).status == 200
               for key in (CLOCK_LEADER, "/clock")):
            self.clock = now
        time.sleep(1)

    def repeat(self, step, delay_s):
        """Calls STEP from DELAY_S after the fault has begun until the observation is over. STEP returns the pause that follows it.
        Returns the thread."""
        def run():
            pause_s = delay_s
            while not self.is_over.wait(pause_s):
                pause_s = step()
        self.threads.append(threading.Thread(target=run))
        return self.threads[-1]

    def add_requests(self, cell, request):
        """Returns the thread that makes them."""
        results = []

        def step():
            counts, failure = self.age_s() >= SETTLED_S, failure_of(request)
            if counts:
                results.append(failure)
            return 1 if counts else 4  # some clients choose their member by chance, so many requests must count
        thread = self.repeat(step, 1)

        def check():
            thread.join()
            check_results(results or [failure_of(request)])
        self.cells[cell] = check
        return thread

    def add_reader(self, cell, get_clock):
        def read():
            newest = self.clock
            value = float(get_clock())
            assert value > max(newest - OLD_S, self.fault_at), "the value is %.0f s old" % (time.monotonic() - value)
        self.add_requests(cell, read)

    def add_reader_and_writer(self, name, get, post):
        """get(KEY) returns a value, and post(DIRECTORY, VALUE) appends one."""
        acknowledged = []

        def write():
            value = str(time.monotonic())
            post("/posts/" + name, value)
            acknowledged.append(value)

        def check_once():
            writer.join()
            check_stored_once(list(acknowledged), self.committed("/posts/" + name))
        self.add_reader(name + " reads", lambda: get("/clock"))
        writer = self.add_requests(name + " writes", write)
        self.cells[name + " writes once"] = check_once

    def committed(self, key, member=None):
        """The node as the cluster has it, or {}."""
        def ask():
            response = (member or self.site.witness).try_ask("GET", "/v2/keys%s?quorum=true" % key, timeout=GIVE_UP_S)
            return response.status in (200, 404) and response.json
        return wait_for(ask, "the cluster does not respond").get("node", {})

    def add_command(self, name, words):
        self.add_reader_and_writer(name, lambda key: output_of(*words, "get", key),
                                   lambda key, value: output_of(*words, "mk", "--in-order", key, value))

    def add_curl(self, name, url):
        def curl(key, *words):
            return json.loads(output_of("curl", "-sS", "--fail-with-body", "-m", str(GIVE_UP_S), url + "/v2/keys" + key, *words))
        self.add_reader_and_writer(name, lambda key: curl(key)["node"]["value"], lambda key, value: curl(key, "-d", "value=" + value))

    def add_python_etcd(self):
        addresses = tuple(Client(url).address for url in self.site.urls)
        reader, writer = (etcd.Client(addresses, allow_reconnect=True, read_timeout=GIVE_UP_S) for _ in range(2))
        self.add_reader_and_writer("python-etcd", lambda key: reader.read(key).value, lambda key, value: writer.write(key, value, append=True))

    def start_at_sick_member(self, words, request, has_begun):
        """A command that keeps running draws its member, so it is restarted until the REQUEST, a pattern, goes to the sick one.
        With --no-sync, it stays at its proxy, which uses the sick member."""
        while True:
            with contextlib.ExitStack() as stack:
                command = stack.enter_context(Background([words[0], "--debug", *words[1:]]))
                wait_for(lambda: has_begun(command), "%s does not begin" % words)
                last = wait_for(lambda: re.findall("curl .*%s.*\n" % request, command.text()), "no " + request)[-1]
                if "--no-sync" in words or self.site.sick.url in last:
                    self.site.push(stack.pop_all())
                    return command

    def add_watch(self, name, words, text_of):
        """text_of(PROCESS) returns what it has delivered. That must be as new as what a reader gets, because a watch that falls behind
        the event history misses deletions."""
        def newest(watch):
            return max(map(float, re.findall(r"^[\d.]+$", text_of(watch), re.M)), default=0)
        watch = self.start_at_sick_member(words, "clock", newest)
        self.add_reader(name, lambda: newest(watch))

    def add_lease(self, name, words):
        holder = self.start_at_sick_member(words, "PUT", lambda _: self.committed("/" + name))
        created = wait_for(lambda: self.committed("/" + name), name + " makes no key")["createdIndex"]

        def check():
            assert holder.poll() is None and self.committed("/" + name).get("createdIndex") == created, \
                "it has lost its key: " + holder.text()[-300:]
        self.cells[name] = check

    def add_status(self, copse, cause):
        blame = "|".join(f"^{m.name} .*(unreachable|failing)|member remove {m.own_id()}" for m in self.site.sound)

        def check(*words):
            done = execute(*words, "status")
            findings = re.sub(r"(?ms)^NAME .*?(\n\n|\Z)", "", done.stdout)
            assert any(self.site.sick.name in line and re.search(cause, line) for line in findings.splitlines()), \
                "it does not name the cause: " + done.stdout + done.stderr
            assert not re.search(blame, done.stdout, re.M), "it blames a sound member: " + done.stdout
        self.cells["status at the sick member"] = lambda: check(*copse)
        self.cells["status at a sound member"] = lambda: check(copse[0], "--endpoints", self.site.witness.url)

    def add_starting_patroni(self, hosts):
        """If it read the name of an earlier primary, it would demote the real one."""
        def read_leader():
            dcs = get_dcs({"scope": "clock", "name": "primary", **PATRONI, "etcd": {"hosts": hosts}})
            dcs._client.set_base_uri(self.site.sick.url)
            return dcs.get_cluster().leader.name
        self.add_reader("starting patroni reads", read_leader)

    def add_patroni(self, cell, delay_s, first_url, settings, **addresses):
        """Makes the calls of a primary. It would demote PostgreSQL if the first or the second one failed."""
        dcs = get_dcs({"scope": cell.replace(" ", "-"), "name": "primary", **settings, "etcd": addresses})
        assert dcs.take_leader()
        dcs._client.set_base_uri(first_url)
        created, failures = self.committed(dcs.leader_path)["createdIndex"], []

        def keep_leading():
            cluster = dcs.get_cluster()
            by_version = {"cluster": cluster, "leader": cluster.leader, "last_lsn": None}
            wanted = inspect.signature(dcs.update_leader).parameters
            assert dcs.update_leader(**{name: value for name, value in by_version.items() if name in wanted}), "the key was not renewed"
            dcs.touch_member({"role": "primary"})

        def step():
            began = time.monotonic()
            if (failure := failure_of(keep_leading)) and self.counts_patroni_call(began):
                failures.append("after %.0f s: %s" % (max(self.age_s(), 0), failure))
            return began + settings["loop_wait"] - time.monotonic()
        thread = self.repeat(step, delay_s)

        def check():
            thread.join()
            assert not failures, failures[0]
            assert self.committed(dcs.leader_path).get("createdIndex") == created, "the key has expired"
        self.cells[cell] = check

    def begin_counting(self):
        self.fault_at = time.monotonic()

    def counts_patroni_call(self, _began):
        return True

    def cells_after_recovery(self):
        return {}

    def observe(self, fault):
        """Runs all clients during the FAULT. Returns for each cell why it has failed, or None."""
        self.site.callback(self.is_over.set)
        for thread in self.threads:
            thread.start()
        with fault, ThreadPoolExecutor(len(self.cells)) as pool:
            self.begin_counting()
            time.sleep(OBSERVED_S)
            self.is_over.set()
            return dict(zip(self.cells, pool.map(failure_of, self.cells.values())))


class PauseClients(Clients):
    """A watcher must also show each deletion that was made during the pause."""

    def add_clients(self, way, responds):
        super().add_clients(way, responds)
        copse = [os.environ["COPSE"], "--endpoints", self.site.sick.url]
        for key in DELETED_KEYS:
            self.site.witness.insist(key, "1")
        self.add_deletions("watch", [*copse, "watch", "--forever", "--recursive", "/deleted"], "[delete] %s\n")
        self.add_deletions("exec-watch", [*copse, "exec-watch", "--recursive", "/deleted", "--", "sh", "-c",
                                          'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_KEY"'], "delete %s\n")

    def add_deletions(self, name, words, line):
        def has_begun(watch):
            self.site.witness.insist("/deleted/begun", "1")
            return " /deleted/begun\n" in watch.text()
        watch = self.start_at_sick_member(words, "deleted", has_begun)

        def check():
            missed = [key for key in DELETED_KEYS if line % key not in watch.text()]
            assert not missed, "it has missed %d of %d deletions" % (len(missed), len(DELETED_KEYS))
        self.cells[name + " shows deletions"] = check


class ProxyClients(Clients):
    """Only the proxy is given the members' URLs. Its reader has a proxy of its own, which no failed write leads away."""

    def add_clients(self, way, responds):
        reader = Client(self.site.proxy())
        self.add_reader("proxy only reads", lambda: reader.read("/v2/keys/clock", timeout=GIVE_UP_S)["node"]["value"])
        self.add_curl("proxy", self.site.proxy())


class SlowFollowerClients(Clients):
    """A follower learns of its lag from reports that share its overloaded link, so nothing limits how long that takes. The time for
    its clients therefore begins when it logs member.late. The sound members must serve all the time."""

    def __init__(self, site, way, responds):
        super().__init__(site, way, responds)
        self.first_terms, self.acknowledged = self.terms(), []
        for number, member in enumerate(site.sound, 1):
            self.add_sound_member("sound member %d" % number, Client(member.url))

    def terms(self):
        return [m.ask("GET", "/v2/keys/clock").headers["X-Raft-Term"] for m in self.site.cluster.all]

    def add_sound_member(self, cell, member):
        results = []

        def write_and_read():
            value = "%s-%d" % (member.address[0], len(results))
            written = member.ask("POST", "/v2/keys/posts/sound", "value=" + value, timeout=GIVE_UP_S)
            assert written.status == 201
            self.acknowledged.append(value)
            assert member.ask("GET", "/v2/keys%s?quorum=true" % written.json["node"]["key"], timeout=GIVE_UP_S).status == 200

        def step():
            results.append(failure_of(write_and_read))
            return 1
        thread = self.repeat(step, 0)

        def check():
            thread.join()
            check_results(results)
        self.cells[cell] = check

    def begin_counting(self):
        if not self.site.is_etcd:
            began = time.monotonic()
            self.site.sick.logs("member.late")
            print("member.late came after %.0f s" % (time.monotonic() - began), file=sys.stderr)
        super().begin_counting()

    def counts_patroni_call(self, began):
        return began >= self.fault_at

    def cells_after_recovery(self):
        def check_term():
            assert self.terms() == self.first_terms

        def check_writes():
            for m in self.site.cluster.all:
                check_stored_once(self.acknowledged, self.committed("/posts/sound", m))
        return {"the term stays": check_term, "all members have all writes": check_writes}
