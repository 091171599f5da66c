"""Runs the program under strace, and reads what it did to the disk and what it told others."""
import collections
import os
import re
import subprocess

from lib import probes
from lib.harness import Skipped, wait_for

# KIND is one of the values of KINDS, `say` for a write to standard output or error, `exit` for the end of a thread or process, or
# `fault` for a call that fail_at_step.c has failed. BEGAN and ENDED are lines of the trace, since calls of threads overlap.
# NUMBER is the offset of a write if it has one, the mode of a new file, or the exit status.
Call = collections.namedtuple("Call", "kind name thread began ended path to data number", defaults=("", "", b"", None))

KINDS = {name: kind for kind, names in {
    "create": "open openat mkdir mkdirat",
    "write": "write writev pwrite64 ftruncate fallocate fchmod fchown fsetxattr",
    "sync": "fsync fdatasync",
    "push": "sync_file_range",
    "rename": "rename renameat renameat2",
    "link": "link linkat symlink symlinkat",
    "remove": "unlink unlinkat rmdir",
    "send": "sendto sendmsg",
    "command": "execve",
}.items() for name in names.split()}
# With -xx every byte of a string or path is written as \xNN, so neither contains punctuation.
FILE_OR_STRING = re.compile(r'(\w+)<([^>]*)>(\(deleted\))?|"([^"]*)"')


def strace(output, *options):
    """The words in front of a command. With -D the command keeps its process id, so signals reach it."""
    return ["strace", "-D", "-f", "--seccomp-bpf", "-q", "-y", "-xx", "-s", "4096", "-o", str(output), "-e", "signal=none",
            "-e", "trace=" + ",".join("?" + name for name in KINDS), *options]


def needs_tracing():
    probes.needs_tracing()
    done = subprocess.run([*strace(os.devnull), "true"], capture_output=True, text=True, check=False)
    if "PTRACE_" in done.stderr and "not permitted" in done.stderr:
        raise Skipped("strace may not trace here: " + done.stderr.strip().rpartition("\n")[2])
    assert done.returncode == 0, done


def unescape(text):
    return bytes.fromhex(text.replace("\\x", ""))


def paths_of(arguments, cwd):
    """Each string is a name in the directory before it, or else in CWD."""
    paths, directory = [], cwd
    for fd, file, _, string in FILE_OR_STRING.findall(arguments):
        if fd:
            directory = os.fsdecode(unescape(file))
        else:
            parent, name = os.path.split(os.path.join(directory, os.fsdecode(unescape(string))).rstrip("/"))
            paths.append(os.path.join(os.path.realpath(parent), name))
    return paths


def decode(name, arguments, cwd):
    """Returns the fields of a Call that depend on its arguments, or None if it changes nothing."""
    kind, last = KINDS[name], arguments.rpartition(", ")[2]
    if kind == "create":
        creates = name.startswith("mkdir") or "O_CREAT" in arguments
        return {"kind": kind, "path": paths_of(arguments, cwd)[0], "number": int(last, 8)} if creates else None
    if kind in ("rename", "link", "remove"):
        return {"kind": kind, "data": last.encode(), **dict(zip(("path", "to"), paths_of(arguments, cwd)))}
    if kind == "command":
        return {"kind": kind}
    (fd, file, deleted, _), *rest = FILE_OR_STRING.findall(arguments)
    data = b"".join(unescape(string) for *_, string in rest)
    if fd in ("1", "2") and data.startswith(b"step: "):
        _, call, path = os.fsdecode(data).rstrip("\n").split(" ", 2)
        return {"kind": "fault", "name": call, "path": path}
    if kind == "send":
        return {"kind": kind, "data": data}
    if fd == "2" or fd == "1" and not os.fsdecode(unescape(file)).startswith(cwd + "/"):
        return {"kind": "say", "data": data}
    number = int(last) if name == "pwrite64" else None
    return None if deleted else {"kind": kind, "path": os.fsdecode(unescape(file)), "data": data, "number": number}


def read_calls(output, pid, cwd):
    """The calls that have succeeded, once the process PID has ended. A message counts from the start of its call, because it may
    arrive before the call returns. A change of the disk counts from the end."""
    def whole_trace():
        text = output.read_text(encoding="ascii")
        return re.search(r"^%d +\+\+\+ .*\n" % pid, text, re.M) and text

    calls, unfinished = [], {}
    for ended, line in enumerate(wait_for(whole_trace, "strace does not end").splitlines()):
        thread, text = line.split(None, 1)
        began = ended
        if text.endswith("<unfinished ...>"):
            unfinished[thread] = began, text.removesuffix(" <unfinished ...>")
            continue
        if text.startswith("<... "):
            began, start = unfinished.pop(thread)
            text = start + text.partition("resumed>")[2]
        if match := re.match(r"\+\+\+ exited with (\d+)", text):
            calls.append(Call("exit", "exit", int(thread), began, ended, number=int(match[1])))
        elif (match := re.match(r"(\w+)\((.*)\) += \d", text)) and (fields := decode(match[1], match[2], cwd)):
            calls.append(Call(**{"name": match[1], "thread": int(thread), "began": began, "ended": ended, **fields}))
    return sorted(calls, key=lambda call: call.began if call.kind in ("send", "say") else call.ended)
