#!/usr/bin/env python3
# suites: address
"""No change is sent twice: not when a kept connection is closed without an answer, nor when the answer leaves open what was done;
and the client says so. Standard library only; the client is $COPSE, or src/copse."""
import os
import sys

from lib import forks, harness
from system.ctl.helpers.client_rig import DEAD, PATIENT
from system.ctl.helpers.mock_member import ID, MockMember

COPSE = os.path.abspath(os.environ.get("COPSE", "src/copse"))
UNCERTAIN = "the change may have been made: look before you repeat it"
CHANGES = [
    "set /k v", "mk /k v", "mk --in-order /k v", "update /k v", "mkdir /k", "setdir /k", "updatedir /new", "rm /k", "rmdir /k",
    "member add m http://127.0.0.1:1", "member update %s http://127.0.0.1:1" % ID, "member remove %s" % ID,
    "user add new:p", "user passwd u", "user remove u", "user grant u --roles r", "user revoke u --roles r",
    "role add new", "role remove r", "role grant r --path /k --read", "role revoke r --path /k --read",
    "auth enable", "auth disable",
]
OWN_503 = [
    (503, '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: server stopped","index":0}'),
    (503, '{"errorCode":110,"message":"The request requires user authentication","cause":"too many passwords wait","index":0}'),
    (503, '{"message":"too many passwords wait to be proven, try again in a second"}'),
    (503, '{"message":"During election"}', ("X-Etcd-Cluster-Id", "c1")),
    (503, '{"message":"httpproxy: the proxy stops"}'),
    (503, '{"message":"zero endpoints currently available"}'),
    (503, "too many connections\n"),
]
FOREIGN_503 = [
    (503, ""),
    (503, "<p>Back soon</p>"),
    (503, "<p>Back soon</p>", ("Retry-After", "0")),
    (503, "<p>Back soon</p>", ("X-Etcd-Cluster-Id", "c1")),
    (503, "upstream connect error or disconnect/reset before headers"),
    (503, '{"message":"Service Unavailable"}'),
    (503, '{"errorCode":503,"message":"Service Unavailable"}'),
]


def run(words, *options, text="pw\n"):
    return forks.run([COPSE] + PATIENT + list(options) + words.split(), input=text, timeout=harness.PATIENCE_S)


def check(what, got, seen, count, text):
    assert got.returncode != 0 and text in got.stderr and len(seen) == count, "%s: status %d, %r, sent: %s" % (what, got.returncode, got.stderr, seen)


def test_kept_connection_closed():
    """The members are asked for first, on the connection that the change could take as well."""
    for words in CHANGES:
        with MockMember() as server:
            check(words, run(words, "--endpoints", server.url), server.seen, 1, UNCERTAIN)


def test_other_endpoint():
    with MockMember() as one, MockMember(seen=one.seen) as two:
        for n, words in enumerate(CHANGES, 1):
            check(words, run(words, "--no-sync", "--endpoints", one.url + "," + two.url), one.seen, n, UNCERTAIN)


def test_answers_that_leave_it_open():
    timed_out = '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: request timed out","index":0}'
    for answer in (500, timed_out), (502, ""), (504, ""):
        with MockMember(answer) as one, MockMember(answer, one.seen) as two:
            got = run("set /k v", "--no-sync", "--endpoints", one.url + "," + two.url)
            check(answer, got, one.seen, 1, UNCERTAIN)
            assert answer[1] != timed_out or "etcdserver: request timed out" in got.stderr, got.stderr


def test_refused_by_one():
    """Here nothing is open: the next endpoint gets it."""
    no_room = '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: the log has no room: No space left on device","index":0}'
    for answer in *OWN_503, (500, no_room):
        with MockMember(answer) as one, MockMember(answer, one.seen) as two:
            got = run("set /k v", "--no-sync", "--endpoints", one.url + "," + two.url)
            check(answer, got, one.seen, 2, one.url)
            assert UNCERTAIN not in got.stderr, got.stderr


def test_a_503_of_another_proxy_leaves_it_open():
    for answer in FOREIGN_503:
        with MockMember(answer) as one, MockMember(answer, one.seen) as two:
            check(answer, run("incr /k", "--no-sync", "--endpoints", one.url + "," + two.url), one.seen, 1, UNCERTAIN)


def test_import_repeats_only_what_was_refused():
    """Two keys are sent one by one, and 130 in two transactions. The first request gets the 503."""
    for count in 2, 130:
        lines = "".join('{"key":"/new/%d","value":"v"}\n' % n for n in range(count))
        with MockMember((200, "{}"), first=FOREIGN_503[1]) as server:
            got = run("import", "--no-sync", "--endpoints", server.url, text=lines)
            assert got.returncode == 4 and "status 503" in got.stderr and len(server.seen) == 2, (got, server.seen)
        with MockMember((200, "{}"), first=OWN_503[-1]) as server:
            got = run("import", "--no-sync", "--endpoints", server.url, text=lines)
            assert got.returncode == 0 and len(server.seen) > 2, (got, server.seen)


def test_member_is_down():
    """The reason is told, and not that there is no leader. The others would say the same."""
    why = "unhealthy cluster: a member is not connected"
    with MockMember((500, '{"message":"%s"}' % why)) as one, MockMember(one.response, one.seen) as two:
        got = run("member add m http://127.0.0.1:1", "--no-sync", "--endpoints", one.url + "," + two.url)
        reason, advice, start = got.stderr.partition(" answers: ")[2].splitlines()
        assert (got.returncode, reason, len(one.seen)) == (1, why, 1), (got, one.seen)
        assert advice.startswith("`copse status` shows") and one.url in start, got


def test_unreachable_endpoint():
    made = '{"action":"create","node":{"key":"/k","value":"v","modifiedIndex":1,"createdIndex":1}}'
    with MockMember((201, made)) as server:
        for n in range(1, 9):  # the order is by chance
            got = run("mk /k v", "--no-sync", "--endpoints", DEAD + "," + server.url)
            assert (got.returncode, got.stdout, len(server.seen)) == (0, "v\n", n), (got, server.seen)


def test_long_key():
    with MockMember((414, "<html>")) as server:
        got = run("set /k v", "--endpoints", server.url)
        assert (got.returncode, got.stdout) == (4, "") and "the URL is too long for the server (status 414)" in got.stderr, got


def main():
    if not os.access(COPSE, os.X_OK):
        print("no program at " + COPSE)
        return 1
    return harness.run()


if __name__ == "__main__":
    sys.exit(main())
