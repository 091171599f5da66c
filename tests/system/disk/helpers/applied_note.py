"""The file in which a member notes how far it has applied the log."""
import os
import struct

from lib.harness import wait_for


def note_file(m):
    return os.path.join(m.data, "member", "lineage")


def write_and_note(m, key):
    m.insist(key, "x")
    index = int(m.ask("GET", "/v2/keys" + key).headers["X-Raft-Index"])

    def is_noted():
        with open(note_file(m), "rb") as f:
            return struct.unpack("<Q", f.read(8).ljust(8, b"\0"))[0] >= index
    wait_for(is_noted, "%s does not note what it has applied" % m.name)
