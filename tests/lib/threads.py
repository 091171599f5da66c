"""Ends the threads of a test before Python ends. A daemon thread that still prints at that point aborts the interpreter."""
import gc
import os
import socket
import sys
import threading
import time
import traceback


def others():
    return [thread for thread in threading.enumerate() if thread is not threading.current_thread()]


def end_all(patience_s):
    """Shuts down all sockets, which wakes the servers and relays of the test, and waits for their threads. A thread that
    goes on fails the test."""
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
    if left:
        os._exit(1)
