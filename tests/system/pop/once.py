#!/usr/bin/env python3
# suites: address release
"""A job with an id is added once, and a transaction with its receipt happens once."""
import concurrent.futures
import json
import os
import sys

from lib import quick_passwords
from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd
from system.ctl.helpers.meddler import HANG_UP, LOST, Stepper
from system.pop.helpers.queues import HOUR, add, append, hold, listed, nodes, numbers, refusal, run_out, take, values

TXN = "POST /v2/txn"
COUNT = {"action": "incr", "key": "/n", "value": "1"}


def post(m, form, queue="/q", **how):
    return m.ask("POST", "/v2/keys" + queue, form, **how)


def txn(m, *then, user=None, **parts):
    return m.ask("POST", "/v2/txn", {"then": then, **parts}, user=user)


def duplicate_of(key):
    return {"action": "get", "node": {"key": key}, "duplicate": True}


def test_producers_that_race_add_one_job_and_all_name_it():
    def produce(number):
        name = str(number // 6)
        result = txn(m, append("x", id=name)).json["results"][0] if number % 2 else post(m, "value=x&jobId=" + name).json
        return name, result["node"]["key"]
    with Member() as m, concurrent.futures.ThreadPoolExecutor(6) as pool:
        assert len(set(pool.map(produce, range(120)))) == 20 and numbers(m) == [20, 0, 0, 0]


def test_renewals_do_not_fail_a_transaction_with_the_receipt():
    def renew(receipt):
        while m.ask("PUT", receipt, HOUR).status == 204:
            pass
    with Member() as m, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for _ in range(10):
            add(m, "job")
            receipt = hold(m)[1]
            renewals = pool.submit(renew, receipt)
            assert txn(m, COUNT, receipt=receipt).status == 200
            renewals.result()
        assert m.get("/n") == "10" and nodes(m) == []


def test_an_id_outlasts_its_job_but_not_its_window():
    with Member() as m:
        first = post(m, "value=a&jobId=o%2F1%FF")
        key = first.json["node"]["key"]
        for waiting in 1, 0:
            again = post(m, "value=b&jobId=o%2F1%FF")
            assert (first.status, again.status, again.json, numbers(m)[0]) == (201, 200, duplicate_of(key), waiting)
            take(m)
        assert post(m, "value=b&jobId=o%2F1%FE").status == post(m, "value=b&jobId=o%2F1%FF", "/other").status == 201
        assert m.node("/?depth=1&prefix=q")["nodes"][0]["count"] == 1 and "_copse" not in m.ctl("export", "/q").stdout
        assert post(m, "value=a&jobId=brief&window=1&delay=600").status == 201
        wait_for(lambda: post(m, "value=a&jobId=brief").status == 201, "the id is not forgotten")
        assert numbers(m) == [2, 0, 1, 0]


def test_a_known_id_skips_only_its_append_in_either_list():
    with Member() as m:
        key = post(m, "value=first&jobId=1").json["node"]["key"]
        for place in range(3):
            steps = [append("new", "/r", id=str(place), delay=600), COUNT]
            steps.insert(place, append("second", id="1"))
            for parts in {"then": steps}, {"if": [{"key": "/none", "exists": True}], "then": [append("x", id="1")], "else": steps}:
                results = m.ask("POST", "/v2/txn", parts).json["results"]
                assert results.pop(place) == duplicate_of(key) and [r["node"]["key"][:2] for r in results] == ["/r", "/n"]
        assert txn(m, append("second", id="1")).json == {"succeeded": True, "results": [duplicate_of(key)]}
        assert (values(m), numbers(m, "/r"), m.get("/n")) == (["first"], [0, 0, 3, 0], "6")


def test_mk_retries_after_a_lost_response_only_with_an_id():
    with Member() as m, Stepper(m) as gateway:
        words = "mk", "--in-order", "--id", "order-1", "/q", "tea"
        gateway.before(TXN, LOST).before(TXN, (500,)).ctl(*words)
        (job,) = listed(m)
        again = m.ctl(*words)
        assert (again.stdout, m.ctl(*words, "-q").stderr) == ("", "") and job["key"] in again.stderr
        assert json.loads(m.ctl("-o", "json", *words).stdout) == duplicate_of(job["key"])
        assert m.ctl("mk", "--in-order", "--id=2", "--window", "720h", "--delay", "1h", "q/", "new").stdout == "new\n"
        gateway.before("POST /v2/keys", LOST).ctl("mk", "--in-order", "/q", "plain", status=4)
        refused = gateway.before(TXN, LOST).before(TXN, (400, '{"errorCode":209}')).ctl(*words, status=4)
        assert "may have been added" in refused.stderr and values(m) == ["tea", "new", "plain", "delayed"]

        gateway.steps += [(TXN, HANG_UP)] * 1000  # the retries end before the id is forgotten
        assert "may have been added" in m.ctl("--endpoints", gateway.url, *words, "--window", "1", status=4).stderr
        for options in (["--id", "1"], ["--in-order", "--id", ""], ["--in-order", "--id", "i" * 256], ["--in-order", "--window", "5"],
                        ["--in-order", "--id", "1", "--window", "0"], ["--in-order", "--id", "1", "--window", "721h"]):
            m.ctl("mk", *options, "/r", "x", status=1)


def test_mistakes_with_ids_add_nothing():
    with Member("--max-head-bytes", "32768") as m:
        for form in ("jobId=", "jobId=" + "i" * 256, "jobId=1&window=0", "jobId=1&window=2592001", "jobId=1&window=x", "window=5",
                     "jobId=1&dir=true", "jobId=1&jobId=2"):
            assert refusal(post(m, "value=x&" + form)) == (400, 209), form
        for queue in "/", "/" + "k" * 16200:
            assert refusal(post(m, "value=x&jobId=" + "i" * 255, queue)) == (400, 209)
        assert refusal(m.ask("PUT", "/v2/keys/q/k", "value=x&jobId=1")) == (400, 209)
        hidden = {"action": "create", "key": "/q/_copse-id-2-" + "0" * 20, "value": ""}
        for steps in ([append("x", id="")], [append("x", window=5)], [append("x", id="1", window=0)], [append("x", id="1")] * 2,
                      [{**COUNT, "id": "1"}], [append("x", id="1"), {**hidden, "key": "/r" + hidden["key"]}],
                      [append("x", id=str(number)) for number in range(2049)]):
            assert refusal(txn(m, *steps)) == (400, 209), steps[:2]
        assert m.node("/q") is None
        assert post(m, "value=x&window=2592000&jobId=" + "i" * 255).status == 201
        assert txn(m, *(append("x", id=str(number)) for number in range(2048))).status == 200


def test_a_server_that_ignores_the_parameter_still_takes_an_id_in_a_transaction():
    for server in NamedEtcd(), Member("--ignore-parameters", "jobId,metrics"):
        with server as m:
            assert [post(m, "value=x&jobId=1").status for _ in range(2)] == [201, 201]
            assert m.ask("PATCH", "/v2/keys/n?jobId=1&metrics=1", "incr=1").status == 201
            assert ["duplicate" in txn(m, append("x", id="1")).text for _ in range(2)] == [False, True]


def test_a_producer_learns_only_the_key_and_cannot_use_a_receipt():
    with Member() as m:
        key = post(m, "value=secret&jobId=1").json["node"]["key"]
        receipt = hold(m)[1]
        m.enable_accounts(ann=([], ["/q/*"]), bob=(["/q/*"], ["/q/*"]))
        assert post(m, "value=x&jobId=1", "/q/", user="ann:annpw").json == duplicate_of(key)
        assert txn(m, receipt=receipt, user="ann:annpw").status == txn(m, COUNT, receipt=receipt, user="bob:bobpw").status == 401
        assert txn(m, receipt=receipt, user="bob:bobpw").json == {"succeeded": True, "results": []}


def test_only_a_valid_receipt_has_its_effect():
    def is_refused(receipt):
        response = txn(m, COUNT, receipt=receipt)
        return refusal(response) == (412, 101) and response.headers["X-Copse-Receipt"] == "refused"
    with Member() as m:
        key = add(m, "job")
        old = hold(m)[1]
        m.ask("PUT", old, "delay=0&reason=why")
        new = hold(m)[1]
        assert is_refused(old)
        run_out(m, key)  # nobody else has had the job
        assert len(txn(m, COUNT, append("next"), receipt=new).json["results"]) == 2 and is_refused(new)
        assert [node["value"] for node in nodes(m)] == ["next"]

        for change in ("PUT", "value=other"), ("DELETE", None):
            job = take(m, HOUR).json
            m.ask(change[0], "/v2/keys" + job["node"]["key"], change[1])
            assert is_refused(job["receipt"]) and m.ask("DELETE", job["receipt"]).headers["X-Copse-Job"] == "gone"
        assert m.get("/n") == "1"


def test_a_transaction_that_fails_leaves_the_job_to_its_worker():
    with Member() as m:
        key = add(m, "job")
        receipt = hold(m)[1]
        false = txn(m, COUNT, receipt=receipt, **{"if": [{"key": "/none", "exists": True}]})
        assert refusal(false) == (412, 101) and "X-Copse-Receipt" not in false.headers
        assert refusal(txn(m, COUNT, {"action": "delete", "key": "/none"}, receipt=receipt)) == (404, 100)
        assert txn(m, {"action": "set", "key": "/k", "value": "", "lease": "/none"}, receipt=receipt).status in (403, 404)
        conditions = [{"key": "/none", "exists": False}] * 125
        for steps, parts in (([COUNT], {"else": []}), ([{"action": "delete", "key": key}], {}), ([COUNT], {"if": conditions}),
                             ([{"action": "delete", "key": "/q", "recursive": True}], {}), ([append("x", "/r")] * 4093, {})):
            assert refusal(txn(m, *steps, receipt=receipt, **parts)) == (400, 209), parts
        for text in ("", key, receipt.partition("&")[0], receipt + "&ttl=5", receipt.replace("/q/", "/q/../q/"), 5,
                     receipt.replace(os.path.basename(key), "k"), receipt.replace("/q/", "/"), receipt.replace("/q/", "/%zz/")):
            assert refusal(txn(m, COUNT, receipt=text)) == (400, 209), text
        trial = {"if": [{"key": "/k", "treeIndex": 0}], "then": [{"action": "set", "key": "/k", "value": ""}], "receipt": receipt}
        assert "receipt" in m.ask("POST", "/v2/trials", trial).json["cause"]
        assert m.node("/n") is None and numbers(m) == [0, 1, 0, 0]
        assert txn(m, COUNT, receipt=receipt, **{"if": conditions[1:]}).status == 200


def test_the_refusal_of_a_misshapen_transaction_shows_one_that_works():
    with Member() as m:
        for body in "set /a", "[]", {"ops": []}, {"then": {}}, {"then": [{"set": "/a"}]}, {"then": [{"key": "/a"}]}:
            m.put("/a", "1")
            detail = m.ask("POST", "/v2/txn", body).json["detail"]
            assert m.ask("POST", "/v2/txn", detail[detail.index("{"):detail.rindex("}") + 1].encode()).json["succeeded"]
        assert detail in m.ctl("txn", input='{"ops":[]}', status=4).stderr
        assert "detail" not in txn(m, append("x", delay=10**9)).json


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=3))
