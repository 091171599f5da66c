"""A running command line client, and direct requests to its server."""
import base64
import subprocess
import threading
from urllib.parse import quote, urlsplit

from lib.client import ERRORS, Client
from lib.harness import PATIENCE_S
from lib.ports import refusing_port

DEAD_PORT = refusing_port()
DEAD = "http://127.0.0.1:%d" % DEAD_PORT
# Options of a client: a busy machine may take longer than the two seconds of the default for any answer.
PATIENT = ["--timeout", "%ds" % PATIENCE_S, "--total-timeout", "%ds" % (2 * PATIENCE_S)]
ROOT = {"Authorization": "Basic " + base64.b64encode(b"root:toor").decode()}


class Failure(Exception):
    pass


class Api(Client):
    """Requests of our own to the server under test."""

    def __init__(self, url):
        super().__init__(url, keep=True)
        self.hostport = urlsplit(url).netloc

    def ask(self, *request, **how):
        try:
            return super().ask(*request, **how)
        except ERRORS:  # a kept connection may have been closed
            return super().ask(*request, **how)

    def applied(self):
        return self.ask("GET", "/v2/keys/").headers["X-Raft-Index"]

    def has(self):
        """Which halves the server has."""
        found = set()
        if self.ask("GET", "/v2/auth/enable")[0] == 200:
            found.add("auth")
        return found

    def clean(self, has):
        if "auth" in has:
            self.ask("DELETE", "/v2/auth/enable", headers=ROOT)
            for kind, name in (("users", "user"), ("roles", "role")):
                listed = self.ask("GET", "/v2/auth/" + kind).json.get(kind) or []
                for one in listed:
                    self.ask("DELETE", "/v2/auth/%s/%s" % (kind, quote(one[name])))
        nodes = self.ask("GET", "/v2/keys/").json["node"].get("nodes") or []
        for node in nodes:
            if node["key"].startswith("/rc"):
                self.ask("DELETE", "/v2/keys%s?recursive=true" % quote(node["key"]))


class Running:
    """A client process; its output is collected as it comes."""

    def __init__(self, words, env, scratch, given):
        self.process = subprocess.Popen(words, env=env, cwd=scratch, stdin=subprocess.PIPE if given is not None else subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.text = {"out": b"", "err": b""}
        self.grown = threading.Condition()
        self.readers = []
        for name, stream in (("out", self.process.stdout), ("err", self.process.stderr)):
            reader = threading.Thread(target=self.read, args=(name, stream), daemon=True)
            reader.start()
            self.readers.append(reader)
        if given is not None:
            try:
                self.process.stdin.write(given)
                self.process.stdin.close()
            except BrokenPipeError:
                pass

    def read(self, name, stream):
        while True:
            data = stream.read1(65536)
            with self.grown:
                self.text[name] += data
                self.grown.notify_all()
            if not data:
                return

    def await_lines(self, out, err):
        with self.grown:
            self.grown.wait_for(lambda: self.process.poll() is not None or
                                (self.text["out"].count(b"\n") >= out and self.text["err"].count(b"\n") >= err), PATIENCE_S)

    def finish(self):
        """Exit status, out, err."""
        try:
            status = self.process.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            status = "none after %d s" % PATIENCE_S
            self.kill()
        for reader in self.readers:
            reader.join(PATIENCE_S)
        return status, self.text["out"], self.text["err"]

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
