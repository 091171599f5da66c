"""What goes wrong during a job of the sweep. Each of KINDS takes the bench, and yields one trouble after the other."""
import collections
import contextlib
import errno
import functools
import itertools
import os
import re
import shutil
import subprocess
from pathlib import Path

from system.durable.helpers import fail_at_step
from system.durable.helpers.sweep_bench import DISK_SIZE, Trouble, shell


def by_call(**calls_by_error):
    return {call: error for error, calls in calls_by_error.items() for call in calls.split()}


FILE_ERRORS = by_call(
    EIO="read pread64 getdents64 fsync fdatasync unlink unlinkat rmdir readlink fchmod fchown fgetxattr",
    ESTALE="openat newfstatat fstat statx access faccessat faccessat2",
    ENOSPC="write pwrite64 writev pwritev mkdir mkdirat fallocate ftruncate fsetxattr",
    EDQUOT="close rename renameat renameat2 linkat symlink",
    ENOLCK="flock")
ERRORS = FILE_ERRORS | by_call(
    EAGAIN="clone clone3 vfork",
    EMFILE="pipe2 socket socketpair eventfd2 epoll_create1 signalfd4 timerfd_create memfd_create",
    ENOBUFS="connect sendto bind listen",
    ECONNRESET="recvfrom")


def message_of(error):
    return re.escape(os.strerror(getattr(errno, error)))


# ---- errors that are injected ----

def strace(bench, *options):
    """Follows only the first thread, which does the work on files. So the programs that copse starts are spared."""
    return "strace", "--quiet=all", "-y", "-s0", "-o", bench.spare / "trace", *options


def call_list(calls):
    """The question mark lets strace accept a call that this architecture lacks."""
    return ",".join("?" + call for call in calls)


@functools.cache
def traced_calls(bench):
    """Lists each call that could fail in real life: its name, its number among those of that name, and its path."""
    bench.reset()
    bench.run(Trouble(prefix=strace(bench, "-e", "trace=" + call_list(ERRORS))))
    counts, written, calls = collections.Counter(), set(), []
    for call, arguments in re.findall(r"^(\w+)\((.*)", (bench.spare / "trace").read_text(), re.M):
        counts[call] += 1
        base, name = re.match(r'(?:\w+<(.*?)>(?:, )?)?(?:"(.*?)")?', arguments).groups("")
        path = os.path.normpath(os.path.join(base or bench.here, "" if "xattr" in call else name))
        if "write" in call:
            written.add(path)
        if call not in FILE_ERRORS:
            calls.append((call, counts[call], ""))
        elif path.startswith((str(bench.here), str(bench.top / "output"))) and (call != "close" or path in written):
            calls.append((call, counts[call], os.path.relpath(path)))
    assert calls
    return calls


def each_call(bench):
    """One system call fails once."""
    for call, number, path in traced_calls(bench):
        error = ERRORS[call]
        yield Trouble(f"{call} {number} {path} {error}", message_of(error),
                      strace(bench, "-e", f"trace={call}", "-e", f"inject={call}:error={error}:when={number}"))


def each_sync(bench):
    return (trouble for trouble in each_call(bench) if trouble.text.startswith("fsync"))


def each_path(bench):
    """All calls on one path fail. As with a bad inode, nothing below the path can be reached either."""
    paths = sorted({path for _, _, path in traced_calls(bench) if path not in ("", ".") and not path.startswith("..")})
    calls = call_list(call for call in FILE_ERRORS if call != "close")
    for path in paths:
        filters = [f"-P{name}" for below in paths if Path(below).is_relative_to(path) for name in (below, bench.here / below)]
        if os.path.lexists(bench.top / "start/here" / path):
            yield Trouble(f"{path} EIO", message_of("EIO"), strace(bench, *filters, "-e", f"inject={calls}:error=EIO"))


def each_allocation(bench):
    """One allocation fails."""
    if b"libc.so" not in subprocess.run(["ldd", bench.top / "bin/copse"], capture_output=True, check=False).stdout:
        print(f"skipped: the allocations of {bench.job.name}: the program is static")
        return
    with fail_at_step.compiled("fail_allocation") as built:
        library = shutil.copy(built, bench.top)
    unreached = bench.spare / "unreached"

    @contextlib.contextmanager
    def marked():
        unreached.touch()
        yield
    for number in itertools.count(1):
        prefix = "env", f"LD_PRELOAD={library}", f"ALLOCATION={number}", f"UNREACHED={unreached}"
        yield Trouble(f"allocation {number}", "memory|thread", prefix, marked)
        if unreached.exists():
            assert number > 1
            return


# ---- errors that are real ----

def each_mode(bench):
    """As after a run with sudo, one file or directory is open only to root."""
    @contextlib.contextmanager
    def closed(path):
        fd, mode = os.open(path, os.O_RDONLY), path.stat().st_mode
        os.fchown(fd, 0, 0)
        os.fchmod(fd, mode & 0o700)
        yield
        os.fchown(fd, bench.user, bench.user)
        os.fchmod(fd, mode)
        os.close(fd)
    bench.reset()
    for path in sorted(Path().rglob("*")):
        if not path.is_symlink() and ".git/objects" not in str(path):
            yield Trouble(f"{path} is root's", "permission denied|not permitted|belongs to user", during=functools.partial(closed, path))


def until_enough(troubles, times=2):
    """TROUBLES raise a limit. They end once it has been enough several times in a row."""
    passes = 0
    for trouble in troubles:
        yield trouble
        passes = 0 if trouble.has_effect else passes + 1
        if passes == times:
            return


def each_disk(bench):
    """The disk has few free blocks, or few free inodes."""
    @contextlib.contextmanager
    def free(what, count):
        disk = os.statvfs(".")
        used = disk.f_blocks - disk.f_bfree if what == "blocks" else disk.f_files - disk.f_ffree
        shell(f"mount -n -o remount,nr_{what}={used + count} {bench.top}/disk")
        yield
        shell(f"mount -n -o remount,nr_{what}={DISK_SIZE} {bench.top}/disk")
    for what in "blocks", "inodes":
        yield from until_enough(Trouble(f"{n} free {what}", message_of("ENOSPC"), during=functools.partial(free, what, n))
                                for n in range(30))


def each_limit(_):
    """Few open files or processes are allowed. With some more files, a server would start, and rightly wait for a free one before
    it accepts a connection."""
    yield from until_enough(Trouble(f"{n} open files", "open files|descriptors", ("prlimit", f"--nofile={n}")) for n in range(4, 25))
    yield from until_enough(Trouble(f"{n} processes", message_of("EAGAIN") + "|thread|fork", ("prlimit", f"--nproc={n}"))
                            for n in range(1, 20))


def each_memory_limit(_):
    return until_enough((Trouble(f"{kib} KiB of memory", "memory|thread", ("prlimit", f"--data={kib << 10}"))
                         for kib in range(2560, 65536, 512)), times=5)


KINDS = {"call": each_call, "sync": each_sync, "path": each_path, "malloc": each_allocation, "mode": each_mode, "disk": each_disk,
         "limit": each_limit, "memory": each_memory_limit}
