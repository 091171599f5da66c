"""The reports of a large fleet, written without running its machines."""
import json

from system.rollout.helpers.machines import TTL_S, stamp


def write(server, values, **more):
    """Returns the nodes by key."""
    then = [{"action": "set", "key": key, "value": value, **more} for key, value in values.items()]
    results = (result for at in range(0, len(then), 4000) for result in server.ask("POST", "/v2/txn", {"then": then[at:at + 4000]}).json["results"])
    return {result["node"]["key"]: result["node"] for result in results}


class Fleet:
    """Each host reads /web/port, and a file that `layout` names. With a slash at the end, that is a directory with one key.
    Each tenth host has none."""

    def __init__(self, server, count, layout="/web/hosts/%s.yaml"):
        self.server, self.layout, self.hosts = server, layout, ["h%04d" % n for n in range(count)]
        self.nodes = write(server, {"/web/port": "80", **{self.file(host): "a: 1" for host in self.hosts if host[-1] != "9"}})
        self.report(self.hosts)

    def file(self, host):
        return self.layout % host + ("a" if self.layout.endswith("/") else "")

    def report(self, hosts, **fields):
        def inputs(host):
            key, node = (self.layout % host).rstrip("/"), self.nodes.get(self.file(host))
            nodes = [] if node is None else [node] if node["key"] == key else [{"key": key, "dir": True}, node]
            return [{"key": "/web/port", "stamp": stamp([self.nodes["/web/port"]])}, {"key": key, "stamp": stamp(nodes)}]
        index = self.server.index()
        report = {"key": "/web/port", "index": index, "error": "", "state": "current", "health": True, "heartbeat": 3600, "read": index, **fields}
        write(self.server, {"/status/web/" + host: json.dumps({**report, "inputs": inputs(host)}) for host in hosts}, ttl=TTL_S)
