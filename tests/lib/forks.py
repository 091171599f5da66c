"""Runs the program to its end, mostly as a fork of one that has loaded its libraries: see fork_server.c. Standard library only."""
import atexit
import os
import re
import select
import signal
import socket
import struct
import subprocess
import threading
import time

_BUILD = os.environ.get("TOP_BUILDDIR", ".")
_SERVER = os.path.join(_BUILD, "tests", "lib", "fork_server")
NO_LEAKS = ":detect_leaks=0"
SERVING = b"server.serving"  # in the log of a server that has started
PROGRESS = r"(?m)^copse: [a-z -]+: \d+ %\n"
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


def ends_within(process, seconds):
    """Waits for a Popen. Its own wait() polls, and so notices the end up to 50 ms late."""
    if process.poll() is not None:
        return True
    try:
        with open(os.pidfd_open(process.pid), "rb", buffering=0) as end:
            poll = select.poll()
            poll.register(end, select.POLLIN)
            seconds = seconds if poll.poll(seconds * 1000) else 0
    except OSError:
        pass  # the kernel is too old for that, or another thread has collected the process
    try:
        process.wait(seconds)
    except subprocess.TimeoutExpired:
        return False
    return True


def _serve(words, env, cwd, streams, timeout):
    """Returns the exit status of a server that must not start, and fails as soon as it does."""
    deadline = time.monotonic() + timeout
    with subprocess.Popen(words, env=env, cwd=cwd, stdin=streams[0], stdout=streams[1], stderr=streams[2]) as server:
        try:
            while not ends_within(server, 0.1):
                log = os.pread(streams[2].fileno(), 1 << 20, 0)
                if SERVING in log:
                    raise AssertionError("%s serves, but was expected to end:\n%s" % (" ".join(words), log.decode(errors="replace")))
                if time.monotonic() > deadline:
                    raise subprocess.TimeoutExpired(words, timeout)
        finally:
            server.kill()
    return server.returncode


def _capture(words, env, cwd, input, text, timeout):  # pylint: disable=redefined-builtin
    env = environment(words[1:], env)
    is_server = "serve" in words[1:2] and "--print-config" not in words
    if not is_server and not _can_fork(words[0], env):
        return subprocess.run(words, env=env, cwd=cwd, input=input or ("" if text else b""), capture_output=True, text=text, timeout=timeout,
                              check=False)
    streams = [open(os.memfd_create(name) if input or name != "in" else os.devnull, "w+b", buffering=0) for name in ("in", "out", "err")]
    try:
        streams[0].write(os.fsencode(input or b""))
        streams[0].seek(0)
        status = (_serve if is_server else _fork)(words, env, cwd, streams, timeout)
        for stream in streams:
            stream.seek(0)
        out, err = (stream.read().decode() if text else stream.read() for stream in streams[1:])
        return subprocess.CompletedProcess(words, status, out, err)
    finally:
        for stream in streams:
            stream.close()


def run(words, env=None, cwd=None, input=None, text=True, timeout=180):  # pylint: disable=redefined-builtin
    """As subprocess.run with capture_output, for the program WORDS[0]; it has nothing to read without INPUT. Lines of progress are
    left out, because they come whenever a busy machine makes a command take more than a second."""
    done = _capture(words, env, cwd, input, text, timeout)
    done.stderr = re.sub(PROGRESS, "", done.stderr) if text else re.sub(PROGRESS.encode(), b"", done.stderr)
    return done
