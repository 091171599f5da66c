"""A member that a test can cut off from the others, and the default timing of elections."""
from lib.member import Member
from lib.ports import free_port
from lib.relay import Relay

USUAL = ["--heartbeat-interval", "100", "--election-timeout", "1000"]


class Separable(Member):
    """The others reach it through self.proxy, which can cut them off."""

    def __init__(self, *flags, **how):
        outside, inside = free_port(), free_port()
        super().__init__(*flags, "--listen-peer-urls", "http://127.0.0.1:%d" % inside, **how)
        self.peer, self.proxy = "http://127.0.0.1:%d" % outside, Relay(("127.0.0.1", inside), port=outside)

    def __exit__(self, *what):
        try:
            super().__exit__(*what)
        finally:
            self.proxy.close()
