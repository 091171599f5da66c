#!/usr/bin/env python3
# suites: release
"""Small requests that need much memory: a crowd of them stays within --max-memory. Sanitizers would need their own.

  crowds.py [NAME ...]    all tests, or those named
"""
import contextlib
import json
import resource
import sys

from lib.client import Client
from lib.harness import Skipped, head_of, open_watch, read_until, run, wait_for
from system.memory.helpers.crowd_clients import IMPATIENT, crowd, member, needs_files

LARGE = "x" * 2000000


def test_reads_of_the_past():
    def fill(value):
        for n in range(5):
            sets = [{"action": "set", "key": "/app/%d/%d/addr" % (n, i), "value": value} for i in range(4000)]
            assert m.ask("POST", "/v2/txn", {"then": sets}).status == 200
    old = "old" + "\1" * 60  # so that a listing is larger than the buffers of a socket
    with member() as m:
        fill(old)
        assert m.ask("PUT", "/v2/history/app").status == 201
        at = m.index()
        indexes = [m.put("/app/n") for _ in range(10)]
        fill("new")
        path = "/v2/keys/app?recursive=true&at=%d"
        with crowd(m, ["GET " + path % index for index in indexes]) as statuses:
            assert set(statuses) == {200, 503}, statuses
            assert m.get("/app/0/0/addr?at=%d" % at) == old
            # It waits until those who do not read have been cut.
            wait_for(lambda: m.ask("POST", "/v2/history/app?dryRun=true&to=%d" % at).json.get("written") == 20000, "no room to plan")
            m.logs("http.client_cut")
        wait_for(lambda: m.ask("GET", path % at).body.count(b'"old') == 20000, "no room again")
        with crowd(m, ["GET " + path % at] * 30) as statuses:
            assert statuses == {200: 30}, statuses
            m.put("/other")
            assert m.ask("GET", path % at).body.count(b'"old') == 20000


def test_copies_of_a_large_value():
    read = {"action": "get", "key": "/d/large"}
    with member() as m:
        m.put("/d/a", "x" * 70000)
        with crowd(m, ["GET /v2/watch?tree=/d&since=now"] * 60, header="Accept: text/event-stream\r\n"):
            m.put("/d/large", LARGE + "&ttl=9999")
            m.put("/d/z")
        for request, body in [("GET /v2/keys/d", ""), ("GET /v2/backup", ""), ("GET /v2/watch?tree=/d", ""),
                              ("GET /v2/watch?key=/d/large", ""), ("DELETE /v2/keys/d/large?prevValue=other", ""),
                              ("PUT /v2/keys/d/large?refresh=true&ttl=9999&prevExist=true", ""),
                              ("POST /v2/txn", json.dumps({"then": [read]}))]:
            with crowd(m, [request] * 60, body=body) as statuses:
                assert set(statuses) <= {0, 200, 412, 503}, (request, statuses)
                assert m.get("/d/z") == "x"
        response = m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/not"}] + [read] * 60})
        assert (response.status, response.json["errorCode"]) == (507, 606) and m.node("/not") is None
        for request in ("POST", "/v2/txn", {"then": [read]}), ("GET", "/v2/watch?tree=/d&timeout=0"), ("GET", "/v2/keys/d"):
            wait_for(lambda request=request: LARGE in m.try_ask(*request).text, "no room again")


def test_a_backup_that_ends_early_is_logged():
    """Values are sent in pieces, but an event is not. The key is deleted, so that these clients stop reading in its event."""
    with member(64) as m:
        m.put("/d/large", LARGE)
        assert m.ask("DELETE", "/v2/keys/d?recursive=true").status == 200
        with crowd(m, ["GET /v2/backup?events=true"] * 60, segment_bytes=536):
            m.logs("a listing or backup found no memory for a large value")
            assert m.resident_kib("VmHWM") < 52 * 1024, "above two thirds, more than one backup has gone on"


def test_a_backup_goes_on_beside_a_crowd_of_ordinary_reads():
    """Such reads may exceed their pool. New keys then take the member above the size at which a crowd of backups is cut."""
    with member(64) as m, contextlib.ExitStack() as stack:
        m.put("/ordinary", "x" * 80000)
        assert stack.enter_context(crowd(m, ["GET /v2/keys/ordinary"] * 160, segment_bytes=536, receive_bytes=2048)) == {200: 160}
        for n in range(250):
            m.put("/more/%d" % n, "x" * 50000)
            if m.resident_kib() > 45 * 1024:
                break
        else:
            raise Skipped("this kernel buffers whole responses")
        m.put("/large", "x" * 600000)  # last, so that its event is still in the backup
        assert [m.try_ask("GET", "/v2/backup?events=true").status for _ in range(2)] == [200, 200]
        assert "http.reader_cut" not in m.log()


def test_a_crowd_of_ordinary_reads_leaves_memory_for_writes():
    """The log and the event history grow after the readers have been admitted. A quarter of the limit is not enough for that."""
    needs_files(900)
    with member(128) as m:
        m.put("/ordinary", "x" * 80000)
        m.put("/short", "x" * 10000)
        with crowd(m, ["GET /v2/keys/ordinary"] * 900, segment_bytes=536, receive_bytes=2048) as statuses:
            assert set(statuses) <= {0, 200, 503}, statuses
            assert m.resident_kib("VmHWM") < 128 * 1024 * 2 // 3, m.resident_kib("VmHWM")
            assert len(m.get("/short")) == 10000


def test_pollers_of_one_event_leave_room_for_a_large_read():
    with member(64) as m:
        index = m.put("/large", LARGE)
        with crowd(m, ["GET /v2/keys/large?wait=true&waitIndex=%d" % index] * 100, segment_bytes=536) as statuses:
            assert statuses == {200: 100}, statuses
            assert m.ask("GET", "/v2/keys/large", headers=IMPATIENT).status == 200 and "http.client_cut" not in m.log()


def test_stalled_pollers_are_cut_if_their_events_are_in_the_way():
    with member() as m, contextlib.ExitStack() as stack:
        for _ in range(7):
            m.ask("DELETE", "/v2/keys/large")
            poll = "GET /v2/keys/large?wait=true&waitIndex=%d" % m.put("/large", LARGE * 2)
            assert stack.enter_context(crowd(m, [poll] * 3, segment_bytes=536)) == {200: 3}
        wait_for(lambda: m.ask("GET", "/v2/keys/large").status == 200, "no room to read")
        m.logs("http.client_cut")


def test_responses_of_writes():
    """Each repeats too little to be counted as a copy of a large value."""
    needs_files(900)
    with member(64) as m:
        m.put("/a", "x" * 60000)
        with crowd(m, ["POST /v2/txn"] * 900, body=json.dumps({"then": [{"action": "get", "key": "/a"}]}), segment_bytes=536) as statuses:
            assert statuses[200] > 0 and set(statuses) <= {200, 503}, statuses
            m.put("/small")


def test_users_that_share_a_large_role():
    with member(64) as m:
        m.change_accounts("roles/r", {"role": "r", "permissions": {"kv": {"read": ["/%d" % n + "p" * 4000 for n in range(1000)]}}})
        for n in range(16):
            m.change_accounts("users/u%d" % n, {"user": "u%d" % n, "password": "p", "roles": ["r"]})
        response = m.ask("GET", "/v2/auth/users")
        assert (response.status, response.json["errorCode"]) == (507, 606)
        assert m.read("/v2/auth/users/u0")["user"] == "u0"


def test_lists_of_leases():
    with member() as m, Client(m.url, keep=True) as client:
        for n in range(200):
            assert client.ask("POST", "/v2/leases/%s%d" % ("l" * 12000, n), "ttl=9999").status == 201
        with crowd(m, ["GET /v2/leases"] * 60) as statuses:
            assert set(statuses) <= {200, 503}, statuses
        assert len(wait_for(lambda: m.read("/v2/leases"), "no room again")["leases"]) == 200


def test_clients_that_connect_and_then_all_ask():
    """The buffer of a connection is touched only by its first request."""
    needs_files(4000)
    with member(64) as m:
        with crowd(m, ["GET /version"] * 4000) as statuses:
            assert statuses[200] > 900 and statuses[503] > 0 and set(statuses) <= {0, 200, 503}, statuses
        wait_for(m.is_healthy, "no room again")


def test_watchers_leave_room_for_writers():
    """They are more than one daemon of libmicrohttpd takes. The further daemons end after them."""
    needs_files(1400)
    with member(64) as m, contextlib.ExitStack() as stack:
        before, watchers = m.descriptors(), []
        for _ in range(1200):  # those that are refused do not leave
            watcher = stack.enter_context(open_watch(m, "/w"))
            if head_of(watcher)[0] == 200:
                watchers.append(watcher)
        assert 700 < len(watchers) < 760, len(watchers)
        with crowd(m, ["PUT /v2/keys/other?value=1"] * 200) as statuses:
            assert set(statuses) == {200, 201}, statuses
        m.put("/w", "news")
        for watcher in watchers:
            read_until(watcher, b"news")
        stack.close()
        wait_for(lambda: m.descriptors() <= before, "files stay open")


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.exit(run(jobs=3))
