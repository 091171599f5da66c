"""Hosts that form a cluster with --address and --join."""
import os
import subprocess

from lib.harness import needs, wait_for
from lib.member import Member


def port(url):
    return int(url.rpartition(":")[2])


class Host(Member):
    """A member whose only setting for its URLs is --address."""

    def __init__(self, *flags, **how):
        super().__init__(*flags, **how)
        self.move_to("127.0.0.1")

    def move_to(self, host):
        self.location = "%s:%d:%d" % (host, port(self.url), port(self.peer))
        self.peer = "http://%s:%d" % (host, port(self.peer))

    def words(self, cluster, flags):
        return ["serve", "--name", self.name, "--data-dir", self.data, "--address", self.location, *self.flags, *flags]

    def join(self, *others, **variables):
        return self.launch(None, "--join", ",".join(m.location for m in others), **variables)


def add(through, m):
    """The cluster refuses a change for a moment after the last one."""
    return wait_for(lambda: (done := through.ctl("member", "add", m.name, m.peer, status=None)).returncode == 0 and done, "not added")


def has_all(c):
    for m in c.all:
        m.wait_healthy()
        wait_for(lambda m=m: {row["name"] for row in m.members()} == {x.name for x in c.all}, "a member is missing")


def grow(c):
    c.all[0].start()
    for m in c.all[1:]:
        add(c.all[0], m)
        m.join(*c.all).wait_healthy()
    has_all(c)


def certificates(top):
    needs("openssl")
    subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", top + "/certs"], check=True, capture_output=True)
    pair = top + "/certs/server.pem", top + "/certs/server-key.pem"
    return ["--peer-cert-file", pair[0], "--peer-key-file", pair[1], "--peer-trusted-ca-file", top + "/certs/ca.pem"]
