"""Finds out which certificates an outgoing connection accepts.

One mock server shows each certificate. A connection has accepted it if a request arrives. The system's trust store is replaced in a
mount namespace, so the machine's stays as it is. Where no namespace can be made, the certificate "system" is left out."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from lib.background import Background
from lib.harness import Skipped, needs, wait_for
from lib.member import PATIENT, Member, Proxy, environment, free_url
from lib.mock import Mock
from lib.own_network import own_mounts, own_network
from lib.relay import Relay

# The name of each certificate, and its CA. Settings name "ours" and "other", and only SSL_CERT_FILE or SSL_CERT_DIR names "variable".
ISSUERS = {"valid": "ours", "revoked": "ours", "expired": "ours", "misnamed": "ours",
           "other": "other", "foreign": "foreign", "system": "system", "variable": "variable"}
HASTY = "--heartbeat-interval", "10", "--election-timeout", "50"  # a stream is opened for the first message
STORE = "/etc/ssl/certs"
ROUNDS = 10


def files_of(name):
    return "%s/%s.pem" % (ISSUERS[name], name), "%s/%s-key.pem" % (ISSUERS[name], name)


class Server(Mock):
    """Refuses each request as a full member does, so that the caller goes on to the next server."""

    def __init__(self, name):
        self.name = name
        self.forget()
        super().__init__(tls=files_of(name))

    def forget(self):
        self.paths, self.ended = [], []

    def serve(self, connection):
        ended = self.ended
        try:
            super().serve(connection)
        finally:
            ended.append(connection)

    def answer(self, request):
        self.paths.append(request.path)
        request.reply(503, "too many connections\n")


class Switch(Relay):
    """Leads to the port FIRST until that has responded, and new connections then to SERVER. So it tests a connection that is made only
    after another one has worked."""

    def __init__(self, first, server):
        self.server = server
        super().__init__(("127.0.0.1", first))
        self.url = self.url.replace("http", "https")

    def start(self, connection):
        """A caller that has lost patience with its first connection opens a second, which must not overtake the first."""
        wait_for(lambda: self.target[1] == self.server.port or not self.count_open(), "a response on the first connection")
        super().start(connection)

    def rewrite(self, data):
        self.target = "127.0.0.1", self.server.port
        return data


class Row(contextlib.ExitStack):
    """The servers and processes for one setting. A word such as A=b in the SETTING is a variable."""

    def __init__(self, setting, trusted):
        super().__init__()
        self.flags = [word for word in setting.split() if not word[0].isupper()]
        self.variables = dict(word.split("=") for word in setting.split() if word[0].isupper())
        self.trusted = trusted & set(ISSUERS)
        self.servers = [self.enter_context(Server(name)) for name in ISSUERS]
        self.urls = [server.url for server in self.servers]
        self.peers = ",".join("%s=%s" % (server.name, server.url) for server in self.servers)

    def client(self, urls, words, **variables):
        return self.enter_context(Background([os.environ["COPSE"], *PATIENT, *self.flags, "--endpoints", ",".join(urls), *words.split()],
                                             env=environment(**self.variables, **variables)))

    def member(self, kind=Member):
        """It is not started. It may end as it likes, because its peers refuse everything."""
        m = kind(*HASTY, *self.flags, top=tempfile.mkdtemp(dir="."))
        self.callback(lambda: m.process and m.kill())
        if any(flag in self.flags for flag in ("--peer-cert-file", "--peer-auto-tls")):
            m.peer = m.peer.replace("http", "https")
        return m

    def founder(self, *flags):
        m = self.member()
        return m.launch("default=%s,%s" % (m.peer, self.peers), *flags, **self.variables)

    def restarted_founder(self, *flags):
        m = self.founder()
        wait_for(lambda: m.try_ask("GET", "/version").status, "the member does not serve")
        m.kill()
        for server in self.servers:
            server.forget()
        m.launch("default=%s,%s" % (m.peer, self.peers), *flags, **self.variables)

    def proxy(self, urls):
        """It learns over plain HTTP that the members have these client URLS."""
        members = [{"id": n, "name": "m%d" % n, "peerURLs": [], "clientURLs": [url]} for n, url in enumerate(urls, 1)]
        peer = self.enter_context(Mock(lambda request: request.reply(200, json.dumps(members), ("X-Etcd-Cluster-Id", "c1"))))
        members[0]["peerURLs"] = [peer.url]
        proxy = self.member(Proxy)
        if any(flag in self.flags for flag in ("--cert-file", "--auto-tls")):
            proxy.flags += ["--listen-client-urls", "%s,%s" % (proxy.url, free_url().replace("http", "https"))]
        proxy.launch("m1=" + peer.url, **self.variables)
        wait_for(lambda: (proxy.read("/v2/config/local/proxy") or {}).get("endpoints"), "the proxy finds no member")
        return proxy

    def lister(self):
        """Returns the URL of a server without TLS that advertises ours."""
        listing = json.dumps({"members": [{"id": server.name, "clientURLs": [server.url]} for server in self.servers]})
        return self.enter_context(Mock(lambda request: request.reply(200, listing))).url

    def trusted_mock(self, answer):
        return self.enter_context(Mock(answer, tls=files_of(min(self.trusted))))

    def switches(self, first):
        return [self.enter_context(Switch(first.port, server)) for server in self.servers]

    def has_reached_all(self):
        return all(server.paths or server.ended for server in self.servers)

    def accepted(self, path):
        """Returns the names of the servers that were asked for PATH. Fails if one that is not trusted has got any request."""
        wait_for(self.has_reached_all, "a connection to each server")
        wrong = {server.name for server in self.servers if server.paths} - self.trusted
        assert not wrong, "it accepts %s" % sorted(wrong)
        return {server.name for server in self.servers if server.paths and path in server.paths[0]}


def client_sync(row):
    row.client(row.urls, "get /k")
    return "/v2/members"


def member_joins(row):
    row.founder("--initial-cluster-state", "existing")
    return "/members"


def check(kind, setting, trusted):
    """Many connections give up a handshake after a second or two, which looks like a refusal. One request proves that a certificate is
    accepted, so the row is repeated until each trusted server has had one. A request to any other server fails the test at once."""
    missing = trusted & set(ISSUERS)
    for _ in range(ROUNDS):
        with Row(setting, trusted) as row:
            missing -= row.accepted(kind(row))
        if not missing:
            return
    raise AssertionError("it refuses %s" % sorted(missing))


def case(kind, settings):
    def test():
        for setting, trusted in settings.items():
            try:
                check(kind, setting, trusted)
            except AssertionError as e:
                raise AssertionError('with "%s": %s' % (setting, e)) from e
    test.__name__ = kind.__name__
    return test


def new_certificate(path, options):
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -out {0}.pem -keyout {0}-key.pem {1}".format(path, options)
    subprocess.run(command.split(), check=True, capture_output=True)


def sign(name, address):
    options = "-subj /CN=valid -CA {0}/ca.pem -CAkey {0}/ca-key.pem -addext basicConstraints=CA:FALSE -addext subjectAltName={1}"
    new_certificate("%s/%s" % (ISSUERS[name], name), options.format(ISSUERS[name], address))


def make_certificates():
    for ca in set(ISSUERS.values()) - {"system"}:
        names = " ".join("%s=%s" % (name, name) for name, issuer in ISSUERS.items() if issuer == ca and name != "misnamed")
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", ca], env=environment(DEV_CERTS=names), check=True, capture_output=True)
    sign("misnamed", "DNS:elsewhere.test")
    # All CAs of dev-certs have one name, and OpenSSL searches no directory for a name that it has found in a file.
    os.mkdir("system")
    new_certificate("system/ca", "-subj /CN=system")
    sign("system", "IP:127.0.0.1")
    for ca in "system", "variable":
        os.mkdir(ca + "/trusted")
        shutil.copy(ca + "/ca.pem", ca + "/trusted/ca-certificates.crt")
        subprocess.run(["openssl", "rehash", ca + "/trusted"], check=True)  # for a libcurl with OpenSSL


def the_system_store_is_replaced():
    if "system" not in ISSUERS:
        raise Skipped("no namespace can be made, or the system's store is not in " + STORE)


@contextlib.contextmanager
def certificates():
    """Enters a directory that has all certificates, and replaces the system's store if it can."""
    needs("openssl", "mount")
    for name in "SSL_CERT_FILE", "SSL_CERT_DIR":
        os.environ.pop(name, None)
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        make_certificates()
        if pathlib.Path(STORE, "ca-certificates.crt").exists() and (own_network(top) or own_mounts()):
            subprocess.run(["mount", "--bind", "system/trusted", STORE], check=True)
        else:
            del ISSUERS["system"]
        yield
