"""A server and a client that watches it, with connections that a test can break."""
import os
import re
import tempfile
from urllib.parse import urlencode

from lib.harness import run
from lib.member import Member
from lib.plain_program import plain_program
from lib.relay import Relay
from system.ctl.helpers.client_rig import Api, Running

COPSE = os.path.abspath(os.environ.get("COPSE", "src/copse"))


def stops(errors, action, key):
    """Whether ERRORS is the line with which exec-watch stops at a change."""
    return re.fullmatch(b'Error:  sh exited with status 1 for the action %s of "%s", so exec-watch stops. The next start repeats this change, '
                        b"unless you add --skip [0-9a-f]{8}.\n" % (action, key), errors)


class Bench:
    """A server, links to it, a client that is ended when the test is over."""

    def __init__(self, *flags):
        self.server = Member(*flags, program=plain_program(COPSE)).start()
        self.api = Api(self.server.url)
        self.links, self.clients = [], []
        self.scratch = tempfile.mkdtemp(prefix="copse-ctl-resume-")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for client in self.clients:
            client.kill()
        for link in self.links:
            link.close()
        self.server.__exit__()
        os.rmdir(self.scratch)

    def link(self):
        self.links.append(Relay(self.api.address))
        return self.links[-1]

    def client(self, endpoints, *words, name="copse"):
        env = {k: v for k, v in os.environ.items() if not k.startswith(("ETCDCTL_", "COPSE_"))}
        program = COPSE
        if name != "copse":
            program = os.path.join(self.server.dir, name)
            os.symlink(COPSE, program)
        client = Running([program, "--no-sync", "--endpoints", ",".join(endpoints)] + list(words), env, self.scratch, None)
        self.clients.append(client)
        return client

    def set(self, key, *values):
        for value in values:
            self.api.ask("PUT", "/v2/keys" + key, urlencode({"value": value}))


def main(tests=None):
    if not os.access(COPSE, os.X_OK):
        print("no program at " + COPSE)
        return 1
    return run(tests, jobs=4)
