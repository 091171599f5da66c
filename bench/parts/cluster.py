"""Three members: their first start, reads and writes, the loss of a leader, and members at several sites."""
import contextlib, glob, http.client, json, signal, threading, time
from collections.abc import Iterator

from parts.keys import PUT
from parts.relay import Relay
from parts.run import Ctx, one_key, thr
from parts.servers import NA, NOW, SRC2, Node, Spec, rq

ROUND_TRIP_S = 0.040


class Cluster:
    def __init__(self, ctx, spec, n=3, relay=None):
        ports = [(ctx.ports.get(), ctx.ports.get()) for _ in range(n)]
        peers = [relay.listen(ctx.ports.get(), p[1]) if relay else p[1] for p in ports]
        text = ",".join(f"n{i}=http://127.0.0.1:{p}" for i, p in enumerate(peers))
        self.nodes = [Node(ctx, spec, f"n{i}", p, cluster=text, advertised=peers[i]) for i, p in enumerate(ports)]
        try:
            for x in self.nodes:
                x.start(wait=False)
            self.first_write_s = self.nodes[0].wait_ready(20, method="PUT", path="/v2/keys/one", body="value=1")
            for x in self.nodes:
                x.wait_ready(20)
            self.nodes[2].wait_ready(5, path="/v2/keys/one?quorum=true")
            self.nodes[1].wait_ready(5, path="/v2/keys/one?quorum=true")
        except Exception:
            self.drop()
            raise

    def leader(self, timeout=20, among=None):
        end = NOW() + timeout
        while NOW() < end:
            for x in among or self.nodes:
                try:
                    st = json.loads(rq(x.port, "GET", "/v2/stats/self", timeout=1.0)[1])
                    if st.get("state") == "StateLeader":
                        return x
                except (OSError, ValueError, http.client.HTTPException):
                    pass
            time.sleep(0.005)
        raise NA(f"no leader in {timeout} s")

    def sleeps(self):
        """How often the threads of all members have gone to sleep."""
        count = 0
        for path in (p for x in self.nodes for p in glob.glob(f"/proc/{x.proc.pid}/task/*/status")):
            with contextlib.suppress(OSError), open(path) as f:  # the thread may have ended
                count += sum(int(line.split()[1]) for line in f if line.startswith("voluntary_ctxt_switches"))
        return count

    def drop(self):
        for x in self.nodes:
            x.drop()


def writer(port, stop, hits, lock):
    """Retries for ever with a short time limit; notes when a PUT was answered."""
    c = None
    while not stop.is_set():
        try:
            if c is None:
                c = http.client.HTTPConnection("127.0.0.1", port, timeout=0.3, source_address=(SRC2, 0))
            c.request("PUT", "/v2/keys/gap", "value=v", {"Content-Type": "application/x-www-form-urlencoded"})
            r = c.getresponse()
            r.read()
            if r.status < 300:
                with lock:
                    hits.append(NOW())
            time.sleep(0.005)
            if r.will_close:
                c.close()
                c = None
        except (OSError, http.client.HTTPException):
            if c:
                c.close()
            c = None
            time.sleep(0.005)


def w13(ctx, spec):
    cl = Cluster(ctx, spec)
    try:
        lead = cl.leader()
        fol = [x for x in cl.nodes if x is not lead][0]
        one_key(lead)
        for r in range(1 if ctx.a.quick else 2):
            for x, t in ((lead, "leader"), (fol, "follower")):
                yield from thr(ctx.load(x, PUT, cpu=cl.nodes), f"3 nodes: PUT 64 conns via {t}")
                yield from thr(ctx.load(x, "1 GET /v2/keys/k?quorum=true", cpu=cl.nodes), f"3 nodes: quorum GET 64 conns via {t}")
            yield from thr(ctx.load(lead, PUT, conns=1, cpu=cl.nodes), "3 nodes: PUT 1 conn via leader")
        time.sleep(1.0)
        c0 = sum(x.stat()[0] for x in cl.nodes)
        time.sleep(ctx.a.rest)
        yield "3 nodes: idle cpu ms per s, all three", (sum(x.stat()[0] for x in cl.nodes) - c0) / ctx.a.rest * 1000
        for r in range(ctx.a.kills):
            lead = cl.leader()
            rest = [x for x in cl.nodes if x is not lead]
            stop, hits, lock = threading.Event(), [], threading.Lock()
            ts = [threading.Thread(target=writer, args=(x.port, stop, hits, lock)) for x in rest]
            for t in ts:
                t.start()
            try:
                time.sleep(0.5)
                t0 = NOW()
                lead.end(signal.SIGKILL)
                cl.leader(among=rest)
                tl = NOW() - t0
                end = NOW() + 10
                while NOW() < end and not any(x > t0 + tl for x in list(hits)):
                    time.sleep(0.02)
            finally:
                stop.set()
                for t in ts:
                    t.join()
            h = sorted(x for x in hits if x > t0 - 0.4)
            if not h or h[-1] < t0 + tl:
                raise NA("no write in 10 s after the leader was killed")
            gap, at = max(((b - a, b) for a, b in zip(h, h[1:])), default=(h[-1] - t0, h[-1]))
            yield "3 nodes: leader killed, new leader s", tl
            yield "3 nodes: leader killed, first write s", max(0.0, at - t0)
            lead.start(wait=False)
            lead.wait_ready(30, method="PUT", path="/v2/keys/k", body="value=v")
            time.sleep(0.3)
    finally:
        cl.drop()


def w24(ctx, spec):
    """The members reach each other through a relay that delays. Clients are next to their member."""
    with Relay(ROUND_TRIP_S / 2) as relay:
        cl = Cluster(ctx, spec, relay=relay)
        try:
            lead = cl.leader()
            fol = [x for x in cl.nodes if x is not lead][0]
            one_key(lead)
            for x, t in ((lead, "leader"), (fol, "follower")):
                for conns in 1, 16:
                    r = ctx.load(x, "1 GET /v2/keys/k?quorum=true", conns=conns)
                    yield f"quorum GET {conns} conns via {t}, round trips", r["p50_us"] / 1e6 / ROUND_TRIP_S
        finally:
            cl.drop()


def w25(ctx: Ctx, spec: Spec) -> Iterator[tuple[str, float]]:
    """The way between members. The number of requests is fixed, so a busy machine only makes the run longer."""
    cl = Cluster(ctx, spec)
    try:
        yield "first start to first write ms", cl.first_write_s * 1000
        lead = cl.leader()
        one_key(lead)
        put = "1 PUT /v2/keys/k%r value=%v"
        for what, request, conns, total in (("PUT 64 conns", put, 64, 30000), ("PUT 1 conn", put, 1, 2000),
                                            ("quorum GET 1 conn", "1 GET /v2/keys/k?quorum=true", 1, 5000)):
            total //= 4 if ctx.a.quick else 1
            for _ in range(1 if ctx.a.quick else 2):
                before = cl.sleeps()
                yield from thr(ctx.load(lead, request, conns=conns, total=total, cpu=cl.nodes, k=1000, V=100), what, lat=False)
                yield what + " sleeps/op", (cl.sleeps() - before) / total
    finally:
        cl.drop()
