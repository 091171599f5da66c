#!/usr/bin/env python3
# suites: slow thread long
"""Clusters of real processes under load: members killed, stopped, cut off and restarted. What was acknowledged must be
there, and every register's history linearizable (tests/lib/linear.py).

  COPSE=src/copse faults.py [--more | --full] [--seed N] [NAME ...]

--more: the cases that do not run by default.
--full: all of them and longer, and 20 kills of the leader with the time to the first acknowledged write. A NAME runs that
test alone. Prints the seed and "N passed, N failed". Standard library only.
"""
import argparse
import glob
import http.client
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile

from lib import harness
from lib.cluster import FAST, Cluster
from lib.compaction import compact_log
from lib.harness import wait_for
from lib.ports import free_port
from system.consensus.helpers.separable import USUAL
from system.consensus.helpers.under_load import Load, call, running, wait_ready, wait_same

HERE = os.path.dirname(os.path.abspath(__file__))


def replace_member(cluster, dead):
    """Another member in the place of one that will not come back, as it is done by hand."""
    id_of_dead = dead.own_id()
    dead.kill()
    cluster.all.remove(dead)
    new, through = cluster.more(), cluster.all[0]
    # After a lost response, the change may be done already.
    wait_for(lambda: through.try_ask("DELETE", "/v2/members/" + id_of_dead).status in (204, 410), "the removal of a member")
    wait_for(lambda: through.try_ask("POST", "/v2/members", {"peerURLs": [new.peer]}).status in (201, 409), "a new member")
    new.flags += ["--initial-cluster-state", "existing"]
    cluster.launch(new)
    # Until it votes another loss would be one too many.
    added, votes = "by=add member=" + new.own_id(), "members.quorum voters=%d standbys=0" % len(cluster.all)
    wait_for(lambda: all(votes in m.log().rpartition(added)[2] for m in cluster.all if m is not new), new.name + " as a voter")


def under_load(cluster, seed, disturb, *args):
    with Load(cluster, seed) as load:
        disturb(cluster, load, *args)
        wait_ready(cluster)
        load.wait_writes(20)
    load.check()
    return load


# ---- what is done to them ----

def leader_first(cluster):
    leader = cluster.leader()
    return [leader] + [m for m in cluster.all if m is not leader]


def kill(cluster, load, times, which):
    """WHICH: a slice of the members, the leader first."""
    for _ in range(times):
        gone = leader_first(cluster)[which]
        for m in gone:
            m.kill()
        load.wait_writes(20)
        for m in gone:
            cluster.launch(m)
        wait_ready(cluster)


def freeze_leader(cluster, load, times):
    for _ in range(times):
        leader, *others = leader_first(cluster)
        leader.signal(signal.SIGSTOP)
        load.targets = others
        cluster.leader(others)
        load.wait_writes(20)
        leader.signal(signal.SIGCONT)
        load.targets = cluster.all
        load.wait_writes(20)


def heal(cluster, load):
    """All hear each other again, and all are asked."""
    load.targets = cluster.all
    for m in cluster.all:
        m.proxy.heal()
    wait_ready(cluster)


def cut_leader(cluster, load, times):
    for _ in range(times):
        leader, *others = leader_first(cluster)
        leader.proxy.cut()
        for m in others:
            m.proxy.cut(leader.own_id())
        cluster.leader(others)
        load.targets = others
        load.wait_writes(20)
        heal(cluster, load)


def cut_one_way(cluster, load, times):
    """The leader is not heard by one member, but hears it."""
    for _ in range(times):
        leader, deaf, *others = leader_first(cluster)
        deaf.proxy.cut(leader.own_id())
        load.targets = [leader] + others
        load.wait_writes(50)
        heal(cluster, load)


def cut_in_two(cluster, load, times):
    """The leader and one more on one side, three on the other."""
    for _ in range(times):
        members = leader_first(cluster)
        few, many = members[:2], members[2:]
        ids = {m: m.own_id() for m in members}
        for here, there in ((few, many), (many, few)):
            for m in here:
                m.proxy.cut(*(ids[x] for x in there))
        load.targets = many
        cluster.leader(many)
        load.wait_writes(20)
        heal(cluster, load)


def upgrade(cluster, load, times):
    """Each is stopped and comes back as another file of the program, as a package leaves it."""
    for i in range(times):
        program = os.path.join(cluster.top, "copse-%d" % i)
        shutil.copy(os.environ["COPSE"], program)
        for m in cluster.all:
            assert m.stop() == 0
            m.program = program
            load.wait_writes(5)
            cluster.launch(m)
            wait_ready(cluster)


def replace(cluster, load, times):
    """Every member is lost and another takes its place, the leader first."""
    for _ in range(times):
        old = sorted(cluster.all, key=lambda m: not m.leads())
        for m in old:
            load.targets = [x for x in cluster.all if x is not m]
            replace_member(cluster, m)
            load.targets = list(cluster.all)
            load.wait_writes(20)
            wait_ready(cluster)


# ---- tests ----

def test_the_tool_for_three_members(seed, full):
    """tools/dev-cluster: finds what ./bootstrap has built, starts, finds its data again, cleans."""
    top = tempfile.mkdtemp(prefix="copse-faults-")
    os.makedirs(os.path.join(top, "build", "src"))
    os.symlink(os.environ["COPSE"], os.path.join(top, "build", "src", "copse"))
    os.mkdir(os.path.join(top, "tools"))
    tool = shutil.copy(os.path.join(HERE, "..", "..", "..", "tools", "dev-cluster"), os.path.join(top, "tools"))
    env = {k: v for k, v in os.environ.items() if k != "COPSE"}
    ports = [free_port(2) for _ in range(3)]  # clients, peers
    started = []

    def run(*words):
        p = subprocess.Popen([tool, "--dir", os.path.join(top, "d"), "--ports", ",".join(map(str, ports))] + list(words) + ["--"] + FAST,
                             stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, env=env, cwd=top)
        started.append(p)
        try:
            for port in ports:
                wait_for(lambda port=port: written(port), "a member of dev-cluster")
        except AssertionError:
            print("".join(open(path).read()[-2000:] for path in glob.glob(os.path.join(top, "d", "*", "log"))))
            raise
        return p

    def written(port):
        try:
            return call(port, "PUT", "/v2/keys/ready", {"value": "1"})[0] in (200, 201)
        except (OSError, http.client.HTTPException):
            return False

    def end(p):
        p.send_signal(signal.SIGINT)
        assert p.wait(60) == 0

    try:
        p = run()
        assert call(ports[0], "PUT", "/v2/keys/kept", {"value": "1"})[0] == 201
        end(p)
        p = run()
        assert call(ports[2], "GET", "/v2/keys/kept?quorum=true")[0] == 200
        end(p)
        p = run("--clean")
        assert call(ports[1], "GET", "/v2/keys/kept?quorum=true")[0] == 404
        end(p)
        assert subprocess.run([tool, "--ports", "1"], stderr=subprocess.DEVNULL).returncode == 1
        assert subprocess.run([tool, "nonsense"], stderr=subprocess.DEVNULL).returncode == 2
    finally:
        for p in started:
            if p.poll() is None:
                p.terminate()
                p.wait(60)
        shutil.rmtree(top, ignore_errors=True)


def test_members_are_replaced(seed, full):
    with running(3, flags=["--strict-reconfig-check=false"]) as c:
        under_load(c, seed, replace, 1)


def test_a_leader_is_cut_off(seed, full):
    with running(3, proxied=True) as c:
        under_load(c, seed, cut_leader, 5 if full else 1)


def test_any_order_of_start_and_stop(seed, full):
    draw = random.Random(seed)
    with Cluster(3) as cluster:
        cluster.launch(cluster.all[0])  # alone: it waits
        wait_for(lambda: cluster.all[0].read("/version"), "a lonely member that answers")
        assert not cluster.all[0].is_healthy()
        cluster.launch(*cluster.all[1:])
        wait_ready(cluster)
        assert call(cluster.all[0].port, "PUT", "/v2/keys/r/a", {"value": "1"})[0] == 201
        for _ in range(3 if full else 1):
            order = draw.sample(cluster.all, 3)
            for m in order:
                assert m.stop() == 0
            for m in draw.sample(order, 3):
                cluster.launch(m)
            wait_ready(cluster)
            assert wait_same(cluster)["node"]["nodes"][0]["value"] == "1"


def test_a_leader_is_frozen(seed, full):
    with running(3) as c:
        under_load(c, seed, freeze_leader, 5 if full else 1)


def test_a_member_behind_a_slow_link_catches_up(seed, full):
    """What it lacks takes many heartbeats to arrive. The leader must not repeat that with each of them."""
    count, value = 1100, "x" * 1000
    with running(3, proxied=True, flags=["--election-timeout", "2000"]) as c:
        leader, late = leader_first(c)[:2]
        late.kill()
        for i in range(count):
            leader.insist("/fill/%d" % (i % 50), value)
        late.proxy.delay_s = 0.05
        c.launch(late)
        wait_ready(c)
        received = re.findall(r"^etcd_network_peer_received_bytes_total\S+ (\d+)", late.ask("GET", "/metrics").text, re.M)
        assert 1 < sum(map(int, received)) / (count * len(value)) < 5, received


def test_upgrades_roll(seed, full):
    with running(3) as c:
        under_load(c, seed, upgrade, 3 if full else 1)


def test_a_lagging_member_gets_a_snapshot(seed, full):
    """Down while more is written than the others keep."""
    def disturb(cluster, load):
        leader, late = leader_first(cluster)[:2]
        late.kill()
        for i in range(600):
            assert call(leader.port, "PUT", "/v2/keys/fill/%d" % (i % 50), {"value": "x" * 1000})[0] in (200, 201)
        compact_log(cluster.running())
        load.wait_writes(20)
        cluster.launch(late)
        late.logs("snapshot.received")
        wait_ready(cluster)

    with running(3, flags=["--snapshot-count", "100"]) as c:
        under_load(c, seed, disturb)


def test_leaders_are_killed(seed, full):
    with running(3) as c:
        under_load(c, seed, kill, 5 if full else 1, slice(1))


QUICK = harness.cases()  # faults_more.test runs the cases below


def test_five_are_cut_in_two(seed, full):
    with running(5, proxied=True) as c:
        under_load(c, seed, cut_in_two, 3 if full else 1)


def test_followers_are_killed(seed, full):
    with running(3) as c:
        under_load(c, seed, kill, 5 if full else 1, slice(1, 2))


def test_one_direction_is_cut(seed, full):
    with running(3, proxied=True) as c:
        under_load(c, seed, cut_one_way, 5 if full else 1)


def test_two_of_five_are_killed(seed, full):
    with running(5) as c:
        under_load(c, seed, kill, 3 if full else 1, slice(2))


def test_without_quorum_nothing_is_written(seed, full):
    with running(3) as c:
        call(c.all[0].port, "PUT", "/v2/keys/r/a", {"value": "1"})
        for m in c.all[1:]:
            m.kill()
        status, body = call(c.all[0].port, "PUT", "/v2/keys/r/a", {"value": "2"}, timeout=60)
        assert (status, body["errorCode"]) == (500, 300), (status, body)
        assert call(c.all[0].port, "GET", "/v2/keys/r/a")[1]["node"]["value"] == "1"
        c.launch(*c.all[1:])
        wait_ready(c)


MORE = harness.cases()[len(QUICK):]  # the case below is too long for a suite, so it runs only with --full, or by name


def test_time_to_write_again(seed, full):
    """20 kills of the leader with the defaults, under load: how long until a write that began after the kill is acknowledged.
    The times are figures, no test; what was acknowledged is one."""
    times = []

    def disturb(cluster, load):
        for _ in range(20):
            leader = cluster.leader()
            leader.kill()
            times.append(1000 * load.time_to_write())
            cluster.launch(leader)
            wait_ready(cluster)

    with running(3, flags=USUAL) as c:
        load = under_load(c, seed, disturb)
    print("first acknowledged write after 20 kills of the leader, ms: median %.0f, best %.0f, worst %.0f; %d writes acknowledged, "
          "none lost" % (statistics.median(times), min(times), max(times), load.written))


def main():
    p = argparse.ArgumentParser()
    p.add_argument("--full", action="store_true")
    p.add_argument("--more", action="store_true")
    p.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    p.add_argument("names", nargs="*")
    args = p.parse_args()
    if "COPSE" not in os.environ:
        sys.exit("COPSE names no program")
    print("seed", args.seed)
    # Under the thread sanitizer: the tool is a script, and upgrades_roll stops and starts members as the other does, under load.
    under_threads = [test for test in QUICK if test not in (test_the_tool_for_three_members, test_any_order_of_start_and_stop)]
    # Some side by side, since they mostly wait; figures want to be alone.
    chosen = MORE if args.more else QUICK if os.environ.get("COPSE_SANITIZE", "no") == "no" else under_threads
    return harness.run(harness.cases() if args.full or args.names else chosen, args.names, 1 if args.full else 3, (args.seed, args.full))


if __name__ == "__main__":
    sys.exit(main())
