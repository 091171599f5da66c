"""Runs the program to its end, mostly as a fork of one that has loaded its libraries: see fork_server.c. Standard library only."""
import atexit
import os
import signal
import socket
import struct
import subprocess
import threading

_BUILD = os.environ.get("TOP_BUILDDIR", ".")
_SERVER = os.path.join(_BUILD, "tests", "lib", "fork_server")
NO_LEAKS = ":detect_leaks=0"
_leaks_looked_for = set()
_lock, _control = threading.Lock(), []


def environment(words, env=None):
    """ENV, by default our own, for the command WORDS. Under the address sanitizer the first run of each looks for leaks; that
    takes a fifth of its time."""
    env = dict(os.environ if env is None else env)
    command = tuple(word for word in words if word.isalpha())
    if command in _leaks_looked_for:
        env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + NO_LEAKS
    _leaks_looked_for.add(command)
    return env


def _control_socket():
    """Starts the server for the first run. It ends with this process."""
    with _lock:
        if not _control:
            ours, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            with its:
                server = subprocess.Popen([_SERVER], stdin=its, env=dict(os.environ, ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + NO_LEAKS))

            def end():
                ours.close()
                server.wait()
            atexit.register(end)
            _control.append(ours)
        return _control[0]


def _can_fork(program, env):
    """The server must be as new as the program. The thread sanitizer's build has none. Who looks for leaks needs a process of its
    own."""
    if os.environ.get("COPSE_SANITIZE", "no") != "no" and NO_LEAKS not in env.get("ASAN_OPTIONS", ""):
        return False
    built = os.path.join(_BUILD, "src", "copse")
    return os.path.realpath(program) == os.path.realpath(built) and os.path.exists(_SERVER) and \
        os.path.getmtime(_SERVER) >= os.path.getmtime(built)


def _fork(words, env, cwd, streams, timeout):
    """Gives the exit status."""
    ours, its = socket.socketpair()
    with ours:
        with its:
            request = [cwd or os.getcwd(), str(len(words)), *words, *("%s=%s" % pair for pair in env.items())]
            socket.send_fds(_control_socket(), [b"".join(os.fsencode(part) + b"\0" for part in request)],
                            [stream.fileno() for stream in streams] + [its.fileno()])
        ours.settimeout(timeout)
        pid, = struct.unpack("i", ours.recv(4))
        try:
            return os.waitstatus_to_exitcode(struct.unpack("i", ours.recv(4))[0])
        except socket.timeout:
            os.kill(pid, signal.SIGKILL)
            raise subprocess.TimeoutExpired(words, timeout) from None


def run(words, env=None, cwd=None, input=None, text=True, timeout=180):  # pylint: disable=redefined-builtin
    """As subprocess.run with capture_output, for the program WORDS[0]; it has nothing to read without INPUT."""
    env = environment(words[1:], env)
    if not _can_fork(words[0], env):
        return subprocess.run(words, env=env, cwd=cwd, input=input or ("" if text else b""), capture_output=True, text=text, timeout=timeout,
                              check=False)
    streams = [open(os.memfd_create(name) if input or name != "in" else os.devnull, "w+b", buffering=0) for name in ("in", "out", "err")]
    try:
        streams[0].write(os.fsencode(input or b""))
        streams[0].seek(0)
        status = _fork(words, env, cwd, streams, timeout)
        for stream in streams:
            stream.seek(0)
        out, err = (stream.read().decode() if text else stream.read() for stream in streams[1:])
        return subprocess.CompletedProcess(words, status, out, err)
    finally:
        for stream in streams:
            stream.close()
