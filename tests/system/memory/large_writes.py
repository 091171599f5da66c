#!/usr/bin/env python3
# suites: release long
"""Writes whose events are large, because of their new values, their old ones or their keys: the member stays within --max-memory.

  large_writes.py [NAME ...]    all tests, or those named
"""
import contextlib
import pathlib
import random
import resource
import signal
import socket
import subprocess
import sys

from lib.client import FORM, JSON
from lib.cluster import Cluster
from lib.compare import same
from lib.harness import run, wait_for
from lib.released_program import NEWEST, released_program
from system.memory.helpers.burst_clients import CHANGES, TXN_KEYS, WATCHES, reader, sets, transact, watches
from system.memory.helpers.crowd_clients import IMPATIENT, crowd, member, needs_files, status_of

TEXT, BINARY = "v", "\1"  # one and six bytes of JSON
OTHER = "tree=/other&since=now"


def put(m, value, key="/c/k"):
    return m.ask("PUT", "/v2/keys%s?raw" % key, value, {**FORM, **IMPATIENT})


def txn(m, operations):
    return m.ask("POST", "/v2/txn", {"then": operations}, {**JSON, **IMPATIENT})


def put_many(m, value):
    return txn(m, sets(TXN_KEYS, value=value[:len(value) // TXN_KEYS]))


def insist(write, *arguments):
    """Memory comes back when a snapshot ends, or when stalled watchers have fallen back."""
    wait_for(lambda: write(*arguments).status < 300, "the write is refused for good", pause_s=0.2)


def fill(m, keys, value, directory="/c"):
    for n in range(keys):
        insist(put, m, value, "%s/%d" % (directory, n))


def write_ever_less(m, write, character, size):
    """Each write is either done or refused without a change. At a quarter of SIZE, it must be done."""
    for percent in 100, 100, 100, 70, 70, 50, 50, 50, 35, 35:
        before = m.index()
        status = write(m, character * (size * percent // 100)).status
        assert status in (200, 201) or (status in (503, 507) and m.index() == before), status
    assert m.ask("DELETE", "/v2/keys/c?recursive=true").status in (200, 404)
    for _ in range(3):
        insist(write, m, character * (size // 4))


@contextlib.contextmanager
def most_watches(m, mib=64):
    """Stalled watchers are disconnected in time, so half of them watch other keys."""
    with watches(m, [CHANGES, OTHER] * (WATCHES[mib] // 2)) as accepted:
        same(len(accepted), WATCHES[mib])
        yield


def test_replacing_a_value_beside_the_most_watches():
    for character, size in (TEXT, 5500000), (BINARY, 2400000):
        with member(64) as m, most_watches(m):
            write_ever_less(m, put, character, size)


def test_replacing_a_transaction_beside_the_most_watches():
    for character, size in (TEXT, 5000000), (BINARY, 1700000):
        with member(64) as m, most_watches(m):
            write_ever_less(m, put_many, character, size)


def test_beside_much_data():
    for mib, keys, size in (64, 20, 3500000), (256, 240, 10200000):
        with member(mib) as m, most_watches(m, mib):
            fill(m, keys, TEXT * 500000, "/data")
            write_ever_less(m, put_many, TEXT, size)


def test_a_nearly_full_member_replaces_a_large_value():
    with member(256) as m:
        same(put(m, BINARY * 4600000).status, 201)
        fill(m, 295, TEXT * 500000, "/data")
        insist(put, m, "\2" * 4600000)


@contextlib.contextmanager
def smaller_follower(excess_mib=0):
    """Returns a member without a limit, and a follower with a limit of 64 MiB."""
    with Cluster(3, "--election-timeout", "3000") as cluster:
        *large, small = cluster.all
        small.flags += ["--max-memory", "64M", "--workers", "2"]
        cluster.start(*large)
        cluster.start(small)
        yield large[0], small
        assert small.resident_kib("VmHWM") <= (64 + excess_mib) * 1024, small.resident_kib("VmHWM")


def test_the_watches_are_at_a_smaller_follower():
    with smaller_follower() as (large, small):
        def reported_bytes():
            return next(m for m in large.read("/v2/status")["members"] if m["name"] == small.name).get("memoryBytes") or 0
        with most_watches(small):
            wait_for(lambda: reported_bytes() > small.resident_kib("VmRSS") * 1000, "the follower does not report its memory")
            wait_for(lambda: txn(large, sets(1, value="<" * 5000000, action="update")).status == 507, "the smallest member does not count")
            write_ever_less(large, put, BINARY, 2400000)
            large.insist("/last", "x")
            small.has("/last", "x")


def test_a_smaller_follower_catches_up():
    """While it is frozen, the others accept writes for whose events it has no room. doc/limits.md allows it a few MB more."""
    def put_in_txn(m, value):
        return txn(m, [{"action": "set", "key": "/c/k", "value": value}])
    for write, value in (put, BINARY * 2400000), (put_in_txn, "<" * 2400000):
        with smaller_follower(excess_mib=8) as (large, small), watches(small, [CHANGES] * 10):
            small.signal(signal.SIGSTOP)
            for _ in range(10):
                insist(write, large, value)
            large.insist("/last", "x")
            small.signal(signal.SIGCONT)
            small.has("/last", "x")
            same(small.index(), large.index())
            assert small.ask("GET", "/v2/keys/c/k?raw").text == value


def test_long_keys():
    with member(64) as m:
        operations = sets(680, "/" + "k" * 15000)
        for start in range(0, 680, 68):
            insist(txn, m, operations[start:start + 68])
        for action in "set", "get", "delete":
            value = {"value": ""} if action == "set" else {}
            assert txn(m, [{"action": action, "key": o["key"], **value} for o in operations]).status in (200, 503, 507)


def test_waiting_writes_with_the_value_in_the_url():
    """They have no body that would count, and wait because the other members are frozen."""
    needs_files(900)
    with Cluster(3, "--max-memory", "64M", "--workers", "2", "--election-timeout", "3000") as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        m = next(m for m in cluster.all if m is not cluster.leader())
        m.insist("/k", "first")
        clients = [stack.enter_context(m.connect()) for _ in range(900)]
        with contextlib.ExitStack() as frozen:
            for other in set(cluster.all) - {m}:
                other.signal(signal.SIGSTOP)
                frozen.callback(other.signal, signal.SIGCONT)
            for c in clients:
                c.sendall(b"PUT /v2/keys/k?value=%s HTTP/1.1\r\nHost: a\r\n\r\n" % (b"v" * 15000))
            statuses = {status_of(clients.pop())}
        statuses |= {status_of(c) for c in clients}
        assert 503 in statuses and m.resident_kib("VmHWM") <= 64 * 1024, (statuses, m.resident_kib("VmHWM"))


def test_what_cannot_be_replaced_can_be_deleted():
    with member(64) as m:
        same(put(m, BINARY * 3000000).status, 201)
        response = wait_for(lambda: (r := put(m, BINARY * 3000000)).status != 503 and [r], "no room for the body")[0]
        same((response.status, response.json["errorCode"]), (507, 606))
        assert "needs 40.1 MiB" in response.json["cause"] and "more memory and raise --max-memory if" in response.json["cause"], response
        assert "\ncopse_memory_refused_writes_total 1\n" in m.ask("GET", "/metrics").text
        wait_for(lambda: "memory.write_too_large" in m.log(), "the refusal is not logged")
        m.kill()
        insist(m.start().ask, "DELETE", "/v2/keys/c/k")


def test_small_requests_that_delete_much():
    with member(64) as m:
        fill(m, 60, BINARY * 200000)
        same(txn(m, [{"action": "delete", "key": "/c/%d" % n} for n in range(60)]).status, 507)
        with crowd(m, ["DELETE /v2/keys/c/%d" % n for n in range(60)], segment_bytes=536) as statuses:
            same(set(statuses), {200, 503})
            same(sum(m.ask("GET", "/v2/keys/c/%d?raw" % n).status == 404 for n in range(60)), statuses[200])


def test_the_end_of_a_lease_with_large_values():
    """It cannot be refused, so the watcher gets the new state in place of events that do not fit."""
    with member(64) as m:
        lease = m.ask("POST", "/v2/leases/lease", "ttl=600").json["node"]["createdIndex"]
        for operation in sets(60, value=BINARY * 200000, lease="/lease"):
            insist(txn, m, [operation])
        with reader(m) as stream:
            same(m.ask("DELETE", "/v2/leases/lease?createdIndex=%d" % lease).json["node"]["key"], "/lease")
            assert any(stream.event()["action"] == "reset" for _ in range(60)), "all events were rendered"
            while (line := stream.json())["action"] != "sync":
                assert line["node"].get("dir"), line["node"]["key"]
            index = m.put("/c/after")
            same(stream.event()["node"]["modifiedIndex"], index)


def test_a_mass_expiry_of_large_values():
    with member(64) as m, watches(m, [CHANGES] * 10):
        for operation in sets(60, value=BINARY * 200000, ttl=5):
            insist(txn, m, [operation])
        wait_for(lambda: m.ask("GET", "/v2/keys/c/59?raw").status == 404, "the keys stay")


def test_a_rollback_takes_steps_that_fit():
    with member(64) as m:
        fill(m, 30, "\2" * 100000)
        same(m.ask("PUT", "/v2/history/c").status, 201)
        index = m.index()
        fill(m, 30, BINARY * 100000)
        response = m.ask("POST", "/v2/history/c?to=%d" % index)
        assert response.status == 507 and "`copse rollback --in-steps`" in response.json["cause"], response
        m.ctl("rollback", "--in-steps", "--to", str(index), "/c")
        same({m.get("/c/%d" % n) for n in range(30)}, {"\2" * 100000})


def test_a_slow_reader_and_a_large_write_do_not_exclude_each_other():
    with member(256) as m, m.connect(receive_bytes=4096) as slow:
        fill(m, 40, b"\xff" * 200000, "/data")
        slow.sendall(b"GET /v2/backup HTTP/1.0\r\n\r\n")
        response = slow.makefile("rb")
        received = response.read(500000)
        same(put(m, b"\xff" * 9000000).status, 201)
        slow.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        assert len(received + response.read()) > 40 * 200000, "the backup was cut off"


def test_reading_a_binary_value_beside_watches_and_data():
    """A listing renders it in parts, and a read of the key alone or a watch may have to wait for memory."""
    with member(64) as m:
        same(m.ask("PUT", "/v2/keys/c/k?raw&ttl=3600", random.Random(1).randbytes(4000000)).status, 201)
        node = wait_for(lambda: m.read("/v2/keys/c/k"), "no room to read")["node"]
        with watches(m, [OTHER] * 450):
            fill(m, 14, TEXT * 500000, "/data")
            assert m.ask("GET", "/v2/keys/c/k", headers=IMPATIENT).status in (200, 503)
            same(m.ask("GET", "/v2/watch?key=/data/0&timeout=0").status, 200)
            same(m.ask("GET", "/v2/watch?tree=/c&value64=true&timeout=0").status, 503)
            insist(put, m, TEXT * 300000, "/b")  # so that the response has begun
            state = m.try_ask("GET", "/v2/watch?key=/b&tree=/c&value64=true&timeout=0").text
            assert '"sync"' not in state and "too many requests" in state[-200:], state[-200:]
            listed, = m.read("/v2/keys/c")["node"]["nodes"]
            assert list(listed) == list(node) and dict(listed, ttl=0) == dict(node, ttl=0)


def test_a_backup_of_control_characters():
    """Its lines are written in parts, which an earlier release reads as before."""
    with member(64) as m:
        same(put(m, (BINARY * 98 + "\u20ac") * 30000).status, 201)
        with watches(m, [OTHER] * 600):
            fill(m, 16, TEXT * 500000, "/data")
            backup = pathlib.Path(m.dir, "backup")
            backup.write_bytes(m.ask("GET", "/v2/backup").body)
        assert ("\\u0001" * 98 + "\u20ac") * 30000 in backup.read_text(encoding="utf-8")
        subprocess.run([released_program(NEWEST), "verify", backup], check=True)


def test_a_backup_of_large_values_in_the_key_history():
    values = BINARY.encode() * 3000000, random.Random(1).randbytes(100001)
    with member(64) as m:
        same(m.ask("PUT", "/v2/history/c").status, 201)
        for n, value in enumerate(values):
            insist(put, m, value, "/c/%d" % n)
        index = m.index()
        same(m.ask("DELETE", "/v2/keys/c?recursive=true").status, 200)
        with watches(m, [OTHER] * 600):
            fill(m, 10, TEXT * 500000, "/data")
            backup = pathlib.Path(m.dir, "backup")
            backup.write_bytes(m.ask("GET", "/v2/backup").body)
        subprocess.run([released_program(NEWEST), "verify", backup], check=True)
        assert m.resident_kib("VmHWM") <= 64 * 1024, m.resident_kib("VmHWM")
        m.stop()
        m.start()
        for n, value in enumerate(values):
            assert m.ask("GET", "/v2/keys/c/%d?raw&at=%d" % (n, index)).body == value


def test_large_results_arrive_whole():
    """They are sent in pieces, which end inside results and between them."""
    with member(256) as m:
        for count, size in (1, 3000000), (TXN_KEYS, 300):
            directory = "/%d" % count
            transact(m, sets(count, directory, "a" * size))
            response = m.ask("POST", "/v2/txn", {"then": sets(count, directory, "b" * size), "message": "not kept"})
            same([(r["node"]["key"], r["node"]["value"], r["prevNode"]["value"]) for r in response.json["results"]],
                 [("%s/%d" % (directory, n), "b" * size, "a" * size) for n in range(count)])
            assert response.json["succeeded"] and "warning" in response.json
            same(int(response.headers["X-Etcd-Index"]), m.index())


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.exit(run())
