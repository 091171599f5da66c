#!/usr/bin/env python3
# suites: quick address
"""When a change of members gets a warning or a next step, and when it gets none."""
import json
import os
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import PATIENT, environment
from system.ctl.helpers.client_rig import DEAD
from system.ctl.helpers.mock_member import ID, MockMember

HTTP, HTTPS = "http://127.0.0.1:1", "https://127.0.0.1:1"
UNHEALTHY = 500, '{"message":"unhealthy cluster: a member is not connected"}'
NO_LOGIN = 401, '{"errorCode":110,"message":"The request requires user authentication","cause":"Insufficient credentials","index":0}'


class TwoMembers(MockMember):
    """The member ID has the PEER_URLS, and the other has no TLS."""

    def __init__(self, response, peer_urls):
        self.peer_urls = peer_urls
        super().__init__(response)

    def get(self, _target):
        rows = (ID, "m0", self.peer_urls), ("1", "m1", ["http://127.0.0.1:2"])
        return 200, json.dumps({"members": [{"id": id_, "name": name, "peerURLs": urls, "clientURLs": [self.url]} for id_, name, urls in rows]})


def member(url, *words, name="copse"):
    with tempfile.TemporaryDirectory() as top:
        program = os.path.join(top, name)
        os.symlink(os.environ["COPSE"], program)
        return forks.run([program, *PATIENT, "--no-sync", "--endpoints", url, "member", *words], environment())


def test_only_an_update_that_ends_tls_gets_a_warning():
    for old, new, name, warns in (([HTTPS], HTTP, "copse", True), ([HTTPS], HTTPS + "," + HTTP + "0", "copse", True),
                                  ([HTTPS], HTTPS + "0", "copse", False), ([HTTP], HTTP + "0", "copse", False),
                                  ([HTTPS, HTTP + "0"], HTTP, "copse", False), ([], HTTP, "copse", False), ([HTTPS], HTTP, "etcdctl", False)):
        with TwoMembers((204, ""), old) as server:
            done = member(server.url, "update", ID, new, name=name)
            assert (done.returncode, "without TLS" in done.stderr) == (0, warns), (old, new, name, done)


def test_an_update_that_fails_gets_no_warning():
    with TwoMembers((409, '{"message":"etcdserver: peerURL exists"}'), [HTTPS]) as server:
        done = member(server.url, "update", ID, HTTP)
        assert done.returncode != 0 and "without TLS" not in done.stderr and len(server.seen) == 1, done


def test_only_a_change_that_the_cluster_cannot_bear_leads_to_status():
    for response, name, advises in (UNHEALTHY, "copse", True), (UNHEALTHY, "etcdctl", False), (NO_LOGIN, "copse", False):
        for words in ("add", "m2", HTTP), ("remove", ID):
            with TwoMembers(response, [HTTPS]) as server:
                done = member(server.url, *words, name=name)
                assert done.returncode != 0 and ("shows the state of each member" in done.stderr) == advises, (words, name, done)
    done = member(DEAD, "add", "m2", HTTP)
    assert done.returncode != 0 and "shows the state of each member" not in done.stderr, done


if __name__ == "__main__":
    sys.exit(run())
