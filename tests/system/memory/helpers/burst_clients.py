"""Many watchers, and the large transactions that reach them all at once."""
import contextlib

from lib.compare import same
from lib.harness import head_of
from system.memory.helpers.crowd_clients import needs_files
from system.watch.helpers.watch_stream import Stream

WATCHES = {64: 730, 256: 3680}  # by MiB
TXN_KEYS = 4096
CHANGES = "tree=/c&since=now"


@contextlib.contextmanager
def watches(m, queries, header=""):
    """Watchers that read only their head. Returns the sockets of those that were accepted."""
    needs_files(len(queries))
    with contextlib.ExitStack() as stack:
        accepted = []
        for query in queries:
            c = stack.enter_context(m.connect(receive_bytes=4096, segment_bytes=536))
            c.sendall(("GET /v2/watch?%s HTTP/1.1\r\nHost: a\r\n%s\r\n" % (query, header)).encode())
            if head_of(c)[0] == 200:
                accepted.append(c)
        yield accepted


def reader(m, query=CHANGES, headers=None):
    return contextlib.closing(Stream(m, query, headers))


def transact(m, operations):
    same(m.ask("POST", "/v2/txn", {"then": operations}).status, 200)


def sets(count, directory="/c", value="v", **more):
    return [{"action": "set", "key": "%s/%d" % (directory, i), "value": value, **more} for i in range(count)]
