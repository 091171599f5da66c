"""One member of copse, for the benchmarks of its client."""
import contextlib
import http.client
import subprocess
import tempfile
import time
from typing import Iterator

from parts.servers import Ports, die_with_parent

PORTS = Ports(25000)


@contextlib.contextmanager
def member(copse: str) -> Iterator[http.client.HTTPConnection]:
    port, peer_port = PORTS.get(), PORTS.get()
    url = "http://127.0.0.1:%d" % port
    with tempfile.TemporaryDirectory(prefix="copse-bench-") as data, \
            subprocess.Popen([copse, "serve", "--data-dir", data, "--listen-client-urls", url, "--advertise-client-urls", url,
                              "--listen-peer-urls", "http://127.0.0.1:%d" % peer_port, "--log-level", "error"],
                             preexec_fn=die_with_parent) as process:
        try:
            while subprocess.run([copse, "--endpoints", url, "set", "/other", "1"], capture_output=True, check=False).returncode:
                assert process.poll() is None, "the server does not start"
                time.sleep(0.05)
            yield http.client.HTTPConnection("127.0.0.1", port)
        finally:
            process.kill()
