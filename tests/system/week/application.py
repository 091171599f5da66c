"""The application of doc/deliver-from-git.md. It reads its settings once, needs two seconds to start, and fails without its directory."""
import contextlib
import os
import signal
import socket
import sys
import time

signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
time.sleep(2)
os.chdir(os.environ["data"])
with socket.create_server(("", 9000)) as listener:
    while True:
        with contextlib.suppress(ConnectionError), listener.accept()[0] as client:
            client.recv(4096)
            client.sendall(b"HTTP/1.0 200 OK\r\n\r\n%s\n" % os.environb[b"banner"])
