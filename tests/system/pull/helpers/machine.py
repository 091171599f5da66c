"""What the tests of pull, run and rollout share: a server, and a directory to pull into."""
import json
import pathlib
import urllib.parse

from lib.background import Background
from lib.harness import wait_for
from lib.member import Member
from lib.plain_program import plain_program

RELOAD = "--reload", "echo >>reloads"
REPORT = "--report", "/status/m"


def content(path):
    """The bytes of a file, a dict for a directory, or None."""
    try:
        return {p.name: content(p) for p in path.iterdir()} if path.is_dir() else path.read_bytes()
    except FileNotFoundError:
        return None
    except (IsADirectoryError, NotADirectoryError):  # pull has replaced it, or its parent, in this moment
        return content(path) if path.exists() else None


class Machine(Member):
    """Clients run in self.home, whose name needs quotes in a shell. They pull /web to self.dest."""
    program = plain_program()

    def __init__(self, *flags, **how):
        super().__init__(*flags, **how)
        self.home = pathlib.Path(self.dir, self.name + "'s home")
        self.home.mkdir()
        self.dest = self.home / "dest"

    def store(self, tree, key="/web"):
        """Writes a value, or a dict key by key. Returns the last index."""
        if not isinstance(tree, dict):
            return self.put(key, urllib.parse.quote(tree))
        if not tree:
            return self.put(key, "&dir=true")
        return max(self.store(value, key + "/" + urllib.parse.quote(name)) for name, value in tree.items())

    def replace(self, tree):
        self.ask("DELETE", "/v2/keys/web?recursive=true")
        return self.store(tree)

    def ctl(self, *words, **how):
        return super().ctl(*words, cwd=str(self.home), **how)

    def pull(self, *options, **how):
        return self.ctl("pull", *options, "/web", "dest", **how)

    def fails(self, status, message, *options):
        """A pull that leaves the destination as it is, and does not reload."""
        before = content(self.dest), self.reloads()
        done = self.pull(*RELOAD, *options, status=status)
        assert message in done.stderr and (content(self.dest), self.reloads()) == before, done

    def watch(self, *options, dest="dest", **how):
        return Background(self.ctl_words("pull", "--watch", "--interval", "0", *options, "/web", dest), cwd=self.home, **how)

    def reloads(self):
        return len(content(self.home / "reloads") or b"")

    def reports(self, index, error=""):
        def is_stored():
            report = self.report()
            return (report.get("key"), report.get("index"), report.get("error")) == ("/web", index, error)
        wait_for(is_stored, "no report with index %d and error %r" % (index, error))

    def report(self, key="/status/m"):
        return json.loads(self.get(key) or "{}")
