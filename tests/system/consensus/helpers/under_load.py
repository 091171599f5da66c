"""A running cluster, and clients whose operations on it are checked afterwards."""
import contextlib
import http.client
import random
import threading
import time
import urllib.parse

from lib.client import JSON, Client
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.linear import Op, is_linearizable
from lib.member import Member
from system.consensus.helpers.separable import Separable

REGISTERS = 4
CLIENTS = 4


def call(port, method, path, form=None, timeout=20):
    """(status, JSON or None); FORM: fields, or a text, which is JSON. Raises OSError and http.client.HTTPException."""
    body, headers = (urllib.parse.urlencode(form), None) if isinstance(form, dict) else (form, form and JSON)
    response = Client("http://127.0.0.1:%d" % port).ask(method, path, body, headers, timeout=timeout)
    return response.status, response.json


@contextlib.contextmanager
def running(n, proxied=False, flags=()):
    """A cluster that takes writes."""
    with Cluster(n, *flags, member=Separable if proxied else Member) as cluster:
        cluster.launch()
        wait_ready(cluster)
        yield cluster
        for m in cluster.running():
            m.kill()


def wait_ready(cluster):
    """Every running member takes writes."""
    for m in cluster.running():
        m.insist("/ready", m.name)


def wait_same(cluster):
    """All members come to the same state. Gives it."""
    def same():
        states = [m.read("/v2/keys/r?recursive=true&sorted=true") for m in cluster.running()]
        return states[0] if states and all(s == states[0] for s in states) else None
    return wait_for(same, "the same state everywhere")


class Load:
    """Clients that write, read and swap unique values in a few registers, through members by chance."""

    def __init__(self, cluster, seed):
        self.cluster, self.seed = cluster, seed
        self.lock = threading.Lock()
        self.ops = {}
        self.written = 0
        self.newest = 0  # when the newest of the acknowledged writes began
        self.kept = []  # keys of their own that were acknowledged
        self.ended = False
        self.targets = list(cluster.all)
        self.threads = [threading.Thread(target=self._client, args=(i,), daemon=True) for i in range(CLIENTS)]

    def __enter__(self):
        for t in self.threads:
            t.start()
        self.wait_writes(10)
        return self

    def __exit__(self, *_):
        self.ended = True
        for t in self.threads:
            t.join(60)

    def wait_writes(self, n):
        """N more acknowledged writes."""
        goal = self.written + n
        wait_for(lambda: self.written >= goal, "%d acknowledged writes" % n)

    def time_to_write(self):
        """Seconds until a write is acknowledged that begins from now on."""
        begin = time.monotonic()
        wait_for(lambda: self.newest >= begin, "an acknowledged write", pause_s=0.001)
        return time.monotonic() - begin

    def _note(self, register, op, acknowledged):
        with self.lock:
            self.ops.setdefault(register, []).append(op)
            self._acknowledged(op.call, acknowledged)

    def _acknowledged(self, begin, n=1):
        self.written += n
        self.newest = max(self.newest, begin if n else 0)

    def _client(self, number):
        draw = random.Random("%d %d" % (self.seed, number))
        seen, serial = {}, 0
        while not self.ended:
            register = "r%d" % draw.randrange(REGISTERS)
            m = draw.choice(self.targets)
            kind = draw.choice(("write", "write", "read", "swap"))
            old = seen.get(register)
            serial += 1
            value = "%d.%d" % (number, serial)
            if kind == "swap" and old is None:
                kind = "read"
            if serial % 5 == 0:
                self._keep(m, value)
            else:
                self._one(register, m, kind, value, old, seen)
            time.sleep(draw.random() * 0.02)

    def _keep(self, m, value):
        """A key that nobody else writes."""
        begin = time.monotonic()
        try:
            status, _ = call(m.port, "PUT", "/v2/keys/kept/" + value, {"value": value})
        except (OSError, http.client.HTTPException, ValueError):
            return
        if status == 201:
            with self.lock:
                self.kept.append(value)
                self._acknowledged(begin)

    def _one(self, register, m, kind, value, old, seen):
        path = "/v2/keys/r/" + register
        form = {"write": {"value": value}, "swap": {"value": value, "prevValue": old}}.get(kind)
        begin = time.monotonic()
        try:
            status, body = call(m.port, "PUT" if form else "GET", path if form else path + "?quorum=true", form)
        except ConnectionRefusedError:
            time.sleep(0.005)  # certainly not there
            return
        except (OSError, http.client.HTTPException, ValueError):
            status, body = 0, None
        end = time.monotonic()
        if kind == "read":
            if status == 200 or status == 404 and body:
                found = body["node"]["value"] if status == 200 else None
                seen[register] = found
                self._note(register, Op(begin, end, "read", found), 0)
        elif status in (200, 201):
            seen[register] = value
            self._note(register, Op(begin, end, kind, value, old if kind == "swap" else None), 1)
        elif kind == "swap" and status == 412:
            seen.pop(register, None)
            self._note(register, Op(begin, end, "refused", old), 0)
        elif kind == "swap":
            # A swap that nobody knows of could only have been a write of this value at its moment.
            self._note(register, Op(begin, None, "swap", value, old), 0)
        else:
            self._note(register, Op(begin, None, "write", value), 0)

    def check(self):
        """After the end: what is there now belongs to the histories as a last read."""
        for m in self.cluster.all:
            if m.is_running():  # quorum: what others were told may still be on its way to this one
                there = wait_for(lambda m=m: m.read("/v2/keys/kept?quorum=true"), "what is kept")["node"]["nodes"]
                lost = set(self.kept) - {n["value"] for n in there}
                assert not lost, "%s has lost %d of %d, seed %d: %s" % (m.name, len(lost), len(self.kept), self.seed, sorted(lost)[:9])
        state = wait_same(self.cluster)
        now = {n["key"].rsplit("/", 1)[1]: n["value"] for n in state["node"].get("nodes", ())}
        at = time.monotonic()
        for register, ops in sorted(self.ops.items()):
            ops.append(Op(at, at + 1, "read", now.get(register)))
            assert is_linearizable(ops), "register %s: not linearizable, seed %d:\n%s" % (
                register, self.seed, "\n".join(map(str, sorted(ops))))
