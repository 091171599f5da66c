"""A gateway in front of a real member, at which a test can refuse single requests, or act just before them."""
import contextlib

from lib.client import ERRORS, Client
from lib.mock import Mock

HANG_UP, TOO_MANY, UNAVAILABLE = (), (429,), (503,)
LOST = "lost"  # the member serves the request, but the connection ends without a response


class Meddler(Mock):
    """Calls MEDDLE with the method and target of each request, as in "GET /v2/leases". If that returns None, the member gets the
    request. HANG_UP closes the connection, and anything else is the arguments of Request.reply. It cannot pass streams on."""

    def __init__(self, member, meddle):
        self.member, self.meddle = member, meddle
        super().__init__()

    def answer(self, request):
        response = self.meddle("%s %s" % (request.command, request.path))
        if response is None:
            real = Client(self.member.url).ask(request.command, request.path, request.body, dict(request.headers))
            headers = [(name, value) for name, value in real.headers.items() if name.lower() not in ("content-length", "transfer-encoding")]
            request.reply(real.status, real.body, *headers)
        elif response != HANG_UP:
            request.reply(*response)

    def ctl(self, *words, **how):
        return self.member.ctl("--endpoints", self.url, *words, **how)


class Stepper(Meddler):
    """Meddles in steps, which are taken in their order."""

    def __init__(self, member):
        self.steps, self.requests = [], []
        super().__init__(member, self.take_step)

    def before(self, start, action):
        """Adds a step for the next request that begins with START. ACTION is LOST, a response, or a function to call first."""
        self.steps.append((start, action))
        return self

    def take_step(self, line):
        self.requests.append(line)
        action = self.steps.pop(0)[1] if self.steps and line.startswith(self.steps[0][0]) else None
        if callable(action):
            action()
            return None
        return action

    def answer(self, request):
        if self.steps and self.steps[0][1] == LOST and ("%s %s" % (request.command, request.path)).startswith(self.steps[0][0]):
            self.member.ask(request.command, request.path, request.body, dict(request.headers))
            self.steps[0] = "", HANG_UP
        with contextlib.suppress(*ERRORS):  # the member may stop during a watch
            super().answer(request)

    def ctl_words(self, *words):
        return self.member.ctl_words("--endpoints", self.url, *words)

    def ctl(self, *words, **how):
        """Also checks that all steps were taken."""
        done = super().ctl(*words, **how)
        assert not self.steps, done
        return done


def refusing(member, *starts, response=(403, '{"message":"the gateway refuses"}')):
    """Returns a Meddler that sends RESPONSE to each request that begins with one of STARTS."""
    return Meddler(member, lambda line: response if line.startswith(starts) else None)
