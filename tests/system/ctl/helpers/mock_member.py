"""A mock of a member, which counts the changes that it receives."""
import json

from lib.mock import Mock

ID = "8e9e05c52164694d"


class MockMember(Mock):
    """Knows a member, itself. A change is counted, and gets the response (status, body, headers) that all mocks of a test share, or
    none: the connection is closed. FIRST is another response for the first change."""
    keeps_connections = True

    def __init__(self, response=None, seen=None, first=None, tls=None):
        self.response, self.early_responses = response, iter([first] if first else [])
        self.seen, self.gets = [] if seen is None else seen, []
        super().__init__(tls=tls)

    def get(self, target):
        self.gets.append(target)
        path = target.partition("?")[0]
        if path == "/v2/txn":
            return 405, ""
        if "/v2/keys/new" in path:
            return 404, '{"errorCode":100,"message":"Key not found","cause":"/new","index":1}'
        if "/v2/keys/" in path:
            return 200, '{"action":"get","node":{"key":"/k","value":"v","modifiedIndex":1,"createdIndex":1}}'
        if path == "/v2/members":
            return 200, json.dumps({"members": [{"id": ID, "name": "m0", "peerURLs": [], "clientURLs": [self.url]}]})
        return 404 if path.endswith("/new") else 200, '{"message":"x"}'

    def answer(self, request):
        if request.command == "GET":
            request.reply(*self.get(request.path))
            return
        self.seen.append("%s %s" % (request.command, request.path))
        if self.response is None:
            request.close_connection = True
        else:
            request.reply(*next(self.early_responses, self.response))
