#!/usr/bin/env python3
# suites: address
"""What each command does about each kind of failure. Two mock servers stand before a real one, and fail the requests of one kind.

  failures.py --compare PROGRAM [COMMAND...]

runs all combinations with this build and with PROGRAM, such as the last release. It prints those in which the exit status, the output
or the requests differ. That takes about a quarter of an hour, so do it by hand when you change how the client handles failures.
"""
import concurrent.futures
import itertools
import json
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys
import tempfile
import threading

from lib.harness import PATIENCE_S, run, wait_for
from lib.member import PATIENT, Member, environment, free_url
from lib.mock import Mock

IMPATIENT = ("--timeout", "2s", "--total-timeout", "9s")
JOBS = 30  # most of them only wait
STORM = 100  # so many requests show a loop without a pause
VARIES = r"(?<=[:\[cr])\d+|(?<=index )\d+|\b[0-9a-f]{7,16}\b|[\d.]+ (keys|bytes|.iB) *|\d+-\d+-\d+.[\d:]+|(?m:^ *\d+  )|(?<=undid )\d+"

# @ is a directory of keys with the value @/k, written at the index #, and the lease @/held.
PULL_LOCK = "pull --lock @/l --reload true --health true --bake 100ms --command-timeout 20s @/k dest"
COMMANDS = [
    "get @/k", "get --quorum @/k", "get --wait 20s @/k", "ls @", "du @", "set @/k v", "--no-sync set @/k v", "rm @/k", "incr @/n",
    "etcdctl get @/k", "etcdctl set @/k v", "etcdctl watch --after-index # @/k",
    "watch --after-index # @/k", "watch --wait 3s @/k", "watch --forever --after-index # @/k",
    "lock @/l -- true", "lock --wait 0 @/l -- true", "lock --wait 3s @/held -- true", "register --ttl 600 @/r v",
    "push file @/p", "push --canary 1 --wait 3s --reports @/status file @/p", "pull @/k dest", "pull --report @/status/m @/k dest",
    PULL_LOCK, "pull --watch @/k dest", "run @ -- true", "rollout @/status",
    "rollout --wait 3s @/status", "history @/k", "rollback @/k", "export @", "import", "backup copy",
    "status", "cluster-health", "alive", "member list", "member remove 1", "role add r#"]
RUNS_UNTIL = {"register": "is registered", "watch --forever": "two\n", "pull --watch": "dest: index"}


def error(status, code, cause, *headers):
    body = json.dumps({"errorCode": code, "message": "Refused", "cause": cause, "index": 0})
    return lambda request: request.reply(status, body, *headers)


def page(status, body, *headers):
    return lambda request: request.reply(status, body, *headers)


def reset(request):
    request.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    os.close(request.connection.detach())


AGAIN = ("Retry-After", "0")
FAILURES = {
    "closed": lambda request: None,
    "reset": reset,
    "silent": lambda request: request.rfile.read(1),
    "cut": page(200, None, ("Content-Length", "9"), ("X-Etcd-Index", "1")),
    "no JSON": page(200, "hello"),
    "timeout": error(500, 300, "etcdserver: request timed out"),
    "no room": error(500, 300, "etcdserver: the log has no room: disk full"),
    "backlog": error(500, 300, "etcdserver: too many requests"),
    "busy": error(503, 300, "etcdserver: too many requests", AGAIN),
    "no free memory": error(503, 300, "etcdserver: too many requests for the free memory of a member", AGAIN),
    "stopped": error(503, 300, "etcdserver: server stopped"),
    "crowded": page(503, "too many connections\n", AGAIN),
    "unhealthy": page(500, '{"message":"unhealthy cluster"}'),
    "606": error(507, 606, "full"),
    "401": error(401, 110, "Insufficient credentials"),
    "429": error(429, 110, "too many attempts", AGAIN),
    "unknown field": error(400, 209, 'unknown field "x"'),
    "no route": page(404, "404 page not found\n"),
    "no member behind the proxy": page(503, '{"message":"httpproxy: zero endpoints currently available"}'),
    "gateway 503": page(503, "<html>"),
    "gateway 501": page(501, ""),
    "gateway 403": page(403, "<html>"),
    "long URL": page(414, "Request URI Too Long\n"),
    "wants https": page(400, "Client sent an HTTP request to an HTTPS server.\n"),
    "no location": page(307, ""),
    "other cluster": page(200, "{}", ("X-Etcd-Cluster-Id", "bad")),
    "refused by another cluster": error(503, 300, "another cluster", ("X-Etcd-Cluster-Id", "bad")),
}
WRONG_ENDPOINTS = {"no server": lambda url: free_url(), "no TLS": lambda url: url.replace("http", "https")}


def kind_of(request):
    route = re.sub(r"/[cr]?\d+", "", request.path.split("?")[0])
    return "%s %s%s" % (request.command, route, " wait" if "wait=true" in request.path else "")


class Cell:
    """One run of COMMAND, in which the first COUNT requests of KIND get FAILURE."""
    numbers = itertools.count()

    def __init__(self, server, command, kind=None, failure=None, count=0):
        self.server, self.command, self.kind, self.failure, self.left = server, command, kind, failure, count
        self.requests, self.urls, self.last_url, self.lock = [], [], None, threading.Lock()
        self.top, self.cluster_id = "/c%d" % next(self.numbers), None

    def answer(self, request):
        with self.lock:
            kind, url = kind_of(request), request.server.url
            fails = kind == self.kind and self.left > 0
            self.left -= fails
            self.requests.append(kind + (" elsewhere" if self.last_url not in (None, url) else ""))
            self.last_url = url if fails and kind != "GET /v2/members" else None  # otherwise the client chooses by chance
        if fails:
            FAILURES[self.failure](request)
        elif kind == "GET /v2/members":
            members = [{"id": str(n), "name": "m", "peerURLs": [], "clientURLs": [url]} for n, url in enumerate(self.urls, 1)]
            request.reply(200, json.dumps({"members": members}), ("X-Copse-Quorum", "true"), ("X-Etcd-Cluster-Id", self.cluster_id))
        elif kind == "DELETE /v2/members":
            request.reply(204)
        else:
            self.pass_on(request)

    def pass_on(self, request):
        headers = "".join("%s: %s\r\n" % pair for pair in request.headers.items())
        with socket.create_connection(self.server.address, PATIENCE_S) as s:
            s.sendall(("%s\r\n%sConnection: close\r\n\r\n" % (request.requestline, headers)).encode() + request.body)
            while part := s.recv(65536):
                request.wfile.write(part)

    def words(self, program):
        top = self.top
        index = self.server.ask("PUT", "/v2/keys%s/k" % top, "value=one").json["node"]["modifiedIndex"]
        self.cluster_id = self.server.ask("PUT", "/v2/keys%s/k" % top, "value=two").headers["X-Etcd-Cluster-Id"]
        if "held" in self.command:
            self.server.ask("POST", "/v2/leases%s/held" % top, "ttl=600")
        name, words = re.match("(etcdctl )?(.*)", self.command.replace("@", top).replace("#", str(index))).groups("")
        urls = map(WRONG_ENDPOINTS.get(self.failure, str), self.urls)
        limits = IMPATIENT if self.failure == "silent" else PATIENT
        return [program or Member.program, *name.split(), *limits, "--endpoints", ",".join(urls), *words.split()]

    def run(self, program=None, until=None):
        """Returns the exit status, the output without numbers that vary, and the requests. The command is stopped when it prints UNTIL."""
        last_words = [until] if until else [text for begin, text in RUNS_UNTIL.items() if self.command.startswith(begin)]
        with Mock(self.answer) as a, Mock(self.answer) as b, tempfile.TemporaryDirectory() as home:
            self.urls = a.url, b.url
            output, keys = pathlib.Path(home, "output"), pathlib.Path(home, "file")
            words = self.words(program)
            keys.write_text('{"key":"%s/i","value":"1"}\n' % self.top, encoding="utf-8")
            pathlib.Path(home, "dest").write_text("old", encoding="utf-8")
            if self.failure in WRONG_ENDPOINTS:
                last_words += ["Waiting", "Warning", "Error"] if last_words or self.command.startswith("lock @") else []
            with output.open("w") as out, keys.open() as lines, \
                    subprocess.Popen(words, cwd=home, env=environment(), stdin=lines, stdout=out, stderr=out) as process:
                try:
                    wait_for(lambda: process.poll() is not None or any(text in output.read_text("utf-8") for text in last_words),
                             "the command does not end", 40 if self.failure == "silent" else PATIENCE_S)
                except AssertionError:
                    self.requests.append("does not end")
                process.terminate()
            return [process.returncode, re.sub(VARIES, "N", output.read_text("utf-8")), self.steady_requests()]

    def steady_requests(self):
        """The order and number of requests are left out where they depend on the time."""
        if len(self.requests) > STORM:
            return ["storm"]
        return sorted(set(self.requests)) if "--wait 3s" in self.command else self.requests


LEASE_TAKERS = {"lock @/l -- true": "POST /v2/leases/l", "register --ttl 600 @/r v": "POST /v2/leases/r", PULL_LOCK: "POST /v2/leases/l"}


def test_a_lease_is_waited_for_while_memory_is_full(server):
    for command, kind in LEASE_TAKERS.items():
        status, text, _ = Cell(server, command, kind, "606", 2).run()
        assert status == 0 and text.count("606: Refused") == 1, (command, status, text)


def test_a_lease_is_not_waited_for_if_nothing_can_help(server):
    for (command, kind), failure in itertools.product(LEASE_TAKERS.items(), ("long URL", "gateway 403", "no route", "401")):
        status, text, _ = Cell(server, command, kind, failure, STORM).run()
        assert status == 4, (command, failure, status, text)


def test_a_denial_is_explained_only_if_the_command_fails_for_it(server):
    for command, kind, wanted in (("lock @/l -- true", "DELETE /v2/leases/l", 76), ("lock -n 2 @/l -- false", "POST /v2/txn", 1)):
        status, text, requests = Cell(server, command, kind, "401", STORM).run()
        assert kind in requests
        assert (status, "Guests may not do this" in text) == (wanted, wanted == 76), text


def test_lock_tells_of_a_gateway_that_refuses_its_watch(server):
    cell = Cell(server, "lock @/held -- true", "GET /v2/keys/held wait", "gateway 403", 10 * STORM)
    _, text, requests = cell.run(until="Waiting for the cluster")
    assert "refused the request with status 403" in text and requests != ["storm"], (text, requests)


def test_a_write_is_repeated_only_if_it_was_refused(server):
    made_perhaps = {"closed", "reset", "cut", "timeout", "gateway 503", "other cluster"}
    refused_by_one = {"no room", "backlog", "busy", "no free memory", "stopped", "crowded", "no member behind the proxy", "gateway 501",
                      "no location", "refused by another cluster"}
    for failure in FAILURES.keys() - {"silent", "429"}:
        status, text, requests = Cell(server, "incr @/n", "PATCH /v2/keys/n", failure, 1).run()
        is_repeated = requests[-1] == "PATCH /v2/keys/n elsewhere"
        assert is_repeated == (status == 0) == (failure in refused_by_one), (failure, status, requests)
        assert ("may have been made" in text) == (failure in made_perhaps), (failure, text)


def cells_of(server, command):
    kinds = sorted(set(Cell(server, command).run()[2]))
    return [(command, None, failure, 0) for failure in WRONG_ENDPOINTS] + list(itertools.product([command], kinds, FAILURES, (1, 7)))


def difference(server, cell, program):
    """The client shuffles its endpoints, and a busy machine is late. So it is enough if one of three runs of each program agrees."""
    old, new = [], []
    for _ in range(3):
        old.append(Cell(server, *cell).run(program))
        new.append(Cell(server, *cell).run())
        if any(result in old for result in new):
            return None
    return "%s\n  was %s\n  is  %s" % (json.dumps(cell), json.dumps(old[-1]), json.dumps(new[-1]))


def compare(program, *commands):
    with Member() as server, concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        server.ask("PUT", "/v2/history/", "age=3600")
        cells = [cell for some in pool.map(lambda command: cells_of(server, command), commands or COMMANDS) for cell in some]
        differences = list(filter(None, pool.map(lambda cell: difference(server, cell, program), cells)))
    print(*differences, "%d of %d combinations differ" % (len(differences), len(cells)), sep="\n")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(compare(*sys.argv[2:]) if sys.argv[1:2] == ["--compare"] else run(each=Member, jobs=4))
