#!/usr/bin/env python3
# suites: address
"""The errors that a new user meets first name their cause. Under the name etcdctl they keep etcdctl's words."""
import contextlib
import os
import subprocess
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import PATIENT, Member, copse
from lib.mock import Mock

STATUSES = {"get /k": 4, "set /k v": 4, "rm /k": 4, "watch /k": 4, "member list": 1, "status": None}


def check_advice(url, advice, *options):
    for command, status in STATUSES.items():
        code, text = copse("--endpoints", url, *options, *command.split())
        assert code != 0 and status in (None, code) and advice in text.splitlines()[-1], (command, code, text)
        assert not any(wrong in text for wrong in ("Check --endpoints", "v2 API", "has no leader")), text


def etcdctl(url, *words):
    return copse("etcdctl", *PATIENT, "--endpoints", url, *words)[1]


def test_no_leader():
    with Cluster(2) as c:
        c.start()
        left = c.all[0]
        c.all[1].kill()
        left.loses_leader()
        for options, advice in ([], "\nThe member has no leader"), (["--no-sync"], "It may have no leader"):
            words = ["--endpoints", left.url, "--timeout", "1s", *options, "set", "/k", "v"]
            # After a stall of this machine, the client may not have heard of the member's condition.
            wait_for(lambda words=words, advice=advice: advice in copse(*words)[1], advice)


def test_mistakes_with_tls():
    with contextlib.ExitStack() as stack:
        m = stack.push(Member("--cert-file", "server.pem", "--key-file", "server-key.pem", "--trusted-ca-file", "ca.pem"))
        certs = m.popen["cwd"] = m.dir + "/certs/"
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", certs], check=True, capture_output=True)
        plain, m.url = m.url, m.url.replace("http", "https")
        m.launch().logs("server.serving")
        check_advice(plain, "Write https://")
        check_advice(m.url, "--ca-file")
        check_advice(m.url, "--cert-file", "--ca-file", certs + "ca.pem")
        assert "response is invalid json" in etcdctl(plain, "get", "/k") and "--ca-file" not in etcdctl(m.url, "get", "/k")


def test_https_to_a_plain_port():
    with Member() as m:
        check_advice(m.url.replace("http", "https"), "write http://")


def test_too_many_connections():
    with Member("--max-connections", "4") as m, contextlib.ExitStack() as held:
        wait_for(lambda: held.enter_context(m.connect()) and "answers: too many connections" in m.ctl("ls", status=None).stderr, "the cause")
    refusal = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 21\r\n\r\ntoo many connections\n"
    with Mock(lambda request: request.wfile.write(refusal)) as crowded:
        check_advice(crowded.url, "--max-connections")
        assert "has no leader" in etcdctl(crowded.url, "get", "/k")


def test_the_peer_port():
    with Member() as m:
        for command in "get /k", "set /k v", "member list", "user list", "history /k", "export":
            code, text = copse("--endpoints", m.peer, *command.split())
            assert code != 0 and text.splitlines()[-1].startswith("Give the client port"), (command, text)
        assert "it may be a peer port" in copse("--endpoints", m.peer, "pull", "/k", m.dir + "/file")[1]
        assert "give its client port" in copse("--endpoints", m.peer, "status")[1]


def test_an_index_that_does_not_exist_yet():
    with Member() as m:
        m.ctl("history", "--keep", "1d", "/")
        latest = m.put("/k", "v")

        def says(command, wanted):
            done = m.ctl("--timeout", "2s", "--total-timeout", "3s", *command.split(), status=None, cwd=m.dir)
            return done.returncode in (2, 4) and done.stderr.endswith(wanted)
        # After a stall of this machine, the client may not have heard of the latest index.
        for command in "get --at 999 /k", "export --at 999", "pull --at 999 /k file", "rollback --dry-run --to 999 /k":
            wait_for(lambda command=command: says(command, " index 999 does not exist yet; the latest is %d\n" % latest), command)
        wait_for(lambda: says("get --min-index 999 /k", "may not exist yet, or the member lags behind.\n"), "--min-index")


def test_a_member_without_a_leader_cannot_know_whether_an_index_exists():
    with Cluster(3) as g:
        g.start()
        survivor, *others = g.all
        survivor.insist("/k", "v")
        survivor.ctl("history", "--keep", "1d", "/")
        for m in others:
            m.kill()
        survivor.loses_leader()
        for sync in [], ["--no-sync"]:
            error = survivor.ctl(*sync, "--timeout", "2s", "--total-timeout", "3s", "get", "--at", "999", "/k", status=None).stderr
            assert error and "does not exist yet" not in error, error


def test_completion_offers_no_option_that_is_refused():
    assert "--force" in copse("__complete", "rm", "--")[1] and "--force" not in copse("etcdctl", "__complete", "rm", "--")[1]


def test_backup_without_a_file():
    with Member() as m:
        assert "copse backup FILE" in m.ctl("backup", cwd=m.dir, status=1).stderr


if __name__ == "__main__":
    sys.exit(run(jobs=2))
