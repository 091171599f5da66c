"""Makes a server believe that it runs in a container with little memory."""
import pathlib

from lib.probes import needs_mounts


def container_of(limit_bytes, directory):
    """Returns the prefix of a Member that sees DIRECTORY as its control group. The kernel does not enforce the limit."""
    for name in "memory.max", "memory/memory.limit_in_bytes":
        path = pathlib.Path(directory, name)
        path.parent.mkdir(exist_ok=True)
        path.write_text("%d\n" % limit_bytes, encoding="ascii")
    prefix = ("unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', directory)
    needs_mounts()
    return prefix
