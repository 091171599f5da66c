"""Makes a leader drop the start of its log, so that a member which is down needs a snapshot."""
import contextlib
import re

from lib.harness import wait_for

TRAILING = 5000  # entries that a leader keeps before its newest snapshot
CONNECTIONS = 100


def snapshot_index(member):
    return max(map(int, re.findall(r"snapshot.taken index=(\d+)", member.log())), default=0)


def compact_log(members):
    """Writes small entries until none of these members keeps the entries that it has now. They need a low --snapshot-count."""
    goal = max(int(m.ask("GET", "/v2/keys/").headers["X-Raft-Index"]) for m in members) + TRAILING + CONNECTIONS
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(members[0].connection())) for _ in range(CONNECTIONS)]

        def write():
            for c in connections:
                c.request("PUT", "/v2/keys/beat?value=1")
            for c in connections:
                c.getresponse().read()

        for _ in range(TRAILING // CONNECTIONS):
            write()
        wait_for(lambda: min(map(snapshot_index, members)) > goal or write(), "there is no new snapshot")
