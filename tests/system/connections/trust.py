#!/usr/bin/env python3
# suites: release
"""Which certificates each kind of outgoing connection accepts, under each setting. TABLE, at the end, says so."""
import pathlib
import sys
import tempfile

from lib.harness import run, wait_for
from lib.member import Member, Proxy
from lib.mock import Mock
from system.connections.helpers.trust_rig import (ISSUERS, Switch, case, certificates, client_sync, files_of, member_joins,
                                                  the_system_store_is_replaced)


# ---- the kinds of connection: each has all servers called, and returns a part of the path that it asks for ----

def command(words):
    def call(row):
        row.client(row.urls, "--no-sync " + words)
        return "/"
    call.__name__ = words.split()[0].replace("-", "_")
    return call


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
    """Without --forever and --recursive, the watch would open one more connection at once, to read its key."""
    for switch in row.switches(row.trusted_mock(lambda request: request.rfile.read(1))):
        row.client([switch.url], "--no-sync --timeout 1s watch --forever --recursive /k")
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


if __name__ == "__main__":
    with certificates():
        sys.exit(run([the_system_store_is_replaced, *(case(*line) for line in TABLE)], jobs=2))
