"""A single member that can start from a copy of a data directory, and the keys that it has."""
from lib.member import Member


class Lone(Member):
    """Advertises the same URLs whatever its ports are, so it can use a copy of another's directory."""

    def __init__(self, top, flags):
        super().__init__(*flags, top=top)

    def words(self, cluster, flags):
        return ["serve", "--data-dir", self.data, "--listen-client-urls", self.url, "--advertise-client-urls", "http://127.0.0.1:1",
                "--listen-peer-urls", self.peer] + self.flags

    def tail(self):
        return self.log()[-1500:]


def flatten(node, out):
    for n in node.get("nodes", []):
        if n.get("dir"):
            flatten(n, out)
        else:
            out[n["key"]] = n["value"]


def values(member):
    found = {}
    flatten(member.ask("GET", "/v2/keys/?recursive=true").json["node"], found)
    return found
