#!/usr/bin/env python3
# suites: release long
"""--max-memory: what a full member refuses, what goes on, and that it stays within the limit.

  memory_limit.py [NAME ...]    all tests, or those named
"""
import os
import pathlib
import re
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse

MIB = 1 << 20
SMALL = ("--max-memory", "64M")  # 16 MiB of data
VALUE = "v" * 500000


def metric(member, name):
    return int(re.search(r"^%s (\d+)$" % name, member.ask("GET", "/metrics").text, re.M)[1])


def put(member, key, value=VALUE):
    return member.ask("PUT", "/v2/keys%s?noValueOnSuccess=true" % key, "value=" + value)


def fill(member, directory="/fill", value=VALUE):
    """Returns the number of keys that fit, and the refusal of the next."""
    for n in range(1000):
        response = put(member, "%s/%d" % (directory, n), value)
        if response.status != 201:
            assert (response.status, response.json["errorCode"]) == (507, 606), response
            return n, response.json["cause"]
    raise AssertionError("nothing is refused")


def check_peak(member, mib=64):
    with open("/proc/%d/status" % member.process.pid, encoding="ascii") as f:
        peak_kib = int(re.search(r"VmHWM:\s*(\d+)", f.read())[1])
    assert peak_kib < mib * 1024 or os.environ.get("COPSE_SANITIZE", "no") != "no", peak_kib


def test_a_full_member_refuses_only_growth():
    with Member(*SMALL) as m:
        m.put("/leader", "one&ttl=600")
        lease = m.ask("POST", "/v2/leases/lock", "ttl=600").json["node"]["createdIndex"]
        n, cause = fill(m)
        assert n == 16 * MIB // len(VALUE), n
        assert "member default holds 15.7 of at most 16.0 MiB" in cause and "delete keys" in cause, cause
        fill(m, "/medium", "v" * 5000)
        fill(m, "/small", "")
        m.logs("memory.nearly_full")
        assert metric(m, "copse_memory_refused_writes_total") == 3
        assert 0 <= metric(m, "copse_data_limit_bytes") - metric(m, "copse_data_bytes") < 1000

        more = "v" * 2000
        assert put(m, "/leader", more).status == 507
        assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/new", "value": more}]}).status == 507
        assert m.ask("POST", "/v2/leases/other", "ttl=60&value=" + more).status == 507
        index = m.put("/leader", "two&ttl=600&prevValue=one")
        assert m.read("/v2/keys/leader?wait=true&waitIndex=%d" % index)["node"]["value"] == "two"
        assert m.ask("PUT", "/v2/keys/leader", "refresh=true&ttl=600").status == 200
        assert m.ask("PUT", "/v2/leases/lock", "createdIndex=%d" % lease).status == 200
        assert put(m, "/fill/0").status == 200
        assert len(m.ask("GET", "/v2/backup").body) > n * len(VALUE)
        check_peak(m)

        m.kill()
        m.start()
        assert m.get("/fill/%d" % (n - 1)) == VALUE and put(m, "/new").status == 507
        assert m.ask("DELETE", "/v2/keys/fill/0").status == 200
        assert put(m, "/new", VALUE[100:]).status == 201
        check_peak(m)


def test_overwrites_make_snapshots_due():
    with Member(*SMALL) as m:
        for _ in range(100):
            assert put(m, "/key").status in (200, 201)
        assert metric(m, "copse_snapshot_index_total") > 70
        wait_for(lambda: "0000000000000001-0000000000000001.wal" not in os.listdir(m.data + "/member/wal"), "the log stays")
        check_peak(m)


def test_a_reader_that_stalls_is_cut():
    with Member(*SMALL) as m, m.connect(receive_bytes=4096) as reader:
        n, _ = fill(m)
        reader.sendall(b"GET /v2/keys/fill HTTP/1.1\r\nHost: a\r\n\r\n")
        assert reader.recv(1)
        for i in range(n):
            wait_for(lambda: put(m, "/fill/%d" % i).status == 200, "the reader blocks writes")
        wait_for(lambda: put(m, "/fill/0") and metric(m, "copse_store_memory_bytes") < 20 * MIB, "old values stay")
        check_peak(m)


def test_the_smallest_member_decides_and_catches_up():
    with Cluster(3, "--election-timeout", "1000") as cluster:
        *large, small = cluster.all
        small.flags += SMALL
        for m in large:
            m.flags += ["--max-memory", "96M"]
        cluster.start(*large)
        cluster.start(small)
        n, cause = fill(small)
        assert "member m3 holds" in cause, cause
        small.kill()
        for m in large:
            assert put(m, "/new").status == 507, "a member that is down still counts"
        for i in range(n):
            large[0].insist("/fill/%d" % i, VALUE.upper())
        cluster.start(small)
        small.has("/fill/%d" % (n - 1), VALUE.upper())
        assert "install.unloading" in small.log() and small.get("/fill/0") == VALUE.upper()
        check_peak(small)
        assert large[0].ask("DELETE", "/v2/members/" + small.own_id()).status == 204
        assert small.ended() == 0
        large[0].insist("/new", VALUE)


def test_a_follower_without_snapshots_stays_within_its_limit():
    """Their names are taken, as while the leader sends a snapshot of the same entry."""
    with Cluster(3, *SMALL, "--election-timeout", "3000") as cluster:
        cluster.start()
        leader = cluster.leader()
        follower = next(m for m in cluster.all if m is not leader)
        term = int(leader.ask("GET", "/v2/keys/").headers["X-Raft-Term"])
        taken = [pathlib.Path(follower.data, "member/snap/%016x-%016x.tmp" % (index, term)) for index in range(200)]
        for path in taken:
            path.touch()
        for _ in range(130):
            leader.insist("/k?noValueOnSuccess=true", VALUE)
        check_peak(follower)
        for path in taken:
            path.unlink(missing_ok=True)
        leader.insist("/k", "last")
        follower.has("/k", "last")
        assert "snapshot.failed" not in follower.log()


def test_a_start_says_how_much_memory_it_needs():
    """The data does not fit when the log is applied, when it is read, and when a snapshot is loaded."""
    with Member() as m:
        for keys in range(70), range(70, 120), range(120, 140):
            for i in keys:
                assert put(m, "/%d" % i).status == 201
            if keys.stop == 140:
                m.logs("snapshot.taken")
            m.stop()
            assert m.launch(None, *SMALL).ended() == 1
            needed = re.search(r"the data needs about (\d+)M of memory, and the limit is 64M", m.log().splitlines()[-1])[1]
            assert m.start("--max-memory", needed + "M").get("/%d" % i) == VALUE
            check_peak(m, int(needed))
            m.stop()
            m.start()


def test_the_default_follows_ulimit():
    with Member("--workers", "2", prefix=("sh", "-c", 'ulimit -s 8192; ulimit -d 200000; exec "$@"', "sh")) as m:
        n, _ = fill(m)
        m.kill()
        assert m.start().get("/fill/%d" % (n - 1)) == VALUE


def test_sizes():
    for size in "64M", "65536k", "2GB", "2Gi", "1TiB", "67108864":
        assert "--max-memory:" not in copse("serve", "--print-config", "--max-memory", size, "--data-dir", "/dev/null/x")[1], size
    for size in "67108863", "0", "1.5G", "G", "64i", "-1", "16777216T":
        code, text = copse("serve", "--print-config", "--max-memory", size)
        assert code == 2 and "a size of at least 64M" in text, (size, text)


if __name__ == "__main__":
    sys.exit(run())
