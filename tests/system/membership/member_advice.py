#!/usr/bin/env python3
# suites: slow release-address
"""When a change of members is refused or gets a next step, and when it is not."""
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
    """The member ID has the PEER_URLS, and the other one has OTHER_URL."""

    def __init__(self, response, peer_urls, other_url="http://127.0.0.1:2"):
        self.peer_urls, self.other_url = peer_urls, other_url
        super().__init__(response)

    def get(self, _target):
        rows = (ID, "m0", self.peer_urls), ("1", "m1", [self.other_url])
        return 200, json.dumps({"members": [{"id": id_, "name": name, "peerURLs": urls, "clientURLs": [self.url]} for id_, name, urls in rows]})


def member(url, *words, name="copse"):
    with tempfile.TemporaryDirectory() as top:
        program = os.path.join(top, name)
        os.symlink(os.environ["COPSE"], program)
        return forks.run([program, *PATIENT, "--no-sync", "--endpoints", url, "member", *words], environment())


def test_http_is_refused_while_all_members_use_https():
    for words in ("add", "m2", HTTP), ("add", "m2", HTTP.upper()), ("update", ID, HTTP), ("update", ID, HTTPS + "," + HTTP + "0"):
        with TwoMembers((204, ""), [HTTPS], HTTPS + "2") as server:
            done = member(server.url, *words)
            assert done.returncode == 1 and "give --allow-http" in done.stderr and not server.seen, (words, done)


def test_http_is_accepted_if_it_is_meant_or_already_in_use():
    for own, other, words, name in (([HTTPS], HTTPS + "2", [HTTP, "--allow-http"], "copse"), ([HTTPS], HTTPS + "2", [HTTP], "etcdctl"),
                                    ([HTTPS], HTTPS + "2", [HTTPS + "0"], "copse"), ([HTTPS], HTTP + "2", [HTTP], "copse"),
                                    ([HTTPS, HTTP + "0"], HTTPS + "2", [HTTP], "copse")):
        for command, response in (("add", "m2"), (201, '{"id":"1"}')), (("update", ID), (204, "")):
            with TwoMembers(response, own, other) as server:
                done = member(server.url, *command, *words, name=name)
                assert (done.returncode, len(server.seen)) == (0, 1), (command, own, other, words, name, done)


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
