#!/usr/bin/env python3
# suites: address release
"""A store refuses the leases, receipts and fences of the one before a wipe, whose numbers repeat."""
import sys

from lib.client import FORM
from lib.harness import run
from lib.member import Member
from system.pop.helpers.queues import HOUR, add, refusal, take
from system.watch.helpers.replace_store import replace_store

HEADER = "X-Copse-Founding-Id"
SET = {"action": "set", "key": "/k", "value": "v"}


def naming(founding_id):
    return {**FORM, HEADER: founding_id}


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
    sys.exit(run(jobs=2))
