"""Writes the reports that the screen Machines shows."""
import json
import urllib.parse

from system.rollout.helpers import machines

TTL_S = 10 * 365 * 86400


def stamp(server, key):
    def nodes(node):
        return [node, *(below for child in node.get("nodes", []) for below in nodes(child))]
    top = server.node(urllib.parse.quote(key) + "?recursive=true&sorted=true&hidden")
    return machines.stamp(nodes(top) if top else [])


def report(server, *keys, **fields):
    """That of a pull --watch which has just read KEYS."""
    index = server.index()
    return {"key": keys[0], "index": index, "error": "", "state": "current", "heartbeat": 3600, "read": index,
            "inputs": [{"key": key, "stamp": stamp(server, key)} for key in keys], **fields}


def store(server, reports, ages=None):
    then = [{"action": "set", "key": "/status/" + name, "value": json.dumps(value), "ttl": TTL_S - (ages or {}).get(name, 0)}
            for name, value in reports.items()]
    assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
