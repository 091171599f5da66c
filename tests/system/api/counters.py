#!/usr/bin/env python3
# suites: quick release-address
"""PATCH on /v2/keys: numbers that many clients add to. $COPSE is the program. Standard library only.

  counters.py [NAME ...]    all tests, or those named
"""
import socket
import sys

from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member
from system.api.helpers.keys_connection import Keys

FORM = [("Content-Type", "application/x-www-form-urlencoded")]
CLIENTS, EACH = 64, 100


def answers(sock, count):
    """The numbers in COUNT raw responses."""
    reader, found = sock.makefile("rb"), []
    for _ in range(count):
        status, length = reader.readline(), 0
        assert status.split()[1] in (b"200", b"201"), status
        for line in iter(reader.readline, b"\r\n"):
            if line.startswith(b"Content-Length:"):
                length = int(line.split()[1])
        found.append(int(reader.read(length)))
    return found


def test_no_addition_is_lost():
    """Each client gets another number every time, and all of them together all numbers."""
    request = b"PATCH /v2/keys/n?raw&incr=1 HTTP/1.1\r\nHost: a\r\n\r\n"
    with Member() as server:
        socks = [socket.create_connection(("127.0.0.1", server.port), PATIENCE_S) for _ in range(CLIENTS)]
        found = []
        for _ in range(EACH):
            for sock in socks:
                sock.sendall(request)
            for sock in socks:
                found += answers(sock, 1)
        for sock in socks:
            sock.close()
        assert sorted(found) == list(range(1, CLIENTS * EACH + 1)), (len(found), len(set(found)), max(found))


def test_numbers_as_they_come():
    big = 2 ** 63 - 1
    rows = [  # value before, number added, value after or the error
        (None, "5", "5"), (None, "-5", "-5"), ("5", "-7", "-2"), ("007", "1", "8"), ("+3", "%2B1", "4"), ("-0", "0", "0"),
        (str(big - 1), "1", str(big)), (str(big), "1", 600), (str(-big - 1), "-1", 600), (str(-big - 1), str(big), "-1"),
        ("", "1", 600), ("x", "1", 600), ("1 ", "1", 600), ("1.0", "1", 600), (str(big + 1), "-1", 600),
        ("1", "", 209), ("1", "x", 209), ("1", "+1", 209), ("1", str(big + 1), 209), ("1", "1&incr=2", 209),
    ]
    with Member() as server, Keys(server) as client:
        for before, by, after in rows:
            client.ask("DELETE", "/n")
            if before is not None:
                assert client.ask("PUT", "/n?raw", before.encode())[0] == 201
            response = client.ask("PATCH", "/n", b"incr=" + by.encode(), FORM)
            answer = response.json
            if isinstance(after, int):
                assert (response.status, answer["errorCode"]) == ({600: 409, 209: 400}[after], after), (before, by, response.body)
                assert before is None or client.ask("GET", "/n?raw").body == before.encode()
            else:
                assert (response.status, answer["node"]["value"]) == (201 if before is None else 200, after), (before, by, response.body)
                assert answer["action"] == ("create" if before is None else "update")


def test_time_to_live_stays():
    with Member() as server, Keys(server) as client:
        def patch(form):
            return client.ask("PATCH", "/n", form, FORM).json["node"]
        assert "ttl" not in patch(b"incr=1")
        first = patch(b"incr=1&ttl=1000")
        second = patch(b"incr=1")
        assert first["expiration"] == second["expiration"] and second["createdIndex"] < first["modifiedIndex"]
        assert patch(b"incr=1&ttl=2000")["expiration"] > first["expiration"]


def test_a_window_ends_although_the_client_keeps_asking():
    with Member() as server:
        def add():
            return server.ask("PATCH", "/v2/keys/n", "incr=1&window=1").json["node"]
        first = add()
        assert first["ttl"] == 1
        wait_for(lambda: add()["createdIndex"] != first["createdIndex"], "the window never ends")


def test_a_window_tells_the_seconds_that_are_left():
    with Member() as server:
        assert "X-Copse-TTL" not in server.ask("PATCH", "/v2/keys/n?raw", "incr=1").headers
        first = server.ask("PATCH", "/v2/keys/n?raw", "incr=1&window=600")  # a key without a TTL gets one
        assert (first.body, first.headers["X-Copse-TTL"]) == (b"2", "600")
        expiration = server.node("/n")["expiration"]
        for later in server.ask("PATCH", "/v2/keys/n?raw", "incr=1&window=9000"), server.ask("GET", "/v2/keys/n?raw"):
            assert later.body == b"3" and 0 < int(later.headers["X-Copse-TTL"]) <= 600
        node = server.ask("PATCH", "/v2/keys/n", "incr=1&window=9000").json["node"]
        assert node["expiration"] == expiration and 0 < node["ttl"] <= 600
        server.put("/n")
        assert "X-Copse-TTL" not in server.ask("GET", "/v2/keys/n?raw").headers


def test_a_window_has_at_most_100_years():
    with Member() as server:
        for seconds, is_taken in (3153600001, False), (9999999999, False), (3153600000, True):
            operation = {"action": "incr", "key": "/b", "value": "1", "window": seconds}
            assert server.ask("PATCH", "/v2/keys/a", "incr=1&window=%d" % seconds).status == (201 if is_taken else 400)
            assert server.ask("POST", "/v2/txn", {"then": [operation]}).status == (200 if is_taken else 400)
            server.ctl("incr", "--window", str(seconds), "/c", status=0 if is_taken else 1)
        assert all(server.get(key) == "1" and server.node(key)["ttl"] > 3153000000 for key in ("/a", "/b", "/c"))


def test_what_patch_refuses():
    rows = [
        ("/n", b"incr=1&value=2", (), 400, 209), ("/n", b"incr=1&prevExist=true", (), 400, 209),
        ("/n", b"incr=1&prevValue=1", (), 400, 209), ("/n", b"incr=1&dir=true", (), 400, 209),
        ("/n", b"incr=1", [("If-Match", "*")], 400, 209), ("/n", b"incr=1&ttl=x", (), 400, 202),
        ("/n", b"incr=1&window=0", (), 400, 209), ("/n", b"incr=1&window=1h", (), 400, 209), ("/n", b"incr=1&window=5&ttl=5", (), 400, 209),
        ("/d", b"incr=1", (), 403, 102), ("/n/x", b"incr=1", (), 400, 104), ("/", b"incr=1", (), 400, 107),
        ("/n", b"", (), 405, None), ("/n", b"value=1", (), 405, None), ("/n?raw", None, (), 405, None),
        ("/n", b"%zz", (), 405, None), ("/" + "n/" * 2000, b"", (), 405, None), ("/" + "n/" * 2000, b"incr=1", (), 414, None),
    ]
    with Member() as server, Keys(server) as client:
        assert client.ask("PATCH", "/n", b"incr=1", FORM)[0] == 201
        assert client.ask("PUT", "/d?dir=true", b"")[0] == 201
        for path, form, headers, status, code in rows:
            response = client.ask("PATCH", path, form, FORM + list(headers))
            assert response.status == status, (path[:20], form, response.status, response.body)
            assert code is None or response.json["errorCode"] == code, (path, form, response.body)
            if status == 405:
                assert response.headers["Allow"] == "HEAD,GET,PUT,POST,DELETE", response.headers.items()
                assert response.body.startswith(b"Method Not Allowed\n") and b"incr=" in response.body
        for method in "GET", "PUT", "POST", "DELETE":  # it must not store an empty value
            assert client.ask(method, "/n?incr=1", b"")[0] == 400, method
        assert client.ask("GET", "/n?raw").body == b"1"


def test_a_page_may_ask_for_it():
    """A browser asks before it sends a PATCH."""
    with Member("--cors", "http://page") as server, Keys(server) as client:
        ask = [("Origin", "http://page"), ("Access-Control-Request-Method", "PATCH")]
        response = client.ask("OPTIONS", "/n", None, ask)
        assert response.status == 200 and "PATCH" in response.headers["Access-Control-Allow-Methods"].split(", "), response.headers.items()
        response = client.ask("PATCH", "/n", b"incr=1", FORM + [("Origin", "http://page")])
        assert (response.status, response.headers["Access-Control-Allow-Origin"]) == (201, "http://page"), response.headers.items()


if __name__ == "__main__":
    sys.exit(run())
