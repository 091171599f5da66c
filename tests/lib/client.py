"""The HTTP client of the tests."""
import base64
import collections
import http.client
import json
import socket
import urllib.parse

from lib.harness import PATIENCE_S, Connection, wait_for

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
JSON = {"Content-Type": "application/json"}
ERRORS = (OSError, http.client.HTTPException)


class Response(collections.namedtuple("Response", "status body")):
    headers = {}
    is_turned_away = False  # a sick member has broken it off after its body

    @property
    def text(self):
        return self.body.decode()

    @property
    def json(self):
        """None if the body is no JSON object or list."""
        return json.loads(self.body) if self.body[:1] in (b"{", b"[") else None


def read_response(answer):
    """Reads an HTTPResponse. Its body may lack its end only if the request was turned away."""
    try:
        response = Response(answer.status, answer.read())
    except http.client.IncompleteRead as broken:
        if "X-Copse-Sick" not in answer.headers:
            raise
        response = Response(answer.status, broken.partial)
        response.is_turned_away = True
    response.headers = answer.headers
    return response


def basic(user):
    """The header for "name:password"."""
    return {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()}


class Client:
    """Each request has its own connection, unless KEEP is set. USER is "name:password", and TLS an SSLContext."""

    def __init__(self, url, user=None, keep=False, tls=None):
        self.url, self.user, self.tls_context = url.rstrip("/"), user, tls
        self.kept = self.connection() if keep else None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.kept:
            self.kept.close()

    @property
    def address(self):
        parts = urllib.parse.urlsplit(self.url)
        return parts.hostname, parts.port

    @property
    def port(self):
        return self.address[1]

    @port.setter
    def port(self, port):
        self.url = "http://127.0.0.1:%d" % port

    def connection(self, timeout=PATIENCE_S):
        if self.tls_context:
            return http.client.HTTPSConnection(*self.address, timeout=timeout, context=self.tls_context)
        return http.client.HTTPConnection(*self.address, timeout=timeout)

    def connect(self, patience_s=PATIENCE_S, receive_bytes=None, segment_bytes=None):
        """A socket, for tests that write HTTP byte by byte. Small segments keep the send buffer of the server small, too."""
        s = Connection()
        s.settimeout(patience_s)
        if receive_bytes:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
        if segment_bytes:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, segment_bytes)
        s.connect(self.address)
        return s

    def ask(self, method, path, body=None, headers=None, user=None, timeout=PATIENCE_S):
        """Without HEADERS, a dict is sent as JSON and any other BODY as a form. Raises one of ERRORS."""
        if headers is None:
            headers = {} if body is None else JSON if isinstance(body, dict) else FORM
        if user or self.user:
            headers = {**basic(user or self.user), **headers}
        if isinstance(body, dict):
            body = json.dumps(body)
        conn = self.kept or self.connection(timeout)
        try:
            conn.request(method, path, body.encode() if isinstance(body, str) else body, headers)
            response = read_response(conn.getresponse())
        except ERRORS:
            conn.close()
            raise
        if not self.kept:
            conn.close()
        return response

    def try_ask(self, *request, **how):
        """As ask, with status 0 if no response comes."""
        try:
            return self.ask(*request, **how)
        except ERRORS:
            return Response(0, b"")

    def stream(self, path, headers=None):
        """The response to a GET, of which only the head is read."""
        conn = self.connection()
        conn.request("GET", path, headers=headers or {})
        return conn.getresponse()

    def read(self, path, **how):
        """The JSON of a GET, or None if it fails."""
        response = self.try_ask("GET", path, **how)
        return response.json if response.status == 200 else None

    def put(self, key, value="x"):
        """Returns the index. VALUE is sent as it is, so it may end with more fields."""
        response = self.ask("PUT", "/v2/keys" + key, "value=" + value)
        assert response.status in (200, 201), (response.status, response.body[:200])
        return response.json["node"]["modifiedIndex"]

    def insist(self, key, value):
        """Repeats a PUT until it is taken: the leader may be changing."""
        wait_for(lambda: self.try_ask("PUT", "/v2/keys" + key, "value=" + value).status in (200, 201), "no write is taken")

    def node(self, key):
        return (self.read("/v2/keys" + key) or {}).get("node")

    def get(self, key):
        node = self.node(key)
        return node and node["value"]

    def has(self, key, value):
        wait_for(lambda: self.get(key) == value, "%s does not see %s=%s" % (self.url, key, value))

    def index(self):
        return int(self.ask("GET", "/v2/keys/").headers["X-Etcd-Index"])

    def is_healthy(self):
        return self.try_ask("GET", "/health").status == 200

    def members(self):
        return self.ask("GET", "/v2/members").json["members"]

    def own_id(self):
        return wait_for(lambda: self.read("/v2/stats/self"), "no id of " + self.url)["id"]

    def leader(self):
        """The id of the leader, or None."""
        return (self.read("/v2/members/leader") or {}).get("id")

    def loses_leader(self):
        """Waits until the member has no leader and says that it is sick. It can say so while it still leads."""
        wait_for(lambda: self.leader() is None and self.ask("GET", "/v2/members").headers.get("X-Copse-Quorum") == "false",
                 "the loss of the leader")

    def leads(self):
        """False, too, if it is frozen."""
        return (self.read("/v2/stats/self", timeout=1) or {}).get("state") == "StateLeader"

    def watchers(self):
        return self.ask("GET", "/v2/stats/store").json["watchers"]

    def change_accounts(self, path, body, user=None):
        """Retries, because a change fails during an election, and in etcd until it has set its cluster version. A try that has failed
        may have made the change nevertheless, and the server then refuses to make it again."""
        failures = []

        def is_made():
            response = self.try_ask("PUT", "/v2/auth/" + path, body, user=user)
            if response.status == 0 or response.status >= 500:
                failures.append(response)
                return False
            assert response.status in (200, 201) or failures and response.status in (400, 409), (path, response)
            return True
        wait_for(is_made, "the server does not change " + path)

    def enable_accounts(self, **rights):
        """Turns accounts on, and goes on as root:rootpw. Guests may do nothing. ann=(READ, WRITE), two lists of patterns, makes
        the user ann:annpw."""
        steps = [("users/root", {"user": "root", "password": "rootpw"})]
        for name, (read, write) in {"guest": ([], []), **rights}.items():
            steps.append(("roles/" + name, {"role": name, "permissions": {"kv": {"read": read, "write": write}}}))
            if name != "guest":
                steps.append(("users/" + name, {"user": name, "password": name + "pw", "roles": [name]}))
        for path, body in steps + [("enable", None)]:
            self.change_accounts(path, body, "root:rootpw")
        self.user = "root:rootpw"
