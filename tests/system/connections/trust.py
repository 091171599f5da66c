#!/usr/bin/env python3
# suites: slow
"""Which certificates each kind of outgoing connection accepts, under each setting. TABLE, at the end, says so.

One mock server shows each certificate. A connection has accepted it if a request arrives. The system's trust store is replaced in a
mount namespace, so the machine's stays as it is. Where no namespace can be made, the certificate "system" is left out."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from lib.background import Background
from lib.harness import Skipped, needs, run, wait_for
from lib.member import PATIENT, Member, Proxy, environment, free_url
from lib.mock import Mock
from lib.own_network import own_network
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


# ---- the kinds of connection: each has all servers called, and returns a part of the path that it asks for ----

def command(words):
    def call(row):
        row.client(row.urls, "--no-sync " + words)
        return "/"
    call.__name__ = words.split()[0].replace("-", "_")
    return call


def client_sync(row):
    row.client(row.urls, "get /k")
    return "/v2/members"


def client_choice(row):
    lister = row.lister()
    wait_for(lambda: row.client([lister], "get /k").ended() and row.has_reached_all(), "a connection to each server")
    return "/v2/members"


def cluster_health(row):
    row.client([row.lister()], "cluster-health")
    return "/health"


def client_redirect(row):
    for url in row.urls:
        front = row.enter_context(Mock(lambda request, url=url: request.reply(307, "", ("Location", url + request.path))))
        row.client([front.url], "--no-sync get /k")
    return "/v2/keys"


def client_check_of_a_silent_server(row):
    """Without --recursive, the watch would open one more connection at once, to ask whether its key is a directory."""
    for switch in row.switches(row.trusted_mock(lambda request: request.rfile.read(1))):
        row.client([switch.url], "--no-sync --timeout 1s watch --recursive /k")
    return "/version"


def client_through_an_https_proxy(row):
    for url in row.urls:
        row.client(["http://member.test:2379"], "--no-sync get /k", http_proxy=url, HTTP_PROXY=url, no_proxy="", NO_PROXY="")
    return "http://member.test:2379/"


def after_a_member_refuses(row, request_line, words):
    """A real member serves the command until it refuses this request, which then goes to the other endpoints."""
    member = row.enter_context(Member())
    member.put("/web/a")
    refusals = []

    def answer(request):
        if request.requestline.startswith(request_line):
            refusals.append(request.path)
            request.reply(503, "too many connections\n")
        else:
            response = member.ask(request.command, request.path, request.body or None, dict(request.headers))
            request.reply(*response, *(pair for pair in response.headers.items() if pair[0].lower().startswith(("x-", "etag", "content-type"))))
    row.client([row.enter_context(Mock(answer)).url, *row.urls], "--no-sync " + words)
    wait_for(lambda: len(refusals) >= 2, "a round through all endpoints")
    return "/"


def lease_renewal(row):
    return after_a_member_refuses(row, "PUT /v2/leases", "register --ttl 3 /k v")


def lock_of_pull(row):
    """Only a machine that has files already takes the lock."""
    dest = pathlib.Path(tempfile.mkdtemp(dir="."), "a")
    dest.write_text("old")
    return after_a_member_refuses(row, "POST /v2/leases", "pull --watch --lock /l --reload true /web/a %s" % dest)


def member_joins(row):
    row.founder("--initial-cluster-state", "existing")
    return "/members"


def member_stream(row):
    row.restarted_founder()
    return "/stream"


def member_is_forced_alone(row):
    row.restarted_founder("--force-new-cluster")
    return "/members"


def member_snapshot(row):
    """The new members are real, and join one at a time, so that only the leader calls. After a start, the leader has no entries from before its snapshot."""
    leader = row.member().start("--snapshot-count", "2")
    wait_for(lambda: leader.put("/k") and "snapshot.taken" in leader.log(), "a snapshot")
    assert leader.stop() == 0
    leader.start()
    for server in row.servers:
        m = row.member()
        m.name, listen = server.name, m.peer.replace("http", "https")
        m.peer = row.enter_context(Switch(int(listen.rpartition(":")[2]), server)).url
        added = leader.ask("POST", "/v2/members", {"peerURLs": [m.peer]}).json
        m.flags = PEER_CERT.split()
        m.launch("default=%s,%s=%s" % (leader.peer, m.name, m.peer), "--initial-cluster-state", "existing", "--listen-peer-urls", listen)
        wait_for(lambda server=server: server.paths or server.ended, "the leader sends no snapshot")
        m.kill()
        leader.ctl("member", "remove", added["id"])
    return "/snapshot"


def discovery(row):
    for url in row.urls:
        m = row.member()
        m.cluster_flag = "--discovery"
        m.launch(url + "/token", **row.variables)
    return "/token"


def proxy_asks_for_members(row):
    row.member(Proxy).launch(row.peers, **row.variables)
    return "/members"


def proxy_request(row):
    proxy = row.proxy(row.urls)
    for server in row.servers:
        server.answer = lambda request, server=server: server.paths.append(request.path)  # without a response, a read goes on
    wait_for(lambda: proxy.try_ask("GET", "/v2/keys/k") and row.has_reached_all(), "a request to each server")
    return "/v2/keys"


def proxy_probe(row):
    """It follows a request that has got no response."""
    for switch in row.switches(row.trusted_mock(lambda request: None)):
        row.proxy([switch.url]).try_ask("PUT", "/v2/keys/k", "value=v")
    return "/version"


# ---- the table ----

OURS, SYSTEM, OTHER, ANY = {"valid", "revoked"}, {"system"}, {"other"}, set(ISSUERS)
FILE, DIR = "SSL_CERT_FILE=variable/ca.pem", "SSL_CERT_DIR=variable/trusted"
CERT = "--cert-file %s --key-file %s" % files_of("valid")
PEER_CERT = "--peer-cert-file %s --peer-key-file %s" % files_of("valid")
CA, PEER_CA, CLIENT_CA = "--ca-file ours/ca.pem", "--peer-trusted-ca-file ours/ca.pem", "--trusted-ca-file other/ca.pem"

CLIENTS = {"": SYSTEM, CA: OURS}
CLIENT_SOURCES = {CERT: SYSTEM, CERT + " " + CA: OURS, "COPSE_CLIENT_CA_FILE=ours/ca.pem": OURS, "ETCDCTL_CA_FILE=ours/ca.pem": OURS,
                  "--insecure-discovery": SYSTEM, "COPSE_AUTO_TLS=true": SYSTEM,
                  FILE: SYSTEM | {"variable"}, DIR: SYSTEM | {"variable"}, FILE + " " + CA: OURS, DIR + " " + CA: OURS}
PEERS = {
    "": SYSTEM,
    FILE: SYSTEM | {"variable"},
    PEER_CERT: SYSTEM,
    PEER_CA: OURS,
    " ".join([PEER_CA, FILE, DIR]): OURS,
    " ".join([PEER_CERT, PEER_CA]): OURS,
    " ".join([PEER_CERT.replace("--peer-", "--peer-client-"), PEER_CERT, PEER_CA]): OURS,
    " ".join([PEER_CERT, PEER_CA, "--peer-crl-file ours/crl.pem"]): {"valid"},
    " ".join([PEER_CERT, PEER_CA, "--peer-cert-allowed-cn valid"]): {"valid"},
    "--peer-auto-tls": ANY,
    "--peer-auto-tls " + PEER_CERT: SYSTEM,
    "--peer-auto-tls " + PEER_CA: OURS,
}
# The flags for clients do not count between members.
BESIDE_CLIENTS = {"--auto-tls": SYSTEM, CLIENT_CA: SYSTEM, " ".join(["--auto-tls", CLIENT_CA, PEER_CA]): OURS}
# A proxy uses them for client URLs. If there is none, it uses the flags for peers.
PROXY_TO_CLIENTS = {
    CERT: SYSTEM,
    CLIENT_CA: OTHER,
    " ".join([CERT, PEER_CA]): SYSTEM,
    " ".join([CERT, "--peer-auto-tls"]): SYSTEM,
    " ".join([CERT, CLIENT_CA, PEER_CA, FILE]): OTHER,
    " ".join([CLIENT_CA, "--peer-auto-tls"]): OTHER,
    "--auto-tls": ANY,
    "--auto-tls " + CLIENT_CA: OTHER,
    " ".join(["--auto-tls", CERT, CLIENT_CA]): OTHER,
}
COMMANDS = ("set /k v", "watch /k", "lock /k -- true", "register /k v", "pull /k pulled", "push ours/ca.pem /k", "run /k -- true", "rollout",
            "history /k", "export", "backup saved", "status", "member list", "user list")

TABLE = [
    (member_joins, PEERS | BESIDE_CLIENTS),
    (member_stream, PEERS | BESIDE_CLIENTS),
    (member_is_forced_alone, {"": SYSTEM, PEER_CA: OURS, "--peer-auto-tls": ANY, "--auto-tls --peer-auto-tls " + PEER_CA: OURS}),
    (member_snapshot, {PEER_CA: OURS}),
    (discovery, {"": SYSTEM, FILE: SYSTEM | {"variable"}, "--auto-tls --peer-auto-tls": SYSTEM, PEER_CA + " " + CLIENT_CA: SYSTEM}),
    (proxy_asks_for_members, PEERS | BESIDE_CLIENTS),
    (proxy_request, PEERS | PROXY_TO_CLIENTS),
    (proxy_probe, {PEER_CA: OURS, CLIENT_CA + " --peer-auto-tls": OTHER}),
    (client_sync, CLIENTS | CLIENT_SOURCES),
    (client_choice, CLIENTS),
    (client_redirect, CLIENTS),
    (client_check_of_a_silent_server, {CA: OURS}),
    (client_through_an_https_proxy, {"": SYSTEM, CA: SYSTEM}),
    (cluster_health, CLIENTS),
    (lease_renewal, {CA: OURS}),
    (lock_of_pull, CLIENTS),
    (command("alive"), {"": ANY}),  # it sends no secret, and must work as a health check without any file
    *((command(words), CLIENTS) for words in COMMANDS),
]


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


def make_certificates():
    for ca in set(ISSUERS.values()):
        names = " ".join("%s=%s" % (name, name) for name, issuer in ISSUERS.items() if issuer == ca and name != "misnamed")
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", ca], env=environment(DEV_CERTS=names), check=True, capture_output=True)
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=valid -CA ours/ca.pem -CAkey ours/ca-key.pem "
                   "-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:elsewhere.test "
                   "-out ours/misnamed.pem -keyout ours/misnamed-key.pem".split(), check=True, capture_output=True)
    for ca in "system", "variable":
        os.mkdir(ca + "/trusted")
        shutil.copy(ca + "/ca.pem", ca + "/trusted/ca-certificates.crt")
        subprocess.run(["openssl", "rehash", ca + "/trusted"], check=True)  # for a libcurl with OpenSSL


def the_system_store_is_replaced():
    if "system" not in ISSUERS:
        raise Skipped("no namespace can be made, or the system's store is not in " + STORE)


def main():
    needs("openssl", "mount")
    for name in "SSL_CERT_FILE", "SSL_CERT_DIR":
        os.environ.pop(name, None)
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        make_certificates()
        if pathlib.Path(STORE, "ca-certificates.crt").exists() and own_network(top):
            subprocess.run(["mount", "--bind", "system/trusted", STORE], check=True)
        else:
            del ISSUERS["system"]
        return run([the_system_store_is_replaced, *(case(*line) for line in TABLE)], jobs=2)


if __name__ == "__main__":
    sys.exit(main())
