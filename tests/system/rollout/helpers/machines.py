"""What the tests of rollout and push --canary share: machines that pull /web from a server."""
import contextlib
import functools
import json
import os
import pathlib
import signal
import tempfile
import urllib.parse

from lib import forks
from lib.background import Background
from lib.harness import PATIENCE_S, wait_for
from lib.member import PATIENT, environment

TTL_S = 10 * 365 * 86400
LOCK = "/locks/app"
# A reload notes the content, and waits while there is a file `hold`. Content with "bad" and a file `sick` are unhealthy.
RELOAD = "--reload", "cat dest >>loaded; while test -e hold; do sleep 0.1; done", "--command-timeout", "0"
HEALTH = "--health", "test ! -e sick && ! grep -qs bad dest", "--bake", "100ms"
RENDER = "--render", "sed -n 's/.*\"port\": *\"\\([a-z0-9]*\\)\".*/\\1/p'"
CRC_TABLE = [functools.reduce(lambda crc, _: crc >> 1 ^ (0x82f63b78 if crc & 1 else 0), range(8), byte) for byte in range(256)]
TEMPLATED = "--render", "tr -dc a-z0-9 | sed s/port//; echo", "--template"  # any template, and the file is the port
OUTPUT_HINT = ("The output of a failed command is in the log of pull on that machine. With pull --report-output, its last line is shown here, "
               "even if it has a secret.\n")


class Site(contextlib.ExitStack):
    """Clients reach SERVER with the options CONNECTION. /web starts with the port 80."""

    def __init__(self, server, *connection):
        super().__init__()
        self.server, self.connection = server, connection or ("--no-sync", "--endpoints", server.url)
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="copse-site-")))
        self.pulls = {}
        server.insist("/web/port", "80")

    def words(self, *words, program=None, connection=None):
        return [program or os.environ["COPSE"], *PATIENT, *(connection or self.connection), *words]

    def ctl(self, *words, status=0, program=None, **how):
        done = forks.run(self.words(*words, program=program), **{"env": environment(), "cwd": str(self.dir), **how})
        assert status in (None, done.returncode), done
        return done

    def file(self, machine, name):
        (self.dir / machine).mkdir(parents=True, exist_ok=True)
        return self.dir / machine / name

    def start(self, name, *options, key="/web", preexec_fn=None, **how):
        """Starts the pull of a machine, and does not wait. Without OPTIONS it has a health check, and its file is the port."""
        reload = RELOAD[2:] if "--reload" in options else RELOAD
        words = self.words("pull", "--watch", "--interval", "0", "--report", "/status/" + name, *reload,
                           *(options or RENDER + HEALTH), key, "dest", **how)
        self.pulls[name] = self.enter_context(Background(words, cwd=self.file(name, "dest").parent, preexec_fn=preexec_fn))
        return self.pulls[name]

    def start_all(self, *names):
        for name in names:
            self.start(name)
        self.settles()
        return self

    def settles(self):
        """Waits until all machines are current."""
        wait_for(lambda: all(self.report(name) for name in self.pulls), "reports are missing")
        return self.ctl("rollout", "--wait", str(PATIENCE_S)).stdout

    def report(self, name):
        return json.loads(self.server.get("/status/" + name) or "{}")

    def reaches(self, name, step):
        wait_for(lambda: self.report(name).get("trial", {}).get("step") == step, "%s does not say %s" % (name, step))

    def shows(self, name, state):
        """Waits until rollout shows that state. Returns the line."""
        def line():
            text = self.ctl("rollout", "/status/" + name, status=None).stdout
            return text if text.replace(":", " ").split()[2:3] == [state] else None
        return wait_for(line, "%s is not %s" % (name, state), pause_s=0.2)

    def loaded(self, name):
        """The content at each reload so far."""
        path = self.file(name, "loaded")
        return path.read_text().split() if path.exists() else []

    def loads(self, name, *contents):
        wait_for(lambda: len(self.loaded(name)) >= len(contents), "%s does not reload" % name)
        assert self.loaded(name) == list(contents), (name, self.loaded(name))

    def push_words(self, port, *options, **more):
        (self.dir / "web.json").write_text(json.dumps({"port": port, **more}))
        return "push", *options, str(self.dir / "web.json"), "/web"

    def push(self, port, *options, status=0, **more):
        """Returns all that it prints, as lines."""
        done = self.ctl(*self.push_words(port, *options, **more), status=status)
        return (done.stdout + done.stderr).splitlines()

    def start_push(self, port, *options):
        push = Background(self.words(*self.push_words(port, *options)), preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        return self.enter_context(push)

    def hold(self, name):
        """Keeps a machine in its next reload, until release."""
        self.file(name, "hold").touch()

    def release(self, name):
        self.file(name, "hold").unlink()


def stamp(nodes):
    """That of an input with these nodes of the key API, in the order of a sorted listing."""
    fields = ((node["key"], "" if node.get("dir") else node["value"] if "ttl" in node else node["modifiedIndex"]) for node in nodes)
    crc = 0xffffffff
    for byte in "".join("%s\0%s\0" % pair for pair in fields).encode():
        crc = CRC_TABLE[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xffffffff


def store(site, name, report, age_s=None):
    ttl = "" if age_s is None else "&ttl=%d" % (TTL_S - age_s)
    site.server.put("/status/" + name, urllib.parse.quote(json.dumps(report)) + ttl)


def pull_once(site, name, *options, key="/web", **how):
    site.ctl("pull", "--format", "json", "--report", "/status/" + name, *options, key, name + ".json", **how)
    return site.report(name)


def rollout(site, *words, status=5):
    return site.ctl("rollout", *words, status=status).stdout.splitlines()


@contextlib.contextmanager
def waiting_rollout(site, *words, **how):
    """A rollout that has looked at the reports, and has decided to wait."""
    with Background(site.words("--debug", "rollout", "--wait", "1h", *words), **how) as waiting:
        waiting.says("/v2/watch")
        yield waiting


@contextlib.contextmanager
def hold_lock(site):
    """A `copse lock` with the value "backup" holds LOCK."""
    with Background(site.words("lock", "--ttl", "180", "--value", "backup", LOCK, "--", "sleep", "1000")) as lock:
        wait_for(lambda: site.server.get(LOCK) == "backup", "the lock is not taken")
        yield
        lock.terminate()
        lock.ended()


def on_a_terminal(words, **how):
    """The exit status of a client, and all that its terminal gets."""
    ours, theirs = os.openpty()
    text = b""
    with Background(words, stdout=theirs, stderr=theirs, **how) as client, open(ours, "rb", buffering=0) as screen:
        os.close(theirs)
        with contextlib.suppress(OSError):
            while part := screen.read(65536):
                text += part
        return client.ended(), text.decode().replace("\r\n", "\n")
