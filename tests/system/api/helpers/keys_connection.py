"""A client of /v2/keys that can repeat a header."""
import http.client

from lib.client import Client


class Keys(Client):
    """One connection to /v2/keys. HEADERS are pairs, so a name may be there twice."""

    def __init__(self, server):
        super().__init__(server.url, keep=True)

    def ask(self, method, path, body=None, headers=(), chunked=False):
        fields = http.client.HTTPMessage()
        for name, value in headers:
            fields[name] = value
        return super().ask(method, "/v2/keys" + path, iter([body]) if chunked else body, fields)
