"""The loads of short_memory.py. A load is a coroutine that gets a Site, and counts there what has failed."""
import asyncio
import collections
import contextlib
import functools
import itertools
import json
import pathlib
import subprocess

from lib.harness import PATIENCE_S
from lib.member import environment
from system.memory.helpers.short_memory_clients import request

KB, MB, MIB = 1000, 1000000, 1 << 20
SIZES = {"20K": 20 * KB, "200K": 200 * KB, "1M": MB}
# What a busy machine with two cores writes well within the time limit of a write, as JSON, and summed over all members.
MAX_VOLUME_BYTES = 150 * MB
STOPPED = {"receive_bytes": 4096, "segment_bytes": 536}  # so that the member holds what such a client does not read, not the kernel

# `data_bytes` is what it must store, whatever the limit is, and `volume_bytes` is what each member must write at once.
# `client` names the program that it runs.
Load = collections.namedtuple("Load", "name run data_bytes volume_bytes has_proxy client", defaults=(0, 0, False, None))


def data_limit_bytes(limit_mib):
    return int(max(0.8 * limit_mib - 56, limit_mib / 4) * MIB)


def fits(load, limit_mib, members):
    return load.data_bytes < data_limit_bytes(limit_mib) and load.volume_bytes * members <= MAX_VOLUME_BYTES


@functools.cache
def body_of(size, kind):
    return b"value=" + b"x" * size if kind == "text" else b"\1" * size  # JSON needs six bytes for this one


def put(key, size, kind="text"):
    return request("PUT", "/v2/keys" + key + ("" if kind == "text" else "?raw"), body_of(size, kind))


@functools.cache
def transaction(directory, count, size, letter="x"):
    sets = [{"action": "set", "key": "%s/%d" % (directory, n), "value": letter * size} for n in range(count)]
    return request("POST", "/v2/txn", json.dumps({"then": sets}).encode(), "application/json")


@contextlib.asynccontextmanager
async def running(coroutines):
    """Runs them during `async with`, and returns their tasks. An exception in one of them is raised at the end."""
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    try:
        yield tasks
    finally:
        while [task for task in tasks if task.cancel()]:  # before Python 3.12, wait_for can swallow a cancellation
            await asyncio.wait(tasks, timeout=0.01)
        for task in tasks:
            with contextlib.suppress(asyncio.CancelledError):
                await task


async def send_in_turn(site, connection, what, requests):
    for message in requests:
        site.count(what, await connection.ask(message))


# ---- writers alone

async def existing_keys(site, count, size, kind="text"):
    """Writes COUNT keys, or as many as fill half of the data limit. Returns their names."""
    keys = ["/w/%d" % n for n in range(min(count, data_limit_bytes(site.limit_mib) // 2 // size))]
    requests = (put(key, size, kind) for key in keys)
    await asyncio.gather(*(site.prepare(requests) for _ in range(max(1, 400 * KB // size))))  # too little to make memory short
    return keys


def write_clients(site, count, keys, size, kind="text", times=1):
    """COUNT coroutines, which share the KEYS."""
    return [send_in_turn(site, site.connect(), "write", [put(key, size, kind)] * times)
            for key in itertools.islice(itertools.cycle(keys), count)]


def writers(count, size_name, kind, age, times=1):
    size = SIZES[size_name]

    async def run(site):
        keys = ["/w/%d" % n for n in range(count)] if age == "new" else await existing_keys(site, count, size, kind)
        await site.at_once(write_clients(site, count, keys, size, kind, times))
    name = "writers-%dx%s-%s-%s%s" % (count, size_name, kind, age, "-twice" * (times == 2))
    return Load(name, run, count * size * (age == "new"), count * size * (6 if kind == "binary" else 1))


# ---- many or large events, beside watchers

# For each client, the requests that it sends. All write below /c.
CHANGES = {
    "import": lambda: [[transaction("/c/%d/%d" % (n, part), 4000, 100) for part in range(2)] for n in range(4)],
    "transactions": lambda: [[transaction("/c/%d" % n, 100, 10 * KB, letter) for letter in "abc"] for n in range(4)],
    "binary": lambda: [[put("/c/binary", 450 * KB, "binary")] * 6],
}
CLASSIC_STREAM = "/v2/keys/c?wait=true&recursive=true&stream=true"
TREE_STREAM = "/v2/watch?tree=/c&since=now"
LAST_KEY = "/c/last"


async def open_stream(site, path, **how):
    connection = site.connect(**how)
    await connection.send(*request("GET", path))
    site.count("watch", await connection.read_head())
    return connection


async def count_events(connection):
    """Counts them up to that of LAST_KEY. Returns None if the watch ends before, or begins again with the state."""
    tail, count, result = b"", 0, None

    def consume(part):
        nonlocal tail, count, result
        text = tail + part
        count += text.count(b'"node"') - tail.count(b'"node"')
        tail = text[-20:]
        if b'"reset"' in text:
            raise EOFError
        if LAST_KEY.encode() in text:
            result = count
            raise EOFError
    with contextlib.suppress(EOFError, OSError, asyncio.TimeoutError):
        await asyncio.wait_for(connection.read_body(consume), PATIENCE_S)
    connection.close()
    return result


async def poll(site, connection, index):
    """Error 401 is no loss: the event history is short, and the manual tells such a client to read the keys again."""
    while True:
        status = await connection.ask(request("GET", "/v2/keys/c?wait=true&recursive=true&waitIndex=%d" % index))
        if status not in (200, 400):
            site.lost += 1
            return
        index = max(index, int(connection.headers.get("x-etcd-index", 0))) + 1
        await asyncio.sleep(0.01)


def watched(change, watchers):
    """Stopped watchers may lose their watch, but the two that read beside them may not."""
    async def run(site):
        async def write(connection, requests):
            nonlocal events
            for message in requests:
                if site.count("write", await connection.ask(message)):
                    events += message.body.count(b'"action"') or 1
        clients, events = CHANGES[change](), 1
        for path in [CLASSIC_STREAM, TREE_STREAM] * 50 * (watchers == "stopped"):
            await open_stream(site, path, **STOPPED)
        streams = [await open_stream(site, path) for path in [CLASSIC_STREAM, TREE_STREAM] * (watchers != "polling")]
        pollers = [poll(site, site.connect(), site.member.index() + 1) for _ in range(6 * (watchers == "polling"))]
        async with running(pollers), running(map(count_events, streams)) as counters:
            await site.at_once([write(site.connect(), requests) for requests in clients])
            await site.prepare([put(LAST_KEY, 1)])
            counts = await asyncio.gather(*counters)
        site.lost += sum(count is None or count < events for count in counts)
    return Load("watchers-%s-%s" % (watchers, change), run)


# ---- large responses, beside writers

READS = {"listings": "/v2/keys/r?recursive=true", "backups": "/v2/backup", "past": "/v2/keys/r?recursive=true&at={index}"}


def readers(read, pace):
    """Readers that have stopped may be cut, so only the writers count beside them."""
    async def run(site):
        await site.prepare([request("PUT", "/v2/history/r", b"age=86400"), transaction("/r/d", 4000, 200), put("/r/large", MB)])
        message = request("GET", READS[read].format(index=site.member.index()))
        await site.prepare([transaction("/r/d", 4000, 200, "y")])
        keys = await existing_keys(site, 20, 200 * KB)
        if pace == "stopped":
            for _ in range(60):
                await site.connect(**STOPPED).send(*message)
        clients = [send_in_turn(site, site.connect(), "read", [message]) for _ in range(20 * (pace == "reading"))]
        await site.at_once(clients + write_clients(site, 20, keys, 200 * KB, times=2))
    return Load("%s-%s" % (read, pace), run)


# ---- clients that stall or leave

def stalled_bodies(name, sent_bytes):
    """50 clients announce 1 MB, and stop after SENT_BYTES of it. Only the writers that come after them count."""
    async def stall(connection, message):
        with contextlib.suppress(OSError):
            await connection.send(message.head, memoryview(message.body)[:sent_bytes])

    async def run(site):
        keys = await existing_keys(site, 20, 200 * KB)
        async with running(stall(site.connect(), put("/stalled", MB)) for _ in range(50)) as tasks:
            await asyncio.wait(tasks, timeout=0.5)  # the member need not read them all
            await site.at_once(write_clients(site, 20, keys, 200 * KB))
    return Load(name, run)


async def give_up(site, key, patience_s):
    """Hangs up on a large write if no response comes in time, and then writes a small value. Returns whether that is acknowledged.
    The small write may overtake the large one, so the large one is conditional, as doc/limits.md advises."""
    connection = site.connect()
    with contextlib.suppress(OSError, asyncio.TimeoutError):
        await asyncio.wait_for(connection.send(*put(key + "?prevExist=false", 200 * KB)), 1)
        await asyncio.wait_for(connection.read_head(), patience_s)
    connection.close()
    return site.count("newer write", await site.connect().ask(put(key, 1)))


def hang_ups(has_proxy):
    """The other writers only make memory short, so their failures do not count."""
    async def run(site):
        crowd = [site.connect(site.member).ask(put("/crowd/%d" % (n % 4), 200 * KB, "binary")) for n in range(30)]
        keys = ["/gone/%d" % n for n in range(20)]
        results = await site.at_once(crowd + [give_up(site, key, 0.3 + 0.03 * n) for n, key in enumerate(keys)])
        # Older writes may still wait. This one queues after them, and each may pause for up to a second.
        await asyncio.gather(site.prepare([put("/crowd/0", 200 * KB)]), asyncio.sleep(1))
        site.settle()
        site.replaced = sum(is_acknowledged and site.member.get(key) != "x" for key, is_acknowledged in zip(keys, results[len(crowd):]))
    return Load("hang-ups" + "-proxy" * has_proxy, run, has_proxy=has_proxy)


# ---- released clients with their default timeouts

def set_commands(top):
    (top / "value").write_bytes(b"x" * 500 * KB)
    return [(["set", "/set/%d" % (n % 4)], top / "value") for n in range(20)]


def push_commands(top):
    for n in range(100):
        (top / str(n)).write_bytes(b"x" * 10 * KB)
    return [(["push", top, "/push/%d" % n], "/dev/null") for n in range(6)]


def import_commands(top):
    for n in range(4):
        (top / str(n)).write_text("".join('{"key":"/import/%d/%d","value":"%0100d"}\n' % (n, i, i) for i in range(8000)))
    return [(["import"], top / str(n)) for n in range(4)]


def commands(name, client, make_commands):
    """MAKE_COMMANDS fills a directory, and returns the words and the standard input of each command. Writers run beside them, and
    count too, because a client that retries competes with those that wait."""
    async def run(site):
        top = pathlib.Path(site.cluster.top, "input")
        top.mkdir()
        keys, processes = await existing_keys(site, 10, 200 * KB), []
        for words, source in make_commands(top):
            with open(source, "rb") as stdin:
                processes.append(await asyncio.create_subprocess_exec(
                    site.programs[client], "--no-sync", "--endpoints", site.server.url, *words, stdin=stdin, stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL, env=environment(ETCDCTL_API="2")))
        await site.at_once(write_clients(site, 50, keys, 200 * KB))
        for process in processes:
            site.count(name, "exit status %d" % process.returncode if await process.wait() else 200)
    return Load("command-" + name, run, client=client)


LOADS = [
    *itertools.starmap(writers, itertools.product((20, 150, 500), SIZES, ("text", "binary"), ("new", "existing"))),
    writers(50, "1M", "text", "existing", times=2),
    *itertools.starmap(watched, itertools.product(CHANGES, ("reading", "polling", "stopped"))),
    *itertools.starmap(readers, itertools.product(READS, ("reading", "stopped"))),
    stalled_bodies("half-bodies", MB // 2),
    stalled_bodies("no-bodies", 0),
    hang_ups(has_proxy=False),
    hang_ups(has_proxy=True),
    commands("set", "copse", set_commands),
    commands("push", "copse", push_commands),
    commands("import", "copse", import_commands),
    commands("etcdctl", "etcdctl", set_commands),
]
