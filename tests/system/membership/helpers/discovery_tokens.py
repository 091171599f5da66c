"""Discovery tokens, and members that find their cluster through one."""
from lib.client import Client
from lib.cluster import Cluster
from lib.member import Member


def ask(url, method="GET", form=None):
    return Client(url).ask(method, "/" + url.split("/", 3)[3], form)


def new_token(client, size):
    response = ask("%s/new?size=%d" % (client, size))
    assert response.status == 200, (response.status, response.text)
    return response.text


def registered(url):
    """The ids below the token, in no order."""
    return [node["key"].rpartition("/")[2] for node in ask(url).json["node"].get("nodes", [])]


class Seeker(Member):
    """Its initial cluster is the URL of a token."""
    cluster_flag = "--discovery"


def seekers(n):
    return Cluster(n, member=Seeker)
