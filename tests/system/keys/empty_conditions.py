#!/usr/bin/env python3
# suites: address release
"""A script has read a missing key, and compares with the empty value or the index 0 that it got. false_conditions.py has more false conditions."""
import json
import sys

from lib.harness import run
from lib.member import Member, copse, environment
from lib.mock import Mock


def test_what_meets_an_empty_condition():
    cases = [(None, "set --swap-with-value= /k new", "new"),
             (None, "set --swap-with-index=0 /k new", "new"),
             ("", "set --swap-with-value= /k new", "new"),
             ("", "set --swap-with-index=0 /k new", ""),
             ("", "rm --with-value= /k", None),
             ("", "rm --with-index=0 /k", ""),
             ("old", "set --swap-with-index=0 --swap-with-value=old /k new", "new")]
    with Member() as m:
        for fence in "", "/lock@%d" % m.put("/lock"):
            for before, words, after in cases:
                m.ctl("rm", "-f", "/k")
                if before is not None:
                    m.put("/k", before)
                done = m.ctl(*words.split(), env=environment(COPSE_FENCE=fence), status=4 if before == after else 0)
                assert done.stderr.startswith("Error:  101: Compare failed") if before == after else not done.stderr, done
                assert m.ctl("get", "--default", "None", "/k").stdout == "%s\n" % after, done


def test_etcdctl_takes_it_for_no_condition():
    with Member() as m:
        m.put("/k", "old")
        assert copse("etcdctl", *m.ctl_words("set", "--swap-with-value=", "--swap-with-index=0", "/k", "new")[1:]) == (0, "new\n")


def test_it_needs_no_transaction_and_a_missing_key_no_read():
    """The key that is read is empty, but another client changes it before the write."""
    def answer(request):
        requests.append((request.command, request.path.removeprefix("/v2/keys/k?").split("&etag")[0]))
        if request.command == "GET" or not exists:
            request.reply(200, json.dumps({"action": "get", "node": {"key": "/k", "value": "", "modifiedIndex": 7}}))
        else:
            request.reply(412, json.dumps({"errorCode": 105 if "prevExist" in request.path else 101, "message": "Refused", "index": 8}))

    create = ("PUT", "prevExist=false")
    with Member() as m, Mock(answer) as server:
        for exists, option, wanted in ((False, "--swap-with-value=", [create]), (True, "--swap-with-index=0", [create]),
                                       (True, "--swap-with-value=", [create, ("GET", "depth=0&quorum=true"), ("PUT", "prevIndex=7")])):
            requests = []
            done = m.ctl("--endpoints", server.url, "set", option, "/k", "new", status=4 if exists else 0)
            assert requests == wanted and ("101: " in done.stderr) == exists


if __name__ == "__main__":
    sys.exit(run())
