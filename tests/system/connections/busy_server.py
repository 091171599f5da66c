#!/usr/bin/env python3
# suites: slow release-address
"""A command that a busy server keeps waiting says so, once."""
import json
import os
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import PATIENT, environment
from lib.mock import Mock

BUSY = "etcdserver: too many requests"
NO_MEMORY = BUSY + " for the free memory of a member"
DONE = '{"action":"set","node":{"key":"/k","value":"v","modifiedIndex":4,"createdIndex":4}}'


def set_after(causes, name="copse"):
    """The server first refuses the write with each of CAUSES. Returns the lines of standard error."""
    def answer(request):
        if causes:
            request.reply(503, json.dumps({"errorCode": 300, "message": "Raft Internal Error", "cause": causes.pop()}), ("Retry-After", "0"))
        else:
            request.reply(200, DONE)

    with Mock(answer) as server, tempfile.TemporaryDirectory() as top:
        program = os.path.join(top, name)
        os.symlink(os.path.abspath(os.environ["COPSE"]), program)
        done = forks.run([program, *PATIENT, "--no-sync", "--endpoints", server.url, "set", "/k", "v"], environment())
    assert (done.returncode, done.stdout, causes) == (0, "v\n", []), done
    return done.stderr.splitlines()


def test_a_wait_for_memory_names_the_flag():
    for refusals in 1, 3:
        said, = set_after([NO_MEMORY] * refusals)
        assert "free memory" in said and "--max-memory" in said, said


def test_other_waits_are_told_only_if_they_last():
    assert not set_after([BUSY] * 3)
    said, = set_after([BUSY] * 5)
    assert "too many requests" in said, said


def test_import_says_so_too():
    def answer(request):
        if request.command == "GET":
            request.reply(404, json.dumps({"errorCode": 100, "message": "Key not found", "cause": "/k", "index": 3}))
        elif refusals:
            request.reply(503, json.dumps({"errorCode": 300, "message": "Raft Internal Error", "cause": refusals.pop()}), ("Retry-After", "0"))
        else:
            request.reply(200, DONE)

    refusals = [NO_MEMORY] * 12  # the first ones only close some of its connections
    with Mock(answer) as server, tempfile.NamedTemporaryFile("w") as keys:
        keys.write('{"key":"/k","value":"v"}\n')
        keys.flush()
        done = forks.run([os.environ["COPSE"], *PATIENT, "--no-sync", "--endpoints", server.url, "import", keys.name], environment())
    assert done.returncode == 0 and done.stderr.count("--max-memory") == 1, done


def test_etcdctl_stays_silent():
    assert not set_after([NO_MEMORY], "etcdctl")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
