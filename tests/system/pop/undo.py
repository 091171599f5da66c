#!/usr/bin/env python3
# suites: address release
"""A rollback or a move runs no job twice, drops none, and makes none due before its time."""
import json
import sys

from lib.harness import run, wait_for
from lib.member import Member
from system.pop.helpers.queues import add, append, claim_of, hold, listed, nodes, numbers, refusal, take, values

QUEUE = "/app/q"
MONTH_S = 2592000


def test_the_undo_of_a_large_queue_keeps_all_delays():
    """One transaction has no room for the notes of the first, for the delays of the second, and for the jobs of the third."""
    with Member() as m:
        for batches, size, options in (2, 700, []), (2, 1100, []), (4, 1100, ["--in-steps"]):
            queue = "/q%d" % (batches * size)
            for _ in range(batches):
                m.ask("POST", "/v2/txn", {"then": [{"action": "append", "key": queue, "value": "x", "delay": MONTH_S}] * size})
            m.ctl("rm", "-r", queue)
            m.ctl("rollback", *options, queue)
            assert numbers(m, queue) == [0, 0, size * batches, 0]


def test_import_writes_each_delay_before_its_job_and_each_note_after_it():
    with Member() as m:
        m.ask("POST", "/v2/txn", {"then": [append("x", delay=MONTH_S, id=str(number)) for number in range(200)]})
        exported = m.ctl("export", "--hidden", "/q").stdout
        m.ctl("rm", "-r", "/q")
        m.ctl("import", input=exported)
        indexes = {kind: [node["createdIndex"] for node in nodes(m) if node["key"].startswith("/q/" + kind)]
                   for kind in ("_copse-claim", "0", "_copse-attempt", "_copse-id")}
        claims, jobs, notes, ids = indexes.values()
        assert [len(each) for each in indexes.values()] == [200] * 4 and max(claims) < min(jobs) and max(jobs) < min(notes + ids)


def test_the_undo_of_a_move_removes_the_new_queue_unless_that_is_in_use():
    for later in None, "new", "timed&ttl=600":
        with Member() as m:
            add(m, "tried&jobId=1", "delayed&delay=600", queue="/old/q")
            m.ask("PUT", hold(m, queue="/old/q")[1], "delay=0&reason=why")
            m.ctl("mv", "/old", "/new")
            index = m.node("/new")["createdIndex"]  # the key that reserves the name of a delayed job may have expired since
            if later is not None:
                add(m, later, queue="/new/q")
            m.ctl("rollback", "--change", str(index), "/")
            assert numbers(m, "/old/q") == [1, 0, 1, 0]
            assert m.node("/new") is None if later is None else numbers(m, "/new/q") == [1, 0, 0, 0]


def test_jobs_go_back_only_if_the_caller_says_so():
    for happen in lambda m: take(m, queue=QUEUE), lambda m: add(m, "bob", queue=QUEUE):
        with Member() as m:
            key = add(m, "ann", queue=QUEUE)
            to = m.put("/app/setting", "good")
            m.put("/app/setting", "typo")
            happen(m)
            before = m.index()
            for form in "to=%d" % to, "to=%d&dryRun" % to, "":
                response = m.ask("POST", "/v2/history/app", form)
                assert refusal(response) == (400, 209) and response.json["job"].startswith(QUEUE + "/0")
                assert "jobs=true" in response.json["cause"]
            assert "add --jobs" in m.ctl("rollback", "/app", status=4).stderr and m.index() == before
            m.ctl("rollback", "--jobs", "--to", str(to), "/app")
            assert (m.get("/app/setting"), values(m, QUEUE), m.get(key)) == ("good", ["ann"], "ann")


def test_settings_go_back_beside_jobs_that_are_not_touched():
    with Member() as m:
        add(m, "waits", queue=QUEUE)
        to = m.put("/app/setting", "good")
        m.put("/app/setting", "typo")
        m.ctl("rm", add(m, "came and went", queue=QUEUE))
        add(m, "has a ttl&ttl=600", queue=QUEUE)
        hold(m, queue=QUEUE)
        assert "_copse" not in m.ctl("rollback", "--to", str(to), "/app").stderr and m.get("/app/setting") == "good"

        change = m.put("/app/setting", "typo")
        add(m, "new", queue=QUEUE)
        m.ctl("rollback", "--change", str(change), "/app")
        assert m.get("/app/setting") == "good" and numbers(m, QUEUE) == [2, 1, 0, 0]


def test_the_undo_of_a_removal_brings_back_the_waiting_jobs_with_their_delays():
    for removed in "/app", QUEUE:
        with Member() as m:
            add(m, "done", "running", "waiting", "later&delay=%d" % MONTH_S, queue=QUEUE)
            take(m, queue=QUEUE)
            hold(m, queue=QUEUE)
            m.ctl("rm", "-r", removed)
            done = m.ctl("rollback", removed)
            assert "_copse" not in done.stdout + done.stderr
            assert values(m, QUEUE) == ["running", "waiting", "later", "delayed"]
            assert MONTH_S - 3600 < listed(m, QUEUE)[2]["delay"] <= MONTH_S
            assert [node["key"][len(QUEUE):][:16] for node in nodes(m, QUEUE)[3:]] == ["/_copse-attempt-", "/_copse-claim-00"]


def test_a_cancelled_job_returns_with_its_delay():
    for how in "key", "change", "jobs":
        with Member() as m:
            key = add(m, "later&delay=%d" % MONTH_S, queue=QUEUE)
            change = m.ask("DELETE", "/v2/keys" + key).json["node"]["modifiedIndex"]
            wait_for(lambda m=m: nodes(m, QUEUE) == [], "the delay stays")
            done = m.ctl("rollback", *{"key": [key], "change": ["--change", str(change), QUEUE], "jobs": ["--jobs", QUEUE]}[how])
            assert numbers(m, QUEUE) == [0, 0, 1, 0] and "_copse" not in done.stderr


def test_a_directory_with_the_name_of_a_job_and_a_temporary_queue_stop_no_rollback():
    with Member() as m:
        m.put("/app/temporary", "&dir=true&ttl=600")
        add(m, "taken", queue="/app/temporary")
        to = m.put("/app/setting", "good")
        take(m, queue="/app/temporary")
        add(m, "&dir=true", queue=QUEUE)
        m.put("/app/later", "&dir=true&ttl=600")
        add(m, "new", queue="/app/later")
        m.ctl("rollback", "--to", str(to), "/app")
        assert m.node(QUEUE) is None and values(m, "/app/later") == ["new"]


def test_the_undo_of_an_edit_does_not_delay_a_job_again():
    with Member() as m:
        key = add(m, "a&delay=%d" % MONTH_S, queue=QUEUE)
        to = m.index()
        m.put(key, "edited")
        m.ctl("rm", claim_of(key))
        m.ctl("rollback", "--to", str(to), QUEUE)
        assert values(m, QUEUE) == ["a"]


def test_a_failed_job_returns_with_its_reason():
    for removed in "queue", "job":
        with Member() as m:
            add(m, "a", "replaced", queue=QUEUE)
            for reason in "why", "of+the+old+value":
                assert m.ask("PUT", hold(m, queue=QUEUE)[1], "failed=true&reason=" + reason).status == 204
            m.put(listed(m, QUEUE + "/failed")[1]["key"], "new")
            before = listed(m, QUEUE + "/failed")
            assert [job.get("reason") for job in before] == ["why", None]
            for key in [QUEUE] if removed == "queue" else [job["key"] for job in before]:
                m.ctl("rm", "-r", key)
                assert "_copse" not in m.ctl("rollback", key).stderr
            assert listed(m, QUEUE + "/failed") == before


def test_one_job_keeps_its_delay_in_a_copy_in_a_move_and_in_its_undo():
    def state(queue):
        return [(job["state"], job["attempts"], job.get("reason"), job.get("delay", 0) > MONTH_S - 3600) for job in listed(m, queue)]

    delayed = [("delayed", 1, "busy", True)]
    with Member() as m:
        key = add(m, "a", queue=QUEUE)
        name = key.removeprefix(QUEUE)
        receipt = hold(m, queue=QUEUE)[1]
        assert "a worker has that job" in m.ctl("mv", key, "/app/moved" + name, status=1).stderr
        m.ctl("cp", key, "/free" + name)
        assert state("/free") == [("waiting", 0, None, False)]
        assert m.ask("PUT", receipt, "reason=busy&delay=%d" % MONTH_S).status == 204
        m.ctl("cp", key, "/plain/value")
        assert len(nodes(m, "/plain")) == 1
        m.ctl("cp", key, "/copied" + name)
        change = json.loads(m.ctl("-o", "json", "mv", key, "/app/moved" + name).stdout)["index"]
        assert state("/copied") == state("/app/moved") == delayed
        wait_for(lambda: nodes(m, QUEUE) == [], "the hidden keys stay")
        m.ctl("rollback", "--change", str(change), "/app")
        assert (state(QUEUE), state("/app/moved")) == (delayed, [])


def test_the_copy_of_a_job_without_a_delay_needs_to_read_only_its_claim():
    key = "/sim/" + "8" * 20
    with Member() as m:
        m.put(key, "a")
        for words in ("user", "add", "root:r"), ("user", "add", "ann:a"), ("user", "grant", "--read", key, "ann"), ("auth", "enable"):
            m.ctl(*words)
        m.ctl("-u", "root:r", "role", "remove", "guest")
        m.ctl("-u", "root:r", "user", "grant", "--write", "/new", "ann")
        copy = "-u", "ann:a", "cp", key, "/new/" + "9" * 20
        assert "user grant --read " + claim_of(key) in m.ctl(*copy, status=4).stderr
        m.ctl("-u", "root:r", "user", "grant", "--read", claim_of(key), "ann")
        m.ctl(*copy)


def test_a_delay_that_is_over_does_not_return():
    with Member() as m:
        add(m, "soon&delay=1", queue=QUEUE)
        m.ctl("rm", "-r", "/app")
        m.put("/clock", "x&ttl=1")
        wait_for(lambda: m.node("/clock") is None, "the time does not pass")
        m.ctl("rollback", "/app")
        assert values(m, QUEUE) == ["soon"]


if __name__ == "__main__":
    sys.exit(run(jobs=2))
