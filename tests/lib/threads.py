"""Keeps the errors of a test's threads, which Python would only print. Also ends those threads before Python ends, because a daemon
thread that still prints at that point aborts the interpreter."""
import contextlib
import gc
import os
import socket
import sys
import threading
import time
import traceback

errors = []  # the exceptions that have ended a thread


def note_error(event):
    """Is the threading.excepthook. It prints at once, because the case may now wait in vain for that thread."""
    errors.append(event.exc_value)
    print("A thread has failed:\n" + "".join(traceback.format_exception(event.exc_value)), end="", file=sys.stderr, flush=True)


@contextlib.contextmanager
def checked():
    """Fails if a thread fails meanwhile. Cases can share a thread, such as that of a mock, so this hits all that run at the time."""
    before = len(errors)
    yield
    if len(errors) > before:
        raise AssertionError("a thread has failed while this case ran: %r" % errors[before])


def others():
    return [thread for thread in threading.enumerate() if thread is not threading.current_thread()]


def end_all(patience_s):
    """Shuts down all sockets, which wakes the servers and relays of the test, and waits for their threads. A thread that
    goes on fails the test, and so does one that has failed, even outside a case."""
    threading.excepthook = lambda _: None  # the cases are over, and errors now come from the shutdown
    deadline = time.monotonic() + patience_s
    while others() and time.monotonic() < deadline:
        for item in gc.get_objects():
            if isinstance(item, socket.socket):
                try:
                    socket.socket.shutdown(item, socket.SHUT_RDWR)
                except OSError:
                    pass  # closed, or never connected
        for thread in others():
            thread.join(0.05)
    left = others()
    for thread in left:
        frame = sys._current_frames().get(thread.ident)
        print("FAIL the thread %s outlives the test:\n%s" % (thread.name, "".join(traceback.format_stack(frame))), flush=True)
    if errors:
        print("FAIL a thread has ended with %r" % errors[0], flush=True)
    if left or errors:
        os._exit(1)
