"""Reads the founding id from a member's data directory."""
import os

from lib.harness import wait_for


def founding_file(m):
    return os.path.join(m.data, "member", "restore-id")


def founding_id(m):
    wait_for(lambda: os.path.exists(founding_file(m)), "%s gets no founding id" % m.name)
    with open(founding_file(m), encoding="ascii") as f:
        return f.read()
