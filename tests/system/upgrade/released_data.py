#!/usr/bin/env python3
# suites: slow long
"""Data directories that released programs wrote, and left at a kill -9: this program opens them, whole.

  COPSE=src/copse released_data.py [--last-release] [NAME ...]

released/VERSION.tar.xz has a single member (`one`) and three (`m1` to `m3`), the flags they ran with, and what they answered.
Since 3.1.0 it also has a member that was stopped (`stopped`), and in NAME.facts further requests with their responses.
Since 3.2.0 it has a member with jobs in each state and with pushed commits (`expiring`), which `expiring.held` describes.
tools/record-data writes such an archive. One that it writes with this program is opened too, which tests the tool.
With --last-release, only the archives of that release are opened.
The cluster runs at the addresses that its members know, in a network of its own; skipped where none can be made.
"""
import copy
import datetime
import glob
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from lib import harness
from lib.harness import wait_for
from lib.member import Member, free_url
from lib.own_network import own_network
from lib.released_program import NEWEST
from system.push.helpers.work_tree import commit
from system.time.helpers.wrong_clock import LIBRARY, needs_faketime

HERE = os.path.dirname(os.path.abspath(__file__))
ROUTES = ["/v2/keys/?recursive=true&sorted=true", "/v2/keys/_hidden?recursive=true&sorted=true",
          "/v2/keys/queue?recursive=true&sorted=true", "/v2/members"]
FURTHER_AT = len(ROUTES) + 3  # where the answers to further_requests() begin
NO_JOB = 611


class Released(Member):
    """With the flags it had; OTHERS win."""
    variables = {}

    def __init__(self, top, name, others=()):
        super().__init__(top=top, name=name)
        with open(os.path.join(top, name + ".flags"), encoding="ascii") as f:
            words = f.read().split()
        self.flags = {**dict(zip(words[::2], words[1::2])), "--data-dir": self.data, **dict(others)}
        self.url = self.flags["--listen-client-urls"]

    def __enter__(self):
        return self.launch(**self.variables)

    def words(self, cluster, flags):
        return self.command + [word for pair in self.flags.items() for word in pair]

    def timeless(self, path, user=None):
        """Status and JSON, without the time that is left to keys."""
        status, body = self.ask("GET", path, user=user)
        return status, json.loads(body, object_hook=lambda o: {k: v for k, v in o.items() if k != "ttl"})


def further_requests(top):
    """An archive without NAME.facts may list them in the file `more`, after the leases and the two histories."""
    path = pathlib.Path(top, "more")
    return path.read_text("ascii").split()[3:] if path.exists() else []


def all_answers(top, name):
    with open(os.path.join(top, name + ".answers"), encoding="utf-8") as f:
        text, at, found = f.read(), 0, []
    while at < len(text.rstrip()):
        value, at = json.JSONDecoder().raw_decode(text, at)
        while at < len(text) and text[at].isspace():
            at += 1
        found.append(value)
    return found


def answers(top, name):
    """The recorded ones, in the order of ROUTES; the leases if that program had any, then likewise the histories of
    /web and /cfg5, and the state of /web at /pushed-at; last an event of the past."""
    found = all_answers(top, name)
    del found[FURTHER_AT:FURTHER_AT + len(further_requests(top))]
    assert len(found) - len(ROUTES) - 1 in {"members": [0], "leases": [1], "action": [3, 4]}[min(found[-2])], len(found)
    return found


def take_expirations(node):
    """Removes them, and returns them in seconds."""
    own = [datetime.datetime.fromisoformat(node.pop("expiration")[:19] + "+00:00").timestamp()] if "expiration" in node else []
    return own + [at for child in node.get("nodes", []) for at in take_expirations(child)]


def without(value, name):
    return json.loads(json.dumps(value), object_hook=lambda o: {k: v for k, v in o.items() if k != name})


def check_answers(member, expected):
    pushed_at = member.timeless("/v2/keys/pushed-at", "root:rootpw")[1].get("node", {}).get("value")
    later = ["/v2/leases", "/v2/history/web?hidden&limit=500", "/v2/keys/web?recursive=true&sorted=true&hidden&at=%s" % pushed_at]
    has_cfg5 = len(expected) > len(ROUTES) + len(later) + 1
    if has_cfg5:
        later.insert(2, "/v2/history/cfg5?hidden&limit=500")
    for route, answer in zip(ROUTES + later, copy.deepcopy(expected[:-1])):
        got = member.timeless(route, "root:rootpw")
        if route == "/v2/leases":
            got[1]["leases"] = [{name: lease[name] for name in ("key", "createdIndex", "keys")} for lease in got[1]["leases"]]
        elif len(expected) > len(ROUTES) + 1 and "node" in answer:
            # That program noted its time. Without a synchronized clock, the time since then does not count: all expire later.
            now, then = take_expirations(got[1]["node"]), take_expirations(answer["node"])
            assert len(now) == len(then) and all(abs((a - now[0]) - (b - then[0])) <= 1 for a, b in zip(now, then)), (now, then)
        if not has_cfg5:
            for change in got[1].get("changes", []):
                change.pop("last", None)  # programs before 1.0.0 did not show it
        for name in "kind", "value64":  # programs before 3.1.0 did not show these in the history
            if "changes" in answer and '"%s"' % name not in json.dumps(answer):
                got = got[0], without(got[1], name)
        if route == "/v2/members":
            got[1]["members"].sort(key=lambda m: m["id"])
            answer["members"].sort(key=lambda m: m["id"])
        assert got == (200, answer), "%s differs: %s" % (route, str(got)[:2000])
    event = expected[-1]
    index = event["node"]["modifiedIndex"]
    assert member.timeless("/v2/keys%s?wait=true&waitIndex=%d" % (event["node"]["key"], index), "root:rootpw") == (200, event)


def check_facts(member, top, name):
    """check_answers compares the expirations."""
    path = pathlib.Path(top, name + ".facts")
    facts = json.loads(path.read_text("utf-8")).items() if path.exists() else zip(further_requests(top), all_answers(top, name)[FURTHER_AT:])
    for request, answer in facts:
        status, got = member.timeless("/v2/" + request, "root:rootpw")
        if "forgotten" not in answer:
            got.pop("forgotten", None)  # 3.1.0 kept the holes of a history, but did not list them
        assert (status, without(got, "expiration")) == (200, without(answer, "expiration")), request


def check_reports(member):
    """Each pull of the recording has delivered its files. The oldest programs had no pull."""
    stored = member.timeless("/v2/keys/status?sorted=true", "root:rootpw")[1].get("node", {}).get("nodes", [])
    shown = member.ctl("-u", "root:rootpw", "-o", "json", "rollout", status=0 if stored else 5).stdout.splitlines()
    assert [("/status/" + r["name"], r["state"]) for r in map(json.loads, shown)] == [(node["key"], "current") for node in stored]


def check_held_claim(member):
    """If the recording has this queue, a worker held its first job."""
    if member.timeless("/v2/keys/jobs6", "root:rootpw")[0] == 200:
        assert member.ask("POST", "/v2/pop/jobs6?raw", user="root:rootpw").text == "job2"


def new_addresses(top):
    """The recorded ports may be taken. The new ones must not be those of the cluster, which runs at the same time."""
    recorded = " ".join(path.read_text("ascii") for path in pathlib.Path(top).glob("m?.flags"))
    urls = (url for url in iter(free_url, None) if url not in recorded)
    client, peer = next(urls), next(urls)
    return {"--listen-client-urls": client, "--advertise-client-urls": client, "--listen-peer-urls": peer}


def test_one(top):
    with Released(top, "one", new_addresses(top)) as m:
        wait_for(m.is_healthy, "the member is not healthy")
        expected = answers(top, "one")
        expected[ROUTES.index("/v2/members")]["members"][0]["clientURLs"] = [m.url]
        wait_for(lambda: m.timeless("/v2/members")[1] == expected[ROUTES.index("/v2/members")], "the new client URL is not known")
        check_answers(m, expected)
        check_facts(m, top, "one")
        check_reports(m)
        check_held_claim(m)
        assert m.timeless("/v2/auth/enable") == (200, {"enabled": True})
        assert m.timeless("/v2/keys/cfg/0/key-100", "ann:annpw")[0] == 200
        assert m.timeless("/v2/keys/queue", "ann:annpw")[0] == 401
        assert m.timeless("/v2/keys/cfg/0/key-100", "ann:wrong")[0] == 401


def test_three(top):
    expected = answers(top, "three")
    with Released(top, "m1") as a, Released(top, "m2") as b, Released(top, "m3") as c:
        for m in a, b, c:
            wait_for(m.is_healthy, "%s is not healthy" % m.flags["--name"])
            wait_for(lambda m=m: m.read("/v2/keys/?quorum=true"), "a member with a leader does not apply its log")
        for m in a, b, c:
            check_answers(m, expected)
            check_facts(m, top, "three")


def back_in_time(top, name):
    """The member will start as after a reboot, with a clock that shows the time of its stop. So nothing has expired."""
    needs_faketime()
    m = Released(top, name, new_addresses(top))
    offset_s = os.path.getmtime(os.path.join(top, name + ".flags")) + 1 - time.time()
    with open(os.path.join(m.data, "member", "time"), "r+b") as f:
        f.write(b"%016x" % 1)  # the id of the boot
    m.variables = {"LD_PRELOAD": LIBRARY, "FAKETIME": "%+d" % offset_s, "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    return m


def test_stopped(top):
    """Its saved changes count for an hour."""
    with back_in_time(top, "stopped") as m:
        m.wait_healthy().put("/later")
        check_facts(m, top, "stopped")


def check_jobs(m, key, held):
    """The jobs are as they were, and each goes on from its state."""
    def in_days(jobs):
        return [{**job, "delay": round(job.get("delay", 0) / 86400)} for job in jobs]

    def take():
        job = m.ask("POST", "/v2/pop%s?ttl=600" % key).json
        return job.get("errorCode") or (job["node"]["value"], job["attempt"], job.get("reason"))

    for queue, jobs in held["jobs"].items():
        assert in_days(map(json.loads, m.ctl("-o", "json", "queue", "--list", queue).stdout.splitlines())) == in_days(jobs)
    assert [take(), take()] == [("retried", 3, "second"), NO_JOB]
    assert m.ask("DELETE", held["receipt"]).status == 204
    assert m.ctl("queue", "--retry-failed", key).stdout == "waiting 2\nrunning 1\ndelayed 2\nfailed 0\n"
    assert [take(), take()] == [("failed", 1, None), ("spent", 1, None)]


def test_expiring(top):
    harness.needs("git")
    checkout = pathlib.Path(top, "checkout")
    commit(checkout, {"a": "unrelated"})
    with back_in_time(top, "expiring") as m:
        check_facts(m.wait_healthy(), top, "expiring")
        for key, held in json.loads(pathlib.Path(top, "expiring.held").read_text("utf-8")).items():
            check_jobs(m, key + "/jobs", held)
            assert "lacks the commit " + held["commit"] in m.ctl("push", "--git", str(checkout), key + "/site", status=1).stderr


def three(_top):
    """Takes the place of test_three where that cannot run, so that the skip is counted."""
    raise harness.Skipped("no network of its own")


def record_with_this_program(scratch):
    archive = os.path.join(tempfile.mkdtemp(dir=scratch), "ours.tar.xz")
    subprocess.run([os.path.join(HERE, "../../../tools/record-data"), os.environ["COPSE"], archive], check=True)
    return archive


def main():
    only_last = sys.argv[1:2] == ["--last-release"]
    names = sys.argv[2:] if only_last else sys.argv[1:]
    archives = sorted(glob.glob(os.path.join(HERE, "released", (NEWEST if only_last else "") + "*.tar.xz")))
    assert archives, "record the data of %s with tools/record-data" % NEWEST
    scratch = tempfile.mkdtemp(prefix="copse-released-")
    try:
        tests = harness.cases()
        if not own_network(scratch):
            tests[tests.index(test_three)] = three
        status = 0
        if not only_last:
            archives.append(record_with_this_program(scratch))
        for archive in archives:
            top = os.path.join(scratch, os.path.basename(archive))
            os.mkdir(top)
            subprocess.run(["tar", "-xJf", archive, "-C", top], check=True)
            lacking = [test for test, name in ((test_stopped, "stopped"), (test_expiring, "expiring")) if name not in os.listdir(top)]
            status |= harness.run([test for test in tests if test not in lacking], names, jobs=4, args=[top])
        return status
    finally:
        shutil.rmtree(scratch)


if __name__ == "__main__":
    sys.exit(main())
