"""Clusters of copse and of other stores, and the Go program that loads each over its own protocol."""
import contextlib
import json
import os
import pathlib
import shlex
import shutil
import statistics
import subprocess
import sys
import time
from typing import Iterator

from parts.run import Ctx
from parts.servers import HERE, NA, Node, Spec

COMMANDS = {"copse": "serve", "etcd": "", "nats": "-c {data}/config.json", "consul": "agent -config-file {data}/config.json",
            "valkey": "--bind 127.0.0.1 --port {port} --dir {data} --save '' --appendonly yes --appendfsync always"}
LEADER_WAIT_S = 60

Result = tuple[float, float]  # of one round: operations per second, and the microseconds of processor time for each


def nats_config(node: Node, nodes: list[Node]) -> dict[str, object]:
    routes = [f"nats://127.0.0.1:{other.peer}" for other in nodes]
    return {"server_name": node.name, "listen": f"127.0.0.1:{node.port}",
            "jetstream": {"store_dir": node.data, "sync_interval": "always"},
            "cluster": {"name": "bench", "listen": f"127.0.0.1:{node.peer}", "routes": routes}}


def consul_config(node: Node, gossip_port: int, join_port: int) -> dict[str, object]:
    return {"node_name": node.name, "server": True, "bootstrap_expect": 3, "data_dir": node.data + "/d",
            "bind_addr": "127.0.0.1", "retry_join": [f"127.0.0.1:{join_port}"], "retry_interval": "1s",
            "disable_update_check": True,
            "ports": {"http": node.port, "server": node.peer, "serf_lan": gossip_port, "serf_wan": -1, "dns": -1}}


class Store:
    """Three members, which end with the run. valkey has one, because its replicas do not acknowledge a write."""

    def __init__(self, ctx: Ctx, load: str, kind: str, program: str) -> None:
        self.load, self.kind = load, kind
        spec = Spec(f"{kind}={shlex.quote(program)} {COMMANDS[kind]}")
        ports = [(ctx.ports.get(), ctx.ports.get()) for _ in range(1 if kind == "valkey" else 3)]
        gossip_ports = [ctx.ports.get() for _ in ports]
        cluster = ",".join(f"n{client}=http://127.0.0.1:{peer}" for client, peer in ports)
        self.nodes = [Node(ctx, spec, f"n{pair[0]}", pair, cluster=cluster) for pair in ports]
        for node, gossip_port in zip(self.nodes, gossip_ports):
            if kind in ("nats", "consul"):
                config = nats_config(node, self.nodes) if kind == "nats" else consul_config(node, gossip_port, gossip_ports[0])
                pathlib.Path(node.data, "config.json").write_text(json.dumps(config))
            node.start(wait=False)

    def call(self, node: Node, *words: object, timeout_s: float) -> str:
        return subprocess.run([self.load, self.kind, f"127.0.0.1:{node.port}", *map(str, words)], capture_output=True,
                              text=True, timeout=timeout_s, check=True).stdout

    def leader(self) -> Node:
        end = time.monotonic() + LEADER_WAIT_S
        while time.monotonic() < end:
            for node in self.nodes:
                node.wait_listening()
                with contextlib.suppress(subprocess.SubprocessError):
                    self.call(node, "leads", timeout_s=10)
                    return node
            time.sleep(0.1)
        raise NA(f"{self.kind} has no leader after {LEADER_WAIT_S} s: {self.nodes[0].tail()}")

    def processor_s(self) -> float:
        return float(sum(node.stat()[0] for node in self.nodes))


def build_load(directory: str) -> str:
    if shutil.which("go") is None:
        raise NA("the program go is missing; see --help")
    program = os.path.join(directory, "stores")
    sources = [os.path.join(HERE, "load", name) for name in ("stores.go", "queues.go")]
    subprocess.run(["go", "build", "-o", program, *sources], capture_output=True, text=True,
                   env={"GOPATH": "/usr/share/gocode", **os.environ, "GO111MODULE": "off"}, check=True)
    return program


def cell(results: list[Result], first: list[Result] | None) -> str:
    """The medians. With the results of the FIRST store, also how many times better that is, in rate and in processor time."""
    text = "{:.0f}/s, {:.0f} µs".format(*map(statistics.median, zip(*results)))
    if first is None or first is results:
        return text
    rate = statistics.median(a[0] / b[0] for a, b in zip(first, results))
    processor = statistics.median(b[1] / a[1] for a, b in zip(first, results))
    return f"{text} ({rate:.2f}x, {processor:.2f}x)"


@contextlib.contextmanager
def exit_on_failure(name: str) -> Iterator[None]:
    try:
        yield
    except subprocess.CalledProcessError as error:
        sys.exit(f"{name}: {shlex.join(error.cmd)} failed:\n{error.stderr.rstrip()}")
    except (NA, subprocess.TimeoutExpired) as error:
        sys.exit(f"{name}: {error}")
