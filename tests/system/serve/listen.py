#!/usr/bin/env python3
# suites: address
"""Addresses to listen on: both families behind a wildcard, and URLs that meet."""
import os
import pathlib
import re
import shutil
import socket
import sys
import tempfile

from lib.background import Background
from lib.client import Client
from lib.harness import PATIENCE_S, Skipped, head_of, run, wait_for
from lib.member import Member, copse, environment
from lib.ports import free_port


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as s:
            s.bind(("::1", 0))
        return True
    except OSError:
        return False


def answers(port, host):
    """Does a server there say who it is?"""
    try:
        with socket.create_connection((host, port), PATIENCE_S) as s:
            s.sendall(b"GET /health HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
            return head_of(s)[0] == 200
    except ConnectionRefusedError:
        return False


def started(port, *flags):
    """FLAGS: P stands for PORT."""
    words = [f.replace("P/", "%d" % port) for f in flags]
    s = Member("--listen-client-urls", words[0], *words[1:]).launch()
    s.port = port
    return s


def test_a_wildcard_is_both_families():
    for urls in "http://0.0.0.0:P/", "http://[::]:P/", "http://0.0.0.0:P/,http://[::]:P/", "http://[::]:P/,http://127.0.0.1:P/":
        if not has_ipv6() and "," in urls:
            continue
        with started(free_port(), urls) as s:
            assert answers(s.port, "127.0.0.1"), urls
            assert not has_ipv6() or answers(s.port, "::1"), urls
            assert "listen.one_family" not in s.log()


def test_the_other_family_may_be_taken():
    if not has_ipv6():
        raise Skipped("this host has no IPv6")
    with socket.socket(socket.AF_INET6) as other:
        other.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        port = free_port()
        other.bind(("::", port))
        other.listen()
        with started(port, "http://0.0.0.0:P/") as s:
            assert answers(port, "127.0.0.1")
            assert "listen.one_family host=0.0.0.0 port=%d not=IPv6" % port in s.log(), s.log()


def test_the_same_address_twice_is_one():
    one = "http://127.0.0.1:P/"
    for flags in ((one + "," + one,), ("http://0.0.0.0:P/," + one,), (one + ",http://0.0.0.0:P/",),
                  (one, "--listen-metrics-urls", one), ("http://0.0.0.0:P/", "--listen-metrics-urls", one)):
        with started(free_port(), *flags) as s:
            assert answers(s.port, "127.0.0.1"), flags
            assert s.ask("GET", "/metrics")[0] == 200, flags
            s.put("/a")
    peer = "http://127.0.0.1:%d" % free_port()
    with Member("--listen-peer-urls", peer + "," + peer) as s:
        s.put("/a")


def test_port_0_is_a_free_one_for_a_server_without_other_members():
    with tempfile.TemporaryDirectory() as top:
        url_file = pathlib.Path(top, "url")
        words = "serve", "--data-dir", top + "/data", "--url-file", str(url_file), "--address"
        for start in range(2):  # the second has other ports than its data names
            with Background([os.environ["COPSE"], *words, "127.0.0.1:0"], env=environment()) as server:
                server.says("server.serving")
                client = Client(wait_for(lambda: url_file.exists() and url_file.read_text("ascii").strip(), "no URL is written"))
                client.insist("/k", str(start))
                wait_for(lambda client=client: client.read("/v2/members")["members"][0]["clientURLs"] == [client.url], "another URL")
                assert client.url in server.text()
                server.terminate()
                assert server.ended() == 0
            url_file.unlink(missing_ok=True)
        for more in ["127.0.0.1:0:2380"], ["127.0.0.1:2379:0"], ["127.0.0.1:0", "--join", "127.0.0.1:1"]:
            status, said = copse(*words, *more)
            assert status == 2 and "ports go from" in said, more
    with Member("--listen-metrics-urls", "http://127.0.0.1:0") as s:
        assert answers(int(re.search(r"listen.free_port .* port=(\d+)", s.log())[1]), "127.0.0.1")


def test_what_cannot_work_is_named():
    one = "http://127.0.0.1:P/"
    for flags in ((one, "--listen-peer-urls", "http://0.0.0.0:P/"), (one, "--listen-metrics-urls", "http://0.0.0.0:P/"),
                  (one, "--listen-peer-urls", one)):
        s = started(free_port(), *flags)
        code = s.process.wait(PATIENCE_S)
        words, port = s.log(), str(s.port)
        urls = [f.replace("P/", port) for f in (flags[0], flags[2])]
        assert code == 2, (code, words)
        want = {"--listen-client-urls " + urls[0], flags[1] + " " + urls[1]}
        said = words.split("copse: ")[-1].split(" are the same address")[0].split(" and ")
        assert set(said) == want, words
        shutil.rmtree(s.dir)


if __name__ == "__main__":
    sys.exit(run())
