"""Waiting for conditions, HTTP byte by byte, and running the cases of a test."""
import atexit
import contextlib
import os
import re
import shutil
import signal
import socket
import sys
import threading
import time
import traceback

from lib import threads

PATIENCE_S = int(os.environ.get("PATIENCE_S") or 180)  # how long a condition may take to come true before a test fails
threading.excepthook = threads.note_error
atexit.register(threads.end_all, PATIENCE_S)


class Skipped(Exception):
    """Raised by a case that cannot run here. Outside a case, it skips the whole script. Its text says why."""


def end_script(kind, error, trace):
    if kind is Skipped:
        print("skipped: %s" % error)
        sys.exit(77)
    sys.__excepthook__(kind, error, trace)


sys.excepthook = end_script


def needs(*programs):
    """Skips the case, or the script, unless all these programs are installed."""
    for program in programs:
        if not shutil.which(program):
            raise Skipped("%s is not installed" % program)


def restore_signals():
    """nohup and a job in the background ignore these signals, and the programs that a test starts would inherit that."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP:
        signal.signal(number, signal.SIG_DFL)


restore_signals()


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


def open_watch(server, path, query="wait=true&stream=true", headers="", **how):
    """HEADERS are whole lines. Without any, the server takes the caller for copse's own client."""
    s = server.connect(**how)
    s.sendall(("GET /v2/keys%s?%s HTTP/1.1\r\nHost: a\r\n%s\r\n" % (path, query, headers)).encode())
    return s


def check_names(names, known=()):
    """Ends the test if one of NAMES is not among the KNOWN names of its cases."""
    unknown = [name for name in names if name not in known]
    if unknown:
        sys.exit("there is no case %s. The cases are:\n  %s" % (", ".join(unknown), "\n  ".join(known) or "none; the test runs as a whole"))


def cases(module=None):
    """The functions of the running script, or of MODULE, whose names begin with test_, in the order in which they are written."""
    module = module or sys.modules["__main__"]
    return [f for name, f in vars(module).items() if name.startswith("test_") and f.__module__ == module.__name__]


def make_case(name, function, *args):
    """A case for a row of a table, which calls FUNCTION with ARGS. NAME becomes one word, so that a command line can choose it."""
    def case():
        function(*args)
    case.__name__ = re.sub(r"[^\w./-]+", "_", name)
    return case


def name_of(test):
    return test.__name__.removeprefix("test_")


def failure_report(name, error):
    """The traceback, whose last line names the case. The message comes only once, because it can be long."""
    last = "".join(traceback.format_exception_only(error))
    trace = "".join(traceback.format_exception(error)).removesuffix(last)
    return "%sFAIL %s: %s" % (trace, name, last.removeprefix("AssertionError: "))


def run(tests=None, names=None, jobs=1, args=(), each=None):
    """Calls the cases of the script, or TESTS, with ARGS. JOBS of them run side by side, so write the longest first. NAMES, or else
    the command line, can choose some; test_ may be left out. If EACH is given, a case runs within `with EACH() as x`, and gets x.
    Prints "N passed, N failed, N skipped" and returns the exit code: 77 if all were skipped."""
    tests = cases() if tests is None else tests
    names = [name.removeprefix("test_") for name in (sys.argv[1:] if names is None else names)]
    check_names(names, [name_of(t) for t in tests])
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        jobs = (jobs + 1) // 2  # with many slow members at a time, none finds the time to become leader
    left = [t for t in reversed(tests) if not names or name_of(t) in names]
    passed, failed, skipped = [], [], []

    def work():
        while True:
            try:
                test = left.pop()
            except IndexError:
                return
            begin = time.monotonic()
            try:
                with threads.checked(), contextlib.ExitStack() as stack:
                    test(*args, *([stack.enter_context(each())] if each else []))
                passed.append(test)
                sys.stdout.write("ok   %s (%.1f s)\n" % (name_of(test), time.monotonic() - begin))
            except Skipped as why:
                skipped.append(test)
                sys.stdout.write("skipped: %s: %s\n" % (name_of(test), why))
            except (Exception, SystemExit) as e:  # pylint: disable=broad-except  # whatever it is, this has not passed
                failed.append(test)
                sys.stdout.write(failure_report(name_of(test), e))
            sys.stdout.flush()
    workers = [threading.Thread(target=work) for _ in range(jobs - 1)]
    for t in workers:
        t.start()
    work()
    for t in workers:
        t.join()
    print("%d passed, %d failed, %d skipped" % (len(passed), len(failed), len(skipped)))
    return 1 if failed else 0 if passed else 77 if skipped else 1
