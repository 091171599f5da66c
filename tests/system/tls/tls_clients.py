#!/usr/bin/env python3
# suites: slow release-address
"""tls_clients.py [TEST...] - clients that real networks have: a fleet that connects at once, Java, names with odd
characters, and etcd v3. Needs no network."""
import contextlib
import ctypes
import os
import resource
import socket
import ssl
import subprocess
import sys
import time

from lib.harness import PATIENCE_S, answer_of, head_of, needs, run, wait_for
from lib.member import Member, Proxy
from system.tls.helpers.tls_server import TlsServer, ca, certs, hello, here, make, remove_certificates

GET = b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n"
HANDSHAKE_S = 10
ALERT = b"\x15"


def test_a_fleet_connects_at_once():
    """800 have sent a part of their hello, and 300 are in their handshake. Only the time limit may cut them."""
    with TlsServer("--workers", "1") as s, contextlib.ExitStack() as stack:
        message, begun = hello(), time.monotonic()
        fleet = [stack.enter_context(socket.create_connection(("127.0.0.1", s.tls_port), PATIENCE_S)) for _ in range(1100)]
        with contextlib.suppress(ConnectionError):
            for c in fleet:
                c.sendall(message[:1])
            for c in fleet[-300:]:
                c.sendall(message[1:])
            for c in fleet[-300:]:
                c.recv(1)
        kept = s.connections()
        assert kept > len(fleet) or time.monotonic() - begun > HANDSHAKE_S - 1, kept


def test_handshakes_are_charged_as_connections():
    """There is no room for 1025. The others get an alert, and room when some have left."""
    with TlsServer("--workers", "1", "--max-memory", "64M") as s:
        with contextlib.ExitStack() as stack:
            message, fleet, begun = hello(), [], time.monotonic()
            for _ in range(1025):
                fleet.append(stack.enter_context(socket.create_connection(("127.0.0.1", s.tls_port), PATIENCE_S)))
                fleet[-1].sendall(message)
            first_bytes = [c.recv(1) for c in fleet]
            assert first_bytes[:700] == [message[:1]] * 700 and set(first_bytes) <= {message[:1], ALERT}, set(first_bytes)
            assert ALERT in first_bytes or time.monotonic() - begun > HANDSHAKE_S - 1
        wait_for(lambda: s.get() == 200, "there is no room again")


def test_one_too_many_gets_503():
    def few_files():
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))

    for flags, prepare in (("--max-connections", "4"), None), ((), few_files):
        s = TlsServer("--workers", "1", *flags)
        s.popen["preexec_fn"] = prepare
        with s:
            context = s.context()
            with contextlib.ExitStack() as crowd:
                status, admitted, refused = 200, 0, 0
                while status == 200:
                    c = crowd.enter_context(s.connect())
                    c.sendall(GET)
                    status = head_of(c)[0]
                    admitted += status == 200
                # A file or connection from the server's start may close only now, and so make room for another client.
                most = 4 if flags else admitted + 4
                while refused < 70:  # more than the server refuses at a time
                    c = crowd.enter_context(s.tls(context))
                    c.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    c.sendall(GET)
                    answer = answer_of(c)
                    admitted += answer[0] == 200
                    assert admitted <= most
                    if answer[0] != 200:
                        assert (answer[0], answer[2]) == (503, b"too many connections\n") and not c.recv(1), answer
                        c.close()
                        refused += 1
                s.logs("http.crowded")
            wait_for(lambda s=s, context=context: s.get(context) == 200, "there is no room again")


class GnutlsClient:
    """Python cannot send alerts of its choice. What is said before `flush` arrives in one piece."""
    CLIENT, CERTIFICATE, WARNING, USER_CANCELED = 2, 1, 1, 90

    def __init__(self, server, version):
        self.library = ctypes.CDLL("libgnutls.so.30")
        self.session, credentials = ctypes.c_void_p(), ctypes.c_void_p()
        self.socket = socket.create_connection(("127.0.0.1", server.tls_port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        assert self.library.gnutls_init(ctypes.byref(self.session), self.CLIENT) == 0
        assert self.library.gnutls_certificate_allocate_credentials(ctypes.byref(credentials)) == 0
        assert self.call("credentials_set", self.CERTIFICATE, credentials) == 0
        assert self.call("priority_set_direct", b"NORMAL:-VERS-ALL:+VERS-TLS" + version, None) == 0
        self.call("transport_set_int2", self.socket.fileno(), self.socket.fileno())
        self.call("handshake_set_timeout", 0)
        assert self.call("handshake") == 0
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)

    def call(self, name, *args):
        return getattr(self.library, "gnutls_" + name)(self.session, *args)

    def put(self, key):
        request = b"PUT /v2/keys%s?value=1 HTTP/1.1\r\nHost: a\r\n\r\n" % key.encode()
        assert self.call("record_send", request, ctypes.c_size_t(len(request))) == len(request)

    def cancel(self):
        assert self.call("alert_send", self.WARNING, self.USER_CANCELED) == 0

    def renegotiate(self):
        assert self.call("handshake") < 0

    def flush(self):
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)


def test_a_request_beside_a_warning_counts():
    with TlsServer() as s:
        for n, (version, steps) in enumerate([(b"1.3", "put cancel"), (b"1.2", "put cancel"), (b"1.2", "put renegotiate")]):
            c, key = GnutlsClient(s, version), "/k%d" % n
            for step in steps.split():
                getattr(c, step)(*[key] if step == "put" else [])
            c.flush()
            wait_for(lambda key=key: s.ask("GET", "/v2/keys" + key).status == 200, "the write is lost: %s, %s" % (version, steps))
            c.socket.close()


def test_a_request_right_after_a_new_key_counts():
    with TlsServer() as s:
        c = GnutlsClient(s, b"1.3")
        with c.socket:
            c.put("/first")
            c.flush()
            assert c.call("record_recv", ctypes.create_string_buffer(4096), ctypes.c_size_t(4096)) != 0
            wait_for(lambda: s.node("/first"), "the first write")
            c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
            assert c.call("session_key_update", 0) == 0
            c.put("/second")
            c.flush()
            wait_for(lambda: s.node("/second"), "the write after the new key")


def test_a_proxy_uses_its_certificate_without_an_https_url():
    files = "--cert-file", certs("server")[0], "--key-file", certs("server")[1]
    with Member(*files) as m, Proxy(*files, of=[m]) as p, Proxy(*files, "--client-cert-auth", "--trusted-ca-file", ca(), of=[m]) as q:
        m.logs("option.no_effect flag=cert-file")
        q.logs("option.no_effect flag=client-cert-auth")
        assert "option.no_effect" not in p.log(), p.log()


def test_a_host_with_an_underscore_is_served():
    with TlsServer() as s:
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            context, session = s.context(), None
            context.check_hostname, context.maximum_version = False, version
            for resumes in False, True:
                with socket.create_connection(("127.0.0.1", s.tls_port), PATIENCE_S) as plain, \
                        context.wrap_socket(plain, server_hostname="db_1", session=session) as c:
                    c.sendall(GET)
                    assert answer_of(c)[0] == 200 and c.session_reused == resumes
                    session = c.session


def certificate_of(subject):
    files = certs("odd")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8", "-subj", subject,
                    "-out", files[0], "-keyout", files[1], "-CA", ca(), "-CAkey", certs("ca")[1], "-addext", "basicConstraints=CA:false"],
                   check=True, capture_output=True)
    return files


def test_the_last_common_name_counts_as_written():
    subjects = {r"/CN=ann\+ci": "ann+ci", "/CN=Doe, John": "Doe, John", "/CN=Users/O=x/CN=ann": "ann", r'/CN=#a\\0"<é>;': r'#a\0"<é>;'}
    for subject, name in subjects.items():
        with TlsServer("--trusted-ca-file", ca(), "--client-cert-allowed-cn", name) as s:
            assert s.get(s.context(certificate_of(subject))) == 200, subject
    with TlsServer("--trusted-ca-file", ca(), "--client-cert-auth") as s:
        s.enable_accounts()
        s.ctl("user", "add", "ann+ci:secret", "--read", "/a")
        s.put("/a")
        for subject, status in (r"/CN=Users/CN=ann\+ci", 200), ("/CN=root/CN=nobody", 401):
            assert s.get(s.context(certificate_of(subject)), "/v2/keys/a") == status, subject


def test_a_client_of_v3_is_named():
    with Member() as m, Proxy(of=[m]) as p:
        for server in m, p:
            for _ in range(3):
                with server.connect() as c:
                    c.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
                    assert head_of(c)[0] == 505
            server.logs("ETCDCTL_API=2")
            for path, names_v2 in ("/v3/kv/range", True), ("/v3beta/kv/put", True), ("/v30", False):
                answer = server.ask("POST", path, {"key": "YQ=="})
                assert answer.status == 404 and ("the etcd v2 API" in answer.text) == names_v2, answer


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    needs("openssl")
    try:
        make(os.path.join(here, "ours"), "server=copse-server")
        sys.exit(run())
    finally:
        remove_certificates()
