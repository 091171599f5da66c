"""A port for a server.

  ports.py [PID [N]]    prints one, or the first of N in a row, and keeps them from others until that process has ended
"""
import os
import random
import select
import socket
import sys
import time

FIRST_PORT = 10081  # 10080 is the highest port that browsers refuse
_held = []  # what says that a port is taken, until this process ends


def _hold(port):
    """Tests run side by side, and a port may be drawn long before a server listens on it: a name that all of them see, and
    that goes with the process, keeps others from drawing it meanwhile. Gives what holds it, or None."""
    name = socket.socket(socket.AF_UNIX)
    try:
        name.bind(f"\0copse-test-port-{port}")
    except OSError:
        name.close()
        return None
    return name


def _is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_port(n=1):
    """The first of N in a row. Below the ports that the system hands out by itself: an outgoing connection, or what is left of one, cannot take it
    before the server does."""
    draw = random.SystemRandom()
    while True:
        port = draw.randrange(FIRST_PORT, 30000 - n + 1)
        names = []
        while len(names) < n:
            name = _hold(port + len(names)) if _is_free(port + len(names)) else None
            if name is None:
                break
            names.append(name)
        if len(names) == n:
            _held.extend(names)
            return port
        for name in names:
            name.close()


def refusing_port():
    """One that refuses every connection as long as this process runs: it is taken, and nobody listens."""
    s = socket.socket()
    s.bind(("127.0.0.1", 0))
    _held.append(s)
    return s.getsockname()[1]


def _keep_while(pid):
    """Leaves a process behind that holds what this one does, and ends with PID."""
    if os.fork() != 0:
        return
    nothing = os.open(os.devnull, os.O_RDWR)
    for fd in 0, 1, 2:  # whoever asked waits for the end of our output
        os.dup2(nothing, fd)
    try:
        select.select([os.pidfd_open(pid)], [], [])
    except (AttributeError, OSError):  # too old for that
        while os.path.exists("/proc/%d" % pid):
            time.sleep(0.1)
    os._exit(0)


def listens(address):
    host, port = address.split(":")
    with socket.socket() as s:
        return s.connect_ex((host, int(port))) == 0


if __name__ == "__main__":
    print(free_port(int(sys.argv[2]) if len(sys.argv) > 2 else 1), flush=True)
    if len(sys.argv) > 1:
        _keep_while(int(sys.argv[1]))
