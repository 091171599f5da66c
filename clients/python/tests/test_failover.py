"""Lost responses, late requests, frozen members and wiped stores."""
import math
import os
import signal
import time

import pytest

import copse
import copse.testing
from helpers import Relay, hang, until


def test_a_write_that_cannot_be_repeated_is_sent_once(db, relay, far):
    relay.lose = 1
    with pytest.raises(copse.OutcomeUnknown):
        far.incr("/n")
    assert db.get("/n") == 1


@pytest.mark.parametrize("body, is_own", [
    (b"upstream connect error", False), (b'{"message":"no upstream"}', False), (b"too many connections\n", True),
    (b'{"errorCode":300,"message":"Raft Internal Error"}', True), (b'{"message":"httpproxy: no member responds"}', True)])
def test_only_a_503_of_copse_proves_that_nothing_was_written(db, relay, far, body, is_own):
    relay.lose, relay.last_words = 1, b"HTTP/1.1 503 No\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
    if is_own:
        far.incr("/n")
    else:
        with pytest.raises(copse.OutcomeUnknown):
            far.incr("/n")
    assert relay.count("POST") == (2 if is_own else 1)


def test_put_is_not_repeated_once_its_id_may_be_forgotten(db, relay, far):
    relay.lose, relay.meanwhile = 1, lambda: time.sleep(0.5)
    with pytest.raises(copse.OutcomeUnknown):
        far.queue("/q").put("a", id=1, dedupe_for=1)
    assert len(db.tree("/q")) == 1


def test_the_client_hangs_up_although_a_fork_has_its_socket(relay, far):
    def fork():
        if (pid := os.fork()) == 0:
            hang()
            os._exit(0)
        return pid

    pool, _ = far._cluster._pool(relay.url)
    connection = pool._get_conn()
    connection.connect()
    pool._put_conn(connection)
    relay.is_frozen, child = True, fork()
    try:
        with pytest.raises(copse.Unavailable):
            far._cluster.request("GET", "/v2/keys/k", timeout=0.1, retry_for=0)
        until(lambda: relay.hang_ups)
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_a_burst_ends_in_an_outage(relay):
    relay.is_cut = True
    with pytest.raises((copse.Unavailable, copse.OutcomeUnknown)), copse.Client(relay.url, retry_for=0) as client:
        client.queue("/q").work(print, burst=True)


def test_a_lost_response_does_not_make_a_late_commit_count(db, relay, far):
    far.queue("/q").put("a")
    job = far.queue("/q").take(lease_ttl="1h")
    job.retry("1h")
    relay.lose = 1
    with pytest.raises(copse.JobLost):
        job.transaction().incr("/n").commit()


def test_a_job_is_added_taken_and_finished_once(db, relay, far):
    queue = far.queue("/q")
    relay.lose = 2
    result = queue.put("a")
    assert (list(db.tree("/q")), result.duplicate) == ([result.key[3:]], False)
    relay.lose = 1
    job = queue.take(lease_ttl="1h")
    assert job.attempt == 1
    relay.lose = 1
    job.transaction().incr("/n").commit()
    assert (db.get("/n"), db.tree("/q")) == (1, {})
    relay.lose = 1
    assert queue.put("b", id=1).duplicate is None
    job = queue.take(lease_ttl="1h")
    relay.lose = 1
    job.finish()
    assert db.tree("/q") == {}


def test_set_outlasts_a_lost_response(db, relay, far):
    for value in "created", "changed", "changed":
        relay.lose = 1
        far.set("/k", value)
        assert db.get("/k") == value


@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("later", [None, "later"])
def test_the_retry_of_a_set_undoes_no_later_change(db, relay, far, exists, later):
    if exists:
        db.set("/k", "old")
    relay.lose, relay.meanwhile = 1, lambda: db.set("/k", later) if later else db.delete("/k")
    with pytest.raises(copse.OutcomeUnknown):
        far.set("/k", "first")
    assert db.get("/k") == later


def test_a_late_attempt_of_a_set_that_has_returned_does_nothing(db, relay, far):
    db.set("/k", "old")
    relay.delay = 1
    far.set("/k", "new")
    assert db.get("/k") == "new" and db.delete("/k")
    relay.deliver()
    assert db.get("/k") is None


def test_a_set_that_may_yet_create_its_key_says_so(db, relay, far):
    relay.delay = 1
    with pytest.raises(copse.OutcomeUnknown):
        far.set("/k", "first")
    far.set("/k", "second")
    relay.deliver()
    assert db.get("/k") == "second"


def test_a_busy_loop_of_set_reads_only_keys_that_others_write(db, relay, far, monkeypatch):
    def reads_for(*keys):
        before = relay.count("GET /v2/keys")
        for key in keys:
            far.set(key, len(relay.requests))
        return relay.count("GET /v2/keys") - before

    monkeypatch.setattr("copse._guesses.FRESH_S", math.inf)
    db.set("/d/old", 0)
    assert (reads_for("/k", "/k", "/k"), reads_for("/d/a", "/d/b", "/d/c"), reads_for("/d/old")) == (1, 1, 1)
    db.delete("/k")
    assert (reads_for("/k"), reads_for("/k"), reads_for("/k")) == (1, 1, 0)
    assert all(db.tree("/").values()) and len(db.tree("/")) == 5
    monkeypatch.setattr("copse._guesses.FRESH_S", 0)
    assert reads_for("/k", "/k") == 2


def test_a_lost_response_blocks_no_lease(db, relay, far):
    relay.lose = 1
    assert far.lock("/lock", lease_ttl="1h", wait=0).held
    relay.lose = 1
    assert far.register("/up", "me", lease_ttl="1h").held
    for lost in 1, 2, 3:
        relay.lose = lost
        with far.elect("/leader", "me", lease_ttl="1h") as candidate:
            assert candidate.is_leader and db.get("/leader") == "me"


def test_a_lost_response_gives_nobody_the_lease_of_a_rival(db, relay, far):
    rival, lock = db.elect("/leader", "same", lease_ttl="1h"), db.lock("/lock", lease_ttl="1h")
    db.set("/plain", "same")
    relay.lose = 1
    assert not far.elect("/leader", "same").is_leader
    relay.lose = 1
    assert not far.register("/plain", "same").held
    relay.lose = 1
    with pytest.raises(copse.LockTimeout):
        far.lock("/lock", wait=0)
    for lease in rival.lease, lock:
        lease.transaction().incr("/n").commit()


def test_a_time_limit_ends_a_call(db, relay, far):
    db.lock("/lock", lease_ttl="1h")
    with pytest.raises(copse.Error), copse.time_limit(0.2):
        db.lock("/lock")
    relay.is_frozen = True
    for call in lambda: far.get("/k"), lambda: far.incr("/n"), lambda: far.queue("/q").put(1), lambda: far.queue("/q").take(wait=None):
        with pytest.raises((copse.Unavailable, copse.OutcomeUnknown)), copse.time_limit(0.1):
            call()


def test_a_member_that_fails_gets_no_write_that_cannot_be_repeated(db, relay):
    relay.is_cut = True
    with copse.Client([relay.url, *db.endpoints]) as client:
        client._cluster.url = relay.url
        assert client.incr("/n") == 1
    relay.is_cut, relay.is_frozen = False, True
    with pytest.raises(copse.Unavailable), copse.Client(relay.url, request_timeout=0.1, retry_for=0) as client:
        client.incr("/n")


def test_nothing_of_a_wiped_store_counts_in_the_next():
    def fill(db):
        db.queue("/q").put("a")
        return db.lock("/lock", lease_ttl="1h"), db.queue("/q").take(lease_ttl="1h")

    with copse.testing.server() as before, copse.testing.server() as after, Relay(before.endpoints[0]) as relay:
        with copse.Client(relay.url) as db:
            (old, old_job), (new, new_job) = fill(db), fill(after)
            assert (old.fence, old_job._receipt) == (new.fence, new_job._receipt)
            db.set("/m/a", 1)
            mirror = db.mirror("/m")
            relay.target = after.endpoints[0]
            fenced = copse.Client(relay.url, fence=f"/lock@{old.fence}", founding_id=old._founding_id)
            for txn in old.transaction(), fenced.transaction():
                with pytest.raises(copse.LockLost):
                    txn.set("/wrong", 1).commit()
            relay.lose = 1
            for call in old_job.transaction().commit, old_job.finish:
                with pytest.raises(copse.JobLost):
                    call()
            assert not old.held and not old.release()
            new.transaction().incr("/n").commit()
            new_job.finish()

            with pytest.raises(copse.Error, match="wiped"):
                mirror.sync()
            assert mirror.value == {"a": 1}
            after.set("/m/b", 2)
            assert (mirror.sync(), mirror.error) == ({"b": 2}, None)


def test_a_mirror_outlasts_an_outage_and_tells_of_it(db, relay, caplog):
    with copse.Client(relay.url, retry_for=0) as client:
        db.set("/m/a", 1)
        mirror = client.mirror("/m")
        relay.is_cut = True
        until(lambda: mirror.error)
        db.set("/m/a", 2)
        assert mirror.value == {"a": 1} and "may be old" in caplog.text
        relay.is_cut = False
        until(lambda: (mirror.value, mirror.error) == ({"a": 2}, None))
