#!/usr/bin/env python3
"""`ls` asks only for names, and prints them while they come."""
import contextlib
import json
import socket
import subprocess
import sys

from lib.harness import PATIENCE_S, needs, read_until, run
from lib.member import PATIENT, Etcd, Member, Proxy, environment
from lib.released_program import released_program

NAMES = ["/d/%04d %s" % (i, '"{é<\\' * 8) for i in range(3000)]
BEGIN = b'{"action":"get","node":{"dir":true,"nodes":[{"key":"/first"}'


def lists_all(server, names=NAMES):
    server.ctl("import", input="".join(json.dumps({"key": name, "value": '{"key":"/no"}'}) + "\n" for name in names))
    assert server.ctl("ls", "-r", "-p", "--sort").stdout.splitlines() == ["/d/", *names]


def only_names_are_asked_for():
    with Member() as server, Proxy(of=[server]) as proxy:
        lists_all(proxy)
        assert "keys=true" in server.ctl("--debug", "ls").stderr
        assert '"value":"{' in server.ctl("-o", "json", "ls", "/d").stdout


def etcd_sends_values_too():
    needs("etcd")
    with Etcd() as server:
        lists_all(server, NAMES[:100])


def the_first_release_is_listed():
    with Member(program=released_program("5a1ec76")) as old:
        old.program = Member.program  # for the client
        lists_all(old)


def listing(script, *options):
    """Runs `ls`, and calls SCRIPT with the process and a function that sends it a chunk. Returns the status and the output."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE_S)
        words = [Member.program, *PATIENT, *options, "--no-sync", "--endpoints", "127.0.0.1:%d" % listener.getsockname()[1], "ls"]
        with subprocess.Popen(words, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as ls:
            with listener.accept()[0] as s:
                s.settimeout(PATIENCE_S)
                read_until(s, b"\r\n\r\n")
                s.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
                script(ls, lambda data: s.sendall(b"%x\r\n%s\r\n" % (len(data), data)))
            out, errors = ls.communicate(timeout=PATIENCE_S)
            return ls.returncode, out, errors


def names_are_printed_while_they_come():
    def script(ls, send):
        send(BEGIN)
        assert ls.stdout.readline() == b"/first\n"
        send(b',{"key":"/last"}]}}\n')
    assert listing(script) == (0, b"/last\n", b"")


def a_list_that_breaks_off_is_an_error():
    """Also if a proxy ends the response properly."""
    for chunks in [BEGIN], [BEGIN, b""]:
        status, out, errors = listing(lambda _, send, chunks=chunks: list(map(send, chunks)))
        assert (status, out) == (4, b"/first\n") and b"the list of names is incomplete" in errors, (status, out, errors)


def a_time_limit_ends_an_endless_list():
    def script(_, send):
        with contextlib.suppress(ConnectionError):
            send(BEGIN)
            while True:
                send(b" " * 65536)
    status, _, errors = listing(script, "--total-timeout", "3s")
    assert status == 4 and b"deadline exceeded" in errors, errors


def a_slow_reader_does_not_hold_the_server_up():
    """Nobody reads the output until the server has sent more than all buffers between them hold."""
    name = b"/" + b"x" * 1000
    status, out, _ = listing(lambda _, send: send(BEGIN + b',{"key":"%s"}' % name * 50000 + b"]}}"))
    assert status == 0 and out == b"/first\n" + (name + b"\n") * 50000


if __name__ == "__main__":
    sys.exit(run([only_names_are_asked_for, etcd_sends_values_too, the_first_release_is_listed, names_are_printed_while_they_come,
                  a_list_that_breaks_off_is_an_error, a_time_limit_ends_an_endless_list, a_slow_reader_does_not_hold_the_server_up], sys.argv[1:]))
