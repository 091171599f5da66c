#!/usr/bin/env python3
# suites: address release
"""copse status --wait."""
import json
import os
import re
import socket
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import PATIENT, Member, copse, environment, free_url
from lib.mock import Listener, Mock
from lib.plain_program import plain_program
from lib.positions import with_odd_one
from system.ctl.helpers.typist import Typist
from system.init.helpers.initialized import Prod

TOLERATED = "versions", "even_members", "disk", "slow_disk", "memory", "certificate"


def wait(servers, *words, time=PATIENCE_S):
    return copse("--endpoints", ",".join(server.url for server in servers), "status", "--wait", str(time), *words)


def status_of(*kinds, size=3, odd=None, position=0, **fields):
    """Has problems of these KINDS. The member at POSITION gets the fields of ODD."""
    members = [{"id": str(n), "name": "m%d" % n, "state": "up", "role": "follower"} for n in range(1, size + 1)]
    members[position].update(odd or {})
    return {"verdict": "the verdict", "healthy": not kinds, "self": "1", "leader": "1", "total": size, "members": members, "warnings": [],
            "problems": [{"kind": kind, "message": "it has " + kind, "remedy": "Mend it."} for kind in kinds], **fields}


def sends(*responses):
    """A server with these statuses, or HTTP errors, of which it repeats the last."""
    left = list(responses)

    def answer(request):
        response = left.pop(0) if len(left) > 1 else left[0]
        request.reply(*((response,) if isinstance(response, int) else (200, json.dumps(response))))
    return Mock(answer)


class Rude(Listener):
    """Reads what a client sends first, says WORDS, and closes or resets the connection."""

    def __init__(self, words=b"", resets=False):
        self.words, self.resets = words, resets
        super().__init__()

    def serve(self, connection):
        connection.recv(65536)
        connection.sendall(self.words)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", self.resets, 0))


def test_a_terminal_shows_what_is_missing():
    with Cluster(3) as c:
        words = [os.environ["COPSE"], *PATIENT, "--endpoints", c.all[0].url, "status", "--wait", "1h"]
        with Typist(words, env=environment()) as typist:
            typist.sees("Waiting, because no member responds at %s.\n" % c.all[0].url)
            c.start(*c.all[:2])
            typist.sees("Waiting, because m3 is not up")
            c.start(c.all[2])
            assert typist.sees("3 of 3 members up").ended() == 0
            assert typist.screen.count("members up") == 1 and "Is the server running" not in typist.screen


def test_a_rolling_restart_goes_by_the_exit_status():
    with Cluster(3) as c:
        c.start()
        assert wait(c.all)[0] == 0
        for member, other in zip(c.all, c.all[1:] + c.all):
            member.stop()
            assert wait(c.all, "--without", member.name)[0] == 0
            wait_for(lambda other=other: wait(c.all, "--without", other.name, time=0)[0] == 5, "a second member may stop")
            status, text = wait(c.all, time="200ms")
            assert status == 5 and "The wait has timed out" in text and "Waiting" not in text
            member.launch(c.initial())
            status, text = wait(c.all, "-o", "json")
            assert status == 0 and json.loads(text)["up"] == 3


def test_a_wrong_endpoint_fails_as_without_the_option():
    with Prod() as p, Member() as plain, sends(404) as etcd:
        (secure,) = p.init("m1")
        secure.launch().is_up()
        for url in etcd.url, plain.peer, secure.url, secure.url.replace("https:", "http:"):
            expected = copse("--endpoints", url, "status")
            assert expected[0] != 0 and copse("--endpoints", url, "status", "--wait", "1h") == expected
            assert copse("--endpoints", url + "," + free_url(), "status", "--wait", "1h")[0] == expected[0]


def test_it_outlasts_a_gateway_without_members():
    for error in 429, 502:
        with sends(error, error, status_of()) as gateway:
            status, text = wait([gateway])
            assert status == 0 and text.startswith("the verdict") and str(error) not in text


def test_nobody_answers():
    status, text = copse("--endpoints", free_url(), "status", "--wait", "300ms")
    assert status == 2 and text.count("no member reported its status") == 1


def test_which_problems_count():
    with sends(status_of(*TOLERATED)) as server:
        status, text = wait([server])
        assert status == 0 and all("it has " + kind in text for kind in TOLERATED)
    for kinds in ("lag", "disk", "memory"), ("disk", "address", "memory"), ("disk", "memory", "a_future_kind"):
        with sends(status_of(*kinds)) as server:
            status, text = wait([server], time=0)
            assert status == 5 and "because it has %s." % (set(kinds) - set(TOLERATED)).pop() in text
    with sends(status_of("address", size=1)) as server:
        assert wait([server])[0] == 0


def test_each_member_must_be_up_vote_and_report():
    for position in range(3):
        for odd, reason in (({"state": "failing"}, "is not up (failing)"), ({"role": "standby"}, "does not vote yet"),
                            ({"appliedIndex": None}, "has not reported its progress yet")):
            with sends(status_of("disk", odd=odd, position=position)) as server:
                status, text = wait([server], time=0)
                assert status == 5 and "because m%d %s." % (position + 1, reason) in text


def test_all_endpoints_must_agree():
    for view in {"odd": {"role": "standby"}}, {"size": 2}, {"leader": None}:
        with sends(status_of()) as leader, sends(*[status_of(self="2", **view)] * 2, status_of(self="2")) as follower:
            assert wait([leader, follower])[0] == 0 and follower.accepted == 3
    with Member() as one, Member() as another:
        assert wait([one, another], time="200ms")[0] == 5


def test_a_member_must_be_usable_at_its_given_endpoint():
    with Rude(resets=True) as resetting, Rude() as closing, Rude(b"HTTP/1.0 400 This is no TLS\r\n\r\n") as plain:
        faults = {free_url(): "connection refused", resetting.url: "connection reset", closing.url: "closed the connection",
                  plain.url.replace("http:", "https:"): ""}
        for n, (url, reason) in enumerate(faults.items()):
            with sends(status_of(odd={"clientURLs": ["http://[", url + "/"]}, position=n % 3)) as server:
                said = "m%d is up, but cannot be used at %s: .*%s" % (n % 3 + 1, re.escape(url), reason)
                status, text = wait([server, Client(url)], time=0)
                assert status == 5 and re.search("timed out, because " + said, text)
                status, text = copse("--endpoints", url + "," + server.url, "status")
                assert status == 0 and re.search("^Warning: " + said, text, re.M)
                assert wait([server, Client(url)], "--without", "m1")[0] == 0


def test_a_refusal_counts_until_the_endpoint_responds():
    def answer(request):
        if member.accepted == 2:
            request.rfile.read()  # silent, until the client gives up
        elif member.accepted > 2:
            request.reply(200, json.dumps(status), ("Content-Type", "application/json"))

    with Mock(answer) as member:
        status = status_of(odd={"clientURLs": [member.url]})
        with sends(status) as server:
            code, text = copse("--no-sync", "--endpoints", server.url + "," + member.url, "status", "--wait", str(PATIENCE_S))
            assert code == 0 and "Warning" not in text and member.accepted > 2


def test_other_endpoints_that_fail_are_no_obstacle():
    closed, removed = Client(free_url()), Client(free_url())
    with sends(status_of(odd={"clientURLs": [closed.url]})) as tunnel:
        status, text = wait([tunnel, removed], time=0)
        assert status == 0 and text.count("Warning") == 1 and removed.url + " cannot be used" in text and "begin with" not in text
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = "http://127.0.0.1:%d" % silent.getsockname()[1]
        with sends(status_of(odd={"clientURLs": [url]})) as server:
            status, text = copse("--no-sync", "--endpoints", url + "," + server.url, "status", "--wait", str(PATIENCE_S))
            assert status == 0 and "Warning" not in text


def test_each_endpoint_that_nobody_advertises_is_named():
    closed = free_url(), free_url()
    with Member() as m:
        endpoints = "--endpoints", ",".join((closed[0], m.url, closed[1]))
        done = m.ctl(*endpoints, "status", "--wait", str(PATIENCE_S))
        assert sorted(re.findall(r"^Warning: (\S+) cannot be used, and no member", done.stdout, re.M)) == sorted(closed)
        assert "cannot be used" not in done.stderr
    for position in range(3):
        with sends(status_of("unreachable", odd={"state": "unreachable"}, position=position)) as server:
            status, text = wait([server, Client(closed[0])], time=0)
            assert status == 5 and "Warning" not in text


def test_a_member_that_is_down_gets_no_warning_too():
    closed = Client(free_url())
    with sends(status_of("unreachable", odd={"state": "unreachable", "clientURLs": [closed.url]})) as server:
        status, text = wait([server, closed], time=0)
        assert status == 5 and "because m1 is not up" in text and "Warning" not in text


def applied(*indexes, **fields):
    """A status in which the members have applied these INDEXES."""
    status = status_of(**fields)
    for member, index in zip(status["members"], indexes):
        member["appliedIndex"] = index
    return status


def test_each_member_must_catch_up():
    def check(indexes):
        with sends(applied(*indexes)) as server:
            status, text = wait([server], time=0)
            assert status == 5 and "because m%d has not caught up: it has applied 7 of 9 log entries." % (indexes.index(7) + 1) in text
            assert wait([server], "--without", "m1", time=0)[0] == 0 and copse("--endpoints", server.url, "status")[0] == 0
    with ThreadPoolExecutor() as pool:
        list(pool.map(check, with_odd_one(7, 9, 9)))


def test_the_goal_stays_while_writes_go_on():
    """The second response is awaited although the time is over."""
    with sends(applied(9, 8, 7), applied(20, 19, 9)) as server:
        assert wait([server], time=0)[0] == 0 and server.accepted == 2


def test_another_obstacle_renews_the_goal():
    away = applied(20, 20, None, odd={"state": "unreachable"}, position=2)
    with sends(applied(9, 9, 7), away, applied(30, 30, 9), applied(40, 40, 30)) as server:
        assert wait([server])[0] == 0 and server.accepted == 4


def test_the_newest_report_of_a_member_counts():
    with sends(applied(9, 7, 9)) as leader, sends(applied(8, 9, 8, self="2")) as follower, sends(status_of(self="3")) as older:
        assert wait([leader, follower, older], time=0)[0] == 0 and leader.accepted == 1
    with sends(status_of()) as older, sends(applied(9, 7, 9, self="2"), applied(9, 9, 9, self="2")) as follower:
        assert wait([older, follower])[0] == 0 and follower.accepted == 2


def test_without_waits_for_a_majority_but_not_for_a_wrong_name():
    joining, down = status_of(size=1, leader=None), status_of(odd={"state": "unreachable"}, position=1)
    with sends(joining, down, status_of()) as server:
        status, text = wait([server], "--without", "m3")
        assert status == 0 and text.count("majority") == 1 and server.accepted == 3
        assert wait([server], "--without", "m4")[0] == 1 and server.accepted == 4


def test_without_needs_calls_in_both_directions():
    def passes(servers):
        return [name for name in ("m1", "m2", "m3") if wait(servers, "--without", name, time=0)[0] == 0]

    uncalled = [{"kind": "address", "member": "3", "message": "m3 cannot be reached", "remedy": "Mend it."}]
    for size, expected in (3, ["m2", "m3"]), (5, ["m1", "m2", "m3"]):
        for view in {"odd": {"state": "unreachable"}, "position": 2}, {"problems": uncalled}:
            with sends(status_of(size=size)) as first, sends(status_of(size=size, self="2", **view)) as second:
                assert passes([first, second]) == expected
    with sends(status_of(problems=uncalled)) as first:
        assert passes([first]) == ["m3"]
        assert "were not asked or did not respond: m2.\n" in wait([first], "--without", "m3")[1]
    with sends(status_of(problems=uncalled, odd={"state": "failing"})) as first:
        assert passes([first]) == ["m1"]
    with sends(status_of(odd={"role": "standby"}, position=2)) as first:
        assert passes([first]) == ["m3"]


def test_the_name_etcdctl_changes_nothing():
    with sends(status_of()) as server:
        for words in ["status", "--wait", "1m"], ["status", "--wiat", "1s"]:
            plain, other = (copse(*name, *PATIENT, "--endpoints", server.url, *words) for name in ([], ["etcdctl"]))
            assert other == (plain[0], plain[1].replace("`copse ", "`etcdctl ")) and (plain[0] == 0) == ("--wait" in words)


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(run())
