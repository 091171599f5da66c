#!/usr/bin/env python3
# suites: slow release-address
"""`ls` asks only for names, and prints a long list while it comes."""
import contextlib
import json
import re
import socket
import subprocess
import sys

from lib.harness import PATIENCE_S, needs, read_until, run
from lib.member import PATIENT, Etcd, Member, Proxy, environment

NAMES = ["/d/%04d %s" % (i, '"{é<\\' * 8) for i in range(3000)]
BEGIN = b'{"action":"get","node":{"dir":true,"nodes":[{"key":"/first"}'
LONG_NAME = b"/" + b"x" * (1 << 20)
LONG_BEGIN = BEGIN + b',{"key":"%s"}' % LONG_NAME  # more than ls holds back


def lists_all(server, names=NAMES):
    server.ctl("import", input="".join(json.dumps({"key": name, "value": '{"key":"/no"}'}) + "\n" for name in names))
    assert server.ctl("ls", "-r", "-p", "--sort").stdout.splitlines() == ["/d/", *names]


def test_only_names_are_asked_for():
    with Member() as server, Proxy(of=[server]) as proxy:
        lists_all(proxy)
        assert "keys=true" in server.ctl("--debug", "ls").stderr
        assert '"value":"{' in server.ctl("-o", "json", "ls", "/d").stdout


def test_get_does_not_fetch_a_directory():
    with Member() as server:
        lists_all(server, NAMES[:10])
        said = server.ctl("--debug", "get", "/d", status=1).stderr
        asked, = re.findall(r"/v2/keys[^'\s]+", said)
        assert "/d: is a directory" in said and "nodes" not in server.read(asked)["node"], said


def test_etcd_sends_values_too():
    needs("etcd")
    with Etcd() as server:
        lists_all(server, NAMES[:100])


def listing(*scripts, options=(), endpoints=1):
    """Runs `ls`. For each request, calls the next script with the process and a function that sends it a chunk. Returns the status
    and the output."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE_S)
        urls = ",".join("http://127.0.0.1:%d/%d" % (listener.getsockname()[1], n) for n in range(endpoints))
        words, asked = [Member.program, *PATIENT, *options, "--no-sync", "--endpoints", urls, "ls"], set()
        with subprocess.Popen(words, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as ls:
            for script in scripts:
                with listener.accept()[0] as s:
                    s.settimeout(PATIENCE_S)
                    asked.add(read_until(s, b"\r\n\r\n").split()[1])
                    s.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
                    script(ls, lambda data: s.sendall(b"%x\r\n%s\r\n" % (len(data), data)))
            assert len(asked) == len(scripts), asked
            out, errors = ls.communicate(timeout=PATIENCE_S)
            return ls.returncode, out, errors


def test_names_are_printed_while_they_come():
    def script(ls, send):
        send(LONG_BEGIN)
        assert ls.stdout.readline() == b"/first\n"
        send(b',{"key":"/last"}]}}\n')
    assert listing(script) == (0, LONG_NAME + b"\n/last\n", b"")


def test_a_list_that_breaks_off_is_an_error():
    """Also if a proxy ends the response properly."""
    for chunks in [LONG_BEGIN], [LONG_BEGIN, b""]:
        status, out, errors = listing(lambda _, send, chunks=chunks: list(map(send, chunks)), endpoints=2)
        assert (status, out) == (4, b"/first\n%s\n" % LONG_NAME) and b"the list of names is incomplete" in errors, (status, errors)


def test_the_next_endpoint_is_asked_while_nothing_is_printed():
    def dies(_, send):
        send(BEGIN + b',{"key":"/old"}')
    assert listing(dies, dies, lambda _, send: send(BEGIN + b"]}}"), endpoints=3) == (0, b"/first\n", b"")
    status, out, errors = listing(dies, dies, endpoints=2)
    assert (status, out) == (4, b"") and b"the list of names is incomplete" in errors, (status, out, errors)


def test_a_time_limit_ends_an_endless_list():
    def script(_, send):
        with contextlib.suppress(ConnectionError):
            send(BEGIN)
            while True:
                send(b" " * 65536)
    status, _, errors = listing(script, options=["--total-timeout", "3s"])
    assert status == 4 and b"timed out" in errors, errors


def test_a_slow_reader_does_not_hold_the_server_up():
    """Nobody reads the output until the server has sent more than all buffers between them hold."""
    name = b"/" + b"x" * 1000
    status, out, _ = listing(lambda _, send: send(BEGIN + b',{"key":"%s"}' % name * 50000 + b"]}}"))
    assert status == 0 and out == b"/first\n" + (name + b"\n") * 50000


if __name__ == "__main__":
    sys.exit(run())
