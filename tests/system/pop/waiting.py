#!/usr/bin/env python3
# suites: address release
"""A take that waits is a watch, a worker that has left gets no job, and a running job survives what a lock survives."""
import contextlib
import os
import signal
import socket
import ssl
import subprocess
import sys
import tempfile

from lib.background import Background
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import answer_of, needs, read_until, run, wait_for
from lib.member import Member, Proxy, free_url
from system.pop.helpers.queues import add, numbers, take, values, waiter


def member_in_use(proxy):
    return proxy.read("/v2/stats/self")["name"]


def has_waiters(m, count):
    """Takes are not among the watchers of the store's statistics."""
    return "\ncopse_http_watches %d\n" % count in m.ask("GET", "/metrics").text


def test_a_frozen_member_behind_the_proxy_stops_no_job():
    """The command ends once the job has outlived the claim that it had before the freeze."""
    with Cluster(3) as cluster, tempfile.TemporaryDirectory() as top:
        cluster.start()
        with Proxy(of=cluster.all) as proxy:
            proxy.knows(cluster.all)
            add(proxy, "job")
            script = "echo begun; until [ -e %s/end ]; do sleep 0.2; done" % top
            with Background(proxy.ctl_words("pop", "--ttl", "20", "/q", "--", "sh", "-c", script)) as worker:
                worker.says("begun")
                name = member_in_use(proxy)
                frozen, witness = sorted(cluster.all, key=lambda m: m.name != name)[:2]
                claim = "/q?hidden&prefix=_copse-claim-"
                frozen.signal(signal.SIGSTOP)
                before = witness.node(claim)["nodes"][0]["modifiedIndex"]
                wait_for(lambda: worker.poll() is not None or witness.node(claim)["nodes"][0]["modifiedIndex"] > before, "a renewal")
                with open(top + "/end", "w", encoding="ascii"):
                    pass
                status = worker.ended()
                frozen.signal(signal.SIGCONT)
                assert status == 0 and values(witness) == []


def test_a_worker_that_hangs_up_does_not_move_the_proxy():
    with Cluster(3, "--election-timeout", "5000") as cluster:
        cluster.start()
        with Proxy(of=cluster.all) as proxy:
            proxy.knows(cluster.all)
            before = member_in_use(proxy)
            with waiter(proxy) as gone:
                assert take(proxy, "timeout=3").status == 404  # by now, any other request would count as slow
                gone.shutdown(socket.SHUT_WR)
                assert answer_of(gone)[0] >= 500
            assert member_in_use(proxy) == before


def test_a_waiting_take_counts_as_a_watch():
    with Member("--max-watchers", "2") as m, waiter(m) as first, waiter(m, queue="/other"):
        wait_for(lambda: has_waiters(m, 2), "the takes do not wait")
        assert take(m, "timeout=3600").status == m.ask("GET", "/v2/keys/k?wait=true").status == 503
        add(m, "free", queue="/third")
        assert take(m, "raw=true&timeout=3600", "/third").text == "free"
        add(m, "job")
        assert answer_of(first)[2] == b"job"
        wait_for(lambda: has_waiters(m, 1), "a take that has ended still counts")


@contextlib.contextmanager
def tls_servers():
    """Yields a member, and clients over TLS of it and of a proxy."""
    needs("openssl")
    with tempfile.TemporaryDirectory() as top:
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", top + "/tls"], env=dict(os.environ, DEV_CERTS="server=s"),
                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
        files = "--cert-file", top + "/tls/server.pem", "--key-file", top + "/tls/server-key.pem"
        secure = [free_url().replace("http:", "https:") for _ in range(2)]
        m = Member()
        m.flags = (*files, "--listen-client-urls", m.url + "," + secure[0])
        with m:
            proxy = Proxy(of=[m])
            proxy.flags = (*files, "--listen-client-urls", proxy.url + "," + secure[1])
            with proxy:
                proxy.serves()
                yield m, [Client(url).address for url in secure], ssl.create_default_context(cafile=top + "/tls/ca.pem")


def test_a_worker_that_has_ended_tls_gets_no_job():
    """Python's asyncio closes in this way: it keeps the socket open until the server has ended TLS too."""
    with tls_servers() as (m, addresses, context):
        for address in addresses:
            for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
                context.maximum_version = version
                with waiter(m, connection=context.wrap_socket(socket.create_connection(address), server_hostname=address[0])) as gone:
                    wait_for(lambda: has_waiters(m, 1), "the take does not wait")
                    gone.setblocking(False)
                    with contextlib.suppress(ssl.SSLError):
                        gone.unwrap()
                    wait_for(lambda: has_waiters(m, 0), "the take still waits")
                    add(m, "job")
                    assert take(m, "raw=true").text == "job"


def test_a_worker_that_stays_gets_its_job_over_tls():
    with tls_servers() as (m, addresses, context):
        for address in addresses:
            with context.wrap_socket(socket.create_connection(address), server_hostname=address[0]) as s:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for sends_more in False, False, True:
                    waiter(m, connection=s)
                    wait_for(lambda: has_waiters(m, 1), "the take does not wait")
                    if sends_more:
                        s.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
                    add(m, "the-job")
                    assert read_until(s, b"the-job").startswith(b"HTTP/1.1 200") and numbers(m) == [0] * 4
                    wait_for(lambda: has_waiters(m, 0), "a take that has ended still counts")
                rest = s.makefile("rb").read()  # the second request is answered if the job was quicker
                assert rest == b"" or b"etcdserver" in rest


if __name__ == "__main__":
    sys.exit(run(jobs=3))
