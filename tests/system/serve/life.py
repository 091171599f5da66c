#!/usr/bin/env python3
# suites: quick
"""A member's whole life, seen from outside. It starts with nothing, exits with status 0 at SIGTERM without cutting a response short, and
keeps what it has acknowledged. If it cannot start, it says why in one line."""
import itertools
import json
import os
import pathlib
import re
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

from lib.client import FORM, Client
from lib.harness import run, wait_for
from lib.member import Member, copse, free_url
from lib.probes import needs_mounts
from system.watch.helpers.stream_ends import is_broken_off

WRITERS = 16


def urls(url):
    return ["--listen-client-urls", url, "--advertise-client-urls", url]


def write_until_closed(url, number, acknowledged):
    """A response that begins and does not end raises an exception."""
    with Client(url, keep=True) as client:
        for count in itertools.count():
            key, value = "/load/%d-%d" % (number, count), str(count * number)
            try:
                client.kept.request("PUT", "/v2/keys" + key, "value=" + value, FORM)
                response = client.kept.getresponse()
            except OSError:
                return
            body = response.read()
            assert response.status == 201 or response.status >= 500
            if response.status == 201:
                assert json.loads(body)["node"]["value"] == value
                acknowledged[key] = value


def test_sigterm_under_load():
    acknowledged = {}
    with ThreadPoolExecutor(WRITERS) as pool, Member() as m:
        watch = m.stream("/v2/keys/two?wait=true")
        writers = [pool.submit(write_until_closed, m.url, number, acknowledged) for number in range(WRITERS)]
        wait_for(lambda: acknowledged, "no write is acknowledged")
        assert m.stop() == 0
        for writer in writers:
            writer.result()
        assert is_broken_off(watch)
        stored = {node["key"]: node["value"] for node in m.start().node("/load")["nodes"]}
        assert [key for key, value in acknowledged.items() if stored.get(key) != value] == []


def test_the_name_decides_where_the_data_goes():
    m = Member()
    m.words, m.popen = lambda *_: ["serve", *urls(m.url)], {"cwd": m.dir}
    with m:
        m.put("/one", "1")
        assert m.stop() == 0 and os.path.isdir(m.dir + "/default.copse/member")
        assert m.start().get("/one") == "1"


def test_refused_starts():
    with Member() as m:
        new, free = ["--data-dir", m.dir + "/new"], urls(free_url())
        for pattern, flags in [(m.data + ".*(in use|lock)", ["--data-dir", m.data, *free]),
                               ("127.0.0.1:%d" % m.port, new + urls(m.url)),
                               (m.log_path + "/data", ["--data-dir", m.log_path + "/data", *free]),
                               ("no-such-flag", ["--no-such-flag"]),
                               ("soon", ["--election-timeout", "soon"]),
                               ("nonsense", new + urls("nonsense"))]:
            status, said = copse("serve", *flags)
            assert 0 < status < 124 and said.count("\n") == 1 and re.search(pattern, said)
        m.put("/undisturbed")


def test_localhost_needs_no_resolver():
    needs_mounts()
    with tempfile.TemporaryDirectory() as top:
        pathlib.Path(top, "nsswitch").write_text("hosts: files\n")
        bare = 'mount --bind /dev/null /etc/hosts && mount --bind "$0" /etc/nsswitch.conf && exec "$@"'
        m = Member(top=top, prefix=["unshare", "-rm", "sh", "-c", bare, top + "/nsswitch"])
        m.flags = urls("http://localhost:%d" % m.port)
        with m:
            m.put("/one")


if __name__ == "__main__":
    sys.exit(run())
