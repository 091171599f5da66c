"""Makes a server believe that it runs in a container with little memory."""
import pathlib
import subprocess

from lib.harness import Skipped


def container_of(limit_bytes, directory):
    """Returns the prefix of a Member that sees DIRECTORY as its control group. The kernel does not enforce the limit."""
    for name in "memory.max", "memory/memory.limit_in_bytes":
        path = pathlib.Path(directory, name)
        path.parent.mkdir(exist_ok=True)
        path.write_text("%d\n" % limit_bytes, encoding="ascii")
    prefix = ("unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', directory)
    if subprocess.run(prefix + ("true",), capture_output=True, check=False).returncode != 0:
        raise Skipped("no mount namespace in which to fake a cgroup")
    return prefix
