#!/usr/bin/env python3
# suites: slow
"""Outages from doc/repair.md: the advice is right, and its steps work on a cluster from copse init."""
import json
import os
import re
import shutil
import socket
import struct
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, free_url
from lib.mock import Mock
from system.init.helpers.initialized import Prod


def status_says(m, text, status=5):
    """Returns all that it prints."""
    def said():
        done = m.ctl("status", status=None)
        return done.returncode == status and text in done.stdout and done.stdout
    return wait_for(said, "status does not say " + text, pause_s=0.1)


def move(m):
    assert m.stop() == 0
    old, m.peer = m.peer, free_url()
    return "%s has the peer URL %s in its settings, but the cluster knows it at %s" % (m.name, m.peer, old)


def add_again(p, name):
    m, = p.init(name)
    p.says(re.search(r"copse member add .*", p.printed).group(), "Added member")
    m.start().has("/a", "1")
    p.says("copse status", "2 of 2 members up")
    return m


def go_on_alone(p, survivor, *lost):
    """Steps 1 to 4 of "The majority is lost"."""
    for m in lost:
        m.kill()
    assert survivor.stop() == 0
    survivor.launch().is_up()
    refusal = survivor.ask("GET", "/v2/keys/a")
    assert refusal.status == 503 and "needs a leader" in refusal.text and "auth-root-hash" not in refusal.text, refusal
    assert survivor.stop() == 0
    assert p.shell("copse init prod --rebuild " + survivor.name).returncode == 0
    survivor.launch(None, COPSE_FORCE_NEW_CLUSTER="true").wait_healthy()
    assert survivor.stop() == 0
    survivor.start()
    for m in lost:
        shutil.rmtree(m.folder)
    assert "member.alone" not in survivor.log()


def test_the_majority_is_lost_after_init():
    with Prod() as p:
        m1, m2, m3 = p.init("m1", "m2", "m3")
        for m in p.all:
            m.launch()
        m1.wait_healthy().insist("/a", "1")
        go_on_alone(p, m1, m2, m3)
        joined = add_again(p, "m2")
        go_on_alone(p, joined, m1)
        joined.has("/a", "1")


def test_members_on_new_addresses():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        wait_for(lambda: all(x["clientURLs"] for m in c.all for x in m.members()), "the members do not know each other")
        initial, old = c.initial(), m3.peer
        move(m3)
        m3.launch(initial)
        status_says(m1, "m3 runs, but cannot be reached at %s\n  Check its network. If it has moved: copse member update" % old)
        warning = move(m1)
        move(m2)
        for m in m1, m2:
            m.launch(initial)
        assert "All addresses have changed" in status_says(m1, warning)
        m1.logs(warning)


def test_a_single_member_on_a_new_address():
    with Member() as m:
        warning = move(m)
        m.start().logs(warning)
        command = re.search(r"copse (member update .*)", status_says(m, warning, status=0)).group(1)
        m.ctl(*command.split())
        assert "peer URL" not in m.ctl("status").stdout


def test_without_a_leader_no_change_of_members_is_advised():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start()
        m3.kill()
        status_says(m1, 'If it is lost, follow "Replace a member" in repair.md. To do without it: copse member remove')
        m2.kill()
        assert "member remove" not in status_says(m1, "no leader")


def test_a_read_outlasts_a_slow_response_or_an_election_but_takes_no_copy():
    def stall(request):
        request.rfile.read()  # until the client gives up

    def elect(request):
        request.reply(500, json.dumps({"errorCode": 300, "message": "Raft Internal Error", "cause": "etcdserver: request timed out"}))

    def answer(request):
        if "quorum=true" in request.path and troubles:
            troubles.pop()(request)
        else:
            request.reply(200, json.dumps({"action": "get", "node": {"key": "/k", "value": "v"}}))

    def read_after(*failures):
        troubles[:] = failures
        done = client.ctl("--timeout", "1s", "--endpoints", server.url, "get", "/k", status=None)
        return done.returncode, done.stdout, "--quorum=false" in done.stderr
    troubles = []
    with Cluster(1) as c, Mock(answer) as server:
        client = c.all[0]
        wait_for(lambda: read_after(stall, elect) == (0, "v\n", False), "the value")
        wait_for(lambda: read_after(stall, stall, stall) == (4, "", True), "a failure after silence")
        wait_for(lambda: read_after(elect, elect, elect) == (4, "", True), "a failure without a leader")


def test_get_waits_for_a_server_that_starts():
    def answer(request):
        if "quorum=true" in request.path and starting:
            starting.pop()
            request.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            os.close(request.connection.detach())  # a reset, as from a port on which nobody listens yet
            request.close_connection = True
        else:
            request.reply(200, json.dumps({"action": "get", "node": {"key": "/k", "value": "v"}}))

    starting = [True] * 4
    with Cluster(1) as c, Mock(answer) as server:
        done = c.all[0].ctl("--endpoints", server.url, "get", "--wait", "3m", "/k", status=None)
        assert done.stdout == "v\n" and not done.stderr and not starting, done


if __name__ == "__main__":
    sys.exit(run(jobs=3))
