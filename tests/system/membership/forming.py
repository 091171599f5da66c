#!/usr/bin/env python3
# suites: quick address
"""Boot scripts start with the first member of a new cluster. Their requests must wait until the others are up."""
import concurrent.futures
import contextlib
import os
import sys
import time

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import PATIENT

LEAST_HOLD_S = 5


@contextlib.contextmanager
def first_of_two():
    with Cluster(2) as cluster:
        first, late = cluster.all
        cluster.launch(first)
        wait_for(lambda: first.read("/v2/members"), "the member does not give up waiting for a leader")
        yield cluster, first, late


def test_the_list_of_machines_is_never_empty():
    def ask_for_list():
        """Returns None if the member has held the request in vain for as long as it holds a write."""
        began = time.monotonic()
        response = first.ask("GET", "/v2/machines")
        if response.status == 200:
            assert set(response.text.split(", ")) <= {first.url, late.url}
            return response.text
        assert (response.status, response.json["errorCode"]) == (500, 300) and time.monotonic() - began >= LEAST_HOLD_S
        return None

    with first_of_two() as (cluster, first, late), concurrent.futures.ThreadPoolExecutor() as pool:
        assert ask_for_list() is None
        assert [member["clientURLs"] for member in first.members()] == [[], []]
        assert first.ask("GET", "/version").status == 200 and first.ask("GET", "/readyz").status == 503
        waiting = pool.submit(wait_for, ask_for_list, "the list does not come")
        cluster.start(late)
        waiting.result()


def test_commands_send_their_request_to_the_given_endpoint():
    """A member holds a request only for some seconds, so on a busy machine a command may still fail for want of a leader."""
    requests = {"set /k v": "PUT %s/v2/keys/k", "get --default v /k": "GET '%s/v2/keys/k", "member list": "GET '%s/v2/members/leader"}
    with first_of_two() as (cluster, first, late), contextlib.ExitStack() as stack:
        start = [os.environ["COPSE"], *PATIENT, "--debug", "--endpoints", first.url]
        commands = {line: stack.enter_context(Background(start + line.split())) for line in requests}
        for line, command in commands.items():
            wait_for(lambda command=command, line=line: command.poll() is not None or requests[line] % first.url in command.text(), line)
            assert requests[line] % first.url in command.text()
        cluster.start(late)
        for command in commands.values():
            assert command.ended() == 0 or "no leader" in command.text()
            assert "advertise" not in command.text()


if __name__ == "__main__":
    sys.exit(run(jobs=2))
