"""A cluster of real processes."""
import contextlib
import shutil
import tempfile

from lib.harness import wait_for
from lib.member import Member, copse

# Tests spend most of their time waiting for leaders. Half the usual timeout is still long for a busy machine.
FAST = ["--heartbeat-interval", "50", "--election-timeout", "500"]


class Cluster:
    """N members of the class MEMBER, in self.all. None runs before start(). The end of `with` stops all."""

    def __init__(self, n, *flags, member=Member):
        self.top = tempfile.mkdtemp(prefix="copse-cluster-")
        self.flags, self.all, self.named = list(flags), [], 0
        for _ in range(n):
            self.more(member)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        with contextlib.ExitStack() as steps:
            steps.callback(shutil.rmtree, self.top)
            for m in reversed(self.all):
                steps.callback(m.__exit__, kind)

    def initial(self):
        """The value of --initial-cluster."""
        return ",".join("%s=%s" % (m.name, m.peer) for m in self.all)

    def more(self, member=Member):
        """One more member. The others do not know it yet."""
        self.named += 1
        self.all.append(member(*FAST, top=self.top, name="m%d" % self.named))
        return self.all[-1]

    def launch(self, *members):
        for m in members or self.all:
            m.launch(self.initial(), *self.flags)

    def start(self, *members):
        """Starts those members, or all, and waits until each has a leader."""
        self.launch(*members)
        for m in members or self.all:
            m.wait_healthy()

    def running(self):
        return [m for m in self.all if m.is_running()]

    def leader(self, among=None):
        """The member that leads. Waits for an election that is under way."""
        return wait_for(lambda: next((m for m in among or self.all if m.is_running() and m.leads()), None), "there is no leader")

    def add(self, through, m, *flags):
        """Adds M, which does not run yet, by the command line, and starts it with what that prints."""
        code, text = copse("--endpoints", through.url, "member", "add", m.name, m.peer)
        assert code == 0 and 'ETCD_INITIAL_CLUSTER_STATE="existing"' in text, text
        cluster = text.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0]
        m.launch(cluster, "--initial-cluster-state", "existing", *(flags or self.flags)).wait_healthy()
        for asked in through, m:
            wait_for(lambda asked=asked: any(x["name"] == m.name for x in asked.members()), "%s has not published itself" % m.name)
