"""Requests of a producer and of a worker. The queue is /q, unless one is named."""
import os

HOUR = "ttl=3600"


def add(m, *jobs, queue="/q"):
    """Returns the key of the last. A job may end with more fields."""
    return [m.ask("POST", "/v2/keys" + queue, "value=%s" % job).json["node"]["key"] for job in jobs][-1]


def take(m, form="", queue="/q", **how):
    return m.ask("POST", "/v2/pop" + queue, form, **how)


def hold(m, form=HOUR, queue="/q"):
    """Returns the value and the receipt of a job."""
    job = take(m, form, queue).json
    return job["node"]["value"], job["receipt"]


def waiter(m, query="raw&timeout=3600", queue="/q", connection=None):
    """A socket on which the request has been sent."""
    s = connection or m.connect()
    s.sendall(b"POST /v2/pop%s?%s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" % (queue.encode(), query.encode()))
    return s


def claim_of(key):
    return "%s/_copse-claim-%s" % os.path.split(key)


def nodes(m, queue="/q"):
    """With the hidden keys, and without directories."""
    return [node for node in (m.node(queue + "?hidden&sorted=true&quorum=true") or {}).get("nodes", []) if not node.get("dir")]


def values(m, queue="/q"):
    """Of the jobs and their claims."""
    return [node["value"] for node in nodes(m, queue) if "/_copse-" not in node["key"] or "/_copse-claim-" in node["key"]]


def numbers(m, queue="/q"):
    """Of the waiting, running, delayed and failed jobs."""
    counted = m.read("/v2/pop" + queue)
    return [counted[state] for state in ("waiting", "running", "delayed", "failed")]


def listed(m, queue="/q"):
    return m.read("/v2/pop%s?list=true" % queue)["jobs"]


def refusal(response):
    return response.status, response.json["errorCode"]


def append(value, queue="/q", **fields):
    """An operation of a transaction."""
    return {"action": "append", "key": queue, "value": value, **fields}


def run_out(m, key):
    """Ends the time of a job's claim, as its expiry does."""
    assert m.ask("DELETE", "/v2/keys" + claim_of(key)).status == 200


def log_index(m):
    return int(m.ask("GET", "/v2/keys/").headers["X-Raft-Index"])
