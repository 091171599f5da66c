#!/usr/bin/env python3
# suites: address
"""dump_damage.py [TEST...] - dump prints all that can be read of damaged files, and says that they are damaged."""
import contextlib
import json
import os
import pathlib
import struct
import sys

from lib import forks
from lib.harness import run, wait_for
from lib.member import Member, environment

HEADER_BYTES = 96


def dump(data, *options):
    done = forks.run([os.environ["COPSE"], "dump", *options, str(data)], environment())
    return done.returncode, [json.loads(line) for line in done.stdout.split("\n") if line], done.stderr


class Sound:
    """A stopped member's directory with three segments, and the lines of its log."""

    def __init__(self, m):
        for n in range(45):
            m.put("/k%d" % n, "v" * (100000 if n < 35 else 10))
        assert m.stop() == 0
        self.data = pathlib.Path(m.data)
        self.segments = sorted(self.data.glob("member/wal/*.wal"))
        status, self.lines, errors = dump(self.data, "--log")
        assert (status, errors, len(self.segments)) == (0, "", 3)

    def records(self, segment):
        return [line for line in self.lines if line["file"] == segment.name and line["bytes"] > 0]

    def expect(self, lost, *complaints):
        status, lines, errors = dump(self.data, "--log")
        assert status == 1 and all(text in errors for text in complaints), errors
        assert lines == [line for line in self.lines if line not in lost], (len(lines), len(self.lines), len(lost), errors)


@contextlib.contextmanager
def changed(path, change):
    whole = path.read_bytes()
    path.write_bytes(change(whole))
    try:
        yield
    finally:
        path.write_bytes(whole)


def overwritten(at, new):
    return lambda whole: whole[:at] + new + whole[at + len(new):]


def flipped(at):
    return lambda whole: overwritten(at, bytes([whole[at] ^ 1]))(whole)


def test_cut_end(log):
    for segment in log.segments:
        last = log.records(segment)[-1]
        with changed(segment, lambda whole: whole[:-20]):
            log.expect([], segment.name, "the file was truncated here")
        with changed(segment, lambda whole: whole[:last["offset"] + last["bytes"] - 20]):
            log.expect([last], "the file was truncated here", "at offset %d" % last["offset"])
    with changed(log.segments[1], lambda whole: b""):
        log.expect(log.records(log.segments[1]), "ends within its head")


def test_damaged_middle(log):
    for segment in log.segments:
        records = log.records(segment)
        for field in 0, 5, 16, 30:
            with changed(segment, flipped(records[2]["offset"] + field)):
                log.expect([records[2]], "%s: skipped %d damaged bytes at offset %d" % (segment.name, records[2]["bytes"], records[2]["offset"]))
        with changed(segment, overwritten(records[1]["offset"], bytes(records[4]["offset"] - records[1]["offset"]))):
            log.expect(records[1:4], segment.name)
    wanted = log.records(log.segments[-1])[-2]
    with changed(log.segments[0], flipped(HEADER_BYTES)):
        assert dump(log.data, "--log", "--from", str(wanted["index"]), "--to", str(wanted["index"]))[:2] == (1, [wanted])


def test_damaged_header(log):
    for segment in log.segments:
        summary = [line for line in log.lines if line["file"] == segment.name and line["bytes"] == 0]
        for change in flipped(0), flipped(8), flipped(20), overwritten(0, bytes(HEADER_BYTES)):  # the salt is at 20
            with changed(segment, change):
                log.expect(summary, segment.name + ": damaged at offset 0")
        with changed(segment, overwritten(0, b"\xff" * (HEADER_BYTES + 8))):
            log.expect(summary + log.records(segment)[:1], segment.name)


def test_missing_segment(log):
    away = log.segments[1].rename(log.data / "away")
    try:
        log.expect(log.records(log.segments[1]), "is missing")
        log.segments[1].mkdir()  # it can be opened, but not read
        log.expect(log.records(log.segments[1]), "Is a directory")
        log.segments[1].rmdir()
    finally:
        away.rename(log.segments[1])


def test_torn_end(_):
    with Member() as m:
        assert m.stop() == 0
        lines, segment = dump(m.data, "--log")[1], next(pathlib.Path(m.data).glob("member/wal/*.wal"))
        whole = segment.read_bytes()
        batches = [struct.unpack_from("<I", whole, line["offset"] + 12)[0] for line in lines if line["bytes"] > 0]
        # Keep the log up to the end of the first write that has several records, and damage its first one.
        batch = next(b for b in batches if batches.count(b) > 1)
        end = min([b for b in batches if b > batch] + [len(whole)])
        segment.write_bytes(flipped(batch)(whole[:end].ljust(len(whole), b"\0")))
        status, shown, errors = dump(m.data, "--log")
        assert status == 0 and "torn end" in errors and shown == [line for line in lines if batch != line["offset"] < end], errors


def test_damaged_snapshot(_):
    with Member("--snapshot-count", "10") as m:
        m.ctl("user", "add", "ann:secret")

        def snapshots():
            m.put("/k", "v")
            return sorted(pathlib.Path(m.data).glob("member/snap/*.jsonl"))
        wait_for(lambda: len(snapshots()) == 2, "two snapshots")
        assert m.stop() == 0
        lines, older = dump(m.data)[1], min(pathlib.Path(m.data).glob("member/snap/*.jsonl"))
        own, whole = [line for line in lines if line["file"] == older.name], older.read_bytes()
        user = next(line for line in own if "user" in line["snapshot"])
        for change, lost in ((lambda whole: whole[:-20], own[-1]), (flipped(own[1]["offset"]), own[1]),
                             (flipped(user["offset"] + 2), user), (flipped(whole.index(b'"hash"', user["offset"]) + 1), user)):
            with changed(older, change):
                status, shown, errors = dump(m.data)
            assert status == 1 and older.name in errors, errors
            assert shown == [dict(line, unverified=True) if line in own else line for line in lines if line is not lost]


if __name__ == "__main__":
    with Member() as member:
        failed = run(args=[Sound(member)])
    sys.exit(failed)
