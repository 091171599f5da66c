"""The programs of faults.py. Each appends what it has seen to files in its directory.

  service.py producer          adds jobs from two processes with two threads each, which share one client, until the file `stop` exists
  service.py process|thread    runs the jobs with that pool, and stands for election
"""
import contextlib
import itertools
import logging
import os
import random
import signal
import sys
import threading
import time

import copse

LEASE_TTL_S = 2
db = copse.connect(request_timeout=1, retry_for=int(os.environ["PATIENCE_S"]))
jobs = db.queue("/jobs")


def note(name, *words):
    with open(name, "a", encoding="ascii") as file:
        file.write(" ".join(map(str, words)) + "\n")


def produce(name):
    for number in itertools.count():
        if os.path.exists("stop"):
            return
        job = "%d-%s-%d" % (os.getpid(), name, number)
        jobs.put(job)
        note("added", job)
        time.sleep(random.uniform(0, 0.5))


def be_producer():
    jobs.counts()  # so that there is a connection at the fork
    child = os.fork()
    threads = [threading.Thread(target=produce, args=[name]) for name in "ab"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if child:
        os.waitpid(child, 0)


def run_job(job):
    time.sleep(random.uniform(0, 0.15))
    job.transaction().incr("/effects/" + job.value).commit()
    note("done", job.value)


def lead(candidate):
    while lease := candidate.wait_until_leader():
        for turn in itertools.count():
            now = time.monotonic()  # before the test, so that a pause cannot move it beyond the tenure
            if not lease.held:
                break
            note("led", now, lease.fence, os.getpid())
            if turn % 4 == 0:  # the leader may be paused here, and then only the fence stops this write
                threading.Thread(target=write_as_leader, args=[lease], daemon=True).start()
            time.sleep(0.05)


def write_as_leader(lease):
    time.sleep(0.1)
    with contextlib.suppress(copse.LockLost, copse.OutcomeUnknown):
        lease.transaction().put("/tenures", lease.fence).commit()


def be_worker(pool):
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    note("started", os.getpid())
    with db:
        candidate = db.elect("/leader", "all have this value", lease_ttl=LEASE_TTL_S)
        leading = threading.Thread(target=lead, args=[candidate], daemon=True)
        leading.start()
        jobs.work(run_job, pool=pool, concurrency=2, max_attempts=0, backoff=0, lease_ttl=LEASE_TTL_S, stop=stop)
    leading.join()


def die(error):
    sys.__excepthook__(error.exc_type, error.exc_value, error.exc_traceback)
    note("errors", repr(error.exc_value))
    os._exit(1)


if __name__ == "__main__":
    threading.excepthook = die
    logging.basicConfig(format="%(asctime)s %(process)d %(message)s")
    if sys.argv[1] == "producer":
        be_producer()
    else:
        be_worker(sys.argv[1])
