#!/usr/bin/env python3
# suites: slow release-address
"""HTTP 429, 503 and 507 promise that nothing was done, so clients such as `curl --retry` repeat the request. Each route that writes
is tried under each shortage that leads to these statuses, with a large response where the route can have one."""
import contextlib
import itertools
import json
import sys
import time

from lib import quick_passwords
from lib.client import FORM, JSON, Client, basic
from lib.harness import run, wait_for
from lib.loop import Loop, looping
from lib.member import Member, free_url
from system.accounts.helpers import permission_table
from system.memory.helpers.crowd_clients import IMPATIENT

LARGE = "v" * 20000
TRIAL = {"if": [{"key": "/try", "treeIndex": 0}], "then": [{"action": "set", "key": "/try/a", "value": "1"}]}


def member(*flags):
    """The members that are added never start, so they get no vote."""
    return Member("--strict-reconfig-check=false", *flags)


def writes(m):
    """Prepares the member, and returns a request that succeeds on it for each way to write."""
    assert m.ask("PUT", "/v2/history/app", "bytes=1000000").status == 201
    for key in "/app/a", "/set", "/refresh", "/delete", "/txn":
        m.put(key, LARGE)
    m.put("/app/a", "new")
    lease = m.ask("POST", "/v2/leases/lock", "ttl=3600&value=" + LARGE).json["node"]["createdIndex"]
    for _ in range(5):
        assert m.ask("POST", "/v2/keys/jobs", "value=" + LARGE).status == 201
    receipts = [m.ask("POST", "/v2/pop/jobs", "ttl=3600").json["receipt"] for _ in range(3)]
    trial = m.ask("POST", "/v2/trials", TRIAL).json["id"]
    other = m.ask("POST", "/v2/members", {"peerURLs": [free_url()]}).json["id"]
    m.enable_accounts(ann=(["/%d/%s" % (i, "p" * 100) for i in range(200)], []))
    return [
        ("PUT", "/v2/keys/set", "value=1"),
        ("PUT", "/v2/keys/new?raw", LARGE),
        ("PUT", "/v2/keys/refresh", "refresh=true&ttl=3600"),
        ("PATCH", "/v2/keys/count", "incr=1"),
        ("POST", "/v2/keys/queue", "value=1"),
        ("POST", "/v2/txn", {"then": [{"action": "set", "key": "/txn", "value": ""}, {"action": "set", "key": "/other"}]}),
        ("POST", "/v2/pop/jobs", None),
        ("POST", "/v2/pop/jobs", "ttl=3600"),
        ("PUT", receipts[0], "ttl=0"),
        ("PUT", receipts[1], "failed=true"),
        ("DELETE", receipts[2], None),
        ("POST", "/v2/leases/second", "ttl=3600"),
        ("PUT", "/v2/leases/lock", "createdIndex=%d" % lease),
        ("POST", "/v2/history/app", None),
        ("PUT", "/v2/history/more", "bytes=100000"),
        ("POST", "/v2/trials", json.loads(json.dumps(TRIAL).replace("/try", "/again"))),
        ("PUT", "/v2/trials/%d" % trial, {"machines": ["/status/m"], "if": TRIAL["if"]}),
        *((method, "/new", None) for method in ("GET", "PUT", "POST")),
        ("PUT", "/v2/auth/roles/ann", {"role": "ann", "grant": {"kv": {"write": ["/a"]}}}),
        ("PUT", "/v2/auth/users/bob", {"user": "bob", "password": "x", "roles": ["ann"]}),
        ("PUT", "/v2/members/" + m.own_id(), {"peerURLs": [m.peer, free_url()]}),
        ("POST", "/v2/members", {"peerURLs": [free_url()]}),
        *(("DELETE", path, None) for path in (
            "/v2/keys/delete", "/v2/leases/lock?createdIndex=%d" % lease, "/v2/history/app", "/v2/trials/%d" % trial,
            "/v2/members/" + other, "/v2/auth/users/ann", "/v2/auth/roles/ann", "/v2/auth/enable")),
        ("PUT", "/v2/auth/enable", None),
    ]


# They change no data. A new cluster has no upgrade to finish.
LEFT_OUT = {("PUT", "/config/local/log"), ("POST", "/v2/auth/users/ann?check=true"), ("POST", "/v2/finish-upgrade")}


def state(m):
    """Changes of accounts and members take an index too. Trials and rules of history need not."""
    response = m.ask("GET", "/v2/keys/none?quorum=true")
    trials = [(trial["id"], trial.get("machines")) for trial in m.read("/v2/trials")["trials"]]
    return response.headers["X-Etcd-Index"], trials, [m.ask("GET", "/v2/history/%s?keys&limit=1" % key).status for key in ("app", "more")]


def renew_trials(m):
    """On a busy machine, all requests together take longer than a trial lasts."""
    for trial in m.read("/v2/trials")["trials"]:
        response = m.ask("PUT", "/v2/trials/%d" % trial["id"])
        assert response.status == 200, response


def statuses(m, requests, send):
    found = set()
    for request in requests:
        renew_trials(m)
        before = state(m)
        response = send(*request)
        assert response.status < 300 or response.status in (429, 503, 507) and state(m) == before, (request[:2], response)
        found.add(response.status)
    return found


def test_no_room_for_bodies():
    """Two uploads take all memory for bodies, and move often enough not to count as stalled."""
    def ask(method, path, body):
        return m.ask(method, path, body, {**(JSON if isinstance(body, dict) else FORM), **IMPATIENT})

    def send_chunks(uploads, size):
        for upload in uploads:
            upload.sendall(b"%x\r\n%s\r\n" % (size, b"v" * size))
        time.sleep(0.01)

    def ask_beside_uploads():
        with m.connect() as first, m.connect() as second:
            for upload in first, second:
                upload.sendall(b"PUT /v2/keys/slow?raw HTTP/1.1\r\nHost: a\r\nAccept: */*\r\nTransfer-Encoding: chunked\r\n\r\n")
            send_chunks([first, second], 5000000)
            with looping([Loop(send_chunks, [first, second], 1)]):
                is_full = any(503 in statuses(m, [("PUT", "/v2/keys/probe?raw", LARGE)], ask) for _ in range(20))
                return is_full and statuses(m, requests, ask)
    with member("--max-memory", "64M") as m:
        requests = writes(m)
        wait_for(ask_beside_uploads, "the uploads leave room")


def fill(m):
    def is_full(size):
        renew_trials(m)
        return m.ask("PUT", "/v2/keys/fill/%d?raw" % next(names), "v" * size).status == 507
    names = itertools.count(m.index())
    for size in 200000, 5000, 100, 0:
        wait_for(lambda: is_full(size), "no limit", pause_s=0.001)


def test_no_room_for_data():
    with member("--max-memory", "64M") as m:
        # The key history gives way to new data, so no change is left to roll back.
        requests = [request for request in writes(m) if request[:2] != ("POST", "/v2/history/app")]
        found = set()
        for request in requests:
            fill(m)
            found |= statuses(m, [request], m.ask)
        assert 507 in found


def test_room_for_half_a_token():
    """/new makes two writes. The room grows in steps smaller than the second, so that at some point only the first fits."""
    with member("--max-memory", "64M") as m:
        m.put("/room", "v" * 5000)
        fill(m)
        for size in range(5000, 0, -200):
            m.put("/room", "v" * size)
            before = state(m)
            response = m.ask("PUT", "/new")
            if state(m) != before:
                break
        assert response.status == 500, response


def test_too_many_wrong_passwords():
    """Tries come back with time, so a request may also pass."""
    with member() as m, contextlib.ExitStack() as guesses:
        requests = writes(m)[:-2]  # these turn authentication off and on
        m.change_accounts("users/eve", {"user": "eve", "password": "evepw", "roles": ["root"]})
        eve, numbers = Client(m.url, "eve:evepw"), itertools.count()

        def is_shut_out():
            guess = guesses.enter_context(contextlib.closing(m.connection()))
            guess.request("GET", "/v2/keys/none", headers=basic("eve:%d" % next(numbers)))
            return eve.ask("GET", "/v2/keys/none").status == 429

        def send(*request):
            wait_for(is_shut_out, "no limit on guesses")
            return eve.ask(*request)
        assert 429 in statuses(m, requests, send)


def test_each_route_that_writes_is_tried():
    """The table of permissions is itself checked against the source."""
    def route(method, path):
        return method, *path.partition("?")[0].split("/")[:4 if "/auth/" in path else 3]
    with member() as m:
        tried = {route(*request[:2]) for request in [*writes(m), *LEFT_OUT]}
    wanted = {route(row.method, row.path) for row in permission_table.ROWS if row.method not in ("GET", "HEAD")}
    assert wanted <= tried, wanted - tried


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=2))
