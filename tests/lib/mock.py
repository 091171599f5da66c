"""Servers whose responses a test chooses."""
import contextlib
import http.server
import socket
import ssl
import threading


def shut_down(s):
    """Unlike close, this wakes a thread that waits for the socket."""
    with contextlib.suppress(OSError):
        s.shutdown(socket.SHUT_RDWR)


class Listener(contextlib.AbstractContextManager):
    """Calls self.serve(connection) in a new thread for each connection, and closes it afterwards. It begins at once, so a subclass
    sets its attributes first."""

    def __init__(self, port=0):
        self.listener = socket.create_server(("127.0.0.1", port), backlog=1024)
        self.port = self.listener.getsockname()[1]
        self.url = "http://127.0.0.1:%d" % self.port
        self.accepted = 0
        threading.Thread(target=self._accept, daemon=True).start()

    def __exit__(self, *_):
        self.close()

    def close(self):
        shut_down(self.listener)
        self.listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.start(self.listener.accept()[0])

    def start(self, connection):
        def serve():
            with connection, contextlib.suppress(OSError):  # the client may leave at any time
                self.serve(connection)
        self.accepted += 1
        threading.Thread(target=serve, daemon=True).start()


class Request(http.server.BaseHTTPRequestHandler):
    """Has command, path, headers and body. Raw bytes can be written to wfile."""

    def setup(self):
        super().setup()
        self.protocol_version = "HTTP/1.1" if self.server.keeps_connections else "HTTP/1.0"

    def log_message(self, *_):
        pass

    def do_GET(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))) if self.server.reads_bodies else None
        self.server.answer(self)

    do_PUT = do_POST = do_PATCH = do_DELETE = do_CONNECT = do_GET

    def reply(self, status, body="", *headers):
        """HEADERS are pairs. If BODY is None, only a head without a length is sent."""
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        body = body.encode() if isinstance(body, str) else body
        if body is not None:
            self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body or b"")


class Mock(Listener):
    """An HTTP server. ANSWER, or the method of a subclass, gets each Request. With TLS, the files of a certificate and its key, it
    serves https."""
    keeps_connections, reads_bodies = False, True

    def __init__(self, answer=None, port=0, tls=None):
        self.answer = answer or self.answer
        self.tls_context = tls and ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        if tls:
            self.tls_context.load_cert_chain(*tls)
        super().__init__(port)
        self.url = self.url.replace("http", "https") if tls else self.url

    def serve(self, connection):
        with self.tls_context.wrap_socket(connection, server_side=True) if self.tls_context else contextlib.nullcontext(connection) as s:
            Request(s, None, self)
            s.shutdown(socket.SHUT_WR)  # with unread bytes, the close alone would be a reset
