#!/usr/bin/env python3
# suites: slow thread release-address
"""GET /v2/backup: a server restored from it is the same again, also when it was asked for under load; a cut file is refused."""
import itertools
import json
import os
import re
import sys
import tempfile

from lib import forks
from lib.client import Client
from lib.harness import PATIENCE_S, run, wait_for
from lib.loop import Loop, looping
from lib.member import Member

COPSE = os.environ.get("COPSE")
WRITERS = 4
WRITES = 400  # before the backup is asked for, and again while it is sent


def restore(text, folder):
    path = os.path.join(folder, "backup.jsonl")
    with open(path, "wb") as f:
        f.write(text)
    return forks.run([COPSE, "restore", "--keep-index", path, "--data-dir", os.path.join(folder, "data")], timeout=PATIENCE_S)


def again(text, folder):
    """A server that was restored from TEXT."""
    done = restore(text, folder)
    assert done.returncode == 0, done
    return Member("--data-dir", os.path.join(folder, "data"))


def shown(server):
    """The whole tree with all its indexes; what is left of times to live is no part of it."""
    body = server.ask("GET", "/v2/keys/?recursive=true&sorted=true")[1] + server.ask("GET", "/v2/keys/_hidden?recursive=true")[1]
    return re.sub(rb'"ttl":\d+', b"", body)


def test_gives_the_same_server_again():
    with Member() as a, tempfile.TemporaryDirectory(prefix="copse-test-") as folder:
        for n in range(50):
            a.put("/app/%d" % n, "%%C3%%A4%d" % n)
        a.put("/_hidden/x")
        a.put("/bytes", "%FF%00")
        a.ask("PUT", "/v2/keys/brief", "dir=true&ttl=5000")
        a.ask("PUT", "/v2/keys/brief/t", "value=v&ttl=4000")
        a.ask("DELETE", "/v2/keys/app/7")
        since = a.index()
        response = a.ask("GET", "/v2/backup?events=true")
        assert (response.status, response.headers["Content-Type"]) == (200, "application/x-ndjson"), (response.status, response.headers.items())
        assert int(response.headers["X-Etcd-Index"]) == since, response.headers.items()
        with again(response.body, folder) as b:
            assert shown(a) == shown(b)
            past = "/v2/keys/app/7?wait=true&waitIndex=5"
            assert a.ask("GET", past) == b.ask("GET", past), "the history is another one"


def test_holds_what_was_acknowledged():
    acknowledged = []

    def write(client, keys):
        key = next(keys)
        assert client.ask("PUT", "/v2/keys" + key, "value=" + "v" * 500).status == 201
        acknowledged.append(key)

    with Member() as a, tempfile.TemporaryDirectory(prefix="copse-test-") as folder:
        with looping(Loop(write, Client(a.url, keep=True), map(("/w%d/{}" % n).format, itertools.count())) for n in range(WRITERS)):
            wait_for(lambda: len(acknowledged) > WRITES, "writes")
            before = list(acknowledged)
            response = a.ask("GET", "/v2/backup")
            wait_for(lambda: len(acknowledged) > len(before) + WRITES, "writes beside the backup")
        assert response.status == 200, response.status
        with again(response.body, folder) as b:
            found = b.ask("GET", "/v2/keys/?recursive=true")[1].decode()
            missing = [key for key in before if '"%s"' % key not in found]
            assert not missing, "acknowledged, and not in the backup: %s" % missing


def test_cut_file_is_refused():
    with Member() as a:
        for n in range(20):
            a.put("/%d" % n)
        text = a.ask("GET", "/v2/backup").body
    lines = text.splitlines(keepends=True)
    for cut in (b"", text[:-1], text[:len(text) // 2], b"".join(lines[:-1]), b"".join(lines[:5] + lines[6:])):
        with tempfile.TemporaryDirectory(prefix="copse-test-") as folder:
            done = restore(cut, folder)
            assert done.returncode == 1, (cut[-100:], done)


def test_refusals():
    user = json.dumps({"user": "root", "password": "r"})
    with Member() as s:
        assert s.ask("PUT", "/v2/auth/users/root", user)[0] == 201
        response = s.ask("GET", "/v2/backup")
        assert (response.status, response.json["message"][:27]) == (403, "users exist and auth is off"), (response.status, response.body)
        assert s.ask("PUT", "/v2/auth/enable")[0] == 200
        assert s.ask("GET", "/v2/backup")[0] == 401
        status, body = s.ask("GET", "/v2/backup", headers={"Authorization": "Basic cm9vdDpy"})
        assert status == 200 and b'{"end":' in body, status
        assert s.ask("PUT", "/v2/backup", "")[0] == 405


if __name__ == "__main__":
    sys.exit(run())
