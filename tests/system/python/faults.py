#!/usr/bin/env python3
# suites: slow long release-address
"""A service in Python on three members, while members and workers are killed, frozen and cut off: no job is lost, each job has
its effect once, and no two leaders work at a time.

The seed chooses the order of the faults, their victims and their lengths. For other seeds than 1, use CASES='2 3 4'."""
import contextlib
import pathlib
import random
import signal
import sys
import tempfile
import time

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, make_case, run, wait_for
from lib.probes import SYSTEM_PYTHON
from system.consensus.helpers.separable import Separable
from system.python.helpers.library import client_environment, needs_modules

SERVICE = pathlib.Path(__file__).with_name("helpers") / "service.py"


class Service:
    """The programs, and the faults. Each fault is a context, at whose end all is well again."""

    def __init__(self, cluster, stack, chance):
        self.cluster, self.stack, self.chance = cluster, stack, chance
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="copse-python-")))
        self.workers = [self.start(pool) for pool in ("process", "thread", "process")]
        self.producer = self.start("producer")
        stack.callback((self.directory / "stop").touch)

    def start(self, role):
        env = client_environment(COPSE_ENDPOINTS=",".join(member.url for member in self.cluster.all), PATIENCE_S=str(PATIENCE_S))
        return self.stack.enter_context(Background([SYSTEM_PYTHON, SERVICE, role], cwd=self.directory, env=env))

    def lines(self, name):
        path = self.directory / name
        return [line.split() for line in path.read_text("ascii").split("\n")[:-1]] if path.exists() else []

    def makes_progress(self):
        """Waits until jobs are added and done, and a leader works."""
        def has_more():
            assert not self.lines("errors") and self.producer.poll() is None
            return all(len(self.lines(name)) >= count + 5 for name, count in before.items())

        before = {name: len(self.lines(name)) for name in ("added", "done", "led")}
        wait_for(has_more, "the service stands still", pause_s=0.2)

    def some_member(self):
        return self.cluster.leader() if self.chance.random() < 0.7 else self.chance.choice(self.cluster.all)

    def leading_worker(self):
        return wait_for(lambda: next((w for w in self.workers if str(w.pid) == self.lines("led")[-1][2]), None), "no worker leads")

    @contextlib.contextmanager
    def kill_member(self):
        member = self.some_member()
        member.kill()
        yield
        self.cluster.start(member)

    @contextlib.contextmanager
    def freeze_member(self):
        member = self.some_member()
        member.signal(signal.SIGSTOP)
        yield
        member.signal(signal.SIGCONT)

    @contextlib.contextmanager
    def cut_member_off(self):
        member = self.some_member()
        own_id = member.own_id()
        for other in self.cluster.all:
            other.proxy.cut(*([] if other is member else [own_id]))
        yield
        for other in self.cluster.all:
            other.proxy.heal()

    @contextlib.contextmanager
    def freeze_worker(self):
        worker = self.leading_worker()
        worker.send_signal(signal.SIGSTOP)
        yield
        worker.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def kill_worker(self):
        worker = self.leading_worker()
        worker.kill()
        yield
        self.workers[self.workers.index(worker)] = self.start(worker.args[-1])


def values(member, directory):
    response = wait_for(lambda: member.read("/v2/keys%s?quorum=true&sorted=true" % directory), "cannot read " + directory)
    return {node["key"].rpartition("/")[2]: node.get("value") for node in response["node"].get("nodes", [])}


def survives(seed):
    needs_modules("urllib3")
    chance = random.Random(seed)
    with Cluster(3, member=Separable) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        service = Service(cluster, stack, chance)
        faults = [service.kill_member, service.freeze_member, service.cut_member_off, service.freeze_worker, service.kill_worker]
        chance.shuffle(faults)
        for fault in faults:
            service.makes_progress()
            print("seed %d: %s" % (seed, fault.__name__), flush=True)
            with fault():
                time.sleep(chance.uniform(0.5, 3))  # the length of the fault, on which no result depends
                service.makes_progress()
            for member in cluster.all:
                member.wait_healthy()

        (service.directory / "stop").touch()
        assert service.producer.ended() == 0
        wait_for(lambda: not values(cluster.leader(), "/jobs"), "jobs are left in the queue")
        for worker in service.workers:
            wait_for(lambda: [str(worker.pid)] in service.lines("started"), "a worker does not start")
            worker.terminate()
        assert [worker.ended() for worker in service.workers] == [0, 0, 0] and not service.lines("errors")

        added = [job for job, in service.lines("added")]
        assert values(cluster.leader(), "/effects") == dict.fromkeys(added, "1")
        by_clock = [int(fence) for _, fence, _ in sorted(service.lines("led"), key=lambda line: float(line[0]))]
        by_store = [int(fence) for fence in values(cluster.leader(), "/tenures").values()]
        assert by_clock == sorted(by_clock) and by_store == sorted(by_store) and len(set(by_clock)) >= 3
        print("seed %d: %d jobs, %d tenures" % (seed, len(added), len(set(by_clock))))


if __name__ == "__main__":
    sys.exit(run([make_case("seed_" + seed, survives, int(seed)) for seed in sys.argv[1:] or ["1"]], names=[]))
