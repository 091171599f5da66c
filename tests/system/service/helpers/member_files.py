"""Directories from `copse init`, and how the tests send them to `copse service install`."""
import os

from lib.harness import PATIENCE_S
from system.service.helpers.hosts import CLIENT

EXISTING = "COPSE_INITIAL_CLUSTER_STATE=existing\n"
RENEWAL = "cert.pem ca.pem"
ELSEWHERE = "10.0.0.250"
NOT_IN_USE = "do not use /etc/copse/cert.pem"
BY_HAND = '"Without systemd" in by-hand.md'


class Files:
    """Those of a new cluster with the members m1, m2 and so on at ADDRESSES. `m1` is the directory of the first."""

    def __init__(self, lan, *addresses):
        self.lan, self.dir = lan, lan.top / ("prod-" + os.urandom(4).hex())
        self.m1 = self.dir / "m1"
        self.init(" ".join("m%d=%s" % pair for pair in enumerate(addresses, 1)))

    def init(self, words):
        self.lan.must("copse init %s %s" % (self.dir, words))

    def pipe(self, names=".", member="m1"):
        return "tar -chf - -C %s %s | " % (self.dir / member, names)

    def install(self, host, options="", **what):
        return host.must(self.pipe(**what) + "copse service install " + options)

    def are_refused(self, host, *texts, options="", **what):
        return host.refuses("install " + options, *texts, prefix=self.pipe(**what))

    def are_on(self, host):
        return all((host.settings / path.name).read_bytes() == path.read_bytes() for path in self.m1.iterdir())

    def wait_until_up(self):
        self.lan.must(". %s/admin/env && %s status --wait %ds" % (self.dir, CLIENT, PATIENCE_S))


def new_host(site):
    """Returns a host without any settings, and the files of a single server for it."""
    host = site.host(has_address=False)
    return host, Files(site.lan, host.address)


def running_member(site):
    host, files = new_host(site)
    files.install(host, "--new-cluster")
    return host, files


def refuses(host, files, **reasons):
    """REASONS has a part of the message for each input that HOST must refuse. FILES have m1 at its address."""
    files.init("--add m2=" + ELSEWHERE)
    foreign = Files(host.lan, host.address)
    inputs = {"all_files": (files.pipe(), ""), "new_cluster": (files.pipe(), "--new-cluster"), "renewal": (files.pipe(RENEWAL), ""),
              "other_member": (files.pipe(member="m2"), ""), "other_members_renewal": (files.pipe(RENEWAL, "m2"), ""),
              "other_cluster": (foreign.pipe(), ""), "other_clusters_renewal": (foreign.pipe(RENEWAL), "")}
    for name, reason in reasons.items():
        pipe, option = inputs[name]
        host.refuses("install --overwrite " + option, reason, prefix=pipe)


def append(path, text):
    with path.open("a") as f:
        f.write(text)
