"""A relay and a TLS proxy between a client and its member."""
import contextlib
import subprocess

from lib.harness import needs
from lib.member import Member, Proxy, free_url
from lib.mock import Mock


@contextlib.contextmanager
def relay(m, on_transaction):
    """Gives the options of a client that reaches M through it. ON_TRANSACTION gets a function that passes the request on, and returns
    the response, or None to drop the connection."""
    def answer(request):
        if request.command == "GET":
            response = m.ask("GET", request.path, headers=dict(request.headers))
        else:
            response = on_transaction(lambda: m.ask(request.command, request.path, request.body))
        if response:
            request.reply(response.status, response.body, *((name, response.headers.get(name, "")) for name in ("ETag", "X-Etcd-Index")))
    with Mock(answer) as server:
        yield "--endpoints", server.url


def behind_tls_proxy():
    """Returns a member and a proxy, which have yet to start, and the options of a client that reaches the proxy over TLS."""
    needs("openssl")
    https, m = free_url().replace("http", "https"), Member()
    certificate, key = m.dir + "/certificate", m.dir + "/key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key], capture_output=True, check=True)
    p = Proxy("--cert-file", certificate, "--key-file", key, of=[m])
    p.flags += ["--listen-client-urls", p.url + "," + https]
    return m, p, ["--endpoints", https, "--ca-file", certificate]
