"""The loads of short_memory.py whose clients are slow but steady. A small receive buffer and paced reads imitate a slow link. Their
transfers would take minutes, so the link becomes fast STEADY_S after the last client has been admitted or refused."""
import asyncio
import contextlib

from lib.harness import PATIENCE_S
from system.memory.helpers.short_memory_clients import Connection, request
from system.memory.helpers.short_memory_loads import KB, MB, Load, put, running

CLIENTS = 200
LARGE_BYTES = 2 * MB  # all clients together exceed the 256 MiB that a member with any limit gives to reads, or to bodies
LARGE_KEY = "/slow/large"
STEADY_S = 4  # a client that took nothing for so long would count as stalled
STEP_BYTES, STEP_S = 16 * KB, 0.25


class SlowConnection(Connection):
    def __init__(self, site):
        super().__init__(site.server, receive_bytes=16384, segment_bytes=1400)
        self.is_slow = True
        site.connections.append(self)

    async def receive(self, most_bytes=1 << 18):
        await super().receive(STEP_BYTES if self.is_slow else most_bytes)
        if self.is_slow:
            await asyncio.sleep(STEP_S)


async def read_large_value(site, what, connection):
    """It reads no further, because a watch would never end."""
    def consume(part):
        nonlocal left_bytes
        left_bytes -= len(part)
        if left_bytes <= 0:
            raise EOFError
    left_bytes = LARGE_BYTES
    with contextlib.suppress(EOFError, OSError, asyncio.TimeoutError):
        await asyncio.wait_for(connection.read_body(consume), PATIENCE_S)
    site.count(what, 200 if left_bytes <= 0 else "cut")


def begin_small_requests(site):
    site.start_beside(site.server, "small write", "read of 10 KB", "lease", "backup")


async def end_small_requests(site):
    await asyncio.sleep(STEADY_S)
    await asyncio.to_thread(site.finish_beside)  # while the slow clients go on


@contextlib.asynccontextmanager
async def slow_readers(site, what):
    """Returns a function that starts some readers on a path, and waits until each is admitted or refused."""
    async def begin(path):
        connection = SlowConnection(site)
        await connection.send(*request("GET", path))
        if (status := await connection.read_head()) != 200:
            site.count(what, status)
        else:
            readers[connection] = asyncio.create_task(read_large_value(site, what, connection))
    readers = {}
    begin_small_requests(site)
    yield lambda count, path: asyncio.gather(*(begin(path) for _ in range(count)))
    await end_small_requests(site)
    for connection in readers:
        connection.is_slow = False
    await asyncio.gather(*readers.values())


async def write_event(site):
    """Returns the path with which a client polls for it."""
    index = site.member.index() + 1
    await site.prepare([put(LARGE_KEY, LARGE_BYTES)])
    return "/v2/keys%s?wait=true&waitIndex=%d" % (LARGE_KEY, index)


async def pollers(site):
    path = await write_event(site)
    async with slow_readers(site, "poll") as start:
        await start(CLIENTS, path)


async def lagging_pollers(site):
    """Each has its own event. Together these take up to a quarter of the limit, which is more than watchers may leave unread."""
    async with slow_readers(site, "poll") as start:
        for _ in range(min(site.limit_mib * MB // 4 // LARGE_BYTES, 32)):
            await start(1, await write_event(site))
            await site.prepare([request("DELETE", "/v2/keys/slow?recursive=true")])  # or the next event would have both values


async def streams(site):
    async with slow_readers(site, "watch") as start:
        await start(CLIENTS // 2, "/v2/keys/slow?wait=true&recursive=true&stream=true")
        await start(CLIENTS // 2, "/v2/watch?tree=/slow&since=now")
        await write_event(site)


def readers_of(path):
    async def run(site):
        await site.prepare([put(LARGE_KEY, LARGE_BYTES), put("/slow/more", 1)])
        async with slow_readers(site, "large read") as start:
            await start(CLIENTS, path)
    return run


async def upload_slowly(site, connection, is_over):
    """It has been sending for a minute, so most of its body comes at once. The member stores nothing, because the TTL is wrong. It
    says so with HTTP 400 only if it has found the memory for the whole body."""
    head, body = put("/slow/upload?ttl=wrong", LARGE_BYTES)
    body, sent_bytes = memoryview(body), LARGE_BYTES - 100 * KB
    try:
        await connection.send(head, body[:sent_bytes])
        while not is_over.is_set():
            await asyncio.sleep(STEP_S)
            await connection.send(b"", body[sent_bytes:sent_bytes + 100])
            sent_bytes += 100
        await connection.send(b"", body[sent_bytes:])
        status = await connection.read_head()
    except OSError:
        status = "cut"
    count_write(site, 200 if status == 400 else status)


def count_write(site, status):
    """HTTP 503 tells the client that nothing was done. After any other failure it cannot know, so that counts twice."""
    if not site.count("write", status) and status != 503:
        site.count("uncertain write", status)


async def uploads(site):
    """A proxy forwards only whole bodies, so slow ones go to the member too. Then a large write that comes quickly has to wait there."""
    await site.prepare([put(LARGE_KEY, LARGE_BYTES)])
    begin_small_requests(site)
    servers = [site.member] * CLIENTS + [site.server] * (CLIENTS // 2) * (site.server is not site.member)
    is_over = asyncio.Event()
    async with running(upload_slowly(site, site.connect(server), is_over) for server in servers) as tasks:
        await asyncio.sleep(STEADY_S / 2)
        count_write(site, await site.connect().ask(put("/slow/new", LARGE_BYTES)))
        await end_small_requests(site)
        is_over.set()
        await asyncio.gather(*tasks)


def slow(name, load, has_proxy):
    async def run(site):
        await site.prepare([put("/ordinary", 10 * KB)])
        await load(site)
    return Load("slow-" + name + "-proxy" * has_proxy, run, has_proxy=has_proxy)


KINDS = {"pollers": pollers, "lagging-pollers": lagging_pollers, "streams": streams, "states": readers_of("/v2/watch?tree=/slow"),
         "values": readers_of("/v2/keys" + LARGE_KEY), "listings": readers_of("/v2/keys/slow"), "uploads": uploads}
SLOW_LOADS = [slow(name, load, has_proxy) for name, load in KINDS.items() for has_proxy in (False, True)]
