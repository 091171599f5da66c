"""The loads of short_memory.py. A load is a coroutine that gets a Site, and counts there what has failed."""
import asyncio
import collections
import functools
import itertools

from short_memory_clients import request

KB, MB, MIB = 1000, 1000000, 1 << 20
SIZES = {"20K": 20 * KB, "200K": 200 * KB, "1M": MB}
# What a busy machine with two cores writes well within the time limit of a write, as JSON, and summed over all members.
MAX_VOLUME_BYTES = 200 * MB

# `data_bytes` is what it must store, whatever the limit is, and `volume_bytes` is what each member must write at once.
Load = collections.namedtuple("Load", "name run data_bytes volume_bytes has_proxy", defaults=(0, 0, False))


def data_limit_bytes(limit_mib):
    return int(max(0.8 * limit_mib - 56, limit_mib / 4) * MIB)


def fits(load, limit_mib, members):
    return load.data_bytes < data_limit_bytes(limit_mib) and load.volume_bytes * members <= MAX_VOLUME_BYTES


@functools.cache
def body_of(size, kind):
    return b"value=" + b"x" * size if kind == "text" else b"\1" * size  # JSON needs six bytes for this one


def put(key, size, kind="text"):
    return request("PUT", "/v2/keys" + key + ("" if kind == "text" else "?raw"), body_of(size, kind))


async def existing_keys(site, count, size, kind="text"):
    """Writes COUNT keys, or as many as fill half of the data limit. Returns their names."""
    keys = ["/w/%d" % n for n in range(min(count, data_limit_bytes(site.limit_mib) // 2 // size))]
    await site.prepare(put(key, size, kind) for key in keys)
    return keys


async def write_at_once(site, count, keys, size, kind="text", times=1):
    """COUNT clients, which share the KEYS."""
    async def write(connection, key):
        for _ in range(times):
            site.count("write", await connection.ask(put(key, size, kind)))
    await site.at_once([write(site.connect(), key) for key in itertools.islice(itertools.cycle(keys), count)])


def writers(count, size_name, kind, age, times=1):
    size = SIZES[size_name]

    async def run(site):
        keys = ["/w/%d" % n for n in range(count)] if age == "new" else await existing_keys(site, count, size, kind)
        await write_at_once(site, count, keys, size, kind, times)
    name = "writers-%dx%s-%s-%s%s" % (count, size_name, kind, age, "-twice" * (times == 2))
    return Load(name, run, count * size * (age == "new"), count * size * (6 if kind == "binary" else 1))


LOADS = [
    *itertools.starmap(writers, itertools.product((20, 150, 500), SIZES, ("text", "binary"), ("new", "existing"))),
    writers(50, "1M", "text", "existing", times=2),
]
