#!/usr/bin/env python3
# suites: release
"""A table of settings. For each row, a stranger on another host calls the client port and the peer port without credentials.
The log must warn of each port that lets the stranger past a protection, and of no other."""
import collections
import contextlib
import itertools
import os
import ssl
import subprocess
import sys
import tempfile

from lib import quick_passwords
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, Skipped, needs, run
from lib.member import Member
from lib.own_network import own_network
from lib.probes import needs_links

HOST = "10.0.0.1"
COLUMNS = {
    "where": ("address", "urls", "local_peer_url"),
    "accounts": ("open", "accounts"),
    "clients": ("http", "certificates", "certificates_beside_http", "certificates_but_http"),
    "peers": ("http", "tls_without_ca", "certificates"),
    "members": (1, 3),
}
Row = collections.namedtuple("Row", COLUMNS)
Site = collections.namedtuple("Site", "certs stranger")


class Host(Member):
    def configure(self, row, certs):
        ports = self.port, int(self.peer.rpartition(":")[2])
        schemes = {"certificates": ["https"], "certificates_beside_http": ["https", "http"]}.get(row.clients, ["http"])
        client_urls = ["%s://%s:%d" % (scheme, HOST, ports[0]) for scheme in schemes]
        self.url = client_urls[0]
        self.peer = "%s://%s:%d" % ("http" if row.peers == "http" else "https", "127.0.0.1" if row.where == "local_peer_url" else HOST,
                                    ports[1])
        if row.where == "address":
            self.flags += ["--address", "%s:%d:%d" % (HOST, *ports)]
        else:
            self.flags += ["--advertise-client-urls", self.url, "--listen-peer-urls", self.peer, "--initial-advertise-peer-urls", self.peer]
        if row.where != "address" or row.clients.endswith("_http"):
            self.flags += ["--listen-client-urls", ",".join(client_urls)]
        if row.clients != "http":
            self.flags += ["--cert-file", certs + "/server.pem", "--key-file", certs + "/server-key.pem",
                           "--trusted-ca-file", certs + "/ca.pem", "--client-cert-auth"]
        if row.peers != "http":
            self.flags += ["--peer-auto-tls"] if row.peers == "tls_without_ca" else [
                "--peer-cert-file", certs + "/peer.pem", "--peer-key-file", certs + "/peer-key.pem", "--peer-trusted-ca-file", certs + "/ca.pem"]
        if schemes[0] == "https":
            self.tls_context = ssl.create_default_context(cafile=certs + "/ca.pem")
            self.tls_context.load_cert_chain(certs + "/client.pem", certs + "/client-key.pem")

    def words(self, cluster, flags):
        return ["serve", "--name", self.name, "--data-dir", self.data, "--initial-cluster", cluster, *self.flags, *flags]


def stranger_gets(site, url, path):
    """Whether the port of URL serves PATH to the other host, with or without TLS."""
    urls = ["%s://%s:%s%s" % (scheme, HOST, url.rpartition(":")[2], path) for scheme in ("http", "https")]
    done = subprocess.run([*site.stranger, "curl", "-sk", "--noproxy", "*", "-m", str(PATIENCE_S), "-w", "\nstatus %{http_code}\n", *urls],
                          capture_output=True, check=False)
    assert done.stdout.count(b"\nstatus ") == 2, done
    return b"\nstatus 200\n" in done.stdout


def try_row(site, row):
    has_accounts, has_certificates = row.accounts == "accounts", row.clients != "http"
    with Cluster(row.members, member=Host) as c:
        m = c.all[0]
        for each in c.all:
            each.configure(row, site.certs)
        c.launch(m)
        m.logs("server.serving")
        first_lines = m.log()  # one of three has no leader yet
        for other in c.all[1:]:
            c.launch(other)
        for each in c.all:
            each.wait_healthy()
        m.put("/secret")
        if has_accounts:
            m.enable_accounts()
        reaches_client_port = stranger_gets(site, m.url, "/version")
        reaches_peer_port = stranger_gets(site, m.peer, "/members")
        assert reaches_client_port == (row.clients != "certificates")
        assert reaches_peer_port == (row.peers != "certificates" and row.where != "local_peer_url")
        assert stranger_gets(site, m.url, "/v2/keys/secret") == (reaches_client_port and not has_accounts)
        assert m.stop() == 0
        assert first_lines.count("warn tls.plain_url") == (reaches_client_port and has_certificates)
        takes_members = reaches_peer_port and row.members > 1
        assert first_lines.count("warn auth.peer_port_is_open") == (takes_members and has_certificates)
        assert m.log().count("warn auth.peer_port_is_open") == (takes_members and (has_certificates or has_accounts))


def rows():
    """All combinations, except that a local peer URL and unusual client URLs are tried on one member only, to save time."""
    for row in itertools.starmap(Row, itertools.product(*COLUMNS.values())):
        if row.where == "local_peer_url":
            if row.members == 1 and row.peers == "http":
                yield row
        elif row.members == 1 or not row.clients.endswith("_http"):
            yield row


def case_of(row):
    def case(site):
        try_row(site, row)
    case.__name__ = "-".join(map(str, row))
    return case


@contextlib.contextmanager
def two_hosts():
    """This process becomes the host of the servers. The stranger has a second network namespace."""
    needs("openssl", "curl", "ip", "unshare", "nsenter")
    with tempfile.TemporaryDirectory() as top:
        if not own_network(top):
            raise Skipped("no network of its own")
        needs_links()
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", top + "/certs", HOST], check=True, capture_output=True)
        with subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; read -r _"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            stranger = "nsenter -t %d -n" % holder.pid
            assert holder.stdout.readline(), "unshare fails"
            subprocess.run(f"""set -e
                ip link add here type veth peer name there netns {holder.pid}; ip addr add {HOST}/24 dev here; ip link set here up
                {stranger} ip addr add 10.0.0.9/24 dev there; {stranger} ip link set there up""", shell=True, check=True)
            yield Site(top + "/certs", stranger.split())


if __name__ == "__main__":
    quick_passwords.use()
    with two_hosts() as hosts:
        sys.exit(run([case_of(row) for row in rows()], jobs=4, args=[hosts]))
