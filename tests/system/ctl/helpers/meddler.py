"""A gateway in front of a real member, at which a test can refuse single requests, or act just before them."""
from lib.client import Client
from lib.mock import Mock

HANG_UP = ()


class Meddler(Mock):
    """Calls MEDDLE with the method and target of each request, as in "GET /v2/leases". If that returns None, the member gets the
    request. HANG_UP closes the connection, and anything else is the arguments of Request.reply. It cannot pass watches on."""

    def __init__(self, member, meddle):
        self.member, self.meddle = member, meddle
        super().__init__()

    def answer(self, request):
        response = self.meddle("%s %s" % (request.command, request.path))
        if response is None:
            real = Client(self.member.url).ask(request.command, request.path, request.body, dict(request.headers))
            request.reply(real.status, real.body, *((name, value) for name, value in real.headers.items() if name.lower() != "content-length"))
        elif response != HANG_UP:
            request.reply(*response)

    def ctl(self, *words, **how):
        return self.member.ctl("--endpoints", self.url, *words, **how)


def refusing(member, *starts, response=(403, '{"message":"the gateway refuses"}')):
    """Returns a Meddler that sends RESPONSE to each request that begins with one of STARTS."""
    return Meddler(member, lambda line: response if line.startswith(starts) else None)
