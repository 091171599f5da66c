"""A cluster whose third member can lose its write-ahead log, and get it back."""
import contextlib
import os

from lib.cluster import Cluster
from lib.harness import wait_for
from system.consensus.helpers.separable import Separable

NEVER_LEADS = "--election-timeout", "50000"


@contextlib.contextmanager
def cluster(*flags):
    """Yields it with its third member, which gets the FLAGS."""
    with Cluster(3, member=Separable) as c:
        c.start(*c.all[:2])
        c.all[2].launch(c.initial(), *flags).wait_healthy()
        for m in c.all:
            m.insist("/k", "old")
        yield c, c.all[2]


def await_cause(m, cause):
    wait_for(lambda: 'copse_condition{cause="%s"} 1' % cause in m.ask("GET", "/metrics").text, "it is not " + cause, pause_s=0.2)


def lose_log(m):
    os.rename(m.data, m.data + ".away")
    await_cause(m, "log_gone")


def find_log(m):
    os.rename(m.data + ".away", m.data)
    m.insist("/k", "new")
