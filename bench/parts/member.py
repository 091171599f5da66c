"""One member of copse, for the benchmarks of its client."""
import contextlib
import http.client
import ssl
import subprocess
import tempfile
import time
from typing import Iterator

from parts.servers import Ports, die_with_parent

PORTS = Ports(25000)


def connect(port: int, certificates: str | None) -> http.client.HTTPConnection:
    if certificates is None:
        return http.client.HTTPConnection("127.0.0.1", port)
    context = ssl.create_default_context(cafile=certificates + "/ca.pem")
    context.load_cert_chain(certificates + "/client.pem", certificates + "/client-key.pem")
    return http.client.HTTPSConnection("127.0.0.1", port, context=context)


def takes_writes(connection: http.client.HTTPConnection) -> bool:
    with contextlib.closing(connection), contextlib.suppress(ConnectionError):
        connection.request("PUT", "/v2/keys/other?value=1")
        return connection.getresponse().status < 300
    return False


@contextlib.contextmanager
def member_and_pid(copse: str, certificates: str | None = None) -> Iterator[tuple[http.client.HTTPConnection, int]]:
    """With CERTIFICATES, a directory that tools/dev-certs has filled, it speaks TLS and requires a certificate of each client."""
    port, peer_port = PORTS.get(), PORTS.get()
    url = "%s://127.0.0.1:%d" % ("https" if certificates else "http", port)
    tls = ["--cert-file", certificates + "/server.pem", "--key-file", certificates + "/server-key.pem",
           "--trusted-ca-file", certificates + "/ca.pem"] if certificates else []
    with tempfile.TemporaryDirectory(prefix="copse-bench-") as data, \
            subprocess.Popen([copse, "serve", "--data-dir", data, "--listen-client-urls", url, "--advertise-client-urls", url,
                              "--listen-peer-urls", "http://127.0.0.1:%d" % peer_port, "--log-level", "error", *tls],
                             preexec_fn=die_with_parent) as process:
        try:
            connection = connect(port, certificates)
            while not takes_writes(connection):
                assert process.poll() is None, "the server does not start"
                time.sleep(0.05)
            yield connection, process.pid
        finally:
            process.kill()


@contextlib.contextmanager
def member(copse: str, certificates: str | None = None) -> Iterator[http.client.HTTPConnection]:
    with member_and_pid(copse, certificates) as (connection, _):
        yield connection
