#!/usr/bin/env python3
# suites: slow
"""Each metric that an alert uses, on a real member, compared with what the test has done or has measured by other means."""
import contextlib
import os
import pathlib
import re
import resource
import signal
import sys
import time

from lib.cluster import Cluster
from lib.harness import open_watch, run, wait_for
from lib.member import Member
from system.alerts.helpers.rule_file import RULES
from system.disk.helpers.slow_disk import frozen_disk, launch_on_slow_disk

MIB = 1 << 20


def samples_of(text):
    return {name: float(number) for name, number in re.findall(r"^([^#].*) (\S+)$", text, re.M)}


def value(member, series):
    return samples_of(member.ask("GET", "/metrics").text)[series]


def reaches(member, series, number):
    wait_for(lambda: value(member, series) == number, "%s is not %s" % (series, number))


def begin_write(member):
    connection = member.connect()
    connection.sendall(b"PUT /v2/keys/k?value=1 HTTP/1.1\r\nHost: a\r\n\r\n")
    return connection


def test_a_lost_majority():
    with Cluster(2) as c:
        c.start()
        m = c.leader()
        other = next(x for x in c.all if x is not m)
        reaches(m, "etcd_server_has_leader", 1)
        reaches(m, "copse_healthy", 1)
        reaches(m, 'copse_problems{kind="even_members"}', 1)
        reaches(m, 'copse_problems{kind="unreachable"}', 0)
        other.signal(signal.SIGSTOP)  # a scrape does not wait for it
        reaches(m, 'copse_problems{kind="unreachable"}', 1)
        reaches(m, 'copse_problems{kind="no_leader"}', 1)
        other.kill()
        reaches(m, "etcd_server_has_leader", 0)
        reaches(m, "copse_healthy", 0)
        changes, failed = value(m, "etcd_server_leader_changes_seen_total"), value(m, "etcd_server_proposals_failed_total")
        assert m.ask("PUT", "/v2/keys/k", "value=1").status >= 500
        wait_for(lambda: value(m, "etcd_server_proposals_failed_total") > failed, "the write is not counted")
        c.start(other)
        wait_for(lambda: changes < value(m, "etcd_server_leader_changes_seen_total") <= value(m, "copse_raft_term_total"), "no new leader")


def test_a_slow_disk():
    with Cluster(1, "--election-timeout", "30000") as c, contextlib.ExitStack() as writes:  # writes then wait for a minute
        m, start = c.all[0], time.monotonic()
        launch_on_slow_disk(c, m, HOLD_NO_WRITES="1")
        m.put("/k")

        def slower_than(bound):
            samples = samples_of(m.ask("GET", "/metrics").text)
            series = 'etcd_disk_wal_fsync_duration_seconds_bucket{le="%s"}'
            return samples[series % "+Inf"] - samples[series % bound]
        reaches(m, "etcd_server_proposals_pending", 0)
        before = slower_than("0.256")
        with frozen_disk(c):
            for _ in range(3):
                writes.enter_context(begin_write(m))
            reaches(m, "etcd_server_proposals_pending", 3)
            wait_for(pathlib.Path(c.top, "held").exists, "no sync waits")
            time.sleep(0.3)  # the least time that this sync takes
        reaches(m, "etcd_server_proposals_pending", 0)
        wait_for(lambda: slower_than("0.256") > before, "the slow sync is not counted")
        assert slower_than("8.192") * 8.192 <= time.monotonic() - start


def test_a_disk_without_room():
    """The limit on the size of files lets writes fail as on a full disk."""
    with Member() as m:
        assert value(m, "copse_disk_full") == 0
        limits = resource.prlimit(m.process.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(m.process.pid, resource.RLIMIT_FSIZE, (4 * MIB, limits[1]))
        wait_for(lambda: m.ask("POST", "/v2/keys/d?noValueOnSuccess=true", "value=" + "v" * 200000).status != 201, "no write fails", pause_s=0.01)
        reaches(m, "copse_disk_full", 1)
        reaches(m, 'copse_problems{kind="disk"}', 1)
        resource.prlimit(m.process.pid, resource.RLIMIT_FSIZE, limits)
        reaches(m, "copse_disk_full", 0)


def test_a_snapshot_that_fails():
    with Member("--snapshot-count", "5") as m:
        assert value(m, "copse_snapshot_failures_total") == 0
        directory = pathlib.Path(m.data, "member/snap")
        directory.rename(directory.with_name("moved"))
        directory.touch()
        wait_for(lambda: m.put("/k") and "snapshot.failed" in m.log(), "no snapshot fails")
        wait_for(lambda: value(m, "copse_snapshot_failures_total") == m.log().count("snapshot.failed"), "the failures are not counted")


def test_full_memory():
    with Member("--max-memory", "64M") as m:
        assert value(m, "copse_memory_refused_writes_total") == 0
        stored = 0
        while m.ask("POST", "/v2/keys/d?noValueOnSuccess=true", "value=" + "v" * MIB).status == 201:
            stored += MIB
        reaches(m, "copse_memory_refused_writes_total", 1)
        assert stored < value(m, "copse_data_bytes") < stored * 1.01
        assert value(m, "copse_data_limit_bytes") == stored + MIB
        reaches(m, 'copse_problems{kind="memory"}', 1)
        assert "copse du" in m.ctl("status", status=5).stdout


def test_slow_readers():
    with Member() as m, open_watch(m, "/d", "wait=true&stream=true&recursive=true", receive_bytes=4096):
        assert value(m, "copse_http_watches_overflowed_total") == 0
        wait_for(m.watchers, "no watch")
        for i in range(16):
            m.put("/d/%d" % i, "v" * MIB)
        start = time.monotonic()
        with m.connect(receive_bytes=4096) as reader:
            reader.sendall(b"GET /v2/keys/d HTTP/1.1\r\nHost: a\r\n\r\n")
            wait_for(lambda: m.put("/k") and value(m, "copse_store_oldest_pin_seconds") > 0, "the reader is not seen")
            time.sleep(1)  # the least age of the reader
            assert 0.99 <= value(m, "copse_store_oldest_pin_seconds") <= time.monotonic() - start + 0.01
        reaches(m, "copse_store_oldest_pin_seconds", 0)
        wait_for(lambda: m.put("/d/k", "v" * 10000) and value(m, "copse_http_watches_overflowed_total") == 1, "no overflow", pause_s=0.001)


def test_connections_and_descriptors():
    with Member("--max-connections", "50", "--max-watchers", "2") as m, open_watch(m, "/a"), open_watch(m, "/b"):
        wait_for(lambda: m.watchers() == 2, "no watches")
        reaches(m, "copse_http_connections", 3)  # with the scrape
        assert value(m, "copse_http_connections_limit") == 50
        assert value(m, "copse_http_watches_refused_total") == 0
        assert m.ask("GET", "/v2/keys/c?wait=true").status == 503
        assert value(m, "copse_http_watches_refused_total") == 1
        assert value(m, "process_max_fds") == resource.prlimit(m.process.pid, resource.RLIMIT_NOFILE)[0]
        # The scrape itself has a connection and a directory open.
        wait_for(lambda: 0 <= value(m, "process_open_fds") - len(os.listdir("/proc/%d/fd" % m.process.pid)) <= 2, "other descriptors")
        assert value(m, 'copse_build_info{version="%s"}' % m.read("/v2/status")["members"][0]["version"]) == 1


def test_machines():
    with Member() as m:
        for machine in "old", "new":
            m.put("/web", machine)
            m.ctl("pull", "--report", "/status/" + machine, "/web", os.path.join(m.dir, machine))
        start = int(time.time())
        samples = samples_of(m.ctl("rollout", "--metrics").stdout)
        assert [samples['copse_rollout_machine_current{machine="%s"}' % name] for name in ("old", "new")] == [0, 1], samples
        assert sum(number for name, number in samples.items() if name.startswith("copse_rollout_machines{")) == 2, samples
        assert start <= samples["copse_rollout_timestamp_seconds"] <= time.time()


def test_a_job_that_waits():
    def age_s():
        return samples_of(m.ask("GET", "/v2/pop/q?metrics=true").text)['copse_queue_age_seconds{queue="/q"}']

    with Member() as m:
        m.ctl("mk", "--in-order", "/q", "job")
        wait_for(lambda: age_s() >= 1, "the job does not age")
        m.ctl("pop", "/q")
        assert age_s() == 0


def test_the_rules_name_only_kinds_that_exist():
    kinds = "|".join(re.findall(r'kind[!=~]+"([^"]*)"', RULES.read_text(encoding="utf-8"))).split("|")
    with Member() as m:
        text = m.ask("GET", "/metrics").text
    assert "(null)" not in text and not set(kinds) - set(re.findall(r'copse_problems{kind="(\w+)"', text)), text


def test_each_metric_of_a_rule_is_checked():
    metric = r"\b(?:copse|etcd|process)_\w+"
    used = set(re.findall(metric, " ".join(re.findall(r"expr: .*(?:\n {10}.*)*", RULES.read_text(encoding="utf-8")))))
    tests = "".join(pathlib.Path(__file__).with_name(name).read_text(encoding="utf-8") for name in ("values.py", "certificates.py"))
    unchecked = used - set(re.findall(metric, tests))
    assert len(used) > 20 and not unchecked, sorted(unchecked)


if __name__ == "__main__":
    sys.exit(run(jobs=2))
