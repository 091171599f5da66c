#!/usr/bin/env python3
# suites: address
"""GET /v2/watch on one member: what it sends to the byte, where it continues, whom it refuses, and slow clients."""
import base64
import json
import os
import re
import shutil
import sys
import threading
import time

from lib.compare import same
from lib.harness import Skipped, run, wait_for
from lib.loop import Loop, looping
from lib.member import Member
from system.watch.helpers.watch_stream import EVENTS, Stream, metric, resets

BIG = 6000000  # bytes; more than the buffers of two sockets take while the client does not read
LONG_HISTORY = ["--history-events", "10000"]
HUNDRED = "&".join("key=/k/%d" % i for i in range(100))


def get(server, query, headers=None):
    """All of a watch that ends at once."""
    s = Stream(server, query + "&timeout=0", headers)
    same(s.status, 200, query)
    text = s.answer.read().decode()
    s.close()
    return text


def actions(text):
    """What the lines say, in short: the action and the key or index."""
    lines = [json.loads(line) for line in text.splitlines()]
    return ["%s %s" % (x["action"], x["node"]["key"] if "node" in x else x["index"]) for x in lines]


def write_many(server, directory, count):
    """COUNT events in DIRECTORY, in few requests."""
    while count > 0:
        n = min(count, 128)
        then = [{"action": "set", "key": "%s/%d" % (directory, i), "value": "x"} for i in range(n)]
        status, body = server.ask("POST", "/v2/txn", json.dumps({"then": then}))
        assert status == 200, body
        count -= n


def test_server_sent_events():
    """Each line has the index to remember, but none of the state, and Last-Event-ID wins over the URL."""
    with Member() as s:
        first = s.put("/e/a", "1")
        state = ('id: 0\ndata: {"action":"reset","index":0}\n\n'
                 'data: {"action":"get","node":{"key":"/e/a","value":"1","modifiedIndex":%d,"createdIndex":%d}}\n\n'
                 'id: %d\ndata: {"action":"sync","index":%d}\n\n' % ((first,) * 4))
        same(get(s, "key=/e/a", EVENTS), state)
        second = s.put("/e/a", "2")
        change = ('id: %d\ndata: {"action":"set","node":{"key":"/e/a","value":"2","modifiedIndex":%d,"createdIndex":%d},'
                  '"prevNode":{"key":"/e/a","value":"1","modifiedIndex":%d,"createdIndex":%d}}\n\n'
                  'id: %d\ndata: {"action":"sync","index":%d}\n\n' % (second, second, second, first, first, second, second))
        for query, last in ("since=%d" % first, None), ("since=now", first), ("since=%d" % second, first), ("", first):
            same(get(s, "key=/e/a&" + query, dict(EVENTS, **({"Last-Event-ID": str(last)} if last else {}))), change, query)
        assert get(s, "key=/e/a&since=now", dict(EVENTS, **{"Last-Event-ID": "0"})).startswith("id: 0\n"), "a cut state comes again"
        live = Stream(s, "tree=/e&since=now", EVENTS)
        heads = {"Content-Type": "text/event-stream", "Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        same({name: live.answer.getheader(name) for name in heads}, heads)
        same([live.line() for _ in range(3)], ["id: %d\n" % second, 'data: {"action":"sync","index":%d}\n' % second, "\n"])
        third = s.put("/e/b")
        while (line := live.line()) == "id: %d\n" % second:  # 15 s without an event
            same([live.line() for _ in range(2)], ['data: {"action":"sync","index":%d}\n' % second, "\n"])
        same(line, "id: %d\n" % third)
        live.close()


def test_where_it_continues():
    with Member("--history-events", "5") as s:
        old = s.put("/c/a")
        s.put("/c/_h/b")
        now = s.put("/c/d/e")
        state = ["reset 0", "get /c/a", "get /c/d", "get /c/d/e", "sync %d" % now]
        same(actions(get(s, "tree=/c/d&tree=/c&key=/c/a")), [state[0], "get /c"] + state[1:], "each node once, in order")
        same(actions(get(s, HUNDRED)), ["reset 0", "sync %d" % now], "100 keys")
        same(actions(get(s, "tree=/c&hidden")), ["reset 0", "get /c", "get /c/_h", "get /c/_h/b"] + state[1:], "hidden")
        same(actions(get(s, "tree=/c&since=%d" % old)), ["set /c/d/e", "sync %d" % now], "hidden names are left out")
        same(actions(get(s, "tree=/c&hidden&since=%d" % old)), ["set /c/_h/b", "set /c/d/e", "sync %d" % now])
        same(actions(get(s, "tree=/c&since=now")), ["sync %d" % now], "now")
        same(actions(get(s, "tree=/c&since=%d" % now)), ["sync %d" % now], "all is known")
        same(resets(s), {})
        same(actions(get(s, "key=/c/a&since=%d" % (now + 1))), ["reset 0", "get /c/a", "sync %d" % now], "since ahead")
        for _ in range(5):
            now = s.put("/other")
        same(actions(get(s, "key=/c/a&since=%d" % old)), ["reset 0", "get /c/a", "sync %d" % now], "since too old")
        same(sorted(resets(s).values()), [1, 1], "one for each reason")
        for query in "quorum=true", "minIndex=%d" % now, "quorum=true&minIndex=%d" % now:
            same(actions(get(s, "key=/c/a&" + query)), ["reset 0", "get /c/a", "sync %d" % now], query)
        for since in "0", str(now + 1), "now":
            now += 1
            ahead = Stream(s, "key=/c/a&timeout=0&since=%s&minIndex=%d" % (since, now), meanwhile=lambda: s.put("/c/a"))
            same(ahead.rest()[-1], {"action": "sync", "index": now}, "minIndex with since=" + since)
            ahead.close()
        for timeout in "1", "0.5":
            timed = Stream(s, "key=/c/a&since=now&timeout=" + timeout)
            same([x["action"] for x in timed.rest()], ["sync"], "timeout: one sync line says it all")
            timed.close()
        for timeout in "86401", "9" * 30:
            capped = s.connection()
            capped.request("GET", "/v2/watch?key=/c/a&timeout=" + timeout)
            same(capped.getresponse().status, 200, "a timeout above the limit")
            capped.close()
        classic = s.connection()
        classic.request("GET", "/v2/keys/c?wait=true&timeout=1")
        same(classic.getresponse().read(), b"", "a classic wait ends empty")
        classic.close()


def test_refusals():
    """Every one before the stream starts."""
    with Member("--max-watchers", "1") as s:
        for query, code, message in (
                ("", 209, "Invalid field"), ("since=now", 209, "Invalid field"), (HUNDRED + "&tree=/a", 209, "Invalid field"),
                ("key=a", 209, "Invalid field"), ("key=", 209, "Invalid field"), ("tree=/a/../b", 209, "Invalid field"),
                ("tree=/a//b", 209, "Invalid field"), ("key=/a&hidden=maybe", 209, "Invalid field"),
                ("key=/a&since=x", 203, "The given index in POST form is not a number"),
                ("key=/a&since=-1", 203, "The given index in POST form is not a number"),
                ("key=/a&minIndex=x", 203, "The given index in POST form is not a number"),
                ("key=/a&timeout=x", 205, "The given timeout in POST form is not a number"),
                ("key=/a&timeout=-1", 205, "The given timeout in POST form is not a number"),
                ("key=/a&timeout=0.5s", 205, "The given timeout in POST form is not a number")):
            for headers in {}, EVENTS:
                status, body = s.ask("GET", "/v2/watch?" + query, headers=headers)
                error = json.loads(body)
                same((status, error["errorCode"], error["message"]), (400, code, message), query[-40:])
        status, body = s.ask("GET", "/v2/watch?key=/a", headers={"Last-Event-ID": "x"})
        same((status, json.loads(body)["errorCode"]), (400, 203), "Last-Event-ID")
        only = Stream(s, "key=/a")
        same([only.json()["action"] for _ in range(2)], ["reset", "sync"])
        refused = Stream(s, "key=/a")
        same((refused.status, refused.answer.getheader("Retry-After") is not None, refused.json()["errorCode"]), (503, True, 300))
        refused.close()
        # EventSource tries again after an error line, but not after a status other than 200
        refused = Stream(s, "key=/a", EVENTS)
        same((refused.status, refused.answer.getheader("Content-Type")), (200, "text/event-stream"))
        lines = refused.answer.read().decode().split("\n")
        same((json.loads(lines[0][len("data: "):])["errorCode"], lines[1:]), (300, ["", ""]))
        refused.close()
        only.close()


def basic(user):
    return {"Authorization": "Basic " + base64.b64encode(("%s:pw" % user).encode()).decode()}


def test_rights():
    """A slash at the end counts, as on /v2/keys. A right that is revoked while events wait ends the stream without them."""
    with Member() as s:
        s.put("/app/a")
        s.put("/other")

        def auth(path, body=None):
            status, text = s.ask("PUT", "/v2/auth/" + path, body, basic("root"))
            assert status in (200, 201), text

        auth("users/root", '{"user":"root","password":"pw"}')
        auth("roles/r", '{"role":"r","permissions":{"kv":{"read":["/app/*"]}}}')
        auth("users/al", '{"user":"al","password":"pw","roles":["r"]}')
        auth("enable")
        auth("roles/guest", '{"role":"guest","revoke":{"kv":{"read":["/*"],"write":["/*"]}}}')
        for query, status in (("tree=/app/", 200), ("key=/app/a", 200), ("tree=/app/a", 200), ("tree=/app", 401), ("key=/app", 401),
                              ("tree=/", 401), ("key=/app/a&key=/other", 401)):
            got = Stream(s, query + "&timeout=0", basic("al"))
            same((got.status, query), (status, query))
            same(got.rest()[-1].get("errorCode"), 110 if status == 401 else None, query)
            got.close()
        idle = Stream(s, "key=/app/b&since=now", basic("al"))
        slow = Stream(s, "tree=/app/&since=now", basic("al"), s.connect(receive_bytes=4096))
        same([stream.json()["action"] for stream in (idle, slow)], ["sync", "sync"])

        def put(value):
            status, _ = s.ask("PUT", "/v2/keys/app/a", "value=" + value, dict(
                basic("root"), **{"Content-Type": "application/x-www-form-urlencoded"}))
            same(status, 200)

        put("v" * BIG)
        begun = slow.begin("set")
        put("secret")
        auth("roles/r", '{"role":"r","revoke":{"kv":{"read":["/app/*"]}}}')
        wait_for(lambda: s.ask("GET", "/v2/watch?tree=/app/&timeout=0", headers=basic("al"))[0] == 401, "the right is revoked")
        slow.read_fast()
        event, error = map(json.loads, (begun + slow.answer.read()).splitlines())
        same((len(event["node"]["value"]), error["errorCode"]), (BIG, 110))
        same(idle.rest()[-1]["errorCode"], 110)
        with open(s.log_path, encoding="utf-8") as log:
            same(sum(map(int, re.findall(r"watch\.revoked.*watches=(\d+)", log.read()))), 2, "how many were ended")
        slow.close()
        idle.close()


def test_time_outs():
    """None ends early, at whatever moment it begins, while the server is woken by others."""
    with Member() as s:
        took = []

        def watch(path):
            begin = time.monotonic()
            same(s.ask("GET", path + "timeout=1")[0], 200)
            took.append(time.monotonic() - begin)

        watches = [threading.Thread(target=watch, args=(path,)) for path in 10 * ["/v2/keys/a?wait=true&", "/v2/watch?key=/a&"]]
        for thread in watches:
            thread.start()
            s.index()
            time.sleep(0.05)
        while any(thread.is_alive() for thread in watches):
            s.index()
            time.sleep(0.005)
        same((len(took), min(took) >= 1), (len(watches), True), str(took))


def slow_client(s, connect):
    """Its socket is full when the server has to look for its next event behind a long past without any."""
    begin = s.put("/slow/a")
    s.put("/slow/a", "v" * BIG)
    write_many(s, "/noise", 2500)
    last = s.put("/slow/a", "last")
    slow = Stream(s, "tree=/slow&since=%d" % begin, sock=connect())
    slow.read_fast()
    same(len(slow.event()["node"]["value"]), BIG)
    same(slow.event()["node"]["modifiedIndex"], last, "behind the noise")
    # it takes nothing while more events come than may wait: they come from the history
    s.put("/slow/a", "v" * BIG)
    write_many(s, "/slow", 300)
    end = s.put("/slow/a", "end")
    same(len(slow.event()["node"]["value"]), BIG)
    same([slow.event()["node"]["modifiedIndex"] for _ in range(301)], list(range(end - 300, end + 1)))
    slow.close()


def test_slow_clients():
    with Member(*LONG_HISTORY) as s:
        slow_client(s, lambda: s.connect(receive_bytes=4096))


def test_cut_in_the_state():
    """A slow client that asked for changes only gets the state when the history has moved on. Cut within, it starts anew."""
    with Member("--history-events", "10") as s:
        for i in range(20):
            s.put("/large/%02d" % i, "v" * 10000)
        slow = Stream(s, "tree=/large&since=now", EVENTS, s.connect(receive_bytes=4096))
        same(slow.line()[:4], "id: ")
        s.put("/large/00", "v" * BIG)
        while not metric(s, "copse_http_watches_overflowed_total"):  # once it knows that the client is slow
            write_many(s, "/large/20", 128)
        write_many(s, "/large/20", 128)
        slow.read_fast()
        last = None
        while last != 0:
            line = slow.line()
            assert line, "no reset"
            last = int(line[4:]) if line.startswith("id: ") else last
        same([slow.line()[:22] for _ in range(3)], ['data: {"action":"reset', "\n", 'data: {"action":"get",'])
        slow.close()
        text = get(s, "tree=/large&since=now", dict(EVENTS, **{"Last-Event-ID": str(last)}))
        same([text.count('"action":"%s"' % x) for x in ("reset", "get", "sync")], [1, 150, 1])
        same(resets(s), {"slow": 1})


def resume_beside_others(s, connect):
    """Many events at once are no sign of a slow client, however often others have woken the server since it had to wait."""
    begin = s.index()
    write_many(s, "/resume", 256 + 128)  # a block of the history, and much of the next one
    end = s.index()
    with looping(Loop(s.ask, "GET", "/health") for _ in range(6)):
        for _ in range(30):
            stream = Stream(s, "tree=/resume&since=%d" % begin, sock=connect())
            same([stream.event()["node"]["modifiedIndex"] for _ in range(end - begin)], list(range(begin + 1, end + 1)))
            stream.close()


def test_over_tls():
    if not shutil.which("openssl"):
        raise Skipped("no openssl")
    from system.tls.helpers import tls_server  # it makes a directory
    try:
        tls_server.make(os.path.join(tls_server.here, "ours"))
        with tls_server.TlsServer(*LONG_HISTORY) as s:
            live = Stream(s, "key=/t", sock=s.tls())
            same([live.json()["action"] for _ in range(2)], ["reset", "sync"])
            index = s.put("/t")
            same(live.event()["node"]["modifiedIndex"], index)
            resume_beside_others(s, s.tls)
            slow_client(s, s.tls)
        same({x["action"] for x in live.rest()}, {"sync"}, "the server ended")
        live.close()
    finally:
        tls_server.remove_certificates()


def test_shutdown():
    """The last line says up to where all was sent. The change of just before may be behind that."""
    with Member() as s:
        streams = [Stream(s, "tree=/s&since=now"), Stream(s, "tree=/s", EVENTS)]
        first = s.put("/s/first")
        for stream in streams:  # from then on the engine tells it of each change
            while "/s/first" not in stream.line():
                pass
        index = s.put("/s/a")
    for stream in streams:
        lines = [x for x in stream.answer.read().decode().splitlines() if x]
        last = json.loads(lines[-1][lines[-1].index("{"):])
        assert last["index"] in (first, index), last
        same(last["action"], "sync")
        same(sum('"/s/a"' in x for x in lines), int(last["index"] == index), lines)
        if stream is streams[1]:
            same(lines[-2], "id: %d" % last["index"])
        stream.close()


if __name__ == "__main__":
    sys.exit(run())
