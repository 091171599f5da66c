#!/usr/bin/env python3
# suites: slow release-address
"""What /v2/keys has beyond v2, over HTTP: values as they are, conditions in headers, parts of listings. $COPSE is the
program. Standard library only.

  values.py [NAME ...]    all tests, or those named
"""
import concurrent.futures
import json
import os
import random
import subprocess
import sys
from urllib.parse import quote

from lib.client import FORM, JSON, Client
from lib.harness import PATIENCE_S, run
from lib.loop import Loop, looping
from lib.member import Member, Proxy
from system.api.helpers.keys_connection import Keys
from system.httpd.helpers.http_library import NEWER

MIB = 1 << 20
SIZES = (0, 1, 2048, 2049, 65536, 65537, MIB + 1, 10 * MIB)  # at the edges of how replies are sent


def test_values_go_up_and_down():
    seed = random.randrange(1 << 32)
    bytes_of = random.Random(seed).randbytes
    with Member() as server, Keys(server) as client:
        for size in SIZES:
            value = bytes_of(size)
            response = client.ask("PUT", "/v?raw", value, chunked=size % 2)
            assert response.status in (200, 201) and not response.body, (seed, size, response.status, response.body[:200])
            tag = response.headers["ETag"]
            assert tag == '"%s"' % response.headers["X-Etcd-Index"], (seed, size, tag)
            response = client.ask("GET", "/v?raw")
            assert response.status == 200 and response.body == value, (seed, size, response.status, len(response.body))
            assert response.headers["ETag"] == tag and response.headers["Content-Length"] == str(size), (seed, size, response.headers.items())
            assert response.headers["Content-Type"] == "text/plain; charset=utf-8", response.headers.items()
            assert response.headers["X-Content-Type-Options"] == "nosniff", response.headers.items()
            assert response.headers["Content-Security-Policy"] == "sandbox", response.headers.items()
            response = client.ask("HEAD", "/v?raw")
            assert (response.status, response.headers["Content-Length"], response.body) == (200, str(size), b""), (seed, size, response.headers.items())
        response = client.ask("PUT", "/v?raw", bytes_of(10 * MIB + 1))
        assert response.status == 400 and b'"errorCode":210' in response.body, (response.status, response.body[:200])


def test_the_client_stores_large_files():
    """It sends a form, in which most bytes of a binary file could take three."""
    value = "é%&+;= \n\0".encode() * 400_000
    with Member() as server, Keys(server) as client:
        patience = "%ds" % PATIENCE_S
        subprocess.run([os.environ["COPSE"], "--timeout", patience, "--total-timeout", patience, "--endpoints",
                        "http://127.0.0.1:%d" % server.port, "set", "/v"], input=value, stdout=subprocess.DEVNULL, check=True)
        assert client.ask("GET", "/v?raw").body == value


def test_headers_arrive():
    """What they mean is tested with the API alone."""
    with Member() as server, Keys(server) as client:
        assert client.ask("PUT", "/a?raw", b"1", [("If-None-Match", "*")])[0] == 201
        assert client.ask("PUT", "/a?raw", b"2", [("if-none-match", "*")])[0] == 412
        tag = client.ask("GET", "/a?raw").headers["ETag"]
        response = client.ask("GET", "/a?raw", None, [("If-None-Match", tag)])
        assert (response.status, response.headers["ETag"], response.body) == (304, tag, b""), (response.status, response.headers.items(), response.body)
        # It would not be the length of the value. libmicrohttpd 0.9 cannot leave it out.
        assert response.headers["Content-Length"] == (None if NEWER else "0"), response.headers.items()
        assert client.ask("PUT", "/a?raw", b"3", [("If-Match", tag), ("If-Match", tag)])[0] == 400  # a list
        assert client.ask("PUT", "/a?raw", b"3", [("If-Match", tag)])[0] == 200
        assert client.ask("PUT", "/a?raw", b"4", [("If-Match", tag)])[0] == 412
        assert client.ask("GET", "/a?raw").body == b"3"  # the headers of a request do not stay for the next


def test_an_upload_cannot_be_resumed():
    """curl -C sends only the tail."""
    tail = {"Content-Range": "bytes 5-9/10"}
    with Member() as server, Proxy(of=[server]) as proxy:
        server.put("/a", "0123456789")
        for asked in server, proxy:
            for method, path in ("PUT", "a?raw"), ("POST", "queue?raw"):
                response = asked.ask(method, "/v2/keys/" + path, "56789", tail)
                assert response.status == 400 and "send the whole value" in response.text, response
        assert server.get("/a") == "0123456789" and server.node("/queue") is None
        assert server.ask("POST", "/v2/keys/queue", "value=1", {**FORM, **tail}).status == 201  # as in etcd
        assert server.ask("GET", "/v2/keys/a?raw", None, tail).text == "0123456789"


def test_a_raw_post_queues_its_body():
    with Member() as server, Proxy(of=[server]) as proxy, Keys(server) as client:
        for asked, headers, job in (server, JSON, b'{"to":"a&b+c%"}'), (proxy, FORM, b"value=%zz;"), (server, {}, b"\0\xff" * MIB):
            response = asked.ask("POST", "/v2/keys/queue?raw&ttl=600", job, headers)
            assert response.status == 201 and list(response.json) == ["action", "node"] and "ttl" in response.json["node"]
            assert client.ask("GET", response.json["node"]["key"] + "?raw").body == job
        lease = server.ask("POST", "/v2/leases/lock?raw", "ttl=600&value=me", FORM)
        assert lease.status == 400 and server.node("/lock") is None  # only /v2/keys takes a raw body


def test_pages_can_read_tags():
    """A browser shows a page of another origin only the headers that it is told to."""
    expose, origin = "Access-Control-Expose-Headers", [("Origin", "http://page")]
    with Member("--cors", "http://page") as server, Keys(server) as client:
        headers = client.ask("PUT", "/a?raw", b"1", origin).headers
        assert "ETag" in headers[expose].split(", "), headers.items()
        assert client.ask("GET", "/a", None, origin + [("If-None-Match", '"1"')]).headers[expose] == headers[expose]
        assert expose not in client.ask("GET", "/a", None, origin).headers  # as in v2
        assert expose not in client.ask("GET", "/a?raw").headers
        for method, path in ("PATCH", "/n?raw&incr=1&window=600"), ("GET", "/n?raw"):
            assert "X-Copse-TTL" in client.ask(method, path, None, origin).headers[expose].split(", ")


NAMES = ["a", "b", "b+", "b&", "c d", "é", "_h", "_", "zz", "zz0"]


def grow(server, rnd):
    """A random tree of some hundred keys, and a directory that is larger than a piece of a reply."""
    with Keys(server) as client:
        def put(path, value=b""):
            status = client.ask("PUT", quote(path) + "?raw", value)[0]
            assert status in (200, 201, 400, 403), status  # a file stands in the way, or a directory there
        for _ in range(300):
            put("/" + "/".join(rnd.choice(NAMES) for _ in range(rnd.randrange(1, 5))), b"v" * rnd.randrange(9))
        for i in range(700):
            put("/%s%d" % (rnd.choice(["wide/_x", "wide/x", "wide/"]), i), b"w" * 100)
        client.ask("PUT", "/empty?dir=true", b"")


def files_below(node):
    return sum(files_below(n) if n.get("dir") else 1 for n in node.get("nodes", []))


def part_of(node, depth, keys, hidden, after, limit, counts):
    """What a listing should be, out of the whole tree."""
    part = {k: v for k, v in node.items() if k != "nodes" and not (keys and k == "value")}
    if not node.get("dir"):
        return part
    if depth == 0:
        return dict(part, count=files_below(node)) if counts else part
    nodes = [n for n in node.get("nodes", []) if hidden or not n["key"].rsplit("/", 1)[1].startswith("_")]
    nodes = [n for n in nodes if n["key"].encode() > after.encode()][:limit]
    if nodes:
        part["nodes"] = [part_of(n, depth - 1, keys, hidden, "", None, counts) for n in nodes]
    return part


def lines_of(node):
    """The same as lines; the server escapes less of a path than Python."""
    for n in node.get("nodes", []):
        yield quote(n["key"], safe="/$,:@") + ("/" if n.get("dir") else "")
        yield from lines_of(n)


def all_nodes(node):
    yield node
    for n in node.get("nodes", []):
        yield from all_nodes(n)


def test_listings_are_parts_of_the_tree():
    seed = random.randrange(1 << 32)
    rnd = random.Random(seed)
    with Member() as server:
        grow(server, rnd)
        with Keys(server) as client:
            whole = client.ask("GET", "/?recursive=true&hidden").json["node"]
            nodes = list(all_nodes(whole))
            assert len(nodes) > 500, len(nodes)
            dirs = [n for n in nodes if n.get("dir")]
            for _ in range(600):
                node = rnd.choice(nodes if rnd.random() < 0.1 else dirs)
                path, query = node.get("key", ""), []
                depth, after, limit = rnd.choice([None, 0, 1, 2, 3, 1024]), "", None
                keys, hidden, raw = (rnd.random() < 0.4 for _ in range(3))
                query += ["depth=%d" % depth] if depth is not None else []
                query += ["keys"] if keys else []
                query += ["hidden=true"] if hidden else []
                if depth in (None, 0, 1) and rnd.random() < 0.7:
                    limit = rnd.choice([1, 2, 3, 50, 10 ** 6])
                    children = [n["key"] for n in node.get("nodes", [])] + [path + "/b0", path + "/~"]
                    after = rnd.choice([""] + children)
                    query += ["limit=%d" % limit, "after=" + quote(after, safe="/")]
                wanted = part_of(node, 1 if depth is None else depth, keys, hidden, after, limit, depth is not None)
                if keys and raw:
                    query.append("raw")
                    wanted = "".join(x + "\n" for x in lines_of({"nodes": [wanted]} if not node.get("dir") else wanted))
                got = client.ask("GET", quote(path or "/") + "?" + "&".join(query)).body.decode()
                if not (keys and raw):
                    got = json.loads(got)["node"]
                assert got == wanted, (seed, path, query, got, wanted)


def test_pages_while_others_write():
    """A key that exists all the time is on exactly one page, and pages are in order."""
    with Member() as server, Keys(server) as client:
        stays = ["/p/%04d" % i for i in range(0, 2000, 2)]
        for key in stays:
            client.ask("PUT", key + "?raw", b"")
        rnd = random.Random(1)

        def write(other):
            key = "/p/%04d" % rnd.randrange(1, 2000, 2)
            other.ask(rnd.choice(["PUT", "DELETE"]), key, b"")

        with Keys(server) as other, looping([Loop(write, other)]):
            for limit in (1, 7, 100, 999):
                seen, after = [], ""
                while True:
                    page = client.ask("GET", "/p?keys&raw&limit=%d&after=%s" % (limit, after)).body.decode().split()
                    seen += page
                    if len(page) < limit:
                        break
                    after = page[-1]
                assert seen == sorted(set(seen)), limit
                assert set(stays) <= set(seen), (limit, set(stays) - set(seen))


def test_shared_listings_are_never_stale():
    """Readers on several workers, while a transaction gives all keys the next number."""
    def read_and_write(writes):
        with Client(server.url, server.user, keep=True) as client:
            for i in range(40):
                if writes and i % 4 == 0:
                    client.ask("POST", "/v2/txn", {"then": [dict(action="set", key="/d/%d" % k, value=str(i) * 2000) for k in range(40)]})
                response = client.ask("GET", "/v2/keys/d?quorum=true")
                nodes = response.json["node"]["nodes"]
                assert len({node["value"] for node in nodes}) == 1
                assert max(node["modifiedIndex"] for node in nodes) == int(response.headers["X-Etcd-Index"])

    with Member() as server, concurrent.futures.ThreadPoolExecutor() as pool:
        server.enable_accounts()
        server.put("/d/0")
        list(pool.map(read_and_write, (True, False, False, False)))
        assert server.ask("HEAD", "/v2/keys/d") == (200, b"") and Client(server.url).ask("GET", "/v2/keys/d").status == 401


if __name__ == "__main__":
    sys.exit(run())
