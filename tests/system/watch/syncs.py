#!/usr/bin/env python3
# suites: quick address thread
"""A sync line of /v2/watch follows each group of events and each reconnection, and never stands within a transaction."""
import contextlib
import json
import sys
import threading

from lib.harness import run
from lib.member import Member
from system.watch.helpers.watch_stream import EVENTS, Stream

KEYS = "/db/host", "/db/user", "/port"
WATCHED = "tree=/db&key=/port"


def write(m, value):
    """Keys that are not watched lie between the others, and at the end."""
    keys = [name for key in KEYS for name in (key, "/other" + key)]
    assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": value} for key in keys]}).status == 200


def next_line(stream):
    """Of either kind of stream."""
    while not (line := stream.line().removeprefix("data: ")).startswith("{"):
        assert line, "the stream has ended"
    return json.loads(line)


def next_group(stream):
    """Returns the lines up to the next sync."""
    lines = []
    while (line := next_line(stream))["action"] != "sync":
        lines.append(line)
    return lines


def test_a_sync_follows_a_transaction_at_once():
    """The sync after some silence would have the index of the write that follows."""
    with Member() as m:
        for headers in None, EVENTS:
            for size in 1, 5000, 100000:
                with contextlib.closing(Stream(m, WATCHED + "&since=now", headers)) as stream:
                    assert not next_group(stream)
                    write(m, "v" * size)
                    later = m.put("/later")
                    lines = [next_line(stream) for _ in range(4)]
                    assert [line["action"] for line in lines] == ["set", "set", "set", "sync"] and lines[3]["index"] < later


def test_a_sync_follows_a_reconnection_within_a_transaction():
    with Member() as m:
        write(m, "1")
        since = m.node(KEYS[0])["modifiedIndex"]
        with contextlib.closing(Stream(m, WATCHED + "&since=%d" % since)) as stream:
            later = m.put("/later")
            lines = [stream.json() for _ in range(3)]
            assert [line["action"] for line in lines] == ["set", "set", "sync"] and lines[2]["index"] < later


def test_a_copy_is_whole_at_each_sync_under_steady_writes():
    def write_all():
        for number in range(300):
            write(m, str(number))

    with Member() as m, contextlib.closing(Stream(m, WATCHED)) as stream:
        writer, copy = threading.Thread(target=write_all), {}
        writer.start()
        while copy.get("/port") != "299":
            copy.update((line["node"]["key"], line["node"]["value"]) for line in next_group(stream) if "value" in line.get("node", {}))
            assert len(copy) in (0, len(KEYS)) and len(set(copy.values())) <= 1
        writer.join()


def test_a_classic_stream_has_only_events():
    with Member() as m, contextlib.closing(m.connection()) as connection:
        connection.request("GET", "/v2/keys/db?wait=true&recursive=true&stream=true")
        response = connection.getresponse()
        for value in "12":
            write(m, value)
            assert [json.loads(response.readline())["node"]["value"] for _ in range(2)] == [value] * 2


if __name__ == "__main__":
    sys.exit(run(jobs=2))
