"""A cluster that copse init has set up, with all members on one machine."""
import contextlib
import os
import ssl
import subprocess
import tempfile

from lib.client import Client
from lib.cluster import FAST
from lib.harness import PATIENCE_S, wait_for
from lib.member import PATIENT, Member, copse, environment


class Initialized(Member):
    """Is started by hand, in its folder."""

    def __init__(self, top, name, is_plain=False):
        super().__init__(top=top, name=name)
        self.peer = self.peer.replace("http:", "https:")
        if not is_plain:
            self.url = self.url.replace("http:", "https:")
        self.folder = self.popen["cwd"] = os.path.join(top, "prod", name)
        self.data = os.path.join(self.folder, name + ".copse")
        self.word = "%s=127.0.0.1:%d:%d" % (name, self.port, Client(self.peer).port)

    def words(self, cluster, flags):
        return ["serve", "--config-file", "copse.yaml", *FAST, *flags]

    def is_up(self):
        return wait_for(lambda: self.try_ask("GET", "/livez").status == 200, "%s does not start" % self.name)


class Prod(contextlib.ExitStack):
    """The directory prod, and its members."""

    def __init__(self, is_plain=False):
        super().__init__()
        self.is_plain = is_plain
        self.top = self.enter_context(tempfile.TemporaryDirectory(prefix="copse-init-"))
        self.all, self.tls, self.root, self.printed = [], None, None, ""

    def path(self, *names):
        return os.path.join(self.top, "prod", *names)

    def init(self, *names):
        members = [Initialized(self.top, name, self.is_plain) for name in names]
        options = ["--plain"] if self.is_plain and not self.all else []
        code, self.printed = copse("init", *options, self.path(), *(m.word for m in members))
        assert code == 0, self.printed
        self.tls = ssl.create_default_context(cafile=self.path("ca.pem"))
        with open(self.path("admin", "password"), encoding="ascii") as f:
            self.root = "root:" + f.read().strip()
        for m in members:
            m.tls_context, m.user = None if self.is_plain else self.tls, self.root
            self.push(m.__exit__)
        self.all += members
        return members

    def shell(self, command):
        """Runs COMMAND after admin/env, with a patient copse."""
        script = 'copse() { "$COPSE" %s "$@"; }; . prod/admin/env && %s' % (" ".join(PATIENT), command)
        return subprocess.run(["sh", "-c", script], cwd=self.top, env=environment(), capture_output=True, text=True, timeout=2 * PATIENCE_S,
                              check=False)

    def says(self, command, text):
        wait_for(lambda: text in self.shell(command).stdout, "%s does not say %s" % (command, text), pause_s=0.2)
