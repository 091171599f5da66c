"""What the tests of TLS share: certificates in a directory of their own, and a server that has one."""
import contextlib
import os
import shutil
import socket
import ssl
import subprocess
import tempfile

from lib.harness import PATIENCE_S, head_of
from lib.member import Member
from lib.ports import free_port

TOOL = os.path.join(os.environ.get("TOP_SRCDIR", os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../..")),
                    "tools", "dev-certs")
here = tempfile.mkdtemp(prefix="copse-tls-")


def remove_certificates():
    shutil.rmtree(here)


def make(directory, certificates=None, days=None):
    env = dict(os.environ)
    if certificates:
        env["DEV_CERTS"] = certificates
    if days:
        env["DEV_CERTS_DAYS"] = str(days)
    done = subprocess.run([TOOL, directory], env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout.decode()


def certs(name, authority="ours"):
    """Certificate and key of NAME."""
    base = os.path.join(here, authority, name)
    return base + ".pem", base + "-key.pem"


def ca(authority="ours"):
    return os.path.join(here, authority, "ca.pem")


class TlsServer(Member):
    """Serves http on port and https on tls_port."""

    def __init__(self, *flags, server=None):
        self.tls_port = free_port()
        self.cert, self.key = server or certs("server")
        plain = free_port()
        super().__init__("--listen-client-urls", "http://127.0.0.1:%d,https://127.0.0.1:%d" % (plain, self.tls_port),
                         "--advertise-client-urls", "https://127.0.0.1:%d" % self.tls_port,
                         "--cert-file", self.cert, "--key-file", self.key, *flags)
        self.port = plain

    def context(self, who=None, authority="ours"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(ca(authority))
        if who:
            context.load_cert_chain(*who)
        return context

    def tls(self, context=None, session=None, patience_s=PATIENCE_S):
        s = socket.create_connection(("127.0.0.1", self.tls_port), timeout=patience_s)
        try:
            return (context or self.context()).wrap_socket(s, server_hostname="localhost", session=session)
        except (OSError, ssl.SSLError):
            s.close()
            raise

    def get(self, context=None, path="/v2/keys/", **how):
        """Status of a request over TLS, or the exception that came instead."""
        try:
            with self.tls(context, **how) as s:
                s.sendall(("GET %s HTTP/1.1\r\nHost: a\r\n\r\n" % path).encode())
                return head_of(s)[0]
        except (OSError, ssl.SSLError) as e:
            return e

    def certificate_end(self):
        out = subprocess.run(["openssl", "x509", "-in", self.cert, "-noout", "-enddate"], stdout=subprocess.PIPE,
                             check=True)
        return out.stdout.decode().strip().partition("=")[2]

    def connections(self):
        metrics = self.ask("GET", "/metrics")[1].decode()
        return int(metrics.partition("\ncopse_http_connections ")[2].split()[0])

    def lines(self, event):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return [line for line in f if " %s " % event in line]


def hello(version=None):
    """The first message of a handshake. VERSION: the only one that it offers."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if version:
        context.set_ciphers("ALL:@SECLEVEL=0")
        context.minimum_version = context.maximum_version = version
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = context.wrap_bio(incoming, outgoing)
    with contextlib.suppress(ssl.SSLWantReadError):
        session.do_handshake()
    return outgoing.read()
