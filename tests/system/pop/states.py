#!/usr/bin/env python3
# suites: address release
"""The jobs of one state can be listed and scraped, and one job can be made to wait now."""
import json
import os
import sys

from lib.harness import run
from lib.member import Member, environment
from system.pop.helpers.queues import HOUR, add, append, hold, listed, numbers, refusal, take

STATES = "waiting", "running", "delayed", "failed"


def page(m, state, query=""):
    return m.read("/v2/pop/q?list=%s%s" % (state, query))


def retry(m, key, queue="/q"):
    return m.ask("PUT", "/v2/pop" + queue, "retry=" + key)


def fail(m, value):
    """Returns the key that the job has among the failed ones. No other job may wait."""
    name = os.path.basename(add(m, value))
    assert m.ask("PUT", hold(m)[1], "failed=true&reason=why").status == 204
    return "/q/failed/" + name


def test_the_pages_of_each_state_add_up_to_the_whole_list():
    with Member() as m:
        assert [page(m, state) for state in STATES] == [{"jobs": [], "more": False}] * 4
        m.ask("POST", "/v2/txn", {"then": [append(str(number), delay=600 * (number % 50 > 4)) for number in range(400)]})
        receipts = [hold(m)[1] for _ in range(25)]
        for receipt in receipts[::3]:
            m.ask("PUT", receipt, "failed=true")
        m.ask("POST", "/v2/leases/q/_copse-claim-" + "0" * 20, HOUR + "&value=its job is gone")
        everything = listed(m) + [{**job, "state": "failed"} for job in listed(m, "/q/failed")]
        for state, count in zip(STATES, (15, 16, 360, 9)):
            pages = [page(m, state, "&limit=8")]
            while pages[-1]["more"]:
                pages.append(page(m, state, "&limit=8&after=" + pages[-1]["jobs"][-1]["key"]))
            jobs = [(job["key"], job["state"]) for each in pages for job in each["jobs"]]
            assert jobs == [(job["key"], state) for job in everything if job["state"] == state]
            assert (len(jobs), len(pages)) == (count, (count + 7) // 8)


def test_a_row_tells_all_about_its_job():
    def row(state):
        (job,) = page(m, state)["jobs"]
        assert job.pop("age") < 600 and job.pop("modifiedIndex") == m.node(job["key"])["modifiedIndex"] and job.pop("state") == state
        return job
    with Member() as m:
        key = add(m, "a" * 255 + "%C3%A4&ttl=7200")
        common = {"key": key, "size": 257, "preview": "a" * 255}
        job = row("waiting")
        assert 6000 < job.pop("ttl") <= 7200 and job == {**common, "attempts": 0}
        m.put(key, "a" * 255 + "%C3%A4")
        receipt = hold(m, HOUR + "&worker=w")[1]
        assert row("running") == {**common, "attempts": 1, "worker": "w"}
        m.ask("PUT", receipt, "delay=3600&reason=down")
        job = row("delayed")
        assert job.pop("delay") > 3000 and job == {**common, "attempts": 1, "worker": "w", "reason": "down"}
        assert retry(m, key).status == 204 and row("waiting") == job
        m.ask("PUT", hold(m)[1], "failed=true&reason=bad")
        assert row("failed") == {**common, "key": key.replace("/q/", "/q/failed/"), "attempts": 0, "reason": "bad"}


def test_one_delayed_or_failed_job_waits_and_no_other():
    with Member() as m:
        failed = [fail(m, value) for value in "abc"]
        delayed = [add(m, value + "&delay=3600") for value in "def"]
        for _ in range(2):
            assert retry(m, delayed[1]).status == 204 and numbers(m) == [1, 0, 2, 3]
        assert retry(m, failed[1]).status == 204 and refusal(retry(m, failed[1])) == (404, 100)
        jobs = [take(m, HOUR).json for _ in range(2)]
        assert [(job["node"]["value"], job["attempt"]) for job in jobs] == [("b", 1), ("e", 1)]

        m.put(failed[2].replace("/failed", ""), "has that name")
        assert hold(m, queue="/q/failed")[0] == "a"
        assert [refusal(retry(m, key)) for key in (delayed[1], failed[0], failed[2])] == [(412, 101), (412, 101), (412, 105)]
        for key in "/q", "/q/k", "/r" + delayed[0], os.path.basename(delayed[0]), delayed[0][1:], failed[0].replace("/q", "/q/failed"):
            assert refusal(retry(m, key)) == (400, 209), key
        assert numbers(m) == [1, 2, 2, 2]
        assert m.ask("PUT", "/v2/pop/q", "retry=true").json["blocked"] == failed[2]


def test_the_command_lists_one_state_and_retries_one_job():
    with Member() as m:
        failed = [fail(m, value) for value in "abc"]
        delayed = add(m, "d&delay=3600")
        assert m.ctl("queue", "--state", "failed", "/q").stdout == "".join(key + "\tfailed\t0\t-\t-\twhy\n" for key in failed)
        assert json.loads(m.ctl("-o", "json", "queue", "-l", "--state", "delayed", "/q").stdout)["preview"] == "d"
        for words in ["--state", "done"], ["--state", ""], ["--state", "failed", "--age"], ["--retry-job", ""], ["--retry-job", "true"]:
            m.ctl("queue", *words, "/q", status=1)
        m.ctl("queue", "--retry-job", delayed, "/q", status=1, env=environment(COPSE_FENCE="/lock@1"))
        m.ctl("queue", "--retry-job", delayed, "/other", status=4)
        assert [m.ctl("queue", "--retry-job", key, "q/").stdout for key in (delayed, failed[0][1:])] == ["", ""]
        assert numbers(m) == [2, 0, 0, 2]

        in_the_way = failed[1].replace("/failed", "")
        m.put(in_the_way, "has that name")
        assert "if it is a copy" in m.ctl("queue", "--retry-job", failed[1], "/q", status=4).stderr
        done = m.ctl("queue", "--retry-failed", "/q", status=4)
        assert failed[1] in done.stderr and done.stdout == "waiting 4\nrunning 0\ndelayed 0\nfailed 1\n"
        m.ctl("rm", in_the_way)
        assert m.ctl("queue", "--retry-failed", "/q").stdout.endswith("failed 0\n")


def test_prometheus_gets_the_numbers():
    with Member() as m:
        add(m, "a", "b", "c&delay=600", queue="/a%22%FF")
        response = m.ask("GET", "/v2/pop/a%22%FF?metrics=true")
        samples = dict(line.split() for line in response.text.splitlines() if not line.startswith("#"))
        assert int(samples.pop('copse_queue_age_seconds{queue="/a%22%FF"}')) < 600
        assert samples == {'copse_queue_jobs{queue="/a%%22%%FF",state="%s"}' % state: count for state, count in zip(STATES, "2010")}
        assert response.headers["Content-Type"].startswith("text/plain; version=0.0.4")
        assert 'copse_queue_age_seconds{queue="/none"} 0\n' in m.ask("GET", "/v2/pop/none?metrics=true").text
        assert all("waiting" in m.read("/v2/pop/q?" + query) for query in ("metrics=1", "metrics=true&list=true"))


if __name__ == "__main__":
    sys.exit(run(jobs=3))
