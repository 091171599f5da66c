#!/usr/bin/env python3
# suites: address release
"""A store refuses the leases, receipts and fences of the one before a wipe, whose numbers repeat."""
import pathlib
import signal
import sys

from lib.background import Background
from lib.client import FORM
from lib.harness import run
from lib.member import Member, environment
from system.pop.helpers.queues import HOUR, add, numbers, refusal, take
from system.watch.helpers.replace_store import replace_store

HEADER = "X-Copse-Founding-Id"
SET = {"action": "set", "key": "/k", "value": "v"}


def naming(founding_id):
    return {**FORM, HEADER: founding_id}


def test_a_holder_stops_although_the_new_store_has_a_lock_with_its_number():
    with Member() as m, Background(m.ctl_words("lock", "--ttl", "9", "/lock", "--", "sh", "-c", "echo begun; exec sleep 1000")) as holder:
        holder.says("begun")
        holder.send_signal(signal.SIGSTOP)
        number = m.node("/lock")["createdIndex"]
        replace_store(m)
        assert m.ask("POST", "/v2/leases/lock", HOUR).json["node"]["createdIndex"] == number
        holder.send_signal(signal.SIGCONT)
        assert holder.ended() == 76 and m.node("/lock") is not None


def test_a_worker_does_not_finish_the_job_that_has_its_receipt_in_the_new_store():
    with Member() as m:
        key = add(m, "old")
        wait = "echo begun; until [ -e %s/go ]; do sleep 0.05; done" % m.dir
        with Background(m.ctl_words("pop", "--ttl", "1h", "/q", "--", "sh", "-c", wait)) as worker:
            worker.says("begun")
            replace_store(m)
            assert add(m, "new") == key and take(m, HOUR).status == 200
            pathlib.Path(m.dir, "go").touch()
            assert worker.ended() == 76 and "wiped" in worker.text() and numbers(m) == [0, 1, 0, 0]


def test_a_fence_keeps_its_form_and_is_lost_with_its_store():
    def fence(**variables):
        said = m.ctl("lock", "/other" if variables else "/lock", "--", "sh", "-c", 'echo "$COPSE_FOUNDING_ID $COPSE_FENCE"',
                     env=environment(**variables)).stdout
        return dict(zip(("COPSE_FOUNDING_ID", "COPSE_FENCE"), said.strip().split(" ", 1)))
    with Member() as m:
        old = fence()
        replace_store(m)
        lease = m.ask("POST", "/v2/leases/lock", HOUR, headers=naming("0"))
        assert old["COPSE_FENCE"] == "/lock@%d" % lease.json["node"]["createdIndex"]
        new = {**old, "COPSE_FOUNDING_ID": lease.headers[HEADER]}
        assert fence(**old)["COPSE_FOUNDING_ID"] == old["COPSE_FOUNDING_ID"]  # an inner lock does not make the outer one valid
        assert fence(COPSE_FOUNDING_ID=old["COPSE_FOUNDING_ID"])["COPSE_FOUNDING_ID"] == new["COPSE_FOUNDING_ID"]
        m.put("/k", "1")
        add(m, "job")
        for words in ["set", "/k", "2"], ["rollback", "/k"], ["cp", "/k", "/copy"], ["txn"], ["pop", "/q"]:
            body = '{"then":[{"action":"delete","key":"/copy"}]}'
            assert "wiped" in m.ctl(*words, status=4, input=body, env=environment(**old)).stderr, words
            m.ctl(*words, input=body, env=environment(**new))
        m.ctl("set", "/k", "3", env=environment(COPSE_FOUNDING_ID=old["COPSE_FOUNDING_ID"]))


def test_only_leases_receipts_and_fences_are_checked():
    def begin():
        """Returns the founding id, the number of a lease, and a receipt."""
        lease = m.ask("POST", "/v2/leases/lock", HOUR, headers=naming("0"))
        m.put("/app/k", "1")
        m.put("/app/k", "2")
        add(m, "job")
        job = take(m, HOUR, headers=naming("0123456789abcdef"))
        assert job.headers[HEADER] == lease.headers[HEADER]
        return lease.headers[HEADER], lease.json["node"]["createdIndex"], job.json["receipt"]
    with Member() as m:
        old, number, receipt = begin()
        replace_store(m)
        new, *same = begin()
        assert same == [number, receipt]
        lease, fence = "/v2/leases/lock?createdIndex=%d" % number, [{"key": "/lock", "createdIndex": number}]
        checked = [("PUT", lease, None), ("PUT", receipt, HOUR), ("POST", "/v2/history/app", "fence=/lock@%d" % number),
                   ("POST", "/v2/txn", {"if": fence, "then": [SET]}), ("POST", "/v2/txn", {"if": fence, "then": [], "else": [SET]}),
                   ("POST", "/v2/txn", {"then": [{**SET, "lease": "/lock"}]}), ("POST", "/v2/txn", {"receipt": receipt}),
                   ("DELETE", lease, None)]
        index = m.index()
        for request in [*checked, ("DELETE", receipt, None)]:
            response = m.ask(*request, headers=naming(old))
            assert (refusal(response), response.headers[HEADER], m.index()) == ((412, 101), new, index), request
        assert m.ask(*checked[6], headers=naming(old)).headers["X-Copse-Receipt"] == "refused"
        assert all(m.ask(*checked[0], headers=naming(named)).status == 200 for named in ("0", "nonsense"))
        for request in checked:
            assert m.ask(*request, headers=naming(new)).status in (200, 204), request
        for request in (("PUT", "/v2/keys/k", "value=v"), ("POST", "/v2/leases/lock", HOUR), ("POST", "/v2/history/k", None),
                        ("POST", "/v2/txn", {"if": [{"key": "/none", "exists": False}], "then": [SET]})):
            assert m.ask(*request, headers=naming(old)).status in (200, 201), request


if __name__ == "__main__":
    sys.exit(run(jobs=3))
