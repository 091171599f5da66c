"""Adding jobs, and workers."""
import ctypes
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

import copse
from helpers import BYTES, PATIENCE_S, hang, is_gone, program, until

each_pool = pytest.mark.parametrize("pool", ["process", "thread"])


@pytest.fixture
def queue(db):
    return db.queue("/q")


def listed(queue):
    return queue._client._cluster.request("GET", "/v2/pop/q?list=true").json()["jobs"]


def test_put_tells_of_a_duplicate(queue):
    first, second, other = queue.put("a", id=17), queue.put("b", id="17"), queue.put("a")
    assert (first.duplicate, second, other.duplicate) == (False, copse.PutResult(first.key, True), False)
    assert queue.counts()["waiting"] == 2
    for options in {"id": 1.5}, {"dedupe_for": 5}:
        with pytest.raises(TypeError):
            queue.put("a", **options)


def test_a_job_can_be_delayed_dropped_and_released(db, queue):
    key = queue.put("later", delay="1h", drop_after="2h").key
    assert queue.take() is None and 7000 < db.entry(key).ttl <= 7200
    queue.put("now")
    queue.take().release()
    job = queue.take()
    assert (job.value, job.attempt) == ("now", 1)
    job.finish()
    with pytest.raises(copse.JobLost):
        job.finish()


def test_a_cancelled_job_has_no_effect(db, queue):
    key = queue.put("a").key
    job = queue.take()
    db.delete(key)
    with pytest.raises(copse.JobLost):
        job.transaction().set("/effect", 1).commit()
    assert db.get("/effect") is None


def test_a_job_that_is_never_settled_goes_to_another_worker(queue):
    queue.put("a")
    job = queue.take(lease_ttl=2, job_timeout=0.1)
    assert queue.take(wait=PATIENCE_S).attempt > job.attempt and not job.held


@each_pool
def test_a_worker_finishes_retries_and_fails(db, queue, pool, caplog):
    def connect_to_mail_server():
        raise OSError("down")

    def handle(job):
        db.update("/runs", lambda runs: [*runs, [len(job.raw), job.attempt]], default=[])
        if job.value == "bad":
            raise copse.Fail("no address")
        if job.value == "flaky":
            connect_to_mail_server()
        if job.value == "exit":
            sys.exit(2)

    for value in BYTES, "bad", "flaky", "exit":
        queue.put(value)
    queue.work(handle, pool=pool, max_attempts=2, backoff=0, burst=True)
    assert sorted(db.get("/runs")) == [[3, 1], [4, 1], [4, 2], [5, 1], [5, 2], [256, 1]]
    bad, flaky, exited = queue.failed()
    assert (bad.value, bad.reason) == ("bad", "no address") and exited.reason.startswith("SystemExit: 2\n")
    assert flaky.reason.startswith("OSError: down\n") and "in connect_to_mail_server" in flaky.reason
    assert "_runner" not in flaky.reason + caplog.text and "in connect_to_mail_server" in caplog.text

    flaky.retry()
    job = queue.take()
    assert (job.value, job.attempt, len(queue.failed())) == ("flaky", 1, 2)
    with pytest.raises(copse.KeyNotFound):
        flaky.retry()
    db.set(exited.key.replace("/failed", ""), "in the way")
    with pytest.raises(copse.KeyExists):
        queue.retry_failed()
    assert [job.value for job in queue.failed()] == ["exit"]


def test_a_long_reason_keeps_the_exception_and_the_last_frame(queue):
    def descend(depth):
        return [descend(depth - 1) for _ in "a"] if depth else innermost()

    def innermost():
        raise ValueError("\ud800" + "ä" * 2000)

    queue.put("a")
    queue.work(lambda job: descend(20), max_attempts=1, burst=True)
    (job,) = queue.failed()
    assert job.reason.startswith("ValueError: \\ud800ää") and "in innermost" in job.reason and "\ufffd" not in job.reason


@each_pool
def test_a_job_that_hangs_stops_no_worker(db, queue, pool):
    """A busy machine can take longer than any limit for the good job, so that one has no limit of attempts."""
    stop = threading.Event()
    queue.put("hang")
    with ThreadPoolExecutor() as threads:
        work = threads.submit(queue.work, lambda job: hang() if job.value == "hang" else job.transaction().incr("/n").commit(),
                              pool=pool, job_timeout=0.5, max_attempts=0, backoff=1, stop=stop)
        try:
            until(lambda: "job_timeout of 0.5 seconds" in listed(queue)[0].get("reason", ""))
            queue.put("good")
            until(lambda: db.get("/n") == 1)
        finally:
            stop.set()
        work.result(PATIENCE_S)


def test_a_job_at_its_time_limit_is_killed_with_the_programs_that_it_has_started(db, queue):
    def handle(job):
        db.set("/pids", [os.getpid(), subprocess.Popen(["sleep", "600"]).pid])
        hang()

    queue.put("a")
    for job_timeout in 0.5, 5, 50:  # on a busy machine, the handler needs longer to begin
        queue.work(handle, job_timeout=job_timeout, max_attempts=1, burst=True)
        assert "its process was killed" in queue.failed()[0].reason
        if pids := db.get("/pids"):
            break
        queue.retry_failed()
    until(lambda: all(map(is_gone, pids)))


def test_a_job_is_renewed_while_its_handler_holds_the_gil(db, relay, far):
    def handle(job):
        ctypes.PyDLL(None).read(reader, ctypes.create_string_buffer(1), 1)  # PyDLL keeps the GIL
        until(lambda: job.held)
        job.transaction().incr("/n").commit()

    reader, writer = os.pipe()
    far.queue("/q").put("a")
    with ThreadPoolExecutor() as threads:
        work = threads.submit(far.queue("/q").work, handle, lease_ttl=1, burst=True)
        try:
            until(lambda: relay.count("PUT /v2/pop/q/") >= 4)
        finally:
            os.write(writer, b".")
        work.result(PATIENCE_S)
    assert db.get("/n") == 1


def test_a_handler_is_killed_once_another_worker_has_its_job(db, queue, caplog):
    def handle(job):
        db.delete(job.key.replace("/q/", "/q/_copse-claim-"))  # as if it had expired during a partition
        if queue.take(lease_ttl="1h"):
            hang()
        job.release()  # a renewal was faster

    queue.put("a")
    queue.work(handle, lease_ttl=1, max_attempts=0, backoff=0, burst=True)
    assert "lost its job to another worker" in caplog.text and queue.counts()["running"] == 1


@pytest.mark.parametrize("end", ["commit", "cancel", "retry"])
def test_a_handler_goes_on_if_no_other_worker_can_have_its_job(db, queue, end):
    def handle(job):
        {"commit": job.transaction().commit, "cancel": lambda: db.delete(job.key), "retry": lambda: job.retry("1h")}[end]()
        until(lambda: job._safe_for() <= 0)  # so a renewal was due
        db.set("/ended", True)

    queue.put("a")
    queue.work(handle, lease_ttl=1, max_attempts=0, burst=True)
    assert db.get("/ended")


def test_no_process_is_forked_while_the_client_logs(queue, caplog):
    def block(_):
        is_logging.set()
        return may_go_on.wait(PATIENCE_S)

    is_logging, may_go_on = threading.Event(), threading.Event()
    caplog.handler.addFilter(block)
    queue.put("a")
    try:
        with ThreadPoolExecutor() as threads:
            threads.submit(copse._log.warning, "a long write")
            is_logging.wait(PATIENCE_S)
            work = threads.submit(queue.work, lambda job: None, burst=True)
            has_waited = not wait([work], timeout=0.5).done
            may_go_on.set()
    finally:
        caplog.handler.removeFilter(block)
    assert has_waited and queue.take() is None


def test_a_crash_fails_one_attempt(db, queue):
    def handle(job):
        if job.value == "killed":
            os.kill(os.getpid(), signal.SIGKILL)
        if job.value == "exit":
            os._exit(3)
        job.transaction().put("/pids", os.getpid()).commit()

    for value in "killed", "exit", "good", "good":
        queue.put(value)
    queue.work(handle, max_attempts=1, burst=True)
    killed, exited = queue.failed()
    assert "killed by signal 9" in killed.reason and "exited with status 3" in exited.reason
    first, second = db.tree("/pids").values()
    assert first == second != os.getpid() and is_gone(first)


@each_pool
def test_a_handler_can_fork(db, queue, pool):
    def handle(job):
        if (pid := os.fork()) == 0:
            sys.exit(5 if job.held else 4)
        job.transaction().set("/status", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])).commit()

    queue.put("a")
    queue.work(handle, pool=pool, burst=True)
    assert db.get("/status") == 4


@pytest.mark.parametrize("pool, concurrency", [("process", 1), ("process", 2), ("thread", 2)])
def test_sigterm_lets_the_jobs_end_and_releases_all(db, queue, pool, concurrency):
    for value in range(3):
        queue.put(value)
    with program(f"""
import threading
def handle(job):
    db.queue("/pids").put(os.getpid())
    while not db.get("/stopping"):
        time.sleep(0.02)
    print("done", end=" ")
stop = threading.Event()
threading.Thread(target=lambda: stop.wait() and db.set("/stopping", True), daemon=True).start()
signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
print("once", end=" ")
with db:
    db.register("/up", "x", lease_ttl="1h")
    db.queue("/q").work(handle, pool={pool!r}, concurrency={concurrency}, stop=stop, lease_ttl="1h")
""", stdout=subprocess.PIPE, text=True) as worker:
        until(lambda: len(db.tree("/pids")) == concurrency)
        for pid in {worker.pid, *db.tree("/pids").values()}:  # as systemd does
            os.kill(pid, signal.SIGTERM)
        output = worker.communicate(timeout=PATIENCE_S)[0]
    assert (worker.returncode, output.count("once"), output.count("done"), db.get("/up")) == (7, 1, concurrency, None)
    assert queue.take().attempt == 1


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_no_handler_outlives_its_worker(db, queue, number):
    """SIGTERM and SIGINT come twice. The other handler must not keep the first one's pipe open."""
    for value in range(2):
        queue.put(value)
    with program("""
import ctypes
def handle(job):
    db.queue("/pids").put([os.getpid(), subprocess.Popen(["sleep", "600"]).pid])
    ctypes.PyDLL(None).sleep(600)
signal.signal(signal.SIGINT, signal.default_int_handler)
db.queue("/q").work(handle, concurrency=2)
""", stderr=subprocess.DEVNULL) as worker:
        until(lambda: len(db.tree("/pids")) == 2)
        until(lambda: worker.send_signal(number) or worker.poll() is not None)
    until(lambda: all(is_gone(pid) for pids in db.tree("/pids").values() for pid in pids))


def test_closing_the_client_ends_its_worker_after_the_job(db, queue):
    for value in range(2):
        queue.put(value)
    client = copse.connect()
    client.queue("/q").work(lambda job: client.close(), pool="thread")
    assert list(db.tree("/q").values()) == [1]


def test_a_handler_that_has_not_done_its_work_loses_no_job(db, queue):
    async def never(_):
        pass

    for call in lambda: queue.work(never), lambda: db.every("/t", 1, never), lambda: db.mirror("/m", never), lambda: queue.work(None):
        with pytest.raises(TypeError):
            call()
    for options in {"pool": "fork"}, {"concurrency": 0}, {"job_timeout": 0}, {"lease_ttl": 0}:
        with pytest.raises(ValueError):
            queue.work(print, **options)
    for handler in lambda job: (n for n in ()), lambda job: job.transaction().incr("/n"):
        queue.put("a")
        queue.work(handler, max_attempts=1, burst=True)
    assert len(queue.failed()) == 2


def test_retries_have_jitter(queue):
    for value in range(12):
        queue.put(value)
    queue.work(lambda job: 1 / 0, backoff="1h", burst=True)
    delays = [job["delay"] for job in listed(queue)]
    assert 3400 < min(delays) < max(delays) - 100 < 5400


def test_a_worker_stays_within_its_rate_limit(db, queue):
    allowed = [2]
    for value in range(3):
        queue.put(value)
    limit = db.rate_limit("/limit", lambda: allowed[0], per="1h")
    with ThreadPoolExecutor() as threads:
        work = threads.submit(queue.work, lambda job: db.queue("/attempts").put(job.attempt), rate_limit=limit, burst=True)
        try:
            until(lambda: [job.get("attempts") for job in listed(queue)] == [0])
            assert len(db.tree("/attempts")) == 2
        finally:
            allowed[0] = 3
        work.result(PATIENCE_S)
    assert list(db.tree("/attempts").values()) == [1, 1, 1]
