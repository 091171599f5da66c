"""Workloads of the key space on servers that stay up between them.

A workload yields (metric, value); the name of a metric tells which way is
better: names that end with "/s" or "%" are better high, the rest better low.
"""
import json, os, subprocess

from parts.run import one_key, thr
from parts.servers import HERE, NA, SRC2, Node, rq


def w1(ctx, s):
    one_key(s)
    yield from thr(ctx.load(s, "1 GET /v2/keys/k"), "GET 64 conns")
    yield from thr(ctx.load(s, "1 GET /v2/keys/k", conns=1), "GET 1 conn")
    if s.spec.kind == "etcd":
        yield from thr(ctx.load(s, "1 GET /v2/keys/k?quorum=true"), "quorum GET 64 conns")


PUT = "1 PUT /v2/keys/b/%R value=%v"


def w3(ctx, s):
    for c in (64, 1, 256):
        yield from thr(ctx.load(s, PUT, conns=c), "PUT 1 conn" if c == 1 else f"PUT {c} conns")


def w5(ctx, s):
    st, body, _ = rq(s.port, "POST", "/v2/keys/queue", "value=first")
    try:
        n = json.loads(body)["node"]
        good = st == 201 and int(n["key"].rsplit("/", 1)[1]) == n["createdIndex"]
    except (ValueError, KeyError):
        good = False
    if not good:
        raise NA(f"in-order POST answered {st} {body[:100]!r}")
    yield from thr(ctx.load(s, "1 POST /v2/keys/queue value=%v"), "POST in order 64 conns")
    rq(s.port, "DELETE", "/v2/keys/queue?recursive=true&dir=true", timeout=60)


def w6(ctx, s):
    n = ctx.a.watchers
    for mode in ["stream"] if s.spec.kind == "tool" else ["stream", "poll"]:
        c0 = s.stat()[0]
        p = subprocess.run([ctx.tool("watch"), "fan", "-a", f"127.0.0.1:{s.port}", "-b", SRC2, "-n", str(n),
                            "-p", f"/v2/keys/fan{mode}", "-m", mode, "-d", str(ctx.a.secs)],
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        if p.returncode:
            raise NA(f"watch ended with status {p.returncode}: {p.stderr.decode()[-200:].strip()}")
        r = json.loads(p.stdout)
        if r["dropped"] or r["late"] or not r["puts"]:
            raise NA(f"{mode}: {r['dropped']} watchers dropped, {r['late']} PUTs not seen by all in 10 s")
        c1 = s.stat()[0]
        what = f"{mode}, {n} watchers:"
        yield what + " delivered events/s", r["events_s"]
        yield what + " PUT to delivery p50 us", r["deliver_p50_us"]
        yield what + " PUT to delivery p99 us", r["deliver_p99_us"]
        yield what + " PUT to all p50 us", r["send_to_all_p50_us"]
        yield what + " cpu us/event (with set-up)", (c1 - c0) / r["events"] * 1e6
        yield what + " load program, cpu us/event", r["client_cpu_s"] / r["events"] * 1e6


def w15(ctx, s):
    st = rq(s.port, "PUT", "/v2/keys/cas", "value=0")[0]
    st2 = rq(s.port, "PUT", "/v2/keys/cas", "value=0&prevValue=other")[0]
    if st not in (200, 201) or st2 != 412:
        raise NA(f"compare-and-swap answered {st}, {st2}")
    r = ctx.load(s, [], conns=16, C="/v2/keys/cas")
    yield "CAS on one key 16 conns, won/s", r["cas_ok"] / r["secs"]
    yield "CAS on one key 16 conns, lost per won", r["cas_fail"] / max(1, r["cas_ok"])
    yield "CAS on one key 16 conns, cpu us/op", r["cpu_us"]


def wrk_rows(ctx, s, url, what, *options):
    for name, extra, path in (("GET", [], "/v2/keys/k"), ("PUT", ["-s", os.path.join(HERE, "load/put.lua")], "/")):
        if s.spec.kind == "tool" and name == "PUT":
            continue
        c0 = s.stat()[0]
        out = subprocess.run(["wrk", "-t1", "-c64", f"-d{max(1, int(ctx.a.secs))}s", *options, *extra, url + path],
                             stdout=subprocess.PIPE, timeout=60, check=True).stdout.decode()
        done = int(out.split(" requests in ")[0].split()[-1])
        if not done or "Non-2xx" in out:
            raise NA(f"{name}, {what}: no answers, or errors")
        yield f"{name}, {what} req/s", float(out.split("Requests/sec:")[1].split()[0])
        yield f"{name}, {what} cpu us/op", (s.stat()[0] - c0) / done * 1e6


def make_certificate(s):
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench "
                   "-keyout both.pem -out both.pem".split(), cwd=s.data, stderr=subprocess.DEVNULL, check=True)


def add_tls_port(ctx, s):
    """Returns a port on which S will speak TLS with the certificate of make_certificate."""
    port = ctx.ports.get()
    s.extra = ["--listen-client-urls", f"http://127.0.0.1:{s.port},https://127.0.0.1:{port}",
               "--cert-file", "both.pem", "--key-file", "both.pem"]
    return port


def wrk(ctx, spec):
    s = Node(ctx, spec)
    try:
        make_certificate(s)
        http = f"http://127.0.0.1:{s.port}"
        if spec.kind == "etcd":
            https = f"https://127.0.0.1:{add_tls_port(ctx, s)}"
        one_key(s.start())
        yield from wrk_rows(ctx, s, http, "kept")
        yield from wrk_rows(ctx, s, http, "a connection each", "-H", "Connection: close")
        if spec.kind == "etcd":
            yield from wrk_rows(ctx, s, https, "TLS, kept")
    finally:
        s.drop()
