"""What the tests of this folder share that speak to a program of their own: the process, and HTTP
byte by byte. Standard library only."""
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback

from lib.ports import free_port

PATIENCE_S = 180  # how long a condition may take to come true before a test fails


def wait_for(condition, what, patience_s=PATIENCE_S, pause_s=None):
    """Gives the first true value of condition(); its time is no part of what is tested. Without PAUSE_S it asks less often the
    longer it takes: what it asks needs the processor, too."""
    begin = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - begin
        if waited > patience_s:
            raise AssertionError("waited in vain: " + what)
        time.sleep(pause_s or min(max(0.01, waited / 10), 0.1))


class Connection(socket.socket):
    """Gives no more than a line at a time, as happens on a busy machine. So a test that takes one recv for a whole answer
    fails everywhere. Whoever asks for a lot gets it: that is for speed, and in a loop."""

    def recv(self, size, flags=0):
        if not flags and size <= 65536:
            end = super().recv(size, socket.MSG_PEEK).find(b"\r\n")
            size = end + 2 if end >= 0 else size
        return super().recv(size, flags)


class Server:
    """One member in a directory of its own; FLAGS are added to its command line. PREFIX: words before
    that; POPEN: for the process."""

    program = None  # the words of another one

    def __init__(self, *flags, prefix=(), **popen):
        program = self.program or (os.environ.get("COPSE") or sys.exit("COPSE names no program"), "serve")
        self.dir = tempfile.mkdtemp(prefix="copse-test-")
        self.log = open(os.path.join(self.dir, "log"), "w+b")
        self.port = free_port()
        self.peer_port = free_port()
        client, peer = "http://127.0.0.1:%d" % self.port, "http://127.0.0.1:%d" % self.peer_port
        self.process = subprocess.Popen(
            list(prefix) + list(program) + ["--data-dir", os.path.join(self.dir, "data"),
             "--listen-client-urls", client, "--advertise-client-urls", client,
             "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
             "--initial-cluster", "default=" + peer] + list(flags),
            stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, **popen)

    def __enter__(self):
        wait_for(self.is_ready, "the server did not start")
        return self

    def __exit__(self, kind, *_):
        early = self.process.poll()
        if early is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(PATIENCE_S)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        code = self.process.returncode
        self.log.seek(0)
        text = self.log.read().decode("utf-8", "replace")
        self.log.close()
        shutil.rmtree(self.dir)
        if early is not None or code not in (0, -signal.SIGTERM):
            at = max(text.find("ERROR: "), 0)
            sys.stderr.write(text[at:at + 4000] if at else text[-4000:])
            raise AssertionError("the server ended with %d" % code)

    def is_ready(self):
        if self.process.poll() is not None:
            self.log.seek(0)
            raise AssertionError("the server ended: " + self.log.read().decode("utf-8", "replace"))
        try:
            return self.ask("GET", "/health")[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def connect(self, patience_s=PATIENCE_S, receive_bytes=None):
        s = Connection()
        s.settimeout(patience_s)
        if receive_bytes:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
        s.connect(("127.0.0.1", self.port))
        return s

    def ask(self, method, path, body=None, headers=None):
        """Status and body of one request on a connection of its own."""
        conn = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            if isinstance(body, str):
                body = body.encode()
            if headers is None and body is not None:
                headers = {"Content-Type": "application/x-www-form-urlencoded"}
            conn.request(method, path, body, headers or {})
            answer = conn.getresponse()
            return answer.status, answer.read()
        finally:
            conn.close()

    def put(self, key, value="x"):
        status, body = self.ask("PUT", "/v2/keys" + key, "value=" + value)
        assert status in (200, 201), (status, body[:200])
        return json.loads(body)["node"]["modifiedIndex"]

    def index(self):
        conn = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        conn.request("GET", "/v2/keys/")
        index = int(conn.getresponse().getheader("X-Etcd-Index"))
        conn.close()
        return index

    # ---- what the system says of the process

    def descriptors(self):
        """Of sockets: files come and go as the log wants them."""
        count = 0
        for name in os.listdir("/proc/%d/fd" % self.process.pid):
            try:
                count += os.readlink("/proc/%d/fd/%s" % (self.process.pid, name)).startswith("socket:")
            except FileNotFoundError:
                pass  # closed meanwhile
        return count

    def resident_kib(self):
        with open("/proc/%d/status" % self.process.pid) as f:
            return next(int(line.split()[1]) for line in f if line.startswith("VmRSS"))

    def watchers(self):
        return json.loads(self.ask("GET", "/v2/stats/store")[1])["watchers"]


def head_of(s):
    """Reads one head off the socket: (status, headers, what came behind it); status None when the
    connection ended without one."""
    data = b""
    while b"\r\n\r\n" not in data:
        try:
            part = s.recv(65536)
        except (ConnectionResetError, BrokenPipeError):
            part = b""
        if not part:
            return None, {}, data
        data += part
    head, rest = data.split(b"\r\n\r\n", 1)
    lines = head.decode("latin-1").split("\r\n")
    headers = dict(line.split(": ", 1) for line in lines[1:])
    return int(lines[0].split()[1]), headers, rest


def read_until(s, wanted, data=b""):
    """What comes off the socket behind DATA, until WANTED is in it. Some more may be there by then."""
    while wanted not in data:
        part = s.recv(65536)
        assert part, "the connection ended before %r: %r" % (wanted, data[-1000:])
        data += part
    return data


def answer_of(s):
    """Reads a whole answer off the socket: (status, headers, body). A body in chunks is given with their sizes. Whoever
    sends the next request on the same connection needs this, not head_of."""
    status, headers, body = head_of(s)
    assert status, "the connection ended without an answer"
    if "Content-Length" not in headers:
        return status, headers, read_until(s, b"0\r\n\r\n", body)
    while len(body) < int(headers["Content-Length"]):
        part = s.recv(65536)
        assert part, "the connection ended within an answer: %r" % body[-1000:]
        body += part
    return status, headers, body


def ended(s):
    """Has the other side ended the connection? Drops what comes before that."""
    try:
        while True:
            if not s.recv(65536, socket.MSG_DONTWAIT):
                return True
    except BlockingIOError:
        return False
    except (ConnectionResetError, BrokenPipeError):
        return True


def open_watch(server, path, query="wait=true&stream=true", **how):
    s = server.connect(**how)
    s.sendall(("GET /v2/keys%s?%s HTTP/1.1\r\nHost: a\r\n\r\n" % (path, query)).encode())
    return s


def run(tests, names, jobs=1, args=()):
    """Calls the functions of TESTS (all, or those named) with ARGS, JOBS of them side by side; prints "N
    passed, N failed" and gives the exit code."""
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        jobs = (jobs + 1) // 2  # with many slow members at a time, none finds the time to become leader
    left = [t for t in reversed(tests) if not names or t.__name__ in names]
    passed, failed = [], []

    def work():
        while True:
            try:
                test = left.pop()
            except IndexError:
                return
            begin = time.monotonic()
            try:
                test(*args)
                passed.append(test)
                sys.stdout.write("ok   %s (%.1f s)\n" % (test.__name__, time.monotonic() - begin))
            except Exception as e:  # pylint: disable=broad-except  # whatever it is, this has not passed
                failed.append(test)
                sys.stdout.write("%sFAIL %s: %s\n" % (traceback.format_exc(), test.__name__, e or repr(e)))
            sys.stdout.flush()
    threads = [threading.Thread(target=work) for _ in range(jobs - 1)]
    for t in threads:
        t.start()
    work()
    for t in threads:
        t.join()
    print("%d passed, %d failed" % (len(passed), len(failed)))
    return 1 if failed or not passed else 0
