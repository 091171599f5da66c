"""Locks, leaders, registrations and schedules."""
import logging
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import copse
from helpers import PATIENCE_S, hang, is_gone, program, until


def test_a_lock_excludes_and_fences(db):
    def add(_):
        with db.lock("/lock", lease_ttl="1h"):
            db.set("/n", db.get("/n", 0) + 1)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(12)))
    with pytest.raises(copse.LockLost), db.lock("/lock") as lock:
        with pytest.raises(copse.LockTimeout):
            db.lock("/lock", wait=0.1)
        db.delete("/lock")
        for txn in lock.transaction(), copse.connect(fence=f"/lock@{lock.fence}").transaction():
            with pytest.raises(copse.LockLost):
                txn.set("/n", 0).commit()
    assert db.get("/n") == 12
    with db.lock("/lock") as lock:
        assert lock.release() and not lock.held and not lock.release()


def test_a_worker_stops_when_its_fence_is_lost(db):
    lock = db.lock("/lock", lease_ttl="1h")
    queue = copse.connect(fence=f"/lock@{lock.fence}").queue("/q")
    for value in "first", "second":
        queue.put(value)
    with pytest.raises(copse.LockLost):
        queue.work(lambda job: job.value == "second" and db.delete("/lock"), burst=True)
    assert list(db.tree("/q").values()) == ["second"]


def test_winning_and_losing_are_logged_and_can_be_awaited(db, caplog):
    caplog.set_level(logging.INFO)
    first = db.elect("/leader", "a", lease_ttl="1h")
    second = db.elect("/leader", "b", lease_ttl=3)
    assert first.is_leader and first.wait_until_leader() is first.lease and not first.wait_until_lost(0.01)
    assert (second.is_leader, second.lease, second.wait_until_leader(0.01), second.wait_until_lost()) == (False, None, None, True)
    first.close()
    assert second.wait_until_leader(PATIENCE_S) and db.get("/leader") == "b" and first.wait_until_leader() is None
    until(lambda: caplog.text.count("is the leader of /leader") >= 2)
    db.set("/leader", "an operator")
    assert second.wait_until_lost(PATIENCE_S)
    until(lambda: any(r.levelno == logging.WARNING and "lost the leadership of /leader" in r.message for r in caplog.records))


def test_a_leader_that_is_cut_off_knows_before_the_next_leads(db, relay, far, caplog):
    first = far.elect("/leader", lease_ttl=2)
    fence = first.wait_until_leader().fence
    relay.is_cut = True
    with db.elect("/leader") as second:
        assert second.wait_until_leader().fence > fence and not first.is_leader
        until(lambda: "cannot be renewed" in caplog.text)
        relay.is_cut = False
    assert first.wait_until_leader(PATIENCE_S)


def test_a_registration_returns_and_ends_with_its_client(db):
    with copse.connect() as client:
        client.register("/hosts/a", {"port": 80}, lease_ttl=2)
        db.delete("/hosts/a")
        until(lambda: db.tree("/hosts") == {"a": {"port": 80}})
    until(lambda: db.tree("/hosts") == {})


def test_a_closed_client_releases_all_and_starts_nothing(db):
    with copse.connect() as client:
        client.lock("/lock", lease_ttl="1h")
        client.elect("/leader", lease_ttl="1h")
        client.register("/up", 1, lease_ttl="1h")
    assert db.tree("/") == {}
    queue = client.queue("/q")
    for call in (lambda: queue.work(print), queue.take, lambda: client.lock("/a"), lambda: client.elect("/a"),
                 lambda: client.register("/a", 1), lambda: client.every("/a", 1, print), lambda: client.mirror("/a")):
        with pytest.raises(copse.ClientClosed):
            call()


def test_a_fork_follows_mirrors_and_holds_nothing_of_its_parent(db):
    with program("""
with db, db.lock("/lock", lease_ttl="1h") as lock:
    seen, leader, registration = [], db.elect("/leader", lease_ttl="1h"), db.register("/up", 1, lease_ttl="1h")
    db.mirror("/m", seen.append)
    if os.fork() == 0:
        assert not (lock.held or leader.is_leader or registration.held)
        try:
            lock.transaction().set("/wrong", 1).commit()
        except copse.LockLost:
            db.set("/m/a", 1)
        while seen[-1] != {"a": 1}:
            time.sleep(0.02)
        sys.exit(0)
    assert os.wait()[1] == 0 and db.get("/lock") and db.get("/leader") and db.get("/up")
""") as process:
        assert process.wait(PATIENCE_S) == 0
    assert db.tree("/") == {"m/a": 1}


@pytest.mark.parametrize("pool", ["thread", "process"])
def test_a_schedule_outlasts_restarts(db, pool):
    def task(lease):
        db.set("/began", True)
        until(lambda: db.get("/closing"))
        lease.transaction().incr("/runs").commit()

    with copse.connect() as client:
        client.every("/daily", "1d", task, pool=pool, lease_ttl="1h")
        until(lambda: db.get("/began"))
        threading.Thread(target=lambda: until(lambda: client._is_closed) and db.set("/closing", True)).start()
    assert (db.get("/runs"), db.get("/daily")) == (1, "done") and 86000 < db.entry("/daily").ttl <= 86400
    with copse.connect() as client:
        client.every("/daily", "1d", lambda lease: 1 / 0, pool=pool)
        assert db.get("/daily") == "done"
        db.delete("/daily")
        assert until(lambda: (entry := db.entry("/daily")) and entry.value == "failed" and entry).ttl <= 60


def test_several_clients_share_a_schedule(db):
    def task(lease):
        fences.append(lease.fence)

    fences = []
    with copse.connect() as a, copse.connect() as b:
        for client in a, b:
            client.every("/tick", 1, task)
        until(lambda: len(fences) >= 3)
    assert fences == sorted(set(fences))


def test_a_task_on_a_thread_has_a_time_limit(db, caplog):
    leases = []
    with db.every("/daily", "1d", lambda lease: hang(leases.append(lease)), job_timeout=0.1):
        until(lambda: leases and db.get("/daily") == "failed")
    assert "job_timeout" in caplog.text and not leases[0].held
    with pytest.raises(copse.LockLost):
        leases[0].transaction().incr("/n").commit()


def test_the_process_of_a_task_is_killed_when_its_lease_is_lost(db, caplog):
    with db.every("/daily", "1d", lambda lease: hang(db.set("/pid", os.getpid())), pool="process", lease_ttl=2):
        pid = until(lambda: db.get("/pid"))
        db.set("/daily", "an operator")
        until(lambda: is_gone(pid) and "lost its lease" in caplog.text)


def test_a_task_can_close_its_own_client(db):
    client, is_done = copse.connect(), threading.Event()
    client.every("/daily", "1d", lambda lease: (client.close(), is_done.set()))
    assert is_done.wait(PATIENCE_S)
