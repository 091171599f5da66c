#!/usr/bin/env python3
# suites: slow
"""Without --endpoints, a client sends writes and passwords to port 4001 only if port 2379 fails. The cases run in a network of their own."""
import sys

from lib.member import PATIENT, Member, copse
from lib.mock import Mock
from lib.own_network import run_in_own_network

COMMANDS = "set /k v", "--no-sync set /k v", "status"


def member_at(port):
    m = Member()
    m.url, m.port = "http://127.0.0.1:%d" % port, port
    return m


def succeeds(line):
    status, text = copse(*PATIENT, "-u", "root:secret", *line.split())
    assert status == 0, text


def test_another_program_on_the_old_port_gets_no_password():
    def answer(request):
        seen.add((request.path.partition("?")[0], request.headers["Authorization"]))
        request.reply(404)

    seen = set()
    with member_at(2379), Mock(answer, port=4001):
        for line in COMMANDS * 5:
            succeeds(line)
    assert seen == {("/v2/status", None)}


def test_a_server_on_the_old_port_is_found():
    with member_at(4001):
        for line in "user add root:secret", "auth enable", "role remove guest", *COMMANDS:
            succeeds(line)


if __name__ == "__main__":
    sys.exit(run_in_own_network())
